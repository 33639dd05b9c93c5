//! A cluster of `make cluster-up`, and the faults that only it allows.

use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_testkit::node_lock::ExclusiveNodes;
use quorate_testkit::tunnel::Tunnel;

use super::kubernetes::{repo_root, stdout_of};

/// Controls a local cluster through `scripts/cluster.sh`.
pub struct LocalCluster {
    name: String,
    _alone: Option<ExclusiveNodes>,
}

impl LocalCluster {
    /// If the cluster is not local, reports `what` as not tested and returns `None`.
    pub fn or_skip(what: &str) -> Option<Self> {
        let local_cluster = env::var("CLUSTER").ok().map(|name| Self { name, _alone: None });
        if local_cluster.is_none() {
            quorate_testkit::not_tested(&format!("{what}: only on a cluster of make cluster-up"));
        }
        local_cluster
    }

    /// The same for a test that breaks a node or the control plane.
    pub fn exclusive_or_skip(what: &str) -> Option<Self> {
        Self::or_skip(what).map(|local_cluster| Self { _alone: Some(ExclusiveNodes::new()), ..local_cluster })
    }

    /// The cluster in whose folder this file lies.
    pub fn with_kubeconfig(kubeconfig: &Path) -> Option<Self> {
        let name = kubeconfig.parent()?.strip_prefix(repo_root().join("target/cluster")).ok()?;
        Some(Self { name: name.to_str()?.to_owned(), _alone: None })
    }

    pub fn script(&self, words: &[&str]) -> Command {
        let mut command = Command::new(repo_root().join("scripts/cluster.sh"));
        command.env("CLUSTER", &self.name).args(words);
        command
    }

    pub fn kubeconfig(&self) -> OsString {
        self.run(&["kubeconfig"]).trim().into()
    }

    /// Where the cluster keeps its state and its logs.
    pub fn folder(&self) -> PathBuf {
        repo_root().join("target/cluster").join(&self.name)
    }

    /// The folder in `/proc` of the process that holds the cluster's namespaces.
    fn holder(&self) -> PathBuf {
        Path::new("/proc").join(recorded_pid(&self.folder().join("holder")))
    }

    /// The network namespace of its control plane, which reaches all pods.
    pub fn network(&self) -> File {
        File::open(self.holder().join("ns/net")).unwrap()
    }

    /// The network namespace of the node 1 or 2, which also reaches Services.
    pub fn node_network(&self, node: &str) -> File {
        let root = self.holder().join("root");
        let pid = recorded_pid(&root.join(format!("run/cluster/pids/node-{node}")));
        File::open(root.join(format!("proc/{pid}/ns/net"))).unwrap()
    }

    pub fn tunnel_to_host(&self, port: u16) -> Tunnel {
        Tunnel::open(&self.name, port)
    }

    pub fn run(&self, words: &[&str]) -> String {
        stdout_of(&mut self.script(words))
    }
}

/// The cluster's scripts record a process as its PID and its start time.
fn recorded_pid(file: &Path) -> String {
    fs::read_to_string(file).unwrap().split(' ').next().unwrap().to_owned()
}

/// A second cluster, stopped when dropped. Its load and leftovers can affect other tests.
pub struct SecondCluster(pub LocalCluster);

impl SecondCluster {
    pub fn or_skip(what: &str) -> Option<Self> {
        let first = LocalCluster::exclusive_or_skip(what)?;
        Some(Self(LocalCluster { name: "beside".to_owned(), ..first }))
    }
}

impl Drop for SecondCluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let _ = self.0.script(&["logs"]).arg(quorate_testkit::logs::folder()).status();
        }
        let _ = self.0.script(&["down"]).output();
    }
}
