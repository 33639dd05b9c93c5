//! Concludes from one voter's response whether it can vote, and what to report about it. Pure.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{
    Ballot, LeaseKey, MAX_TTL, Observation, RecordLocation, RecordVersion, Standing, Term, TrustServers,
    VoterList, VoterResponse, observer_wait, whole_ms,
};
use quorate_redis::{ReplyDetails, VoterLists};
use quorate_runtime::{ForeignKey, printable};
use serde::Serialize;

use super::change::ChangeRole;
use crate::voters::duplicate_voters;

/// The response of one voter.
#[derive(Clone, Debug)]
pub(crate) struct PollResult {
    pub(crate) name: String,
    /// The voter's configured address, without credentials.
    pub(crate) address: String,
    /// The voters that were polled.
    pub(crate) lists: Arc<VoterLists>,
    /// The `trustServers` mode that the poll used.
    pub(crate) trust: TrustServers,
    pub(crate) response: VoterResponse,
    /// The longest TTL of any election or lock whose record the voter may have lost. `response` has only the
    /// TTL that applies to this election.
    pub(crate) lost_ttl: Duration,
    /// The TTL in this command's own configuration; zero if no request was sent.
    pub(crate) configured_ttl: Duration,
    pub(crate) details: Option<ReplyDetails>,
    /// Why the voter did not respond as a voter, as a message.
    pub(crate) error: Option<String>,
    /// The error split into its cause and its remedy.
    pub(crate) advice: Option<(String, Option<String>)>,
    /// What to do if a bundled voter is silent because its node is dead.
    pub(crate) dead_node_remedy: Option<String>,
    /// Whether the error is that the server refuses `INFO` to scripts.
    pub(crate) is_info_denied: bool,
    /// The duration of the poll; `None` if the voter did not respond.
    pub(crate) round_trip: Option<Duration>,
    /// The voter's wall clock minus this host's.
    pub(crate) clock_offset_us: Option<i64>,
}

impl PollResult {
    pub(crate) fn is_only_voter(&self) -> bool {
        self.lists.list().voters_counted_for_quorum() == self.lists.set_of([self.name.as_str()])
    }

    pub(super) fn is_reserved(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.is_reserved)
    }

    pub(super) fn observation(&self) -> Option<&Observation> {
        if let VoterResponse::Observed(observation) = &self.response { Some(observation) } else { None }
    }
}

/// Whether a voter can vote now, and if not, why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum VoterCondition {
    /// The voter may vote.
    Member,
    /// The voter is new or lost its data, and may not vote yet.
    Joining,
    /// The voter stores nothing for this key prefix, or only data from before a data loss.
    Amnesia,
    /// The voter's stored data belongs to a different voter configuration.
    Mismatch,
    /// The voter is not a primary.
    Replica,
    /// The voter is the same server as another voter: neither counts.
    Duplicate,
    /// The voter did not respond.
    Silent,
    /// The voter is only a former voter, and the change has finished.
    Retired,
}

impl VoterCondition {
    /// Whether the voter responded as a voter of this election, able to vote now or later.
    pub(crate) fn is_responding(self) -> bool {
        match self {
            Self::Member | Self::Joining | Self::Amnesia => true,
            Self::Mismatch | Self::Replica | Self::Duplicate | Self::Silent | Self::Retired => false,
        }
    }

    /// The condition's name in tables. JSON has `amnesia` in place of `empty`, although a new server is in
    /// that state, too.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Joining => "joining",
            Self::Amnesia => "empty",
            Self::Mismatch => "mismatch",
            Self::Replica => "replica",
            Self::Duplicate => "duplicate",
            Self::Silent => "silent",
            Self::Retired => "retired",
        }
    }
}

/// The state of a voter's stored data, which decides whether the voter can grant a lease that nobody holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StoredDataReport {
    /// Whether the voter has a floor: a term that all later terms exceed.
    pub has_floor: bool,
    /// A lower bound on the age of the voter's data, as counted by candidates.
    pub age_ms: u64,
    /// The age that the voter's data must reach before every lease that the voter may have lost has expired.
    pub needed_age_ms: u64,
}

/// One voter in a report. A value that the voter did not report is null.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "they are fields of the JSON")]
pub struct VoterReport {
    /// The voter's configured name.
    pub name: String,
    /// The voter's configured address, without credentials.
    #[serde(skip)]
    pub address: String,
    /// Whether a change of voters adds, keeps or retires this voter.
    #[serde(skip)]
    pub part: ChangeRole,
    /// Whether the voter responded, and is not the same server as another voter.
    pub reachable: bool,
    /// Whether the voter may vote (`member`) or not yet (`joining`), according to its stored data.
    pub standing: Option<&'static str>,
    /// Whether the voter can vote now.
    pub state: VoterCondition,
    /// Whether the voter can vote in every election, so that another voter may be restarted. The state
    /// `member` is not enough: a restarted voter reaches it for one election as soon as that election's
    /// leader renews there.
    pub is_back: bool,
    /// Whether the voter has the leader's lease key.
    pub holds_leader: bool,
    /// The remaining time of the voter's lease key.
    pub lease_remaining_ms: Option<u64>,
    /// The term in the voter's record.
    pub term: Option<Term>,
    /// The change counter of the election's record at this voter.
    pub record_version: Option<u64>,
    /// Whether the voter stores a record of this election. If not, `record_version` comes from the record
    /// that was removed last.
    #[serde(skip)]
    pub(crate) has_record: bool,
    /// The version and TTL of the election's record; `None` if the lease is released.
    #[serde(skip)]
    pub(crate) held_record: Option<(RecordVersion, Duration)>,
    /// The longest TTL of any election or lock whose record the voter may have lost, if known.
    #[serde(skip)]
    pub(crate) lost_ttl: Option<Duration>,
    /// Whether the voter's data is complete and old enough to grant a lease that nobody holds.
    pub memory: Option<StoredDataReport>,
    /// How long the poll took.
    pub round_trip_ms: Option<f64>,
    /// The voter's wall clock minus this host's.
    pub clock_offset_ms: Option<f64>,
    /// The server's version.
    pub version: Option<String>,
    /// The Kubernetes node that the voter runs on, if the Helm chart installed the voter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The server's `maxmemory-policy`.
    pub eviction_policy: Option<String>,
    /// Set if another Redis client has stored its own value at Quorate's lease key.
    pub foreign_key: Option<ForeignKey>,
    /// Whether the name is held on the former server of this voter's address.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reserved: bool,
    /// Why the voter did not respond as a voter.
    pub error: Option<String>,
}

impl VoterReport {
    /// Says for a table whether the voter votes, and if not, why and until when.
    #[must_use]
    pub fn votes(&self) -> String {
        match (self.state, self.remaining_wait()) {
            (VoterCondition::Member, Some(wait)) if !self.is_back => format!("partly: joining, {wait}"),
            (VoterCondition::Member, _) => "yes".to_owned(),
            (VoterCondition::Joining, Some(wait)) => format!("not yet: joining, {wait}"),
            (VoterCondition::Joining, None) => "not yet: joining".to_owned(),
            (VoterCondition::Amnesia, _) => "not yet: empty, until a candidate uses it".to_owned(),
            (VoterCondition::Mismatch, _) => "no: configuration mismatch".to_owned(),
            (VoterCondition::Replica, _) => "no: is a replica".to_owned(),
            (VoterCondition::Duplicate, _) => "no: duplicate of another voter".to_owned(),
            (VoterCondition::Silent, _) => "no: requests fail".to_owned(),
            (VoterCondition::Retired, _) => "no: retired".to_owned(),
        }
    }

    /// Like [`votes`](Self::votes), but also names what keeps the voter from voting in the polled election alone.
    #[must_use]
    pub fn votes_in_election(&self) -> String {
        match self.state {
            _ if self.reserved => "not for this name: reserved".to_owned(),
            VoterCondition::Member if self.foreign_key.is_some() => {
                "not for this name: another client holds it".to_owned()
            }
            VoterCondition::Member if !self.is_back && self.remaining_wait().is_none() => {
                "not for this leader: missed a release".to_owned()
            }
            _ => self.votes(),
        }
    }

    /// What a voter that is new or lost its data still waits for: a joining one to vote in the polled election, and
    /// a member to vote in all.
    fn remaining_wait(&self) -> Option<String> {
        let memory = self.memory?;
        if !memory.has_floor {
            return Some("until a candidate admits it".to_owned());
        }
        let longest = self.lost_ttl.filter(|_| self.state == VoterCondition::Member);
        let needed_ms = longest.map_or(0, |ttl| whole_ms(observer_wait(ttl))).max(memory.needed_age_ms);
        let seconds = needed_ms.saturating_sub(memory.age_ms).div_ceil(1000);
        (seconds > 0).then(|| format!("about {seconds} s to go"))
    }
}

pub(super) fn condition(voter: usize, polls: &[PollResult], list: VoterList) -> VoterCondition {
    let poll = &polls[voter];
    match &poll.response {
        _ if !list.active_voters().contains(voter) => VoterCondition::Retired,
        VoterResponse::Observed(observation) => {
            if !voters_on_same_server(poll, polls).is_empty() {
                return VoterCondition::Duplicate;
            }
            match observation.standing {
                Standing::Member => VoterCondition::Member,
                Standing::Joining => VoterCondition::Joining,
            }
        }
        VoterResponse::Amnesia => VoterCondition::Amnesia,
        VoterResponse::Mismatch { .. } => VoterCondition::Mismatch,
        VoterResponse::Replica => VoterCondition::Replica,
        _ => VoterCondition::Silent,
    }
}

/// The other voters whose response came from the same server process. Candidates detect duplicates in the
/// same way.
pub(super) fn voters_on_same_server<'a>(poll: &PollResult, polls: &'a [PollResult]) -> Vec<&'a str> {
    let asked = poll.lists.list().active_voters().iter().filter_map(|voter| polls.get(voter));
    duplicate_voters(
        &poll.name,
        asked.map(|other| (other.name.as_str(), other.observation().map(|seen| seen.run.process))),
    )
}

/// Returns `None` for the maximum TTL, which voters assume when data loss at several voters has erased the
/// real value.
pub(super) fn ttl_unless_assumed(ttl: Duration) -> Option<Duration> {
    (ttl < MAX_TTL).then_some(ttl)
}

/// Why a voter that may vote has not fully recovered; `None` if another voter may be restarted.
pub(super) fn incomplete_recovery_reason(poll: &PollResult, leader: Option<Ballot>) -> Option<&'static str> {
    let shown = poll.observation()?;
    let is_young = ttl_unless_assumed(poll.lost_ttl).is_some_and(|ttl| shown.memory.age < observer_wait(ttl));
    let has_other_holder = leader.is_some() && !shown.seen.released && shown.seen.holder != leader;
    if is_young || shown.memory.standing(RecordLocation::Nowhere) == Standing::Joining {
        Some("it is new or lost its data, and cannot vote for other elections and locks")
    } else {
        has_other_holder.then_some("it has missed a release, and cannot vote for the leader")
    }
}

pub(super) fn voter(
    poll: &PollResult,
    part: ChangeRole,
    condition: VoterCondition,
    leader: Option<Ballot>,
) -> VoterReport {
    let PollResult { name, address, details, error: failure, round_trip, clock_offset_us, .. } = poll;
    let observation = poll.observation();
    let key = observation.map(|observation| observation.key);
    let holds_leader = condition == VoterCondition::Member
        && matches!(key, Some(LeaseKey::Holders { .. }))
        && leader.is_some()
        && observation.is_some_and(|seen| seen.seen.holder == leader && !seen.seen.released);
    let non_empty = |text: &String| Some(printable(text)).filter(|text| !text.is_empty());

    VoterReport {
        name: name.clone(),
        address: printable(address),
        part,
        reachable: round_trip.is_some() && condition != VoterCondition::Duplicate,
        standing: observation.map(|observation| match observation.standing {
            Standing::Member => "member",
            Standing::Joining => "joining",
        }),
        state: condition,
        is_back: condition == VoterCondition::Member && incomplete_recovery_reason(poll, leader).is_none(),
        holds_leader,
        lease_remaining_ms: match key {
            Some(LeaseKey::Holders { left }) => Some(whole_ms(left)),
            Some(LeaseKey::Free | LeaseKey::Foreign { .. }) | None => None,
        },
        term: observation.map(|observation| observation.term),
        record_version: observation.map(|observation| observation.seen.version),
        has_record: observation.is_some_and(|observation| observation.location != RecordLocation::Nowhere),
        held_record: observation
            .filter(|shown| !shown.seen.released)
            .map(|shown| (shown.seen, shown.ttl.unwrap_or_default())),
        lost_ttl: observation
            .filter(|shown| shown.memory.has_floor)
            .and_then(|_| ttl_unless_assumed(poll.lost_ttl)),
        memory: observation.map(|observation| StoredDataReport {
            has_floor: observation.memory.has_floor,
            age_ms: whole_ms(observation.memory.age),
            needed_age_ms: whole_ms(observer_wait(observation.memory.lost_ttl)),
        }),
        round_trip_ms: round_trip.map(|took| round_to_hundredths(took.as_secs_f64() * 1000.0)),
        #[expect(clippy::cast_precision_loss, reason = "for people, and exact below 285 years")]
        clock_offset_ms: clock_offset_us.map(|us| round_to_hundredths(us as f64 / 1000.0)),
        version: details.as_ref().and_then(|details| non_empty(&details.server_version)),
        node: details.as_ref().and_then(|details| details.node.clone()),
        eviction_policy: details.as_ref().and_then(|details| non_empty(&details.eviction_policy)),
        foreign_key: key.and_then(ForeignKey::of).filter(|_| !poll.is_reserved()),
        reserved: poll.is_reserved() && part != ChangeRole::Retired,
        error: if part == ChangeRole::Retired { None } else { failure.clone() },
    }
}

/// Rounds to two decimals, because more digits would be noise.
fn round_to_hundredths(ms: f64) -> f64 {
    (ms * 100.0).round() / 100.0
}
