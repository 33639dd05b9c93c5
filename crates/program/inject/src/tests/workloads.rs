//! Kinds of workloads, their rollouts, and running it again.

use serde_json::{Value, json};

use super::{
    deployment, injected, leader_readiness, refusal, removed, settings, sidecar, with_roles, work, workload,
};
use crate::{GivenOptions, Settings, inject};

const KINDS: [&str; 5] = ["Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob"];

fn workload_with_probe(kind: &str) -> Value {
    workload(kind, &json!({"livenessProbe": {"exec": {"command": ["true"]}, "initialDelaySeconds": 9}}))
}

fn live(mut object: Value) -> Value {
    object["metadata"] =
        json!({"name": "a", "uid": "1", "resourceVersion": "7", "generation": 2, "managedFields": [{}]});
    object["status"] = json!({"replicas": 3});
    object
}

#[test]
fn injection_is_replaceable_and_removable() {
    let all = [settings(), sidecar(), leader_readiness(), with_roles()];
    for before in KINDS.map(workload_with_probe) {
        for (first, second) in all.iter().flat_map(|first| all.iter().map(move |second| (first, second))) {
            let (twice, _) = injected(&injected(&before, first).0, second);
            assert_eq!(twice, injected(&before, second).0);
            assert_ne!(twice, before);
            assert_eq!(removed(&twice), before);
        }
    }
}

#[test]
fn removing_injection_keeps_user_edits_made_after_injection() {
    let change = |mut object: Value| {
        let container = &mut object["spec"]["template"]["spec"]["containers"][0];
        container["image"] = "work:2".into();
        container["command"].as_array_mut().unwrap().push("--new".into());
        container["env"].as_array_mut().unwrap().push(json!({"name": "LATER"}));
        object
    };
    let before = deployment(&json!({"env": [{"name": "FIRST"}]}));
    assert_eq!(removed(&change(injected(&before, &settings()).0)), change(before));
}

#[test]
fn leader_readiness_strategy_does_not_wait_for_standbys() {
    let spec = |kind| injected(&workload_with_probe(kind), &leader_readiness()).0["spec"].clone();
    assert_eq!(
        spec("Deployment")["strategy"]["rollingUpdate"],
        json!({"maxUnavailable": "99%", "maxSurge": 1})
    );
    let (untried, report) = injected(
        &workload_with_probe("Deployment"),
        &Settings { allows_trials: false, ..leader_readiness() },
    );
    assert_eq!(untried["spec"]["strategy"]["rollingUpdate"]["maxUnavailable"], "100%");
    assert!(report.contains("deletes the last good pod"), "{report}");
    assert_eq!(spec("Deployment")["progressDeadlineSeconds"], i32::MAX);

    assert_eq!(
        spec("DaemonSet")["updateStrategy"]["rollingUpdate"],
        json!({"maxUnavailable": "100%", "maxSurge": 0})
    );

    assert_eq!(spec("StatefulSet")["podManagementPolicy"], "Parallel");
    assert_eq!(spec("StatefulSet")["updateStrategy"], json!({"type": "OnDelete"}));
    let (_, report) = injected(&live(workload_with_probe("StatefulSet")), &leader_readiness());
    assert!(
        report.contains("`kubectl delete pods -l app=a`") && report.contains("--cascade=orphan"),
        "{report}"
    );
}

#[test]
fn old_pods_overlapping_new_leader_get_warning() {
    let warns = |object: &Value, settings: &Settings| {
        injected(object, settings).1.contains("the old pods keep working")
    };
    let mut before = workload_with_probe("Deployment");
    before["metadata"]["namespace"] = "shop".into();
    let (once, report) = injected(&before, &settings());
    assert!(report.contains("first run `kubectl scale deployment/a -n shop --replicas 0`"), "{report}");
    assert!(report.contains("election shop/deployment/a,"), "{report}");
    assert!(!warns(&once, &leader_readiness()));
    assert!(warns(&once, &Settings { election: Some("other".into()), ..settings() }));
    assert!(warns(&once, &Settings { options: GivenOptions::parse(["-c", "/other.yaml"]), ..settings() }));
    let own = Settings { voters: crate::Voters::Own(vec!["x=redis://x".into()]), ..settings() };
    assert!(warns(&once, &own));
    let changing = Settings { options: GivenOptions::parse(["--former-voter=a=redis://a"]), ..own };
    let former = Settings { voters: crate::Voters::Own(vec!["a=redis://a".into()]), ..settings() };
    assert!(!warns(&injected(&before, &former).0, &changing));
    // The release may have a key prefix.
    assert!(warns(&once, &changing));
    before["spec"]["strategy"] = json!({"type": "Recreate"});
    assert!(!warns(&before, &settings()));
}

#[test]
fn injecting_live_object_drops_server_set_fields_and_nulls_removed_fields() {
    let (object, _) = injected(&live(workload_with_probe("Deployment")), &settings());
    assert_eq!((&object["metadata"], object.get("status")), (&json!({"name": "a"}), None));
    for key in ["exec", "initialDelaySeconds"] {
        assert_eq!(work(&object)["livenessProbe"].get(key), Some(&Value::Null));
    }
    assert_eq!(injected(&object, &settings()).0, object);
    assert_eq!(
        work(&injected(&object, &leader_readiness()).0)["livenessProbe"].get("exec"),
        Some(&Value::Null)
    );
}

#[test]
fn helm_managed_live_object_gets_warning() {
    let mut object = live(workload_with_probe("Deployment"));
    assert!(!injected(&object, &settings()).1.contains("Helm"));
    object["metadata"]["annotations"] = json!({"meta.helm.sh/release-name": "shop"});
    assert!(injected(&object, &settings()).1.contains("warning: Helm manages it"));
}

#[test]
fn command_flag_applies_to_one_image_only() {
    let bare = |kind, image| workload(kind, &json!({"command": null, "image": image}));
    let settings = Settings { command: vec!["/shop".into()], ..settings() };
    let same = json!([bare("Deployment", "shop"), bare("CronJob", "shop"), workload_with_probe("Job")]);
    assert_eq!(injected(&same, &settings).0.to_string().matches(r#""/shop""#).count(), 2);
    let refused = refusal(&json!([bare("Deployment", "shop"), bare("StatefulSet", "cache")]), &settings);
    assert!(
        refused.starts_with("statefulset/a: ") && refused.contains("a different image than deployment/a"),
        "{refused}"
    );
}

#[test]
fn workloads_get_separate_elections_unless_exempt() {
    let named = |name: &str, metadata: Value| {
        let mut object = workload_with_probe("Job");
        object["metadata"] = metadata;
        object["metadata"]["name"] = name.into();
        object
    };
    let mut foreign = workload_with_probe("StatefulSet");
    foreign["apiVersion"] = "apps.kruise.io/v1beta1".into();
    let left = [
        foreign,
        named("hook", json!({"annotations": {"helm.sh/hook": "pre-install"}})),
        named("out", json!({"annotations": {"quorate.dev/inject": "disabled"}})),
        named("owned", json!({"ownerReferences": [{"controller": true}]})),
        workload("DaemonSet", &json!({"command": ["/bin/quorate", "exec", "--", "work"]})),
    ];
    let items = [&[workload_with_probe("Deployment"), workload_with_probe("CronJob")], &left[..]].concat();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    let (object, report) = injected(&list, &settings());
    assert_eq!(object["items"].as_array().unwrap()[2..], left);
    assert!(report.contains("/deployment/a,") && report.contains("/cronjob/a,"), "{report}");

    let shared = Settings { election: Some("one".into()), ..settings() };
    assert!(refusal(&list, &shared).starts_with("--election would put 2 workloads into one election"));
    let only = |name: &str| inject(&list.to_string(), &[name.into()], &shared);
    for name in ["deploy/a", "Deployment.apps/a", "hook"] {
        assert_eq!(only(name).unwrap().manifests.matches("quorate.dev/injected").count(), 1, "{name}");
    }
    assert!(only("sts/a").unwrap_err().to_string().contains("the input has deployment/a, cronjob/a"));
}

#[test]
fn rollout_without_trial_gets_warning_only_when_reinjection_enables_trials() {
    let plain = deployment(&json!({}));
    let warns = |object, settings| injected(object, &settings).1.contains("this one rollout has no trial");
    let without_trials = || Settings { allows_trials: false, ..settings() };
    let earlier = injected(&plain, &without_trials()).0;
    let current = injected(&plain, &settings()).0;
    assert!(warns(&earlier, settings()));
    assert!(!warns(&earlier, without_trials()) && !warns(&earlier, leader_readiness()));
    assert!(!warns(&plain, settings()) && !warns(&current, settings()));
}
