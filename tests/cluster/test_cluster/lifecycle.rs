//! Clusters of `make cluster-up` themselves: two run at the same time, and nothing remains of one, however it ended.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::harness::kubernetes::{kubectl, stdout_of};
use crate::harness::local_cluster::SecondCluster;

/// What a cluster might leave on the host: links, named namespaces, rules, mounts, cgroups.
fn host_state() -> String {
    let listed = |words: &[&str]| {
        let output = Command::new(words[0]).args(&words[1..]).output();
        output.map_or_else(|_| String::new(), |it| String::from_utf8_lossy(&it.stdout).into_owned())
    };
    [
        listed(&["ip", "-oneline", "link"]),
        listed(&["ip", "netns"]),
        listed(&["sh", "-c", "iptables-save | grep -v '^[#:]'"]),
        listed(&["sh", "-c", "grep -c . /proc/self/mountinfo"]),
        listed(&["find", "/sys/fs/cgroup", "-path", "*quorate-beside-*"]),
    ]
    .join("\n")
}

fn kubectl_of(second_cluster: &SecondCluster, words: &[&str]) -> String {
    stdout_of(kubectl().env("KUBECONFIG", second_cluster.0.kubeconfig()).args(words))
}

fn down(second_cluster: &SecondCluster) {
    second_cluster.0.run(&["down"]);
    second_cluster.0.run(&["remains"]);
}

fn second_cluster() -> Option<SecondCluster> {
    SecondCluster::or_skip("how clusters begin and end")
}

#[test]
#[ignore = "tier 3"]
fn second_cluster_coexists_and_cleans_up() {
    let Some(second_cluster) = second_cluster() else { return };
    let before = host_state();
    second_cluster.0.run(&["up", "--control-plane"]);
    assert!(kubectl_of(&second_cluster, &["get", "nodes", "--output=name"]).is_empty());
    assert!(!stdout_of(kubectl().args(["get", "nodes", "--output=name"])).is_empty());
    second_cluster.0.run(&["up"]);
    assert_eq!(kubectl_of(&second_cluster, &["get", "nodes", "--output=name"]), "node/node-1\nnode/node-2\n");
    assert!(
        !second_cluster.0.script(&["remains"]).output().unwrap().status.success(),
        "what runs is seen to be there"
    );
    down(&second_cluster);
    assert_eq!(host_state(), before);
}

/// Cleanup must work whenever the setup is killed.
#[test]
#[ignore = "tier 3"]
fn killed_cluster_setup_can_be_cleaned_up() {
    let Some(second_cluster) = second_cluster() else { return };
    let before = host_state();
    for after in [50, 300, 1_000, 3_000, 8_000].map(Duration::from_millis) {
        let mut making =
            second_cluster.0.script(&["up"]).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        std::thread::sleep(after);
        making.kill().unwrap();
        making.wait().unwrap();
        down(&second_cluster);
        assert_eq!(host_state(), before, "killed after {after:?}");
    }
}

#[test]
#[ignore = "tier 3"]
fn failed_cluster_setup_reports_error_and_cleans_up() {
    let Some(second_cluster) = second_cluster() else { return };
    let before = host_state();
    let folder = tempfile::tempdir().unwrap();
    let broken = folder.path().join("containerd");
    fs::write(&broken, "#!/bin/sh\nexit 1\n").unwrap();
    fs::set_permissions(&broken, fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
    let output = second_cluster.0.script(&["up"]).env("PATH", path).output().unwrap();
    let reported = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success() && reported.contains("containerd of node 1"), "{reported}");
    down(&second_cluster);
    assert_eq!(host_state(), before);
}
