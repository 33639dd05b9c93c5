//! Finds Prometheus scrapes of the work, which always fail on a standby, and builds the relabeling rule that
//! skips standbys.

use serde_json::{Value, json};

use super::{Standbys, target_port};
use crate::Report;
use crate::fields::{self, items};
use crate::neighbours::{self, selector_matches};

const RELABELING_DOCS_REFERENCE: &str = "the rule in docs/reference/inject.md#scrapes-of-the-work";
/// The Prometheus meta label for the annotation `quorate.dev/injected`.
const RECORD_LABEL: &str = "__meta_kubernetes_pod_annotation_quorate_dev_injected";

/// The relabeling rule that drops standbys: pods that were injected with the leader label `key`, but do not
/// carry it now.
pub(crate) fn relabeling_rule(key: &str) -> Value {
    let label =
        format!("__meta_kubernetes_pod_label_{}", key.replace(|one: char| !one.is_ascii_alphanumeric(), "_"));
    json!({"action": "drop", "sourceLabels": [RECORD_LABEL, label], "regex": format!(r#".*"leaderLabel":"{key}".*;"#)})
}

pub(crate) fn is_quorate_relabeling(relabeling: &Value) -> bool {
    relabeling["sourceLabels"][0] == RECORD_LABEL
}

/// The key of a monitor's `spec` that lists its endpoints.
pub(crate) fn endpoints_key(monitor: &Value) -> &'static str {
    if monitor["kind"] == "PodMonitor" { "podMetricsEndpoints" } else { "endpoints" }
}

/// Whether an endpoint of a monitor scrapes the work in all pods.
pub(crate) fn scrapes_work(standbys: &Standbys, monitor: &Value, endpoint: &Value) -> bool {
    let selector = &monitor["spec"]["selector"];
    if !selects_namespace(monitor, standbys.workload.namespace.as_deref()) {
        return false;
    }
    if monitor["kind"] == "PodMonitor" {
        // Ignore a port name that no container here declares: the monitor means the pods of other workloads.
        let port = ["port", "portNumber", "targetPort"]
            .into_iter()
            .map(|key| &endpoint[key])
            .find(|port| !port.is_null());
        return selector_matches(selector, &standbys.template()["metadata"]["labels"])
            && port.is_none_or(|port| {
                is_work_port(standbys, port) && (port.is_number() || standbys.declared_port(port).is_some())
            });
    }
    let selected =
        standbys.services.iter().filter(|service| selector_matches(selector, &service["metadata"]["labels"]));
    let ports = selected.flat_map(|service| items(&service["spec"]["ports"]));
    ports.filter(|port| endpoint["port"].is_null() || port["name"] == endpoint["port"]).any(|port| {
        is_work_port(
            standbys,
            if endpoint["targetPort"].is_null() { target_port(port) } else { &endpoint["targetPort"] },
        )
    })
}

fn selects_namespace(monitor: &Value, namespace: Option<&str>) -> bool {
    let selector = &monitor["spec"]["namespaceSelector"];
    match items(&selector["matchNames"]) {
        _ if selector["any"] == true => true,
        [] => neighbours::namespaces_may_match(namespace, neighbours::namespace(monitor)),
        names => names.iter().any(|name| neighbours::namespaces_may_match(namespace, name.as_str())),
    }
}

/// Whether a port belongs to the work. Ports of the candidate and of other containers respond on standbys,
/// too.
fn is_work_port(standbys: &Standbys, port: &Value) -> bool {
    !standbys.is_candidates_port(port)
        && standbys
            .declared_port(port)
            .is_none_or(|(container, _)| fields::name(container) == standbys.record.container)
}

pub(super) fn warn_of_monitors(standbys: &Standbys, report: &mut Report) {
    let has_label = standbys.record.leader_label.is_some();
    for monitor in standbys.neighbours.monitors() {
        let scrapes_standbys = |endpoint: &Value| {
            scrapes_work(standbys, monitor, endpoint)
                && !(has_label && items(&endpoint["relabelings"]).iter().any(is_quorate_relabeling))
        };
        if items(&monitor["spec"][endpoints_key(monitor)]).iter().any(scrapes_standbys) {
            standbys.advise_leader_label(report);
            let remedy = if has_label {
                format!("add {RELABELING_DOCS_REFERENCE}")
            } else {
                "give --traffic leader".to_owned()
            };
            report.warn(format!(
                "the scrapes of {} fail on standbys, where the work does not run: {remedy}",
                neighbours::kind_and_name(monitor)
            ));
        }
    }
}

pub(super) fn warn_of_annotation(standbys: &Standbys, report: &mut Report) {
    let annotations = &standbys.template()["metadata"]["annotations"];
    let port = annotations["prometheus.io/port"].as_str().and_then(|port| port.trim().parse::<u16>().ok());
    if annotations["prometheus.io/scrape"] == "true" && is_work_port(standbys, &json!(port)) {
        standbys.advise_leader_label(report);
        let first = if standbys.record.leader_label.is_some() { "" } else { "give --traffic leader, and " };
        report.warn(format!(
            "scrapes by the annotation prometheus.io/scrape fail on standbys, where the work does not run: {first}give \
             Prometheus {RELABELING_DOCS_REFERENCE}"
        ));
    }
}
