//! The network between the three sites, and its faults.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use crate::harness::kubernetes::{repo_root, stdout_of};
use crate::harness::local_cluster::LocalCluster;

/// The network between the sites, removed when dropped.
pub struct Network(Child);

impl Network {
    pub fn between(east: &LocalCluster, west: &LocalCluster) -> Self {
        let mut command = Command::new("unshare");
        command
            .arg("--net")
            .arg(repo_root().join("scripts/cluster/sites.sh"))
            .args([east.folder(), west.folder()]);
        let mut network = Self(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
        let mut line = String::new();
        BufReader::new(network.0.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        assert_eq!(line, "ready\n");
        network
    }

    pub fn on_third_host(&self, program: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--target", &self.0.id().to_string(), "--net", "--", program]);
        command
    }

    /// Both clusters still reach the third host.
    pub fn cut_link(&self) {
        self.filter("--append FORWARD --jump DROP");
    }

    /// Its pods, its voter and its API server still reach one another.
    pub fn cut_east_off(&self) {
        self.cut_link();
        self.filter("--append INPUT --in-interface east --jump DROP");
        self.filter("--append OUTPUT --out-interface east --jump DROP");
    }

    pub fn repair(&self) {
        self.filter("--flush");
    }

    fn filter(&self, rule: &str) {
        stdout_of(self.on_third_host("iptables").args(rule.split(' ')));
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let _ = self.0.wait();
    }
}
