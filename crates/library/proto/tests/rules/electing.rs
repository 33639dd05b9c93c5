//! Rules 3 to 5.

use std::time::Duration;

use quorate_proto::{
    Action, Ballot, Bug, Cooldown, Event, GrantTerm, LeaseKey, Mutation, Operation, ReleasedRecord,
    VoterResponse, leader_validity, observer_wait,
};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::{only_with, only_without};

#[test]
fn a_first_start_waits_out_the_quarantine_and_then_elects() {
    let mut lab = Lab::new(5, 1, Mutation::none());
    lab.start(0);
    lab.pass(observer_wait(TTL) - Duration::from_millis(1));
    assert_eq!(lab.leaders(), [] as [usize; 0]);
    lab.pass(TTL / 10);
    assert_eq!(lab.leaders(), [0]);
    assert!(lab.terms(0)[0] > 1_700_000_000_000, "terms start at Unix milliseconds");
}

#[test]
fn a_released_lease_is_taken_at_once_in_two_round_trips() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let begun = lab.now();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(10 * ONE_WAY);
    assert_eq!(lab.leaders(), [1]);
    assert!(lab.terms(1)[0] > lab.terms(0)[0]);
    let grants = lab.count_asked(begun, |who, _, op| who == 1 && matches!(op, Operation::Grant { .. }));
    let confirms = lab.count_asked(begun, |who, _, op| who == 1 && matches!(op, Operation::Confirm { .. }));
    assert!((3..=5).contains(&grants), "one round of grants: {grants}");
    assert_eq!(confirms, 3, "and one of confirms to exactly W");
}

/// A quorum has granted candidate 1 the lease, and the responses have not arrived yet.
fn granted() -> Lab {
    let mut lab = Lab::with_standby(3, Mutation::none());
    lab.cut(1, 0..3, Link::OnlyObservationsAnswered);
    lab.resign(0, Cooldown::ForGood);
    lab.crash(0);
    (0..3).for_each(|voter| lab.send_event(1, Event::ReleaseNotification { voter, released: None }));
    lab.pass(5 * ONE_WAY);
    lab
}

/// A quorum has granted candidate 1 the lease, and it waits for the responses to its verification.
fn verifying() -> Lab {
    let mut lab = granted();
    lab.deliver_oldest_held(1, 2);
    lab.pass(2 * ONE_WAY);
    lab
}

#[test]
fn validity_counts_from_before_the_verifying_confirm_was_sent() {
    let mut lab = verifying();
    lab.pass(TTL / 40);
    lab.deliver_held(1);
    assert!(lab.leads(1));
    assert!(lab.remaining(1) <= leader_validity(TTL) - TTL / 40, "{:?}", lab.remaining(1));
}

#[test]
fn a_verification_whose_last_answer_is_read_past_its_budget_elects_nobody() {
    let mut lab = verifying();
    lab.deliver_oldest_held(1, 1);
    lab.pass_without(1, TTL / 2);
    lab.deliver_held(1);
    assert!(!lab.leads(1));
    assert!(lab.participants[1].reported.contains(&Action::AttemptFailed));
}

#[test]
fn voters_that_disagree_about_the_term_are_raised_before_they_are_verified() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    // Another ballot has raised the term of voter 0 alone, and a notification reports its release before any poll.
    let orphan = Ballot(99);
    let far = 1_900_000_000_000;
    let seen = lab.observe(0).seen;
    let term = GrantTerm::Adopt(far);
    let grant = Operation::Grant { ballot: orphan, ttl: TTL, seen, key_did_not_expire: true, term };
    let VoterResponse::Granted { version, .. } = lab.ask_directly(0, grant) else { panic!("not granted") };
    lab.ask_directly(0, Operation::Release { ballot: orphan });
    let since = lab.now();
    let released = Some(ReleasedRecord { holder: orphan, version: version + 1 });
    lab.send_event(1, Event::ReleaseNotification { voter: 0, released });
    lab.resign(0, Cooldown::ForGood);
    // With the pause of a term that is ahead of the clock.
    lab.pass(12 * ONE_WAY + Duration::from_millis(2));
    assert_eq!(lab.leaders(), [1]);
    assert!(lab.terms(1)[0] > far);
    let confirms = lab.count_asked(since, |who, _, op| who == 1 && matches!(op, Operation::Confirm { .. }));
    assert!(confirms >= 4, "two to raise, two to verify: {confirms}");
}

#[test]
fn a_voter_lost_between_grant_and_verify_makes_the_attempt_fail_and_everything_is_released() {
    let leads = |planted| {
        let mut lab = Lab::with_standby(3, planted);
        lab.cut(1, 0..3, Link::AnswersHeld);
        lab.resign(0, Cooldown::ForGood);
        lab.crash(0);
        lab.pass(TTL / 10);
        lab.deliver_held(1);
        lab.pass(2 * ONE_WAY);
        // The responses to the grants are under way when two voters lose their data.
        lab.restart_empty(0);
        lab.restart_empty(1);
        lab.deliver_held(1);
        lab.pass(2 * ONE_WAY);
        lab.cut(1, 0..3, Link::Up);
        lab.deliver_held(1);
        let released = lab
            .count_asked(Duration::ZERO, |who, _, op| who == 1 && matches!(op, Operation::Release { .. }))
            >= 2;
        (lab.leads(1), released)
    };
    assert_eq!(leads(Mutation::none()), (false, true));
    assert!(leads(Mutation::bug(Bug::NoVerify)).0, "without verify two amnesic voters elect");
}

#[test]
fn silence_in_a_round_is_not_agreement() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    lab.cut(1, [0, 1], Link::AnswersHeld);
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL / 20);
    lab.deliver_held(1);
    lab.pass(TTL / 2);
    assert_eq!(lab.leaders(), [] as [usize; 0]);
    assert!(lab.participants[1].reported.contains(&Action::AttemptFailed));
    lab.cut(1, [0, 1], Link::Up);
    lab.pass(TTL / 2);
    assert_eq!(lab.leaders(), [1], "once they answer again a new ballot wins");
}

#[test]
fn a_split_vote_does_not_wait_out_the_ttl() {
    let mut lab = Lab::with_standbys(5, 3, Mutation::none());
    lab.resign(0, Cooldown::ForGood);
    let took = lab.pass_until(TTL, |lab| lab.leaders().len() == 1);
    assert!(took <= Duration::from_millis(20), "{took:?}");
}

#[test]
fn each_attempt_has_a_ballot_of_its_own() {
    only_without(Bug::BallotReused, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        lab.cut(1, [0, 1], Link::OnlyObserve);
        lab.resign(0, Cooldown::ForGood);
        lab.pass(TTL / 2);
        let mut ballots: Vec<_> = lab
            .asked
            .iter()
            .filter_map(|(_, who, voter, op)| match op {
                Operation::Grant { ballot, .. } if (*who, *voter) == (1, 2) => Some(ballot.0),
                _ => None,
            })
            .collect();
        let all = ballots.len();
        ballots.sort_unstable();
        ballots.dedup();
        assert!(all > 1, "several attempts");
        ballots.len() == all
    });
}

#[test]
fn a_candidate_that_finds_its_own_dead_ballot_releases_it_again() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    let ballot = lab.observe(0).seen.holder.unwrap();
    lab.cut(0, [0], Link::Cut);
    lab.resign(0, Cooldown::For(TTL * 10));
    lab.pass(TTL / 10);
    assert!(!lab.observe(0).seen.released, "the release never arrived");
    lab.cut(0, [0], Link::Up);
    lab.pass(TTL / 10);
    let seen = lab.observe(0);
    assert_eq!((seen.seen.holder, seen.seen.released, seen.key), (Some(ballot), true, LeaseKey::Free));
}

#[test]
fn an_answer_to_an_earlier_attempt_does_not_count_for_this_one() {
    only_with(Bug::StaleReplyAccepted, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        lab.cut(1, 0..3, Link::OnlyObservationsAnswered);
        lab.resign(0, Cooldown::ForGood);
        lab.crash(0);
        lab.pass_until(TTL, |lab| lab.participants[1].reported.contains(&Action::AttemptFailed));
        // The three grants of the first attempt arrive during the next one.
        lab.pass(TTL / 100);
        let since = lab.now();
        lab.deliver_oldest_held(1, 3);
        // Their terms are below the proposed one, so the attempt pauses.
        lab.pass(TTL / 1000);
        lab.count_asked(since, |_, _, op| matches!(op, Operation::Confirm { .. })) > 0
    });
}

#[test]
fn half_of_the_voters_are_not_a_quorum() {
    only_with(Bug::QuorumOfHalf, |planted| {
        let mut lab = Lab::with_leader(3, 2, Mutation::none());
        lab.start_with(1, quorate_proto::CandidateSettings { planted, ..lab.settings() });
        lab.pass(TTL / 10);
        lab.cut(1, [0, 1], Link::Cut);
        lab.resign(0, Cooldown::ForGood);
        lab.pass(TTL / 2);
        lab.leads(1)
    });
}

#[test]
fn a_confirm_with_another_term_than_m_elects_nobody() {
    let mut lab = granted();
    // One voter's term is raised beyond the one that it granted.
    let granted = lab.observe(0);
    let term = granted.term + 5;
    let raise = Operation::Confirm { ballot: granted.seen.holder.unwrap(), term, ttl: TTL };
    assert_eq!(lab.ask_directly(0, raise), VoterResponse::Confirmed { term });
    lab.deliver_held(1);
    lab.pass(2 * ONE_WAY);
    lab.deliver_held(1);
    assert!(!lab.leads(1));
    assert!(lab.participants[1].reported.contains(&Action::AttemptFailed));
}
