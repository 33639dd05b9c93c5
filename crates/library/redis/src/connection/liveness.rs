//! Distinguishes a connection that may be dead from a timeout that is too short for its voter.
//!
//! A connection is suspect if a request has timed out and nothing has been answered for several round trips.
//! Any response clears the suspicion, even a late response. This module only keeps the times.

use std::pin::pin;
use std::time::Duration;

use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::Moment;
use tokio::sync::Notify;

/// After how many round trips of silence a connection may be dead. On a live connection, a timeout that is
/// too short expires within one round trip, and the `PING` that follows takes a second round trip. The third
/// is a margin.
const SILENT_ROUND_TRIPS: u32 = 3;

#[derive(Default)]
pub(crate) struct Liveness {
    times: Mutex<ResponseTimes>,
    silence_ended: Notify,
}

#[derive(Default)]
struct ResponseTimes {
    /// The shortest round-trip time since the last `PING` probe. Taking the minimum keeps a server's stall
    /// out of the estimate.
    round_trip: Option<Duration>,
    last_round_trip: Duration,
    responded: Moment,
    /// The send time of the first request that has timed out since the last response.
    silent_since: Option<Moment>,
    /// When the last silence ended.
    recovered: Moment,
    is_probing: bool,
}

impl Liveness {
    /// Records the response to a command that was sent at `sent`.
    pub(crate) fn record_response(&self, sent: Moment) {
        let now = clock::now().at;
        let mut times = self.times.lock();
        let took = now.leader_elapsed(sent);
        times.responded = now;
        times.last_round_trip = took;
        times.round_trip = Some(times.round_trip.map_or(took, |before| before.min(took)));
        if times.silent_since.take().is_some() {
            times.recovered = now;
            self.silence_ended.notify_waiters();
        }
    }

    /// Records the timeout of a request that was sent at `sent`. Returns whether the caller must start
    /// [`Self::probe`].
    pub(crate) fn record_timeout(&self, sent: Moment) -> bool {
        let mut times = self.times.lock();
        // If other requests were answered meanwhile, the server is only slow.
        if sent.is_before(times.responded) {
            return false;
        }
        times.silent_since.get_or_insert(sent);
        !std::mem::replace(&mut times.is_probing, true)
    }

    /// Pings without a timeout until the server responds, then pings again to measure the round trip. `ping`
    /// returns `false` if the connection has closed.
    pub(crate) async fn probe<F: Future<Output = bool>>(&self, ping: impl Fn() -> F) {
        for is_measured in [false, true] {
            let sent = clock::now().at;
            if !ping().await {
                return;
            }
            if is_measured {
                let mut times = self.times.lock();
                (times.round_trip, times.is_probing) = (None, false);
            }
            self.record_response(sent);
        }
    }

    /// The shortest known round-trip time, or zero before the first response.
    pub(crate) fn round_trip(&self) -> Duration {
        self.times.lock().round_trip.unwrap_or_default()
    }

    pub(crate) fn last_round_trip(&self) -> Duration {
        self.times.lock().last_round_trip
    }

    /// For how long the connection has been silent, if it may be dead.
    pub(crate) fn suspected_dead_for(&self) -> Option<Duration> {
        let times = self.times.lock();
        let since = times.silent_since?;
        let silence = clock::now().at.leader_elapsed(since);
        (silence >= times.round_trip.unwrap_or_default() * SILENT_ROUND_TRIPS).then_some(silence)
    }

    /// Whether the connection is silent, or was so after this time.
    pub(crate) fn was_silent_since(&self, at: Moment) -> bool {
        let times = self.times.lock();
        times.silent_since.is_some() || at.is_before(times.recovered)
    }

    /// Waits until a connection that may be dead responds again. Returns at once if the connection is not
    /// suspected.
    pub(crate) async fn recovery(&self) {
        let mut ended = pin!(self.silence_ended.notified());
        ended.as_mut().enable();
        if self.suspected_dead_for().is_some() {
            ended.await;
        }
    }
}
