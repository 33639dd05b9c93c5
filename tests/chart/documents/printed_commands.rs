//! The commands that a release prints give other pods the same settings as the release's own pods.

use std::process::Command;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use crate::exec_mode::work_release::WorkRelease;
use crate::harness::{BUNDLED_VOTERS, assert_restricted, chart, object, repo_root, tool, validate};
use crate::injection::injected::{injected, template};

fn injected_pod(all: &[Value]) -> Value {
    template(&injected(all, &[]))["spec"].clone()
}

#[test]
fn injected_pods_inherit_image_and_pull_secrets() {
    let digest = format!("sha256:{}", "ab".repeat(32));
    for values in [
        json!({}),
        json!({"image": {"repository": "registry.example.internal/quorate", "tag": "7-own"}}),
        json!({"image": {"digest": digest, "pullPolicy": "Always"}, "imagePullSecrets": ["a", {"name": "b"}]}),
        json!({"global": {"imageRegistry": "mirror.example.internal", "imagePullSecrets": ["mirror"]}}),
        json!({"image": {"tag": "latest"}}),
    ] {
        let all = WorkRelease::new(&values).objects();
        let own = &object(&all, "Deployment", "")["spec"]["template"]["spec"];
        let injected = injected_pod(&all);
        assert_eq!(injected["imagePullSecrets"], own["imagePullSecrets"], "{values}");
        let own = &own["initContainers"][0];
        let injected = &injected["initContainers"][0];
        assert_eq!(injected["image"], own["image"], "{values}");
        let default = if values["image"]["tag"] == "latest" { "Always" } else { "IfNotPresent" };
        assert_eq!(
            own["imagePullPolicy"],
            injected["imagePullPolicy"].as_str().unwrap_or(default),
            "{values}"
        );
    }
}

#[test]
fn notes_print_complete_inject_command() {
    let values = json!({"replicas": 0, "image": {"tag": "own"}, "imagePullSecrets": ["registry"]});
    let notes = WorkRelease::new(&values).notes();
    let line = "| quorate inject --release release --image quorate:own --image-pull-secret registry --replicas 1 | kubectl";
    assert!(notes.contains(line), "{notes}");
}

fn notes_without_work(values: &str) -> String {
    let install = ["install", "release", "--dry-run=client", "--set", values];
    let text = stdout_of(tool("helm-4").args(install).args(BUNDLED_VOTERS).arg(chart()));
    text.split_once("\nNOTES:\n").unwrap().1.to_owned()
}

#[track_caller]
fn assert_short_and_in_order(notes: &str, max_lines: usize, parts: &[&str]) {
    assert!(notes.trim_end().lines().count() <= max_lines, "{notes}");
    assert!(notes.lines().all(|line| line.len() <= 160), "{notes}");
    let mut rest = notes;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part} is missing or too early: {notes}")).1;
    }
}

#[test]
fn notes_of_readme_example_fit_on_screen() {
    let install = ["install", "leader", "--dry-run=client", "--values"];
    let example = repo_root().join("deploy/examples/worker-values.yaml");
    let text = stdout_of(tool("helm-4").args(install).args([example, chart()]).args(BUNDLED_VOTERS));
    let parts = [
        "3 bundled voters, and 3 candidates in the election default-leader",
        "a former leader may get requests",
        "-- /opt/quorate/quorate status",
        "--reuse-values --set prometheusRule.enabled=true,podMonitor.enabled=true",
        "fail with this cluster",
        "An uninstall stops all singletons",
    ];
    assert_short_and_in_order(text.split_once("\nNOTES:\n").unwrap().1, 21, &parts);
}

#[test]
fn notes_of_voters_alone_fit_on_screen() {
    let parts = [
        "3 bundled voters, and no candidates",
        "scale it to 0",
        "| quorate inject --release release",
        "exec deploy/NAME -- /opt/quorate/quorate status",
        " run release-quorate-status ",
        "install.md#alerts-and-dashboard",
        "readiness-and-traffic.md",
        "An uninstall stops all singletons",
    ];
    assert_short_and_in_order(&notes_without_work("replicas=0"), 30, &parts);
}

#[test]
fn notes_use_singular_for_one_voter_and_candidate() {
    let values = json!({
        "replicas": 1,
        "voters": [{"name": "a", "url": "redis://a"}],
        "allowSingleVoter": true,
        "bundledVoters": {"enabled": false},
    });
    let notes = WorkRelease::new(&values).notes();
    assert!(notes.contains("has 1 voter, and 1 candidate in"), "{notes}");
}

#[test]
fn notes_omit_completed_steps() {
    let notes = |values| WorkRelease::new(&values).notes();
    let scraped = notes(json!({"serviceMonitor": {"enabled": true}}));
    for words in ["runs your worker", "Gate on readiness", "--set prometheusRule.enabled=true "] {
        assert!(scraped.contains(words), "{scraped}");
    }
    let rules = json!({"enabled": true, "labels": {"release": "monitoring"}});
    let complete = notes(json!({"readiness": "leader", "prometheusRule": rules}));
    assert!(!complete.contains("--reuse-values") && !complete.contains("Gate on readiness"), "{complete}");
    assert!(!notes(json!({"elections": ["a", "b"]})).contains("Gate on readiness"));
}

#[test]
fn notes_add_stack_label_to_unlabelled_monitors_and_rules() {
    let enabled = "podMonitor.enabled=true,prometheusRule.enabled=true";
    for (values, expected) in [
        (
            "mode=exec,work.image.repository=worker,work.image.tag=v1,work.command={worker}",
            &["podMonitor", "prometheusRule"][..],
        ),
        ("serviceMonitor.enabled=true", &["prometheusRule", "serviceMonitor"]),
        ("prometheusRule.enabled=true", &["prometheusRule"]),
        (enabled, &["podMonitor", "prometheusRule"]),
        (&format!("{enabled},commonLabels.team=a,prometheusRule.labels.team=a"), &["podMonitor"]),
        (&format!("{enabled},podMonitor.labels.team=a,prometheusRule.labels.team=a"), &[]),
        (&format!("{enabled},commonLabels.release=monitoring"), &[]),
    ] {
        let notes = notes_without_work(values);
        let words = notes.split([' ', ',', '\n']);
        let labelled: Vec<_> = words.filter_map(|word| word.strip_suffix(".labels.release=STACK")).collect();
        assert_eq!(labelled, expected, "{values}: {notes}");
        assert!(notes.contains("/targets and /rules"), "{values}: {notes}");
    }
}

#[test]
fn notes_warn_that_extra_containers_run_in_every_pod() {
    let notes = notes_without_work("extraContainers[0].name=worker,extraContainers[0].image=worker");
    assert!(notes.contains("extraContainers run in every Pod"), "{notes}");
    let values = std::fs::read_to_string(chart().join("values.yaml")).unwrap();
    let line = values.lines().find(|line| line.contains("@param extraContainers")).unwrap();
    assert!(
        ["every Pod", "readiness: leader", "mode: exec"].iter().all(|words| line.contains(words)),
        "{line}"
    );
}

fn status_command(notes: &str) -> &str {
    notes.split("\n\n").find(|block| block.contains(" run release-quorate-status ")).unwrap()
}

#[test]
fn status_command_in_notes_mirrors_helm_test_pod() {
    let release =
        WorkRelease::new(&json!({"replicas": 0, "check": {"podAnnotations": {"note": "it's $HOME"}}}));
    let notes = release.notes();
    let line = status_command(&notes);
    assert!(line.contains("get configmap release-quorate -o 'jsonpath={.data.statusPod}'"), "{line}");

    let all = release.objects();
    let stored = object(&all, "ConfigMap", "release-quorate")["data"]["statusPod"].as_str().unwrap();
    let kubectl = r#"exec 3>&1; kubectl() { printf '%s\n' "$@" >&3; [ $3 != get ] || printf %s "$STORED"; }"#;
    let words =
        stdout_of(Command::new("sh").env("STORED", stored).arg("-c").arg(format!("{kubectl}; {line}")));
    let changed =
        Command::new("sh").env("STORED", "{}").arg("-c").arg(format!("{kubectl}; {line}")).output().unwrap();
    assert!(!changed.status.success() && !String::from_utf8_lossy(&changed.stdout).contains("--overrides"));

    let overrides = words.lines().find_map(|word| word.strip_prefix("--overrides=")).unwrap();
    let mut pod: Value = serde_json::from_str(overrides).unwrap();
    pod["kind"] = "Pod".into();
    pod["metadata"]["name"] = "release-quorate-status".into();
    validate(&pod.to_string(), &[]).unwrap();
    assert_restricted("status", &pod["spec"], &[]);
    assert_eq!(pod["spec"]["containers"][0]["args"], json!(["status", "--all"]));
    assert_eq!(pod["metadata"]["annotations"]["note"], "it's $HOME");

    let volumes = &pod["spec"]["volumes"];
    assert_eq!(volumes[0]["configMap"]["name"], "release-quorate");
    assert_eq!(volumes[1]["secret"], json!({"secretName": "release-quorate-voters", "defaultMode": 0o440}));
    let admitted = &object(&all, "NetworkPolicy", "-voters")["spec"]["ingress"][0]["from"][0]["podSelector"];
    let labels = &pod["metadata"]["labels"];
    assert!(admitted["matchLabels"].as_object().unwrap().iter().all(|(key, value)| labels[key] == *value));
    let components = admitted["matchExpressions"][0]["values"].as_array().unwrap();
    assert!(components.contains(&labels["app.kubernetes.io/component"]));
}

#[test]
fn status_command_keeps_log_and_exit_code_and_deletes_pod() {
    let release = WorkRelease::new(&json!({"replicas": 0}));
    let notes = release.notes();
    let line = status_command(&notes);
    let all = release.objects();
    let stored = object(&all, "ConfigMap", "release-quorate")["data"]["statusPod"].as_str().unwrap();
    for code in [0, 69] {
        let kubectl = format!(
            "kubectl() {{ echo $3 >&2; case $3 in get) printf %s \"$STORED\";; run) echo end; return {code};; logs) echo start end;; esac; }}"
        );
        let output = Command::new("sh")
            .env("STORED", stored)
            .arg("-c")
            .arg(format!("{kubectl}; {line}"))
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(code));
        assert_eq!(output.stdout, b"start end\n");
        assert_eq!(output.stderr, b"get\ndelete\nrun\nlogs\ndelete\n");
    }
}
