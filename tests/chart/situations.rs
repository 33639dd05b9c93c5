//! The table "Which alert fires when" of docs/reference/alert-coverage.md. A cell is one situation in one run
//! mode. For each cell, real processes with real voters go through the situation. Their scrapes are laid out on a
//! timeline, on which promtool runs the rules for hosts and those of the charts.

mod service;
mod stories;
mod timeline;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::{fs, iter, thread};

use quorate_testkit::manual::page;
use quorate_testkit::process::outcome;
use serde_json::{Value, json};

use self::service::{RunMode, Setup};
use self::timeline::{TargetLabels, Timeline};
use super::alerts::{rule_spec, series};
use super::harness::{object, objects, repo_root, tool};
use super::hosts;
use super::sidecar::ParentChart;

/// How many cells run at a time. Most of them wait for a lease to expire.
const PARALLEL_CELLS: usize = 10;
/// The run modes, by their names in the column "applies to".
const RUN_MODES: [(&str, RunMode); 5] = [
    ("`run`", RunMode::Run),
    ("`exec`", RunMode::Exec),
    ("a set", RunMode::Set),
    ("`exec --limit`", RunMode::Slots),
    ("`agent`", RunMode::Agent),
];

/// In these rows, `QuorateLeaseChurn` may fire for candidates before 0.5.0.
const ROLLOUTS: [&str; 2] = ["You deploy twice, and restart everything.", "Kubernetes rolls out four times."];

struct Cell {
    situation: String,
    mode: RunMode,
    /// Each alert, and the minutes within which it fires.
    alerts: Vec<(String, usize)>,
    may_count_rollout: bool,
}

fn cells() -> Vec<Cell> {
    let page = page("reference/alert-coverage.md");
    let section = page.split_once("# Which alert fires when\n").unwrap().1;
    let lines = section.lines().skip_while(|line| !line.starts_with('|'));
    let mut rows = lines
        .take_while(|line| line.starts_with('|'))
        .map(|line| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>());
    assert_eq!(rows.next().unwrap(), ["situation", "applies to", "alerts"]);
    let mut cells = Vec::new();
    for row in rows.skip(1) {
        assert_eq!(row.len(), 3, "{row:?}");
        for mode in run_modes(row[1]) {
            let alerts = row[2].split(", ").filter(|part| *part != "none").map(alert).collect();
            cells.push(Cell { situation: row[0].to_owned(), mode, alerts, may_count_rollout: false });
        }
    }
    assert!(cells.len() >= 82, "the table has lost a situation or a run mode: {} cells", cells.len());
    cells
}

fn run_modes(text: &str) -> Vec<RunMode> {
    if text == "all" {
        return RUN_MODES.map(|(_, mode)| mode).to_vec();
    }
    text.split(", ").map(|name| RUN_MODES.iter().find(|(known, _)| *known == name).unwrap().1).collect()
}

fn alert(text: &str) -> (String, usize) {
    let (name, minutes) = text.strip_suffix(" min").unwrap().split_once(" within ").unwrap();
    (format!("Quorate{}", name.trim_matches('`')), minutes.parse().unwrap())
}

/// The rules that watch each run mode in Kubernetes. The charts do not offer `exec --limit`.
fn chart_rules() -> Vec<(RunMode, TargetLabels, Value)> {
    let own = "--set=election=orders,prometheusRule.injected=true";
    let agent = ["--set=quorate.mode=agent,quorate.health.command=,monitoring=true"];
    let sidecar = objects(&ParentChart::new("helm-4").rendered("helm-4", &agent));
    let injected = rule_spec(&["--set=replicas=0,prometheusRule.injected=auto"]);
    vec![
        (RunMode::Run, TargetLabels::Release, rule_spec(&[own])),
        (RunMode::Exec, TargetLabels::Injected, injected.clone()),
        (RunMode::Agent, TargetLabels::Injected, injected),
        (RunMode::Set, TargetLabels::Release, rule_spec(&[own, r#"--set-json=elections=["work-{0..1}"]"#])),
        (RunMode::Agent, TargetLabels::Release, object(&sidecar, "PrometheusRule", "")["spec"].clone()),
    ]
}

/// Leaves out the rules that select none of these series, because promtool takes almost as long for them as for the others.
fn applicable(rules: &Value, input: &Value) -> Value {
    const MATCHERS: [&str; 3] =
        [r#"quorate_dev_release="release""#, r#"election="l""#, r#"election="orders""#];
    let input: String = input.as_array().unwrap().iter().filter_map(|one| one["series"].as_str()).collect();
    // A rule with several of these needs only one.
    let has_any = |needed: Vec<&str>| needed.is_empty() || needed.iter().any(|one| input.contains(one));
    let is_applicable = |rule: &Value| {
        let expression = rule["expr"].as_str().unwrap();
        has_any(MATCHERS.into_iter().filter(|matcher| expression.contains(matcher)).collect())
    };
    let mut rules = rules.clone();
    for group in rules["groups"].as_array_mut().unwrap() {
        group["rules"].as_array_mut().unwrap().retain(is_applicable);
    }
    rules
}

/// Each alert of the cell fires in time, once, and until the end. No other alert fires at any time.
/// Churn, a missing leader and a missing standby may fire for each election of a set.
fn checks(cell: &Cell, timeline: &Timeline) -> Vec<Value> {
    let check = |expression: &str, minute: usize, names: &[&str]| {
        let sample = |name| json!({"labels": format!(r#"{{alertname="{name}"}}"#), "value": 1});
        let named = format!(r#"label_replace({expression}, "name", "$1", "election", "(.*)")"#);
        let by_set = format!(r#"label_replace({named}, "election", "$1", "election_set", "(.+)")"#);
        let merged = format!(
            r#"label_replace({by_set}, "election", "", "alertname", "Quorate(LeaseChurn|NoStandby)")"#
        );
        json!({
            "expr": format!("count by (alertname) (group without (shard, name, election_set) ({merged}))"),
            "eval_time": format!("{minute}m"),
            "exp_samples": names.iter().map(sample).collect::<Vec<_>>(),
        })
    };
    let allowed = if cell.may_count_rollout { "QuorateLeaseChurn" } else { "" };
    let all = format!(r#"ALERTS{{alertstate="firing",alertname!="{allowed}"}}"#);
    let ever = &format!("count_over_time({all}[1h])");
    let names: Vec<_> = cell.alerts.iter().map(|(name, _)| name.as_str()).collect();
    let in_time = cell.alerts.iter().map(|(name, minutes)| {
        let firing = format!(r#"ALERTS{{alertstate="firing",alertname="{name}"}}"#);
        check(&firing, timeline.quiet_minutes + minutes, &[name])
    });
    let whole = [
        check(ever, timeline.quiet_minutes, &[]),
        check(ever, timeline.minutes(), &names),
        check(&all, timeline.minutes(), &names),
    ];
    in_time.chain(whole).collect()
}

fn evaluate(cell: &Cell, timeline: &Timeline, place: TargetLabels, rules: &Value) -> Result<String, String> {
    let mut names = series(&rules.to_string().replace("\\n", " "));
    // On a busy machine renewals are slow, and the alerts about that would rightly fire.
    names.retain(|name| !name.starts_with("quorate_renew_"));
    let input = timeline.input(place, &names);
    let rules = applicable(rules, &input);
    let case = json!({"interval": "15s", "input_series": input, "promql_expr_test": checks(cell, timeline)});
    let cases = json!({"rule_files": ["rules.yaml"], "evaluation_interval": "1m", "tests": [case]});
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("rules.yaml"), rules.to_string()).unwrap();
    fs::write(folder.path().join("cases.yaml"), cases.to_string()).unwrap();
    let mut promtool = tool("promtool");
    promtool.args(["test", "rules", "cases.yaml"]).current_dir(folder.path()).env("GOMAXPROCS", "1");
    outcome(promtool.output().unwrap())
}

#[test]
fn alert_coverage_table_matches_real_metrics() {
    assert_table(None);
}

#[test]
#[ignore = "takes long"]
fn alert_coverage_table_holds_for_processes_of_0_4_0() {
    let built = Command::new(repo_root().join("scripts/released.sh")).arg("0.4.0").output().unwrap();
    if built.status.code() == Some(3) {
        quorate_testkit::not_tested(&format!("upgrades: {}", String::from_utf8_lossy(&built.stderr)));
        return;
    }
    let program = PathBuf::from(outcome(built).unwrap().trim_end());
    assert_table(Some(Box::leak(program.into_boxed_path())));
}

fn assert_table(released: Option<&'static Path>) {
    let mut rules = chart_rules();
    rules.extend(RUN_MODES.map(|(_, mode)| (mode, TargetLabels::Hosts, hosts::rules())));
    let errors = |mut cell: Cell| {
        cell.may_count_rollout = released.is_some() && ROLLOUTS.contains(&cell.situation.as_str());
        let timeline = stories::play(&cell.situation, Setup { mode: cell.mode, released });
        let errors =
            rules.iter().filter(|(mode, ..)| *mode == cell.mode).filter_map(|(mode, place, rules)| {
                let error = evaluate(&cell, &timeline, *place, rules).err()?;
                Some(format!("{} ({mode:?}, {place:?}): {error}", cell.situation))
            });
        errors.collect::<String>()
    };
    let queue = Mutex::new(cells().into_iter());
    let lane = || iter::from_fn(|| queue.lock().unwrap().next()).map(errors).collect::<String>();
    thread::scope(|scope| {
        let lanes: Vec<_> = (0..PARALLEL_CELLS).map(|_| scope.spawn(lane)).collect();
        let report = |lane: thread::ScopedJoinHandle<'_, String>| {
            lane.join().unwrap_or_else(|_| "A situation did not come about: see above.\n".to_owned())
        };
        let wrong: String = lanes.into_iter().map(report).collect();
        assert!(wrong.is_empty(), "{wrong}");
    });
}
