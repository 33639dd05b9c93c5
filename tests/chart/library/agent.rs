//! The library chart with `mode: agent`.

use std::fs;
use std::io::{Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_testkit::candidate::{Voters, eventually};
use serde_json::{Value, json};

use super::sidecar::ParentChart;
use crate::documents::examples::ChildGuard;
use crate::harness::{assert_restricted, object, objects, validate};
use crate::manifests::configuration::assert_mounted;

const AGENT: &str = "--set=quorate.mode=agent,quorate.health.command=";

/// Runs the rendered arguments and configuration, with real voters.
#[test]
fn worker_acquires_lease_through_configured_socket() {
    let voters = Voters::warmed_up(3, Duration::from_secs(2));
    let folder = tempfile::tempdir().unwrap();
    let urls: Vec<_> =
        voters.urls().into_iter().map(|(name, url)| json!({"name": name, "url": url})).collect();
    let values = json!({"voters": urls, "auth": {"existingSecret": "", "username": ""}, "timing": {"ttl": "2s", "drainTimeout": "10s"}});
    let text =
        ParentChart::new("helm-3").rendered("helm-3", &[&format!("--set-json=quorate={values}"), AGENT]);
    validate(&text, &[]).unwrap();

    let all = objects(&text);
    let pod = &object(&all, "Deployment", "")["spec"]["template"]["spec"];
    let agent = &pod["initContainers"][0];
    let worker = &pod["containers"][0];
    let configuration = object(&all, "ConfigMap", "")["data"]["quorate.yaml"].as_str().unwrap();

    assert_restricted("agent", pod, &[]);
    assert_mounted(configuration, agent, pod);
    assert_eq!(agent["restartPolicy"], "Always");
    assert_eq!(worker["env"], json!([{"name": "QUORATE_SOCKET", "value": "/run/quorate/agent.sock"}]));
    assert_eq!(agent["volumeMounts"][1], json!({"name": "quorate-socket", "mountPath": "/run/quorate"}));
    let mount = json!({"name": "quorate-socket", "mountPath": "/run/quorate", "readOnly": true});
    assert_eq!(worker["volumeMounts"][0], mount);

    let file = folder.path().join("quorate.yaml");
    let socket = folder.path().join("agent.sock");
    fs::write(&file, configuration.replace("/run/quorate", folder.path().to_str().unwrap())).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(agent["args"].as_array().unwrap().iter().filter_map(Value::as_str));
    command.env("QUORATE_CONFIG", file).env("QUORATE_HTTP_LISTEN", "127.0.0.1:0");
    let _agent = ChildGuard(command.stderr(Stdio::null()).spawn().unwrap());
    eventually("the agent listens", || UnixStream::connect(&socket).is_ok());

    let send_request = |request: &str| {
        let mut stream = UnixStream::connect(&socket).unwrap();
        let mut response = String::new();
        stream.write_all(request.as_bytes()).unwrap();
        stream.read_to_string(&mut response).unwrap();
        response
    };
    let metrics = send_request("GET /metrics HTTP/1.0\r\n\r\n");
    assert!(metrics.contains(r#"quorate_set_size{election="orders"} 0"#), "{metrics}");

    let body = r#"{"name": "orders", "waitMs": 60000}"#;
    let head = "POST /leases HTTP/1.1\r\nHost: agent\r\nConnection: close\r\nContent-Type: application/json";
    let response = send_request(&format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()));
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    assert_eq!(fs::metadata(&socket).unwrap().permissions().mode() & 0o777, 0o666, "for any user");
}

/// An agent without a campaign has no series of a single election, so the usual `MetricsAbsent` would always
/// fire.
#[test]
fn agent_mode_uses_election_set_alerts() {
    let all = objects(&ParentChart::new("helm-4").rendered("helm-4", &[AGENT, "--set=monitoring=true"]));
    let rules = object(&all, "PrometheusRule", "")["spec"]["groups"][0]["rules"].as_array().unwrap();
    let expression = |alert: &str| rules.iter().find(|rule| rule["alert"] == alert)?["expr"].as_str();
    let absent = expression("QuorateMetricsAbsent").unwrap();
    assert!(
        absent.ends_with(r#"absent(quorate_set_size{namespace=~"space|",election="orders"})"#),
        "{absent}"
    );
    assert!(
        expression("QuorateSplitBrain")
            .unwrap()
            .contains("unless ignoring (election, kind) quorate_leases_held")
    );
}

#[test]
fn agent_mode_rejects_candidate_values() {
    let consumer = ParentChart::new("helm-4");
    for (key, value) in
        [("elections", "{a,b}"), ("health.http", "http://a"), ("readiness", "leader"), ("watchdog", "kill")]
    {
        let reported = consumer.render_error("helm-4", &[AGENT, &format!("--set=quorate.{key}={value}")]);
        assert!(reported.contains(&format!("quorate.{key} cannot be used with mode=agent")), "{reported}");
    }
}
