//! The Service of docs/kubernetes/readiness-and-traffic.md that keeps its traffic during a release, with `inject`.

use nix::sys::signal::Signal;
use quorate_testkit::manual::blocks;
use quorate_testkit::process::outcome;
use serde_json::{Value, json};

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready, name};
use crate::harness::local_cluster::LocalCluster;
use crate::installation::documented::Terminal;
use crate::workloads::work::Container;

const GUIDE: &str = "kubernetes/readiness-and-traffic.md";
const SERVE: &str = "hostname >/tmp/index.html && exec httpd -f -p 8080 -h /tmp";
/// A trial that outlasts the test.
const ENDLESS_TRIAL: &str = "--options '--min-ready 1h'";

/// Somebody who passes the Deployment `billing` and the guide's Service through `inject`.
struct Pipeline<'a> {
    namespace: &'a TestNamespace,
    terminal: Terminal,
}

impl Pipeline<'_> {
    fn release(&self, version: &str, flags: &str) {
        let container = json!({
            "name": "work",
            "image": "busybox:1.36.1",
            "command": ["sh", "-c", SERVE],
            "readinessProbe": {"httpGet": {"path": "/", "port": 8080}, "periodSeconds": 2, "timeoutSeconds": 5},
            "resources": {"requests": {"cpu": "100m"}},
            "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
        });
        let volumes = json!([{"name": "tmp", "emptyDir": {}}]);
        let template = json!({
            "metadata": {"labels": {"app": "billing", "version": version}},
            "spec": {"serviceAccountName": "billing", "containers": [container], "volumes": volumes},
        });
        let deployment = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "billing"},
            "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "billing"}}, "template": template},
        });
        let manifest = blocks(GUIDE, "yaml").into_iter().find(|block| block.contains("kind: Service"));
        let service: Value = serde_yaml::from_str(&manifest.unwrap()).unwrap();
        self.terminal.run(&format!(
            "echo '{deployment} {service}' | quorate inject --release leader --traffic leader {flags} | kubectl apply -f -"
        ));
    }

    /// The pods to which the Service sends requests.
    fn endpoints(&self) -> Vec<String> {
        let slices = self.namespace.get(&["endpointslices", "--selector=kubernetes.io/service-name=billing"]);
        let all =
            slices["items"].as_array().unwrap().iter().filter_map(|slice| slice["endpoints"].as_array());
        let ready = all.flatten().filter(|endpoint| endpoint["conditions"]["ready"] == true);
        ready.map(|endpoint| endpoint["targetRef"]["name"].as_str().unwrap().to_owned()).collect()
    }

    /// Waits until a pod of this version is the Service's only endpoint, and responds there. Returns that pod.
    fn await_serving_pod(&self, version: &str) -> Value {
        let request = "kubectl exec client -- curl --silent --fail --max-time 2 http://billing:8080";
        let mut serving = None;
        eventually(&format!("only a pod of {version} is behind the Service"), TEST_TIMEOUT, || {
            let Ok(page) = outcome(self.terminal.command(request).output().unwrap()) else { return false };
            let pods = self.namespace.pods(&format!("version={version}"));
            serving = pods.into_iter().find(|pod| name(pod) == page.trim());
            serving.is_some() && self.endpoints() == [page.trim()]
        });
        serving.unwrap()
    }
}

#[test]
#[ignore = "tier 3"]
fn service_of_guide_reaches_pod_on_trial_and_returns_to_good_pod() {
    if LocalCluster::or_skip("a container killed during its trial").is_none() {
        return;
    }
    let namespace = TestNamespace::new("own-service");
    let pipeline = Pipeline { namespace: &namespace, terminal: Terminal::new(&namespace) };
    pipeline.terminal.run_block("--set replicas=0 --wait");
    pipeline.terminal.run("kubectl create serviceaccount billing");
    pipeline.terminal.run("kubectl run client --image=quorate.test/redis:7.0 -- sleep inf");
    pipeline.release("good", "");
    pipeline.terminal.run("kubectl rollout status deployment/billing --timeout=3m");
    pipeline.await_serving_pod("good");
    let good_pods = || namespace.pods("version=good").iter().map(name).collect::<Vec<_>>();
    let original = good_pods();

    pipeline.release("on-trial", ENDLESS_TRIAL);
    let on_trial = pipeline.await_serving_pod("on-trial");
    assert!(!is_ready(&on_trial), "its trial is not over");

    // The candidate is killed with its work, and cannot remove its label.
    Container::of(&namespace, &name(&on_trial)).signal(Signal::SIGKILL);
    pipeline.await_serving_pod("good");
    assert_eq!(good_pods(), original);
}
