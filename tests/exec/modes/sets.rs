//! One `quorate exec` for several elections: a command for each that it leads, protected as with a single
//! election.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{Launch, Voters, boot_time, children, eventually, since, throughout};
use quorate_testkit::process::{Process, stdout_of};
use tempfile::TempDir;

use crate::harness::{FENCE_MARGIN, STOP_GRACE, quorate_with_long_timeout, replace_atomically};

/// Longer than in the other tests: each election has two more processes, which get the deadline from the one
/// that renews.
const TTL: Duration = Duration::from_secs(4);

/// Work that keeps a file with its term while it runs, and reports if another process has that file.
const WORK_SCRIPT: &str = r#"
    own="$QUORATE_IDENTITY.$1"
    test "$1" = "$QUORATE_ELECTION" || echo "$1" >> wrong
    ls ./*."$1" > /dev/null 2>&1 && echo "$own" >> wrong
    trap 'rm -f "$own"; exit 0' TERM
    echo "$QUORATE_TERM" > "$own"
    while :; do sleep 0.1; done"#;

/// Work that writes heartbeats, and does not handle SIGTERM.
const IGNORE_SIGTERM_SCRIPT: &str = r#"mkdir "$1" && cd "$1" && exec python3 "$BEATER""#;

struct ExecFixture {
    voters: Voters,
    directory: TempDir,
}

/// Ended with all its work when it is dropped.
struct Exec(Process);

impl Exec {
    /// The process that takes part in the elections.
    fn elector(&self) -> Pid {
        children(self.0.pid())[0]
    }

    fn terminate(mut self) -> Option<i32> {
        self.0.signal(Signal::SIGTERM);
        self.0.wait().unwrap().code()
    }
}

impl Drop for Exec {
    fn drop(&mut self) {
        if matches!(self.0.try_wait(), Ok(None)) {
            // The guardian ends everything that is left of it.
            for elector in children(self.0.pid()) {
                let _ = kill(elector, Signal::SIGKILL);
            }
            let _ = self.0.wait();
        }
    }
}

impl ExecFixture {
    fn new() -> Self {
        Self { voters: Voters::warmed_up(3, TTL), directory: tempfile::tempdir().unwrap() }
    }

    fn launch(&self, identity: &str, names: &str, options: &[&str], line: &str) -> Launch {
        let line = format!("cd {} || exit 99; {line}", self.directory.path().display());
        let work = ["sh", "-c", &line, "sh", "{election}"];
        Launch::exec(identity, self.voters.urls(), TTL, options, &work)
            .election(names)
            .environment("QUORATE_TIMING_STOP_GRACE", &format!("{}ms", STOP_GRACE.as_millis()))
            .environment("QUORATE_TIMING_FENCE_MARGIN", &format!("{}ms", FENCE_MARGIN.as_millis()))
            .environment("BEATER", &format!("{}/tests/exec/programs/beater.py", env!("CARGO_MANIFEST_DIR")))
    }

    fn start(&self, identity: &str, names: &str, line: &str) -> Exec {
        Exec(Process(self.launch(identity, names, &[], line).spawn()))
    }

    /// The elections whose command runs there.
    fn running_elections(&self, identity: &str) -> Vec<String> {
        let files = fs::read_dir(self.directory.path()).unwrap().flatten();
        let names = files.filter_map(|file| file.file_name().into_string().ok());
        let mut running_elections: Vec<_> = names
            .filter_map(|name| Some(name.strip_prefix(identity)?.strip_prefix('.')?.to_owned()))
            .collect();
        running_elections.sort();
        running_elections
    }

    fn term(&self, identity: &str, election: &str) -> u64 {
        let file = self.directory.path().join(format!("{identity}.{election}"));
        let mut text = String::new();
        eventually("its term", || {
            text = fs::read_to_string(&file).unwrap_or_default();
            text.ends_with('\n')
        });
        text.trim().parse().unwrap()
    }

    fn last_heartbeat(&self, election: &str) -> Option<Duration> {
        let bytes = fs::read(self.directory.path().join(election).join("beat.command")).ok()?;
        Some(Duration::from_nanos(u64::from_le_bytes(bytes.try_into().ok()?)))
    }
}

#[test]
#[ignore = "tier 2"]
fn set_commands_are_spread_across_processes() {
    let fixture = ExecFixture::new();
    let one = fixture.start("one", "shard-{0..3}", WORK_SCRIPT);
    eventually("it serves all", || {
        fixture.running_elections("one") == ["shard-0", "shard-1", "shard-2", "shard-3"]
    });

    let two = fixture.start("two", "shard-{0..3}", WORK_SCRIPT);
    eventually("each serves two", || {
        (fixture.running_elections("one").len(), fixture.running_elections("two").len()) == (2, 2)
    });

    let left = fixture.running_elections("one");
    let before = fixture.term("one", &left[0]);
    let ending = boot_time();
    assert_eq!(one.terminate(), Some(0));
    eventually("the other serves all", || fixture.running_elections("two").len() == 4);
    assert!(since(ending) < TTL, "it waited for a lease to expire: {:?}", since(ending));
    assert!(fixture.term("two", &left[0]) > before);

    assert_eq!(two.terminate(), Some(0));
    assert!(fixture.running_elections("two").is_empty());
    assert!(
        !fixture.directory.path().join("wrong").exists(),
        "two commands of one election, or a wrong name"
    );
    let leases = |server: &LocalServer| server.command(&["KEYS", "quorate:*:lease"]).unwrap();
    let kept: Vec<_> = fixture.voters.servers.iter().map(leases).collect();
    let mut keys = BTreeSet::new();
    assert!(
        kept.iter().flat_map(|all| all.lines()).all(|key| keys.insert(key)),
        "a majority is held: {kept:?}"
    );
}

#[test]
#[ignore = "tier 2"]
fn set_commands_die_within_lease_when_elector_is_suspended() {
    let fixture = ExecFixture::new();
    let exec = fixture.start("one", "shard-{0..2}", IGNORE_SIGTERM_SCRIPT);
    let names = ["shard-0", "shard-1", "shard-2"];
    eventually("all run", || names.iter().all(|name| fixture.last_heartbeat(name).is_some()));
    kill(exec.elector(), Signal::SIGSTOP).unwrap();
    let stopped = boot_time();
    let last_heartbeats = || names.map(|name| fixture.last_heartbeat(name).unwrap());
    let mut before = last_heartbeats();
    eventually("none acts any more", || {
        std::thread::sleep(Duration::from_millis(100));
        let now = last_heartbeats();
        std::mem::replace(&mut before, now) == now
    });
    // Nothing was renewed after the stop.
    assert!(
        last_heartbeats().iter().all(|&last| last < stopped + TTL),
        "{:?} after {stopped:?}",
        last_heartbeats()
    );
}

#[test]
#[ignore = "tier 2"]
fn watchdog_restarts_only_affected_set_command() {
    let fixture = ExecFixture::new();
    let exec = fixture.start("one", "shard-{0..1}", WORK_SCRIPT);
    eventually("both run", || fixture.running_elections("one").len() == 2);
    let before = ["shard-0", "shard-1"].map(|name| fixture.term("one", name));
    let guardians = children(exec.elector());
    assert_eq!(guardians.len(), 2);
    // Its file stays, as it cannot remove it.
    kill(children(guardians[0])[0], Signal::SIGSTOP).unwrap();
    let terms = || ["shard-0", "shard-1"].map(|name| fixture.term("one", name));
    eventually("one has a new term", || terms() != before);
    let changed = terms().iter().zip(&before).filter(|(now, before)| now > before).count();
    assert_eq!(changed, 1, "{before:?} {:?}", terms());
    assert_eq!(exec.terminate(), Some(0));
}

/// Work that reloads at SIGHUP. The first command cannot, and exits.
const RELOAD_SCRIPT: &str = r#"
    own="$QUORATE_IDENTITY.$1"
    trap 'rm "$own"; exit 0' TERM
    trap 'test "$1" = shard-1 || { rm "$own"; exit 1; }' HUP
    echo "$QUORATE_TERM" > "$own"
    while :; do sleep 0.1; done"#;

#[test]
fn command_exiting_on_sighup_restarts_without_affecting_others() {
    let fixture = ExecFixture::new();
    let exec = fixture.start("one", "shard-{0..1}", RELOAD_SCRIPT);
    eventually("both run", || fixture.running_elections("one").len() == 2);
    let before = ["shard-0", "shard-1"].map(|name| fixture.term("one", name));
    exec.0.signal(Signal::SIGHUP);
    eventually("it runs again", || {
        fixture.running_elections("one").len() == 2 && fixture.term("one", "shard-0") > before[0]
    });
    assert_eq!(fixture.term("one", "shard-1"), before[1]);
    assert_eq!(exec.terminate(), Some(0));
}

#[test]
#[ignore = "tier 2"]
fn pause_all_and_resume_apply_to_every_command() {
    let fixture = ExecFixture::new();
    let exec = fixture.start("one", "shard-{0..2}", WORK_SCRIPT);
    eventually("all run", || fixture.running_elections("one").len() == 3);
    let all = |command: &str, more: &[&str]| {
        stdout_of(
            quorate_with_long_timeout(&[command, "--all", "--election=shard-{0..2}"], &fixture.voters)
                .args(more),
        );
    };
    all("pause", &["--for=1h"]);
    eventually("none runs", || fixture.running_elections("one").is_empty());
    throughout(TTL, || assert!(fixture.running_elections("one").is_empty()));
    all("resume", &[]);
    eventually("all run again", || fixture.running_elections("one").len() == 3);
    assert_eq!(exec.terminate(), Some(0));
}

#[test]
#[ignore = "tier 2"]
fn election_file_is_reloaded() {
    let fixture = ExecFixture::new();
    let file = fixture.directory.path().join("names");
    fs::write(&file, "tenant-a\n\nshard-{1..2}\r\n").unwrap();
    let command = fixture.launch("one", "unused", &["--election-file", file.to_str().unwrap()], WORK_SCRIPT);
    let exec = Exec(Process(command.without("--election=unused").spawn()));
    eventually("three run", || fixture.running_elections("one") == ["shard-1", "shard-2", "tenant-a"]);
    let term = fixture.term("one", "shard-2");
    replace_atomically(&file, "tenant-b\nshard-2\n");
    eventually("the others run", || fixture.running_elections("one") == ["shard-2", "tenant-b"]);
    assert_eq!(fixture.term("one", "shard-2"), term, "it went on");
    assert_eq!(exec.terminate(), Some(0));
}

#[test]
fn single_election_options_are_rejected_for_sets() {
    let fixture = ExecFixture::new();
    for (options, expected) in [
        (&["--acquire-timeout", "0"][..], "not being elected is not a reason to give up"),
        (&["--election-file", "/nowhere"], "--election-file = \"/nowhere\" cannot be given next to"),
    ] {
        let refused = fixture.launch("one", "shard-{0..3}", options, "true").assert_refused(64);
        assert!(refused.contains(expected), "{refused}");
    }
}

#[test]
fn one_http_server_serves_all_set_commands() {
    let fixture = ExecFixture::new();
    let file = fixture.directory.path().join("status");
    let line = r#"{ echo "$QUORATE_ADDRESS"; cat "$QUORATE_STATUS_FILE"; } > "$1"; exec sleep 60"#;
    let options = ["--status-file", file.to_str().unwrap()];
    let agent = fixture.launch("one", "shard-{0..2}", &options, line).start();
    let leads = |number: usize| agent.code(&format!("/leaderz?election=shard-{number}&forMs=0")) == 200;
    eventually("it leads all", || (0..3).all(leads));
    assert_eq!(agent.code("/leaderz"), 400);
    for name in ["shard-0", "shard-1", "shard-2"] {
        let reported = || fs::read_to_string(fixture.directory.path().join(name)).unwrap_or_default();
        eventually("its command knows whom to ask", || {
            reported().starts_with(&format!("{}\n{{", agent.address))
        });
    }
    for command in children(agent.pid()).into_iter().flat_map(children).take(1) {
        kill(command, Signal::SIGTERM).unwrap();
    }
    eventually("its end is counted", || agent.metric("quorate_worker_stops_total{how=\"exited\"}") > 0.0);
    assert_eq!(agent.terminate().0, Some(0));
    assert!(!file.exists());
}

/// `helm install --wait` must fail then. But one broken shard must not stop the rollouts of all.
#[test]
#[ignore = "tier 2"]
fn new_set_process_is_unready_until_one_command_works() {
    for remedy in ["exec sleep 600", "exit 0"] {
        let fixture = ExecFixture::new();
        let line = format!(r#"test -e "$1" && {remedy}; exit 3"#);
        let agent = fixture.launch("one", "shard-{0..1}", &[], &line).start();
        eventually("they crash", || agent.log().matches("the command failed").count() > 2);
        eventually("it says so", || agent.send_request("/readyz").1.contains("may still crash at start"));
        fs::write(fixture.directory.path().join("shard-1"), "").unwrap();
        eventually(remedy, || agent.code("/readyz") == 200);
    }
}
