//! Which pods become unready without a quorum.

use serde_json::{Value, json};

use super::pods::{admit, pod_of};
use super::{deployment, injected, leader_readiness, pod, settings, sidecar, with_roles, workload};
use crate::fields::items;
use crate::{Mode, Settings};

const WITH_QUORUM: &str = "/readyz?quorum=required";
const PLAIN: &str = "/readyz";

fn readiness_path(pod: &Value) -> &str {
    let mut containers = items(&pod["initContainers"]).iter().chain(items(&pod["containers"]));
    containers.find_map(|container| container["readinessProbe"]["httpGet"]["path"].as_str()).unwrap()
}

#[track_caller]
fn assert_inject_and_injector_probe(object: &Value, settings: &Settings, path: &str) {
    assert_eq!(readiness_path(pod(&injected(object, settings).0)), path, "inject: {object} {settings:?}");
    let (created, owners) = pod_of(object);
    let admitted = admit(&created, &owners, settings).unwrap().pod;
    assert_eq!(readiness_path(&admitted["spec"]), path, "the injector: {object} {settings:?}");
}

#[test]
fn every_kind_but_stateful_set_and_daemon_set_requires_quorum() {
    for kind in ["Deployment", "Job", "CronJob"] {
        assert_inject_and_injector_probe(&workload(kind, &json!({})), &settings(), WITH_QUORUM);
    }
    for kind in ["StatefulSet", "DaemonSet"] {
        assert_inject_and_injector_probe(&workload(kind, &json!({})), &settings(), PLAIN);
    }
}

#[test]
fn only_exec_with_ready_standbys_and_without_roles_requires_quorum() {
    for (settings, path) in [
        (settings(), WITH_QUORUM),
        (sidecar(), PLAIN),
        (Settings { mode: Mode::Agent, ..settings() }, PLAIN),
        (leader_readiness(), PLAIN),
        (with_roles(), PLAIN),
    ] {
        assert_inject_and_injector_probe(&deployment(&json!({})), &settings, path);
    }
}

#[test]
fn pod_with_another_running_container_requires_no_quorum() {
    let settings = Settings { containers: vec!["work".into()], ..settings() };
    for (key, other, path) in [
        ("containers", json!({"name": "proxy"}), PLAIN),
        ("initContainers", json!({"name": "proxy", "restartPolicy": "Always"}), PLAIN),
        ("initContainers", json!({"name": "migrate"}), WITH_QUORUM),
    ] {
        let mut object = deployment(&json!({}));
        let list = &mut object["spec"]["template"]["spec"][key];
        *list = [items(list), &[other]].concat().into();
        assert_inject_and_injector_probe(&object, &settings, path);
    }
}
