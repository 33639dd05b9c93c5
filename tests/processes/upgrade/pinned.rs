//! The last release runs the manifests that `inject` and the chart write, as it must if its image is pinned.

use std::ffi::OsStr;
use std::process::Command;

use quorate_testkit::candidate::{Launch, Voters};
use quorate_testkit::last_release;
use quorate_testkit::manual::blocks;
use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use super::harness::{LONG_TTL, Program};

/// What a program prints if a file with this text follows its arguments.
fn with_file(program: impl AsRef<OsStr>, arguments: &[&str], text: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    stdout_of(Command::new(program).args(arguments).arg(file.path()))
}

/// With the defaults of Kubernetes 1.38. The delay of the startup probe keeps all probes from being sent.
fn handlers() -> Value {
    json!({
        "command": ["work"],
        "startupProbe": {"httpGet": {"port": 80, "protocol": "HTTP1"}, "initialDelaySeconds": 600},
        "readinessProbe": {"grpc": {"port": 80, "mode": "Plaintext"}},
    })
}

fn proxy() -> Value {
    json!({"name": "proxy", "image": "a", "readinessProbe": {"grpc": {"port": 81, "mode": "TLS"}, "later": 1}})
}

/// Starts the program with the options of a Deployment, as the kubelet would expand them.
fn assert_starts_work(deployment: &str) {
    let program = Program::Last.path();
    let state = tempfile::tempdir().unwrap();
    let known = [
        ("$(POD_IP)", "127.0.0.1"),
        ("$(POD_NAMESPACE)", "shop"),
        ("$(POD_REVISION)", "7c9d"),
        ("/run/quorate-state", state.path().to_str().unwrap()),
    ];
    let text = known.iter().fold(deployment.to_owned(), |text, (name, value)| text.replace(name, value));
    let deployment: Value = serde_yaml::from_str(&text).unwrap();
    let words = deployment["spec"]["template"]["spec"]["containers"][0]["command"].as_array().unwrap();
    let options: Vec<&str> =
        words.iter().skip(2).filter_map(Value::as_str).take_while(|word| *word != "--").collect();
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = Launch::exec("pinned", voters.urls(), LONG_TTL, &options, &["sleep", "600"])
        .with_program(program)
        .start();
    agent.wait_for_log("command started");
}

#[test]
#[ignore = "tier 2"]
fn last_release_runs_injected_manifest_with_newer_probe_fields() {
    if Program::Last.built().is_none() {
        return;
    }
    let mut work = handlers();
    work["name"] = "work".into();
    work["livenessProbe"] = json!({"httpGet": {"port": 80, "protocol": "HTTP2", "later": 1}});
    let spec = json!({"template": {"spec": {"containers": [work, proxy()]}}});
    let object =
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}, "spec": spec});
    let image = format!("--image=quorate:{}", last_release());
    let flags = ["inject", "--release=leader", "--container=work", &image];
    assert_starts_work(&with_file(quorate_testkit::program(), &flags, &object.to_string()));
}

/// So a pipeline may go back to that release's `inject`.
#[test]
#[ignore = "tier 2"]
fn inject_of_last_release_keeps_service_of_traffic_guide() {
    let Some(program) = Program::Last.built() else { return };
    let service: Value =
        serde_yaml::from_str(&blocks("kubernetes/readiness-and-traffic.md", "yaml")[0]).unwrap();
    let containers = json!([{"name": "work", "command": ["work"]}]);
    let template = json!({"metadata": {"labels": {"app": "billing"}}, "spec": {"containers": containers}});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}, "spec": {"template": template}});
    let flags = ["inject", "--release=leader", "--traffic=leader"];
    let present = with_file(quorate_testkit::program(), &flags, &json!([service, deployment]).to_string());
    let released: Value = with_file(program, &flags, &present).parse().unwrap();
    assert_eq!(released[0], service);
}

#[test]
#[ignore = "tier 2"]
fn last_release_runs_chart_manifest_with_newer_probe_fields() {
    const HELM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.tools/chart/bin/helm-4");
    const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/charts/quorate");
    if Program::Last.built().is_none() {
        return;
    }
    let values = json!({"mode": "exec", "image": {"tag": last_release()}, "work": handlers(), "extraContainers": [proxy()]});
    let more = "--set=bundledVoters.enabled=true,work.image.repository=work,work.image.tag=v1";
    let flags = ["template", CHART, "--show-only=templates/deployment.yaml", more, "--values"];
    assert_starts_work(&with_file(HELM, &flags, &values.to_string()));
}
