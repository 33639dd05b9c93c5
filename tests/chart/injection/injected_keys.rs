//! Which keys of the candidates' configuration reach injected Pods. `templates/injected.yaml` picks them by
//! name, so a new key reaches no injected Pod until somebody adds it there.

use std::collections::BTreeSet;
use std::fs;

use quorate_config::keys::KEYS;
use serde_json::{Value, json};

use crate::harness::{chart, object, objects, rendered_with};

/// The keys that the chart can write and that injected Pods do not get, each with the reason.
const LEFT_OUT: [(&str, &str); 8] = [
    ("election", "each workload has its own election"),
    ("electionFile", "each workload has its own elections, and mounts no such file"),
    ("metrics", "it names the release's own set of elections"),
    ("readiness", "each workload chooses it with --readiness"),
    ("http", "each workload has its own port"),
    ("statusFile", "the path is in a volume of the release's own Pods"),
    ("watchdog", "the right value depends on how the workload is wrapped"),
    ("gates", "they need rights that only the release's own service account has"),
];

/// Values with which the chart writes every key that injected Pods are to get.
fn values_with_all_injected_keys() -> Value {
    let voter = |name: &str| json!({"name": name, "url": format!("rediss://{name}")});
    json!({
        "cluster": "east",
        "priority": 100,
        "failback": "after 10m",
        "voters": [voter("a"), voter("b"), voter("c")],
        "formerVoters": [voter("a")],
        "allowSingleVoter": true,
        "trustServers": "data",
        "auth": {"existingSecret": "login"},
        "tls": {"existingSecret": "ca"},
    })
}

/// The top-level keys of the program that the chart can write. Most keys are written only for some values, so
/// no rendering shows them all. A key counts if it begins a line of the configuration's template, or is a
/// value.
fn keys_of_chart() -> BTreeSet<&'static str> {
    let read = |file: &str| fs::read_to_string(chart().join(file)).unwrap();
    let helpers = read("templates/shared/_configuration.tpl");
    let (_, template) = helpers.split_once(r#"define "quorate.configuration""#).unwrap();
    let template = template.split("\n\n{{/*").next().unwrap();
    let values: Value = serde_yaml::from_str(&read("values.yaml")).unwrap();

    let is_written = |key: &str| {
        template.lines().any(|line| line.starts_with(&format!("{key}:"))) || values.get(key).is_some()
    };
    KEYS.iter().map(|key| key.path.split('.').next().unwrap()).filter(|key| is_written(key)).collect()
}

#[test]
fn each_configuration_key_reaches_injected_pods_or_is_left_out() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, values_with_all_injected_keys().to_string()).unwrap();
    let all = objects(&rendered_with("helm-4", file.path(), &[]));
    let [of_release, of_injected]: [Value; 2] = ["release-quorate", "-injected"].map(|name| {
        serde_yaml::from_str(object(&all, "ConfigMap", name)["data"]["quorate.yaml"].as_str().unwrap())
            .unwrap()
    });

    let keys = keys_of_chart();
    for key in of_release.as_object().unwrap().keys() {
        assert!(keys.contains(key.as_str()), "keys_of_chart does not find {key}");
    }
    for (key, reason) in LEFT_OUT {
        assert!(keys.contains(key), "the chart does not write {key}: remove it from LEFT_OUT");
        assert!(of_injected.get(key).is_none(), "injected Pods get {key}, although {reason}");
    }
    for key in keys.into_iter().filter(|key| LEFT_OUT.iter().all(|(left_out, _)| left_out != key)) {
        assert!(
            of_injected.get(key).is_some(),
            "{key} does not reach injected Pods: add it to the list in templates/injected.yaml and give it a value in \
             values_with_all_injected_keys, or add it to LEFT_OUT with the reason"
        );
        assert_eq!(of_injected[key], of_release[key], "{key}");
    }
}
