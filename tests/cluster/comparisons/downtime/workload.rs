//! The README's example, and the same worker in a plain Deployment of one pod.

use std::net::IpAddr;

use serde_json::{Value, json};

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready, name, repo_root};
use crate::harness::server_process::ServerProcess;
use crate::harness::watch::CANDIDATES;
use crate::installation::documented::Terminal;

const VALUES_FILE: &str = "deploy/examples/worker-values.yaml";
/// The port of the worker and of its Service.
pub const PORT: u16 = 8080;

pub struct Workload<'a> {
    namespace: &'a TestNamespace,
    /// A proxy to the API server that starts no process for a request.
    proxy: ServerProcess,
    pub deployment: &'static str,
    selector: &'static str,
    replicas: usize,
    pub service_address: IpAddr,
}

impl<'a> Workload<'a> {
    /// Installs both. All voters are on the first node, because a majority must survive the second node's loss.
    pub fn install_example_and_plain(namespace: &'a TestNamespace) -> [Self; 2] {
        Terminal::new(namespace).run(&format!(
            r"helm install leader charts/quorate --values {VALUES_FILE} \
                --set 'bundledVoters.nodeSelector.kubernetes\.io/hostname=node-1' >/dev/null"
        ));
        let example = namespace.get(&["deployment/leader-quorate"]);
        let resources = &example["spec"]["template"]["spec"]["containers"][0]["resources"];
        namespace.apply(&plain_manifests(resources).to_string());
        [
            Self::new(namespace, "deployment/leader-quorate", "service/leader-quorate-leader", CANDIDATES),
            Self::new(namespace, "deployment/plain", "service/plain", "app=plain"),
        ]
    }

    fn new(
        namespace: &'a TestNamespace,
        deployment: &'static str,
        service: &str,
        selector: &'static str,
    ) -> Self {
        Self {
            namespace,
            proxy: ServerProcess::start(&mut namespace.kubectl(&["proxy", "--port=0"])),
            deployment,
            selector,
            replicas: serde_json::from_value(namespace.get(&[deployment])["spec"]["replicas"].take())
                .unwrap(),
            service_address: namespace.get(&[service])["spec"]["clusterIP"]
                .as_str()
                .unwrap()
                .parse()
                .unwrap(),
        }
    }

    /// Includes terminating pods.
    fn pods(&self) -> Vec<Value> {
        let path = format!("/api/v1/namespaces/{}/pods?labelSelector={}", self.namespace.name, self.selector);
        let mut list: Value = self.proxy.get_as("application/json", &path).unwrap().parse().unwrap();
        serde_json::from_value(list["items"].take()).unwrap()
    }

    pub fn pod_addresses(&self) -> Vec<IpAddr> {
        self.pods().iter().filter_map(|pod| pod["status"]["podIP"].as_str()?.parse().ok()).collect()
    }

    /// Waits until all replicas are Ready, and the one that works has another container than `former`. Returns that pod.
    pub fn await_worker(&self, former: Option<&Value>) -> Value {
        let container = |pod: &Value| pod["status"]["containerStatuses"][0]["containerID"].clone();
        let works =
            |pod: &&Value| self.replicas == 1 || pod["metadata"]["labels"]["quorate.dev/role"] == "leader";
        let mut workers = Vec::new();
        eventually(&format!("{} has one pod that works", self.deployment), TEST_TIMEOUT, || {
            let mut pods = self.pods();
            pods.retain(|pod| pod["metadata"]["deletionTimestamp"].is_null());
            workers = pods.iter().filter(works).cloned().collect();
            pods.len() == self.replicas
                && pods.iter().all(is_ready)
                && matches!(&workers[..], [pod] if former.map(container) != Some(container(pod)))
        });
        workers.remove(0)
    }

    /// Replaces all pods. New ones spread over both nodes, and the kubelet does not delay their first restart.
    pub fn replace_pods(&self) {
        self.namespace.kubectl_stdout(&["delete", "pods", "--selector", self.selector]);
    }

    /// Makes the example's leaders resign until one on the second node leads. Then all are standbys again.
    pub fn move_leader_to_second_node(&self) {
        let resign = |pod: &Value, time: &str| {
            let quorate = ["exec", &name(pod), "--", "/opt/quorate/quorate"];
            self.namespace.kubectl_stdout(&[&quorate[..], &["resign", "--for", time]].concat());
        };
        let mut leader = self.await_worker(None);
        let mut resigned = Vec::new();
        while leader["spec"]["nodeName"] != "node-2" {
            resign(&leader, "10m");
            resigned.push(leader);
            leader = self.await_worker(resigned.last());
        }
        for pod in &resigned {
            resign(pod, "0");
        }
    }
}

/// The example's worker with its probe and resources, and a Service. Its pod prefers the second node.
fn plain_manifests(resources: &Value) -> Value {
    let values = std::fs::read_to_string(repo_root().join(VALUES_FILE)).unwrap();
    let values: Value = serde_yaml::from_str(&values).unwrap();
    let work = &values["work"];
    let [repository, tag] = ["repository", "tag"].map(|key| work["image"][key].as_str().unwrap());
    let container = json!({
        "name": "work",
        "image": format!("{repository}:{tag}"),
        "command": work["command"],
        "ports": work["ports"],
        "readinessProbe": work["readinessProbe"],
        "volumeMounts": values["extraVolumeMounts"],
        "resources": resources,
    });
    let second_node = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": ["node-2"]});
    let preferences = json!([{"weight": 100, "preference": {"matchExpressions": [second_node]}}]);
    let pod = json!({
        "containers": [container],
        "volumes": values["extraVolumes"],
        // As process 1, this worker would ignore SIGTERM, and run next to its successor for 30 s.
        "shareProcessNamespace": true,
        "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferences}},
    });
    let labels = json!({"app": "plain"});
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "plain"},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}},
    });
    let service = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "plain"},
        "spec": {"selector": labels, "ports": [{"port": PORT}]},
    });
    json!({"apiVersion": "v1", "kind": "List", "items": [deployment, service]})
}
