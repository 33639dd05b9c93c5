//! The live demo: the same servers and candidates as in the script, but a person decides what breaks.
//!
//! Its parts exchange messages: the screen with its keys (here), a thread that controls the processes, and threads that
//! poll them. [`model::Model`] derives from the messages what is shown, and a pure function draws it.

mod draw;
mod facts;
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
use quorate_host::style::Paint;
use quorate_local_redis::ServerOptions;

use self::draw::{Palette, draw};
use self::facts::{Act, Actor, DemoEvent, ProcessCommand};
use self::model::{Model, Reaction};
use self::pollers::poll_candidate;
use self::process_control::ProcessControl;
use self::screen::Screen;
use super::cluster::{Cluster, NAMES};
use super::interrupt::Interrupt;
use super::printer::is_dumb;
use super::times::{Times, now};
use crate::Outcome;

/// The redraw interval, short enough for smooth bars. Key presses are handled without waiting for the next
/// frame.
const FRAME: Duration = Duration::from_millis(50);

/// Whether standard input and output are an interactive terminal.
pub(super) fn is_possible() -> bool {
    stdin().is_terminal() && stdout().is_terminal() && !is_dumb()
}

pub(super) fn execute(binary: &Path) -> anyhow::Result<Outcome> {
    let interrupt = Interrupt::listen(screen::restore)?;
    let (sender, events) = channel();
    let of_candidates = sender.clone();
    let pollers = Box::new(move |candidate, address| poll_candidate(candidate, address, &of_candidates));
    // The append-only file survives SIGKILL, so a killed voter can be restarted with its data.
    let options = ServerOptions::new(binary).line("appendonly yes");
    let cluster = Cluster::start(&options, interrupt.clone(), pollers)?;
    let mut model = Model::new(cluster.server_name()?, Times::derived());
    let mut screen = Screen::enter()?;
    let processes = ProcessControl::begin(cluster, sender)?;
    let played = play(&mut screen, &mut model, &processes, &events, &interrupt);
    drop(screen);
    drop(processes);
    played?;
    conclude(&model)
}

/// Runs until a key or a signal ends the demo.
fn play(
    screen: &mut Screen,
    model: &mut Model,
    processes: &ProcessControl,
    events: &Receiver<DemoEvent>,
    interrupt: &Interrupt,
) -> anyhow::Result<()> {
    let palette = Palette { is_coloured: Paint::for_stdout() == Paint::Colours };
    while !interrupt.has_come() {
        screen.draw(|frame| draw(frame, model, now(), palette))?;
        for key in screen.keys(FRAME)? {
            match model.press(key, now()) {
                Reaction::Nothing => {}
                Reaction::Carry(order) => processes.carry(order),
                Reaction::Begin => {
                    (0..NAMES.len()).for_each(|n| {
                        processes.carry(ProcessCommand { actor: Actor::Candidate(n), act: Act::Start });
                    });
                }
                Reaction::Quit => return Ok(()),
            }
        }
        loop {
            match events.try_recv() {
                Ok(happening) => model.take(happening),
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Disconnected) => bail!("the demo's own thread has ended; this is a bug"),
            }
        }
    }
    Ok(())
}

fn conclude(model: &Model) -> anyhow::Result<Outcome> {
    if let Some(violation) = model.leaderships.violation() {
        output::print_error(&format!("not as promised: {violation}; this is a bug, please report it"));
        return Ok(Outcome::Failed);
    }
    let responses = model.leaderships.total();
    let terms = model.leaderships.reigns.len();
    let order = if terms > 1 { format!("; {terms} terms, each larger than the last") } else { String::new() };
    output::print(&format!(
        "{responses} answers, never two leaders at once{order}.\nServers, candidates and their files are gone. Try next: \
         `quorate run --help`.\n"
    ))?;
    Ok(Outcome::Passed)
}
