//! How the cluster shows the leader, on real pods: label, deletion cost, endpoints.

use serde_json::Value;

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, name};
use crate::harness::release::{HELMS, Release};

/// The pods in the endpoints of the leader's Service, with their addresses.
pub fn leader_endpoints(namespace: &TestNamespace) -> Vec<(String, String)> {
    let slices =
        namespace.get(&["endpointslices", "--selector", "kubernetes.io/service-name=elector-quorate-leader"]);
    let endpoints =
        slices["items"].as_array().unwrap().iter().filter_map(|slice| slice["endpoints"].as_array());
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    endpoints.flatten().map(|one| (text(&one["targetRef"]["name"]), text(&one["addresses"][0]))).collect()
}

fn leader_labelled_pods(namespace: &TestNamespace) -> Vec<String> {
    namespace.pods("quorate.dev/role=leader").iter().map(name).collect()
}

/// The deletion cost makes Kubernetes remove a standby first.
#[test]
#[ignore = "tier 3"]
fn only_leader_is_labelled_and_survives_scale_down() {
    let namespace = TestNamespace::new("label");
    let gates = "--set=gates.podLabel.enabled=true,gates.podDeletionCost.enabled=true";
    let release = Release::install(&namespace, HELMS[1], &[gates]);
    let leader = release.await_leader();
    eventually("it wears the label and is routed to", TEST_TIMEOUT, || {
        let targets: Vec<_> = leader_endpoints(&namespace).into_iter().map(|(pod, _)| pod).collect();
        [leader_labelled_pods(&namespace), targets].iter().all(|pods| *pods == *std::slice::from_ref(&leader))
    });
    let cost = || {
        let pod = namespace.get(&["pod", &leader]);
        pod["metadata"]["annotations"]["controller.kubernetes.io/pod-deletion-cost"].clone()
    };
    eventually("it is dear", TEST_TIMEOUT, || cost() == "1");
    namespace.kubectl_stdout(&["scale", "deployment/elector-quorate", "--replicas=1"]);
    eventually("one is left", TEST_TIMEOUT, || release.candidates().len() == 1);
    assert!(release.candidates().iter().all(|pod| name(pod) == leader));
    assert_eq!((release.await_leader(), leader_labelled_pods(&namespace)), (leader.clone(), vec![leader]));
}

#[test]
#[ignore = "tier 3"]
fn endpoints_follow_leader_after_pod_deletion() {
    let namespace = TestNamespace::new("slice");
    let release = Release::install(&namespace, HELMS[0], &["--set=gates.endpointSlice.enabled=true"]);
    let leader = release.await_leader();
    let address = namespace.get(&["pod", &leader])["status"]["podIP"].as_str().unwrap().to_owned();
    eventually("the leader is routed to", TEST_TIMEOUT, || {
        leader_endpoints(&namespace) == [(leader.clone(), address.clone())]
    });
    namespace.kubectl_stdout(&["delete", "pod", &leader, "--wait=false"]);
    eventually("the next one is", TEST_TIMEOUT, || {
        let routed = leader_endpoints(&namespace);
        routed.len() == 1 && routed[0].0 != leader && release.leader().as_ref() == Some(&routed[0].0)
    });
}

/// Helm does not know what candidates write.
#[test]
#[ignore = "tier 3"]
fn switching_publisher_leaves_no_stale_endpoints() {
    let namespace = TestNamespace::new("ways");
    let [label, slice] = ["gates.podLabel.enabled", "gates.endpointSlice.enabled"];
    let release = Release::install(&namespace, HELMS[0], &[&format!("--set={label}=true")]);
    let leads_there = || {
        let routed: Vec<_> = leader_endpoints(&namespace).into_iter().map(|(pod, _)| pod).collect();
        routed.len() == 1 && release.leader().as_ref() == routed.first()
    };
    eventually("it is routed to by its label", TEST_TIMEOUT, leads_there);
    release.upgrade(&format!("{label}=false,{slice}=true"));
    eventually("it is routed to by its own endpoints", TEST_TIMEOUT, leads_there);
    release.upgrade(&format!("{label}=true,{slice}=false"));
    eventually("it is routed to by its label again", TEST_TIMEOUT, leads_there);

    release.upgrade(&format!("{slice}=true,gates.leaseMirror.enabled=true"));
    eventually("it has written endpoints", TEST_TIMEOUT, leads_there);
    let written = || namespace.get(&["endpointslices,leases"])["items"].as_array().unwrap().len();
    eventually("and the Lease", TEST_TIMEOUT, || {
        !namespace.kubectl_stdout(&["get", "leases", "--output=name"]).is_empty()
    });
    release.helm(&["uninstall", "elector", "--wait", "--timeout=5m"]);
    eventually("Kubernetes has removed both", TEST_TIMEOUT, || written() == 0);
}
