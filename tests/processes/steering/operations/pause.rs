use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::{LocalServer, RestartData};
use quorate_testkit::candidate::{
    Agent, Launch, VOTER_NAMES, Voters, boot_time, count, eventually, since, throughout,
};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::leader_sampler::LeaderSampler;
use quorate_testkit::process;

use super::{
    LONG_TTL, OPERATOR_PREFIX, TTL, candidate, cli_command, cli_command_at, has_operator_requests, quorate,
    quorate_without_right, run_cli, start_leader_and_standbys, start_slow_stopping_leader,
    wait_until_eligible,
};

#[test]
#[ignore = "tier 2"]
fn pause_stops_all_clusters_shows_reason_and_expires() {
    const TTL: Duration = Duration::from_secs(5);
    const REQUEST_TTL: Duration = Duration::from_secs(15);
    const REASON: &str = "upgrade of the database";
    let voters = Voters::warmed_up(3, TTL);
    let directory = tempfile::tempdir().unwrap();
    let work = format!(
        "cd {} || exit 99; trap 'touch stopped; exit 0' TERM; touch ready; while :; do sleep 0.02; done",
        directory.path().display()
    );
    let worker = Launch::exec("worker", voters.urls(), TTL, &[], &["sh", "-c", &work]);
    let worker = worker.environment("QUORATE_CLUSTER", "east").start();
    eventually("it works", || directory.path().join("ready").exists());
    let standby = Launch::new("standby", voters.urls(), TTL).environment("QUORATE_CLUSTER", "west").start();
    eventually("the standby sees it", || standby.sees_leader("worker"));
    let sampler = LeaderSampler::watch(&[&worker, &standby]);
    let term = worker.term().unwrap();

    let begun = boot_time();
    let paused = quorate("pause", &voters, &["--for=15s", "--reason", REASON]);
    assert!(paused.is_clean(), "{paused:?}");
    assert!(directory.path().join("stopped").exists(), "the work was asked to stop, and did");

    let status = quorate("status", &voters, &["--output=json"]).json();
    let pause = &status["pause"];
    let text = |field: &str| pause[field].as_str().unwrap();
    assert!(
        text("by").starts_with(OPERATOR_PREFIX) && text("reason") == REASON && status["leader"].is_null(),
        "{status}"
    );
    let details = format!("by {} until {}: {REASON}", text("by"), text("until"));
    for reported in [&details, &format!("; worker, term {term} has to stop"), "nobody leads"] {
        assert!(paused.out.contains(reported), "{reported}: {paused:?}");
    }
    assert!(quorate("status", &voters, &[]).out.contains(&format!("\npaused     {details}\n")));
    let until = text("until").parse::<jiff::Timestamp>().unwrap().as_duration().as_secs_f64();

    for agent in [&worker, &standby] {
        eventually("it knows", || agent.status()["phase"] == "paused");
        assert_eq!(&agent.status()["pause"], pause);
        assert!((agent.metric("quorate_paused") - 1.0).abs() < 0.1);
        assert!((agent.metric("quorate_paused_until_timestamp_seconds") - until).abs() < 0.1);
        assert_eq!(agent.code("/readyz?role=any"), 200, "it is able to take part, and will");
        assert!(agent.send_request("/leaderz").1.contains(&format!("not leading; paused {details}")));
        let reported = agent.wait_for_log("paused: nobody leads");
        assert_eq!(reported.len(), 1);
        assert!(
            ["by", "reason", "until"].iter().all(|field| reported[0][field] == pause[field]),
            "{reported:?}"
        );
    }

    // Anyone who starts a job now is told why it does not run.
    let job = quorate_job(&voters);
    assert!(job.0 == Some(75) && job.1.contains("not elected: paused by ann@"), "{job:?}");

    eventually("somebody leads again", || worker.leads() || standby.leads());
    assert!(since(begun) >= REQUEST_TTL, "{:?}", since(begun));
    for agent in [&worker, &standby] {
        eventually("it knows that the pause is over", || agent.status()["pause"].is_null());
        assert!(agent.metric("quorate_paused").abs() < 0.1);
        assert!(agent.metric("quorate_paused_until_timestamp_seconds").abs() < 0.1);
    }
    sampler.finish();
}

/// A job that does not wait: how it ended, and what it logged.
fn quorate_job(voters: &Voters) -> (Option<i32>, String) {
    let options = ["--acquire-timeout=0s", "--on-exit=exit", "--listen=127.0.0.1:0", "--ttl=5s"];
    let output = cli_command("exec", voters, &options)
        .env("QUORATE_TIMING_VOTER_TIMEOUT", "1s")
        .args(["--", "true"])
        .output()
        .unwrap();
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[test]
#[ignore = "tier 2"]
fn pause_survives_candidate_and_rolling_voter_restarts() {
    let mut voters = Voters::warmed_up(3, TTL);
    let first = candidate("first", &voters, TTL);
    eventually("a leader", || first.leads());

    let paused = quorate("pause", &voters, &["--for=1h"]);
    assert_eq!(paused.code, Some(0), "{paused:?}");
    assert!(!first.leads());

    for server in &mut voters.servers {
        server.restart(RestartData::Empty).unwrap();
        eventually("a candidate tells it of the pause", || has_operator_requests(server));
    }

    assert_eq!(first.terminate().0, Some(0));
    let second = candidate("second", &voters, TTL);
    eventually("it knows", || second.status()["phase"] == "paused");
    // Its voters can elect somebody again after a little more than one.
    throughout(2 * TTL, || assert!(!second.leads()));
    assert_eq!(count(&second.log(), "elected"), 0);
    eventually("who waits is told why", || {
        let waited = quorate("wait", &voters, &["--timeout=0"]);
        waited.code == Some(75) && waited.err.contains("the election is paused by ann@")
    });

    let resumed = quorate("resume", &voters, &["--output=json"]);
    assert_eq!((resumed.code, resumed.err.as_str()), (Some(0), ""), "{resumed:?}");
    assert_eq!(resumed.json()["leader"]["identity"], "second", "{resumed:?}");
    eventually("it knows that it does", || second.leads());

    // A voter that was away when it ended does not bring it back.
    let again = quorate("resume", &voters, &[]);
    assert_eq!((again.code, again.out.as_str()), (Some(0), "election orders: not paused\n"));
}

/// Otherwise the work would briefly start on a standby.
#[test]
#[ignore = "tier 2"]
fn standby_notified_late_of_pause_does_not_lead() {
    const TTL: Duration = Duration::from_secs(10);
    let voters = Voters::warmed_up(3, TTL);
    let leader = candidate("near", &voters, TTL);
    eventually("a leader", || leader.leads());
    let links: Vec<_> = voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    let far = Launch::new("far", VOTER_NAMES.into_iter().zip(links.iter().map(Forwarder::url)), TTL).start();
    eventually("the standby sees the leader", || far.sees_leader("near"));
    eventually("the standby is ready", || far.code("/readyz?role=standby") == 200);
    links[2].cut();
    // Any wish of the key prefix lets it look. Then it waits for the silent voter, and hears nothing.
    let other = ["pause", "--election=other", "--for=1h", "--allow-unused"];
    let other = run_cli(process::quorate(&other, voters.urls()));
    assert!(other.code == Some(0) && other.err.contains("nobody leads this election now"), "{other:?}");
    assert_eq!(quorate("pause", &voters, &["--for=1h"]).code, Some(0));
    eventually("it knows", || far.status()["phase"] == "paused");
    assert_eq!(count(&far.log(), "elected"), 0);
}

#[test]
fn short_pause_stops_work_despite_unresponsive_standby() {
    const TTL: Duration = Duration::from_secs(10);
    let voters = Voters::warmed_up(3, TTL);
    let [leader, silent] = start_leader_and_standbys(&voters, TTL, ["leader", "silent"]);
    wait_until_eligible(&voters, "silent");
    silent.signal(Signal::SIGSTOP);
    let paused = quorate("pause", &voters, &["--for=20s"]);
    assert!(paused.code == Some(0) && !leader.leads(), "{paused:?}");
    silent.signal(Signal::SIGCONT);
    eventually("the standby knows", || silent.status()["phase"] == "paused");
    assert_eq!(count(&silent.log(), "elected"), 0);
}

#[test]
fn pause_expiring_before_work_stops_exits_75() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let _worker = start_slow_stopping_leader("worker", &voters, LONG_TTL);
    let paused = quorate("pause", &voters, &["--for=1s"]);
    assert!(paused.code == Some(75) && paused.err.contains("the pause expired before"), "{paused:?}");
    assert!(paused.err.contains("Give a `--for` that is longer"), "{paused:?}");
}

#[test]
fn pause_resumed_before_work_stops_exits_75() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let (worker, _directory) = start_slow_stopping_leader("worker", &voters, LONG_TTL);
    let pause = cli_command("pause", &voters, &["--for=1h"]);
    let paused = std::thread::spawn(|| run_cli(pause));
    eventually("it is being stopped", || count(&worker.log(), "handing over") == 1);
    assert_eq!(quorate("resume", &voters, &[]).code, Some(0));
    let paused = paused.join().unwrap();
    assert!(paused.code == Some(75) && paused.err.contains("somebody has ended the pause"), "{paused:?}");
}

#[test]
#[ignore = "tier 2"]
fn pause_that_expires_while_nobody_leads_exits_75() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    // The command needs more than five round trips.
    let slow = |server: &LocalServer| Forwarder::slow(server.port(), Duration::from_millis(100));
    let links: Vec<_> = voters.servers.iter().map(slow).collect();
    let urls = VOTER_NAMES.into_iter().zip(links.iter().map(Forwarder::url)).collect::<Vec<_>>();
    let paused = run_cli(cli_command_at("pause", urls, &["--for=1s"]));
    assert!(paused.code == Some(75) && paused.err.contains("the pause has already ended"), "{paused:?}");
}

#[test]
fn pause_that_is_resumed_after_work_stops_exits_75() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let (worker, directory) = start_slow_stopping_leader("worker", &voters, LONG_TTL);
    let all = |command, more: &[&str]| process::quorate(&[&[command, "--all"], more].concat(), voters.urls());
    let mut pause = process::Process(all("pause", &["--for=1h"]).stdout(Stdio::null()).spawn().unwrap());
    eventually("it is being stopped", || count(&worker.log(), "handing over") == 1);

    pause.signal(Signal::SIGSTOP);
    std::fs::write(directory.path().join("stop"), "").unwrap();
    worker.terminate();
    assert_eq!(run_cli(all("resume", &[])).code, Some(0));
    pause.signal(Signal::SIGCONT);
    assert_eq!(pause.wait().unwrap().code(), Some(75));
}

#[test]
fn resume_reports_unreachable_voter() {
    let voters = Voters::warmed_up(3, TTL);
    assert_eq!(quorate("pause", &voters, &["--for=1h", "--allow-unused"]).code, Some(0));
    voters.stop(2..3);
    let resumed = quorate("resume", &voters, &[]);
    assert!(resumed.code == Some(0) && resumed.err.starts_with("quorate: c: "), "{resumed:?}");
}

#[test]
fn second_pause_does_not_shorten_first() {
    let voters = Voters::warmed_up(3, TTL);
    let first = quorate("pause", &voters, &["--for=2h", "--allow-unused", "--reason=migration"]);
    let second = quorate("pause", &voters, &["--for=12s", "--allow-unused", "--reason=backup"]);
    assert!(
        second.code == Some(0) && second.err.contains("migration; that pause lasts longer"),
        "{second:?}"
    );
    assert_eq!(first.out.lines().next(), second.out.lines().next());
    quorate("pause", &voters, &["--for=3h", "--allow-unused", "--all"]);
    assert!(
        quorate("pause", &voters, &["--for=12s", "--allow-unused"])
            .err
            .contains("all elections are already paused")
    );
}

#[test]
fn pause_and_resume_report_missing_quorum() {
    let voters = Voters::warmed_up(3, TTL);
    let refused = quorate_without_right((2, "set"), "pause", &voters, &["--for=1h", "--allow-unused"]);
    assert!(refused.code == Some(69) && refused.err.contains("it may still take effect"), "{refused:?}");
    assert_eq!(quorate("pause", &voters, &["--for=1h", "--allow-unused"]).code, Some(0));
    let refused = quorate_without_right((2, "set"), "resume", &voters, &[]);
    assert!(refused.code == Some(69) && refused.err.contains("may not see it; try again"), "{refused:?}");
    let unsure =
        quorate_without_right((2, "hscan"), "pause", &voters, &["--for=1h", "--allow-unused", "--all"]);
    assert!(unsure.code == Some(75) && unsure.err.contains("work may still be stopping"), "{unsure:?}");
}

#[test]
fn pause_of_unused_name_is_stored_but_fails() {
    const NAME: &str = "shop/deployment/billing";
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("agent", voters.urls(), TTL).election(NAME).start();
    let run = |words: &[&str], urls| {
        let mut line = process::quorate(words, urls);
        line.arg(format!("--ttl={}ms", TTL.as_millis()));
        run_cli(line)
    };
    eventually("it has written its history", || run(&["history", NAME], voters.urls()).out.contains("agent"));

    for _repeated in 0..2 {
        let paused = run(&["pause", "billing", "--for=1h"], voters.urls());
        assert_eq!(paused.code, Some(1), "{paused:?}");
        assert!(paused.err.contains("is stored") && paused.err.contains(&format!("did you mean {NAME}?")));
        assert!(!paused.out.contains("nobody leads"), "{paused:?}");
    }
    assert!(voters.servers.iter().all(has_operator_requests));
    let allowed = run(&["pause", "billing", "--for=1h", "--allow-unused", "--output=json"], voters.urls());
    assert!(allowed.code == Some(0) && allowed.json()["isUnused"] == true, "{allowed:?}");

    for subject in [NAME, "--all"] {
        let other_database = voters.urls().into_iter().map(|(name, url)| (name, format!("{url}/1")));
        let paused = run(&["pause", subject, "--for=1h"], other_database.collect());
        assert!(paused.code == Some(1) && paused.err.contains("stops no work"), "{paused:?}");
    }

    // A history is enough, as for a cron job between its runs.
    agent.terminate();
    assert_eq!(run(&["pause", NAME, "--for=1h"], voters.urls()).code, Some(0));
}

#[test]
fn dry_run_or_rejected_pause_writes_nothing() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = candidate("agent", &voters, LONG_TTL);
    eventually("a leader", || agent.leads());
    let term = agent.term();

    let rehearsed = quorate("pause", &voters, &["--for=1h", "--dry-run"]);
    let reported = format!("; agent, term {} would have to stop\n", term.unwrap());
    assert!(rehearsed.code == Some(0) && rehearsed.out.ends_with(&reported), "{rehearsed:?}");

    eventually("it has written its history", || quorate("history", &voters, &[]).out.contains("agent"));
    let mistyped = process::quorate(&["pause", "--election=ordes", "--for=1h", "--dry-run"], voters.urls());
    let mistyped = run_cli(mistyped);
    assert_eq!(mistyped.code, Some(1), "{mistyped:?}");
    assert!(mistyped.err.contains("would stop no work") && mistyped.err.contains("did you mean orders?"));
    assert!(!voters.servers.iter().any(has_operator_requests));

    for (more, reported) in [
        (&[][..], "--for <DURATION>"),
        (&["--for=2"], "give a duration from 1s to 720h"),
        (&["--for=1h", "--reason="], "give 1 to 200 characters"),
    ] {
        let refused = quorate("pause", &voters, more);
        assert!(refused.code == Some(2) && refused.err.contains(reported), "{refused:?}");
    }

    voters.stop(0..2);
    let refused = quorate("pause", &voters, &["--for=1h"]);
    assert!(refused.code == Some(69) && refused.err.contains("fewer than a quorum"), "{refused:?}");
    voters.resume(0..2);
    assert!(!voters.servers.iter().any(has_operator_requests));
}

#[test]
#[ignore = "tier 2"]
fn pause_all_ends_only_with_resume_all() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agents = ["orders", "reports"]
        .map(|name| Launch::new("agent", voters.urls(), LONG_TTL).election(name).start());
    for agent in &agents {
        eventually("a leader", || agent.leads());
    }

    let directory = tempfile::tempdir().unwrap();
    let work = format!(
        "cd {} || exit 99; trap 'sleep 1; touch stopped; exit 0' TERM; touch ready; while :; do sleep 0.02; done",
        directory.path().display()
    );
    let worker =
        Launch::exec("worker", voters.urls(), LONG_TTL, &[], &["sh", "-c", &work]).election("slow").start();
    eventually("it works", || directory.path().join("ready").exists());

    let paused = quorate("pause", &voters, &["--for=1h", "--all", "--output=json"]);
    assert!(directory.path().join("stopped").exists(), "it waits for the work of all elections: {paused:?}");
    assert!(![&agents[0], &agents[1], &worker].into_iter().any(Agent::leads));
    let paused = paused.json();
    assert_eq!((&paused["election"], &paused["pause"]["reason"]), (&().into(), &().into()));
    assert!(paused["tookMs"].as_u64().unwrap() >= 1_000, "{paused}");
    for agent in &agents {
        eventually("it is paused", || agent.status()["phase"] == "paused");
    }

    let refused = quorate("resume", &voters, &[]);
    assert!(refused.code == Some(1) && refused.err.contains("give --all"), "{refused:?}");

    assert_eq!(quorate("pause", &voters, &["--for=1h"]).code, Some(0));
    let resumed = quorate("resume", &voters, &["--all"]);
    assert!(resumed.out.starts_with("all elections: no longer paused by ann@"), "{resumed:?}");
    assert!(resumed.err.contains("still paused individually: orders;"), "{resumed:?}");
    assert_eq!(quorate("resume", &voters, &[]).code, Some(0));
    for agent in &agents {
        eventually("it leads again", || agent.leads());
    }
}

#[test]
fn new_candidate_ignores_retired_voters_when_reading_pause() {
    // Empty, so that they do not show that they are retired.
    let mut former = Voters::new(3);
    let present = Voters::warmed_up(3, LONG_TTL);
    for (server, name) in present.servers.iter().zip(["d", "e", "f"]) {
        server.command(&["HSET", "quorate:memory", ":voters", "3 d,e,f", ":voter", name]).unwrap();
    }
    let links =
        present.servers.iter().map(|server| Forwarder::slow(server.port(), Duration::from_millis(30)));
    let links: Vec<_> = links.collect();
    let urls = || ["d", "e", "f"].into_iter().zip(links.iter().map(Forwarder::url)).collect::<Vec<_>>();
    assert_eq!(run_cli(cli_command_at("pause", urls(), &["--for=1h", "--allow-unused"])).code, Some(0));
    former.servers[2].kill();
    // So the retired voters are the first majority to answer, and a read of all takes long.
    links[2].cut();
    let retired: Vec<_> = former.urls().iter().map(|(name, url)| format!("{name}={url}")).collect();
    let agent =
        Launch::new("one", urls(), LONG_TTL).environment("QUORATE_FORMER_VOTERS", &retired.join(",")).start();
    eventually("it knows of the pause", || agent.status()["phase"] == "paused");
    assert_eq!(count(&agent.log(), "elected"), 0, "{}", agent.log());
    assert!(!agent.log().contains(r#""voter":"c""#), "a retired voter is not missed: {}", agent.log());
}
