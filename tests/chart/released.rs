//! Mode `exec` after an upgrade of the chart: with an older image, and with the values of chart 0.1.0.

use std::fs;

use serde_json::{Value, json};

use super::harness::{HELMS, chart, copy_dir, object, objects, rendered_with, repo_root, values};
use super::work_release::{WorkRelease, option, options};

/// `helm upgrade --reuse-values` brings no default of a new value, such as `work.trials: true`.
#[test]
fn reused_values_enable_trials_and_accept_probes() {
    let folder = tempfile::tempdir().unwrap();
    copy_dir(&chart(), folder.path());
    let reused = folder.path().join("quorate");
    fs::copy(repo_root().join("tests/chart/released-values.yaml"), reused.join("values.yaml")).unwrap();
    let release = WorkRelease::new(&json!({"work": {"livenessProbe": {"tcpSocket": {"port": 80}}}}));
    for helm in HELMS {
        let all = objects(&release.rendered_by(helm, &reused).unwrap());
        let options = options(&object(&all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0]);
        assert_eq!(options, release.options(), "{helm}");
        assert!(option(&options, "--revision").and(option(&options, "--liveness-probe")).is_some());
    }
}
