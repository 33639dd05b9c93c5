//! `quorate pause` and `quorate resume`: nobody leads for a while, and everybody can see why.

#[path = "../../crates/admin/src/pause/waiting.rs"]
mod waiting;

use std::time::Duration;

use clap::Args;
use quorate_config::{Config, Loaded, duration};
use quorate_host::clock;
use quorate_proto::{Moment, whole_ms};
use quorate_runtime::steering::OperatorRequests;
use quorate_runtime::{Leader, Pause, printable};
use serde::Serialize;

use self::waiting::Cause;
use super::admin_client::{AdminClient, LOOK_INTERVAL, leader, may_be_led, myself};
use super::flags::{ConfigFlags, of_asking};
use super::output::OutputFormat;
use super::style::some_of;
use super::{Exit, block_on, output, warned};

/// Let nobody lead for a while: the work stops everywhere, and goes on by itself afterwards
#[derive(Debug, Args)]
#[command(after_help = PAUSE_EXAMPLES)]
pub(super) struct PauseArguments {
    /// How long nobody leads, from 1s to 720h
    #[arg(long = "for", allow_hyphen_values = true, value_name = "DURATION", value_parser = lasting)]
    lasts: Duration,
    /// Why, for those who wonder; at most 200 characters
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    reason: Option<String>,
    #[command(flatten)]
    pub(super) common: CommonArguments,
}

/// End a pause before its time
#[derive(Debug, Args)]
#[command(after_help = RESUME_EXAMPLES)]
pub(super) struct ResumeArguments {
    #[command(flatten)]
    pub(super) common: CommonArguments,
}

#[derive(Debug, Args)]
#[command(mut_args = of_asking)]
pub(super) struct CommonArguments {
    /// All elections of the key prefix
    #[arg(long)]
    pub(super) all: bool,
    /// Say what would happen, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Sentences for people, or JSON for programs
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

The leader stops its work as for `quorate resign`, and nobody campaigns until the time is up, or until `quorate resume`. \
Candidates that are started meanwhile wait, too. `quorate status`, /status and the log say who paused the \
election, why and until when; the metric quorate_paused is 1, and the alert for no leader is silent. Another pause replaces the \
first one.

It waits for every slot of `exec --limit`. With --all it waits for every election of the key prefix that somebody leads. Locks go on: one that is held for longer counts as an \
election that is still led. It does not wait, and says so, if the voters' user may not list the elections (HSCAN).

Ends with 0 when nobody leads, 69 if fewer than a quorum of voters answer, and 75 if somebody still leads although the time to \
stop the work (timing.drainTimeout) or the pause itself is over: candidates of earlier versions know no pause.";

const RESUME_EXAMPLES: &str = "\
Examples:
  quorate resume --config quorate.yaml

  # after `quorate pause --all`
  quorate resume --config quorate.yaml --all

With --all, elections that were also paused one by one stay paused, and are named.

Ends with 0, also if there was no pause, with 1 if the election stays paused because all of the key prefix are, and with 69 if \
fewer than a quorum of voters answer.";

/// For less there is `resign`; for more, stop the candidates.
const RANGE: (Duration, Duration) = (Duration::from_secs(1), Duration::from_hours(720));
const LONGEST_REASON: usize = 200;
/// Programs that are not notified read a pause within 15 s, and their work stops up to 15 s later. With a ttl of 10 s,
/// these 30 s are the ttl and this.
const UNHEARD: Duration = Duration::from_secs(20);

fn lasting(text: &str) -> Result<Duration, String> {
    let (shortest, longest) = RANGE;
    let asked = duration::parse(text).filter(|asked| (shortest..=longest).contains(asked));
    asked.ok_or_else(|| "give a duration from 1s to 720h, with its unit, as 30m or 2h".to_owned())
}

fn reason(text: &str) -> Result<String, String> {
    let reason = printable(&text.split_whitespace().collect::<Vec<_>>().join(" "));
    let is_fit = !reason.is_empty() && reason.chars().count() <= LONGEST_REASON;
    is_fit.then_some(reason).ok_or_else(|| format!("give 1 to {LONGEST_REASON} characters"))
}

/// The JSON output.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PauseReport<'a> {
    /// Null for all elections of the key prefix.
    election: Option<&'a str>,
    is_dry_run: bool,
    /// The pause that begins or ends; null: there was none to end.
    pause: Option<&'a Pause>,
    /// The leader before the pause, or after it; of several slots, that of the lowest.
    leader: Option<&'a Leader>,
    /// From the request until nobody led, or somebody led again.
    took_ms: Option<u64>,
}

/// The elections that a command is for, as text.
fn subject(election: Option<&str>) -> String {
    election.map_or_else(|| "all elections".to_owned(), |election| format!("election {election}"))
}

pub(super) fn execute(loaded: Loaded, arguments: &PauseArguments) -> anyhow::Result<Exit> {
    block_on(pause(&warned(loaded), arguments))?
}

async fn pause(config: &Config, arguments: &PauseArguments) -> anyhow::Result<Exit> {
    let PauseArguments { lasts, reason, common: CommonArguments { all, dry_run, output: shape, .. } } =
        arguments;
    let client = AdminClient::new(config).await;
    // This poll looks up the voters' names and connects, so that the later ones have their whole timeout.
    client.poll().await;
    let before = if *all { Vec::new() } else { waiting::poll_slots(&client).await };
    let requests = match client.read_from_quorum().await {
        Ok(requests) => requests,
        Err(exit) => return Ok(exit),
    };
    let (now, election) = (clock::now(), (!all).then_some(client.election.as_str()));
    if requests.is_full(now.at) && !all {
        output::print_error("too many elections are paused one by one: give --all, or resume some of them");
        return Ok(Exit::Failed);
    }
    if !all && !before.iter().any(may_be_led) && requests.pause(&client.election, now.at).is_none() {
        output::print_error(
            "nobody leads this election now; `quorate history --all` shows the names of others",
        );
    }
    let pause = Pause::new(myself(), reason.clone(), now.wall_us, *lasts);
    let leaders: Vec<Leader> = before.iter().filter_map(leader).collect();
    let awaited = if *dry_run { None } else { waiting::elections(&client, *all).await };
    let note = requests.to_pause(now, election, &pause, *lasts);
    if !*dry_run
        && let Err(exit) = client.write_to_quorum(&note, Some(&OperatorRequests::to_undo(&note))).await
    {
        return Ok(exit);
    }
    if *shape == OutputFormat::Text {
        let would = if *dry_run { "would be " } else { "" };
        let stopping = who_stops(&leaders, *dry_run);
        output::print(&format!("{}: {would}{}{stopping}\n", subject(election), pause.sentence()))?;
    }
    let mut took_ms = None;
    if let Some(awaited) = awaited {
        let patience = config.timing.drain_timeout + config.timing.core.ttl + UNHEARD;
        let is_over = async || is_over(&client, *all).await;
        match waiting::nobody_leads(&client, *all, awaited, now.at, patience.min(*lasts), is_over).await {
            Ok(took) => took_ms = Some(whole_ms(took)),
            Err(led) => {
                let is_time_up = clock::now().at.observer_elapsed(now.at) >= *lasts;
                let cause = match (is_time_up, is_over().await) {
                    (true, _) => Cause::TimeUp,
                    (false, true) => Cause::Resumed,
                    (false, false) => Cause::Stuck,
                };
                output::print_error(&waiting::why_led(&led, cause));
                return Ok(Exit::NotElected);
            }
        }
    } else if !*dry_run {
        output::print_error("the voters do not list the elections (HSCAN), so work may still be stopping");
    }
    match (shape, took_ms) {
        (OutputFormat::Json, _) => {
            let (pause, leader) = (Some(&pause), leaders.first());
            output::print_json(&PauseReport { election, is_dry_run: *dry_run, pause, leader, took_ms })?;
        }
        (OutputFormat::Text, Some(took)) => output::print(&format!("nobody leads, seen after {took} ms\n"))?,
        (OutputFormat::Text, None) => {}
    }
    warn_of_untried_releases(&client, leaders.first()).await;
    Ok(Exit::Success)
}

/// No work runs during a pause, so nothing shows that a release is broken.
async fn warn_of_untried_releases(client: &AdminClient, leader: Option<&Leader>) {
    let candidates = client.note_store.of_leader(leader).await.candidates().await;
    if candidates.iter().any(|candidate| candidate.revision_status().is_some()) {
        output::print_error(
            "a release during the pause gets no trial: a broken one can replace the good pods",
        );
    }
}

/// Whether the pause has ended, perhaps by another operator.
async fn is_over(client: &AdminClient, all: bool) -> bool {
    let mut requests = OperatorRequests::default();
    let is_read = client.note_store.read(&mut requests).await;
    let now = clock::now().at;
    let pause = if all { requests.pause_of_all(now) } else { requests.pause(&client.election, now) };
    is_read && pause.is_none()
}

/// The end of the line that announces a pause.
fn who_stops(leaders: &[Leader], is_dry_run: bool) -> String {
    let has = match (is_dry_run, leaders.len()) {
        (_, 0) => return String::new(),
        (true, _) => "would have",
        (false, 1) => "has",
        (false, _) => "have",
    };
    format!("; {} {has} to stop", leaders.iter().map(named).collect::<Vec<_>>().join(" and "))
}

fn named(leader: &Leader) -> String {
    format!("{}, term {}", leader.identity.as_deref().unwrap_or("unknown"), leader.term)
}

pub(super) fn resume(loaded: Loaded, arguments: &ResumeArguments) -> anyhow::Result<Exit> {
    block_on(end_pause(&warned(loaded), &arguments.common))?
}

async fn end_pause(config: &Config, arguments: &CommonArguments) -> anyhow::Result<Exit> {
    let CommonArguments { all, dry_run, output: shape, config: _ } = arguments;
    let client = AdminClient::new(config).await;
    let requests = match client.read_from_quorum().await {
        Ok(requests) => requests,
        Err(exit) => return Ok(exit),
    };
    let (now, election) = (clock::now().at, (!all).then_some(client.election.as_str()));
    let of_all = requests.pause_of_all(now).map(|(pause, _)| pause);
    if let Some(pause) = of_all.as_ref().filter(|_| !all) {
        output::print_error(&format!(
            "all elections of this key prefix are {}; give --all",
            pause.sentence()
        ));
        return Ok(Exit::Failed);
    }
    let pause = if *all { of_all } else { requests.pause_of_one(&client.election, now) };
    let ends = pause.is_some() && !*dry_run;
    if ends && let Err(exit) = client.write_to_quorum(&requests.to_resume(clock::now(), election), None).await
    {
        return Ok(exit);
    }
    let next = if ends && !*all { next_leader(&client, now).await } else { None };
    if *all {
        let own = requests.paused_elections(now);
        if !own.is_empty() {
            let names: Vec<_> = own.iter().map(String::as_str).collect();
            output::print_error(&format!(
                "still paused on their own: {}; resume each without --all",
                some_of(&names)
            ));
        }
    }
    let (leader, took_ms) = next.map(|(leader, took)| (leader, whole_ms(took))).unzip();
    if *shape == OutputFormat::Json {
        let (pause, leader) = (pause.as_ref(), leader.as_ref());
        output::print_json(&PauseReport { election, is_dry_run: *dry_run, pause, leader, took_ms })?;
        return Ok(Exit::Success);
    }
    let state = match &pause {
        None => "not paused".to_owned(),
        Some(pause) if *dry_run => format!("would no longer be {}", pause.sentence()),
        Some(pause) => format!("no longer {}", pause.sentence()),
    };
    output::print(&format!("{}: {state}\n", subject(election)))?;
    match (leader, took_ms) {
        (Some(leader), Some(took)) => {
            output::print(&format!("{} leads, seen after {took} ms\n", named(&leader)))?;
        }
        _ if ends && !*all => output::print("nobody leads yet; is there a candidate?\n")?,
        _ => {}
    }
    Ok(Exit::Success)
}

/// The leader after a pause, and how long that took; `None` if it takes too long.
async fn next_leader(client: &AdminClient, begun: Moment) -> Option<(Leader, Duration)> {
    loop {
        let leader = leader(&client.poll().await);
        let took = clock::now().at.observer_elapsed(begun);
        match leader {
            Some(leader) => return Some((leader, took)),
            None if took >= UNHEARD => return None,
            None => tokio::time::sleep(LOOK_INTERVAL).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_has_an_end_and_a_reason_is_a_line() {
        assert_eq!(lasting("2h"), Ok(Duration::from_hours(2)));
        for wrong in ["", "900ms", "721h", "2", "-1h", "for ever"] {
            assert!(lasting(wrong).is_err(), "{wrong}");
        }
        assert_eq!(reason("two\nlines\t1").as_deref(), Ok("two lines 1"));
        assert_eq!(reason(" a \u{1b}[31m b "), Ok(r"a \u{1b}[31m b".to_owned()));
        assert!(reason(" ").is_err() && reason(&"x".repeat(201)).is_err());
    }
}
