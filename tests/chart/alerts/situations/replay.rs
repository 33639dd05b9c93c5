//! Lets promtool run rules on a timeline, once a minute, and reads which alerts have fired.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::Mutex;

use quorate_testkit::process::outcome;
use serde_json::{Value, json};

use super::monitoring::Monitoring;
use super::timeline::Timeline;
use crate::alerts::rules::series;
use crate::harness::tool;

/// One series for each alert, and each minute in which it has fired.
const FIRED_QUERY: &str =
    r#"last_over_time(count_values without () ("minute", ALERTS{alertstate="firing"} * time() / 60)[2h:1m])"#;

/// Only one promtool runs at a time, so that the candidates of other cells get the CPU time to keep their
/// leases.
static PROMTOOL: Mutex<()> = Mutex::new(());

#[derive(Debug)]
pub struct FiredAlert {
    pub labels: BTreeMap<String, String>,
    pub minutes: BTreeSet<usize>,
}

impl FiredAlert {
    pub fn name(&self) -> &str {
        &self.labels["alertname"]
    }

    pub fn is_critical(&self) -> bool {
        self.labels["severity"] == "critical"
    }
}

pub fn replay(timeline: &Timeline, monitoring: Monitoring, rules: &Value) -> Vec<FiredAlert> {
    let mut names = series(&rules.to_string().replace("\\n", " "));
    // On a busy machine renewals are slow, and the alerts about that would rightly fire.
    names.retain(|name| !name.starts_with("quorate_renew_"));
    let jobs = monitoring.jobs();
    let input: Vec<_> =
        jobs.iter().flat_map(|job| timeline.input(monitoring.platform, job, &names)).collect();

    // promtool prints a result only if it is unexpected, so expect none.
    let query = json!({"expr": FIRED_QUERY, "eval_time": format!("{}m", timeline.minutes())});
    let case = json!({"interval": "15s", "input_series": input, "promql_expr_test": [query]});
    let cases = json!({"rule_files": ["rules.yaml"], "evaluation_interval": "1m", "tests": [case]});
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("rules.yaml"), applicable(rules, &input).to_string()).unwrap();
    fs::write(folder.path().join("cases.yaml"), cases.to_string()).unwrap();

    let mut promtool = tool("promtool");
    promtool.args(["test", "rules", "cases.yaml"]).current_dir(folder.path());
    promtool.envs([("GOMAXPROCS", "1"), ("GOGC", "400")]);
    let output = PROMTOOL.lock().map(|_running| promtool.output()).unwrap();
    outcome(output.unwrap()).err().map_or_default(|report| parse(&report))
}

/// Leaves out the rules that select none of these series, because promtool takes almost as long for them as
/// for the others.
fn applicable(rules: &Value, input: &[Value]) -> Value {
    const MATCHERS: [&str; 3] =
        [r#"quorate_dev_release="release""#, r#"election="l""#, r#"election="orders""#];
    let input: String = input.iter().filter_map(|one| one["series"].as_str()).collect();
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

/// Parses `got: {alertname="A", minute="3"} 1E+00, {…} 1E+00`.
fn parse(report: &str) -> Vec<FiredAlert> {
    let (_, samples) = report.split_once("got: {").unwrap_or_else(|| panic!("promtool: {report}"));
    let mut alerts = BTreeMap::<_, BTreeSet<usize>>::new();
    for sample in samples.split(", {") {
        let pairs = sample.rsplit_once('}').unwrap().0.split(", ").map(|pair| pair.split_once('=').unwrap());
        let mut labels: BTreeMap<_, _> =
            pairs.map(|(name, value)| (name.to_owned(), value.trim_matches('"').to_owned())).collect();
        // In `ALERTS`, a label whose template gives an empty text keeps that template.
        labels.retain(|_, value| !value.starts_with("{{"));
        let minute = labels.remove("minute").unwrap().parse().unwrap();
        alerts.entry(labels).or_default().insert(minute);
    }
    alerts.into_iter().map(|(labels, minutes)| FiredAlert { labels, minutes }).collect()
}
