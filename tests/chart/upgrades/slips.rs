//! Slips in an upgrade: forgotten values, and a confirmation that nobody has cleared. tests/cluster has the
//! same under a real `helm upgrade`.

use serde_json::{Value, json};

use super::guard::{upgrade_error, upgrade_error_with_annotations, write_parent_chart};
use crate::exec_mode::work_release::WorkRelease;
use crate::harness::{HELMS, object, objects, template};
use crate::library::sidecar::ParentChart;

const CONFIRMED: &str = "--set=quorate.votersChanged=iStoppedEverything";

#[test]
fn confirmation_counts_only_for_upgrade_that_sets_it() {
    for change in [
        "election=other",
        "keyPrefix=other",
        "trustServers=data",
        "timing.ttl=5m",
        "bundledVoters.replicas=5",
    ] {
        let change = format!("--set=quorate.{change}");
        assert_eq!(upgrade_error(&[], &[CONFIRMED, &change]), None);
        assert!(!upgrade_error(&[], &[&change]).unwrap().contains("clear it"));
        let refusal = upgrade_error(&[CONFIRMED], &[CONFIRMED, &change]).unwrap();
        assert!(refusal.contains("First clear it") && refusal.contains("Then set it again"), "{refusal}");
    }
}

#[test]
fn forgotten_confirmation_allows_safe_upgrades() {
    let safe_change = "--set=quorate.bundledVoters.replicas=5,quorate.bundledVoters.formerReplicas=3";
    for more in [&[][..], &[CONFIRMED, "--set=quorate.replicas=5"], &[CONFIRMED, safe_change]] {
        assert_eq!(upgrade_error(&[CONFIRMED], more), None, "{more:?}");
    }
}

#[test]
fn sidecar_chart_records_confirmation() {
    let all = objects(&ParentChart::new("helm-4").rendered("helm-4", &[CONFIRMED]));
    let annotations = &object(&all, "ConfigMap", "-quorate")["metadata"]["annotations"];
    assert_eq!(annotations["quorate.dev/voters-changed"], "iStoppedEverything");
}

#[test]
fn refusal_of_other_election_first_offers_flag_that_keeps_it() {
    for installed in [
        "quorate.election=orders",
        "quorate.keyPrefix=shop",
        "quorate.election=orders,quorate.keyPrefix=shop",
    ] {
        let refusal = upgrade_error(&["--set", installed], &[]).unwrap();
        let offer = format!("To keep it, add --set {installed}. To change it, stop all");
        assert!(refusal.contains(&offer), "{refusal}");
    }
}

/// A wrong guess at where the key prefix ends would pass the guard, and start a second election.
#[test]
fn refusal_offers_no_flag_that_may_mean_another_election() {
    for installed in ["quorate/shop/orders", "quorate/a,b", "quorate/7", "quorate/orders (several)"] {
        let refusal =
            upgrade_error_with_annotations(&json!({"quorate.dev/election": installed}), &[]).unwrap();
        assert!(!refusal.contains("--set") && refusal.contains("helm get values"), "{refusal}");
    }
}

/// The Deployment of a release in mode `exec`, as the cluster has it.
fn installed_worker(values: &Value) -> Value {
    let mut deployment = object(&WorkRelease::new(values).objects(), "Deployment", "").clone();
    deployment["metadata"]["annotations"] = json!({"meta.helm.sh/release-name": "release"});
    deployment
}

fn worker_error(helm: &str, installed: &Value, values: &str) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    let guard = r#"{{ include "quorate.validateWorkerKept" (list .Subcharts.quorate .Values.installed) }}"#;
    write_parent_chart(folder.path(), guard);
    template(helm, folder.path(), &["--set-json", &format!("installed={installed}"), "--set", values]).err()
}

#[test]
fn upgrade_that_replaces_running_worker_is_refused() {
    for helm in HELMS {
        let refusal = worker_error(helm, &installed_worker(&json!({})), "quorate.replicas=2").unwrap();
        for words in ["would replace the worker", "add --reuse-values", "replicas=0"] {
            assert!(refusal.contains(words), "{refusal}");
        }
    }
}

#[test]
fn worker_may_be_upgraded_or_stopped_and_then_removed() {
    let running = installed_worker(&json!({}));
    let kept =
        "quorate.mode=exec,quorate.work.image.repository=a,quorate.work.image.tag=b,quorate.work.command={c}";
    assert_eq!(worker_error("helm-4", &running, kept), None);
    assert_eq!(worker_error("helm-4", &running, &format!("{kept},quorate.replicas=0")), None);
    assert!(
        worker_error("helm-4", &running, "quorate.replicas=0").is_some(),
        "the worker's values would be lost"
    );

    let mut foreign = running.clone();
    foreign["metadata"]["annotations"]["meta.helm.sh/release-name"] = "other".into();
    let mut own_container = running;
    own_container["spec"]["template"]["spec"]["containers"][0]["command"] = json!(["orders"]);
    for installed in [installed_worker(&json!({"replicas": 0})), json!({}), foreign, own_container] {
        assert_eq!(worker_error("helm-4", &installed, "quorate.replicas=2"), None, "{installed}");
    }
}
