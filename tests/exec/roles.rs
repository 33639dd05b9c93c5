//! A command that runs on every candidate, and is promoted on the leader.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use nix::sys::signal::Signal;
use quorate_host::clock;
use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::{Agent, boot, count, eventually, lines, since};

use crate::freezer::Freezer;
use crate::freezer::Version::{V1, V2};
use crate::harness::{DRAIN, FAMILY, Process, Stage, beater, elector, send, shelters};
use crate::{STEADY, TTL};

/// Writes down that it started, and runs for ever.
const NODE: &str = "echo $$ >> node.$QUORATE_IDENTITY; exec sleep 1000";

/// A candidate whose command is promoted by writing its term to a file, and demoted by `demote`.
fn start(stage: &Stage, identity: &str, options: &[&str], demote: &str, node: &str) -> Agent {
    let folder = stage.file("");
    let promote = format!("cd {folder} && echo $QUORATE_TERM > promoted.$QUORATE_IDENTITY");
    let demote = format!("cd {folder} && {demote}");
    stage.exec(identity, &[&["--promote", &promote, "--demote", &demote], options].concat(), node)
}

const DEMOTE: &str = "rm -f promoted.$QUORATE_IDENTITY";

fn promoted(stage: &Stage, identity: &str) -> Option<u64> {
    stage.text(&format!("promoted.{identity}")).trim().parse().ok()
}

fn starts(stage: &Stage, identity: &str) -> usize {
    stage.text(&format!("node.{identity}")).lines().count()
}

#[test]
#[ignore = "slow"]
fn the_command_runs_everywhere_and_the_next_one_is_promoted_while_the_former_still_ends() {
    for shelter in shelters() {
        let stage = Stage::new(STEADY);
        let slow = "trap '' TERM; echo $$ >> node.$QUORATE_IDENTITY; while :; do sleep 0.05; done";
        let one = start(&stage, "one", &shelter, DEMOTE, slow);
        eventually("promoted", || promoted(&stage, "one") == one.term() && one.term().is_some());
        let two = start(&stage, "two", &shelter, DEMOTE, NODE);
        eventually("both run", || starts(&stage, "one") == 1 && starts(&stage, "two") == 1);
        let begun = boot();
        one.signal(Signal::SIGTERM);
        eventually("the other is promoted", || promoted(&stage, "two").is_some());
        assert!(promoted(&stage, "one").is_none(), "demoted before");
        assert!(
            since(begun) < DRAIN && !stage.work("one").is_empty(),
            "it did not wait for the former to end"
        );
        assert_eq!(starts(&stage, "two"), 1, "it was not started again");
        let (code, log) = one.ended();
        assert_eq!((code, count(&log, "command demoted")), (Some(128 + 9), 1), "{log}");
        let (code, last_log) = two.end();
        assert_eq!((code, promoted(&stage, "two")), (Some(128 + 15), None), "{last_log}");
        stage.is_released(&(log + &last_log));
    }
}

#[test]
#[ignore = "slow"]
fn a_command_whose_demotion_fails_or_hangs_is_killed_before_anybody_else_is_promoted() {
    for demote in ["false", "sleep 1000"] {
        let stage = if demote == "false" { Stage::for_stopping() } else { Stage::new(TTL) };
        // A command that is started again is not promoted, and its acts must not count.
        let node = format!("test -e ready && {{ {NODE}; }}; {}", beater(""));
        let one = start(&stage, "one", &[], demote, &node);
        one.logged("command promoted");
        stage.settled("ready");
        let work = stage.work("one");
        let is_dead = || work.iter().all(Process::is_dead);
        let two = start(&stage, "two", &[], DEMOTE, NODE);
        eventually("it runs", || starts(&stage, "two") == 1 && two.code("/readyz") == 200);
        // Its lease lapses, or it is handed over.
        if demote == "false" {
            stage.voters.stop(0..2);
            stage.acted_before(stage.until_when("one", "it is dead", is_dead), &one, &["command"]);
            // Else it may be elected again, once its command has been started again.
            eventually("it has lost", || count(&one.log(), "lost") == 1);
            one.resign(&["--for=1m"]);
            stage.voters.resume(0..2);
        } else {
            one.signal(Signal::SIGTERM);
        }
        eventually("the other is promoted", || promoted(&stage, "two").is_some());
        assert!(is_dead(), "{work:?}");
        eventually("it tells", || !lines(&one.log(), "command ended").is_empty());
        let log = one.log();
        assert_eq!(lines(&log, "command ended")[0]["how"], "killed", "{log}");
        if demote == "false" {
            assert_eq!(count(&log, "the demotion failed: killing the command"), 1, "{log}");
            eventually("it is started again", || starts(&stage, "one") == 1);
            eventually("it sees the other", || one.sees("two"));
        } else {
            let (code, log) = one.ended();
            assert_eq!(
                (code, count(&log, "the demotion has not ended in time")),
                (Some(128 + 9), 1),
                "{log}"
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_promoted_command_is_killed_in_time_if_quorate_is_stopped_and_a_standby_goes_on() {
    for shelter in shelters() {
        let stage = Stage::for_killing();
        let one = start(&stage, "one", &shelter, DEMOTE, &beater("family"));
        eventually("promoted", || promoted(&stage, "one").is_some());
        stage.settled("ready");
        let two = start(&stage, "two", &shelter, DEMOTE, NODE);
        eventually("it runs", || starts(&stage, "two") == 1);
        // Nobody leads there, so that nothing has to end.
        send(elector(&two), Signal::SIGSTOP);
        stage.renewed("one");
        send(elector(&one), Signal::SIGSTOP);
        stage.ended_in_time(&one, &FAMILY);
        assert_eq!(one.ended().0, Some(75));
        std::thread::sleep(TTL);
        assert!(!stage.work("two").is_empty(), "a standby is not fenced");
        send(elector(&two), Signal::SIGCONT);
        eventually("the other is promoted", || promoted(&stage, "two").is_some());
        assert_eq!(starts(&stage, "two"), 1);
    }
}

/// The demotion cannot run then. A freezer of version 1 keeps the elector's own death back, too.
#[test]
#[ignore = "takes long"]
fn a_promoted_command_is_dead_before_another_is_promoted_if_quorate_is_frozen() {
    for (version, shelter) in
        [V1, V2].into_iter().flat_map(|version| shelters().into_iter().map(move |shelter| (version, shelter)))
    {
        let Some(freezer) = Freezer::new(version, &format!("roles-{}", shelter[1])) else { continue };
        let stage = Stage::for_killing();
        let one = start(&stage, "one", &shelter, DEMOTE, &beater("family"));
        eventually("promoted", || promoted(&stage, "one").is_some());
        stage.settled("ready");
        let two = start(&stage, "two", &shelter, DEMOTE, NODE);
        eventually("it runs", || starts(&stage, "two") == 1 && two.code("/readyz") == 200);
        freezer.add(elector(&one));
        stage.renewed("one");
        freezer.freeze();
        eventually("the other is promoted", || promoted(&stage, "two").is_some());
        let written = fs::metadata(stage.path("promoted.two")).unwrap().modified().unwrap();
        let now = clock::now();
        let passed =
            Duration::from_micros(now.wall_us).saturating_sub(written.duration_since(UNIX_EPOCH).unwrap());
        let promoted_at = Duration::from_nanos(now.at.boot_ns()).saturating_sub(passed);
        for name in FAMILY {
            assert!(stage.last_act(name) < promoted_at, "{version:?}, {shelter:?}: {name} still acted");
        }
        assert!(stage.work("one").is_empty());
        freezer.thaw();
        assert_eq!(one.ended().0, Some(75));
    }
}

#[test]
#[ignore = "slow"]
fn a_failed_promotion_is_taken_back_and_another_candidate_gets_its_turn() {
    for (promote, options) in [("exit 3", &[][..]), ("sleep 1000", &["--promote-timeout", "200ms"])] {
        let stage = Stage::new(STEADY);
        let demote = format!("test $QUORATE_TERM = 0 || touch {}", stage.file("demoted"));
        let one = stage.exec("one", &[&["--promote", promote, "--demote", &demote], options].concat(), NODE);
        eventually("it hands over", || count(&one.log(), "the promotion failed: handing over") > 0);
        stage.settled("demoted");
        eventually("it runs", || starts(&stage, "one") > 0);
        let two = start(&stage, "two", &[], DEMOTE, NODE);
        eventually("the other is promoted", || promoted(&stage, "two").is_some());
        assert!(two.leads());
        let log = one.log();
        let reported = &lines(&log, "the promotion failed")[0];
        assert_eq!(
            (&reported["pause_ms"], starts(&stage, "one")),
            (&1_000.into(), 1),
            "it is not restarted: {log}"
        );
        assert_eq!(reported["code"], if promote == "exit 3" { 3 } else { 128 + 9 }, "{log}");
    }
}

#[test]
fn a_command_that_ends_by_itself_is_started_again_and_nobody_leads_without_one() {
    let stage = Stage::new(STEADY);
    let one = start(&stage, "one", &[], DEMOTE, NODE);
    let two = start(&stage, "two", &[], DEMOTE, NODE);
    // While a process replaces its program, its environment cannot be read.
    let end_of = |identity: &str| {
        let kill = |process: &Process| send(process.pid, Signal::SIGKILL);
        eventually("its command is found", || stage.work(identity).first().map(kill).is_some());
    };
    eventually("both run", || starts(&stage, "one") == 1 && starts(&stage, "two") == 1);
    eventually("one is promoted", || promoted(&stage, "one").or(promoted(&stage, "two")).is_some());
    let (leader, standby) = if one.leads() { (&one, &two) } else { (&two, &one) };
    // If the first pause is over before it was seen, the next one is longer.
    let mut ended = 0;
    eventually("it does not campaign, and is not ready", || {
        if starts(&stage, &standby.identity) > ended {
            end_of(&standby.identity);
            ended += 1;
        }
        standby.status()["phase"] == "resigned" && standby.code("/readyz") == 503
    });
    eventually("it runs again", || {
        starts(&stage, &standby.identity) > ended && standby.code("/readyz") == 200
    });
    assert!(leader.leads(), "which does not concern the leader");
    end_of(&leader.identity);
    eventually("the other is promoted", || promoted(&stage, &standby.identity).is_some());
    eventually("it runs again", || starts(&stage, &leader.identity) == 2);
    assert!(standby.leads());
}

#[test]
#[ignore = "slow"]
fn an_unhealthy_standby_does_not_campaign_for_as_long_as_it_is_unhealthy() {
    let stage = Stage::new(STEADY);
    let check = format!("test ! -e {}", stage.file("ill.$QUORATE_IDENTITY"));
    let eager = ["--health-cmd", &check, "--health-interval", "100ms", "--health-start-period", "0"];
    let options = [&eager[..], &["--health-backoff", "2s"]].concat();
    let one = start(&stage, "one", &options, DEMOTE, NODE);
    eventually("promoted", || promoted(&stage, "one").is_some());
    let two = start(&stage, "two", &options, DEMOTE, NODE);
    eventually("it runs", || starts(&stage, "two") == 1 && two.code("/readyz") == 200);
    fs::write(stage.path("ill.two"), "").unwrap();
    eventually("it stands back", || two.status()["phase"] == "resigned");
    assert_eq!(one.end().0, Some(128 + 15));
    eventually("it is checked on", || count(&two.log(), "health check failed") > 30);
    assert!(promoted(&stage, "two").is_none());
    assert_eq!(count(&two.log(), "the work is unhealthy"), 1, "{}", two.log());
    fs::remove_file(stage.path("ill.two")).unwrap();
    eventually("promoted", || promoted(&stage, "two").is_some());
    assert_eq!(starts(&stage, "two"), 1);
}

#[test]
fn a_command_that_is_started_again_has_its_start_period_again() {
    let stage = Stage::new(STEADY);
    // Only the first three checks succeed. Two of them may be early checks, which do not end the start period.
    let check = format!("echo >> {0}; [ $(wc -l < {0}) -le 3 ]", stage.file("checks"));
    let options = ["--health-cmd", &check, "--health-interval", "100ms", "--health-start-period", "10m"];
    let node = "echo $$ >> node.$QUORATE_IDENTITY; until rm end 2>/dev/null; do sleep 0.05; done";
    let one = start(&stage, "one", &options, "true", node);
    eventually("it is unhealthy", || count(&one.log(), "the work is unhealthy") > 0);
    fs::write(stage.path("end"), "").unwrap();
    eventually("it is started again", || count(&one.log(), "command started") == 2);
    let checks = || lines(&one.log(), "health check failed");
    let before = checks().len();
    eventually("it is checked", || checks().len() > before);
    assert_eq!(checks()[before]["failed"], 0, "a failure counts: {}", one.log());
}

#[test]
fn exec_ends_with_its_command_or_its_leadership_if_that_was_chosen() {
    let stage = Stage::for_stopping();
    let job = start(&stage, "job", &["--on-exit", "exit"], DEMOTE, "sleep 0.5; exit 7");
    assert_eq!(job.ended().0, Some(7));
    let lost = start(&stage, "lost", &["--on-lost", "exit"], DEMOTE, NODE);
    eventually("promoted", || promoted(&stage, "lost").is_some());
    stage.voters.stop(0..2);
    let (code, log) = lost.ended();
    assert_eq!((code, count(&log, "command demoted")), (Some(75), 1), "{log}");
    stage.voters.resume(0..2);
}

#[test]
fn what_makes_no_sense_with_roles_is_refused() {
    let stage = Stage::new(TTL);
    for option in [["--on-exit", "hold"], ["--acquire-timeout", "1s"], ["--hold-at-least", "1s"]] {
        let options = [&["--promote", "true", "--demote", "true"], &option[..]].concat();
        assert!(
            stage.launch("one", &options, "true").refused(64).starts_with(&format!("quorate: {}", option[0]))
        );
    }
    let refused = stage.launch("one", &["--promote", "true"], "true").refused(2);
    assert!(refused.contains("--demote <LINE>"), "{refused}");
}

/// examples/roles/signer.py on three hosts, one of which is asked to hand over, one stopped and one killed.
#[test]
#[ignore = "takes long"]
fn of_three_signers_one_signs_whatever_happens_to_quorate() {
    let stage = Stage::new(TTL);
    let signer = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/roles/signer.py");
    let ports = ["one", "two", "three"].map(|host| (host, ReservedPort::new().unwrap()));
    let hosts = ports.each_ref().map(|(identity, port)| {
        let address = port.address();
        let run = |role: &str, port: u16| format!("python3 {signer} {role} {port}");
        let [promote, demote, serve] = ["promote", "demote", "serve"].map(|role| run(role, address.port()));
        let options = ["--promote", &promote, "--demote", &demote];
        (address, stage.exec(identity, &options, &format!("exec {serve}")))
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
    send(elector(&hosts[stopped].1), Signal::SIGSTOP);
    eventually("the third signs", || sign(&hosts) == 3);
    let (_, agent) = hosts.remove(stopped);
    assert_eq!(agent.ended().0, Some(75));
    let (_, agent) = hosts.remove(leader(&hosts));
    send(elector(&agent), Signal::SIGKILL);
    eventually("the last signs", || sign(&hosts) == 4);
}
