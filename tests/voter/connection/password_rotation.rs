//! A password file that changes while a connection is open, as it does for the tokens of managed services.

use quorate_redis::{Credentials, PasswordSource, Voter, VoterSettings};
use quorate_testkit::{TEST_TIMEOUT, on_every_server, settings};

use super::{is_observation, poll_voter, repeat_until};

on_every_server! {
    async fn password_change_reauthenticates_without_reconnecting(version) {
        let server = version.start();
        let directory = tempfile::tempdir().unwrap();
        let tokens = ["a".repeat(1600), "b".repeat(1600)];
        server.command(&["ACL", "SETUSER", "app", "on", "~*", "+@all", &format!(">{}", tokens[0]), &format!(">{}", tokens[1])]).unwrap();
        let file = directory.path().join("token");
        let write = |token: &str| {
            std::fs::write(directory.path().join("new"), token).unwrap();
            std::fs::rename(directory.path().join("new"), &file).unwrap();
        };
        write(&tokens[0]);
        let password = Some(PasswordSource::File(file.clone()));
        let credentials = Credentials { username: Some("app".to_owned()), password, ..Credentials::default() };
        let voter = Voter::new(VoterSettings { credentials, ..settings(&server.url()) });
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
        let connection = || {
            let clients = server.command(&["CLIENT", "LIST"]).unwrap();
            clients.lines().find(|line| line.contains("user=app")).unwrap().split(' ').next().unwrap().to_owned()
        };
        let first = connection();
        let stats = || server.command(&["INFO", "commandstats"]).unwrap();
        assert!(!stats().contains("cmdstat_auth"));

        // Also while nothing is asked.
        write(&tokens[1]);
        repeat_until("AUTH", async || stats().contains("cmdstat_auth:calls=1,")).await;
        assert_eq!(server.command(&["ACL", "LOG"]).unwrap(), "");
        // The password that was read last stands in for a file that cannot be read.
        server.command(&["ACL", "SETUSER", "app", &format!("<{}", tokens[0])]).unwrap();
        assert_eq!(connection(), first);
        std::fs::remove_file(&file).unwrap();
        server.command(&["CLIENT", "KILL", "USER", "app"]).unwrap();
        repeat_until("a new connection", async || is_observation(&poll_voter(&voter, TEST_TIMEOUT).await)).await;
        let first = connection();
        write("not yet known to the server");
        repeat_until("a refusal", async || server.command(&["ACL", "LOG"]).unwrap().contains("auth")).await;
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
        assert_eq!(connection(), first);
    }
}
