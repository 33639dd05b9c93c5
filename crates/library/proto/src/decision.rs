//! A candidate's decisions and their reasons, for a debug log. No rule reads these values.
//!
//! [`Candidate::handle_traced`](crate::Candidate::handle_traced) reports the decisions.

use std::iter::once;
use std::time::Duration;

use super::event::{Mismatch, VoterIndex};
use super::record::{Ballot, Term};
use super::voter_set::VoterSet;

/// One decision of a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// A standby does not try to be elected now. This is repeated after each round of polls, so log it only
    /// if it differs from the decision before.
    Wait(WaitReason),
    /// An attempt began: voters are asked for grants.
    AttemptBegan {
        /// The attempt's ballot.
        ballot: Ballot,
        /// The term that the attempt's grants propose.
        proposed_term: Term,
        /// Whether the attempt relies on a release notification instead of polls.
        is_after_release: bool,
    },
    /// A quorum has granted, and is asked to confirm.
    Granted {
        /// The voters of the granting quorum.
        voters: VoterSet,
        /// The largest term that the quorum granted.
        term: Term,
        /// Whether the granted terms differ, so they are raised before the verification.
        needs_raise: bool,
    },
    /// The quorum has raised its terms, and is asked to confirm again.
    Raised {
        /// The term that every voter of the quorum now stores.
        term: Term,
    },
    /// The quorum has verified the ballot: the candidate leads.
    Verified {
        /// The leadership's term.
        term: Term,
    },
    /// The attempt failed.
    AttemptFailed {
        /// Why the attempt failed.
        reason: AttemptFailure,
        /// How long the candidate backs off.
        backoff: Duration,
    },
}

/// Why a standby does not try to be elected. The value contains no elapsed times, so it stays equal while its
/// cause lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// The candidate has stopped campaigning.
    Withdrawn,
    /// An epoch reset is due, and needs an operator.
    Halted,
    /// Voters show another list of voters, or a holder whose TTL does not fit.
    Inert(Mismatch),
    /// A majority of voters is new or has lost its data, so an epoch reset must come first.
    ResetDue,
    /// The candidate backs off after a failed attempt.
    Backoff,
    /// The candidate has resigned, and leaves the election to others for a while.
    Cooldown,
    /// A quorum of voters shows a live holder.
    Held {
        /// The holder's ballot.
        ballot: Ballot,
        /// The holder's term.
        term: Term,
    },
    /// No leader is seen, but fewer than a quorum of voters can grant the lease.
    TooFewEligible(VoterEligibility),
    /// Other waiters are ahead in the queue for a lock.
    Queued,
    /// The candidate defers indefinitely, as when the election is paused.
    Paused,
    /// The election is free, but the candidate lets other candidates go first.
    Deferring {
        /// The total length of the delay.
        by: Duration,
    },
}

/// The voters, grouped by the reason why they cannot grant. Each voter is in one set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct VoterEligibility {
    /// Voters that could grant now.
    pub eligible: VoterSet,
    /// Voters whose first poll, or the first after a refusal or a failed attempt, has not ended.
    pub awaited: VoterSet,
    /// Voters whose last poll ended without an observation.
    pub unreachable: VoterSet,
    /// Voters that are the same server as another voter.
    pub duplicate: VoterSet,
    /// Voters of which another voter knows newer data than this candidate sees.
    pub superseded: VoterSet,
    /// Voters that have not kept their data for long enough to vote.
    pub joining: VoterSet,
    /// Voters whose lease key belongs to a client that is not Quorate.
    pub foreign: VoterSet,
    /// Voters whose holder may still have a valid lease.
    pub held: VoterSet,
}

/// Why an attempt failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptFailure {
    /// A phase took longer than the voter timeout.
    TimedOut {
        /// The voters that had not responded.
        silent: VoterSet,
    },
    /// The whole attempt took as long as its lease would have been valid.
    TooSlow,
    /// Too few voters are left to ask, or another candidate was first.
    NoQuorum {
        /// The voters that granted.
        granted: VoterSet,
        /// The voters that refused, mostly because another candidate had taken them.
        refused: VoterSet,
    },
    /// A voter that had granted did not confirm the term.
    NotConfirmed {
        /// The voter that did not confirm.
        voter: VoterIndex,
    },
    /// The candidate became inert.
    Inert,
    /// The candidate was asked to resign.
    Resigned,
    /// A voter showed a later version of the list of voters.
    ListChanged,
}

impl Decision {
    /// A complete log message. `names` has the names of the voters, by their index.
    #[must_use]
    pub fn message(self, names: &[impl AsRef<str>]) -> String {
        match self {
            Self::Wait(reason) => format!("not attempting: {}", reason.message(names)),
            Self::AttemptBegan { ballot, proposed_term, is_after_release } => {
                let cause = if is_after_release { "a release was notified" } else { "a quorum is eligible" };
                format!("attempt began with ballot {ballot}, proposing term {proposed_term}: {cause}")
            }
            Self::Granted { voters, term, needs_raise: true } => {
                format!("voters {} granted different terms; raising them to {term}", list(voters, names))
            }
            Self::Granted { voters, term, needs_raise: false } => {
                format!("voters {} granted term {term}; verifying", list(voters, names))
            }
            Self::Raised { term } => format!("the quorum raised its terms to {term}; verifying"),
            Self::Verified { term } => format!("the quorum verified term {term}"),
            Self::AttemptFailed { reason, backoff } => {
                format!("attempt failed: {}; backing off for {backoff:.1?}", reason.message(names))
            }
        }
    }
}

impl WaitReason {
    fn message(self, names: &[impl AsRef<str>]) -> String {
        match self {
            Self::Withdrawn => "stopped campaigning".to_owned(),
            Self::Halted => "halted until an operator resets the voters".to_owned(),
            Self::Inert(Mismatch::Electorate { voter }) => {
                format!("voter {} has data of another list of voters or another format", name(voter, names))
            }
            Self::Inert(Mismatch::Ttl { voter, theirs, ours }) => {
                format!(
                    "the holder at voter {} has a TTL of {theirs:?}, too far from {ours:?}",
                    name(voter, names)
                )
            }
            Self::ResetDue => "a majority of voters is new or lost its data, and has no floor yet".to_owned(),
            Self::Backoff => "backing off after a failed attempt".to_owned(),
            Self::Cooldown => "cooling down after resigning".to_owned(),
            Self::Held { ballot, term } => format!("held by ballot {ballot} with term {term}"),
            Self::TooFewEligible(eligibility) => {
                format!("too few eligible voters: {}", eligibility.message(names))
            }
            Self::Queued => "others are ahead in the queue".to_owned(),
            Self::Paused => "paused, or deferring to others without a limit".to_owned(),
            Self::Deferring { by } => format!("deferring to others for {by:?}"),
        }
    }
}

impl VoterEligibility {
    fn message(self, names: &[impl AsRef<str>]) -> String {
        let Self { eligible, awaited, unreachable, duplicate, superseded, joining, foreign, held } = self;
        let obstacles = [
            ("awaiting a poll", awaited),
            ("failing", unreachable),
            ("same server as another", duplicate),
            ("superseded by a newer server", superseded),
            ("new or lost their data", joining),
            ("locked or reserved by another client", foreign),
            ("still held", held),
        ];
        let eligible = list(eligible, names);
        let shown = obstacles.into_iter().filter(|(_, voters)| !voters.is_empty());
        let shown = shown.map(|(obstacle, voters)| format!("{obstacle} {}", list(voters, names)));
        once(format!("eligible {eligible}")).chain(shown).collect::<Vec<_>>().join(", ")
    }
}

impl AttemptFailure {
    fn message(self, names: &[impl AsRef<str>]) -> String {
        match self {
            Self::TimedOut { silent } => format!("voters {} did not respond in time", list(silent, names)),
            Self::TooSlow => "it took as long as the lease would have been valid".to_owned(),
            Self::NoQuorum { granted, refused } => {
                format!(
                    "no quorum: voters {} granted, {} refused",
                    list(granted, names),
                    list(refused, names)
                )
            }
            Self::NotConfirmed { voter } => format!("voter {} did not confirm the term", name(voter, names)),
            Self::Inert => "the candidate became inert".to_owned(),
            Self::Resigned => "asked to resign".to_owned(),
            Self::ListChanged => "the list of voters changed".to_owned(),
        }
    }
}

fn name(voter: VoterIndex, names: &[impl AsRef<str>]) -> &str {
    names.get(voter).map_or("?", AsRef::as_ref)
}

/// The names of `voters`, as in `[a, c]`.
fn list(voters: VoterSet, names: &[impl AsRef<str>]) -> String {
    format!("[{}]", voters.iter().map(|voter| name(voter, names)).collect::<Vec<_>>().join(", "))
}
