//! Which servers count as unused.

use std::time::Duration;

use quorate_local_redis::RestartData;
use quorate_proto::{Operation, PollOptions, ServerUse, VoterResponse};
use quorate_redis::Voter;
use quorate_testkit::on_every_server;
use quorate_testkit::wall_clock::WallClock;
use quorate_testkit::{ACL_RULES, TTL, VoterFixture, high_water_at, observation, settings};

/// Whether a new process finds the server unused.
async fn is_unused(fixture: &mut VoterFixture, login: &str) -> bool {
    fixture.voter = Voter::new(settings(&fixture.server.url().replace("://", &format!("://{login}"))));
    let instance = fixture.propose(1).await.memory.instance;
    let options = PollOptions { checks_server_unused: true, ..PollOptions::default() };
    let asking = Operation::Observe { proposal: Some(1), options };
    observation(fixture.send_with_high_water(asking, Some(high_water_at(instance, 0))).await.response)
        .server_use
        .unwrap()
        != ServerUse::Used
}

on_every_server! {
    async fn server_counts_as_unused_until_joined_and_after_restart(version) {
        let mut fixture = VoterFixture::with(version.options().line(format!("user quorate on >secret {ACL_RULES}")));
        fixture.redis(&["SET", "somebody else's", "data"]);
        assert_eq!(fixture.send_request(Operation::observe(None)).await, VoterResponse::Amnesia, "as status and check do");
        assert!(is_unused(&mut fixture, "quorate:secret@").await);
        fixture.join(100).await;
        fixture.redis(&["DEL", fixture.scope.memory_key()]);
        assert!(!is_unused(&mut fixture, "quorate:secret@").await);
        fixture.redis(&["DEL", fixture.scope.memory_key()]);
        fixture.redis(&["SCRIPT", "FLUSH"]);
        assert!(!is_unused(&mut fixture, "").await);
        fixture.server.restart(RestartData::Empty).unwrap();
        assert!(is_unused(&mut fixture, "").await);
    }
}

on_every_server! {
    async fn possible_data_loss_marks_server_as_used(version) {
        let evicts: &[&[&str]] = &[
            &["SET", "a", "b"],
            &["CONFIG", "SET", "maxmemory-policy", "allkeys-random"],
            &["CONFIG", "SET", "maxmemory", "1"],
            &["CONFIG", "SET", "maxmemory", "0"],
        ];
        let is_promoted: &[&[&str]] = &[&["REPLICAOF", "127.0.0.1", "1"], &["REPLICAOF", "NO", "ONE"]];
        let others: [&[&[&str]]; 4] = [&[&["FLUSHALL"]], &[&["FLUSHDB"]], &[&["SWAPDB", "0", "1"]], &[&["CONFIG", "RESETSTAT"]]];
        for commands in others.into_iter().chain([evicts, is_promoted]) {
            let mut fixture = VoterFixture::new(version);
            for words in commands {
                fixture.redis(words);
            }
            assert!(!is_unused(&mut fixture, "").await, "{commands:?}");
        }
    }
}

on_every_server! {
    async fn client_remembers_used_server_across_restart(version) {
        let mut fixture = VoterFixture::joined(version).await;
        fixture.server.restart(RestartData::Empty).unwrap();
        // The old connection may be found dead only by using it.
        fixture.send_with_high_water(Operation::observe(None), None).await;
        let instance = fixture.propose(2).await.memory.instance;
        let options = PollOptions { checks_server_unused: true, ..PollOptions::default() };
        let reply = fixture.send_with_high_water(Operation::Observe { proposal: Some(2), options }, Some(high_water_at(instance, 0))).await;
        assert_eq!(observation(reply.response).server_use, Some(ServerUse::Used));
    }
}

on_every_server! {
    async fn unused_time_is_prior_uptime_minus_margin(version) {
        let mut wall_clock = WallClock::new();
        let fixture = VoterFixture::with(quorate_testkit::server_options(wall_clock.program(&version.binary())));
        wall_clock.step(100_000_000);
        let instance = fixture.propose(1).await.memory.instance;
        wall_clock.step(1_000_000_000);
        let uptime = || {
            let info = fixture.redis(&["INFO", "server"]);
            info.split("uptime_in_seconds:").nth(1).unwrap().split('\r').next().unwrap().parse::<u64>().unwrap()
        };
        quorate_testkit::eventually("the server has read its clock", || uptime() >= 1100).await;
        let options = PollOptions { checks_server_unused: true, ..PollOptions::default() };
        let reply = fixture.send_with_high_water(Operation::Observe { proposal: Some(1), options }, Some(high_water_at(instance, 0))).await;
        let Some(ServerUse::Unused(unused_for)) = observation(reply.response).server_use else { panic!("used") };
        let add = Duration::ZERO;
        let waited = Duration::ZERO;
        fixture.send_request(Operation::Join { instance, floor: Some(1), add, waited, ttl: TTL, unused_for }).await;
        let memory = fixture.observe().await.memory;
        assert!((96..=uptime() - 1002).contains(&memory.unused_for.as_secs()), "{memory:?}");
        assert_eq!(memory.age, Duration::ZERO, "elections do not count it");
        fixture.grant_and_observe(1).await;
    }
}
