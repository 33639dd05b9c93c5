//! Handles records of format 1, which version 0.1.0-pre1 wrote: one key per election, outside the hash that
//! now holds all elections. A candidate converts such a record (protocol.md §7).

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::{FORMAT, FORMAT_1};
use quorate_redis::{Scope, Survey, Voter, VoterError};
use quorate_runtime::printable;

use crate::check::examine::ExaminedVoter;
use crate::check::finding::{Findings, Topic};
use crate::wording::abbreviate_names;

/// The elections that one voter still stores in format 1. Each has its own key, which
/// has to be read in addition to the voter's main hash.
#[derive(Debug, Default)]
pub(crate) struct LegacyRecords(BTreeSet<String>);

impl LegacyRecords {
    /// Scans all keys of the server, so call this only once. Current versions create no records of format 1.
    pub(crate) async fn list(voter: &Voter, scope: &Scope, timeout: Duration) -> Result<Self, VoterError> {
        voter.admin(scope, timeout).elections_of_format_1().await.map(Self)
    }

    /// The names of the elections, to pass to [`quorate_redis::Admin::survey`].
    pub(crate) fn elections(&self) -> &BTreeSet<String> {
        &self.0
    }
}

/// The storage format expected for an entry of [`Survey::owners`]: format 1 if the entry lists elections, and
/// otherwise the current format.
pub(crate) fn expected_format(has_elections: bool) -> String {
    if has_elections { FORMAT_1 } else { FORMAT }.to_string()
}

/// Why the voters cannot be changed, if this voter has a record of format 1. A change does not carry over
/// its term.
pub(crate) fn obstacle_to_change(voter: &str, scope: &Scope, survey: &Survey) -> Option<String> {
    let election = survey.owners.values().flatten().next()?;
    Some(format!(
        "{voter} has a record of format 1 of the election {}, which the change would leave behind. \
         Start a candidate of it, which converts the record (docs/operate/upgrading.md); if nobody runs that election any more, \
         delete the key {} at all voters",
        printable(election),
        printable(scope.for_election(election).record_key())
    ))
}

/// Findings about the records of format 1 that have the configured list of voters.
pub(crate) fn check_records(voter: &ExaminedVoter, electorate: &str, findings: &mut Findings<'_>) {
    let Some(survey) = voter.survey.as_ref().ok().or(voter.election_only_survey.as_ref()) else { return };
    let ours =
        survey.owners.iter().filter(|(owner, _)| owner.voters.is_empty() || owner.voters == electorate);
    let elections: Vec<&str> = ours.flat_map(|(_, elections)| elections).map(String::as_str).collect();
    if !elections.is_empty() {
        findings.remark(
            Topic::Format,
            format!("records of format 1 are left of {}", abbreviate_names(&elections)),
            "they keep `quorate change-voters` from running",
            "start a candidate of each, which converts its record (docs/operate/upgrading.md)",
        );
    }
}

/// Findings about records with a different voter list, which format 1 allowed per election. These records
/// never expire, so only those with an unreleased lease count as failures.
pub(crate) fn check_other_lists(survey: &Survey, electorate: &str, why: &str, findings: &mut Findings<'_>) {
    for (owner, elections) in &survey.owners {
        if owner.voters.is_empty() || owner.voters == electorate {
            continue;
        }
        let (held, unused): (Vec<&str>, Vec<&str>) = elections
            .iter()
            .map(String::as_str)
            .partition(|election| survey.has_holder_in_format_1_record(election));

        if !held.is_empty() {
            findings.failure(
                Topic::Electorate,
                format!(
                    "elections with this key prefix have other voters, {}: {}",
                    owner.voters,
                    abbreviate_names(&held)
                ),
                why,
                "stop all candidates of one list, give them a `keyPrefix` of their own, start them",
            );
        }

        if !unused.is_empty() {
            findings.remark(
                Topic::Electorate,
                format!(
                    "an earlier version left records of elections with other voters, {}, that nobody holds: {}",
                    owner.voters,
                    abbreviate_names(&unused)
                ),
                why,
                "if candidates still run for them, give these a `keyPrefix` of their own; else nothing, or delete the records \
                 ({keyPrefix}:{ELECTION}:record)",
            );
        }
    }
}
