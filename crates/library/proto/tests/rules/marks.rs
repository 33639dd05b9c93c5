//! Marks: time that a host has seen pass counts for its later processes, and for nobody else.

use std::assert_matches;
use std::time::Duration;

use quorate_fakes::VoterModel;
use quorate_proto::{
    Ballot, Bug, ClockId, GrantTerm, HostClockReading, Mutation, Operation, PollOptions,
    VersionHighWaterMark, VoterRequest, VoterResponse, observer_wait,
};

use super::names::grant;
use super::simulator::{ELECTION, Link, ONE_WAY_DELAY, Simulator, TTL};
use super::{assert_only_with_bug, assert_only_without_bug};

const SINGLE_ATTEMPT_WAIT: Duration = Duration::from_millis(3);

/// A request as the host of this participant would send it now, after it has polled the voter.
fn request(sim: &mut Simulator, participant: usize, operation: Operation) -> VoterRequest {
    let seen = sim.observe(0).seen;
    let high_water = Some(VersionHighWaterMark { instance: seen.instance, version: seen.version });
    VoterRequest { operation, high_water, sent: Some(sim.reading(participant).into()), list: None }
}

/// What voter 0 shows to a new process on this host.
fn first_poll(sim: &mut Simulator, sent: HostClockReading) -> quorate_proto::Observation {
    let options = PollOptions { reads_wait_time: true, ..PollOptions::default() };
    let operation = Operation::Observe { proposal: Some(1), options };
    match sim
        .apply(ELECTION, 0, &VoterRequest { operation, high_water: None, sent: Some(sent), list: None }, None)
        .response
    {
        VoterResponse::Observed(shown) => shown,
        other => panic!("{other:?}"),
    }
}

fn unchanged_for(sim: &mut Simulator, participant: usize) -> Duration {
    let sent = sim.reading(participant).into();
    first_poll(sim, sent).unchanged.unwrap_or_default()
}

fn wait_time_report(unchanged: Duration) -> Operation {
    let options = PollOptions { unchanged: Some(unchanged), ..PollOptions::default() };
    Operation::Observe { proposal: Some(1), options }
}

#[test]
fn crashed_holders_host_reacquires_lock_immediately_after_ttl() {
    assert_only_without_bug(Bug::NoMarks, |planted| {
        let mut sim = Simulator::with_leader(3, 1, planted);
        let believed_until = sim.now() + sim.remaining(0);
        sim.crash(0);
        sim.advance(believed_until - sim.now() - SINGLE_ATTEMPT_WAIT);
        assert_eq!(sim.try_lock(0, TTL, SINGLE_ATTEMPT_WAIT), None);
        sim.advance(TTL / 40);
        sim.try_lock(0, TTL, SINGLE_ATTEMPT_WAIT).is_some()
    });
}

#[test]
fn other_host_acquires_lock_one_ttl_after_first_attempt() {
    for wait in [SINGLE_ATTEMPT_WAIT, TTL / 3, TTL * 3 / 4] {
        let mut sim = Simulator::with_leader(3, 2, Mutation::none());
        sim.crash(0);
        sim.advance(5 * TTL);
        let first = sim.now();
        assert_eq!(sim.try_lock(1, TTL, wait), None);
        sim.advance(first + TTL - sim.now());
        assert_eq!(sim.try_lock(1, TTL, SINGLE_ATTEMPT_WAIT), None);
        sim.advance(TTL / 50);
        assert!(sim.try_lock(1, TTL, SINGLE_ATTEMPT_WAIT).is_some(), "{wait:?}");
    }
}

#[test]
fn standby_persists_wait_time_after_half_ttl() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.crash(0);
    sim.start(1);
    sim.advance(TTL * 6 / 10);
    sim.crash(1);
    sim.advance(TTL / 2);
    assert!(sim.try_lock(1, TTL, SINGLE_ATTEMPT_WAIT).is_some());
}

#[test]
fn standby_persists_no_wait_time_while_leader_renews() {
    let mut sim = Simulator::with_standby(3, Mutation::none());
    sim.advance(5 * TTL);
    let leaves_one =
        |op: &Operation| matches!(op, Operation::Observe { options, .. } if options.unchanged.is_some());
    assert_eq!(sim.count_requests(Duration::ZERO, |_, _, op| leaves_one(op)), 0);
}

/// The servers' clocks step ahead, which ends the lease keys. The second host has been up for longer.
fn has_two_leaders_after_key_expiry(planted: Mutation, is_clone: bool, has_stepped: bool) -> bool {
    let mut sim = Simulator::with_leader(3, 2, planted);
    sim.set_links(0, 0..3, Link::Cut);
    sim.participants[1].ahead = 10 * TTL;
    if is_clone {
        sim.participants[1].clock = sim.participants[0].clock;
    }
    sim.voters.iter_mut().for_each(VoterModel::drop_keys);
    sim.servers.iter_mut().filter(|_| has_stepped).for_each(|server| server.time_us += 3_600_000_000);
    sim.start(1);
    sim.advance(TTL / 10);
    sim.leaders() == [0, 1]
}

#[test]
fn wait_time_stored_by_other_host_is_ignored() {
    assert_only_with_bug(Bug::MarkOfAnyClock, |planted| {
        has_two_leaders_after_key_expiry(planted, false, true)
    });
}

#[test]
fn server_clock_caps_wait_time_of_cloned_host() {
    assert_only_with_bug(Bug::MarkWithoutServerTime, |planted| {
        has_two_leaders_after_key_expiry(planted, true, false)
    });
}

/// docs/design/protocol.md §15 documents this limit.
#[test]
fn cloned_host_and_server_clock_step_allow_two_leaders() {
    assert!(has_two_leaders_after_key_expiry(Mutation::none(), true, true));
}

#[test]
fn wait_time_arriving_after_renewal_is_discarded() {
    assert_only_with_bug(Bug::MarkOfAnyVersion, |planted| {
        let mut sim = Simulator::with_leader(3, 2, planted);
        let late = request(&mut sim, 1, wait_time_report(TTL));
        sim.advance(TTL / 2);
        sim.apply(ELECTION, 0, &late, None);
        unchanged_for(&mut sim, 1) >= TTL
    });
}

#[test]
fn reordered_renewal_does_not_rewind_holders_timestamp() {
    assert_only_with_bug(Bug::HolderMarkFalls, |planted| {
        let mut sim = Simulator::with_leader(3, 1, planted);
        let shown = sim.observe(0);
        let confirm = Operation::Confirm { ballot: shown.seen.holder.unwrap(), term: shown.term, ttl: TTL };
        let late = request(&mut sim, 0, confirm);
        sim.advance(2 * TTL);
        sim.apply(ELECTION, 0, &late, None);
        sim.servers[0].time_us += 3_600_000_000;
        unchanged_for(&mut sim, 0) >= TTL
    });
}

#[test]
fn poll_sent_before_voter_restart_does_not_inflate_voter_data_age() {
    assert_only_with_bug(Bug::MarkBeforeSeen, |planted| {
        let mut sim = Simulator::with_leader(3, 2, planted);
        sim.crash(0);
        let early = sim.reading(1).into();
        sim.advance(2 * TTL);
        sim.restart_empty(0);
        first_poll(&mut sim, early);
        sim.servers[0].time_us += 3_600_000_000;
        let sent = sim.reading(1).into();
        first_poll(&mut sim, sent).memory.age >= TTL
    });
}

#[test]
fn many_hosts_do_not_evict_stored_wait_times() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    sim.crash(0);
    let begun = sim.now();
    let hosts = (100..140).cycle().take(200).map(ClockId);
    let is_taken = hosts.into_iter().any(|host| {
        sim.participants[1].clock = host;
        sim.advance(TTL / 100);
        sim.try_lock(1, TTL, SINGLE_ATTEMPT_WAIT).is_some()
    });
    assert!(is_taken && sim.now() - begun < 2 * TTL);
}

/// Each process that cannot read a boot id is a host of its own.
#[test]
fn departed_hosts_leave_room_for_new_wait_time() {
    for is_flushed in [false, true] {
        assert_only_without_bug(Bug::NoPlaceForAMark, |planted| {
            let mut sim = Simulator::with_leader(3, 2, planted);
            sim.crash(0);
            sim.voters.iter_mut().filter(|_| is_flushed).for_each(VoterModel::flush);
            for host in 100..120 {
                sim.participants[1].clock = ClockId(host);
                assert_eq!(sim.try_lock(1, TTL, SINGLE_ATTEMPT_WAIT), None);
            }
            sim.advance(TTL + TTL / 50);
            sim.try_lock(1, TTL, SINGLE_ATTEMPT_WAIT).is_some()
        });
    }
}

#[test]
fn wait_estimate_reports_remaining_wait_and_last_renewal() {
    let mut sim = Simulator::with_leader(3, 2, Mutation::none());
    let renewed = sim.now() + sim.remaining(0) - quorate_proto::leader_validity(TTL);
    sim.crash(0);
    sim.advance(3 * TTL);
    sim.start_lock(1, TTL);
    sim.advance(2 * ONE_WAY_DELAY);
    let wait_estimate = sim.participants[1].candidate.as_ref().unwrap().wait_estimate(sim.moment(1)).unwrap();
    assert_eq!((wait_estimate.wait, wait_estimate.is_held), (observer_wait(TTL), true));
    assert!(wait_estimate.renewed_ago.unwrap().abs_diff(sim.now() - renewed) < Duration::from_millis(1));
}

/// Each process takes a name of its own and is killed. Nobody runs for long enough to count time.
#[test]
fn crash_loop_leaves_bounded_number_of_records() {
    let mut sim = Simulator::with_leader(1, 1, Mutation::none());
    sim.crash(0);
    for number in 0..2000_u128 {
        let name = format!("job-{number}");
        let taking = grant(number, sim.observe_election(&name, 0).seen, GrantTerm::Proposed(1));
        let taking = VoterRequest { sent: Some(sim.reading(0).into()), ..taking.into() };
        assert_matches!(sim.apply(&name, 0, &taking, None).response, VoterResponse::Granted { .. });
        sim.advance(TTL / 10);
        // Those of two ttls, and of the grants since the last one that cleared up.
        assert!(sim.voters[0].records() <= 21 + 32 + 1);
    }
    assert_eq!(
        sim.send_for_election("job-0", 0, Operation::Confirm { ballot: Ballot(0), term: 1, ttl: TTL }),
        VoterResponse::Lost
    );
}

/// Voter 1 has died unnoticed, and voter 2 is slow. So the attempt lasts, and voter 0 is polled during it.
#[test]
fn optimistic_acquire_counts_time_already_elapsed_since_holder_crashed() {
    let mut sim = Simulator::with_leader(3, 1, Mutation::none());
    sim.crash(0);
    sim.advance(2 * TTL);
    sim.warm_voter_cache(0);
    sim.set_links(0, [1], Link::Cut);
    sim.set_links(0, [2], Link::NonPollResponsesHeld);
    sim.start_with_cached_voters(0);
    sim.advance(SINGLE_ATTEMPT_WAIT / 3);
    sim.set_links(0, [2], Link::Up);
    sim.deliver_held(0);
    sim.advance(TTL / 5);
    assert!(sim.leads(0));
}
