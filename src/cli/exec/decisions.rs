//! Compares the decisions of `exec` with the table in `decisions.txt`.

#![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fmt::Debug;

use clap::{Args, Command, FromArgMatches};
use fastrand::Rng;
use quorate_agent::exec::ExecPlan;
use quorate_config::Environment;
use quorate_supervisor::command::runner::RunKind;

use super::{ExecArguments, plan};
use crate::cli::settings_owner::{self, SettingsOwner};

/// The options and circumstances that decide whether a command is a job. Each may also be absent. All their
/// combinations are tried.
const JOB_OPTIONS: [&[&str]; 11] = [
    &["--once"],
    &["--acquire-timeout=7s"],
    &["--on-exit=release", "--on-exit=restart", "--on-exit=exit", "--on-exit=hold"],
    &["--on-failure=exit"],
    &["--on-lost=restandby", "--on-lost=exit"],
    &["--hold-at-least=0s", "--hold-at-least=10s"],
    &["--limit=2"],
    &["--promote=true --demote=true"],
    &["--state-dir=/nonexistent"],
    &["set"],
    &["--election=orders", "--election=orders nested"],
];

/// The other options and circumstances that a decision depends on. With these there are over a billion
/// combinations, so each accepted combination of [`JOB_OPTIONS`] gets [`DRAWS`] random ones.
const OTHER_OPTIONS: [&[&str]; 15] = [
    &["--hold-at-most=5s", "--hold-at-most=1m"],
    &["--children-timeout=3s"],
    &["--conflict-exit-code=9", "--conflict-exit-code=0"],
    &["--crash-release=never"],
    &["--pid-namespace=auto", "--pid-namespace=always", "--pid-namespace=never"],
    &["--stop-signal=INT"],
    &[r#"--pre-stop={"sleep":{"seconds":1}}"#],
    &["--health-cmd=true"],
    &["--revision=new --workload=shop/Deployment/orders"],
    &["--priority=1"],
    &["--listen=127.0.0.1:1"],
    &["--status-file=/nonexistent/own"],
    &["status_file"],
    &["pod"],
    &["process_one"],
];
const DRAWS: usize = 2;

type Decisions = BTreeMap<&'static str, String>;

/// What the program decides for these options and circumstances; `None` if clap refuses the options.
fn decide(parser: &mut Command, words: &[&str]) -> Option<Decisions> {
    let variables = [
        ("nested", "QUORATE_ELECTION", "outer"),
        ("status_file", "QUORATE_STATUS_FILE", "/nonexistent/inherited"),
        ("pod", "POD_NAME", "orders-0"),
        ("pod", "POD_NAMESPACE", "shop"),
    ];
    let variables = variables.into_iter().filter(|(word, ..)| words.contains(word));
    let mut variables: Vec<_> = variables.map(|(_, name, value)| (name, value)).collect();
    let is_named = words.contains(&"--election=orders");
    let mut line = vec!["exec", "--voter=redis://127.0.0.1:1"];
    match (words.contains(&"set"), is_named) {
        (true, true) => line.push("--election=shard-{0..1}"),
        (true, false) => variables.push(("QUORATE_ELECTION", "shard-{0..1}")),
        (false, false) => variables.push(("QUORATE_ELECTION", "orders")),
        (false, true) => {}
    }
    let environment = Environment::new(variables, Some("host"));
    line.extend(words.iter().filter(|word| word.starts_with("--")).chain(&["--", "/bin/true"]));
    let line: Vec<_> = line.into_iter().map(OsString::from).collect();

    let owner = settings_owner::of(&line, &environment);
    let arguments = ExecArguments::from_arg_matches(&parser.try_get_matches_from_mut(line).ok()?).unwrap();
    let config = quorate_config::load(&arguments.config.0, &environment).unwrap().config;
    Some(match plan::decide(&arguments, owner, &config, words.contains(&"process_one")) {
        Ok(plan) => decisions_of(owner, &plan),
        Err(conflict) => [("refusal", conflict.to_owned())].into(),
    })
}

fn decisions_of(owner: SettingsOwner, plan: &ExecPlan) -> Decisions {
    let ExecPlan { rules, work_policy, port, log, .. } = plan;
    let release =
        plan.release_after_crash.as_ref().map_or_else(|why| format!("{why:?}"), |_| "Ok".to_owned());
    let (RunKind::Job { on_stopped: on_lost } | RunKind::Service { on_lost, .. }) = rules.kind;
    let decisions: [(_, &dyn Debug); _] = [
        ("refusal", &format_args!("none")),
        ("settings_owner", &owner),
        ("elections", &plan.elections),
        ("lease_policy", &plan.lease_policy),
        ("acquire", &rules.acquire),
        ("reads_job_name", &plan.reads_job_name),
        ("on_exit", &rules.kind.on_exit()),
        ("is_job", &rules.kind.is_job()),
        ("on_lost", &on_lost),
        ("exits_on_failure", &rules.exits_on_failure),
        ("hold_at_least", &rules.hold_at_least),
        ("hold_at_most", &rules.hold_at_most),
        ("holds_after_failure", &rules.holds_after_failure),
        ("children_timeout_after_success", &rules.children_timeout_after_success),
        ("children_timeout_after_failure", &rules.children_timeout_after_failure),
        ("is_shutdown_success", &rules.is_shutdown_success),
        ("on_conflict", &rules.on_conflict),
        ("counts_crashes", &plan.crash_count_dir.is_some()),
        ("release_after_crash", &format_args!("{release}")),
        ("pid_namespace", &plan.work.pid_namespace),
        ("catches_image_stop_signals", &plan.catches_image_stop_signals),
        ("on_port_in_use", &port.on_port_in_use),
        ("may_inherit_port", &port.may_inherit_port),
        ("may_inherit_status_file", &port.may_inherit_status_file),
        ("has_trials", &work_policy.revision.is_some()),
        ("has_trials_in_set", &work_policy.revision.as_ref().is_some_and(|revision| revision.has_set)),
        ("has_slots", &work_policy.has_slots),
        ("waits_for_health_check", &work_policy.has_health_check),
        ("unready_timeout", &work_policy.unready_timeout),
        ("logs_risks_as_info", &log.logs_risks_as_info),
        ("logs_ignored_variables", &log.logs_ignored_variables),
        ("logs_crash_release_obstacle", &log.logs_crash_release_obstacle),
        ("warns_of_second_start", &log.warns_of_second_start),
        ("warns_of_prompts", &log.warns_of_prompts),
    ];
    decisions.map(|(name, value)| (name, format!("{value:?}"))).into()
}

/// The table, which remembers the rows that no combination has reached yet.
struct Table {
    decisions: Vec<(&'static str, Vec<Row>)>,
    unused_lines: BTreeSet<usize>,
}

struct Row {
    line: usize,
    conditions: Vec<Condition>,
    value: &'static str,
}

struct Condition {
    is_negated: bool,
    /// Names, each with the value that it must have, if any.
    alternatives: Vec<(&'static str, Option<&'static str>)>,
}

fn name_and_value(word: &str) -> (&str, Option<&str>) {
    word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value)))
}

impl Table {
    fn read() -> Self {
        let mut table = Self { decisions: Vec::new(), unused_lines: BTreeSet::new() };
        let lines = (1..).zip(include_str!("decisions.txt").lines());
        for (line, text) in lines.filter(|(_, text)| !text.is_empty() && !text.starts_with('#')) {
            let Some((conditions, value)) = text.split_once(" => ") else {
                table.decisions.push((text, Vec::new()));
                continue;
            };
            let conditions = conditions.split_whitespace().map(|word| Condition {
                is_negated: word.starts_with('!'),
                alternatives: word.trim_start_matches('!').split('|').map(name_and_value).collect(),
            });
            table.decisions.last_mut().unwrap().1.push(Row { line, conditions: conditions.collect(), value });
            table.unused_lines.insert(line);
        }
        table
    }

    fn assert_matches(&mut self, words: &[&str], decided: &Decisions) {
        let mut facts: BTreeMap<_, _> = words.iter().copied().map(name_and_value).collect();
        for (name, rows) in &self.decisions {
            let holds = |condition: &Condition| {
                let is_fact = |(name, value): &(&str, Option<&str>)| {
                    facts.get(name).is_some_and(|fact| value.is_none() || fact == value)
                };
                condition.alternatives.iter().any(is_fact) != condition.is_negated
            };
            let row = rows.iter().find(|row| row.conditions.iter().all(holds));
            if let Some(row) = row {
                self.unused_lines.remove(&row.line);
                facts.insert(name, Some(row.value));
            }

            let expected = row.map_or("false", |row| row.value);
            let actual = &decided[name];
            if *name == "refusal" && expected != "none" && actual.starts_with(expected) {
                return;
            }
            assert_eq!(actual, expected, "{name} with: {}", words.join(" "));
        }
        assert_eq!(decided.len(), self.decisions.len(), "the table lacks a decision");
    }
}

#[test]
#[ignore = "tier 2"]
fn all_combinations_of_job_options_decide_as_in_table() {
    let mut table = Table::read();
    let mut parser = ExecArguments::augment_args(Command::new("exec"));
    let mut rng = Rng::with_seed(1);

    let mut combinations = vec![Vec::new()];
    for choices in JOB_OPTIONS {
        let without = combinations.clone();
        for choice in choices {
            combinations
                .extend(without.iter().map(|words| [words.clone(), choice.split(' ').collect()].concat()));
        }
    }

    for words in combinations {
        let decided = decide(&mut parser, &words).unwrap();
        table.assert_matches(&words, &decided);
        if decided["refusal"] != "none" {
            continue;
        }
        for _ in 0..DRAWS {
            // Most options are absent, because otherwise most lines would be refused.
            let others =
                OTHER_OPTIONS.iter().filter_map(|choices| choices.get(rng.usize(..3 * choices.len())));
            let words = [words.clone(), others.flat_map(|choice| choice.split(' ')).collect()].concat();
            if let Some(decided) = decide(&mut parser, &words) {
                table.assert_matches(&words, &decided);
            }
        }
    }
    assert!(table.unused_lines.is_empty(), "no combination reaches the lines {:?}", table.unused_lines);
}
