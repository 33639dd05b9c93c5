//! The chart, the library chart and `quorate inject` each write a candidate's container. These tests keep the
//! three alike.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use crate::exec_mode::work_release::{WorkRelease, options, variable};
use crate::harness::{containers, object, objects, render_with_bundled_voters};
use crate::library::sidecar::ParentChart;

fn deployment(all: &[Value]) -> Value {
    object(all, "Deployment", "")["spec"].clone()
}

/// The `spec` of a Deployment with this container, after `quorate inject`. It has the name of the chart's.
fn injected(container: &Value, flags: &[&str]) -> Value {
    let labels = json!({"app": "orders"});
    let pod = json!({"terminationGracePeriodSeconds": 90, "containers": [container]});
    let manifest = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "release-quorate"},
        "spec": {"replicas": 3, "minReadySeconds": 10, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod}},
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, manifest.to_string()).unwrap();
    let mut inject = Command::new(env!("CARGO_BIN_EXE_quorate"));
    deployment(&objects(&stdout_of(
        inject.args(["inject", "--release=release"]).args(flags).arg(file.path()),
    )))
}

/// The container that the kubelet probes.
fn candidate(deployment: &Value) -> &Value {
    containers(&deployment["template"]["spec"]).find(|one| one["livenessProbe"].is_object()).unwrap()
}

/// A container's probes, with Kubernetes' defaults and with port numbers.
fn probes(container: &Value) -> [Value; 3] {
    ["startupProbe", "livenessProbe", "readinessProbe"].map(|key| {
        let mut probe = container[key].clone();
        assert!(probe.is_object(), "no {key} in {container}");
        probe.as_object_mut().unwrap().entry("successThreshold").or_insert(1.into());
        probe.as_object_mut().unwrap().entry("initialDelaySeconds").or_insert(0.into());
        let request = probe["httpGet"].as_object_mut().unwrap();
        request.entry("scheme").or_insert("HTTP".into());
        if let Some(port) =
            container["ports"].as_array().unwrap().iter().find(|one| one["name"] == request["port"])
        {
            request["port"] = port["containerPort"].clone();
        }
        probe
    })
}

/// What all three have to write alike. A setting of the Pod counts for its container.
fn shared_fields(deployment: &Value) -> Value {
    let container = candidate(deployment);
    let of_pod = &deployment["template"]["spec"]["securityContext"];
    let security = [
        "allowPrivilegeEscalation",
        "readOnlyRootFilesystem",
        "runAsNonRoot",
        "capabilities",
        "seccompProfile",
    ]
    .map(|key| container["securityContext"].get(key).unwrap_or(&of_pod[key]));
    let fields =
        ["POD_NAME", "POD_IP"].map(|name| &variable(container, name)["valueFrom"]["fieldRef"]["fieldPath"]);
    json!({
        "image": container["image"], "args": container["args"], "port": container["ports"][0]["containerPort"],
        "probes": probes(container), "resources": container["resources"], "security": security, "fields": fields,
    })
}

#[test]
fn charts_and_inject_render_same_candidate_container() {
    let consumer = ParentChart::new("helm-4");
    let worker = json!({"name": "orders", "image": "orders:v1"});
    for readiness in ["candidate", "leader"] {
        let chart =
            deployment(&render_with_bundled_voters("helm-4", &[&format!("--set=readiness={readiness}")]));
        let values =
            format!("--set=quorate.readiness={readiness},quorate.health.command=,quorate.health.image=");
        let library = deployment(&objects(&consumer.rendered("helm-4", &[&values])));
        let inject = injected(&worker, &["--mode=sidecar", "--readiness", readiness]);
        assert_eq!(shared_fields(&library), shared_fields(&chart), "the library chart, {readiness}");
        assert_eq!(shared_fields(&inject), shared_fields(&chart), "inject, {readiness}");
    }
}

/// The options of `exec` by flag, with JSON parsed.
fn parsed_options(container: &Value) -> BTreeMap<String, Value> {
    let parsed = |option: &String| {
        let (flag, value) = option.split_once('=').unwrap();
        (flag.to_owned(), serde_json::from_str(value).unwrap_or_else(|_| value.into()))
    };
    options(container).iter().map(parsed).collect()
}

#[test]
fn chart_and_inject_wrap_work_identically() {
    let work = json!({
        "command": ["orders"],
        "ports": [{"name": "web", "containerPort": 8080}],
        "startupProbe": {"tcpSocket": {"port": "web"}, "failureThreshold": 30},
        "livenessProbe": {"exec": {"command": ["test", "$(HOME)"]}},
        "readinessProbe": {"httpGet": {"port": "web", "path": "/ready"}, "periodSeconds": 2},
        "lifecycle": {"postStart": {"exec": {"command": ["warm"]}}, "preStop": {"sleep": {"seconds": 5}}, "stopSignal": "SIGINT"},
    });
    let mut container = work.clone();
    container["name"] = "orders".into();
    container["image"] = "orders:v1".into();

    for readiness in ["candidate", "leader"] {
        let values = json!({"work": work, "readiness": readiness, "minReadySeconds": 10, "terminationGracePeriodSeconds": 90});
        let both =
            [WorkRelease::new(&values).deployment(), injected(&container, &["--readiness", readiness])];
        let [chart, inject] = both.map(|deployment| {
            let pod = &deployment["template"]["spec"];
            let container = candidate(&deployment);
            let named = |list: &Value| list.as_array().unwrap().iter().find(|one| one["name"] == "quorate-state").cloned();
            json!({
                "options": parsed_options(container),
                "probes": probes(container),
                "program": [container["command"][0], pod["initContainers"][0]["image"], pod["initContainers"][0]["args"]],
                "drain": variable(container, "QUORATE_TIMING_DRAIN_TIMEOUT")["value"],
                "revision": variable(container, "POD_REVISION")["valueFrom"]["fieldRef"]["fieldPath"],
                "state": [named(&pod["volumes"]).unwrap(), named(&container["volumeMounts"]).unwrap()["mountPath"]],
                // Otherwise inject leaves the strategy to the workload.
                "strategy": (readiness == "leader").then(|| &deployment["strategy"]["rollingUpdate"]),
            })
        });

        assert_eq!(inject, chart, "{readiness}");
    }
}
