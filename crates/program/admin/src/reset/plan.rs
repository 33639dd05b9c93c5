//! Decides from the voters' responses whether their data may be removed, and which. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::{MAX_TTL, Term, TrustServers, observer_wait, trust_mode_of_stored_format};
use quorate_redis::{Survey, VoterLists};
use quorate_runtime::printable;

use super::client::SurveyResponse;
use super::error::ResetRefusal;
use super::lists::{StoredList, check_configured_quorums, refuse_hidden_leader, stored_lists};
use crate::client::VoterFailure;
use crate::format_1::expected_format;
use crate::voters::duplicate_voters;
use crate::wording::to_strings;

/// What a reset will remove, and what it has found.
#[derive(Debug)]
pub struct Plan {
    /// The voters that have data to remove.
    pub voters_to_reset: Vec<String>,
    /// Configured voters that cannot be read, and why.
    pub unread: Vec<VoterFailure>,
    /// How long all data must stay unchanged before the removal: long enough for a lease with the longest
    /// known TTL to expire.
    pub wait: Duration,
    /// Whether `wait` is based on the TTL that voters assume after data loss, which `--max-ttl` can replace.
    pub is_ttl_assumed: bool,
    /// Each list of voters that occurs in the stored data, and the voters that store it.
    pub stored_lists: BTreeMap<Vec<String>, StoredList>,
    /// The largest term stored anywhere.
    pub largest_term: Term,
    /// The elections whose lease has not been released, whether or not it has expired.
    pub held: BTreeSet<String>,
}

/// Builds the plan, which removes nothing if nothing is stored. `own_ttl` applies unless the voters know a
/// longer TTL. `max_ttl` replaces the TTL that voters assume after data loss.
///
/// # Errors
///
/// If the removal is not known to be safe.
pub(super) fn validate(
    lists: &VoterLists,
    gone: &[String],
    own_ttl: Duration,
    max_ttl: Option<Duration>,
    surveys: &[SurveyResponse],
) -> Result<Plan, ResetRefusal> {
    let read: Vec<(&str, &Survey)> = surveys
        .iter()
        .filter_map(|surveyed| Some((surveyed.name.as_str(), surveyed.result.as_ref().ok()?)))
        .collect();
    let unread: Vec<VoterFailure> = surveys
        .iter()
        .filter_map(|surveyed| {
            Some(VoterFailure {
                voter: surveyed.name.clone(),
                error: surveyed.result.as_ref().err()?.clone(),
            })
        })
        .collect();

    check_configured_quorums(lists, &read, &unread)?;
    refuse_duplicates(&read)?;
    refuse_other_formats(&read)?;
    let stored_lists = stored_lists(&read)?;
    check_gone_voters(gone, &read, surveys, &stored_lists)?;
    for (electorate, stored) in &stored_lists {
        refuse_hidden_leader(electorate, stored, gone, &read)?;
    }

    let records = || read.iter().flat_map(|(_, survey)| survey.records());
    let largest_term = read.iter().map(|(_, survey)| largest_term(survey)).max().unwrap_or(0);
    refuse_terms_ahead_of_clocks(largest_term, &read)?;

    let in_memories = read.iter().filter_map(|(_, survey)| survey.longest_ttl);
    let (assumed, used): (Vec<_>, Vec<_>) = in_memories.partition(|&ttl| ttl >= MAX_TTL);
    let longest_used =
        records().filter_map(|(_, record)| record.ttl).chain(used).fold(own_ttl, Duration::max);
    let unseen = assumed.first().map_or_default(|&ttl| max_ttl.unwrap_or(ttl));
    let wait = observer_wait(longest_used.max(unseen).min(MAX_TTL));
    let is_ttl_assumed = max_ttl.is_none() && unseen > longest_used;

    let held = records().filter(|(_, record)| !record.is_released).map(|(election, _)| printable(election));
    let voters_to_reset: Vec<String> =
        read.iter().filter(|(_, survey)| !survey.is_clean()).map(|(name, _)| (*name).to_owned()).collect();
    let held = held.collect();
    Ok(Plan { voters_to_reset, unread, wait, is_ttl_assumed, stored_lists, largest_term, held })
}

fn largest_term(survey: &Survey) -> Term {
    let terms = survey.records().filter_map(|(_, record)| record.term);
    terms.chain(survey.highest).max().unwrap_or(0)
}

fn refuse_duplicates(read: &[(&str, &Survey)]) -> Result<(), ResetRefusal> {
    for (name, _) in read {
        if let Some(other) =
            duplicate_voters(name, read.iter().map(|(name, survey)| (*name, Some(survey.run.process))))
                .first()
        {
            return Err(ResetRefusal::SameServer { voter: (*name).to_owned(), other: (*other).to_owned() });
        }
    }
    Ok(())
}

/// Refuses data in a format that this Quorate version does not know.
fn refuse_other_formats(read: &[(&str, &Survey)]) -> Result<(), ResetRefusal> {
    for (name, survey) in read {
        for (owner, elections) in &survey.owners {
            let ours = expected_format(!elections.is_empty());
            // Accept data written under any `trustServers` mode, because a reset is the way to change that
            // mode.
            let is_of_a_mode = elections.is_empty() && trust_mode_of_stored_format(&owner.format).is_some();
            if !owner.format.is_empty() && owner.format != ours && !is_of_a_mode {
                return Err(ResetRefusal::UnknownFormat {
                    voter: (*name).to_owned(),
                    stored: printable(&owner.format),
                    known: ours,
                });
            }
        }
    }
    Ok(())
}

fn check_gone_voters(
    gone: &[String],
    read: &[(&str, &Survey)],
    surveys: &[SurveyResponse],
    stored_lists: &BTreeMap<Vec<String>, StoredList>,
) -> Result<(), ResetRefusal> {
    for name in gone {
        if read.iter().any(|(read, _)| read == name) {
            return Err(ResetRefusal::GoneVoterResponds { voter: name.clone() });
        }
        let is_known = stored_lists.keys().any(|list| list.contains(name))
            || surveys.iter().any(|surveyed| surveyed.name == *name);
        if !is_known {
            return Err(ResetRefusal::UnknownGoneVoter { voter: printable(name) });
        }
    }
    Ok(())
}

/// With `trustServers: all`, an empty voter starts its terms this many milliseconds ahead of its clock.
const TRUST_ALL_TERM_OFFSET_MS: u64 = 500;

/// Refuses the reset if a stored term is ahead of the voters' clocks. Terms after the reset start from those
/// clocks, and must exceed all earlier terms.
fn refuse_terms_ahead_of_clocks(largest: Term, read: &[(&str, &Survey)]) -> Result<(), ResetRefusal> {
    let mut times: Vec<u64> = read.iter().map(|(_, survey)| survey.time_us / 1000).collect();
    times.sort_unstable();
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    // With `trustServers: all`, terms start slightly ahead of the clocks, so allow for that. The clocks catch
    // up while the reset watches for running candidates.
    let mut owners = read.iter().flat_map(|(_, survey)| survey.owners.keys());
    let is_ahead = owners.any(|owner| trust_mode_of_stored_format(&owner.format) == Some(TrustServers::All));
    if largest < median + if is_ahead { TRUST_ALL_TERM_OFFSET_MS } else { 0 } {
        return Ok(());
    }
    let is_there = |(_, survey): &&(&str, &Survey)| largest_term(survey) == largest;
    let stored_at = to_strings(read.iter().filter(is_there).map(|(name, _)| *name));
    Err(ResetRefusal::TermAheadOfClocks { term: largest, stored_at, clocks_ms: median })
}
