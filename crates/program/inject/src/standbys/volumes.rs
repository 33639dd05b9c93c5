//! Warns of volumes whose data the next leader cannot reach, or whose content a rollout changes in the old
//! pods.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Standbys;
use crate::fields::{self, items};
use crate::{Report, rollout};

const REMEDY: &str = "use one ReadWriteMany volume, or keep the state in a database";
/// The config maps that the platform writes, and that no release of the application changes.
const PLATFORM_CONFIG_MAPS: [&str; 3] =
    ["kube-root-ca.crt", "openshift-service-ca.crt", "istio-ca-root-cert"];

pub(super) fn warn(standbys: &Standbys, report: &mut Report) {
    let mounts = standbys.work_container().map_or(&[][..], |work| items(&work["volumeMounts"]));
    if rollout::has_revision(standbys.workload, standbys.object) {
        warn_of_config_maps(standbys, mounts, report);
    }
    let templates = items(&standbys.object["spec"]["volumeClaimTemplates"]).iter();
    let of_each_pod: Vec<&str> = templates.map(|claim| fields::name(&claim["metadata"])).collect();
    for name in of_each_pod.iter().filter(|name| mounts.iter().any(|mount| fields::name(mount) == **name)) {
        report.warn(format!(
            "each pod has a disk {name} of its own (volumeClaimTemplates), so the next leader does not find what this one \
             has stored: {REMEDY}"
        ));
    }
    // Check all volume claims of the pod, because any of them can block its start. Skip claims from
    // `volumeClaimTemplates`, which each pod has to itself, and which appear as volumes when the injector sees the
    // pod.
    let volumes = items(&standbys.template()["spec"]["volumes"]).iter();
    for volume in volumes.filter(|volume| !of_each_pod.contains(&fields::name(volume))) {
        if let Some(name) = volume["persistentVolumeClaim"]["claimName"].as_str()
            && let Some(problem) = access_mode_problem(
                name,
                standbys.neighbours.find_by_name("PersistentVolumeClaim", name, standbys.workload),
            )
        {
            report.warn(format!("{problem}: {REMEDY}"));
        }
    }
}

/// Warns of mutable config maps. After a failed trial the old work restarts in its container, where the
/// kubelet has already updated the mounted files, except for `subPath` mounts.
fn warn_of_config_maps(standbys: &Standbys, mounts: &[Value], report: &mut Report) {
    let is_whole = |mount: &Value| {
        ["subPath", "subPathExpr"].iter().all(|key| mount[key].as_str().is_none_or(str::is_empty))
    };
    let is_updated = |volume: &&Value| {
        mounts.iter().any(|mount| mount["name"] == volume["name"] && is_whole(mount))
            && !standbys.record.volumes.iter().any(|added| added == fields::name(volume))
    };
    let may_change = |name: &&str| {
        let known = standbys.neighbours.find_by_name("ConfigMap", name, standbys.workload);
        !PLATFORM_CONFIG_MAPS.contains(name)
            && !ends_in_hash(name)
            && known.is_none_or(|one| one["immutable"] != true)
    };
    let volumes = items(&standbys.template()["spec"]["volumes"]).iter().filter(is_updated);
    let sources = volumes.flat_map(|volume| items(&volume["projected"]["sources"]).iter().chain([volume]));
    let names: BTreeSet<&str> =
        sources.filter_map(|source| source["configMap"]["name"].as_str()).filter(may_change).collect();
    if !names.is_empty() {
        report.warn(format!(
            "a mistake in configmap/{} also reaches the old pods, whose work then cannot start again after a trial: end \
             the name with a hash of the content (docs/kubernetes/rollouts.md#what-a-trial-can-cost)",
            Vec::from_iter(names).join(" or configmap/")
        ));
    }
}

/// Whether a name ends in a content hash: eight or more hexadecimal digits, or the ten characters that
/// Kustomize appends.
fn ends_in_hash(name: &str) -> bool {
    let end = name.rsplit(['-', '.']).next().unwrap_or_default();
    end.len() >= 8 && end.chars().all(|one| one.is_ascii_hexdigit())
        || end.len() == 10 && end.chars().all(|one| "2456789bcdfghkmt".contains(one))
}

fn access_mode_problem(name: &str, claim: Option<&Value>) -> Option<String> {
    let Some(claim) = claim else {
        return Some(format!("if the claim {name} is ReadWriteOnce, a standby on another node never starts"));
    };
    let has = |mode: &str| items(&claim["spec"]["accessModes"]).iter().any(|own| own == mode);
    if has("ReadWriteOncePod") {
        Some(format!("the claim {name} is ReadWriteOncePod, so no standby starts"))
    } else {
        (!has("ReadWriteMany") && !has("ReadOnlyMany"))
            .then(|| format!("the claim {name} is ReadWriteOnce, so a standby on another node never starts"))
    }
}
