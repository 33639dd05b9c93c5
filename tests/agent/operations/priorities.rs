use std::time::Duration;

use quorate_host::clock;
use quorate_testkit::candidate::{
    Agent, LETTERS, Launch, Voters, boot, count, eventually, lines, logged_us, since, throughout,
};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::onlookers::Onlookers;
use serde_json::{Value, json};

use super::{LONG_TTL, TTL, knows, quorate};

fn preferred(launch: Launch, failback: &str) -> Agent {
    launch.flag("--priority", "100").environment("QUORATE_FAILBACK", failback).start()
}

/// By its log, which leaves out how long another process takes to end and this one to ask.
fn elected_after(agent: &Agent, begun_us: u64) -> Duration {
    Duration::from_micros(logged_us(&agent.logged("elected")[0]).abs_diff(begun_us.cast_signed()))
}

#[test]
#[ignore = "takes long"]
fn a_lower_priority_leads_only_if_no_higher_one_is_able_to() {
    const TTL: Duration = LONG_TTL;
    let voters = Voters::experienced(3, TTL);
    let launch = |identity: &str| Launch::new(identity, voters.urls(), TTL);
    let mut leader = preferred(launch("high-0"), "never");
    eventually("a leader", || leader.leads());
    let low = ["low-1", "low-2"].map(|identity| launch(identity).start());
    for number in 1..=3 {
        let next = preferred(launch(&format!("high-{number}")), "never");
        knows(&voters, &next.identity);
        // They look once a ttl, and whenever they have something to tell.
        std::thread::sleep(TTL + TTL / 10);
        let ended_us = clock::now().wall_us;
        assert_eq!(leader.end().0, Some(0));
        eventually("the next one leads", || next.leads());
        let gap = elected_after(&next, ended_us);
        assert!(gap < TTL / 5, "it waited for nobody: {gap:?}");
        leader = next;
    }
    assert_eq!(low.iter().map(|agent| count(&agent.log(), "elected")).sum::<usize>(), 0);
    let ended_us = clock::now().wall_us;
    assert_eq!(leader.end().0, Some(0));
    eventually("a lower one leads", || low.iter().any(Agent::leads));
    let gap = elected_after(low.iter().find(|agent| agent.leads()).unwrap(), ended_us);
    assert!(gap < TTL / 5, "nobody waits for one that has said that it stops: {gap:?}");
}

/// As without `failback`, the default.
#[test]
fn a_higher_priority_that_is_back_waits_until_the_leader_hands_over() {
    let voters = Voters::experienced(3, TTL);
    let high = || preferred(Launch::new("high", voters.urls(), TTL), "never");
    let first = high();
    eventually("it leads", || first.leads());
    let low = Launch::new("low", voters.urls(), TTL).start();
    eventually("the other one sees it", || low.sees("high"));
    first.crash();
    eventually("the other one leads", || low.leads());
    let term = low.term();
    let back = high();
    knows(&voters, "high");
    throughout(3 * TTL, || low.still_leads(term));
    assert_eq!((low.term(), count(&low.log(), "handing over")), (term, 0));
    assert_eq!(low.end().0, Some(0));
    eventually("the higher one leads", || back.leads());
}

/// Moving the work back and forth would do more harm than leaving it where it is.
#[test]
#[ignore = "takes long"]
fn a_preferred_site_that_comes_and_goes_gets_the_lease_only_once_it_stays() {
    const AFTER: Duration = Duration::from_secs(5);
    let voters = Voters::experienced(3, TTL);
    let links: Vec<_> = voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
    let away = || links.iter().for_each(Forwarder::cut);
    let back = || links.iter().for_each(Forwarder::heal);
    let urls = LETTERS.into_iter().zip(links.iter().map(Forwarder::url));
    let site = preferred(Launch::new("site", urls, TTL), "after 5s");
    eventually("it leads", || site.leads());
    let other = Launch::new("other", voters.urls(), TTL).start();
    eventually("the other one sees it", || other.sees("site"));
    let onlookers = Onlookers::watch(&[&site, &other]);
    away();
    eventually("the other site leads", || other.leads());
    let term = other.term();
    for _ in 0..4 {
        back();
        eventually("it is back", || site.sees("other"));
        std::thread::sleep(AFTER / 2);
        away();
        std::thread::sleep(TTL / 2);
        let is_up = |voter: &&str| site.metric(&format!("quorate_voter_up{{voter=\"{voter}\"}}")) > 0.0;
        eventually("it has noticed that it is away", || !LETTERS[..3].iter().any(is_up));
        other.still_leads(term);
    }
    let begun = boot();
    back();
    eventually("it takes over", || site.leads());
    assert!(since(begun) + TTL / 2 >= AFTER, "{:?}", since(begun));
    let term = site.term();
    std::thread::sleep(AFTER);
    site.still_leads(term);
    assert_eq!((count(&site.log(), "elected"), count(&other.log(), "elected")), (2, 1));
    assert_eq!(lines(&other.log(), "handing over")[0]["cause"], "failback");
    onlookers.finish();
}

/// What it last said of itself stays at the voters for a while.
#[test]
fn a_preferred_leader_that_crashes_does_not_get_the_lease_back() {
    let voters = Voters::experienced(3, TTL);
    let high = preferred(Launch::new("high", voters.urls(), TTL), "after 1s");
    eventually("it leads", || high.leads());
    let low = Launch::new("low", voters.urls(), TTL).start();
    eventually("the other one sees it", || low.sees("high"));
    std::thread::sleep(2 * TTL);
    high.crash();
    eventually("the other one leads", || low.leads());
    std::thread::sleep(2 * TTL);
    assert_eq!((count(&low.log(), "elected"), count(&low.log(), "handing over")), (1, 0));
}

/// One that crashes just when it could take over has a note, too, also while its next process is there.
#[test]
fn a_leader_hands_over_only_to_a_candidate_that_goes_on_saying_that_it_is_there() {
    let voters = Voters::experienced(3, TTL);
    let agent = Launch::new("low", voters.urls(), TTL).start();
    eventually("it leads", || agent.leads());
    let say = |heartbeats: &[(&str, u64)]| {
        let note = |(id, heartbeat): &(&str, u64)| {
            let text =
                json!({"identity": "high", "priority": 100, "wantsBack": true, "heartbeat": heartbeat});
            json!([id, text.to_string(), clock::now().wall_us / 1000 + 3_600_000])
        };
        let notes = heartbeats.iter().map(note).collect::<Value>().to_string();
        for server in &voters.servers {
            assert_eq!(server.command(&["SET", "quorate:{orders}:notes:candidates", &notes]).unwrap(), "OK");
        }
    };
    let hands_over = || count(&agent.log(), "handing over") > 0;
    for present in [&[("crashed", 7)][..], &[("crashed", 7), ("started", 1)]] {
        say(present);
        std::thread::sleep(2 * TTL);
        assert!(!hands_over());
    }
    say(&[("crashed", 7), ("started", 2)]);
    eventually("it hands over", hands_over);
}

/// Or the maintenance of the preferred site would be undone at once.
#[test]
fn a_leader_that_an_operator_chose_is_not_replaced_by_a_higher_priority() {
    let voters = Voters::experienced(3, TTL);
    let launch = |identity: &str| Launch::new(identity, voters.urls(), TTL);
    let high = preferred(launch("high"), "after 1s");
    eventually("it leads", || high.leads());
    let low = launch("low").start();
    knows(&voters, "low");
    assert_eq!(quorate("switchover", &voters, &["--to=low"]).code, Some(0));
    eventually("it leads", || low.leads());
    let term = low.term();
    throughout(3 * TTL, || low.still_leads(term));
    assert_eq!(low.term(), term);
    assert_eq!(low.end().0, Some(0));
    eventually("the higher one leads", || high.leads());
}
