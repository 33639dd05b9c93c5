//! Collects the causes that are passed for the end of a leadership, and keeps the one that counts.

use quorate_proto::{Moment, Term};

use crate::report::history::{Cause, Meaning};

/// A cause, with what else is known by the code that ends the leadership.
#[derive(Clone, Debug)]
pub struct EndCause {
    /// What ends the leadership.
    pub cause: Cause,
    /// The operator who has requested the end.
    pub by: Option<String>,
    /// The work's last sign of life, if the lease outlasts the work.
    pub last_alive: Option<Moment>,
}

/// The cause of the end of a candidate's latest leadership.
#[derive(Debug, Default)]
pub(super) struct CauseSlot {
    /// The term to which `kept` belongs. `None` if the cause was passed while the candidate did not lead.
    term: Option<Term>,
    is_leading: bool,
    kept: Option<EndCause>,
}

impl From<Cause> for EndCause {
    fn from(cause: Cause) -> Self {
        Self { cause, by: None, last_alive: None }
    }
}

impl CauseSlot {
    /// Begins a leadership. `is_end_requested` means that a request has overtaken the election, and will end the
    /// leadership at once. The cause of that request then stays.
    pub(super) fn begin(&mut self, term: Term, is_end_requested: bool) {
        let kept = self.kept.take().filter(|_| is_end_requested && self.term.is_none());
        *self = Self { term: Some(term), is_leading: true, kept };
    }

    /// Passes a cause for the end of `term`, or else of the present or the next leadership.
    pub(super) fn offer(&mut self, term: Option<Term>, offered: EndCause) {
        let rank = |end: &EndCause| Meaning::of(&end.cause).rank;
        if !self.is_leading && term.is_none() {
            (self.term, self.kept) = (None, Some(offered));
        } else if self.is_leading
            && term.is_none_or(|term| self.term == Some(term))
            && self.kept.as_ref().is_none_or(|kept| rank(kept) < rank(&offered))
        {
            self.kept = Some(offered);
        }
    }

    /// Whether the candidate leads another term than `term`.
    pub(super) fn leads_other_than(&self, term: Term) -> bool {
        self.is_leading && self.term != Some(term)
    }

    /// The cause that counts so far for the end of `term`.
    pub(super) fn cause_of(&self, term: Term) -> Option<Cause> {
        self.kept.as_ref().filter(|_| self.term == Some(term)).map(|kept| kept.cause.clone())
    }

    /// The cause that counts for the present or the last leadership.
    pub(super) fn latest(&self) -> Option<Cause> {
        self.cause_of(self.term?)
    }

    /// Ends the leadership, and returns the cause that counts.
    pub(super) fn end(&mut self) -> Option<EndCause> {
        self.is_leading = false;
        self.kept.clone()
    }
}

#[cfg(test)]
mod tests {
    use quorate_work_contract::FailureCause;

    use super::*;

    fn kept(causes: &[Cause]) -> Option<Cause> {
        let mut slot = CauseSlot::default();
        slot.begin(7, false);
        for cause in causes {
            slot.offer(Some(7), cause.clone().into());
        }
        slot.end().map(|end| end.cause)
    }

    #[test]
    fn first_cause_of_highest_rank_counts() {
        let exit = |code| Cause::from(FailureCause::Exit { code });
        assert_eq!(kept(&[Cause::Resigned, Cause::Error, Cause::Shutdown]), Some(Cause::Error));
        assert_eq!(kept(&[Cause::Shutdown, Cause::Error]), Some(Cause::Shutdown));
        assert_eq!(kept(&[exit(143), Cause::Shutdown]), Some(Cause::Shutdown));
        assert_eq!(kept(&[Cause::Shutdown, exit(137)]), Some(exit(137)));
        assert_eq!(kept(&[Cause::StatusFile, Cause::Lapsed]), Some(Cause::StatusFile));
    }

    #[test]
    fn cause_reaches_no_other_term() {
        let mut slot = CauseSlot::default();
        slot.begin(7, false);
        slot.offer(Some(6), Cause::Pause.into());
        assert_eq!(slot.cause_of(7), None);
        slot.offer(None, Cause::Error.into());
        slot.end();
        slot.offer(Some(7), Cause::Lapsed.into());
        assert_eq!(slot.cause_of(7), Some(Cause::Error));
        slot.begin(8, true);
        assert_eq!(slot.cause_of(8), None);
    }

    #[test]
    fn cause_of_standby_counts_only_if_its_request_ends_the_leadership() {
        for is_end_requested in [false, true] {
            let mut slot = CauseSlot::default();
            slot.offer(None, Cause::Operator.into());
            slot.begin(7, is_end_requested);
            assert_eq!(slot.cause_of(7), is_end_requested.then_some(Cause::Operator));
        }
    }
}
