//! What the candidates' policy admits in mode `exec`. A parent chart stands in for the cluster, by redefining
//! the two helpers that read it. tests/cluster has the same under a real `helm upgrade`.

use serde_json::{Value, json};

use super::work_release::WorkRelease;
use crate::harness::{HELMS, objects, template};
use crate::upgrades::guard::write_parent_chart;

fn policy_among(all: &[Value]) -> Value {
    let is_it = |one: &&Value| one["kind"] == "NetworkPolicy" && one["metadata"]["name"] == "release-quorate";
    all.iter().find(is_it).map_or_default(|policy| policy["spec"].clone())
}

/// The policy of a worker with the port `web`, where the cluster has the policy `installed`. Null is none.
fn policy_after(helm: &str, installed: &Value, settings: &Value) -> Value {
    policy_of_work_after(helm, work(), installed, settings)
}

fn policy_of_work_after(helm: &str, mut work: Value, installed: &Value, settings: &Value) -> Value {
    let found = if installed.is_null() { json!({}) } else { json!({"spec": installed}) };
    let cluster = format!(
        r#"{{{{ define "quorate.seesCluster" }}}}true{{{{ end }}}}
           {{{{ define "quorate.installedPolicy" }}}}{{{{ `{found}` }}}}{{{{ end }}}}"#
    );
    let folder = tempfile::tempdir().unwrap();
    write_parent_chart(folder.path(), &cluster);
    work["image"] = json!({"repository": "orders", "tag": "v1"});
    work["command"] = json!(["orders"]);
    let values = json!({"mode": "exec", "work": work, "networkPolicy": settings});
    let file = folder.path().join("more.json");
    std::fs::write(&file, json!({"quorate": values}).to_string()).unwrap();
    policy_among(&objects(&template(helm, folder.path(), &["--values", file.to_str().unwrap()]).unwrap()))
}

fn rendered_policy(settings: &Value) -> Value {
    policy_among(&WorkRelease::new(&json!({"work": work(), "networkPolicy": settings})).objects())
}

fn work() -> Value {
    json!({"ports": [{"name": "web", "containerPort": 8080}]})
}

fn from_anywhere(ports: &[&str]) -> Value {
    json!({"ports": ports.iter().map(|port| json!({"port": port, "protocol": "TCP"})).collect::<Vec<_>>()})
}

fn from_gateway() -> Value {
    json!({"from": [{"podSelector": {"matchLabels": {"app": "gateway"}}}]})
}

#[test]
fn new_installation_has_no_policy_for_worker() {
    for helm in HELMS {
        assert_eq!(policy_after(helm, &Value::Null, &json!({})), Value::Null);
    }
}

#[test]
fn limit_on_egress_leaves_ingress_to_owner() {
    let settings = json!({"extraEgress": [{"ports": [{"port": 5432}]}]});
    let policy = policy_after("helm-4", &Value::Null, &settings);
    assert_eq!((&policy["policyTypes"], &policy["ingress"]), (&json!(["Egress"]), &Value::Null));
    assert_eq!(policy_after("helm-4", &policy, &settings), policy, "the next upgrade");
}

#[test]
fn own_ingress_rules_alone_admit_clients_of_work() {
    let settings = json!({"extraIngress": [from_gateway()]});
    let policy = policy_after("helm-4", &Value::Null, &settings);
    assert_eq!(policy["policyTypes"], json!(["Ingress"]));
    assert_eq!(policy["ingress"], json!([from_anywhere(&["http"]), from_gateway()]));
    assert_eq!(policy_after("helm-4", &policy, &settings), policy, "the next upgrade");
    assert_eq!(policy_after("helm-4", &policy, &json!({})), Value::Null);
}

#[test]
fn installed_release_and_rendered_manifests_keep_open_ports_until_dropped() {
    for mut settings in [json!({}), json!({"extraIngress": [from_gateway()]})] {
        let open = rendered_policy(&settings);
        assert_eq!(open["ingress"][0], from_anywhere(&["http", "web"]));
        assert_eq!(policy_after("helm-3", &open, &settings), open);

        let new = policy_after("helm-4", &Value::Null, &settings);
        settings["keepOpenPorts"] = false.into();
        assert_eq!(policy_after("helm-4", &open, &settings), new);
        assert_eq!(rendered_policy(&settings), new);
    }
}

/// Under a default-deny, Prometheus relies on that rule.
#[test]
fn installed_release_without_work_ports_keeps_its_rule() {
    let installed = json!({"ingress": [from_anywhere(&["http"])]});
    let policy = policy_of_work_after("helm-4", json!({}), &installed, &json!({}));
    assert_eq!(policy["ingress"], installed["ingress"]);
}

/// The guide installs the voters first, and adds the worker by an upgrade.
#[test]
fn worker_that_is_added_to_installed_release_gets_no_open_ports() {
    let installed = json!({"ingress": [from_anywhere(&["http"])]});
    assert_eq!(policy_after("helm-4", &installed, &json!({})), Value::Null);
}
