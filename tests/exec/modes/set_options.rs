//! Each command of a set has the options of a single election's command, and a state of its own.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_testkit::candidate::{
    Agent, boot_time, children, count, eventually, log_lines, since, throughout,
};
use quorate_testkit::process::{Process, stdout_of};
use serde_json::Value;

use crate::harness::{
    ExecFixture, PROCESS_GROUP, elector, quorate_with_long_timeout, replace_atomically, send_signal,
};
use crate::{LONG_TTL, TTL};

const SET: &str = "shard-{0..1}";
const NAMES: [&str; 2] = ["shard-0", "shard-1"];
/// Notes each start, and runs until the test creates `end.NAME` with an exit code.
const WORK_SCRIPT: &str = r#"
    echo "$QUORATE_TERM" >> "runs.$QUORATE_ELECTION"
    until test -s "end.$QUORATE_ELECTION"; do sleep 0.05; done
    exit "$(cat "end.$QUORATE_ELECTION")""#;
const FAST_HEALTH_CHECKS: [&str; 4] =
    ["--health-interval=100ms", "--health-failures=2", "--health-start-period=0", "--health-backoff=1s"];

fn start(fixture: &ExecFixture, identity: &str, options: &[&str]) -> Agent {
    fixture.launch(identity, options, WORK_SCRIPT).election(SET).start()
}

fn runs(fixture: &ExecFixture, name: &str) -> usize {
    fixture.read_file(&format!("runs.{name}")).lines().count()
}

fn wait_until_both_run(fixture: &ExecFixture) {
    eventually("both run", || NAMES.iter().all(|name| runs(fixture, name) > 0));
}

fn exit_command(fixture: &ExecFixture, name: &str, code: u8) {
    fs::write(fixture.path(&format!("end.{name}")), code.to_string()).unwrap();
}

fn code(agent: &Agent, path: &str, name: &str) -> u16 {
    agent.code(&format!("{path}?election={name}&forMs=0"))
}

/// The pauses that the log lines with this message name for an election.
fn pauses_ms(agent: &Agent, message: &str, name: &str) -> Vec<u64> {
    let logged = log_lines(&agent.log(), message).into_iter().filter(|line| line["election"] == name);
    logged.map(|line| line["pause_ms"].as_u64().unwrap()).collect()
}

fn guardian_of(agent: &Agent, name: &str) -> Pid {
    let is_match =
        |pid: &Pid| fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.contains(name));
    children(elector(agent)).into_iter().find(is_match).unwrap()
}

#[test]
#[ignore = "tier 2"]
fn crash_backoff_doubles_per_election() {
    const ENDED: &str = "handing over: the command has ended";
    let fixture = ExecFixture::new(LONG_TTL);
    let agent = start(&fixture, "one", &[]);
    wait_until_both_run(&fixture);

    exit_command(&fixture, "shard-0", 3);
    eventually("it has crashed three times", || pauses_ms(&agent, ENDED, "shard-0").len() >= 3);
    assert_eq!(pauses_ms(&agent, ENDED, "shard-0")[..3], [1_000, 2_000, 4_000]);
    eventually("that name is not ready", || code(&agent, "/readyz", "shard-0") == 503);
    assert_eq!((agent.code("/readyz"), runs(&fixture, "shard-1")), (200, 1), "the other one goes on");
    eventually("they are counted", || agent.metric("quorate_worker_failures_total") >= 3.0);

    exit_command(&fixture, "shard-1", 3);
    eventually("the other has crashed", || !pauses_ms(&agent, ENDED, "shard-1").is_empty());
    assert_eq!(pauses_ms(&agent, ENDED, "shard-1")[0], 1_000);
    eventually("the process is not ready", || {
        agent.send_request("/readyz").1.contains("the command failed here")
    });
    eventually("the history says why", || {
        let history = stdout_of(&mut quorate_with_long_timeout(
            &["history", "--election=shard-0", "--output=json"],
            &fixture.voters,
        ));
        serde_json::from_str::<Value>(&history).unwrap()[0]["ended"] == "failed"
    });
    assert_eq!(agent.terminate().0, Some(0));
}

#[test]
#[ignore = "tier 2"]
fn health_backoff_doubles_per_election() {
    const UNHEALTHY: &str = "the work is unhealthy";
    let fixture = ExecFixture::new(LONG_TTL);
    // A shell gets the name only from its environment.
    let check = format!(
        r#"--health-cmd=test ! -e "{}.$QUORATE_ELECTION" -a '{{election}}' = '{{'election}}"#,
        fixture.file("ill")
    );
    let agent = start(&fixture, "one", &[&FAST_HEALTH_CHECKS[..], &[&check]].concat());
    wait_until_both_run(&fixture);
    fs::write(fixture.path("ill.shard-1"), "").unwrap();
    eventually("it is unhealthy twice", || pauses_ms(&agent, UNHEALTHY, "shard-1").len() >= 2);
    assert_eq!(pauses_ms(&agent, UNHEALTHY, "shard-1")[..2], [1_000, 2_000]);
    assert_eq!(log_lines(&agent.log(), "health check failed")[0]["election"], "shard-1");
    assert_eq!((runs(&fixture, "shard-0"), code(&agent, "/leaderz", "shard-0")), (1, 200));
    assert_eq!(agent.terminate().0, Some(0));
}

#[test]
fn health_url_escapes_election_name() {
    let fixture = ExecFixture::new(LONG_TTL);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url =
        format!("--health-http=http://{}/{{election}}/ok?of={{election}}", listener.local_addr().unwrap());
    let requests = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&requests);
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let head =
                BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            seen.lock().unwrap().extend(head);
            let _ = write!(stream, "HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n");
        }
    });
    let launch = fixture.launch("one", &[&FAST_HEALTH_CHECKS[..], &[&url]].concat(), "exec sleep 600");
    let agent = launch.election("eu/a&b-{0..0}").start();
    let expected = "GET /eu%2Fa%26b-0/ok?of=eu%2Fa%26b-0 HTTP/1.1";
    eventually("it is checked", || requests.lock().unwrap().iter().any(|line| line == expected));
    assert_eq!(agent.terminate().0, Some(0));
}

#[test]
#[ignore = "tier 2"]
fn on_exit_exit_stops_set_with_first_exit_code() {
    let fixture = ExecFixture::new(LONG_TTL);
    let agent = start(&fixture, "one", &["--on-exit=exit"]);
    wait_until_both_run(&fixture);
    // A handover is not an exit.
    agent.resign(&["--election=shard-0"]);
    eventually("it runs again", || runs(&fixture, "shard-0") == 2);
    exit_command(&fixture, "shard-1", 7);
    let (code, log) = agent.wait_for_exit();
    assert_eq!(
        (code, count(&log, "released"), fixture.work_processes("one").len()),
        (Some(7), 3, 0),
        "{log}"
    );
}

#[test]
#[ignore = "tier 2"]
fn hold_options_keep_set_lease_after_command_exits() {
    for (option, is_run_again) in
        [("--on-exit=hold", false), ("--hold-at-least=1h", false), ("--hold-at-least=1s", true)]
    {
        let fixture = ExecFixture::new(LONG_TTL);
        exit_command(&fixture, "shard-0", 0);
        let agent = start(&fixture, "one", &[option]);
        eventually("it has ended", || count(&agent.log(), "command ended") > 0);
        if is_run_again {
            eventually("it runs again", || runs(&fixture, "shard-0") > 1);
        } else {
            throughout(LONG_TTL, || assert_eq!(code(&agent, "/leaderz", "shard-0"), 200, "{option}"));
            assert_eq!(runs(&fixture, "shard-0"), 1, "{option}");
        }
        assert_eq!(agent.terminate().0, Some(0), "{option}");
    }
}

#[test]
fn on_lost_exit_stops_whole_set() {
    let fixture = ExecFixture::new(TTL);
    let agent = start(&fixture, "one", &["--on-lost=exit"]);
    wait_until_both_run(&fixture);
    fixture.voters.stop(0..2);
    let (code, log) = agent.wait_for_exit();
    fixture.voters.resume(0..2);
    assert_eq!((code, fixture.work_processes("one").len()), (Some(75), 0), "{log}");
}

#[test]
fn set_command_starts_without_rereading_config() {
    let fixture = ExecFixture::new(LONG_TTL);
    fs::write(fixture.path("names"), "shard-0\n").unwrap();
    let line = format!("cd {}; cat >> input; {WORK_SCRIPT}", fixture.file(""));
    let mut command =
        quorate_with_long_timeout(&["exec", "--config=/dev/stdin", "--listen=127.0.0.1:0"], &fixture.voters);
    command.args(["--", "/bin/sh", "-c", &line]).env("PATH", "/usr/bin:/bin");
    let mut exec =
        Process(command.stdin(std::process::Stdio::piped()).stderr(fixture.stderr_file()).spawn().unwrap());
    writeln!(exec.0.stdin.take().unwrap(), "electionFile: {}", fixture.file("names")).unwrap();
    eventually("it runs", || runs(&fixture, "shard-0") == 1);
    fs::remove_file(fixture.path("names")).unwrap();
    exit_command(&fixture, "shard-0", 0);
    eventually("it runs again", || runs(&fixture, "shard-0") > 1);
    assert_eq!(fixture.read_file("input"), "", "the command's input is empty");
    exec.signal(Signal::SIGTERM);
    assert_eq!(exec.wait().unwrap().code(), Some(0));
}

#[test]
#[ignore = "tier 2"]
fn killed_guardian_delays_release_until_deadline() {
    let fixture = ExecFixture::new(LONG_TTL);
    let agent = start(&fixture, "one", &PROCESS_GROUP);
    wait_until_both_run(&fixture);
    let guardian = guardian_of(&agent, "shard-0");
    let killed = boot_time();
    // Neither may get the time to clean up after the other.
    send_signal(guardian, Signal::SIGSTOP);
    for process in children(guardian).into_iter().chain([guardian]) {
        send_signal(process, Signal::SIGKILL);
    }
    eventually("it is released", || count(&agent.log(), "released") > 0);
    // The last renewal was less than half a ttl ago.
    assert!(since(killed) > LONG_TTL / 2, "after {:?}: {}", since(killed), agent.log());
    eventually("it runs again", || runs(&fixture, "shard-0") == 2);
    assert_eq!(count(&agent.log(), "the guardian of the command was killed"), 1);
    assert_eq!((runs(&fixture, "shard-1"), agent.terminate().0), (1, Some(0)));
}

/// Hooks that keep a file for each active command, and note it if another host has one for the name.
fn role_hooks(fixture: &ExecFixture) -> [String; 2] {
    let own = format!(r#"cd {}; own="active.$QUORATE_IDENTITY.$QUORATE_ELECTION""#, fixture.file(""));
    [
        format!(r#"--promote={own}; ls active.*."$QUORATE_ELECTION" >> wrong 2> /dev/null; touch "$own""#),
        format!(r#"--demote={own}; rm -f "$own""#),
    ]
}

fn promoted_count(fixture: &ExecFixture, identity: &str) -> usize {
    NAMES.iter().filter(|name| fixture.path(&format!("active.{identity}.{name}")).exists()).count()
}

#[test]
#[ignore = "tier 2"]
fn set_commands_run_everywhere_and_are_promoted_once() {
    let fixture = ExecFixture::new(LONG_TTL);
    let [promote, demote] = role_hooks(&fixture);
    let one = start(&fixture, "one", &[&promote, &demote]);
    eventually("both are active", || promoted_count(&fixture, "one") == 2);
    let two = start(&fixture, "two", &[&promote, &demote]);
    eventually("each has one", || {
        (promoted_count(&fixture, "one"), promoted_count(&fixture, "two")) == (1, 1)
    });
    let (code, log) = one.terminate();
    assert_eq!(
        (code, promoted_count(&fixture, "one"), fixture.work_processes("one").len()),
        (Some(0), 0, 0),
        "{log}"
    );
    eventually("the other has both", || promoted_count(&fixture, "two") == 2);
    eventually("all have started", || NAMES.iter().all(|name| runs(&fixture, name) >= 2));
    assert_eq!(NAMES.map(|name| runs(&fixture, name)), [2, 2], "a handover restarts nothing");
    assert_eq!((two.terminate().0, fixture.read_file("wrong")), (Some(0), String::new()));
}

#[test]
#[ignore = "tier 2"]
fn dead_supervisor_child_is_replaced_and_demotes_first() {
    let fixture = ExecFixture::new(LONG_TTL);
    let [promote, demote] = role_hooks(&fixture);
    let agent = start(&fixture, "one", &[&promote, &demote]);
    wait_until_both_run(&fixture);
    for (round, signal) in [Signal::SIGKILL, Signal::SIGTERM].into_iter().enumerate() {
        eventually("both are promoted", || count(&agent.log(), "command promoted") == 2 + round);
        eventually("it runs", || runs(&fixture, "shard-0") == 1 + round);
        send_signal(children(guardian_of(&agent, "shard-0"))[0], signal);
    }
    eventually("it is promoted again", || count(&agent.log(), "command promoted") == 4);
    eventually("it runs again", || runs(&fixture, "shard-0") == 3);
    assert_eq!(
        (promoted_count(&fixture, "one"), runs(&fixture, "shard-1"), fixture.read_file("wrong")),
        (2, 1, String::new())
    );
    assert_eq!(agent.terminate().0, Some(0));
}

#[test]
#[ignore = "tier 2"]
fn removed_election_demotes_and_stops_command() {
    let fixture = ExecFixture::new(LONG_TTL);
    let [promote, demote] = role_hooks(&fixture);
    fs::write(fixture.path("names"), SET).unwrap();
    let launch = fixture.launch(
        "one",
        &[&promote, &demote, "--on-exit=exit", "--election-file", &fixture.file("names")],
        WORK_SCRIPT,
    );
    let agent = launch.without("--election=orders").start();
    eventually("both are active", || promoted_count(&fixture, "one") == 2);
    wait_until_both_run(&fixture);
    replace_atomically(&fixture.path("names"), "shard-1");
    eventually("one child is left", || children(elector(&agent)).len() == 1);
    throughout(Duration::from_secs(2), || {
        assert_eq!((promoted_count(&fixture, "one"), runs(&fixture, "shard-0")), (1, 1));
    });
    assert_eq!(agent.terminate().0, Some(0));
}

#[test]
#[ignore = "tier 2"]
fn set_exits_when_forwarded_signal_kills_all_commands() {
    let fixture = ExecFixture::new(LONG_TTL);
    let [promote, demote] = role_hooks(&fixture);
    for (round, options) in [&[][..], &[promote.as_str(), &demote]].into_iter().enumerate() {
        let agent = start(&fixture, "one", options);
        eventually("both run", || NAMES.iter().all(|name| runs(&fixture, name) == round + 1));
        eventually("both are led", || NAMES.iter().all(|name| code(&agent, "/leaderz", name) == 200));
        agent.signal(Signal::SIGUSR1);
        let (code, log) = agent.wait_for_exit();
        assert_eq!((code, promoted_count(&fixture, "one")), (Some(0), 0), "{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn child_reading_term_late_is_eventually_promoted() {
    let fixture = ExecFixture::new(TTL);
    let [promote, demote] = role_hooks(&fixture);
    let start =
        |identity| fixture.launch(identity, &[&promote, &demote], WORK_SCRIPT).election("shard-{0..0}");
    let one = start("one").environment("QUORATE_BALANCE", "none").start();
    eventually("it is active", || promoted_count(&fixture, "one") == 1);
    let two = start("two").environment("QUORATE_BALANCE", "none").start();
    eventually("the other stands by", || runs(&fixture, "shard-0") == 2 && two.code("/readyz") == 200);
    let child = children(guardian_of(&two, "shard-0"))[0];
    send_signal(child, Signal::SIGSTOP);
    one.terminate();
    eventually("the other leads", || code(&two, "/leaderz", "shard-0") == 200);
    // The deadline that came with the term passes.
    std::thread::sleep(TTL);
    send_signal(child, Signal::SIGCONT);
    eventually("the other is active", || promoted_count(&fixture, "two") == 1);
    assert_eq!(two.terminate().0, Some(0));
}
