//! Views of a pod or pod template, and of its volumes.

use serde_json::{Number, Value};

use super::container::Resources;
use super::{Container, ContainerMut, List, Metadata, SecurityContext, view_mut, views};
use crate::fields::{self, Object};

views! {
    /// A pod template, or a pod.
    PodTemplate {
        metadata: Metadata<'a> = "metadata",
        spec: PodSpec<'a> = "spec",
    }

    PodSpec {
        containers: List<'a, Container<'a>> = "containers",
        init_containers: List<'a, Container<'a>> = "initContainers",
        volumes: List<'a, Volume<'a>> = "volumes",
        image_pull_secrets: &'a [Value] = "imagePullSecrets",
        resources: Resources<'a> = "resources",
        security_context: SecurityContext<'a> = "securityContext",
        service_account_name: &'a str = "serviceAccountName",
        deprecated_service_account: &'a str = "serviceAccount",
        automounts_token: Option<bool> = "automountServiceAccountToken",
        os: &'a str = "os"."name",
        node_os: &'a str = "nodeSelector"."kubernetes.io/os",
        dns_policy: Option<&'a str> = "dnsPolicy",
        has_host_network: bool = "hostNetwork",
        has_host_pid: bool = "hostPID",
        shares_process_namespace: bool = "shareProcessNamespace",
        restart_policy: &'a str = "restartPolicy",
        active_deadline_seconds: Option<&'a Number> = "activeDeadlineSeconds",
        termination_grace_period_seconds: Option<u64> = "terminationGracePeriodSeconds",
    }

    Volume {
        name: &'a str = "name",
        empty_dir: Option<&'a Object> = "emptyDir",
        claim_name: Option<&'a str> = "persistentVolumeClaim"."claimName",
        config_map_name: Option<&'a str> = "configMap"."name",
        secret_name: Option<&'a str> = "secret"."secretName",
        is_optional_secret: bool = "secret"."optional",
        /// The sources of a projected volume, which name a config map as a volume does.
        projected_sources: List<'a, Volume<'a>> = "projected"."sources",
    }

    VolumeMount {
        mount_path: &'a str = "mountPath",
        sub_path: &'a str = "subPath",
        sub_path_expr: &'a str = "subPathExpr",
    }
}

view_mut! {
    PodSpecMut {
        init_containers = "initContainers",
        volumes = "volumes",
        image_pull_secrets = "imagePullSecrets",
    }
}

impl<'a> PodSpec<'a> {
    /// The init containers, and then the other containers.
    pub(crate) fn all_containers(self) -> impl Iterator<Item = Container<'a>> {
        self.init_containers().chain(self.containers())
    }

    /// The containers that run at the same time: native sidecars, and ordinary containers.
    pub(crate) fn running_containers(self) -> impl Iterator<Item = Container<'a>> {
        self.init_containers().filter(|container| container.is_sidecar()).chain(self.containers())
    }
}

impl VolumeMount<'_> {
    pub(crate) fn is_at(self, directory: &str) -> bool {
        self.mount_path().trim_end_matches('/') == directory
    }

    /// Whether this mount is the directory, or something in it.
    pub(crate) fn is_within(self, directory: &str) -> bool {
        self.mount_path().strip_prefix(directory).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    pub(crate) fn is_of(self, volume: Volume) -> bool {
        self.0["name"] == volume.0["name"]
    }
}

impl<'a> PodSpecMut<'a> {
    /// The container of this name. Init containers do not count.
    pub(crate) fn into_container(self, name: &str) -> Option<ContainerMut<'a>> {
        let containers = self.0.get_mut("containers")?.as_array_mut()?;
        let found = containers.iter_mut().find(|container| fields::name(container) == name)?;
        found.is_object().then_some(ContainerMut(found))
    }

    /// The init containers and the other containers, in any order.
    pub(crate) fn all_containers(&mut self) -> impl Iterator<Item = ContainerMut<'_>> {
        let fields = self.0.as_object_mut().into_iter().flatten();
        let lists = fields.filter(|(key, _)| ["initContainers", "containers"].contains(&key.as_str()));
        let items = lists.filter_map(|(_, list)| list.as_array_mut()).flatten();
        items.filter(|item| item.is_object()).map(ContainerMut)
    }
}
