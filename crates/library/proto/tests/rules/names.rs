//! One memory for all elections: a name that nobody holds is free at once.

use std::time::Duration;

use quorate_fakes::VoterModel;
use quorate_proto::{
    Ballot, Bug, CandidateSettings, Cooldown, GrantTerm, Mutation, Operation, RecordVersion, ResetKind,
    ResetPolicy, VoterResponse, group_of, observer_wait,
};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::only_with;

/// Another name in the group of the laboratory's election, and one in another group.
pub(super) fn other_names() -> [String; 2] {
    let group = group_of(super::lab::ELECTION);
    let name = |shares: bool| {
        let mut names = (0..).map(|number| format!("other-{number}"));
        names.find(|name| (group_of(name) == group) == shares).unwrap()
    };
    [name(true), name(false)]
}

pub(super) fn grant(ballot: u128, seen: RecordVersion, term: GrantTerm) -> Operation {
    Operation::Grant { ballot: Ballot(ballot), ttl: TTL, seen, key_did_not_expire: false, term }
}

/// A ballot takes this name and releases it.
pub(super) fn come_and_go(lab: &mut Lab, name: &str, voter: usize) {
    let seen = lab.observe_about(name, voter).seen;
    let ballot = 1000 + u128::from(seen.version);
    let granted = lab.ask_about(name, voter, grant(ballot, seen, GrantTerm::Adopt(1)));
    assert!(matches!(granted, VoterResponse::Granted { .. }), "{granted:?}");
    lab.ask_about(name, voter, Operation::Release { ballot: Ballot(ballot) });
}

#[test]
fn a_new_name_is_led_within_three_round_trips() {
    let mut lab = Lab::with_leader(5, 2, Mutation::none());
    lab.start_in(1, "new");
    let took = lab.pass_until(TTL, |lab| lab.leads(1));
    assert!(took <= 6 * ONE_WAY + Duration::from_millis(1), "{took:?}");
    assert!(lab.leads(0), "another election");
}

#[test]
fn a_candidate_that_knows_the_voters_leads_a_new_name_within_two_round_trips_and_holds_a_quorum() {
    for has_removed in [false, true] {
        let mut lab = Lab::with_leader(5, 2, Mutation::none());
        if has_removed {
            let [shares_group, _] = other_names();
            (0..5).for_each(|voter| come_and_go(&mut lab, &shares_group, voter));
        }
        lab.start_expecting_free(1, "new");
        let took = lab.pass_until(TTL, |lab| lab.leads(1));
        assert!(took <= 4 * ONE_WAY + Duration::from_millis(1), "{took:?}");
        assert_eq!(lab.held_by(1), 3);
        lab.pass(TTL / 5);
        assert_eq!(lab.held_by(1), 5);
        lab.resign(1, Cooldown::ForGood);
        lab.pass(TTL / 100);
        assert!((0..5).all(|voter| lab.observe_about("new", voter).seen.released));
    }
}

#[test]
fn a_lock_outlasts_voters_that_die_right_after_they_granted_it() {
    for voters in [3, 5] {
        let mut lab = Lab::with_leader(voters, 2, Mutation::none());
        // After other locks a poll shows another version than the expected one.
        let [other, _] = other_names();
        (0..voters).for_each(|voter| come_and_go(&mut lab, &other, voter));
        lab.start_expecting_free(1, "new");
        lab.pass_until(TTL, |lab| lab.leads(1));
        assert_eq!(lab.held_by(1), voters / 2 + 1);
        lab.cut_for_all(0..voters / 2, Link::Cut);
        lab.pass(3 * TTL);
        assert_eq!((lab.leads(1), lab.end_reasons(1)), (true, vec![]));
    }
}

#[test]
fn a_candidate_that_expects_wrongly_that_nobody_leads_takes_no_voter_and_is_next() {
    let mut lab = Lab::with_leader(5, 2, Mutation::none());
    lab.start_expecting_free(1, super::lab::ELECTION);
    lab.pass(TTL);
    assert_eq!((lab.leaders(), lab.held_by(0)), (vec![0], 5));
    lab.resign(0, Cooldown::ForGood);
    let took = lab.pass_until(TTL, |lab| lab.leads(1));
    assert!(took <= TTL / 10, "{took:?}");
}

#[test]
fn a_late_grant_of_a_name_that_was_free_is_refused_after_others_came_and_went() {
    let is_granted = |planted, comes_and_goes| {
        let mut lab = Lab::with_leader(3, 2, planted);
        let memory = lab.observe(0).memory;
        let free = RecordVersion {
            instance: memory.instance,
            holder: None,
            version: memory.removals,
            released: true,
        };
        let [shares_group, _] = other_names();
        if comes_and_goes {
            come_and_go(&mut lab, &shares_group, 0);
        }
        let response = lab.ask_about(&shares_group, 0, grant(7, free, GrantTerm::Free(1)));
        matches!(response, VoterResponse::Granted { .. })
    };
    assert!(is_granted(Mutation::none(), false));
    assert!(!is_granted(Mutation::none(), true));
    for bug in [Bug::VersionNotCompared, Bug::RemovedVersionForgotten] {
        assert!(is_granted(Mutation::bug(bug), true), "{bug:?}");
    }
}

/// Many names were removed, so that `removals` is larger than the version of the held name; and the server has evicted
/// the lease key.
#[test]
fn a_name_that_is_held_is_not_granted_as_a_free_one() {
    only_with(Bug::HeldNameTakenAsFree, |planted| {
        let mut lab = Lab::with_leader(3, 2, planted);
        let [shares_group, _] = other_names();
        (0..100).for_each(|_| come_and_go(&mut lab, &shares_group, 0));
        lab.voters[0].drop_keys();
        let memory = lab.observe(0).memory;
        let free = RecordVersion {
            instance: memory.instance,
            holder: None,
            version: memory.removals,
            released: true,
        };
        matches!(lab.ask_directly(0, grant(7, free, GrantTerm::Free(1))), VoterResponse::Granted { .. })
    });
}

/// A stale replica that took over knows nothing of the leader.
#[test]
fn a_name_that_is_missing_after_a_fail_over_is_not_free() {
    let mut lab = Lab::with_leader(3, 3, Mutation::none());
    let stale = lab.voters[0].clone();
    lab.start_in(1, "new");
    lab.pass(TTL / 10);
    lab.cut(1, 0..3, Link::Cut);
    for voter in 0..2 {
        lab.voters[voter] = stale.clone();
        lab.restart_with_data(voter);
    }
    lab.voters.iter_mut().for_each(VoterModel::drop_keys);
    lab.start_in(2, "new");
    while lab.leads(1) {
        assert!(!lab.leads(2));
        lab.pass(Duration::from_millis(10));
    }
}

#[test]
fn what_others_do_to_their_names_does_not_keep_a_leader_from_a_voter() {
    let mut lab = Lab::with_leader(3, 1, Mutation::none());
    let [_, other] = other_names();
    lab.restart_empty(2);
    lab.pass(TTL / 20);
    for _ in 0..TTL.as_millis() / 2 {
        come_and_go(&mut lab, &other, 2);
        lab.pass(Duration::from_millis(1));
    }
    assert_eq!(lab.held_by(0), 3);
}

#[test]
fn voters_that_lost_their_data_one_after_the_other_keep_no_new_name_waiting_for_a_person() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    for voter in [1, 2] {
        lab.restart_empty(voter);
        lab.pass(TTL / 2);
    }
    lab.participants[1].election = "new";
    lab.start_with(1, CandidateSettings { on_epoch_reset: ResetPolicy::Halt, ..lab.settings() });
    lab.pass(observer_wait(TTL));
    assert!(lab.leads(1));
    assert_eq!(lab.resets(1), [] as [ResetKind; 0]);
}
