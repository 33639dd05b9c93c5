//! Programs of format 1 next to new ones, in any mixture.

use std::time::Duration;

use super::lab::{ELECTION, Lab, Link, TTL};
use super::{only_with, only_without};
use crate::core::{
    Action, Bug, CandidateSettings, Cooldown, Mutation, RecordLocation, ResetKind, ResetPolicy, VoterModel,
    observer_wait,
};

/// Candidate 0 is of format 1, and leads.
fn led_by_format_1(candidates: usize, planted: Mutation) -> Lab {
    let mut lab = Lab::new(3, candidates, planted);
    lab.start_format_1(0);
    lab.pass(2 * TTL);
    assert!(lab.leads(0));
    lab
}

/// Whether another candidate leads before the leader, which is cut off from all voters, has stopped.
fn are_there_two_leaders(lab: &mut Lab) -> bool {
    while lab.leads(0) {
        if lab.leaders().len() > 1 {
            return true;
        }
        lab.pass(Duration::from_millis(10));
    }
    false
}

#[test]
fn a_record_of_format_1_is_the_election_s_record() {
    only_with(Bug::OldRecordIgnored, |planted| {
        let mut lab = led_by_format_1(2, planted);
        lab.start(1);
        lab.pass(TTL);
        lab.cut(0, 0..3, Link::Cut);
        lab.voters.iter_mut().for_each(VoterModel::drop_keys);
        are_there_two_leaders(&mut lab)
    });
}

#[test]
fn where_only_the_record_of_format_1_is_lost_its_holder_is_waited_for() {
    only_with(Bug::OldRecordNotNoted, |planted| {
        let mut lab = led_by_format_1(2, planted);
        lab.start(1);
        lab.pass(3 * TTL);
        lab.cut(0, 0..3, Link::Cut);
        assert!(lab.voters.iter_mut().all(|voter| voter.drop_old_record(ELECTION)));
        are_there_two_leaders(&mut lab)
    });
}

/// Candidate 1 sees the note after the first loss and after the second, and nothing in between.
#[test]
fn the_note_is_watched_anew_if_the_record_of_format_1_is_lost_again() {
    only_with(Bug::NoteNotRenewed, |planted| {
        let mut lab = led_by_format_1(3, planted);
        lab.start(1);
        lab.pass(3 * TTL);
        assert!(lab.voters.iter_mut().all(|voter| voter.drop_old_record(ELECTION)));
        lab.pass(TTL / 5);
        lab.cut(1, 0..3, Link::Cut);
        lab.pass(5 * TTL);
        assert!(lab.leads(0));
        lab.start(2);
        lab.pass(TTL / 5);
        lab.crash(2);
        lab.cut(0, 0..3, Link::Cut);
        assert!(lab.voters.iter_mut().all(|voter| voter.drop_old_record(ELECTION)));
        lab.cut(1, 0..3, Link::Up);
        are_there_two_leaders(&mut lab)
    });
}

#[test]
fn a_name_is_not_free_while_another_voter_has_a_record_of_format_1() {
    only_with(Bug::LostOldRecordIsFree, |planted| {
        let mut lab = led_by_format_1(3, planted);
        // New programs have used these voters for long, but for other elections.
        lab.start_in(1, "new");
        lab.pass(2 * TTL);
        lab.cut(0, 0..3, Link::Cut);
        assert!(lab.voters[1..].iter_mut().all(|voter| voter.drop_old_record(ELECTION)));
        lab.crash(1);
        lab.start(2);
        are_there_two_leaders(&mut lab)
    });
}

/// Released records of format 1 stay until their server is started again.
#[test]
fn a_released_record_of_format_1_at_one_voter_keeps_no_new_process_waiting() {
    let mut lab = led_by_format_1(3, Mutation::none());
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL / 10);
    (1..3).for_each(|voter| lab.restart_empty(voter));
    lab.start_in(1, "new");
    lab.pass(3 * TTL);
    lab.start(2);
    let took = lab.pass_until(TTL, |lab| lab.leads(2));
    assert!(took < TTL / 50, "{took:?}");
}

#[test]
fn a_program_of_format_1_that_starts_takes_nothing_from_a_new_leader() {
    only_without(Bug::OldRecordNotConverted, |planted| {
        let mut lab = Lab::with_leader(3, 2, planted);
        lab.start_format_1(1);
        for _ in 0..50 {
            lab.pass(TTL / 10);
            lab.voters.iter_mut().for_each(VoterModel::drop_keys);
            assert!(lab.leaders().len() <= 1 || planted != Mutation::none());
        }
        lab.leads(0) && lab.terms(0).len() == 1
    });
}

#[test]
fn terms_grow_even_if_those_who_know_the_largest_have_lost_it() {
    only_without(Bug::TermWithoutClock, |planted| {
        let mut lab = Lab::new(3, 3, planted);
        lab.start_in(1, "new");
        lab.pass(2 * TTL);
        lab.start_format_1(0);
        lab.pass(2 * TTL);
        assert!(lab.leads(0));
        lab.crash(0);
        lab.voters.iter_mut().for_each(|voter| {
            voter.drop_old_record(ELECTION);
            voter.drop_keys();
        });
        lab.start(2);
        lab.pass(2 * TTL);
        lab.terms(2)[0] > lab.terms(0)[0]
    });
}

#[test]
fn an_upgrade_raises_no_alarm_and_each_replacement_is_a_clean_hand_over() {
    let mut lab = Lab::new(3, 3, Mutation::none());
    (0..3).for_each(|candidate| lab.start_format_1(candidate));
    lab.pass(2 * TTL);
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    for candidate in 0..3 {
        lab.resign(candidate, Cooldown::ForGood);
        lab.pass(TTL / 100);
        lab.crash(candidate);
        assert_eq!(lab.leaders().len(), 1);
        lab.participants[candidate].told.clear();
        lab.start_with(candidate, settings);
        lab.pass(TTL);
    }
    for candidate in 0..3 {
        assert!(lab.resets(candidate).iter().all(|kind| *kind == ResetKind::First));
        let told = &lab.participants[candidate].told;
        assert!(!told.iter().any(|action| matches!(action, Action::Halted { .. })), "{told:?}");
    }
}

#[test]
fn a_new_program_that_took_part_once_does_not_silence_those_of_format_1() {
    let mut lab = led_by_format_1(3, Mutation::none());
    lab.start_format_1(1);
    lab.start(2);
    lab.pass(TTL);
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL / 10);
    lab.resign(2, Cooldown::ForGood);
    lab.pass(TTL / 10);
    lab.crash(2);
    lab.pass(3 * TTL);
    assert_eq!(lab.leaders(), [1]);
}

#[test]
fn a_program_of_format_1_follows_a_new_leader_that_crashed_and_the_reverse() {
    let mut lab = Lab::with_leader(3, 3, Mutation::none());
    lab.start_format_1(1);
    lab.pass(2 * TTL);
    assert_eq!(lab.observe(0).location, RecordLocation::Format1, "both read the same record");
    lab.crash(0);
    let took = lab.pass_until(2 * TTL, |lab| lab.leads(1));
    assert!(took <= observer_wait(TTL) + TTL / 5, "{took:?}");
    lab.start(2);
    lab.pass(TTL);
    lab.crash(1);
    lab.pass_until(2 * TTL, |lab| lab.leads(2));
    assert!(lab.terms(0)[0] < lab.terms(1)[0] && lab.terms(1)[0] < lab.terms(2)[0]);
}
