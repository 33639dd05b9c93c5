//! Leadership ends in time, whatever the cause.

use std::io::{BufRead, BufReader};
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_proto::leader_validity;
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{
    Launch, VOTER_NAMES, Voters, body, boot_time, eventually, has_lease, is_held, leader_and_standby,
    response, send, since,
};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::leader_sampler::{LeaderEndpoint, LeaderSample, LeaderSampler, last_leader_sample_at};

use super::{TTL, candidate};

/// `stopGrace` + `fenceMargin`, as derived from the ttl: `soft` is this long before `until`.
fn soft_margin(ttl: Duration) -> Duration {
    ttl * 35 / 100
}

/// The validity that a leader can have at most, if nothing that it sent after `cut` was acknowledged.
fn latest_lease_end(cut: Duration, ttl: Duration) -> Duration {
    cut + leader_validity(ttl)
}

/// Asserts that no endpoint reported leadership after its deadline.
fn assert_stepped_down_in_time(seen: &[LeaderSample], identity: &str, cut: Duration, ttl: Duration) {
    let until = latest_lease_end(cut, ttl);
    for endpoint in LeaderEndpoint::ALL {
        let allowed = match endpoint {
            LeaderEndpoint::Leaderz | LeaderEndpoint::Readyz => until.saturating_sub(soft_margin(ttl)),
            LeaderEndpoint::Status | LeaderEndpoint::Metrics | LeaderEndpoint::Watch => until,
        };
        let last = last_leader_sample_at(seen, identity, endpoint);
        assert!(last < allowed, "{endpoint:?}: yes {:?} too late", last.saturating_sub(allowed));
    }
}

/// Loss is noticed by the time alone: client-go's `IsLeader()` ignores it; node-redlock noticed within 7.4 s
/// and redlock-universal not within 15 s at ttl 3 s; etcd's `session.Done` up to 2 s late.
#[test]
#[ignore = "tier 2"]
fn quorum_loss_ends_leadership_and_notifies_watchers_in_time() {
    /// An event may be read 0.3 ttls after it is due.
    const TTL: Duration = Duration::from_secs(6);
    let voters = Voters::warmed_up(5, TTL);
    let [leader, standby] = leader_and_standby(|name| Launch::new(name, voters.urls(), TTL));

    let stream = send(leader.address, "/watch").unwrap();
    let reported = std::thread::spawn(move || {
        let lines = BufReader::new(stream).lines().map_while(Result::ok);
        let events = lines.filter_map(|line| Some((boot_time(), line.strip_prefix("event: ")?.to_owned())));
        let mut reported = Vec::new();
        for (at, event) in events {
            let is_last = event == "lost";
            reported.push((event, at));
            if is_last {
                break;
            }
        }
        reported
    });

    let sampler = LeaderSampler::watch(&[&leader, &standby]);
    eventually("all look on", || leader.holds(5));

    voters.stop(0..3);
    let cut = boot_time();
    eventually("leadership is over", || leader.status()["role"] == "standby");
    let reported = reported.join().unwrap();
    // Some more time, in which nobody may lead either.
    std::thread::sleep(TTL / 4);
    let seen = sampler.finish();

    assert_stepped_down_in_time(&seen, "leader", cut, TTL);
    assert!(seen.iter().all(|sample| sample.identity == "leader"), "nobody can be elected without a quorum");
    let at = |event: &str| {
        reported.iter().find(|(name, _)| name == event).unwrap_or_else(|| panic!("{reported:?}")).1
    };
    assert!(
        at("jeopardy") < latest_lease_end(cut, TTL).saturating_sub(TTL / 20),
        "the work has no time left to stop: {reported:?}"
    );
    // By the time alone, and not by what a renewal or the next poll of the voters finds.
    assert!(at("lost") < latest_lease_end(cut, TTL) + TTL / 2, "told late: {reported:?}");

    voters.resume(0..3);
    eventually("a leader again", || leader.leads() || standby.leads());
}

/// client-go with `ReleaseOnCancel`: two leaders for 4.1 to 6.3 s where only the leader is cut off, and its
/// own answer stays yes.
#[test]
fn partitioned_leader_steps_down_before_successor_leads() {
    let voters = Voters::warmed_up(5, TTL);
    let network: Vec<_> = voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    let leader = candidate(
        "leader",
        &VOTER_NAMES.into_iter().zip(network.iter().map(Forwarder::url)).collect::<Vec<_>>(),
    );
    eventually("a leader", || leader.leads());
    let term = leader.term().unwrap();
    let standby = candidate("standby", &voters.urls());
    eventually("the standby sees it", || standby.sees_leader("leader"));
    let sampler = LeaderSampler::watch(&[&leader, &standby]);
    eventually("all is well", || leader.holds(5));

    network.iter().for_each(Forwarder::cut);
    let cut = boot_time();
    eventually("the next leader", || standby.leads());
    assert_eq!(leader.status()["role"], "standby");

    network.iter().for_each(Forwarder::heal);
    eventually("the old one sees the new one", || leader.sees_leader("standby"));
    let later = standby.term().unwrap();
    assert!(later > term);
    assert_eq!(
        (leader.code(&format!("/verify?term={term}")), standby.code(&format!("/verify?term={term}"))),
        (503, 409)
    );

    let seen = sampler.finish();
    assert_stepped_down_in_time(&seen, "leader", cut, TTL);
    assert_eq!(standby.term(), Some(later), "what arrives late costs the new leader nothing");
}

/// A cached "I am leader" outlives the lease: client-go's `IsLeader()`; node-redlock returned a lock 595 ms
/// past its expiry.
#[test]
fn leader_suspended_past_ttl_denies_leadership_on_resume() {
    let voters = Voters::warmed_up(5, TTL);
    let [leader, standby] = leader_and_standby(|name| Launch::new(name, voters.urls(), TTL));
    let term = leader.term().unwrap();

    let stopped = boot_time();
    leader.signal(Signal::SIGSTOP);
    eventually("the next leader", || standby.leads());
    assert!(since(stopped) > TTL / 2, "a lease is not taken from a leader that may still believe");

    let verify = format!("/verify?term={term}");
    let paths = ["/leaderz", "/readyz?role=leader", "/status", "/metrics", &verify];
    // The kernel takes the requests, so that the answers are the first that the process gives.
    let asked: Vec<_> = paths.iter().map(|path| send(leader.address, path).unwrap()).collect();
    leader.signal(Signal::SIGCONT);
    let responses: Vec<_> = asked.into_iter().map(|stream| response(stream).unwrap()).collect();

    assert_eq!((responses[0].0, responses[1].0), (503, 503));
    assert_eq!(body(&responses[2].1)["role"], "standby");
    assert!(responses[3].1.contains("quorate_is_leader{election=\"orders\"} 0"), "{}", responses[3].1);
    assert!([409, 503].contains(&responses[4].0), "{}", responses[4].1);
    assert_eq!(standby.code(&verify), 409);

    let later = standby.term();
    assert!(later > Some(term));
    eventually("the overrun is counted", || leader.metric("quorate_overruns_total") >= 1.0);
    eventually("it sees the new one", || leader.sees_leader("standby"));
    // A leader that wakes up late disturbs nobody.
    standby.assert_still_leads(later);
}

/// Told after the fact, or released before the work has stopped: client-go#728; rslock deleted its own lease
/// with 8.6 s left; trigger.dev#4918 stayed leader in its own eyes.
#[test]
#[ignore = "tier 2"]
fn failed_renewal_never_releases_lease_early() {
    let voters = Voters::warmed_up(5, TTL);
    let leader = candidate("leader", &voters.urls());
    eventually("all five held", || leader.holds(5));
    let sampler = LeaderSampler::watch(&[&leader]);

    let cut = boot_time();
    voters.stop(0..3);

    let mut unreleased = 0;
    let released = loop {
        let is_released = voters.servers[3..].iter().any(|server| !is_held(server));
        if is_released {
            break boot_time();
        }
        assert!(since(cut) < TEST_TIMEOUT, "what lapsed is released");
        assert!(voters.servers[3..].iter().all(has_lease) || since(cut) > TTL / 2);
        unreleased += 1;
        std::thread::sleep(Duration::from_millis(2));
    };

    let seen = sampler.finish();
    let status = seen.iter().filter(|sample| sample.endpoint == LeaderEndpoint::Status);
    let until = status.map(|sample| sample.sent + sample.validity).max().unwrap();
    assert!(released >= until, "released {:?} before its validity had ended", until.saturating_sub(released));
    assert!(unreleased > 10 && released.saturating_sub(cut) > TTL / 2);
    assert_eq!(leader.wait_for_log("lost").len(), 1);
}

/// One-shot electors: kuberhealthy#1533 (19.2 h without a leader, its own health metric stayed 1),
/// vault-db-injector#88, kube-vip#1747. Stale series after a loss: escalator#129.
#[test]
fn lost_lease_resets_metrics_and_restarts_campaign() {
    const LEADER_SERIES: [&str; 6] = [
        "quorate_is_leader",
        "quorate_leader_tenure_seconds",
        "quorate_validity_remaining_seconds",
        "quorate_voters_held",
        "quorate_observed_leader",
        "quorate_term",
    ];

    let voters = Voters::warmed_up(5, TTL);
    let only = Launch::new("only", voters.urls(), TTL).start();
    eventually("a leader", || only.leads());
    let term = only.term().unwrap();
    eventually("its series say so", || LEADER_SERIES.iter().all(|series| only.metric(series) > 0.0));

    voters.stop(0..5);
    let stopped = boot_time();
    eventually("leadership is over", || only.status()["role"] == "standby");
    for series in LEADER_SERIES {
        assert!(only.metric(series).abs() < f64::EPSILON, "{series} after a loss");
    }
    eventually("the loss is counted", || only.metric("quorate_transitions_total{reason=\"lapsed\"}") >= 1.0);

    std::thread::sleep((stopped + TTL * 3).saturating_sub(boot_time()));
    assert_eq!(only.code("/livez"), 200, "to restart it would not help");

    voters.resume(0..5);
    eventually("it leads again", || only.leads());
    assert!(only.term().unwrap() > term);
    eventually("it is counted", || only.metric("quorate_elections_total{result=\"won\"}") >= 2.0);
}
