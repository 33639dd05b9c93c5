//! A cluster of `make cluster-up`, and the faults that only it allows.

use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_testkit::alone::Alone;
use quorate_testkit::tunnel::Tunnel;

use super::kubernetes::{package, said};

/// What `scripts/cluster.sh` does, if the cluster is one of ours.
pub struct Ours {
    name: String,
    _alone: Option<Alone>,
}

impl Ours {
    /// None where it is not, told so that nobody takes the test for one that was done.
    pub fn or_not_tested(what: &str) -> Option<Self> {
        let ours = env::var("CLUSTER").ok().map(|name| Self { name, _alone: None });
        if ours.is_none() {
            quorate_testkit::not_tested(&format!("{what}: only on a cluster of make cluster-up"));
        }
        ours
    }

    /// The same for a test that breaks a node or the control plane.
    pub fn alone_or_not_tested(what: &str) -> Option<Self> {
        Self::or_not_tested(what).map(|ours| Self { _alone: Some(Alone::new()), ..ours })
    }

    /// The cluster in whose folder this file lies.
    pub fn with_kubeconfig(kubeconfig: &Path) -> Option<Self> {
        let name = kubeconfig.parent()?.strip_prefix(package().join("target/cluster")).ok()?;
        Some(Self { name: name.to_str()?.to_owned(), _alone: None })
    }

    pub fn script(&self, words: &[&str]) -> Command {
        let mut command = Command::new(package().join("scripts/cluster.sh"));
        command.env("CLUSTER", &self.name).args(words);
        command
    }

    pub fn kubeconfig(&self) -> OsString {
        self.run(&["kubeconfig"]).trim().into()
    }

    /// Where it keeps its state and its logs.
    pub fn folder(&self) -> PathBuf {
        package().join("target/cluster").join(&self.name)
    }

    /// The network namespace of its control plane, which reaches all pods.
    pub fn network(&self) -> File {
        let holder = fs::read_to_string(self.folder().join("holder")).unwrap();
        File::open(format!("/proc/{}/ns/net", holder.split(' ').next().unwrap())).unwrap()
    }

    /// A way out of the cluster, to a port of this host.
    pub fn reach(&self, port: u16) -> Tunnel {
        Tunnel::open(&self.name, port)
    }

    pub fn run(&self, words: &[&str]) -> String {
        said(&mut self.script(words))
    }
}

/// A second cluster, ended however the test ends. What it takes of the machine, and leaves there, concerns other tests.
pub struct SecondCluster(pub Ours);

impl SecondCluster {
    pub fn or_not_tested(what: &str) -> Option<Self> {
        let first = Ours::alone_or_not_tested(what)?;
        Some(Self(Ours { name: "beside".to_owned(), ..first }))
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
