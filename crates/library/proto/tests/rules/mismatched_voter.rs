//! One voter that stores another list of voters.

use std::assert_matches;

use quorate_proto::{Action, Bug, CandidateSettings, Cooldown, Mutation};

use super::simulator::{Link, Simulator, TTL};
use super::{assert_only_with_bug, assert_only_without_bug};

/// Candidate 0 leads and 1 stands by. Voter 0 was restarted, and candidate 2, which has it as its only voter,
/// leads `election` there.
fn with_mismatched_voter(election: &'static str, planted: Mutation) -> Simulator {
    let mut sim = Simulator::with_leader(3, 3, planted);
    sim.start(1);
    sim.set_links_for_all([0], Link::Cut);
    sim.restart_empty(0);
    sim.set_links(2, [0], Link::Up);
    (sim.participants[2].electorate, sim.participants[2].election) = (Some("0"), election);
    sim.start_with(2, CandidateSettings { voters: quorate_proto::VoterList::of(1), ..sim.settings() });
    sim.advance_until(2 * TTL, |sim| sim.leads(2));
    sim.set_links_for_all([0], Link::Up);
    sim.advance(TTL);
    sim
}

fn hand_over(sim: &mut Simulator) {
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(TTL / 100);
}

#[test]
fn voter_with_other_voter_list_and_no_lease_does_not_block_election() {
    assert_only_without_bug(Bug::OneOddVoterStopsAll, |planted| {
        let mut sim = with_mismatched_voter("other", planted);
        hand_over(&mut sim);
        sim.leads(1)
    });
}

#[test]
fn lease_at_voter_with_other_voter_list_blocks_campaigns_until_expiry() {
    assert_only_with_bug(Bug::OddHolderIgnored, |planted| {
        let mut sim = with_mismatched_voter(super::simulator::ELECTION, planted);
        hand_over(&mut sim);
        let is_led_twice = sim.leads(1);
        sim.crash(2);
        sim.advance(TTL + TTL / 5);
        assert!(sim.leads(1));
        is_led_twice
    });
}

#[test]
fn voter_with_other_voter_list_stops_blocking_election_once_unreachable() {
    let mut sim = with_mismatched_voter(super::simulator::ELECTION, Mutation::none());
    hand_over(&mut sim);
    sim.set_links_for_all([0], Link::Cut);
    sim.advance(3 * TTL);
    assert!(sim.leads(1));
}

/// The list {0, 1, 2} is rolled over to one that has only voter 0 in common with it, and that one answers
/// slowly.
fn with_replaced_voter_list(planted: Mutation) -> Simulator {
    let mut sim = Simulator::with_leader(3, 2, planted);
    hand_over(&mut sim);
    sim.crash(0);
    (1..3).for_each(|voter| sim.restart_empty(voter));
    sim.participants[1].electorate = Some("0,d,e");
    sim.set_links(1, [0], Link::ResponsesHeld);
    sim.start(1);
    sim.advance(TTL / 25);
    sim.set_links(1, [0], Link::Up);
    sim.deliver_held(1);
    sim.advance(5 * TTL);
    sim
}

#[test]
fn mismatched_voter_list_prevents_epoch_reset() {
    assert_only_with_bug(Bug::ResetNextToOddVoter, |planted| with_replaced_voter_list(planted).leads(1));
}

#[test]
fn candidate_campaigns_again_after_mismatched_voter_is_wiped() {
    let mut sim = with_replaced_voter_list(Mutation::none());
    assert_matches!(sim.participants[1].reported[..], [Action::Inert(Some(_))]);
    sim.restart_empty(0);
    sim.advance(2 * TTL);
    assert!(sim.leads(1) && sim.participants[1].reported.contains(&Action::Inert(None)));
}
