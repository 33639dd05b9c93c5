//! Runs probes and hooks for the work as the kubelet does for a container, configured in the format of a
//! pod's manifest.
//!
//! The kubelet would probe a standby, which runs no work, and would run hooks only when a container starts
//! and ends. Here, probes and hooks follow each start and stop of the work, with the same requests and the
//! same verdicts.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::manifest::Action;
pub use super::manifest::{ContainerProbe, Hook, ManifestError};

/// The probes and hooks of the work.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(
    clippy::unsafe_derive_deserialize,
    reason = "the unsafe code is that of tokio::select, and reads no field"
)]
pub struct Lifecycle {
    /// The startup probe. The other probes start only after it has passed.
    pub startup: Option<ContainerProbe>,
    /// The liveness probe. Its failure stops the work.
    pub liveness: Option<ContainerProbe>,
    /// The readiness probe, which decides whether the work is reported as ready.
    pub readiness: Option<ContainerProbe>,
    /// Probes of the pod's other containers. Each has to pass once before the work is ready. Otherwise a new
    /// revision would count as working even if its pods never get Ready.
    pub other_containers: Vec<ContainerProbe>,
    /// The hook that runs after each start of the work, before any probe.
    pub post_start: Option<Hook>,
    /// The hook that runs before the work gets its stop signal.
    pub pre_stop: Option<Hook>,
    /// The default host, for probes and hooks that do not specify a host.
    pub host: String,
}

impl Lifecycle {
    /// Whether there is neither a probe nor a hook.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.actions().next().is_none()
    }

    /// Whether the work has to pass a probe or hook before it is ready.
    #[must_use]
    pub fn has_readiness(&self) -> bool {
        self.startup.is_some()
            || self.readiness.is_some()
            || self.post_start.is_some()
            || !self.other_containers.is_empty()
    }

    /// Whether only the liveness probe can show a trial that the work does not hang.
    #[must_use]
    pub fn is_proven_by_liveness(&self) -> bool {
        self.liveness.is_some() && self.readiness.is_none()
    }

    /// Whether a probe or hook is a command, which has to see the processes of the work.
    #[must_use]
    pub fn runs_commands(&self) -> bool {
        self.actions().any(|action| matches!(action, Action::Exec(_)))
    }

    /// How long the work may take to become ready, computed from the delays, periods and thresholds of its
    /// probes.
    #[must_use]
    pub fn start_allowance(&self) -> Duration {
        let hook = match &self.post_start {
            Some(Hook { action: Action::Sleep(time), .. }) => *time,
            _ => Duration::ZERO,
        };
        let readiness = self.readiness.as_ref().map(|probe| probe.time_for_attempts(probe.success_threshold));
        // Without a startup probe, users allow for a slow start through the initial delay of the liveness
        // probe.
        let start = self
            .startup
            .as_ref()
            .or(self.liveness.as_ref())
            .map(|probe| probe.time_for_attempts(probe.failure_threshold));
        let others =
            self.other_containers.iter().map(|probe| probe.time_for_attempts(probe.failure_threshold));
        (hook + start.unwrap_or_default()).max(others.max().unwrap_or_default())
            + readiness.unwrap_or_default()
    }

    /// Replaces a placeholder in the paths of requests.
    pub(in crate::command) fn replace_placeholder(&mut self, placeholder: &str, value: &str) {
        let probes = [&mut self.startup, &mut self.liveness, &mut self.readiness].into_iter().flatten();
        let hooks = [&mut self.post_start, &mut self.pre_stop].into_iter().flatten();
        for action in probes.map(|probe| &mut probe.action).chain(hooks.map(|hook| &mut hook.action)) {
            action.replace_placeholder(placeholder, value);
        }
    }

    fn actions(&self) -> impl Iterator<Item = &Action> {
        self.actions_with_unknown_fields().map(|(action, _)| action)
    }

    pub(super) fn actions_with_unknown_fields(&self) -> impl Iterator<Item = (&Action, &Vec<String>)> {
        let probes = [&self.startup, &self.liveness, &self.readiness].into_iter().flatten();
        let hooks = [&self.post_start, &self.pre_stop].into_iter().flatten();
        let probes = probes.chain(&self.other_containers).map(|probe| (&probe.action, &probe.unknown_fields));
        probes.chain(hooks.map(|hook| (&hook.action, &hook.unknown_fields)))
    }
}
