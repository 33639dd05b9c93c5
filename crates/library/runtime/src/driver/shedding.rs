//! Load shedding: a process that cannot renew all its leases in time lets some lapse, so that it keeps the others (ADR 0017).
//!
//! A leader whose turn would come too late is set aside by its alarm. To the protocol it is a process that runs late: its
//! work stops by the deadlines of its claim, as if the task hung.

use std::time::Duration;

use quorate_host::alarm::{self, Cutoff};
use quorate_host::{clock, random};
use quorate_proto::{Cooldown, EndReason, Moment, Timing};

use super::reporter::Reporter;
use crate::metrics_sink::MetricEvent;

/// The part of the time from an alarm to the next deadline that is left for the responses. A throttled process is stopped in between.
const RESPONSE_PART: u32 = 5;
/// For how many ttls an owner may have to wait for the release of a lease that was shed.
const MAX_TTLS_ASIDE: u32 = 6;

/// Whether a candidate was set aside, and the process has not caught up since.
#[derive(Default)]
pub(super) struct Shedding {
    was_shed: bool,
}

/// For an alarm that is `due` before this `deadline` of the claim.
pub(super) fn cutoff(due: Moment, deadline: Moment, timing: &Timing) -> Cutoff {
    let at = deadline.minus(deadline.observer_elapsed(due) / RESPONSE_PART);
    Cutoff { boot_ns: at.boot_ns(), grace_period: timing.renew_interval }
}

/// When watchers have to get the next event about the claim, if there are any. All others read the clock.
pub(super) fn watched_deadline(now: Moment, reporter: &Reporter) -> Option<Moment> {
    let claim = reporter.handle.is_watched().then(|| reporter.handle.claim())??;
    Some(if claim.leads_before_soft(now) { claim.soft } else { claim.until })
}

/// Reports a deadline of the claim without a step of the core, which would renew out of turn. Returns the time.
pub(super) fn pass_deadline(reporter: &Reporter) -> Moment {
    let now = clock::now();
    reporter.handle.stepped(now.at);
    reporter.handle.report_jeopardy(now);
    now.at
}

/// Tells watchers of the end. The core ends the leadership for the same reason, before whichever event it gets next.
pub(super) fn report_lapse(reporter: &Reporter) {
    if reporter.handle.is_watched() && reporter.handle.withdraw(clock::now(), EndReason::Lapsed).is_some() {
        reporter.count(MetricEvent::Overrun);
    }
}

/// Until when a leader stands aside at most. Hundreds begin together, and must not end together.
pub(super) fn limit(timing: &Timing) -> Moment {
    let spread = timing.ttl * (MAX_TTLS_ASIDE - 1);
    let drawn = Duration::from_nanos_u128(u128::from(random::u64_or_weaker()) % spread.as_nanos());
    clock::now().at.plus(timing.ttl + drawn)
}

impl Shedding {
    /// Records the turn of an alarm with this cutoff.
    pub(super) fn record_turn(&mut self, now: Moment, cutoff: Cutoff, reporter: &Reporter) {
        self.was_shed = false;
        if cutoff.boot_ns <= now.boot_ns() && alarm::has_shed_load_since(now.minus(cutoff.grace_period)) {
            self.record(reporter);
        }
    }

    /// Records that it was set aside.
    pub(super) fn record(&mut self, reporter: &Reporter) {
        self.was_shed = true;
        if reporter.voters.is_new(("load", "shedding"), clock::now().at) {
            reporter.log_to_caller(|| {
                tracing::warn!(
                    "short of processor time: letting some leases lapse to keep the others; give this process more CPU, or use \
                     a longer ttl"
                );
            });
        }
    }

    /// How long not to win a lost lease again, because that would push out another one.
    pub(super) fn cooldown(&mut self, renew_interval: Duration) -> Option<Cooldown> {
        let backlog = self.was_shed.then(alarm::backlog).flatten();
        self.was_shed = backlog.is_some();
        (backlog? > renew_interval / 2).then_some(Cooldown::For(renew_interval))
    }
}
