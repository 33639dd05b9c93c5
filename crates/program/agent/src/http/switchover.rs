//! `POST /switchover?to=NAME`, at any candidate: hands over to NAME. `&election=` names an election of a set.
//! Allowed to the same clients as `POST /resign`.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use quorate_host::clock;
use quorate_http::server::{Connection, Peer};
use quorate_proto::Term;
use quorate_runtime::{HistoryEntry, Leader};
use quorate_steering::{
    ElectionEntry, RosterStore, StandingRequest, SwitchoverError, SwitchoverObserver, SwitchoverOutcome,
    SwitchoverPlan, SwitchoverRequest, WorkOutcome, confirm_switchover, wait_for_switchover,
};
use url::form_urlencoded;

use super::Endpoints;
use super::election_lookup::ErrorResponse;
use super::resign::forbidden_response;
use super::routes::text_response;

/// How long a request waits for the next leader, and then for its work, before the response says what is
/// missing.
const HANDOVER_TIMEOUT: Duration = Duration::from_mins(1);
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

    let request = SwitchoverRequest { to, by, is_dry_run: dry_run };
    let mut observer = ViewReader(entry);
    match entry.switchovers.switch(&entry.handle, request).await {
        Ok(plan) if dry_run => text_response(StatusCode::OK, plan.message()),
        Ok(plan) => match wait_for_switchover(&mut observer, &plan).await {
            Ok(Some(outcome)) => outcome_response(outcome),
            Ok(None) => text_response(StatusCode::ACCEPTED, explain_delay(entry, &plan.from).await),
        },
        Err(already @ SwitchoverError::LeadsAlready(_)) => {
            let slow_stop = entry.leader_work(&entry.handle.view(), clock::now().at).slow_stop;
            let message = &already.to_string();
            outcome_response(confirm_switchover(&observer, leader(entry), slow_stop, message, dry_run).await)
        }
        Err(refusal) => text_response(StatusCode::CONFLICT, refusal.to_string()),
    }
}

fn leader(entry: &ElectionEntry) -> Option<Leader> {
    entry.handle.view().leader(clock::now().at)
}

/// Follows a switchover in this candidate's view of the election.
struct ViewReader<'a>(&'a ElectionEntry);

impl SwitchoverObserver for ViewReader<'_> {
    type Error = Infallible;

    fn election(&self) -> &str {
        self.0.name()
    }

    fn ready_timeout(&self) -> Duration {
        HANDOVER_TIMEOUT
    }

    async fn next_leader(&mut self, _: &SwitchoverPlan, after: Term) -> Result<Option<Leader>, Infallible> {
        let polling = async {
            loop {
                match leader(self.0) {
                    Some(next) if next.term > after => return next,
                    _ => tokio::time::sleep(POLL_INTERVAL).await,
                }
            }
        };
        Ok(tokio::time::timeout(HANDOVER_TIMEOUT, polling).await.ok())
    }

    fn leader_or(&self, _: &Leader) -> impl Future<Output = Option<Leader>> {
        ready(leader(self.0))
    }

    fn history(&self) -> impl Future<Output = Vec<HistoryEntry>> {
        ready(self.0.handle.view().steering.history.to_vec())
    }

    fn roster_store(&self, _: &Leader) -> impl Future<Output = Option<RosterStore>> {
        ready(self.0.switchovers.roster_store())
    }
}

/// Why no other candidate has taken over from `former` yet.
async fn explain_delay(entry: &ElectionEntry, former: &Leader) -> String {
    if leader(entry).is_some_and(|now| now.term == former.term)
        && let Some(roster_store) = entry.switchovers.roster_store()
        && let Some(request) = StandingRequest::read(&roster_store, entry.name(), former).await
    {
        return request.to_string();
    }
    "nobody has taken over yet: the chosen candidate has dropped out, or `quorate status` says why".to_owned()
}

fn outcome_response(outcome: SwitchoverOutcome) -> Response {
    let code = match (outcome.is_done, outcome.work) {
        (true, _) => StatusCode::OK,
        (false, WorkOutcome::NotYet(_)) => StatusCode::ACCEPTED,
        (false, _) => StatusCode::CONFLICT,
    };
    text_response(code, outcome.message)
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
