//! The sidecar leads only while its worker is healthy, and may let the leader alone be Ready.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_testkit::candidate::{Voters, eventually};
use serde_json::{Value, json};

use super::sidecar::ParentChart;
use crate::documents::examples::ChildGuard;
use crate::harness::{HELMS, object, objects, validate};

fn example(helm: &str, values: &Value) -> Vec<Value> {
    let text = ParentChart::new(helm).rendered(helm, &["--set-json", &format!("quorate={values}")]);
    validate(&text, &[]).unwrap();
    objects(&text)
}

fn init_containers(all: &[Value]) -> &[Value] {
    object(all, "Deployment", "")["spec"]["template"]["spec"]["initContainers"].as_array().unwrap()
}

/// The arguments and the configuration of the example, with real voters. The test writes the worker's file.
#[test]
fn sidecar_leads_only_while_worker_is_healthy() {
    let voters = Voters::warmed_up(3, Duration::from_secs(2));
    let folder = tempfile::tempdir().unwrap();
    let urls: Vec<_> =
        voters.urls().into_iter().map(|(name, url)| json!({"name": name, "url": url})).collect();
    let all = example(
        "helm-4",
        &json!({"voters": urls, "auth": {"existingSecret": "", "username": ""}, "statusFile": false,
            "timing": {"ttl": "2s"}, "health": {"interval": "300ms", "backoff": "1s"}}),
    );

    let configuration = folder.path().join("quorate.yaml");
    fs::write(&configuration, object(&all, "ConfigMap", "")["data"]["quorate.yaml"].as_str().unwrap())
        .unwrap();
    let own = |word: &Value| word.as_str().unwrap().replace("/run/orders", folder.path().to_str().unwrap());
    let mut sidecar = Command::new(env!("CARGO_BIN_EXE_quorate"));
    sidecar.args(init_containers(&all)[1]["args"].as_array().unwrap().iter().map(own));
    sidecar.env("QUORATE_CONFIG", configuration).env("QUORATE_HTTP_LISTEN", "127.0.0.1:0");
    let _sidecar = ChildGuard(sidecar.stderr(Stdio::null()).spawn().unwrap());

    let is_led = || voters.servers[0].command(&["EXISTS", "quorate:{orders}:lease"]).unwrap() == "1";
    for _ in 0..2 {
        eventually("it leads for a worker that lives", || {
            fs::write(folder.path().join("alive"), "yes").unwrap();
            is_led()
        });
        eventually("it hands over for a worker that has crashed", || !is_led());
    }
}

#[test]
fn http_health_check_uses_quorate_image() {
    let health = json!({"command": "", "http": "http://127.0.0.1:8080/$(A)", "timeout": "1s", "failures": 5});
    let all = example("helm-3", &json!({"health": health, "extraArgs": ["--log-level=debug"]}));
    let [sidecar] = init_containers(&all) else { panic!("nothing has to be installed") };
    assert_eq!(sidecar["image"], "quorate:0.11.0");
    let url = "--health-http=http://127.0.0.1:8080/$$(A)";
    assert_eq!(
        sidecar["args"],
        json!(["run", "--health-failures=5", url, "--health-timeout=1s", "--log-level=debug"])
    );

    let all = example("helm-4", &json!({"health": {"command": ""}}));
    assert_eq!(init_containers(&all)[0]["args"], json!(["run"]), "as it was released");
}

#[test]
fn leader_readiness_sets_non_blocking_rollout_strategy() {
    for helm in HELMS {
        let all = example(helm, &json!({"readiness": "leader", "readinessProbe": {"timeoutSeconds": 4}}));
        let configuration = object(&all, "ConfigMap", "")["data"]["quorate.yaml"].as_str().unwrap();
        assert!(configuration.contains("\nreadiness: leader\n"), "{configuration}");
        let workers = &object(&all, "Deployment", "")["spec"];
        assert_eq!(workers["strategy"]["rollingUpdate"]["maxUnavailable"], "100%");
        assert_eq!(workers["progressDeadlineSeconds"], i32::MAX);
        let probe = &init_containers(&all)[1]["readinessProbe"];
        assert_eq!((&probe["periodSeconds"], &probe["timeoutSeconds"]), (&json!(1), &json!(4)));
        assert!(all.iter().all(|one| one["kind"] != "PodDisruptionBudget"));
    }
}
