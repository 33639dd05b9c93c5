//! How many pods work after `quorate inject --remove`.

use serde_json::{Value, json};

use super::inject::{inject, stderr_text};

const RELEASE: &str = "--release=leader";

fn workload(kind: &str, replicas: u16) -> Value {
    let template = json!({"spec": {"containers": [{"name": "work", "command": ["work"]}]}});
    let spec = json!({"replicas": replicas, "template": template});
    json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "billing"}, "spec": spec})
}

/// The manifest and the report.
fn run(object: &Value, flags: &[&str]) -> (Value, String) {
    let output = inject(object.to_string().as_bytes(), flags);
    assert!(output.status.success(), "{}", stderr_text(&output));
    (serde_json::from_slice(&output.stdout).unwrap(), stderr_text(&output))
}

/// A Deployment that had `replicas` when it was injected.
fn injected(replicas: u16, flags: &[&str]) -> Value {
    run(&workload("Deployment", replicas), &[&[RELEASE], flags].concat()).0
}

fn scaled(mut object: Value, replicas: u16) -> Value {
    object["spec"]["replicas"] = replicas.into();
    object
}

fn replicas_after_removal(object: &Value) -> Value {
    run(object, &["--remove"]).0["spec"]["replicas"].take()
}

#[test]
fn number_of_replicas_in_a_pipeline_leaves_the_pod_template_alone() {
    let template = |flag| injected(1, &[flag])["spec"]["template"].take();
    assert_eq!(["--replicas=0", "--replicas=1"].map(template), ["--replicas=3"; 2].map(template));
}

#[test]
fn removal_sets_one_replica_if_injected_at_zero() {
    for kind in ["Deployment", "StatefulSet"] {
        for flags in [&[RELEASE][..], &[RELEASE, "--replicas=1"], &[RELEASE, "--replicas=3"]] {
            let running = scaled(run(&workload(kind, 0), flags).0, 3);
            assert_eq!(run(&running, &["--remove"]).0, workload(kind, 1), "{flags:?}");
        }
    }
}

#[test]
fn reinjection_does_not_change_restored_replica_count() {
    for (original, restored) in [(0, 1), (2, 2)] {
        let mut object = injected(original, &["--replicas=3"]);
        for present in [3, 0] {
            object = run(&scaled(object, present), &[RELEASE, "--replicas=5"]).0;
            assert_eq!(replicas_after_removal(&object), restored, "{original}, then {present}");
        }
    }
}

#[test]
fn rolled_back_injection_does_not_affect_restored_replicas() {
    let mut object = injected(0, &[]);
    object["spec"] = workload("Deployment", 2)["spec"].take();
    assert_eq!(replicas_after_removal(&run(&object, &[RELEASE]).0), 2);
}

#[test]
fn agent_removal_keeps_replica_count() {
    assert_eq!(replicas_after_removal(&injected(0, &["--agent", "--replicas=3"])), 3);
}

#[test]
fn removal_keeps_workload_at_zero_replicas() {
    for (original, mode) in [(0, "--mode=exec"), (2, "--mode=exec"), (2, "--agent")] {
        let stopped = scaled(injected(original, &[mode, "--replicas=3"]), 0);
        assert_eq!(run(&stopped, &["--remove"]).0, workload("Deployment", 0), "{mode}");
    }
}

#[test]
fn removal_applies_replicas_flag_only_to_injected_workloads() {
    let other = workload("StatefulSet", 3);
    for object in [injected(0, &[]), injected(3, &[]), injected(1, &["--replicas=3"])] {
        let (removed, _) = run(&json!([object, other]), &["--remove", "--replicas=2"]);
        assert_eq!(removed, json!([workload("Deployment", 2), other]));
    }
}

#[test]
fn removal_warns_only_if_pods_may_work_concurrently() {
    let report = |object: &Value| run(object, &["--remove", "--replicas=1"]).1;
    let running = injected(3, &[]);
    assert!(run(&running, &["--remove"]).1.contains("all 3 pods will work at once"));
    assert!(report(&running).contains("at the same time as the old leader"));
    let mut stopped = scaled(running, 0);
    assert!(!report(&stopped).contains("warning"));
    let autoscaler = json!({
        "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "load"},
        "spec": {"maxReplicas": 4, "scaleTargetRef": {"kind": "Deployment", "name": "billing"}},
    });
    assert!(report(&json!([stopped, autoscaler])).contains("may start more pods"));
    stopped["status"] = json!({"replicas": 1});
    assert!(report(&stopped).contains("at the same time as the old leader"));
}

#[test]
fn first_injection_advises_scaling_up_later() {
    let report = |replicas| run(&workload("Deployment", 0), &[RELEASE, replicas]).1;
    assert!(report("--replicas=3").contains("`kubectl rollout undo` would"));
    let of_one = report("--replicas=1");
    assert!(of_one.contains("`kubectl scale deployment/billing --replicas 2`") && !of_one.contains("undo"));
}

#[test]
fn replicas_flag_overrides_manifest_and_accepts_zero() {
    for (written, given) in [(1, 3), (0, 3), (1, 0)] {
        assert_eq!(injected(written, &[&format!("--replicas={given}")])["spec"]["replicas"], given);
    }
    let (removed, report) = run(&injected(1, &["--replicas=3"]), &["--remove", "--replicas=0"]);
    assert_eq!(removed, workload("Deployment", 0));
    assert!(!report.contains("warning"), "{report}");
}

/// A change of only the pipeline's variable must not ask for a trial.
#[test]
fn scaling_to_zero_and_back_keeps_template() {
    let template = |replicas| injected(1, &[replicas])["spec"]["template"].take();
    assert_eq!(template("--replicas=0"), template("--replicas=3"));
}

#[test]
fn pipeline_is_told_to_scale_to_zero_first() {
    let report = |replicas| run(&workload("Deployment", 1), &[RELEASE, replicas]).1;
    let of_three = report("--replicas=3");
    for text in ["after an apply that missed inject", "first apply it with --replicas 0", "scales them up"] {
        assert!(of_three.contains(text), "{of_three}");
    }
    let of_zero = report("--replicas=0");
    assert!(of_zero.contains("wait until its pods are gone") && !of_zero.contains("old pods"), "{of_zero}");
    let overridden = run(&workload("Deployment", 0), &[RELEASE, "--replicas=3"]).1;
    assert!(overridden.contains("--replicas overrides the 0"), "{overridden}");
}

#[test]
fn key_prefix_may_change_together_with_scaling_to_zero() {
    let flags = ["--reuse-values", "--options=--key-prefix=other"];
    let running = injected(3, &[]);
    assert!(!inject(running.to_string().as_bytes(), &flags).status.success());
    assert_eq!(run(&running, &[&flags[..], &["--replicas=0"]].concat()).0["spec"]["replicas"], 0);
}
