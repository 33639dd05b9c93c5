//! A short status of each of many elections, without a full snapshot.

use std::collections::BTreeSet;

use quorate_proto::{Now, Term, whole_ms};
use quorate_runtime::{
    ElectionView, Ending, HistoryEntry, Leader, Pause, Phase, Role, VoterChangeStatus, WallTime, WorkState,
    voter_change,
};
use serde::Serialize;

use crate::directory::{Directory, ElectionEntry};
use crate::history::query::FAILURE_SHOWN_US;
use crate::roster::note_name;

/// The `/status` document of a candidate that takes part in several elections. Each election also has a more
/// detailed document.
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
    /// The state of the leader's work.
    #[serde(skip_serializing_if = "Option::is_none")]
    work: Option<WorkState>,
    /// Whether the phase is `resigned` because the work has failed or ended here, and not on request.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    backs_off: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pause: Option<Pause>,
}

/// What `/status` says about the leader besides its description, and about the latest leaders.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LeaderKnowledge {
    /// Whether there may be a leader although this candidate knows none.
    leader_unknown: bool,
    /// The leader's ID among the candidates, if another member of a set leads.
    #[serde(skip_serializing_if = "Option::is_none")]
    leader_id: Option<String>,
    /// For how long the leader has not been seen to renew, if a renewal is overdue.
    #[serde(skip_serializing_if = "Option::is_none")]
    not_renewed_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failures: Option<RecentFailures>,
}

/// The recent leaderships whose work has failed, or else whose command keeps exiting with 0.
#[derive(Clone, Debug, Serialize)]
struct RecentFailures {
    /// A lower bound, because the history is short.
    count: usize,
    /// The names of the leaders.
    identities: BTreeSet<String>,
    #[serde(serialize_with = "HistoryEntry::serialize_as_tenure")]
    last: HistoryEntry,
}

impl RecentFailures {
    fn new(history: &[HistoryEntry], now: Now) -> Option<Self> {
        let cutoff = WallTime::from_micros(now.wall_us.saturating_sub(FAILURE_SHOWN_US));
        let matching = |min_count: usize, is_match: fn(&HistoryEntry) -> bool| {
            let all: Vec<_> = history.iter().filter(|led| led.to > Some(cutoff) && is_match(led)).collect();
            let last = *all.iter().max_by_key(|led| led.term).filter(|_| all.len() >= min_count)?;
            let identities = all.iter().map(|led| led.identity.clone()).collect();
            Some(Self { count: all.len(), identities, last: last.clone() })
        };
        matching(1, |led| {
            matches!(led.ended, Some(Ending::Failed | Ending::Unready)) || led.was_container_killed()
        })
        .or_else(|| matching(2, |led| led.ended == Some(Ending::Resigned) && led.exit_code == Some(0)))
    }
}

impl LeaderKnowledge {
    /// What the candidate knows at `now`.
    #[must_use]
    pub fn new(view: &ElectionView, now: Now) -> Self {
        Self {
            leader_unknown: view.is_leader_unknown(now.at),
            leader_id: view.leader(now.at).and_then(|leader| leader.member()).map(note_name),
            not_renewed_ms: view.overdue_renewal(now.at).map(whole_ms),
            failures: RecentFailures::new(&view.steering.history, now),
        }
    }
}

impl SetStatus {
    /// The status at `now`.
    #[must_use]
    pub fn new(directory: &Directory, now: Now) -> Self {
        let info = directory.candidate_info();
        Self {
            identity: info.identity.clone(),
            namespace: info.namespace.clone(),
            node: info.node.clone(),
            ttl_ms: whole_ms(info.ttl),
            quorum: info.quorum(),
            voters: info.voters.list().active_voters().len(),
            voter_change: voter_change(&info.voters),
            elections: directory.all().iter().map(|entry| Summary::new(entry, now)).collect(),
        }
    }
}

impl Summary {
    fn new(entry: &ElectionEntry, now: Now) -> Self {
        let view = &entry.handle.view();
        let term = view.term(now.at);
        let phase = view.phase(now.at);
        Self {
            election: view.info.election.clone(),
            role: if term.is_some() { Role::Leader } else { Role::Standby },
            phase,
            term,
            since: view.role_since(),
            validity_remaining_ms: whole_ms(view.remaining(now.at)),
            leader: view.leader(now.at),
            knowledge: LeaderKnowledge::new(view, now),
            reserved: view.is_reserved(now.at),
            work: entry.leader_work(view, now.at),
            backs_off: phase == Phase::Resigned && view.work.cooldown_cause().is_some() && !entry.is_absent(),
            pause: view.steering.pause.clone(),
        }
    }
}
