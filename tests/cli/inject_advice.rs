//! What `quorate inject` says about a large input, and the command line with which it ends.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::{Value, json};

use super::inject::{inject, stderr_text};

fn deployment(name: &str, replicas: u8) -> Value {
    let work = json!({"name": name, "command": ["work"], "readinessProbe": {"tcpSocket": {"port": 80}}});
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"serviceAccountName": name, "containers": [work]}});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": {"replicas": replicas, "template": template}})
}

fn service(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": {"selector": {"app": name}}})
}

fn run(input: &Value, flags: &[&str]) -> Output {
    let output = inject(input.to_string().as_bytes(), &[&["--release=leader"], flags].concat());
    assert!(output.status.success(), "{}", stderr_text(&output));
    output
}

fn suggested_command(output: &Output) -> Option<String> {
    stderr_text(output).split_once("run this instead:\nquorate:").map(|(_, line)| line.trim().to_owned())
}

#[test]
fn objects_skipped_by_only_flag_share_one_line() {
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": {"containers": [{"name": "test"}]}});
    let alone = stderr_text(&run(&deployment("a", 2), &[]));
    let among = stderr_text(&run(&json!([deployment("a", 2), deployment("b", 1), pod]), &["--only=a"]));
    assert_eq!(among, format!("quorate: --only skips 2 other objects with pods\n{alone}"));
}

#[test]
fn suggested_command_runs_and_applies_advice_per_workload() {
    let folder = tempfile::tempdir().unwrap();
    let input = json!([deployment("a", 1), service("a"), deployment("b", 5), deployment("c", 1)]);
    std::fs::write(folder.path().join("my app.json"), input.to_string()).unwrap();

    let shell = |line: &str| {
        let programs = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
        Command::new("/bin/sh")
            .env_clear()
            .env("PATH", programs)
            .current_dir(&folder)
            .args(["-c", line])
            .output()
            .unwrap()
    };

    let given = "quorate inject 'my app.json' --release=leader --traffic all --container a --options '--ttl 5s' --only a";
    for more in ["", "--only b"] {
        let line = suggested_command(&shell(&format!("{given} {more}"))).unwrap();

        let output = shell(&line);
        let printed = stderr_text(&output);
        assert!(output.status.success() && !printed.contains("warning"), "{line}: {printed}");
        let objects: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
        let replicas: Vec<u64> = objects.iter().filter_map(|one| one["spec"]["replicas"].as_u64()).collect();
        assert_eq!(replicas, [2, 5, 1], "{line}");
        assert_eq!(objects.iter().filter(|one| one["kind"] == "Role").count(), 1, "{line}");
        let injected = objects.iter().filter(|one| one.to_string().contains("--ttl")).count();
        assert_eq!(injected, if more.is_empty() { 1 } else { 2 }, "{line}");
    }
}

#[test]
fn suggested_command_is_quoted_for_bash() {
    for election in ["shard-{0..3}", "$(POD_NAMESPACE)/a", "it's"] {
        let line = suggested_command(&run(&deployment("a", 1), &["--election", election])).unwrap();
        let words = Command::new("bash").args(["-c", &format!("printf '<%s>' {line}")]).output().unwrap();
        assert!(
            String::from_utf8_lossy(&words.stdout).contains(&format!("<--election><{election}>")),
            "{line}"
        );
    }
}

#[test]
fn suggested_command_hides_secrets() {
    for flag in [
        "--command=work -p hunter2",
        "--health-cmd=check hunter2",
        "--health-http=http://localhost/?hunter2",
        "--options=--health-cmd 'check hunter2'",
    ] {
        let line = suggested_command(&run(&deployment("a", 1), &[flag])).unwrap();
        assert!(line.ends_with("<as before> --replicas 2") && !line.contains("hunter2"), "{line}");
    }
}

#[test]
fn suggested_command_omits_invalid_or_harmful_flags() {
    let served = json!([deployment("a", 2), service("a")]);
    assert_eq!(suggested_command(&run(&served, &["--mode=sidecar"])), None);
    let mut labelled = served.clone();
    labelled[0]["spec"]["template"]["metadata"]["labels"]["quorate.dev/role"] = "own".into();
    let mut running = deployment("a", 1);
    running["metadata"]["uid"] = "1".into();
    let mut namesake = deployment("a", 5);
    namesake["metadata"]["namespace"] = "other".into();
    for input in [labelled, running, json!([deployment("a", 1), namesake])] {
        assert_eq!(suggested_command(&run(&input, &["--only=a", "--traffic=all"])), None, "{input}");
    }
    let injected = serde_json::from_slice(&run(&served, &["--readiness=leader"]).stdout).unwrap();
    assert_eq!(
        suggested_command(&run(&injected, &[])).unwrap(),
        "quorate inject --no-registry --release leader --reuse-values"
    );
}

#[test]
fn leader_readiness_adds_argo_annotation_reversibly() {
    const KEY: &str = "argocd.argoproj.io/ignore-healthcheck";
    let object = |output: Output| serde_json::from_slice::<Value>(&output.stdout).unwrap();
    let removed = |input: &Value| object(inject(input.to_string().as_bytes(), &["--remove"]));
    let mut original = deployment("a", 2);
    let injected = object(run(&original, &["--readiness=leader"]));
    assert_eq!(injected["metadata"]["annotations"][KEY], "true");
    assert_eq!(removed(&injected), original);
    assert_eq!(object(run(&injected, &[]))["metadata"], original["metadata"]);
    for own in ["true", "false"] {
        original["metadata"]["annotations"] = json!({KEY: own});
        let injected = object(run(&original, &["--readiness=leader"]));
        assert_eq!(injected["metadata"], original["metadata"]);
        assert_eq!(removed(&injected), original);
    }
}

#[test]
fn host_network_port_conflict_gets_warning() {
    let mut both = json!([deployment("a", 2), deployment("b", 2)]);
    let report = |input: &Value, flags: &[&str]| {
        stderr_text(&run(input, &[&["--only=a", "--only=b"], flags].concat()))
    };
    let warnings = |input: &Value, flags: &[&str]| report(input, flags).matches("its own --port").count();
    assert_eq!((warnings(&both, &[]), warnings(&both, &["--port=9800"])), (0, 0));
    for index in 0..2 {
        both[index]["spec"]["template"]["spec"]["hostNetwork"] = true.into();
    }
    for mode in ["--mode=exec", "--mode=sidecar", "--agent"] {
        assert_eq!(warnings(&both, &[mode]), 2, "{mode}");
    }
    assert!(report(&both, &["--port=9800"]).contains("deployment/a also has hostNetwork and port 9800"));
    assert!(!stderr_text(&run(&both, &["--port=9800", "--only=b"])).contains("its own --port"));
}
