use quorate_host::clock;
use quorate_testkit::candidate::{Launch, Voters, count, eventually, log_lines};
use serde_json::{Value, json};

use super::TTL;

/// A candidate that crashes just when it could take over still has a note, even while its next process runs.
#[test]
fn failback_requires_advancing_heartbeat() {
    let voters = Voters::warmed_up(3, TTL);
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
    assert_eq!(log_lines(&agent.log(), "handing over")[0]["cause"], "failback");
}
