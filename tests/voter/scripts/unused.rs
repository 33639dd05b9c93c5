//! Which servers count as unused.

use std::time::Duration;

use quorate_local_redis::RestartData;
use quorate_proto::{Operation, PollOptions, ServerUse, VoterResponse};
use quorate_redis::Voter;
use quorate_testkit::on_every_server;
use quorate_testkit::wall_clock::WallClock;
use quorate_testkit::{ACL_RULES, TTL, VoterFixture, high_water_at, observation, settings};

/// Whether a new process finds the server unused.
async fn is_unused(rig: &mut VoterFixture, login: &str) -> bool {
    rig.voter = Voter::new(settings(&rig.server.url().replace("://", &format!("://{login}"))));
    let instance = rig.propose(1).await.memory.instance;
    let options = PollOptions { checks_server_unused: true, ..PollOptions::default() };
    let asking = Operation::Observe { proposal: Some(1), options };
    observation(rig.send_with_high_water(asking, Some(high_water_at(instance, 0))).await.response)
        .server_use
        .unwrap()
        != ServerUse::Used
}

on_every_server! {
    async fn server_counts_as_unused_until_joined_and_after_restart(version) {
        let mut rig = VoterFixture::with(version.options().line(format!("user quorate on >secret {ACL_RULES}")));
        rig.redis(&["SET", "somebody else's", "data"]);
        assert_eq!(rig.send_request(Operation::observe(None)).await, VoterResponse::Amnesia, "as status and check do");
        assert!(is_unused(&mut rig, "quorate:secret@").await);
        rig.join(100).await;
        rig.redis(&["DEL", rig.scope.memory_key()]);
        assert!(!is_unused(&mut rig, "quorate:secret@").await);
        rig.redis(&["DEL", rig.scope.memory_key()]);
        rig.redis(&["SCRIPT", "FLUSH"]);
        assert!(!is_unused(&mut rig, "").await);
        rig.server.restart(RestartData::Empty).unwrap();
        assert!(is_unused(&mut rig, "").await);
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
            let mut rig = VoterFixture::new(version);
            for words in commands {
                rig.redis(words);
            }
            assert!(!is_unused(&mut rig, "").await, "{commands:?}");
        }
    }
}

on_every_server! {
    async fn client_remembers_used_server_across_restart(version) {
        let mut rig = VoterFixture::joined(version).await;
        rig.server.restart(RestartData::Empty).unwrap();
        // The old connection may be found dead only by using it.
        rig.send_with_high_water(Operation::observe(None), None).await;
        let instance = rig.propose(2).await.memory.instance;
        let options = PollOptions { checks_server_unused: true, ..PollOptions::default() };
        let reply = rig.send_with_high_water(Operation::Observe { proposal: Some(2), options }, Some(high_water_at(instance, 0))).await;
        assert_eq!(observation(reply.response).server_use, Some(ServerUse::Used));
    }
}

on_every_server! {
    async fn unused_time_is_prior_uptime_minus_margin(version) {
        let mut wall_clock = WallClock::new();
        let rig = VoterFixture::with(quorate_testkit::server_options(wall_clock.program(&version.binary())));
        wall_clock.step(100_000_000);
        let instance = rig.propose(1).await.memory.instance;
        wall_clock.step(1_000_000_000);
        let uptime = || {
            let info = rig.redis(&["INFO", "server"]);
            info.split("uptime_in_seconds:").nth(1).unwrap().split('\r').next().unwrap().parse::<u64>().unwrap()
        };
        quorate_testkit::eventually("the server has read its clock", || uptime() >= 1100).await;
        let options = PollOptions { checks_server_unused: true, ..PollOptions::default() };
        let reply = rig.send_with_high_water(Operation::Observe { proposal: Some(1), options }, Some(high_water_at(instance, 0))).await;
        let Some(ServerUse::Unused(unused_for)) = observation(reply.response).server_use else { panic!("used") };
        let add = Duration::ZERO;
        let waited = Duration::ZERO;
        rig.send_request(Operation::Join { instance, floor: Some(1), add, waited, ttl: TTL, unused_for }).await;
        let memory = rig.observe().await.memory;
        assert!((96..=uptime() - 1002).contains(&memory.unused_for.as_secs()), "{memory:?}");
        assert_eq!(memory.age, Duration::ZERO, "elections do not count it");
        rig.grant_and_observe(1).await;
    }
}
