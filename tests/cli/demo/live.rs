//! The live demo in a real terminal, with real servers, candidates and keys.

use std::assert_matches;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::demo::directory::DemoDirectory;
use crate::demo::terminal::{Terminal, WAIT_TIMEOUT, run_and_close};

/// Who leads, as the screen shows it.
fn leader(seen: &str) -> Option<String> {
    let row = seen.lines().find(|line| line.contains(" LEADER "))?;
    row.trim_start_matches('▶').split_whitespace().next().map(str::to_owned)
}

/// The screen's row for `name`.
fn row(seen: &str, name: &str) -> Option<String> {
    let mut rows = seen.lines().map(|line| line.trim_start_matches('▶').trim_start());
    rows.find(|line| line.starts_with(name)).map(str::to_owned)
}

/// Starts the demo, waits for a leader, and returns the leader's name.
fn start_with_leader(demo_directory: &DemoDirectory) -> (Terminal, String) {
    let mut terminal = Terminal::run(80, 24, demo_directory.path());
    terminal.wait_for_text("Any key begins, q quits.");
    terminal.press(" ");
    let first = terminal.wait_until("a leader", leader);
    (terminal, first)
}

fn signal(terminal: &Terminal, signal: Signal) {
    let pid = terminal.child.process_id().unwrap();
    kill(Pid::from_raw(pid.try_into().unwrap()), signal).unwrap();
}

#[test]
#[ignore = "tier 3"]
fn killed_leader_is_replaced_and_quit_cleans_up() {
    let demo_directory = DemoDirectory::exclusive();
    let (mut terminal, first) = start_with_leader(&demo_directory);
    let pid = terminal.child.process_id().unwrap();
    assert_eq!(demo_directory.servers(pid).len(), 5);

    terminal.press("k");
    let is_other = |seen: &str| leader(seen).filter(|name| *name != first);
    terminal.wait_until("another leader", is_other);
    terminal.wait_until("the dead one is down", |seen| row(seen, &first)?.contains(" down ").then_some(()));
    terminal.press("n");
    terminal.wait_until("it is back", |seen| row(seen, &first)?.contains(" standby ").then_some(()));

    terminal.press("1d");
    terminal.wait_for_text("You restarted v1 with its data");
    terminal.wait_for_text("v1 votes again");
    terminal.press("2e");
    terminal.wait_for_text("You restarted v2 empty");
    terminal.wait_for_text("v2 votes again");

    terminal.resize(60, 12);
    terminal.wait_for_text("This needs 80 columns and 22 lines, and there are 60 and 12");
    terminal.resize(100, 30);
    terminal.wait_until("a leader", leader);

    terminal.press("q");
    let status = terminal.wait_for_exit();
    assert_eq!(status.exit_code(), 0, "{}", terminal.screen_text());
    assert!(terminal.is_restored());
    // Two terms, or more if a busy machine has cost a lease.
    terminal.wait_for_final_text("terms, each larger than the last");
    demo_directory.assert_cleaned_up(pid);
}

#[test]
#[ignore = "tier 3"]
fn suspended_leader_becomes_standby_after_resume() {
    let demo_directory = DemoDirectory::exclusive();
    let (mut terminal, first) = start_with_leader(&demo_directory);
    terminal.press("s");
    terminal.wait_for_text(&format!("You stopped {first}"));
    let is_other = |seen: &str| leader(seen).filter(|name| *name != first);
    terminal.wait_until("another leader", is_other);
    // Chosen by the first letter of its name: the leader is somebody else by now.
    let letter = &first[..1];
    terminal.press(&format!("{letter}r"));
    terminal.wait_for_text(&format!("{first} leads no more"));
    terminal.wait_until("it stands by", |seen| row(seen, &first)?.contains(" standby ").then_some(()));
    terminal.press("\u{3}");
    assert_eq!(terminal.wait_for_exit().exit_code(), 0);
    assert!(terminal.is_restored());
    demo_directory.assert_cleaned_up(terminal.child.process_id().unwrap());
}

#[test]
#[ignore = "tier 3"]
fn sigterm_and_sighup_restore_terminal_and_clean_up() {
    for ending in [Signal::SIGTERM, Signal::SIGHUP] {
        let demo_directory = DemoDirectory::exclusive();
        let (mut terminal, _) = start_with_leader(&demo_directory);
        signal(&terminal, ending);
        assert_eq!(terminal.wait_for_exit().exit_code(), 0, "{ending}");
        assert!(terminal.is_restored(), "{ending}");
        demo_directory.assert_cleaned_up(terminal.child.process_id().unwrap());
    }
}

#[test]
#[ignore = "tier 3"]
fn closed_terminal_stops_demo_and_cleans_up() {
    let demo_directory = DemoDirectory::exclusive();
    let mut demo = run_and_close(demo_directory.path());
    let pid = demo.process_id().unwrap();
    let deadline = Instant::now() + WAIT_TIMEOUT;
    while demo.try_wait().unwrap().is_none() {
        if Instant::now() > deadline {
            demo.kill().unwrap();
            panic!("it goes on without a terminal");
        }
        // As the shell does in which it was typed.
        kill(Pid::from_raw(pid.try_into().unwrap()), Signal::SIGHUP).unwrap();
        std::thread::sleep(Duration::from_millis(1));
    }
    demo_directory.assert_cleaned_up(pid);
}

#[test]
#[ignore = "tier 3"]
fn second_signal_restores_terminal_and_leaves_no_process() {
    let demo_directory = DemoDirectory::exclusive();
    let (mut terminal, _) = start_with_leader(&demo_directory);
    signal(&terminal, Signal::SIGTERM);
    signal(&terminal, Signal::SIGINT);
    // The first one may have been enough by then.
    let code = terminal.wait_for_exit().exit_code();
    assert_matches!(code, 0 | 130 | 143);
    assert!(terminal.is_restored());
    demo_directory.assert_no_processes(terminal.child.process_id().unwrap());
}

#[test]
#[ignore = "tier 3"]
fn demo_without_terminal_suggests_script_and_exits_2() {
    let output =
        Command::new(env!("CARGO_BIN_EXE_quorate")).arg("demo").stdin(Stdio::null()).output().unwrap();
    let message = String::from_utf8(output.stderr).unwrap();
    assert_eq!((output.status.code(), output.stdout.len()), (Some(2), 0), "{message}");
    assert!(message.contains("quorate demo --script"), "{message}");
    assert_eq!(message.lines().count(), 1);
}
