use std::io::Write;
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::{
    Agent, Launch, Voters, boot_time, eventually, log_lines, since, throughout,
};
use quorate_testkit::leader_sampler::LeaderSampler;

use super::{
    LONG_TTL, OPERATOR_PREFIX, REQUESTS_KEY, candidate, cli_command, has_operator_requests, quorate, run_cli,
    start_leader_and_standbys, start_slow_stopping_leader, wait_until_eligible,
};

#[test]
#[ignore = "tier 2"]
fn switchover_elects_target_and_reports_leaderless_time() {
    let voters = Voters::warmed_up(5, LONG_TTL);
    let agents = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b", "c", "d"]);
    let sampler = LeaderSampler::watch(&agents.each_ref());

    // The sampler may miss a short leadership.
    let mut terms = vec![agents[0].term().unwrap()];
    let mut before = "a".to_owned();
    for next in ["c", "b", "d", "a"] {
        wait_until_eligible(&voters, next);
        let begun = boot_time();
        let done = quorate("switchover", &voters, &["--to", next]);
        assert!(since(begun) < LONG_TTL / 2, "{:?}", since(begun));
        assert!(done.is_clean(), "{done:?}");
        let leader = agents.iter().find(|agent| agent.identity == next).unwrap();
        let term = leader.term().unwrap();
        terms.push(term);
        let reported = format!("election orders: {next} leads term {term}, after {before} with term ");
        assert!(done.out.starts_with(&reported) && done.out.contains("; nobody led for "), "{done:?}");
        next.clone_into(&mut before);
    }

    let seen = sampler.finish();
    terms.extend(seen.iter().filter_map(|sample| sample.term));
    terms.sort_unstable();
    terms.dedup();
    assert_eq!(terms.len(), 5, "nobody led in between");

    let handed_over = agents[0].wait_for_log("handing over");
    assert_eq!((handed_over.len(), &handed_over[0]["cause"]), (1, &"switchover".into()));
    assert!(handed_over[0]["by"].as_str().unwrap().starts_with(OPERATOR_PREFIX));
}

#[test]
fn switchover_json_reports_old_and_new_leader() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [a, b] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    wait_until_eligible(&voters, "b");
    let done = quorate("switchover", &voters, &["--to=b", "--output=json"]);
    let report = done.json();
    assert_eq!(
        (&report["from"]["identity"], &report["leader"]["identity"]),
        (&"a".into(), &"b".into()),
        "{done:?}"
    );
    assert!(report["nobodyLedMs"].as_f64().unwrap() < 5_000.0, "{report}");
    assert!(b.leads() && !a.leads());
    let is_over =
        |server: &LocalServer| server.command(&["GET", REQUESTS_KEY]).unwrap().contains(r#"\"wish\":null"#);
    eventually("the next election is free for all", || voters.servers.iter().all(is_over));
    let again = quorate("switchover", &voters, &["--to=b"]);
    assert_eq!((again.code, again.out.as_str()), (Some(0), "election orders: b leads already\n"));
}

/// The target is eligible until the leader has begun to stop its work.
#[test]
#[ignore = "tier 2"]
fn stalled_switchover_target_lets_other_candidate_lead() {
    const TTL: Duration = Duration::from_secs(5);
    let voters = Voters::warmed_up(3, TTL);
    let (a, directory) = start_slow_stopping_leader("a", &voters, TTL);
    let [b, c] = ["b", "c"].map(|identity| candidate(identity, &voters, TTL));
    wait_until_eligible(&voters, "b");
    wait_until_eligible(&voters, "c");
    let sampler = LeaderSampler::watch(&[&a, &c]);
    let switchover = cli_command("switchover", &voters, &["--to=b"]);
    let switching = std::thread::spawn(|| run_cli(switchover));
    eventually("the work is being stopped", || !log_lines(&a.log(), "handing over").is_empty());
    b.signal(Signal::SIGSTOP);
    std::fs::write(directory.path().join("stop"), "").unwrap();
    let done = switching.join().unwrap();
    b.signal(Signal::SIGCONT);
    assert!(done.code == Some(75) && done.out.contains("b did not take over in time: "), "{done:?}");
    assert!(a.leads() || c.leads());
    sampler.finish();
}

/// The target is eligible until the voters store the request, which the leader reads later.
#[test]
fn leader_stays_when_switchover_target_exits() {
    const TTL: Duration = Duration::from_secs(20);
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = start_leader_and_standbys(&voters, TTL, ["a", "b"]);
    wait_until_eligible(&voters, "b");
    let term = a.term();
    a.signal(Signal::SIGSTOP);
    let switchover = cli_command("switchover", &voters, &["--to=b"]);
    let switching = std::thread::spawn(|| run_cli(switchover));
    eventually("the voters have it", || voters.servers.iter().all(has_operator_requests));
    assert_eq!(b.terminate().0, Some(0));
    a.signal(Signal::SIGCONT);
    let done = switching.join().unwrap();
    assert!(done.code == Some(75) && done.err.contains("b has dropped out"), "{done:?}");
    assert_eq!((a.leads(), a.term()), (true, term));
}

/// Returns the status code and the whole response.
fn post(agent: &Agent, path: &str) -> (u16, String) {
    let (code, response) = quorate_testkit::candidate::response(send_post(agent, path)).unwrap();
    quorate_testkit::candidate::assert_no_repeated_header(&response);
    (code, response)
}

fn send_post(agent: &Agent, path: &str) -> TcpStream {
    let mut stream = TcpStream::connect(agent.address).unwrap();
    stream.set_read_timeout(Some(quorate_testkit::TEST_TIMEOUT * 2)).unwrap();
    write!(stream, "POST {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").unwrap();
    stream
}

/// Otherwise the switchover would happen when nobody expects it any more.
#[test]
fn http_switchover_is_cancelled_when_client_disconnects() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [a, b] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    wait_until_eligible(&voters, "b");
    let term = a.term();
    b.signal(Signal::SIGSTOP);
    let request = send_post(&a, "/switchover?to=b");
    eventually("it waits for the response of b", || !log_lines(&a.log(), "asked to switch over").is_empty());
    // To drop it would not close it while a child of another test is between fork and exec.
    request.shutdown(Shutdown::Both).unwrap();
    // The next request is heard after the end of that one.
    assert_eq!(a.code("/healthz"), 200);
    b.signal(Signal::SIGCONT);
    wait_until_eligible(&voters, "b");
    throughout(Duration::from_secs(1), || assert_eq!((a.leads(), a.term()), (true, term)));
}

#[test]
fn any_candidate_accepts_http_switchover() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [a, b, c] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b", "c"]);
    wait_until_eligible(&voters, "b");

    let (code, response) = post(&c, "/switchover?to=b&dryRun=true");
    assert!(
        code == 200 && response.contains("b is able to lead, and would take over from a, term "),
        "{response}"
    );
    assert!(a.leads());

    let (code, response) = post(&c, "/switchover?to=b");
    assert!(code == 200 && response.contains("\r\n\r\nb leads term ") && b.leads(), "{response}");

    for (path, expected, fragment) in [
        ("/switchover", 400, "name the next leader"),
        ("/switchover?to=x", 409, "no candidate is called x"),
        ("/switchover?to=b", 200, "b leads already"),
    ] {
        let (code, response) = post(&c, path);
        assert!(code == expected && response.contains(fragment), "{path}: {response}");
    }
    assert_eq!(c.code("/switchover?to=c"), 405);

    let several = Launch::new("d", voters.urls(), LONG_TTL).election("shard-{0..1}").start();
    let (code, response) = post(&several, "/switchover?to=b");
    assert!(code == 400 && response.contains("name one, by ?election=NAME"), "{response}");
}

#[test]
fn switchover_ignores_crashed_candidate_with_same_identity() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let [_leader, crashed] = start_leader_and_standbys(&voters, LONG_TTL, ["a", "b"]);
    wait_until_eligible(&voters, "b");
    crashed.signal(Signal::SIGKILL);
    let restarted = candidate("b", &voters, LONG_TTL);
    eventually("it sees the leader", || restarted.sees_leader("a"));
    let switched = quorate("switchover", &voters, &["--to=b"]);
    assert!(switched.code == Some(0) && restarted.leads(), "{switched:?}");
}
