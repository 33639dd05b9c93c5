//! One message about the present state, and its reason.

use std::time::Duration;

use super::facts::Actor;
use super::model::{Model, ProcessState, Tone};
use crate::cluster::{NAMES, QUORUM, VOTERS};
use crate::times::{named, shown};

pub(super) fn headline(model: &Model, now: Duration) -> (Tone, String) {
    if let Some(violation) = model.leaderships.violation() {
        return (Tone::Bad, format!("NOT AS PROMISED: {violation}. This is a bug: please report it."));
    }
    match (model.leader(), model.believer(now)) {
        (Some(reign), _) => led(model, NAMES[reign.candidate]),
        (None, Some((candidate, until))) => fading(model, candidate, until.saturating_sub(now)),
        (None, None) if is_starting(model) => (Tone::Plain, starting(model)),
        (None, None) => (Tone::Bad, vacant(model)),
    }
}

fn led(model: &Model, name: &str) -> (Tone, String) {
    let up = model.voters_up();
    let all = VOTERS.len();
    let renewed = shown(model.times.renew);
    match up {
        QUORUM => (
            Tone::Good,
            format!(
                "{name} leads with exactly a majority of the voters: one more that fails, and it has to stop."
            ),
        ),
        up if up > QUORUM => (
            Tone::Good,
            format!(
                "{name} leads. Every {renewed} it renews its lease at all voters; a renewal counts once {QUORUM} of {all} \
                 have acknowledged it."
            ),
        ),
        _ => (
            Tone::Bad,
            format!(
                "{name} still leads, by what is left of its validity: {up} of {all} voters answer, so no renewal counts. \
                 It stops before the bar is empty."
            ),
        ),
    }
}

/// The headline if no candidate reports that it leads, but the lease of `candidate` is still valid.
fn fading(model: &Model, candidate: usize, left: Duration) -> (Tone, String) {
    let name = NAMES[candidate];
    let watch = named("O", model.times.watch);
    let text = match model.state(Actor::Candidate(candidate)) {
        ProcessState::Stopped => format!(
            "{name} is stopped, and if it went on now, it would still lead for {} more. So the others wait: \
             {watch} after its last renewal.",
            shown(left)
        ),
        _ => format!(
            "{name} is giving up: its work stops in the validity that is left. Nobody else can lead before that is over."
        ),
    };
    (Tone::Bad, text)
}

/// Whether nobody has led yet, and the user has broken nothing.
fn is_starting(model: &Model) -> bool {
    let runs = |state: ProcessState| matches!(state, ProcessState::Up | ProcessState::Starting);
    model.leaderships.reigns.is_empty()
        && model.voters.iter().all(|voter| runs(voter.state) && voter.forgot.is_none())
        && model.candidates.iter().any(|candidate| runs(candidate.state))
}

fn starting(model: &Model) -> String {
    let watch = named("O", model.times.watch);
    format!(
        "Starting: the first leader is elected after {watch}. Candidates cannot distinguish new voters from ones that have forgotten a leader."
    )
}

/// The headline if no candidate has a valid lease.
fn vacant(model: &Model) -> String {
    let up = model.voters_up();
    let all = VOTERS.len();
    let watch = named("O", model.times.watch);
    let runs = |n: usize| matches!(model.candidates[n].state, ProcessState::Up | ProcessState::Starting);
    if up < QUORUM {
        return format!(
            "Nobody can lead: {up} of {all} voters answer, and it takes {QUORUM}. Choose one that is down or stopped (1 to \
             {all}), then press e, d or r."
        );
    }
    if !(0..NAMES.len()).any(runs) {
        return "Nobody wants to lead: no candidate runs. n starts one.".to_owned();
    }
    let without_data = up - model.members();
    if up - without_data < QUORUM {
        let who =
            if without_data == 1 { "1 voter has".to_owned() } else { format!("{without_data} voters have") };
        return format!(
            "Nobody may lead yet: {who} no data, and may have lost that of a leader. All wait for {watch}; by then any \
             such leader has stopped."
        );
    }
    format!(
        "Nobody leads. The candidates watch the voters' records: one that has not changed for {watch} has no \
         leader any more."
    )
}
