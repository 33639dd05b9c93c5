//! `redis-cli --rdb` attaches to a voter as a replica, and the first one since the server's start changes the
//! id by which candidates know its data.

use std::process::Command;

use quorate_local_redis::LocalServer;
use quorate_testkit::back_up;
use quorate_testkit::candidate::{Agent, count, eventually, record};

use crate::harness::ExecFixture;
use crate::{LONG_TTL, TTL};

/// Backs all servers up at the same time, and waits until the leader has renewed its lease at each.
fn back_up_together(servers: &[LocalServer]) {
    std::thread::scope(|scope| {
        for server in servers {
            scope.spawn(|| back_up(server));
        }
    });
    let records: Vec<_> = servers.iter().map(record).collect();
    for (server, before) in servers.iter().zip(records) {
        eventually("a renewal", || record(server) > before);
    }
}

/// The work that began first still runs, in the same term. Returns how often a voter counted as having lost
/// its data.
fn finish_and_count_data_losses(fixture: &ExecFixture, agent: Agent, term: Option<u64>) -> usize {
    eventually("it runs", || !fixture.read_file("runs").is_empty());
    assert_eq!((agent.leads(), agent.term()), (true, term));
    let (_, log) = agent.terminate();
    assert_eq!((count(&log, "lost"), fixture.read_file("runs").lines().count()), (0, 1), "{log}");
    count(&log, "voter lost its data")
}

#[test]
#[ignore = "tier 2"]
fn work_survives_sequential_and_concurrent_voter_backups() {
    let fixture = ExecFixture::new(TTL);
    let servers = &fixture.voters.servers;
    let agent = fixture.exec("one", &[], "echo ran >> runs; exec sleep 600");
    eventually("all three held", || agent.holds(3));
    let term = agent.term();
    for (number, server) in servers.iter().enumerate() {
        assert!(server.command(&["CONFIG", "GET", "repl-backlog-ttl"]).unwrap().ends_with("\n0"));
        back_up(server);
        eventually("it may vote again", || count(&agent.log(), "voter has joined") == number + 1);
    }
    back_up_together(servers);
    back_up_together(servers);
    assert_eq!(
        finish_and_count_data_losses(&fixture, agent, term),
        3,
        "only the first backup of each counts"
    );
}

/// Runs the command from docs/reference/redis.md once the servers have started.
#[test]
fn backup_after_initial_copy_is_not_data_loss() {
    let fixture = ExecFixture::new(LONG_TTL);
    let page = std::fs::read_to_string("docs/reference/redis.md").unwrap();
    assert!(page.contains("`redis-cli --pass SECRET --rdb - >/dev/null`"), "what is tried here");
    for server in &fixture.voters.servers {
        let copied =
            Command::new("redis-cli").args(["-p", &server.port().to_string(), "--rdb", "-"]).output();
        assert!(copied.unwrap().status.success());
    }
    fixture.voters.warm_up(LONG_TTL);
    let agent = fixture.exec("one", &[], "echo ran >> runs; exec sleep 600");
    eventually("all three held", || agent.holds(3));
    let term = agent.term();
    back_up_together(&fixture.voters.servers);
    assert_eq!(finish_and_count_data_losses(&fixture, agent, term), 0);
}
