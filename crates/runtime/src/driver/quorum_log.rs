//! Logs when a quorum of voters begins or ceases to respond, and ends *halted* once no voter lacks its terms.

use std::collections::VecDeque;

use quorate_proto::{Moment, Now, VoterResponse};
use quorate_redis::VoterErrorKind;

use crate::driver::Driver;
use crate::in_flight::CompletedRequest;
use crate::metrics_sink::MetricEvent;
use crate::port::{VoterPort, Work};
use crate::voter_health::SHORTEST_LOG_INTERVAL;

/// How many changes within [`SHORTEST_LOG_INTERVAL`] are logged at once: two outages and their ends.
const CHANGES_AT_ONCE: usize = 4;

#[derive(Debug, Default)]
pub(super) struct QuorumLog {
    logged: Option<bool>,
    /// When that was, within the last [`SHORTEST_LOG_INTERVAL`].
    lines: VecDeque<Moment>,
}

impl QuorumLog {
    /// Whether to log this state now. If there were too many changes, it is logged later, if it lasts. A missing quorum
    /// is not logged before all voters were `asked` once.
    fn is_due(&mut self, now: Moment, is_quorate: bool, asked: bool) -> bool {
        let is_too_early = self.logged.is_none() && !is_quorate && !asked;
        if self.logged == Some(is_quorate) || is_too_early {
            return false;
        }
        self.lines.retain(|&logged| now.leader_elapsed(logged) < SHORTEST_LOG_INTERVAL);
        if self.lines.len() >= CHANGES_AT_ONCE {
            return false;
        }
        self.lines.push_back(now);
        self.logged = Some(is_quorate);
        true
    }
}

impl<V: VoterPort + ?Sized, W: Work> Driver<V, W> {
    pub(super) fn watch_voter(&mut self, now: Now, answered: &CompletedRequest) {
        let voter = answered.sent.voter;
        let mut state = self.voter_health.state(now, voter, &self.core.voter(voter));
        let holder = state.view.observation.and_then(|observation| observation.seen.holder);
        state.is_own = holder.is_some_and(|ballot| self.predecessor.is_own(ballot));
        if matches!(answered.reply.response, VoterResponse::Observed(_)) && state.view.same_server.is_some() {
            self.metrics_sink.note(MetricEvent::VoterError { voter, kind: VoterErrorKind::Duplicate });
        }
        let is_quorate = self.handle.set_voter(voter, state);
        if self.is_halted && !self.core.is_halted() && !self.lacks_terms() {
            self.is_halted = false;
            self.handle.set_inert_reason(None);
        }
        if !self.quorum_log.is_due(
            now.at,
            is_quorate,
            self.voter_health.is_complete(self.core.list().asked()),
        ) {
            return;
        }
        let info = self.handle.candidate_info();
        let (election, quorum, voters) = (&info.election, info.quorum(), self.core.list().asked().len());
        match is_quorate {
            true if self.voter_health.is_first(("quorum", ""), now.at) => {
                tracing::info!(%election, quorum, voters, "a quorum of voters answers");
            }
            false if self.voter_health.is_first(("quorum", "missing"), now.at) => {
                let reason = self.handle.new_list_obstacle();
                tracing::warn!(%election, quorum, voters, reason, "fewer than a quorum of voters answer");
            }
            _ => {}
        }
        self.metrics_sink.note(MetricEvent::Quorum(is_quorate));
        self.handle.remember(now, if is_quorate { "quorum" } else { "no-quorum" }, None, "voters");
    }

    /// Whether a voter had lost its data at its last response, and had no floor yet. Always false for a leader.
    fn lacks_terms(&self) -> bool {
        let voters = 0..self.handle.candidate_info().voters.names().len();
        let mut seen = voters.filter_map(|voter| self.core.voter(voter).observation);
        self.leading_term.is_none() && seen.any(|seen| !seen.memory.has_floor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_quorum_that_comes_and_goes_does_not_flood_the_log_and_the_last_word_is_true() {
        let mut log = QuorumLog::default();
        let at = |tenths: u32| Moment::default().plus(Duration::from_millis(100) * tenths);
        assert!(!log.is_due(at(0), false, false), "not all were asked");
        // Half a second each, for six seconds.
        let logged = (0..12).filter(|&turn| log.is_due(at(5 * turn), turn % 2 == 0, true)).count();
        assert_eq!((logged, log.logged), (CHANGES_AT_ONCE, Some(false)));
        assert!(!log.is_due(at(60), true, true));
        assert!(log.is_due(at(120), true, true), "it lasted");
    }
}
