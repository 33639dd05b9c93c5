//! Values for scaling, rollouts, probes and resources.

use serde_json::{Value, json};

use crate::harness::{BUNDLED_VOTERS, HELMS, chart, object, render_with_bundled_voters, tool};
use crate::manifests::platforms::render_validated;

fn bundled(helm: &str, mut values: Value) -> Vec<Value> {
    values["bundledVoters"]["enabled"] = true.into();
    render_validated(helm, &values)
}

fn candidates(helm: &str, values: Value) -> Value {
    object(&bundled(helm, values), "Deployment", "")["spec"].clone()
}

#[test]
fn autoscaler_controls_replicas_unless_scaled_to_zero() {
    let queue = json!({"type": "External", "external": {"metric": {"name": "waiting"},
        "target": {"type": "AverageValue", "averageValue": "30"}}});
    let behavior = json!({"scaleDown": {"stabilizationWindowSeconds": 600}});
    let mut values = json!({"elections": ["shard-{0..63}"], "autoscaling": {"enabled": true, "minReplicas": 4,
        "maxReplicas": 16, "targetCPUUtilizationPercentage": 70, "metrics": [queue], "behavior": behavior}});

    for helm in HELMS {
        let all = bundled(helm, values.clone());
        let cpu = json!({"type": "Resource",
            "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 70}}});
        let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "release-quorate"});
        assert_eq!(
            object(&all, "HorizontalPodAutoscaler", "")["spec"],
            json!({"scaleTargetRef": target, "minReplicas": 4, "maxReplicas": 16, "metrics": [cpu, queue],
                "behavior": behavior})
        );
        assert!(object(&all, "Deployment", "")["spec"]["replicas"].is_null());
    }

    assert!(
        candidates("helm-4", json!({"replicas": null}))["replicas"].is_null(),
        "for one of the user's own"
    );

    // A change of voters relies on it: candidates that ran on could elect a second leader.
    values["replicas"] = 0.into();
    values["replicaCount"] = 5.into();
    let all = bundled("helm-4", values);
    assert_eq!(object(&all, "Deployment", "")["spec"]["replicas"], 0);
    assert!(all.iter().all(|one| one["kind"] != "HorizontalPodAutoscaler"));
}

#[test]
fn custom_strategy_merges_with_default() {
    let rolling = |surge: Value, unavailable: Value| json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}});
    for (helm, values, strategy) in [
        (
            HELMS[0],
            json!({"strategy": {"rollingUpdate": {"maxUnavailable": 0}}}),
            rolling(json!(1), json!(0)),
        ),
        (HELMS[1], json!({"updateStrategy": {"type": "Recreate"}}), json!({"type": "Recreate"})),
        (
            HELMS[1],
            json!({"readiness": "leader", "strategy": {"rollingUpdate": {"maxSurge": 0}}}),
            rolling(json!(0), json!("100%")),
        ),
    ] {
        assert_eq!(candidates(helm, values)["strategy"], strategy);
    }
}

#[test]
fn custom_probe_timings_merge_with_defaults() {
    let own = json!({"timeoutSeconds": 7, "failureThreshold": 9});
    let all = bundled(
        "helm-4",
        json!({"startupProbe": own, "livenessProbe": own, "readinessProbe": own,
            "bundledVoters": {"livenessProbe": own, "readinessProbe": own}}),
    );
    for (kind, probe, period) in [
        ("Deployment", "startupProbe", Value::Null),
        ("Deployment", "livenessProbe", json!(10)),
        ("Deployment", "readinessProbe", json!(5)),
        ("StatefulSet", "livenessProbe", json!(10)),
        ("StatefulSet", "readinessProbe", json!(2)),
    ] {
        let probe = &object(&all, kind, "")["spec"]["template"]["spec"]["containers"][0][probe];
        let timings = ["timeoutSeconds", "failureThreshold", "periodSeconds"].map(|key| &probe[key]);
        assert_eq!(json!(timings), json!([7, 9, period]), "{kind} {probe}");
    }
}

#[test]
fn work_inherits_resources_except_default_limit() {
    let of = |resources: Value, of_work: Value| {
        let work = json!({"image": {"repository": "orders", "tag": "v1"}, "command": ["orders"], "resources": of_work});
        let spec = candidates("helm-4", json!({"mode": "exec", "work": work, "resources": resources}));
        ["initContainers", "containers"].map(|key| spec["template"]["spec"][key][0]["resources"].clone())
    };
    let large = json!({"requests": {"cpu": "1", "memory": "1Gi"}, "limits": {"memory": "2Gi"}});
    assert_eq!(of(large.clone(), json!({}))[1], large);
    // Kubernetes refuses a request above the limit, also for the installer.
    for resources in of(json!({"requests": {"memory": "1Gi"}}), json!({})) {
        assert_eq!(resources, json!({"requests": {"cpu": "20m", "memory": "1Gi"}, "limits": {}}));
    }
    let [installer, work] = of(json!({}), large.clone());
    assert_eq!((&installer["limits"]["memory"], &work), (&json!("64Mi"), &large));
}

#[test]
fn notes_show_next_step_and_warnings() {
    let notes = |set: &str| {
        let mut helm = tool("helm-4");
        helm.args(["install", "leader", "--dry-run=client", "--set", set]).arg(chart()).args(BUNDLED_VOTERS);
        let text = quorate_testkit::process::stdout_of(&mut helm);
        text.split_once("\nNOTES:\n").unwrap().1.to_owned()
    };
    let alone = notes("replicas=0");
    assert!(alone.contains("| quorate inject --release leader --replicas 1 | kubectl apply -f -"), "{alone}");
    assert!(!alone.contains("/leaderz") && !alone.contains("exec deploy/leader"), "{alone}");
    assert!(
        notes("replicas=0,fullnameOverride=own").contains("--release leader --fullname own --replicas 1 |")
    );
    let warned = notes("terminationGracePeriodSeconds=10,service.type=NodePort,resources.limits.cpu=1");
    for words in ["less than the 35", "service.type has no effect", "a throttled leader may lose its lease"] {
        assert!(warned.contains(words), "{warned}");
    }
}

#[test]
fn null_alerts_value_overrides_nothing() {
    let values = "--set=prometheusRule.enabled=true,bundledVoters.existingSecret=own";
    for helm in HELMS {
        let with_null = render_with_bundled_voters(helm, &[values, "--set=prometheusRule.alerts=null"]);
        assert_eq!(with_null, render_with_bundled_voters(helm, &[values]));
    }
}
