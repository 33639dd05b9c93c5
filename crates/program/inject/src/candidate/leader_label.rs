//! Lets a candidate label its pod while it leads: adds the enabling variable and a token for the API server.

use serde_json::{Value, json};

use super::parts::PodParts;
use crate::fields::{self, items};
use crate::record::InjectionRecord;
use crate::{Mode, Report, Traffic};

pub(super) const ENABLE_VARIABLE: &str = "QUORATE_GATES_POD_LABEL_ENABLED";
const KEY_VARIABLE: &str = "QUORATE_GATES_POD_LABEL_KEY";
/// The default of `gates.podLabel.key`.
pub(crate) const DEFAULT_LABEL_KEY: &str = "quorate.dev/role";
/// The value of the label on the leader's pod.
pub(crate) const LEADER_LABEL_VALUE: &str = "leader";

const TOKEN_DIRECTORY: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The lifetime of Kubernetes' default tokens. Only tokens with exactly this lifetime are extended for
/// clients that never reload the file.
const TOKEN_EXPIRATION_SECONDS: u32 = 3607;

/// The token volume and its mount path, unless the candidate's container is certain to get a token. The
/// manifest does not show whether the `ServiceAccount` disables tokens. Kubernetes skips its own mount if the
/// path is taken.
pub(super) fn token_volume(parts: &PodParts) -> Option<(Value, String)> {
    let has_token = parts.settings.mode == Mode::Exec
        && (parts.pod["automountServiceAccountToken"] == true || existing_token_volume(parts).is_some());
    if parts.settings.traffic == Traffic::All || has_token {
        return None;
    }
    let file = |name: &str| json!([{"key": name, "path": name}]);
    let namespace =
        json!({"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}});
    let sources = json!([
        {"serviceAccountToken": {"path": "token", "expirationSeconds": TOKEN_EXPIRATION_SECONDS}},
        {"configMap": {"name": "kube-root-ca.crt", "items": file("ca.crt")}},
        {"downwardAPI": {"items": [namespace]}},
        // OpenShift also puts its service CA into this directory, and the work may need that file.
        {"configMap": {"name": "openshift-service-ca.crt", "items": file("service-ca.crt"), "optional": true}},
    ]);
    Some((json!({"name": "quorate-token", "projected": {"sources": sources}}), TOKEN_DIRECTORY.to_owned()))
}

/// The volume that the work's container already mounts at the token's path.
fn existing_token_volume<'a>(parts: &PodParts<'a>) -> Option<&'a Value> {
    let is_at_path = |mount: &&Value| {
        mount["mountPath"].as_str().map(|path| path.trim_end_matches('/')) == Some(TOKEN_DIRECTORY)
    };
    let mount = items(&parts.work["volumeMounts"]).iter().find(is_at_path)?;
    items(&parts.pod["volumes"]).iter().find(|volume| volume["name"] == mount["name"])
}

/// Saves the key of the leader's pod label in `record`, the description of this injection. Fails if the candidate
/// would be unable to set the label, or if the label would not identify the leader.
pub(super) fn record_label_key(
    parts: &PodParts,
    labels: &Value,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<(), String> {
    let name = fields::name(parts.work);
    let is_shared = parts.settings.mode == Mode::Exec;
    let own = |variable: &str| {
        items(&parts.work["env"]).iter().find(|own| is_shared && fields::name(own) == variable)
    };
    let key = match own(KEY_VARIABLE).map(|own| own["value"].as_str()) {
        None => DEFAULT_LABEL_KEY,
        Some(Some(key)) if !key.is_empty() && !key.contains('$') => key,
        Some(_) => {
            return Err(format!("--traffic leader needs the label's key: give {KEY_VARIABLE} a plain value"));
        }
    };
    if !labels[key].is_null() {
        return Err(format!("its pods all have the label {key}, which is for the leader alone: remove it"));
    }
    if is_shared && existing_token_volume(parts).is_some_and(|volume| volume["emptyDir"].is_object()) {
        return Err(format!(
            "the container {name} hides its token by an emptyDir at {TOKEN_DIRECTORY}, and the leader needs it to \
             label its pod: remove that mount, or give --readiness leader instead of --traffic leader"
        ));
    }
    report
        .change(format!("the leader's pod has the label {key}={LEADER_LABEL_VALUE} while its work is ready"));
    if is_shared && parts.pod["automountServiceAccountToken"] == false && token_volume(parts).is_some() {
        report.warn(format!(
            "despite automountServiceAccountToken: false, container {name} gets a token for the candidate, so the \
             work can use all rights of its ServiceAccount. --readiness leader needs no token"
        ));
    }
    if own("KUBECONFIG").is_some() {
        report.warn(
            "the container sets KUBECONFIG, which the candidate follows, too: it must lead to the pod's own cluster, \
             with the rights to label pods",
        );
    }
    record.leader_label = Some(key.to_owned());
    Ok(())
}
