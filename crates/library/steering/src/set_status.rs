//! The `/status` documents: the state of one election or of a set, as one candidate sees it, with the verdicts of
//! [`health`](crate::health).

use quorate_proto::{Moment, Now, Term, whole_ms};
use quorate_redis::{MAX_SLOTS, slot_name, without_slot};
use quorate_runtime::{
    ElectionHandle, ElectionView, Leader, Pause, Phase, Role, Snapshot, VoterChangeStatus, VoterStanding,
    VoterStatus, WallTime, WorkState, voter_change,
};
use serde::Serialize;

use crate::directory::{Directory, ElectionEntry};
use crate::health::{Circumstances, Doubt, Finding, Health, findings};
use crate::overview::{Electorate, LockCounts, Overview};
use crate::roster::note_name;

/// The status of a single election, or of one election of a set.
#[derive(Clone, Debug, Serialize)]
pub struct ElectionStatus {
    #[serde(flatten)]
    snapshot: Snapshot,
    #[serde(flatten)]
    knowledge: LeaderKnowledge,
    overview: Overview,
}

/// The status of a candidate that takes part in several elections, which is short enough for thousands.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SetStatus {
    identity: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<String>,
    ttl_ms: u64,
    quorum: usize,
    voters: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    voter_change: Option<VoterChangeStatus>,
    elections: Vec<Summary>,
    voter: Vec<SetVoter>,
    #[serde(skip_serializing_if = "Option::is_none")]
    locks: Option<LockCounts>,
    findings: Vec<Finding>,
    overview: Overview,
}

/// The fields of a voter that do not concern one lease.
#[derive(Clone, Debug, Serialize)]
struct SetVoter {
    name: String,
    reachable: bool,
    standing: Option<VoterStanding>,
    error: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Summary {
    election: String,
    role: Role,
    phase: Phase,
    term: Option<Term>,
    since: String,
    validity_remaining_ms: u64,
    leader: Option<Leader>,
    #[serde(flatten)]
    knowledge: LeaderKnowledge,
    /// Whether the name is held on the former server of a voter's address.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    reserved: bool,
    /// Whether the phase is `resigned` because the work has failed or ended here, and not on request.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    backs_off: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pause: Option<Pause>,
}

/// What `/status` says about the leader besides its description, and about the latest leaders.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct LeaderKnowledge {
    /// The election's number among the slots of `exec --limit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    slot: Option<usize>,
    /// Whether there may be a leader although this candidate knows none.
    leader_unknown: bool,
    /// The leader's ID among the candidates, if another member of a set leads.
    #[serde(skip_serializing_if = "Option::is_none")]
    leader_id: Option<String>,
    /// For how long the leader has not been seen to renew, if a renewal is overdue.
    #[serde(skip_serializing_if = "Option::is_none")]
    not_renewed_ms: Option<u64>,
    /// The state of the leader's work.
    #[serde(skip_serializing_if = "Option::is_none")]
    work: Option<WorkState>,
    #[serde(flatten)]
    health: Health,
}

/// What the elections of a process have in common at one instant.
#[derive(Clone, Copy)]
struct Shared {
    now: Now,
    /// Whether too few voters respond.
    is_cut_off: bool,
    /// Whether any slot is held; `None` without `exec --limit`.
    is_any_slot_held: Option<bool>,
}

impl Shared {
    /// `election` is any election of the process.
    fn new(directory: &Directory, election: &str, electorate: Electorate<'_>, now: Now) -> Self {
        let slots = directory.slots(election);
        let is_any_slot_held = || slots.iter().any(|slot| slot.handle.view().has_leader(now.at));
        let is_cut_off = electorate.lack_of_quorum().is_some();
        Self { now, is_cut_off, is_any_slot_held: (slots.len() > 1).then(is_any_slot_held) }
    }
}

impl LeaderKnowledge {
    fn new(entry: &ElectionEntry, view: &ElectionView, shared: Shared) -> Self {
        let Shared { now, is_cut_off, is_any_slot_held } = shared;
        let work = entry.leader_work(view, now.at);
        let state = work.state;
        let mut health = lease_health(view, is_cut_off, now.at);
        health.consider(Circumstances {
            is_paused: view.steering.is_paused(),
            is_any_slot_held: is_any_slot_held == Some(true),
            work,
            history: &view.steering.history,
            now: WallTime::from_micros(now.wall_us),
        });

        let is_this_slot = |slot: &usize| slot_name(without_slot(entry.name()), *slot) == entry.name();
        Self {
            slot: is_any_slot_held.and_then(|_| (0..MAX_SLOTS).find(is_this_slot)),
            leader_unknown: view.is_leader_unknown(now.at),
            leader_id: view.leader(now.at).and_then(|leader| leader.member()).map(note_name),
            not_renewed_ms: view.overdue_renewal(now.at).map(whole_ms),
            work: state,
            health,
        }
    }
}

/// What the candidate can tell from the lease alone.
fn lease_health(view: &ElectionView, is_cut_off: bool, now: Moment) -> Health {
    let Some(leader) = view.leader(now) else {
        return Health::leaderless(view.is_leader_unknown(now) || view.is_reserved(now));
    };
    let doubt = if view.holds(now) {
        match view.phase(now) {
            Phase::Jeopardy => Some(Doubt::Jeopardy),
            Phase::Stopping => Some(Doubt::SteppingDown),
            _ if is_cut_off => Some(Doubt::CannotRenew),
            _ => Doubt::about_lease(view.remaining(now), view.info.ttl),
        }
    } else {
        match view.overdue_renewal(now) {
            // A candidate without a quorum cannot tell a leader that has stopped from renewals that it does not see.
            Some(_) if is_cut_off => return Health::leaderless(true),
            Some(time) => Some(Doubt::NotRenewed(time)),
            None => is_cut_off.then_some(Doubt::MayStillLead),
        }
    };
    Health::led(leader.term, doubt)
}

impl ElectionStatus {
    /// The status of the election `entry`, whose state at `now` is `view`.
    #[must_use]
    pub fn new(directory: &Directory, entry: &ElectionEntry, view: &ElectionView, now: Now) -> Self {
        let snapshot = view.snapshot(now);
        let shared = Shared::new(directory, entry.name(), Electorate::of(&snapshot), now);
        let knowledge = LeaderKnowledge::new(entry, view, shared);
        let overview =
            Overview::of_election(&snapshot, &knowledge.health).with_standbys(&entry.candidates(now.at));
        Self { snapshot, knowledge, overview }
    }
}

impl SetStatus {
    /// The status at `now`. An agent adds its `locks`, and the `voter_monitor` that watches the voters even while
    /// there is no election.
    #[must_use]
    pub fn new(
        directory: &Directory,
        voter_monitor: Option<&ElectionHandle>,
        locks: Option<LockCounts>,
        now: Now,
    ) -> Self {
        let info = directory.candidate_info();
        let entries = directory.all();
        // All elections have the same voters, so any one of them can describe the voters.
        let handle = voter_monitor.or_else(|| entries.first().map(|entry| &entry.handle));
        let voters = handle.map_or_default(|handle| handle.view().voter_statuses(now.at));
        let voter_change = voter_change(&info.voters);
        let electorate = Electorate { voters: &voters, change: voter_change.as_ref(), quorum: info.quorum() };

        let shared =
            Shared::new(directory, entries.first().map_or("", |entry| entry.name()), electorate, now);
        let elections: Vec<_> = entries.iter().map(|entry| Summary::new(entry, shared)).collect();
        let findings = findings(elections.iter().map(|one| (one.election.as_str(), &one.knowledge.health)));
        let usual = if shared.is_any_slot_held.is_some() {
            "Every slot is held"
        } else {
            "Every election has a leader"
        };
        let usual = (!elections.is_empty()).then_some(usual);
        let is_reserved = elections.iter().any(|one| one.reserved);
        let overview = Overview::of_set(&findings, usual, locks, electorate, is_reserved)
            .with_standbys(&directory.candidates(now.at));

        let describe = |VoterStatus { name, reachable, standing, error, .. }| SetVoter {
            name,
            reachable,
            standing,
            error,
        };
        Self {
            identity: info.identity.clone(),
            namespace: info.namespace.clone(),
            node: info.node.clone(),
            ttl_ms: whole_ms(info.ttl),
            quorum: info.quorum(),
            voters: info.voters.list().active_voters().len(),
            voter_change,
            elections,
            voter: voters.into_iter().map(describe).collect(),
            locks,
            findings,
            overview,
        }
    }
}

impl Summary {
    fn new(entry: &ElectionEntry, shared: Shared) -> Self {
        let now = shared.now.at;
        let view = &entry.handle.view();
        let term = view.term(now);
        let phase = view.phase(now);
        Self {
            election: view.info.election.clone(),
            role: if term.is_some() { Role::Leader } else { Role::Standby },
            phase,
            term,
            since: view.role_since(),
            validity_remaining_ms: whole_ms(view.remaining(now)),
            leader: view.leader(now),
            knowledge: LeaderKnowledge::new(entry, view, shared),
            reserved: view.is_reserved(now),
            backs_off: phase == Phase::Resigned && view.work.cooldown_cause().is_some() && !entry.is_absent(),
            pause: view.steering.pause.clone(),
        }
    }
}
