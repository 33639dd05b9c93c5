//! `/status`: the state of an election or a set, as JSON.

use std::sync::Arc;

use axum::Json;
use axum::extract::{RawQuery, State};
use axum::http::header::CACHE_CONTROL;
use axum::response::{IntoResponse, Response};
use quorate_host::clock;
use quorate_proto::Moment;
use quorate_runtime::{Pause, rfc3339};
use quorate_steering::{CandidateStatus, ElectionEntry, ElectionStatus, RevisionStatus, SetStatus};
use serde::Serialize;

use super::Endpoints;
use super::election_lookup::{ErrorResponse, held_slot};
use super::leader_changes::{LeaderChange, leader_changes};

/// The status of an election or a set, and who takes part in it.
#[derive(Serialize)]
struct Status<T> {
    #[serde(flatten)]
    own: T,
    candidates: Vec<Candidate>,
    #[serde(rename = "absentRevisions", skip_serializing_if = "Vec::is_empty")]
    absent_revisions: Vec<RevisionStatus>,
}

impl<T> Status<T> {
    fn new(own: T, candidates: Vec<Candidate>) -> Self {
        let absent_revisions =
            RevisionStatus::absent(candidates.iter().filter_map(|one| one.revision.as_ref()));
        Self { own, candidates, absent_revisions }
    }
}

/// The status of a single election, and what the page needs to draw who led when.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ElectionWithTimeline {
    #[serde(flatten)]
    status: ElectionStatus,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    past_pauses: Vec<Pause>,
    leader_changes: Vec<LeaderChange>,
    /// This candidate's time, so that the page need not trust the browser's clock.
    now: String,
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
    standby_exit_code: Option<u8>,
    /// The slot of `--limit` that the candidate holds. Only in the status of one slot.
    #[serde(skip_serializing_if = "Option::is_none")]
    slot: Option<usize>,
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
        let CandidateStatus {
            id,
            is_own,
            silent_ms,
            identity,
            address,
            priority,
            unable,
            standby_exit_code,
            ..
        } = candidate;
        Candidate {
            id,
            is_own,
            silent_ms,
            identity,
            address,
            priority,
            unable,
            standby_exit_code,
            slot: None,
            revision,
        }
    };
    let listed = |all: Vec<CandidateStatus>| {
        let mut candidates: Vec<_> = all.into_iter().map(describe).collect();
        candidates
            .sort_by(|one, other| (&one.identity, &one.address).cmp(&(&other.identity, &other.address)));
        candidates
    };

    let document = if endpoints.targets_whole_set(query) {
        let candidates = listed(endpoints.directory.candidates(now.at));
        let set =
            SetStatus::new(&endpoints.directory, endpoints.voter_monitor(), endpoints.lock_counts(), now);
        Json(Status::new(set, candidates)).into_response()
    } else {
        let slots = endpoints.requested_slots(query)?;
        let entry = &slots[held_slot(&slots)];
        let all = entry.candidates(now.at);
        let holders = slot_holders(&endpoints.directory.slots(entry.name()), &all, now.at);
        let mut candidates = listed(all);
        for one in &mut candidates {
            one.slot = holders.iter().position(|id| id.as_ref() == Some(&one.id));
        }
        let view = entry.handle.view();
        let election = ElectionWithTimeline {
            status: ElectionStatus::new(&endpoints.directory, entry, &view, now),
            past_pauses: view.steering.past_pauses.to_vec(),
            leader_changes: leader_changes(&view.steering.history),
            now: rfc3339(now.wall_us),
        };
        Json(Status::new(election, candidates)).into_response()
    };

    Ok(([(CACHE_CONTROL, "no-store")], document).into_response())
}

/// The ID of the candidate that holds each slot. Empty without `--limit`.
fn slot_holders(
    slots: &[Arc<ElectionEntry>],
    candidates: &[CandidateStatus],
    now: Moment,
) -> Vec<Option<String>> {
    let holder = |slot: &Arc<ElectionEntry>| {
        let leader = slot.handle.view().leader(now)?;
        Some(CandidateStatus::for_leader(candidates.iter(), slot.name(), &leader)?.id.clone())
    };
    if slots.len() > 1 { slots.iter().map(holder).collect() } else { Vec::new() }
}
