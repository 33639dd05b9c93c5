//! The cluster itself: what the other tests rely on.

use std::process::Command;

use quorate_testkit::logs;
use quorate_testkit::node_lock::SharedNodes;

use crate::harness::kubernetes::{
    TEST_TIMEOUT, TestNamespace, eventually, is_ready, kubectl, name, stdout_of,
};
use crate::harness::local_cluster::LocalCluster;

/// Servers on both nodes behind a Service, and a pod that asks it by its name.
const SERVERS: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: servers}
spec:
  replicas: 2
  selector: {matchLabels: {app: servers}}
  template:
    metadata: {labels: {app: servers}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: server
          image: quorate.test/redis:7.0
          command: [redis-server, --protected-mode, "no", --save, "", --dir, /tmp]
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector: {matchLabels: {app: servers}}
---
apiVersion: v1
kind: Service
metadata: {name: servers}
spec:
  selector: {app: servers}
  ports: [{port: 6379}]
---
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: client, image: quorate.test/redis:7.0, command: [sleep, infinity]}]
"#;

#[test]
#[ignore = "tier 3"]
fn pods_run_on_all_nodes_and_resolve_services() {
    let namespace = TestNamespace::new("nodes");
    namespace.apply(SERVERS);
    namespace.kubectl_stdout(&["rollout", "status", "deployment/servers", "--timeout=5m"]);
    namespace.kubectl_stdout(&["wait", "--for=condition=Ready", "pod/client", "--timeout=5m"]);
    let host = format!("servers.{}.svc", namespace.name);
    // Refused until the nodes know of the Service.
    let run_id = || {
        let asked = ["exec", "client", "--", "redis-cli", "-h", &host, "info", "server"];
        let info = String::from_utf8(namespace.kubectl(&asked).output().unwrap().stdout).unwrap();
        info.lines().find_map(|line| line.strip_prefix("run_id:")).map(str::to_owned)
    };
    let mut seen = std::collections::BTreeSet::new();
    eventually("both servers answer behind one name", TEST_TIMEOUT, || {
        seen.extend(run_id());
        seen.len() == 2
    });
    let nodes: std::collections::BTreeSet<_> =
        namespace.pods("app=servers").iter().map(|pod| pod["spec"]["nodeName"].to_string()).collect();
    assert_eq!(nodes.len(), 2, "{nodes:?}");
}

#[test]
#[ignore = "tier 3"]
fn failed_test_keeps_logs_of_deleted_pods() {
    let Some(_ours) = LocalCluster::or_skip("the logs of deleted pods") else { return };
    let failing = || {
        let namespace = TestNamespace::new("logs");
        let run = [
            "run",
            "gone",
            "--image=quorate.test/redis:7.0",
            "--restart=Never",
            "--rm",
            "--attach",
            "--command",
        ];
        eventually("it takes pods", TEST_TIMEOUT, || {
            namespace.kubectl_stdout(&["get", "serviceaccounts"]).contains("default")
        });
        namespace
            .kubectl_stdout(&[&run[..], &["--", "sh", "-c", "echo $HOSTNAME was here; sleep 2"]].concat());
        panic!("this failure is intended");
    };
    let test = || std::thread::Builder::new().name("intended".to_owned());
    assert!(test().spawn(failing).unwrap().join().is_err());

    let folder = test().spawn(logs::folder).unwrap().join().unwrap();
    for text in ["gone was here", "kind: EventList", "Started kubelet"] {
        stdout_of(Command::new("grep").args(["--recursive", "--quiet", text]).arg(&folder));
    }
    std::fs::remove_dir_all(folder).unwrap();
}

#[test]
#[ignore = "tier 3"]
fn every_node_is_ready() {
    let _share = SharedNodes::new();
    let text = stdout_of(kubectl().args(["get", "nodes", "--output=json"]));
    let nodes: serde_json::Value = serde_json::from_str(&text).unwrap();
    let nodes = nodes["items"].as_array().unwrap();
    assert!(nodes.len() >= 2, "{nodes:?}");
    for node in nodes {
        assert!(is_ready(node), "{}: {}", name(node), node["status"]["conditions"]);
    }
}
