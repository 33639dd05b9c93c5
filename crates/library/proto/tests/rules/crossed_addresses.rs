//! Addresses that lead to the servers of other voters.

use std::time::Duration;

use quorate_proto::{
    Bug, CandidateSettings, Cooldown, Instance, Mutation, Operation, ResetPolicy, TrustServers, VoterResponse,
};

use super::lab::{Lab, Link, TTL};
use super::{only_with, only_without};

const RIGHT: [usize; 3] = [0, 1, 2];
const CROSSED: [usize; 3] = [1, 0, 2];

/// Voters 0 and 1 restart empty, and candidate 0 has their addresses crossed for so long.
fn crossed_for(time: Duration, trust: TrustServers, planted: Mutation) -> Lab {
    let mut lab = Lab::new(3, 2, planted).trusting(trust);
    lab.start(0);
    lab.pass(2 * TTL);
    (0..2).for_each(|voter| lab.restart_empty(voter));
    lab.participants[0].addresses = CROSSED.into();
    lab.pass(time);
    lab.participants[0].addresses = RIGHT.into();
    lab
}

/// The memories of the voters that have their right names.
fn instances(lab: &mut Lab) -> Vec<Instance> {
    let shown = (0..3).map(|voter| lab.ask_directly(voter, Operation::observe(None)));
    let instance = |response| match response {
        VoterResponse::Observed(shown) => Some(shown.memory.instance),
        _ => None,
    };
    shown.filter_map(instance).collect()
}

/// Whether all voters keep their memories while candidate 1 runs with these addresses.
fn survives(mut lab: Lab, addresses: [usize; 3], settings: CandidateSettings) -> bool {
    let before = instances(&mut lab);
    lab.participants[1].addresses = addresses.into();
    lab.start_with(1, settings);
    lab.pass(10 * TTL);
    instances(&mut lab) == before
}

/// Candidate 0 has led for so long that it seldom adds to the age of the memories, and has resigned.
fn without_holder(planted: Mutation) -> Lab {
    let mut lab = Lab::with_leader(3, 2, planted);
    lab.pass(30 * TTL);
    lab.resign(0, Cooldown::For(100 * TTL));
    lab.pass(TTL);
    lab
}

#[test]
fn voters_that_stored_each_others_names_vote_again_with_a_larger_term() {
    for (&trust, time) in TrustServers::ALL.iter().flat_map(|trust| [(trust, TTL / 2), (trust, 5 * TTL)]) {
        only_without(Bug::WrongNameKept, |planted| {
            let mut lab = crossed_for(time, trust, planted);
            lab.pass(3 * TTL + TTL / 2);
            lab.leads(0) && lab.held_by(0) == 3 && lab.terms(0).is_sorted_by(|one, next| one < next)
        });
    }
}

#[test]
fn short_tries_add_up_to_a_renaming() {
    let mut lab = crossed_for(TTL / 2, TrustServers::None, Mutation::none());
    lab.crash(0);
    let succeeds = |_| {
        lab.pass(TTL / 2);
        lab.try_lock(1, TTL, TTL / 100).is_some()
    };
    assert!((0..12).any(succeeds));
}

#[test]
fn a_voter_that_is_polled_under_its_name_keeps_it() {
    for addresses in [CROSSED, [0, 0, 2]] {
        only_without(Bug::PolledVoterRenamed, |planted| {
            let mut lab = without_holder(planted);
            // Else two names for one server leave it a quorum, and its lease protects the voter.
            lab.cut(1, [2], Link::Cut);
            let settings = lab.settings();
            survives(lab, addresses, settings)
        });
    }
}

/// Only with `all` does the new memory not wait for that lease itself.
#[test]
fn a_voter_keeps_its_name_until_the_longest_lease_there_is_over() {
    only_with(Bug::HeldVoterRenamed, |planted| {
        let mut lab = Lab::new(3, 2, planted).trusting(TrustServers::All);
        lab.start_with_ttl(0, 4 * TTL);
        lab.pass_until(TTL, |lab| lab.held_by(0) == 3);
        lab.cut(0, 0..3, Link::Cut);
        lab.cut(1, [2], Link::Cut);
        lab.participants[1].addresses = CROSSED.into();
        lab.start(1);
        lab.pass_until(6 * TTL, |lab| lab.leads(1));
        lab.leads(0)
    });
}

/// The server may have missed terms that the voter of its new name had to know.
#[test]
fn a_renamed_voter_has_no_floor() {
    only_with(Bug::RenamedWithItsData, |planted| {
        let mut lab = without_holder(planted);
        lab.crash(0);
        lab.participants[1].addresses = CROSSED.into();
        lab.start(1);
        lab.pass_until(4 * TTL, |lab| lab.leads(1));
        assert!(lab.terms(1)[0] > lab.terms(0)[0]);
        lab.resets(1).is_empty()
    });
}

#[test]
fn a_candidate_that_would_halt_renames_no_majority() {
    let mut lab = without_holder(Mutation::none());
    lab.crash(0);
    let settings = CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() };
    assert!(survives(lab, CROSSED, settings));
}

#[test]
fn a_dead_voter_whose_address_once_led_to_another_server_does_not_keep_that_from_voting() {
    only_without(Bug::SilentDuplicateKept, |planted| {
        let mut lab = crossed_for(TTL / 2, TrustServers::None, planted);
        lab.cut(0, [0], Link::Cut);
        lab.pass(6 * TTL);
        lab.leads(0)
    });
}
