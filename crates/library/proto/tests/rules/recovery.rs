//! A leader keeps its lease through a restart of its only voter (protocol.md §13).

use std::time::Duration;

use quorate_proto::{
    Action, Bug, CandidateSettings, Cooldown, EndReason, Event, GrantTerm, Mutation, Operation, ResetKind,
    ResetPolicy, TrustServers, observer_wait,
};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::only_with;

const SECOND: Duration = Duration::from_secs(1);
const VOTER_TIMEOUT: Duration = Duration::from_millis(500);

/// Whether candidate 0 still has its first leadership, long after its last renewal so far.
fn keeps_its_term(lab: &mut Lab) -> bool {
    lab.pass(2 * TTL);
    lab.leads(0) && lab.end_reasons(0).is_empty()
}

fn is_adopt(_: usize, _: usize, operation: &Operation) -> bool {
    matches!(operation, Operation::Grant { term: GrantTerm::Adopt(_), .. })
}

#[test]
fn leader_keeps_its_term_through_a_restart_at_any_instant() {
    for tenths in 0..25 {
        for outage in [Duration::ZERO, SECOND, 4 * SECOND] {
            let mut lab = Lab::with_standby(1, Mutation::none());
            lab.pass(SECOND / 10 * tenths);
            lab.cut_for_all([0], Link::Refused);
            lab.pass(outage);
            if tenths % 2 == 0 {
                lab.restart_empty(0);
            } else {
                lab.restart_with_data(0);
            }
            lab.cut_for_all([0], Link::Up);
            assert!(keeps_its_term(&mut lab), "{tenths}, {outage:?}: {:?}", lab.end_reasons(0));
            let term = lab.terms(0)[0];
            assert!(lab.participants[0].reported.contains(&Action::Recovered { term }));
            assert_eq!(lab.observe(0).term, term);
            assert!([lab.resets(0), lab.resets(1)].concat().contains(&ResetKind::Forgotten));
        }
    }
}

#[test]
fn leader_keeps_its_term_through_a_backup() {
    let mut lab = Lab::with_standby(1, Mutation::none());
    lab.servers[0].uptime = 100 * TTL;
    lab.servers[0].run.history = lab.fresh_run().history;
    assert!(keeps_its_term(&mut lab));
}

#[test]
fn lock_recovers_before_its_first_poll() {
    let mut lab = Lab::with_leader(1, 2, Mutation::none());
    lab.start_expecting_free(1, "lock");
    lab.pass_until(SECOND, |lab| lab.leads(1));
    lab.restart_empty(0);
    assert!(keeps_its_term(&mut lab));
    assert_eq!(lab.end_reasons(1), []);
}

#[test]
fn verification_succeeds_after_the_recovery() {
    let mut lab = Lab::with_standby(1, Mutation::none());
    lab.restart_empty(0);
    lab.send_event(0, Event::Verify { request: 1 });
    lab.pass(20 * ONE_WAY);
    assert!(
        lab.participants[0].reported.contains(&Action::Verified { request: 1, term: Some(lab.terms(0)[0]) })
    );
}

#[test]
fn recovered_lease_is_handed_over_at_once() {
    let mut lab = Lab::with_standby(1, Mutation::none());
    lab.restart_empty(0);
    lab.pass(2 * SECOND);
    lab.resign(0, Cooldown::ForGood);
    lab.pass_until(SECOND, |lab| lab.leads(1));
    assert!(lab.terms(1)[0] > lab.terms(0)[0]);
}

#[test]
fn no_recovery_with_three_voters() {
    only_with(Bug::RecoveryWithSeveralVoters, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        let since = lab.now();
        (0..3).for_each(|voter| lab.restart_empty(voter));
        lab.pass(SECOND);
        lab.count_asked(since, is_adopt) > 0
    });
}

/// Without `INFO`, a restart looks like another server. So the leader steps down without a further poll.
#[test]
fn no_recovery_at_a_trusted_server() {
    only_with(Bug::RecoveryAtTrustedServer, |planted| {
        let mut lab = Lab::new(1, 1, planted).trusting(TrustServers::Data);
        lab.start(0);
        lab.pass(2 * TTL);
        lab.restart_empty(0);
        lab.send_event(0, Event::Verify { request: 1 });
        lab.pass(3 * ONE_WAY);
        lab.leads(0)
    });
}

#[test]
fn no_recovery_if_the_policy_is_halt() {
    only_with(Bug::RecoveryDespiteHalt, |planted| {
        let mut lab = Lab::new(1, 1, planted);
        lab.start_with(0, CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() });
        lab.pass(2 * TTL);
        lab.restart_empty(0);
        keeps_its_term(&mut lab)
    });
}

/// The old primary may still respond to a standby, and give it a higher term.
#[test]
fn no_recovery_after_a_failover() {
    only_with(Bug::RecoveryAtAnotherServer, |planted| {
        let mut lab = Lab::with_standby(1, planted);
        lab.restart_with_data(0);
        lab.servers[0].uptime = 3 * SECOND;
        keeps_its_term(&mut lab)
    });
}

/// The second server has only just started, so it passes for a restart.
#[test]
fn leader_steps_down_if_the_address_leads_back_to_the_first_server() {
    let mut lab = Lab::with_leader(1, 1, Mutation::none());
    let first = (lab.voters[0].clone(), lab.servers[0]);
    lab.restart_empty(0);
    lab.pass(SECOND);
    assert!(lab.leads(0));
    (lab.voters[0], lab.servers[0]) = first;
    lab.pass(SECOND);
    assert_eq!(lab.end_reasons(0), [EndReason::Lost]);
}

/// The pause precedes the leader's first poll, so that the usual check of the clocks has nothing to compare.
#[test]
fn no_recovery_after_the_machine_was_paused() {
    only_with(Bug::RecoveryWithoutClockCheck, |planted| {
        let mut lab = Lab::new(1, 2, planted);
        lab.participants[0].ahead = 2 * TTL;
        lab.start(0);
        lab.pass_until(2 * TTL, |lab| lab.leads(0));
        lab.start(1);
        lab.pass_without(0, 2 * TTL);
        assert!(lab.leads(1));
        lab.crash(1);
        lab.restart_empty(0);
        lab.participants[0].ahead = Duration::ZERO;
        keeps_its_term(&mut lab)
    });
}

/// A step back could hide a pause.
#[test]
fn no_recovery_if_the_clock_of_the_voter_fell_behind() {
    only_with(Bug::RecoveryWithoutClockCheck, |planted| {
        let mut lab = Lab::with_standby(1, planted);
        lab.restart_empty(0);
        lab.servers[0].time_us = 1_000_000_u64.wrapping_neg();
        keeps_its_term(&mut lab)
    });
}

/// A rival with half the TTL has led, and a second loss of data has erased every trace of it.
#[test]
fn no_recovery_after_half_a_ttl() {
    only_with(Bug::RecoveryAfterLongOutage, |planted| {
        let mut lab = Lab::with_leader(1, 2, planted);
        lab.cut(0, [0], Link::Refused);
        lab.restart_empty(0);
        lab.try_lock(1, TTL / 2, observer_wait(TTL / 2) + SECOND).unwrap();
        lab.restart_empty(0);
        lab.cut(0, [0], Link::Up);
        keeps_its_term(&mut lab)
    });
}

#[test]
fn no_recovery_if_the_name_was_granted_and_released() {
    only_with(Bug::RecoveryOverGrant, |planted| {
        let mut lab = Lab::with_leader(1, 2, planted);
        lab.cut(0, [0], Link::Refused);
        lab.restart_empty(0);
        lab.try_lock(1, SECOND, 3 * SECOND).unwrap();
        lab.cut(0, [0], Link::Up);
        keeps_its_term(&mut lab)
    });
}

#[test]
fn leader_steps_down_if_the_adoption_is_not_acknowledged_in_time() {
    only_with(Bug::RecoveryWithoutDeadline, |planted| {
        let mut lab = Lab::with_standby(1, planted);
        let since = lab.now();
        lab.cut(0, [0], Link::OnlyObservationsAnswered);
        lab.restart_empty(0);
        lab.pass_until(SECOND, |lab| lab.count_asked(since, is_adopt) > 0);
        lab.pass(VOTER_TIMEOUT);
        lab.deliver_held(0);
        lab.leads(0)
    });
}
