//! `POST /switchover?to=NAME`, at any candidate: hands over to NAME. `&election=` names an election of a set.
//! Allowed to the same clients as `POST /resign`.

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use quorate_host::clock;
use quorate_http::server::{Connection, Peer};
use quorate_runtime::{HistoryEntry, Leader};
use quorate_steering::{
    AwaitedWork, CandidateStatus, ElectionEntry, StandingRequest, Succession, SwitchoverError,
    SwitchoverPlan, SwitchoverRequest, WorkOutcome, leaderless_time_before, unready_leader,
};
use url::form_urlencoded;

use super::Endpoints;
use super::election_lookup::ErrorResponse;
use super::resign::forbidden_response;
use super::routes::text_response;

/// How long a request waits for the next leader, and then for its work, before the response says what is
/// missing.
const HANDOVER_TIMEOUT: Duration = Duration::from_mins(1);
/// How long to wait for the next leader to record the length of the leaderless gap.
const LEADERLESS_GAP_REPORT_TIMEOUT: Duration = Duration::from_millis(2500);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) async fn switchover(
    State(endpoints): State<Endpoints>,
    Extension(connection): Extension<Arc<Connection>>,
    headers: HeaderMap,
    RawQuery(query): RawQuery,
) -> Result<Response, ErrorResponse> {
    if let Some(refused) = forbidden_response(&endpoints, &connection, &headers, "switch over").await {
        return Ok(refused);
    }
    let entry = endpoints.single_election(query.as_deref())?;
    Ok(perform_switchover(&entry, connection.peer, &query.unwrap_or_default()).await)
}

async fn perform_switchover(entry: &ElectionEntry, peer: Peer, query: &str) -> Response {
    let Some((to, dry_run)) = parse_query(query) else {
        let message = "name the next leader: /switchover?to=IDENTITY, and &dryRun=true to change nothing";
        return text_response(StatusCode::BAD_REQUEST, message);
    };

    tracing::info!(%peer, to, is_rehearsal = dry_run, "asked to switch over");
    let by = match peer {
        Peer::Tcp(address) => format!("{} over HTTP", address.ip().to_canonical()),
        Peer::Socket => "a client of the socket".to_owned(),
    };

    let plan = match entry
        .switchovers
        .switch(&entry.handle, SwitchoverRequest { to, by, is_dry_run: dry_run })
        .await
    {
        Ok(plan) => plan,
        Err(reported @ SwitchoverError::LeadsAlready(_)) => {
            if let Some(stop) = entry.leader_work(&entry.handle.view(), clock::now().at).slow_stop {
                return text_response(StatusCode::CONFLICT, format!("{reported}; but {stop}"));
            }
            let work = if dry_run { WorkOutcome::Ready } else { wait_for_current_work(entry).await };
            return text_response(
                status_code(work == WorkOutcome::Ready, work),
                work.append_work_problem(&reported.to_string()),
            );
        }
        Err(refusal) => return text_response(StatusCode::CONFLICT, refusal.to_string()),
    };

    if dry_run {
        return text_response(StatusCode::OK, plan.message());
    }
    wait_for_outcome_response(entry, &plan).await
}

/// Waits for the next leader and its work.
async fn wait_for_outcome_response(entry: &ElectionEntry, plan: &SwitchoverPlan) -> Response {
    let handle = &entry.handle;
    let election = &handle.candidate_info().election;
    let mut response = None;
    let mut last_term = plan.from.term;

    for _ in 0..Succession::MAX_TERMS {
        let next = || handle.view().leader(clock::now().at).filter(|leader| leader.term > last_term);
        let Some(next) = poll_until_some(HANDOVER_TIMEOUT, next).await else { break };
        let work = work_outcome(entry, &plan.to, &next, true).await;
        if work == WorkOutcome::Ended {
            let has_reason = |tenure: &HistoryEntry| tenure.term == next.term && tenure.ended.is_some();
            poll_until_some(LEADERLESS_GAP_REPORT_TIMEOUT, || {
                handle.view().steering.history.iter().any(has_reason).then_some(())
            })
            .await;
        }

        let gap = || leaderless_time_before(&handle.view().steering.history, election, next.term);
        poll_until_some(LEADERLESS_GAP_REPORT_TIMEOUT, gap).await;

        let view = handle.view();
        let present = view.leader(clock::now().at);
        let history = &view.steering.history;
        let succession = Succession { election, next: &next, present: present.as_ref(), history, work };
        let outcome = succession.outcome(plan);
        response = Some(text_response(status_code(outcome.is_done, work), outcome.message));
        if !succession.was_failed_attempt() {
            break;
        }
        last_term = next.term;
    }

    match response {
        Some(response) => response,
        None => text_response(StatusCode::ACCEPTED, explain_delay(entry, &plan.from).await),
    }
}

/// Why no other candidate has taken over from `leader` yet.
async fn explain_delay(entry: &ElectionEntry, leader: &Leader) -> String {
    let still_leads = entry.handle.view().leader(clock::now().at).is_some_and(|now| now.term == leader.term);
    if still_leads
        && let Some(roster_store) = entry.switchovers.roster_store()
        && let Some(request) = StandingRequest::read(&roster_store, entry.name(), leader).await
    {
        return request.to_string();
    }
    "nobody has taken over yet: the chosen candidate has dropped out, or `quorate status` says why".to_owned()
}

fn status_code(is_done: bool, work: WorkOutcome) -> StatusCode {
    match (is_done, work) {
        (true, _) => StatusCode::OK,
        (false, WorkOutcome::NotYet(_)) => StatusCode::ACCEPTED,
        (false, _) => StatusCode::CONFLICT,
    }
}

/// Waits until the current leader's work is ready. Used if the chosen candidate already leads.
async fn wait_for_current_work(entry: &ElectionEntry) -> WorkOutcome {
    let Some(leader) = entry.handle.view().leader(clock::now().at) else { return WorkOutcome::Ended };
    let Some(roster_store) = entry.switchovers.roster_store() else { return WorkOutcome::Ready };
    match unready_leader(&roster_store, &entry.handle.candidate_info().election, &leader).await {
        Some(chosen) => work_outcome(entry, &chosen, &leader, false).await,
        None => WorkOutcome::Ready,
    }
}

/// Waits for the work of the chosen candidate, if that is the next leader.
async fn work_outcome(
    entry: &ElectionEntry,
    chosen: &CandidateStatus,
    next: &Leader,
    is_new: bool,
) -> WorkOutcome {
    if next.identity.as_ref() != Some(&chosen.identity) {
        return WorkOutcome::Ready;
    }
    let Some(roster_store) = &entry.switchovers.roster_store() else {
        return WorkOutcome::Ready;
    };
    let election = &entry.handle.candidate_info().election;
    let awaited = AwaitedWork { roster_store, election, candidate: &chosen.id, leader: next, is_new };
    let still_leads = || {
        let leader = entry.handle.view().leader(clock::now().at);
        std::future::ready(leader.is_some_and(|leader| leader.term == next.term))
    };
    awaited.outcome(HANDOVER_TIMEOUT, still_leads).await
}

/// Parses the query into the next leader's identity and the dry-run flag; `None` if the query is invalid.
fn parse_query(query: &str) -> Option<(String, bool)> {
    let mut to = None;
    let mut dry_run = false;
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        match (&*name, &*value) {
            ("to", identity) if to.is_none() && !identity.is_empty() => to = Some(identity.to_owned()),
            ("dryRun", "true") => dry_run = true,
            ("dryRun", "false") | ("election", _) => {}
            _ => return None,
        }
    }
    to.map(|to| (to, dry_run))
}

/// Calls `poll` until it returns something; `None` if that takes longer than `timeout`.
async fn poll_until_some<T>(timeout: Duration, poll: impl Fn() -> Option<T>) -> Option<T> {
    let polling = async {
        loop {
            match poll() {
                Some(seen) => return seen,
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    };
    tokio::time::timeout(timeout, polling).await.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn switchover_query_decodes_name_and_rejects_invalid_parameters() {
        let to = |name: &str, dry_run| Some((name.to_owned(), dry_run));
        assert_eq!(parse_query("to=orders-2"), to("orders-2", false));
        assert_eq!(parse_query("dryRun=true&to=Z%C3%BCrich+%26+1"), to("Zürich & 1", true));
        for wrong in ["", "to=", "to=a&to=b", "dryRun=true", "to=a&dryRun=yes", "to=a&force=true"] {
            assert_eq!(parse_query(wrong), None, "{wrong}");
        }
    }
}
