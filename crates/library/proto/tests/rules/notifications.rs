//! Release notifications save an observation, and decide nothing.

use std::assert_matches;
use std::time::Duration;

use quorate_proto::{
    Ballot, Bug, Cooldown, Event, GrantTerm, Mutation, Operation, ReleasedRecord, VoterResponse,
};

use super::assert_only_with_bug;
use super::simulator::{Link, ONE_WAY_DELAY, Simulator, TTL};

/// The notification that the voter would publish if its holder released it now.
fn forged_notification(sim: &mut Simulator, voter: usize) -> Event {
    let seen = sim.observe(voter).seen;
    Event::ReleaseNotification {
        voter,
        released: Some(ReleasedRecord {
            holder: seen.holder.unwrap_or(Ballot(9)),
            version: seen.version + 1,
        }),
    }
}

#[test]
fn release_notification_lets_standby_skip_poll() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    let since = sim.now();
    sim.resign(0, Cooldown::Indefinite);
    sim.advance(10 * ONE_WAY_DELAY);
    assert_eq!(sim.leaders(), [1]);
    let observed = sim.count_requests(since, |sender_index, _, op| {
        sender_index == 1 && matches!(op, Operation::Observe { .. })
    });
    assert_eq!(observed, 0, "the grants went first");
}

#[test]
fn standby_skips_poll_although_all_voters_were_silent_in_its_last_attempt() {
    for voters in [1, 3] {
        let mut sim = Simulator::with_standby(voters, Mutation::none());
        sim.set_links(1, 0..voters, Link::Cut);
        for voter in 0..voters {
            let notification = forged_notification(&mut sim, voter);
            sim.send_event(1, notification);
        }
        sim.advance(TTL / 2);
        sim.set_links(1, 0..voters, Link::Up);
        sim.advance(TTL);

        let since = sim.now();
        sim.resign(0, Cooldown::Indefinite);
        sim.advance(10 * ONE_WAY_DELAY);
        assert_eq!(sim.leaders(), [1], "{voters} voters");
        let polls = sim.count_requests(since, |sender_index, _, op| {
            sender_index == 1 && matches!(op, Operation::Observe { .. })
        });
        assert_eq!(polls, 0, "{voters} voters");
    }
}

#[test]
fn forged_release_notifications_do_not_unseat_leader() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    let term = sim.terms(0)[0];
    let since = sim.now();
    for _ in 0..200 {
        for voter in 0..5 {
            let notification = forged_notification(&mut sim, voter);
            sim.send_event(1, notification);
        }
        sim.advance(Duration::from_millis(5));
        assert_eq!(sim.leaders(), [0]);
    }
    assert_eq!(sim.terms(0), [term]);
    let grants = sim.count_requests(since, |sender_index, _, op| {
        sender_index == 1 && matches!(op, Operation::Grant { .. })
    });
    assert!((1..=100).contains(&grants), "believed now and then, not each time: {grants} grants in a second");
}

/// The leader has renewed since the standby's last poll, and is cut off. The servers have evicted its lease
/// keys.
#[test]
fn forged_notification_cannot_take_lease_after_key_eviction() {
    assert_only_with_bug(Bug::ReleaseNotChecked, |planted| {
        let mut sim = Simulator::with_standby(3, planted);
        sim.send_event(0, Event::Verify { request: 1 });
        sim.advance(2 * ONE_WAY_DELAY);
        sim.set_links(0, 0..3, Link::Cut);
        for voter in 0..3 {
            sim.voters[voter].drop_keys();
            let released =
                Some(ReleasedRecord { holder: Ballot(9), version: sim.observe(voter).seen.version });
            sim.send_event(1, Event::ReleaseNotification { voter, released });
        }
        sim.advance(TTL / 100);
        sim.leaders() == [0, 1]
    });
}

#[test]
fn stale_release_notification_triggers_no_grant() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    let since = sim.now();
    for voter in 0..5 {
        let seen = sim.observe(voter).seen;
        let released = Some(ReleasedRecord { holder: seen.holder.unwrap(), version: seen.version });
        sim.send_event(1, Event::ReleaseNotification { voter, released });
    }
    sim.advance(Duration::from_millis(10));
    assert_eq!(sim.count_requests(since, |_, _, op| matches!(op, Operation::Grant { .. })), 0);
}

/// A leader adopts a voter only over a version that it received itself (rule 7).
#[test]
fn leader_readmits_no_voter_on_notification_alone() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    let seen = sim.observe(4).seen;
    let grant = Operation::Grant {
        ballot: Ballot(9),
        ttl: TTL,
        seen,
        key_did_not_expire: true,
        term: GrantTerm::Proposed(1),
    };
    assert_matches!(sim.send_directly(4, grant), VoterResponse::Granted { .. });
    // Watched for less than O, but for longer than it takes to renew.
    sim.advance(TTL / 2);
    let since = sim.now();
    let notification = forged_notification(&mut sim, 4);
    sim.send_event(0, notification);
    sim.advance(TTL / 10);
    assert_eq!(
        sim.count_requests(since, |sender_index, _, op| sender_index == 0
            && matches!(op, Operation::Grant { .. })),
        0
    );
    assert_eq!(sim.leaders(), [0]);
}

/// Grants after the election rely only on records that were known before the verification (ADR 0005).
#[test]
fn stalled_leader_cannot_keep_old_term_after_newer_leader_releases() {
    let mut sim = Simulator::with_leader(5, 3, Mutation::none());
    sim.participants[1].ahead = Duration::from_secs(100);
    sim.start(1);
    sim.start(2);
    sim.advance(TTL / 10);

    sim.set_links(2, 0..5, Link::Cut);
    sim.set_links(1, 0..5, Link::NonPollResponsesHeld);
    sim.resign(0, Cooldown::Indefinite);
    sim.crash(0);
    (0..3).for_each(|voter| sim.send_event(1, Event::ReleaseNotification { voter, released: None }));
    sim.advance(5 * ONE_WAY_DELAY);
    sim.deliver_oldest_held(1, 3);

    // The responses to its verification are under way when host 1 stops, together with its clocks.
    sim.set_links(2, 2..5, Link::Up);
    let stopped = 2 * TTL;
    sim.advance_with_paused(1, stopped);
    assert_eq!(sim.leaders(), [2]);
    let newer = sim.terms(2)[0];
    sim.resign(2, Cooldown::Indefinite);
    sim.crash(2);

    sim.participants[1].ahead -= stopped;
    sim.set_links(1, 0..5, Link::Up);
    for voter in [3, 4] {
        let seen = sim.observe(voter).seen;
        let released = Some(ReleasedRecord { holder: seen.holder.unwrap(), version: seen.version });
        sim.send_event(1, Event::ReleaseNotification { voter, released });
    }
    sim.advance(2 * ONE_WAY_DELAY);
    sim.deliver_held(1);
    sim.advance(10 * TTL);

    assert!(sim.leads(1));
    assert!(*sim.terms(1).last().unwrap() > newer, "the older term does not keep a quorum");
}

#[test]
fn old_failed_attempts_do_not_lengthen_backoff() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    for _ in 0..10 {
        (0..5).for_each(|voter| {
            let notification = forged_notification(&mut sim, voter);
            sim.send_event(1, notification);
        });
        sim.advance(2 * TTL);
    }
    (0..5).for_each(|voter| {
        let notification = forged_notification(&mut sim, voter);
        sim.send_event(1, notification);
    });
    sim.advance(4 * ONE_WAY_DELAY);
    sim.resign(0, Cooldown::Indefinite);
    let took = sim.advance_until(TTL, |sim| sim.leads(1));
    assert!(took <= Duration::from_millis(5), "{took:?} at a round trip of 0.2 ms");
}

/// How many grants follow an invented notification about one voter.
fn grants_after_notification(sim: &mut Simulator, voter: usize) -> usize {
    let since = sim.now();
    let notification = forged_notification(sim, voter);
    sim.send_event(1, notification);
    sim.advance(8 * ONE_WAY_DELAY);
    sim.count_requests(since, |sender_index, _, op| {
        sender_index == 1 && matches!(op, Operation::Grant { .. })
    })
}

#[test]
fn notification_from_wiped_voter_triggers_no_grant() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    assert_eq!(grants_after_notification(&mut sim, 0), 1);
    sim.advance(TTL);
    sim.set_links(0, [0], Link::Cut);
    sim.restart_empty(0);
    sim.advance(TTL / 10);
    assert_eq!(grants_after_notification(&mut sim, 0), 0);
}

#[test]
fn notification_from_voter_with_other_programs_lease_key_triggers_no_grant() {
    let mut sim = Simulator::with_standby(5, Mutation::none());
    sim.voters[0].drop_keys();
    sim.set_foreign_key(0, 3 * TTL);
    sim.advance(TTL / 10);
    assert_eq!(grants_after_notification(&mut sim, 0), 0);
    assert_eq!(grants_after_notification(&mut sim, 1), 1, "the first one that could grant");
}

#[test]
fn later_poll_discards_unconfirmed_release_notification() {
    let believed_after = |pause| {
        let mut sim = Simulator::with_standby(5, Mutation::none());

        let since = sim.now();
        let notification = forged_notification(&mut sim, 1);
        sim.send_event(1, notification);
        sim.advance(pause);

        let holder = sim.observe(0).seen.holder.unwrap();
        sim.send_directly(0, Operation::Release { ballot: holder });
        let version = sim.observe(0).seen.version;
        sim.send_event(
            1,
            Event::ReleaseNotification { voter: 0, released: Some(ReleasedRecord { holder, version }) },
        );
        sim.advance(8 * ONE_WAY_DELAY);

        let requests = |voter| {
            sim.count_requests(since, |sender_index, v, op| {
                (sender_index, v) == (1, voter) && matches!(op, Operation::Grant { .. })
            })
        };
        assert_eq!(requests(0), 1);
        requests(1) > 0
    };

    assert!(believed_after(Duration::ZERO));
    assert!(!believed_after(TTL / 10));
}

/// If a voter is taken and released while the leader goes on, the leader has to get it back. Standbys that
/// ask for it in turns, each without a quorum, could keep it from the leader for ever.
#[test]
fn standbys_do_not_compete_with_leader_for_single_released_voter() {
    for voters in [3, 5] {
        let mut sim = Simulator::with_standbys(voters, 3, Mutation::none());
        let ballot = Ballot(9);
        let seen = sim.observe(0).seen;
        let term = GrantTerm::Proposed(1);
        sim.send_directly(0, Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: true, term });
        sim.send_directly(0, Operation::Release { ballot });
        let released = Some(ReleasedRecord { holder: ballot, version: sim.observe(0).seen.version });
        let since = sim.now();
        (0..4).for_each(|sender_index| {
            sim.send_event(sender_index, Event::ReleaseNotification { voter: 0, released });
        });
        sim.advance(TTL);
        assert_eq!((sim.leaders(), sim.voters_held_by(0)), (vec![0], voters));
        let of_standbys = |sender_index, _: usize, op: &Operation| {
            sender_index > 0 && matches!(op, Operation::Grant { .. })
        };
        assert_eq!(sim.count_requests(since, of_standbys), 0);
    }
}

/// The poll shows no holder, and was sent before the notification. So the attempt cannot tell that it shows
/// the release.
#[test]
fn poll_racing_with_notification_does_not_stall_attempt() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    // Voters of this age remove a released record.
    sim.advance(10 * TTL);
    sim.set_links_for_all([0], Link::Refused);
    sim.advance(TTL);

    let seen = sim.observe(2).seen;
    let notification = forged_notification(&mut sim, 2);
    let since = sim.now();
    sim.resign(0, Cooldown::Indefinite);
    sim.send_event(1, Event::ReleaseNotification { voter: 2, released: None });
    sim.advance(ONE_WAY_DELAY);

    // A grant that is refused pins the name, with a record that has no holder.
    let term = GrantTerm::Proposed(1);
    let stale = Operation::Grant { ballot: Ballot(9), ttl: TTL, seen, key_did_not_expire: false, term };
    assert_matches!(sim.send_directly(2, stale), VoterResponse::Refused(_));
    sim.advance(ONE_WAY_DELAY * 99 / 100);
    assert_eq!(
        sim.count_requests(since, |sender_index, voter, _| (sender_index, voter) == (1, 2)),
        1,
        "the poll is under way"
    );

    // The last voter's notification overtakes the other one, and does not come again.
    sim.send_event(1, notification);
    sim.lose_notifications_of(2);
    sim.advance(4 * ONE_WAY_DELAY);

    // The next poll shows nothing new, and its response comes after all timers of the attempt but its
    // deadline.
    sim.set_links(1, [2], Link::ResponsesHeld);
    sim.advance(40 * ONE_WAY_DELAY);
    sim.set_links(1, [2], Link::Up);
    sim.deliver_held(1);
    sim.advance(10 * ONE_WAY_DELAY);

    assert_eq!(sim.leaders(), [1]);
}
