//! Addresses that lead to the servers of other voters.

use std::time::Duration;

use quorate_proto::{
    Bug, CandidateSettings, Cooldown, Instance, Mutation, Operation, ResetPolicy, TrustServers, VoterResponse,
};

use super::simulator::{Link, Simulator, TTL};
use super::{assert_only_with_bug, assert_only_without_bug};

const RIGHT: [usize; 3] = [0, 1, 2];
const CROSSED: [usize; 3] = [1, 0, 2];

/// Voters 0 and 1 restart empty, and candidate 0 has their addresses crossed for `time`.
fn with_addresses_swapped_for(time: Duration, trust: TrustServers, planted: Mutation) -> Simulator {
    let mut sim = Simulator::new(3, 2, planted).trusting(trust);
    sim.start(0);
    sim.advance(2 * TTL);
    (0..2).for_each(|voter| sim.restart_empty(voter));
    sim.participants[0].addresses = CROSSED.into();
    sim.advance(time);
    sim.participants[0].addresses = RIGHT.into();
    sim
}

/// The memories of the voters that have their right names.
fn instances(sim: &mut Simulator) -> Vec<Instance> {
    let shown = (0..3).map(|voter| sim.send_directly(voter, Operation::observe(None)));
    let instance = |response| match response {
        VoterResponse::Observed(shown) => Some(shown.memory.instance),
        _ => None,
    };
    shown.filter_map(instance).collect()
}

/// Whether all voters keep their memories while candidate 1 runs with these addresses.
fn voters_keep_data(mut sim: Simulator, addresses: [usize; 3], settings: CandidateSettings) -> bool {
    let before = instances(&mut sim);
    sim.participants[1].addresses = addresses.into();
    sim.start_with(1, settings);
    sim.advance(10 * TTL);
    instances(&mut sim) == before
}

/// Candidate 0 has led for so long that it seldom adds to the age of the memories, and has resigned.
fn without_holder(planted: Mutation) -> Simulator {
    let mut sim = Simulator::with_leader(3, 2, planted);
    sim.advance(30 * TTL);
    sim.resign(0, Cooldown::For(100 * TTL));
    sim.advance(TTL);
    sim
}

#[test]
fn voters_with_swapped_names_recover_with_larger_term() {
    for (&trust, time) in TrustServers::ALL.iter().flat_map(|trust| [(trust, TTL / 2), (trust, 5 * TTL)]) {
        assert_only_without_bug(Bug::WrongNameKept, |planted| {
            let mut sim = with_addresses_swapped_for(time, trust, planted);
            sim.advance(3 * TTL + TTL / 2);
            sim.leads(0) && sim.voters_held_by(0) == 3 && sim.terms(0).is_sorted_by(|one, next| one < next)
        });
    }
}

#[test]
fn repeated_short_lock_attempts_repair_swapped_voter_names() {
    let mut sim = with_addresses_swapped_for(TTL / 2, TrustServers::None, Mutation::none());
    sim.crash(0);
    let succeeds = |_| {
        sim.advance(TTL / 2);
        sim.try_lock(1, TTL, TTL / 100).is_some()
    };
    assert!((0..12).any(succeeds));
}

#[test]
fn voter_is_not_renamed_while_other_candidates_use_stored_name() {
    for addresses in [CROSSED, [0, 0, 2]] {
        assert_only_without_bug(Bug::PolledVoterRenamed, |planted| {
            let mut sim = without_holder(planted);
            // Else two names for one server leave it a quorum, and its lease protects the voter.
            sim.set_links(1, [2], Link::Cut);
            let settings = sim.settings();
            voters_keep_data(sim, addresses, settings)
        });
    }
}

/// Only with `all` does the new memory not wait for that lease itself.
#[test]
fn voter_is_not_renamed_before_longest_lease_expires() {
    assert_only_with_bug(Bug::HeldVoterRenamed, |planted| {
        let mut sim = Simulator::new(3, 2, planted).trusting(TrustServers::All);
        sim.start_with_ttl(0, 4 * TTL);
        sim.advance_until(TTL, |sim| sim.voters_held_by(0) == 3);
        sim.set_links(0, 0..3, Link::Cut);
        sim.set_links(1, [2], Link::Cut);
        sim.participants[1].addresses = CROSSED.into();
        sim.start(1);
        sim.advance_until(6 * TTL, |sim| sim.voters[0].held() == 0 || sim.leads(1));
        sim.leads(0)
    });
}

/// The server may have missed terms that the voter of its new name had to know.
#[test]
fn renamed_voter_loses_term_floor() {
    assert_only_with_bug(Bug::RenamedWithItsData, |planted| {
        let mut sim = without_holder(planted);
        sim.crash(0);
        sim.participants[1].addresses = CROSSED.into();
        sim.start(1);
        sim.advance_until(4 * TTL, |sim| sim.leads(1));
        assert!(sim.terms(1)[0] > sim.terms(0)[0]);
        sim.resets(1).is_empty()
    });
}

#[test]
fn halt_policy_prevents_renaming_majority_of_voters() {
    let mut sim = without_holder(Mutation::none());
    sim.crash(0);
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..sim.settings() };
    assert!(voters_keep_data(sim, CROSSED, settings));
}

#[test]
fn server_reached_under_two_names_counts_again_once_one_is_unreachable() {
    assert_only_without_bug(Bug::SilentDuplicateKept, |planted| {
        let mut sim = with_addresses_swapped_for(TTL / 2, TrustServers::None, planted);
        sim.set_links(0, [0], Link::Cut);
        sim.advance(6 * TTL);
        sim.leads(0)
    });
}
