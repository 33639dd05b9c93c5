//! A job that starts inside a service leaves the service's settings alone.

use std::fs;

use quorate_testkit::candidate::{Launch, count};

use crate::LONG_TTL;
use crate::harness::ExecFixture;

/// A migration in the environment of the service `orders`.
fn migration(fixture: &ExecFixture, options: &[&str], line: &str) -> Launch {
    let launch = fixture.launch("job", &[&["--on-exit", "exit"], options].concat(), line);
    launch.election("migrate").environment("QUORATE_ELECTION", "orders")
}

#[test]
fn job_ignores_service_variables_and_reports_the_time_limit() {
    let fixture = ExecFixture::new(LONG_TTL);
    for (options, warnings) in [(&[][..], 1), (&["--hold-at-most=1h"], 0)] {
        let job = migration(&fixture, options, "sleep 0.5; exit 7")
            .environment("QUORATE_LIMIT", "2")
            .environment("QUORATE_HOLD_AT_MOST", "1ms")
            .environment("QUORATE_HEALTH_CMD", &format!("touch {}", fixture.file("checked")))
            .environment("QUORATE_HEALTH_INTERVAL", "100ms");
        let (code, log) = job.start().wait_for_exit();
        assert_eq!((code, count(&log, "QUORATE_HOLD_AT_MOST is ignored")), (Some(7), warnings), "{log}");
        assert!(!fixture.path("checked").exists());
    }
}

#[test]
fn only_jobs_fall_back_from_busy_inherited_port() {
    let fixture = ExecFixture::new(LONG_TTL);
    let service = fixture.exec("service", &[], "exec sleep 600");
    let address = service.address.to_string();
    let inheriting = |launch: Launch| {
        let launch = launch.without("--listen").without("127.0.0.1:0");
        launch.environment("QUORATE_HTTP_LISTEN", &address).environment("QUORATE_ADVERTISE", &address)
    };
    let state_dir = format!("--state-dir={}", fixture.file(""));
    for options in [&[][..], &[state_dir.as_str()], &[&state_dir, "--acquire-timeout=1m"]] {
        let job = inheriting(migration(&fixture, options, "exec sleep 600")).start();
        job.wait_for_log("command started");
        assert_eq!(job.status()["leader"]["address"], job.address.to_string());
        job.terminate();
    }
    for refused in [
        migration(&fixture, &[], "true").listen(&address),
        inheriting(fixture.launch("service", &["--on-exit=exit"], "true")),
        inheriting(
            fixture
                .launch("pod", &["--once", "--state-dir", &fixture.file("")], "true")
                .election_by_variable(),
        ),
    ] {
        assert!(refused.assert_refused(1).contains("cannot be bound"));
    }
}

#[test]
fn job_does_not_write_other_elections_status_file() {
    let fixture = ExecFixture::new(LONG_TTL);
    fs::write(
        fixture.path("config"),
        format!("{{election: orders, statusFile: {}}}", fixture.file("status")),
    )
    .unwrap();
    for (election, code) in [("migrate", 1), ("orders", 0)] {
        let work = ["test", "-e", &fixture.file("status")];
        let job =
            Launch::exec("job", fixture.voters.urls(), LONG_TTL, &["--once", "--hold-at-least=0"], &work);
        let job = job.election(election).environment("QUORATE_CONFIG", &fixture.file("config"));
        assert_eq!(job.environment("QUORATE_ELECTION", "orders").start().wait_for_exit().0, Some(code));
    }
}

#[test]
#[ignore = "tier 2"]
fn job_ignores_on_lost_of_service() {
    let fixture = ExecFixture::with_wide_fence_margin();
    let job = fixture.launch("job", &["--on-exit=exit"], "exec sleep 600");
    let job = job.environment("QUORATE_ON_LOST", "restandby").start();
    job.wait_for_log("command started");
    fixture.voters.stop(0..2);
    assert_eq!(job.wait_for_exit().0, Some(124));
}
