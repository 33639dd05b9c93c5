//! The kinds of objects that can get a candidate, and which of them are left alone.

use std::fmt;

use serde_json::Value;

use crate::fields::{self, Object, items};
use crate::record::RECORD_ANNOTATION;

/// The label or annotation by which a workload opts in to injection, or out of it.
const INJECT_KEY: &str = "quorate.dev/inject";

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
}

impl Workload {
    /// Identifies an object as a workload. Returns `None` for other kinds, including kinds of the same name
    /// in other API groups.
    pub(crate) fn of(object: &Value) -> Option<Self> {
        let (group, _) = object["apiVersion"].as_str()?.split_once('/')?;
        let kind = match (group, object["kind"].as_str()?) {
            ("apps", "Deployment") => Kind::Deployment,
            ("apps", "StatefulSet") => Kind::StatefulSet,
            ("apps", "DaemonSet") => Kind::DaemonSet,
            ("batch", "Job") => Kind::Job,
            ("batch", "CronJob") => Kind::CronJob,
            ("argoproj.io", "Rollout") => Kind::Rollout,
            _ => return None,
        };
        let text = |key: &str| object["metadata"][key].as_str().filter(|text| !text.is_empty());
        let name = text("name").or_else(|| Some(text("generateName")?.trim_end_matches('-')));
        Some(Self {
            kind,
            name: name.unwrap_or_default().into(),
            namespace: text("namespace").map(Into::into),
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
        self.namespace.as_ref().map(|namespace| format!(" -n {namespace}")).unwrap_or_default()
    }

    fn template_path(&self) -> &'static [&'static str] {
        match self.kind {
            Kind::CronJob => &["spec", "jobTemplate", "spec", "template"],
            _ => &["spec", "template"],
        }
    }

    pub(crate) fn template<'a>(&self, object: &'a Value) -> &'a Value {
        self.template_path().iter().fold(object, |at, key| &at[key])
    }

    /// The mapping at `path` within the pod template, created if missing.
    pub(crate) fn template_mapping_mut<'a>(
        &self,
        object: &'a mut Value,
        path: &[&str],
    ) -> Result<&'a mut Object, String> {
        fields::ensure_mapping_at(object, &[self.template_path(), path].concat())
    }

    pub(crate) fn container<'a>(&self, object: &'a mut Value, name: &str) -> Result<&'a mut Object, String> {
        let containers =
            self.template_mapping_mut(object, &["spec"])?.get_mut("containers").and_then(Value::as_array_mut);
        let found = containers.into_iter().flatten().find(|container| fields::name(container) == name);
        found.and_then(Value::as_object_mut).ok_or_else(|| {
            format!("the container {name}, which was injected, is gone: give it this name again, or start from the original manifest")
        })
    }

    /// The reason to skip the workload, if its pods are a chart's candidates or voters, or were given a
    /// candidate by hand.
    pub(crate) fn runs_quorate(&self, object: &Value) -> Option<&'static str> {
        let template = self.template(object);
        let is_ours = |container: &Value| {
            let is_mounted =
                |path| items(&container["volumeMounts"]).iter().any(|mount| mount["mountPath"] == path);
            let program = container["command"][0].as_str().unwrap_or_default();
            ["/etc/quorate", "/etc/quorate-voter"].into_iter().any(is_mounted)
                || program.rsplit('/').next() == Some("quorate") && container["command"][1] == "exec"
        };
        let mut all =
            ["initContainers", "containers"].into_iter().flat_map(|key| items(&template["spec"][key]));
        (template["metadata"]["annotations"][RECORD_ANNOTATION].is_null() && all.any(is_ours))
            .then_some("it runs a candidate or a voter already")
    }

    /// The reason to skip the workload unless `--only` names it, if there is such a reason.
    pub(crate) fn exemption_reason(&self, object: &Value) -> Option<&'static str> {
        if items(&object["metadata"]["ownerReferences"]).iter().any(|owner| owner["controller"] == true) {
            Some("another object controls it; inject that one, or name this one with --only")
        } else if !self.template(object)["metadata"]["annotations"][RECORD_ANNOTATION].is_null() {
            None
        } else if self.has_inject_setting(object, "annotations", "disabled") {
            Some("it has the annotation quorate.dev/inject: disabled")
        } else if self.has_inject_setting(object, "labels", "disabled") {
            Some("it has the label quorate.dev/inject: disabled")
        } else if self.has_inject_setting(object, "labels", "enabled")
            || self.has_inject_setting(object, "annotations", "enabled")
        {
            None
        } else if object["metadata"]["annotations"]["helm.sh/hook"].is_string() {
            Some("it is a hook of Helm; name it with --only to inject it")
        } else {
            (self.kind == Kind::Rollout).then_some(
                "all its pods work at once. To inject a Rollout, give its pod template the label quorate.dev/inject: enabled, or \
                 name it with --only",
            )
        }
    }

    /// Whether the pod template has the label that the injector selects.
    pub(crate) fn has_injector_label(&self, object: &Value) -> bool {
        self.template(object)["metadata"]["labels"][INJECT_KEY] == "enabled"
    }

    fn has_inject_setting(&self, object: &Value, place: &str, setting: &str) -> bool {
        let values = [object, self.template(object)].map(|of| of["metadata"][place][INJECT_KEY].as_str());
        values.into_iter().flatten().any(|value| value.trim().eq_ignore_ascii_case(setting))
    }

    /// The reason to skip the workload, if it is a Rollout that takes its pod template from another workload.
    pub(crate) fn workload_ref_skip_reason(&self, object: &Value) -> Option<String> {
        let other = &object["spec"]["workloadRef"];
        (self.kind == Kind::Rollout && other.is_object()).then(|| {
            let kind = other["kind"].as_str().unwrap_or("Deployment").to_lowercase();
            format!(
                "its workloadRef takes the pod template from {kind}/{}: inject that one. The Rollout's pods then get no trials",
                fields::name(other)
            )
        })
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
