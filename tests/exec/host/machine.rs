//! A machine that is set up as docs/hosts/systemd.md says, with `/etc` and `/usr/local/bin` of its own.
//!
//! systemd and cron do not run here. [`Machine::service`] starts the unit's command with the variables of its
//! file.

use std::fs::{self, File, Permissions};
use std::net::TcpStream;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, killpg};
use quorate_testkit::Version;
use quorate_testkit::candidate::eventually;
use quorate_testkit::manual::blocks;
use quorate_testkit::process::{Process, stdout_of};
use tempfile::TempDir;

const UNIT: &str = include_str!("../../../deploy/quorate@.service");
const AGENT_UNIT: &str = include_str!("../../../deploy/quorate-agent.service");
const VOTERS: [(&str, &str); 3] =
    [("redis-a", "127.0.1.1"), ("redis-b", "127.0.1.2"), ("redis-c", "127.0.1.3")];
/// Stands for each program that the samples run. It notes its variables, and whether it sees the processes of
/// the host.
const WORKER: &str = r#"#!/bin/sh
[ "$(readlink /proc/self/ns/pid)" = "$TEST_NAMESPACE" ] && echo "sees the host" >>"$HOME/ran"
echo "QUORATE_ADDRESS=$QUORATE_ADDRESS QUORATE_TERM=$QUORATE_TERM" >>"$HOME/ran"
case $0 in *worker) exec sleep 600;; esac
"#;
const PROGRAMS: [&str; 6] = ["worker", "orders-worker", "reports-worker", "report", "export", "pay"];

pub struct Machine {
    home: TempDir,
    voters: Vec<Process>,
}

/// A process with its children, which are stopped when this is dropped.
pub struct RunningCommand {
    process: Process,
    output: PathBuf,
}

impl Machine {
    /// Call it only on a host of its own.
    pub fn new() -> Self {
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join("redis.conf"), &blocks("hosts/systemd.md", "conf")[0]).unwrap();
        stdout_of(Command::new("sh").args(["-c", "echo host-1 >/proc/sys/kernel/hostname"]));
        let mut machine = Self { home, voters: Vec::new() };
        machine.voters = VOTERS.map(|voter| machine.start_voter(voter)).into();
        replace_system_directories(machine.home.path());
        machine.configure(&blocks("hosts/systemd.md", "yaml")[0]);
        machine
    }

    fn start_voter(&self, (name, address): (&str, &str)) -> Process {
        let mut command = Command::new(Version::Redis70.binary());
        // The voters share one network here. The socket is for host-2.
        command.arg(self.path("redis.conf")).args(["--bind", address, "--unixsocket"]).arg(self.path(name));
        let voter = Process(command.current_dir(self.home.path()).stdout(Stdio::null()).spawn().unwrap());
        eventually("a voter listens", || TcpStream::connect((address, 6379)).is_ok());
        voter
    }

    pub fn restart_first_voter(&mut self) {
        drop(self.voters.remove(0));
        self.voters.insert(0, self.start_voter(VOTERS[0]));
    }

    pub fn stop_last_voter(&mut self) {
        self.voters.pop();
    }

    /// Writes the common file, which the samples also name as `quorate.yaml`.
    pub fn configure(&self, yaml: &str) {
        fs::write("/etc/quorate/quorate.yaml", yaml).unwrap();
        fs::write(self.path("quorate.yaml"), yaml).unwrap();
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// What the programs of the samples have noted.
    pub fn run_log(&self) -> String {
        fs::read_to_string(self.path("ran")).unwrap()
    }

    pub fn clear_run_log(&self) {
        fs::write(self.path("ran"), "").unwrap();
    }

    /// A line as root would type it. Only the timing is not the default: the first wait is shorter.
    pub fn shell(&self, line: &str) -> Command {
        let mut command = Command::new("/bin/bash");
        command
            .args(["-o", "pipefail", "-c", line])
            .current_dir(self.home.path())
            .env_clear()
            .stdin(Stdio::null());
        command.env("HOME", self.home.path()).env("PATH", "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
        command.env("QUORATE_TIMING_TTL", "6s").env("QUORATE_TIMING_VOTER_TIMEOUT", "1200ms");
        command.env("USER", "root").env("TEST_NAMESPACE", fs::read_link("/proc/self/ns/pid").unwrap());
        command
    }

    /// The same on a second machine, which has its own name and network, and reaches the voters by their
    /// sockets.
    pub fn shell_on_host_2(&self, line: &str) -> Command {
        let mut command = self.shell(r#"exec unshare --net --uts bash -c "$LINE""#);
        command.env("LINE", format!("ip link set lo up; echo host-2 >/proc/sys/kernel/hostname; {line}"));
        let url = |name| format!("{name}=unix://{}", self.path(&format!("redis-{name}")).display());
        command.env("QUORATE_VOTERS", ["a", "b", "c"].map(url).join(","));
        command
    }

    pub fn start(&self, command: &mut Command) -> RunningCommand {
        let (output, path) = tempfile::NamedTempFile::new_in(self.home.path()).unwrap().keep().unwrap();
        let errors: File = output.try_clone().unwrap();
        let process = Process(command.stdout(output).stderr(errors).process_group(0).spawn().unwrap());
        RunningCommand { process, output: path }
    }

    /// Does what `systemctl start quorate@NAME` does with a file of plain `KEY=value` lines.
    pub fn service(&self, name: &str, variables: &str) -> RunningCommand {
        let line = UNIT.lines().find_map(|line| line.strip_prefix("ExecStart=")).unwrap();
        let mut command = self.shell(&format!("exec {}", line.replace("%i", name)));
        self.start(command.envs(variables.lines().map(|line| line.split_once('=').unwrap())))
    }

    /// Does what `systemctl start quorate-agent` does, with a `/run` of this machine's own.
    pub fn agent_service(&self) -> RunningCommand {
        let values = |key: &'static str| AGENT_UNIT.lines().filter_map(move |line| line.strip_prefix(key));
        stdout_of(Command::new("mount").args(["-t", "tmpfs", "none", "/run"]));
        for directory in values("RuntimeDirectory=") {
            stdout_of(Command::new("mkdir").arg("--mode=755").arg(Path::new("/run").join(directory)));
        }
        let mut command = self.shell(&format!("exec {}", values("ExecStart=").next().unwrap()));
        self.start(command.envs(values("Environment=").map(|line| line.split_once('=').unwrap())))
    }
}

impl RunningCommand {
    pub fn output(&self) -> String {
        fs::read_to_string(&self.output).unwrap()
    }

    /// `None` while it runs.
    pub fn has_succeeded(&mut self) -> Option<bool> {
        self.process.try_wait().unwrap().map(|status| status.success())
    }

    /// Waits for a condition. The command must not fail meanwhile.
    pub fn wait_until(&mut self, what: &str, condition: impl Fn(&str) -> bool) {
        eventually(what, || {
            assert_ne!(self.has_succeeded(), Some(false), "{what}");
            condition(&self.output())
        });
    }

    /// Kills `quorate exec` together with its elector, so that neither releases the lease.
    pub fn crash(self) {
        let pid = self.process.pid();
        let line = format!("kill -KILL $(cat /proc/{pid}/task/*/children) {pid}");
        stdout_of(Command::new("sh").arg("-c").arg(line));
    }

    /// Ends it by SIGTERM, and returns its output.
    pub fn stop(mut self) -> String {
        if self.has_succeeded().is_none() {
            self.process.signal(Signal::SIGTERM);
            eventually("it ends", || self.has_succeeded().is_some());
        }
        self.output()
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        quorate_testkit::logs::keep(&format!("command-{}", self.process.pid()), &self.output());
        if std::thread::panicking() {
            println!("{}", self.output());
        }
        if self.has_succeeded().is_none() {
            let _ = killpg(self.process.pid(), Signal::SIGKILL);
        }
    }
}

fn replace_system_directories(home: &Path) {
    // The workers run as other users.
    fs::set_permissions(home, Permissions::from_mode(0o755)).unwrap();
    fs::write(home.join("ran"), "").unwrap();
    fs::set_permissions(home.join("ran"), Permissions::from_mode(0o666)).unwrap();
    fs::write(home.join(".curlrc"), "fail\nno-progress-meter\nmax-time = 15\n").unwrap();

    let [etc, bin] = ["etc", "bin"].map(|name| home.join(name));
    fs::create_dir_all(etc.join("quorate")).unwrap();
    fs::create_dir(&bin).unwrap();
    let hosts: String = VOTERS.iter().flat_map(|(name, address)| [*address, " ", *name, "\n"]).collect();
    for (name, text) in [
        ("hosts", format!("127.0.0.1 localhost host-1 monitor.internal\n{hosts}").as_str()),
        ("passwd", "root:x:0:0::/root:/bin/sh\n"),
        ("group", "root:x:0:\n"),
        ("login.defs", "USERGROUPS_ENAB yes\n"),
    ] {
        fs::write(etc.join(name), text).unwrap();
    }
    symlink(quorate_testkit::program().canonicalize().unwrap(), bin.join("quorate")).unwrap();

    // A shell writes them: a process that another test forks would keep a file of this one open, and so busy.
    let install = r#"for name; do printf %s "$WORKER" >"$name"; chmod 755 "$name"; cp "$name" bin; done"#;
    stdout_of(
        Command::new("sh").args(["-c", install, "sh"]).args(PROGRAMS).env("WORKER", WORKER).current_dir(home),
    );

    for (own, system) in [(bin, "/usr/local/bin"), (etc, "/etc")] {
        stdout_of(Command::new("mount").arg("--bind").arg(own).arg(system));
    }
}
