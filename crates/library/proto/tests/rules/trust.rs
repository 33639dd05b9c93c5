//! What changes if the servers are trusted (protocol.md §10).

use std::time::Duration;

use quorate_proto::{Mutation, TrustServers, observer_wait};

use super::lab::{Lab, Link, TTL};

const SHORT: Duration = Duration::from_millis(100);

/// Candidate 0 leads at one voter.
fn with_leader(trust: TrustServers) -> Lab {
    let mut lab = Lab::new(1, 2, Mutation::none()).trusting(trust);
    lab.start(0);
    lab.pass_until(2 * TTL, |lab| lab.leads(0));
    lab
}

#[test]
fn with_data_a_standby_watches_anew_after_an_error_so_that_lost_renewals_make_no_second_leader() {
    let mut lab = with_leader(TrustServers::Data);
    lab.start(1);
    lab.pass(TTL / 2);
    lab.cut(0, [0], Link::Cut);
    lab.pass(TTL / 10);
    let file = lab.voters[0].clone();
    // Renewals that the standby does not see, and that the server then loses.
    lab.cut(0, [0], Link::Up);
    lab.cut(1, [0], Link::Cut);
    lab.pass(2 * TTL);
    lab.cut(0, [0], Link::Cut);
    lab.voters[0] = file;
    lab.restart_with_data(0);
    lab.cut(1, [0], Link::Up);
    assert!(lab.leads(0));
    lab.pass_until(2 * TTL, |lab| lab.leads(1));
    assert!(!lab.leads(0));
}

#[test]
fn with_data_no_mark_in_an_old_file_lets_a_lock_in_next_to_the_holder() {
    let mut lab = with_leader(TrustServers::Data);
    lab.participants[1].clock = lab.participants[0].clock;
    lab.cut(0, [0], Link::Cut);
    assert_eq!(lab.try_lock(1, TTL, SHORT), None);
    let file = lab.voters[0].clone();
    lab.cut(0, [0], Link::Up);
    lab.pass(2 * TTL);
    lab.cut(0, [0], Link::Cut);
    lab.voters[0] = file;
    assert_eq!(lab.try_lock(1, TTL, SHORT), None);
    assert!(lab.leads(0));
}

#[test]
fn with_data_short_tries_get_new_voters_and_the_name_of_a_crashed_holder() {
    let mut lab = Lab::new(3, 2, Mutation::none()).trusting(TrustServers::Data);
    assert_eq!(lab.try_lock(1, TTL, SHORT), None);
    lab.pass(observer_wait(TTL));
    assert!(lab.try_lock(1, TTL, SHORT).is_some());
    lab.start(0);
    lab.pass_until(TTL, |lab| lab.leads(0));
    lab.crash(0);
    lab.pass(observer_wait(TTL));
    assert_eq!(lab.try_lock(1, TTL, SHORT), None);
    lab.pass(observer_wait(TTL));
    assert!(lab.try_lock(1, TTL, SHORT).is_some());
}

#[test]
fn with_all_a_candidate_that_has_just_started_leads_when_the_lease_key_expires() {
    let mut lab = with_leader(TrustServers::All);
    lab.crash(0);
    lab.pass(TTL / 2 + Duration::from_millis(77));
    lab.start(1);
    lab.pass(SHORT);
    let wait_estimate = lab.participants[1].candidate.as_ref().unwrap().wait_estimate(lab.moment(1)).unwrap();
    let took = lab.pass_until(TTL / 2, |lab| lab.leads(1));
    assert!(
        took > TTL / 3 && wait_estimate.wait.abs_diff(took) < Duration::from_millis(20),
        "{wait_estimate:?}, {took:?}"
    );
}
