//! Asks the voters who leads.
//!
//! Changes nothing at the voters, except that a poll removes a stale lease key that would outlast any lease.

pub(crate) mod all;
pub(crate) mod bundled;
mod candidate;
pub(crate) mod change;
mod evidence;
#[cfg(any(test, feature = "test-support"))]
pub mod fixtures;
pub(crate) mod groups;
mod lease_holders;
pub(crate) mod long_ttl;
mod poller;
pub(crate) mod remarks;
pub(crate) mod report;
#[cfg(test)]
mod tests;
pub(crate) mod voter;

use quorate_config::Config;
use quorate_proto::TrustServers;
use quorate_runtime::Tenure;
use serde::{Serialize, Serializer};

pub use self::all::{ElectionSummary, Listing, SetSummary};
pub use self::candidate::CandidateReport;
pub use self::change::{ChangeRole, format_quorum, format_voter_change};
pub use self::groups::{GroupReport, MemberReport};
pub use self::poller::{ElectionPoller, ElectionsOfLeader, SetReport, StatusReport};
pub use self::report::{FailureTolerance, LeaderReport, Report, SharedNode, State};
pub use self::voter::{StoredDataReport, VoterCondition, VoterReport};
use crate::client::AdminClient;
use crate::unknown_name;

/// Everything that `quorate status` shows.
#[derive(Debug, PartialEq, Serialize)]
pub struct Status {
    /// The state of the configured election or set.
    #[serde(flatten)]
    pub elections: StatusReport,
    /// The other slots of a single election under `exec --limit`, from slot 1 on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub slots: Vec<ElectionSummary>,
    /// The last leadership of a single election whose work has failed, if its health lists one.
    #[serde(rename = "lastFailure", skip_serializing_if = "Option::is_none")]
    last_failure: Option<Tenure>,
    /// The responses of the voters' Sentinels and cluster nodes.
    pub groups: Vec<GroupReport>,
}

impl Status {
    /// Polls the voters, and then asks for their Sentinels, nodes and replicas.
    pub async fn read(poller: &ElectionPoller<'_>) -> Self {
        let (mut elections, slots) = poller.poll_in_detail().await;
        let groups = poller.voters.group_reports().await;
        let first = match &mut elections {
            StatusReport::One(report) => Some(&mut **report),
            StatusReport::Several(set) => set.elections.first_mut(),
        };
        if let Some(report) = first {
            report.unwitnessed_primaries = poller.voters.unwitnessed_primaries(report, &groups).await;
        }
        let failures = match &elections {
            StatusReport::One(report) => report.health.failures.as_deref(),
            StatusReport::Several(_) => None,
        };
        let last_failure = failures.filter(|all| !all.are_clean_exits()).map(|all| all.last.to_tenure());
        Self {
            elections,
            slots: slots.into_iter().map(ElectionSummary::from).collect(),
            last_failure,
            groups,
        }
    }

    /// The election that was probably meant, if the configured election has neither a holder, nor candidates,
    /// nor a history.
    pub async fn suggested_name(&self, config: &Config) -> Option<String> {
        match &self.elections {
            StatusReport::One(report) if report.state == State::Vacant && report.candidates.is_empty() => {
                let unknown = unknown_name::detect_unknown_name(&AdminClient::new(config).await).await?;
                unknown.suggestions.into_iter().next()
            }
            _ => None,
        }
    }

    /// Whether two statuses differ in more than the values that change all the time, such as round trips.
    #[must_use]
    pub fn differs_from(&self, other: &Self) -> bool {
        let slots = |status: &Self| -> Vec<_> {
            let steady = |slot: &ElectionSummary| {
                let mut health = slot.health.clone();
                health.clear_volatile_fields();
                health
            };
            status.slots.iter().map(steady).collect()
        };
        self.elections.without_volatile_fields() != other.elections.without_volatile_fields()
            || slots(self) != slots(other)
            || self.groups != other.groups
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn serialize_trust<S: Serializer>(trust: &TrustServers, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(trust.word())
}
