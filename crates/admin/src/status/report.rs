//! Concludes from the voters' responses who leads, until when, and how many voters may fail. Pure.
//!
//! The document is that of an agent's `GET /status`. Only voters are polled, so what belongs to one agent (identity,
//! role, phase, transitions) is null, and what only the voters know is added.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{
    Ballot, LeaseKey, Observation, RecordLocation, Standing, Term, TrustServers, VoterList, VoterResponse,
    VoterSet, observer_wait, whole_ms,
};
use quorate_redis::{Details, VoterLists};
use quorate_runtime::{ForeignKey, Leader, Pause, VoterChangeStatus, WorkState, printable, voter_change};
use serde::Serialize;

use super::candidate::CandidateReport;
use super::change::Part;
use super::lease_holders::{LeaseHolder, holdings, state};
use super::notes;
use crate::voters::twins;
use crate::wording::holder_name;

/// The response of one voter.
#[derive(Clone, Debug)]
pub(crate) struct PollResult {
    pub(crate) name: String,
    /// The voters that were polled.
    pub(crate) lists: Arc<VoterLists>,
    /// The mode in which it was asked.
    pub(crate) trust: TrustServers,
    pub(crate) response: VoterResponse,
    pub(crate) details: Option<Details>,
    /// Why it did not respond as a voter, as a sentence.
    pub(crate) error: Option<String>,
    /// The same in two parts: what is wrong, and what to do.
    pub(crate) advice: Option<(String, Option<String>)>,
    /// `None` if it was silent.
    pub(crate) round_trip: Option<Duration>,
    /// Its wall clock minus this host's.
    pub(crate) clock_offset_us: Option<i64>,
}

impl PollResult {
    pub(super) fn observation(&self) -> Option<&Observation> {
        if let VoterResponse::Observed(observation) = &self.response { Some(observation) } else { None }
    }
}

/// What the voters' records say together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum State {
    /// One ballot holds a quorum whose lease keys are alive.
    Leading,
    /// One ballot visibly holds fewer than a quorum, but voters that could not be read may complete it.
    Unclear,
    /// One ballot holds fewer than a quorum: an election is under way, or was given up.
    Electing,
    /// The last holder released the lease.
    Released,
    /// The last holder did not release the lease, and it has expired.
    Expired,
    /// Nobody holds the name, as far as the voters know.
    Vacant,
    /// Too few voters respond to decide.
    NoQuorum,
}

/// Whether a voter can vote now, and if not, why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Condition {
    /// It may vote.
    Member,
    /// It is new or lost its data, and may not vote yet.
    Joining,
    /// It stores nothing for this key prefix, or what it stores is from before it lost data.
    Amnesia,
    /// What it stores belongs to other voters.
    Mismatch,
    /// It is no primary.
    Replica,
    /// It is the same server as another voter: neither counts.
    Duplicate,
    /// It did not respond.
    Silent,
    /// It is only a former voter, and the change has finished.
    Retired,
}

impl Condition {
    /// Whether it responded as a voter of this election, able to vote now or later.
    pub(crate) fn is_answering(self) -> bool {
        match self {
            Self::Member | Self::Joining | Self::Amnesia => true,
            Self::Mismatch | Self::Replica | Self::Duplicate | Self::Silent | Self::Retired => false,
        }
    }

    /// As in JSON.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Joining => "joining",
            Self::Amnesia => "amnesia",
            Self::Mismatch => "mismatch",
            Self::Replica => "replica",
            Self::Duplicate => "duplicate",
            Self::Silent => "silent",
            Self::Retired => "retired",
        }
    }
}

/// What the holder wrote about itself, and the largest term that its voters store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LeaderReport {
    /// Its identity, address and term.
    #[serde(flatten)]
    pub leader: Leader,
    /// When it was elected, by its own clock, as in RFC 3339.
    pub since: Option<String>,
}

impl LeaderReport {
    /// Its identity, with cluster and address if it has given them.
    #[must_use]
    pub fn name(&self) -> String {
        let Leader { identity, cluster, address, .. } = &self.leader;
        holder_name(identity.as_deref(), [cluster.as_deref(), address.as_deref()])
    }
}

/// How many voters may fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Margin {
    /// Members that may fail before the others are no quorum; null if they are none already.
    pub may_fail: Option<usize>,
    /// Voters that hold the leader beyond the quorum; null without a leader.
    pub spare: Option<usize>,
}

/// What decides whether a name that nobody holds can be taken at a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MemoryReport {
    /// Whether it has a floor, a term that all later ones exceed.
    pub has_floor: bool,
    /// Its least age, as candidates counted it.
    pub age_ms: u64,
    /// The age at which no leader can rely on an earlier memory.
    pub needed_age_ms: u64,
}

impl MemoryReport {
    /// Whether it has reached the needed age.
    #[must_use]
    pub fn is_old_enough(&self) -> bool {
        self.age_ms >= self.needed_age_ms
    }
}

/// One voter in a report. A value that it has not shown is null.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct VoterReport {
    /// Its configured name.
    pub name: String,
    /// Its part in a change of voters.
    #[serde(skip)]
    pub part: Part,
    /// Whether it responded, and is not the same server as another voter.
    pub reachable: bool,
    /// `member` or `joining`, as it stores that.
    pub standing: Option<&'static str>,
    /// Whether it can vote now.
    pub state: Condition,
    /// Whether it has the leader's lease key.
    pub holds_leader: bool,
    /// The remaining time of its lease key.
    pub lease_remaining_ms: Option<u64>,
    /// The term in its record.
    pub term: Option<Term>,
    /// The version of its record.
    pub record_version: Option<u64>,
    /// Whether there is a record of this name. Without one, the version is that of the record that was removed last.
    #[serde(skip)]
    pub has_record: bool,
    /// Whether it can grant a name that nobody holds.
    pub memory: Option<MemoryReport>,
    /// How long the poll took.
    pub round_trip_ms: Option<f64>,
    /// Its wall clock minus this host's.
    pub clock_offset_ms: Option<f64>,
    /// The server's version.
    pub version: Option<String>,
    /// The server's `maxmemory-policy`.
    pub eviction_policy: Option<String>,
    /// Another client's key in the place of the lease key.
    pub foreign_key: Option<ForeignKey>,
    /// Why it did not respond as a voter.
    pub error: Option<String>,
}

/// The whole report, for people and programs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The election's name.
    pub election: String,
    identity: (),
    role: (),
    phase: (),
    /// Whether somebody leads.
    pub state: State,
    /// The leader's term.
    pub term: Option<Term>,
    /// When the leader was elected.
    pub since: Option<String>,
    /// For how long a quorum still has the lease key; 0 without a leader.
    pub validity_remaining_ms: u64,
    /// The ttl of the present or last holder.
    pub ttl_ms: Option<u64>,
    /// How many voters a leader needs.
    pub quorum: usize,
    /// Those that decide. No count includes others.
    pub voters: usize,
    /// The change of voters, if `formerVoters` is configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voter_change: Option<VoterChangeStatus>,
    #[serde(skip)]
    pub(crate) list: VoterList,
    #[serde(skip)]
    pub(crate) answering: VoterSet,
    /// The voters that can vote.
    #[serde(skip)]
    pub members: VoterSet,
    /// The mode in which the voters were asked.
    #[serde(serialize_with = "super::serialize_trust")]
    pub trust_servers: TrustServers,
    /// How many responded as voters of this election.
    pub voters_answering: usize,
    /// How many have the lease key of the present or last holder.
    pub voters_held: usize,
    /// How many may fail.
    pub margin: Margin,
    /// The leader, if it is certain that somebody leads.
    pub leader: Option<LeaderReport>,
    /// The state of the leader's work, if it publishes one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub work: Option<WorkState>,
    /// The last holder of the lease, if it is not certain that somebody leads.
    pub last_holder: Option<LeaderReport>,
    /// Each voter, in the order of the configuration.
    pub voter: Vec<VoterReport>,
    /// A line for each voter that needs attention, with the remedy.
    pub notes: Vec<String>,
    /// Those that have responded lately, of a single election.
    pub candidates: Vec<CandidateReport>,
    /// The pause in force.
    pub pause: Option<Pause>,
    last_transitions: (),
    history: (),
}

impl Report {
    /// From the voters' responses, in the order of the configuration.
    pub(crate) fn new(election: &str, polls: &[PollResult]) -> Self {
        let list = polls.first().map_or(VoterList::of(0), |poll| poll.lists.list());
        let conditions: Vec<_> = (0..polls.len()).map(|voter| condition(voter, polls, list)).collect();
        let those = |is: fn(Condition) -> bool| -> VoterSet {
            list.deciding().iter().filter(|&voter| conditions.get(voter).copied().is_some_and(is)).collect()
        };
        let (answering, members) = (those(Condition::is_answering), those(|one| one == Condition::Member));
        // A voter that cannot be read, or has a replica in its place, may still hold the lease.
        let unread = those(|one| matches!(one, Condition::Silent | Condition::Replica));
        let holding = holdings(polls, members).into_iter().max_by_key(|holding| {
            (list.is_quorum(holding.held()), holding.term, holding.held().with(holding.hidden).len())
        });
        let state = state(holding.as_ref(), list, answering, unread);
        let is_leading = state == State::Leading;
        let held = holding.as_ref().map_or(VoterSet::EMPTY, LeaseHolder::held);
        let strongest = holding.as_ref().map(LeaseHolder::leader);
        let leader = strongest.clone().filter(|_| is_leading);
        let ballot = holding.as_ref().map(|holding| holding.ballot).filter(|_| is_leading);
        let judged = polls.iter().zip(&conditions).enumerate();
        let voter =
            judged.map(|(index, (poll, &one))| voter(poll, Part::of(index, list), one, ballot)).collect();
        Self {
            election: election.to_owned(),
            identity: (),
            role: (),
            phase: (),
            state,
            term: leader.as_ref().map(|report| report.leader.term),
            since: leader.as_ref().and_then(|leader| leader.since.clone()),
            validity_remaining_ms: holding.as_ref().and_then(|one| one.validity(list)).map_or(0, whole_ms),
            ttl_ms: holding.as_ref().and_then(|holding| holding.ttl).map(whole_ms),
            quorum: list.quorum_size(),
            voters: list.deciding().len(),
            voter_change: polls.first().and_then(|poll| voter_change(&poll.lists)),
            list,
            answering,
            members,
            trust_servers: polls.first().map(|poll| poll.trust).unwrap_or_default(),
            voters_answering: answering.len(),
            voters_held: held.len(),
            margin: Margin { may_fail: list.spare(members), spare: list.spare(held).filter(|_| is_leading) },
            last_holder: strongest.filter(|_| !is_leading && state != State::Vacant),
            leader,
            voter,
            notes: notes::notes(polls, &conditions),
            work: None,
            candidates: Vec::new(),
            pause: None,
            last_transitions: (),
            history: (),
        }
    }

    /// The state of the leader's work, unless that is ready or unknown.
    #[must_use]
    pub fn unready_work(&self) -> Option<&'static str> {
        self.work.filter(|state| *state != WorkState::Ready).map(WorkState::word)
    }

    /// Whether a quorum of voters responded.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.list.is_quorum(self.answering)
    }

    /// The report without values that change all the time, to see whether anything else has changed.
    pub(crate) fn at_rest(&self) -> Self {
        let mut rest = Self { validity_remaining_ms: 0, ..self.clone() };
        for voter in &mut rest.voter {
            voter.lease_remaining_ms = None;
            voter.record_version = None;
            voter.has_record = false;
            if let Some(memory) = &mut voter.memory {
                memory.age_ms = memory.age_ms.min(memory.needed_age_ms) / memory.needed_age_ms.max(1);
            }
            voter.round_trip_ms = None;
            voter.clock_offset_ms = None;
            if let Some(key) = &mut voter.foreign_key {
                key.ttl_ms = key.ttl_ms.map(|_| 0);
            }
        }
        rest.notes.clear();
        rest
    }
}

fn condition(voter: usize, polls: &[PollResult], list: VoterList) -> Condition {
    let poll = &polls[voter];
    match &poll.response {
        _ if !list.asked().contains(voter) => Condition::Retired,
        VoterResponse::Observed(observation) => {
            if !same_server(poll, polls).is_empty() {
                return Condition::Duplicate;
            }
            match observation.standing {
                Standing::Member => Condition::Member,
                Standing::Joining => Condition::Joining,
            }
        }
        VoterResponse::Amnesia => Condition::Amnesia,
        VoterResponse::Mismatch { .. } => Condition::Mismatch,
        VoterResponse::Replica => Condition::Replica,
        _ => Condition::Silent,
    }
}

/// The other voters whose response came from the same server process, as candidates judge it.
pub(super) fn same_server<'a>(poll: &PollResult, polls: &'a [PollResult]) -> Vec<&'a str> {
    let asked = poll.lists.list().asked().iter().filter_map(|voter| polls.get(voter));
    twins(
        &poll.name,
        asked.map(|other| (other.name.as_str(), other.observation().map(|seen| seen.run.process))),
    )
}

fn voter(poll: &PollResult, part: Part, condition: Condition, leader: Option<Ballot>) -> VoterReport {
    let PollResult { name, details, error: failure, round_trip, clock_offset_us, .. } = poll;
    let observation = poll.observation();
    let key = observation.map(|observation| observation.key);
    let holds_leader = condition == Condition::Member
        && matches!(key, Some(LeaseKey::Holders { .. }))
        && leader.is_some()
        && observation.is_some_and(|seen| seen.seen.holder == leader && !seen.seen.released);
    let given = |text: &String| Some(printable(text)).filter(|text| !text.is_empty());
    VoterReport {
        name: name.clone(),
        part,
        reachable: round_trip.is_some() && condition != Condition::Duplicate,
        standing: observation.map(|observation| match observation.standing {
            Standing::Member => "member",
            Standing::Joining => "joining",
        }),
        state: condition,
        holds_leader,
        lease_remaining_ms: match key {
            Some(LeaseKey::Holders { left }) => Some(whole_ms(left)),
            Some(LeaseKey::Free | LeaseKey::Foreign { .. }) | None => None,
        },
        term: observation.map(|observation| observation.term),
        record_version: observation.map(|observation| observation.seen.version),
        has_record: observation.is_some_and(|observation| observation.location != RecordLocation::Nowhere),
        memory: observation.map(|observation| MemoryReport {
            has_floor: observation.memory.has_floor,
            age_ms: whole_ms(observation.memory.age),
            needed_age_ms: whole_ms(observer_wait(observation.memory.lost_ttl)),
        }),
        round_trip_ms: round_trip.map(|took| hundredths(took.as_secs_f64() * 1000.0)),
        #[expect(clippy::cast_precision_loss, reason = "for people, and exact below 285 years")]
        clock_offset_ms: clock_offset_us.map(|us| hundredths(us as f64 / 1000.0)),
        version: details.as_ref().and_then(|details| given(&details.server_version)),
        eviction_policy: details.as_ref().and_then(|details| given(&details.eviction_policy)),
        foreign_key: key.and_then(ForeignKey::of),
        error: failure.clone().filter(|_| part != Part::Retired),
    }
}

/// More digits would be noise.
fn hundredths(ms: f64) -> f64 {
    (ms * 100.0).round() / 100.0
}
