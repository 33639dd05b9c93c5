//! The processes that descend from one `quorate exec`, observed from outside.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_host::kernel_files;
use quorate_testkit::candidate::{Agent, Launch, Voters, children, count, eventually, has_lease, is_held};
use quorate_testkit::not_tested;
use quorate_testkit::process::{quorate, stdout_of};
use serde_json::Value;
use tempfile::TempDir;

use crate::{LONG_TTL, TTL};

/// The options that isolate the work by a process group, without a PID namespace.
pub const PROCESS_GROUP: [&str; 2] = ["--pid-namespace", "never"];
pub const PID_NAMESPACE: [&str; 2] = ["--pid-namespace", "always"];

/// The options for each isolation mode that this machine supports: process group and PID namespace.
pub fn isolation_modes() -> Vec<[&'static str; 2]> {
    static CAN_UNSHARE: LazyLock<bool> = LazyLock::new(|| {
        let made = Command::new("unshare").args(["--pid", "--mount", "--fork", "true"]).output();
        let can = made.is_ok_and(|output| output.status.success());
        if !can {
            not_tested("PID namespaces: run as root");
        }
        can
    });
    if *CAN_UNSHARE { vec![PROCESS_GROUP, PID_NAMESPACE] } else { vec![PROCESS_GROUP] }
}

/// The stop grace and the fence margin are as long as the TTL allows, because a busy machine kills late.
pub const STOP_GRACE: Duration = Duration::from_millis(500);
pub const FENCE_MARGIN: Duration = Duration::from_millis(500);
/// Longer than the ttl.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(6);

/// Finds the processes of one test, whatever they did to leave their parents.
pub const TAG_VARIABLE: &str = "TEST_OF_QUORATE";
/// The file with the error output that is not in the log of an [`Agent`].
pub const STDERR_FILE: &str = "errors";

/// Real servers, and a directory that the work may write to.
pub struct ExecFixture {
    pub voters: Voters,
    pub ttl: Duration,
    pub grace: Duration,
    pub margin: Duration,
    directory: TempDir,
}

impl ExecFixture {
    pub fn new(ttl: Duration) -> Self {
        Self::with(ttl, STOP_GRACE, FENCE_MARGIN)
    }

    /// For work that is killed anyway: the fence gets the widest margin that the ttl allows.
    pub fn with_wide_fence_margin() -> Self {
        Self::with(TTL, STOP_GRACE / 2, TTL / 4)
    }

    /// For work that has to do something in its grace after a lapse.
    pub fn with_long_stop_grace() -> Self {
        Self::with(Duration::from_secs(4), STOP_GRACE * 3 / 2, FENCE_MARGIN * 3 / 2)
    }

    fn with(ttl: Duration, grace: Duration, margin: Duration) -> Self {
        Self {
            voters: Voters::warmed_up(3, ttl),
            ttl,
            grace,
            margin,
            directory: tempfile::tempdir().unwrap(),
        }
    }

    /// A file in the directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The same, for a command line.
    pub fn file(&self, name: &str) -> String {
        self.path(name).to_str().unwrap().to_owned()
    }

    pub fn read_file(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    /// A file for error output, which is shown if the test fails.
    pub fn stderr_file(&self) -> File {
        File::options().create(true).append(true).open(self.path(STDERR_FILE)).unwrap()
    }

    /// The value of [`TAG_VARIABLE`] in the processes of a candidate.
    pub fn tag(&self, identity: &str) -> String {
        format!("{}-{identity}", self.directory.path().file_name().unwrap().display())
    }

    /// `quorate exec` of a line of shell, run in the directory.
    pub fn launch(&self, identity: &str, options: &[&str], line: &str) -> Launch {
        // A shell reports a child that a signal has ended, and the log has to be JSON.
        let line =
            format!("cd {} || exit 99; exec 2>>{STDERR_FILE}; {line}", self.directory.path().display());
        let status = self.file(&format!("status.{identity}"));
        let options = [options, &["--status-file", &status]].concat();
        let work = ["sh", "-c", &line];
        let launch =
            Launch::exec(identity, self.voters.urls().into_iter().take(3), self.ttl, &options, &work)
                .environment(TAG_VARIABLE, &self.tag(identity));

        let mut timing = vec![
            // More than a voter takes on a busy machine.
            ("VOTER_TIMEOUT", (self.ttl / 5).min(Duration::from_secs(6))),
            ("STOP_GRACE", self.grace),
            ("FENCE_MARGIN", self.margin),
            ("DRAIN_TIMEOUT", DRAIN_TIMEOUT),
        ];
        if self.ttl == LONG_TTL {
            // Only the lease is longer, so these tests are no slower.
            timing.extend([("RENEW_INTERVAL", TTL / 5), ("OBSERVE_INTERVAL", TTL / 20)]);
        }

        timing.into_iter().fold(launch, |launch, (name, time)| {
            launch.environment(&format!("QUORATE_TIMING_{name}"), &format!("{}ms", time.as_millis()))
        })
    }

    pub fn exec(&self, identity: &str, options: &[&str], line: &str) -> Agent {
        self.launch(identity, options, line).start()
    }

    /// Lets an ordinary user run the candidate, from a copy of the program that they may execute.
    pub fn as_ordinary_user(&self, launch: Launch) -> Launch {
        if !rustix::process::getuid().is_root() {
            return launch;
        }
        let program = self.path("quorate");
        if !program.exists() {
            // By another process, because a child of this one could inherit the file while it is open.
            stdout_of(Command::new("cp").arg(env!("CARGO_BIN_EXE_quorate")).arg(&program));
        }
        stdout_of(Command::new("chmod").args(["-R", "a+rwX"]).arg(self.path("")));
        launch
            .with_program(&program)
            .wrapped_in("setpriv", &["--reuid=65534", "--regid=65534", "--clear-groups"])
    }

    /// Every process that a candidate's work consists of, dead ones excepted. One that is just replacing its
    /// program shows no environment and is missed: wait for the work to have settled first.
    pub fn work_processes(&self, identity: &str) -> Vec<Process> {
        let tagged = format!("{TAG_VARIABLE}={}\0", self.tag(identity));
        let mut work = Vec::new();
        for entry in fs::read_dir("/proc").unwrap().flatten() {
            let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
            let Ok(environment) = fs::read(entry.path().join("environ")) else { continue };
            let environment = String::from_utf8_lossy(&environment).into_owned() + "\0";
            let line = kernel_files::read_text(entry.path().join("cmdline")).unwrap_or_default();
            let is_ours = line.split('\0').next().is_some_and(|name| name.ends_with("quorate"));
            let process = Process { pid: Pid::from_raw(pid), line: line.replace('\0', " ") };
            if environment.contains(&tagged) && !is_ours && !process.is_dead() {
                work.push(process);
            }
        }
        work
    }

    /// The time of the last heartbeat that this process of the work has written.
    pub fn last_heartbeat(&self, name: &str) -> Duration {
        let bytes = fs::read(self.path(&format!("beat.{name}"))).unwrap();
        Duration::from_nanos(u64::from_le_bytes(bytes.try_into().unwrap()))
    }

    /// The end of the candidate's lease according to its status file. `None` if it does not lead.
    pub fn lease_deadline(&self, identity: &str) -> Option<Duration> {
        let status: Value = serde_json::from_str(&self.read_file(&format!("status.{identity}"))).ok()?;
        status["bootDeadlineNs"].as_u64().map(Duration::from_nanos)
    }

    /// Waits for a renewal in the status file. The next is then almost an interval away, so a candidate that
    /// is suspended now has published its last `until`.
    pub fn wait_for_renewal(&self, identity: &str) {
        let before = self.lease_deadline(identity);
        eventually("a renewal", || self.lease_deadline(identity) > before);
    }

    /// Waits until the condition holds. Returns until when the candidate led meanwhile, by its last renewal.
    pub fn lease_deadline_when(
        &self,
        identity: &str,
        what: &str,
        mut condition: impl FnMut() -> bool,
    ) -> Duration {
        let mut until = Duration::ZERO;
        eventually(what, || {
            until = until.max(self.lease_deadline(identity).unwrap_or_default());
            condition()
        });
        assert!(until > Duration::ZERO, "it did not lead");
        until
    }

    /// Waits until the work has exited, and asserts that `members` wrote no heartbeat at or after `until`.
    /// Returns `until`.
    pub fn assert_work_ends_within_lease(&self, agent: &Agent, members: &[&str]) -> Duration {
        let identity = &agent.identity;
        let until = self
            .lease_deadline_when(identity, "nothing is left", || self.work_processes(identity).is_empty());
        self.assert_no_heartbeat_after(until, agent, members);
        until
    }

    pub fn assert_no_heartbeat_after(&self, until: Duration, agent: &Agent, members: &[&str]) {
        for name in members {
            let last = self.last_heartbeat(name);
            print_heartbeat_offset(name, "the end of validity", last, until);
            let late = last.saturating_sub(until);
            assert!(
                late.is_zero(),
                "{name} acted {late:?} after {until:?}:
{}",
                agent.log()
            );
        }
    }

    /// Checks that the candidate that has ended with this log holds no voter. If a voter did not answer in
    /// time, a majority has to be free.
    pub fn assert_released(&self, log: &str) {
        let may_be_held = usize::from(count(log, "voter error") + count(log, "released at") > 0);
        assert!(self.voters_held() <= may_be_held, "{log}");
    }

    /// Runs a `quorate` command for this fixture's election, and returns its output.
    pub fn run_cli(&self, arguments: &[&str]) -> String {
        stdout_of(quorate_with_long_timeout(arguments, &self.voters).arg("--election=orders"))
    }

    pub fn history(&self) -> Vec<Value> {
        serde_json::from_str(&self.run_cli(&["history", "--output=json"])).unwrap()
    }

    /// How many voters have a holder or its lease.
    pub fn voters_held(&self) -> usize {
        self.voters.servers.iter().filter(|server| is_held(server) || has_lease(server)).count()
    }

    /// Waits until the work has created this file.
    pub fn wait_for_file(&self, file: &str) {
        eventually(file, || self.path(file).exists());
    }
}

impl Drop for ExecFixture {
    fn drop(&mut self) {
        let errors = self.read_file(STDERR_FILE);
        quorate_testkit::logs::keep("error-output", &errors);
        if std::thread::panicking() && !errors.is_empty() {
            println!("error output:\n{errors}");
        }
    }
}

/// A command line of `quorate` that waits long for these voters. Its ttl must be at least 8 s, as the default
/// is.
pub fn quorate_with_long_timeout(arguments: &[&str], voters: &Voters) -> Command {
    let mut command = quorate(arguments, voters.urls());
    command.env("QUORATE_TIMING_VOTER_TIMEOUT", "2s");
    command
}

/// Replaces a file that a candidate reads, which never finds it empty.
pub fn replace_atomically(path: &Path, text: &str) {
    fs::write(path.with_extension("new"), text).unwrap();
    fs::rename(path.with_extension("new"), path).unwrap();
}

/// A line for docs/design/benchmarks.md, seen with `--nocapture`: when the last heartbeat was written,
/// counted from an instant.
pub fn print_heartbeat_offset(name: &str, what: &str, last: Duration, instant: Duration) {
    let ms = (last.as_secs_f64() - instant.as_secs_f64()) * 1e3;
    let test = std::thread::current().name().unwrap_or_default().to_owned();
    println!("measured: {test}: {name} last acted {ms:+.1} ms from {what}");
}

/// A process of the work.
#[derive(Clone, Debug)]
pub struct Process {
    pub pid: Pid,
    pub line: String,
}

impl Process {
    /// Whether the process is gone, or a zombie.
    pub fn is_dead(&self) -> bool {
        let stat = kernel_files::read_text(format!("/proc/{}/stat", self.pid)).unwrap_or_default();
        stat.rsplit_once(") ").is_none_or(|(_, rest)| rest.starts_with(['Z', 'X']))
    }
}

/// The processes that `beater.py` consists of.
pub const TREE_MEMBERS: [&str; 4] = ["command", "child", "orphan", "apart"];

/// A line of shell that becomes `beater.py`.
pub fn heartbeat_command(arguments: &str) -> String {
    format!("exec python3 '{}/tests/exec/programs/beater.py' {arguments}", env!("CARGO_MANIFEST_DIR"))
}

/// The elector of a guardian.
pub fn elector(agent: &Agent) -> Pid {
    children(agent.pid())[0]
}

pub fn send_signal(pid: Pid, signal: Signal) {
    kill(pid, signal).unwrap();
}
