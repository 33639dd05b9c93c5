//! Two clusters and a host, set up by the commands and files of the guide.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_testkit::candidate::{boot_time, since};
use quorate_testkit::process::{Process, outcome};
use serde_json::json;
use tempfile::TempDir;

use super::journal::Journal;
use super::network::Network;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, repo_root, stdout_of};
use crate::harness::local_cluster::{LocalCluster, SecondCluster};
use crate::injection::injector::ClusterObjectsGuard;
use crate::installation::documented::Terminal;

pub const CLUSTERS: [&str; 2] = ["east", "west"];

const BUSYBOX: &str = "docker.io/library/busybox:1.36.1";
const TEST_IMAGE: &str = "quorate.test/redis:7.0";

/// All that differs from the guide: file, text and replacement.
const CHANGES: [(&str, &str, &str); 8] = [
    // The tests' Valkey is built without TLS.
    (
        "values.yaml",
        "  tlsSecret:",
        "  image: {repository: quorate.test/redis, tag: '7.0', program: redis}\n  tlsSecret:",
    ),
    ("east.yaml", "after 10m", "after 5s"),
    ("ledger.yaml", BUSYBOX, TEST_IMAGE),
    ("ledger.yaml", "$(date)\"; sleep 1", "$(cat /proc/uptime)\"; sleep 0.1"),
    ("report.yaml", BUSYBOX, TEST_IMAGE),
    ("report.yaml", "$(date)", "$(cat /proc/uptime)"),
    ("report.yaml", "  schedule:", "  suspend: true\n  schedule:"),
    ("third.conf", "/etc/redis/", ""),
];

/// The fields are in the order in which they have to be dropped.
pub struct Sites {
    /// The namespace of the workloads, in east and in west.
    pub billing: [TestNamespace; 2],
    pub releases: [TestNamespace; 2],
    _cluster_objects: ClusterObjectsGuard,
    third_voter: Option<Process>,
    pub network: Network,
    pub terminal: Terminal,
    home: TempDir,
    begun: Duration,
    pub east: LocalCluster,
    west: SecondCluster,
}

impl Sites {
    pub fn or_skip() -> Option<Self> {
        let west = SecondCluster::or_skip("docs/kubernetes/two-clusters.md")?;
        let east = LocalCluster::or_skip("docs/kubernetes/two-clusters.md")?;
        let begun = boot_time();
        west.0.run(&["up"]);
        let [billing, releases] = ["billing", "quorate"].map(|name| {
            [&east, &west.0].map(|local_cluster| TestNamespace::expected(local_cluster.kubeconfig(), name))
        });
        let mut sites = Self {
            terminal: Terminal::new(&billing[0]).at_page("kubernetes/two-clusters.md"),
            billing,
            releases,
            _cluster_objects: ClusterObjectsGuard("leader"),
            third_voter: None,
            network: Network::between(&east, &west.0),
            home: tempfile::tempdir().unwrap(),
            begun,
            east,
            west,
        };
        sites.write_contexts();
        sites.copy_files();
        sites.run_block("openssl rand");
        sites.start_third_voter();
        sites.install();
        Some(sites)
    }

    fn clusters(&self) -> [(&'static str, &LocalCluster); 2] {
        [("east", &self.east), ("west", &self.west.0)]
    }

    fn folder(&self) -> PathBuf {
        self.home.path().join("two-clusters")
    }

    /// There is no current context, so each command has to name its cluster.
    fn write_contexts(&self) {
        let mut merged =
            json!({"apiVersion": "v1", "kind": "Config", "clusters": [], "users": [], "contexts": []});
        for (name, local_cluster) in self.clusters() {
            let mut own: serde_json::Value =
                serde_yaml::from_slice(&fs::read(local_cluster.kubeconfig()).unwrap()).unwrap();
            own["contexts"][0]["context"] = json!({"cluster": name, "user": name});
            for list in ["clusters", "users", "contexts"] {
                own[list][0]["name"] = name.into();
                merged[list].as_array_mut().unwrap().push(own[list][0].take());
            }
        }
        fs::write(self.home.path().join("kubeconfig"), merged.to_string()).unwrap();
    }

    fn copy_files(&self) {
        stdout_of(self.command(&self.terminal.block_with("cp -R")).current_dir(repo_root()));
        for (file, text, replacement) in CHANGES {
            let path = self.folder().join(file);
            let content = fs::read_to_string(&path).unwrap();
            assert!(content.contains(text), "{file} lacks {text}");
            fs::write(path, content.replace(text, replacement)).unwrap();
        }
    }

    fn install(&self) {
        let block = self.terminal.block_with("install leader");
        let (installation, tests) = block.split_at(block.find("\nhelm").unwrap());
        let mut shell = Process(self.command(installation).spawn().unwrap());
        for release in &self.releases {
            eventually("the voter has a load balancer", TEST_TIMEOUT, || {
                assert!(shell.0.try_wait().unwrap().is_none(), "the installation has failed");
                assign_load_balancer(release)
            });
        }
        assert!(shell.0.wait().unwrap().success());
        for test in tests.trim().lines() {
            // It asks each voter once, and on a busy machine a response may be late.
            eventually(test, TEST_TIMEOUT, || {
                self.attempt(test).is_ok_and(|log| log.contains("3 of 3 answer"))
            });
        }
    }

    pub fn start_third_voter(&mut self) {
        let mut server = self.network.on_third_host("redis-server");
        server.arg("./redis.conf").current_dir(self.folder()).stdout(Stdio::null());
        self.third_voter = Some(Process(server.spawn().unwrap()));
    }

    pub fn stop_third_voter(&mut self) {
        self.third_voter = None;
    }

    fn command(&self, lines: &str) -> Command {
        // The guide must not end its reader's shell, but here a failed rollout has to fail the test.
        let mut shell = self.terminal.command(&format!("set -e\n{}", lines.replace("|| break", "")));
        let home = self.home.path();
        shell.current_dir(self.folder()).env("HOME", home).env("KUBECONFIG", home.join("kubeconfig"));
        shell
    }

    pub fn attempt(&self, lines: &str) -> Result<String, String> {
        let result = outcome(self.command(lines).output().unwrap());
        let (Ok(printed) | Err(printed)) = &result;
        println!("[{:.0?}] $ {lines}\n{printed}", since(self.begun));
        result
    }

    pub fn run(&self, lines: &str) {
        self.attempt(lines).unwrap();
    }

    /// Runs the block of the guide that has these words.
    pub fn run_block(&self, words: &str) {
        self.run(&self.terminal.block_with(words));
    }

    pub fn journal(&self, container: &'static str) -> Journal {
        let folders =
            self.clusters().map(|(name, local_cluster)| (name, local_cluster.folder().join("pod-logs")));
        Journal { folders, container, begun: self.begun }
    }
}

impl Drop for Sites {
    fn drop(&mut self) {
        let _ = self.east.script(&["start", "apiserver"]).output();
        let _ = self.billing[0]
            .kubectl(&["delete", "clusterrolebinding,clusterrole", "billing-operator"])
            .output();
    }
}

/// Gives the voter's Service the address that it asks for, as a cloud would. Returns false if the Service does not exist yet.
fn assign_load_balancer(release: &TestNamespace) -> bool {
    let service = "service/leader-quorate-voter";
    let address = release.kubectl_stdout(&[
        "get",
        service,
        "--ignore-not-found",
        "--output=jsonpath={.spec.loadBalancerIP}",
    ]);
    if address.is_empty() {
        return false;
    }
    let status = json!({"status": {"loadBalancer": {"ingress": [{"ip": address}]}}});
    release.kubectl_stdout(&["patch", service, "--subresource=status", "--patch", &status.to_string()]);
    true
}
