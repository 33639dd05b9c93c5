//! Makes an object from `kubectl get` fit for `kubectl apply`.
//!
//! `apply` merges. It removes a field only if the last `apply` had set it, or if the manifest sets it to null. An object
//! that Helm or `kubectl create` made would otherwise keep the handler of its former probe next to the new one.

use serde_json::Value;

use crate::Report;
use crate::fields::{self, items};
use crate::record::RECORD_ANNOTATION;
use crate::workload::{Kind, Workload};

/// The metadata fields that the API server writes. If a `resourceVersion` gets into the last applied
/// configuration, every later `apply` of a manifest without that field fails.
const SERVER_SET_METADATA: [&str; 6] =
    ["creationTimestamp", "generation", "managedFields", "resourceVersion", "selfLink", "uid"];
const CONTROLLER_ANNOTATIONS: [&str; 3] = [
    "deployment.kubernetes.io/revision",
    "rollout.argoproj.io/revision",
    "deprecated.daemonset.template.generation",
];
const GENERATED_JOB_LABELS: [&str; 2] = ["controller-uid", "batch.kubernetes.io/controller-uid"];

pub(crate) fn prepare_for_apply(workload: &Workload, before: &Value, after: &mut Value, report: &mut Report) {
    let is_live = is_live(before);
    if is_live {
        strip_server_fields(after);
        match workload.kind {
            Kind::Job => prepare_job_for_recreation(workload, after, report),
            Kind::StatefulSet => keep_pod_management_policy(workload, before, after, report),
            _ => {}
        }
        warn_of_helm(workload, after, report);
        let is_injected = workload.template(before)["metadata"]["annotations"][RECORD_ANNOTATION].is_string();
        if is_injected && workload.kind != Kind::Job && !is_injection_applied(before) {
            report.warn(
                "`kubectl apply` did not inject it, and would leave parts of the former candidate behind: use \
                 `kubectl replace -f -`, or the tool that deployed it",
            );
        }
    }
    if let Some(spec) = after.get_mut("spec") {
        set_removed_fields_to_null(&before["spec"], spec, is_live && workload.kind != Kind::Job);
    }
}

pub(crate) fn is_live(object: &Value) -> bool {
    ["uid", "resourceVersion"].iter().any(|key| object["metadata"][key].is_string())
}

/// Whether the injection was deployed by `kubectl apply`. Only then can `apply` remove the injected fields.
pub(crate) fn is_injection_applied(object: &Value) -> bool {
    let applied = &object["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"];
    applied.as_str().is_some_and(|text| text.contains(RECORD_ANNOTATION))
}

/// Warns if Helm manages the injected workload. Helm 3 would merge the chart's probes with the candidate's
/// probes, and Helm 4 refuses fields that kubectl has changed.
fn warn_of_helm(workload: &Workload, object: &Value, report: &mut Report) {
    let is_injected = workload.template(object)["metadata"]["annotations"][RECORD_ANNOTATION].is_string();
    if is_injected && object["metadata"]["annotations"]["meta.helm.sh/release-name"].is_string() {
        report.warn(
            "Helm manages it, and after `kubectl apply` the next `helm upgrade` fails or breaks its pods. Make inject \
             the post-renderer of that release instead (docs/kubernetes/install.md); if this is applied already, Helm 4 also \
             needs --force-conflicts",
        );
    }
}

pub(crate) fn strip_server_fields(object: &mut Value) {
    let Some(object) = object.as_object_mut() else { return };
    object.remove("status");
    fields::remove_named(object, "metadata", &SERVER_SET_METADATA);
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        fields::remove_named(metadata, "annotations", &CONTROLLER_ANNOTATIONS);
    }
}

fn prepare_job_for_recreation(workload: &Workload, job: &mut Value, report: &mut Report) {
    report.warn(
        "the pods of a Job cannot be changed: `kubectl replace --force -f -` deletes it and runs it again",
    );
    if job["spec"]["manualSelector"] == true {
        return;
    }
    if let Ok(spec) = fields::ensure_mapping_at(job, &["spec"]) {
        spec.remove("selector");
    }
    if let Ok(metadata) = fields::ensure_mapping_at(job, &["metadata"]) {
        fields::remove_named(metadata, "labels", &GENERATED_JOB_LABELS);
    }
    if let Ok(metadata) = workload.template_mapping_mut(job, &["metadata"]) {
        fields::remove_named(metadata, "labels", &GENERATED_JOB_LABELS);
    }
}

/// Handles the immutable `podManagementPolicy` of a `StatefulSet`: keeps `Parallel`, or explains how to
/// switch to it.
fn keep_pod_management_policy(workload: &Workload, before: &Value, after: &mut Value, report: &mut Report) {
    let is_parallel = |object: &Value| object["spec"]["podManagementPolicy"] == "Parallel";
    match (is_parallel(before), is_parallel(after), fields::ensure_mapping_at(after, &["spec"])) {
        (true, false, Ok(spec)) => {
            spec.insert("podManagementPolicy".into(), "Parallel".into());
            report.change("podManagementPolicy stays Parallel, because Kubernetes does not let it change");
        }
        (false, true, _) => report.warn(format!(
            "Kubernetes refuses to change podManagementPolicy. Write this output to a file, run `kubectl delete {} \
             --cascade=orphan`, which leaves pods and volumes, then apply the file",
            workload.kubectl_arguments()
        )),
        _ => {}
    }
}

/// Adds an explicit null for each field that `before` has and `after` lacks. Without `is_for_all`, only
/// restores the nulls that an earlier run wrote into `before`.
fn set_removed_fields_to_null(before: &Value, after: &mut Value, is_for_all: bool) {
    let (Some(before), Some(after)) = (before.as_object(), after.as_object_mut()) else { return };
    for (key, former) in before {
        match after.get_mut(key) {
            None if is_for_all || former.is_null() => _ = after.insert(key.clone(), Value::Null),
            // Add no nulls to labels and annotations, where `kubectl replace` would read null as an empty string.
            Some(_) if key == "labels" || key == "annotations" => {}
            Some(Value::Array(containers)) if key == "containers" => {
                for (former, container) in items(former).iter().zip(containers) {
                    set_removed_fields_to_null(former, container, is_for_all);
                }
            }
            Some(inner) => set_removed_fields_to_null(former, inner, is_for_all),
            None => {}
        }
    }
}
