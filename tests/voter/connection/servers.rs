//! How servers that cannot vote respond, and ports with other servers.

use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;

use quorate_local_redis::RestartData;
use quorate_proto::{GrantTerm, VoterResponse};
use quorate_redis::{Voter, VoterErrorKind};
use quorate_testkit::on_every_server;
use quorate_testkit::{
    TEST_TIMEOUT, Version, VoterFixture, eventually, grant, serve_fixed_response, settings, start,
};

use super::{is_observation, poll_error, poll_error_kind, poll_voter};

on_every_server! {
    async fn scripts_are_preloaded_and_reloaded_after_flush(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.grant_and_observe(1).await;
        fixture.confirm(1, 0).await;
        fixture.release(1).await;
        let errors = || fixture.redis(&["INFO", "errorstats"]);
        assert!(!errors().contains("NOSCRIPT"), "each hash is that of its text");
        fixture.redis(&["SCRIPT", "FLUSH"]);
        assert_eq!(fixture.confirm(1, 0).await, VoterResponse::Lost);
        assert!(errors().contains("NOSCRIPT"));
    }
}

on_every_server! {
    async fn out_of_memory_server_votes_if_version_allows(version) {
        let fixture = VoterFixture::joined(version).await;
        fixture.redis(&["CONFIG", "SET", "maxmemory", "1"]);
        let seen = fixture.observe().await.seen;
        let reply = fixture.send_with_high_water(grant(1, GrantTerm::Proposed(0), seen), None).await;
        if version.supports_script_flags() {
            assert_eq!(reply.response, VoterResponse::Granted { term: 101, version: 1, sighting: None });
        } else {
            assert_eq!(reply.error.unwrap().kind, VoterErrorKind::OutOfMemory);
        }
    }
}

on_every_server! {
    async fn failed_save_is_reported_as_misconf(version) {
        let directory = tempfile::tempdir().unwrap();
        let options = version.options().line(format!("dir {}", directory.path().display())).line("save 3600 1000");
        let fixture = VoterFixture::with(options);
        fixture.join(100).await;
        let seen = fixture.observe().await.seen;
        directory.close().unwrap();
        fixture.redis(&["BGSAVE"]);
        eventually("saving failed", || fixture.redis(&["INFO", "persistence"]).contains("last_bgsave_status:err")).await;
        let reply = fixture.send_with_high_water(grant(1, GrantTerm::Proposed(0), seen), None).await;
        assert_eq!((reply.response, reply.error.unwrap().kind), (VoterResponse::Silent, VoterErrorKind::Misconf));
    }
}

on_every_server! {
    async fn loading_server_is_reported(version) {
        // It answers once for every 2 MiB loaded: here 16 times in six seconds.
        let options = version.options().line("key-load-delay 400000").line("rdbcompression no");
        let mut server = start(options);
        server.command(&["DEBUG", "POPULATE", "16", "key", "2097152"]).unwrap();
        server.restart(RestartData::Saved).unwrap();
        let voter = Voter::new(settings(&server.url()));
        assert_eq!(poll_error_kind(&voter).await, VoterErrorKind::Loading);
    }
}

on_every_server! {
    async fn max_clients_error_is_reported(version) {
        let server = version.start();
        server.command(&["CONFIG", "SET", "maxclients", "2"]).unwrap();
        let mut held = Vec::new();
        // The connection that set the limit may still be counted.
        eventually("both connections are taken", || {
            let mut stream = UnixStream::connect(server.socket()).unwrap();
            let mut reported = [0; 7];
            let is_in = stream.write_all(b"PING\r\n").and_then(|()| stream.read_exact(&mut reported)).is_ok();
            if is_in && reported == *b"+PONG\r\n" {
                held.push(stream);
            }
            held.len() == 2
        }).await;
        let voter = Voter::new(settings(&server.url()));
        assert_eq!(poll_error_kind(&voter).await, VoterErrorKind::MaxClients);
        drop(held);
        eventually("connections are free again", || server.command(&["PING"]).is_ok()).await;
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    }
}

on_every_server! {
    async fn cluster_without_slots_is_reported(version) {
        let server = version.start_cluster_node();
        let error = poll_error(&Voter::new(settings(&server.url()))).await;
        assert_eq!(error.kind, VoterErrorKind::Cluster);
        assert!(error.to_string().contains("no node has slot"), "{error}");
    }
}

on_every_server! {
    async fn replica_is_rejected_as_voter(version) {
        let primary = version.start();
        let replica = version.start();
        replica.replicate(Some(&primary)).unwrap();
        let reply = poll_voter(&Voter::new(settings(&replica.url())), TEST_TIMEOUT).await;
        assert_eq!(reply.response, VoterResponse::Replica);
        assert!(reply.error.unwrap().to_string().contains("independent primary"));
    }
}

on_every_server! {
    async fn wrong_type_key_is_reported_and_preserved(version) {
        let fixture = VoterFixture::new(version);
        for key in [fixture.scope.memory_key(), fixture.scope.record_key()] {
            fixture.redis(&["SET", key, "by hand"]);
            let error = poll_error(&fixture.voter).await;
            assert_eq!(error.kind, VoterErrorKind::Malformed);
            assert!(error.to_string().contains("`quorate reset` removes it"), "{error}");
            assert_eq!(fixture.redis(&["GET", key]), "by hand");
            fixture.redis(&["DEL", key]);
        }
    }
}

#[tokio::test]
async fn refused_connection_is_reported() {
    let mut server = Version::Redis70.start();
    server.kill();
    assert_eq!(poll_error_kind(&Voter::new(settings(&server.url()))).await, VoterErrorKind::Refused);
    let path = server.directory().join("no-socket");
    let voter = Voter::new(settings(&format!("unix://{}", path.display())));
    assert_eq!(poll_error_kind(&voter).await, VoterErrorKind::Refused);
}

#[tokio::test]
async fn dns_failure_is_reported() {
    let voter = Voter::new(settings("redis://no-such-host.invalid:6379"));
    assert_eq!(poll_error_kind(&voter).await, VoterErrorKind::Dns);
}

#[tokio::test]
async fn non_redis_server_is_reported() {
    for (what, is_endless, expected) in [
        (b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec(), false, VoterErrorKind::Garbage),
        (b"SSH-2.0-OpenSSH_9.2\r\n".to_vec(), false, VoterErrorKind::Garbage),
        (b"\x15\x03\x03\x00\x02\x02\x46".to_vec(), false, VoterErrorKind::Garbage),
        (b"".to_vec(), false, VoterErrorKind::Unreachable),
        (b"+OK\r\n".to_vec(), false, VoterErrorKind::Unreachable),
        (b"*2147483647\r\n".to_vec(), false, VoterErrorKind::Unreachable),
        (b"$999999999999\r\n".to_vec(), false, VoterErrorKind::Unreachable),
        ([b"$999999999999\r\n".to_vec(), vec![b'x'; 100_000]].concat(), true, VoterErrorKind::Garbage),
    ] {
        let port = serve_fixed_response(what.clone(), is_endless);
        let voter = Voter::new(settings(&format!("redis://127.0.0.1:{port}")));
        let reply = poll_voter(&voter, TEST_TIMEOUT).await;
        let error = reply.error.unwrap();
        let shown = String::from_utf8_lossy(&what[..what.len().min(40)]).into_owned();
        assert_eq!((reply.response, error.kind), (VoterResponse::Silent, expected), "{shown:?}: {error}");
    }
}

on_every_server! {
    async fn min_replicas_error_is_reported(version) {
        let fixture = VoterFixture::joined(version).await;
        let seen = fixture.observe().await.seen;
        fixture.redis(&["CONFIG", "SET", "min-replicas-to-write", "1"]);
        let reply = fixture.send_with_high_water(grant(1, GrantTerm::Proposed(0), seen), None).await;
        if matches!(version, quorate_testkit::Version::Redis62) {
            assert!(reply.error.is_none(), "it wants replicas for commands, not for scripts");
        } else {
            let error = reply.error.unwrap();
            assert_eq!(error.kind, VoterErrorKind::NoReplicas, "{error}");
            assert!(error.to_string().contains("min-replicas-to-write to 0"), "{error}");
        }
    }
}

#[tokio::test]
async fn protected_mode_is_reported() {
    // Only another host would get it from a real server.
    let refusal = "-DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the \
                   default user. In this mode connections are only accepted from the loopback interface.\r\n";
    let port = serve_fixed_response(refusal.as_bytes().to_vec(), false);
    let error = poll_error(&Voter::new(settings(&format!("redis://127.0.0.1:{port}")))).await;
    assert_eq!(error.kind, VoterErrorKind::Protected, "{error}");
    assert!(error.to_string().contains("requirepass"), "{error}");
}
