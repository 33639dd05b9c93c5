//! What the tests of this crate share. `tests/cluster/injection/injected.rs` tries the results on a cluster.
#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

mod agents;
mod candidates;
mod capabilities;
mod formats;
mod handlers;
mod images;
mod left_alone;
mod pods;
mod policies;
mod readiness;
mod standbys;
mod traffic;
mod workloads;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::workload::Kind;
use crate::{
    Error, GivenOptions, Mode, Output, Readiness, Settings, Traffic, Voters, inject, manifests, remove,
};

/// A manifest in the style that people write, with comments.
const BILLING_MANIFEST: &str = include_str!("tests/billing.yaml");

fn settings() -> Settings {
    Settings {
        voters: Voters::Release { name: "leader".into(), fullname: None },
        secrets: BTreeMap::new(),
        trust_servers: None,
        image: "quorate:1".into(),
        pull_policy: None,
        pull_secrets: Vec::new(),
        mode: Mode::Exec,
        readiness: Readiness::Candidate,
        traffic: Traffic::All,
        election: None,
        is_election_shared: false,
        replicas: None,
        containers: Vec::new(),
        command: Vec::new(),
        images: BTreeMap::new(),
        port: None,
        converts_probes: true,
        allows_trials: true,
        options: GivenOptions::default(),
        variables: Vec::new(),
        validate_handler: |_, _| Ok(()),
    }
}

fn sidecar() -> Settings {
    Settings { mode: Mode::Sidecar, ..settings() }
}

fn with_roles() -> Settings {
    Settings { options: GivenOptions::parse(["--promote=up", "--demote=down"]), ..settings() }
}

fn leader_readiness() -> Settings {
    Settings { readiness: Readiness::Leader, ..settings() }
}

/// A workload whose container has these fields besides its name, image and command.
fn workload(kind: &str, fields: &Value) -> Value {
    let mut container = json!({"name": "work", "image": "work:1", "command": ["work"]});
    container.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let template = json!({"spec": {"containers": [crate::fields::without_nulls(&container)]}});
    let selector = json!({"matchLabels": {"app": "a"}});
    let (group, spec) = match kind {
        "CronJob" => ("batch/v1", json!({"jobTemplate": {"spec": {"template": template}}})),
        "Job" => ("batch/v1", json!({"template": template})),
        "Rollout" => ("argoproj.io/v1alpha1", json!({"template": template})),
        "DaemonSet" => ("apps/v1", json!({"selector": selector, "template": template})),
        _ => ("apps/v1", json!({"replicas": 2, "selector": selector, "template": template})),
    };
    json!({"apiVersion": group, "kind": kind, "metadata": {"name": "a"}, "spec": spec})
}

fn deployment(fields: &Value) -> Value {
    workload("Deployment", fields)
}

fn pod(object: &Value) -> &Value {
    Kind::of(object).unwrap().template(object).spec().raw()
}

fn work(object: &Value) -> &Value {
    &pod(object)["containers"][0]
}

/// Injects every eligible workload, with the flags `--only` that a refusal of several workloads names.
fn inject_all(text: &str, settings: &Settings) -> Result<Output, Error> {
    match inject(text, &[], settings) {
        Err(Error::UnchosenWorkloads(names)) => inject(text, &names, settings),
        result => result,
    }
}

/// The result and the reports.
fn injected(object: &Value, settings: &Settings) -> (Value, String) {
    let output = inject_all(&object.to_string(), settings).unwrap();
    let reports: Vec<String> = output.reports.iter().map(ToString::to_string).collect();
    (serde_json::from_str(&output.manifests).unwrap(), reports.join("\n"))
}

fn removed(object: &Value) -> Value {
    serde_json::from_str(&remove(&object.to_string(), &[], None).unwrap().manifests).unwrap()
}

fn refusal(object: &Value, settings: &Settings) -> String {
    inject_all(&object.to_string(), settings).unwrap_err().to_string()
}

fn documents(text: &str) -> Vec<Value> {
    let mut all = Vec::new();
    let keep = |document: &mut Value| {
        all.push(document.clone());
        Ok(Vec::new())
    };
    manifests::map_documents(text, keep).unwrap();
    all
}
