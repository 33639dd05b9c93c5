//! Under `exec` and `agent`, `/leaderz` promises as under `run`, and the other routes only with `forMs`.

use std::io::{BufRead, BufReader};
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, boot_time, count, eventually, send, since};

use super::limits::{KEEPING, LONG_TTL};
use super::responses::header;

fn leading_exec(voters: &Voters) -> Agent {
    let agent = Launch::exec("one", voters.urls(), LONG_TTL, &[], &["sleep", "600"]).start();
    eventually("its work is ready", || agent.code("/readyz?role=leader") == 200);
    agent
}

#[test]
fn exec_keeps_the_lease_for_a_yes_after_its_command_has_stopped() {
    for (path, time) in [("/leaderz", 3000), ("/readyz?role=leader&forMs=1000", 1000)] {
        let voters = Voters::warmed_up(3, LONG_TTL);
        let agent = leading_exec(&voters);
        let asked_at = boot_time();
        assert_eq!(header(&agent.send_request(path).1, "quorate-promise-ms"), Some(time), "{path}");
        let (_, log) = agent.terminate();
        assert!(since(asked_at) >= Duration::from_millis(time), "{path}: {log}");
        assert_eq!(count(&log, "released"), 1, "{log}");
    }
}

#[test]
fn readiness_root_and_watch_of_exec_delay_no_handover() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let agent = leading_exec(&voters);
    let _stream = send(agent.address, "/watch").unwrap();
    for path in ["/readyz?role=leader", "/"] {
        assert_eq!(header(&agent.send_request(path).1, "quorate-promise-ms"), Some(0), "{path}");
    }
    let (_, log) = agent.terminate();
    assert_eq!((count(&log, KEEPING), count(&log, "released")), (0, 1), "{log}");
}

#[test]
fn watch_with_time_shows_the_holder_of_each_slot_as_elected() {
    let voters = Voters::warmed_up(3, LONG_TTL);
    let holders = ["one", "two"].map(|identity| {
        let agent =
            Launch::exec(identity, voters.urls(), LONG_TTL, &["--limit=2"], &["sleep", "600"]).start();
        eventually("it holds a slot", || agent.code("/readyz?role=leader") == 200);
        agent
    });
    for holder in &holders {
        let stream = BufReader::new(send(holder.address, "/watch?forMs=100").unwrap());
        let mut events = stream.lines().map(Result::unwrap).filter(|line| line.starts_with("event: "));
        assert_eq!(events.find(|event| event != "event: leader-changed").unwrap(), "event: elected");
    }
}
