//! Each change of leader has a cause, which the history, `/status` and the metrics show alike.

use std::net::TcpListener;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually, throughout};
use serde_json::{Value, json};

use super::{LONG_TTL, TTL, quorate};

/// Returns the first entry of the history, once it has a cause of this kind. Checks that `quorate history` and
/// the `/status` of `agent` agree about it.
fn first_end(voters: &Voters, agent: &Agent, kind: &str) -> Value {
    eventually(&format!("the cause is {kind}"), || agent.status()["history"][0]["cause"]["kind"] == kind);
    let shown = agent.status()["history"][0].take();
    let printed = quorate("history", voters, &["--output=json"]).json()[0].take();
    assert_eq!((&printed["cause"], &printed["explanation"]), (&shown["cause"], &shown["explanation"]));
    let table = quorate("history", voters, &[]).out;
    assert!(table.lines().nth(1).unwrap().ends_with(shown["explanation"].as_str().unwrap()), "{table}");
    shown
}

fn assert_exported(agent: &Agent, label: &str) {
    let series = format!("\nquorate_churn_cause_timestamp_seconds{{cause=\"{label}\",election=\"orders\",");
    eventually(&format!("the metrics name {label}"), || agent.send_request("/metrics").1.contains(&series));
}

/// `exec` of a line of shell, once it leads.
fn leader(voters: &Voters, ttl: Duration, options: &[&str], line: &str) -> Agent {
    let agent = Launch::exec("one", voters.urls(), ttl, options, &["sh", "-c", line]).start();
    eventually("it has recorded its term", || agent.status()["history"][0].is_object());
    agent
}

#[test]
fn lapse_names_the_voters_that_did_not_answer() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = leader(&voters, TTL, &[], "exec sleep 600");
    eventually("it holds all voters", || agent.holds(3));
    voters.stop(1..3);
    eventually("it gives up", || !agent.leads());
    voters.resume(1..3);

    let end = first_end(&voters, &agent, "voters");
    assert_eq!(
        (&end["ended"], &end["cause"]),
        (&json!("lapsed"), &json!({"kind": "voters", "silent": ["b", "c"]}))
    );
    assert_eq!(end["explanation"], "voters b and c did not answer in time");
    assert_exported(&agent, "voters");
}

#[test]
#[ignore = "tier 2"]
fn lapse_names_the_voters_that_answered_with_errors() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = leader(&voters, TTL, &[], "exec sleep 600");
    eventually("it holds all voters", || agent.holds(3));
    let demand_replicas = |count| {
        for server in &voters.servers[..2] {
            server.command(&["CONFIG", "SET", "min-replicas-to-write", count]).unwrap();
        }
    };
    demand_replicas("1");
    eventually("it gives up", || !agent.leads());
    demand_replicas("0");
    assert_eq!(
        first_end(&voters, &agent, "voters")["cause"],
        json!({"kind": "voters", "failing": ["a", "b"]})
    );
}

#[test]
#[ignore = "tier 2"]
fn loss_names_the_voters_that_lost_the_lease() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = leader(&voters, LONG_TTL, &[], "exec sleep 600");
    eventually("it holds all voters", || agent.holds(3));
    for server in &voters.servers[1..] {
        server.command(&["FLUSHALL"]).unwrap();
    }
    let end = first_end(&voters, &agent, "voters");
    assert_eq!(
        (&end["ended"], &end["cause"]),
        (&json!("lost"), &json!({"kind": "voters", "denying": ["b", "c"]}))
    );
}

#[test]
#[ignore = "tier 2"]
fn stall_is_told_from_silent_voters_and_counts_as_loop_delay() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("one", voters.urls(), TTL).start();
    eventually("it has recorded its term", || agent.status()["history"][0].is_object());
    // With a request in flight, a response wakes the task, and not its timer.
    voters.stop(0..3);
    throughout(TTL / 10, || assert!(agent.leads()));
    agent.signal(Signal::SIGSTOP);
    voters.resume(0..3);
    std::thread::sleep(TTL + Duration::from_secs(1));
    agent.signal(Signal::SIGCONT);

    let end = first_end(&voters, &agent, "stall");
    assert!(end["cause"]["ms"].as_u64() > Some(3000), "{end}");
    assert_exported(&agent, "stall");
    let metrics = agent.send_request("/metrics").1;
    let delays_up_to = |limit: &str| -> u64 {
        let series = format!("quorate_loop_delay_seconds_bucket{{election=\"orders\",le=\"{limit}\"}} ");
        metrics.lines().find_map(|line| line.strip_prefix(&series)).unwrap().parse().unwrap()
    };
    assert!(delays_up_to("+Inf") > delays_up_to("1"), "{metrics}");
}

#[test]
#[ignore = "tier 2"]
fn failed_work_says_how_it_failed() {
    let closed = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let refused = format!("--health-http=http://{closed}/");
    let other_voters = Voters::new(3);
    let server = Launch::new("server", other_voters.urls(), LONG_TTL).start();
    let not_found = format!("--health-http=http://{}/nothing", server.address);
    let checked = |check| vec![check, "--health-interval=100ms", "--health-start-period=0"];
    let promoted = |hook| vec![hook, "--demote=true", "--promote-timeout=2s"];
    let sleep = "exec sleep 600";
    for (options, line, explanation) in [
        (vec![], "kill -KILL $$", "the command failed (exit code 137, as after SIGKILL)"),
        (checked("--health-cmd=echo secret; exit 7"), sleep, "the health check failed with exit code 7"),
        (checked(refused.as_str()), sleep, "the health check failed, because its connection was refused"),
        (checked(not_found.as_str()), sleep, "the health check failed with HTTP status 404"),
        (promoted("--promote=echo secret; exit 3"), sleep, "the --promote hook failed with exit code 3"),
        (promoted("--promote=sleep 600"), sleep, "the --promote hook timed out"),
        (vec!["--hold-at-most=1s"], sleep, "the command ran for longer than --hold-at-most allows"),
    ] {
        let voters = Voters::warmed_up(3, LONG_TTL);
        let agent = leader(&voters, LONG_TTL, &options, line);
        let end = first_end(&voters, &agent, "work");
        assert_eq!(end["explanation"], explanation);
        assert!(!end.to_string().contains("secret"), "{end}");
        assert_exported(&agent, "work");
        let status = quorate("status", &voters, &[]).out;
        assert!(status.contains(explanation), "{status}");
    }
}

#[test]
#[ignore = "tier 2"]
fn unhealthy_worker_of_sidecar_or_promoted_command_names_the_check() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("healthy");
    let check = format!("test -e '{}'", file.display());
    for is_sidecar in [true, false] {
        let voters = Voters::warmed_up(3, LONG_TTL);
        std::fs::write(&file, "").unwrap();
        let launch = if is_sidecar {
            Launch::new("one", voters.urls(), LONG_TTL)
                .flag("--health-cmd", &check)
                .flag("--health-interval", "100ms")
        } else {
            let options =
                ["--promote=true", "--demote=true", "--health-cmd", &check, "--health-interval=100ms"];
            Launch::exec("one", voters.urls(), LONG_TTL, &options, &["sleep", "600"])
        };
        let agent = launch.start();
        eventually("its work is ready", || agent.code("/readyz?role=leader&forMs=0") == 200);
        std::fs::remove_file(&file).unwrap();
        let failure = json!({"kind": "healthCheck", "detail": {"kind": "exit", "code": 1}});
        assert_eq!(first_end(&voters, &agent, "work")["cause"]["failure"], failure);
    }
}

#[test]
#[ignore = "tier 2"]
fn resigned_pod_is_not_taken_for_an_evicted_one() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let pod = |name| Launch::new(name, voters.urls(), LONG_TTL).environment("POD_REVISION", "r1").start();
    let first = pod("first");
    eventually("it has recorded its term", || first.status()["history"][0].is_object());
    first.resign(&["--for=1s"]);
    assert_eq!(
        first_end(&voters, &first, "operator")["explanation"],
        "an operator asked the leader to resign"
    );
    assert_exported(&first, "operator");

    let standby = pod("standby");
    eventually("the standby sees it", || standby.sees_leader("first"));
    assert_eq!(first.terminate().0, Some(0));
    let _replacement = pod("replacement");
    eventually("the eviction is known", || standby.status()["history"][1]["rollout"] == false);
    assert_eq!(standby.status()["history"][1]["cause"], json!({"kind": "shutdown"}));
    assert_exported(&standby, "eviction");
}

#[test]
#[ignore = "tier 2"]
fn crash_without_a_witness_is_unknown() {
    let voters = Voters::warmed_up(3, TTL);
    let crashed = Launch::new("one", voters.urls(), TTL).start();
    eventually("it has recorded its term", || crashed.status()["history"][0].is_object());
    let standby = Launch::new("two", voters.urls(), TTL).start();
    eventually("the standby sees it", || standby.sees_leader("one"));
    crashed.crash();
    assert_exported(&standby, "unknown");
    assert_eq!(first_end(&voters, &standby, "unknown")["ended"], "expired");
}

#[test]
#[ignore = "tier 2"]
fn worker_that_stops_with_its_sidecar_has_not_failed() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("healthy");
    std::fs::write(&file, "").unwrap();
    let voters = Voters::warmed_up(3, LONG_TTL);
    let sidecar = Launch::new("one", voters.urls(), LONG_TTL)
        .flag("--health-cmd", &format!("test -e '{}'", file.display()))
        .flag("--health-interval", "100ms")
        .start();
    // The promise keeps the lease while the checks fail.
    eventually("it promises time", || sidecar.code("/readyz?role=leader&forMs=2000") == 200);
    sidecar.signal(Signal::SIGTERM);
    std::fs::remove_file(&file).unwrap();

    let end = || quorate("history", &voters, &["--output=json"]).json()[0].clone();
    eventually("the end is recorded", || end()["ended"] == "shutdown");
    assert_eq!(end()["cause"], json!({"kind": "shutdown"}));
}
