//! The manifests of `quorate inject --once`. `tests/exec/jobs/once.rs` runs their command.

use serde_json::{Value, json};

use crate::inject::{inject, stderr_text};

fn job(mut spec: Value) -> Value {
    spec["template"]["spec"]["containers"] = json!([{"name": "work", "command": ["work"]}]);
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "report"}, "spec": spec})
}

fn try_inject(object: &Value, flags: &[&str]) -> Result<Value, String> {
    let output = inject(object.to_string().as_bytes(), flags);
    serde_json::from_slice(&output.stdout).map_err(|_| stderr_text(&output))
}

#[test]
fn hold_time_is_capped_at_half_of_deadline() {
    for (of_job, of_pod, option, hold) in [
        (None, None, "--ttl=5s", "30s"),
        (Some(600), None, "--ttl=5s", "30s"),
        (Some(20), Some(40), "--ttl=5s", "10s"),
        (Some(40), Some(1), "--ttl=5s", "500ms"),
        (Some(40), None, "--hold-at-most=5s", "5s"),
        (Some(600), None, "--hold-at-least=5m", "5m"),
    ] {
        let spec =
            json!({"activeDeadlineSeconds": of_job, "template": {"spec": {"activeDeadlineSeconds": of_pod}}});
        let text =
            try_inject(&job(spec), &["--release=leader", "--once", "--options", option]).unwrap().to_string();
        assert_eq!(text.matches("--hold-at-least=").count(), 1, "{text}");
        for expected in [&format!("--hold-at-least={hold}"), "--pid-namespace=auto", "[::]:9797"] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
    }
}

#[test]
fn once_flag_can_be_added_reused_and_removed() {
    let original = job(json!({}));
    let plain = try_inject(&original, &["--release=leader"]).unwrap();
    let mut once = try_inject(&original, &["--release=leader", "--once"]).unwrap();
    for earlier in [&plain, &once] {
        assert_eq!(try_inject(earlier, &["--reuse-values", "--once"]).unwrap(), once);
    }
    assert_eq!(try_inject(&once, &["--remove"]).unwrap(), original);
    once["spec"]["activeDeadlineSeconds"] = 20.into();
    assert!(try_inject(&once, &["--reuse-values"]).unwrap().to_string().contains("--hold-at-least=10s"));
}

#[test]
fn once_flag_refuses_unsuitable_workloads_and_options() {
    let mut deployment = job(json!({}));
    deployment["apiVersion"] = "apps/v1".into();
    deployment["kind"] = "Deployment".into();
    for (object, flag, message) in [
        (deployment, "--mode=exec", "for Jobs and CronJobs"),
        (job(json!({"completions": 2})), "--mode=exec", "with one pod"),
        (job(json!({"parallelism": 2})), "--mode=exec", "with one pod"),
        (job(json!({"manualSelector": true})), "--mode=exec", "remove manualSelector"),
        (job(json!({"activeDeadlineSeconds": 60})), "--options=--hold-at-least 1m", "at most 30s"),
        (job(json!({})), "--options=--identity a", "remove --identity"),
        (job(json!({})), "--election=a-{0..3}", "many elections"),
        (job(json!({})), "--mode=sidecar", "--mode exec"),
    ] {
        let refusal = try_inject(&object, &["--release=leader", "--once", flag]).unwrap_err();
        assert!(refusal.contains(message), "{refusal}");
    }
}

#[test]
fn hold_time_must_be_shorter_than_cron_interval() {
    let with_hold = |schedule: &str, minutes: u32| {
        let object = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "report"},
            "spec": {"schedule": schedule, "jobTemplate": {"spec": job(json!({}))["spec"]}}});
        try_inject(&object, &["--release=leader", "--once", &format!("--options=--hold-at-least {minutes}m")])
    };
    for (schedule, minutes) in [
        ("*/5 * * * *", 5),
        ("*/25 * * * *", 10),
        ("TZ=UTC 5/25 3 1 * ?", 25),
        ("@hourly", 60),
        ("@every 7m", 7),
        ("0 1,23 * * MON-FRI", 120),
        ("0 1,23 * * 6,0", 120),
        ("0 1,23 * * 1", 22 * 60),
    ] {
        assert!(with_hold(schedule, minutes).unwrap_err().contains("would skip runs"), "{schedule}");
        with_hold(schedule, minutes - 1).unwrap();
    }
    for schedule in ["@monthly", "0 0 1 * *", "*/0 * * * *", "0-99 * * * *", "${SCHEDULE}"] {
        with_hold(schedule, 600).unwrap();
    }
}

#[test]
fn name_of_voter_is_not_taken_for_password_option() {
    try_inject(&job(json!({})), &["--voter=redis-auth=redis://a", "--once"]).unwrap();
}

#[test]
fn rules_on_exit_code_75_alone_are_said_to_miss_lost_lease() {
    for (codes, misses) in [(json!([75]), true), (json!([75, 124]), false), (json!([3]), false)] {
        let condition = json!({"operator": "In", "values": codes});
        let mut object =
            job(json!({"podFailurePolicy": {"rules": [{"action": "Ignore", "onExitCodes": condition}]}}));
        object["spec"]["template"]["spec"]["containers"][0]["restartPolicyRules"] =
            json!([{"action": "Restart", "exitCodes": condition}]);
        let report = stderr_text(&inject(object.to_string().as_bytes(), &["--release=leader"]));
        for field in ["podFailurePolicy", "restartPolicyRules"] {
            let warning = report.lines().find(|line| line.contains(field)).unwrap();
            assert!(warning.contains("75 if the job never began, and 124"), "{warning}");
            assert_eq!(warning.contains("misses a lost lease"), misses, "{warning}");
        }
    }
}
