//! A child's copy of the claim (the lease's term and deadlines), made from the messages that its parent
//! sends.
//!
//! Promise: the runner's thread reads the claim and seals it (marks it as ended for good) without a lock, so
//! the thread that talks to the parent cannot delay a kill. Each change replaces the claim atomically, so a
//! renewal never undoes a seal.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use quorate_proto::{Moment, Now, Term};
use quorate_work_contract::{Claim, Margins, StopDecision};
use tokio::sync::watch;

use crate::command::{Leadership, LeaseName};

pub(super) struct RelayedLeadership {
    /// The name of the lease. The elections of a set have no slots, so `name.election` is the election's full
    /// name.
    name: LeaseName,
    margins: Margins,
    claim: ArcSwapOption<Claim>,
    changes: watch::Sender<()>,
}

impl RelayedLeadership {
    pub(super) fn new(name: LeaseName, margins: Margins) -> Self {
        Self { name, margins, claim: ArcSwapOption::empty(), changes: watch::Sender::new(()) }
    }

    /// Begins a leadership that is valid until `until`.
    pub(super) fn begin(&self, now: Now, term: Term, until: Moment) {
        self.claim.store(Some(Arc::new(Claim::new(term, now.at, now.wall_us, until, self.margins))));
        self.changes.send_replace(());
    }

    /// Applies a renewal. Returns the new deadlines.
    pub(super) fn extend(&self, now: Moment, until: Moment) -> Option<Claim> {
        let extended = |claim: Claim| claim.extended(now, until, self.margins);
        let before = self.update(extended);
        self.changes.send_replace(());
        before.map(extended)
    }

    /// Marks the leadership as ended for good, so that no work may begin any more.
    pub(super) fn give_up(&self, now: Moment) {
        self.update(|claim| claim.given_up(now));
        self.changes.send_replace(());
    }

    /// Applies `change` to the claim atomically, and returns the previous claim.
    fn update(&self, change: impl Fn(Claim) -> Claim) -> Option<Claim> {
        let before = self.claim.rcu(|claim| claim.as_deref().map(|claim| Arc::new(change(*claim))));
        before.as_deref().copied()
    }
}

impl Leadership for RelayedLeadership {
    fn election(&self) -> &str {
        &self.name.election
    }

    fn lease_name(&self) -> LeaseName {
        self.name.clone()
    }

    fn claim(&self) -> Option<Claim> {
        self.claim.load().as_deref().copied()
    }

    /// Makes a missed soft deadline final. Sends no change notification, because the caller is the only
    /// watcher of the deadlines.
    fn seal_past_soft_deadline(&self, now: Now) -> StopDecision {
        let before = self.update(|claim| match claim.stop_decision(now.at) {
            StopDecision::RanOut => claim.given_up(now.at),
            StopDecision::MayContinue | StopDecision::GivenUp => claim,
        });
        before.map_or(StopDecision::GivenUp, |claim| claim.stop_decision(now.at))
    }

    fn deadline_changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::time::Duration;

    use quorate_host::clock;

    use super::*;

    fn at(seconds: u64) -> Now {
        Now { at: Moment::default().plus(Duration::from_secs(seconds)), ..clock::now() }
    }

    /// `soft` is at 6 s, and `hard` at 9 s.
    fn leading() -> RelayedLeadership {
        let name = LeaseName { election: "orders".to_owned(), slot: 0, label: "orders".to_owned() };
        let margins = Margins { stop_grace: Duration::from_secs(3), fence_margin: Duration::from_secs(1) };
        let leadership = RelayedLeadership::new(name, margins);
        assert_eq!(leadership.seal_past_soft_deadline(at(0)), StopDecision::GivenUp, "there is no claim yet");
        leadership.begin(at(0), 7, at(10).at);
        leadership
    }

    #[test]
    fn renewal_extends_deadlines_and_wakes_runner() {
        let leadership = leading();
        let changes = leadership.deadline_changes();
        assert_eq!(leadership.seal_past_soft_deadline(at(5)), StopDecision::MayContinue);
        assert!(!changes.has_changed().unwrap(), "the runner would wake itself without end");
        let renewed = leadership.extend(at(5).at, at(15).at);
        assert!(changes.has_changed().unwrap());
        assert_eq!(leadership.claim(), renewed);
        assert_eq!(leadership.seal_past_soft_deadline(at(10)), StopDecision::MayContinue);
    }

    #[test]
    fn renewal_does_not_undo_observed_soft_deadline() {
        let leadership = leading();
        assert_eq!(leadership.seal_past_soft_deadline(at(7)), StopDecision::RanOut);
        assert!(leadership.extend(at(7).at, at(17).at).unwrap().sealed);
        assert_eq!(leadership.seal_past_soft_deadline(at(8)), StopDecision::GivenUp);
    }
}
