//! The gauges about the voters, which all elections of a process share.

use quorate_redis::VoterLists;

use super::families::MetricResult;
use super::scrape::{Scrape, bool_value, count_value};
use crate::report::shared_node::shared_node;
use crate::report::status::{ForeignKey, VoterStanding, VoterStatus};
use crate::report::voter_change::{VoterChangeStage, voter_change};

const STAGES: [VoterChangeStage; 3] =
    [VoterChangeStage::Prepared, VoterChangeStage::Joint, VoterChangeStage::Finished];

/// Adds the gauges. `statuses` has each voter that is not retired, or is `None` if no voter was polled yet.
#[rustfmt::skip]
pub(super) fn add_gauges(scrape: &Scrape<'_>, lists: &VoterLists, statuses: Option<&[VoterStatus]>) -> MetricResult<()> {
    let list = lists.list();
    let shared = shared_node(list, |voter| statuses?.get(voter)?.node.as_deref());
    scrape.add(&[
        ("quorate_voters", count_value(list.active_voters().len()), "The number of voters"),
        ("quorate_quorum", count_value(list.for_leases().quorum_size()), "The number of voters that a leader needs"),
        ("quorate_voters_share_node", bool_value(shared.is_some()), "1 while so many bundled voters run on one node that its loss would end the quorum, else 0"),
    ])?;

    let current_stage = voter_change(lists).map(|change| change.stage);
    let stages = STAGES.map(|stage| (stage.word(), bool_value(current_stage == Some(stage))));
    scrape.add_by("quorate_voter_change", "stage", stages, "1 while this candidate has formerVoters and the change of voters is at this stage, else 0")?;

    let each = |value: fn(&VoterStatus) -> f64| -> Vec<_> {
        match statuses {
            Some(statuses) => lists.names().iter().zip(statuses.iter().map(value)).collect(),
            None => lists.names().iter().map(|name| (name, 0.0)).collect(),
        }
    };
    let up = each(|voter| bool_value(voter.reachable));
    scrape.add_by("quorate_voter_up", "voter", up, "1 if the voter responded to the last poll, and is not the same server as another voter; else 0")?;
    let joining = each(|voter| bool_value(voter.standing == Some(VoterStanding::Joining)));
    scrape.add_by("quorate_voter_joining", "voter", joining, "1 while the voter has lost its data and may not vote yet, else 0")?;
    let foreign_key = each(|voter| bool_value(voter.foreign_key.is_some_and(ForeignKey::is_endless)));
    scrape.add_by("quorate_voter_foreign_key", "voter", foreign_key, "1 while the voter's lease key belongs to a client that is not Quorate and has no TTL, else 0")?;
    let clock_offset = each(|voter| voter.clock_offset_ms.unwrap_or(0.0) / 1e3);
    scrape.add_by("quorate_voter_clock_offset_seconds", "voter", clock_offset, "The voter's wall clock minus this host's")
}
