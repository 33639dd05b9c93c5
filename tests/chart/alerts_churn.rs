//! Which histories of a workload fire the churn alert. A model writes the series that Prometheus would scrape, and promtool
//! runs the rendered rules on them: real rollouts of ten pods over minutes would take too long. `monitored` has real ones of three.

use serde_json::{Value, json};

use super::alerts::{INJECTED, SEVERAL, assert_cases, spec};
use super::churn_model::{SCRAPE_SECONDS, Workload};

/// The alert has fired with these labels, and with no others, until `quiet` scrapes after the last event.
fn case(name: &str, workloads: Vec<Workload>, quiet: usize, fired: &[&str]) -> Value {
    let end = workloads.iter().map(|workload| workload.scrapes).max().unwrap() + quiet;
    let expression =
        r#"group by (election, shard) (count_over_time(ALERTS{alertname="QuorateLeaseChurn"}[1h]))"#;
    let samples: Vec<_> = fired.iter().map(|labels| json!({"labels": labels, "value": 1})).collect();
    json!({
        "name": name,
        "interval": format!("{SCRAPE_SECONDS}s"),
        "input_series": workloads.into_iter().flat_map(|workload| workload.input(end)).collect::<Vec<_>>(),
        "promql_expr_test": [{"expr": expression, "eval_time": format!("{}s", end * SCRAPE_SECONDS), "exp_samples": samples}],
    })
}

fn quiet(name: &str, workload: Workload) -> Value {
    case(name, vec![workload], 2, &[])
}

fn fires(name: &str, workload: Workload) -> Value {
    case(name, vec![workload], 2, &[r#"{election="l"}"#])
}

/// Runs only the rules about churn.
fn assert_all(values: &[&str], cases: &[Value]) {
    let mut rules = spec(&[&["--namespace=n"], values].concat());
    for group in rules["groups"].as_array_mut().unwrap() {
        group["rules"].as_array_mut().unwrap().retain(|rule| {
            ["lease_churn", "_changes", "replaced_candidates"]
                .iter()
                .any(|name| rule.to_string().contains(name))
        });
    }
    let file = json!({"rule_files": ["rules.yaml"], "evaluation_interval": "15s", "tests": cases});
    assert_cases(&file.to_string(), &rules);
}

fn of(replicas: usize) -> Workload {
    Workload::deployment("l").installed(replicas)
}

#[test]
fn installations_and_rollouts_are_not_churn_even_for_the_lowest_threshold() {
    let values =
        ["--set=prometheusRule.alerts.LeaseChurn.threshold=1,prometheusRule.alerts.LeaseChurn.window=3m"];
    assert_all(
        &values,
        &[
            case("ten replicas, until all has left the window", vec![of(10).rolled_out()], 20, &[]),
            quiet("three rollouts in a row", of(3).rolled_out().rolled_out().rolled_out()),
            quiet("a StatefulSet", Workload::stateful_set().installed(10).rolled_out()),
            fires("one crash", of(3).leader_killed(1)),
        ],
    );
}

#[test]
fn a_leader_that_is_killed_in_a_loop_is_churn_and_a_rollout_is_not() {
    assert_all(
        &[],
        &[
            quiet("a rollout of ten", of(10).rolled_out()),
            quiet("three crashes", of(10).leader_killed(3)),
            fires("four crashes", of(10).leader_killed(4)),
            quiet("three deletions", of(10).leader_deleted(3)),
            fires("four deletions", of(10).leader_deleted(4)),
            fires("each process is scraped once", of(1).leader_killed(4)),
            fires("each pod is scraped once", of(1).leader_deleted(4)),
            fires("deletions after a rollout", of(3).rolled_out().leader_deleted(4)),
            fires("deletions in a StatefulSet", Workload::stateful_set().installed(3).leader_deleted(7)),
            fires("crashes after a rollout of standbys", {
                let mut workload = of(10);
                workload.revision += 1;
                workload.add(0);
                workload.leader_killed(4)
            }),
        ],
    );
}

#[test]
fn a_crash_loop_is_churn_although_no_crashing_process_is_scraped() {
    assert_all(
        &["--set=prometheusRule.alerts.LeaseChurn.window=3m"],
        &[
            quiet("two crashes", of(3).crashing(2)),
            quiet("three crashes", of(1).crashing(3)),
            fires("four crashes of one replica", of(1).crashing(4)),
            fires("four crashes of three replicas", of(3).crashing(4)),
            fires("crashes after a rollout", of(3).rolled_out().crashing(4)),
            quiet("a rollout after two crashes", of(3).crashing(2).idle(2).rolled_out()),
            quiet("crashes further apart than the window", of(1).crashing(2).idle(12).crashing(2)),
        ],
    );
}

#[test]
fn a_threshold_may_exceed_the_ten_changes_that_candidates_export() {
    assert_all(
        &["--set=prometheusRule.alerts.LeaseChurn.threshold=12"],
        &[quiet("eleven crashes", of(2).leader_killed(11)), fires("twelve crashes", of(2).leader_killed(12))],
    );
}

#[test]
fn pods_that_export_no_unplanned_changes_still_show_churn() {
    let of_earlier_release = |mut case: Value| {
        case["input_series"]
            .as_array_mut()
            .unwrap()
            .retain(|one| !one["series"].to_string().contains("unplanned"));
        case
    };
    let cases = [fires("killed", of(3).leader_killed(4)), fires("never scraped", of(3).crashing(4))];
    assert_all(&[], &cases.map(of_earlier_release));
}

#[test]
fn the_alert_of_a_set_names_the_shard() {
    let set = |replicas| Workload::set(4).installed(replicas);
    assert_all(
        &SEVERAL,
        &[
            quiet("an installation of ten, and a rollout", set(10).rolled_out()),
            // The set's own count fires first, while the installation still excuses changes of a shard.
            case(
                "one shard fails",
                vec![set(3).failing(1, 7)],
                2,
                &[r#"{election="l"}"#, r#"{election="l",shard="shard-1"}"#],
            ),
            case(
                "one shard of a single pod fails",
                vec![set(1).failing(1, 4)],
                2,
                &[r#"{election="l",shard="shard-1"}"#],
            ),
            case(
                "the leader is killed in a loop",
                vec![set(2).leader_killed(6)],
                0,
                &[
                    r#"{election="l"}"#,
                    r#"{election="l",shard="shard-0"}"#,
                    r#"{election="l",shard="shard-1"}"#,
                    r#"{election="l",shard="shard-2"}"#,
                    r#"{election="l",shard="shard-3"}"#,
                ],
            ),
        ],
    );
}

#[test]
fn each_injected_deployment_churns_by_itself() {
    let of = |election| Workload::deployment(election).installed(3);
    let workloads = vec![
        of("billing").leader_deleted(4),
        of("import").crashing(4),
        of("mail").rolled_out(),
        of("reports").leader_killed(2),
        of("search").leader_killed(2),
        Workload::deployment("cleanup").scheduled(8),
    ];
    assert_all(
        &INJECTED,
        &[case(
            "five Deployments and a CronJob",
            workloads,
            2,
            &[r#"{election="billing"}"#, r#"{election="import"}"#],
        )],
    );
}
