//! Concludes from the voters' responses who leads, until when, and how many voters may fail. Pure.
//!
//! The report has the JSON shape of a candidate's `GET /status`. Only voters are polled, so the fields of a
//! candidate (identity, role, phase, transitions) are null, and fields about the voters are added.

use std::time::Duration;

use quorate_proto::{Term, TrustServers, VoterList, VoterSet, whole_ms};
use quorate_runtime::{Leader, Pause, VoterChangeStatus, WorkState, shared_node, voter_change};
use quorate_steering::RevisionStatus;
use quorate_steering::health::{Doubt, Health};
use serde::Serialize;

use super::candidate::CandidateReport;
use super::change::ChangeRole;
use super::lease_holders::{LeaseHolder, election_state, lease_holders};
use super::long_ttl::LongTtl;
use super::remarks;
use super::voter::{PollResult, VoterCondition, VoterReport, condition, ttl_unless_assumed, voter};
use crate::client::may_have_leader;
use crate::wording::holder_name;

/// The state of an election, derived from all voters' records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum State {
    /// A quorum of voters has an unexpired lease key of the same holder.
    Leading,
    /// Fewer than a quorum of voters show the holder's lease, but voters that could not be read may complete
    /// the quorum.
    Unclear,
    /// The voters show no leader, but the name is held on the former server of a voter's address.
    Reserved,
    /// Fewer than a quorum of voters have granted the lease: an attempt to be elected is under way, or was
    /// given up.
    Electing,
    /// The last holder released the lease.
    Released,
    /// The last holder did not release the lease, and it has expired.
    Expired,
    /// Nobody holds the lease, as far as the voters know.
    Vacant,
    /// Too few voters respond to decide.
    NoQuorum,
}

/// A holder's description of itself, and its term.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LeaderReport {
    /// The holder's identity, address and term.
    #[serde(flatten)]
    pub leader: Leader,
    /// When the holder was elected, by its own clock, as in RFC 3339.
    pub since: Option<String>,
}

impl LeaderReport {
    /// The holder's identity, with cluster and address if it has given them.
    #[must_use]
    pub fn name(&self) -> String {
        let Leader { identity, cluster, address, .. } = &self.leader;
        holder_name(identity.as_deref(), [cluster.as_deref(), address.as_deref()])
    }
}

/// How many voters may fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FailureTolerance {
    /// How many more voters may fail before the fully recovered voters are no longer a quorum; null if fewer
    /// than a quorum can vote now.
    pub may_fail: Option<usize>,
    /// How many voters beyond the quorum have the leader's lease; null without a leader.
    pub spare: Option<usize>,
}

/// A Kubernetes node that runs so many voters that its loss would leave no quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SharedNode {
    /// The node's name in Kubernetes.
    pub node: String,
    /// The voters that run on the node.
    pub voters: Vec<String>,
}

impl SharedNode {
    pub(crate) const RISK: &str = "the loss of that node would end the quorum, and stop all work";
    pub(crate) const REMEDY: &str =
        "if there are enough nodes, upgrade with bundledVoters.separateNodes=true";

    fn find(list: VoterList, voters: &[VoterReport]) -> Option<Self> {
        let (node, there) = shared_node(list, |voter| voters.get(voter)?.node.as_deref())?;
        let voters = there.iter().map(|voter| voters[voter].name.clone()).collect();
        Some(Self { node: node.to_owned(), voters })
    }

    pub(crate) fn finding(&self) -> String {
        format!("{} share the node {}", self.voters.join(", "), self.node)
    }

    fn remark(&self) -> String {
        format!("{}: {}; {}", self.finding(), Self::RISK, Self::REMEDY)
    }
}

/// The status of one election, from which the table and the JSON are printed.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The election's name.
    pub election: String,
    identity: (),
    role: (),
    phase: (),
    /// Whether there is a leader, and if not, why.
    pub state: State,
    /// The leader's term.
    pub term: Option<Term>,
    /// When the leader was elected.
    pub since: Option<String>,
    /// For how long a quorum still has the lease key; 0 without a leader.
    pub validity_remaining_ms: u64,
    /// The TTL of the present or last holder.
    pub ttl_ms: Option<u64>,
    /// The longest TTL of any election or lock that a voter knows of.
    #[serde(skip)]
    pub(crate) longest_ttl: Duration,
    /// The longest TTL, if it is long enough to slow down restarts of voters.
    #[serde(skip)]
    pub(crate) long_ttl: Option<LongTtl>,
    /// How many voters a leader needs.
    pub quorum: usize,
    /// The number of voters that count towards the quorum. The other counts cover only these voters.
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
    /// The `trustServers` mode that the poll used.
    #[serde(serialize_with = "super::serialize_trust")]
    pub trust_servers: TrustServers,
    /// The voters that have replicas and no witnesses. A poll does not show them, so its caller adds them.
    #[serde(skip)]
    pub unwitnessed_primaries: Vec<String>,
    /// How many servers responded as voters of this election.
    pub voters_answering: usize,
    /// How many voters have the lease key of the present or last holder.
    pub voters_held: usize,
    /// How many voters may fail.
    pub margin: FailureTolerance,
    /// The Kubernetes node, if any, that runs so many voters that its loss would leave no quorum.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shared_node: Option<SharedNode>,
    /// The leader, if the voters show one with certainty.
    pub leader: Option<LeaderReport>,
    /// The state of the leader's work, if the leader publishes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub work: Option<WorkState>,
    /// What is wrong with the election.
    #[serde(flatten)]
    pub health: Health,
    /// The last holder of the lease. Set only if no leader is certain.
    pub last_holder: Option<LeaderReport>,
    /// Each voter, in the order of the configuration.
    pub voter: Vec<VoterReport>,
    /// A line for each voter that needs attention, with the remedy.
    #[serde(rename = "notes")]
    pub remarks: Vec<String>,
    /// The `remarks` to print under a table. Leaves out voters that are expected to have no data.
    #[serde(skip)]
    pub remarks_for_people: Vec<String>,
    /// Whether all voters are empty, or only wait until their first data is old enough. This is the case at
    /// the first start, and after all of them have lost their data.
    #[serde(skip)]
    pub are_voters_new: bool,
    /// The candidates that have responded recently. Filled only for a single election.
    pub candidates: Vec<CandidateReport>,
    /// The revisions that have failed a trial, and that no current candidate runs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub absent_revisions: Vec<RevisionStatus>,
    /// The pause in force.
    pub pause: Option<Pause>,
    last_transitions: (),
    history: (),
}

impl Report {
    /// Builds the report from the voters' responses, which must be in the order of the configuration.
    pub(crate) fn new(election: &str, polls: &[PollResult]) -> Self {
        let list = polls.first().map_or(VoterList::of(0), |poll| poll.lists.list());
        let conditions: Vec<_> = (0..polls.len()).map(|voter| condition(voter, polls, list)).collect();
        let voters_where = |predicate: fn(VoterCondition) -> bool| -> VoterSet {
            list.voters_counted_for_quorum()
                .iter()
                .filter(|&voter| conditions.get(voter).copied().is_some_and(predicate))
                .collect()
        };
        let answering = voters_where(VoterCondition::is_responding);
        let members = voters_where(|one| one == VoterCondition::Member);
        // A voter that cannot be read, or has a replica in its place, may still hold the lease.
        let unread = voters_where(|one| matches!(one, VoterCondition::Silent | VoterCondition::Replica));

        let holder = lease_holders(polls, members).into_iter().max_by_key(|holder| {
            (
                list.is_quorum(holder.holding_voters()),
                holder.term(list),
                holder.holding_voters().with(holder.voters_with_foreign_key).len(),
            )
        });
        let is_reserved = answering.iter().any(|voter| polls[voter].is_reserved());
        let state = election_state(holder.as_ref(), list, answering, unread, is_reserved);

        let is_leading = state == State::Leading;
        let held = holder.as_ref().map_or(VoterSet::EMPTY, LeaseHolder::holding_voters);
        let top_holder = holder.as_ref().map(|holder| holder.leader(list));
        let leader = if is_leading { top_holder.clone() } else { None };
        let ballot = if is_leading { holder.as_ref().map(|holder| holder.ballot) } else { None };

        let report_of = |index| voter(&polls[index], ChangeRole::of(index, list), conditions[index], ballot);
        let voter: Vec<_> = (0..polls.len()).map(report_of).collect();
        let shared_node = SharedNode::find(list, &voter);

        let mut risks = remarks::incomplete_recovery_remarks(polls, &conditions, ballot);
        let long_ttl = long_ttl(polls);
        risks.extend(shared_node.iter().map(SharedNode::remark).chain(long_ttl.map(LongTtl::remark)));
        let is_new = |voter: usize| conditions.get(voter).is_some_and(|&one| is_new(one, &polls[voter]));
        let are_voters_new = state == State::Vacant && list.voters_counted_for_quorum().iter().all(is_new);

        Self {
            election: election.to_owned(),
            identity: (),
            role: (),
            phase: (),
            state,
            term: leader.as_ref().map(|report| report.leader.term),
            since: leader.as_ref().and_then(|leader| leader.since.clone()),
            validity_remaining_ms: holder.as_ref().and_then(|one| one.validity(list)).map_or(0, whole_ms),
            ttl_ms: holder.as_ref().and_then(|holder| holder.ttl).map(whole_ms),
            longest_ttl: longest_ttl(polls),
            long_ttl,
            quorum: list.quorum_size(),
            voters: list.voters_counted_for_quorum().len(),
            voter_change: polls.first().and_then(|poll| voter_change(&poll.lists)),
            list,
            answering,
            members,
            trust_servers: polls.first().map_or_default(|poll| poll.trust),
            unwitnessed_primaries: Vec::new(),
            voters_answering: answering.len(),
            voters_held: held.len(),
            margin: FailureTolerance {
                may_fail: tolerated_voter_failures(list, members, &voter),
                spare: if is_leading { list.tolerated_failures(held) } else { None },
            },
            shared_node,
            last_holder: if is_leading || state == State::Vacant { None } else { top_holder },
            leader,
            voter,
            remarks: [remarks::remarks(polls, &conditions), risks.clone()].concat(),
            remarks_for_people: [remarks::table_remarks(polls, &conditions, are_voters_new), risks].concat(),
            are_voters_new,
            work: None,
            health: Health::default(),
            candidates: Vec::new(),
            absent_revisions: Vec::new(),
            pause: None,
            last_transitions: (),
            history: (),
        }
        .with_lease_health()
    }

    fn with_lease_health(mut self) -> Self {
        let left = Duration::from_millis(self.validity_remaining_ms);
        let doubt = self.ttl_ms.and_then(|ttl| Doubt::about_lease(left, Duration::from_millis(ttl)));
        self.health =
            self.term.map_or(Health::leaderless(may_have_leader(&self)), |term| Health::led(term, doubt));
        self
    }

    /// The voters that count towards the quorum and have not fully recovered (see [`VoterReport::is_back`]).
    #[must_use]
    pub fn unrecovered_voters(&self) -> Vec<&str> {
        let deciding = self.list.voters_counted_for_quorum().iter().map(|voter| &self.voter[voter]);
        deciding.filter(|voter| !voter.is_back).map(|voter| voter.name.as_str()).collect()
    }

    /// Whether a voter shows that the name is held on the former server of its address.
    #[must_use]
    pub fn is_reserved(&self) -> bool {
        self.voter.iter().any(|voter| voter.reserved)
    }

    /// Whether a quorum of voters responded.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.list.is_quorum(self.answering)
    }

    /// The report without values that change all the time, to see whether anything else has changed.
    pub(crate) fn without_volatile_fields(&self) -> Self {
        let mut rest =
            Self { validity_remaining_ms: 0, longest_ttl: Duration::ZERO, long_ttl: None, ..self.clone() };
        for voter in &mut rest.voter {
            voter.lease_remaining_ms = None;
            voter.record_version = None;
            voter.has_record = false;
            voter.held_record = None;
            voter.lost_ttl = None;
            if let Some(memory) = &mut voter.memory {
                memory.age_ms = memory.age_ms.min(memory.needed_age_ms) / memory.needed_age_ms.max(1);
            }
            voter.round_trip_ms = None;
            voter.clock_offset_ms = None;
            if let Some(key) = &mut voter.foreign_key {
                key.ttl_ms = key.ttl_ms.map(|_| 0);
            }
        }
        rest.health.clear_volatile_fields();
        rest.remarks.clear();
        rest.remarks_for_people.clear();
        rest.are_voters_new = false;
        rest
    }
}

fn is_new(condition: VoterCondition, poll: &PollResult) -> bool {
    match condition {
        VoterCondition::Amnesia => true,
        // A joining voter counts only once a candidate has given it a lower bound for terms. Until then, time
        // alone will not let it vote.
        VoterCondition::Joining => poll.observation().is_some_and(|seen| seen.memory.has_floor),
        _ => false,
    }
}

fn longest_ttl(polls: &[PollResult]) -> Duration {
    let known = polls.iter().filter_map(|poll| ttl_unless_assumed(poll.observation()?.memory.longest_ttl));
    known.max().unwrap_or_default()
}

fn long_ttl(polls: &[PollResult]) -> Option<LongTtl> {
    // Include the holder's TTL, because this command may run with a different configuration.
    let of_holder = polls.iter().filter_map(|poll| poll.observation()?.ttl);
    LongTtl::new(longest_ttl(polls), of_holder.chain(polls.iter().map(|poll| poll.configured_ttl)).max()?)
}

fn tolerated_voter_failures(list: VoterList, members: VoterSet, voters: &[VoterReport]) -> Option<usize> {
    let back = members.iter().filter(|&voter| voters[voter].is_back).collect();
    list.is_quorum(members).then(|| list.tolerated_failures(back).unwrap_or(0))
}
