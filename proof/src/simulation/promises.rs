//! Callers that ask a verified leader for time, and the check that nobody is elected within it
//! (protocol.md §4.12).

use std::time::Duration;

use quorate_proto::{Term, nanos};

use super::{Simulation, Trace};
use crate::client::Client;
use crate::coverage::Reached;
use crate::invariants::{Invariant, Promise};

/// A caller shortens its time by 1 %. On the slowest clock, this much of it is left in true time, in 1000.
const RELIED_ON_PER_MILLE: u64 = 995;

impl Simulation {
    /// Every other caller asks for all that is left. `request` is the instant of the call, and serves as a
    /// random number.
    pub(super) fn request_promise(&mut self, host: usize, client: &mut Client, request: u64, term: Term) {
        self.hosts[host].ballot_store.on_promise(self.scenario.planted);
        let leader = &self.hosts[host];
        let part = Duration::from_nanos(request % nanos(leader.ttl));
        let at_most = if request.count_ones().is_multiple_of(2) { Duration::MAX } else { part };
        let Some(time) = client.promise(leader.moment(self.now_ns), term, at_most) else { return };
        let end_ns = self.now_ns + nanos(time) / 1000 * RELIED_ON_PER_MILLE;
        let promise =
            Promise { term, end_ns, ttl: leader.ttl, is_ttl_forgotten: leader.attempt.is_ttl_forgotten };
        let last = &mut self.elections[leader.election].promise;
        if last.is_none_or(|last| last.end_ns < end_ns) {
            *last = Some(promise);
        }
        self.note(Trace::Changes, || format!("c{host} promises {time:?} of term {term}"));
    }

    /// Checks that no promise lasts when this candidate is elected, not even one of its own.
    pub(super) fn check_promise(&mut self, host: usize) {
        let promise = self.elections[self.hosts[host].election].promise;
        let Some(promise) = promise.filter(|promise| self.now_ns < promise.end_ns) else { return };
        if promise.is_ttl_forgotten && self.has_waited_for_known_ttl(host, promise.ttl, promise.end_ns) {
            self.coverage.note(Reached::LongerTtlForgotten);
            return;
        }
        self.report_violation(Invariant::Exclusion, || {
            format!("c{host} is elected within the time that was promised for term {}", promise.term)
        });
    }
}
