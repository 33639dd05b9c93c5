//! The chart and `quorate inject` let the stop signal reach work that changes its user, by the same rules.

use std::process::Command;

use serde_json::{Value, json};

use super::work_release::WorkRelease;

/// The capabilities that the container adds after `quorate inject`, and the report.
fn injected(container: &Value) -> (Value, String) {
    let spec = json!({"template": {"spec": {"containers": [container]}}});
    let object =
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}, "spec": spec});
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, object.to_string()).unwrap();
    let mut inject = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = inject.args(["inject", "--release=leader"]).arg(file.path()).output().unwrap();
    let object: Value = serde_json::from_slice(&output.stdout).unwrap();
    (
        added_capabilities(&object["spec"]["template"]["spec"]["containers"][0]),
        String::from_utf8(output.stderr).unwrap(),
    )
}

fn added_capabilities(container: &Value) -> Value {
    container["securityContext"]["capabilities"]["add"].clone()
}

#[test]
fn missing_kill_capability_is_added_or_reported() {
    let list = |text: &str| json!(text.split_whitespace().collect::<Vec<_>>());
    let off = json!({"enabled": false});
    for (user, dropped, given, program, expected, remedy) in [
        (None, "ALL", "SETUID SETGID", "work", "SETUID SETGID KILL", ""),
        (Some(0), "all", "cap_setuid CAP_KILL", "work", "cap_setuid CAP_KILL KILL", ""),
        (Some(0), "ALL", "SETUID kill", "sudo", "SETUID kill", ""),
        (None, "ALL", "CHOWN", "work", "CHOWN", ""),
        (None, "NET_RAW", "SETUID", "work", "SETUID", ""),
        (None, "KILL SETUID", "", "work", "", ""),
        (None, "KILL", "", "work", "", "capabilities.drop to add"),
        (Some(1000), "", "", "work", "", ""),
        (Some(1000), "ALL", "SETUID", "work", "SETUID", "runAsUser to the work's final user"),
        (None, "", "", "/usr/bin/sudo", "", "runAsUser to the work's final user"),
    ] {
        let context = json!({"runAsUser": user, "capabilities": {"drop": list(dropped), "add": list(given)}});
        let mut work = json!({"command": [program], "securityContext": context});
        let release =
            WorkRelease::new(&json!({"work": work, "securityContext": off, "podSecurityContext": off}));
        work["name"] = "work".into();

        for (added, said) in [(added_capabilities(&release.container()), release.notes()), injected(&work)] {
            assert_eq!(added, list(expected), "{work}");
            assert!(
                said.contains(remedy) && said.contains("no stop signal") != remedy.is_empty(),
                "{work}: {said}"
            );
        }
    }
}

#[test]
fn only_work_container_gets_kill_capability() {
    let context = json!({"runAsUser": 0, "runAsGroup": 1_000_660_000, "capabilities": {"add": ["SETUID"]}});
    let pod = &WorkRelease::new(&json!({"securityContext": context})).deployment()["template"]["spec"];
    assert_eq!(added_capabilities(&pod["containers"][0]), json!(["SETUID", "KILL"]));
    assert_eq!(pod["containers"][0]["securityContext"]["runAsGroup"], context["runAsGroup"]);
    assert_eq!(added_capabilities(&pod["initContainers"][0]), json!(["SETUID"]));
}
