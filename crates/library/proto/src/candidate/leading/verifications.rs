//! Asks the voters whether this candidate still leads (protocol.md §4.12).

use super::own_lease::OwnLease;
use crate::candidate::context::Context;
use crate::candidate::wake::Wake;
use crate::event::Action;
use crate::time::Moment;
use crate::timing::Timing;

/// The most requests for verification that may wait; further ones are answered "unknown" at once.
const MAX_PENDING_VERIFICATIONS: usize = 16;

/// The pending verification requests, each with its id and start time.
#[derive(Debug, Default)]
pub(super) struct Verifications(Vec<(u64, Moment)>);

impl Verifications {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn begin(&mut self, cx: &mut Context<'_>, lease: &OwnLease, request: u64) {
        if self.0.len() >= MAX_PENDING_VERIFICATIONS {
            return cx.report(Action::Verified { request, term: None });
        }
        self.0.push((request, cx.now()));
        cx.voters
            .indices()
            .filter(|&voter| lease.counts_for_lease(voter))
            .for_each(|voter| lease.confirm(cx, voter));
    }

    /// Reports the result of each verification that has timed out, or for which a quorum has acknowledged
    /// confirms sent after the request.
    pub(super) fn report_finished(&mut self, cx: &mut Context<'_>, lease: &OwnLease) {
        for (request, requested_at) in std::mem::take(&mut self.0) {
            if cx
                .voters
                .is_lease_quorum(lease.voters_confirmed_when(|sent| requested_at.is_at_or_before(sent)))
            {
                cx.report(Action::Verified { request, term: Some(lease.term()) });
            } else if requested_at.plus(cx.timing().voter_timeout).is_at_or_before(cx.now()) {
                cx.report(Action::Verified { request, term: None });
            } else {
                self.0.push((request, requested_at));
            }
        }
    }

    pub(super) fn fail_all(&mut self, cx: &mut Context<'_>) {
        self.0.drain(..).for_each(|(request, _)| cx.report(Action::Verified { request, term: None }));
    }

    pub(super) fn schedule_wakeups(&self, timing: &Timing, wake: &mut Wake) {
        self.0.iter().for_each(|(_, requested_at)| wake.at(requested_at.plus(timing.voter_timeout)));
    }
}
