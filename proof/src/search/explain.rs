//! A counterexample for people.

use super::rules::{Rules, Step, present_voters};
use super::state::{AttemptState, Grant, Packed, Phase, State, VOTERS, VoterBits, members};
use super::voters::{RecordState, View};
use crate::invariants::Invariant;

/// The steps through these states, and the one after them that breaks the promise.
///
/// States are stored without the names of voters. So each step is found again: one that leads to the next
/// state, whatever the names are.
pub(super) fn path(rules: &mut Rules, states: &[Packed], promise: Invariant) -> Vec<String> {
    let mut state = rules.initial_state();
    let mut lines = Vec::new();
    for &[stored, wanted] in states.array_windows() {
        let is_wanted = |next: &State, _| next.canonical() == wanted;
        // More steps can follow from a stored state than from some of those that it stands for.
        if step_to(rules, &state, is_wanted).is_none() {
            state = State::unpacked(stored);
            lines.push("(from here on, the voters may have other names)".to_owned());
        }
        let Some((step, next)) = step_to(rules, &state, is_wanted) else { break };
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
    predicate: impl Fn(&State, Option<Invariant>) -> bool,
) -> Option<(Step, State)> {
    let mut found = None;
    rules.for_each_step(state, |step, next, breaks| {
        if found.is_none() && predicate(&next, breaks) {
            found = Some((step, next));
        }
    });
    found
}

fn line(rules: &Rules, before: &State, step: Step, after: &State) -> String {
    let what = words(rules, before, step, after);
    let voters: Vec<_> = members(present_voters(after)).map(|voter| shown(rules, after, voter)).collect();
    format!("{what:<72} {}", voters.join("  "))
}

fn shown(rules: &Rules, state: &State, voter: usize) -> String {
    let View { records, term, .. } = rules.view(state, voter);
    match records {
        [RecordState::Held(holder, _), _] => format!("{}: {}, term {term}", name(voter), letter(holder)),
        [RecordState::Free, _] | [_, RecordState::Free] => format!("{}: free, term {term}", name(voter)),
        _ => format!("{}: lost its data", name(voter)),
    }
}

fn words(rules: &Rules, before: &State, step: Step, after: &State) -> String {
    match step {
        Step::Begins(attempt, asked, proposed_term) => {
            let who = letter(attempt);
            let ttl = rules.bounds.ttls[attempt];
            format!("{who}, ttl {ttl}, has waited; asks {} for grants, term {proposed_term}", names(asked))
        }
        Step::AsksMore(attempt, voter) => {
            format!("{} asks {} for a grant, too", letter(attempt), name(voter))
        }
        Step::BeginsFree(attempt, term) => {
            format!("{} asks all voters as free, term {term}", letter(attempt))
        }
        Step::AsksAsFree(attempt, voter) => format!("{} asks {} as free", letter(attempt), name(voter)),
        Step::WaitsFor(_, voter) => format!("{} is old enough", name(voter)),
        Step::FreeGrantArrives(attempt, voter) => {
            format!("{} grants {} as free", name(voter), letter(attempt))
        }
        Step::CutGrantArrives(attempt, voter) | Step::EarlyFreeGrantArrives(attempt, voter) => {
            format!("{} cuts the suggestion, and grants {}", name(voter), letter(attempt))
        }
        Step::GrantArrives(attempt, voter) => {
            let granted = matches!(after.attempts[attempt].grants[voter], Grant::Granted(_));
            let orphan = if granted { "" } else { " (nobody waits for it)" };
            format!("{} grants {}{orphan}", name(voter), letter(attempt))
        }
        Step::NotifiedGrantArrives(attempt, voter) => {
            format!("{} grants {}, which was notified of a release", name(voter), letter(attempt))
        }
        Step::RefusesGrant(attempt, voter) => {
            format!("{} refuses a grant with ttl {}, and pins", name(voter), rules.bounds.ttls[attempt])
        }
        Step::RefusesAdopt(attempt, voter) => {
            format!("{} refuses an adopt of {}, and pins", name(voter), letter(attempt))
        }
        Step::HasQuorum(attempt, quorum) => {
            format!("{} has {}; {}", letter(attempt), names(quorum), next_round(&after.attempts[attempt]))
        }
        Step::ConfirmArrives(attempt, voter) => {
            let confirmed = after.attempts[attempt].confirmed & (1 << voter) != 0;
            let response = if confirmed { "confirms to" } else { "denies" };
            format!("{} {response} {}", name(voter), letter(attempt))
        }
        Step::RoundEnds(attempt) => format!("{} {}", letter(attempt), next_round(&after.attempts[attempt])),
        Step::Fails(attempt) => format!("{} fails", letter(attempt)),
        Step::Ends(attempt) => {
            format!("{} stops leading term {}", letter(attempt), before.attempts[attempt].term)
        }
        Step::ReleaseArrives(attempt, voter) => format!("{} is released by {}", name(voter), letter(attempt)),
        Step::Forgets(voter) => format!("{} LOSES ITS DATA", name(voter)),
        Step::Joins(voter, floor, ttl) => {
            format!("{} gets a floor, term {floor} and ttl {ttl}, that somebody has read since", name(voter))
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
        Step::SendsAdoptAtOnce(attempt, voter) => {
            format!("leader {} sends an adopt to {}, which has no later term", letter(attempt), name(voter))
        }
        Step::SendsAdoptWithFloor(attempt, voter) => {
            format!("leader {} sends {} an adopt with a floor", letter(attempt), name(voter))
        }
        Step::AdoptArrives(attempt, voter) => {
            format!("the adopt of {} reaches {}", letter(attempt), name(voter))
        }
    }
}

fn next_round(attempt: &AttemptState) -> String {
    let AttemptState { term, phase, believes, .. } = *attempt;
    match (phase, believes) {
        (Phase::Raising, _) => format!("raises term {term}"),
        (Phase::Verifying, _) => format!("verifies term {term}"),
        (_, true) => format!("LEADS term {term}"),
        (_, false) => format!("is elected for term {term}, too late to lead"),
    }
}

pub(super) fn letter(attempt: usize) -> char {
    ['A', 'B'][attempt]
}

fn name(voter: usize) -> String {
    format!("v{voter}")
}

fn names(bits: VoterBits) -> String {
    let named: Vec<_> = (0..VOTERS).filter(|&voter| bits & (1 << voter) != 0).map(name).collect();
    named.join(" and ")
}
