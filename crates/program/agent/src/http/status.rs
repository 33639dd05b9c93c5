//! `/status`: the state of an election or a set, as JSON.

use axum::Json;
use axum::extract::{RawQuery, State};
use axum::http::header::CACHE_CONTROL;
use axum::response::{IntoResponse, Response};
use quorate_host::clock;
use quorate_proto::Now;
use quorate_runtime::{Pause, Snapshot, VoterStanding, VoterStatus, WorkState, rfc3339};
use quorate_steering::{CandidateStatus, LeaderKnowledge, RevisionStatus, SetStatus};
use serde::Serialize;

use super::Endpoints;
use super::election_lookup::ErrorResponse;
use super::leader_changes::{LeaderChange, leader_changes};

/// The status of an election or a set, and who takes part in it.
#[derive(Serialize)]
struct Status<T> {
    #[serde(flatten)]
    own: T,
    /// The state of the leader's work. Set only for a single election.
    #[serde(skip_serializing_if = "Option::is_none")]
    work: Option<WorkState>,
    candidates: Vec<Candidate>,
    #[serde(rename = "absentRevisions", skip_serializing_if = "Vec::is_empty")]
    absent_revisions: Vec<RevisionStatus>,
}

impl<T> Status<T> {
    fn new(own: T, work: Option<WorkState>, candidates: Vec<Candidate>) -> Self {
        let absent_revisions =
            RevisionStatus::absent(candidates.iter().filter_map(|one| one.revision.as_ref()));
        Self { own, work, candidates, absent_revisions }
    }
}

/// The status of a single election.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ElectionStatus {
    #[serde(flatten)]
    snapshot: Snapshot,
    #[serde(flatten)]
    knowledge: LeaderKnowledge,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    past_pauses: Vec<Pause>,
    leader_changes: Vec<LeaderChange>,
    /// This candidate's time, so that the page need not trust the browser's clock.
    now: String,
}

/// The status of a set, and of the voters that its elections share.
#[derive(Serialize)]
struct SetWithVoters {
    #[serde(flatten)]
    set: SetStatus,
    voter: Vec<SetVoter>,
}

/// The fields of a voter that do not concern one lease.
#[derive(Serialize)]
struct SetVoter {
    name: String,
    reachable: bool,
    standing: Option<VoterStanding>,
    error: Option<String>,
}

impl SetWithVoters {
    fn new(endpoints: &Endpoints, now: Now) -> Self {
        let entries = endpoints.directory.all();
        // All elections have the same voters, so any one of them can describe the voters.
        let handle = endpoints.voter_monitor().or_else(|| entries.first().map(|entry| &entry.handle));
        let voters = handle.map_or_default(|handle| handle.view().voter_statuses(now.at));
        let describe = |VoterStatus { name, reachable, standing, error, .. }| SetVoter {
            name,
            reachable,
            standing,
            error,
        };
        Self {
            set: SetStatus::new(&endpoints.directory, now),
            voter: voters.into_iter().map(describe).collect(),
        }
    }
}

/// A candidate in `/status`, with the fields that `quorate status` shows.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Candidate {
    id: String,
    is_own: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    silent_ms: Option<u64>,
    identity: String,
    address: Option<String>,
    priority: u16,
    unable: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revision: Option<RevisionStatus>,
}

pub(super) async fn status(
    State(endpoints): State<Endpoints>,
    RawQuery(query): RawQuery,
) -> Result<Response, ErrorResponse> {
    let query = query.as_deref();
    let now = clock::now();

    let describe = |candidate: CandidateStatus| {
        let revision = candidate.revision_status();
        let CandidateStatus { id, is_own, silent_ms, identity, address, priority, unable, .. } = candidate;
        Candidate { id, is_own, silent_ms, identity, address, priority, unable, revision }
    };
    let listed = |all: Vec<CandidateStatus>| {
        let mut candidates: Vec<_> = all.into_iter().map(describe).collect();
        candidates
            .sort_by(|one, other| (&one.identity, &one.address).cmp(&(&other.identity, &other.address)));
        candidates
    };

    let document = if endpoints.targets_whole_set(query) {
        let candidates = listed(endpoints.directory.candidates(now.at));
        Json(Status::new(SetWithVoters::new(&endpoints, now), None, candidates)).into_response()
    } else {
        let entry = endpoints.single_election(query)?;
        let candidates = listed(entry.candidates(now.at));
        let view = entry.handle.view();
        let election = ElectionStatus {
            snapshot: view.snapshot(now),
            knowledge: LeaderKnowledge::new(&view, now),
            past_pauses: view.steering.past_pauses.to_vec(),
            leader_changes: leader_changes(&view.steering.history),
            now: rfc3339(now.wall_us),
        };
        Json(Status::new(election, entry.leader_work(&view, now.at), candidates)).into_response()
    };

    Ok(([(CACHE_CONTROL, "no-store")], document).into_response())
}
