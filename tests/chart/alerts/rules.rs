//! The rendered alerts: promtool parses and tests them; every series that they use is in the real `/metrics`;
//! every alert has a test and a runbook.

use std::collections::BTreeSet;
use std::fs;

use quorate_testkit::candidate::{Launch, Voters, eventually};
use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use super::causes::CAUSE_METRIC;
use super::hosts;
use crate::harness::{BUNDLED_VOTERS, chart, object, render_with_bundled_voters, repo_root, template, tool};

/// The alerting rules for the single election `l`, with further chart values.
pub fn rule_spec(more: &[&str]) -> Value {
    let arguments =
        [&["--set=prometheusRule.enabled=true,prometheusRule.injected=false,election=l"], more].concat();
    object(&render_with_bundled_voters("helm-4", &arguments), "PrometheusRule", "")["spec"].clone()
}

fn alerts(spec: &Value) -> Vec<&Value> {
    rules(spec).into_iter().filter(|rule| rule["alert"].is_string()).collect()
}

/// Alerts and recording rules, of all groups.
fn rules(spec: &Value) -> Vec<&Value> {
    spec["groups"].as_array().unwrap().iter().flat_map(|group| group["rules"].as_array().unwrap()).collect()
}

pub fn alert<'a>(spec: &'a Value, name: &str) -> &'a Value {
    alerts(spec).into_iter().find(|alert| alert["alert"] == format!("Quorate{name}")).unwrap()
}

/// The names of the series that the rules record.
pub fn recorded_series() -> BTreeSet<String> {
    recorded_by(&rule_spec(&[]))
}

fn recorded_by(spec: &Value) -> BTreeSet<String> {
    rules(spec).iter().filter_map(|rule| rule["record"].as_str()).map(str::to_owned).collect()
}

/// Asserts that promtool accepts these rule groups, and that every test case passes.
pub fn assert_standard_cases(rules: &Value) {
    assert_cases(include_str!("cases/alerts.yaml"), rules);
}

/// The rules of a release in the namespace `n`, which serves all namespaces of these cases.
fn rule_spec_for_cases(cases: &str, more: &[&str]) -> Value {
    let names = cases.split(r#"namespace=""#).skip(1).filter_map(|rest| rest.split('"').next());
    // With a second namespace, the rules have the shorter selectors for joined operands.
    let names = names.chain(["other"]);
    let served = format!("--set-json=namespaces={}", json!(names.collect::<BTreeSet<_>>()));
    rule_spec(&[&["--namespace=n", &served], more].concat())
}

fn assert_cases_in_file(name: &str, more: &[&str]) {
    let cases = fs::read_to_string(repo_root().join("tests/chart/alerts/cases").join(name)).unwrap();
    assert_cases(&cases, &rule_spec_for_cases(&cases, more));
}

pub fn assert_cases(cases: &str, rules: &Value) {
    let folder = tempfile::tempdir().unwrap();
    // JSON is YAML.
    fs::write(folder.path().join("rules.yaml"), rules.to_string()).unwrap();
    fs::write(folder.path().join("alerts.yaml"), cases).unwrap();
    for arguments in [["check", "rules", "rules.yaml"], ["test", "rules", "alerts.yaml"]] {
        stdout_of(tool("promtool").args(arguments).current_dir(folder.path()));
    }
}

#[test]
fn rules_pass_standard_promtool_cases() {
    assert_standard_cases(&rule_spec(&["--namespace=n"]));
}

#[test]
fn rules_pass_restart_and_pod_replacement_cases() {
    assert_cases_in_file("alerts-restarts.yaml", &[]);
}

#[test]
fn epoch_reset_alert_severity_depends_on_terms_unless_configured() {
    let cases = include_str!("cases/alerts-resets.yaml");
    assert_cases(cases, &rule_spec_for_cases(cases, &[]));
    for key in ["alerts.EpochReset.severity", "alerts.EpochReset.labels.severity", "alertLabels.severity"] {
        let configured = cases.replace("warning", "page").replace("critical", "page");
        assert_cases(
            &configured,
            &rule_spec_for_cases(cases, &[&format!("--set=prometheusRule.{key}=page")]),
        );
    }
}

#[test]
fn events_are_counted_across_scrape_gaps_and_restarts() {
    let set =
        "--set=prometheusRule.alerts.ClockTrip.window=10s,prometheusRule.alerts.VoterAmnesia.threshold=3";
    assert_cases_in_file("alerts-events.yaml", &[set]);
}

pub const ELECTION_SET_ARGS: [&str; 2] = ["--set-json", r#"elections=["shard-{0..63}"]"#];

#[test]
fn rules_pass_election_set_cases() {
    assert_cases_in_file("alerts-several.yaml", &ELECTION_SET_ARGS);
}

#[test]
fn rules_pass_prometheus_per_cluster_cases() {
    for more in [&[][..], &ELECTION_SET_ARGS] {
        assert_cases_in_file("alerts-clusters.yaml", more);
    }
}

/// The labels that scrape configurations use in place of `namespace` and `pod`.
pub const OTHER_SPELLINGS: [[&str; 2]; 3] = [
    ["kubernetes_namespace", "kubernetes_pod_name"],
    ["k8s_namespace_name", "k8s_pod_name"],
    ["k8s_namespace_name", "pod_name"],
];

#[test]
fn rules_know_other_spellings_of_namespace_and_pod() {
    let rules = rule_spec(&["--namespace=n", "--set=replicas=1"]);
    let cases =
        fs::read_to_string(repo_root().join("tests/chart/alerts/cases/alerts-spellings.yaml")).unwrap();
    let (of_single_scrapes, _) = cases.split_once("  - name: one leader is scraped twice").unwrap();
    for [namespace, pod] in OTHER_SPELLINGS {
        // No job may repeat `pod` under this label.
        let cases = if pod == "k8s_pod_name" { of_single_scrapes } else { &cases };
        assert_cases(
            &cases.replace("kubernetes_namespace", namespace).replace("kubernetes_pod_name", pod),
            &rules,
        );
    }
}

#[test]
fn rules_pass_central_store_cases() {
    assert_cases_in_file(
        "alerts-central-store.yaml",
        &["--set=prometheusRule.injected=auto,injector.enabled=true,podMonitor.enabled=true"],
    );
}

/// The label is then in `ALERTS`, but not in the series that the rules join with it.
#[test]
fn configured_cluster_label_does_not_change_which_alerts_fire() {
    for file in ["alerts-clusters.yaml", "alerts-cluster-label.yaml"] {
        assert_cases_in_file(file, &["--set=prometheusRule.alertLabels.cluster=mine,injector.enabled=true"]);
    }
}

/// What a ruler with the external label `cluster="ruler"` makes of these rules.
pub fn with_ruler_label(mut spec: Value) -> Value {
    for group in spec["groups"].as_array_mut().unwrap() {
        for rule in group["rules"].as_array_mut().unwrap() {
            rule["labels"]["cluster"] = json!("ruler");
        }
    }
    spec
}

#[test]
fn ruler_that_adds_cluster_label_pages_for_crash_loop_but_not_for_failed_scrapes() {
    let cases = include_str!("cases/alerts-ruler.yaml");
    assert_cases(cases, &with_ruler_label(rule_spec_for_cases(cases, &[])));
}

pub const INJECTED_ARGS: [&str; 4] = ["--set", "replicas=0,prometheusRule.injected=auto", "--namespace", "n"];

#[test]
fn rules_pass_injected_pod_cases() {
    assert_cases(include_str!("cases/alerts-injected.yaml"), &rule_spec(&INJECTED_ARGS));
}

#[test]
fn vanished_targets_of_injected_pods_raise_warning() {
    let window = "--set=prometheusRule.alerts.TargetsVanished.window=20m";
    let spec = rule_spec(&[&INJECTED_ARGS[..], &[window]].concat());
    // The other rules would take promtool half a minute.
    let mut own = rules(&spec);
    own.retain(|rule| rule.to_string().contains("quorate:expected_targets"));
    let rules = json!({"groups": [{"name": "targets", "rules": own}]});
    let cases = include_str!("cases/alerts-vanished.yaml");
    assert_cases(cases, &rules);
    let (_, of_all_rulers) = cases.split_once("  # Cases for any ruler.\n").unwrap();
    let cases = format!("rule_files: [rules.yaml]\ntests:\n{of_all_rulers}");
    assert_cases(&cases, &with_ruler_label(rules));
}

#[test]
fn alerts_cover_both_own_and_injected_pods() {
    let both = rule_spec(&["--set=prometheusRule.injected=auto"]);
    assert_eq!(both["groups"][0], rule_spec(&[])["groups"][0]);
    let of_injected = json!({"groups": [both["groups"][1]]});
    assert!(alert(&of_injected, "LeaseChurn")["expr"].as_str().unwrap().contains("quorate_dev_release"));
    assert!(alerts(&of_injected).iter().all(|alert| alert["alert"] != "QuorateVoterAmnesia"));
}

#[test]
fn every_alert_has_firing_test_case() {
    let cases: Value = serde_yaml::from_str(
        &fs::read_to_string(repo_root().join("tests/chart/alerts/cases/alerts.yaml")).unwrap(),
    )
    .unwrap();
    let checks = cases["tests"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|case| case["alert_rule_test"].as_array())
        .flatten();
    let fired: BTreeSet<_> = checks
        .filter(|check| check["exp_alerts"].is_array())
        .map(|check| check["alertname"].clone().to_string())
        .collect();
    let all: BTreeSet<_> = alerts(&rule_spec(&[])).iter().map(|alert| alert["alert"].to_string()).collect();
    assert_eq!(fired, all);
}

#[test]
fn alerts_can_be_disabled_and_customized() {
    let rules = rule_spec(&[
        "--set",
        "prometheusRule.alerts.NoStandby.enabled=false",
        "--set",
        "prometheusRule.alerts.NoLeader.for=7m",
        "--set",
        "prometheusRule.alerts.NoLeader.severity=page",
        "--set",
        "prometheusRule.runbookUrl=https://runbooks.example/quorate",
    ]);
    let all = alerts(&rules);
    assert_eq!(all.len(), alerts(&rule_spec(&[])).len() - 1);
    let no_leader = all.iter().find(|alert| alert["alert"] == "QuorateNoLeader").unwrap();
    assert_eq!((&no_leader["for"], &no_leader["labels"]["severity"]), (&json!("7m"), &json!("page")));
    assert_eq!(no_leader["annotations"]["runbook_url"], "https://runbooks.example/quorate#quoratenoleader");
}

#[test]
fn alerts_adapt_to_long_ttl_and_single_replica() {
    let rules = rule_spec(&["--set", "timing.ttl=2m", "--set", "replicas=1"]);
    assert_eq!(alert(&rules, "NoLeader")["for"], "360000ms");
    let of_set = rule_spec(&[ELECTION_SET_ARGS[0], ELECTION_SET_ARGS[1], "--set=timing.ttl=2m"]);
    let expression = alert(&of_set, "NoLeader")["expr"].as_str().unwrap();
    assert!(expression.contains(") > 360\n") && expression.contains("[660s] offset 660s"), "{expression}");
    assert!(alerts(&rules).iter().all(|alert| alert["alert"] != "QuorateNoStandby"));
}

#[test]
fn every_threshold_and_window_can_be_set() {
    let names = [
        "Overrun",
        "LeaseChurn",
        "RenewHeadroomLow",
        "RenewSlow",
        "VoterAmnesia",
        "ClockTrip",
        "VoterClockStep",
        "EpochReset",
    ];
    // Helm makes text of a fraction that comes from --set.
    let set = |name| {
        format!("--set=prometheusRule.alerts.{name}.threshold=1.75,prometheusRule.alerts.{name}.window=47s")
    };
    let arguments: Vec<_> = names.iter().map(set).collect();
    let spec = rule_spec(&arguments.iter().map(String::as_str).collect::<Vec<_>>());

    // `QuorateSplitBrain` has no window to set.
    let has_window = |rule: &&Value| rule["record"].is_string() && rule["record"] != "quorate:spans_clusters";
    let records = rules(&spec).into_iter().filter(has_window);
    let changed = alerts(&spec)
        .into_iter()
        .filter(|rule| names.iter().any(|name| rule["alert"] == format!("Quorate{name}")));

    for rule in records.chain(changed) {
        let expression = rule["expr"].as_str().unwrap();
        let has_threshold = rule["alert"].is_string() || rule["record"] == "quorate:lease_churn_threshold";
        assert_eq!(expression.ends_with(" 1.75"), has_threshold, "{rule}");
        // One range is longer than the window, by 150 minutes.
        let mut ranges = expression.split('[').skip(1).filter_map(|rest| rest.split([':', ']']).next());
        assert!(
            ranges.all(|range| ["47s", "9047s"].contains(&range) || !range.ends_with(['s', 'm', 'h'])),
            "{rule}"
        );
        assert!(expression.split("time() - ").skip(1).all(|rest| rest.starts_with("47")), "{rule}");
    }

    assert!(alert(&spec, "EpochReset")["for"].is_null(), "the reset would leave the window during the wait");
    assert!(alert(&spec, "RenewSlow")["annotations"].to_string().contains("more than 1.75 of"));
    assert!(alert(&spec, "LeaseChurn")["annotations"].to_string().contains("in 47 seconds"));
}

#[test]
fn work_not_ready_threshold_is_configurable() {
    let spec = rule_spec(&["--set=prometheusRule.alerts.WorkNotReady.threshold=900"]);
    let rule = alert(&spec, "WorkNotReady");
    assert!(rule["expr"].as_str().unwrap().ends_with(") > 900"), "{rule}");
}

#[test]
fn per_alert_labels_and_annotations_override_common_ones() {
    let values = json!({
        "alertLabels": {"team": "payments", "page": "true"},
        "alertAnnotations": {"dashboard": "https://grafana.example/d/quorate?var-election={{ $labels.election }}"},
        "alerts": {"LeaseChurn": {"labels": {"team": "platform"}, "annotations": {"summary": "It's $window: \"x\""}}},
    });
    let arguments = values.as_object().unwrap().iter();
    let arguments: Vec<_> =
        arguments.map(|(key, value)| format!("--set-json=prometheusRule.{key}={value}")).collect();
    let spec = rule_spec(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
    let churn = alert(&spec, "LeaseChurn");
    assert_eq!(churn["labels"], json!({"severity": "warning", "team": "platform", "page": "true"}));
    assert_eq!(churn["annotations"]["summary"], values["alerts"]["LeaseChurn"]["annotations"]["summary"]);
    for other in alerts(&spec).into_iter().filter(|other| *other != churn) {
        assert_eq!(other["labels"]["team"], "payments", "{other}");
        assert_eq!(other["annotations"]["dashboard"], values["alertAnnotations"]["dashboard"]);
    }
}

#[test]
fn invalid_alert_settings_are_rejected() {
    for (setting, reason) in [
        ("NoLeader.threshold=2", "this alert has no threshold"),
        ("LeaseChurn.threshold=0", "would never clear"),
        ("LeaseChurn.window=5s", "take 10s to 24h"),
    ] {
        let set = format!("--set=prometheusRule.enabled=true,prometheusRule.alerts.{setting}");
        let refusal = template("helm-4", &chart(), &[&BUNDLED_VOTERS[..], &[&set]].concat()).unwrap_err();
        assert!(refusal.contains(setting) && refusal.contains(reason), "{refusal}");
    }
}

#[test]
fn monitors_accept_relabelings() {
    let rules = json!([{"action": "labeldrop", "regex": "container"}]);
    for (values, kind, endpoints) in [
        ("podMonitor", "PodMonitor", "podMetricsEndpoints"),
        ("serviceMonitor", "ServiceMonitor", "endpoints"),
    ] {
        let given = json!({"enabled": true, "interval": "9s", "scrapeTimeout": "4s", "relabelings": rules, "metricRelabelings": rules});
        let all = render_with_bundled_voters(
            "helm-4",
            &["--namespace", "shop", "--set-json", &format!("{values}={given}")],
        );
        let monitors: Vec<_> = all.iter().filter(|one| one["kind"] == kind).collect();
        assert!(!monitors.is_empty());
        for monitor in monitors {
            assert_eq!(monitor["metadata"]["namespace"], "shop");
            for key in ["interval", "scrapeTimeout", "relabelings", "metricRelabelings"] {
                assert_eq!(monitor["spec"][endpoints][0][key], given[key], "{monitor}");
            }
        }
    }
}

/// `hosts` gives the manual's relabelings to a real Prometheus.
#[test]
fn essential_series_filter_is_optional_and_matches_manual() {
    let guide = hosts::essential_filter().to_string().replace("source_labels", "sourceLabels");
    let guide: Value = serde_json::from_str(&guide).unwrap();
    for (values, kind, endpoints) in [
        ("podMonitor", "PodMonitor", "podMetricsEndpoints"),
        ("serviceMonitor", "ServiceMonitor", "endpoints"),
    ] {
        for (more, expected) in [("", &Value::Null), (",storedSeries=essential", &guide)] {
            let all = render_with_bundled_voters("helm-4", &[&format!("--set={values}.enabled=true{more}")]);
            let monitors = all.iter().filter(|one| one["kind"] == kind);
            let dropped: Vec<_> =
                monitors.map(|one| &one["spec"][endpoints][0]["metricRelabelings"]).collect();
            assert_eq!(dropped, [expected; 2], "for the release's own pods, and for injected pods");
        }
    }
}

/// The runbooks tell users of Mimir to allow this number.
#[test]
fn groups_have_at_most_50_rules() {
    for spec in [rule_spec(&["--set=prometheusRule.injected=true,injector.enabled=true"]), hosts::rules()] {
        for group in spec["groups"].as_array().unwrap() {
            assert!(group["rules"].as_array().unwrap().len() <= 50, "{}", group["name"]);
        }
    }
}

#[test]
fn every_alert_has_a_runbook() {
    let manual = fs::read_to_string(repo_root().join("docs/reference/alerts.md")).unwrap();
    for alert in [rule_spec(&["--set=injector.enabled=true"]), hosts::rules()].iter().flat_map(alerts) {
        let heading = format!("\n## {}\n", alert["alert"].as_str().unwrap());
        assert!(manual.contains(&heading), "docs/reference/alerts.md has no{heading}");
        let anchor = alert["alert"].as_str().unwrap().to_lowercase();
        assert_eq!(alert["annotations"]["runbook"], format!("docs/reference/alerts.md#{anchor}"));
    }
}

/// The names of series in an expression.
pub fn series(expression: &str) -> BTreeSet<String> {
    let words = expression.split(|letter: char| !letter.is_ascii_alphanumeric() && !"_:".contains(letter));
    let is_series =
        |word: &&str| word.starts_with("quorate") && !["quorate", "quorate_dev_release"].contains(word);
    words.filter(is_series).map(str::to_owned).collect()
}

/// The names in [`exported_metrics`].
pub fn exported_series() -> BTreeSet<String> {
    series_names(&exported_metrics())
}

/// What a real candidate exports once it has led; with a publisher, whether or not the cluster is there.
pub fn exported_metrics() -> String {
    let voters = Voters::warmed_up(3, quorate_testkit::TTL);
    let launch = Launch::new("candidate", voters.urls(), quorate_testkit::TTL);
    let place = [
        ("QUORATE_GATES_POD_LABEL_ENABLED", "true"),
        ("POD_NAME", "candidate"),
        ("POD_NAMESPACE", "n"),
        ("KUBECONFIG", "/nowhere"),
    ];
    let agent = place.iter().fold(launch, |launch, (name, value)| launch.environment(name, value)).start();
    eventually("it leads", || agent.leads());
    agent.send_request("/metrics").1
}

fn series_names(metrics: &str) -> BTreeSet<String> {
    let lines = metrics.lines().filter(|line| line.starts_with("quorate_"));
    lines.filter_map(|line| line.split(['{', ' ']).next()).map(str::to_owned).collect()
}

#[test]
fn rules_use_only_existing_series() {
    let voters = Voters::new(3);
    let agent = Launch::agent("agent", voters.urls(), quorate_testkit::TTL).start();
    let mut exported = &exported_series() | &series_names(&agent.send_request("/metrics").1);
    // `alerts_causes` provokes the churn without which this metric has no series.
    exported.insert(CAUSE_METRIC.to_owned());
    let of_candidates = json!({"groups": [hosts::rules()["groups"][0]]});
    for spec in [rule_spec(&[]), rule_spec(&ELECTION_SET_ARGS), of_candidates] {
        let known = &exported | &recorded_by(&spec);
        for alert in rules(&spec) {
            let named = series(alert["expr"].as_str().unwrap());
            let reads_only_up =
                alert["alert"] == "QuorateMetricsAbsent" || alert["record"] == "quorate:expected_targets";
            assert!(!named.is_empty() || reads_only_up, "{alert}");
            let absent: Vec<_> = named.difference(&known).collect();
            assert!(absent.is_empty(), "{alert}: {absent:?}");
        }
    }
}
