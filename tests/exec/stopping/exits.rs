//! The exit codes of `exec`, and what has to happen before it ends.

use std::io::Write;
use std::process::{Command, Stdio};

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{
    Launch, SEEDED_TERM, VOTER_NAMES, boot_time, count, eventually, has_lease, log_lines, since, throughout,
};
use quorate_testkit::process::quorate;
use quorate_testkit::wall_clock::write_program;

use crate::harness::{ExecFixture, isolation_modes, quorate_with_long_timeout};
use crate::{LONG_TTL, TTL, VERY_LONG_TTL};

#[test]
fn exec_exports_term_and_propagates_exit_code() {
    let fixture = ExecFixture::new(LONG_TTL);
    for isolation in isolation_modes() {
        let options = [&["--on-exit", "exit"], &isolation[..]];
        let agent = fixture.exec("one", &options.concat(), "env > environment; exit 7");
        let (code, log) = agent.wait_for_exit();
        assert_eq!((code, count(&log, "released")), (Some(7), 1), "{log}");
        assert_eq!(count(&log, "stopping the work"), 0, "it had ended: {log}");
        let term = log_lines(&log, "command started")[0]["term"].clone();
        let environment = fixture.read_file("environment");
        for line in
            [format!("QUORATE_TERM={term}"), "QUORATE_ELECTION=orders".into(), "QUORATE_IDENTITY=one".into()]
        {
            assert!(environment.lines().any(|found| found == line), "{line} in {environment}");
        }
        let reported = log_lines(&log, "listening")[0]["address"].as_str().unwrap().to_owned();
        assert!(environment.contains(&format!("QUORATE_ADDRESS={reported}\n")), "{environment}");
        assert!(environment.contains(&format!("QUORATE_STATUS_FILE={}\n", fixture.file("status.one"))));
        fixture.assert_released(&log);
        assert!(!fixture.path("status.one").exists(), "the status file is removed");
    }
}

#[test]
fn signalled_command_exits_with_128_plus_signal() {
    let fixture = ExecFixture::new(LONG_TTL);
    for isolation in isolation_modes() {
        let agent = fixture.exec("one", &[&["--on-exit", "exit"], &isolation[..]].concat(), "kill -USR1 $$");
        assert_eq!(agent.wait_for_exit().0, Some(128 + Signal::SIGUSR1 as i32));
    }
}

#[test]
fn unrunnable_command_is_reported_before_campaign() {
    for (command, code, message) in [
        ("no-such-command", 127, "no such command"),
        ("./report --month may", 127, "./report ***: no such command; remove the quotes"),
        ("MONTH=may", 127, "MONTH=***: no such command; to set a variable for the command, write: -- env"),
        ("MONTH=may ./report", 127, "-- sh -c 'LINE'"),
        ("true && true", 127, "-- sh -c 'LINE'"),
        ("/etc/passwd", 126, "is not executable"),
        ("/", 126, "is not"),
        ("", 127, "the command is empty"),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
            .args(["exec", "--election", "orders", "--voter", "a=redis://127.0.0.1:1"])
            .args(["--voter", "b=redis://127.0.0.1:2", "--voter", "c=redis://127.0.0.1:3", "--", command])
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        let stderr = String::from_utf8(output.stderr).unwrap();
        let first_word = command.split([' ', '=']).next().unwrap();
        assert!(!stderr.contains("may"), "the rest may be a secret: {stderr}");
        assert!(
            stderr.contains(first_word) && stderr.contains(message) && stderr.lines().count() == 1,
            "{stderr}"
        );
    }
}

#[test]
fn invalid_options_report_allowed_values() {
    for (option, value, message) in [
        ("--stop-signal", "KILL", "a signal that a process can handle"),
        ("--acquire-timeout", "10", "a duration with its unit"),
        ("--health-http", "https://x", "http://HOST"),
        ("--health-probe", r#"{"grpc":{"port":1},"periodSeconds":1}"#, "and not periodSeconds"),
        ("--health-probe", r#"{"exec":{"command":["true"]}}"#, "only httpGet or grpc"),
        ("--health-probe", "{}", "either httpGet or grpc"),
        ("--health-probe", r#"{"httpGet":{"port":1,"pth":"/"}}"#, "httpGet.pth is an unknown field"),
        ("--health-probe", r#"{"grpc":{"port":1,"mode":"Later"}}"#, "grpc.mode has an unknown value"),
        ("--health-interval", "0", "more than 0"),
        ("--on-exit", "again", "release, restart"),
        ("--acquire-timeout", "-5s", "a duration with its unit"),
        ("--health-interval", "1s", "--health-http <URL>|--health-tcp <HOST:PORT>|--health-cmd <LINE>"),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_quorate"))
            .args(["exec", option, value, "--", "true"])
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{stderr}");
        assert!(stderr.contains(option) && stderr.contains(message), "{stderr}");
    }
}

#[test]
fn acquire_timeout_exits_75_while_lease_is_held() {
    let fixture = ExecFixture::new(VERY_LONG_TTL);
    let leader = fixture.exec("leader", &[], "touch runs; sleep 60");
    fixture.wait_for_file("runs");
    for timeout in ["0", "300ms"] {
        let job = fixture.exec("job", &["--acquire-timeout", timeout, "--on-exit", "exit"], "touch job-ran");
        let (code, log) = job.wait_for_exit();
        let why = log_lines(&log, "not elected: another candidate leads");
        assert_eq!((code, why.len()), (Some(75), 1), "{timeout}: {log}");
        let until: jiff::Timestamp = why[0]["until"].as_str().unwrap().parse().unwrap();
        let left_us = until.as_microsecond() - i64::try_from(quorate_host::clock::now().wall_us).unwrap();
        let ttl_us = i64::try_from(VERY_LONG_TTL.as_micros()).unwrap();
        assert!(why[0]["leader"] == "leader" && left_us > 0 && left_us <= ttl_us, "{why:?}");
    }
    assert!(leader.leads(), "anyone who gives up disturbs nobody");
    assert_eq!(leader.terminate().0, Some(128 + 15));
    let job = fixture.exec("job", &["--acquire-timeout", "0", "--on-exit", "exit"], "touch job-ran");
    assert_eq!(job.wait_for_exit().0, Some(0), "what is released can be taken by one attempt");
    fixture.wait_for_file("job-ran");
}

/// Else a job that gives up after less than a ttl would find the same every night.
#[test]
fn job_waits_out_crashed_leader_despite_acquire_timeout() {
    let fixture = ExecFixture::new(TTL);
    for (ttl, done) in [(TTL, "first-done"), (TTL * 3, "second-done")] {
        let crashed = Launch::new("crashed", fixture.voters.urls(), ttl).start();
        eventually("it leads", || crashed.leads());
        crashed.crash();
        eventually("its lease is over", || !fixture.voters.servers.iter().any(has_lease));
        let options = ["--acquire-timeout", "100ms", "--on-exit", "exit"];
        let job = fixture.exec("job", &options, &format!("touch {done}"));
        eventually("it runs", || fixture.path(done).exists());
        let (code, log) = job.wait_for_exit();
        assert_eq!(code, Some(0), "{log}");
    }
}

#[test]
fn acquire_timeout_without_quorum_exits_69() {
    let fixture = ExecFixture::new(TTL);
    fixture.voters.stop(0..2);
    for timeout in ["0", "1s"] {
        let job = fixture.exec("job", &["--acquire-timeout", timeout], "touch job-ran");
        let (code, log) = job.wait_for_exit();
        let why = log_lines(&log, "not elected: fewer than a quorum");
        assert_eq!((code, why.len()), (Some(69), 1), "{timeout}: {log}");
        let was_late = log_lines(&log, "voter error").iter().any(|line| line["voter"] == "c");
        assert!(why[0]["silent"] == "a,b" || was_late && why[0]["silent"] == "a,b,c", "{log}");
    }
    fixture.voters.resume(0..2);
    assert!(!fixture.path("job-ran").exists());
}

/// consul#4439: signals while waiting were lost.
#[test]
fn signalled_standby_exits_0_as_service_75_as_job() {
    let fixture = ExecFixture::new(TTL * 5);
    let leader = fixture.exec("leader", &[], "touch runs; sleep 60");
    fixture.wait_for_file("runs");
    for (on_exit, signal, code) in [
        ("release", Signal::SIGTERM, 0),
        ("release", Signal::SIGHUP, 0),
        ("release", Signal::SIGQUIT, 0),
        ("exit", Signal::SIGINT, 75),
    ] {
        let standby = fixture.exec("standby", &["--on-exit", on_exit], "touch standby-ran");
        eventually("it sees the leader", || standby.sees_leader("leader"));
        let asked = boot_time();
        standby.signal(signal);
        assert_eq!(standby.wait_for_exit().0, Some(code), "{on_exit} {signal}");
        assert!(since(asked) < fixture.ttl, "{:?}", since(asked));
    }
    assert!(leader.leads() && !fixture.path("standby-ran").exists());
}

#[test]
fn exited_command_reruns_with_new_term_after_backoff() {
    let fixture = ExecFixture::new(LONG_TTL);
    let agent = fixture.exec("one", &[], "echo $QUORATE_TERM >> terms; exit 3");
    eventually("three runs", || fixture.read_file("terms").lines().count() >= 3);
    let terms: Vec<u64> = fixture.read_file("terms").lines().map(|line| line.parse().unwrap()).collect();
    assert!(terms.is_sorted() && terms.windows(2).all(|pair| pair[0] < pair[1]), "{terms:?}");
    eventually("all have ended", || agent.metric("quorate_worker_stops_total{how=\"exited\"}") >= 3.0);
    let (code, log) = agent.terminate();
    assert_eq!(code, Some(0), "no command was running:\n{log}");
    let pauses: Vec<_> =
        log_lines(&log, "handing over").iter().map(|line| line["pause_ms"].clone()).collect();
    assert_eq!(pauses[..2], [1_000, 2_000]);
}

#[test]
#[ignore = "tier 2"]
fn on_exit_hold_keeps_lease_after_command_exits() {
    let fixture = ExecFixture::new(TTL);
    let agent = fixture.exec("one", &["--on-exit", "hold"], "touch ran");
    fixture.wait_for_file("ran");
    eventually("the command has ended", || agent.metric("quorate_worker_stops_total{how=\"exited\"}") >= 1.0);
    let term = agent.term();
    throughout(TTL + TTL / 2, || assert!(agent.leads()));
    assert_eq!(agent.term(), term);
    assert_eq!(agent.terminate().0, Some(0));
}

#[test]
fn lost_lease_restarts_campaign_unless_on_lost_exit() {
    let fixture = ExecFixture::with_wide_fence_margin();
    let leader = fixture.exec("one", &["--on-lost", "exit"], "touch once; exec sleep 60");
    fixture.wait_for_file("once");
    fixture.voters.stop(0..2);
    let (code, log) = leader.wait_for_exit();
    assert_eq!((code, count(&log, "lost")), (Some(75), 1), "{log}");
    fixture.voters.resume(0..2);

    let again = fixture.exec("two", &[], "echo $QUORATE_TERM >> terms; exec sleep 60");
    eventually("it runs", || fixture.read_file("terms").lines().count() == 1);
    fixture.voters.stop(0..2);
    again.wait_for_log("command ended");
    fixture.voters.resume(0..2);
    eventually("it runs again", || fixture.read_file("terms").lines().count() == 2);
    assert!(again.metric("quorate_transitions_total{reason=\"lapsed\"}") >= 1.0, "a loss is told as one");
    assert_eq!(again.terminate().0, Some(128 + 15));
}

#[test]
fn other_signals_are_forwarded_to_command() {
    let fixture = ExecFixture::new(LONG_TTL);
    for isolation in isolation_modes() {
        let line = "rm -f got; for name in HUP USR1 USR2 WINCH; do trap \"echo $name >> got\" $name; done; \
                    touch ready; while :; do sleep 0.05; done";
        let agent = fixture.exec("one", &isolation, line);
        fixture.wait_for_file("ready");
        for (name, signal) in [
            ("HUP", Signal::SIGHUP),
            ("USR1", Signal::SIGUSR1),
            ("USR2", Signal::SIGUSR2),
            ("WINCH", Signal::SIGWINCH),
        ] {
            agent.signal(signal);
            eventually(name, || fixture.read_file("got").lines().any(|line| line == name));
        }
        assert!(agent.leads());
        assert_eq!(agent.terminate().0, Some(128 + 15));
        std::fs::remove_file(fixture.path("ready")).unwrap();
    }
}

#[test]
fn exec_exits_when_forwarded_signal_kills_command() {
    let fixture = ExecFixture::new(LONG_TTL);
    for isolation in isolation_modes() {
        let agent = fixture.exec("one", &isolation, "touch ready; exec sleep 60");
        fixture.wait_for_file("ready");
        agent.signal(Signal::SIGHUP);
        let (code, log) = agent.wait_for_exit();
        assert_eq!((code, count(&log, "released")), (Some(128 + 1), 1), "{log}");
        std::fs::remove_file(fixture.path("ready")).unwrap();
    }
}

/// The command handles the signal, and exits by itself after the time allowed for stopping.
#[test]
fn command_exiting_long_after_forwarded_signal_is_rerun() {
    let fixture = ExecFixture::new(LONG_TTL);
    let line = "echo $QUORATE_TERM >> terms; test -e again && exec sleep 60; trap 'touch handled' HUP; touch ready; \
                while test ! -e handled; do sleep 0.05; done; sleep 2; touch again; exit 129";
    let agent = fixture.launch("one", &[], line).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "200ms").start();
    fixture.wait_for_file("ready");
    agent.signal(Signal::SIGHUP);
    eventually("it runs again", || fixture.read_file("terms").lines().count() == 2);
    // So short a drain may end in a kill.
    let (code, log) = agent.terminate();
    assert!([Some(128 + 15), Some(128 + 9)].contains(&code), "{code:?}: {log}");
}

#[test]
fn second_signal_kills_command_and_exits() {
    let fixture = ExecFixture::new(TTL);
    for isolation in isolation_modes() {
        let agent =
            fixture.exec("one", &isolation, "trap '' TERM; touch ready; while :; do sleep 0.05; done");
        fixture.wait_for_file("ready");
        agent.signal(Signal::SIGTERM);
        eventually("the end has begun", || !agent.leads());
        agent.signal(Signal::SIGINT);
        assert_eq!(agent.wait_for_exit().0, Some(128 + 2));
        assert!(fixture.work_processes("one").is_empty(), "{:?}", fixture.work_processes("one"));
        std::fs::remove_file(fixture.path("ready")).unwrap();
    }
}

/// The exports of one `exec` are not orders for another inside (ADR 0009).
#[test]
fn nested_exec_prefers_config_file_to_exported_variables() {
    let fixture = ExecFixture::new(LONG_TTL);
    let voters = fixture.voters.urls().into_iter().zip(VOTER_NAMES).take(3);
    let voters: Vec<_> = voters
        .map(|((_, url), name)| {
            format!(
                "- {{name: {name}, url: \"{url}\"}}
"
            )
        })
        .collect();
    let voters = voters.concat();
    let file = format!(
        "election: inner\ntiming: {{ttl: 10s}}\nhttp: {{listen: \"127.0.0.1:0\"}}\nvoters:\n{voters}"
    );
    std::fs::write(fixture.path("inner.yaml"), file).unwrap();
    let binary = env!("CARGO_BIN_EXE_quorate");
    let line = format!(
        "'{binary}' exec --config inner.yaml --on-exit exit --log-level error -- \
         sh -c 'echo $QUORATE_ELECTION ${{QUORATE_STATUS_FILE:-none}} > inner'"
    );
    let (code, log) = fixture.exec("outer", &["--on-exit", "exit"], &line).wait_for_exit();
    assert_eq!((code, fixture.read_file("inner").as_str()), (Some(0), "inner none\n"), "{log}");
}

/// `helm install --wait` must not succeed with a command that crashes at start.
#[test]
#[ignore = "tier 2"]
fn new_candidate_is_unready_until_command_stays_up() {
    let fixture = ExecFixture::new(LONG_TTL);
    let line = "test -e repaired && exec sleep 60; while test -e wait; do sleep 0.05; done; exit 3";
    let agent = fixture.exec("one", &[], line);
    let is_not_ready = |reason: &str| {
        eventually(reason, || {
            let (code, response) = agent.send_request("/readyz");
            assert_eq!(code, 503, "{response}");
            response.contains(reason)
        });
    };
    is_not_ready("the command failed");
    // Otherwise the next try may be over between two requests.
    std::fs::write(fixture.path("wait"), "").unwrap();
    is_not_ready("may still crash at start");
    std::fs::remove_file(fixture.path("wait")).unwrap();
    is_not_ready("the command failed");
    let reported = agent.wait_for_log("the command failed");
    assert_eq!((&reported[0]["level"], &reported[0]["code"]), (&"WARN".into(), &3.into()), "{reported:?}");
    std::fs::write(fixture.path("repaired"), "").unwrap();
    eventually("it works", || agent.code("/readyz") == 200 && agent.leads());
}

#[test]
fn leader_holding_lease_after_failed_command_is_unready() {
    for option in ["--hold-at-least=10m", "--on-exit=hold"] {
        let fixture = ExecFixture::new(LONG_TTL);
        let agent = fixture.exec("one", &[option], "exit 3");
        eventually(option, || {
            let (code, response) = agent.send_request("/readyz");
            assert_eq!(code, 503, "{response}");
            response.contains("the command failed") && agent.leads()
        });
    }
}

/// A pod whose command fails is not Ready meanwhile; and Ready again before the next try, so that a rollout
/// goes on that brings the remedy.
#[test]
fn candidate_is_unready_during_failure_backoff() {
    let fixture = ExecFixture::new(LONG_TTL);
    let line = "until test -e broken; do sleep 0.1; done; test -e slow && sleep 2; exit 3";
    let agent = fixture.exec("one", &[], line);
    eventually("the command has worked", || agent.code("/readyz") == 200);
    std::fs::write(fixture.path("broken"), "").unwrap();
    eventually("it is not ready, and says why", || {
        let (code, response) = agent.send_request("/readyz");
        code == 503 && response.contains("the command failed")
    });
    // A try is then long enough to be seen, and too short to count as working.
    std::fs::write(fixture.path("slow"), "").unwrap();
    eventually("it is ready again", || agent.code("/readyz") == 200);
}

#[test]
fn successful_or_stopped_command_is_not_failure() {
    let fixture = ExecFixture::new(LONG_TTL);
    let succeeding = fixture.exec("one", &[], "echo >>runs; exit 0");
    eventually("it runs again", || fixture.read_file("runs").len() >= 2);
    assert_eq!(succeeding.code("/readyz"), 200);
    assert_eq!(count(&succeeding.terminate().1, "the command failed"), 0);
    let asked = fixture.exec("two", &[], "touch asked; exec sleep 60");
    fixture.wait_for_file("asked");
    let (code, log) = asked.terminate();
    assert_eq!((code, count(&log, "the command failed")), (Some(143), 0), "{log}");
}

/// Runs a command once.
const JOB: [&str; 4] = ["exec", "--election=x", "--listen=127.0.0.1:0", "--on-exit=exit"];

/// Anyone who reads a pipe a second time finds nothing in it, and would lead under the default key prefix.
#[test]
fn piped_config_works_by_flag_and_variable() {
    let fixture = ExecFixture::new(LONG_TTL);
    let voters_with_a_new_term = |memory: &str| {
        let highest =
            fixture.voters.servers.iter().map(|server| server.command(&["HGET", memory, ":highest"]));
        highest.map(|term| term.unwrap().parse::<u64>().unwrap()).filter(|term| *term > SEEDED_TERM).count()
    };

    for named in ["variable", "flag"] {
        // Voters without a memory under this prefix could vote only after a ttl.
        let memory = format!("{named}:memory");
        for server in &fixture.voters.servers {
            assert_eq!(server.command(&["COPY", "quorate:memory", &memory]).unwrap(), "1");
        }

        let mut command = quorate_with_long_timeout(&JOB, &fixture.voters);
        match named {
            "flag" => command.args(["--config", "/dev/stdin"]),
            _ => command.env("QUORATE_CONFIG", "/dev/stdin"),
        };
        let mut exec =
            command.args(["--", "true"]).stdin(Stdio::piped()).stderr(fixture.stderr_file()).spawn().unwrap();
        writeln!(exec.stdin.take().unwrap(), "keyPrefix: {named}").unwrap();

        assert_eq!(exec.wait().unwrap().code(), Some(0), "{named}");
        assert!(voters_with_a_new_term(&memory) >= 2, "{named}");
        assert_eq!(voters_with_a_new_term("quorate:memory"), 0, "{named}");
    }
}

/// execvp(3) skips a script whose interpreter is missing, and searches two default directories if `PATH` is
/// unset.
#[test]
fn command_lookup_matches_execvp() {
    let fixture = ExecFixture::new(LONG_TTL);
    for (folder, interpreter) in [("first", "/no/such/shell"), ("second", "/usr/bin/env sh")] {
        std::fs::create_dir(fixture.path(folder)).unwrap();
        write_program(&fixture.path(folder).join("job"), &format!("#!{interpreter}\nexit 7\n"));
    }
    let path = format!("{}:{}:/usr/bin:/bin", fixture.file("first"), fixture.file("second"));
    for (path, job) in [(Some(path), "job".to_owned()), (None, fixture.file("second/job"))] {
        let mut command = quorate_with_long_timeout(&JOB, &fixture.voters);
        command.envs(path.map(|path| ("PATH", path)));
        let output = command.args(["--", &job]).output().unwrap();
        let reported = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(7), "{job}: {reported}");
    }
}

#[test]
fn crlf_script_is_rejected_before_campaign() {
    let fixture = ExecFixture::new(TTL);
    write_program(&fixture.path("job"), "#!/bin/sh\r\nexit 0\r\n");
    let job = fixture.file("job");
    let line = format!("{job} now");
    for options in [
        &["--", &job][..],
        &["--health-cmd", &line, "--", "true"],
        &["--promote", &line, "--demote", "true", "--", "true"],
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        let voters = fixture.voters.urls().into_iter().map(|(name, url)| format!("--voter={name}={url}"));
        let output = command.args(["exec", "--election=x"]).args(voters).args(options).output().unwrap();
        let reported = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            (output.status.code(), reported.contains("Windows line ends")),
            (Some(127), true),
            "{reported}"
        );
    }
}

#[test]
fn job_with_mismatched_voter_list_reports_reason() {
    let fixture = ExecFixture::new(LONG_TTL);
    let leader = fixture.exec("leader", &[], "sleep 60");
    eventually("the voters store the list", || leader.holds(3));
    let other_list =
        ["a", "b", "d"].into_iter().zip(fixture.voters.urls()).map(|(name, (_, url))| (name, url));
    let job = [&JOB[..], &["--acquire-timeout=0"]].concat();
    let output = quorate(&job, other_list).args(["--", "true"]).output();
    let log = String::from_utf8(output.unwrap().stderr).unwrap();
    assert!(log.contains("not elected: a voter's record belongs to another list of voters"), "{log}");
}
