//! A counterexample for people.

use super::VisitedStates;
use super::rules::{Rules, Step};
use super::state::{AttemptState, Bits, Grant, Phase, State, VOTERS};
use super::variant::Format;
use super::voters::{RecordState, View};
use crate::invariants::Invariant;

/// The steps from the beginning to the state with this index, and the one after it that breaks the promise.
///
/// States are stored without the names of voters. So each step is found again: one that leads to the next state,
/// whatever the names are.
pub(super) fn path(rules: &mut Rules, known: &VisitedStates, last: usize, promise: Invariant) -> Vec<String> {
    let mut state = State::initial(&mut rules.voters, rules.bounds.is_upgrade());
    let mut lines = Vec::new();
    for wanted in known.ancestry(last).into_iter().skip(1) {
        let Some((step, next)) = step_to(rules, &state, |next, _| next.canonical() == wanted) else { break };
        lines.push(line(rules, &state, step, &next));
        state = next;
    }
    if let Some((step, next)) = step_to(rules, &state, |_, breaks| breaks == Some(promise)) {
        lines.push(line(rules, &state, step, &next));
        lines.push(format!("BROKEN: {}", promise.words()));
    }
    lines
}

fn step_to(
    rules: &mut Rules,
    state: &State,
    is_it: impl Fn(&State, Option<Invariant>) -> bool,
) -> Option<(Step, State)> {
    let mut found = None;
    rules.for_each_step(state, |step, next, breaks| {
        if found.is_none() && is_it(&next, breaks) {
            found = Some((step, next));
        }
    });
    found
}

fn line(rules: &Rules, before: &State, step: Step, after: &State) -> String {
    let what = words(before, step, after);
    let voters: Vec<_> = (0..VOTERS).map(|voter| shown(rules, after, voter)).collect();
    format!("{what:<72} {}", voters.join("  "))
}

fn shown(rules: &Rules, state: &State, voter: usize) -> String {
    let shown = |format: Format| {
        let View { record: name, term, .. } = rules.voters.view(state.voters[voter], format);
        match name {
            RecordState::Unseen | RecordState::Closed | RecordState::Young => "lost its data".into(),
            RecordState::Free => format!("free, term {term}"),
            RecordState::HeldRecord(None) => format!("held by somebody, term {term}"),
            RecordState::HeldRecord(Some(holder)) => format!("{}, term {term}", letter(holder)),
        }
    };
    let old = if rules.bounds.is_upgrade() {
        format!(" (format 1: {})", shown(Format::One))
    } else {
        String::new()
    };
    format!("{}: {}{old}", self::name(voter), shown(Format::Two))
}

fn words(before: &State, step: Step, after: &State) -> String {
    match step {
        Step::Begins(attempt, asked, proposed_term) => {
            format!("{} has waited; asks {} for grants, term {proposed_term}", letter(attempt), names(asked))
        }
        Step::AsksMore(attempt, voter) => {
            format!("{} asks {} for a grant, too", letter(attempt), name(voter))
        }
        Step::GrantArrives(attempt, voter) => {
            let granted = matches!(after.attempts[attempt].grants[voter], Grant::Granted(_));
            let orphan = if granted { "" } else { " (nobody waits for it)" };
            format!("{} grants {}{orphan}", name(voter), letter(attempt))
        }
        Step::HasQuorum(attempt, quorum) => {
            let AttemptState { term, phase, .. } = after.attempts[attempt];
            let then = match phase {
                Phase::Raising => "raises",
                Phase::Verifying => "verifies",
                _ => "LEADS",
            };
            format!("{} has {}; {then} term {term}", letter(attempt), names(quorum))
        }
        Step::ConfirmArrives(attempt, voter) => {
            let confirmed = after.attempts[attempt].confirmed & (1 << voter) != 0;
            let response = if confirmed { "confirms to" } else { "denies" };
            format!("{} {response} {}", name(voter), letter(attempt))
        }
        Step::RoundEnds(attempt) => {
            let AttemptState { term, phase, believes, .. } = after.attempts[attempt];
            match (phase, believes) {
                (Phase::Verifying, _) => format!("{} has raised; verifies term {term}", letter(attempt)),
                (_, true) => format!("{} LEADS term {term}", letter(attempt)),
                (_, false) => format!("{} was elected for term {term}, too late to lead", letter(attempt)),
            }
        }
        Step::Fails(attempt) => format!("{} fails", letter(attempt)),
        Step::Ends(attempt) => {
            format!("{} stops leading term {}", letter(attempt), before.attempts[attempt].term)
        }
        Step::ReleaseArrives(attempt, voter) => format!("{} is released by {}", name(voter), letter(attempt)),
        Step::StoresOtherTerm(voter, term) => {
            format!("another election stores term {term} at {}", name(voter))
        }
        Step::Forgets(voter) => format!("{} LOSES ITS DATA", name(voter)),
        Step::ForgetsOldRecord(voter) => format!("{} LOSES ITS RECORD OF FORMAT 1", name(voter)),
        Step::SeenJoining(voter) => format!("a program of format 1 sees {} joining", name(voter)),
        Step::Joins(voter, floor) => {
            format!("{} gets a floor, term {floor}, that somebody has read since", name(voter))
        }
        Step::LeaderConfirms(attempt, voter) => {
            format!("{} confirms to leader {}", name(voter), letter(attempt))
        }
        Step::LeaderSeesAndConfirms(attempt, other, voter) => {
            format!("leader {} sees {}; then {} confirms", letter(attempt), name(other), name(voter))
        }
        Step::Renews(attempt) => format!("leader {} sends a new round of confirms", letter(attempt)),
        Step::SendsAdopt(attempt) => {
            let target = name(usize::from(before.attempts[attempt].target) - 1);
            format!("leader {} sends {target} an adopt", letter(attempt))
        }
        Step::SendsAdoptWithFloor(attempt, voter) => {
            format!("leader {} sends {} an adopt with a floor", letter(attempt), name(voter))
        }
        Step::AdoptArrives(attempt, voter) => {
            format!("the adopt of {} reaches {}", letter(attempt), name(voter))
        }
    }
}

fn letter(attempt: usize) -> char {
    ['A', 'B'][attempt]
}

fn name(voter: usize) -> String {
    format!("v{voter}")
}

fn names(bits: Bits) -> String {
    let named: Vec<_> = (0..VOTERS).filter(|&voter| bits & (1 << voter) != 0).map(name).collect();
    named.join(" and ")
}
