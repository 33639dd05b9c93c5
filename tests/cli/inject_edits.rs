//! `quorate inject` names the edits to a candidate's probes that it discards.

use serde_json::{Value, json};

use super::inject::{inject, stderr_text};

const RELEASE: &str = "--release=leader";
const WARNING: &str = "warning: this discards the candidate's";

/// The manifest and the report.
fn run(manifest: &str, flags: &[&str]) -> (String, String) {
    let output = inject(manifest.as_bytes(), flags);
    assert!(output.status.success(), "{}", stderr_text(&output));
    (serde_json::from_slice::<Value>(&output.stdout).unwrap().to_string(), stderr_text(&output))
}

fn injected(flags: &[&str]) -> String {
    let work = json!({
        "name": "work", "command": ["work"],
        "livenessProbe": {"httpGet": {"path": "/live", "port": 8080}, "timeoutSeconds": 7},
        "readinessProbe": {"exec": {"command": ["check", "--password=old-secret"]}},
        "lifecycle": {"preStop": {"sleep": {"seconds": 4}}},
    });
    let spec = json!({"replicas": 2, "template": {"spec": {"containers": [work]}}});
    let object =
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "billing"}, "spec": spec});
    run(&object.to_string(), &[&[RELEASE], flags].concat()).0
}

/// Replaces text in the pod's `spec`, and leaves the record as it is.
fn edited(manifest: &str, from: &str, to: &str) -> String {
    let mut object: Value = serde_json::from_str(manifest).unwrap();
    let spec = &mut object["spec"]["template"]["spec"];
    let [from, to] = [from, to].map(|text| text.replace('"', "\\\""));
    assert!(spec.to_string().contains(&from), "{spec}");
    *spec = serde_json::from_str(&spec.to_string().replace(&from, &to)).unwrap();
    object.to_string()
}

#[test]
fn discarded_edit_of_probe_is_named_with_both_values() {
    let unedited = injected(&[]);
    let manifest = edited(&unedited, r#""timeoutSeconds":7"#, r#""timeoutSeconds":47"#);
    for flag in ["--reuse-values", RELEASE, "--remove"] {
        let (output, report) = run(&manifest, &[flag]);
        for text in
            ["--liveness-probe", "timeoutSeconds is 47 instead of 7", "make it in the original manifest"]
        {
            assert!(report.contains(text), "{flag}: {report}");
        }
        assert_eq!(report.matches(WARNING).count(), 1, "{report}");

        let (usual_output, usual_report) = run(&unedited, &[flag]);
        assert_eq!(output, usual_output, "{flag}");
        assert!(!usual_report.contains(WARNING), "{usual_report}");
    }
}

#[test]
fn discarded_edits_of_hooks_and_health_checks_are_named() {
    for (mode, from, to, expected) in [
        ("--mode=exec", r#""seconds":4"#, r#""seconds":9"#, "sleep.seconds is 9 instead of 4"),
        ("--mode=exec", "/live", "/other", "httpGet.path is /other instead of /live"),
        (
            "--mode=exec",
            r#"e={"exec"#,
            r#"e={"periodSeconds":3,"exec"#,
            "periodSeconds is 3 instead of unset",
        ),
        ("--mode=sidecar", "--health-timeout=7s", "--health-timeout=47s", "it is 47s instead of 7s"),
    ] {
        let report = run(&edited(&injected(&[mode]), from, to), &["--reuse-values"]).1;
        assert!(report.contains(WARNING) && report.contains(expected), "{report}");
    }
}

#[test]
fn warning_of_discarded_edit_shows_no_secret() {
    for (from, to, field) in
        [("old-secret", "new-secret", "exec.command"), ("/live", "/live?key=new-secret", "httpGet.path")]
    {
        let report = run(&edited(&injected(&[]), from, to), &["--reuse-values"]).1;
        assert!(
            report.contains(&format!("{field} has another value")) && !report.contains("-secret"),
            "{report}"
        );
    }
}

#[test]
fn probe_that_flags_replace_or_keep_gets_no_warning() {
    let option = r#"--options=--liveness-probe '{"tcpSocket":{"port":80}}'"#;
    let manifest = edited(&injected(&[]), r#""timeoutSeconds":7"#, r#""timeoutSeconds":47"#);
    let kept = edited(&injected(&[option]), r#""port":80}"#, r#""port":81}"#);
    for (manifest, flag) in [(&manifest, option), (&injected(&[]), "--no-health"), (&kept, "--no-trials")] {
        let report = run(manifest, &["--reuse-values", flag]).1;
        assert!(!report.contains(WARNING), "{report}");
    }
}
