//! The first lock on servers that have been running, and that Quorate has never used.

use std::time::Duration;

use quorate_proto::{Bug, Mutation, ResetKind, observer_wait};

use super::assert_only_with_bug;
use super::lab::{Link, Simulator, TTL};

const SINGLE_ATTEMPT_WAIT: Duration = Duration::from_millis(3);
const UPTIME_ABOVE_TTL: Duration = Duration::from_secs(13);

fn unused(voters: usize, uptime: Duration, planted: Mutation) -> Simulator {
    let mut sim = Simulator::new(voters, 2, planted);
    sim.servers.iter_mut().for_each(|server| (server.uptime, server.is_unused) = (uptime, true));
    sim
}

#[test]
fn a_first_lock_is_there_at_once() {
    for voters in [1, 3, 5] {
        let mut sim = unused(voters, UPTIME_ABOVE_TTL, Mutation::none());
        assert!(sim.try_lock(0, TTL, SINGLE_ATTEMPT_WAIT).is_some(), "{voters} voters");
        assert_eq!(sim.resets(0), [ResetKind::First]);
        assert!(sim.try_lock(1, TTL, SINGLE_ATTEMPT_WAIT).is_some(), "and on another host");
    }
}

#[test]
fn two_first_locks_at_once_wait_only_for_each_other() {
    let mut sim = unused(3, UPTIME_ABOVE_TTL, Mutation::none());
    sim.participants[1].election = "other";
    (0..2).for_each(|lock| sim.start_lock(lock, TTL));
    sim.advance(SINGLE_ATTEMPT_WAIT);
    assert_eq!(sim.leaders(), [0, 1]);
}

#[test]
fn on_servers_that_have_just_started_it_waits_for_the_rest() {
    let mut sim = unused(3, Duration::from_secs(6), Mutation::none());
    sim.start_lock(0, TTL);
    let took = sim.advance_until(2 * TTL, |sim| sim.leads(0));
    let rest = observer_wait(TTL) - Duration::from_secs(4);
    assert!((rest..rest + TTL / 100).contains(&took), "{took:?}");
}

#[test]
fn an_election_does_not_count_the_uptime() {
    let mut sim = unused(3, UPTIME_ABOVE_TTL, Mutation::none());
    sim.participants[1].election = "other";
    assert!(sim.try_lock(1, TTL, SINGLE_ATTEMPT_WAIT).is_some());
    sim.start(0);
    assert!(sim.advance_until(2 * TTL, |sim| sim.leads(0)) >= TTL);
}

/// A holder is cut off. Voters lose their memory, and `replaced` of them are replaced by unused servers.
fn has_two_holders(planted: Mutation, replaced: usize) -> bool {
    let mut sim = unused(3, UPTIME_ABOVE_TTL, planted);
    sim.start_lock(0, TTL);
    sim.advance(SINGLE_ATTEMPT_WAIT);
    sim.set_links(0, 0..3, Link::Cut);
    sim.voters.iter_mut().for_each(quorate_fakes::VoterModel::flush);
    sim.servers[..replaced].iter_mut().for_each(|server| server.is_unused = true);
    sim.try_lock(1, TTL, TTL / 2).is_some() && sim.leads(0)
}

#[test]
fn servers_that_were_used_and_lost_their_data_are_waited_for() {
    assert_only_with_bug(Bug::UsedServerTrusted, |planted| has_two_holders(planted, 0));
}

#[test]
fn one_used_server_is_enough_to_wait() {
    assert_only_with_bug(Bug::SomeUnusedTrusted, |planted| has_two_holders(planted, 2));
}

/// As docs/reference/guarantees.md says.
#[test]
fn replacing_all_voters_by_running_servers_is_beyond_the_limits() {
    assert!(has_two_holders(Mutation::none(), 3));
}

#[test]
fn one_server_that_has_just_restarted_is_enough_to_wait() {
    let mut sim = unused(3, UPTIME_ABOVE_TTL, Mutation::none());
    sim.start_lock(0, TTL);
    sim.advance(SINGLE_ATTEMPT_WAIT);
    sim.set_links(0, 0..3, Link::Cut);
    (0..3).for_each(|voter| sim.restart_empty(voter));
    sim.servers.iter_mut().for_each(|server| server.is_unused = true);
    sim.servers[2].uptime = Duration::ZERO;
    assert_eq!(sim.try_lock(1, TTL, TTL / 2), None);
}
