//! `quorate status --all`: every election of the key prefix.

use std::fmt::Write as _;

use quorate_admin::status::{ElectionSummary, Listing, State};
use quorate_config::Config;
use quorate_runtime::{Pause, WorkState, printable};
use quorate_steering::health::Condition;

use super::{candidates, change, findings, table, trust};
use crate::cli::Exit;
use crate::cli::output::{self, TableFormat};
use crate::cli::style::{ColourMode, TextStyle};

const HEADINGS: [&str; 6] = ["ELECTION", "LEADER", "SINCE", "WORK", "CANDIDATES", "PAUSED"];
const MAX_LISTED_LOCKS: usize = 20;

pub(super) async fn print(config: &Config, format: TableFormat) -> anyhow::Result<Exit> {
    let listing = Listing::read(config).await;
    output::print(&match format {
        TableFormat::Table => as_table(&listing, &config.key_prefix, ColourMode::for_stdout()),
        TableFormat::Json => serde_json::to_string_pretty(&listing)? + "\n",
    })?;
    Ok(if listing.has_quorum { Exit::Success } else { Exit::NoQuorum })
}

fn as_table(listing: &Listing, key_prefix: &str, colour_mode: ColourMode) -> String {
    let mut parts = vec![summary_fields(listing, key_prefix, colour_mode)];
    if !listing.elections.is_empty() {
        parts.push(
            colour_mode.table(HEADINGS, listing.elections.iter().map(|one| (election_style(one), row(one)))),
        );
    }
    if !listing.locks.is_empty() || listing.more_locks > 0 {
        parts.push(format_locks(listing, colour_mode));
    }
    parts.push(table::voters_table(&listing.voters, colour_mode));
    let remarks = listing.remarks_for_people();
    if !remarks.is_empty() {
        parts.push(remarks.join("\n") + "\n");
    }
    parts.join("\n")
}

fn summary_fields(listing: &Listing, key_prefix: &str, colour_mode: ColourMode) -> String {
    let mut text = String::new();
    let mut write_field = |name: &str, value: &str, mark: TextStyle| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:<11}{}", colour_mode.on(value, mark));
    };

    let all = listing.elections.len();
    if !listing.has_quorum {
        write_field(
            "elections",
            &format!("unknown: too few voters can be read; {all} were found"),
            TextStyle::Bad,
        );
    } else if all == 0 {
        write_field("elections", &format!("none with the key prefix {key_prefix}"), TextStyle::None);
    } else {
        let (vacancies, mark) = findings::vacancies(&listing.findings);
        write_field("elections", &format!("{all}, {vacancies}"), mark);
    }
    findings::lines(&listing.findings, &mut write_field);
    if let Some(pause) = &listing.pause {
        write_field("paused", &format!("all, {}", pause.details()), TextStyle::Warn);
    }

    let single = listing.elections.iter().map(|one| (printable(&one.election), &one.candidates));
    for (name, candidates) in
        single.chain(listing.sets.iter().map(|set| ("a set".to_owned(), &set.candidates)))
    {
        if let Some(warning) = candidates::undeclared_sharing_warning(candidates) {
            write_field("shared", &format!("in {name}, {warning}"), TextStyle::Warn);
        }
    }

    let voters = &listing.voters;
    write_field("voters", &table::voter_summary(voters), table::voter_summary_style(voters));
    change::line(voters, &mut write_field);
    trust::line(voters, &mut write_field);

    text
}

fn row(election: &ElectionSummary) -> [String; 6] {
    let shared = if election.set.is_some() { " (set)" } else { "" };
    [
        printable(&election.election),
        leader_cell(election),
        leading_since_cell(election),
        election.work.map_or("-", WorkState::word).to_owned(),
        format!("{}{shared}", election.candidate_count),
        election.pause.as_ref().map_or_else(|| "-".to_owned(), Pause::details),
    ]
}

fn election_style(election: &ElectionSummary) -> TextStyle {
    let health = &election.health;
    match health.condition {
        _ if election.pause.is_some() => TextStyle::Warn,
        Condition::Unknown | Condition::Vacant => TextStyle::Bad,
        _ if health.ongoing_failures().is_some() => TextStyle::Bad,
        _ if health.doubt.is_some() || health.work_problem.is_some() => TextStyle::Warn,
        Condition::Led | Condition::Paused | Condition::Free => TextStyle::None,
    }
}

pub(super) fn leader_cell(election: &ElectionSummary) -> String {
    let identity = election.leader.as_ref().and_then(|shown| shown.leader.identity.as_deref());
    let word = match election.state {
        _ if election.health.condition == Condition::Free => "(free)",
        State::Leading => identity.unwrap_or("(without a name)"),
        State::Unclear => "(unclear)",
        State::Reserved => "(reserved)",
        State::Electing => "(electing)",
        State::Expired => "(expired)",
        State::Released | State::Vacant => "(none)",
        State::NoQuorum => "(unknown)",
    };
    word.to_owned()
}

fn leading_since_cell(election: &ElectionSummary) -> String {
    election.since.clone().unwrap_or_else(|| "-".to_owned())
}

fn format_locks(listing: &Listing, colour_mode: ColourMode) -> String {
    let row = |lock: &ElectionSummary| {
        (TextStyle::None, [printable(&lock.election), leader_cell(lock), leading_since_cell(lock)])
    };
    let table =
        colour_mode.table(["LOCK", "HOLDER", "SINCE"], listing.locks.iter().take(MAX_LISTED_LOCKS).map(row));
    match (listing.locks.len().saturating_sub(MAX_LISTED_LOCKS), listing.more_locks) {
        (0, 0) => table,
        (more, 0) => format!("{table}and {more} more; -o json names all\n"),
        (more, unread) => {
            format!("{table}and {more} more that -o json lists, and {unread} that were not polled\n")
        }
    }
}
