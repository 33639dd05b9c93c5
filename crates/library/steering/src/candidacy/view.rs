//! The list of candidates (roster) that a candidacy has read from the voters, and how current that list is.

use std::time::Duration;

use quorate_proto::Moment;

use crate::directory::Directory;
use crate::placement::change_log::{self, ChangeLog};
use crate::roster::Roster;
use crate::roster::reading::NotesRead;

#[derive(Default)]
pub(super) struct RosterView {
    pub(super) roster: Roster,
    age: RosterAge,
    first_read: FirstRead,
    /// A quorum of voters responded to the last read.
    pub(super) has_quorum: bool,
    /// A voter refused the last read.
    is_refused: bool,
}

/// Whether the list of candidates is at least as recent as the known pauses and switchovers of the
/// candidacy's elections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum RosterAge {
    #[default]
    Current,
    /// Another candidacy has read a new operator request since this list of candidates was read.
    Outdated,
    /// A read has begun since the list of candidates became outdated.
    Refreshing,
    /// Every read since the list of candidates became outdated has ended without a new list.
    Unavailable,
}

impl RosterAge {
    /// The next state. `has_list`: a quorum has responded, and a response has the list of candidates.
    fn after_responses(self, has_list: bool) -> Self {
        if has_list && self != Self::Outdated { Self::Current } else { self }
    }

    fn after_read(self) -> Self {
        if self == Self::Refreshing { Self::Unavailable } else { self }
    }
}

/// The state of a candidacy's first read. Only that read rules out a pause, because the scheduler's copy of
/// the operator requests may be older than the candidacy.
#[derive(Clone, Copy, Default)]
enum FirstRead {
    #[default]
    NotSent,
    /// No quorum has responded yet. From this instant on, the candidacy campaigns anyway.
    AwaitedUntil(Moment),
    Done,
}

impl RosterView {
    /// Whether the candidacy may assume that it knows all pauses: its first read is done or has timed out.
    pub(super) fn assumes_all_pauses_known(&self, now: Moment) -> bool {
        match self.first_read {
            FirstRead::NotSent => false,
            FirstRead::AwaitedUntil(until) => until.is_at_or_before(now),
            FirstRead::Done => true,
        }
    }

    /// Whether a quorum of voters has ever responded.
    pub(super) fn has_read(&self) -> bool {
        matches!(self.first_read, FirstRead::Done)
    }

    pub(super) fn is_roster_current(&self) -> bool {
        self.age == RosterAge::Current
    }

    /// Whether a read that may refresh the list of candidates is due or under way.
    pub(super) fn awaits_roster(&self) -> bool {
        matches!(self.age, RosterAge::Outdated | RosterAge::Refreshing)
    }

    pub(super) fn end_read(&mut self) {
        self.age = self.age.after_read();
    }

    pub(super) fn invalidate_roster(&mut self) {
        self.age = RosterAge::Outdated;
    }

    pub(super) fn begin_read(&mut self, now: Moment, first_read_timeout: Duration) {
        if self.age == RosterAge::Outdated {
            self.age = RosterAge::Refreshing;
        }
        if matches!(self.first_read, FirstRead::NotSent) {
            self.first_read = FirstRead::AwaitedUntil(now.plus(first_read_timeout));
        }
    }

    /// Updates the list of candidates from the voters' responses. `index` is this candidacy's position in the
    /// batched request.
    pub(super) fn learn(
        &mut self,
        now: Moment,
        read: &NotesRead,
        index: usize,
        own_id: &str,
        directory: &Directory,
    ) {
        let election = &directory.candidate_info().election;
        let was_full = self.roster.is_full();
        self.roster.learn(now, read.candidates(index));
        self.roster.mark_own(own_id);
        if self.roster.is_full() && !was_full {
            change_log::full_roster(election);
        }
        directory.set_roster(self.roster.clone());
        self.age = self.age.after_responses(read.has_quorum && !read.candidates(index).is_empty());
        if read.has_quorum {
            self.first_read = FirstRead::Done;
        }
        if std::mem::replace(&mut self.has_quorum, read.has_quorum) != read.has_quorum {
            tracing::debug!(%election, quorum_responded = read.has_quorum, "steering: asked for pauses and other candidates");
        }
    }

    pub(super) fn log_refusal(
        &mut self,
        read: &NotesRead,
        index: usize,
        election: &str,
        log: &mut ChangeLog,
    ) {
        let refusal = read.refusal(index);
        if !self.is_refused
            && let Some(error) = refusal
        {
            log.refusal(election, error);
        }
        self.is_refused = refusal.is_some();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wait_for_first_read_times_out() {
        let limit = Duration::from_secs(2);
        let began = Moment::default();
        let mut view = RosterView::default();
        assert!(!view.assumes_all_pauses_known(began.plus(limit * 10)), "the limit counts from the request");
        view.begin_read(began, limit);
        view.begin_read(began.plus(limit / 2), limit);
        assert!(!view.assumes_all_pauses_known(began.plus(limit / 2)));
        assert!(view.assumes_all_pauses_known(began.plus(limit)) && !view.has_read());
    }

    #[test]
    fn failed_read_leaves_roster_stale_without_blocking() {
        let mut view = RosterView::default();
        view.invalidate_roster();
        view.begin_read(Moment::default(), Duration::ZERO);
        view.age = view.age.after_responses(false);
        assert!(!view.is_roster_current() && view.awaits_roster());
        view.end_read();
        assert!(!view.is_roster_current() && !view.awaits_roster());
        assert_eq!(view.age.after_responses(true), RosterAge::Current);
        assert_eq!(RosterAge::Outdated.after_responses(true), RosterAge::Outdated);
    }
}
