//! Release notifications save an observation, and decide nothing.

use std::time::Duration;

use quorate_proto::{
    Ballot, Bug, Cooldown, Event, GrantTerm, Mutation, Operation, ReleasedRecord, VoterResponse,
};

use super::lab::{Lab, Link, ONE_WAY, TTL};
use super::only_with;

/// The notification that the voter would publish if its holder released it now.
fn invented(lab: &mut Lab, voter: usize) -> Event {
    let seen = lab.observe(voter).seen;
    Event::ReleaseNotification {
        voter,
        released: Some(ReleasedRecord {
            holder: seen.holder.unwrap_or(Ballot(9)),
            version: seen.version + 1,
        }),
    }
}

#[test]
fn a_notification_that_tells_what_was_released_saves_the_observation() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let since = lab.now();
    lab.resign(0, Cooldown::ForGood);
    lab.pass(10 * ONE_WAY);
    assert_eq!(lab.leaders(), [1]);
    let observed = lab.count_asked(since, |who, _, op| who == 1 && matches!(op, Operation::Observe { .. }));
    assert_eq!(observed, 0, "the grants went first");
}

#[test]
fn an_invented_notification_costs_an_attempt_and_never_the_leadership() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let term = lab.terms(0)[0];
    let since = lab.now();
    for _ in 0..200 {
        for voter in 0..5 {
            let notification = invented(&mut lab, voter);
            lab.send_event(1, notification);
        }
        lab.pass(Duration::from_millis(5));
        assert_eq!(lab.leaders(), [0]);
    }
    assert_eq!(lab.terms(0), [term]);
    let grants = lab.count_asked(since, |who, _, op| who == 1 && matches!(op, Operation::Grant { .. }));
    assert!((1..=100).contains(&grants), "believed now and then, not each time: {grants} grants in a second");
}

/// The leader has renewed since the standby's last poll, and is cut off. The servers have evicted its lease keys.
#[test]
fn a_false_notification_of_the_present_version_takes_no_voter_whose_lease_key_is_gone() {
    only_with(Bug::ReleaseNotChecked, |planted| {
        let mut lab = Lab::with_standby(3, planted);
        lab.send_event(0, Event::Verify { request: 1 });
        lab.pass(2 * ONE_WAY);
        lab.cut(0, 0..3, Link::Cut);
        for voter in 0..3 {
            lab.voters[voter].drop_keys();
            let released =
                Some(ReleasedRecord { holder: Ballot(9), version: lab.observe(voter).seen.version });
            lab.send_event(1, Event::ReleaseNotification { voter, released });
        }
        lab.pass(TTL / 100);
        lab.leaders() == [0, 1]
    });
}

#[test]
fn a_notification_about_what_has_been_seen_already_predicts_nothing() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let since = lab.now();
    for voter in 0..5 {
        let seen = lab.observe(voter).seen;
        let released = Some(ReleasedRecord { holder: seen.holder.unwrap(), version: seen.version });
        lab.send_event(1, Event::ReleaseNotification { voter, released });
    }
    lab.pass(Duration::from_millis(10));
    assert_eq!(lab.count_asked(since, |_, _, op| matches!(op, Operation::Grant { .. })), 0);
}

/// A leader adopts a voter only over a version that it received itself (rule 7).
#[test]
fn a_leader_adopts_nothing_on_the_word_of_a_notification() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    let seen = lab.observe(4).seen;
    let grant = Operation::Grant {
        ballot: Ballot(9),
        ttl: TTL,
        seen,
        key_did_not_expire: true,
        term: GrantTerm::Proposed(1),
    };
    assert!(matches!(lab.ask_directly(4, grant), VoterResponse::Granted { .. }));
    // Watched for less than O, but for longer than it takes to renew.
    lab.pass(TTL / 2);
    let since = lab.now();
    let notification = invented(&mut lab, 4);
    lab.send_event(0, notification);
    lab.pass(TTL / 10);
    assert_eq!(lab.count_asked(since, |who, _, op| who == 0 && matches!(op, Operation::Grant { .. })), 0);
    assert_eq!(lab.leaders(), [0]);
}

/// Grants after the election rely only on records that were known before the verification (ADR 0005).
#[test]
fn a_leader_whose_clock_stood_during_its_election_takes_no_voter_that_a_newer_one_released() {
    let mut lab = Lab::with_leader(5, 3, Mutation::none());
    lab.participants[1].ahead = Duration::from_secs(100);
    lab.start(1);
    lab.start(2);
    lab.pass(TTL / 10);
    lab.cut(2, 0..5, Link::Cut);
    lab.cut(1, 0..5, Link::OnlyObservationsAnswered);
    lab.resign(0, Cooldown::ForGood);
    lab.crash(0);
    (0..3).for_each(|voter| lab.send_event(1, Event::ReleaseNotification { voter, released: None }));
    lab.pass(5 * ONE_WAY);
    lab.deliver_oldest_held(1, 3);
    // The responses to its verification are under way when host 1 stops, together with its clocks.
    lab.cut(2, 2..5, Link::Up);
    let stopped = 2 * TTL;
    lab.pass_without(1, stopped);
    assert_eq!(lab.leaders(), [2]);
    let newer = lab.terms(2)[0];
    lab.resign(2, Cooldown::ForGood);
    lab.crash(2);
    lab.participants[1].ahead -= stopped;
    lab.cut(1, 0..5, Link::Up);
    for voter in [3, 4] {
        let seen = lab.observe(voter).seen;
        let released = Some(ReleasedRecord { holder: seen.holder.unwrap(), version: seen.version });
        lab.send_event(1, Event::ReleaseNotification { voter, released });
    }
    lab.pass(2 * ONE_WAY);
    lab.deliver_held(1);
    lab.pass(10 * TTL);
    assert!(lab.leads(1));
    assert!(*lab.terms(1).last().unwrap() > newer, "the older term does not keep a quorum");
}

#[test]
fn races_that_were_lost_long_ago_do_not_make_the_next_pause_longer() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    for _ in 0..10 {
        (0..5).for_each(|voter| {
            let notification = invented(&mut lab, voter);
            lab.send_event(1, notification);
        });
        lab.pass(2 * TTL);
    }
    (0..5).for_each(|voter| {
        let notification = invented(&mut lab, voter);
        lab.send_event(1, notification);
    });
    lab.pass(4 * ONE_WAY);
    lab.resign(0, Cooldown::ForGood);
    let took = lab.pass_until(TTL, |lab| lab.leads(1));
    assert!(took <= Duration::from_millis(5), "{took:?} at a round trip of 0.2 ms");
}

/// How many grants follow an invented notification about one voter.
fn grants_after_notification(lab: &mut Lab, voter: usize) -> usize {
    let since = lab.now();
    let notification = invented(lab, voter);
    lab.send_event(1, notification);
    lab.pass(8 * ONE_WAY);
    lab.count_asked(since, |who, _, op| who == 1 && matches!(op, Operation::Grant { .. }))
}

#[test]
fn a_notification_about_a_voter_that_lost_its_data_is_not_believed() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    assert_eq!(grants_after_notification(&mut lab, 0), 1);
    lab.pass(TTL);
    lab.cut(0, [0], Link::Cut);
    lab.restart_empty(0);
    lab.pass(TTL / 10);
    assert_eq!(grants_after_notification(&mut lab, 0), 0);
}

#[test]
fn a_notification_about_a_voter_with_a_foreign_key_is_not_believed() {
    let mut lab = Lab::with_standby(5, Mutation::none());
    lab.voters[0].drop_keys();
    lab.take_foreign(0, 3 * TTL);
    lab.pass(TTL / 10);
    assert_eq!(grants_after_notification(&mut lab, 0), 0);
    assert_eq!(grants_after_notification(&mut lab, 1), 1, "the first one that could grant");
}

#[test]
fn a_notification_is_forgotten_once_a_later_poll_has_not_shown_it() {
    let believed_after = |pause| {
        let mut lab = Lab::with_standby(5, Mutation::none());
        let since = lab.now();
        let notification = invented(&mut lab, 1);
        lab.send_event(1, notification);
        lab.pass(pause);
        let holder = lab.observe(0).seen.holder.unwrap();
        lab.ask_directly(0, Operation::Release { ballot: holder });
        let version = lab.observe(0).seen.version;
        lab.send_event(
            1,
            Event::ReleaseNotification { voter: 0, released: Some(ReleasedRecord { holder, version }) },
        );
        lab.pass(8 * ONE_WAY);
        let asked = |voter| {
            lab.count_asked(since, |who, v, op| {
                (who, v) == (1, voter) && matches!(op, Operation::Grant { .. })
            })
        };
        assert_eq!(asked(0), 1);
        asked(1) > 0
    };
    assert!(believed_after(Duration::ZERO));
    assert!(!believed_after(TTL / 10));
}

/// If a voter is taken and released while the leader goes on, the leader has to get it back. Standbys that ask for it
/// in turns, each without a quorum, could keep it from the leader for ever.
#[test]
fn a_voter_that_comes_free_under_a_leader_goes_back_to_it() {
    for voters in [3, 5] {
        let mut lab = Lab::with_standbys(voters, 3, Mutation::none());
        let ballot = Ballot(9);
        let seen = lab.observe(0).seen;
        let term = GrantTerm::Proposed(1);
        lab.ask_directly(0, Operation::Grant { ballot, ttl: TTL, seen, key_did_not_expire: true, term });
        lab.ask_directly(0, Operation::Release { ballot });
        let released = Some(ReleasedRecord { holder: ballot, version: lab.observe(0).seen.version });
        let since = lab.now();
        (0..4).for_each(|who| lab.send_event(who, Event::ReleaseNotification { voter: 0, released }));
        lab.pass(TTL);
        assert_eq!((lab.leaders(), lab.held_by(0)), (vec![0], voters));
        let of_standbys = |who, _: usize, op: &Operation| who > 0 && matches!(op, Operation::Grant { .. });
        assert_eq!(lab.count_asked(since, of_standbys), 0);
    }
}

/// The poll shows no holder, and was sent before the notification. So the attempt cannot tell that it shows the release.
#[test]
fn a_poll_that_crosses_the_notification_of_a_needed_voter_does_not_stall_the_attempt() {
    let mut lab = Lab::with_standby(3, Mutation::none());
    // Voters of this age remove a released record.
    lab.pass(10 * TTL);
    lab.cut_for_all([0], Link::Refused);
    lab.pass(TTL);
    let seen = lab.observe(2).seen;
    let notification = invented(&mut lab, 2);
    let since = lab.now();
    lab.resign(0, Cooldown::ForGood);
    lab.send_event(1, Event::ReleaseNotification { voter: 2, released: None });
    lab.pass(ONE_WAY);
    // A grant that is refused pins the name, with a record that has no holder.
    let term = GrantTerm::Proposed(1);
    let stale = Operation::Grant { ballot: Ballot(9), ttl: TTL, seen, key_did_not_expire: false, term };
    assert!(matches!(lab.ask_directly(2, stale), VoterResponse::Refused(_)));
    lab.pass(ONE_WAY * 99 / 100);
    assert_eq!(lab.count_asked(since, |who, voter, _| (who, voter) == (1, 2)), 1, "the poll is under way");
    // The last voter's notification overtakes the other one, and does not come again.
    lab.send_event(1, notification);
    lab.lose_notifications_of(2);
    lab.pass(4 * ONE_WAY);
    // The next poll shows nothing new, and its response comes after all timers of the attempt but its deadline.
    lab.cut(1, [2], Link::AnswersHeld);
    lab.pass(40 * ONE_WAY);
    lab.cut(1, [2], Link::Up);
    lab.deliver_held(1);
    lab.pass(10 * ONE_WAY);
    assert_eq!(lab.leaders(), [1]);
}
