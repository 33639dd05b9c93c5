//! Beyond the protocol's limits promises break, as docs/design/verification.md says; terms at the resource hold there, too.

use quorate_proof::documented;
use quorate_proof::invariants::Invariant;
use quorate_proof::limits::cell;
use quorate_proof::simulation::Limit;

const WORLDS: u64 = 100;

fn assert_violation_is_fenced(limit: Limit) {
    let cell = cell(limit, WORLDS);
    let broken: Vec<_> = cell.violated_invariants().collect();
    assert!(cell.broken(limit.breaks()) > 0, "{limit:?} shows nothing: {broken:?}");
    assert_eq!(cell.broken(Invariant::Resource), 0, "{limit:?}: a lower term was accepted after a higher");
    let rows = documented::rows("limits");
    assert!(
        rows.iter().any(|row| row[0] == limit.words()),
        "docs/design/verification.md does not name {limit:?}"
    );
}

#[test]
fn a_leader_whose_clocks_stop_believes_alongside_its_successor() {
    assert_violation_is_fenced(Limit::ClockStops);
}

#[test]
fn clock_rates_beyond_the_bound_make_two_leaders() {
    assert_violation_is_fenced(Limit::RatesBeyondBound);
}

#[test]
fn terms_begin_again_lower_where_all_forget_and_all_clocks_are_set_back() {
    assert_violation_is_fenced(Limit::ForgottenWithClocksBack);
}

#[test]
fn two_sets_of_voters_that_share_none_have_two_leaders() {
    assert_violation_is_fenced(Limit::TwoSets);
}

#[test]
fn a_voter_that_moved_while_its_old_server_lives_votes_twice() {
    assert_violation_is_fenced(Limit::MovedVoter);
}

#[test]
fn voters_rolled_back_unseen_vote_for_another_leader_at_once() {
    assert_violation_is_fenced(Limit::RolledBack);
}

#[test]
fn a_leader_with_a_ttl_three_times_as_long_is_not_waited_for_where_all_forget() {
    assert_violation_is_fenced(Limit::TtlsTooFarApart);
}

#[test]
fn a_clone_believes_the_mark_of_a_leader_if_the_clocks_of_the_servers_step() {
    assert_violation_is_fenced(Limit::CloneAndStep);
}

#[test]
fn a_lock_waits_for_nobody_if_all_voters_are_replaced_by_running_unused_servers() {
    assert_violation_is_fenced(Limit::ReplacedByUnused);
}

#[test]
fn a_voter_whose_old_primary_still_answers_the_leader_votes_twice() {
    assert_violation_is_fenced(Limit::SplitFailover);
}

#[test]
fn a_candidate_with_the_former_list_leads_again_where_its_voters_lose_the_mark() {
    assert_violation_is_fenced(Limit::FormerVotersForget);
}

#[test]
fn a_candidate_that_has_the_present_list_too_early_leads_on_empty_voters() {
    assert_violation_is_fenced(Limit::PresentListEarly);
}
