//! docs/operate/monitoring.md, with real candidates and a real Prometheus that has the page's configuration
//! and the rules for hosts.

use std::env;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::manual::{DocumentedOutput, blocks, page};
use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use super::causes::CAUSE_METRIC;
use super::dashboard::{dashboard, expressions};
use super::monitoring::{Monitoring, shipped_manifest};
use super::rules::{alert, assert_cases, series};
use crate::harness::{repo_root, tool};

const TTL: Duration = Duration::from_secs(10);

pub fn rules() -> Value {
    serde_yaml::from_str(&fs::read_to_string(repo_root().join("deploy/hosts/alerts.yaml")).unwrap()).unwrap()
}

#[test]
fn plain_rule_files_are_up_to_date() {
    let rendered = stdout_of(&mut Command::new(repo_root().join("scripts/render-alerts.sh")));
    for folder in ["deploy/hosts", "charts/quorate/files"] {
        let file = repo_root().join(folder).join("alerts.yaml");
        assert!(!file.is_symlink(), "a link breaks downloads and mounts");
        let is_same = fs::read_to_string(file).unwrap().trim_end() == rendered.trim_end();
        assert!(is_same, "{folder}/alerts.yaml is out of date: run make chart");
    }
}

#[test]
fn guide_command_renders_rules_with_custom_window_and_ttl() {
    let commands = blocks("operate/monitoring.md", "sh");
    let command = commands.iter().find(|block| block.contains("render-alerts.sh")).unwrap();
    let command =
        command.replace(">quorate-alerts.yaml", "--set prometheusRule.alerts.NoLeader.severity=page");
    let text = stdout_of(Command::new("bash").args(["-ec", &command]).current_dir(repo_root()));
    let rules: Value = serde_yaml::from_str(&text).unwrap();
    assert_cases("tests: []", &rules);
    assert_eq!(alert(&rules, "NoLeader")["for"], "90000ms");
    assert_eq!(alert(&rules, "NoLeader")["labels"]["severity"], "page");
    assert!(alert(&rules, "LeaseChurn").to_string().contains("in 30 minutes"));
}

/// The `metric_relabel_configs` that the manual gives for large fleets.
pub fn essential_filter() -> Value {
    serde_yaml::from_str::<Value>(&blocks("reference/metrics.md", "yaml")[0]).unwrap()["metric_relabel_configs"]
        .take()
}

#[test]
fn rules_pass_host_cases() {
    assert_cases(include_str!("cases/alerts-hosts.yaml"), &rules());
}

#[test]
fn rules_pass_host_cases_with_another_label_for_the_namespace() {
    let cases = include_str!("cases/alerts-hosts.yaml").replace("namespace=", "kubernetes_namespace=");
    assert_cases(&cases.replace("namespace:", "kubernetes_namespace:"), &rules());
}

/// The page's job, with the addresses of these candidates and without its long interval.
fn scrape_configs(hosts: &[Agent]) -> Value {
    let with_address = |text: String, host: &Agent| {
        text.replace(&format!("{}:9797", host.identity), &host.address.to_string())
    };
    let text = hosts.iter().fold(blocks("operate/monitoring.md", "yaml").remove(0), with_address);
    let mut configs = serde_yaml::from_str::<Value>(&text).unwrap()["scrape_configs"].take();
    configs[0]["scrape_interval"] = json!("1s");
    configs
}

/// What a query of the page prints, with the page's names for the candidates.
fn query(shown: &DocumentedOutput, monitoring: &Monitoring, hosts: &[Agent]) -> String {
    let line = shown.commands().replace("localhost:9090", &monitoring.prometheus.to_string());
    let (command, expression) = line.trim_end().split_once(" '").unwrap();
    let printed =
        stdout_of(tool("promtool").args(command.split(' ').skip(1)).arg(expression.trim_end_matches('\'')));
    let with_name = |text: String, host: &Agent| {
        text.replace(&host.address.to_string(), &format!("{}:9797", host.identity))
    };
    hosts.iter().fold(printed, with_name)
}

fn switch_back_and_forth(voters: &Voters) {
    let line = blocks("operate/monitoring.md", "sh")
        .into_iter()
        .find(|block| block.starts_with("for host"))
        .unwrap();
    let folder = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
    let urls: Vec<String> = voters.urls().iter().map(|(name, url)| format!("{name}={url}")).collect();
    let mut shell = Command::new("bash");
    shell.args(["-ec", &line.replace("sleep 15", "sleep 1")]).env_clear();
    shell.env("PATH", format!("{}:{}", folder.display(), env::var("PATH").unwrap()));
    shell.env("QUORATE_ELECTION", "orders").env("QUORATE_VOTERS", urls.join(","));
    stdout_of(shell.env("QUORATE_TIMING_VOTER_TIMEOUT", "1s"));
}

#[test]
fn monitoring_guide_shows_leader_churn_alert_and_dashboard() {
    let voters = Voters::warmed_up(3, TTL);
    let first = Launch::new("host-1", voters.urls(), TTL).start();
    eventually("the first one leads", || first.leads());
    let hosts = [first, Launch::new("host-2", voters.urls(), TTL).start()];
    let monitoring = Monitoring::with_jobs(&rules(), &scrape_configs(&hosts));

    let leaders = DocumentedOutput::on("operate/monitoring.md", "query");
    leaders.assert_eventually_matches(|| query(&leaders, &monitoring, &hosts));
    eventually("the rules have run", || !monitoring.query("quorate:lease_churn == 0").is_empty());
    assert_eq!(monitoring.fired(), [""; 0]);

    switch_back_and_forth(&voters);
    let alert = DocumentedOutput::on("operate/monitoring.md", "alert");
    alert.assert_eventually_matches(|| query(&alert, &monitoring, &hosts));
    eventually("the alert arrives", || !monitoring.received_alerts().is_empty());
    let description = monitoring.received_alerts()[0]["annotations"]["description"].to_string();
    assert!(description.contains("The leader of production/orders changed 4 times"), "{description}");
    assert!(description.contains("because an operator asked for a handover"), "{description}");

    let mut dropped = series(&page("reference/alerts.md"));
    dropped.retain(|name| name.starts_with("quorate_") && !name.starts_with("quorate_gate_"));
    dropped.retain(|name| monitoring.query(&format!(r#"{{__name__=~"{name}(_bucket)?"}}"#)).is_empty());
    assert!(dropped.is_empty(), "the runbooks name {dropped:?}");

    let has_data = |expression: &&String| {
        let chosen = expression.replace("$namespace", "production").replace("$election", "orders");
        !monitoring.query(&chosen.replace("$__rate_interval", "1m")).is_empty()
    };
    let all = expressions(&dashboard());
    let filled: Vec<&String> = all.iter().filter(has_data).collect();
    // The others show only faults, or the work of `exec`.
    assert!(filled.len() > all.len() * 3 / 4, "{} of {}", filled.len(), all.len());
    for series in
        ["quorate:lease_churn{", "quorate:lease_churn_threshold{", "kubernetes_pod_name, election) ("]
    {
        assert!(filled.iter().any(|expression| expression.contains(series)), "{series}");
    }
}

#[test]
fn essential_filter_keeps_at_most_134_series_per_pod() {
    let voters = Voters::warmed_up(3, TTL);
    let hosts = [
        Launch::new("host-1", voters.urls(), TTL).start(),
        Launch::agent("host-2", voters.urls(), TTL).start(),
    ];
    let mut jobs = scrape_configs(&hosts);
    jobs[0]["metric_relabel_configs"] = essential_filter();
    let monitoring = Monitoring::with_jobs(&rules(), &jobs);
    eventually("both are scraped", || monitoring.query("up == 1").len() == 2);

    let stored = monitoring.query(r#"count by (pod) ({pod!=""})"#);
    println!("measured: {stored:?}");
    assert!(stored.iter().all(|(_, count)| *count <= 134.0), "{stored:?}");

    let dashboard = dashboard();
    let overview: Vec<_> = dashboard["panels"].as_array().unwrap()[1..]
        .iter()
        .take_while(|panel| panel["type"] != "row")
        .collect();

    let runbooks = page("reference/alerts.md");
    let is_first_step = |panel: &&Value| {
        let title = format!("*{}*", panel["title"].as_str().unwrap());
        runbooks.split("\n## ").any(|runbook| runbook.split("\n2. ").next().unwrap().contains(&title))
    };
    let first_steps: Vec<_> = dashboard["panels"].as_array().unwrap().iter().filter(is_first_step).collect();

    let readers = json!([rules()["groups"][0], shipped_manifest("standbys.yaml"), overview, first_steps]);
    let mut needed = series(&readers.to_string().replace("\\n", " "));
    // `alerts_causes` scrapes the causes, which exist only after churn, through this filter.
    needed.retain(|name| name.starts_with("quorate_") && name != CAUSE_METRIC);
    needed.insert(r#"quorate_renew_headroom_ratio_bucket{le="0.3"}"#.to_owned());
    needed.retain(|name| monitoring.query(name).is_empty());
    assert!(needed.is_empty(), "{needed:?}");
}
