//! Decides what is wrong with an election, for both `quorate status` and the status page. Pure.
//!
//! The command gathers the facts from the voters, and a candidate from its own view. Neither judges them.

mod failures;
mod findings;
#[cfg(test)]
mod tests;

use std::fmt;
use std::time::Duration;

use quorate_proto::Term;
use quorate_runtime::{HistoryEntry, WallTime, WorkState};
use serde::{Serialize, Serializer};

pub use self::failures::RecentFailures;
pub use self::findings::{Finding, FindingKind, findings, standby_failures};
use crate::roster::LeaderWork;
use crate::roster::stops::SlowStop;

/// What is known about an election's leader and its work.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Health {
    /// Whether the election has a leader, and if not, whether that is a fault.
    pub condition: Condition,
    /// Why the leadership may be ending.
    #[serde(flatten)]
    pub doubt: Option<Doubt>,
    /// What is wrong with the leader's work.
    #[serde(flatten)]
    pub work_problem: Option<WorkProblem>,
    /// The failures of the work under this and earlier leaders.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failures: Option<Box<RecentFailures>>,
    #[serde(skip)]
    term: Option<Term>,
    #[serde(skip)]
    is_paused: bool,
}

/// Whether an election has a leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Condition {
    /// A leader is known.
    Led,
    /// No leader is known, but there may be one.
    #[default]
    Unknown,
    /// Nobody leads, although somebody should.
    Vacant,
    /// Nobody leads, because an operator has paused the election.
    Paused,
    /// Nobody holds this slot of `exec --limit`, while another slot is held. The limit is only an upper bound.
    Free,
}

/// Why a leadership may be ending. Displays what follows the leader's name in a sentence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// The leader's last renewal was so long ago.
    NotRenewed(Duration),
    /// Too few voters respond to show another candidate's renewals.
    MayStillLead,
    /// Too few voters respond to the leader.
    CannotRenew,
    /// The leader's soft deadline has passed.
    Jeopardy,
    /// The leader is stopping its work.
    SteppingDown,
    /// The leader has been stopping its work for too long. [`WorkProblem::DoesNotStop`] has the details.
    NotStopped,
}

/// What is wrong with the work of the present leader. Displays sentences without the final full stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkProblem {
    /// The work has this state, and not `ready`.
    NotReady(WorkState),
    /// The work was asked to stop long ago.
    DoesNotStop(SlowStop),
}

/// The facts about an election besides its lease.
pub struct Circumstances<'a> {
    /// Whether a pause applies to the election.
    pub is_paused: bool,
    /// Whether the election is a slot of `exec --limit`, and any slot of its name is held.
    pub is_any_slot_held: bool,
    /// What the leader reports about its work.
    pub work: LeaderWork,
    /// The election's latest leaderships, in any order.
    pub history: &'a [HistoryEntry],
    /// The present time.
    pub now: WallTime,
}

impl Health {
    /// The health of an election whose leader has this term.
    #[must_use]
    pub fn led(term: Term, doubt: Option<Doubt>) -> Self {
        Self { condition: Condition::Led, term: Some(term), doubt, ..Self::default() }
    }

    /// The health of an election without a known leader.
    #[must_use]
    pub fn leaderless(may_have_leader: bool) -> Self {
        let condition = if may_have_leader { Condition::Unknown } else { Condition::Vacant };
        Self { condition, ..Self::default() }
    }

    /// Adds what follows from the pause, the work and the history.
    pub fn consider(&mut self, circumstances: Circumstances<'_>) {
        let Circumstances { is_paused, is_any_slot_held, work, history, now } = circumstances;
        self.is_paused = is_paused;
        match self.condition {
            Condition::Vacant if is_paused => self.condition = Condition::Paused,
            Condition::Vacant if is_any_slot_held => self.condition = Condition::Free,
            Condition::Led => self.consider_work(work),
            _ => {}
        }
        let working_term = self.term.filter(|_| self.work_problem.is_none());
        self.failures = RecentFailures::new(history, self.condition, working_term, now).map(Box::new);
    }

    fn consider_work(&mut self, LeaderWork { state, slow_stop }: LeaderWork) {
        if slow_stop.is_some() && self.doubt.is_none_or(|doubt| doubt == Doubt::SteppingDown) {
            self.doubt = Some(Doubt::NotStopped);
        }
        let not_ready = state.filter(|state| *state != WorkState::Ready).map(WorkProblem::NotReady);
        self.work_problem = slow_stop.map(WorkProblem::DoesNotStop).or(not_ready);
    }

    /// The failures, unless the work has run well since.
    #[must_use]
    pub fn ongoing_failures(&self) -> Option<&RecentFailures> {
        self.failures.as_deref().filter(|failures| failures.is_ongoing)
    }

    /// Removes the values that change all the time, so that a comparison shows whether anything else has changed.
    pub fn clear_volatile_fields(&mut self) {
        self.doubt = None;
        if let Some(WorkProblem::DoesNotStop(stop)) = &mut self.work_problem {
            stop.seconds = 0;
        }
    }
}

impl Doubt {
    /// The doubt about a lease with so much time `left`. No renewal interval is as long as half the TTL.
    #[must_use]
    pub fn about_lease(left: Duration, ttl: Duration) -> Option<Self> {
        (left < ttl / 2).then(|| Self::NotRenewed(ttl.saturating_sub(left)))
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotRenewed(time) => write!(f, "has not renewed for {} s", time.as_secs()),
            Self::MayStillLead => f.write_str("may still lead"),
            Self::CannotRenew => f.write_str("cannot renew its lease"),
            Self::Jeopardy => f.write_str("is in jeopardy, and must stop its work"),
            Self::SteppingDown => f.write_str("is stepping down"),
            Self::NotStopped => f.write_str("has not stopped its work"),
        }
    }
}

impl fmt::Display for WorkProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotReady(state) => {
                write!(f, "The leader's work is not ready: its state is {}", state.word())
            }
            Self::DoesNotStop(stop) => write!(f, "{stop}"),
        }
    }
}

/// The fields of [`Health`] for a doubt: a sentence for people, and a kind for programs.
impl Serialize for Doubt {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let kind = match self {
            Self::NotRenewed(_) => "notRenewed",
            Self::MayStillLead => "mayStillLead",
            Self::CannotRenew => "cannotRenew",
            Self::Jeopardy => "jeopardy",
            Self::SteppingDown => "steppingDown",
            Self::NotStopped => "notStopped",
        };
        to.collect_map([("doubt", self.to_string().as_str()), ("doubtKind", kind)])
    }
}

/// The fields of [`Health`] for a problem of the work: a sentence for people, and a kind for programs.
impl Serialize for WorkProblem {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let kind = match self {
            Self::NotReady(_) => "notReady",
            Self::DoesNotStop(_) => "notStopped",
        };
        to.collect_map([("workProblem", format!("{self}.").as_str()), ("workProblemKind", kind)])
    }
}

/// Gives the text a capital letter and a full stop.
pub(crate) fn sentence(text: &str) -> String {
    let mut rest = text.chars();
    rest.next().into_iter().flat_map(char::to_uppercase).chain(rest).chain(['.']).collect()
}
