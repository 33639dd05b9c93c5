//! `quorate history`: who led, from when to when, and why each leadership ended.

use std::time::Duration;

use clap::Args;
use quorate_admin::history::{Entry, History, entries};
use quorate_config::{Config, LoadedConfig, duration};
use quorate_proto::{Term, whole_ms};
use quorate_runtime::{Cause, HistoryEntry, WallTime};
use quorate_steering::churn::ChangeKind;
use quorate_steering::format_gap;

use super::flags::{ConfigFlags, election_name, hide_candidate_flags};
use super::output::OutputFormat;
use super::style::{ColourMode, TextStyle};
use super::{Exit, block_on, output, print_warnings};

/// Show who led, from when to when, and why it ended
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = hide_candidate_flags)]
#[command(arg = election_name().conflicts_with("all"))]
pub(super) struct HistoryArguments {
    /// All elections of the key prefix. This is the default if no election is named
    #[arg(long)]
    pub(super) all: bool,
    /// A table for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Text)]
    output: OutputFormat,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const EXAMPLES: &str = "\
Examples:
  quorate history --config quorate.yaml

  # every election that has the same keyPrefix and voters
  quorate history --config quorate.yaml --all

  # who led last, for a script
  quorate history -o json | jq -r .[-1].identity

The oldest leadership comes first, and locks have none. Times are from the leaders' clocks. If a leader crashed while no other \
candidate ran, the leadership may have ended long before the next one began: TO says `or earlier`.

Exits with 0, and with 69 if fewer than a quorum of voters respond, or they store another list of voters.";

const HEADINGS: [&str; 10] =
    ["ELECTION", "TERM", "LEADER", "FROM", "TO", "LED FOR", "ENDED", "NOBODY LED BEFORE", "CHURN", "CAUSE"];

pub(super) fn execute(loaded: LoadedConfig, arguments: &HistoryArguments) -> anyhow::Result<Exit> {
    block_on(print_history(&print_warnings(loaded), arguments))?
}

async fn print_history(config: &Config, arguments: &HistoryArguments) -> anyhow::Result<Exit> {
    let all = arguments.all || config.named_election().is_none() && config.election_set.is_none();
    let history = match History::read(config, all).await {
        Ok(history) => history,
        Err(error) => return Ok(output::fail(&error, Exit::NoQuorum)),
    };

    output::print(&match arguments.output {
        OutputFormat::Json => serde_json::to_string_pretty(&entries(&history.tenures))? + "\n",
        OutputFormat::Text if history.tenures.is_empty() => {
            if !all {
                output::print_error(
                    "this is only for the election that is named or configured; --all shows the others",
                );
            }
            "the voters have no leadership on record\n".to_owned()
        }
        OutputFormat::Text => {
            table(&history.tenures, &history.leading_terms().await, ColourMode::for_stdout())
        }
    })?;
    Ok(Exit::Success)
}

fn table(history: &[HistoryEntry], leading: &[Term], colour_mode: ColourMode) -> String {
    colour_mode.table(HEADINGS, entries(history).iter().map(|entry| (TextStyle::None, row(entry, leading))))
}

fn row(entry: &Entry<'_>, leading: &[Term]) -> [String; 10] {
    let tenure = entry.tenure;
    let HistoryEntry { election, identity, term, from, to, ended_before, ended, by, nobody_led_ms, .. } =
        tenure;
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let leads = || leading.contains(term).then(|| "now".to_owned());
    // A leader that started after its predecessor had stopped has not measured the gap.
    let gap_between_rows = || format_elapsed(entry.previous_end?, *from);
    let by = by.as_ref().map_or_else(String::new, |by| format!(" by {by}"));
    [
        election.clone(),
        term.to_string(),
        identity.clone(),
        from.to_string(),
        or_dash(
            to.map(|to| to.to_string())
                .or_else(|| ended_before.map(|end| format!("{end} or earlier")))
                .or_else(leads),
        ),
        or_dash(to.and_then(|to| format_elapsed(*from, to))),
        or_dash(ended.as_ref().map(|ended| format!("{ended}{by}{}", exit_details(tenure)))),
        or_dash(nobody_led_ms.map(format_gap).or_else(gap_between_rows)),
        describe_churn(entry),
        or_dash(tenure.explanation()),
    ]
}

/// How many changes of an entry count as churn, with the reasons that the other columns do not show.
fn describe_churn(entry: &Entry<'_>) -> String {
    let reason = entry.kind.and_then(|kind| match kind {
        ChangeKind::Disruption => Some("no rollout"),
        ChangeKind::RestartLoop => Some("restart loop"),
        ChangeKind::SharedStop => Some("same stop"),
        ChangeKind::Rollout => Some("rollout"),
        ChangeKind::Undecided => Some("undecided"),
        ChangeKind::Fault | ChangeKind::Switchover | ChangeKind::Restart | ChangeKind::Planned => None,
    });
    let crash = entry.follows_unlisted_crash.then_some("an unlisted leader crashed before");
    let reasons: Vec<_> = reason.into_iter().chain(crash).collect();
    let count = if entry.churn == 0 { "-".to_owned() } else { entry.churn.to_string() };
    if reasons.is_empty() { count } else { format!("{count} ({})", reasons.join(", ")) }
}

/// The command's exit code and how it was cut off, in parentheses; empty if there is nothing to add to the
/// reason.
fn exit_details(tenure: &HistoryEntry) -> String {
    if tenure.cause() == Some(Cause::ContainerKilled) {
        return " (container killed)".to_owned();
    }
    let is_completed = tenure.cause() == Some(Cause::Completed);
    let code = if is_completed { None } else { tenure.exit_code.map(|code| format!("exit code {code}")) };
    let cut_off = tenure.cut_off.as_ref().map(|how| format!("cut off: {how}"));
    let parts: Vec<_> = code.into_iter().chain(cut_off).collect();
    if parts.is_empty() { String::new() } else { format!(" ({})", parts.join(", ")) }
}

/// Formats the time between two timestamps, rounded to seconds, or in milliseconds below one second; `None`
/// if the end is before the beginning.
fn format_elapsed(from: WallTime, to: WallTime) -> Option<String> {
    let ms = whole_ms(to.since(from)?);
    Some(duration::format(if ms < 1000 {
        Duration::from_millis(ms)
    } else {
        Duration::from_secs((ms + 500) / 1000)
    }))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn manual_lists_all_endings() {
        let page = include_str!("../../docs/reference/commands.md");
        let table = page.lines().skip_while(|line| !line.starts_with("| `ENDED`")).skip(2);
        let cells = table.map_while(|row| row.split('|').nth(1));
        let words: BTreeSet<_> = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();
        let table = include_str!("../../crates/library/runtime/src/report/history/meaning.rs");
        let of_causes = table.split("=> (\"").skip(1).filter_map(|row| row.split('"').next());
        assert_eq!(words, of_causes.chain(["lost", "clock_diverged", "clock_stood"]).collect());
    }

    #[test]
    fn history_row_shows_duration_and_end_reason() {
        let tenure: HistoryEntry = serde_json::from_str(
            r#"{"election":"orders","identity":"a","term":7,"from":"2026-01-02T03:04:05.000Z",
                "to":"2026-01-02T04:04:06.500Z","ended":"pause","by":"ann@ops","nobodyLedMs":3.1}"#,
        )
        .unwrap();
        let text = table(std::slice::from_ref(&tenure), &[], ColourMode::Plain);
        assert!(
            text.contains("2026-01-02T04:04:06.500Z  1h2s     pause by ann@ops  3.1 ms             -      ann@ops paused the election\n"),
            "{text}"
        );
        assert_eq!(
            format_elapsed(WallTime::from_micros(900_000), WallTime::from_micros(1_100_000)).as_deref(),
            Some("200ms")
        );
        let row =
            |tenure: &HistoryEntry, leading: &[Term]| row(&entries(std::slice::from_ref(tenure))[0], leading);
        let mut open = tenure;
        let end = open.to.take();
        open.ended = None;
        assert_eq!(row(&open, &[])[4..7], ["-", "-", "-"]);
        assert_eq!(row(&open, &[6, 7])[4..7], ["now", "-", "-"]);
        open.ended_before = end;
        assert_eq!(row(&open, &[])[4..6], ["2026-01-02T04:04:06.500Z or earlier", "-"]);
    }

    #[test]
    fn unmeasured_gap_comes_from_previous_row_of_same_election() {
        let history: Vec<HistoryEntry> = serde_json::from_str(
            r#"[
            {"election":"a","identity":"x","term":1,"from":"2026-01-02T03:00:00Z","to":"2026-01-02T03:00:10Z"},
            {"election":"b","identity":"x","term":2,"from":"2026-01-02T03:00:11Z","to":"2026-01-02T03:00:15Z"},
            {"election":"a","identity":"x","term":3,"from":"2026-01-02T03:00:22Z","to":"2026-01-02T03:00:30Z"},
            {"election":"a","identity":"x","term":4,"from":"2026-01-02T03:00:31Z","nobodyLedMs":3.1},
            {"election":"a","identity":"x","term":5,"from":"2026-01-02T03:01:00Z","to":"2026-01-02T03:01:10Z"},
            {"election":"a","identity":"x","term":6,"from":"2026-01-02T03:01:09Z","to":"2026-01-02T03:01:20Z"},
            {"election":"a","identity":"x","term":8,"from":"2026-01-02T03:02:00Z","expiredTerm":7}]"#,
        )
        .unwrap();
        let entries = entries(&history);
        let gaps: Vec<_> = entries.iter().map(|entry| row(entry, &[])[7].clone()).collect();
        assert_eq!(gaps, ["-", "-", "12s", "3.1 ms", "-", "-", "-"]);
        assert!(serde_json::to_value(&entries).unwrap()[2]["nobodyLedMs"].is_null());
    }
}
