//! No request is repeated without a pause, and nothing is remembered for too long or dropped too early.

use std::time::Duration;

use quorate_proto::{
    Action, CandidateSettings, Cooldown, Event, GrantTerm, Mutation, Operation, ResetKind, ResetPolicy,
    observer_wait,
};

use super::lab::{Lab, Link, ONE_WAY, TTL};

const MS: Duration = Duration::from_millis(1);

fn halts(lab: &Lab, participant: usize) -> usize {
    let reported = lab.participants[participant].reported.iter();
    reported.filter(|action| matches!(action, Action::Halted { .. })).count()
}

fn adopts(lab: &Lab, since: Duration, of: usize) -> usize {
    lab.count_asked(since, |_, voter, op| {
        voter == of && matches!(op, Operation::Grant { term: GrantTerm::Adopt(_), .. })
    })
}

#[test]
fn a_voter_that_refuses_to_be_adopted_is_not_asked_again_and_again() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    lab.restart_empty(2);
    lab.take_foreign(2, TTL);
    lab.cut(0, 0..3, Link::AnswersHeld);
    let since = lab.now();
    lab.pass_slowly(0, 2 * TTL / 5);
    let asked = adopts(&lab, since, 2);
    assert!(asked <= 20, "{asked} adopts in four seconds");
}

#[test]
fn an_adopt_that_fails_at_once_is_not_repeated_at_once() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    lab.restart_empty(2);
    lab.cut(0, 0..2, Link::AnswersHeld);
    lab.cut(0, [2], Link::WritesFail);
    let since = lab.now();
    lab.pass_slowly(0, 2 * TTL / 5);
    let asked = adopts(&lab, since, 2);
    assert!(asked <= 20, "{asked} adopts in four seconds");
}

#[test]
fn a_join_that_fails_at_once_is_not_repeated_at_once() {
    let mut lab = Lab::new(3, 1, Mutation::none());
    lab.start(0);
    lab.pass(observer_wait(TTL) - TTL / 10);
    lab.cut(0, 0..3, Link::WritesFail);
    lab.pass_slowly(0, TTL / 2);
    let asked =
        lab.count_asked(Duration::ZERO, |_, voter, op| voter == 0 && matches!(op, Operation::Join { .. }));
    assert!(asked <= 20, "{asked} joins in less than five seconds");
}

#[test]
fn a_first_start_whose_joins_got_half_way_is_still_a_first_start() {
    let mut lab = Lab::new(3, 1, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    lab.start_with(0, settings);
    lab.pass(observer_wait(TTL) - TTL / 100);
    lab.cut(0, [1, 2], Link::OnlyObserve);
    lab.pass(TTL / 5);
    lab.cut(0, [1, 2], Link::Up);
    lab.pass(5 * TTL);
    assert_eq!((halts(&lab, 0), lab.leads(0)), (0, true));
}

#[test]
fn a_first_epoch_whose_founder_died_half_way_is_completed_without_an_alarm() {
    let mut lab = Lab::new(3, 2, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    lab.cut(0, [1, 2], Link::OnlyObserve);
    lab.start_with(0, settings);
    lab.pass(TTL / 5);
    assert_eq!((0..3).filter(|&voter| lab.observe(voter).memory.has_floor).count(), 1);
    lab.start_with(1, settings);
    lab.pass(TTL / 100);
    lab.crash(0);
    lab.pass(2 * TTL);
    assert_eq!((halts(&lab, 1), lab.resets(1), lab.leads(1)), (0, vec![ResetKind::First], true));
}

#[test]
fn a_second_halt_is_reported_too() {
    let mut lab = Lab::new(3, 1, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    lab.start_with(0, settings);
    lab.pass(2 * TTL);
    for round in 1..=2 {
        (0..3).for_each(|voter| lab.restart_empty(voter));
        lab.pass(3 * TTL);
        assert_eq!((halts(&lab, 0), lab.leads(0)), (round, false));
        // The operator ends the halt, and starts the candidates again.
        lab.crash(0);
        for voter in 0..3 {
            lab.give_floor(voter, 1_900_000_000_000 + round as u64 * 1_000_000_000);
        }
        lab.start_with(0, settings);
        lab.pass(TTL + TTL / 5);
        assert!(lab.leads(0));
    }
}

#[test]
fn a_voter_that_stayed_silent_is_not_asked_by_the_next_attempt() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    lab.cut(1, [0], Link::NoConfirm);
    lab.cut(1, [2], Link::AnswersHeld);
    lab.resign(0, Cooldown::ForGood);
    lab.crash(0);
    lab.pass_slowly(1, 2 * TTL);
    let failures =
        lab.participants[1].reported.iter().filter(|action| matches!(action, Action::AttemptFailed));
    assert!(lab.leads(1), "{} attempts failed", failures.count());
}

#[test]
fn a_poll_that_was_lost_says_nothing_against_a_later_one_that_was_answered() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.start(1);
    lab.pass(TTL);
    lab.cut(1, [0], Link::Cut);
    let polls = |lab: &Lab| lab.count_asked(Duration::ZERO, |who, voter, _| (who, voter) == (1, 0));
    let before = polls(&lab);
    lab.pass_until(TTL, |lab| polls(lab) > before);
    lab.cut(1, 0..3, Link::AnswersHeld);
    lab.pass_slowly(1, MS);
    lab.send_event(1, Event::ReleaseNotification { voter: 0, released: None });
    lab.pass_slowly(1, 5 * MS);
    assert!(lab.participants[1].candidate.as_ref().unwrap().voter(0).reachable);
    for ms in 0..1_500 {
        lab.pass(MS);
        assert!(lab.participants[1].candidate.as_ref().unwrap().voter(0).reachable, "after {ms} ms");
        lab.deliver_held(1);
    }
}

#[test]
fn lost_polls_before_a_sleep_and_after_it_are_not_a_long_silence() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    // Only candidate 1 reaches voter 4, which lost its data. It loses two others briefly, before and after a sleep.
    lab.cut(0, [4], Link::Cut);
    lab.cut(1, [0, 1], Link::Cut);
    lab.restart_empty(4);
    lab.pass(TTL / 10);
    lab.pass_without(1, 5 * TTL);
    lab.pass(TTL / 5);
    assert_eq!(lab.resets(1), []);
    assert!(lab.leads(0));
    // While the candidate is awake, the same silence counts once it has lasted.
    lab.pass(3 * TTL);
    assert_eq!(lab.resets(1), [ResetKind::Unreadable]);
}

#[test]
fn an_attempt_after_a_failed_one_does_not_start_from_what_the_failed_one_changed() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    lab.cut(1, 0..5, Link::AnswersHeld);
    lab.resign(0, Cooldown::ForGood);
    lab.crash(0);
    let since = lab.now();
    let grants = |lab: &Lab| lab.count_asked(since, |_, _, op| matches!(op, Operation::Grant { .. }));
    while grants(&lab) == 0 {
        lab.pass_slowly(1, MS);
    }
    lab.pass(ONE_WAY);
    lab.restart_with_data(0);
    lab.pass_slowly(1, TTL);
    assert!(lab.leads(1));
    let failed =
        lab.participants[1].reported.iter().filter(|action| matches!(action, Action::AttemptFailed)).count();
    assert_eq!(failed, 1);
}

#[test]
fn work_that_was_not_asked_to_stop_is_not_taken_for_stopped() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    lab.keep_working(0);
    lab.send_event(0, Event::WorkStopped);
    let released = lab.count_asked(Duration::ZERO, |_, _, op| matches!(op, Operation::Release { .. }));
    assert_eq!((lab.leads(0), released), (true, 0));
}

#[test]
fn two_first_starts_at_once_are_not_a_forgetting() {
    let mut lab = Lab::new(3, 2, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    lab.start_with(0, settings);
    lab.start_with(1, settings);
    // Candidate 1 sees the other candidate's floor at voter 0, and still none at the other voters.
    lab.cut(0, [1, 2], Link::OnlyObserve);
    lab.cut(1, 0..3, Link::OnlyObserve);
    lab.pass(TTL / 5);
    assert!(lab.observe(0).memory.has_floor && !lab.observe(1).memory.has_floor);
    lab.cut(0, [1, 2], Link::Up);
    lab.pass(TTL + TTL / 5);
    assert_eq!((lab.leaders().len(), halts(&lab, 0), halts(&lab, 1)), (1, 0, 0));
}

#[test]
fn a_first_start_that_was_slept_through_is_not_a_forgetting() {
    let mut lab = Lab::new(3, 2, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    lab.cut(1, 0..3, Link::OnlyObserve);
    lab.start_with(1, settings);
    lab.pass(TTL / 5);
    lab.start_with(0, settings);
    lab.pass_without(1, 2 * TTL);
    assert!(lab.leads(0));
    // It sees the other candidate's term at voter 0, and has old observations of the other voters.
    lab.cut(1, [1, 2], Link::AnswersHeld);
    lab.pass(TTL / 50);
    assert_eq!(halts(&lab, 1), 0);
}

#[test]
fn voters_that_come_up_one_after_the_other_are_a_first_start() {
    let mut lab = Lab::new(3, 1, Mutation::none());
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    lab.cut(0, [1, 2], Link::Cut);
    lab.start_with(0, settings);
    lab.pass(3 * TTL);
    lab.cut(0, [1], Link::Up);
    lab.pass(2 * TTL);
    assert_eq!((halts(&lab, 0), lab.resets(0), lab.leads(0)), (0, vec![ResetKind::First], true));
}
