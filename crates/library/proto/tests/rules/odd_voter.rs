//! One voter that stores another list of voters.

use quorate_proto::{Action, Bug, CandidateSettings, Cooldown, Mutation};

use super::lab::{Lab, Link, TTL};
use super::{only_with, only_without};

/// Candidate 0 leads and 1 stands by. Voter 0 was restarted, and candidate 2, which has it as its only voter, leads
/// `election` there.
fn with_stray(election: &'static str, planted: Mutation) -> Lab {
    let mut lab = Lab::with_leader(3, 3, planted);
    lab.start(1);
    lab.cut_for_all([0], Link::Cut);
    lab.restart_empty(0);
    lab.cut(2, [0], Link::Up);
    (lab.participants[2].electorate, lab.participants[2].election) = (Some("0"), election);
    lab.start_with(2, CandidateSettings { voters: quorate_proto::VoterList::of(1), ..lab.settings() });
    lab.pass_until(2 * TTL, |lab| lab.leads(2));
    lab.cut_for_all([0], Link::Up);
    lab.pass(TTL);
    lab
}

fn hand_over(lab: &mut Lab) {
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL / 100);
}

#[test]
fn one_odd_voter_stops_no_name_that_it_has_no_holder_of() {
    only_without(Bug::OneOddVoterStopsAll, |planted| {
        let mut lab = with_stray("other", planted);
        hand_over(&mut lab);
        lab.leads(1)
    });
}

#[test]
fn a_holder_at_an_odd_voter_makes_inert_until_it_is_gone() {
    only_with(Bug::OddHolderIgnored, |planted| {
        let mut lab = with_stray(super::lab::ELECTION, planted);
        hand_over(&mut lab);
        let is_led_twice = lab.leads(1);
        lab.crash(2);
        lab.pass(TTL + TTL / 5);
        assert!(lab.leads(1));
        is_led_twice
    });
}

#[test]
fn an_odd_voter_that_dies_with_its_holder_is_forgotten() {
    let mut lab = with_stray(super::lab::ELECTION, Mutation::none());
    hand_over(&mut lab);
    lab.cut_for_all([0], Link::Cut);
    lab.pass(3 * TTL);
    assert!(lab.leads(1));
}

/// The list {0, 1, 2} is rolled over to one that has only voter 0 in common with it, and that one answers slowly.
fn rolled_over(planted: Mutation) -> Lab {
    let mut lab = Lab::with_leader(3, 2, planted);
    hand_over(&mut lab);
    lab.crash(0);
    (1..3).for_each(|voter| lab.restart_empty(voter));
    lab.participants[1].electorate = Some("0,d,e");
    lab.cut(1, [0], Link::AnswersHeld);
    lab.start(1);
    lab.pass(TTL / 25);
    lab.cut(1, [0], Link::Up);
    lab.deliver_held(1);
    lab.pass(5 * TTL);
    lab
}

#[test]
fn no_epoch_begins_next_to_a_voter_with_another_list() {
    only_with(Bug::ResetNextToOddVoter, |planted| rolled_over(planted).leads(1));
}

#[test]
fn a_candidate_takes_part_again_once_the_odd_voter_is_repaired() {
    let mut lab = rolled_over(Mutation::none());
    assert!(matches!(lab.participants[1].reported[..], [Action::Inert(Some(_))]));
    lab.restart_empty(0);
    lab.pass(2 * TTL);
    assert!(lab.leads(1) && lab.participants[1].reported.contains(&Action::Inert(None)));
}
