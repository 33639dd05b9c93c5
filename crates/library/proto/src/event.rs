//! Events that a candidate handles, and actions that it returns.

use std::time::Duration;

use super::planted::{Bug, Mutation};
use super::policy::LeasePolicy;
use super::record::{Observation, Term, VoterRequest, VoterResponse};
use super::released::ReleasedRecord;
use super::time::Moment;
use super::timing::{Timing, leader_validity, observer_wait};
use super::trust::TrustServers;
use super::voter_list::VoterList;

/// Which voter, counted in the order of the configuration.
pub type VoterIndex = usize;

/// Matches a response to its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// A stream of random bits; the product's comes from the operating system, a test's from a seed.
pub trait Randomness {
    /// The next 64 bits.
    fn bits(&mut self) -> u64;

    /// The next 128 bits.
    fn bits_128(&mut self) -> u128 {
        (u128::from(self.bits()) << 64) | u128::from(self.bits())
    }

    /// What a poll proposes as the instance of a new memory. A candidate does not keep it, so a driver that sends few
    /// of its polls may draw it when it sends one.
    fn proposal(&mut self) -> u128 {
        self.bits_128()
    }
}

/// Whether a new epoch may begin without an operator after voters lost their data. The first start needs none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ResetPolicy {
    /// Begin a new epoch.
    #[default]
    Continue,
    /// Wait for an operator.
    Halt,
}

/// The fixed settings of a candidate.
#[derive(Clone, Copy, Debug)]
pub struct CandidateSettings {
    /// Intervals and timeouts.
    pub timing: Timing,
    /// The voters, at the version with which it begins.
    pub voters: VoterList,
    /// What to do when an epoch reset is due.
    pub on_epoch_reset: ResetPolicy,
    /// Whether it behaves as an election or as a lock.
    pub policy: LeasePolicy,
    /// What is assumed of the voters' servers.
    pub trust_servers: TrustServers,
    /// Which rule a test leaves out.
    pub planted: Mutation,
}

impl CandidateSettings {
    /// D of this candidate's ttl.
    pub(crate) fn validity(&self) -> Duration {
        if self.planted.has(Bug::NoRateMargin) { self.timing.ttl } else { leader_validity(self.timing.ttl) }
    }

    /// O of `ttl`.
    pub(crate) fn wait_for(&self, ttl: Duration) -> Duration {
        if self.planted.has(Bug::NoRateMargin) { ttl } else { observer_wait(ttl) }
    }
}

/// An input of a candidate.
#[derive(Clone, Copy, Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "responses are the most frequent event; all variants are plain copies"
)]
pub enum Event {
    /// Time has passed.
    Wake,
    /// A voter responded, or the request failed or timed out.
    Response {
        /// The request.
        id: RequestId,
        /// Read after the whole response was read.
        received: Moment,
        /// The response.
        response: VoterResponse,
    },
    /// A voter published a release.
    ReleaseNotification {
        /// Which voter.
        voter: VoterIndex,
        /// What was released, if the notification could be read.
        released: Option<ReleasedRecord>,
    },
    /// Hand over: stop the work, then release, then do not campaign for a while.
    Resign {
        /// How long not to campaign.
        cooldown: Cooldown,
    },
    /// Campaign again after a [`Cooldown::ForGood`]; changes nothing otherwise.
    Campaign,
    /// From now on leave a free election to others for this long before asking for the lease. Does not end a
    /// leadership. Zero, as at the start: ask at once.
    Defer {
        /// Counted from when the election is seen to be free; [`Duration::MAX`]: for ever.
        by: Duration,
    },
    /// Others are ahead in a queue: do not ask for the lease before [`Event::Turn`]. Ends no attempt and no leadership.
    Queued,
    /// Ask for the lease as soon as it is free.
    Turn {
        /// Others may have held the lease since the last poll.
        has_waited: bool,
    },
    /// The work has stopped, as [`Action::StopWork`] or [`Action::Ended`] asked. The release follows as soon as
    /// no [promise](crate::Candidate::promise) lasts.
    WorkStopped,
    /// Ask q voters whether this candidate still leads.
    Verify {
        /// Comes back in [`Action::Verified`].
        request: u64,
    },
}

/// How long a candidate does not campaign after it resigned; of several the longest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cooldown {
    /// Counted from the release.
    For(Duration),
    /// Until [`Event::Campaign`]: the process is ending, or nobody wants to lead.
    ForGood,
}

/// Why a leadership ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EndReason {
    /// It was asked to resign.
    Resigned,
    /// Its validity ended before a quorum of renewals was acknowledged.
    Lapsed,
    /// A majority of the voters reported that it no longer holds their lease.
    Lost,
    /// The wall clock and the boot clock diverged: suspend, restore, or a step.
    ClockDiverged,
    /// The voters' clocks ran on while the leader's stood still.
    ClockStood,
    /// A lock was held for as long as its `hold_at_most` allows.
    HeldTooLong,
}

/// The word for an end in JSON, logs and labels.
#[must_use]
pub fn end_word(reason: EndReason) -> &'static str {
    match reason {
        EndReason::Resigned => "resigned",
        EndReason::Lapsed => "lapsed",
        EndReason::Lost => "lost",
        EndReason::ClockDiverged => "clock_diverged",
        EndReason::ClockStood => "clock_stood",
        EndReason::HeldTooLong => "held_too_long",
    }
}

/// The kinds of epoch reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResetKind {
    /// No voter and no candidate knows a former term: the first start.
    First,
    /// A quorum of voters had lost their data at one instant.
    Forgotten,
    /// Too few voters with a floor could be read for too long.
    Unreadable,
}

/// Why a candidate is inert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mismatch {
    /// A voter has data of another set of voters or another format; and it shows a holder of the name, or no majority shows
    /// this candidate's voters.
    Electorate {
        /// Where it was read.
        voter: VoterIndex,
    },
    /// A live holder's ttl is more than twice or less than half this candidate's.
    Ttl {
        /// Where it was read.
        voter: VoterIndex,
        /// The holder's ttl.
        theirs: Duration,
        /// This candidate's ttl.
        ours: Duration,
    },
}

/// What a candidate asks its caller to do, or reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "requests are the most frequent action; all variants are plain copies"
)]
pub enum Action {
    /// Send a request to a voter, at once and once. It counts as sent at the `now` of the `handle` that produced it.
    Ask {
        /// To be returned with the response.
        id: RequestId,
        /// The voter.
        voter: VoterIndex,
        /// The request.
        request: VoterRequest,
    },
    /// Leading from now on.
    Elected {
        /// Its term, the fencing token.
        term: Term,
        /// When its validity ends unless extended.
        until: Moment,
        /// From the first grant sent to now, on the leader's clock.
        took: Duration,
    },
    /// A renewal moved the end of validity.
    Extended {
        /// The new end.
        until: Moment,
    },
    /// Still leading until the last `until`, but about to resign: stop the work, then send [`Event::WorkStopped`].
    StopWork {
        /// Why.
        reason: EndReason,
    },
    /// No longer leading. Nothing is released before [`Event::WorkStopped`], which may have come already.
    Ended {
        /// Of the leadership that ended.
        term: Term,
        /// Why.
        reason: EndReason,
    },
    /// An attempt to be elected failed.
    AttemptFailed,
    /// The result of [`Event::Verify`].
    Verified {
        /// As in [`Event::Verify`].
        request: u64,
        /// The term that q voters confirmed after the request; `None`: not leading, or not confirmed in time.
        term: Option<Term>,
    },
    /// Joins that begin a new epoch were sent.
    EpochReset {
        /// Which kind.
        kind: ResetKind,
        /// The first term of the epoch is larger than this.
        floor: Term,
    },
    /// A reset is due, but the policy is [`ResetPolicy::Halt`]. Reported once.
    Halted {
        /// Which kind.
        kind: ResetKind,
    },
    /// This candidate began (`Some`) or ceased (`None`) to be inert.
    Inert(Option<Mismatch>),
    /// The name's last holder, which no longer leads, had a ttl of more than twice or less than half this candidate's.
    TtlsApart {
        /// That ttl.
        theirs: Duration,
    },
}

/// What a candidate knows about one voter, for status and metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct VoterView {
    /// The last poll that ended was answered.
    pub reachable: bool,
    /// The last observation, however old.
    pub observation: Option<Observation>,
    /// While this candidate leads and the voter holds its ballot: how long the last acknowledgement counts at most.
    pub held_until: Option<Moment>,
    /// Another configured voter that is the same server process, so that neither counts.
    pub same_server: Option<VoterIndex>,
    /// The last answered poll, from sending to receiving.
    pub round_trip: Option<Duration>,
}
