//! The reasons for which an oracle skips a case, or checks less of it than usual.
//!
//! Each case passes [`Verdict::is_excused`], so a run can tell how much each excuse has taken.

use super::{Oracle, Verdict};

/// Why an oracle demands less than its rule says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Excuse {
    /// A fault of links or voters, a stall, or the recovery from one, leaves too few healthy voters.
    Fault,
    /// The host has a healthy majority, but in a set, a queue or a rollout it may wait for one that has none.
    PeerFault,
    /// The host was stalled, so its work could not act in time.
    Stall,
    /// A voter has lost its data.
    LostData,
    /// A process was killed or asked to end.
    ProcessEnded,
    /// A fault keeps another process from releasing its ballot at a voter that is needed.
    StrandedGrant,
    /// The holder has lost a voter before its first renewal, and the others had a rival's term.
    NoSpareYet,
    /// No standby of the highest priority has waited, or a switchover had no leader or no target.
    NoCandidate,
    /// A pause or a switchover overrides the rule.
    Operator,
    /// Different priorities override the balance.
    Priorities,
    /// The names or the members of a set have just changed.
    SetChange,
    /// The list of voters changes.
    VoterChange,
    /// A job has started too late for the hold of the first run.
    LateStart,
    /// The release is a rollback, has begun before a good one was complete, or deletes a leader's replacement.
    MixedReleases,
    /// The Deployment's strategy deletes the only pod first.
    NoSurge,
    /// A process has held voters without beginning its work, so others may take it for a leader.
    IdleHolder,
    /// The leader was killed, and nobody has recorded a cause.
    UnknownCrash,
    /// The history has no cause, although the leader was not killed.
    UnknownCause,
    /// An address has moved, and processes may still use both servers, or wait for the new one.
    MovedAddress,
    /// The two holders use different servers of a voter, which [`Oracle::OneServer`] judges.
    OtherServer,
    /// The holder may have to follow its address.
    Following,
    /// A follower has just taken a trusted copy for a restored backup.
    TakenForBackup,
    /// Two have led, within the limits of a moved address.
    TwoLeaders,
    /// Holders on two servers have begun closer together than their wall clocks differ.
    ClockSkew,
}

/// The first of these excuses whose condition holds. Later conditions are not evaluated.
macro_rules! first_excuse {
    ($($excuse:ident if $condition:expr),+ $(,)?) => {
        $(if $condition { Some($crate::oracles::Excuse::$excuse) } else)+ { None }
    };
}
pub(super) use first_excuse;

impl Verdict {
    /// Counts one case of an oracle, which is an event or a step of time. Returns whether it has an excuse.
    pub(super) fn is_excused(&mut self, oracle: Oracle, excuse: Option<Excuse>) -> bool {
        *self.cases.entry(oracle).or_default().entry(excuse).or_default() += 1;
        excuse.is_some()
    }

    /// Counts one case, and checks it unless it has an excuse.
    pub(super) fn judge(
        &mut self,
        oracle: Oracle,
        excuse: Option<Excuse>,
        is_kept: bool,
        describe: impl FnOnce() -> String,
    ) {
        if !self.is_excused(oracle, excuse) {
            self.check(oracle, is_kept, describe);
        }
    }

    /// Checks a case that is counted elsewhere, or what remains of the rule in spite of an excuse.
    pub(super) fn check(&mut self, oracle: Oracle, is_kept: bool, describe: impl FnOnce() -> String) {
        *self.applied.entry(oracle).or_default() += 1;
        if !is_kept {
            self.violations.entry(oracle).or_insert_with(describe);
        }
    }
}
