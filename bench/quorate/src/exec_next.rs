//! SIGTERM at the leader: how long until the next worker runs elsewhere?

use std::process::{self, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::agent::Work;
use crate::exec_start::{ISOLATIONS, can_isolate};
use crate::figure::{Figure, Line, samples};
use crate::spread;
use crate::team::Team;
use crate::work::{self, Scratch};

/// How many, and how many with `BENCH_QUICK=1`.
const HAND_OVERS: (usize, usize) = (200, 10);
/// One leads, two stand by.
const CANDIDATES: usize = 3;
/// Two default observe intervals, so that the signals do not keep step with the polls.
const SPREAD: Duration = Duration::from_millis(100);
const WAIT_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

pub fn measure(urls: &[String]) -> Result<()> {
    for (isolation, name) in ISOLATIONS {
        if can_isolate(urls, isolation)? {
            measure_in(urls, isolation, name)?;
        } else {
            Line::Note(format!("{name}: cannot be made here, and so not measured")).print()?;
        }
    }
    Ok(())
}

fn measure_in(urls: &[String], isolation: &str, name: &str) -> Result<()> {
    let scratch = Scratch::new("exec-next")?;
    let file = scratch.file("starts");
    let options = ["--pid-namespace", isolation].map(str::to_owned).to_vec();
    let work = Work { options, command: work::command("stay", &file)? };
    // A name for each team, because it ends without releasing its lease.
    let election = format!("bench-exec-next-{isolation}-{}", process::id());
    let mut team = Team::start_working(&election, None, vec![urls.to_vec(); CANDIDATES], Some(work))?;
    let mut took = Vec::new();
    let mut stops = Vec::new();
    for round in 0..samples(HAND_OVERS.0, HAND_OVERS.1) {
        let leader = team.settled()?;
        start(&file, round)?;
        stops.push(stop_alone(&scratch.file(&format!("alone-{round}")))?);
        thread::sleep(Duration::from_millis(20) + spread(round, SPREAD));
        let began = work::boot()?;
        team.member(leader).signal(Signal::SIGTERM)?;
        took.push(start(&file, round + 1)?.saturating_sub(began));
        team.replace(leader)?;
    }
    let stops = Figure::of("command alone, SIGTERM to reaped", &stops)?;
    let took = Figure::of(&format!("Quorate exec, SIGTERM to the next worker ({name})"), &took)?;
    stops.print()?;
    took.print()
}

/// Waits for the start with this number, counted from 0.
fn start(file: &std::path::Path, number: usize) -> Result<Duration> {
    let began = Instant::now();
    loop {
        if let Some(start) = work::starts(file).get(number) {
            return Ok(*start);
        }
        if began.elapsed() > WAIT_TIMEOUT {
            bail!("no worker starts");
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// How long the same command takes to stop without `quorate exec`.
fn stop_alone(file: &std::path::Path) -> Result<Duration> {
    let words = work::command("stay", file)?;
    let (program, arguments) = words.split_first().context("no program")?;
    let mut child = Command::new(program).args(arguments).stdin(Stdio::null()).spawn()?;
    start(file, 0)?;
    let began = work::boot()?;
    kill(Pid::from_raw(i32::try_from(child.id())?), Signal::SIGTERM)?;
    child.wait()?;
    Ok(work::boot()?.saturating_sub(began))
}
