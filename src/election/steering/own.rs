//! What a candidate tells the others about itself: whether it could lead now, and whether it wants to.

use std::time::Duration;

use super::roster::CandidateStatus;
use crate::clock;
use crate::core::{Moment, Now};
use crate::election::candidate_info::CandidateInfo;
use crate::election::leadership::ElectionHandle;
use crate::election::status::Phase;
use crate::voter::Note;

/// A candidate whose requests take longer than half of the voter timeout would lose leases.
const FARTHEST_OF_TIMEOUT: u32 = 2;
/// How many slow checks in a row count: one slow response means nothing.
const FAR_TICKS: u32 = 4;
/// How long a new candidate does not report that it reaches no majority of the voters: it has sent them only its first
/// note.
const BEGINNING: Duration = Duration::from_millis(500);

/// The priority of a candidate, and its failback.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Preference {
    /// A candidate with a higher priority leads if it is able to.
    pub priority: u16,
    /// How long it must have been able to lead before it takes over from a lower priority; `None`: it never does.
    pub failback: Option<Duration>,
}

pub(super) struct Own {
    pub(super) candidate: CandidateStatus,
    failback: Option<Duration>,
    begun: Moment,
    /// Since when it has been a standby that is able to lead.
    able_since: Option<Moment>,
    farthest: Duration,
    far_ticks: u32,
}

impl Own {
    pub(super) fn new(preference: Preference, info: &CandidateInfo, voter_timeout: Duration) -> Self {
        let begun = clock::now().at;
        // The fallback does not matter: without random bits the election cannot begin.
        let number = getrandom::u64().unwrap_or_else(|_| begun.boot_ns());
        let Preference { priority, failback } = preference;
        Self {
            candidate: CandidateStatus {
                id: format!("{number:016x}"),
                identity: info.identity.clone(),
                address: info.address.clone(),
                priority,
                unable: None,
                wants_back: false,
                heartbeat: 0,
            },
            failback,
            begun,
            able_since: None,
            farthest: voter_timeout / FARTHEST_OF_TIMEOUT,
            far_ticks: 0,
        }
    }

    /// The next note about this candidate.
    pub(super) fn note(&mut self, lasts: Duration) -> Note {
        self.candidate.heartbeat += 1;
        self.candidate.note(lasts)
    }

    /// Updates the status. Returns whether it has changed.
    pub(super) fn reconsider(&mut self, leadership: &ElectionHandle, now: Now) -> bool {
        let unable = self.why_unable(leadership, now);
        // A leader's note outlives a crash. If it said `wants_back`, the crashed leader would get the lease back.
        let is_ready = unable.is_none() && !leadership.holds(now.at);
        self.able_since = self.able_since.or(Some(now.at)).filter(|_| is_ready);
        let is_settled =
            |after: Duration| self.able_since.is_some_and(|since| now.at.observer_elapsed(since) >= after);
        let wants_back = self.failback.is_some_and(is_settled);
        let CandidateStatus { unable: told, wants_back: wanted, .. } = &mut self.candidate;
        let is_news = told.as_deref() != unable || *wanted != wants_back;
        (*told, *wanted) = (unable.map(str::to_owned), wants_back);
        is_news
    }

    fn why_unable(&mut self, leadership: &ElectionHandle, now: Now) -> Option<&'static str> {
        if let Some(inert_reason) = leadership.inert_reason() {
            return Some(inert_reason.sentence());
        }
        if leadership.has_failed_work(now.at) {
            return Some("its work failed there, and is not tried again yet");
        }
        if leadership.is_preparing() {
            return Some("its --demote is still running");
        }
        if leadership.is_ending() {
            return Some("it is being stopped");
        }
        let snapshot = leadership.snapshot(now);
        match snapshot.phase {
            Phase::Resigned => {
                return Some(
                    "it was asked to resign, and campaigns again when the time of `resign --for` is over",
                );
            }
            // Reported before the lease is released, so that no candidate defers to this one.
            Phase::Stopping => return Some("it is handing over"),
            _ => {}
        }
        let reached = snapshot.voter.iter().filter(|voter| voter.reachable);
        let mut round_trips: Vec<f64> = reached.filter_map(|voter| voter.round_trip_ms).collect();
        round_trips.sort_by(f64::total_cmp);
        let Some(slowest) = round_trips.get(snapshot.quorum - 1).filter(|_| leadership.is_able()) else {
            let has_begun = now.at.observer_elapsed(self.begun) >= BEGINNING;
            return has_begun.then_some("it does not reach a majority of the voters");
        };
        let is_far = *slowest > self.farthest.as_secs_f64() * 1e3;
        self.far_ticks = if is_far { self.far_ticks + 1 } else { 0 };
        (self.far_ticks >= FAR_TICKS)
            .then_some("it is too far from a majority of the voters for timing.voterTimeout")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::{EndReason, VoterView};
    use crate::election::metrics_sink::ElectionReason;
    use crate::election::observed::VoterState;

    const TTL: Duration = Duration::from_secs(10);

    /// A candidate that has one voter.
    fn alone(begun: Now) -> ElectionHandle {
        let voters = [std::sync::Arc::from("a")].into();
        ElectionHandle::new(CandidateInfo { voters, ..CandidateInfo::example("orders", TTL) }, begun)
    }

    /// The voter responds after this time.
    fn responds(leadership: &ElectionHandle, round_trip: Duration) {
        let view = VoterView { reachable: true, round_trip: Some(round_trip), ..VoterView::default() };
        leadership.set_voter(0, VoterState { view, ..VoterState::default() });
    }

    #[test]
    fn a_candidate_whose_voters_are_slow_several_times_in_a_row_is_too_far_from_them() {
        const VOTER_TIMEOUT: Duration = Duration::from_secs(1);
        let begun = clock::now();
        let leadership = alone(begun);
        let mut own = Own::new(Preference::default(), leadership.candidate_info(), VOTER_TIMEOUT);
        let mut is_far = |milliseconds| {
            responds(&leadership, Duration::from_millis(milliseconds));
            own.reconsider(&leadership, begun);
            own.candidate.unable.as_ref().is_some_and(|reason| reason.starts_with("it is too far"))
        };
        let slow_once = [500, 501, 501, 501, 500, 501, 501, 501].map(&mut is_far);
        assert_eq!(slow_once, [false; 8]);
        assert!(is_far(501) && !is_far(500));
    }

    #[test]
    fn only_a_standby_wants_the_lease_back_some_time_after_it_last_led() {
        const AFTER: Duration = Duration::from_mins(10);
        let begun = clock::now();
        let after = |passed| Now { at: begun.at.plus(passed), ..begun };
        let leadership = alone(begun);
        responds(&leadership, Duration::ZERO);
        let preference = Preference { priority: 100, failback: Some(AFTER) };
        let mut own = Own::new(preference, leadership.candidate_info(), TTL);
        let mut wants_back = |passed| {
            own.reconsider(&leadership, after(passed));
            own.candidate.wants_back
        };
        leadership.elected(begun, 7, begun.at.plus(AFTER * 3), ElectionReason::Vacant);
        assert!(!wants_back(Duration::ZERO) && !wants_back(AFTER * 2), "it leads");
        leadership.withdraw(after(AFTER * 2), EndReason::Lost);
        assert!(!wants_back(AFTER * 2) && !wants_back(AFTER * 2 + TTL));
        assert!(wants_back(AFTER * 3));
    }
}
