//! One lease: connects the rules of [`Lease`] with a leadership, the clocks and the client's requests.
//!
//! Promise: every decision reads the clock under the lock of the lease. So no response promises anything
//! after the lease may be released, whichever thread hangs.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quorate_api::Leadership;
use quorate_api::hosting::{self, LeadershipView};
use quorate_host::sync::Mutex;
use quorate_host::{clock, random};
use quorate_proto::lease::{Deadlines, Lease, Promise, StopReason};
use quorate_proto::{Moment, Term};
use quorate_runtime::{Cause, EndCause};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::min_hold::MinHold;

/// The minimum sleep between deadline checks. Deadlines use the host's clocks, and tokio's timer may fire
/// before those clocks reach the deadline.
const MIN_SLEEP: Duration = Duration::from_millis(1);
const ID_DIGITS: usize = 32;

/// The secret ID of a lease. Anyone who knows the ID can end the lease, so the type has no `Debug` and no
/// `Display`.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct LeaseId(u128);

pub(super) struct HeldLease {
    pub(super) id: LeaseId,
    /// The election's name, including the slot.
    pub(super) name: String,
    pub(super) slot: usize,
    pub(super) term: Term,
    pub(super) ttl: Duration,
    pub(super) min_hold: MinHold,
    view: LeadershipView,
    lease: Mutex<Lease>,
    /// When the latest `keep` request arrived, or else when the lease began.
    last_keep: Mutex<Moment>,
    deleted: Notify,
    /// The cause that the client has given when it first deleted the lease.
    stated_cause: OnceLock<Cause>,
    /// The sequence number of the latest `keep` request. Also notified whenever the lease's state may have
    /// changed.
    keep_sequence: watch::Sender<u64>,
    /// Cancelled once the lease is released, so that other clients can take it.
    released: CancellationToken,
}

impl LeaseId {
    pub(super) fn new() -> Result<Self, random::Error> {
        let mut bits = [0; 16];
        random::fill(&mut bits)?;
        Ok(Self(u128::from_ne_bytes(bits)))
    }

    /// Parses 32 hexadecimal digits in either case. Dashes, as in a UUID, are ignored.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let digits = text.replace('-', "");
        let is_id = digits.len() == ID_DIGITS && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        if is_id { u128::from_str_radix(&digits, 16).ok().map(Self) } else { None }
    }

    /// Formats the secret ID. Send the result only to the lease's client.
    pub(super) fn expose_secret(self) -> String {
        format!("{:0ID_DIGITS$x}", self.0)
    }
}

impl HeldLease {
    pub(super) fn new(
        id: LeaseId,
        leadership: &Leadership,
        slot: usize,
        ttl: Duration,
        lease: Lease,
        min_hold: MinHold,
    ) -> Self {
        Self {
            id,
            name: leadership.election().to_owned(),
            slot,
            term: leadership.term(),
            ttl,
            min_hold,
            view: LeadershipView::of(leadership),
            lease: Mutex::new(lease),
            last_keep: Mutex::new(clock::now().at),
            deleted: Notify::new(),
            stated_cause: OnceLock::new(),
            keep_sequence: watch::Sender::new(0),
            released: CancellationToken::new(),
        }
    }

    /// The deadlines to promise to a request that arrived at `received_at`; `None` if the lease is over.
    pub(super) fn promise(&self, received_at: Moment) -> Option<Promise> {
        self.with_updated_lease(|lease, now, claim| lease.keep(received_at, now, claim))
    }

    /// Like [`Self::promise`], but first waits for an update of the lease, a newer `keep` request, or
    /// `timeout` (at most half the TTL).
    pub(super) async fn keep(&self, received_at: Moment, timeout: Duration) -> Option<Promise> {
        *self.last_keep.lock() = received_at;
        let mut own = 0;
        self.keep_sequence.send_modify(|latest| {
            *latest += 1;
            own = *latest;
        });
        let mut keep_sequence = self.keep_sequence.subscribe();
        let update = async {
            while *keep_sequence.borrow_and_update() == own
                && !self.with_updated_lease(|lease, now, claim| lease.has_update(now, claim))
            {
                // Cannot fail: `self` has the sender.
                let _ = keep_sequence.changed().await;
            }
        };
        if !timeout.is_zero() {
            let _ = tokio::time::timeout(timeout.min(self.ttl / 2), update).await;
        }
        self.promise(received_at)
    }

    /// The cause of a lease whose client has sent no `keep` in time. A client that deletes its lease late has worked
    /// until then.
    fn cause_of_silence(&self, lease: &Lease) -> EndCause {
        if lease.is_deleted() {
            return Cause::ClientLate.into();
        }
        EndCause { last_alive: Some(*self.last_keep.lock()), ..Cause::ClientSilent.into() }
    }

    pub(super) fn delete(&self, cause: Cause) {
        self.stated_cause.get_or_init(|| cause);
        self.with_updated_lease(|lease, _, _| lease.delete());
        self.deleted.notify_one();
    }

    /// Returns once the lease is released, so that other clients can take it.
    pub(super) async fn wait_until_released(&self) {
        self.released.cancelled().await;
    }

    /// Holds the lease until it is safe to release, and returns the lease's final state.
    pub(super) async fn hold_until_safe_to_release(
        &self,
        leadership: &Leadership,
        shutdown: &CancellationToken,
    ) -> Lease {
        let mut renewals = self.view.deadline_changes();
        let mut is_given_up = false;

        loop {
            let (lease, now) = self.with_updated_lease(|lease, now, _| {
                if shutdown.is_cancelled() {
                    lease.stop(now, StopReason::Shutdown);
                }
                (*lease, now)
            });
            self.keep_sequence.send_modify(|_| ());

            if lease.may_release(now) {
                if lease.is_deleted() {
                    self.min_hold.wait(leadership).await;
                }
                match (lease.stop_reason(), self.stated_cause.get()) {
                    (Some(StopReason::Silent), _) => self.view.give_up(self.cause_of_silence(&lease)),
                    (Some(StopReason::Shutdown), _) => self.view.give_up(Cause::Shutdown),
                    (None, Some(cause)) => self.view.give_up(cause.clone()),
                    // The election has told the client to stop, and has passed its own cause.
                    _ => {}
                }
                return lease;
            }

            if !is_given_up && let Some(reason) = lease.stop_reason() {
                if reason == StopReason::Shutdown {
                    self.view.drain();
                    self.view.give_up(Cause::Shutdown);
                } else {
                    // The election has passed its own cause, and that of a silent client is known only later.
                    self.view.give_up(Cause::Resigned);
                }
                is_given_up = true;
            }

            // Of the two clocks, the faster one decides when work must stop, and the slower one when the
            // lease is released.
            let deadline = lease.next_deadline();
            let left =
                if is_given_up { deadline.leader_elapsed(now) } else { deadline.observer_elapsed(now) };
            tokio::select! {
                biased;
                () = self.deleted.notified() => {}
                _ = leadership.wait(), if !is_given_up => {}
                () = shutdown.cancelled(), if !is_given_up => {}
                Ok(()) = renewals.changed() => {}
                () = tokio::time::sleep(left.max(MIN_SLEEP)) => {}
            }
        }
    }

    /// Releases the lease at the voters, once
    /// [`hold_until_safe_to_release`](Self::hold_until_safe_to_release) has returned. Returns when every
    /// voter has responded or timed out.
    pub(super) async fn release(&self, leadership: Leadership) {
        hosting::hand_over(leadership).await;
        self.released.cancel();
        self.view.settled().await;
    }

    /// Waits until the candidate has ended. A lock's candidate ends when the last reference to its lease is
    /// dropped.
    pub(super) async fn wait_until_candidate_ended(self: Arc<Self>) {
        let ended = self.view.ended();
        drop(self);
        ended.await;
    }

    /// Brings the lease up to date, and calls `operation` with the lease, the time, and the leadership's term
    /// and deadlines.
    fn with_updated_lease<T>(&self, operation: impl FnOnce(&mut Lease, Moment, Option<Deadlines>) -> T) -> T {
        let mut lease = self.lease.lock();
        let claim = self.view.deadlines();
        let now = clock::now().at;
        if let Some(reason) = self.view.ending() {
            lease.stop(now, StopReason::Ended(reason));
        }
        lease.check(now, claim);
        operation(&mut lease, now, claim)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lease_id_requires_exactly_32_hex_digits() {
        let mut bits = 54_u128;
        for round in 0..1000 {
            bits = bits.wrapping_mul(0x2360_ed05_1fc6_5da4_4385_df64_9fcc_f645).wrapping_add(1);
            let text = LeaseId(bits >> (round % 128)).expose_secret();
            let uuid = [&text[..8], &text[8..12], &text[12..16], &text[16..20], &text[20..]].join("-");
            for spelling in [&text, &text.to_uppercase(), &uuid] {
                assert_eq!(LeaseId::parse(spelling).map(LeaseId::expose_secret).as_ref(), Some(&text));
            }
            let at = round % ID_DIGITS;
            for wrong in ["", "00", "+", "g", " ", "é"] {
                let changed = [&text[..at], wrong, &text[at + 1..]].concat();
                assert!(LeaseId::parse(&changed).is_none(), "{changed}");
            }
        }
    }
}
