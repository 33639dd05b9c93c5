//! Candidates of `quorate agent`. Their settings come from a configuration, which has more of them than the builder.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use quorate_host::task;
use quorate_proto::{LeasePolicy, Timing};
use quorate_runtime::{ElectionSettings, Margins, MetricsSink};

pub(crate) struct Configured {
    pub(crate) settings: ElectionSettings,
    /// Receives the events of locks.
    pub(crate) lock_sink: Arc<dyn MetricsSink>,
}

impl Configured {
    /// The settings for a name. `timing` and `margins` apply if their ttl is not the configured one.
    pub(super) fn settings_of(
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
            // The voters are as far away as for any ttl.
            let voter_timeout = settings.timing.voter_timeout.min(timing.ttl / 10).max(timing.voter_timeout);
            settings.timing = Timing { voter_timeout, ..timing };
        }
        settings
    }
}

impl fmt::Debug for Configured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.settings.fmt(f)
    }
}

impl super::ElectionBuilder {
    pub(crate) fn configured(configured: Configured, preference: quorate_steering::Preference) -> Self {
        let quorate_steering::Preference { priority, failback } = preference;
        Self {
            priority: Some(priority),
            failback,
            configured: Some(Arc::new(configured)),
            ..Self::new(String::new())
        }
    }

    /// As [`start`](Self::start), and returns the election's entry for another directory.
    pub(crate) fn start_listed(
        self,
        voters: &crate::Voters,
        sink: Arc<dyn MetricsSink>,
    ) -> Result<(crate::Election, Arc<quorate_steering::ElectionEntry>), crate::Error> {
        let settings = self.settings(voters, &self.election, LeasePolicy::Election)?;
        let voter_timeout = settings.timing.voter_timeout;
        let (joined, entry) = voters
            .node(self.prefix())
            .join_listed(settings, self.preference(), sink)
            .map_err(|error| crate::Error::for_election(&error))?;
        let (election, run) = crate::Election::new(joined, voter_timeout);
        task::spawn(run);
        Ok((election, entry))
    }
}
