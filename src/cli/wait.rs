//! `quorate wait`: block until somebody leads, or all voters are back.

use std::time::Duration;

use anyhow::Context;
use clap::Args;
use quorate_admin::status::{ElectionPoller, LeaderReport, Report, SetReport, StatusReport};
use quorate_config::{Config, LoadedConfig};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;
use tokio::time::MissedTickBehavior;

use super::flags::{ConfigFlags, election_name, hide_candidate_flags, parse_duration};
use super::{Exit, block_on, output, print_warnings};

/// Wait until the voters report a leader, which may change right afterwards
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = hide_candidate_flags, mut_arg("identity", |argument| argument.hide(false)))]
#[command(arg = election_name().conflicts_with("voters_back"))]
pub(super) struct WaitArguments {
    /// Wait for this leader [default: anybody]
    #[arg(long, value_name = "IDENTITY", conflicts_with = "myself", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    leader: Option<String>,
    /// Wait until the candidate of this configuration leads, by its identity
    #[arg(long = "self")]
    myself: bool,
    /// Wait instead until all voters can vote for every name, so that one of them may be restarted
    #[arg(long, conflicts_with_all = ["leader", "myself"])]
    pub(super) voters_back: bool,
    /// Give up with 75 after this time; 0: after one poll [default: never]
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", value_parser = parse_duration)]
    timeout: Option<Duration>,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const EXAMPLES: &str = "\
Examples:
  # an init container: begin when there is a leader to talk to
  quorate wait --config quorate.yaml --timeout 5m

  # after a deployment: until this machine's candidate leads
  quorate wait --config quorate.yaml --self && echo leading

  # between the restarts of two voters
  quorate wait --config quorate.yaml --voters-back --timeout 5m

Prints the leader's identity and term. Of several elections each must have a leader, and their number is printed. Needs no \
running candidate. To keep work from running twice, use `quorate exec` instead.

Exits with 0 once the leader is seen or the voters are back, 75 if not in time, and 69 if no quorum of voters responded either.";

pub(super) fn execute(loaded: LoadedConfig, arguments: &WaitArguments) -> anyhow::Result<Exit> {
    let config = print_warnings(loaded);
    if config.election_set.is_some() && (arguments.myself || arguments.leader.is_some()) {
        output::print_error(
            "--leader and --self are for one election, and several are given: name one by --election",
        );
        return Ok(Exit::Configuration);
    }
    let expected = if arguments.myself { Some(config.identity.clone()) } else { arguments.leader.clone() };
    block_on(wait(&config, expected.as_deref(), arguments))?
}

async fn wait(config: &Config, expected: Option<&str>, arguments: &WaitArguments) -> anyhow::Result<Exit> {
    let WaitArguments { timeout, voters_back, .. } = *arguments;
    let mut interrupt = signal(SignalKind::interrupt()).context("cannot listen for SIGINT")?;
    let mut terminate = signal(SignalKind::terminate()).context("cannot listen for SIGTERM")?;

    let elections = ElectionPoller::new(config);
    let mut has_quorum = false;
    let mut last_situation = "no voter has answered yet".to_owned();
    let polled = Notify::new();
    let polling = async {
        let mut ticks = tokio::time::interval(config.timing.core.observe_interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut reported = Vec::new();
        loop {
            ticks.tick().await;
            let result = if voters_back {
                poll_voters(&elections).await
            } else {
                poll_leader(&elections, expected).await
            };

            has_quorum = result.has_quorum;
            for error in result.errors.iter().filter(|error| !reported.contains(*error)) {
                output::print_error(error);
            }
            reported = result.errors;
            let before = std::mem::replace(&mut last_situation, result.situation);
            if let Some(leader) = result.success {
                return leader;
            }

            let should_report = before != last_situation && timeout != Some(Duration::ZERO);
            if should_report && let Some(name) = expected {
                output::print_error(&format!("waiting for {name} to lead: {last_situation}"));
            }
            if should_report && voters_back {
                output::print_error(&format!(
                    "waiting; {last_situation}. Only a running candidate or lock lets a voter rejoin"
                ));
            }
            polled.notify_one();
        }
    };

    let timed_out = async {
        match timeout {
            Some(limit) => {
                tokio::time::sleep(limit).await;
                // Wait for one poll even with a timeout of zero, so that there is a result to report.
                polled.notified().await;
            }
            None => std::future::pending().await,
        }
    };

    tokio::select! {
        leader = polling => {
            output::print(&leader)?;
            return Ok(Exit::Success);
        }
        () = timed_out => {}
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }

    output::print_error(&match expected {
        Some(name) => format!("{name} does not lead: {last_situation}"),
        None if has_quorum || voters_back => last_situation,
        None => format!("nobody leads: {last_situation}"),
    });
    Ok(if has_quorum { Exit::NotElected } else { Exit::NoQuorum })
}

struct PollResult {
    has_quorum: bool,
    situation: String,
    /// Why there is no quorum: a line for each voter with an error.
    errors: Vec<String>,
    /// The text to print if the awaited condition holds.
    success: Option<String>,
}

async fn poll_leader(elections: &ElectionPoller<'_>, expected: Option<&str>) -> PollResult {
    let result = elections.poll().await;
    let (situation, success) = match &result {
        StatusReport::One(report) => (describe_election_state(report), success_line(report, expected)),
        StatusReport::Several(set) => {
            let all = format!("{} elections have a leader\n", set.elections.len());
            (describe_set_state(set), set.without_leader.is_empty().then_some(all))
        }
    };
    let errors = match &result {
        StatusReport::One(report) => voter_errors(report),
        StatusReport::Several(set) => set.elections.first().map_or_default(voter_errors),
    };
    PollResult { has_quorum: result.has_quorum(), situation, errors, success }
}

async fn poll_voters(elections: &ElectionPoller<'_>) -> PollResult {
    let report = elections.poll_voters().await;
    let awaited = report.unrecovered_voters();
    PollResult {
        has_quorum: report.has_quorum(),
        situation: format!("not back: {}; `quorate status` says why", awaited.join(", ")),
        errors: voter_errors(&report),
        success: awaited.is_empty().then(|| "all voters are back\n".to_owned()),
    }
}

fn voter_errors(report: &Report) -> Vec<String> {
    if report.has_quorum() {
        return Vec::new();
    }
    report
        .voter
        .iter()
        .filter_map(|voter| Some(format!("{}: {}", voter.name, voter.error.as_ref()?)))
        .collect()
}

/// Who leads, or why no leader is seen.
fn describe_election_state(report: &Report) -> String {
    match &report.leader {
        Some(LeaderReport { leader, .. }) => {
            format!("{} leads term {}", leader.identity.as_deref().unwrap_or("unknown"), leader.term)
        }
        None if !report.has_quorum() => "no quorum of voters answers".to_owned(),
        None if report.is_reserved() => format!("the name is {}", quorate_runtime::HELD_ON_FORMER_SERVER),
        None => report.pause.as_ref().map_or_else(
            || "nobody leads".to_owned(),
            |pause| format!("the election is {}", pause.sentence()),
        ),
    }
}

fn describe_set_state(set: &SetReport) -> String {
    let all = set.elections.len();
    let without = set.without_leader.len();
    let is_paused = |report: &&Report| report.leader.is_none() && report.pause.is_some();
    let paused = match set.elections.iter().filter(is_paused).count() {
        0 => String::new(),
        paused => format!("; paused: {paused}"),
    };
    format!("{without} of {all} elections have no leader{paused}")
}

/// The line to print if the awaited candidate leads.
fn success_line(report: &Report, expected: Option<&str>) -> Option<String> {
    let LeaderReport { leader, .. } = report.leader.as_ref()?;
    let identity = leader.identity.as_deref();
    let is_expected = expected.is_none() || identity == expected;
    is_expected.then(|| format!("{} {}\n", identity.unwrap_or("unknown"), leader.term))
}
