//! Records the additions and replacements of an injection, and undoes them.
//!
//! The record is an annotation of the pod template, so `kubectl rollout undo` restores it with the template.
//! The record is not a copy of the workload: later changes, such as a new image or new arguments, survive an
//! undo.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::candidate::{CONTAINER_AND_PORT_NAME, PROGRAM_PATH, RELEASE_LABEL, agent, capabilities, pod};
use crate::fields::{self, FieldMut, Object};
use crate::image::RecordedImage;
use crate::termination::CANDIDATE_STOP_SIGNAL;
use crate::views::{Container, ContainerMut, PodTemplate, View};
use crate::workload::Workload;
use crate::{Refusal, rollout};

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
    /// Describes the voters, by their Helm release or as a list. The chart's policy of warnings reads the key
    /// prefix from it.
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
    /// Whether the volume with the `quorate` binary was added to the annotation that lets cluster-autoscaler
    /// evict the pod.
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
    /// Records from before 0.10.0 lack this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) choices: Option<Choices>,
}

/// What the injected manifest does not show of the user's flags. It has no values, because those may be secret.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Choices {
    /// The names of the candidate's options that the injection has derived. The user has given all others.
    pub(crate) derived: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) no_health: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) no_trials: bool,
    /// Whether `imagePullPolicy` was given. Otherwise the API server has filled it in.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_pull_policy: bool,
}

impl InjectionRecord {
    pub(crate) fn is_agent(&self) -> bool {
        !self.clients.is_empty()
    }

    /// Whether the work's command came from `--command`.
    pub(crate) fn has_command_from_flag(&self) -> bool {
        self.former_container.contains_key("command") && self.image.is_none()
    }

    pub(crate) fn has_added_volume(&self, name: &str) -> bool {
        self.volumes.iter().any(|added| added == name)
    }

    /// The work's container in the injected workload. The view is empty if there is no such container.
    pub(crate) fn work_container<'a>(&self, workload: &'a Workload) -> Container<'a> {
        workload.pod().containers().named(&self.container).unwrap_or(Container::empty())
    }

    pub(crate) fn store(&self, workload: &mut Workload) -> Result<(), Refusal> {
        let text =
            serde_json::to_string(self).map_err(|error| Refusal::RecordUnwritable(error.to_string()))?;
        Ok(workload.set_pod_annotation(RECORD_ANNOTATION, &text)?)
    }

    /// The record of the injection into this pod or template, if there was one.
    pub(crate) fn of(template: PodTemplate) -> Result<Option<Self>, Refusal> {
        let text = template.metadata().annotation(RECORD_ANNOTATION);
        text.map(serde_json::from_str).transpose().map_err(|_| Refusal::RecordChanged)
    }

    /// Undoes the injection, if there was one, and returns its record.
    pub(crate) fn undo(workload: &mut Workload) -> Result<Option<Self>, Refusal> {
        let Some(record) = Self::of(workload.template())? else { return Ok(None) };
        if record.is_agent() {
            agent::remove_from_clients(&mut workload.pod_mut()?);
        } else {
            record.restore_work_container(&mut workload.container_mut(&record.container)?);
        }

        let mut spec = workload.pod_mut()?;
        spec.init_containers().remove_named(&[CONTAINER_AND_PORT_NAME]);
        spec.volumes().remove_named(&record.volumes);
        spec.image_pull_secrets().remove_named(&record.pull_secrets);

        let mut metadata = workload.pod_metadata_mut()?;
        if record.is_evictable {
            pod::undo_allow_eviction(&mut metadata);
        }
        metadata.labels().remove_named(&[RELEASE_LABEL]);
        metadata.annotations().remove_named(&[RECORD_ANNOTATION]);
        workload.remove_empty_pod_metadata()?;

        let mut spec = workload.spec_mut()?;
        for (key, value) in &record.former_spec {
            spec.field(key).replace(value.clone());
        }
        rollout::remove_annotation(workload);
        Ok(Some(record))
    }

    fn restore_work_container(&self, container: &mut ContainerMut) {
        let mut former = self.former_container.clone();
        if let Some(Value::Array(command)) = container.command().get() {
            let is_wrapped = command.first().is_some_and(|program| program == PROGRAM_PATH);
            let end = if is_wrapped { command.iter().position(|word| word == "--") } else { None };
            command.drain(..end.map_or(0, |end| end + 1));
            // Keep a command that the user has set since the injection, instead of falling back to the
            // image's command.
            if end.is_none() || self.image.as_ref().is_some_and(|image| !image.config.has_command(command)) {
                former.remove("command");
            }
        }

        container.env().remove_named(&self.env);
        container.ports().remove_named(&[CONTAINER_AND_PORT_NAME]);
        container.volume_mounts().remove_named(&self.volumes);
        if self.has_added_kill {
            capabilities::remove_kill_capability(container);
        }

        for (key, value) in former {
            container.field(&key).replace(value);
        }
        self.restore_lifecycle(container);
    }

    /// Replaces or removes an existing field of the container's `lifecycle`, and records the original value.
    pub(crate) fn replace_in_lifecycle(&mut self, container: &mut ContainerMut, key: &str, value: Value) {
        let Some(lifecycle) = container.lifecycle().get() else { return };
        if lifecycle.get(key).is_none_or(Value::is_null) {
            return;
        }
        FieldMut::new(lifecycle, key).replace_and_save(value, &mut self.former_lifecycle);
        if fields::entries(lifecycle).all(|(_, value)| value.is_null()) {
            container.lifecycle().remove();
        }
    }

    /// Restores the container's hooks and stop signal, except for fields that the user has set since the
    /// injection.
    fn restore_lifecycle(&self, container: &mut ContainerMut) {
        for (key, former) in &self.former_lifecycle {
            let lifecycle = container.ensure_lifecycle();
            let is_untouched = lifecycle[key].is_null() || lifecycle[key] == CANDIDATE_STOP_SIGNAL;
            if is_untouched && (lifecycle.is_null() || lifecycle.is_object()) {
                lifecycle[key] = former.clone();
            }
        }
    }
}
