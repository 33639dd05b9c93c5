//! Manifests that earlier versions have injected. They are stored data, in clusters and in Git.

use std::fs;
use std::path::Path;
use std::process::Output;

use serde_json::Value;

use super::inject::{inject, stderr_text};

const VERSIONS: [&str; 6] = ["0.1.0", "0.2.0", "0.7.0", "0.8.0", "0.9.0", "0.10.0"];

fn fixture(name: &str) -> Vec<u8> {
    fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/cli/fixtures/injected/{name}.yaml")))
        .unwrap()
}

fn objects(text: &[u8]) -> Vec<Value> {
    serde_yaml::from_slice_multiple(text).unwrap()
}

/// What this version makes of the original, by the commands at the top of a fixture and with that fixture's image.
fn injected_like(version: &str) -> Vec<Value> {
    let stored = String::from_utf8(fixture(version)).unwrap();
    let image = format!("--image=quorate:{}", version.trim_end_matches("-options"));
    let lines = stored.lines().filter_map(|line| line.strip_prefix("#   quorate inject "));
    objects(&lines.fold(fixture("original"), |manifests, line| {
        succeeded(inject(&manifests, &line.split(' ').chain([image.as_str()]).collect::<Vec<_>>())).stdout
    }))
}

#[track_caller]
fn succeeded(output: Output) -> Output {
    assert!(output.status.success(), "{}", stderr_text(&output));
    output
}

#[test]
fn remove_restores_original_of_each_version() {
    let original = objects(&fixture("original"));
    for version in VERSIONS {
        let injected = fixture(version);
        assert_ne!(objects(&injected), original, "{version}");
        assert_eq!(objects(&succeeded(inject(&injected, &["--remove"])).stdout), original, "{version}");
    }
}

#[test]
fn new_injection_replaces_that_of_each_version() {
    let flags = ["--release=leader", "--only=deployment/billing", "--replicas=2", "--traffic=all"];
    let billing = |name| objects(&succeeded(inject(&fixture(name), &flags)).stdout).remove(0);
    for version in VERSIONS {
        assert_eq!(billing(version), billing("original"), "{version}");
    }
}

#[test]
fn reuse_values_keeps_settings_and_image_of_each_release() {
    for version in ["0.7.0", "0.8.0", "0.9.0", "0.10.0"] {
        let output = succeeded(inject(&fixture(version), &["--reuse-values"]));
        assert_eq!(objects(&output.stdout), injected_like(version), "{version}");
        let report = stderr_text(&output);
        assert!(report.contains(&format!("it keeps the image quorate:{version}: to upgrade, give --image")));
        assert!(!report.contains("existing pods") && !report.contains(" is new"), "{report}");
    }
}

/// The records of 0.9.0 do not say which options were derived.
#[test]
fn reuse_values_keeps_options_that_look_derived_in_0_9_0() {
    let output = succeeded(inject(
        &fixture("0.9.0-options"),
        &["--reuse-values", "--only=deployment/billing", "--only=ledger", "--only=report"],
    ));
    assert_eq!(objects(&output.stdout), injected_like("0.9.0-options"));
}

#[test]
fn reuse_values_keeps_nested_job_of_0_9_0_and_gives_reason_for_nested_service() {
    let reuse = |script: &str| {
        let mut billing = objects(&fixture("0.9.0")).remove(0);
        let command = billing["spec"]["template"]["spec"]["containers"][0]["command"].as_array_mut().unwrap();
        command.extend(["sh", "-c", script].map(Value::from));
        inject(billing.to_string().as_bytes(), &["--reuse-values"])
    };
    succeeded(reuse("quorate exec -c /m.yaml --on-exit exit -- ./m && ./s"));
    let refusal = stderr_text(&reuse("quorate exec --election a --listen 127.0.0.1:0 -- ./helper & ./s"));
    assert!(refusal.contains("`quorate exec` that may be a service"), "{refusal}");
}

#[test]
fn reuse_values_does_not_mistake_injection_without_state_volume_for_no_trials() {
    let flags = ["--reuse-values", "--only=deployment/billing"];
    let refused = inject(&fixture("0.1.0"), &flags);
    assert!(!refused.status.success() && refused.stdout.is_empty());
    assert!(stderr_text(&refused).contains("give all flags"), "{}", stderr_text(&refused));

    let with_voters = succeeded(inject(&fixture("0.1.0"), &[flags[0], flags[1], "--release=leader"]));
    assert!(stderr_text(&with_voters).contains("warning: the settings of the last injection cannot be read"));
    assert!(objects(&with_voters.stdout)[0].to_string().contains("--revision="));
}
