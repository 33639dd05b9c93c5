//! Rules 1 and 2, and inert candidates.

use std::assert_matches;
use std::time::Duration;

use quorate_fakes::VoterModel;
use quorate_proto::{
    Action, Ballot, Bug, CandidateSettings, Cooldown, GrantTerm, Mismatch, Mutation, Operation, Timing,
    VoterResponse, observer_wait,
};

use super::assert_only_with_bug;
use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};

#[test]
fn standby_replaces_crashed_leader_only_after_lease_expiry() {
    let mut sim = Simulator::with_leader(5, 2, Mutation::none());
    sim.start(1);
    sim.advance(TTL);
    sim.crash(0);
    // The leader's last renewal may have been up to a fifth of the ttl before it crashed.
    sim.advance(observer_wait(TTL) - TTL / 5 - Duration::from_millis(1));
    assert_eq!(sim.leaders(), [] as [usize; 0]);
    sim.advance(TTL / 5 + TTL / 20 + Duration::from_millis(20));
    assert_eq!(sim.leaders(), [1]);
}

#[test]
fn standby_waits_for_holders_longer_ttl() {
    assert_only_with_bug(Bug::OwnTtlObserved, |planted| {
        let mut sim = Simulator::new(3, 2, planted);
        sim.start_with_ttl(0, 2 * TTL);
        sim.advance(3 * TTL);
        assert!(sim.leads(0));
        sim.start(1);
        sim.advance(TTL);
        // The leader is cut off, and its lease keys have expired early, as after a clock step.
        sim.set_links(0, 0..3, Link::Cut);
        sim.voters.iter_mut().for_each(VoterModel::drop_keys);
        let cut_off = sim.now();
        while sim.leads(0) && sim.now() < cut_off + 3 * TTL {
            if sim.leads(1) {
                return true;
            }
            sim.advance(Duration::from_millis(10));
        }
        false
    });
}

#[test]
fn bounded_clock_drift_never_yields_two_leaders() {
    assert_only_with_bug(Bug::NoRateMargin, |planted| {
        let mut sim = Simulator::with_leader(3, 2, planted);
        sim.start(1);
        sim.advance(TTL);

        // The observer polls right after the leader's last renewal.
        let since = sim.now();
        let confirms =
            |sim: &Simulator| sim.count_requests(since, |_, _, op| matches!(op, Operation::Confirm { .. }));
        sim.advance_until(TTL, |sim| confirms(sim) >= 3);
        (0..3).for_each(|voter| {
            sim.send_event(1, quorate_proto::Event::ReleaseNotification { voter, released: None });
        });
        sim.advance(Duration::from_millis(1));

        sim.set_links(0, 0..3, Link::Cut);
        sim.voters.iter_mut().for_each(VoterModel::drop_keys);

        let step = Duration::from_millis(10);
        for _ in 0..200 * TTL.as_secs() {
            sim.advance(step);
            // The observer's clock is 0.9 % quicker than the leader's.
            sim.participants[1].ahead += step * 9 / 1000;
            if sim.leaders().len() > 1 {
                return true;
            }
        }

        assert_eq!(sim.leaders(), [1]);
        false
    });
}

#[test]
fn frozen_server_clock_does_not_block_failover_forever() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.start(1);
    sim.advance(TTL);
    sim.crash(0);
    // Every server's clock stops: each step of the simulator's time is taken back from it.
    let begun = sim.now();
    for _ in 0..300 {
        sim.advance(TTL / 100);
        let step = u64::try_from((TTL / 100).as_micros()).unwrap();
        sim.servers.iter_mut().for_each(|server| server.time_us = server.time_us.wrapping_sub(step));
        if sim.leads(1) {
            break;
        }
    }
    assert!(sim.leads(1));
    assert!(sim.now() - begun >= 2 * observer_wait(TTL) - TTL / 5, "only after 2·O");
}

#[test]
fn lease_key_from_other_program_blocks_election_until_expiry() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    sim.set_links(1, 0..3, Link::Cut);
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(ONE_WAY_DELAY);
    (0..2).for_each(|voter| sim.set_foreign_key(voter, 3 * TTL));
    sim.set_links(1, 0..3, Link::Up);
    sim.advance(3 * TTL - Duration::from_millis(100));
    assert_eq!(sim.leaders(), [] as [usize; 0]);
    sim.advance(TTL / 10);
    assert_eq!(sim.leaders(), [1]);
}

#[test]
fn holder_ttl_over_twice_own_ttl_blocks_campaigning_and_is_reported() {
    let mut sim = Simulator::new(3, 2, Mutation::none());
    sim.start_with_ttl(0, 3 * TTL);
    sim.advance(4 * TTL);

    sim.start(1);
    sim.advance(TTL / 10);
    let mismatch = Mismatch::Ttl { voter: 0, theirs: 3 * TTL, ours: TTL };
    assert!(sim.participants[1].reported.contains(&Action::Inert(Some(mismatch))));

    // Another voter is now the first to show the mismatch.
    sim.set_links(1, [0], Link::Cut);
    sim.advance(TTL);
    sim.set_links(1, [0], Link::Up);
    let reported = sim.participants[1].reported.iter().filter(|action| matches!(action, Action::Inert(_)));
    assert_eq!(reported.count(), 1, "told once");

    let proposals = |sim: &Simulator, since| {
        sim.count_requests(since, |sender_index, _, op| {
            sender_index == 1
                && matches!(
                    op,
                    Operation::Grant { .. }
                        | Operation::Join { .. }
                        | Operation::Observe { proposal: Some(_), .. }
                )
        })
    };
    let since = sim.now();
    sim.advance(TTL);
    assert_eq!(proposals(&sim, since), 0);

    sim.resign(0, Cooldown::Indefinite);
    sim.advance(TTL);
    assert!(sim.participants[1].reported.contains(&Action::Inert(None)), "until that holder is gone");
    assert!(sim.leads(1));
}

#[test]
fn candidate_with_different_voter_list_does_not_campaign() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    // The second candidate is configured with a fourth and a fifth voter that do not exist here.
    sim.voters.extend([VoterModel::new(Mutation::none()), VoterModel::new(Mutation::none())]);
    for _ in 0..2 {
        let run = sim.fresh_run();
        sim.servers.push(quorate_fakes::Server::primary(run, 0));
    }
    sim.links.iter_mut().for_each(|links| links.resize(5, Link::Up));
    sim.crash(0);
    let settings = CandidateSettings {
        voters: quorate_proto::VoterList::of(5),
        timing: Timing::from_ttl(TTL),
        ..sim.settings()
    };
    sim.start_with(1, settings);
    sim.advance(10 * TTL);
    assert!(!sim.leads(1));
    let inert = Action::Inert(Some(Mismatch::Electorate { voter: 0 }));
    assert!(sim.participants[1].reported.contains(&inert), "{:?}", sim.participants[1].reported);
}

#[test]
fn late_response_to_older_poll_is_ignored() {
    assert_only_with_bug(Bug::OldPollAccepted, |planted| {
        let mut sim = Simulator::with_standby(3, planted);
        sim.set_links(1, [0], Link::ResponsesHeld);
        sim.advance(TTL / 20);
        sim.set_links(1, [0], Link::Up);
        sim.advance(TTL / 2);
        let version = |sim: &Simulator| {
            let candidate = sim.participants[1].candidate.as_ref().unwrap();
            candidate.voter(0).observation.unwrap().seen.version
        };
        let newer = version(&sim);
        sim.deliver_held(1);
        version(&sim) < newer
    });
}

#[test]
fn duplicate_voters_do_not_count_towards_quorum() {
    let mut sim = Simulator::new(3, 1, Mutation::none());
    sim.servers[1].run = sim.servers[0].run;
    sim.start(0);
    sim.advance(10 * TTL);
    assert!(!sim.leads(0));
    let candidate = sim.participants[0].candidate.as_ref().unwrap();
    assert_eq!(candidate.voter(0).same_server, Some(1));
}

#[test]
fn notification_flood_does_not_cause_request_flood() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    let since = sim.now();
    for _ in 0..10_000 {
        sim.send_event(1, quorate_proto::Event::ReleaseNotification { voter: 0, released: None });
        sim.advance(Duration::from_micros(50));
    }
    let requests = sim.count_requests(since, |sender_index, voter, _| (sender_index, voter) == (1, 0));
    assert!(requests <= 64, "{requests} requests in half a second");
}

#[test]
fn holder_ttl_under_half_own_ttl_is_reported_as_mismatch() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.start_with_ttl(1, 3 * TTL);
    sim.advance(TTL / 10);
    let mismatch = Mismatch::Ttl { voter: 0, theirs: TTL, ours: 3 * TTL };
    assert!(sim.participants[1].reported.contains(&Action::Inert(Some(mismatch))));
}

/// A leader has raised the terms of a quorum, and the third voter has granted it a smaller one.
#[test]
fn observed_leader_term_is_highest_term_at_quorum() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(TTL / 50);
    let before = sim.observe(0).term;
    sim.start(1);
    let mut hold = |voter, term| {
        let seen = sim.observe(voter).seen;
        let ballot = Ballot(7);
        let term = GrantTerm::Adopt(term);
        let grant = Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: false, term };
        assert_matches!(sim.send_directly(voter, grant), VoterResponse::Granted { .. });
    };
    hold(0, before + 9);
    hold(1, before + 9);
    hold(2, before + 1);
    sim.advance(TTL / 10);
    let standby = sim.participants[1].candidate.as_ref().unwrap();
    assert_eq!(standby.observed_leader(sim.moment(1)), Some((Ballot(7), before + 9, 0)));
}

/// The first response includes connecting, and says little about a round trip.
#[test]
fn new_standby_polls_twice_to_measure_round_trip() {
    let mut sim = Simulator::with_leader(5, 2, Mutation::none());
    let since = sim.now();
    sim.start(1);
    sim.advance(TTL / 50);
    for voter in 0..5 {
        let is_poll = |sender_index, of, op: &Operation| {
            (sender_index, of) == (1, voter) && matches!(op, Operation::Observe { .. })
        };
        assert_eq!(sim.count_requests(since, is_poll), 2);
    }
}

/// The candidate's grants and confirms have shown the round trips.
#[test]
fn immediately_elected_candidate_polls_only_once() {
    let mut sim = Simulator::with_leader(5, 2, Mutation::none());
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(TTL / 50);
    let since = sim.now();
    sim.start(1);
    sim.advance(TTL / 50);
    assert!(sim.leads(1));
    for voter in 0..5 {
        let is_poll = |sender_index, of, op: &Operation| {
            (sender_index, of) == (1, voter) && matches!(op, Operation::Observe { .. })
        };
        assert_eq!(sim.count_requests(since, is_poll), 1);
    }
}

#[test]
fn holder_is_not_overdue_while_any_voter_shows_renewals() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.set_links(0, [2], Link::Cut);
    sim.start_lock(1, TTL);
    sim.advance(TTL * 6 / 10);
    // One voter is free, so the record that nobody renews is the one that a quorum waits for.
    sim.set_links(0, [0], Link::Cut);
    let ballot = sim.observe(0).seen.holder.unwrap();
    sim.send_directly(0, Operation::Release { ballot });
    sim.advance(TTL / 10);
    let wait_estimate = sim.participants[1].candidate.as_ref().unwrap().wait_estimate(sim.moment(1)).unwrap();
    assert_eq!((wait_estimate.blocked_voter, wait_estimate.is_overdue), (Some(2), false));
}

/// Participant 1 begins to stand by, `offset` later, as one of so many elections.
fn standby_of(elections: usize, offset: Duration) -> Simulator {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.advance(10 * TTL + offset);
    let timing = Timing { phase: offset, ..sim.settings().timing.for_election_count(elections) };
    sim.start_with(1, CandidateSettings { timing, ..sim.settings() });
    sim.advance(TTL);
    sim
}

fn polls_within_a_ttl(sim: &mut Simulator) -> usize {
    let since = sim.now();
    sim.advance(TTL);
    sim.count_requests(since, |participant, voter, op| {
        (participant, voter) == (1, 0) && matches!(op, Operation::Observe { .. })
    })
}

#[test]
fn reduced_polling_with_many_elections_keeps_failover_time() {
    for offset in (0..40).map(|step| TTL / 190 * step) {
        let [(of_few, usual), (of_many, took)] = [1000, 2000].map(|elections| {
            let mut sim = standby_of(elections, offset);
            let polls = polls_within_a_ttl(&mut sim);
            sim.crash(0);
            (polls, sim.advance_until(2 * TTL, |sim| sim.leads(1)))
        });
        assert!(of_few >= 20 && of_many <= 7, "{offset:?}: {of_few} and {of_many} polls");
        assert!(took <= usual + TTL / 10, "{offset:?}: {took:?}, and usually {usual:?}");
    }
}

#[test]
fn standby_skips_no_polls_while_any_voter_is_degraded() {
    for cut_off in [0, 1] {
        let mut sim = standby_of(2000, Duration::ZERO);
        sim.set_links(cut_off, [2], Link::Cut);
        sim.advance(TTL / 2);
        assert!(polls_within_a_ttl(&mut sim) >= 10);
    }
}
