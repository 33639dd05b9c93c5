//! The live demo: the same servers and candidates as in the script, but a person decides what breaks.
//!
//! Its parts exchange messages: the screen with its keys (here), a thread that controls the processes, and
//! threads that poll them. [`model::Model`] derives from the messages what is shown, and a pure function
//! draws it.

mod draw;
mod events;
mod headline;
mod keys;
mod model;
mod pollers;
mod process_control;
mod screen;
#[cfg(test)]
mod tests;

use std::io::{IsTerminal, stdin, stdout};
use std::path::Path;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::time::Duration;

use anyhow::bail;
use quorate_host::output;
use quorate_host::style::ColourMode;
use quorate_local_redis::ServerOptions;

use self::draw::{Palette, draw};
use self::events::{Actor, DemoEvent, ProcessAction, ProcessCommand};
use self::model::{KeyOutcome, Model};
use self::pollers::poll_candidate;
use self::process_control::ProcessControl;
use self::screen::Screen;
use super::cluster::{CANDIDATE_NAMES, Cluster};
use super::interrupt::Interrupt;
use super::printer::is_dumb_terminal;
use super::times::{DemoTiming, now};
use crate::Outcome;

/// The redraw interval, short enough for smooth bars. Key presses are handled without waiting for the next
/// frame.
const FRAME_INTERVAL: Duration = Duration::from_millis(50);

/// Whether standard input and output are an interactive terminal, which the live demo needs.
#[must_use]
pub fn has_terminal() -> bool {
    stdin().is_terminal() && stdout().is_terminal() && !is_dumb_terminal()
}

pub(super) fn execute(binary: &Path) -> anyhow::Result<Outcome> {
    let interrupt = Interrupt::listen(screen::restore_terminal)?;
    let (sender, events) = channel();
    let of_candidates = sender.clone();
    let pollers = Box::new(move |candidate, address| poll_candidate(candidate, address, &of_candidates));
    // The append-only file survives SIGKILL, so a killed voter can be restarted with its data.
    let options = ServerOptions::new(binary).line("appendonly yes");
    let cluster = Cluster::start(&options, interrupt.clone(), pollers)?;
    let mut model = Model::new(cluster.server_name()?, DemoTiming::derived());
    let mut screen = Screen::enter()?;
    let processes = ProcessControl::start(cluster, sender)?;
    let played = play(&mut screen, &mut model, &processes, &events, &interrupt);
    drop(screen);
    drop(processes);
    played?;
    print_summary(&model)
}

/// Runs until a key or a signal ends the demo.
fn play(
    screen: &mut Screen,
    model: &mut Model,
    processes: &ProcessControl,
    events: &Receiver<DemoEvent>,
    interrupt: &Interrupt,
) -> anyhow::Result<()> {
    let palette = Palette { is_coloured: ColourMode::for_stdout() == ColourMode::Colours };
    while !interrupt.is_signalled() {
        screen.draw(|frame| draw(frame, model, now(), palette))?;

        for key in screen.keys(FRAME_INTERVAL)? {
            match model.press(key, now()) {
                KeyOutcome::Nothing => {}
                KeyOutcome::Execute(command) => processes.submit(command),
                KeyOutcome::StartCandidates => {
                    (0..CANDIDATE_NAMES.len()).for_each(|n| {
                        processes.submit(ProcessCommand {
                            actor: Actor::Candidate(n),
                            action: ProcessAction::Start,
                        });
                    });
                }
                KeyOutcome::Quit => return Ok(()),
            }
        }

        loop {
            match events.try_recv() {
                Ok(event) => model.handle_event(event),
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Disconnected) => bail!("the demo's own thread has ended; this is a bug"),
            }
        }
    }

    Ok(())
}

fn print_summary(model: &Model) -> anyhow::Result<Outcome> {
    if let Some(violation) = model.leaderships.violation() {
        output::print_error(&format!("not as promised: {violation}; this is a bug, please report it"));
        return Ok(Outcome::Failed);
    }
    let responses = model.leaderships.total_responses();
    let terms = model.leaderships.observed_terms.len();
    let order = if terms > 1 { format!("; {terms} terms, each larger than the last") } else { String::new() };
    output::print(&format!(
        "{responses} answers, never two leaders at once{order}.\nServers, candidates and their files are gone. Try next: \
         `quorate run --help`.\n"
    ))?;
    Ok(Outcome::Passed)
}
