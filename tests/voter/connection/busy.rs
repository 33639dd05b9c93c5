//! A server that a script of another client keeps busy.

use std::io::Write as _;
use std::os::unix::net::UnixStream;

use quorate_local_redis::{LocalServer, LocalServerError, RestartData};
use quorate_redis::{Voter, VoterErrorKind};
use quorate_testkit::on_every_server;
use quorate_testkit::{TEST_TIMEOUT, eventually, settings, start};

use super::{is_observation, poll_error, poll_voter};

/// Sends a command that takes for ever, and waits until the server says so.
async fn keep_busy(server: &LocalServer, command: &str) -> UnixStream {
    let mut somebody = UnixStream::connect(server.socket()).unwrap();
    somebody.write_all(format!("{command}\r\n").as_bytes()).unwrap();
    eventually("it runs", || server.command(&["PING"]).is_err()).await;
    somebody
}

on_every_server! {
    async fn busy_script_error_suggests_remedy(version) {
        let mut server = start(version.options().line("lua-time-limit 20"));
        let voter = Voter::new(settings(&server.url()));
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
        let busy = async |voter: &Voter, remedies: &[&str]| {
            let error = poll_error(voter).await;
            assert_eq!(error.kind, VoterErrorKind::Busy);
            let (_, remedy) = error.advice();
            assert!(remedies.iter().all(|part| remedy.as_ref().unwrap().contains(part)), "{error}");
        };
        let _reader = keep_busy(&server, "EVAL \"while true do end\" 0").await;
        busy(&voter, &["SCRIPT KILL"]).await;
        busy(&Voter::new(settings(&server.url())), &["SCRIPT KILL"]).await;
        server.command(&["SCRIPT", "KILL"]).unwrap();
        eventually("the script has ended", || server.command(&["PING"]).is_ok()).await;
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));

        if version.supports_script_flags() {
            let function = "#!lua name=l\nredis.register_function('f', function() while true do end end)";
            server.command(&["FUNCTION", "LOAD", function]).unwrap();
            let _function = keep_busy(&server, "FCALL f 0").await;
            busy(&voter, &["FUNCTION KILL"]).await;
            server.command(&["FUNCTION", "KILL"]).unwrap();
            eventually("the function has ended", || server.command(&["PING"]).is_ok()).await;
        }

        let _writer = keep_busy(&server, "EVAL \"redis.call('SET', 'x', 1) while true do end\" 0").await;
        let refusal = server.command(&["SCRIPT", "KILL"]).unwrap_err().to_string();
        assert!(refusal.contains("UNKILLABLE"), "{refusal}");
        busy(&voter, &["UNKILLABLE", "SHUTDOWN NOSAVE", "start the server again"]).await;
        // It ends without a reply.
        let _ = server.command(&["SHUTDOWN", "NOSAVE"]);
        eventually("it has ended", || matches!(server.command(&["PING"]), Err(LocalServerError::System { .. }))).await;
        server.restart(RestartData::Empty).unwrap();
        // On the connection that the server closed.
        poll_voter(&voter, TEST_TIMEOUT).await;
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    }
}
