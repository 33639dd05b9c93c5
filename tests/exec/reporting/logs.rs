//! What an operator reads in the log of a service.

use std::os::unix::fs::MetadataExt;
use std::process::Command;

use quorate_testkit::candidate::{Launch, Voters, count};
use quorate_testkit::process::{quorate, stdout_of};

use crate::harness::{ExecFixture, STDERR_FILE};
use crate::{LONG_TTL, TTL};

#[test]
fn lapsed_lease_log_names_failing_voters() {
    let fixture = ExecFixture::new(TTL);
    let leader = fixture.exec("one", &[], "exec sleep 600");
    leader.wait_for_log("command started");
    fixture.voters.stop(1..3);
    let lost = &leader.wait_for_log("lost")[0];
    assert!(lost["level"] == "WARN" && lost["reason"] == "lapsed", "{lost}");
    assert!(lost["cause"].as_str().unwrap().contains("voters b and c did not answer"), "{lost}");
    assert!(lost["next"].as_str().unwrap().starts_with("the work stops"), "{lost}");
    assert!(count(&leader.log(), "in jeopardy") >= 1, "{}", leader.log());
}

#[test]
fn log_explains_loss_and_wait_after_voter_flush() {
    let voters = Voters::warmed_up(1, LONG_TTL);
    let leader = Launch::exec("one", voters.urls(), LONG_TTL, &[], &["sleep", "600"]).start();
    leader.wait_for_log("command started");
    // Another client's key keeps the leader from recovering its lease.
    let flush = "redis.call('FLUSHALL') return redis.call('SET', 'quorate:{orders}:lease', 'another')";
    voters.servers[0].command(&["EVAL", flush, "0"]).unwrap();
    assert!(leader.wait_for_log("lost")[0]["cause"].as_str().unwrap().contains("did not have the lease"));
    voters.servers[0].command(&["DEL", "quorate:{orders}:lease"]).unwrap();
    let waiting =
        leader.wait_for_log("waiting: the voters are new or have restarted, so the election begins in ");
    assert!(waiting[0]["hint"].as_str().unwrap().contains("a lease that the voters have lost"));
}

#[test]
fn freeze_protection_is_logged_only_at_debug() {
    let fixture = ExecFixture::new(LONG_TTL);
    for level in ["info", "debug"] {
        let candidate = fixture
            .launch(&format!("at-{level}"), &[], "exec sleep 600")
            .without("--log-level")
            .without("info")
            .environment("QUORATE_LOG_LEVEL", level)
            .start();
        let line = &candidate.wait_for_log("protections")[0];
        assert_eq!(line["if_all_of_us_is_frozen"].is_string(), level == "debug", "{line}");
    }
}

#[test]
fn syslog_priority_prefix_requires_matching_journal_stream() {
    let fixture = ExecFixture::new(LONG_TTL);
    let file = fixture.stderr_file().metadata().unwrap();
    for inode in [file.ino() + 1, file.ino()] {
        assert!(!fixture.read_file(STDERR_FILE).contains("<4>"));
        let mut command = quorate(&["exec", "--election=orders", "--on-exit=exit"], fixture.voters.urls());
        command.args(["--watchdog=none", "--listen=127.0.0.1:0", "--", "true"]);
        stdout_of(
            command.env("JOURNAL_STREAM", format!("{}:{inode}", file.dev())).stderr(fixture.stderr_file()),
        );
    }
    let log = fixture.read_file(STDERR_FILE);
    assert!(log.lines().any(|line| line.starts_with("<4>{") && line.contains("reduced safety")), "{log}");
    assert!(log.lines().any(|line| line.starts_with("<6>{") && line.contains("elected")), "{log}");
}

/// A journald in namespaces of its own. The shell sets the variable, as systemd does for a service.
#[test]
#[ignore = "tier 3: needs systemd-journald and root"]
fn journalctl_filters_warnings_and_config_errors_by_priority() {
    const SCRIPT: &str = r#"
        for folder in /run /var/log /etc; do mount -t tmpfs tmpfs $folder; done
        mkdir /etc/systemd; printf '[Journal]\nReadKMsg=no\nAudit=\n' >/etc/systemd/journald.conf
        tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
        /lib/systemd/systemd-journald >&2 &
        until [ -S /run/systemd/journal/stdout ]; do sleep 0.1; done
        service() { systemd-cat -t quorate sh -c 'JOURNAL_STREAM=$(stat -Lc %d:%i /dev/stderr) exec "$@"' sh "$@"; }
        service "$0" exec --voter "$1" --election orders --listen 127.0.0.1:0 --on-exit exit -- true
        service "$0" run --ttl 5
        until journalctl -t quorate | grep -q 'must be given'; do sleep 0.1; done
        journalctl -t quorate -p warning -o cat"#;

    let voters = Voters::warmed_up(1, LONG_TTL);
    let mut command = Command::new("timeout");
    command.args([
        "--signal=KILL",
        "60",
        "unshare",
        "--mount-proc",
        "--pid",
        "--kill-child",
        "sh",
        "-c",
        SCRIPT,
    ]);
    let warnings = stdout_of(command.arg(quorate_testkit::program()).arg(voters.servers[0].url()));

    assert!(warnings.starts_with('{') && warnings.contains("there is one voter"), "{warnings}");
    assert!(
        warnings.contains("\nquorate: election must be given") && !warnings.contains("INFO"),
        "{warnings}"
    );
}
