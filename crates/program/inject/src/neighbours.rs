//! The objects that affect a workload's standbys, such as Services and monitors, and which of them select the
//! workload's pods.

use serde_json::{Value, json};

use crate::fields::{self, items};
use crate::record::RECORD_ANNOTATION;
use crate::workload::Workload;
use crate::{Error, PodGroup, manifests};

const AUTOSCALER_KIND: &str = "HorizontalPodAutoscaler";

/// The Services, monitors, volume claims, network policies and autoscalers of an input, or of a namespace.
#[derive(Debug, Default)]
pub struct Neighbours {
    /// The objects, each reduced by [`Self::trim_object`].
    pub trimmed_objects: Vec<Value>,
    /// Whether `trimmed_objects` is known to contain every Service of the namespace.
    pub has_all_services: bool,
    /// The workloads of an input that this run leaves alone, so that `--traffic leader` would not reach their pods.
    pub workloads: Vec<PodGroup>,
    /// The namespace of the release's voters. `None` means the workload's namespace.
    pub release_namespace: Option<String>,
}

impl Neighbours {
    /// The kinds that the injector has to list, as API group, version and kind. Service must come first.
    pub const KINDS: [(&str, &str, &str); 6] = [
        ("", "v1", "Service"),
        ("", "v1", "PersistentVolumeClaim"),
        ("monitoring.coreos.com", "v1", "PodMonitor"),
        ("monitoring.coreos.com", "v1", "ServiceMonitor"),
        ("networking.k8s.io", "v1", "NetworkPolicy"),
        ("autoscaling", "v2", AUTOSCALER_KIND),
    ];

    pub(crate) fn of(
        manifests: &str,
        is_injected: impl Fn(&Workload, &Value) -> bool,
    ) -> Result<Self, Error> {
        let mut neighbours = Self::default();
        manifests::map_objects(manifests, |object| {
            neighbours.trimmed_objects.extend(Self::trim_object(object));
            let left_alone = Workload::of(object).filter(|workload| !is_injected(workload, object));
            neighbours.workloads.extend(left_alone.map(|workload| PodGroup::of(&workload, object)));
            Ok(Vec::new())
        })?;
        Ok(neighbours)
    }

    /// Reduces an object to the fields that the warnings need. Returns `None` for irrelevant kinds.
    #[must_use]
    pub fn trim_object(object: &Value) -> Option<Value> {
        let kind = kind(object)?;
        let metadata = &object["metadata"];
        let metadata = json!({
            "name": metadata["name"], "namespace": metadata["namespace"], "labels": metadata["labels"],
            "annotations": {RECORD_ANNOTATION: metadata["annotations"][RECORD_ANNOTATION]},
        });
        Some(
            json!({"kind": kind, "metadata": metadata, "spec": object["spec"], "immutable": object["immutable"]}),
        )
    }

    fn of_kind(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.trimmed_objects.iter().filter(move |object| object["kind"] == kind)
    }

    /// The Services that select the workload's pods, ignoring any leader label that an injection has added to
    /// the selector.
    pub(crate) fn services(&self, workload: &Workload, object: &Value) -> Vec<&Value> {
        let labels = &workload.template(object)["metadata"]["labels"];
        self.of_kind("Service")
            .filter(|service| selects(service, workload.namespace.as_deref(), labels, &[]))
            .collect()
    }

    pub(crate) fn monitors(&self) -> impl Iterator<Item = &Value> {
        self.of_kind("PodMonitor").chain(self.of_kind("ServiceMonitor"))
    }

    /// The network policies that select the pods of a template.
    pub(crate) fn network_policies(&self, workload: &Workload, template: &Value) -> Vec<&Value> {
        let policies = self.of_kind("NetworkPolicy").filter(|policy| may_share_namespace(workload, policy));
        policies
            .filter(|policy| {
                selector_matches(&policy["spec"]["podSelector"], &template["metadata"]["labels"])
            })
            .collect()
    }

    pub(crate) fn find_by_name(&self, kind: &'static str, name: &str, workload: &Workload) -> Option<&Value> {
        self.of_kind(kind)
            .find(|one| fields::name(&one["metadata"]) == name && may_share_namespace(workload, one))
    }

    pub(crate) fn autoscaler(&self, workload: &Workload) -> Option<&Value> {
        self.of_kind(AUTOSCALER_KIND).find(|autoscaler| {
            let target = &autoscaler["spec"]["scaleTargetRef"];
            let called = format!("{}/{}", target["kind"].as_str().unwrap_or_default(), fields::name(target));
            workload.matches_name(&called) && may_share_namespace(workload, autoscaler)
        })
    }
}

/// The object's kind, if [`Neighbours`] collects that kind. Checks the API group too, because other groups
/// reuse the names.
pub(crate) fn kind(object: &Value) -> Option<&'static str> {
    let (group, _) = object["apiVersion"].as_str()?.split_once('/').unwrap_or_default();
    // The injector may not list ConfigMaps, because it would see their content.
    let mut known = Neighbours::KINDS.into_iter().chain([("", "v1", "ConfigMap")]);
    known.find(|(its, _, kind)| *its == group && object["kind"] == *kind).map(|(.., kind)| kind)
}

/// The object's kind and name for messages, such as `service/billing`.
pub(crate) fn kind_and_name(object: &Value) -> String {
    format!(
        "{}/{}",
        object["kind"].as_str().unwrap_or_default().to_lowercase(),
        fields::name(&object["metadata"])
    )
}

/// Whether a Service selects pods with these labels. Skips the `ignored` selector keys, and any key that an
/// injection has added.
pub(crate) fn selects(
    service: &Value,
    pod_namespace: Option<&str>,
    labels: &Value,
    ignored: &[Option<&str>],
) -> bool {
    let added = service["metadata"]["annotations"][RECORD_ANNOTATION].as_str();
    // Ignore revision labels in the selector: controllers add them to pods, so the template lacks them.
    let is_of_revision = |key: &str| key.ends_with("pod-template-hash");
    let counts = |key: &str| added != Some(key) && !ignored.contains(&Some(key)) && !is_of_revision(key);
    let selector = service["spec"]["selector"].as_object().into_iter().flatten();
    let mut selector = selector.filter(|(key, value)| !value.is_null() && counts(key)).peekable();
    namespaces_may_match(pod_namespace, namespace(service))
        && selector.peek().is_some()
        && selector.all(|(key, value)| labels[key] == *value)
}

/// Whether the object may end up in the workload's namespace. A missing namespace matches any, because a
/// chart may set the namespace on only some objects.
fn may_share_namespace(workload: &Workload, object: &Value) -> bool {
    namespaces_may_match(workload.namespace.as_deref(), namespace(object))
}

pub(crate) fn namespace(object: &Value) -> Option<&str> {
    object["metadata"]["namespace"].as_str().filter(|namespace| !namespace.is_empty())
}

pub(crate) fn namespaces_may_match(namespace: Option<&str>, other: Option<&str>) -> bool {
    namespace.zip(other).is_none_or(|(namespace, other)| namespace == other)
}

/// Whether labels match a selector with `matchLabels` and `matchExpressions`. An empty selector matches all
/// labels.
pub(crate) fn selector_matches(selector: &Value, labels: &Value) -> bool {
    let holds = |expression: &Value| {
        let value = &labels[expression["key"].as_str().unwrap_or_default()];
        let is_listed = items(&expression["values"]).contains(value);
        match expression["operator"].as_str() {
            Some("In") => is_listed,
            Some("NotIn") => !is_listed,
            Some("Exists") => !value.is_null(),
            Some("DoesNotExist") => value.is_null(),
            _ => false,
        }
    };
    let mut wanted = selector["matchLabels"].as_object().into_iter().flatten();
    wanted.all(|(key, value)| labels[key] == *value) && items(&selector["matchExpressions"]).iter().all(holds)
}
