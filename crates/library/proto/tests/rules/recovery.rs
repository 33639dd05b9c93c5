//! A leader keeps its lease through a restart of its only voter (protocol.md §13).

use std::time::Duration;

use quorate_proto::{
    Action, Bug, CandidateSettings, Cooldown, EndReason, Event, GrantTerm, Mutation, Operation, ResetKind,
    ResetPolicy, TrustServers, observer_wait,
};

use super::assert_only_with_bug;
use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};

const SECOND: Duration = Duration::from_secs(1);
const VOTER_TIMEOUT: Duration = Duration::from_millis(500);

/// Whether candidate 0 still has its first leadership, long after its last renewal so far.
fn keeps_its_term(sim: &mut Simulator) -> bool {
    sim.advance(2 * TTL);
    sim.leads(0) && sim.end_reasons(0).is_empty()
}

fn is_adopt(_: usize, _: usize, operation: &Operation) -> bool {
    matches!(operation, Operation::Grant { term: GrantTerm::Adopt(_), .. })
}

#[test]
fn leader_keeps_term_through_single_voter_restart() {
    for tenths in 0..25 {
        for outage in [Duration::ZERO, SECOND, 4 * SECOND] {
            let mut sim = Simulator::with_standby(1, Mutation::none());
            sim.advance(SECOND / 10 * tenths);
            sim.set_links_for_all([0], Link::Refused);
            sim.advance(outage);
            if tenths % 2 == 0 {
                sim.restart_empty(0);
            } else {
                sim.restart_with_data(0);
            }
            sim.set_links_for_all([0], Link::Up);
            assert!(keeps_its_term(&mut sim), "{tenths}, {outage:?}: {:?}", sim.end_reasons(0));
            let term = sim.terms(0)[0];
            assert!(sim.participants[0].reported.contains(&Action::Recovered { term }));
            assert_eq!(sim.observe(0).term, term);
            assert!([sim.resets(0), sim.resets(1)].concat().contains(&ResetKind::Forgotten));
        }
    }
}

#[test]
fn leader_keeps_term_when_backup_changes_replication_id() {
    let mut sim = Simulator::with_standby(1, Mutation::none());
    sim.servers[0].uptime = 100 * TTL;
    sim.servers[0].run.history = sim.fresh_run().history;
    assert!(keeps_its_term(&mut sim));
}

#[test]
fn lock_survives_restart_of_only_voter_before_first_poll() {
    let mut sim = Simulator::with_leader(1, 2, Mutation::none());
    sim.start_expecting_free(1, "lock");
    sim.advance_until(SECOND, |sim| sim.leads(1));
    sim.restart_empty(0);
    assert!(keeps_its_term(&mut sim));
    assert_eq!(sim.end_reasons(1), []);
}

#[test]
fn verification_succeeds_after_lease_is_recovered_at_restarted_voter() {
    let mut sim = Simulator::with_standby(1, Mutation::none());
    sim.restart_empty(0);
    sim.send_event(0, Event::Verify { request: 1 });
    sim.advance(20 * ONE_WAY_DELAY);
    assert!(
        sim.participants[0].reported.contains(&Action::Verified { request: 1, term: Some(sim.terms(0)[0]) })
    );
}

#[test]
fn recovered_lease_is_handed_over_at_once() {
    let mut sim = Simulator::with_standby(1, Mutation::none());
    sim.restart_empty(0);
    sim.advance(2 * SECOND);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance_until(SECOND, |sim| sim.leads(1));
    assert!(sim.terms(1)[0] > sim.terms(0)[0]);
}

#[test]
fn lease_is_not_recovered_after_data_loss_with_three_voters() {
    assert_only_with_bug(Bug::RecoveryWithSeveralVoters, |planted| {
        let mut sim = Simulator::with_standby(3, planted);
        let since = sim.now();
        (0..3).for_each(|voter| sim.restart_empty(voter));
        sim.advance(SECOND);
        sim.count_requests(since, is_adopt) > 0
    });
}

/// Without `INFO`, a restart looks like another server. So the leader steps down without a further poll.
#[test]
fn lease_is_not_recovered_after_trusted_server_loses_data() {
    assert_only_with_bug(Bug::RecoveryAtTrustedServer, |planted| {
        let mut sim = Simulator::new(1, 1, planted).trusting(TrustServers::Data);
        sim.start(0);
        sim.advance(2 * TTL);
        sim.restart_empty(0);
        sim.send_event(0, Event::Verify { request: 1 });
        sim.advance(3 * ONE_WAY_DELAY);
        sim.leads(0)
    });
}

#[test]
fn lease_is_not_recovered_if_data_loss_policy_is_halt() {
    assert_only_with_bug(Bug::RecoveryDespiteHalt, |planted| {
        let mut sim = Simulator::new(1, 1, planted);
        sim.start_with(0, CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() });
        sim.advance(2 * TTL);
        sim.restart_empty(0);
        keeps_its_term(&mut sim)
    });
}

/// The old primary may still respond to a standby, and give it a higher term.
#[test]
fn lease_is_not_recovered_after_redis_failover() {
    assert_only_with_bug(Bug::RecoveryAtAnotherServer, |planted| {
        let mut sim = Simulator::with_standby(1, planted);
        sim.restart_with_data(0);
        sim.servers[0].uptime = 3 * SECOND;
        keeps_its_term(&mut sim)
    });
}

/// The second server has only just started, so it passes for a restart.
#[test]
fn leader_steps_down_if_address_reverts_to_old_server() {
    let mut sim = Simulator::with_leader(1, 1, Mutation::none());
    let first = (sim.voters[0].clone(), sim.servers[0]);
    sim.restart_empty(0);
    sim.advance(SECOND);
    assert!(sim.leads(0));
    (sim.voters[0], sim.servers[0]) = first;
    sim.advance(SECOND);
    assert_eq!(sim.end_reasons(0), [EndReason::Lost]);
}

/// The pause precedes the leader's first poll, so that the usual check of the clocks has nothing to compare.
#[test]
fn lease_is_not_recovered_after_machine_was_paused() {
    assert_only_with_bug(Bug::RecoveryWithoutClockCheck, |planted| {
        let mut sim = Simulator::new(1, 2, planted);
        sim.participants[0].ahead = 2 * TTL;
        sim.start(0);
        sim.advance_until(2 * TTL, |sim| sim.leads(0));
        sim.start(1);
        sim.advance_with_paused(0, 2 * TTL);
        assert!(sim.leads(1));
        sim.crash(1);
        sim.restart_empty(0);
        sim.participants[0].ahead = Duration::ZERO;
        keeps_its_term(&mut sim)
    });
}

/// A backward step of the clock could hide a pause.
#[test]
fn lease_is_not_recovered_if_voter_clock_fell_behind() {
    assert_only_with_bug(Bug::RecoveryWithoutClockCheck, |planted| {
        let mut sim = Simulator::with_standby(1, planted);
        sim.restart_empty(0);
        sim.servers[0].time_us = 1_000_000_u64.wrapping_neg();
        keeps_its_term(&mut sim)
    });
}

/// A rival with half the TTL has led, and a second loss of data has erased every trace of it.
#[test]
fn lease_is_not_recovered_after_outage_of_half_ttl() {
    assert_only_with_bug(Bug::RecoveryAfterLongOutage, |planted| {
        let mut sim = Simulator::with_leader(1, 2, planted);
        sim.set_links(0, [0], Link::Refused);
        sim.restart_empty(0);
        sim.try_lock(1, TTL / 2, observer_wait(TTL / 2) + SECOND).unwrap();
        sim.restart_empty(0);
        sim.set_links(0, [0], Link::Up);
        keeps_its_term(&mut sim)
    });
}

#[test]
fn lease_is_not_recovered_if_another_candidate_led_meanwhile() {
    assert_only_with_bug(Bug::RecoveryOverGrant, |planted| {
        let mut sim = Simulator::with_leader(1, 2, planted);
        sim.set_links(0, [0], Link::Refused);
        sim.restart_empty(0);
        sim.try_lock(1, SECOND, 3 * SECOND).unwrap();
        sim.set_links(0, [0], Link::Up);
        keeps_its_term(&mut sim)
    });
}

#[test]
fn leader_steps_down_if_lease_recovery_times_out() {
    assert_only_with_bug(Bug::RecoveryWithoutDeadline, |planted| {
        let mut sim = Simulator::with_standby(1, planted);
        let since = sim.now();
        sim.set_links(0, [0], Link::NonPollResponsesHeld);
        sim.restart_empty(0);
        sim.advance_until(SECOND, |sim| sim.count_requests(since, is_adopt) > 0);
        sim.advance(VOTER_TIMEOUT);
        sim.deliver_held(0);
        sim.leads(0)
    });
}
