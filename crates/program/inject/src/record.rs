//! Records the additions and replacements of an injection, and undoes them.
//!
//! The record is an annotation of the pod template, so `kubectl rollout undo` restores it with the template.
//! The record is not a copy of the workload: later changes, such as a new image or new arguments, survive an
//! undo.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::candidate::{CONTAINER_AND_PORT_NAME, PROGRAM_PATH, RELEASE_LABEL, agent, capabilities, pod};
use crate::fields::{self, Object};
use crate::image::RecordedImage;
use crate::rollout;
use crate::termination::CANDIDATE_STOP_SIGNAL;
use crate::workload::Workload;

pub(crate) const RECORD_ANNOTATION: &str = "quorate.dev/injected";

#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct InjectionRecord {
    /// The name of the work's container. For an agent, this field and `election` are empty.
    pub(crate) container: String,
    /// The containers that got the socket of an agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) clients: Vec<String>,
    pub(crate) election: String,
    /// Describes the voters, by their Helm release or as a list. Two injections share an election if this field and
    /// `election` are equal.
    pub(crate) voters: String,
    /// Variables that were added to the container of the work.
    pub(crate) env: Vec<String>,
    pub(crate) volumes: Vec<String>,
    /// The original values of replaced fields of the work's container. Null means that the field was absent.
    pub(crate) former_container: Object,
    /// The original values of replaced fields of the workload's `spec`.
    pub(crate) former_spec: Object,
    /// The original values of replaced fields of the container's `lifecycle`. Records of version 0.1.0 lack
    /// this field and all later fields.
    #[serde(default, skip_serializing_if = "Object::is_empty")]
    pub(crate) former_lifecycle: Object,
    /// Names that were added to `imagePullSecrets`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) pull_secrets: Vec<String>,
    /// Whether the volume with the `quorate` binary was added to the annotation that lets cluster-autoscaler evict the pod.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_evictable: bool,
    /// The work's image, if the command was read from the registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) image: Option<RecordedImage>,
    /// The key of the label that the leader puts on its pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) leader_label: Option<String>,
    /// Whether the container of the work got the capability `KILL`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_added_kill: bool,
}

/// Precedes a key prefix in [`InjectionRecord::voters`].
pub(crate) const KEY_PREFIX_SEPARATOR: &str = ", with the key prefix ";

impl InjectionRecord {
    /// The key prefix, if the options give one.
    pub(crate) fn key_prefix(&self) -> Option<&str> {
        self.voters.split_once(KEY_PREFIX_SEPARATOR).map(|(_, prefix)| prefix)
    }

    pub(crate) fn store(&self, workload: &Workload, object: &mut Value) -> Result<(), String> {
        let text = serde_json::to_string(self).map_err(|error| error.to_string())?;
        workload
            .template_mapping_mut(object, &["metadata", "annotations"])?
            .insert(RECORD_ANNOTATION.into(), text.into());
        Ok(())
    }

    /// The record of the workload's injection, if there was one.
    pub(crate) fn of(workload: &Workload, object: &Value) -> Result<Option<Self>, String> {
        let text = workload.template(object)["metadata"]["annotations"][RECORD_ANNOTATION].as_str();
        text.map(serde_json::from_str).transpose().map_err(|_| {
            format!("the annotation {RECORD_ANNOTATION} was changed, so the injection cannot be undone: start from the original manifest")
        })
    }

    /// Undoes the injection, if there was one, and returns its record.
    pub(crate) fn undo(workload: &Workload, object: &mut Value) -> Result<Option<Self>, String> {
        let Some(record) = Self::of(workload, object)? else { return Ok(None) };
        if record.is_agent() {
            agent::remove_from_clients(workload.template_mapping_mut(object, &["spec"])?);
        } else {
            record.restore_work_container(workload.container(object, &record.container)?);
        }

        let spec = workload.template_mapping_mut(object, &["spec"])?;
        fields::remove_named(spec, "initContainers", &[CONTAINER_AND_PORT_NAME]);
        fields::remove_named(spec, "volumes", &record.volumes);
        fields::remove_named(spec, "imagePullSecrets", &record.pull_secrets);
        let metadata = workload.template_mapping_mut(object, &["metadata"])?;
        if record.is_evictable {
            pod::undo_allow_eviction(metadata);
        }
        fields::remove_named(metadata, "labels", &[RELEASE_LABEL]);
        fields::remove_named(metadata, "annotations", &[RECORD_ANNOTATION]);
        if metadata.is_empty() {
            workload.template_mapping_mut(object, &[])?.remove("metadata");
        }
        restore(fields::ensure_mapping_at(object, &["spec"])?, &record.former_spec);
        rollout::remove_annotation(object);
        Ok(Some(record))
    }

    pub(crate) fn is_agent(&self) -> bool {
        !self.clients.is_empty()
    }

    fn restore_work_container(&self, container: &mut Object) {
        let mut former = self.former_container.clone();
        if let Some(Value::Array(command)) = container.get_mut("command") {
            let is_wrapped = command.first().is_some_and(|program| program == PROGRAM_PATH);
            let end = if is_wrapped { command.iter().position(|word| word == "--") } else { None };
            command.drain(..end.map_or(0, |end| end + 1));
            // Keep a command that the user has set since the injection, instead of falling back to the
            // image's command.
            if end.is_none() || self.image.as_ref().is_some_and(|image| !image.config.has_command(command)) {
                former.remove("command");
            }
        }
        fields::remove_named(container, "env", &self.env);
        fields::remove_named(container, "ports", &[CONTAINER_AND_PORT_NAME]);
        fields::remove_named(container, "volumeMounts", &self.volumes);
        if self.has_added_kill {
            capabilities::remove_kill_capability(container);
        }
        restore(container, &former);
        self.restore_lifecycle(container);
    }

    /// Replaces or removes an existing field of the container's `lifecycle`, and records the original value.
    pub(crate) fn replace_in_lifecycle(&mut self, container: &mut Object, key: &str, value: Value) {
        let Some(Value::Object(lifecycle)) = container.get_mut("lifecycle") else { return };
        if lifecycle.get(key).is_none_or(Value::is_null) {
            return;
        }
        replace(lifecycle, key, value, &mut self.former_lifecycle);
        if lifecycle.values().all(Value::is_null) {
            container.remove("lifecycle");
        }
    }

    /// Restores the container's hooks and stop signal, except for fields that the user has set since the
    /// injection.
    fn restore_lifecycle(&self, container: &mut Object) {
        for (key, former) in &self.former_lifecycle {
            let lifecycle = container.entry("lifecycle").or_insert(Value::Null);
            let is_untouched = lifecycle[key].is_null() || lifecycle[key] == CANDIDATE_STOP_SIGNAL;
            if is_untouched && (lifecycle.is_null() || lifecycle.is_object()) {
                lifecycle[key] = former.clone();
            }
        }
    }
}

/// Replaces a field of `parent`, and saves the original value in `former`.
pub(crate) fn replace(parent: &mut Object, key: &str, value: Value, former: &mut Object) {
    former.insert(key.into(), fields::without_nulls(&fields::replace(parent, key, value)));
}

fn restore(parent: &mut Object, former: &Object) {
    for (key, value) in former {
        fields::replace(parent, key, value.clone());
    }
}
