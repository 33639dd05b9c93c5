//! When to check an address, and what the checks have found. This module is given the time, and does no I/O.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::{Instance, LeaseKey, Moment, Observation};
use tokio::sync::watch;

use super::{Claim, ClaimKind};
use crate::VoterErrorKind;
use crate::voter_connection::VoterConnection;

/// The least time between two checks of the only voter is the TTL divided by this, so by default every second
/// renewal checks. Valid timings renew within half a TTL. So each name is reserved within three quarters of a TTL
/// and a handshake after a move, and the new server grants nothing for a whole TTL.
pub(super) const CHECKS_PER_TTL: u32 = 4;
/// The time between checks of one of several voters, and after the server has refused a login.
const SLOW_INTERVAL: Duration = Duration::from_mins(1);
/// For how long caches may keep the former address.
const SETTLING_TIME: Duration = Duration::from_mins(1);
/// The settling time if the other server's data is older than ours. That server may be left over from an earlier
/// move, with standbys that have not followed yet.
const SETTLING_TIME_OF_OLDER_DATA: Duration = Duration::from_mins(10);
/// After so long without finding its own server, a check needs no turn, so that no holder goes without one.
const MAX_TIME_WITHOUT_TURN: Duration = Duration::from_secs(30);

pub(super) struct AddressState {
    /// When the last check began. Opening the connection is as good as a check.
    checked: Moment,
    /// When the address last led to the server of the open connection.
    confirmed: Moment,
    /// For each name, when its holder last renewed, as polls show. That holder has checked about then, and has
    /// reserved the name if need be.
    renewed: HashMap<Box<str>, Moment>,
    /// The instance of the data behind the open connection.
    instance: Option<Instance>,
    running: Option<RunningCheck>,
    /// Why the last check has failed.
    failure: Option<VoterErrorKind>,
    other: Option<OtherServer>,
}

struct RunningCheck {
    /// Closes when the check has ended, or was dropped with its tokio runtime.
    end: watch::Receiver<()>,
    /// Whether grants wait for this check, because nobody has checked for long.
    is_awaited: bool,
}

/// A check that is to run now. Dropping this value ends the check.
pub(super) struct DueCheck {
    pub(super) needs_turn: bool,
    /// Whether the last check has timed out.
    pub(super) follows_timeout: bool,
    /// The instance of the data behind the open connection, if a poll has shown it.
    pub(super) instance: Option<Instance>,
    _running: watch::Sender<()>,
}

pub(super) enum Finding {
    /// The address leads to the server of the open connection, or to one that could not vote.
    NoMove,
    /// The address leads to another primary. `ours` is the instance of the data on the old server.
    Moved { connection: Arc<VoterConnection>, ours: Instance },
}

/// Another primary to which the address has led.
#[derive(Clone)]
pub(super) struct OtherServer {
    pub(super) connection: Arc<VoterConnection>,
    /// The instance of the data on the old server.
    pub(super) ours: Instance,
    /// If the server has a copy of our data, the copy was made before this time.
    pub(super) first_found: Moment,
    last_found: Moment,
    /// Since when all checks have found this server; `None` if the last one has not.
    found_since: Option<Moment>,
}

pub(super) struct ReservationPlan {
    /// A check to await first.
    pub(super) check: Option<watch::Receiver<()>>,
    pub(super) delays_grants: bool,
}

impl AddressState {
    pub(super) fn new(opened: Moment) -> Self {
        Self {
            checked: opened,
            confirmed: opened,
            renewed: HashMap::new(),
            instance: None,
            running: None,
            failure: None,
            other: None,
        }
    }

    pub(super) fn other(&self) -> Option<OtherServer> {
        self.other.clone()
    }

    pub(super) fn forget_move(&mut self) {
        self.other = None;
    }

    pub(super) fn record_poll(&mut self, name: &str, observation: &Observation, received: Moment) {
        let instance = *self.instance.insert(observation.memory.instance);
        // A proxy may have led the open connection to the other server, too.
        self.other.take_if(|other| other.ours != instance);
        if let Observation { key: LeaseKey::Holders { left }, ttl: Some(ttl), .. } = *observation {
            let renewed = received.minus(ttl.saturating_sub(left));
            if let Some(before) = self.renewed.get_mut(name) {
                *before = before.latest(renewed);
                return;
            }
            // Names come and go. Forgetting one too early only makes its next handover wait for a check.
            if self.renewed.len() == self.renewed.capacity() {
                self.renewed.retain(|_, &mut at| received.leader_elapsed(at) < ttl);
                self.renewed.reserve(self.renewed.len());
            }
            self.renewed.insert(name.into(), renewed);
        }
    }

    pub(super) fn begin_check_if_due(
        &mut self,
        now: Moment,
        claim: &Claim,
        is_only_voter: impl FnOnce() -> bool,
    ) -> Option<DueCheck> {
        let ttl = claim.ttl;
        let unchecked = now.leader_elapsed(self.checked);
        if unchecked < (ttl / CHECKS_PER_TTL).min(SLOW_INTERVAL) || self.running_check().is_some() {
            return None;
        }
        let is_refused = matches!(
            self.failure,
            Some(VoterErrorKind::WrongPass | VoterErrorKind::NoAuth | VoterErrorKind::Tls)
        );
        let is_urgent = !is_refused && (self.other.is_some() || is_only_voter());
        if !is_urgent && unchecked < SLOW_INTERVAL {
            return None;
        }

        // A predecessor that has just renewed has checked, too, and its reservation outlasts this check.
        let renewed = self.renewed.get(claim.scope.election());
        let is_covered = claim.kind != ClaimKind::Acquisition
            && renewed.is_some_and(|&renewed| now.leader_elapsed(renewed) < ttl / 2);
        let is_overdue = unchecked >= ttl / 2 && !is_covered;
        let (running, end) = watch::channel(());
        self.checked = now;
        let follows_timeout = self.failure == Some(VoterErrorKind::Timeout);
        // While new connections hang, waiting only delays grants. An old timeout says nothing about today.
        let is_futile = follows_timeout && unchecked < SLOW_INTERVAL;
        self.running = Some(RunningCheck { end, is_awaited: is_overdue && !is_futile });
        Some(DueCheck {
            needs_turn: !is_overdue && now.leader_elapsed(self.confirmed) < MAX_TIME_WITHOUT_TURN,
            follows_timeout,
            instance: self.instance,
            _running: running,
        })
    }

    pub(super) fn record_check(&mut self, now: Moment, outcome: Result<Finding, VoterErrorKind>) {
        self.failure = outcome.as_ref().err().copied();
        match outcome {
            Ok(Finding::Moved { connection, ours }) => {
                let before = self.other.take();
                let first_found = before.as_ref().map_or(now, |before| before.first_found);
                let found_since = before.and_then(|before| before.found_since).or(Some(now));
                self.other =
                    Some(OtherServer { connection, ours, first_found, last_found: now, found_since });
            }
            Ok(Finding::NoMove) => {
                self.confirmed = now;
                // The address may flap, so reservations go on for a while.
                self.other.take_if(|other| now.leader_elapsed(other.last_found) >= SETTLING_TIME);
                self.other.iter_mut().for_each(|other| other.found_since = None);
            }
            Err(_) => {}
        }
    }

    /// How to reserve a name that the old server has just granted or renewed. Returns `None` if no move is known,
    /// and no check runs.
    pub(super) fn plan_reservation(&mut self) -> Option<ReservationPlan> {
        let has_moved = self.other.is_some();
        match self.running_check() {
            Some(check) if check.is_awaited || !has_moved => {
                Some(ReservationPlan { check: Some(check.end.clone()), delays_grants: check.is_awaited })
            }
            _ => has_moved.then_some(ReservationPlan { check: None, delays_grants: true }),
        }
    }

    fn running_check(&mut self) -> Option<&RunningCheck> {
        self.running.take_if(|check| check.end.has_changed().is_err());
        self.running.as_ref()
    }
}

impl OtherServer {
    /// Whether the address has led to this server for so long that all clients can reach it. `theirs` is the
    /// instance of its data.
    pub(super) fn has_settled(&self, now: Moment, ttl: Duration, theirs: Instance) -> bool {
        let needed =
            if theirs.time_us >= self.ours.time_us { SETTLING_TIME } else { SETTLING_TIME_OF_OLDER_DATA };
        now.leader_elapsed(self.last_found) < ttl
            && self.found_since.is_some_and(|since| self.last_found.leader_elapsed(since) >= needed)
    }

    /// Whether [`Self::has_settled`] holds for data that is no older than ours.
    pub(super) fn may_have_settled(&self, now: Moment, ttl: Duration) -> bool {
        self.has_settled(now, ttl, self.ours)
    }
}
