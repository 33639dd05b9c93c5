//! Faults of nodes and the control plane, and how little they affect leadership. Only on clusters of `make cluster-up`.

use std::process::Command;
use std::time::Duration;

use serde_json::Value;

use crate::harness::kubernetes::{
    TEST_TIMEOUT, TestNamespace, combined_output, eventually, kubectl, name, stdout_of,
};
use crate::harness::local_cluster::LocalCluster;
use crate::harness::node_pollers::{Leadership, NodePollers};
use crate::harness::release::{HELMS, Release};
use crate::harness::watch::CANDIDATES;
use crate::installation::documented::Terminal;

/// The TTL of the preset that releases are installed with.
const TTL: Duration = Duration::from_secs(5);

/// Undoes a fault, however the test ends.
pub struct UndoOnDrop<'a>(pub &'a LocalCluster, pub [&'a str; 2]);

impl Drop for UndoOnDrop<'_> {
    fn drop(&mut self) {
        let _ = self.0.script(&self.1).output();
    }
}

/// One leadership, never interrupted for as long as a renewal may take.
fn assert_single_leadership(leaders: &[Leadership]) {
    assert_eq!(leaders.len(), 1, "{leaders:?}");
}

fn node_number(node: &str) -> &'static str {
    if node == "node-1" { "1" } else { "2" }
}

/// Waits until the next test can have pods on both nodes.
///
/// After an outage of the API server the controllers may find a node's heartbeat too old, and taint it. Its kubelet
/// needs up to a minute to notice that. A node that is Ready therefore counts only after a new heartbeat.
pub fn await_nodes(namespace: &TestNamespace) {
    let heartbeat = |node: &str| {
        namespace.get(&["lease", node, "--namespace=kube-node-lease"])["spec"]["renewTime"].clone()
    };
    for node in ["node-1", "node-2"] {
        let former = heartbeat(node);
        eventually("a new heartbeat", TEST_TIMEOUT, || heartbeat(node) != former);
        eventually("the node takes pods again", TEST_TIMEOUT, || {
            let node = namespace.get(&["node", node]);
            let is_ready = |condition: &Value| condition["type"] == "Ready" && condition["status"] == "True";
            node["status"]["conditions"].as_array().unwrap().iter().any(is_ready)
                && node["spec"]["taints"].is_null()
        });
    }
}

#[test]
#[ignore = "tier 3"]
fn api_server_outage_does_not_affect_leadership() {
    let Some(local_cluster) = LocalCluster::exclusive_or_skip("the API server stopped") else { return };
    let namespace = TestNamespace::new("api");
    let gates = "--set=gates.podLabel.enabled=true,gates.leaseMirror.enabled=true,gates.events.enabled=true";
    let release = Release::install(&namespace, HELMS[1], &[gates]);
    let leader = release.await_leader();
    let is_shown = || {
        let leases = namespace.get(&["leases"]);
        let events = namespace.get(&["events"]);
        let reported = |event: &Value| {
            event["reason"] == "LeaderElected" && event["involvedObject"]["name"] == leader.as_str()
        };
        namespace.pods("quorate.dev/role=leader").iter().map(name).eq([leader.clone()])
            && leases["items"][0]["spec"]["holderIdentity"] == leader.as_str()
            && events["items"].as_array().unwrap().iter().any(reported)
    };
    eventually("label, mirror and Event show it", TEST_TIMEOUT, is_shown);
    let onlookers = NodePollers::of(&local_cluster, &namespace, CANDIDATES);
    eventually("they see who leads", TEST_TIMEOUT, || onlookers.newest().is_some());
    let undo = UndoOnDrop(&local_cluster, ["start", "apiserver"]);
    local_cluster.run(&["stop", "apiserver"]);
    std::thread::sleep(3 * TTL);
    drop(undo);
    eventually("an API server again", TEST_TIMEOUT, || {
        kubectl().args(["get", "--raw", "/readyz"]).output().unwrap().status.success()
    });
    assert_single_leadership(&onlookers.end());
    eventually("it is shown as before", TEST_TIMEOUT, is_shown);
    await_nodes(&namespace);
}

#[test]
#[ignore = "tier 3"]
fn kubelet_outage_does_not_affect_leadership() {
    let Some(local_cluster) = LocalCluster::exclusive_or_skip("a kubelet stopped") else { return };
    let namespace = TestNamespace::new("kubelet");
    let release = Release::install(&namespace, HELMS[1], &[]);
    let node = release.node_of(&release.await_leader());
    let onlookers = NodePollers::of(&local_cluster, &namespace, CANDIDATES);
    eventually("they see who leads", TEST_TIMEOUT, || onlookers.newest().is_some());
    let part = format!("kubelet-{}", node_number(&node));
    let undo = UndoOnDrop(&local_cluster, ["start", &part]);
    local_cluster.run(&["stop", &part]);
    stdout_of(kubectl().args(["wait", "--for=condition=Ready=Unknown", "node", &node, "--timeout=5m"]));
    drop(undo);
    await_nodes(&namespace);
    assert_single_leadership(&onlookers.end());
}

/// All voters are on the other side of the cut.
#[test]
fn partitioned_leader_stops_before_successor_leads() {
    let Some(local_cluster) = LocalCluster::exclusive_or_skip("a node cut off") else { return };
    let namespace = TestNamespace::new("cut");
    let on_the_first = r"--set=bundledVoters.nodeSelector.kubernetes\.io/hostname=node-1";
    let release = Release::install(&namespace, HELMS[1], &[on_the_first]);
    eventually("it leads on the second node", TEST_TIMEOUT, || {
        let Some(leader) = release.leader() else { return false };
        let is_there = release.node_of(&leader) == "node-2";
        if !is_there {
            let _ = namespace.kubectl(&["exec", &leader, "--", "/quorate", "resign", "--for", "1s"]).output();
        }
        is_there
    });
    let onlookers = NodePollers::of(&local_cluster, &namespace, CANDIDATES);
    eventually("they see who leads", TEST_TIMEOUT, || onlookers.newest().is_some());
    let former = onlookers.newest().unwrap();
    let undo = UndoOnDrop(&local_cluster, ["repair", "2"]);
    local_cluster.run(&["cut", "2"]);
    eventually("somebody leads on the other side", TEST_TIMEOUT, || {
        onlookers.newest().unwrap().term > former.term
    });
    std::thread::sleep(TTL);
    drop(undo);
    await_nodes(&namespace);
    let leaders = onlookers.end();
    let [before, after, ..] = &leaders[..] else { panic!("{leaders:?}") };
    println!(
        "measured: node cut off: {:.1?} from the old one's last yes to the new one's first",
        Duration::from_nanos(after.first_response_at - before.last_request_at)
    );
    assert_eq!(release.node_of(&after.pod), "node-1");
}

/// Runs a command, however the test ends.
struct RunOnDrop(Command);

impl Drop for RunOnDrop {
    fn drop(&mut self) {
        let _ = self.0.output();
    }
}

/// No candidate is on the node that is cut off, so the cut has the effect of a loss of power.
#[test]
#[ignore = "tier 3"]
fn remedy_from_status_replaces_voter_on_dead_node() {
    let Some(local_cluster) = LocalCluster::exclusive_or_skip("a voter on a dead node") else { return };
    let namespace = TestNamespace::new("dead");
    let release =
        Release::install(&namespace, HELMS[1], &[r"--set=nodeSelector.kubernetes\.io/hostname=node-1"]);
    let voters = namespace.pods("app.kubernetes.io/component=voter");
    let stuck = name(voters.iter().find(|pod| pod["spec"]["nodeName"] == "node-2").unwrap());
    let terminal = Terminal::new(&namespace).at_page("operate/troubleshooting.md");
    let quorate = "kubectl exec deploy/elector-quorate -- /quorate";
    let undo = UndoOnDrop(&local_cluster, ["repair", "2"]);
    local_cluster.run(&["cut", "2"]);
    eventually("the voter is Terminating", TEST_TIMEOUT, || {
        namespace.get(&["pod", &stuck])["metadata"]["deletionTimestamp"].is_string()
    });
    let status = combined_output(&terminal.command(&format!("{quorate} status")).output().unwrap());
    println!("{status}");
    assert!(status.contains("troubleshooting.md#a-voter-is-stuck-on-a-dead-node"), "{status}");
    let advised = status.split('`').find(|part| part.starts_with(&format!("kubectl get pod {stuck}")));
    assert!(terminal.run(advised.unwrap()).contains("node-2"));

    let taint = terminal.block_with("out-of-service").trim().replace("NODE", "node-2");
    let untaint = RunOnDrop(terminal.command(&format!("{taint}-")));
    terminal.run(&taint);
    terminal.run(&format!("{quorate} wait --voters-back --timeout 5m"));
    assert_eq!(release.node_of(&stuck), "node-1");
    drop((undo, untaint));
    await_nodes(&namespace);
}
