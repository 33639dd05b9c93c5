//! Hosts of a private network: each is a network namespace, on a bridge in the namespace of this process.
//!
//! Every host has two addresses. Candidates and voters use the first, which faults affect; the observer uses
//! the second, which always works. To cut a path, a host gets a wrong neighbour address: its packets leave
//! and never arrive, as with a packet filter that drops, and only in that direction. Everything goes away
//! with the processes that hold the namespaces, however this one ends.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use nix::sched::{CloneFlags, setns};
use quorate_testkit::process::{Process, stdout_of, unshare_options};

const UNUSED_MAC: &str = "02:00:00:00:00:01";
/// Set for a test that runs in its own namespace. It names a file to create when the test has passed.
const PASS_FILE_VARIABLE: &str = "CHAOS_INSIDE";

pub struct Host {
    holder: Process,
    number: usize,
}

impl Host {
    /// The host with this number, from 1 to 200.
    pub fn new(number: usize) -> Self {
        let holder = Command::new("unshare")
            .args(["--net", "setpriv", "--pdeathsig", "KILL", "sleep", "infinity"])
            .stdin(Stdio::null())
            .spawn()
            .unwrap();
        let host = Self { holder: Process(holder), number };
        host.wait_for_own_namespace();
        for (bridge, link, net) in [("data", "eth0", 77), ("watch", "eth1", 78)] {
            let ours = format!("{bridge}{number}");
            let pid = host.holder.id().to_string();
            run(&["ip", "link", "add", "name", &ours, "type", "veth", "peer", "name", link, "netns", &pid]);
            run(&["ip", "link", "set", &ours, "master", bridge, "up"]);
            host.run(&["ip", "addr", "add", &format!("10.{net}.0.{number}/24"), "dev", link]);
            host.run(&["ip", "link", "set", link, "up"]);
        }
        host.run(&["ip", "link", "set", "lo", "up"]);
        host
    }

    /// A host's process starts in the test's namespace.
    fn wait_for_own_namespace(&self) {
        let namespace = |process: &str| std::fs::read_link(format!("/proc/{process}/ns/net")).unwrap();
        let ours = namespace("self");
        let theirs = self.holder.id().to_string();
        quorate_testkit::candidate::eventually("a namespace of its own", || namespace(&theirs) != ours);
    }

    /// The address that candidates and voters use.
    pub fn address(&self) -> String {
        format!("10.77.0.{}", self.number)
    }

    /// The address that the observer uses.
    pub fn watched_address(&self) -> String {
        format!("10.78.0.{}", self.number)
    }

    /// The program and arguments that run a command on this host.
    pub fn nsenter_command(&self) -> (&'static str, [String; 2]) {
        ("nsenter", [format!("--net=/proc/{}/ns/net", self.holder.id()), "--".to_owned()])
    }

    /// A wrapper that runs `program` on this host.
    pub fn program(&self, directory: &Path, program: &Path) -> PathBuf {
        let (enter, [namespace, end]) = self.nsenter_command();
        let path = directory.join(format!("on-host-{}", self.number));
        let script = format!("#!/bin/sh\nexec {enter} {namespace} {end} '{}' \"$@\"\n", program.display());
        quorate_testkit::wall_clock::write_program(&path, &script);
        path
    }

    /// Drops all packets from this host to `other`.
    pub fn cut(&self, other: &Self) {
        self.edit_neighbour_entry("replace", other);
    }

    /// Undoes [`Self::cut`].
    pub fn repair(&self, other: &Self) {
        self.edit_neighbour_entry("del", other);
    }

    /// Sets or removes the wrong neighbour address of the other one.
    fn edit_neighbour_entry(&self, verb: &str, other: &Self) {
        let address = other.address();
        let wrong = ["lladdr", UNUSED_MAC, "dev", "eth0", "nud", "permanent"];
        self.run(&[&["ip", "neigh", verb, &address], &wrong[..]].concat());
    }

    /// Runs `work` on a thread in this host's namespace. Its sockets and child processes stay in that
    /// namespace.
    pub fn on_thread<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let namespace = File::open(format!("/proc/{}/ns/net", self.holder.id())).unwrap();
        let enter_and_work = || {
            setns(namespace, CloneFlags::CLONE_NEWNET).unwrap();
            work()
        };
        std::thread::scope(|scope| scope.spawn(enter_and_work).join().unwrap())
    }

    fn run(&self, words: &[&str]) {
        let (enter, [namespace, end]) = self.nsenter_command();
        run(&[&[enter, &namespace, &end], words].concat());
    }
}

/// Starts the calling test again in a new network namespace, and runs `body` there. Returns whether it has
/// passed.
pub fn in_namespace(test: &str, environment: &[(&str, &str)], body: impl FnOnce()) -> bool {
    if let Some(passed) = std::env::var_os(PASS_FILE_VARIABLE) {
        build_bridges();
        body();
        File::create(passed).unwrap();
        return true;
    }

    let directory = tempfile::tempdir().unwrap();
    let passed = directory.path().join("passed");
    let (output, input) = std::io::pipe().unwrap();
    let inside = Command::new("unshare")
        .args(unshare_options(&["--net", "--"]))
        .arg(std::env::current_exe().unwrap())
        .args(["--nocapture", "--include-ignored", "--exact", test])
        .envs(environment.iter().copied())
        .env(PASS_FILE_VARIABLE, &passed)
        .stdout(input.try_clone().unwrap())
        .stderr(input)
        .spawn();
    let mut inside = Process(inside.unwrap());

    // The test harness captures only what this thread prints.
    for line in BufReader::new(output).lines() {
        println!("{}", line.unwrap());
    }
    // A name that matches no test gives success, too.
    inside.wait().unwrap().success() && passed.exists()
}

/// The two bridges, in the namespace of this process, which must be one of its own.
fn build_bridges() {
    for (bridge, net) in [("data", 77), ("watch", 78)] {
        run(&["ip", "link", "add", "name", bridge, "type", "bridge"]);
        run(&["ip", "addr", "add", &format!("10.{net}.0.254/24"), "dev", bridge]);
        run(&["ip", "link", "set", bridge, "up"]);
    }
    run(&["ip", "link", "set", "lo", "up"]);
}

fn run(words: &[&str]) {
    stdout_of(Command::new(words[0]).args(&words[1..]));
}
