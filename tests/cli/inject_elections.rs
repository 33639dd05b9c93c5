//! Each way by which a second `quorate inject` can move a workload to another election, key prefix or list of voters.

use serde_json::{Value, json};

use super::inject::{inject, stderr_text};

const RELEASE: &str = "--release=leader";
const OWN: &str = "--voter=redis://a";
const MOVED: &str = "--voter=b=redis://b|--former-voter=a=redis://a";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Outcome {
    Silent,
    Warned,
    Refused,
}
use Outcome::{Refused, Silent, Warned};

/// A Deployment whose container has these variables, each as `NAME=VALUE`.
fn deployment(variables: &str) -> Value {
    let pairs = variables.split_whitespace().map(|variable| variable.split_once('=').unwrap());
    let env: Vec<Value> = pairs.map(|(name, value)| json!({"name": name, "value": value})).collect();
    let template = json!({"spec": {"containers": [{"name": "work", "command": ["work"], "env": env}]}});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a"}, "spec": {"replicas": 3, "template": template}})
}

/// The result, or null after a refusal, and the report. The flags are separated by `|`.
fn run(object: &Value, flags: &str) -> (Value, String) {
    let output = inject(object.to_string().as_bytes(), &flags.split('|').collect::<Vec<_>>());
    (serde_json::from_slice(&output.stdout).unwrap_or_default(), stderr_text(&output))
}

/// The object as `kubectl get` shows it with this many pods.
fn live(mut object: Value, pods: u32) -> Value {
    object["metadata"]["uid"] = "1".into();
    object["metadata"]["resourceVersion"] = "1".into();
    object["spec"]["replicas"] = pods.into();
    object["status"] = json!({"replicas": pods});
    object
}

#[track_caller]
fn outcome(object: &Value, flags: &str) -> Outcome {
    match run(object, flags) {
        (Value::Null, report) => {
            assert!(report.contains("Each prefix elects its own leader"), "{report}");
            Refused
        }
        (_, report) if report.contains("warning: the existing pods") => Warned,
        _ => Silent,
    }
}

#[test]
fn changed_key_prefix_is_refused_and_other_moves_are_warned_of() {
    let prefixed = "--release=leader|--options=--key-prefix a";
    for (variables, first, second, expected) in [
        ("", RELEASE, "--reuse-values|--options=--ttl 5s --preset fast", Silent),
        ("", prefixed, "--reuse-values", Silent),
        ("", prefixed, "--reuse-values|--options=--key-prefix=a|--mode=sidecar", Silent),
        ("", prefixed, "--reuse-values|--options=--key-prefix b", Refused),
        ("", prefixed, RELEASE, Refused),
        ("", RELEASE, prefixed, Refused),
        // The release may have any prefix.
        ("", RELEASE, "--reuse-values|--options=--key-prefix quorate", Refused),
        ("", OWN, "--reuse-values|--options=--key-prefix quorate", Silent),
        (
            "",
            OWN,
            "--reuse-values|--voter=b=redis://b|--former-voter=redis://a|--options=--key-prefix b --allow-single-voter",
            Refused,
        ),
        ("", "--release=leader|--agent", "--reuse-values|--options=--key-prefix b", Refused),
        ("QUORATE_KEY_PREFIX=a", RELEASE, prefixed, Silent),
        ("QUORATE_KEY_PREFIX=a", prefixed, RELEASE, Silent),
        ("QUORATE_KEY_PREFIX=b", prefixed, RELEASE, Refused),
        // A sidecar does not read the variables of the work.
        ("QUORATE_KEY_PREFIX=a", RELEASE, "--reuse-values|--mode=sidecar", Refused),
        ("QUORATE_VOTERS=redis://b", RELEASE, "--reuse-values|--mode=sidecar", Warned),
        ("QUORATE_CONFIG=/own.yaml", RELEASE, "--reuse-values|--mode=sidecar", Warned),
        ("", RELEASE, "--reuse-values|--election=b", Warned),
        ("", RELEASE, "--reuse-values|--options=-c /own.yaml", Warned),
        ("", RELEASE, "--release=other", Warned),
        ("", RELEASE, OWN, Warned),
    ] {
        let (once, report) = run(&deployment(variables), first);
        assert!(once.is_object(), "{report}");
        assert_eq!(outcome(&live(once, 3), second), expected, "{variables}: {first}, then {second}");
    }
}

#[test]
fn change_of_voters_hides_no_other_file_or_source_of_key_prefix() {
    let with_file = |file: &str| format!("--reuse-values|{MOVED}|--options=--config {file}");
    let own = "--voter=a=redis://a";
    let own_file = "--voter=a=redis://a|--options=--config /a.yaml";
    for (first, second, expected) in [
        (own, MOVED, Silent),
        (own_file, &with_file("/a.yaml"), Silent),
        (own_file, &with_file("/b.yaml"), Warned),
        (RELEASE, MOVED, Warned),
    ] {
        assert_eq!(
            outcome(&live(run(&deployment(""), first).0, 3), second),
            expected,
            "{first}, then {second}"
        );
    }
}

#[test]
fn report_names_election_file_instead_of_default_election() {
    let (_, report) = run(&deployment(""), "--release=leader|--options=--election-file /names");
    assert!(
        report.contains("the elections that /names names") && !report.contains("/deployment/a"),
        "{report}"
    );
}

#[test]
fn key_prefix_changes_by_the_steps_that_the_refusal_gives() {
    let change = "--reuse-values|--options=--key-prefix b|--replicas=3";
    let (once, _) = run(&deployment(""), "--release=leader|--options=--key-prefix a");
    let (_, refusal) = run(&live(once.clone(), 3), change);
    for step in ["give --options '--key-prefix a'", "`kubectl scale deployment/a --replicas 0`"] {
        assert!(refusal.contains(step), "{refusal}");
    }
    let mut stopping = live(once.clone(), 0);
    assert_eq!(outcome(&stopping, change), Silent);
    stopping["status"]["replicas"] = 1.into();
    assert_eq!(outcome(&stopping, change), Refused);

    assert!(run(&once, change).1.contains("which --remove restores"));
    assert_eq!(outcome(&run(&once, "--remove").0, "--release=leader|--options=--key-prefix b"), Silent);
}

#[test]
fn election_that_kubectl_has_set_is_reused() {
    let (once, _) = run(&deployment(""), "--release=leader|--election=first");
    let edited =
        live(once.to_string().replace(r#""value":"first""#, r#""value":"second""#).parse().unwrap(), 3);
    assert!(run(&edited, "--reuse-values").0.to_string().contains(r#""value":"second""#));
    assert_eq!(outcome(&edited, "--reuse-values"), Silent);
    assert_eq!(outcome(&edited, "--reuse-values|--election=first"), Warned);
}

#[test]
fn workload_of_injector_keeps_its_key_prefix() {
    let mut labelled = live(deployment(""), 3);
    labelled["spec"]["template"]["metadata"] = json!({"labels": {"quorate.dev/inject": "enabled"}});
    assert_eq!(outcome(&labelled, "--release=leader|--options=--key-prefix a"), Refused);
    labelled["spec"]["template"]["metadata"]["annotations"] =
        json!({"quorate.dev/options": "--key-prefix='a'\n"});
    assert_eq!(outcome(&labelled, RELEASE), Refused);
    assert_ne!(outcome(&labelled, "--release=leader|--options=--key-prefix a"), Refused);
}

#[test]
fn settings_that_override_or_miss_the_election_get_warning() {
    let (_, report) = run(&deployment("QUORATE_VOTERS=redis://:hunter2@b"), RELEASE);
    assert!(
        report.contains("sets QUORATE_VOTERS, which the candidate follows") && !report.contains("hunter2"),
        "{report}"
    );

    let mut annotated = deployment("");
    annotated["metadata"]["annotations"] = json!({"quorate.dev/election": "own"});
    assert!(run(&annotated, RELEASE).1.contains("itself has no effect"));
    assert!(!run(&annotated, "--release=leader|--election=own").1.contains("itself has no effect"));
}
