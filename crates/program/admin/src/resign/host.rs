//! Asks all candidates of this host to hand over, and reports the candidates that still lead.
//!
//! A host is a network namespace. A candidate that fails or does not respond keeps no other candidate from
//! being asked.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_http::candidate_discovery::{self, PortChoice};
use quorate_runtime::printable;
use serde::Serialize;

use super::candidate_client::CandidateClient;
use super::error::ResignError;
use super::find::FoundCandidate;
use super::target::Host;
use super::{ResignEvent, ResignReport, resign_candidate};

/// The handovers of all candidates of a host.
#[derive(Debug, Serialize)]
pub struct HostReport {
    /// The reports of the candidates that have resigned.
    #[serde(rename = "agents")]
    pub candidates: Vec<ResignReport>,
    /// The state of the host afterwards, with the candidates that have not resigned.
    #[serde(flatten)]
    pub left: HostSurvey,
}

/// The candidates of a host that still lead, or may still lead.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct HostSurvey {
    /// The candidates that lead.
    pub still_leading: Vec<StillLeading>,
    /// The candidates that did not respond, or refused.
    pub failures: Vec<CandidateFailure>,
}

/// A candidate that leads.
#[derive(Debug, Serialize)]
pub struct StillLeading {
    /// The candidate's address.
    #[serde(rename = "agent")]
    pub address: String,
    /// The names of the elections that the candidate leads, escaped for printing.
    pub elections: Vec<String>,
}

/// A candidate that did not respond, or refused.
#[derive(Debug, Serialize)]
pub struct CandidateFailure {
    /// The candidate's address.
    #[serde(rename = "agent")]
    pub address: String,
    /// The error message.
    pub error: String,
}

impl HostSurvey {
    /// Whether every candidate was seen not to lead.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.still_leading.is_empty() && self.failures.is_empty()
    }
}

/// Asks every candidate of the host to hand over, as [`super::resign`] does. `progress` also gets a label for
/// the candidate.
///
/// # Errors
///
/// If the candidates cannot be listed. Errors of individual candidates are in the report.
pub async fn resign_all(
    host: &Host,
    campaign_delay: Duration,
    progress: impl FnMut(&str, ResignEvent<'_>) -> io::Result<()>,
) -> Result<HostReport, ResignError> {
    let progress = RefCell::new(progress);
    let resign_one = async |found: &FoundCandidate| {
        let label = found.label();
        let mut progress = |event: ResignEvent<'_>| (progress.borrow_mut())(&label, event);
        let report = resign_candidate(found, &[], campaign_delay, &mut progress).await;
        classify_result(&found.client, report).await
    };

    let (found, mut failures) = read_candidates(host, &[]).await?;
    let (leaders, standbys): (Vec<_>, Vec<_>) =
        found.iter().partition(|one| one.status.led_elections().next().is_some());

    let mut candidates = Vec::new();
    // Ask the standbys first. Otherwise a standby of this host could take over, and start its work for a
    // moment.
    for group in [standbys, leaders] {
        for outcome in join_all(group.into_iter().map(&resign_one)).await.into_iter().flatten() {
            match outcome {
                Ok(report) => candidates.push(report),
                Err(failure) => failures.push(failure),
            }
        }
    }

    // Check again: a service may have restarted meanwhile, or a short `campaign_delay` may have expired.
    let failed: Vec<_> = failures.iter().map(|failure| failure.address.as_str()).collect();
    let mut left =
        if campaign_delay.is_zero() { HostSurvey::default() } else { survey(host, &failed).await? };
    left.failures.append(&mut failures);
    Ok(HostReport { candidates, left })
}

/// Reads what the candidates of the host lead, except those at the addresses `skipped`.
///
/// # Errors
///
/// If the candidates cannot be listed.
pub async fn survey(host: &Host, skipped: &[&str]) -> Result<HostSurvey, ResignError> {
    let (found, failures) = read_candidates(host, skipped).await?;
    let leading = found.into_iter().map(|FoundCandidate { client, status }| StillLeading {
        address: client.address,
        elections: status.led_elections().map(printable).collect(),
    });
    Ok(HostSurvey { still_leading: leading.filter(|one| !one.elections.is_empty()).collect(), failures })
}

async fn read_candidates(
    host: &Host,
    skipped: &[&str],
) -> Result<(Vec<FoundCandidate>, Vec<CandidateFailure>), ResignError> {
    let mut candidates = BTreeMap::new();
    for choice in [PortChoice::Configured, PortChoice::Fallback] {
        for address in
            candidate_discovery::discover_candidates(choice).map_err(ResignError::CandidateDiscovery)?
        {
            candidates.insert(address.to_string(), CandidateClient::new(address.to_string(), None));
        }
    }
    candidates.extend(host.configured.iter().map(|client| (client.address.clone(), client.clone())));
    candidates.retain(|address, _| !skipped.contains(&address.as_str()));

    let read = async |client: CandidateClient| {
        let status = classify_result(&client, client.status().await).await?;
        Some(status.map(|status| FoundCandidate { client, status }))
    };

    let mut found = Vec::new();
    let mut failures = Vec::new();
    for outcome in join_all(candidates.into_values().map(read)).await.into_iter().flatten() {
        match outcome {
            Ok(one) => found.push(one),
            Err(failure) => failures.push(failure),
        }
    }
    Ok((found, failures))
}

/// Converts an error to an [`CandidateFailure`]. Returns `None` if no candidate is at the address, which is
/// normal because a job may exit at any time.
async fn classify_result<T>(
    client: &CandidateClient,
    result: Result<T, ResignError>,
) -> Option<Result<T, CandidateFailure>> {
    let address = &client.address;
    let error = match result {
        Ok(value) => return Some(Ok(value)),
        Err(ResignError::NotACandidate { .. }) => return None,
        Err(ResignError::Unreachable { .. }) if client.is_gone().await => return None,
        Err(ResignError::Unreachable { cause, .. }) => {
            format!(
                "the process at {address} does not answer ({cause}), and may still lead; stop its service"
            )
        }
        Err(error @ ResignError::Refused { .. }) => {
            format!("{error}; ask it with --address {address} --token-file FILE")
        }
        Err(error) => format!("the process at {address} has not resigned: {error}"),
    };
    Some(Err(CandidateFailure { address: address.clone(), error }))
}
