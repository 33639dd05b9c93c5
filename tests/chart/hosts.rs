//! docs/monitoring.md, with real candidates and a real Prometheus that has the page's configuration and the rules for hosts.

use std::env;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::manual::{Shown, blocks};
use quorate_testkit::process::said;
use serde_json::{Value, json};

use super::alerts::assert_cases;
use super::dashboard::{dashboard, expressions};
use super::harness::{package, tool};
use super::monitoring::Monitoring;

const TTL: Duration = Duration::from_secs(10);

pub fn rules() -> Value {
    serde_yaml::from_str(&fs::read_to_string(package().join("deploy/hosts/alerts.yaml")).unwrap()).unwrap()
}

#[test]
fn the_rules_for_hosts_are_what_the_chart_renders() {
    let file = tempfile::NamedTempFile::new().unwrap();
    said(Command::new(package().join("scripts/render-host-alerts.sh")).arg(file.path()));
    let is_same =
        fs::read(file.path()).unwrap() == fs::read(package().join("deploy/hosts/alerts.yaml")).unwrap();
    assert!(is_same, "deploy/hosts/alerts.yaml is not what the chart renders: run make chart");
}

#[test]
fn promtool_runs_the_cases_of_hosts() {
    assert_cases(include_str!("alerts-hosts.yaml"), &rules());
}

#[test]
fn the_jobs_of_the_page_are_those_that_the_rules_select() {
    let config: Value = serde_yaml::from_str(&blocks("monitoring.md", "yaml").concat()).unwrap();
    let jobs: Vec<_> =
        config["scrape_configs"].as_array().unwrap().iter().map(|job| &job["job_name"]).collect();
    let rules = rules();
    let groups: Vec<_> = rules["groups"].as_array().unwrap().iter().map(|group| &group["name"]).collect();
    assert_eq!(jobs, groups);
}

/// The page's first job, with the addresses of these candidates and without its long interval.
fn scrape_configs(hosts: &[Agent]) -> Value {
    let with_address = |text: String, host: &Agent| {
        text.replace(&format!("{}:9797", host.identity), &host.address.to_string())
    };
    let text = hosts.iter().fold(blocks("monitoring.md", "yaml").remove(0), with_address);
    let mut configs = serde_yaml::from_str::<Value>(&text).unwrap()["scrape_configs"].take();
    configs[0]["scrape_interval"] = json!("1s");
    configs
}

/// What a query of the page prints, with the page's names for the candidates.
fn query(shown: &Shown, monitoring: &Monitoring, hosts: &[Agent]) -> String {
    let line = shown.commands().replace("localhost:9090", &monitoring.prometheus.to_string());
    let (command, expression) = line.trim_end().split_once(" '").unwrap();
    let printed =
        said(tool("promtool").args(command.split(' ').skip(1)).arg(expression.trim_end_matches('\'')));
    let with_name = |text: String, host: &Agent| {
        text.replace(&host.address.to_string(), &format!("{}:9797", host.identity))
    };
    hosts.iter().fold(printed, with_name)
}

fn switch_back_and_forth(voters: &Voters) {
    let line = blocks("monitoring.md", "sh").into_iter().find(|block| block.starts_with("for host")).unwrap();
    let folder = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
    let urls: Vec<String> = voters.urls().iter().map(|(name, url)| format!("{name}={url}")).collect();
    let mut shell = Command::new("bash");
    shell.args(["-ec", &line.replace("sleep 15", "sleep 1")]).env_clear();
    shell.env("PATH", format!("{}:{}", folder.display(), env::var("PATH").unwrap()));
    shell.env("QUORATE_ELECTION", "orders").env("QUORATE_VOTERS", urls.join(","));
    said(shell.env("QUORATE_TIMING_VOTER_TIMEOUT", "1s"));
}

#[test]
fn by_the_page_prometheus_shows_the_leader_alerts_on_churn_and_fills_the_dashboard() {
    let voters = Voters::experienced(3, TTL);
    let first = Launch::new("host-1", voters.urls(), TTL).start();
    eventually("the first one leads", || first.leads());
    let hosts = [first, Launch::new("host-2", voters.urls(), TTL).start()];
    let monitoring = Monitoring::with_jobs(&rules(), &scrape_configs(&hosts));

    let leaders = Shown::on("monitoring.md", "query");
    leaders.assert_becomes(|| query(&leaders, &monitoring, &hosts));
    eventually("the rules have run", || !monitoring.query("quorate:lease_churn == 0").is_empty());
    assert_eq!(monitoring.fired(), [""; 0]);

    switch_back_and_forth(&voters);
    let alert = Shown::on("monitoring.md", "alert");
    alert.assert_becomes(|| query(&alert, &monitoring, &hosts));
    eventually("the alert arrives", || !monitoring.heard().is_empty());
    let description = monitoring.heard()[0]["annotations"]["description"].to_string();
    assert!(description.contains("The leader of production/orders changed 4 times"), "{description}");

    let has_data = |expression: &&String| {
        let chosen = expression.replace("$namespace", "production").replace("$election", "orders");
        !monitoring.query(&chosen.replace("$__rate_interval", "1m")).is_empty()
    };
    let all = expressions(&dashboard());
    let filled: Vec<&String> = all.iter().filter(has_data).collect();
    // The others show only faults, or the work of `exec`.
    assert!(filled.len() > all.len() * 3 / 4, "{} of {}", filled.len(), all.len());
    for series in
        ["quorate:lease_churn{", "quorate:lease_churn_threshold{", "sum by (pod, election) (quorate_set_led"]
    {
        assert!(filled.iter().any(|expression| expression.contains(series)), "{series}");
    }
}
