//! `quorate pause` and `quorate resume`: suspend an election for a time, with a reason that the status shows.

use std::io;
use std::time::Duration;

use clap::Args;
use quorate_admin::pause::{self, PauseError, PauseEvent, PauseOptions, PauseReport, UnknownName};
use quorate_admin::wording::{abbreviate_names, join_names, leader_with_term};
use quorate_config::{Config, LoadedConfig, duration};
use quorate_runtime::{HELD_ON_FORMER_SERVER, Leader, printable};

use super::flags::{ConfigFlags, election_name, hide_candidate_flags};
use super::output::OutputFormat;
use super::{Exit, block_on, output, print_warnings};

/// Pause an election for a given time: the work stops everywhere, and resumes automatically
#[derive(Debug, Args)]
#[command(after_help = PAUSE_EXAMPLES)]
pub(super) struct PauseArguments {
    /// How long nobody leads, from 1s to 720h
    #[arg(long = "for", allow_hyphen_values = true, value_name = "DURATION", value_parser = parse_pause_duration)]
    lasts: Duration,
    /// The reason for the pause, shown in the status and the log; at most 200 characters
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: Option<String>,
    /// Exit with 0 also if the name has neither candidates nor history, as for a cron job whose history was lost
    #[arg(long)]
    allow_unused: bool,
    #[command(flatten)]
    pub(super) common: CommonArguments,
}

/// End a pause early
#[derive(Debug, Args)]
#[command(after_help = RESUME_EXAMPLES)]
pub(super) struct ResumeArguments {
    #[command(flatten)]
    pub(super) common: CommonArguments,
}

#[derive(Debug, Args)]
#[command(mut_args = hide_candidate_flags)]
#[command(arg = election_name().conflicts_with("all"))]
pub(super) struct CommonArguments {
    /// All elections of the key prefix, in every namespace
    #[arg(long)]
    pub(super) all: bool,
    /// Say what would happen, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Messages for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Text)]
    output: OutputFormat,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const PAUSE_EXAMPLES: &str = "\
Examples:
  # while the database is upgraded
  quorate pause --config quorate.yaml --for 2h --reason upgrade

  # every election that has the same keyPrefix and voters
  quorate pause --config quorate.yaml --for 30m --all

  # who would have to stop?
  quorate pause --config quorate.yaml --for 2h --dry-run

The leader stops its work, and nobody campaigns until the time is up, or until `quorate resume`. The command waits until \
nobody leads. The locks of libraries and agents are not paused: with --all, one that is still held counts as a leader. \
If the voters' user lacks HSCAN, --all cannot wait, and exits with 75.

Exits with 0 when nobody leads and the pause is still in force, 1 if nobody uses the name (with --all, the key prefix), 69 if fewer than a quorum of voters respond or they store another list of voters, and 75 if the pause has ended, or if somebody still leads although the time to \
stop the work (timing.drainTimeout) is over.";

const RESUME_EXAMPLES: &str = "\
Examples:
  quorate resume --config quorate.yaml

  # after `quorate pause --all`
  quorate resume --config quorate.yaml --all

With --all, elections that were also paused one by one stay paused, and are named.

Exits with 0, also if there was no pause, with 1 if the election stays paused because the whole key prefix is paused, and with 69 if \
fewer than a quorum of voters respond or they store another list of voters.";

pub(super) const NO_TRIAL_WARNING: &str =
    "a revision deployed during the pause gets no trial: a broken revision can replace the good pods";

/// The allowed length of a pause. For a shorter break use `resign`; for a longer one, stop the candidates.
const DURATION_RANGE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_hours(720));
const MAX_REASON_LENGTH: usize = 200;

fn parse_pause_duration(text: &str) -> Result<Duration, String> {
    let (shortest, longest) = DURATION_RANGE;
    let requested = duration::parse(text).filter(|requested| (shortest..=longest).contains(requested));
    requested.ok_or_else(|| "give a duration from 1s to 720h, with its unit, as 30m or 2h".to_owned())
}

fn parse_reason(text: &str) -> Result<String, String> {
    let reason = printable(&text.split_whitespace().collect::<Vec<_>>().join(" "));
    let is_valid = !reason.is_empty() && reason.chars().count() <= MAX_REASON_LENGTH;
    is_valid.then_some(reason).ok_or_else(|| format!("give 1 to {MAX_REASON_LENGTH} characters"))
}

impl CommonArguments {
    fn options(&self) -> PauseOptions {
        PauseOptions { all: self.all, is_dry_run: self.dry_run }
    }

    /// The elections that the command is for, as text.
    fn describe_target(&self, config: &Config) -> String {
        if self.all { "all elections".to_owned() } else { format!("election {}", config.election) }
    }
}

pub(super) fn execute(loaded: LoadedConfig, arguments: &PauseArguments) -> anyhow::Result<Exit> {
    let PauseArguments { lasts, reason, allow_unused, common } = arguments;
    let config = print_warnings(loaded);
    let pausing = pause::pause(&config, common.options(), *lasts, reason.clone(), |event| {
        print_event(event, common, &config)
    });
    let report = match block_on(pausing)? {
        Ok(report) => report,
        Err(error) => return Ok(output::fail(&error, exit_code(&error))),
    };
    let is_refused = report.unused.is_some() && !allow_unused;
    match (common.output, report.took_ms.filter(|_| !is_refused)) {
        (OutputFormat::Json, _) => output::print_json(&report)?,
        (OutputFormat::Text, Some(took)) => output::print(&format!("nobody leads, seen after {took} ms\n"))?,
        (OutputFormat::Text, None) => {}
    }
    if report.suspends_trials {
        output::print_error(NO_TRIAL_WARNING);
    }
    if let Some(unknown) = &report.unused {
        output::print_error(&unused_text(unknown, arguments, &config));
    }
    Ok(if is_refused { Exit::Failed } else { Exit::Success })
}

/// Says that a pause stops no work, and what may have been meant.
fn unused_text(unknown: &UnknownName, arguments: &PauseArguments, config: &Config) -> String {
    let PauseArguments { allow_unused, common, .. } = arguments;
    let effect = if common.dry_run { "would stop no work" } else { "is stored, but stops no work" };
    let cause = if common.all {
        "no candidate has used this key prefix at these voters".to_owned()
    } else {
        format!("these voters show neither candidates nor history for {}", config.election)
    };
    let remedy = if unknown.suggestions.is_empty() {
        let name = if common.all { "" } else { "name, " };
        format!("check that the candidates have the same {name}voters, database and keyPrefix.")
    } else {
        format!("did you mean {}?", printable(&unknown.suggestions.join(", or ")))
    };
    if *allow_unused {
        return format!("warning: the pause {effect}: {cause}; {remedy}");
    }
    let undo = if common.dry_run { "" } else { ". Otherwise end this pause with `quorate resume`" };
    format!("the pause {effect}: {cause}; {remedy} If the work has yet to start, give --allow-unused{undo}")
}

pub(super) fn resume(
    loaded: LoadedConfig,
    ResumeArguments { common }: &ResumeArguments,
) -> anyhow::Result<Exit> {
    let config = print_warnings(loaded);
    let report = match block_on(pause::resume(&config, common.options(), |event| {
        print_event(event, common, &config)
    }))? {
        Ok(report) => report,
        Err(error) => return Ok(output::fail(&error, exit_code(&error))),
    };
    match common.output {
        OutputFormat::Json => output::print_json(&report)?,
        OutputFormat::Text => print_resumed(&report, &common.describe_target(&config))?,
    }
    Ok(Exit::Success)
}

fn print_resumed(report: &PauseReport, subject: &str) -> io::Result<()> {
    let state = match &report.pause {
        None => "not paused".to_owned(),
        Some(pause) if report.is_dry_run => format!("would no longer be {}", pause.sentence()),
        Some(pause) => format!("no longer {}", pause.sentence()),
    };
    output::print(&format!("{subject}: {state}\n"))?;
    let has_waited = report.pause.is_some() && report.election.is_some() && !report.is_dry_run;
    match report.leader.as_ref().zip(report.took_ms) {
        Some((leader, took)) => {
            output::print(&format!("{} leads, seen after {took} ms\n", leader_with_term(leader)))
        }
        None if has_waited => output::print("no leader is seen yet; is there a candidate?\n"),
        None => Ok(()),
    }
}

fn print_event(event: PauseEvent<'_>, arguments: &CommonArguments, config: &Config) -> io::Result<()> {
    match event {
        PauseEvent::Paused { .. } if arguments.output == OutputFormat::Json => {}
        PauseEvent::Paused { pause, leaders } => {
            let would = if arguments.dry_run { "would be " } else { "" };
            let stopping = stopping_leaders_text(leaders, arguments.dry_run);
            output::print(&format!(
                "{}: {would}{}{stopping}\n",
                arguments.describe_target(config),
                pause.sentence()
            ))?;
        }
        PauseEvent::Namespaces(namespaces) => {
            let stops = if arguments.dry_run { "would stop" } else { "stops" };
            let plural = if namespaces.len() == 1 { "" } else { "s" };
            let undo = if arguments.dry_run { "" } else { "; `quorate resume --all` ends the pause" };
            output::print_error(&format!(
                "--all {stops} the work in the namespace{plural} {}{undo}",
                join_names(namespaces)
            ));
        }
        PauseEvent::AlreadyPaused { pause, is_kept } => {
            let effect =
                if is_kept { "that pause lasts longer, and stays" } else { "the new pause takes its place" };
            output::print_error(&format!(
                "already {}; {effect}. `quorate resume` ends both pauses",
                pause.sentence()
            ));
        }
        PauseEvent::AllPaused(pause) => {
            output::print_error(&format!("all elections are already {}; that pause stays", pause.sentence()));
        }
        PauseEvent::NobodyLeads => output::print_error(
            "nobody leads this election now; `quorate history --all` shows the names of others",
        ),
        PauseEvent::EmptyVoters => output::print_error(
            "these voters store nothing for this key prefix; do the candidates have the same voters and keyPrefix? \
             Or has an address just moved?",
        ),
        PauseEvent::VoterWriteFailed(failure) => output::print_error(&failure.to_string()),
        PauseEvent::Reserved => {
            output::print_error(&format!(
                "the leader does not see the pause: the name is {HELD_ON_FORMER_SERVER}"
            ));
        }
        PauseEvent::MayRemainOnFormerServer => output::print_error(
            "if a voter's address has moved, candidates may still lead or wait on its former server, which this \
             command does not reach: stop that server, and then repeat this command",
        ),
        PauseEvent::Waiting => {
            output::print_error(
                "waiting for all candidates to see the pause and for the work to stop, or for a crashed leader's lease to expire",
            );
        }
        PauseEvent::StillPaused(elections) => {
            let names = abbreviate_names(elections);
            output::print_error(&format!("still paused individually: {names}; resume each without --all"));
        }
    }

    Ok(())
}

fn exit_code(error: &PauseError) -> Exit {
    match error {
        PauseError::NoQuorum(_) | PauseError::LeaderUnknown => Exit::NoQuorum,
        PauseError::VacancyUnproven
        | PauseError::ListingForbidden
        | PauseError::Reserved(_)
        | PauseError::Expired { .. }
        | PauseError::Resumed { .. }
        | PauseError::AlreadyEnded
        | PauseError::LeaderNotStopped { .. } => Exit::NotElected,
        PauseError::TooManyPauses | PauseError::AllPaused(_) | PauseError::Progress(_) => Exit::Failed,
    }
}

/// Names the leaders that must stop, for the end of the line that announces a pause.
fn stopping_leaders_text(leaders: &[Leader], is_dry_run: bool) -> String {
    let has = match (is_dry_run, leaders.len()) {
        (_, 0) => return String::new(),
        (true, _) => "would have",
        (false, 1) => "has",
        (false, _) => "have",
    };
    format!("; {} {has} to stop", leaders.iter().map(leader_with_term).collect::<Vec<_>>().join(" and "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_duration_and_reason_are_validated() {
        assert_eq!(parse_pause_duration("2h"), Ok(Duration::from_hours(2)));
        for wrong in ["", "900ms", "721h", "2", "-1h", "for ever"] {
            assert!(parse_pause_duration(wrong).is_err(), "{wrong}");
        }
        assert_eq!(parse_reason("two\nlines\t1").as_deref(), Ok("two lines 1"));
        assert_eq!(parse_reason(" a \u{1b}[31m b "), Ok(r"a \u{1b}[31m b".to_owned()));
        assert!(parse_reason(" ").is_err() && parse_reason(&"x".repeat(201)).is_err());
    }
}
