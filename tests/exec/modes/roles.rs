//! A command that runs on every candidate, and is promoted on the leader.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::{Agent, boot_time, count, eventually, log_lines, since};

use crate::harness::{
    DRAIN_TIMEOUT, ExecFixture, Process, TREE_MEMBERS, elector, heartbeat_command, isolation_modes,
    send_signal,
};
use crate::protection::freezer::Freezer;
use crate::protection::freezer::Version::{V1, V2};
use crate::{LONG_TTL, TTL};

/// Writes down that it started, and runs for ever.
const SERVER_SCRIPT: &str = "echo $$ >> node.$QUORATE_IDENTITY; exec sleep 1000";

/// A candidate whose command is promoted by writing its term to a file, and demoted by `demote`.
fn start(fixture: &ExecFixture, identity: &str, options: &[&str], demote: &str, node: &str) -> Agent {
    let folder = fixture.file("");
    let promote = format!("cd {folder} && echo $QUORATE_TERM > promoted.$QUORATE_IDENTITY");
    let demote = format!("cd {folder} && {demote}");
    fixture.exec(identity, &[&["--promote", &promote, "--demote", &demote], options].concat(), node)
}

const DEMOTE: &str = "rm -f promoted.$QUORATE_IDENTITY";

fn promoted_term(fixture: &ExecFixture, identity: &str) -> Option<u64> {
    fixture.read_file(&format!("promoted.{identity}")).trim().parse().ok()
}

fn start_count(fixture: &ExecFixture, identity: &str) -> usize {
    fixture.read_file(&format!("node.{identity}")).lines().count()
}

#[test]
#[ignore = "tier 2"]
fn successor_is_promoted_while_demoted_command_still_stops() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::new(LONG_TTL);
        let slow = "trap '' TERM; echo $$ >> node.$QUORATE_IDENTITY; while :; do sleep 0.05; done";
        let one = start(&fixture, "one", &isolation, DEMOTE, slow);
        eventually("promoted", || promoted_term(&fixture, "one") == one.term() && one.term().is_some());
        let two = start(&fixture, "two", &isolation, DEMOTE, SERVER_SCRIPT);
        eventually("both run", || start_count(&fixture, "one") == 1 && start_count(&fixture, "two") == 1);
        let begun = boot_time();
        one.signal(Signal::SIGTERM);
        eventually("the other is promoted", || promoted_term(&fixture, "two").is_some());
        assert!(promoted_term(&fixture, "one").is_none(), "demoted before");
        assert!(
            since(begun) < DRAIN_TIMEOUT && !fixture.work_processes("one").is_empty(),
            "it did not wait for the former to end"
        );
        assert_eq!(start_count(&fixture, "two"), 1, "it was not started again");
        let (code, log) = one.wait_for_exit();
        assert_eq!((code, count(&log, "command demoted")), (Some(128 + 9), 1), "{log}");
        let (code, last_log) = two.terminate();
        assert_eq!((code, promoted_term(&fixture, "two")), (Some(128 + 15), None), "{last_log}");
        fixture.assert_released(&(log + &last_log));
    }
}

#[test]
#[ignore = "tier 2"]
fn failed_or_hung_demotion_kills_command_before_next_promotion() {
    for demote in ["false", "sleep 1000"] {
        let fixture =
            if demote == "false" { ExecFixture::with_long_stop_grace() } else { ExecFixture::new(TTL) };
        // A command that is started again is not promoted, and its heartbeats must not count.
        let node = format!("test -e ready && {{ {SERVER_SCRIPT}; }}; {}", heartbeat_command(""));
        let one = start(&fixture, "one", &[], demote, &node);
        one.wait_for_log("command promoted");
        fixture.wait_for_file("ready");
        let work = fixture.work_processes("one");
        let is_dead = || work.iter().all(Process::is_dead);
        let two = start(&fixture, "two", &[], DEMOTE, SERVER_SCRIPT);
        eventually("it runs", || start_count(&fixture, "two") == 1 && two.code("/readyz") == 200);

        // Its lease lapses, or it is handed over.
        if demote == "false" {
            fixture.voters.stop(0..2);
            fixture.assert_no_heartbeat_after(
                fixture.lease_deadline_when("one", "it is dead", is_dead),
                &one,
                &["command"],
            );
            // Else it may be elected again, once its command has been started again.
            eventually("it has lost", || count(&one.log(), "lost") == 1);
            one.resign(&["--for=1m"]);
            fixture.voters.resume(0..2);
        } else {
            one.signal(Signal::SIGTERM);
        }

        eventually("the other is promoted", || promoted_term(&fixture, "two").is_some());
        assert!(is_dead(), "{work:?}");
        eventually("it tells", || !log_lines(&one.log(), "command ended").is_empty());
        let log = one.log();
        assert_eq!(log_lines(&log, "command ended")[0]["how"], "killed", "{log}");

        if demote == "false" {
            assert_eq!(count(&log, "the demotion failed: killing the command"), 1, "{log}");
            eventually("it is started again", || start_count(&fixture, "one") == 1);
            eventually("it sees the other", || one.sees_leader("two"));
        } else {
            let (code, log) = one.wait_for_exit();
            assert_eq!(
                (code, count(&log, "the demotion has not ended in time")),
                (Some(128 + 9), 1),
                "{log}"
            );
        }
    }
}

#[test]
#[ignore = "tier 2"]
fn suspended_elector_kills_promoted_command_but_not_standby() {
    for isolation in isolation_modes() {
        let fixture = ExecFixture::with_wide_fence_margin();
        let one = start(&fixture, "one", &isolation, DEMOTE, &heartbeat_command("family"));
        eventually("promoted", || promoted_term(&fixture, "one").is_some());
        fixture.wait_for_file("ready");
        let two = start(&fixture, "two", &isolation, DEMOTE, SERVER_SCRIPT);
        eventually("it runs", || start_count(&fixture, "two") == 1);
        // Nobody leads there, so that nothing has to end.
        send_signal(elector(&two), Signal::SIGSTOP);
        fixture.wait_for_renewal("one");
        send_signal(elector(&one), Signal::SIGSTOP);
        fixture.assert_work_ends_within_lease(&one, &TREE_MEMBERS);
        assert_eq!(one.wait_for_exit().0, Some(75));
        std::thread::sleep(TTL);
        assert!(!fixture.work_processes("two").is_empty(), "a standby is not fenced");
        send_signal(elector(&two), Signal::SIGCONT);
        eventually("the other is promoted", || promoted_term(&fixture, "two").is_some());
        assert_eq!(start_count(&fixture, "two"), 1);
    }
}

/// The demotion cannot run then. A freezer of version 1 keeps the elector's own death back, too.
#[test]
#[ignore = "tier 3"]
fn command_of_frozen_elector_dies_before_next_promotion() {
    for (version, isolation) in [V1, V2]
        .into_iter()
        .flat_map(|version| isolation_modes().into_iter().map(move |isolation| (version, isolation)))
    {
        let Some(freezer) = Freezer::new(version, &format!("roles-{}", isolation[1])) else { continue };
        let fixture = ExecFixture::with_wide_fence_margin();
        let one = start(&fixture, "one", &isolation, DEMOTE, &heartbeat_command("family"));
        eventually("promoted", || promoted_term(&fixture, "one").is_some());
        fixture.wait_for_file("ready");
        let two = start(&fixture, "two", &isolation, DEMOTE, SERVER_SCRIPT);
        eventually("it runs", || start_count(&fixture, "two") == 1 && two.code("/readyz") == 200);

        freezer.add(elector(&one));
        fixture.wait_for_renewal("one");
        freezer.freeze();
        eventually("the other is promoted", || promoted_term(&fixture, "two").is_some());

        let written = fs::metadata(fixture.path("promoted.two")).unwrap().modified().unwrap();
        let now = clock::now();
        let passed =
            Duration::from_micros(now.wall_us).saturating_sub(written.duration_since(UNIX_EPOCH).unwrap());
        let promoted_at = Duration::from_nanos(now.at.boot_ns()).saturating_sub(passed);
        for name in TREE_MEMBERS {
            assert!(
                fixture.last_heartbeat(name) < promoted_at,
                "{version:?}, {isolation:?}: {name} still acted"
            );
        }
        assert!(fixture.work_processes("one").is_empty());

        freezer.thaw();
        assert_eq!(one.wait_for_exit().0, Some(75));
    }
}

#[test]
#[ignore = "tier 2"]
fn failed_promotion_demotes_and_hands_over() {
    for (promote, options) in [("exit 3", &[][..]), ("sleep 1000", &["--promote-timeout", "200ms"])] {
        let fixture = ExecFixture::new(LONG_TTL);
        let demote = format!("test $QUORATE_TERM = 0 || touch {}", fixture.file("demoted"));
        let one = fixture.exec(
            "one",
            &[&["--promote", promote, "--demote", &demote], options].concat(),
            SERVER_SCRIPT,
        );

        eventually("it hands over", || count(&one.log(), "the promotion failed: handing over") > 0);
        fixture.wait_for_file("demoted");
        eventually("it runs", || start_count(&fixture, "one") > 0);

        let two = start(&fixture, "two", &[], DEMOTE, SERVER_SCRIPT);
        eventually("the other is promoted", || promoted_term(&fixture, "two").is_some());
        assert!(two.leads());

        let log = one.log();
        let reported = &log_lines(&log, "the promotion failed")[0];
        assert_eq!(
            (&reported["pause_ms"], start_count(&fixture, "one")),
            (&1_000.into(), 1),
            "it is not restarted: {log}"
        );
        assert_eq!(reported["code"], if promote == "exit 3" { 3 } else { 128 + 9 }, "{log}");
    }
}

#[test]
fn exited_server_blocks_campaign_until_restarted() {
    let fixture = ExecFixture::new(LONG_TTL);
    let one = start(&fixture, "one", &[], DEMOTE, SERVER_SCRIPT);
    let two = start(&fixture, "two", &[], DEMOTE, SERVER_SCRIPT);

    // While a process replaces its program, its environment cannot be read.
    let kill_command = |identity: &str| {
        let kill = |process: &Process| send_signal(process.pid, Signal::SIGKILL);
        eventually("its command is found", || fixture.work_processes(identity).first().map(kill).is_some());
    };

    eventually("both run", || start_count(&fixture, "one") == 1 && start_count(&fixture, "two") == 1);
    eventually("one is promoted", || {
        promoted_term(&fixture, "one").or(promoted_term(&fixture, "two")).is_some()
    });
    let (leader, standby) = if one.leads() { (&one, &two) } else { (&two, &one) };

    // If the first pause is over before it was seen, the next one is longer.
    let mut ended = 0;
    eventually("it does not campaign, and is not ready", || {
        if start_count(&fixture, &standby.identity) > ended {
            kill_command(&standby.identity);
            ended += 1;
        }
        standby.status()["phase"] == "resigned" && standby.code("/readyz") == 503
    });
    eventually("it runs again", || {
        start_count(&fixture, &standby.identity) > ended && standby.code("/readyz") == 200
    });
    assert!(leader.leads(), "which does not concern the leader");

    kill_command(&leader.identity);
    eventually("the other is promoted", || promoted_term(&fixture, &standby.identity).is_some());
    eventually("it runs again", || start_count(&fixture, &leader.identity) == 2);
    assert!(standby.leads());
}

#[test]
#[ignore = "tier 2"]
fn unhealthy_standby_does_not_campaign() {
    let fixture = ExecFixture::new(LONG_TTL);
    let check = format!("test ! -e {}", fixture.file("ill.$QUORATE_IDENTITY"));
    let eager = ["--health-cmd", &check, "--health-interval", "100ms", "--health-start-period", "0"];
    let options = [&eager[..], &["--health-backoff", "2s"]].concat();
    let one = start(&fixture, "one", &options, DEMOTE, SERVER_SCRIPT);
    eventually("promoted", || promoted_term(&fixture, "one").is_some());
    let two = start(&fixture, "two", &options, DEMOTE, SERVER_SCRIPT);
    eventually("it runs", || start_count(&fixture, "two") == 1 && two.code("/readyz") == 200);
    fs::write(fixture.path("ill.two"), "").unwrap();
    eventually("it stands back", || two.status()["phase"] == "resigned");
    assert_eq!(one.terminate().0, Some(128 + 15));
    eventually("it is checked on", || count(&two.log(), "health check failed") > 30);
    assert!(promoted_term(&fixture, "two").is_none());
    assert_eq!(count(&two.log(), "the work is unhealthy"), 1, "{}", two.log());
    fs::remove_file(fixture.path("ill.two")).unwrap();
    eventually("promoted", || promoted_term(&fixture, "two").is_some());
    assert_eq!(start_count(&fixture, "two"), 1);
}

#[test]
fn restarted_command_gets_new_start_period() {
    let fixture = ExecFixture::new(LONG_TTL);
    // Only the first three checks succeed. Two of them may be early checks, which do not end the start
    // period.
    let check = format!("echo >> {0}; [ $(wc -l < {0}) -le 3 ]", fixture.file("checks"));
    let options = ["--health-cmd", &check, "--health-interval", "100ms", "--health-start-period", "10m"];
    let node = "echo $$ >> node.$QUORATE_IDENTITY; until rm end 2>/dev/null; do sleep 0.05; done";
    let one = start(&fixture, "one", &options, "true", node);
    eventually("it is unhealthy", || count(&one.log(), "the work is unhealthy") > 0);
    fs::write(fixture.path("end"), "").unwrap();
    eventually("it is started again", || count(&one.log(), "command started") == 2);
    let checks = || log_lines(&one.log(), "health check failed");
    let before = checks().len();
    eventually("it is checked", || checks().len() > before);
    assert_eq!(checks()[before]["failed"], 0, "a failure counts: {}", one.log());
}

#[test]
fn promote_demote_mode_obeys_on_exit_and_on_lost_options() {
    let fixture = ExecFixture::with_long_stop_grace();
    let job = start(&fixture, "job", &["--on-exit", "exit"], DEMOTE, "sleep 0.5; exit 7");
    assert_eq!(job.wait_for_exit().0, Some(7));
    let lost = start(&fixture, "lost", &["--on-lost", "exit"], DEMOTE, SERVER_SCRIPT);
    eventually("promoted", || promoted_term(&fixture, "lost").is_some());
    fixture.voters.stop(0..2);
    let (code, log) = lost.wait_for_exit();
    assert_eq!((code, count(&log, "command demoted")), (Some(75), 1), "{log}");
    fixture.voters.resume(0..2);
}

#[test]
fn options_conflicting_with_roles_are_rejected() {
    let fixture = ExecFixture::new(TTL);
    for option in [["--on-exit", "hold"], ["--acquire-timeout", "1s"], ["--hold-at-least", "1s"]] {
        let options = [&["--promote", "true", "--demote", "true"], &option[..]].concat();
        assert!(
            fixture
                .launch("one", &options, "true")
                .assert_refused(64)
                .starts_with(&format!("quorate: {}", option[0]))
        );
    }
    let refused = fixture.launch("one", &["--promote", "true"], "true").assert_refused(2);
    assert!(refused.contains("--demote <LINE>"), "{refused}");
}

/// examples/roles/signer.py on three hosts, one of which is asked to hand over, one stopped and one killed.
#[test]
#[ignore = "tier 3"]
fn signer_example_has_one_active_signer_under_faults() {
    let fixture = ExecFixture::new(TTL);
    let signer = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/roles/signer.py");
    let ports = ["one", "two", "three"].map(|host| (host, ReservedPort::new().unwrap()));
    let hosts = ports.each_ref().map(|(identity, port)| {
        let address = port.address();
        let run = |role: &str, port: u16| format!("python3 '{signer}' {role} {port}");
        let [promote, demote, serve] = ["promote", "demote", "serve"].map(|role| run(role, address.port()));
        let options = ["--promote", &promote, "--demote", &demote];
        (address, fixture.exec(identity, &options, &format!("exec {serve}")))
    });
    let mut hosts = Vec::from(hosts);

    // Each signature with its term, in the order in which they were made.
    let mut signatures: Vec<(u64, usize)> = Vec::new();
    let mut sign = |hosts: &[(std::net::SocketAddr, Agent)]| {
        for (address, _) in hosts {
            let response = ureq::post(format!("http://{address}/sign")).send("block");
            let Ok(text) = response.and_then(|mut response| response.body_mut().read_to_string()) else {
                continue;
            };
            // A signer that is killed between its headers and its line has signed nothing.
            if text.is_empty() {
                continue;
            }
            signatures.push((text.split(' ').next().unwrap().parse().unwrap(), address.port().into()));
        }
        signatures.dedup();
        assert!(
            signatures.is_sorted_by(|before, next| before.0 < next.0),
            "two have signed in turns: {signatures:?}\n{:#?}",
            hosts.iter().map(|(address, agent)| (address, agent.log())).collect::<Vec<_>>()
        );
        signatures.len()
    };

    eventually("the first signs", || sign(&hosts) == 1);
    let leader =
        |hosts: &[(std::net::SocketAddr, Agent)]| hosts.iter().position(|(_, agent)| agent.leads()).unwrap();
    let (_, agent) = &hosts[leader(&hosts)];
    ureq::post(format!("http://{}/resign?forMs=1000", agent.address)).send_empty().unwrap();
    eventually("the second signs", || sign(&hosts) == 2);

    let stopped = leader(&hosts);
    send_signal(elector(&hosts[stopped].1), Signal::SIGSTOP);
    eventually("the third signs", || sign(&hosts) == 3);
    let (_, agent) = hosts.remove(stopped);
    assert_eq!(agent.wait_for_exit().0, Some(75));

    let (_, agent) = hosts.remove(leader(&hosts));
    send_signal(elector(&agent), Signal::SIGKILL);
    eventually("the last signs", || sign(&hosts) == 4);
}
