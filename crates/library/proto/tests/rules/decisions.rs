//! What a candidate reports about its decisions.

use std::time::Duration;

use quorate_proto::{Action, AttemptFailure, Cooldown, Decision, Event, Mutation, VoterSet, WaitReason};

use super::lab::{Lab, Link, TTL};

fn last_wait(lab: &Lab, participant: usize) -> WaitReason {
    match lab.participants[participant].decisions.last() {
        Some(Decision::Wait(reason)) => *reason,
        other => panic!("it does not wait: {other:?}"),
    }
}

#[test]
fn a_first_election_is_explained_from_the_first_poll_to_the_verification() {
    let lab = Lab::with_leader(3, 1, Mutation::none());
    let decisions = &lab.participants[0].decisions;
    let messages: Vec<_> = decisions.iter().map(Decision::to_string).collect();
    assert_eq!(
        messages[0],
        "not attempting: too few eligible voters: eligible [], awaiting a poll [0, 1, 2]"
    );
    assert!(decisions.contains(&Decision::Wait(WaitReason::ResetDue)));
    assert!(
        messages.iter().any(|message| message.ends_with("eligible [], new or lost their data [0, 1, 2]"))
    );
    let term = lab.terms(0)[0];
    let voters = VoterSet::from_iter([0, 1]);
    let [.., began, granted, verified] = decisions[..] else { panic!("{messages:?}") };
    assert!(matches!(began, Decision::AttemptBegan { is_after_release: false, .. }), "{messages:?}");
    assert_eq!(granted, Decision::Granted { voters, term, needs_raise: false });
    assert_eq!(verified, Decision::Verified { term });
}

#[test]
fn a_standby_names_the_holder_once_however_often_that_renews() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    let reported = lab.participants[1].decisions.len();
    lab.pass(TTL);
    let ballot = lab.participants[0].decisions.iter().find_map(|decision| match decision {
        Decision::AttemptBegan { ballot, .. } => Some(*ballot),
        _ => None,
    });
    assert_eq!(last_wait(&lab, 1), WaitReason::Held { ballot: ballot.unwrap(), term: lab.terms(0)[0] });
    assert_eq!(lab.participants[1].decisions.len(), reported);
}

#[test]
fn a_candidate_says_why_it_leaves_a_free_election_to_others() {
    let cases = [
        (Event::Defer { by: Duration::MAX }, WaitReason::Paused),
        (Event::Defer { by: TTL }, WaitReason::Deferring { by: TTL }),
        (Event::Queued, WaitReason::Queued),
        (Event::Resign { cooldown: Cooldown::For(TTL) }, WaitReason::Cooldown),
        (Event::Resign { cooldown: Cooldown::ForGood }, WaitReason::Withdrawn),
    ];
    for (event, reason) in cases {
        let mut lab = Lab::with_standby(3, Mutation::none());
        lab.send_event(1, event);
        lab.resign(0, Cooldown::ForGood);
        lab.pass(TTL / 10);
        assert_eq!(last_wait(&lab, 1), reason);
    }
}

#[test]
fn a_standby_says_what_is_wrong_with_each_voter() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL / 10);
    lab.take_foreign(1, TTL);
    lab.cut(1, [2], Link::Refused);
    lab.start(1);
    lab.pass(TTL / 10);
    assert_eq!(
        last_wait(&lab, 1).to_string(),
        "too few eligible voters: eligible [0], failing [2], locked by a foreign client [1]"
    );
}

/// Candidate 1 got the grants of a quorum, and has just given up waiting for its confirms.
fn after_a_timeout() -> Lab {
    let mut lab = Lab::with_standby(3, Mutation::none());
    lab.cut(1, 0..3, Link::NoConfirm);
    lab.resign(0, Cooldown::ForGood);
    lab.pass_until(TTL, |lab| lab.participants[1].reported.contains(&Action::AttemptFailed));
    lab
}

#[test]
fn a_failed_attempt_names_the_silent_voters_and_is_followed_by_a_backoff() {
    let mut lab = after_a_timeout();
    let last = lab.participants[1].decisions.last();
    let Some(&Decision::AttemptFailed { reason, backoff }) = last else { panic!("{last:?}") };
    assert_eq!(reason, AttemptFailure::TimedOut { silent: VoterSet::from_iter([0, 1]) });
    assert!(!backoff.is_zero());
    lab.send_event(1, Event::Campaign);
    assert_eq!(last_wait(&lab, 1), WaitReason::Backoff);
}

#[test]
fn a_candidate_does_not_name_its_own_released_ballot_as_the_holder() {
    let mut lab = after_a_timeout();
    lab.participants[1].decisions.clear();
    lab.pass(TTL / 100);
    let first = lab.participants[1].decisions[0];
    assert_eq!(
        first.to_string(),
        "not attempting: too few eligible voters: eligible [], awaiting a poll [0, 1, 2]"
    );
}
