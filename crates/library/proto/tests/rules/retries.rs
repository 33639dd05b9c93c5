//! No request is repeated without a pause, and nothing is remembered for too long or dropped too early.

use std::time::Duration;

use quorate_proto::{
    Action, CandidateSettings, Cooldown, Event, GrantTerm, Mutation, Operation, ResetKind, ResetPolicy,
    observer_wait,
};

use super::lab::{Link, ONE_WAY_DELAY, Simulator, TTL};

const MS: Duration = Duration::from_millis(1);

fn halts(sim: &Simulator, participant: usize) -> usize {
    let reported = sim.participants[participant].reported.iter();
    reported.filter(|action| matches!(action, Action::Halted { .. })).count()
}

fn adopts(sim: &Simulator, since: Duration, of: usize) -> usize {
    sim.count_requests(since, |_, voter, op| {
        voter == of && matches!(op, Operation::Grant { term: GrantTerm::Adopt(_), .. })
    })
}

#[test]
fn a_voter_that_refuses_to_be_adopted_is_not_asked_again_and_again() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.restart_empty(2);
    sim.set_foreign_key(2, TTL);
    sim.set_links(0, 0..3, Link::ResponsesHeld);
    let since = sim.now();
    sim.advance_with_slow_responses(0, 2 * TTL / 5);
    let requests = adopts(&sim, since, 2);
    assert!(requests <= 20, "{requests} adopts in four seconds");
}

#[test]
fn an_adopt_that_fails_at_once_is_not_repeated_at_once() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.restart_empty(2);
    sim.set_links(0, 0..2, Link::ResponsesHeld);
    sim.set_links(0, [2], Link::WritesFail);
    let since = sim.now();
    sim.advance_with_slow_responses(0, 2 * TTL / 5);
    let requests = adopts(&sim, since, 2);
    assert!(requests <= 20, "{requests} adopts in four seconds");
}

#[test]
fn a_join_that_fails_at_once_is_not_repeated_at_once() {
    let mut sim = Simulator::new(3, 1, Mutation::none());
    sim.start(0);
    sim.advance(observer_wait(TTL) - TTL / 10);
    sim.set_links(0, 0..3, Link::WritesFail);
    sim.advance_with_slow_responses(0, TTL / 2);
    let requests =
        sim.count_requests(Duration::ZERO, |_, voter, op| voter == 0 && matches!(op, Operation::Join { .. }));
    assert!(requests <= 20, "{requests} joins in less than five seconds");
}

#[test]
fn a_first_start_whose_joins_got_half_way_is_still_a_first_start() {
    let mut sim = Simulator::new(3, 1, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() };
    sim.start_with(0, settings);
    sim.advance(observer_wait(TTL) - TTL / 100);
    sim.set_links(0, [1, 2], Link::OnlyObserve);
    sim.advance(TTL / 5);
    sim.set_links(0, [1, 2], Link::Up);
    sim.advance(5 * TTL);
    assert_eq!((halts(&sim, 0), sim.leads(0)), (0, true));
}

#[test]
fn a_first_epoch_whose_founder_died_half_way_is_completed_without_an_alarm() {
    let mut sim = Simulator::new(3, 2, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() };
    sim.set_links(0, [1, 2], Link::OnlyObserve);
    sim.start_with(0, settings);
    sim.advance(TTL / 5);
    assert_eq!((0..3).filter(|&voter| sim.observe(voter).memory.has_floor).count(), 1);
    sim.start_with(1, settings);
    sim.advance(TTL / 100);
    sim.crash(0);
    sim.advance(2 * TTL);
    assert_eq!((halts(&sim, 1), sim.resets(1), sim.leads(1)), (0, vec![ResetKind::First], true));
}

#[test]
fn a_second_halt_is_reported_too() {
    let mut sim = Simulator::new(3, 1, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() };
    sim.start_with(0, settings);
    sim.advance(2 * TTL);
    for round in 1..=2 {
        (0..3).for_each(|voter| sim.restart_empty(voter));
        sim.advance(3 * TTL);
        assert_eq!((halts(&sim, 0), sim.leads(0)), (round, false));
        // The operator ends the halt, and starts the candidates again.
        sim.crash(0);
        for voter in 0..3 {
            sim.set_term_floor(voter, 1_900_000_000_000 + round as u64 * 1_000_000_000);
        }
        sim.start_with(0, settings);
        sim.advance(TTL + TTL / 5);
        assert!(sim.leads(0));
    }
}

#[test]
fn a_voter_that_stayed_silent_is_not_asked_by_the_next_attempt() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    sim.set_links(1, [0], Link::NoConfirm);
    sim.set_links(1, [2], Link::ResponsesHeld);
    sim.resign(0, Cooldown::Indefinite);
    sim.crash(0);
    sim.advance_with_slow_responses(1, 2 * TTL);
    let failures =
        sim.participants[1].reported.iter().filter(|action| matches!(action, Action::AttemptFailed));
    assert!(sim.leads(1), "{} attempts failed", failures.count());
}

#[test]
fn a_poll_that_was_lost_says_nothing_against_a_later_one_that_was_answered() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.start(1);
    sim.advance(TTL);
    sim.set_links(1, [0], Link::Cut);
    let polls = |sim: &Simulator| {
        sim.count_requests(Duration::ZERO, |sender_index, voter, _| (sender_index, voter) == (1, 0))
    };
    let before = polls(&sim);
    sim.advance_until(TTL, |sim| polls(sim) > before);
    sim.set_links(1, 0..3, Link::ResponsesHeld);
    sim.advance_with_slow_responses(1, MS);
    sim.send_event(1, Event::ReleaseNotification { voter: 0, released: None });
    sim.advance_with_slow_responses(1, 5 * MS);
    assert!(sim.participants[1].candidate.as_ref().unwrap().voter(0).reachable);
    for ms in 0..1_500 {
        sim.advance(MS);
        assert!(sim.participants[1].candidate.as_ref().unwrap().voter(0).reachable, "after {ms} ms");
        sim.deliver_held(1);
    }
}

#[test]
fn lost_polls_before_a_sleep_and_after_it_are_not_a_long_silence() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    // Only candidate 1 reaches voter 4, which lost its data. It loses two others briefly, before and after a sleep.
    sim.set_links(0, [4], Link::Cut);
    sim.set_links(1, [0, 1], Link::Cut);
    sim.restart_empty(4);
    sim.advance(TTL / 10);
    sim.advance_with_paused(1, 5 * TTL);
    sim.advance(TTL / 5);
    assert_eq!(sim.resets(1), []);
    assert!(sim.leads(0));
    // While the candidate is awake, the same silence counts once it has lasted.
    sim.advance(3 * TTL);
    assert_eq!(sim.resets(1), [ResetKind::Unreadable]);
}

#[test]
fn an_attempt_after_a_failed_one_does_not_start_from_what_the_failed_one_changed() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    sim.set_links(1, 0..5, Link::ResponsesHeld);
    sim.resign(0, Cooldown::Indefinite);
    sim.crash(0);
    let since = sim.now();
    let grants =
        |sim: &Simulator| sim.count_requests(since, |_, _, op| matches!(op, Operation::Grant { .. }));
    while grants(&sim) == 0 {
        sim.advance_with_slow_responses(1, MS);
    }
    sim.advance(ONE_WAY_DELAY);
    sim.restart_with_data(0);
    sim.advance_with_slow_responses(1, TTL);
    assert!(sim.leads(1));
    let failed =
        sim.participants[1].reported.iter().filter(|action| matches!(action, Action::AttemptFailed)).count();
    assert_eq!(failed, 1);
}

#[test]
fn work_that_was_not_asked_to_stop_is_not_taken_for_stopped() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.ignore_stop_requests(0);
    sim.send_event(0, Event::WorkStopped);
    let released = sim.count_requests(Duration::ZERO, |_, _, op| matches!(op, Operation::Release { .. }));
    assert_eq!((sim.leads(0), released), (true, 0));
}

#[test]
fn two_first_starts_at_once_are_not_a_forgetting() {
    let mut sim = Simulator::new(3, 2, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() };
    sim.start_with(0, settings);
    sim.start_with(1, settings);
    // Candidate 1 sees the other candidate's floor at voter 0, and still none at the other voters.
    sim.set_links(0, [1, 2], Link::OnlyObserve);
    sim.set_links(1, 0..3, Link::OnlyObserve);
    sim.advance(TTL / 5);
    assert!(sim.observe(0).memory.has_floor && !sim.observe(1).memory.has_floor);
    sim.set_links(0, [1, 2], Link::Up);
    sim.advance(TTL + TTL / 5);
    assert_eq!((sim.leaders().len(), halts(&sim, 0), halts(&sim, 1)), (1, 0, 0));
}

#[test]
fn a_first_start_that_was_slept_through_is_not_a_forgetting() {
    let mut sim = Simulator::new(3, 2, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() };
    sim.set_links(1, 0..3, Link::OnlyObserve);
    sim.start_with(1, settings);
    sim.advance(TTL / 5);
    sim.start_with(0, settings);
    sim.advance_with_paused(1, 2 * TTL);
    assert!(sim.leads(0));
    // It sees the other candidate's term at voter 0, and has old observations of the other voters.
    sim.set_links(1, [1, 2], Link::ResponsesHeld);
    sim.advance(TTL / 50);
    assert_eq!(halts(&sim, 1), 0);
}

#[test]
fn voters_that_come_up_one_after_the_other_are_a_first_start() {
    let mut sim = Simulator::new(3, 1, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() };
    sim.set_links(0, [1, 2], Link::Cut);
    sim.start_with(0, settings);
    sim.advance(3 * TTL);
    sim.set_links(0, [1], Link::Up);
    sim.advance(2 * TTL);
    assert_eq!((halts(&sim, 0), sim.resets(0), sim.leads(0)), (0, vec![ResetKind::First], true));
}
