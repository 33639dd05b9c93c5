//! A workload: an object that can get a candidate, with access to its pod template.

use std::fmt;

use serde_json::Value;

use crate::Refusal;
use crate::fields::{self, FieldMut, ShapeError};
use crate::views::{
    ContainerMut, Metadata, MetadataMut, PodSpec, PodSpecMut, PodTemplate, Resource, WorkloadObject,
    WorkloadSpec, WorkloadSpecMut,
};

/// The label or annotation by which a workload opts in to injection, or out of it.
pub(crate) const INJECT_KEY: &str = "quorate.dev/inject";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Deployment,
    StatefulSet,
    DaemonSet,
    Job,
    CronJob,
    /// The `Rollout` resource of Argo Rollouts.
    Rollout,
    /// Stands for the workload of a pod whose owner the injector does not know.
    Pod,
}

#[derive(Clone)]
pub(crate) struct Workload {
    pub(crate) kind: Kind,
    pub(crate) name: String,
    pub(crate) namespace: Option<String>,
    /// The whole manifest.
    pub(crate) object: Value,
}

impl Kind {
    /// Returns `None` for objects that are not workloads, including kinds of the same name in other API
    /// groups.
    pub(crate) fn of(object: &Value) -> Option<Self> {
        let (group, _) = object.api_version()?.split_once('/')?;
        match (group, object.kind()?) {
            ("apps", "Deployment") => Some(Self::Deployment),
            ("apps", "StatefulSet") => Some(Self::StatefulSet),
            ("apps", "DaemonSet") => Some(Self::DaemonSet),
            ("batch", "Job") => Some(Self::Job),
            ("batch", "CronJob") => Some(Self::CronJob),
            ("argoproj.io", "Rollout") => Some(Self::Rollout),
            _ => None,
        }
    }

    /// The pod template of an object of this kind.
    pub(crate) fn template(self, object: &Value) -> PodTemplate<'_> {
        PodTemplate(self.template_path().iter().fold(object, |at, key| &at[key]))
    }

    fn template_path(self) -> &'static [&'static str] {
        match self {
            Self::CronJob => &["spec", "jobTemplate", "spec", "template"],
            _ => &["spec", "template"],
        }
    }
}

impl Workload {
    /// Copies the object, if it is a workload.
    pub(crate) fn of(object: &Value) -> Option<Self> {
        let metadata = object.metadata();
        let name = match metadata.name() {
            "" => metadata.name_prefix().unwrap_or_default(),
            name => name,
        };
        Some(Self {
            kind: Kind::of(object)?,
            name: name.into(),
            namespace: metadata.namespace().map(Into::into),
            object: object.clone(),
        })
    }

    /// Whether `called` names this workload, as `NAME` or `KIND/NAME`. The kind may be spelled as for
    /// kubectl.
    pub(crate) fn matches_name(&self, called: &str) -> bool {
        let Some((kind, name)) = called.split_once('/') else { return called == self.name };
        let short = match self.kind {
            Kind::Deployment => "deploy",
            Kind::StatefulSet => "sts",
            Kind::DaemonSet => "ds",
            Kind::Job => "job",
            Kind::CronJob => "cj",
            Kind::Rollout => "ro",
            Kind::Pod => "po",
        };
        let kind = kind.split('.').next().unwrap_or(kind).to_lowercase();
        let long = self.kind.to_string();
        name == self.name && [short, &long, &format!("{long}s")].contains(&kind.as_str())
    }

    pub(crate) fn is_job(&self) -> bool {
        matches!(self.kind, Kind::Job | Kind::CronJob)
    }

    pub(crate) fn has_replicas(&self) -> bool {
        matches!(self.kind, Kind::Deployment | Kind::StatefulSet | Kind::Rollout)
    }

    /// The default election name. Names are global on the voters, so the name includes the namespace. The
    /// kubelet fills that in, because a manifest may lack it.
    pub(crate) fn default_election(&self) -> String {
        format!("$(POD_NAMESPACE)/{self}")
    }

    /// The label in which the workload's controller stores the revision of a pod.
    pub(crate) fn revision_label(&self) -> Option<&'static str> {
        match self.kind {
            Kind::Deployment => Some("pod-template-hash"),
            Kind::StatefulSet | Kind::DaemonSet => Some("controller-revision-hash"),
            Kind::Rollout => Some("rollouts-pod-template-hash"),
            Kind::Job | Kind::CronJob | Kind::Pod => None,
        }
    }

    /// The kubectl arguments that name this workload, such as `deployment/billing -n shop`.
    pub(crate) fn kubectl_arguments(&self) -> String {
        format!("{self}{}", self.namespace_flag())
    }

    pub(crate) fn namespace_flag(&self) -> String {
        self.namespace.as_ref().map_or_default(|namespace| format!(" -n {namespace}"))
    }

    /// Whether the pod template has the label that the injector selects.
    pub(crate) fn has_injector_label(&self) -> bool {
        self.template().metadata().label(INJECT_KEY) == Some("enabled")
    }

    /// Whether the workload was read from a cluster.
    pub(crate) fn is_live(&self) -> bool {
        self.metadata().is_live()
    }

    /// Whether the workload is scaled to 0, and its status shows no pods.
    pub(crate) fn is_fully_scaled_down(&self) -> bool {
        self.spec().replica_count() == 0 && WorkloadObject(&self.object).current_replicas().unwrap_or(0) == 0
    }

    pub(crate) fn metadata(&self) -> Metadata<'_> {
        self.object.metadata()
    }

    pub(crate) fn spec(&self) -> WorkloadSpec<'_> {
        WorkloadObject(&self.object).spec()
    }

    pub(crate) fn template(&self) -> PodTemplate<'_> {
        self.kind.template(&self.object)
    }

    pub(crate) fn pod(&self) -> PodSpec<'_> {
        self.template().spec()
    }

    pub(crate) fn pod_labels(&self) -> &Value {
        self.template().metadata().labels()
    }
}

/// Access for writing. Each method creates the mappings that are missing, and fails if one is of another
/// type.
impl Workload {
    pub(crate) fn metadata_mut(&mut self) -> Result<MetadataMut<'_>, ShapeError> {
        fields::ensure_mapping_at(&mut self.object, &["metadata"]).map(MetadataMut)
    }

    pub(crate) fn spec_mut(&mut self) -> Result<WorkloadSpecMut<'_>, ShapeError> {
        fields::ensure_mapping_at(&mut self.object, &["spec"]).map(WorkloadSpecMut)
    }

    pub(crate) fn pod_metadata_mut(&mut self) -> Result<MetadataMut<'_>, ShapeError> {
        self.in_template(&["metadata"]).map(MetadataMut)
    }

    pub(crate) fn pod_mut(&mut self) -> Result<PodSpecMut<'_>, ShapeError> {
        self.in_template(&["spec"]).map(PodSpecMut)
    }

    pub(crate) fn container_mut(&mut self, name: &str) -> Result<ContainerMut<'_>, Refusal> {
        self.pod_mut()?.into_container(name).ok_or_else(|| Refusal::ContainerGone { name: name.into() })
    }

    pub(crate) fn set_pod_label(&mut self, key: &str, value: &str) -> Result<(), ShapeError> {
        self.in_template(&["metadata", "labels"])?[key] = value.into();
        Ok(())
    }

    pub(crate) fn set_pod_annotation(&mut self, key: &str, value: &str) -> Result<(), ShapeError> {
        self.in_template(&["metadata", "annotations"])?[key] = value.into();
        Ok(())
    }

    pub(crate) fn remove_empty_pod_metadata(&mut self) -> Result<(), ShapeError> {
        if fields::entries(self.template().metadata().raw()).next().is_none() {
            FieldMut::new(self.in_template(&[])?, "metadata").remove();
        }
        Ok(())
    }

    fn in_template(&mut self, path: &[&str]) -> Result<&mut Value, ShapeError> {
        fields::ensure_mapping_at(&mut self.object, &[self.kind.template_path(), path].concat())
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind, self.name)
    }
}
