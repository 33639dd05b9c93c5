//! Which renewals reached a quorum, derived from the requests sent and the end of validity. For metrics only.

use std::time::Duration;

use quorate_proto::{Moment, leader_validity};

/// Tracks the renewal round that is in flight, for metrics.
#[derive(Debug)]
pub(crate) struct Renewals {
    ttl: Duration,
    pending_since: Option<Moment>,
}

impl Renewals {
    pub(crate) fn new(ttl: Duration) -> Self {
        Self { ttl, pending_since: None }
    }

    /// Records that a leader sent confirms to at least a quorum. Returns whether the previous round has
    /// failed.
    pub(crate) fn sent(&mut self, at: Moment) -> bool {
        self.pending_since.replace(at).is_some()
    }

    /// Records the end of the leadership. Returns whether a round was under way.
    pub(crate) fn ended(&mut self) -> bool {
        self.pending_since.take().is_some()
    }

    /// Records that the validity was extended from `before` to `until`. If the current round is now complete,
    /// returns its duration and the old validity that was left, as a fraction of the TTL. Each round counts
    /// once, even if later responses extend the validity further. `until` is [`leader_validity`] after the
    /// deciding request was sent.
    pub(crate) fn on_acknowledged(
        &mut self,
        now: Moment,
        before: Moment,
        until: Moment,
    ) -> Option<(Duration, f64)> {
        let sent = until.minus(leader_validity(self.ttl));
        self.pending_since.take_if(|pending_since| pending_since.is_at_or_before(sent))?;
        let left = before.observer_elapsed(now);
        Some((now.leader_elapsed(sent), left.as_secs_f64() / self.ttl.as_secs_f64()))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test may end by a panic")]

    use super::*;

    #[test]
    fn unacknowledged_renewal_fails_when_next_is_sent() {
        let ttl = Duration::from_secs(10);
        let at = |seconds| Moment::default().plus(Duration::from_secs(seconds));
        let until = |sent| at(sent).plus(leader_validity(ttl));
        let mut renewals = Renewals::new(ttl);
        assert!(!renewals.sent(at(2)));
        let (took, headroom) = renewals.on_acknowledged(at(3), until(0), until(2)).unwrap();
        assert_eq!(took, Duration::from_secs(1));
        assert!((headroom - 0.6898).abs() < 1e-9);
        assert_eq!(renewals.on_acknowledged(at(3), until(2), until(2)), None, "a round counts once");
        assert!(!renewals.sent(at(4)));
        assert!(renewals.sent(at(6)), "the one of second 4 has not landed");
        assert!(renewals.ended());
    }
}
