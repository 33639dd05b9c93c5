//! Finds the candidate that should resign. If a host runs several candidates, only one has the default port.

use std::collections::BTreeSet;
use std::iter;

use futures_util::future::join_all;
use quorate_http::candidate_discovery::{self, PortChoice};
use quorate_runtime::printable;

use super::candidate_client::CandidateClient;
use super::error::ResignError;
use super::status::CandidateStatus;
use super::target::{CandidateFilter, ResignTarget};
use crate::wording::abbreviate_names;

pub(super) struct FoundCandidate {
    pub(super) client: CandidateClient,
    /// The candidate's response to `/status`.
    pub(super) status: CandidateStatus,
}

impl FoundCandidate {
    /// The candidate's elections and address, for messages.
    pub(super) fn label(&self) -> String {
        let elections = Some(format_election_names(&self.status)).filter(|names| !names.is_empty());
        format!("{} at {}", elections.as_deref().unwrap_or("the agent"), self.client.address)
    }
}

impl CandidateFilter {
    fn accepts(&self, status: &CandidateStatus) -> bool {
        let takes_part =
            self.elections.is_empty() || status.names().any(|name| self.elections.contains(name));
        let has_identity = |criteria: &String| status.identity == *criteria;
        takes_part && self.identity.as_ref().is_none_or(has_identity)
    }
}

/// # Errors
///
/// If no candidate matches the target, or more than one does.
pub(super) async fn find(target: ResignTarget, prefers_leader: bool) -> Result<FoundCandidate, ResignError> {
    let ResignTarget { client, criteria, named_elections, may_use_fallback_port } = target;
    let expected = identify_candidate(client, &criteria).await;
    let mut others = Vec::new();
    if may_use_fallback_port {
        others = discover(PortChoice::Fallback, &criteria).await;
        // Also try candidates on explicitly configured ports: a systemd unit may set a port that the
        // configuration file lacks.
        if expected.is_err() && others.is_empty() && !criteria.elections.is_empty() {
            others = discover(PortChoice::Configured, &criteria).await;
        }
    }

    let found = match expected {
        Ok(expected) => choose_candidate(iter::once(expected).chain(others).collect(), prefers_leader)?,
        Err(error) if others.is_empty() => return Err(error),
        Err(_) => choose_candidate(others, prefers_leader)?,
    };

    let known: BTreeSet<_> = found.status.names().collect();
    match named_elections.iter().find(|name| !known.contains(name.as_str())) {
        None => Ok(found),
        Some(name) => {
            Err(ResignError::UnknownElection { address: found.client.address, election: printable(name) })
        }
    }
}

/// Returns the candidates of this host that advertise their address and match `criteria`.
async fn discover(choice: PortChoice, criteria: &CandidateFilter) -> Vec<FoundCandidate> {
    let addresses = candidate_discovery::discover_candidates(choice).unwrap_or_default();
    // Send the token only to the configured address, because any process can advertise an address.
    let requests = addresses
        .iter()
        .map(|address| identify_candidate(CandidateClient::new(address.to_string(), None), criteria));
    join_all(requests).await.into_iter().flatten().collect()
}

/// Reads the status of a candidate, and fails unless the candidate matches `criteria`.
async fn identify_candidate(
    client: CandidateClient,
    criteria: &CandidateFilter,
) -> Result<FoundCandidate, ResignError> {
    let status = client.status().await?;
    if criteria.accepts(&status) {
        Ok(FoundCandidate { client, status })
    } else {
        Err(mismatch_error(client, &status, criteria))
    }
}

/// Picks the candidate to ask: the only one found, or with `prefers_leader` the only leader, if all take part
/// in the same election.
fn choose_candidate(
    mut found: Vec<FoundCandidate>,
    prefers_leader: bool,
) -> Result<FoundCandidate, ResignError> {
    let is_one_election = found
        .iter()
        .all(|other| format_election_names(&other.status) == format_election_names(&found[0].status));
    let leads = |found: &FoundCandidate| found.status.term.is_some();
    if prefers_leader && is_one_election && found.iter().filter(|one| leads(one)).count() == 1 {
        found.retain(leads);
    }
    match <[FoundCandidate; 1]>::try_from(found) {
        Ok([only]) => Ok(only),
        Err(found) => Err(ResignError::SeveralCandidates {
            candidates: found.iter().map(FoundCandidate::label).collect(),
            is_one_election,
        }),
    }
}

fn mismatch_error(
    client: CandidateClient,
    status: &CandidateStatus,
    criteria: &CandidateFilter,
) -> ResignError {
    let CandidateFilter { elections, identity } = criteria;
    let names = Vec::from_iter(elections);
    let election = (!names.is_empty()).then(|| format!("election {}", abbreviate_names(&names)));
    let identity = identity.as_ref().map(|name| format!("identity {name}"));
    ResignError::CandidateMismatch {
        address: client.address,
        elections: format_election_names(status),
        identity: printable(&status.identity),
        criteria: election.into_iter().chain(identity).collect::<Vec<_>>().join(" and the "),
    }
}

fn format_election_names(status: &CandidateStatus) -> String {
    let names: Vec<_> = status.names().map(printable).collect();
    abbreviate_names(&names)
}
