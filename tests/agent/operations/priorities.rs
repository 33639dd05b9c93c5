use quorate_host::clock;
use quorate_testkit::candidate::{Agent, Launch, Voters, count, eventually, lines, throughout};
use serde_json::{Value, json};

use super::{TTL, knows, quorate};

fn preferred(launch: Launch, failback: &str) -> Agent {
    launch.flag("--priority", "100").environment("QUORATE_FAILBACK", failback).start()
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
    assert_eq!(lines(&agent.log(), "handing over")[0]["cause"], "failback");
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
