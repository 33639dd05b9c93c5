//! `quorate wait` and `quorate install`.

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, boot_time, eventually, since};

use crate::LONG_TTL;
use crate::harness::quorate_with_long_timeout;

fn wait(voters: &Voters, arguments: &[&str]) -> Command {
    let mut command = quorate_with_long_timeout(&["wait", "--election=orders", "--identity=me"], voters);
    command.args(arguments).env("QUORATE_TIMING_OBSERVE_INTERVAL", "150ms");
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn wait_for_output(child: Child) -> (Option<i32>, String, String) {
    let Output { status, stdout, stderr } = child.wait_with_output().unwrap();
    (status.code(), String::from_utf8(stdout).unwrap(), String::from_utf8(stderr).unwrap())
}

#[test]
fn wait_returns_when_expected_leader_is_elected() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let any = wait(&voters, &[]).spawn().unwrap();
    let mut myself = wait(&voters, &["--self", "--timeout=1m"]).spawn().unwrap();
    let other = Launch::new("other", voters.urls().into_iter().take(3), LONG_TTL).start();
    eventually("it leads", || other.leads());
    let other_term = other.term().unwrap();
    let line = format!("other {other_term}\n");
    let (code, out, err) = wait_for_output(any);
    assert_eq!((code, err.as_str()), (Some(0), ""));
    assert_names_leader(&out, "other", other_term);
    assert_eq!(wait_for_output(wait(&voters, &["--leader", "other"]).spawn().unwrap()).1, line);
    let seen = format!("quorate: waiting for me to lead: other leads term {other_term}");
    let mut errors = BufReader::new(myself.stderr.take().unwrap()).lines();
    assert!(errors.any(|line| line.unwrap() == seen), "never: {seen}");
    assert!(myself.try_wait().unwrap().is_none(), "another leader is not we");
    assert_eq!(other.terminate().0, Some(0));
    let me = Launch::new("me", voters.urls().into_iter().take(3), LONG_TTL).start();
    eventually("it leads", || me.leads());
    let (code, out, _) = wait_for_output(myself);
    assert_eq!(code, Some(0));
    assert_names_leader(&out, "me", me.term().unwrap());
}

/// The voters show an attempt as a leader. If it times out, the candidate is elected with a later term.
#[track_caller]
fn assert_names_leader(output: &str, identity: &str, elected_term: u64) {
    let (name, term) = output.trim_end().split_once(' ').unwrap();
    assert_eq!(name, identity);
    assert!(
        (elected_term - 60_000..=elected_term).contains(&term.parse().unwrap()),
        "{term}, {elected_term}"
    );
}

#[test]
fn wait_timeout_distinguishes_no_leader_from_no_quorum() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let requested_at = boot_time();
    let (code, out, err) =
        wait_for_output(wait(&voters, &["--leader", "x", "--timeout", "300ms"]).spawn().unwrap());
    let expected = "quorate: waiting for x to lead: nobody leads\nquorate: x does not lead: nobody leads\n";
    assert_eq!((code, out.as_str(), err.as_str()), (Some(75), "", expected));
    assert!(since(requested_at) >= Duration::from_millis(300));
    let (code, _, err) = wait_for_output(wait(&voters, &["--timeout", "0"]).spawn().unwrap());
    assert_eq!((code, err.as_str()), (Some(75), "quorate: nobody leads\n"), "it looked once");
    let (code, _, err) = wait_for_output(wait(&voters, &["--leader", ""]).spawn().unwrap());
    assert!(code == Some(2) && err.contains("a value is required"), "{err}");
    voters.stop(0..2);
    let (code, _, err) = wait_for_output(
        wait(&voters, &["--timeout", "300ms"]).env("QUORATE_TIMING_VOTER_TIMEOUT", "600ms").spawn().unwrap(),
    );
    assert_eq!(code, Some(69));
    assert!(err.contains("a: no answer in time") && err.contains("b: no answer in time"), "{err}");
    assert!(err.ends_with("quorate: nobody leads: no quorum of voters answers\n"), "{err}");
    voters.resume(0..2);
}

#[test]
fn install_replaces_older_binary_with_exact_copy() {
    let directory = tempfile::tempdir().unwrap();
    let target = directory.path().join("quorate");
    fs::write(&target, "older").unwrap();
    let install =
        |to: &str| Command::new(env!("CARGO_BIN_EXE_quorate")).args(["install", to]).output().unwrap();
    let output = install(directory.path().to_str().unwrap());
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("{}\n", target.display()));
    assert!(
        String::from_utf8(output.stderr).unwrap().contains("make static"),
        "it needs a C library, and says so"
    );
    assert_eq!(fs::read(&target).unwrap(), fs::read(env!("CARGO_BIN_EXE_quorate")).unwrap());
    assert_eq!(fs::metadata(&target).unwrap().permissions().mode() & 0o777, 0o755);
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    assert!(Command::new(&target).arg("version").output().unwrap().status.success());

    let output = install(directory.path().join("missing").to_str().unwrap());
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8(output.stderr).unwrap().contains("is not a directory"));
}
