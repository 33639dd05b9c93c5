//! Logs when a quorum of voters begins or ceases to respond.

use std::collections::VecDeque;

use quorate_host::cpu;
use quorate_proto::{Moment, Now, VoterSet};

use super::reporter::Reporter;
use crate::report::metrics_sink::MetricEvent;
use crate::voters::health_log::MIN_LOG_INTERVAL;

/// How many changes within [`MIN_LOG_INTERVAL`] are logged at once: two outages and their ends.
const MAX_LOG_BURST: usize = 4;

#[derive(Debug, Default)]
pub(crate) struct QuorumLog {
    logged_quorum_state: Option<bool>,
    /// The times of the lines that were logged within the last [`MIN_LOG_INTERVAL`].
    recent_log_times: VecDeque<Moment>,
}

impl QuorumLog {
    /// Whether the most recently logged state is that a quorum responds.
    pub(crate) fn has_logged_quorum(&self) -> bool {
        self.logged_quorum_state == Some(true)
    }

    /// Reports whether a quorum of the `asked` voters responds, if the state has changed.
    pub(crate) fn report(&mut self, now: Now, is_quorate: bool, asked: VoterSet, reporter: &Reporter) {
        if !self.is_due(now.at, is_quorate, reporter.voters.all_responded_or_failed(asked)) {
            return;
        }

        let election = reporter.election();
        let quorum = reporter.handle.candidate_info().quorum();
        let voters = asked.len();
        match is_quorate {
            true if reporter.voters.is_first(("quorum", ""), now.at) => {
                tracing::info!(%election, quorum, voters, "a quorum of voters answers");
            }
            false if reporter.voters.is_first(("quorum", "missing"), now.at) => {
                let reason = reporter.handle.view().new_voters_problem();
                tracing::warn!(%election, quorum, voters, reason, hint = cpu::throttling(),
                    "fewer than a quorum of voters answer");
            }
            _ => {}
        }

        reporter.count(MetricEvent::Quorum(is_quorate));
        reporter.handle.record_transition(
            now,
            if is_quorate { "quorum" } else { "no-quorum" },
            None,
            "voters",
        );
    }

    /// Whether to log the quorum's state now. After too many changes, a state is logged only if it outlasts
    /// the rate limit. At startup a missing quorum is not logged until all voters have been `all_polled`
    /// once.
    fn is_due(&mut self, now: Moment, is_quorate: bool, all_polled: bool) -> bool {
        let is_too_early = self.logged_quorum_state.is_none() && !is_quorate && !all_polled;
        if self.logged_quorum_state == Some(is_quorate) || is_too_early {
            return false;
        }
        self.recent_log_times.retain(|&logged_at| now.leader_elapsed(logged_at) < MIN_LOG_INTERVAL);
        if self.recent_log_times.len() >= MAX_LOG_BURST {
            return false;
        }
        self.recent_log_times.reserve_exact(1);
        self.recent_log_times.push_back(now);
        self.logged_quorum_state = Some(is_quorate);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn flapping_quorum_log_is_throttled_but_shows_final_state() {
        let mut log = QuorumLog::default();
        let at = |tenths: u32| Moment::default().plus(Duration::from_millis(100) * tenths);
        assert!(!log.is_due(at(0), false, false), "not all were asked");
        // The state flips every half second, for six seconds.
        let lines = (0..12).filter(|&turn| log.is_due(at(5 * turn), turn % 2 == 0, true)).count();
        assert_eq!((lines, log.logged_quorum_state), (MAX_LOG_BURST, Some(false)));
        assert!(!log.is_due(at(60), true, true));
        assert!(log.is_due(at(120), true, true), "it lasted");
    }
}
