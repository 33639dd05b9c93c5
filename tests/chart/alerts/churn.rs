//! The churn alert counts the times that candidates export. `situations` shows which times real candidates
//! export.

use serde_json::{Value, json};

use super::hosts;
use super::rules::{ELECTION_SET_ARGS, INJECTED_ARGS, assert_cases, rule_spec};

const POD: &str = r#"election="l",pod="a""#;
const FIRING: &str = r#"count by (election, shard) (ALERTS{alertname="QuorateLeaseChurn"})"#;

pub fn series(name: &str, labels: &str, values: &str) -> Value {
    json!({"series": format!(r#"quorate_{name}{{namespace="n",{labels}}}"#), "values": values})
}

/// A list of `count` changes, a second apart from 0:59 backwards. `T` in `values` stands for the time of
/// each.
fn ranked_timestamps(name: &str, labels: &str, count: u32, values: &str) -> Vec<Value> {
    let ranked = |rank: u32| {
        let values = values.replace('T', &(60 - rank).to_string());
        series(&format!("{name}_timestamp_seconds"), &format!(r#"{labels},rank="{rank}""#), &values)
    };
    (1..=count).map(ranked).collect()
}

pub fn churn(labels: &str, count: u32) -> Vec<Value> {
    ranked_timestamps("churn", labels, count, "_ Tx40")
}

fn fires(minute: u32, labels: &[&str]) -> Value {
    let samples: Vec<_> =
        labels.iter().map(|one| json!({"labels": format!("{{{one}}}"), "value": 1})).collect();
    json!({"expr": FIRING, "eval_time": format!("{minute}m"), "exp_samples": samples})
}

fn records(minute: u32, name: &str, value: u32) -> Value {
    let samples = [json!({"labels": "{}", "value": value})];
    json!({"expr": format!("sum(quorate:{name})"), "eval_time": format!("{minute}m"), "exp_samples": samples})
}

fn assert_case(rules: &Value, input: &[Vec<Value>], checks: &[Value]) {
    let case = json!({"interval": "1m", "input_series": input.concat(), "promql_expr_test": checks});
    assert_cases(&json!({"rule_files": ["rules.yaml"], "tests": [case]}).to_string(), rules);
}

pub fn release_rules(more: &[&str]) -> Value {
    rule_spec(&[&["--namespace=n"], more].concat())
}

#[test]
fn churn_alert_lasts_whole_window_after_exporting_pod_exits() {
    let witness = ranked_timestamps("churn", POD, 4, "_ T stale");
    let successor = ranked_timestamps("churn", r#"election="l",pod="b""#, 1, "_ _ 0x20");
    let checks = [fires(1, &[r#"election="l""#]), fires(15, &[r#"election="l""#]), fires(16, &[])];
    assert_case(&release_rules(&[]), &[witness, successor], &checks);
}

#[test]
fn churn_count_excludes_duplicate_reports_and_ignored_changes() {
    let input = [
        churn(POD, 3),
        churn(r#"election="l",pod="b""#, 3),
        ranked_timestamps("ignored_change", POD, 5, "_ Tx9"),
        ranked_timestamps("unplanned_change", POD, 2, "_ Tx9"),
    ];
    let checks = [
        fires(9, &[]),
        records(9, "lease_churn", 3),
        records(9, "lease_churn_threshold", 4),
        records(9, "unplanned_changes", 2),
        records(9, "replaced_candidates", 5),
        records(9, "leader_changes", 8),
    ];
    assert_case(&release_rules(&[]), &input, &checks);
}

#[test]
fn churn_alert_supports_large_threshold_and_window() {
    let rules =
        release_rules(&[r#"--set-json=prometheusRule.alerts.LeaseChurn={"threshold":25,"window":"30m"}"#]);
    assert_case(&rules, &[churn(POD, 24)], &[fires(1, &[])]);
    assert_case(&rules, &[churn(POD, 25)], &[fires(30, &[r#"election="l""#]), fires(31, &[])]);
}

#[test]
fn churn_alert_labels_identify_shard() {
    let named = [r#"election="app""#, r#"election="x""#];
    for (rules, set, fired) in [
        (release_rules(&ELECTION_SET_ARGS), r#"election="l""#, &[r#"election="l",shard="x""#][..]),
        (hosts::rules(), r#"job="quorate-sets",election="l""#, &[r#"election="l",shard="x""#]),
        (hosts::rules(), r#"job="quorate",election="app""#, &named),
        (rule_spec(&INJECTED_ARGS), r#"quorate_dev_release="release",election="app""#, &named),
    ] {
        let shard = |name: &str, count| churn(&format!(r#"{set},shard="{name}""#), count);
        assert_case(&rules, &[churn(set, 4), shard("x", 4), shard("y", 3)], &[fires(1, fired)]);
    }
}

/// Agents whose programs campaign for one name may each have their own `metrics.setName`.
#[test]
fn churn_of_election_in_two_sets_is_counted_once() {
    let input = ["a", "b"].map(|set| churn(&format!(r#"job="quorate",election="{set}",shard="x""#), 4));
    assert_case(&hosts::rules(), &input, &[fires(1, &[r#"election="x""#]), records(1, "lease_churn", 4)]);
}

/// Such terms occur in a rollout, and in a passive cluster.
#[test]
fn term_increases_alone_are_not_churn_in_election_set() {
    let marker = ranked_timestamps("churn", r#"job="quorate",election="app""#, 1, "0x16");
    let terms = vec![series("term", r#"job="quorate",election="x""#, "1+1x16")];
    assert_case(&hosts::rules(), &[marker, terms], &[fires(16, &[]), records(16, "lease_churn", 0)]);
}
