//! `quorate inject` asks for a choice before it breaks other workloads or a Service.

use std::path::Path;
use std::process::Command;

use quorate_testkit::manual::blocks;
use serde_json::{Value, json};

use super::inject::{inject, stderr_text};

fn workload(kind: &str, name: &str) -> Value {
    let containers = json!([{"name": name, "command": ["work"]}]);
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": containers}});
    let version = if kind == "Job" { "batch/v1" } else { "apps/v1" };
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": {"template": template}})
}

fn labelled(mut workload: Value, setting: &str) -> Value {
    workload["metadata"]["labels"] = json!({"quorate.dev/inject": setting});
    workload
}

fn service(app: &str) -> Value {
    let spec = json!({"selector": {"app": app}, "ports": [{"port": 80}]});
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": app}, "spec": spec})
}

/// The manifests and the report of a run that must succeed.
#[track_caller]
fn accepted(input: &Value, flags: &[&str]) -> (Value, String) {
    let output = inject(input.to_string().as_bytes(), &[&["--release=leader"], flags].concat());
    assert!(output.status.success(), "{flags:?}: {}", stderr_text(&output));
    (serde_json::from_slice(&output.stdout).unwrap(), stderr_text(&output))
}

#[track_caller]
fn refusal(input: &Value, flags: &[&str]) -> String {
    let output = inject(input.to_string().as_bytes(), &[&["--release=leader"], flags].concat());
    assert_eq!((output.status.code(), output.stdout.len()), (Some(1), 0), "{}", stderr_text(&output));
    stderr_text(&output)
}

#[test]
fn several_workloads_are_refused_with_flags_that_inject_all() {
    let kinds = [("Deployment", "worker"), ("DaemonSet", "logs"), ("StatefulSet", "database")];
    let mut input = kinds.map(|(kind, name)| workload(kind, name)).to_vec();
    let each: Value = input.iter().map(|one| accepted(one, &[]).0).collect();
    input.push(labelled(workload("Deployment", "web"), "disabled"));

    let message = refusal(&json!(input), &[]);
    let flags = "--only deployment/worker --only daemonset/logs --only statefulset/database";
    assert!(message.lines().nth(1).unwrap().ends_with(flags), "{message}");
    assert!(message.contains("all its replicas start as plain workers"), "{message}");

    let (output, _) = accepted(&json!(input), &flags.split(' ').collect::<Vec<_>>());
    assert_eq!(output, json!([each[0], each[1], each[2], input[3]]));
}

#[test]
fn several_workloads_pass_only_if_each_is_chosen() {
    let plain = workload("Deployment", "web");
    let by_label = labelled(workload("Deployment", "worker"), "enabled");
    let (earlier, _) = accepted(&workload("Deployment", "mailer"), &[]);
    accepted(&json!([by_label, earlier]), &[]);
    for chosen in [by_label, earlier] {
        let message = refusal(&json!([chosen, plain]), &["--reuse-values"]);
        assert!(message.contains("--only deployment/web"), "{message}");
    }
    accepted(&json!([plain, labelled(workload("Deployment", "other"), "disabled")]), &[]);
}

/// Advice on the container or command of a database would lead to injecting the database.
#[test]
fn choice_of_workloads_precedes_their_own_refusals() {
    let mut database = workload("StatefulSet", "database");
    database["spec"]["template"]["spec"]["containers"] = json!([{"name": "a"}, {"name": "b"}]);
    let message = refusal(&json!([database, workload("Deployment", "worker")]), &[]);
    assert!(message.contains("--only statefulset/database --only deployment/worker"), "{message}");
}

#[test]
fn sidecars_agents_and_removal_need_no_choice() {
    let input = json!([workload("Deployment", "web"), workload("Deployment", "worker"), service("web")]);
    for flags in [&["--mode=sidecar"][..], &["--agent"], &["--only=web", "--traffic=all"]] {
        let removed = inject(accepted(&input, flags).0.to_string().as_bytes(), &["--remove"]);
        assert_eq!(serde_json::from_slice::<Value>(&removed.stdout).unwrap(), input, "{flags:?}");
    }
}

#[test]
fn service_to_idle_standbys_is_refused_until_routing_is_chosen() {
    let mut web = workload("Deployment", "web");
    web["metadata"]["namespace"] = "shop".into();
    let input = json!([service("web"), web]);
    let message = refusal(&input, &[]);
    for part in [
        "deployment/web: service/web would send requests to standbys",
        "--traffic all leaves the Service as it is",
        "needs its label first: `kubectl label pod LEADER -n shop quorate.dev/role=leader`",
    ] {
        assert!(message.contains(part), "{message}");
    }

    assert_eq!(accepted(&input, &["--traffic=all"]).0, json!([input[0], accepted(&web, &[]).0]));
    for flag in ["--traffic=leader", "--readiness=leader", "--readiness=candidate"] {
        accepted(&input, &[flag]);
    }
}

#[test]
fn refusal_says_if_label_cannot_narrow_service() {
    let mut other = workload("Deployment", "web");
    other["metadata"]["name"] = "canary".into();
    let message = refusal(&json!([service("web"), workload("Deployment", "web"), other]), &["--only=web"]);
    assert!(message.contains("it also selects the pods of deployment/canary"), "{message}");
}

#[test]
fn service_is_accepted_if_injection_breaks_no_requests() {
    let web = workload("Deployment", "web");
    let mut headless = service("web");
    headless["spec"]["clusterIP"] = "None".into();
    let mut for_candidate = service("web");
    for_candidate["spec"]["ports"][0]["targetPort"] = "quorate".into();
    let (injected, _) = accepted(&web, &[]);

    for (workload, service, flags) in [
        (&workload("Job", "web"), service("web"), &[][..]),
        (&web, service("web"), &["--election=shard-{0..3}"]),
        (&web, service("web"), &["--options=--promote up --demote down"]),
        (&web, service("other"), &[]),
        (&web, for_candidate, &[]),
        (&web, headless, &[]),
        (&injected, service("web"), &[]),
    ] {
        accepted(&json!([workload, service]), flags);
    }
}

#[test]
fn trial_is_not_announced_under_recreate() {
    let mut worker = workload("Deployment", "worker");
    for (strategy, has_old_pods) in [("RollingUpdate", true), ("Recreate", false)] {
        worker["spec"]["strategy"] = json!({"type": strategy});
        let (_, report) = accepted(&worker, &[]);
        assert_eq!(report.contains("are Ready only after its work has run"), has_old_pods, "{report}");
        assert_eq!(report.contains("a trial cannot save them"), !has_old_pods, "{report}");
    }
}

/// Runs the plugin's command line. A shell function stands in for Helm, which the first tier lacks.
#[test]
fn argo_cd_plugin_passes_traffic_and_replicas() {
    let mut pages = blocks("appendix/kubernetes.md", "yaml").into_iter();
    let plugin = pages.find(|block| block.contains("ConfigManagementPlugin")).unwrap();
    let plugin: Value = serde_yaml::from_str(&plugin).unwrap();
    let line = plugin["spec"]["generate"]["args"][0].as_str().unwrap().replace("REGISTRY", "registry");
    let input = json!([service("web"), workload("Deployment", "web")]);
    let programs = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();

    for traffic in [None, Some("leader")] {
        let mut shell = Command::new("/bin/bash");
        shell.env_clear().env("PATH", programs).env("ARGOCD_ENV_WORKLOAD", "deployment/web");
        shell.envs(traffic.map(|value| ("ARGOCD_ENV_TRAFFIC", value)));
        shell.envs(traffic.map(|_| ("ARGOCD_ENV_REPLICAS", "0")));
        let output = shell.args(["-c", &format!("helm() {{ echo '{input}'; }}; {line}")]).output().unwrap();
        assert_eq!(stderr_text(&output).contains("replicas: 0"), traffic.is_some());
        let expected = if traffic.is_some() { "routes only to the leader" } else { "would send requests" };
        assert!(stderr_text(&output).contains(expected), "{}", stderr_text(&output));
    }
}
