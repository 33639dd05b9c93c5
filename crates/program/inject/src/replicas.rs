//! Sets a workload's replica count. Later injections keep the count, and only a removal restores the
//! original.
//!
//! If a workload was scaled to 0 for its injection, the original count is unknown. A removal then sets one
//! replica, because without a candidate every pod works.

use serde_json::Value;

use crate::neighbours::{self, Neighbours};
use crate::record::InjectionRecord;
use crate::workload::Workload;
use crate::{Report, Settings, fields};

const REPLICAS_KEY: &str = "replicas";
/// The workload annotation that marks an injection at 0 replicas. It is not part of the [`InjectionRecord`], because the pod
/// templates written for released Quorate versions must stay the same.
const INJECTED_AT_ZERO_ANNOTATION: &str = "quorate.dev/injected-from-zero";

/// Applies `--replicas`, or keeps the count of `before`, the workload as it was read. In `object`, undoing
/// the `former` injection has restored an older count.
pub(crate) fn set(
    workload: &Workload,
    before: &Value,
    object: &mut Value,
    settings: &Settings,
    former: Option<&InjectionRecord>,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<(), String> {
    let current = &before["spec"][REPLICAS_KEY];
    let desired = applicable_replicas(workload, settings.replicas, report);
    let mut original = former.and_then(|former| former.former_spec.get(REPLICAS_KEY));
    if let Some(desired) = desired.as_ref().filter(|desired| *desired != current) {
        report.change(format!("{REPLICAS_KEY}: {desired}"));
        original = original.or((*current != 0).then_some(current));
    }
    if desired.is_some() || original.is_some() {
        fields::replace(
            fields::ensure_mapping_at(object, &["spec"])?,
            REPLICAS_KEY,
            desired.unwrap_or_else(|| current.clone()),
        );
    }
    record.former_spec.extend(original.map(|original| (REPLICAS_KEY.to_owned(), original.clone())));

    if *current == 0 && original.is_none() && !record.is_agent() {
        fields::ensure_mapping_at(object, &["metadata", "annotations"])?
            .insert(INJECTED_AT_ZERO_ANNOTATION.into(), "true".into());
        if former.is_none() && replica_count(object) > 1 {
            report.note(format!(
                "`kubectl rollout undo` would remove the candidate, and all {} pods would work at once: go back with \
                 inject --remove",
                replica_count(object)
            ));
        }
    } else if former.is_none() {
        // A rollback, or a removal by version 0.3.0, may have left the annotation behind.
        remove_annotation(object);
    }
    Ok(())
}

/// Whether the workload was scaled to 0 when it was injected, so that all its pods have a candidate.
pub(crate) fn was_injected_at_zero_replicas(object: &Value) -> bool {
    object["metadata"]["annotations"][INJECTED_AT_ZERO_ANNOTATION] == "true"
}

/// Sets the replica count of `object` after its injection was undone. A workload at 0 replicas stays at 0
/// unless `desired` is given.
pub(crate) fn finish_removal(
    workload: &Workload,
    before: &Value,
    object: &mut Value,
    desired: Option<u16>,
    report: &mut Report,
) {
    remove_annotation(object);
    if let Some(desired) = applicable_replicas(workload, desired, report) {
        report.change(format!("{REPLICAS_KEY}: {desired}"));
        object["spec"][REPLICAS_KEY] = desired;
    } else if replica_count(before) == 0 {
        object["spec"][REPLICAS_KEY] = 0.into();
    } else if was_injected_at_zero_replicas(before) {
        report.change(format!(
            "{REPLICAS_KEY}: 1, because it was injected at 0; --replicas sets another number"
        ));
        object["spec"][REPLICAS_KEY] = 1.into();
    } else if replica_count(object) != replica_count(before) {
        report.change(format!("{REPLICAS_KEY}: {}, as before --replicas", replica_count(object)));
    }
}

/// Warns of each way in which two pods may work at once, now that `object` has no candidate.
pub(crate) fn warn_of_parallel_work(
    workload: &Workload,
    before: &Value,
    object: &Value,
    neighbours: &Neighbours,
    report: &mut Report,
) {
    if workload.has_injector_label(object) {
        report.warn(
            "all pods will work at once again, unless the injector serves their label quorate.dev/inject",
        );
        return;
    }
    if !workload.has_replicas() {
        report.warn("all pods will work at once again");
        return;
    }
    let remedy = format!(
        "if only one may work, first run `kubectl scale {} --replicas 0`, wait until the pods are gone, and give \
         --replicas 1",
        workload.kubectl_arguments()
    );
    match replica_count(object) {
        0 => report.note("it stays at 0 replicas, and each pod that you start will work"),
        1 if is_fully_scaled_down(before) || object["spec"]["strategy"]["type"] == "Recreate" => {}
        1 => {
            report.warn(format!(
                "during this rollout the new pod may work at the same time as the old leader: {remedy}"
            ));
        }
        pods => report.warn(format!("all {pods} pods will work at once: {remedy}")),
    }
    if let Some(autoscaler) = neighbours.autoscaler(workload).filter(|one| one["spec"]["maxReplicas"] != 1) {
        report.warn(format!(
            "{} may start more pods, and all of them would work: delete that autoscaler first if only one pod may work",
            neighbours::kind_and_name(autoscaler)
        ));
    }
}

/// Whether the workload is scaled to 0, and its status shows no pods.
pub(crate) fn is_fully_scaled_down(object: &Value) -> bool {
    replica_count(object) == 0 && object["status"][REPLICAS_KEY].as_u64().unwrap_or(0) == 0
}

fn replica_count(object: &Value) -> u64 {
    object["spec"][REPLICAS_KEY].as_u64().unwrap_or(1)
}

/// The value of `--replicas`, if this kind of workload has replicas.
fn applicable_replicas(workload: &Workload, desired: Option<u16>, report: &mut Report) -> Option<Value> {
    if desired.is_some() && !workload.has_replicas() {
        report.note(format!("--replicas does not apply to a {}", workload.kind));
        return None;
    }
    desired.map(Value::from)
}

fn remove_annotation(object: &mut Value) {
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        fields::remove_named(metadata, "annotations", &[INJECTED_AT_ZERO_ANNOTATION]);
    }
}
