//! Manifests that earlier versions have injected. They are stored data, in clusters and in Git.

use std::fs;
use std::path::Path;
use std::process::Output;

use serde_json::Value;

use super::inject::{inject, stderr_text};

const VERSIONS: [&str; 4] = ["0.1.0", "0.2.0", "0.7.0", "0.8.0"];

fn fixture(name: &str) -> Vec<u8> {
    fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/cli/fixtures/injected/{name}.yaml")))
        .unwrap()
}

fn objects(text: &[u8]) -> Vec<Value> {
    serde_yaml::from_slice_multiple(text).unwrap()
}

/// The objects without the variable that 0.9.0 adds to a job with `--once`.
fn without_job_name(text: &[u8]) -> Vec<Value> {
    let mut objects = objects(text);
    let cron_job = objects.iter_mut().find(|object| object.to_string().contains("QUORATE_JOB_NAME")).unwrap();
    let pod = &mut cron_job["spec"]["jobTemplate"]["spec"]["template"];
    pod["spec"]["containers"][0]["env"]
        .as_array_mut()
        .unwrap()
        .retain(|one| one["name"] != "QUORATE_JOB_NAME");
    for annotation in pod["metadata"]["annotations"].as_object_mut().unwrap().values_mut() {
        *annotation = annotation.as_str().unwrap().replace(r#","QUORATE_JOB_NAME""#, "").into();
    }
    objects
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
fn reuse_values_keeps_settings_of_last_release() {
    let output = succeeded(inject(&fixture("0.8.0"), &["--reuse-values"]));
    assert_eq!(without_job_name(&output.stdout), objects(&fixture("0.8.0")));
}

#[test]
fn reuse_values_keeps_settings_and_image_of_earlier_release() {
    let output = succeeded(inject(&fixture("0.7.0"), &["--reuse-values"]));
    let without_new_parameter = String::from_utf8_lossy(&output.stdout).replace("?quorum=required", "");
    assert_eq!(without_job_name(without_new_parameter.as_bytes()), objects(&fixture("0.7.0")));
    assert!(stderr_text(&output).contains("it keeps the image quorate:0.7.0: to upgrade, give --image"));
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
