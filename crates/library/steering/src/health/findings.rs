//! Sums up the health of several elections: how many have each problem, which ones, and why.

use std::collections::{BTreeMap, BTreeSet};

use quorate_runtime::describe_exit_code;
use serde::Serialize;

use super::{Condition, Doubt, Health, RecentFailures, WorkProblem, sentence};

/// How many elections a line names, and how many different reasons a finding gives.
const MAX_NAMED: usize = 3;

/// What some of the elections have in common.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// What was found.
    pub kind: FindingKind,
    /// Whether an operator has something to repair.
    pub is_fault: bool,
    /// To how many elections the finding applies.
    pub count: usize,
    /// The kind and the count in words, as in `Work fails: 1 of 64`.
    pub title: String,
    /// Sentences that name the elections with their reasons, and then any advice.
    pub details: Vec<String>,
}

/// The kinds of findings, in the order in which they are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum FindingKind {
    /// Nobody leads, although somebody should.
    Vacant,
    /// No leader is known, but there may be one.
    Unknown,
    /// The leadership may be ending.
    InDoubt,
    /// The work was asked to stop long ago.
    DoesNotStop,
    /// The work has failed, and has not run well since.
    Fails,
    /// The command exits with 0 again and again.
    KeepsExiting,
    /// The leader's work is not ready.
    NotReady,
    /// The work has failed or exited, and that is over.
    Interrupted,
    /// A pause applies.
    Paused,
    /// Nobody needs this slot.
    Free,
}

impl FindingKind {
    /// The kind of finding that these failures are.
    pub(crate) fn of_failures(failures: &RecentFailures) -> Self {
        match (failures.is_ongoing, failures.are_clean_exits()) {
            (false, _) => Self::Interrupted,
            (true, false) => Self::Fails,
            (true, true) => Self::KeepsExiting,
        }
    }

    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Vacant => "Without a leader",
            Self::Unknown => "Leader unknown",
            Self::InDoubt => "Lease in doubt",
            Self::DoesNotStop => "Work does not stop",
            Self::Fails => "Work fails",
            Self::KeepsExiting => "Work keeps exiting",
            Self::NotReady => "Work not ready",
            Self::Interrupted => "Work interrupted recently",
            Self::Paused => "Paused",
            Self::Free => "Free slots",
        }
    }

    fn is_fault(self) -> bool {
        !matches!(self, Self::Interrupted | Self::Paused | Self::Free)
    }
}

/// The elections to which one kind of finding applies.
#[derive(Default)]
struct Affected<'a> {
    count: usize,
    names_by_reason: BTreeMap<String, Vec<&'a str>>,
    advice: BTreeSet<&'static str>,
}

/// The findings about these elections, faults first. Each election comes with its name.
pub fn findings<'a>(elections: impl Iterator<Item = (&'a str, &'a Health)>) -> Vec<Finding> {
    let mut total = 0_usize;
    let mut by_kind = BTreeMap::<FindingKind, Affected<'a>>::new();
    for (name, health) in elections {
        total += 1;
        for (kind, reason) in kinds_and_reasons(health) {
            let affected = by_kind.entry(kind).or_default();
            affected.count += 1;
            if let Some(reason) = reason {
                affected.names_by_reason.entry(reason).or_default().push(name);
            }
        }
        if let Some(WorkProblem::DoesNotStop(stop)) = &health.work_problem {
            by_kind.entry(FindingKind::DoesNotStop).or_default().advice.insert(stop.advice());
        }
    }

    let finding = |(kind, affected): (FindingKind, Affected<'_>)| Finding {
        kind,
        is_fault: kind.is_fault(),
        count: affected.count,
        title: format!("{}: {} of {total}", kind.label(), affected.count),
        details: affected.into_details(),
    };
    by_kind.into_iter().map(finding).collect()
}

/// Names the candidates whose command has failed while they stood by, without a final full stop. Each candidate
/// comes with its identity and its [`standby_exit_code`](crate::CandidateStatus::standby_exit_code).
pub fn standby_failures<'a>(candidates: impl Iterator<Item = (&'a str, Option<u8>)>) -> Option<String> {
    let failed: BTreeSet<_> = candidates
        .filter_map(|(identity, code)| Some(format!("{identity} ({})", describe_exit_code(code?))))
        .collect();
    let names = list(failed.iter().map(String::as_str).collect());
    (!failed.is_empty())
        .then(|| format!("a standby's command has failed in the last two minutes, on {names}"))
}

/// The kinds of findings that apply to an election, each with a sentence if there is more to say.
fn kinds_and_reasons(health: &Health) -> impl Iterator<Item = (FindingKind, Option<String>)> {
    let condition = match health.condition {
        Condition::Vacant => Some(FindingKind::Vacant),
        Condition::Unknown => Some(FindingKind::Unknown),
        Condition::Free => Some(FindingKind::Free),
        Condition::Led | Condition::Paused => None,
    };
    let plain = condition.into_iter().chain(health.is_paused.then_some(FindingKind::Paused));

    let doubt = health.doubt.filter(|doubt| *doubt != Doubt::NotStopped);
    let doubt = doubt.map(|doubt| (FindingKind::InDoubt, format!("The leader {doubt}.")));
    let work = health.work_problem.as_ref().map(|problem| match problem {
        WorkProblem::NotReady(state) => (FindingKind::NotReady, format!("Its state is {}.", state.word())),
        WorkProblem::DoesNotStop(stop) => (FindingKind::DoesNotStop, stop.fact() + "."),
    });
    let failures = health.failures.as_deref();
    let failures = failures.map(|failures| (FindingKind::of_failures(failures), sentence(&failures.reason)));
    let explained = [doubt, work, failures].into_iter().flatten();
    plain.map(|kind| (kind, None)).chain(explained.map(|(kind, reason)| (kind, Some(reason))))
}

impl Affected<'_> {
    fn into_details(self) -> Vec<String> {
        let mut groups = self.names_by_reason.into_iter();
        let explained = groups.by_ref().take(MAX_NAMED);
        let mut details: Vec<_> =
            explained.map(|(reason, names)| format!("{}: {reason}", list(names))).collect();
        let rest: Vec<_> = groups.flat_map(|(_, names)| names).collect();
        if !rest.is_empty() {
            details.push(format!("Also {}.", list(rest)));
        }
        details.extend(self.advice.into_iter().map(sentence));
        details
    }
}

/// The first few names, with `shard-2` before `shard-10`.
fn list(mut names: Vec<&str>) -> String {
    names.sort_unstable_by_key(|name| (name.len(), *name));
    let more = names.len().saturating_sub(MAX_NAMED);
    names.truncate(MAX_NAMED);
    if more == 0 { names.join(", ") } else { format!("{} and {more} more", names.join(", ")) }
}
