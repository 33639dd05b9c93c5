//! Makes a `PodMonitor` or `ServiceMonitor` skip standbys, and undoes that change.
//!
//! The monitor gets a relabeling rule instead of a narrower selector, so it still scrapes other workloads,
//! the candidates, and the other containers.

use serde_json::Value;

use super::Backend;
use crate::fields::{self, items};
use crate::neighbours::{self, Neighbours};
use crate::record::RECORD_ANNOTATION;
use crate::standbys::Standbys;
use crate::standbys::scrapes::{endpoints_key, is_quorate_relabeling, relabeling_rule, scrapes_work};
use crate::{Report, live};

fn is_monitor(object: &Value) -> bool {
    matches!(neighbours::kind(object), Some("PodMonitor" | "ServiceMonitor"))
}

pub(super) fn was_edited_by_inject(object: &Value) -> bool {
    is_monitor(object) && object["metadata"]["annotations"][RECORD_ANNOTATION].is_string()
}

/// Adds or removes the rule that skips standbys. A workload outside the input may need the rule, so it is
/// removed only for a workload that drops its leader label, or with `removes_all`. `services` lists the
/// Services of each backend.
pub(super) fn update(
    object: &mut Value,
    backends: &[Backend],
    services: &[Vec<&Value>],
    neighbours: &Neighbours,
    removes_all: bool,
    reports: &mut Vec<Report>,
) {
    if !is_monitor(object) {
        return;
    }
    let name = neighbours::kind_and_name(object);
    let key = endpoints_key(object);
    let mut monitor = object.clone();
    restore(&mut monitor);
    let mut report_index = None;
    for (backend, services) in backends.iter().zip(services) {
        let Some(record) = backend.record.as_ref().or(backend.former_record.as_ref()) else { continue };
        let standbys =
            Standbys { workload: &backend.workload, object: &backend.object, record, neighbours, services };
        for (index, endpoint) in items(&object["spec"][key]).iter().enumerate() {
            if !scrapes_work(&standbys, object, endpoint) {
                continue;
            }
            if backend.leader_label().or(backend.former_leader_label()).is_some() {
                report_index = report_index.or(backend.report);
            }
            if let Some(label) = backend.leader_label()
                && standbys.are_idle()
            {
                add_relabeling_rule(&mut monitor, index, label);
            }
        }
    }
    if fields::without_nulls(&monitor) == fields::without_nulls(object)
        || report_index.is_none() && !removes_all
    {
        return;
    }
    let index = report_index.unwrap_or_else(|| {
        reports.push(Report::new(&name));
        reports.len() - 1
    });
    let targets = if was_edited_by_inject(&monitor) { "the leader alone" } else { "all pods again" };
    reports[index].change(format!("{name} scrapes the work of {targets}"));
    live::strip_server_fields(&mut monitor);
    *object = monitor;
}

fn add_relabeling_rule(monitor: &mut Value, index: usize, label: &str) {
    let key = endpoints_key(monitor);
    let rule = relabeling_rule(label);
    let endpoint = &mut monitor["spec"][key][index];
    if !items(&endpoint["relabelings"]).contains(&rule)
        && let Some(endpoint) = endpoint.as_object_mut()
        && fields::append(endpoint, "relabelings", vec![rule]).is_ok()
        && let Ok(annotations) = fields::ensure_mapping_at(monitor, &["metadata", "annotations"])
    {
        annotations.insert(RECORD_ANNOTATION.into(), "relabelings".into());
    }
}

fn restore(monitor: &mut Value) {
    if !was_edited_by_inject(monitor) {
        return;
    }
    let path = format!("/spec/{}", endpoints_key(monitor));
    let endpoints = monitor.pointer_mut(&path).and_then(Value::as_array_mut).into_iter().flatten();
    for endpoint in endpoints.filter_map(Value::as_object_mut) {
        let all = endpoint.get("relabelings").map_or(&[][..], items);
        if all.iter().any(is_quorate_relabeling) {
            let own: Vec<Value> = all.iter().filter(|one| !is_quorate_relabeling(one)).cloned().collect();
            fields::replace(endpoint, "relabelings", if own.is_empty() { Value::Null } else { own.into() });
        }
    }
    if let Ok(metadata) = fields::ensure_mapping_at(monitor, &["metadata"]) {
        fields::remove_named(metadata, "annotations", &[RECORD_ANNOTATION]);
    }
}
