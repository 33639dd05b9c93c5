//! Tests that need no voters. The driver is tested in crates/testing/sim.

#![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{EndReason, Now};

use crate::{CandidateInfo, DriverHandle, ElectionReason, Margins, StopDecision};

const TTL: Duration = Duration::from_secs(10);
const MARGINS: Margins =
    Margins { stop_grace: Duration::from_secs(3), fence_margin: Duration::from_millis(500) };

fn capture_log(action: impl FnOnce()) -> String {
    let (log, writer) = std::io::pipe().unwrap();
    let subscriber = tracing_subscriber::fmt().with_writer(std::sync::Mutex::new(writer)).finish();
    tracing::subscriber::with_default(subscriber, action);
    std::io::read_to_string(log).unwrap()
}

#[test]
fn stopping_work_after_soft_deadline_logs_jeopardy_once() {
    let now = clock::now();
    let elected_handle = || {
        let handle = DriverHandle::new(
            CandidateInfo { margins: MARGINS, ..CandidateInfo::example("orders", TTL) },
            now,
        );
        handle.elected(now, 7, now.at.plus(TTL), ElectionReason::Vacant);
        handle
    };
    let past_soft = Now { at: now.at.plus(TTL.saturating_sub(MARGINS.stop_grace)), ..now };

    let handle = elected_handle();
    assert_eq!(handle.for_work().seal_past_soft_deadline(now), StopDecision::MayContinue);
    let log = capture_log(|| {
        assert_eq!(handle.for_work().seal_past_soft_deadline(past_soft), StopDecision::RanOut);
        handle.report_jeopardy(past_soft);
    });
    assert_eq!(log.matches("in jeopardy").count(), 1, "{log}");
    assert_eq!(handle.for_work().seal_past_soft_deadline(past_soft), StopDecision::GivenUp);
    assert!(handle.holds(past_soft.at) && handle.claim().unwrap().sealed);

    let handle = elected_handle();
    handle.give_up(now, EndReason::Resigned);
    assert_eq!(
        handle.for_work().seal_past_soft_deadline(past_soft),
        StopDecision::GivenUp,
        "it was resigned, and did not run out"
    );
    handle.withdraw(now, EndReason::Lost, crate::Cause::Lapsed);
    assert_eq!(handle.for_work().seal_past_soft_deadline(past_soft), StopDecision::GivenUp);
}
