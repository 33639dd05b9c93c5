//! A counterexample for people.

use quorate_proto::ChangeStep;

use super::super::explain::letter;
use super::NAMES;
use super::rules::{Rules, Step};
use super::state::{Phase, State};
use super::voters::List;
use crate::invariants::Invariant;

/// The steps through these states, and the one after them that breaks the promise.
pub(super) fn path(rules: &mut Rules, states: &[State], promise: Invariant) -> Vec<String> {
    let mut lines = Vec::new();
    for (index, before) in states.iter().enumerate() {
        let mut found = None;
        rules.for_each_step(before, |step, next, breaks| {
            if states.get(index + 1).map_or(breaks == Some(promise), |wanted| next == *wanted) {
                found.get_or_insert((step, next));
            }
        });
        lines.extend(found.map(|(step, after)| line(rules, before, step, &after)));
    }
    lines.push(format!("BROKEN: {}", promise.words()));
    lines
}

fn line(rules: &Rules, before: &State, step: Step, after: &State) -> String {
    let mut what = vec![words(rules, before, step)];
    for (index, attempt) in after.attempts.iter().enumerate() {
        match attempt.phase {
            phase if phase == before.attempts[index].phase => {}
            Phase::Leading => what.push(format!("{} LEADS term {}", letter(index), attempt.term)),
            Phase::Lapsed => what.push(format!("{} has lapsed", letter(index))),
            _ => {}
        }
    }
    let shown = |voter: usize| {
        let memory = after.voters[voter];
        let name = NAMES[voter];
        let list = rules.voters.electorate(memory).unwrap_or("no list");
        format!("{name}: {list}, term {}", rules.voters.view(memory).term)
    };
    let voters: Vec<_> = rules.bounds.list().all().iter().map(shown).collect();
    format!("{:<60} {}", what.join("; "), voters.join("  "))
}

fn words(rules: &Rules, before: &State, step: Step) -> String {
    let text = |list: List| format!("`{}`", list.version().text(rules.voters.lists()));
    match step {
        Step::Grants(voter, attempt, list) => {
            format!("{} grants {}, which has waited, under {}", NAMES[voter], letter(attempt), text(list))
        }
        Step::Confirms(voter, attempt) => format!("{} confirms to {}", NAMES[voter], letter(attempt)),
        Step::Adopts(attempt, voter) => format!("leader {} adopts {}", letter(attempt), NAMES[voter]),
        Step::Renews(attempt) => format!("leader {} sends a new round of confirms", letter(attempt)),
        Step::Follows(attempt, list) => format!("{} follows to {}", letter(attempt), text(list)),
        Step::Forgets(voter) => format!("{} LOSES ITS DATA", NAMES[voter]),
        Step::Reseeds(voter, list) => format!("{} is reseeded under {}", NAMES[voter], text(list)),
        Step::Resets(voter, list) => format!("{} gets the outside floor under {}", NAMES[voter], text(list)),
        Step::CommandAsks(voter) => {
            let raises = before.command.is_some_and(|id| rules.commands.step(id) == ChangeStep::Raising);
            format!("the command {} {}", if raises { "raises" } else { "marks" }, NAMES[voter])
        }
        Step::CommandRestarts => "the command dies, and is run again".into(),
        Step::CommandFinishes => "the command ends its wait".into(),
    }
}
