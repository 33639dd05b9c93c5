//! The settings for publishing the leader in Kubernetes objects, and the pod's details, which the downward
//! API puts into the environment.

use std::net::IpAddr;

use quorate_redis::{is_dns_label, object_name};

use super::keys::{KEYS, Key, find};
use super::problem::{ConfigError, Problem, ProblemRecorded};
use super::validator::Validator;
use super::{Config, Environment};

/// The Kubernetes objects in which the leader is published. All are off by default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PublisherSettings {
    /// The key of the label on the leader's pod.
    pub pod_label: Option<String>,
    /// The Service without selector whose endpoints name the leader.
    pub endpoint_slice: Option<String>,
    /// Whether rollouts delete the leader's pod last.
    pub pod_deletion_cost: bool,
    /// Whether Events about the pod are written.
    pub events: bool,
    /// The name of the Lease that shows who leads.
    pub lease_mirror: Option<String>,
}

/// The pod of this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodInfo {
    /// The pod's name, from `POD_NAME`.
    pub name: String,
    /// The pod's namespace, from `POD_NAMESPACE`.
    pub namespace: String,
    /// The pod's workload as `NAMESPACE/KIND/NAME`, if the workload was passed to `exec`.
    pub workload: Option<String>,
    /// The name of the pod's node, from `NODE_NAME`.
    pub node: Option<String>,
    /// The pod's UID, from `POD_UID`. Without the UID, `kubectl describe` does not find the Events of the
    /// pod.
    pub uid: Option<String>,
    /// The pod's addresses, from `POD_IP` and `POD_IPS`. Only the first address of each family is used.
    pub addresses: Vec<IpAddr>,
    /// The API server's IP address, from `KUBERNETES_SERVICE_HOST`. A host name is ignored, because some
    /// platforms set a host name in only some pods of a cluster.
    pub api_address: Option<IpAddr>,
}

impl PodInfo {
    /// The pod's workload if known, and otherwise its namespace.
    #[must_use]
    pub fn owner(&self) -> String {
        self.workload.as_ref().unwrap_or(&self.namespace).clone()
    }
}

impl PublisherSettings {
    /// Whether the leader is published in any Kubernetes object.
    #[must_use]
    pub fn is_any_enabled(&self) -> bool {
        *self != Self::default()
    }
}

const DEFAULT_LABEL: &str = "quorate.dev/role";
/// The length of the longest suffix (`-election`) that is appended to the label's key to name its two
/// annotations.
const SUFFIX_LENGTH: usize = 9;
/// The longest name, without prefix, of a label or an annotation.
const MAX_NAME_LENGTH: usize = 63;
const MAX_SUBDOMAIN_LENGTH: usize = 253;
/// The variables that locate a Kubernetes API server: inside a pod, and outside a pod.
const API_SERVER_VARIABLES: [&str; 2] = ["KUBERNETES_SERVICE_HOST", "KUBECONFIG"];

/// The keys that publish a single leader in a Kubernetes object, each with the reason why a set of elections
/// cannot use it.
const SINGLE_ELECTION_KEYS: [(&str, &str); 4] = [
    ("gates.podLabel.enabled", "labels the one pod that leads, and in a set every pod leads some elections"),
    (
        "gates.endpointSlice.enabled",
        "routes a Service to the one pod that leads, and in a set every pod leads some elections",
    ),
    (
        "gates.podDeletionCost.enabled",
        "lets a rollout delete the one pod that leads last, and in a set every pod leads some elections",
    ),
    (
        "gates.leaseMirror.enabled",
        "writes a Lease once per TTL, and one for each election of a set would flood the API server",
    ),
];

/// The pod of this process, if its name and namespace are given.
pub(super) fn pod(environment: &Environment) -> Option<PodInfo> {
    let text = |name| environment.text(name).map(str::to_owned);
    let listed = environment.text("POD_IPS").unwrap_or_default().split(',');
    let addresses = environment.text("POD_IP").into_iter().chain(listed);
    Some(PodInfo {
        name: text("POD_NAME")?,
        namespace: text("POD_NAMESPACE")?,
        workload: None,
        node: text("NODE_NAME"),
        uid: text("POD_UID"),
        api_address: text("KUBERNETES_SERVICE_HOST").and_then(|host| host.parse().ok()),
        addresses: addresses.filter_map(|address| address.trim().parse().ok()).collect(),
    })
}

/// Whether the environment is that of a pod. The kubelet sets the first variable in every container.
pub(super) fn is_in_pod(environment: &Environment) -> bool {
    ["KUBERNETES_SERVICE_HOST", "POD_NAME"].iter().any(|name| environment.text(name).is_some())
}

/// The revision of this process's pod. Manifests use the longer variable if the work has its own
/// `POD_REVISION`.
pub(super) fn revision(environment: &Environment) -> Option<String> {
    environment.text("POD_REVISION_FOR_QUORATE").or(environment.text("POD_REVISION")).map(str::to_owned)
}

/// Reads the keys under `gates`: in which Kubernetes objects the leader is published, and the names of those
/// objects.
pub(super) fn publishers(
    validator: &mut Validator<'_>,
    election: Option<&str>,
) -> Result<PublisherSettings, ProblemRecorded> {
    let lease = election.map(object_name);
    let pod_label =
        published_object_name(validator, "gates.podLabel.enabled", "gates.podLabel.key", Some(DEFAULT_LABEL));
    let slice =
        published_object_name(validator, "gates.endpointSlice.enabled", "gates.endpointSlice.service", None);
    let pod_deletion_cost = is_enabled(validator, "gates.podDeletionCost.enabled");
    let events = is_enabled(validator, "gates.events.enabled");
    let mirror = published_object_name(
        validator,
        "gates.leaseMirror.enabled",
        "gates.leaseMirror.name",
        lease.as_deref(),
    );

    Ok(PublisherSettings {
        pod_label: pod_label?,
        endpoint_slice: slice?,
        pod_deletion_cost: pod_deletion_cost?,
        events: events?,
        lease_mirror: mirror?,
    })
}

fn is_enabled(validator: &mut Validator<'_>, key: &str) -> Result<bool, ProblemRecorded> {
    let is_enabled = validator.boolean(key, false).ok_or(ProblemRecorded)?;
    if is_enabled && !cfg!(feature = "kubernetes") {
        let remedy = "set it to false, or build with the feature kubernetes";
        validator.refuse(key, "is not part of this build", remedy);
        return Err(ProblemRecorded);
    }
    Ok(is_enabled)
}

/// Reads from `key` the name of the label, Service or Lease that publishes the leader. `None` if the key
/// `switch` is off.
fn published_object_name(
    validator: &mut Validator<'_>,
    switch: &str,
    key: &str,
    default: Option<&str>,
) -> Result<Option<String>, ProblemRecorded> {
    if !is_enabled(validator, switch)? {
        return Ok(None);
    }

    let Some(name) = validator.text(key).map(|entry| entry.value.as_str()).or(default) else {
        // Report only a missing Service. The Lease's name is missing only if the election's name is, which is
        // reported elsewhere.
        if key == "gates.endpointSlice.service" {
            let remedy = "name a Service without selector, in the namespace of the pod";
            validator.refuse(key, "must be given", remedy);
        }
        return Err(ProblemRecorded);
    };

    let (is_good, rule, remedy) = match key {
        "gates.podLabel.key" => (
            is_label_key(name),
            format!(
                "must be the key of a label: [DNS-1123 subdomain/]name, with a name of at most {} characters",
                MAX_NAME_LENGTH - SUFFIX_LENGTH
            ),
            "give one such as quorate.dev/role",
        ),
        "gates.endpointSlice.service" => (
            is_dns_label(name),
            format!("must be the name of a Service: a DNS label of at most {MAX_NAME_LENGTH} characters"),
            "give its name alone, without the namespace",
        ),
        _ => (
            name.len() <= MAX_SUBDOMAIN_LENGTH && is_dns_subdomain(name),
            format!(
                "must be the name of a Lease: a DNS-1123 subdomain of at most {MAX_SUBDOMAIN_LENGTH} characters"
            ),
            "give one such as orders-writer",
        ),
    };

    if is_good {
        return Ok(Some(name.to_owned()));
    }
    validator.refuse(key, rule, remedy);
    Err(ProblemRecorded)
}

impl Config {
    /// Checks that the leader can be published in Kubernetes as the keys under `gates` ask: the environment
    /// must describe the pod, and most keys need a single election. Only commands that run a candidate need
    /// this check.
    ///
    /// # Errors
    ///
    /// The first requirement of a key under `gates` that is not met.
    pub fn check_publisher_environment(&self, environment: &Environment) -> Result<(), ConfigError> {
        let mut publishers = KEYS.iter().filter(|key| key.path.starts_with("gates."));
        let Some(Key { path: key, .. }) = publishers.find(|key| (key.printed_value)(self).is_some()) else {
            return Ok(());
        };

        let refuse = |key: &str, rule: String, remedy: &str| Err(Problem::new(key, rule, remedy).into());
        let is_enabled = |key: &str| find(key).is_some_and(|key| (key.printed_value)(self).is_some());
        if let Some((key, why)) =
            SINGLE_ELECTION_KEYS.iter().find(|(key, _)| self.election_set.is_some() && is_enabled(key))
        {
            return refuse(
                key,
                (*why).to_owned(),
                "set it to false; gates.events and `quorate status` show who leads what",
            );
        }

        if API_SERVER_VARIABLES.iter().all(|name| environment.raw(name).is_none()) {
            let rule = "needs a Kubernetes API server, and this process is not in a pod".to_owned();
            return refuse(key, rule, "set it to false, or give a KUBECONFIG outside of a pod");
        }

        let missing =
            ["POD_NAME", "POD_NAMESPACE"].into_iter().filter(|name| environment.text(name).is_none());
        let missing: Vec<_> = missing.collect();
        if !missing.is_empty() {
            let rule = format!("needs {}, which the environment does not have", missing.join(" and "));
            let remedy = "take them from metadata.name and metadata.namespace, by the downward API";
            return refuse(key, rule, remedy);
        }

        if self.publishers.endpoint_slice.is_some()
            && pod(environment).is_none_or(|pod| pod.addresses.is_empty())
        {
            let rule = "needs POD_IP with an IP address, which the environment does not have".to_owned();
            let remedy = "take it from status.podIP, by the downward API";
            return refuse("gates.endpointSlice.enabled", rule, remedy);
        }

        Ok(())
    }
}

fn is_label_key(text: &str) -> bool {
    let (prefix, name) = text.split_once('/').map_or((None, text), |(prefix, name)| (Some(prefix), name));
    let is_inner = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    prefix.is_none_or(|prefix| prefix.len() <= MAX_SUBDOMAIN_LENGTH && is_dns_subdomain(prefix))
        && (1..=MAX_NAME_LENGTH - SUFFIX_LENGTH).contains(&name.len())
        && name.chars().all(is_inner)
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.ends_with(|c: char| c.is_ascii_alphanumeric())
}

/// Whether this is a DNS-1123 subdomain, whatever its length.
fn is_dns_subdomain(text: &str) -> bool {
    text.split('.').all(is_dns_label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_key_leaves_room_for_annotation_suffix() {
        assert!(is_label_key("quorate.dev/role") && is_label_key("role"));
        assert!(is_label_key(&format!("quorate.dev/{}", "r".repeat(54))));
        for wrong in
            [&format!("quorate.dev/{}", "r".repeat(55)), "", "/role", "Quorate/role", "a/b/c", "a/-b"]
        {
            assert!(!is_label_key(wrong), "{wrong}");
        }
    }

    #[test]
    fn pod_info_requires_name_and_namespace() {
        let of = |variables: &[(&str, &str)]| pod(&Environment::new(variables.iter().copied(), None));
        assert_eq!(of(&[("POD_NAME", "a")]), None);
        let all = [
            ("POD_NAME", "a"),
            ("POD_NAMESPACE", "b"),
            ("POD_IP", "10.0.0.1"),
            ("POD_IPS", "10.0.0.1,fd00::1"),
        ];
        let addresses = of(&all).map_or_default(|pod| pod.addresses);
        assert_eq!(
            addresses,
            ["10.0.0.1", "10.0.0.1", "fd00::1"].map(|ip| ip.parse().unwrap_or(IpAddr::from([0; 4])))
        );
    }
}
