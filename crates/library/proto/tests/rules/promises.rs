//! Rules 10 and 12: what a verification promises, and how that delays the release.

use std::time::Duration;

use quorate_proto::{Bug, Cooldown, EndReason, Event, Mutation, default_fence_margin};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::only_without;

const ALL: Duration = Duration::MAX;
/// Longer than a handover takes.
const SOON: Duration = Duration::from_millis(200);

/// Verifies the leader, which is participant 0, and asks it for a promise.
fn promise(lab: &mut Lab, at_most: Duration) -> Option<Duration> {
    lab.send_event(0, Event::Verify { request: 1 });
    lab.pass(2 * ONE_WAY);
    let now = lab.moment(0);
    let term = lab.terms(0)[0];
    lab.participants[0].candidate.as_mut().unwrap().promise(now, term, at_most, default_fence_margin(TTL))
}

/// How long it takes until the standby leads.
fn handover(lab: &mut Lab) -> Duration {
    lab.pass_until(2 * TTL, |lab| lab.leads(1))
}

#[test]
fn a_handover_waits_for_the_promised_time_and_the_fence_margin() {
    only_without(Bug::ReleaseWithinPromise, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        let promised = promise(&mut lab, ALL).unwrap();
        assert!(promised > TTL * 9 / 10, "{promised:?}");
        lab.resign(0, Cooldown::ForGood);
        let took = handover(&mut lab);
        assert_eq!(lab.end_reasons(0), [EndReason::Resigned]);
        (promised + default_fence_margin(TTL)..TTL).contains(&took)
    });
}

#[test]
fn a_leader_that_steps_down_keeps_its_promise() {
    only_without(Bug::PromiseEndsWithLeadership, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        let promised = promise(&mut lab, TTL / 2).unwrap();
        lab.participants[0].wall_ahead = Duration::from_secs(1);
        let took = lab.pass_until(TTL, |lab| lab.leads(1) || lab.terms(0).len() == 2);
        assert_eq!(lab.end_reasons(0), [EndReason::ClockDiverged]);
        took >= promised
    });
}

#[test]
fn callers_cannot_prolong_a_handover_beyond_a_ttl() {
    only_without(Bug::PromiseWhileStopping, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        promise(&mut lab, ALL).unwrap();
        lab.resign(0, Cooldown::ForGood);
        for _ in 0..10 {
            promise(&mut lab, ALL);
            lab.pass(TTL / 10);
        }
        lab.leads(1)
    });
}

#[test]
fn a_short_promise_delays_little_and_takes_no_longer_one_back() {
    for (asked, longest) in [([TTL / 10, TTL / 20], TTL / 10), ([TTL / 20, TTL / 2], TTL / 2)] {
        let mut lab = Lab::with_standby(3, Mutation::none());
        assert_eq!(asked.map(|at_most| promise(&mut lab, at_most)), asked.map(Some));
        lab.resign(0, Cooldown::ForGood);
        let took = handover(&mut lab);
        assert!((longest..longest + default_fence_margin(TTL) + SOON).contains(&took), "{took:?}");
    }
}

#[test]
fn work_that_outlasts_the_promise_still_delays_the_release() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    lab.keep_working(0);
    promise(&mut lab, ALL).unwrap();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(2 * TTL);
    assert_eq!(lab.leaders(), [0]);
    lab.send_event(0, Event::WorkStopped);
    assert!(handover(&mut lab) < SOON);
}

#[test]
fn a_promise_holds_after_a_crash_and_without_voters() {
    let faults: [fn(&mut Lab); 2] = [|lab| lab.crash(0), |lab| lab.cut(0, 0..3, Link::Cut)];
    for fault in faults {
        let mut lab = Lab::with_standby(3, Mutation::none());
        let promised = promise(&mut lab, ALL).unwrap();
        lab.resign(0, Cooldown::ForGood);
        fault(&mut lab);
        assert!(handover(&mut lab) > promised);
    }
}

#[test]
fn nothing_is_promised_for_another_term() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    let now = lab.moment(0);
    let term = lab.terms(0)[0];
    for (participant, term) in [(0, term - 1), (1, term)] {
        let candidate = lab.participants[participant].candidate.as_mut().unwrap();
        assert_eq!(candidate.promise(now, term, ALL, Duration::ZERO), None);
    }
    lab.resign(0, Cooldown::ForGood);
    assert!(handover(&mut lab) < SOON);
}
