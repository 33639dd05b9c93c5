//! The Service `…-leader`: when it waits for a Ready pod, and how the README's example uses it.

use std::fs;
use std::path::PathBuf;

use quorate_testkit::manual::page;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::exec_mode::work_release::WorkRelease;
use crate::harness::{
    BUNDLED_VOTERS, HELMS, chart, object, objects, render_with_bundled_voters, rendered_with, repo_root,
    template,
};

fn example() -> PathBuf {
    repo_root().join("deploy/examples/worker-values.yaml")
}

fn publishes_unready_pods(all: &[Value]) -> bool {
    object(all, "Service", "-leader")["spec"]["publishNotReadyAddresses"] == true
}

/// A worker whose leader has the label, with further values.
fn labelled_worker(mut values: Value) -> WorkRelease {
    values["gates"]["podLabel"] = json!({"enabled": true});
    WorkRelease::new(&values)
}

#[test]
fn labelled_leader_gets_traffic_during_its_trial() {
    let probe = json!({"tcpSocket": {"port": 81}});
    for values in [
        json!({}),
        json!({"readiness": "leader"}),
        json!({"work": {"readinessProbe": probe}}),
        json!({"extraContainers": [{"name": "logs", "image": "logs", "livenessProbe": probe}]}),
    ] {
        let all = labelled_worker(values.clone()).objects();
        assert!(publishes_unready_pods(&all), "{values}");
        assert_eq!(object(&all, "Service", "-leader")["spec"]["selector"]["quorate.dev/role"], "leader");
    }
}

#[test]
fn service_waits_for_readiness_without_trials() {
    for values in [
        json!({"work": {"trials": false}}),
        json!({"work": {"options": ["--promote", "promote", "--demote", "demote"]}}),
    ] {
        assert!(!publishes_unready_pods(&labelled_worker(values.clone()).objects()), "{values}");
    }
    let without_work = render_with_bundled_voters("helm-4", &["--set=gates.podLabel.enabled=true"]);
    assert!(!publishes_unready_pods(&without_work));
}

/// A successor in another cluster or namespace cannot remove the label from a pod on a lost node.
#[test]
fn service_waits_for_readiness_if_values_show_candidates_elsewhere() {
    let variables = json!([{"name": "QUORATE_CLUSTER", "value": "east"}]);
    for values in [
        json!({"cluster": "east"}),
        json!({"work": {"options": ["--cluster=east"]}}),
        json!({"work": {"env": variables}}),
        json!({"extraEnv": variables}),
        json!({"extraEnv": [{"name": "QUORATE_SHARED_ELECTION", "value": "true"}]}),
        json!({"priority": 100}),
        json!({"work": {"options": ["--priority", "100"]}}),
    ] {
        assert!(!publishes_unready_pods(&labelled_worker(values.clone()).objects()), "{values}");
    }
}

/// The user's own Role may lack `list`, which a successor needs to remove the label from a lost pod.
#[test]
fn service_waits_for_readiness_without_role_of_chart() {
    assert!(!publishes_unready_pods(&labelled_worker(json!({"rbac": {"create": false}})).objects()));
}

#[test]
fn slots_are_refused_with_gate_that_publishes_one_leader() {
    let variables = json!([{"name": "QUORATE_LIMIT", "value": "2"}]);
    for (gate, mut values) in [
        ("podLabel", json!({"work": {"options": ["--limit=2"]}})),
        ("podLabel", json!({"work": {"options": ["--limit", "64"]}})),
        ("endpointSlice", json!({"work": {"env": variables}})),
        ("podDeletionCost", json!({"extraEnv": variables})),
        ("leaseMirror", json!({"work": {"options": ["--once", "--limit=2"]}})),
    ] {
        values["gates"][gate] = json!({"enabled": true});
        let refusal = WorkRelease::new(&values).rendered_by("helm-4", &chart()).unwrap_err();
        assert!(refusal.contains(&format!("set gates.{gate}.enabled=false")), "{refusal}");
    }
}

#[test]
fn limit_is_accepted_if_program_starts_with_it() {
    let variable = |name: &str, value: &str| json!([{"name": name, "value": value}]);
    let slots = json!({"options": ["--limit=2"]});
    for release in [
        WorkRelease::new(
            &json!({"work": slots, "readiness": "leader", "gates": {"events": {"enabled": true}}}),
        ),
        labelled_worker(json!({"work": {"options": ["--limit=1"], "env": variable("QUORATE_LIMIT", "2")}})),
        labelled_worker(json!({"work": {"args": ["--limit=2"]}})),
        labelled_worker(
            json!({"work": slots, "extraEnv": variable("QUORATE_GATES_POD_LABEL_ENABLED", "false")}),
        ),
    ] {
        release.rendered_by("helm-4", &chart()).unwrap();
    }
}

#[test]
fn service_waits_for_readiness_probe_of_other_container() {
    let container =
        json!({"name": "proxy", "image": "proxy", "readinessProbe": {"exec": {"command": ["ready"]}}});
    let mut sidecar = container.clone();
    sidecar["restartPolicy"] = "Always".into();
    for values in [json!({"extraContainers": [container]}), json!({"initContainers": [sidecar]})] {
        assert!(!publishes_unready_pods(&labelled_worker(values.clone()).objects()), "{values}");
    }
}

/// With leader readiness alone, the field would send traffic to the standbys.
#[test]
fn service_publishes_unready_pods_only_while_it_selects_label() {
    assert!(!publishes_unready_pods(&WorkRelease::new(&json!({"readiness": "leader"})).objects()));
    let with_slice = labelled_worker(json!({"gates": {"endpointSlice": {"enabled": true}}}));
    assert!(!publishes_unready_pods(&with_slice.objects()));
}

#[test]
fn notes_describe_routing_once() {
    let by_readiness = json!({"readiness": "leader"});
    for release in [WorkRelease::new(&by_readiness), labelled_worker(by_readiness)] {
        let notes = release.notes();
        assert_eq!(notes.matches("-leader routes to the leader").count(), 1, "{notes}");
    }
}

/// Helm 4 and `kubectl rollout status` wait until all pods are Ready.
#[test]
fn example_routes_by_label_and_has_ready_standbys() {
    for helm in HELMS {
        let all = objects(&rendered_with(helm, &example(), &BUNDLED_VOTERS));
        assert!(publishes_unready_pods(&all), "{helm}");
        let text = object(&all, "ConfigMap", "release-quorate")["data"]["quorate.yaml"].as_str().unwrap();
        let configuration: Value = serde_yaml::from_str(text).unwrap();
        assert_eq!(configuration["readiness"], "candidate", "{helm}");
        assert_eq!(configuration["election"], "space-release", "a second release has its own election");
        assert_eq!(configuration["gates"]["podDeletionCost"]["enabled"], true, "{helm}");
    }
}

#[test]
fn documented_fallback_needs_no_role_and_keeps_leader_service() {
    let guide = page("appendix/kubernetes.md");
    let remedy = guide.lines().find(|row| row.contains("RBAC permissions not currently held")).unwrap();
    let flags = remedy.split('`').filter(|code| code.starts_with("--set ")).flat_map(str::split_whitespace);
    let flags: Vec<_> = flags.chain(BUNDLED_VOTERS).collect();
    let all = objects(&rendered_with("helm-4", &example(), &flags));
    assert!(all.iter().all(|one| one["kind"] != "Role"));
    assert_eq!(
        object(&all, "Deployment", "")["spec"]["template"]["spec"]["automountServiceAccountToken"],
        false
    );
    assert!(!publishes_unready_pods(&all));
}

#[test]
fn external_service_has_quorate_port_only_if_named_or_alone() {
    let web = json!([{"name": "web", "containerPort": 8080}]);
    for (service, ports, expected) in [
        (json!({"type": "LoadBalancer"}), &web, &[8080][..]),
        (json!({"type": "NodePort"}), &web, &[8080]),
        (json!({"type": "NodePort", "nodePort": 30797}), &web, &[9797, 8080]),
        (json!({"type": "LoadBalancer"}), &json!([]), &[9797]),
        (json!({"type": "ClusterIP"}), &web, &[9797, 8080]),
    ] {
        let all = labelled_worker(json!({"service": service, "work": {"ports": ports}})).objects();
        let published = object(&all, "Service", "-leader")["spec"]["ports"].as_array().unwrap();
        let published: Vec<_> = published.iter().map(|port| port["port"].as_u64().unwrap()).collect();
        assert_eq!(published, expected, "{service}");
    }
}

/// Argo CD renders without a cluster, so each sync would generate new passwords.
#[test]
fn example_without_cluster_is_refused_with_advice_for_argo_cd() {
    for helm in HELMS {
        let refusal = template(helm, &chart(), &["--values", example().to_str().unwrap()]).unwrap_err();
        assert!(refusal.contains("renderedOnly=true") && refusal.contains("existingSecret"), "{refusal}");
    }
}

#[test]
fn example_line_for_denied_egress_allows_voters_and_api_server() {
    let values = NamedTempFile::new().unwrap();
    let uncommented = fs::read_to_string(example()).unwrap().replace("# networkPolicy:", "networkPolicy:");
    fs::write(&values, uncommented).unwrap();
    let all = objects(&rendered_with("helm-4", values.path(), &BUNDLED_VOTERS));

    let rules = object(&all, "NetworkPolicy", "release-quorate")["spec"]["egress"].as_array().unwrap();
    let ports: Vec<_> = rules.iter().flat_map(|rule| rule["ports"].as_array().unwrap()).collect();
    for port in [53, 6379, 443, 6443] {
        assert!(ports.iter().any(|allowed| allowed["port"] == port), "{port}: {ports:?}");
    }
}
