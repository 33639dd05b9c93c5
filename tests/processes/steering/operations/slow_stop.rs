//! A leader whose work does not stop keeps its lease, and operators are told after 30 s.

use std::process::Stdio;
use std::time::Duration;

use quorate::Election;
use quorate_testkit::candidate::{Launch, Voters, body, eventually, throughout};
use quorate_testkit::lease_client::Client;
use quorate_testkit::process::{self, stdout_of};

use super::{LONG_TTL, candidate, cli_command, quorate, wait_until_eligible};

/// A little less than the time after which a stop is reported.
const NOT_SLOW_YET: Duration = Duration::from_secs(25);
const ASKED: &str = "was asked to stop its work at least ";
const STANDS: &str = "has not taken over yet, but the request still stands. ";

#[test]
#[ignore = "tier 2"]
fn status_and_switchover_report_a_library_that_does_not_stop() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let _inside = runtime.enter();
    let builder =
        Election::builder("orders").ttl(LONG_TTL).voter_timeout(Duration::from_secs(2)).identity("hung");
    let mut election = builder.start(&quorate::Voters::new(voters.urls()).unwrap()).unwrap();
    let leadership = runtime.block_on(election.campaign()).unwrap();
    let standby = candidate("standby", &voters, LONG_TTL);
    wait_until_eligible(&voters, "standby");

    let route = Client::Tcp(standby.address).send("POST", "/switchover?to=standby", &[], b"").unwrap();
    let mut command = cli_command("switchover", &voters, &["--to=standby", "--ready-timeout=1s"]);
    let mut command = command.stderr(Stdio::piped()).spawn().unwrap();
    throughout(NOT_SLOW_YET, || assert!(command.try_wait().unwrap().is_none(), "a stop may take 30 s"));
    let ended = command.wait_with_output().unwrap();
    let message = String::from_utf8(ended.stderr).unwrap();
    assert_eq!(ended.status.code(), Some(75), "{message}");
    assert!(message.contains(&format!("standby {STANDS}hung {ASKED}3")), "{message}");

    for arguments in [&[][..], &["--output=json"]] {
        let status = quorate("status", &voters, arguments).out;
        assert!(
            status.contains(&format!("hung {ASKED}")) && status.contains("heartbeat_timeout"),
            "{status}"
        );
    }
    let all = stdout_of(&mut process::quorate(&["status", "--all", "--ttl=2m"], voters.urls()));
    assert!(all.contains("Work does not stop: 1 of 1") && all.contains("orders: hung was asked"), "{all}");
    eventually("the page says so", || {
        standby.status()["overview"]["headline"] == "hung has not stopped its work"
    });

    let trial = quorate("switchover", &voters, &["--to=standby", "--dry-run"]);
    assert!(trial.code == Some(0) && trial.out.contains(ASKED), "{trial:?}");
    let back = quorate("switchover", &voters, &["--to=hung"]);
    assert!(back.code == Some(75) && back.out.contains("hung leads already; but hung was asked"), "{back:?}");
    assert_eq!(Client::Tcp(standby.address).send_request("POST", "/switchover?to=hung", &[], b"").code, 409);
    let again = quorate("switchover", &voters, &["--to=standby", "--ready-timeout=3s"]);
    assert!(
        again.code == Some(75) && again.err.matches(ASKED).count() == 2,
        "at once and at the end: {again:?}"
    );

    let response = route.response().unwrap();
    assert!(response.code == 202 && response.text.contains(&format!("{STANDS}hung {ASKED}")), "{response:?}");
    assert!(standby.sees_leader("hung"), "the lease is kept");

    drop(leadership);
    eventually("the request is carried out", || standby.leads());
    assert!(!quorate("status", &voters, &[]).out.contains(ASKED));
}

#[test]
#[ignore = "tier 2"]
fn status_and_metric_report_the_shard_that_does_not_stop() {
    const SET: &str = "shard-{0..2}";
    let voters = Voters::warmed_up(3, LONG_TTL);
    let work = ["sh", "-c", "trap '' TERM; while :; do sleep 1; done"];
    let member = |name, priority| {
        let launch = Launch::exec(name, voters.urls(), LONG_TTL, &[priority], &work).election(SET);
        launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m").start()
    };
    let leader = member("one", "--priority=1");
    eventually("all its work is ready", || leader.metric("quorate_work_state{state=\"ready\"}") > 2.5);
    let standby = member("two", "--priority=0");
    assert!(leader.metric("quorate_stopping_seconds") < f64::EPSILON);

    let command = |words: &[&str]| process::quorate(words, voters.urls()).arg("--ttl=2m").output().unwrap();
    let switchover = |option| command(&["switchover", "shard-1", "--to=two", option]);
    eventually("the standby is able", || switchover("--dry-run").status.success());
    let ended = switchover("--ready-timeout=33s");
    let message = String::from_utf8(ended.stderr).unwrap();
    assert!(
        ended.status.code() == Some(75) && message.contains(&format!("{STANDS}one {ASKED}")),
        "{message}"
    );

    let seconds = leader.metric("quorate_stopping_seconds");
    assert!((30.0..120.0).contains(&seconds), "{seconds}");
    assert!(standby.metric("quorate_stopping_seconds") < f64::EPSILON);
    let status = String::from_utf8(command(&["status", "--election", SET]).stdout).unwrap();
    for part in ["problem   Work does not stop: 1 of 3\n", "shard-1: one was asked", "timing.drainTimeout"] {
        assert!(status.contains(part), "{part}: {status}");
    }
    for member in [&leader, &standby] {
        eventually("the page says so", || {
            member.status()["overview"]["headline"] == "Work does not stop: 1 of 3"
        });
    }
    let shard = body(&standby.send_request("/status?election=shard-1").1);
    assert!(shard["overview"]["problem"].as_str().unwrap().contains(ASKED), "{shard}");
}
