//! The rules that every run has to keep. Their limits are those of the manual: never widen one to make a run
//! pass.

mod causes;
mod churn;
mod commands;
mod excuses;
mod gaps;
mod health;
mod jobs;
mod moves;
mod placement;
mod progress;
mod rollouts;
mod safety;
mod shown;

use std::collections::BTreeMap;

pub(crate) use self::commands::{COMMAND_LIMIT, VOTER_CHANGE_LIMIT};
pub use self::excuses::Excuse;
use self::excuses::first_excuse;
pub(crate) use self::gaps::{
    FAILOVER_LIMIT, HANDOVER_LIMIT, MEMBER_POLL_INTERVAL, SUBSCRIBE_TIME, quick_handover_limit,
};
pub(crate) use self::health::{MAX_REJOIN_TIME, RECONNECT_TIME};
pub(crate) use self::jobs::MAX_WAIT as MAX_JOB_WAIT;
pub(crate) use self::rollouts::ROLLOUT_LIMIT;
pub(crate) use self::safety::STOP_GRACE;
use crate::history::History;

/// A rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Oracle {
    /// No two holders overlap, terms grow, and promised time is respected.
    OneHolder,
    /// A holder is promised no more than the voters have granted, and has its stop grace within that.
    Validity,
    /// Leader readiness, `/leaderz` and `quorate_is_leader` rise and fall with the lease, and never show two
    /// leaders.
    Shown,
    /// After `pause` has succeeded, no work runs until the pause ends.
    Pause,
    /// A job with `--once` runs once for each scheduled start.
    Once,
    /// A holder that runs in time and reaches a healthy majority keeps its lease.
    LeaseKept,
    /// A name that somebody wants gets a holder.
    Failover,
    /// A clean handover does not wait for an expiry.
    Handover,
    /// Without a fault, it takes a few round trips.
    QuickHandover,
    /// A release is repeated until the voter has it.
    Release,
    /// A restarted container releases the ballot that its killed predecessor has noted.
    CrashRelease,
    /// In a healthy period, `pause`, `resume` and `switchover` succeed.
    Command,
    /// Locks that have ended or were cancelled leave no task behind.
    NoLeftovers,
    /// A switchover goes to the chosen host.
    Switchover,
    /// Shares converge to a difference of one, and then handovers stop.
    Shares,
    /// A higher priority gets a name first.
    Priority,
    /// Waiters are served in their order.
    Order,
    /// No error is shown for a healthy voter.
    NoBlame,
    /// A change of voters ends.
    VoterChange,
    /// A broken revision gets one trial, and does not replace a good one.
    BrokenRevision,
    /// A good revision completes its rollout.
    Rollout,
    /// The exported churn has each crash, loss and eviction, and no planned change.
    Churn,
    /// The cause of a change of leader names a fault that did occur.
    Cause,
    /// A move of an address stops no holder whose own address has not moved.
    Unmoved,
    /// After a move of an address, each leader has the largest term so far, unless two have led.
    LargestTerm,
    /// Holders on two servers of a voter overlap only within the limits of a moved address.
    OneServer,
    /// After the repair of all faults, each [demand](crate::scenario::last_phase::Demand) is met. Nothing is excused.
    LastPhase,
}

impl Oracle {
    /// Each of them.
    pub const ALL: [Self; 27] = [
        Self::OneHolder,
        Self::Validity,
        Self::Shown,
        Self::Pause,
        Self::Once,
        Self::LeaseKept,
        Self::Failover,
        Self::Handover,
        Self::QuickHandover,
        Self::Release,
        Self::CrashRelease,
        Self::Command,
        Self::NoLeftovers,
        Self::Switchover,
        Self::Shares,
        Self::Priority,
        Self::Order,
        Self::NoBlame,
        Self::VoterChange,
        Self::BrokenRevision,
        Self::Rollout,
        Self::Churn,
        Self::Cause,
        Self::Unmoved,
        Self::LargestTerm,
        Self::OneServer,
        Self::LastPhase,
    ];
}

/// What the oracles have found.
#[derive(Debug, Default)]
pub struct Verdict {
    /// How often each has applied.
    pub applied: BTreeMap<Oracle, u64>,
    /// The first violation of each.
    pub violations: BTreeMap<Oracle, String>,
    /// How many cases of each had which excuse. Those with `None` were checked in full.
    pub cases: BTreeMap<Oracle, BTreeMap<Option<Excuse>, u64>>,
}

impl Verdict {
    /// Asks only whether holders have overlapped, and whether they were promised too much.
    pub(crate) fn of_safety(history: &History) -> Self {
        let mut verdict = Self::default();
        safety::one_holder(history, &mut verdict);
        safety::validity(history, &mut verdict);
        verdict
    }

    /// Asks all oracles.
    #[must_use]
    pub fn of(history: &History) -> Self {
        let mut verdict = Self::of_safety(history);
        moves::one_server(history, &mut verdict);
        moves::largest_term(history, &mut verdict);
        shown::samples(history, &mut verdict);
        safety::pauses(history, &mut verdict);
        jobs::run_once(history, &mut verdict);
        progress::leases_are_kept(history, &mut verdict);
        progress::releases(history, &mut verdict);
        progress::last_releases(history, &mut verdict);
        progress::crash_releases(history, &mut verdict);
        gaps::are_short(history, &mut verdict);
        progress::no_leaked_tasks(history, &mut verdict);
        progress::no_false_voter_errors(history, &mut verdict);
        commands::succeed(history, &mut verdict);
        placement::order(history, &mut verdict);
        placement::priorities(history, &mut verdict);
        placement::switchovers(history, &mut verdict);
        placement::shares(history, &mut verdict);
        rollouts::readiness(history, &mut verdict);
        rollouts::releases(history, &mut verdict);
        rollouts::outcome(history, &mut verdict);
        churn::scrapes(history, &mut verdict);
        causes::name_real_faults(history, &mut verdict);
        if let Some(outcome) = &history.last_phase {
            verdict
                .judge(Oracle::LastPhase, None, outcome.is_ok(), || outcome.clone().unwrap_err().to_string());
        }
        verdict
    }
}
