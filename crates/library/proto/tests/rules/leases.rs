//! Leases that an agent holds for its clients.

use std::time::Duration;

use quorate_proto::lease::{ClientLease, Deadlines, Lease, StopReason};
use quorate_proto::{Bug, EndReason, Moment, Mutation};

use super::{assert_only_without_bug, planted};

const DRAIN: Duration = Duration::from_secs(30);
const RESIGNED: StopReason = StopReason::Ended(EndReason::Resigned);

fn at(ms: u64) -> Moment {
    Moment::default().plus(Duration::from_millis(ms))
}

/// With a ttl of 10 s.
fn renewed(ms: u64) -> Deadlines {
    Deadlines { soft: at(ms + 6500), hard: at(ms + 9500), until: at(ms + 10_000) }
}

/// Both sides of a lease that was requested and granted at 0.
fn granted(requested: Mutation) -> (Lease, ClientLease) {
    let mut lease = Lease::new(renewed(0), DRAIN, planted(requested));
    let promise = lease.keep(at(0), at(0), Some(renewed(0))).unwrap();
    (lease, ClientLease::begin(at(0), at(0), promise, planted(requested)).unwrap())
}

#[test]
fn delayed_response_gives_client_no_extra_time() {
    assert_only_without_bug(Bug::LeaseFromResponse, |planted| {
        let (mut lease, mut client) = granted(planted);
        let promise = lease.keep(at(1000), at(1000), Some(renewed(1000)));
        client.kept(at(1000), at(6000), promise);
        client.has_ended(lease.promised_end())
    });
}

#[test]
fn expired_lease_cannot_be_renewed() {
    assert_only_without_bug(Bug::LeaseRevived, |planted| {
        let (mut lease, _) = granted(planted);
        // The agent hung with the request in its hands.
        lease.keep(at(1000), at(9500), Some(renewed(9000))).is_none()
    });
}

#[test]
fn response_cannot_revive_stopped_or_expired_client_lease() {
    let (mut lease, mut client) = granted(Mutation::none());
    let promise = lease.keep(at(6000), at(6000), Some(renewed(6000)));
    let mut ended = client;
    client.kept(at(6000), at(6500), promise);
    assert!(!client.may_work(at(6500)) && client.ends_at() == ended.ends_at(), "the agent knows of no stop");
    lease.stop(at(6500), StopReason::Shutdown);
    client.kept(at(6500), at(6500), lease.keep(at(6500), at(6500), Some(renewed(6000))));
    assert!(!client.may_work(at(6500)) && !client.has_ended(at(15_000)), "it may still drain");
    ended.kept(at(6000), at(9500), promise);
    assert!(ended.has_ended(at(9500)));
}

#[test]
fn client_needs_keep_alive_after_long_acquire_wait() {
    let hour = 3_600_000;
    let none = planted(Mutation::none());
    let mut lease = Lease::new(renewed(hour), DRAIN, none);
    let first = lease.keep(at(0), at(hour), Some(renewed(hour))).unwrap();
    assert_eq!(ClientLease::begin(at(0), at(hour), first, none), None);
    let second = lease.keep(at(hour), at(hour), Some(renewed(hour))).unwrap();
    assert_eq!(ClientLease::begin(at(hour), at(hour), second, none).unwrap().stop_at(), at(hour + 6435));
}

#[test]
fn stopped_lease_is_released_only_when_deleted_or_expired() {
    assert_only_without_bug(Bug::LeaseReleasedAtStop, |planted| {
        let (mut lease, _) = granted(planted);
        lease.stop(at(1000), RESIGNED);
        let mut deleted = lease;
        deleted.delete();
        !lease.may_release(at(9999)) && lease.may_release(at(10_000)) && deleted.may_release(at(1000))
    });
}

#[test]
fn client_lease_delays_release_after_leadership_loss() {
    assert_only_without_bug(Bug::LeasePromiseTakenBack, |planted| {
        let (mut lease, client) = granted(planted);
        let promise = lease.keep(at(1000), at(1000), None).unwrap();
        promise.reason.is_some() && !lease.may_release(client.ends_at())
    });
}

#[test]
fn client_lease_ends_by_leaders_hard_deadline() {
    assert_only_without_bug(Bug::LeaseBeyondClaim, |planted| granted(planted).1.has_ended(renewed(0).hard));
}

#[test]
fn client_lease_expires_without_keep_alive() {
    assert_only_without_bug(Bug::LeaseWithoutClient, |planted| {
        let (mut lease, _) = granted(planted);
        lease.check(lease.next_deadline(), Some(renewed(6000)));
        lease.stop_reason() == Some(StopReason::Silent) && lease.may_release(at(10_000))
    });
}

#[test]
fn draining_client_keeps_lease_until_drain_timeout() {
    let (mut lease, _) = granted(Mutation::none());
    lease.stop(at(1000), RESIGNED);
    for now in (1000..31_000).step_by(2000) {
        assert_eq!(lease.has_update(at(now), Some(renewed(now))), now < 25_000, "{now}");
        let promise = lease.keep(at(now), at(now), Some(renewed(now))).unwrap();
        assert_eq!((promise.stop_in, promise.reason), (Duration::ZERO, Some(RESIGNED)));
        assert!(!lease.has_update(at(now), Some(renewed(now))));
    }
    assert_eq!((lease.promised_end(), lease.next_deadline()), (at(31_000), at(31_500)));
}
