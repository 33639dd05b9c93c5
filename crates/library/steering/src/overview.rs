//! The top of the status page: a headline, and the most important problem, as one candidate sees them.

use quorate_proto::quorum_of;
use quorate_runtime::{
    HELD_ON_FORMER_SERVER, Snapshot, VoterChangeStage, VoterChangeStatus, VoterStanding, VoterStatus,
};
use serde::Serialize;

use crate::health::{Condition, Finding, FindingKind, Health, sentence, standby_failures};
use crate::roster::CandidateStatus;

/// Why nobody leads although a quorum of voters responds. Has no final full stop.
pub const TOO_FEW_CAN_VOTE: &str = "too few voters can vote yet in an election. A running candidate lets them join \
                                    within one or two TTLs, or logs why not";
const HIDDEN_LEADER: &str = "this candidate has no recent answer from enough voters to rule out a leader";

/// What a person should read first.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Overview {
    /// One or several lines.
    headline: String,
    /// Whether the headline reports something to repair.
    is_fault: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
}

/// How many locks an agent holds for its clients, and how many requests wait for one. The names are left out,
/// because the status needs no login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct LockCounts {
    /// The number of locks that are held.
    pub held: u64,
    /// The number of requests that wait for a lock.
    pub waiting: u64,
}

/// The voters as a candidate sees them.
#[derive(Clone, Copy)]
pub(crate) struct Electorate<'a> {
    pub(crate) voters: &'a [VoterStatus],
    pub(crate) change: Option<&'a VoterChangeStatus>,
    pub(crate) quorum: usize,
}

impl Overview {
    pub(crate) fn of_election(snapshot: &Snapshot, health: &Health) -> Self {
        let name = snapshot.leader.as_ref().and_then(|leader| leader.identity.as_deref());
        let name = name.unwrap_or("a candidate without a name");
        let lease = match (health.condition, health.doubt) {
            (Condition::Led, Some(doubt)) => format!("{name} {doubt}"),
            (Condition::Led, None) => format!("{name} leads"),
            (Condition::Unknown, _) => "The leader is unknown".to_owned(),
            (Condition::Vacant | Condition::Paused, _) => "Nobody leads".to_owned(),
            (Condition::Free, _) => "This slot is free".to_owned(),
        };
        // The failure comes first, because a browser's tab shows only the beginning.
        let failure = health.ongoing_failures().map(|failures| FindingKind::of_failures(failures).label());
        let headline = failure.map_or_default(|label| format!("{label}\n")) + &lease;

        let is_reserved = snapshot.voter.iter().any(|voter| voter.reserved);
        let is_unknown = health.condition == Condition::Unknown;
        let problem =
            Electorate::of(snapshot).problem(is_reserved, health.condition != Condition::Led, is_unknown);
        Self {
            headline,
            is_fault: is_unknown
                || health.condition == Condition::Vacant
                || health.doubt.is_some()
                || failure.is_some(),
            problem: problem.or_else(|| health.work_problem.as_ref().map(|problem| format!("{problem}."))),
        }
    }

    /// `usual` is the headline if there are no findings.
    pub(crate) fn of_set(
        findings: &[Finding],
        usual: Option<&str>,
        locks: Option<LockCounts>,
        electorate: Electorate<'_>,
        is_reserved: bool,
    ) -> Self {
        let locks =
            locks.map(|LockCounts { held, waiting }| format!("Locks: {held} held, {waiting} waiting"));
        let titles = findings.iter().map(|finding| finding.title.as_str());
        let lines: Vec<_> =
            titles.chain(usual.filter(|_| findings.is_empty())).chain(locks.as_deref()).collect();
        let has = |kind| findings.iter().any(|finding| finding.kind == kind);
        Self {
            headline: if lines.is_empty() { "No elections".to_owned() } else { lines.join("\n") },
            is_fault: findings.iter().any(|finding| finding.is_fault),
            problem: electorate.problem(is_reserved, has(FindingKind::Vacant), has(FindingKind::Unknown)),
        }
    }

    /// Adds the failures of the standbys' commands, unless there is a more important problem.
    pub(crate) fn with_standbys(mut self, candidates: &[CandidateStatus]) -> Self {
        let codes = candidates.iter().map(|one| (one.identity.as_str(), one.standby_exit_code));
        self.problem = self.problem.or_else(|| standby_failures(codes).as_deref().map(sentence));
        self
    }
}

impl<'a> Electorate<'a> {
    pub(crate) fn of(snapshot: &'a Snapshot) -> Self {
        Self { voters: &snapshot.voter, change: snapshot.voter_change.as_ref(), quorum: snapshot.quorum }
    }

    /// Describes the missing quorum, if too few voters of a list that the candidate needs respond.
    pub(crate) fn lack_of_quorum(self) -> Option<String> {
        let all: Vec<_> = self.voters.iter().map(|voter| voter.name.clone()).collect();
        let lists = match self.change {
            Some(change) if change.stage != VoterChangeStage::Finished => vec![&change.from, &change.to],
            _ => vec![&all],
        };
        lists.into_iter().filter(|_| !all.is_empty()).find_map(|names| {
            let answering =
                self.voters.iter().filter(|voter| voter.reachable && names.contains(&voter.name)).count();
            let needed = quorum_of(names.len());
            let which = self.change.map_or_default(|_| format!(" ({})", names.join(", ")));
            (answering < needed).then(|| {
                format!("{answering} of {} voters{which} answer, and a leader needs {needed}", names.len())
            })
        })
    }

    /// What the voters have to do with a missing or unknown leader.
    fn problem(self, is_reserved: bool, lacks_leader: bool, is_unknown: bool) -> Option<String> {
        let can_vote =
            |voter: &&VoterStatus| voter.reachable && voter.standing != Some(VoterStanding::Joining);
        let lacks_votes = lacks_leader && self.voters.iter().filter(can_vote).count() < self.quorum;
        let causes = [
            (is_reserved, HELD_ON_FORMER_SERVER),
            (lacks_votes, TOO_FEW_CAN_VOTE),
            (is_unknown, HIDDEN_LEADER),
        ];
        let cause = causes.into_iter().find_map(|(applies, cause)| applies.then_some(cause));
        self.lack_of_quorum().as_deref().or(cause).map(sentence)
    }
}
