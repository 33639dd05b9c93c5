//! A standby that cannot attempt: reports what it waits for, and lets a lock that gives up leave its marks.

use std::time::Duration;

use quorate_proto::{Moment, Outlook, VoterIndex, observer_wait, whole_ms};
use quorate_redis::{Message, VoterErrorKind};

use crate::driver::Driver;
use crate::events::{HolderInfo, Leader};
use crate::in_flight::CompletedRequest;
use crate::metrics_sink::OperationKind;
use crate::port::{VoterPort, Work};
use crate::voter_health::HIDDEN_SENTINELS;
use crate::waiting::{Wait, seconds};

/// How long a lock that gives up waits for its last requests, besides two round trips. A busy machine needs that long,
/// and a voter that has just fallen silent costs no more.
const PARTING: Duration = Duration::from_millis(100);
/// Marks and lease keys count whole milliseconds, each rounded by itself.
const ROUNDING: Duration = Duration::from_millis(5);

/// Which waits have been logged, and have not ended since.
#[derive(Debug, Default)]
pub(super) struct LoggedWaits {
    young_voters: bool,
    silent_holder: bool,
}

impl<V: VoterPort + ?Sized, W: Work> Driver<V, W> {
    /// Reports to the owner how long this candidate has to wait.
    pub(super) fn report_wait(&mut self, now: Moment) -> Option<Outlook> {
        let outlook = self.core.outlook(now);
        if std::mem::replace(&mut self.waits, outlook.is_some()) || self.waits {
            let wait = outlook.map(|outlook| self.wait(now, &outlook));
            self.handle.set_wait(wait);
        }
        outlook
    }

    /// Reports to the owner what keeps this candidate from being elected.
    pub(super) fn report_obstacles(&mut self, now: Moment) {
        let outlook = self.report_wait(now);
        let is_hopeless = outlook.is_some_and(|outlook| self.is_hopeless(&outlook));
        match outlook {
            Some(outlook) => self.log_wait(now, &outlook),
            None if self.leading_term.is_some() => self.logged_waits = LoggedWaits::default(),
            None => {}
        }
        let is_taken = self.leading_term.is_none() && self.handle.is_taken();
        let is_outvoted = self.inert.is_some() && self.core.is_outvoted();
        let is_trying = self.is_lock && !self.only_watches || self.is_parting(now);
        let is_queued = self.turns.as_ref().is_some_and(|turns| turns.has_met_others);
        self.progress.send_if_modified(|progress| {
            let flags = [
                (&mut progress.is_taken, is_taken),
                (&mut progress.is_queued, is_queued),
                (&mut progress.is_hopeless, is_hopeless),
                (&mut progress.is_outvoted, is_outvoted),
                (&mut progress.is_trying, is_trying),
            ];
            flags
                .into_iter()
                .fold(false, |is_news, (flag, now)| is_news | (std::mem::replace(flag, now) != now))
        });
    }

    /// Whether a single try should give up. It waits out the margin for the clocks' speed, so that the first try after
    /// a ttl succeeds. It also waits for a voter that was just granted: that attempt may fail and release it.
    fn is_hopeless(&self, outlook: &Outlook) -> bool {
        let margin = observer_wait(self.timing.ttl).saturating_sub(self.timing.ttl) + ROUNDING;
        outlook.wait > margin && outlook.renewed_ago.is_none_or(|ago| ago >= self.timing.voter_timeout)
    }

    fn wait(&self, now: Moment, outlook: &Outlook) -> Wait {
        let is_unnamed = self.is_hopeless(outlook) && self.handle.leader(now).is_none();
        Wait {
            ends: now.plus(outlook.wait),
            renewed: outlook.renewed_ago.map(|ago| now.minus(ago)),
            holder: outlook.held_at.filter(|_| is_unnamed).and_then(|voter| self.holder(voter)).map(Box::new),
        }
    }

    fn holder(&self, voter: VoterIndex) -> Option<Leader> {
        let term = self.core.voter(voter).observation?.term;
        Some(self.voter_health.who(voter).map(HolderInfo::parse).unwrap_or_default().leading(term))
    }

    /// Logs each wait once. A holder that renews its lease is no news.
    fn log_wait(&mut self, now: Moment, outlook: &Outlook) {
        if self.is_lock && (self.only_watches || self.lock_log.as_ref().is_some_and(|log| log.is_one_try)) {
            return;
        }
        // Next to a leader a young voter may be the last to become eligible, but nobody waits for that.
        let is_young = !outlook.is_held && self.handle.leader(now).is_none();
        let is_news = !std::mem::replace(&mut self.logged_waits.young_voters, is_young) && is_young;
        let election = &self.handle.candidate_info().election;
        let (ttl_ms, wait_ms) = (whole_ms(self.timing.ttl), whole_ms(outlook.wait));
        if is_news && !self.is_lock {
            tracing::info!(%election, ttl_ms, wait_ms,
                "waiting: nobody can be elected before a quorum of voters has kept its data for a little more than one ttl");
        } else if is_news {
            self.log_rarely(("wait", "young voters"), now, || {
                tracing::warn!(%election, ttl_ms, wait_ms,
                    "waiting for the lock, which is free in {} at the earliest: the voters have just been started, have \
                     lost their data, or are not known to have kept it for this ttl", seconds(outlook.wait));
            });
        } else if self.is_lock
            && outlook.is_overdue
            && !std::mem::replace(&mut self.logged_waits.silent_holder, true)
        {
            let holder = outlook.held_at.and_then(|voter| self.holder(voter)?.identity);
            let renewed_ago_ms = outlook.renewed_ago.map(whole_ms);
            self.log_aloud(|| {
                tracing::warn!(%election, holder, renewed_ago_ms, wait_ms,
                    "waiting for the lock, which is free in {} at the earliest: its holder does not renew it, and may \
                     have crashed", seconds(outlook.wait));
            });
        }
    }

    /// Logs also for a lock of the library, whose other lines are discarded.
    fn log_aloud(&self, log: impl FnOnce()) {
        match &self.lock_log {
            Some(lock_log) => tracing::dispatcher::with_default(&lock_log.dispatch, log),
            None => log(),
        }
    }

    /// The same, but of the thousands of locks that a process may take only the first one logs the message.
    pub(super) fn log_rarely(&self, message: Message, now: Moment, log: impl FnOnce()) {
        if self.lock_log.is_none() || self.voter_health.is_new(message, now) {
            self.log_aloud(log);
        }
    }

    /// A lock succeeds next to a voter with data of another configuration, so no error would show that voter.
    pub(super) fn log_odd_voter(&self, answered: &CompletedRequest) {
        let is_odd = |kind| self.lock_log.is_some() && kind == VoterErrorKind::Mismatch;
        let Some(error) = answered.reply.error.as_ref().filter(|error| is_odd(error.kind)) else { return };
        let (election, kind) = (&self.handle.candidate_info().election, error.kind.word());
        self.log_rarely(("lock", "odd voter"), answered.reply.received, || {
            let voter = self.voter_health.name(answered.sent.voter);
            tracing::warn!(%election, voter, kind, "voter error: {error}");
        });
    }

    /// A lock has no metrics, and its other warnings about voters are discarded.
    pub(super) fn log_hidden_sentinels(&self, voter: VoterIndex, now: Moment) {
        let Some(error) = self.voter_health.hidden_sentinels(voter).filter(|_| self.lock_log.is_some())
        else {
            return;
        };
        let (election, kind) = (&self.handle.candidate_info().election, error.kind.word());
        self.log_rarely(("lock", "hidden sentinels"), now, || {
            let voter = self.voter_health.name(voter);
            tracing::warn!(%election, voter, kind, "{HIDDEN_SENTINELS}: {error}");
        });
    }

    /// A lock stops campaigning. Its process may end as soon as it is told so.
    pub(super) fn begin_parting(&mut self, now: Moment) {
        if !self.is_lock {
            return;
        }
        let voters =
            (0..self.handle.candidate_info().voters.names().len()).map(|voter| self.core.voter(voter));
        let slowest = voters.filter(|voter| voter.reachable).filter_map(|voter| voter.round_trip).max();
        let limit = (PARTING + 2 * slowest.unwrap_or_default()).min(self.timing.voter_timeout);
        self.parting_ends = Some(now.plus(limit));
    }

    /// Whether a lock that has stopped campaigning still waits for voters to take its marks, or to release its grants.
    pub(super) fn is_parting(&self, now: Moment) -> bool {
        self.parting_ends.is_some_and(|end| now.is_before(end))
            && (self.core.is_leaving_marks() || self.in_flight.open(OperationKind::Release) > 0)
    }
}
