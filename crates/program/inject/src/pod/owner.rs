//! Finds the workload of a pod by its owner references.
//!
//! Names and labels are never used to guess: if two pods of one workload got different elections, both would
//! lead.

use serde_json::Value;

use crate::fields::items;
use crate::workload::{Kind, Workload};

/// The owner kinds that are fetched from the API server, as group, version and kind. For a Deployment or
/// `CronJob`, the name in the reference is enough.
const FETCHED_OWNER_KINDS: [(&str, &str, &str); 5] = [
    ("apps", "v1", "ReplicaSet"),
    ("apps", "v1", "StatefulSet"),
    ("apps", "v1", "DaemonSet"),
    ("batch", "v1", "Job"),
    ("argoproj.io", "v1alpha1", "Rollout"),
];

/// An owner reference to the controller of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner<'a> {
    /// The owner's API group, such as `apps`.
    pub group: &'a str,
    /// The owner's API version without the group, such as `v1`.
    pub version: &'a str,
    /// The owner's kind, such as `ReplicaSet`.
    pub kind: &'a str,
    /// The owner's name, in the namespace of the owned object.
    pub name: &'a str,
    /// The UID that distinguishes the owner from an earlier or later object of the same name.
    pub uid: &'a str,
}

impl<'a> Owner<'a> {
    /// The next owner of the pod to fetch, given the `owners` fetched so far. `None` if no more are needed.
    #[must_use]
    pub fn next(pod: &'a Value, owners: &'a [Value]) -> Option<Self> {
        let owner = match owners {
            [] => Self::of(pod),
            [controller] => Self::of(controller).filter(|above| above.kind == "Rollout"),
            _ => None,
        };
        owner.filter(|owner| FETCHED_OWNER_KINDS.contains(&(owner.group, owner.version, owner.kind)))
    }

    fn of(object: &'a Value) -> Option<Self> {
        // Accept any CronJob owner, because some versions of `kubectl create job --from` do not mark it as the controller.
        let is_controller = |owner: &&Value| owner["controller"] == true || owner["kind"] == "CronJob";
        let owner = items(&object["metadata"]["ownerReferences"]).iter().find(is_controller)?;
        let text = |key: &str| owner[key].as_str().unwrap_or_default();
        let (group, version) = text("apiVersion").split_once('/').unwrap_or(("", text("apiVersion")));
        Some(Self { group, version, kind: text("kind"), name: text("name"), uid: text("uid") })
    }
}

/// The pod's workload, as `quorate inject` would identify it. The error says why the workload is unknown.
pub(super) fn workload(pod: &Value, owners: &[Value]) -> Result<Workload, String> {
    let own = Owner::of(pod).ok_or("it has no owner")?;
    let controller =
        owners.first().ok_or_else(|| format!("its owner is of the unknown kind {}", own.kind))?;
    let above = Owner::of(controller).map(|above| (above.group, above.kind, above.name));
    let (kind, name) = match (own.kind, above, owners) {
        ("StatefulSet", ..) => (Kind::StatefulSet, own.name),
        ("DaemonSet", ..) => (Kind::DaemonSet, own.name),
        ("ReplicaSet", Some(("apps", "Deployment", name)), _) => (Kind::Deployment, name),
        ("ReplicaSet", Some((.., name)), [_, rollout]) => rollout_workload(name, rollout)?,
        ("Job", Some(("batch", "CronJob", name)), _) => (Kind::CronJob, name),
        ("Job", None, _) if is_created_by_cron_job(controller) => {
            return Err("its Job has lost its CronJob".into());
        }
        ("Job", None, _) => (Kind::Job, manifest_name(controller)),
        (kind, None, _) => return Err(format!("its {kind} has no owner")),
        (kind, Some((_, above, _)), _) => {
            return Err(format!("the owner of its {kind} is of the unknown kind {above}"));
        }
    };
    Ok(Workload { kind, name: name.into(), namespace: namespace(pod) })
}

/// The desired replicas of the workload that owns a `ReplicaSet`. During a rollout the `ReplicaSet` itself
/// has fewer.
pub(super) fn desired_replicas(controller: &Value) -> Option<u64> {
    let keys = ["deployment.kubernetes.io/desired-replicas", "rollout.argoproj.io/desired-replicas"];
    keys.iter().find_map(|key| controller["metadata"]["annotations"][key].as_str()?.parse().ok())
}

/// Whether a Job's annotations show that a `CronJob` created it. A restore from a backup drops owner
/// references, and a `CronJob` adopts no Jobs.
fn is_created_by_cron_job(job: &Value) -> bool {
    let marks = ["batch.kubernetes.io/cronjob-scheduled-timestamp", "cronjob.kubernetes.io/instantiate"];
    marks.iter().any(|mark| job["metadata"]["annotations"][mark].is_string())
}

/// The kind and name that determine a Rollout's election. A Rollout that takes its template from a Deployment
/// shares the Deployment's election, because the Deployment's pods run until it is scaled down.
fn rollout_workload<'a>(name: &'a str, rollout: &'a Value) -> Result<(Kind, &'a str), String> {
    let source = &rollout["spec"]["workloadRef"];
    match (source["kind"].as_str(), source["name"].as_str()) {
        (_, None) => Ok((Kind::Rollout, name)),
        (Some("Deployment"), Some(deployment)) => Ok((Kind::Deployment, deployment)),
        _ => Err("the workloadRef of its Rollout names no Deployment".into()),
    }
}

/// A stand-in workload for a pod with an unknown owner and an explicit election. The stand-in has no
/// revisions, and so no trials.
pub(super) fn standalone_workload(pod: &Value) -> Workload {
    let ends = matches!(pod["spec"]["restartPolicy"].as_str(), Some("Never" | "OnFailure"));
    let kind = if ends { Kind::Job } else { Kind::Pod };
    Workload { kind, name: manifest_name(pod).into(), namespace: namespace(pod) }
}

/// The name as written in the object's manifest: the `generateName` prefix if there is one, and otherwise
/// `name`.
fn manifest_name(object: &Value) -> &str {
    let text = |key: &str| object["metadata"][key].as_str().filter(|text| !text.is_empty());
    text("generateName").map(|prefix| prefix.trim_end_matches('-')).or(text("name")).unwrap_or_default()
}

fn namespace(pod: &Value) -> Option<String> {
    pod["metadata"]["namespace"].as_str().map(Into::into)
}
