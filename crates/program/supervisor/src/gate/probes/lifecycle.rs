//! What the kubelet does for a container, done for the work: probes and hooks, in the words of a pod's manifest.
//!
//! The kubelet would probe a standby, which runs no work, and would run hooks only when a container starts and ends. Here
//! they follow each start and stop of the work, with the same requests and the same verdicts.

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
    /// Holds the other probes back until it has passed.
    pub startup: Option<ContainerProbe>,
    /// Ends the work if it fails.
    pub liveness: Option<ContainerProbe>,
    /// Says whether the work is ready.
    pub readiness: Option<ContainerProbe>,
    /// Probes of the pod's other containers. Each has to pass once before the work is ready, because a trial would
    /// else prove a revision whose pods never get Ready.
    pub other_containers: Vec<ContainerProbe>,
    /// Runs after each start of the work, before any probe.
    pub post_start: Option<Hook>,
    /// Runs before the stop signal.
    pub pre_stop: Option<Hook>,
    /// The host of probes and hooks that name none.
    pub host: String,
}

impl Lifecycle {
    /// Whether there is neither a probe nor a hook.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.actions().next().is_none()
    }

    /// Whether the work has to pass something before it is ready.
    #[must_use]
    pub fn has_readiness(&self) -> bool {
        self.startup.is_some()
            || self.readiness.is_some()
            || self.post_start.is_some()
            || !self.other_containers.is_empty()
    }

    /// Whether a probe or hook is a command, which has to see the processes of the work.
    #[must_use]
    pub fn runs_commands(&self) -> bool {
        self.actions().any(|action| matches!(action, Action::Exec(_)))
    }

    /// How long the probes say that work may take to get ready.
    #[must_use]
    pub fn start_allowance(&self) -> Duration {
        let hook = match &self.post_start {
            Some(Hook { action: Action::Sleep(time), .. }) => *time,
            _ => Duration::ZERO,
        };
        let readiness = self.readiness.as_ref().map(|probe| probe.time_for(probe.success_threshold));
        // Without a startup probe, people give a slow start its time by the delay of the liveness probe.
        let start = self
            .startup
            .as_ref()
            .or(self.liveness.as_ref())
            .map(|probe| probe.time_for(probe.failure_threshold));
        let others = self.other_containers.iter().map(|probe| probe.time_for(probe.failure_threshold));
        (hook + start.unwrap_or_default()).max(others.max().unwrap_or_default())
            + readiness.unwrap_or_default()
    }

    /// Replaces a placeholder in the paths of requests.
    pub(in crate::gate) fn fill_in(&mut self, placeholder: &str, value: &str) {
        let probes = [&mut self.startup, &mut self.liveness, &mut self.readiness].into_iter().flatten();
        let hooks = [&mut self.post_start, &mut self.pre_stop].into_iter().flatten();
        for action in probes.map(|probe| &mut probe.action).chain(hooks.map(|hook| &mut hook.action)) {
            action.fill_in(placeholder, value);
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
