//! Rules 1 and 2, and inert candidates.

use std::time::Duration;

use quorate_fakes::VoterModel;
use quorate_proto::{
    Action, Ballot, Bug, CandidateSettings, Cooldown, GrantTerm, Mismatch, Mutation, Operation, Timing,
    VoterResponse, observer_wait,
};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::only_with;

#[test]
fn a_crashed_leader_is_succeeded_after_o_and_not_before() {
    let mut lab = Lab::with_leader(5, 2, Mutation::none());
    lab.start(1);
    lab.pass(TTL);
    lab.crash(0);
    // The leader's last renewal may have been up to a fifth of the ttl before it crashed.
    lab.pass(observer_wait(TTL) - TTL / 5 - Duration::from_millis(1));
    assert_eq!(lab.leaders(), [] as [usize; 0]);
    lab.pass(TTL / 5 + TTL / 20 + Duration::from_millis(20));
    assert_eq!(lab.leaders(), [1]);
}

#[test]
fn a_holder_with_a_longer_ttl_is_watched_for_as_long_as_it_may_believe() {
    only_with(Bug::OwnTtlObserved, |planted| {
        let mut lab = Lab::new(3, 2, planted);
        lab.start_with_ttl(0, 2 * TTL);
        lab.pass(3 * TTL);
        assert!(lab.leads(0));
        lab.start(1);
        lab.pass(TTL);
        // The leader is cut off, and its lease keys have expired early, as after a clock step.
        lab.cut(0, 0..3, Link::Cut);
        lab.voters.iter_mut().for_each(VoterModel::drop_keys);
        let cut_off = lab.now();
        while lab.leads(0) && lab.now() < cut_off + 3 * TTL {
            if lab.leads(1) {
                return true;
            }
            lab.pass(Duration::from_millis(10));
        }
        false
    });
}

#[test]
fn clocks_that_run_at_different_rates_within_the_bound_make_no_two_leaders() {
    only_with(Bug::NoRateMargin, |planted| {
        let mut lab = Lab::with_leader(3, 2, planted);
        lab.start(1);
        lab.pass(TTL);
        // The observer polls right after the leader's last renewal.
        let since = lab.now();
        let confirms = |lab: &Lab| lab.count_asked(since, |_, _, op| matches!(op, Operation::Confirm { .. }));
        lab.pass_until(TTL, |lab| confirms(lab) >= 3);
        (0..3).for_each(|voter| {
            lab.send_event(1, quorate_proto::Event::ReleaseNotification { voter, released: None });
        });
        lab.pass(Duration::from_millis(1));
        lab.cut(0, 0..3, Link::Cut);
        lab.voters.iter_mut().for_each(VoterModel::drop_keys);
        let step = Duration::from_millis(10);
        for _ in 0..200 * TTL.as_secs() {
            lab.pass(step);
            // The observer's clock is 0.9 % quicker than the leader's.
            lab.participants[1].ahead += step * 9 / 1000;
            if lab.leaders().len() > 1 {
                return true;
            }
        }
        assert_eq!(lab.leaders(), [1]);
        false
    });
}

#[test]
fn a_frozen_server_clock_cannot_keep_a_dead_leader_s_key_for_ever() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.start(1);
    lab.pass(TTL);
    lab.crash(0);
    // Every server's clock stops: each step of the laboratory's time is taken back from it.
    let begun = lab.now();
    for _ in 0..300 {
        lab.pass(TTL / 100);
        let step = u64::try_from((TTL / 100).as_micros()).unwrap();
        lab.servers.iter_mut().for_each(|server| server.time_us = server.time_us.wrapping_sub(step));
        if lab.leads(1) {
            break;
        }
    }
    assert!(lab.leads(1));
    assert!(lab.now() - begun >= 2 * observer_wait(TTL) - TTL / 5, "only after 2·O");
}

#[test]
fn a_foreign_lease_key_keeps_everybody_from_leading_until_it_ends() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    lab.cut(1, 0..3, Link::Cut);
    lab.resign(0, Cooldown::ForGood);
    lab.pass(ONE_WAY);
    (0..2).for_each(|voter| lab.take_foreign(voter, 3 * TTL));
    lab.cut(1, 0..3, Link::Up);
    lab.pass(3 * TTL - Duration::from_millis(100));
    assert_eq!(lab.leaders(), [] as [usize; 0]);
    lab.pass(TTL / 10);
    assert_eq!(lab.leaders(), [1]);
}

#[test]
fn a_holder_s_ttl_of_more_than_twice_its_own_makes_inert_and_says_both() {
    let mut lab = Lab::new(3, 2, Mutation::none());
    lab.start_with_ttl(0, 3 * TTL);
    lab.pass(4 * TTL);
    lab.start(1);
    lab.pass(TTL / 10);
    let mismatch = Mismatch::Ttl { voter: 0, theirs: 3 * TTL, ours: TTL };
    assert!(lab.participants[1].reported.contains(&Action::Inert(Some(mismatch))));
    // Another voter is now the first to show the mismatch.
    lab.cut(1, [0], Link::Cut);
    lab.pass(TTL);
    lab.cut(1, [0], Link::Up);
    let reported = lab.participants[1].reported.iter().filter(|action| matches!(action, Action::Inert(_)));
    assert_eq!(reported.count(), 1, "told once");
    let proposals = |lab: &Lab, since| {
        lab.count_asked(since, |who, _, op| {
            who == 1
                && matches!(
                    op,
                    Operation::Grant { .. }
                        | Operation::Join { .. }
                        | Operation::Observe { proposal: Some(_), .. }
                )
        })
    };
    let since = lab.now();
    lab.pass(TTL);
    assert_eq!(proposals(&lab, since), 0);
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL);
    assert!(lab.participants[1].reported.contains(&Action::Inert(None)), "until that holder is gone");
    assert!(lab.leads(1));
}

#[test]
fn a_candidate_with_other_voters_is_inert_once_it_has_read_one_record() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    // The second candidate is configured with a fourth and a fifth voter that do not exist here.
    lab.voters.extend([VoterModel::new(Mutation::none()), VoterModel::new(Mutation::none())]);
    for _ in 0..2 {
        let run = lab.fresh_run();
        lab.servers.push(quorate_fakes::Server::primary(run, 0));
    }
    lab.links.iter_mut().for_each(|links| links.resize(5, Link::Up));
    lab.crash(0);
    let settings = CandidateSettings {
        voters: quorate_proto::VoterList::of(5),
        timing: Timing::from_ttl(TTL),
        ..lab.settings()
    };
    lab.start_with(1, settings);
    lab.pass(10 * TTL);
    assert!(!lab.leads(1));
    let inert = Action::Inert(Some(Mismatch::Electorate { voter: 0 }));
    assert!(lab.participants[1].reported.contains(&inert), "{:?}", lab.participants[1].reported);
}

#[test]
fn a_late_reply_to_an_older_poll_tells_nothing() {
    only_with(Bug::OldPollAccepted, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        lab.cut(1, [0], Link::AnswersHeld);
        lab.pass(TTL / 20);
        lab.cut(1, [0], Link::Up);
        lab.pass(TTL / 2);
        let version = |lab: &Lab| {
            let candidate = lab.participants[1].candidate.as_ref().unwrap();
            candidate.voter(0).observation.unwrap().seen.version
        };
        let newer = version(&lab);
        lab.deliver_held(1);
        version(&lab) < newer
    });
}

#[test]
fn two_names_for_one_server_count_as_none() {
    let mut lab = Lab::new(3, 1, Mutation::none());
    lab.servers[1].run = lab.servers[0].run;
    lab.start(0);
    lab.pass(10 * TTL);
    assert!(!lab.leads(0));
    let candidate = lab.participants[0].candidate.as_ref().unwrap();
    assert_eq!(candidate.voter(0).same_server, Some(1));
}

#[test]
fn a_flood_of_notifications_does_not_become_a_flood_of_requests() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    let since = lab.now();
    for _ in 0..10_000 {
        lab.send_event(1, quorate_proto::Event::ReleaseNotification { voter: 0, released: None });
        lab.pass(Duration::from_micros(50));
    }
    let asked = lab.count_asked(since, |who, voter, _| (who, voter) == (1, 0));
    assert!(asked <= 64, "{asked} requests in half a second");
}

#[test]
fn a_holder_s_ttl_of_less_than_half_its_own_makes_inert_as_well() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.start_with_ttl(1, 3 * TTL);
    lab.pass(TTL / 10);
    let mismatch = Mismatch::Ttl { voter: 0, theirs: TTL, ours: 3 * TTL };
    assert!(lab.participants[1].reported.contains(&Action::Inert(Some(mismatch))));
}

/// A leader has raised the terms of a quorum, and the third voter has granted it a smaller one.
#[test]
fn the_term_of_another_leader_is_that_of_a_quorum_and_never_goes_back() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL / 50);
    let before = lab.observe(0).term;
    lab.start(1);
    let mut hold = |voter, term| {
        let seen = lab.observe(voter).seen;
        let ballot = Ballot(7);
        let term = GrantTerm::Adopt(term);
        let grant = Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: false, term };
        assert!(matches!(lab.ask_directly(voter, grant), VoterResponse::Granted { .. }));
    };
    hold(0, before + 9);
    hold(1, before + 9);
    hold(2, before + 1);
    lab.pass(TTL / 10);
    let standby = lab.participants[1].candidate.as_ref().unwrap();
    assert_eq!(standby.observed_leader(lab.moment(1)), Some((Ballot(7), before + 9, 0)));
}

/// The first response includes connecting, and says little about a round trip.
#[test]
fn a_candidate_that_has_just_started_looks_twice_within_a_regular_interval() {
    let mut lab = Lab::with_leader(5, 2, Mutation::none());
    let since = lab.now();
    lab.start(1);
    lab.pass(TTL / 50);
    for voter in 0..5 {
        let looked =
            |who, of, op: &Operation| (who, of) == (1, voter) && matches!(op, Operation::Observe { .. });
        assert_eq!(lab.count_asked(since, looked), 2);
    }
}

/// Its grants and confirms have shown the round trips.
#[test]
fn a_candidate_that_is_elected_when_it_starts_looks_once() {
    let mut lab = Lab::with_leader(5, 2, Mutation::none());
    lab.resign(0, Cooldown::ForGood);
    lab.pass(TTL / 50);
    let since = lab.now();
    lab.start(1);
    lab.pass(TTL / 50);
    assert!(lab.leads(1));
    for voter in 0..5 {
        let looked =
            |who, of, op: &Operation| (who, of) == (1, voter) && matches!(op, Operation::Observe { .. });
        assert_eq!(lab.count_asked(since, looked), 1);
    }
}

#[test]
fn a_record_that_was_left_at_one_voter_is_not_a_crash_while_another_voter_is_renewed() {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.cut(0, [2], Link::Cut);
    lab.start_lock(1, TTL);
    lab.pass(TTL * 6 / 10);
    // One voter is free, so the record that nobody renews is the one that a quorum waits for.
    lab.cut(0, [0], Link::Cut);
    let ballot = lab.observe(0).seen.holder.unwrap();
    lab.ask_directly(0, Operation::Release { ballot });
    lab.pass(TTL / 10);
    let wait_estimate = lab.participants[1].candidate.as_ref().unwrap().wait_estimate(lab.moment(1)).unwrap();
    assert_eq!((wait_estimate.held_at, wait_estimate.is_overdue), (Some(2), false));
}

/// Participant 1 begins to stand by, `offset` later, as one of so many elections.
fn standby_of(elections: usize, offset: Duration) -> Lab {
    let mut lab = Lab::with_leader(3, 2, Mutation::none());
    lab.pass(10 * TTL + offset);
    let timing = Timing { phase: offset, ..lab.settings().timing.of_many(elections) };
    lab.start_with(1, CandidateSettings { timing, ..lab.settings() });
    lab.pass(TTL);
    lab
}

fn polls_within_a_ttl(lab: &mut Lab) -> usize {
    let since = lab.now();
    lab.pass(TTL);
    lab.count_asked(since, |participant, voter, op| {
        (participant, voter) == (1, 0) && matches!(op, Operation::Observe { .. })
    })
}

#[test]
fn a_standby_of_many_elections_polls_once_for_each_renewal_and_succeeds_a_crashed_leader_in_time() {
    for offset in (0..40).map(|step| TTL / 190 * step) {
        let [(of_few, usual), (of_many, took)] = [1000, 2000].map(|elections| {
            let mut lab = standby_of(elections, offset);
            let polls = polls_within_a_ttl(&mut lab);
            lab.crash(0);
            (polls, lab.pass_until(2 * TTL, |lab| lab.leads(1)))
        });
        assert!(of_few >= 20 && of_many <= 7, "{offset:?}: {of_few} and {of_many} polls");
        assert!(took <= usual + TTL / 10, "{offset:?}: {took:?}, and usually {usual:?}");
    }
}

#[test]
fn a_standby_of_many_elections_skips_no_polls_while_a_voter_is_not_renewed_or_silent() {
    for cut_off in [0, 1] {
        let mut lab = standby_of(2000, Duration::ZERO);
        lab.cut(cut_off, [2], Link::Cut);
        lab.pass(TTL / 2);
        assert!(polls_within_a_ttl(&mut lab) >= 10);
    }
}
