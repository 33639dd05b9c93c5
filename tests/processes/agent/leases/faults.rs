//! An agent, a client or the voters fail. The next client gets the name only after the end that the first one
//! believes in.

use nix::sys::signal::Signal;
use quorate_host::clock;

use super::*;

#[test]
fn resumed_agent_does_not_extend_expired_leases() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, SHORT_TTL));
    let waiter_for = |name: &str| b.waiter(&json!({ "name": name }));
    let mut leases = [campaign(), json!({ "name": "invoice", "waitMs": 50_000 })]
        .map(|lease_request| a.take(&lease_request));
    let waiters = ["orders", "invoice"].map(waiter_for);
    for lease in &mut leases {
        lease.keep(SHORT_TTL);
    }
    a.agent.signal(Signal::SIGSTOP);
    let keeps = leases.each_ref().map(|lease| lease.send_keep(Duration::ZERO).unwrap());
    let granted = waiters.map(Waiter::response);
    a.agent.signal(Signal::SIGCONT);
    for ((mut lease, keep), granted) in leases.into_iter().zip(keeps).zip(granted) {
        lease.apply_keep_response(&keep.response().unwrap());
        assert!(lease.times.has_ended(granted.arrived) && granted.body["term"].as_u64() > Some(lease.term));
        assert_eq!(lease.keep(Duration::ZERO).refusal(), (410, "over"));
    }
}

#[test]
fn restarted_agent_waits_for_earlier_leases_to_expire() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let Host { agent, client, directory } = Host::new("a", &voters, SHORT_TTL);
    let lease_request = [campaign(), json!({ "name": "invoice", "waitMs": 50_000 })];
    let mut leases = lease_request.each_ref().map(|lease_request| client.take(lease_request));
    for lease in &mut leases {
        lease.keep(SHORT_TTL);
    }
    agent.crash();
    // The same identity, host and socket, whose file is still there.
    let again = Host::at(Launch::agent("a", voters.urls(), SHORT_TTL), directory);
    let waiters = lease_request.each_ref().map(|lease_request| again.waiter(lease_request));
    for lease in &mut leases {
        assert_eq!(lease.keep(Duration::ZERO).refusal(), (410, "over"));
    }
    for (lease, waiter) in leases.into_iter().zip(waiters) {
        waiter.assert_acquires_after(lease.term, lease.times.ends_at());
    }
}

#[test]
fn expired_lease_of_crashed_agent_is_undecided_and_names_holder() {
    let voters = Voters::warmed_up(3, TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, TTL));
    let lease = a.take(&lock());
    a.agent.crash();
    for server in &voters.servers {
        server.command(&["PEXPIRE", "quorate:{orders}:lease", "0"]).unwrap();
    }
    let refused = b.try_take(&json!({ "name": "orders", "onlyIfFree": true }));
    assert_eq!(refused.refusal(), (409, "undecided"));
    let holder = &refused.body["holder"];
    assert_eq!((&holder["identity"], &holder["term"]), (&json!("a"), &json!(lease.term)));
    assert!(refused.body["retryInMs"].as_u64() > Some(0), "{}", refused.text);
    assert_eq!((b.failures("undecided"), b.failures("locked")), (1, 0));
}

#[test]
fn frozen_client_loses_lease_despite_late_keep_response() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let a = Host::new("a", &voters, SHORT_TTL);
    let mut lease = a.take(&campaign());
    let waiter = a.waiter(&campaign());
    // It freezes before it reads the response.
    let keep = lease.send_keep(SHORT_TTL).unwrap();
    let granted = waiter.response();
    let late = keep.response().unwrap();
    let mut punctual = lease.clone();
    lease.apply_keep_response(&late);
    assert!(!lease.may_work() && granted.body["term"].as_u64() > Some(lease.term));
    let promised = late.sent.plus(Duration::from_millis(late.body["endsInMs"].as_u64().unwrap_or(0)));
    assert!(promised.is_before(granted.arrived) && punctual.times.has_ended(granted.arrived));
    assert_eq!(punctual.keep(Duration::ZERO).refusal(), (410, "over"));
    assert!(a.failures("expired") + a.failures("lost") > 0);
}

#[test]
fn draining_client_loses_lease_after_drain_timeout() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let launch =
        Launch::agent("a", voters.urls(), SHORT_TTL).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "1s");
    let a = Host::of(launch);
    let mut lease = a.take(&lock());
    let waiter = a.waiter(&lock());
    // Too slow for the promised stop.
    let stop = lease.granted.arrived.plus(SHORT_TTL.mul_f64(0.7));
    thread::sleep(stop.leader_elapsed(clock::now().at));
    eventually("the lease is over", || {
        let kept = lease.keep(SHORT_TTL);
        assert!(kept.code == 410 || kept.body["stopInMs"] == 0 && lease.reason.is_some(), "{}", kept.text);
        kept.code == 410
    });
    waiter.assert_acquires_after(lease.term, lease.times.ends_at());
}

#[test]
fn quorum_loss_stops_client_and_blocks_new_leases() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, SHORT_TTL));
    let mut lease = a.take(&campaign());
    let waiter = b.waiter(&campaign());
    voters.stop(0..2);
    while lease.keep(SHORT_TTL).code == 200 && lease.reason.is_none() {}
    assert!(!lease.may_work());
    assert_eq!(a.try_take(&json!({ "name": "other", "waitMs": 500 })).code, 409);
    voters.resume(0..2);
    waiter.assert_acquires_after(lease.term, lease.times.ends_at());
    // On a busy machine the client may have been too slow before.
    eventually("the loss is counted", || match lease.reason.as_deref() {
        Some("silent") => a.failures("expired") == 1,
        Some(_) => a.failures("lost") == 1,
        None => a.failures("expired") + a.failures("lost") == 1,
    });
}

/// The voters grant the name again at once, so only the agent keeps the two clients apart.
#[test]
fn agent_keeps_lease_exclusive_after_voter_data_loss() {
    let ttl = Duration::from_secs(5);
    let voters = Voters::warmed_up(3, ttl);
    let a = Host::new("a", &voters, ttl);
    let mut lease = a.take(&lock());
    let floor = (quorate_host::clock::now().wall_us / 1000 + 1).to_string();
    // It must not give the empty voters a floor itself.
    a.agent.signal(Signal::SIGSTOP);
    for server in &voters.servers {
        assert_eq!(server.command(&["FLUSHALL"]).unwrap(), "OK");
    }
    voters.warm_up(ttl);
    // The holder could re-admit voters whose terms are below its own.
    for server in &voters.servers {
        server.command(&["HSET", "quorate:memory", ":floor", &floor, ":highest", &floor]).unwrap();
    }
    a.agent.signal(Signal::SIGCONT);
    let waiter = a.waiter(&lock());
    eventually("the lease is lost", || lease.keep(ttl).code != 200 || lease.reason.is_some());
    waiter.assert_acquires_after(0, lease.times.ends_at());
}

#[test]
#[ignore = "tier 2"]
fn idle_agent_reports_voter_data_loss_once() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let a = Host::new("a", &voters, SHORT_TTL);
    let of = |family: &str, labels: &str| a.agent.metric(&format!("quorate_voter_{family}{{{labels}}}"));
    let losses =
        || ["a", "b", "c"].map(|voter| of("amnesia_total", &format!("voter=\"{voter}\"")).to_string());
    let polls = || of("request_duration_seconds_count", r#"voter="a",operation="observe""#);
    eventually("it has seen the data", || of("up", r#"voter="a""#) > 0.0 && of("up", r#"voter="b""#) > 0.0);

    let emptied = &voters.servers[..2];
    for server in emptied {
        assert_eq!(server.command(&["FLUSHALL"]).unwrap(), "OK");
    }
    eventually("the losses are counted", || losses() == ["1", "1", "0"]);
    let before = polls();
    eventually("it has polled an empty voter again", || polls() > before);
    for server in emptied {
        assert_eq!(server.command(&["DBSIZE"]).unwrap(), "0", "its polls write nothing");
    }

    voters.warm_up(SHORT_TTL);
    // One poll may have been under way.
    let before = polls();
    eventually("it has seen the new memory", || polls() > before + 1.0);
    assert_eq!(losses(), ["1", "1", "0"], "a new memory is not a second loss");

    let lines = a.agent.wait_for_log("voter lost its data");
    let mut named: Vec<_> = lines.iter().map(|line| line["voter"].as_str().unwrap()).collect();
    named.sort_unstable();
    assert_eq!(named, ["a", "b"]);
}

/// The agent releases the lease only when its promise has run out, but the work stopped with the client.
#[test]
#[ignore = "tier 2"]
fn history_ends_leadership_of_killed_client_at_its_last_keep() {
    let voters = Voters::warmed_up(3, SHORT_TTL);
    let [a, b] = ["a", "b"].map(|identity| Host::new(identity, &voters, SHORT_TTL));
    let mut lease = a.take(&campaign());
    let waiter = b.waiter(&campaign());
    let now = || quorate_runtime::rfc3339(quorate_host::clock::now().wall_us);
    lease.keep(SHORT_TTL);
    let before = now();
    thread::sleep(Duration::from_millis(10));
    assert_eq!(lease.keep(Duration::ZERO).code, 200);
    thread::sleep(Duration::from_millis(10));
    let after = now();
    assert_eq!(waiter.response().code, 200);

    let history = || -> Value {
        let mut command = super::operators::command(&["history", "--output=json"], &voters);
        quorate_testkit::process::stdout_of(&mut command).parse().unwrap()
    };
    eventually("both are recorded", || history()[0]["ended"] == "lapsed" && history()[1].is_object());
    let history = history();
    assert_eq!(history[0]["cause"], json!({"kind": "clientSilent"}));
    assert!((before.as_str()..=after.as_str()).contains(&history[0]["to"].as_str().unwrap()), "{history}");
    assert!(history[1]["nobodyLedMs"].as_f64() > Some(2000.0), "{history}");
}

#[test]
#[ignore = "tier 2"]
fn history_does_not_take_late_client_for_killed_one() {
    let ttl = Duration::from_secs(10);
    let voters = Voters::warmed_up(3, ttl);
    let a = Host::new("a", &voters, ttl);
    let lease = a.take(&campaign());
    eventually("the client has missed its keep", || !lease.may_work());
    thread::sleep(ttl / 10);
    lease.delete();
    let mut command = super::operators::command(&["history", "--output=json"], &voters);
    eventually("the end is recorded", || {
        let history: Value = quorate_testkit::process::stdout_of(&mut command).parse().unwrap();
        history[0]["cause"] == json!({"kind": "clientLate"})
    });
}
