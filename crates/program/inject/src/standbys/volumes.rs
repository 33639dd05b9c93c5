//! Volumes that do not follow the work to the next leader.

use serde_json::Value;

use super::Standbys;
use crate::Report;
use crate::fields::{self, items};

const REMEDY: &str = "use one ReadWriteMany volume, or keep the state in a database";

pub(super) fn warn(standbys: &Standbys, report: &mut Report) {
    let mounts = standbys.work().map_or(&[][..], |work| items(&work["volumeMounts"]));
    let templates = items(&standbys.object["spec"]["volumeClaimTemplates"]).iter();
    let of_each_pod: Vec<&str> = templates.map(|claim| fields::name(&claim["metadata"])).collect();
    for name in of_each_pod.iter().filter(|name| mounts.iter().any(|mount| fields::name(mount) == **name)) {
        report.warn(format!(
            "each pod has a disk {name} of its own (volumeClaimTemplates), so the next leader does not find what this one \
             has stored: {REMEDY}"
        ));
    }
    // Any container of a pod keeps it from starting. The injector also sees the claims that were made from templates.
    let volumes = items(&standbys.template()["spec"]["volumes"]).iter();
    for volume in volumes.filter(|volume| !of_each_pod.contains(&fields::name(volume))) {
        if let Some(name) = volume["persistentVolumeClaim"]["claimName"].as_str()
            && let Some(problem) = problem(name, standbys.neighbours.claim(standbys.workload, name))
        {
            report.warn(format!("{problem}: {REMEDY}"));
        }
    }
}

fn problem(name: &str, claim: Option<&Value>) -> Option<String> {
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
