//! The demo as a script.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ChildStdout, Command, Output, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_testkit::manual::page;

use crate::demo::directory::DemoDirectory;

/// The demo takes some twenty seconds, most of which it waits; on a busy machine somewhat more.
const MAX_DEMO_DURATION: Duration = Duration::from_mins(3);

struct Demo {
    scratch: DemoDirectory,
    child: Child,
    out: BufReader<ChildStdout>,
}

impl Demo {
    fn start() -> Self {
        let scratch = DemoDirectory::exclusive();
        let mut child = Command::new(env!("CARGO_BIN_EXE_quorate"))
            .args(["demo", "--script"])
            .env("TMPDIR", scratch.path())
            // As somebody who has used Quorate may have it: it must not reach the candidates.
            .env("QUORATE_ELECTION", "somebody-elses")
            // Nor may requests to the candidates go through a proxy.
            .env("ALL_PROXY", "http://127.0.0.1:1")
            .env_remove("NO_PROXY")
            .env_remove("no_proxy")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        Self { scratch, child, out }
    }

    /// Reads on until a line contains this.
    fn wait_for_text(&mut self, what: &str) {
        let mut line = String::new();
        while !line.contains(what) {
            line.clear();
            assert!(
                self.out.read_line(&mut line).unwrap() > 0,
                "it ended without {what:?}: {}",
                self.read_stderr()
            );
        }
    }

    fn read_stderr(&mut self) -> String {
        let mut text = String::new();
        self.child.stderr.as_mut().unwrap().read_to_string(&mut text).unwrap();
        text
    }

    fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.child.id().try_into().unwrap()), signal).unwrap();
    }

    /// Returns the remaining output and the exit code.
    fn wait_with_output(&mut self) -> (String, Option<i32>) {
        let mut text = String::new();
        self.out.read_to_string(&mut text).unwrap();
        (text, self.child.wait().unwrap().code())
    }

    fn assert_cleaned_up(&self) {
        self.scratch.assert_cleaned_up(self.child.id());
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        // It ends what it started when it ends, however that is; it may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
#[ignore = "tier 3"]
fn every_step_passes_and_demo_cleans_up() {
    let mut demo = Demo::start();
    let begun = Instant::now();
    let (text, code) = demo.wait_with_output();
    assert_eq!(code, Some(0), "{text}\n{}", demo.read_stderr());
    assert!(begun.elapsed() < MAX_DEMO_DURATION);

    let titles = [
        "An election",
        "A clean handover: SIGTERM to ",
        "A crash: SIGKILL to ",
        "Two of the five voters down",
        "The third voter down",
        "The voters come back",
        "A voter restarted empty",
        "One voter dead and another one empty",
    ];
    let mut rest = text.as_str();
    for (n, title) in titles.iter().enumerate() {
        let heading = format!("\n  {}  {title}", n + 1);
        rest = rest.split_once(&heading).unwrap_or_else(|| panic!("no {heading:?} in\n{text}")).1;
    }

    assert_eq!(rest.matches("\n  ✔ ").count(), titles.len(), "{text}");
    let words: Vec<&str> = text.split_whitespace().collect();
    assert!(words.join(" ").contains("so its work had that long to stop"), "{text}");
    assert!(text.contains("never two leaders at once; 4 terms") && !text.contains('✘'), "{text}");
    let last_line = text.trim_end().lines().last().unwrap().trim();
    assert!(last_line.starts_with("make install") && page("../README.md").contains(last_line), "{text}");
    assert!(!text.contains('\x1b') && !text.contains('\r'), "colours and moving lines are for terminals");

    demo.assert_cleaned_up();
}

#[test]
#[ignore = "tier 2"]
fn violated_guarantee_prints_logs_and_exits_1() {
    let mut demo = Demo::start();
    // On a busy machine it takes as long to find them as the second step lasts.
    demo.wait_for_text("  1  An election");
    let servers = demo.scratch.servers(demo.child.id());
    assert_eq!(servers.len(), 5);
    demo.wait_for_text("  2  A clean handover");
    for server in &servers[..3] {
        let pid = server.file_name().unwrap().to_str().unwrap().parse().unwrap();
        kill(Pid::from_raw(pid), Signal::SIGKILL).unwrap();
    }
    let (text, code) = demo.wait_with_output();
    assert_eq!(code, Some(1), "{text}");
    assert!(text.contains('✘') && text.contains("Not as promised: step 2 of 8"), "{text}");
    // Which lines are the last depends on how many timeouts there were.
    let first_line = text.split_once("the last that ann logged:\n").and_then(|(_, log)| log.lines().next());
    assert!(first_line.is_some_and(|line| line.contains(" INFO ") || line.contains(" WARN ")), "{text}");
    demo.assert_cleaned_up();
}

#[test]
#[ignore = "tier 2"]
fn ctrl_c_stops_all_demo_processes() {
    let mut demo = Demo::start();
    demo.wait_for_text("  2  A clean handover");
    let processes = demo.scratch.processes(demo.child.id());
    assert!(processes.len() >= 5 + 3, "{processes:?}");
    demo.signal(Signal::SIGINT);
    let (text, code) = demo.wait_with_output();
    assert_eq!(code, Some(1));
    assert!(text.contains("Interrupted"), "{text}");
    demo.assert_cleaned_up();
}

#[test]
#[ignore = "tier 2"]
fn first_step_shows_readiness_and_metric() {
    let mut demo = Demo::start();
    demo.wait_for_text("GET /readyz?role=leader");
    let without_name = |line: String| line.split_whitespace().skip(1).collect::<Vec<_>>().join(" ");
    let mut rows: Vec<_> =
        demo.out.by_ref().lines().take(3).map(|line| without_name(line.unwrap())).collect();
    rows.sort();
    let standby = r#"HTTP 503 quorate_is_leader{election="demo"} 0"#;
    assert_eq!(rows, [r#"HTTP 200 quorate_is_leader{election="demo"} 1"#, standby, standby]);
}

#[test]
fn killed_demo_leaves_no_process() {
    let mut demo = Demo::start();
    demo.wait_for_text("  2  A clean handover");
    demo.signal(Signal::SIGKILL);
    demo.child.wait().unwrap();
    demo.scratch.assert_no_processes(demo.child.id());
}

#[test]
fn demo_without_redis_prints_install_hint() {
    let empty = tempfile::tempdir().unwrap();
    let Output { status, stdout, stderr } = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["demo", "--script"])
        .env("PATH", empty.path())
        .output()
        .unwrap();
    let message = String::from_utf8(stderr).unwrap();
    assert_eq!((status.code(), stdout.len()), (Some(1), 0));
    assert!(message.contains("redis-server") && message.contains("apt-get install"), "{message}");
    assert_eq!(message.lines().count(), 1);
}

#[test]
fn missing_temp_directory_is_reported_once() {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
        .args(["demo", "--script"])
        .env("TMPDIR", "/nonexistent")
        .output()
        .unwrap();
    let reported = String::from_utf8(output.stderr).unwrap();
    assert!(
        output.status.code() == Some(1) && reported.contains("cannot make a directory: /nonexistent/"),
        "{reported}"
    );
    assert_eq!(reported.matches("No such file").count(), 1, "{reported}");
}
