//! Candidates with both lists under the first value (protocol.md, rules C1 and C4). They cannot tell by the former voters
//! whether the change has yet to begin, or was finished and forgotten.

use quorate_proto::{Bug, CandidateSettings, Cooldown, LeasePolicy, Mutation};

use super::lab::{Lab, Link, TTL};
use super::two_lists::{FAR_AHEAD, list_of};
use super::{only_with, only_without};

const THREE_OTHERS: &str = "0,1,2>3,4,5";
const ONE_TO_THREE_OTHERS: &str = "0>1,2,3";

/// Candidate 0 leads by the present list. The retired voter 0 has restarted empty, and a program with only the former
/// list has used it for another name.
fn with_revived_former_voter(lists: &'static str, planted: Mutation) -> Lab {
    let mut lab = Lab::prepared(lists, 3, planted);
    lab.change(lists);
    lab.pass(TTL / 5);
    lab.restart_empty(0);
    lab.participants[2].election = "other";
    lab.next_term(2, "0");
    lab.crash(2);
    lab
}

/// Candidate 0 has only the former list, and leads. The new voters are empty.
fn before_the_rollout(planted: Mutation) -> Lab {
    let mut lab = Lab::new(6, 2, planted);
    lab.next_term(0, "0,1,2");
    lab
}

#[test]
fn retired_voters_that_are_in_use_again_elect_no_candidate_with_both_lists() {
    only_with(Bug::FormerListAloneAtFirst, |planted| {
        let mut lab = with_revived_former_voter("0>1", planted);
        lab.cut(1, [1], Link::Cut);
        lab.start_with_lists(1, "0>1");
        lab.pass(3 * TTL);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn a_leader_with_both_lists_renews_by_a_majority_of_each() {
    only_with(Bug::FormerListAloneAtFirst, |planted| {
        let mut lab = Lab::prepared(THREE_OTHERS, 1, planted);
        lab.cut(0, [0, 3], Link::Cut);
        lab.pass(2 * TTL);
        assert!(lab.leads(0) && lab.terms(0).len() == 1);
        lab.cut(0, [4], Link::Cut);
        lab.pass(TTL);
        lab.leads(0)
    });
}

#[test]
fn a_present_voter_takes_no_floor_from_retired_voters_that_are_in_use_again() {
    only_with(Bug::ReseedWithoutPresentVoters, |planted| {
        let mut lab = with_revived_former_voter(ONE_TO_THREE_OTHERS, planted);
        lab.crash(0);
        lab.store_far_term(&[1, 2]);
        lab.restart_empty(1);
        lab.cut(1, [2, 3], Link::Cut);
        lab.start_with_lists(1, ONE_TO_THREE_OTHERS);
        lab.pass(3 * TTL);
        lab.floors(1).iter().any(|&(_, _, floor)| floor < FAR_AHEAD)
    });
}

#[test]
fn present_voters_without_data_wait_while_a_silent_one_may_know_of_the_change() {
    only_with(Bug::AgeWithoutAllPresentVoters, |planted| {
        let mut lab = with_revived_former_voter(ONE_TO_THREE_OTHERS, planted);
        lab.cut(0, 0..4, Link::Cut);
        (1..3).for_each(|voter| lab.restart_empty(voter));
        lab.cut(1, [3], Link::Cut);
        lab.start_with_lists(1, ONE_TO_THREE_OTHERS);
        lab.pass_until(2 * TTL, |lab| lab.leads(1));
        lab.leads(0)
    });
}

#[test]
fn the_first_candidate_or_lock_with_both_lists_does_not_wait_for_empty_new_voters() {
    for policy in [LeasePolicy::Election, LeasePolicy::Lock] {
        only_without(Bug::NoAgeForNewVoters, |planted| {
            let mut lab = before_the_rollout(planted);
            lab.resign(0, Cooldown::ForGood);
            lab.participants[1].electorate = Some(THREE_OTHERS);
            lab.start_with(1, CandidateSettings { voters: list_of(THREE_OTHERS), policy, ..lab.settings() });
            lab.pass_until(2 * TTL, |lab| lab.leads(1)) < TTL / 1000
        });
    }
}

#[test]
fn a_leader_with_the_former_list_hands_over_at_once_to_a_candidate_with_both() {
    let mut lab = before_the_rollout(Mutation::none());
    lab.start_with_lists(1, THREE_OTHERS);
    lab.pass(TTL / 7);
    lab.resign(0, Cooldown::ForGood);
    lab.pass_until(TTL / 1000, |lab| lab.leads(1));
}

#[test]
fn a_rollout_next_to_a_dead_new_voter_is_without_a_leader_for_at_most_a_ttl() {
    let mut lab = before_the_rollout(Mutation::none());
    lab.cut_for_all([5], Link::Cut);
    lab.resign(0, Cooldown::ForGood);
    lab.start_with_lists(1, THREE_OTHERS);
    lab.pass_until(TTL * 11 / 10, |lab| lab.leads(1));
}

#[test]
fn former_voters_without_data_are_reset_next_to_a_dead_new_voter() {
    only_without(Bug::FloorNeedsAllPresentVoters, |planted| {
        let mut lab = Lab::prepared(THREE_OTHERS, 1, planted);
        lab.cut_for_all([5], Link::Cut);
        (0..3).for_each(|voter| lab.restart_empty(voter));
        lab.pass(4 * TTL);
        lab.leads(0)
    });
}
