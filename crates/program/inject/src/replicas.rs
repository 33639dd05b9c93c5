//! Sets a workload's replica count. Later injections keep the count, and only a removal restores the
//! original.
//!
//! If a workload was scaled to 0 for its injection, the original count is unknown. A removal then sets one
//! replica, because without a candidate every pod works.

use serde_json::Value;

use crate::fields::ShapeError;
use crate::neighbours::Neighbours;
use crate::record::InjectionRecord;
use crate::views::{Resource, ResourceMut};
use crate::workload::Workload;
use crate::{Report, Settings};

const REPLICAS_KEY: &str = "replicas";
/// The workload annotation that marks an injection at 0 replicas. It is not part of the [`InjectionRecord`],
/// because a change of the pod template would replace the pods.
const INJECTED_AT_ZERO_ANNOTATION: &str = "quorate.dev/injected-from-zero";

/// Applies `--replicas`, or keeps the count of `before`, the workload as it was read. In `workload`, undoing
/// the `former` injection has restored an older count.
pub(crate) fn set(
    workload: &mut Workload,
    before: &Workload,
    settings: &Settings,
    former: Option<&InjectionRecord>,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<(), ShapeError> {
    let current = before.spec().raw_replicas();
    let desired = applicable_replicas(workload, settings.replicas, report);
    let mut original = former.and_then(|former| former.former_spec.get(REPLICAS_KEY));
    if let Some(desired) = desired.as_ref().filter(|desired| *desired != current) {
        report.change(format!("{REPLICAS_KEY}: {desired}"));
        original = original.or((*current != 0).then_some(current));
    }
    // The record is part of the pod template. If it lacked the count whenever the flag equals it, a pipeline that only
    // scales would replace all pods.
    if desired.is_some() && former.is_none() && !before.is_live() {
        original = (*current != 0).then_some(current);
    }
    if desired.is_some() || original.is_some() {
        workload.spec_mut()?.replicas().replace(desired.unwrap_or_else(|| current.clone()));
    }
    record.former_spec.extend(original.map(|original| (REPLICAS_KEY.to_owned(), original.clone())));

    if *current == 0 && original.is_none() && !record.is_agent() {
        workload.object.set_annotation(INJECTED_AT_ZERO_ANNOTATION, "true")?;
        let pods = workload.spec().replica_count();
        if former.is_none() && pods > 1 {
            report.remark(format!(
                "`kubectl rollout undo` would remove the candidate, and all {pods} pods would work at once: go back \
                 with inject --remove"
            ));
        }
    } else if former.is_none() {
        // A rollback may have left the annotation behind.
        workload.object.remove_annotations(&[INJECTED_AT_ZERO_ANNOTATION]);
    }
    Ok(())
}

/// Whether the workload was scaled to 0 when it was injected, so that all its pods have a candidate.
pub(crate) fn was_injected_at_zero_replicas(workload: &Workload) -> bool {
    workload.metadata().annotation(INJECTED_AT_ZERO_ANNOTATION) == Some("true")
}

/// Sets the replica count of `workload` after its injection was undone. A workload at 0 replicas stays at 0
/// unless `desired` is given.
pub(crate) fn finish_removal(
    workload: &mut Workload,
    before: &Workload,
    desired: Option<u16>,
    report: &mut Report,
) -> Result<(), ShapeError> {
    workload.object.remove_annotations(&[INJECTED_AT_ZERO_ANNOTATION]);

    let restored = workload.spec().replica_count();
    if let Some(desired) = applicable_replicas(workload, desired, report) {
        report.change(format!("{REPLICAS_KEY}: {desired}"));
        workload.spec_mut()?.replicas().replace(desired);
    } else if before.spec().replica_count() == 0 {
        workload.spec_mut()?.replicas().replace(0.into());
    } else if was_injected_at_zero_replicas(before) {
        report.change(format!(
            "{REPLICAS_KEY}: 1, because it was injected at 0; --replicas sets another number"
        ));
        workload.spec_mut()?.replicas().replace(1.into());
    } else if restored != before.spec().replica_count() {
        report.change(format!("{REPLICAS_KEY}: {restored}, as before --replicas"));
    }
    Ok(())
}

/// Warns of each way in which two pods may work at once, now that `workload` has no candidate.
pub(crate) fn warn_of_parallel_work(
    workload: &Workload,
    before: &Workload,
    neighbours: &Neighbours,
    report: &mut Report,
) {
    if workload.has_injector_label() {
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
    match workload.spec().replica_count() {
        0 => report.remark("it has 0 replicas, and each pod that you start will work"),
        1 if before.is_fully_scaled_down() || workload.spec().strategy().is_recreate() => {}
        1 => {
            report.warn(format!(
                "during this rollout the new pod may work at the same time as the old leader: {remedy}"
            ));
        }
        pods => report.warn(format!("all {pods} pods will work at once: {remedy}")),
    }

    if let Some(autoscaler) = neighbours.autoscaler(workload).filter(|one| one.max_replicas() != Some(1)) {
        report.warn(format!(
            "{} may start more pods, and all of them would work: delete that autoscaler first if only one pod may work",
            autoscaler.kind_and_name()
        ));
    }
}

/// The value of `--replicas`, if this kind of workload has replicas.
fn applicable_replicas(workload: &Workload, desired: Option<u16>, report: &mut Report) -> Option<Value> {
    if desired.is_some() && !workload.has_replicas() {
        report.remark(format!("--replicas does not apply to a {}", workload.kind));
        return None;
    }
    desired.map(Value::from)
}
