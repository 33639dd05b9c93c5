//! The first lock on servers that have been running, and that Quorate has never used.

use std::time::Duration;

use quorate_proto::{Bug, Mutation, ResetKind, observer_wait};

use super::assert_only_with_bug;
use super::simulator::{Link, Simulator, TTL};

const SINGLE_ATTEMPT_WAIT: Duration = Duration::from_millis(3);
const UPTIME_ABOVE_TTL: Duration = Duration::from_secs(13);

fn unused(voters: usize, uptime: Duration, planted: Mutation) -> Simulator {
    let mut sim = Simulator::new(voters, 2, planted);
    sim.servers.iter_mut().for_each(|server| (server.uptime, server.is_unused) = (uptime, true));
    sim
}

#[test]
fn first_lock_on_unused_servers_is_immediate() {
    for voters in [1, 3, 5] {
        let mut sim = unused(voters, UPTIME_ABOVE_TTL, Mutation::none());
        assert!(sim.try_lock(0, TTL, SINGLE_ATTEMPT_WAIT).is_some(), "{voters} voters");
        assert_eq!(sim.resets(0), [ResetKind::First]);
        assert!(sim.try_lock(1, TTL, SINGLE_ATTEMPT_WAIT).is_some(), "and on another host");
    }
}

#[test]
fn concurrent_first_locks_on_unused_servers_are_immediate() {
    let mut sim = unused(3, UPTIME_ABOVE_TTL, Mutation::none());
    sim.participants[1].election = "other";
    (0..2).for_each(|lock| sim.start_lock(lock, TTL));
    sim.advance(SINGLE_ATTEMPT_WAIT);
    assert_eq!(sim.leaders(), [0, 1]);
}

#[test]
fn first_lock_waits_until_server_uptime_exceeds_ttl() {
    let mut sim = unused(3, Duration::from_secs(6), Mutation::none());
    sim.start_lock(0, TTL);
    let took = sim.advance_until(2 * TTL, |sim| sim.leads(0));
    let rest = observer_wait(TTL) - Duration::from_secs(4);
    assert!((rest..rest + TTL / 100).contains(&took), "{took:?}");
}

#[test]
fn election_waits_full_ttl_despite_server_uptime() {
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
fn lock_waits_after_used_servers_lose_data() {
    assert_only_with_bug(Bug::UsedServerTrusted, |planted| has_two_holders(planted, 0));
}

#[test]
fn lock_waits_if_any_server_was_used() {
    assert_only_with_bug(Bug::SomeUnusedTrusted, |planted| has_two_holders(planted, 2));
}

/// docs/design/protocol.md §15 documents this limit.
#[test]
fn replacing_all_voters_with_unused_servers_allows_two_holders() {
    assert!(has_two_holders(Mutation::none(), 3));
}

#[test]
fn lock_waits_if_any_server_just_restarted() {
    let mut sim = unused(3, UPTIME_ABOVE_TTL, Mutation::none());
    sim.start_lock(0, TTL);
    sim.advance(SINGLE_ATTEMPT_WAIT);
    sim.set_links(0, 0..3, Link::Cut);
    (0..3).for_each(|voter| sim.restart_empty(voter));
    sim.servers.iter_mut().for_each(|server| server.is_unused = true);
    sim.servers[2].uptime = Duration::ZERO;
    assert_eq!(sim.try_lock(1, TTL, TTL / 2), None);
}
