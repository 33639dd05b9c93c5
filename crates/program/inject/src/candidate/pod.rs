//! Pod-level changes for the candidate: pull secrets for Quorate's image, and the annotation that allows
//! eviction.

use serde_json::{Value, json};

use super::parts::PROGRAM_VOLUME;
use crate::fields::{self, Object, items};
use crate::record::InjectionRecord;
use crate::workload::Workload;
use crate::{Report, Settings};

/// cluster-autoscaler keeps a node that has an `emptyDir` on disk, unless this annotation of the pod lists the volume.
const SAFE_TO_EVICT_ANNOTATION: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";

pub(super) fn add_pull_secrets(
    spec: &mut Object,
    settings: &Settings,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<(), String> {
    let own = super::names(spec.get("imagePullSecrets").map_or(&[], items));
    for name in &settings.pull_secrets {
        if !own.contains(name) && !record.pull_secrets.contains(name) {
            record.pull_secrets.push(name.clone());
        }
    }
    if own.is_empty() && !record.pull_secrets.is_empty() {
        report.warn(
            "a pod with imagePullSecrets gets none from its ServiceAccount: if the work's image needs those, give \
             them by --image-pull-secret, too",
        );
    }
    let added = record.pull_secrets.iter().map(|name| json!({"name": name}));
    fields::append(spec, "imagePullSecrets", added.collect())
}

pub(super) fn allow_eviction(
    workload: &Workload,
    object: &mut Value,
    record: &mut InjectionRecord,
) -> Result<(), String> {
    let annotations = workload.template_mapping_mut(object, &["metadata", "annotations"])?;
    let volumes = match annotations.get(SAFE_TO_EVICT_ANNOTATION).and_then(Value::as_str) {
        Some(own) if own.split(',').any(|volume| volume == PROGRAM_VOLUME) => return Ok(()),
        Some(own) => format!("{own},{PROGRAM_VOLUME}"),
        None => PROGRAM_VOLUME.to_owned(),
    };
    annotations.insert(SAFE_TO_EVICT_ANNOTATION.into(), volumes.into());
    record.is_evictable = true;
    Ok(())
}

/// Undoes [`allow_eviction`]. Volumes that were listed since then stay.
pub(crate) fn undo_allow_eviction(metadata: &mut Object) {
    let Some(Value::Object(annotations)) = metadata.get_mut("annotations") else { return };
    let Some(listed) = annotations.get(SAFE_TO_EVICT_ANNOTATION).and_then(Value::as_str) else { return };
    let own: Vec<&str> = listed.split(',').filter(|volume| *volume != PROGRAM_VOLUME).collect();
    let own = if own.is_empty() { Value::Null } else { own.join(",").into() };
    fields::replace(annotations, SAFE_TO_EVICT_ANNOTATION, own);
}
