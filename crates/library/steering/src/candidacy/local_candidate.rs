//! The status that this candidate publishes: whether it could lead now, and whether it wants to.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use quorate_proto::balance::MemberId;
use quorate_redis::Note;
use quorate_runtime::{CandidateInfo, SteeringHandle, describe_exit_code};

use super::obstacle::Obstacle;
use crate::notes::digest::Digest;
use crate::placement::SteeringEntries;
use crate::roster::stops::StopsNote;
use crate::roster::{CandidateStatus, note_name};

/// A candidate is too far from the voters to keep a lease if its round trips exceed the voter timeout divided
/// by this value.
const MAX_ROUND_TRIP_TIMEOUT_DIVISOR: u32 = 2;
/// Consecutive slow polls after which a candidate counts as too far from the voters.
const SLOW_POLL_THRESHOLD: u32 = 4;
/// How long a new candidate waits before reporting that it lacks a quorum or does not campaign. Both are
/// normal at first: it has published its status only once, and a program joins an election before it
/// campaigns.
const STARTUP_GRACE_PERIOD: Duration = Duration::from_millis(500);
/// How many backoffs a status lists. Each takes 16 bytes, so they fill at most a quarter of its 1,000 bytes.
const MAX_LISTED_BACKOFFS: usize = 15;

/// The priority of a candidate, and when it takes the leadership back from a lower priority.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Preference {
    /// A candidate with a higher priority leads if it is able to.
    pub priority: u16,
    /// How long the candidate must be able to lead before it displaces a lower priority; `None`: never.
    pub failback: Option<Duration>,
}

pub(crate) struct LocalCandidate {
    pub(crate) candidate: CandidateStatus,
    failback: Option<Duration>,
    started_at: Moment,
    /// Since when the candidate has been a standby that is able to lead.
    able_since: Option<Moment>,
    max_round_trip: Duration,
    /// The round trip that was counted last, and how many in a row were too slow.
    slow_polls: (Duration, u32),
    is_withdrawn: bool,
    wants_share_of_elections: bool,
    yields_to_proven_revision: bool,
}

impl LocalCandidate {
    pub(crate) fn new(
        member: MemberId,
        preference: Preference,
        info: &CandidateInfo,
        voter_timeout: Duration,
    ) -> Self {
        let Preference { priority, failback } = preference;
        let identity = info.identity.clone();
        let address = info.address.clone();

        Self {
            candidate: CandidateStatus {
                id: note_name(member),
                identity,
                address,
                owner: info.owner.clone(),
                priority,
                has_former_voters: !info.voters.list().former().is_empty(),
                ..CandidateStatus::default()
            },
            failback,
            started_at: clock::now().at,
            able_since: None,
            max_round_trip: voter_timeout / MAX_ROUND_TRIP_TIMEOUT_DIVISOR,
            slow_polls: (Duration::ZERO, 0),
            is_withdrawn: false,
            wants_share_of_elections: true,
            yields_to_proven_revision: false,
        }
    }

    /// Increments the heartbeat, and returns the candidate's status in the form that voters store.
    pub(crate) fn note(&mut self, ttl: Duration) -> Note {
        self.candidate.heartbeat += 1;
        self.candidate.kept_ms = Some(quorate_proto::whole_ms(ttl));
        self.candidate.note(ttl)
    }

    /// The candidate's final status for the voters, which reports that it is being stopped.
    pub(crate) fn last_note(&mut self, ttl: Duration) -> Note {
        self.candidate.unable = Some(Obstacle::Ending.message().to_owned());
        self.candidate.is_handing_over = false;
        self.note(ttl)
    }

    /// Records that the candidate is shutting down, and hands over all its elections.
    pub(crate) fn withdraw(&mut self) {
        self.is_withdrawn = true;
    }

    /// Whether the candidate asks for a share of its set.
    pub(crate) fn wants_share_of_elections(&self) -> bool {
        self.wants_share_of_elections && !self.yields_to_proven_revision
    }

    /// Sets whether the candidate yields to a proven revision, and so asks for neither a share of its set nor
    /// a failback.
    pub(crate) fn set_yields_to_proven_revision(&mut self, yields_to_proven_revision: bool) {
        self.yields_to_proven_revision = yields_to_proven_revision;
    }

    /// Updates the status, and returns whether it has changed. In a set, `declines_share_of_elections` means
    /// that the member has resigned, is stuck or is unhealthy, and `is_failing` that all its work keeps
    /// failing.
    pub(crate) fn refresh(
        &mut self,
        entries: &SteeringEntries,
        declines_share_of_elections: bool,
        is_failing: bool,
        now: Moment,
    ) -> bool {
        let only = if entries.len() == 1 { entries.iter().next() } else { None };
        let only = only.map(|entry| (entry.handle.view(), &entry.control));
        let only = only.as_ref();
        let is_past_startup = now.observer_elapsed(self.started_at) >= STARTUP_GRACE_PERIOD;
        let unable = (self.is_withdrawn.then_some(Obstacle::Ending))
            .or_else(|| {
                only.and_then(|(view, control)| Obstacle::in_election(view, control, is_past_startup, now))
            })
            .or_else(|| declines_share_of_elections.then_some(Obstacle::WithdrawnFromSet))
            .or_else(|| is_failing.then_some(Obstacle::WorkFailed))
            // Checking the first election is enough, because all elections have the same voters.
            .or_else(|| self.global_obstacle(&entries.iter().next()?.handle, is_past_startup));

        self.candidate.leads = only.map(|(view, _)| view.holds(now));
        // A leader's published status outlives a crash. If it said `wants_back`, the crashed leader would get
        // the lease back.
        let is_ready = unable.is_none() && self.candidate.leads != Some(true);
        self.able_since = if is_ready { self.able_since.or(Some(now)) } else { None };
        let is_settled =
            |after: Duration| self.able_since.is_some_and(|since| now.observer_elapsed(since) >= after);
        let wants_back = self.failback.is_some_and(is_settled) && !self.yields_to_proven_revision;
        self.wants_share_of_elections = !(self.is_withdrawn || declines_share_of_elections || is_failing);

        // Publish the exit code here, because the history gets it only when the term has ended.
        let exit_code = only.and_then(|(view, _)| view.work.run_result(view.term(now)?).exit_code);
        self.candidate.is_handing_over =
            unable == Some(Obstacle::HandingOver) && matches!(exit_code, None | Some(0));
        let unable = unable.map(Obstacle::message).map(|why| match exit_code {
            Some(code @ 1..) => format!("{why}: its command ended with {}", describe_exit_code(code)),
            _ => why.to_owned(),
        });

        let shared = &mut self.candidate;
        let has_changed = shared.unable != unable || shared.wants_back != wants_back;
        shared.unable = unable;
        shared.wants_back = wants_back;
        has_changed
    }

    /// Updates the list of work that does not stop. Returns whether the number of such elections has changed,
    /// because their growing times need no write of their own.
    pub(crate) fn refresh_stops(&mut self, entries: &SteeringEntries, now: Moment) -> bool {
        // Reading a claim takes no lock, and nearly no claim is sealed.
        let sealed = entries.iter().filter_map(|entry| {
            let term = entry.handle.claim().filter(|claim| claim.sealed)?.term;
            Some((
                entry.handle.candidate_info().election.as_str(),
                term,
                entry.handle.view().stopping_for(now)?,
            ))
        });
        let before = std::mem::replace(&mut self.candidate.stops, StopsNote::new(sealed).map(Box::new));
        before.as_deref().map(StopsNote::total) != self.candidate.stops.as_deref().map(StopsNote::total)
    }

    /// Updates the list of elections whose command waits for its backoff. A change needs no write of its own,
    /// because a switchover asks its target for a new status.
    pub(crate) fn refresh_backoffs(&mut self, entries: &SteeringEntries, now: Moment) {
        let waiting = entries.iter().filter(|entry| {
            matches!(
                Obstacle::in_election(&entry.handle.view(), &entry.control, true, now),
                Some(Obstacle::WorkFailed | Obstacle::CommandEnded)
            )
        });
        let elections = waiting.map(|entry| Digest::of(&entry.handle.candidate_info().election));
        let listed: Box<[_]> = elections.take(MAX_LISTED_BACKOFFS).collect();
        self.candidate.backoffs = (!listed.is_empty()).then_some(listed);
    }

    /// Updates the exit code of a command that has failed on a standby. A change needs no write of its own,
    /// because the backoff after the failure causes one.
    pub(crate) fn refresh_standby_exit_code(&mut self, entries: &SteeringEntries, now: Moment) {
        self.candidate.standby_exit_code =
            entries.iter().find_map(|entry| entry.handle.view().work.standby_exit_code(now));
    }

    /// The obstacle that applies to all elections: a quorum of voters is unreachable or too slow.
    fn global_obstacle(&mut self, handle: &SteeringHandle, is_past_startup: bool) -> Option<Obstacle> {
        let Some(round_trip) = handle.view().quorum_round_trip() else {
            return is_past_startup.then_some(Obstacle::NoQuorum);
        };
        let (counted, far) = self.slow_polls;
        // The handle repeats a round trip until the next poll ends, so count each value once.
        if round_trip != counted {
            self.slow_polls = (round_trip, if round_trip > self.max_round_trip { far + 1 } else { 0 });
        }
        (self.slow_polls.1 >= SLOW_POLL_THRESHOLD).then_some(Obstacle::VotersTooSlow)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::EntryId;
    use quorate_proto::{EndReason, Now, VoterView};
    use quorate_runtime::CandidateControl;
    use quorate_runtime::DriverHandle;
    use quorate_runtime::ElectionReason;
    use quorate_runtime::VoterState;

    const TTL: Duration = Duration::from_secs(10);

    fn single_voter_handle(started_at: Now) -> DriverHandle {
        let voters = quorate_redis::VoterLists::for_names(["a"]);
        DriverHandle::new(CandidateInfo { voters, ..CandidateInfo::example("orders", TTL) }, started_at)
    }

    fn entries(handle: &DriverHandle) -> SteeringEntries {
        let mut entries = SteeringEntries::default();
        entries.add(
            EntryId { election: "orders".to_owned(), number: 0 },
            handle.for_steering(),
            CandidateControl::detached(0),
            false,
        );
        entries
    }

    fn set_round_trip(handle: &DriverHandle, round_trip: Duration) {
        let view = VoterView { reachable: true, round_trip: Some(round_trip), ..VoterView::default() };
        handle.set_voter(0, VoterState { view, ..VoterState::default() });
    }

    #[test]
    fn consecutive_slow_polls_make_candidate_unable_to_lead() {
        const VOTER_TIMEOUT: Duration = Duration::from_secs(1);
        let started_at = clock::now();
        let handle = single_voter_handle(started_at);
        let mut own = LocalCandidate::new(1, Preference::default(), handle.candidate_info(), VOTER_TIMEOUT);
        let mut is_far = |milliseconds| {
            set_round_trip(&handle, Duration::from_millis(milliseconds));
            own.refresh(&entries(&handle), false, false, started_at.at);
            own.candidate.unable.as_ref().is_some_and(|reason| reason.starts_with("it is too far"))
        };
        let slow_once = [501, 501, 501, 501, 501, 500, 501, 502, 503].map(&mut is_far);
        assert_eq!(slow_once, [false; 9], "one slow poll counts once, however often it is seen");
        assert!(is_far(504) && !is_far(500));
    }

    #[test]
    fn candidate_that_hands_over_counts_as_able_until_its_last_note() {
        let started_at = clock::now();
        let handle = single_voter_handle(started_at);
        handle.elected(started_at, 7, started_at.at.plus(TTL), ElectionReason::Vacant);
        let _ = handle.for_work().seal_past_soft_deadline(Now { at: started_at.at.plus(TTL), ..started_at });
        let mut own = LocalCandidate::new(1, Preference::default(), handle.candidate_info(), TTL);
        own.refresh(&entries(&handle), false, false, started_at.at);
        assert_eq!(own.candidate.unable.as_deref(), Some("it is handing over"));
        assert!(own.candidate.can_lead_now_or_after_handover());
        own.last_note(TTL);
        assert!(!own.candidate.can_lead_now_or_after_handover());
    }

    #[test]
    fn failback_delay_counts_only_time_as_standby() {
        const AFTER: Duration = Duration::from_mins(10);
        let started_at = clock::now();
        let after = |passed| Now { at: started_at.at.plus(passed), ..started_at };
        let handle = single_voter_handle(started_at);
        set_round_trip(&handle, Duration::ZERO);
        let preference = Preference { priority: 100, failback: Some(AFTER) };
        let mut own = LocalCandidate::new(1, preference, handle.candidate_info(), TTL);
        let mut wants_back = |passed| {
            own.refresh(&entries(&handle), false, false, after(passed).at);
            own.candidate.wants_back
        };
        handle.elected(started_at, 7, started_at.at.plus(AFTER * 3), ElectionReason::Vacant);
        assert!(!wants_back(Duration::ZERO) && !wants_back(AFTER * 2), "it leads");
        handle.withdraw(after(AFTER * 2), EndReason::Lost, quorate_runtime::Cause::Lapsed);
        assert!(!wants_back(AFTER * 2) && !wants_back(AFTER * 2 + TTL));
        assert!(wants_back(AFTER * 3));
    }
}
