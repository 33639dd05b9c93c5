//! Mode `exec`: the grace period of the Pod, and the work's time to stop.

use serde_json::{Value, json};

use super::work_release::{WorkRelease, variable};
use crate::harness::chart;

const GRACE: &str = "terminationGracePeriodSeconds";
const DRAIN: &str = "QUORATE_TIMING_DRAIN_TIMEOUT";

/// The grace period, and the time that a candidate gives its work.
fn grace_and_drain_timeout(values: &Value) -> Value {
    let all = WorkRelease::new(values).objects();
    let text = all.iter().find_map(|one| one["data"]["quorate.yaml"].as_str()).unwrap();
    let configuration: Value = serde_yaml::from_str(text).unwrap();
    let pod = &crate::harness::object(&all, "Deployment", "")["spec"]["template"]["spec"];
    let drain = variable(&pod["containers"][0], DRAIN).get("value");
    json!([pod[GRACE], drain.unwrap_or(&configuration["timing"]["drainTimeout"])])
}

#[test]
fn drain_timeout_and_grace_period_fit_each_other() {
    let sleep = json!({"preStop": {"sleep": {"seconds": 10}}});
    let command = json!({"preStop": {"exec": {"command": ["deregister"]}}});
    for (values, expected) in [
        (json!({}), json!([35, "30s"])),
        (json!({"timing": {"drainTimeout": "2m"}}), json!([125, "2m"])),
        (json!({"lifecycle": sleep}), json!([45, "30s"])),
        (json!({"lifecycle": command}), json!([65, "30s"])),
        (json!({GRACE: 20}), json!([20, "18s"])),
        (json!({GRACE: 2}), json!([2, "1s"])),
        (json!({GRACE: 20, "lifecycle": sleep}), json!([20, "8s"])),
        (json!({GRACE: 60, "timing": {"drainTimeout": "2m"}}), json!([60, "58s"])),
        (json!({GRACE: 300}), json!([300, "298s"])),
        (json!({GRACE: 300, "lifecycle": command}), json!([300, "268s"])),
        (json!({GRACE: 7200}), json!([7200, "3600s"])),
        (json!({GRACE: 300, "timing": {"drainTimeout": "30s"}}), json!([300, "30s"])),
        (json!({GRACE: 20, "extraEnv": [{"name": DRAIN, "value": "5s"}]}), json!([20, "5s"])),
    ] {
        assert_eq!(grace_and_drain_timeout(&values), expected, "{values}");
    }
}

#[test]
fn pre_stop_sleep_must_fit_drain_timeout() {
    let rendered = |grace: u32| {
        let work = json!({"lifecycle": {"preStop": {"sleep": {"seconds": 40}}}});
        WorkRelease::new(&json!({GRACE: grace, "work": work})).rendered_by("helm-4", &chart())
    };
    rendered(43).unwrap();
    assert!(rendered(42).unwrap_err().contains("together have 40s to stop"));
}

#[test]
fn notes_warn_about_grace_and_drain_mismatch() {
    let notes = |values: Value| WorkRelease::new(&values).notes();
    assert!(notes(json!({GRACE: 20})).contains("the work has only 18s to stop"));
    let unused = notes(json!({GRACE: 300, "timing": {"drainTimeout": "1m"}}));
    assert!(unused.contains("The work has 1m to stop, although terminationGracePeriodSeconds is longer"));
    for values in [json!({}), json!({GRACE: 300})] {
        assert!(!notes(values).contains(GRACE));
    }
    let misplaced = notes(json!({"lifecycle": {"preStop": {"sleep": {"seconds": 1}}}}));
    assert!(misplaced.contains("also in standbys") && !misplaced.contains(GRACE), "{misplaced}");
}
