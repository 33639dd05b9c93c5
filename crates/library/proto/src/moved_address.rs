//! Keeps one holder per name when the address of a voter without witnesses moves to another server, while the
//! open connection stays with the old one (protocol.md §14).
//!
//! Grants and renewals trigger a *check*: a second connection that polls once. Whoever leaves frees the old
//! server for those whose address is late. So a holder stays, and *reserves* its name on the other server. It
//! *follows* when somebody else holds the name there, or when caches have caught up and somebody waits there.
//!
//! Pure: no clock, no I/O, no randomness. The caller opens the connections, and passes in the time and the
//! responses. `C` is its handle for a connection, which this module only keeps.

mod check;
mod other_server;
mod renewals;
#[cfg(test)]
mod tests;

use std::time::Duration;

pub use self::check::{Check, CheckFailure, Finding, is_other_primary};
use self::other_server::OtherServer;
pub use self::other_server::{Reservation, ReservationResponse, ReservationVerdict};
use self::renewals::SeenRenewals;
use crate::{Ballot, GrantTerm, Instance, Moment, Observation, Operation};

/// The least time between two urgent checks is the TTL divided by this, so by default every second renewal
/// checks. Valid timings renew within half a TTL. So each name is reserved within three quarters of a TTL and a
/// handshake after a move, and the new server grants nothing for a whole TTL.
const CHECKS_PER_TTL: u32 = 4;
/// The time between checks that are not urgent, and after the server has refused a login.
const SLOW_INTERVAL: Duration = Duration::from_mins(1);
/// After so long without finding its own server, a check needs no turn, so that no holder goes without one.
const MAX_TIME_WITHOUT_TURN: Duration = Duration::from_secs(30);
/// How many round trips a check and a reservation take at most: 2 for TCP and TLS, 4 to log in, 5 to poll and
/// load the script, 3 to prepare the connection, and 2 to reserve.
const MAX_ROUND_TRIPS: u32 = 16;

/// What one connection knows about its voter's address, for one key prefix.
#[derive(Debug)]
pub struct AddressState<C> {
    /// When the last check began. Opening the connection is as good as a check.
    checked: Moment,
    /// When the address last led to the server of the open connection.
    confirmed: Moment,
    /// The instance of the data behind the open connection.
    instance: Option<Instance>,
    renewals: SeenRenewals,
    running: Option<RunningCheck>,
    /// Why the last check has failed.
    failure: Option<CheckFailure>,
    other: Option<OtherServer<C>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RunningCheck {
    InBackground,
    /// Grants wait for this check, because nobody has checked for long.
    Awaited,
}

/// A request that takes or renews a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRequest {
    /// The ballot that asks for the lease.
    pub ballot: Ballot,
    /// The TTL of the lease.
    pub ttl: Duration,
    /// How the ballot comes by the lease.
    pub kind: LeaseRequestKind,
}

/// How a ballot comes by a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseRequestKind {
    /// A request of a holder, whose work runs already.
    Renewal,
    /// A grant of a name that its holder has released.
    Handover,
    /// Any other grant.
    Acquisition,
}

/// A request that is about to be sent, and may start a check.
#[derive(Clone, Copy, Debug)]
pub struct CheckTrigger<'a> {
    /// The TTL of the request's election.
    pub ttl: Duration,
    /// Whether checks are due after a quarter of the TTL instead of a minute, as for the only voter.
    pub is_urgent: bool,
    /// The name, if the request continues the work of its last holder: a renewal or a handover.
    pub continued_name: Option<&'a str>,
}

/// How to reserve a name that the old server has just granted or renewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReservationPlan {
    /// Whether the running check must end first.
    pub awaits_check: bool,
    /// Whether the response to the request waits for the reservation's verdict, for [`max_grant_delay`].
    pub delays_response: bool,
    /// As what the name is reserved.
    pub kind: LeaseRequestKind,
}

impl<C: Clone> AddressState<C> {
    /// The state of a connection that was `opened` at this time.
    #[must_use]
    pub fn new(opened: Moment) -> Self {
        Self {
            checked: opened,
            confirmed: opened,
            instance: None,
            renewals: SeenRenewals::default(),
            running: None,
            failure: None,
            other: None,
        }
    }

    /// Whether a move is known.
    #[must_use]
    pub fn has_moved(&self) -> bool {
        self.other.is_some()
    }

    /// The connection to the server to which the address has moved, if a move is known.
    #[must_use]
    pub fn other_connection(&self) -> Option<C> {
        Some(self.other.as_ref()?.connection.clone())
    }

    /// Records the response to a poll of `name` on the open connection.
    pub fn on_poll(&mut self, name: &str, observation: &Observation, received: Moment) {
        let instance = *self.instance.insert(observation.memory.instance);
        // A proxy may have led the open connection to the other server, too.
        self.other.take_if(|other| other.ours != instance);
        self.renewals.record(name, observation, received);
    }

    /// Returns the check that is to run now, if one is due (M1). No other begins before [`Self::end_check`].
    pub fn begin_check_if_due(&mut self, now: Moment, trigger: CheckTrigger<'_>) -> Option<Check> {
        let CheckTrigger { ttl, is_urgent, continued_name } = trigger;
        let is_urgent = (is_urgent || self.has_moved()) && self.failure != Some(CheckFailure::Refused);
        let interval = if is_urgent { (ttl / CHECKS_PER_TTL).min(SLOW_INTERVAL) } else { SLOW_INTERVAL };
        let unchecked = now.leader_elapsed(self.checked);
        if unchecked < interval || self.running.is_some() {
            return None;
        }

        // A predecessor that has just renewed has checked, too, and its reservation outlasts this check.
        let renewed = continued_name.and_then(|name| self.renewals.latest(name));
        let is_covered = renewed.is_some_and(|renewed| now.leader_elapsed(renewed) < ttl / 2);
        let is_overdue = unchecked >= ttl / 2 && !is_covered;
        // While new connections hang, waiting only delays grants. An old timeout says nothing about today.
        let follows_timeout = self.failure == Some(CheckFailure::TimedOut);
        let is_futile = follows_timeout && unchecked < SLOW_INTERVAL;
        let is_awaited = is_overdue && !is_futile;

        let previous = std::mem::replace(&mut self.checked, now);
        self.running = Some(if is_awaited { RunningCheck::Awaited } else { RunningCheck::InBackground });
        Some(Check {
            needs_turn: !is_overdue && now.leader_elapsed(self.confirmed) < MAX_TIME_WITHOUT_TURN,
            instance: self.instance,
            ttl,
            // A check that hangs must not hold back the next one. But if connecting is always slow, some check
            // must end.
            patience: if follows_timeout { ttl } else { ttl / CHECKS_PER_TTL },
            previous,
        })
    }

    /// Records what the running check has found (M2, M7). Returns whether checks keep failing: this one and the
    /// one before have failed, or this one was refused. A single failure may be a lost packet.
    pub fn on_finding(&mut self, now: Moment, finding: Finding<C>) -> bool {
        let has_failed_before = self.failure.take().is_some();
        match finding {
            Finding::Moved { connection, ours } => {
                self.other = Some(OtherServer::found(now, connection, ours, self.other.take()));
            }
            Finding::NoMove => {
                self.confirmed = now;
                self.other = self.other.take().and_then(|other| other.missed(now));
            }
            Finding::Failed(failure) => self.failure = Some(failure),
        }
        self.failure.is_some_and(|failure| has_failed_before || failure == CheckFailure::Refused)
    }

    /// Counts the running check as not made, because it has failed during an outage of the open connection (M7).
    /// That says nothing about new connections, and the first grant afterwards must not rely on it.
    pub fn discard_check(&mut self, check: &Check) {
        self.checked = check.previous;
    }

    /// Ends the running check. A check that got no turn, or was cancelled, ends without a finding.
    pub fn end_check(&mut self) {
        self.running = None;
    }

    /// Plans the reservation after the old server has granted or renewed a lease (M3, M5). Returns `None` if no
    /// move is known, and no check runs.
    #[must_use]
    pub fn plan_reservation(&self, kind: LeaseRequestKind) -> Option<ReservationPlan> {
        let (awaits_check, delays_grant) = match (self.running, self.has_moved()) {
            (None, false) => return None,
            (Some(RunningCheck::InBackground), false) => (true, false),
            (Some(RunningCheck::Awaited), _) => (true, true),
            (Some(RunningCheck::InBackground) | None, true) => (false, true),
        };
        let delays_response = delays_grant && kind != LeaseRequestKind::Renewal;
        // The work may begin with a grant that does not wait, and then needs the reservation of a holder.
        let kind = if delays_response { kind } else { LeaseRequestKind::Renewal };
        Some(ReservationPlan { awaits_check, delays_response, kind })
    }

    /// The reservation to send now; `None` if no move is known.
    #[must_use]
    pub fn reservation(&self, request: LeaseRequest) -> Option<Reservation<C>> {
        Some(Reservation { request, other: self.other.clone()? })
    }

    /// Decides whether the process follows, and whether the grant counts (M4, M5).
    pub fn on_reservation_response(
        &mut self,
        now: Moment,
        reservation: &Reservation<C>,
        response: ReservationResponse,
    ) -> ReservationVerdict {
        self.other.take_if(|_| response == ReservationResponse::SameServer);
        reservation.verdict(now, response)
    }
}

impl LeaseRequest {
    /// Returns `None` for an operation that neither takes nor renews a lease.
    #[must_use]
    pub fn of(operation: &Operation) -> Option<Self> {
        let (ballot, ttl, kind) = match *operation {
            Operation::Confirm { ballot, ttl, .. }
            | Operation::Grant { ballot, ttl, term: GrantTerm::Adopt(_), .. } => {
                (ballot, ttl, LeaseRequestKind::Renewal)
            }
            Operation::Grant { ballot, ttl, term: GrantTerm::Proposed(_), seen, .. } if seen.released => {
                (ballot, ttl, LeaseRequestKind::Handover)
            }
            Operation::Grant { ballot, ttl, .. } => (ballot, ttl, LeaseRequestKind::Acquisition),
            _ => return None,
        };
        Some(Self { ballot, ttl, kind })
    }
}

impl<'a> CheckTrigger<'a> {
    /// Returns `None` unless the operation on `name` takes or renews a lease (M1), or polls a superseded voter (W4).
    #[must_use]
    pub fn of(operation: &Operation, name: &'a str, is_only_voter: impl FnOnce() -> bool) -> Option<Self> {
        if let Operation::Observe { options, .. } = operation {
            return Some(Self { ttl: options.address_check_ttl?, is_urgent: true, continued_name: None });
        }
        let LeaseRequest { ttl, kind, .. } = LeaseRequest::of(operation)?;
        let continued_name = (kind != LeaseRequestKind::Acquisition).then_some(name);
        Some(Self { ttl, is_urgent: is_only_voter(), continued_name })
    }
}

/// How long a grant waits for its check and its reservation. Without a verdict by then the grant counts, because
/// new connections may hang while the open one works.
#[must_use]
pub fn max_grant_delay(voter_timeout: Duration, round_trip: Duration) -> Duration {
    voter_timeout / 2 + round_trip.min(voter_timeout / 4) * MAX_ROUND_TRIPS
}
