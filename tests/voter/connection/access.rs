//! Permissions and passwords.

use futures_util::future::join_all;
use quorate_proto::{Operation, VoterRequest, VoterResponse};
use quorate_redis::{
    Credentials, PasswordSource, Reply, Scope, Voter, VoterErrorKind, VoterSettings, Warnings,
};
use quorate_testkit::on_every_server;
use quorate_testkit::{
    ACL_RULES, HOLDER_JSON, MINIMAL_ACL_RULES, TEST_TIMEOUT, VoterFixture, eventually, scope, settings, start,
};
use tokio::sync::mpsc;

use super::{is_observation, poll_error, poll_error_kind, poll_voter};

fn voter_with_credentials(settings: VoterSettings, credentials: Credentials) -> Voter {
    Voter::new(VoterSettings { credentials, ..settings })
}

fn password(source: PasswordSource) -> Credentials {
    Credentials { password: Some(source), ..Credentials::default() }
}

async fn poll_election(voter: &Voter, election: &str) -> Reply {
    let request = VoterRequest::from(Operation::observe(Some(1)));
    voter
        .send_request(&Scope::new("quorate", election, ["a"], "a"), &request, HOLDER_JSON, TEST_TIMEOUT)
        .await
}

on_every_server! {
    async fn documented_permissions_allow_all_operations(version) {
        let options = version.options().line(format!("user quorate on >secret {ACL_RULES}"));
        let mut fixture = VoterFixture::with(options);
        fixture.voter = Voter::new(settings(&fixture.server.url().replace("://", "://quorate:secret@")));
        let (sender, mut notifications) = mpsc::channel(1);
        fixture.voter.listen(&fixture.scope, sender);
        fixture.join(100).await;
        fixture.grant_and_observe(1).await;
        assert_eq!(fixture.confirm(1, 101).await, VoterResponse::Confirmed { term: 101 });
        assert_eq!(fixture.release(1).await, VoterResponse::Released);
        fixture.redis(&["SET", fixture.scope.lease_key(), "quorate:stale"]);
        fixture.observe().await;
        assert_eq!(fixture.redis(&["EXISTS", fixture.scope.lease_key()]), "0");
        tokio::time::timeout(TEST_TIMEOUT, notifications.recv()).await.unwrap().unwrap();
        assert_eq!(fixture.voter.warnings(&fixture.scope), Warnings::default());
    }
}

/// The instructions for setting up voters repeat the ACL line.
#[test]
fn documented_permissions_match_tested_permissions() {
    for document in ["docs/operate/redis.md", "deploy/examples/two-clusters/third.conf"] {
        let text = std::fs::read_to_string(document).unwrap();
        assert!(text.contains(ACL_RULES), "{document} says other rights than the tests use");
    }
    let start = std::fs::read_to_string("charts/quorate/files/voter-start.sh").unwrap();
    let granted: Vec<_> =
        start.lines().find_map(|line| line.strip_prefix("rights='")).unwrap().split(' ').collect();
    for right in ACL_RULES.split(' ').filter(|right| right.starts_with('+')) {
        assert!(granted.contains(&right), "{right}");
    }
}

on_every_server! {
    async fn other_database_needs_newly_documented_select_permission(version) {
        let options = version.options().line(format!("user former on >secret {MINIMAL_ACL_RULES}"));
        let server = start(options.line(format!("user quorate on >secret {ACL_RULES}")));
        let of = |user: &str, database| {
            let url = server.url().replace("://", &format!("://{user}:secret@"));
            Voter::new(settings(&format!("{url}/{database}")))
        };
        assert!(is_observation(&poll_voter(&of("quorate", 1), TEST_TIMEOUT).await));
        assert!(is_observation(&poll_voter(&of("former", 0), TEST_TIMEOUT).await));
        let error = poll_error(&of("former", 1)).await;
        assert_eq!(error.kind, VoterErrorKind::NoPerm);
        assert!(error.to_string().contains("select"), "{error}");
    }
}

on_every_server! {
    async fn missing_permission_is_reported_as_noperm(version) {
        for missing in ["+evalsha", "+info", "+hset", "+script|load"] {
            let rights = ACL_RULES.replace(missing, "");
            let server = start(version.options().line(format!("user quorate on >secret {rights}")));
            let voter = Voter::new(settings(&server.url().replace("://", "://quorate:secret@")));
            let error = poll_error(&voter).await;
            assert_eq!(error.kind, VoterErrorKind::NoPerm, "{missing}: {error}");
        }
        let rights = ACL_RULES.replace("&quorate:*", "");
        let server = start(version.options().line(format!("user quorate on >secret {rights}")));
        let voter = Voter::new(settings(&server.url().replace("://", "://quorate:secret@")));
        let (sender, _notifications) = mpsc::channel(1);
        voter.listen(&scope(), sender);
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await), "hints are not needed to vote");
        for _ in 0..100 {
            if voter.warnings(&scope()).subscription.is_some() {
                break;
            }
            poll_voter(&voter, TEST_TIMEOUT).await;
        }
        assert_eq!(voter.warnings(&scope()).subscription.unwrap().kind, VoterErrorKind::NoPerm);
    }
}

on_every_server! {
    async fn forbidden_channel_does_not_affect_other_elections(version) {
        let rights = ACL_RULES.replace("&quorate:*", "&quorate:{app-*");
        let server = start(version.options().line(format!("user quorate on >secret {rights}")));
        let voter = Voter::new(settings(&server.url().replace("://", "://quorate:secret@")));
        let (sender, mut notifications) = mpsc::channel(8);
        let scopes = ["app-0", "other", "app-1"].map(|name| Scope::new("quorate", name, ["a"], "a"));
        for scope in &scopes {
            voter.listen(scope, sender.clone());
        }
        assert!(is_observation(&poll_election(&voter, "app-0").await));
        eventually("what is denied is noticed", || voter.warnings(&scopes[1]).subscription.is_some()).await;
        assert_eq!(voter.warnings(&scopes[1]).subscription.unwrap().kind, VoterErrorKind::NoPerm);
        for scope in [&scopes[0], &scopes[2]] {
            assert_eq!(voter.warnings(scope), Warnings::default());
            server.command(&["PUBLISH", scope.notification_channel(), "released"]).unwrap();
            let notification = tokio::time::timeout(TEST_TIMEOUT, notifications.recv()).await.unwrap().unwrap();
            assert_eq!(&*notification.election, scope.election());
        }
    }
}

on_every_server! {
    async fn wrong_and_missing_passwords_are_distinguished_and_redacted(version) {
        let server = start(version.options().line("requirepass tops3cret"));
        let missing = poll_error(&Voter::new(settings(&server.url()))).await;
        assert!(missing.kind == VoterErrorKind::NoAuth && missing.to_string().contains("--password-file"), "{missing}");
        assert!(missing.to_string().ends_with("or password_file in a library"), "{missing}");
        let voter = Voter::new(settings(&server.url().replace("://", "://:wr0ngone@")));
        let error = poll_error(&voter).await;
        assert_eq!(error.kind, VoterErrorKind::WrongPass);
        assert!(!format!("{error} {error:?}").contains("wr0ngone"));
        let voter = Voter::new(settings(&server.url().replace("://", "://:tops3cret@")));
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
    }
}

on_every_server! {
    async fn password_comes_from_environment_or_reloaded_files(version) {
        // Cargo sets this one for every test; setting one of our own would be unsafe alongside other threads.
        let in_environment = std::env::var("CARGO_PKG_NAME").unwrap();
        let server = start(version.options().line(format!("requirepass {in_environment}")));
        let voter = voter_with_credentials(settings(&server.url()), password(PasswordSource::Env("CARGO_PKG_NAME".to_owned())));
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
        let voter = voter_with_credentials(settings(&server.url()), password(PasswordSource::Env("QUORATE_NO_SUCH".to_owned())));
        assert_eq!(poll_error_kind(&voter).await, VoterErrorKind::Credentials);

        let directory = tempfile::tempdir().unwrap();
        let current = directory.path().join("current");
        let previous = directory.path().join("previous");
        let mut credentials = password(PasswordSource::File(current.clone()));
        credentials.previous_password_file = Some(previous.clone());
        let voter = voter_with_credentials(settings(&server.url()), credentials);
        assert_eq!(poll_error_kind(&voter).await, VoterErrorKind::Credentials);
        std::fs::write(&current, "next\n").unwrap();
        assert_eq!(poll_error_kind(&voter).await, VoterErrorKind::WrongPass);
        std::fs::write(&previous, format!("{in_environment}\n")).unwrap();
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await), "the previous one still opens");
        let login = ["AUTH", &in_environment];
        server.commands(&[&login, &["CONFIG", "SET", "requirepass", "next"]]).unwrap();
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await), "a connection outlives the rotation");
        server.commands(&[&["AUTH", "next"], &["CLIENT", "KILL", "TYPE", "normal"]]).unwrap();
        std::fs::remove_file(&previous).unwrap();
        poll_voter(&voter, TEST_TIMEOUT).await;
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await), "and the next one uses the current password");
        assert_eq!(voter.warnings(&scope()).password, None);
        std::fs::remove_file(&current).unwrap();
        server.commands(&[&["AUTH", "next"], &["CLIENT", "KILL", "TYPE", "normal"]]).unwrap();
        poll_voter(&voter, TEST_TIMEOUT).await;
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await), "and the last known one where it cannot be read");
        assert_eq!(voter.warnings(&scope()).password.unwrap().kind, VoterErrorKind::Credentials);
        std::fs::write(&current, "next\n").unwrap();
        server.commands(&[&["AUTH", "next"], &["CLIENT", "KILL", "TYPE", "normal"]]).unwrap();
        poll_voter(&voter, TEST_TIMEOUT).await;
        assert!(is_observation(&poll_voter(&voter, TEST_TIMEOUT).await));
        assert_eq!(voter.warnings(&scope()).password, None);
    }
}

on_every_server! {
    async fn forbidden_election_does_not_affect_other_elections(version) {
        let rights = ACL_RULES.replace("~quorate:*", "~quorate:memory ~quorate:{app-*");
        let server = start(version.options().line(format!("user quorate on >secret {rights}")));
        let voter = Voter::new(settings(&server.url().replace("://", "://quorate:secret@")));
        assert!(is_observation(&poll_election(&voter, "app-0").await));
        // So many at a time that they share requests.
        let names: Vec<_> = (0..60).map(|number| format!("{}-{number}", if number % 7 == 3 { "other" } else { "app" })).collect();
        let replies = join_all(names.iter().map(|name| poll_election(&voter, name))).await;
        for (name, reply) in names.iter().zip(replies) {
            let error = reply.error.as_ref().map(|error| error.kind);
            let expected = name.starts_with("other").then_some(VoterErrorKind::NoPerm);
            assert_eq!((error, is_observation(&reply)), (expected, expected.is_none()), "{name}: {:?}", reply.error);
        }
    }
}

on_every_server! {
    async fn permission_error_suggests_acl_command(version) {
        let rights = ACL_RULES.replace(" +select", "");
        let server = start(version.options().line(format!("user quorate on >secret {rights}")));
        let url = format!("{}/3", server.url().replace("://", "://quorate:secret@"));
        let refused = poll_error(&Voter::new(settings(&url))).await;
        assert_eq!(refused.kind, VoterErrorKind::NoPerm);
        assert!(refused.to_string().contains("`ACL SETUSER quorate +select`"), "{refused}");
        server.command(&["ACL", "SETUSER", "quorate", "+select"]).unwrap();
        assert!(is_observation(&poll_voter(&Voter::new(settings(&url)), TEST_TIMEOUT).await));
    }
}

#[tokio::test]
async fn password_error_mentions_trailing_whitespace() {
    let server = start(quorate_testkit::Version::Redis70.options().line("requirepass tops3cret"));
    let file = tempfile::NamedTempFile::new().unwrap();
    for (text, has_blank) in [("tops3cret \n", true), ("tops3cret\n\n", true), ("wr0ng\n", false)] {
        std::fs::write(file.path(), text).unwrap();
        let voter = voter_with_credentials(
            settings(&server.url()),
            password(PasswordSource::File(file.path().to_owned())),
        );
        let refused = poll_error(&voter).await;
        assert_eq!(refused.kind, VoterErrorKind::WrongPass);
        assert_eq!(refused.to_string().contains("ends with a blank or line end"), has_blank, "{refused}");
        assert!(!refused.to_string().contains("tops3cret"), "{refused}");
    }
}
