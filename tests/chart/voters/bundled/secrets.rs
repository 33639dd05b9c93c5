//! A running voter follows its Secret, each time that its readiness probe runs.

use std::fs;

use quorate_testkit::Version;
use quorate_testkit::candidate::eventually;

use super::{BundledVoter, SERVERS, has_succeeded, script, start_joined_voters, start_subscriber, stop_hook};

impl BundledVoter {
    /// Updates the mounted Secret and runs the probe, as the kubelet does.
    fn mount(&self, password: &str, previous: &str) {
        fs::write(self.folder.path().join("password"), password).unwrap();
        fs::write(self.folder.path().join("previousPassword"), previous).unwrap();
        assert_eq!(self.may_vote(0), (true, String::new()));
    }

    /// Sets the scripts' clock, and runs the probe.
    fn probe_at(&self, seconds: u32) {
        fs::write(self.folder.path().join("uptime"), format!("{seconds}.00 0.00\n")).unwrap();
        assert_eq!(self.may_vote(0), (true, String::new()));
    }

    #[track_caller]
    fn assert_accepts_only(&self, expected: &[&str]) {
        for user in ["quorate", "probe"] {
            let mut accepted = vec!["sesame", "abracadabra", "second", "third", "", " "];
            accepted.retain(|password| self.accepts(user, password));
            assert_eq!(accepted, expected, "{user}: {}", self.log());
        }
    }
}

#[test]
fn rotation_applies_immediately_and_keeps_old_password_three_minutes() {
    for voter in start_joined_voters() {
        let mut candidate = start_subscriber(&voter);
        voter.probe_at(1000);
        voter.mount("second", "");
        voter.probe_at(1100);
        voter.mount("third", "abracadabra");
        voter.probe_at(1179);
        voter.assert_accepts_only(&["sesame", "abracadabra", "second", "third"]);
        voter.probe_at(1180);
        voter.assert_accepts_only(&["abracadabra", "second", "third"]);
        voter.probe_at(1280);
        voter.assert_accepts_only(&["abracadabra", "third"]);

        assert_eq!(voter.cli("quorate", "third", &["hget", "quorate:memory", ":floor"]), "7");
        assert!(candidate.0.try_wait().unwrap().is_none(), "connections stay");
        let log = voter.log();
        assert_eq!(log.matches("loaded the passwords").count(), 2, "{log}");
        assert!(!log.contains("sesame") && !log.contains("third"), "{log}");
    }
}

#[test]
fn invalid_secret_is_ignored_and_logged_once() {
    let voter = BundledVoter::start(Version::Valkey81);
    voter.probe_at(0);
    for (later, password, previous, reason) in [
        (1000, "", "second", "the key password of the Secret is empty"),
        (2000, "second", " ", "the key previousPassword of the Secret has nothing but blanks"),
    ] {
        voter.mount(password, previous);
        voter.probe_at(later);
        voter.assert_accepts_only(&["sesame", "abracadabra"]);
        assert_eq!(voter.log().matches(reason).count(), 1, "{}", voter.log());
    }
    voter.mount("second", "");
    voter.assert_accepts_only(&["sesame", "abracadabra", "second"]);
}

#[test]
fn only_pod_user_may_reconfigure_server() {
    let voters = SERVERS.map(BundledVoter::start);
    for voter in &voters {
        for user in ["quorate", "probe"] {
            for command in [["acl", "setuser", "other", "on"], ["config", "set", "maxmemory", "0"]] {
                assert!(voter.cli(user, "sesame", &command).contains("NOPERM"), "{user} {command:?}");
            }
        }
        let login = fs::read_to_string(voter.folder.path().join("pod-login")).unwrap();
        let password = login.split_whitespace().last().unwrap();
        assert_eq!(voters.iter().filter(|one| one.accepts("pod", password)).count(), 1);
        assert!(!voter.accepts("pod", "sesame") && !voter.log().contains(password));
    }
}

#[test]
fn pre_stop_hook_reaches_peers_with_previous_password() {
    let voters = start_joined_voters();
    let _candidate = start_subscriber(&voters[0]);
    fs::write(voters[0].folder.path().join("password"), "abracadabra").unwrap();
    let mut hook = stop_hook(&voters, 0, 600);
    eventually("it may stop", || has_succeeded(&mut hook));
}

#[test]
fn maxmemory_is_two_thirds_of_the_limit() {
    let mut voter = BundledVoter::start(Version::Valkey81);
    let has = |voter: &BundledVoter, size: &str| {
        voter.cli("probe", "sesame", &["info", "memory"]).contains(&format!("maxmemory_human:{size}"))
    };
    assert!(has(&voter, "64.00M"));
    voter.server.kill().unwrap();
    voter.server.wait().unwrap();
    let mut start = script(&voter.folder, voter.port, voter.program, "voter-start.sh");
    voter.server = start.env("MEMORY_LIMIT", "512").spawn().unwrap();
    eventually("it has more", || has(&voter, "341.00M"));
}
