//! Candidates of `quorate agent`. Their settings come from a configuration, which has more options than the
//! builder.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use quorate_host::task;
use quorate_proto::{LeasePolicy, Timing};
use quorate_runtime::{ElectionSettings, Margins, MetricsSink};

pub(crate) struct AgentSettings {
    pub(crate) settings: ElectionSettings,
    /// Receives the events of the agent's locks, for its metrics.
    pub(crate) lock_sink: Arc<dyn MetricsSink>,
}

impl AgentSettings {
    /// The settings for the election or lock `name`. `timing` and `margins` apply only if their TTL differs
    /// from the configured TTL.
    pub(super) fn settings_for(
        &self,
        name: String,
        timing: Timing,
        margins: Margins,
        policy: LeasePolicy,
    ) -> ElectionSettings {
        let mut settings =
            ElectionSettings { policy, drain_timeout: Duration::ZERO, ..self.settings.clone() };
        let info = &mut settings.candidate_info;
        info.election = name;
        if timing.ttl != info.ttl {
            (info.ttl, info.margins) = (timing.ttl, margins);
            // Keep the configured voter timeout as far as this TTL allows, because the latency to the voters
            // does not depend on the TTL.
            let voter_timeout = settings.timing.voter_timeout.min(timing.ttl / 10).max(timing.voter_timeout);
            settings.timing = Timing { voter_timeout, ..timing };
        }
        settings
    }
}

impl fmt::Debug for AgentSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.settings.fmt(f)
    }
}

impl super::ElectionBuilder {
    pub(crate) fn configured(configured: AgentSettings, preference: quorate_steering::Preference) -> Self {
        let quorate_steering::Preference { priority, failback } = preference;
        Self {
            priority: Some(priority),
            failback,
            configured: Some(Arc::new(configured)),
            ..Self::new(String::new())
        }
    }

    /// Starts the candidate like [`start`](Self::start), and also returns an entry that the caller can add to
    /// its directory of elections.
    pub(crate) fn start_with_entry(
        self,
        voters: &crate::Voters,
        sink: Arc<dyn MetricsSink>,
    ) -> Result<(crate::Election, Arc<quorate_steering::ElectionEntry>), crate::Error> {
        let settings = self.settings(voters, &self.election, LeasePolicy::Election)?;
        let voter_timeout = settings.timing.voter_timeout;
        let (joined, entry) = voters
            .node(self.prefix())
            .join_with_entry(settings, self.preference(), sink)
            .map_err(|error| crate::Error::for_election(&error))?;
        let (election, run) = crate::Election::new(joined, voter_timeout);
        task::spawn(run);
        Ok((election, entry))
    }
}
