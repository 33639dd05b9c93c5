//! The server to which an address has moved: the reservations there, and when the process follows.

use std::time::Duration;

use super::{LeaseRequest, LeaseRequestKind};
use crate::{Instance, Moment};

/// For how long caches may keep the former address.
const SETTLING_TIME: Duration = Duration::from_mins(1);
/// The settling time if the other server's data is older than ours. That server may be left over from an earlier
/// move, with standbys that have not followed yet.
const SETTLING_TIME_OF_OLDER_DATA: Duration = Duration::from_mins(10);

/// Another primary to which the address has led.
#[derive(Clone, Debug)]
pub(super) struct OtherServer<C> {
    pub(super) connection: C,
    /// The instance of the data on the old server.
    pub(super) ours: Instance,
    first_found: Moment,
    last_found: Moment,
    /// Since when all checks have found this server; `None` if the last one has not.
    found_since: Option<Moment>,
}

/// A request to reserve a name on the other server.
#[derive(Debug)]
pub struct Reservation<C> {
    pub(super) request: LeaseRequest,
    pub(super) other: OtherServer<C>,
}

/// The other server's response to a [`Reservation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReservationResponse {
    /// The name is reserved.
    Reserved {
        /// The instance of the server's data, if that data has a floor.
        ready: Option<Instance>,
        /// Whether somebody waits for the name there, if the reservation [asked](Reservation::counts_waiters).
        has_waiters: bool,
    },
    /// Another ballot holds the name on that server.
    Taken,
    /// The lease key belongs to another client, or to a copied lease whose holder may yet renew it there.
    Blocked,
    /// This ballot has renewed on that server, so the open connection leads there, too.
    SameServer,
}

/// What follows from the response to a [`Reservation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReservationVerdict {
    /// The process stays on the old server, and a grant counts.
    Stay,
    /// The process stays on the old server, but a grant does not count.
    Withhold,
    /// The process uses the other server from now on, and a grant of the old one does not count.
    Follow,
}

impl<C> OtherServer<C> {
    /// The server after a check has found it.
    pub(super) fn found(now: Moment, connection: C, ours: Instance, before: Option<Self>) -> Self {
        let first_found = before.as_ref().map_or(now, |before| before.first_found);
        let found_since = before.and_then(|before| before.found_since).or(Some(now));
        Self { connection, ours, first_found, last_found: now, found_since }
    }

    /// The server after a check has not found it. The address may flap, so reservations go on for a while.
    pub(super) fn missed(self, now: Moment) -> Option<Self> {
        let is_recent = now.leader_elapsed(self.last_found) < SETTLING_TIME;
        is_recent.then_some(Self { found_since: None, ..self })
    }

    /// Whether the address has led to this server for so long that all clients can reach it. `theirs` is the
    /// instance of its data.
    fn has_settled(&self, now: Moment, ttl: Duration, theirs: Instance) -> bool {
        let needed =
            if theirs.time_us >= self.ours.time_us { SETTLING_TIME } else { SETTLING_TIME_OF_OLDER_DATA };
        now.leader_elapsed(self.last_found) < ttl
            && self.found_since.is_some_and(|since| self.last_found.leader_elapsed(since) >= needed)
    }
}

impl<C> Reservation<C> {
    /// The connection to the other server.
    pub fn connection(&self) -> &C {
        &self.other.connection
    }

    /// The instance of the data on the old server.
    pub fn origin(&self) -> Instance {
        self.other.ours
    }

    /// For how long the other server has been known. If it has a copy of our data, the copy is older than that.
    pub fn known_for(&self, now: Moment) -> Duration {
        now.observer_elapsed(self.other.first_found)
    }

    /// Whether to ask if somebody waits for the name. That wakes the waiters, so a holder asks only if it may
    /// follow.
    pub fn counts_waiters(&self, now: Moment) -> bool {
        self.is_renewal() && self.other.has_settled(now, self.request.ttl, self.other.ours)
    }

    pub(super) fn verdict(&self, now: Moment, response: ReservationResponse) -> ReservationVerdict {
        let has_settled = |theirs| self.other.has_settled(now, self.request.ttl, theirs);
        match response {
            ReservationResponse::Reserved { ready, has_waiters } => {
                // Without a floor there, `onEpochReset: halt` would stop the follower.
                let may_follow = ready.is_some_and(has_settled);
                let is_wanted = has_waiters || !self.is_renewal();
                if may_follow && is_wanted { ReservationVerdict::Follow } else { ReservationVerdict::Stay }
            }
            ReservationResponse::Taken => ReservationVerdict::Follow,
            ReservationResponse::Blocked => ReservationVerdict::Withhold,
            ReservationResponse::SameServer => ReservationVerdict::Stay,
        }
    }

    fn is_renewal(&self) -> bool {
        self.request.kind == LeaseRequestKind::Renewal
    }
}
