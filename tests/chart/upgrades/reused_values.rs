//! `helm upgrade --reuse-values` replaces the chart's default values by those of the installed release. They
//! lack each newer value, and have each removed one. A release that was always upgraded that way still has the
//! defaults of its first chart.

use std::ffi::OsStr;
use std::fs;
use std::path::PathBuf;

use quorate_testkit::last_release;
use serde_json::json;
use tempfile::TempDir;

use crate::exec_mode::work_release::{WorkRelease, option, options};
use crate::harness::{HELMS, chart, copy_dir, object, objects, repo_root, template, values_files};
use crate::library::sidecar::ParentChart;

pub const FIRST_CHART: &str = "0.1.0-pre1";

/// Today's chart with the default values of an earlier version, and the folder that has it.
pub fn chart_with_values_of(version: &str) -> (PathBuf, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    copy_dir(&chart(), folder.path());
    let copy = folder.path().join("quorate");
    let values = repo_root().join(format!("tests/chart/upgrades/fixtures/values-{version}.yaml"));
    fs::copy(values, copy.join("values.yaml")).unwrap();
    (copy, folder)
}

fn assert_renders_as_with_present_values(version: &str, files: &[PathBuf]) {
    let (reused, _folder) = chart_with_values_of(version);
    for helm in HELMS {
        for values in files {
            let arguments = [OsStr::new("--values"), values.as_os_str()];
            let [before, now] = [&reused, &chart()].map(|chart| {
                let mut all = objects(&template(helm, chart, &arguments).unwrap());
                all.retain(|one| one["kind"] != "Secret");
                all
            });
            assert_eq!(before, now, "{helm} {}", values.display());
        }
    }
}

#[test]
fn values_of_last_release_render_same_objects() {
    assert_renders_as_with_present_values(last_release(), &values_files());
}

/// A release that was upgraded from this chart still has `hardFence: ""` and `work.wrapping: ""`.
#[test]
fn values_with_removed_keys_render_same_objects() {
    assert_renders_as_with_present_values("0.7.0", &values_files());
}

#[test]
fn values_of_first_chart_render_same_objects() {
    let mut files = values_files();
    // That file is about values that the first chart lacks.
    files.retain(|file| !file.ends_with("familiar-names-values.yaml"));
    assert_renders_as_with_present_values(FIRST_CHART, &files);
}

#[test]
fn values_of_first_chart_enable_trials_and_accept_probes() {
    let (reused, _folder) = chart_with_values_of(FIRST_CHART);
    let release = WorkRelease::new(&json!({"work": {"livenessProbe": {"tcpSocket": {"port": 80}}}}));
    for helm in HELMS {
        let all = objects(&release.rendered_by(helm, &reused).unwrap());
        let options = options(&object(&all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0]);
        assert_eq!(options, release.options(), "{helm}");
        assert!(option(&options, "--revision").and(option(&options, "--liveness-probe")).is_some());
    }
}

#[test]
fn library_chart_accepts_removed_value_only_if_empty() {
    for helm in HELMS {
        let parent = ParentChart::new(helm);
        assert_eq!(parent.rendered(helm, &["--set=quorate.hardFence="]), parent.rendered(helm, &[]));
        assert!(parent.render_error(helm, &["--set=quorate.hardFence=kill"]).contains("hardFence"));
    }
}
