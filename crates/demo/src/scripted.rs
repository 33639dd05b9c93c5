//! The scripted demo: its cluster, the pollers of the candidates, and what the steps do.

use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;

use nix::sys::signal::Signal;

use super::candidate::Candidate;
use super::cluster::{Cluster, MEMORY, NAMES, RECORD, Stop};
use super::interrupt::Interrupt;
use super::leadership_log::{LeadershipLog, Reign};
use super::printer::Printer;
use super::times::{LOOK_INTERVAL, START_LIMIT, TTL, Times, now, shown};
use super::watch::{Follower, Watch};
use quorate_local::ServerOptions;
use quorate_proto::Term;

/// How many lines of each candidate's log are shown after a failure.
const TAIL_LINES: usize = 12;

#[derive(Debug)]
struct Cast {
    candidate: Candidate,
    /// Dropped after the process, so that it is polled to its end.
    _follower: Follower,
}

/// Everything that was started. Dropping it ends the processes, candidates first, and removes the files.
#[derive(Debug)]
pub(super) struct ScriptedDemo {
    pub(super) printer: Printer,
    pub(super) times: Times,
    watch: Watch,
    interrupt: Interrupt,
    candidates: [Option<Cast>; NAMES.len()],
    pub(super) cluster: Cluster,
}

impl ScriptedDemo {
    /// Starts the voters; the candidates are started by [`Self::enter`].
    pub(super) fn set(binary: &Path, printer: Printer, interrupt: Interrupt) -> Result<Self, Stop> {
        let cluster = Cluster::start(&ServerOptions::new(binary), &interrupt)?;
        Ok(Self {
            printer,
            times: Times::derived(),
            watch: Watch::default(),
            interrupt,
            candidates: [const { None }; NAMES.len()],
            cluster,
        })
    }

    pub(super) fn leaderships(&self) -> std::sync::MutexGuard<'_, LeadershipLog> {
        self.watch.leaderships()
    }

    /// Starts a candidate, for the first time or again, and begins to poll it.
    pub(super) fn enter(&mut self, candidate: usize) -> Result<(), Stop> {
        let process = self.cluster.candidate(candidate, &self.interrupt)?;
        let follower = self.watch.follow(candidate, process.address)?;
        self.candidates[candidate] = Some(Cast { candidate: process, _follower: follower });
        Ok(())
    }

    /// Waits until all candidates are able to take part.
    pub(super) fn all_ready(&mut self) -> Result<(), Stop> {
        let mut waiting: Vec<usize> = (0..NAMES.len()).collect();
        self.until("the candidates find their voters", START_LIMIT, |demo| {
            waiting.retain(|n| !demo.candidates[*n].as_ref().is_some_and(|cast| cast.candidate.is_ready()));
            waiting.is_empty().then_some(())
        })
    }

    /// Sends SIGKILL and returns when.
    pub(super) fn crash(&mut self, candidate: usize) -> Duration {
        let at = now();
        self.candidates[candidate] = None;
        at
    }

    /// Sends SIGTERM and returns when.
    pub(super) fn ask_to_end(&mut self, candidate: usize) -> Result<Duration, Stop> {
        let at = now();
        if let Some(cast) = &self.candidates[candidate] {
            cast.candidate.signal(Signal::SIGTERM)?;
        }
        Ok(at)
    }

    /// Waits for a candidate that was asked to end.
    pub(super) fn exit_of(&mut self, candidate: usize) -> Result<ExitStatus, Stop> {
        let what = format!("{} ends", NAMES[candidate]);
        let status = self.until(&what, TTL, |demo| demo.candidates[candidate].as_mut()?.candidate.ended())?;
        self.candidates[candidate] = None;
        Ok(status)
    }

    /// Waits until something is seen. A promise is broken if that takes longer than the limit, or if there are two
    /// leaders meanwhile.
    pub(super) fn until<T>(
        &mut self,
        what: &str,
        limit: Duration,
        mut seen: impl FnMut(&mut Self) -> Option<T>,
    ) -> Result<T, Stop> {
        let begun = now();
        self.printer.wait_for(&format!("{what}, within {}", shown(limit)));
        loop {
            // The time is read first, so that a late check does not fail what happened in time.
            let waited = now().saturating_sub(begun);
            if let Some(found) = seen(self) {
                return Ok(found);
            }
            self.look(waited)?;
            if waited > limit {
                return Err(Stop::Broken(format!("not within {}: {what}", shown(limit))));
            }
        }
    }

    /// Checks for a while that something stays as it is.
    pub(super) fn hold(
        &mut self,
        what: &str,
        duration: Duration,
        mut stays: impl FnMut(&LeadershipLog) -> Result<(), String>,
    ) -> Result<(), Stop> {
        let begun = now();
        self.printer.wait_for(&format!("{what}, for {}", shown(duration)));
        loop {
            let waited = now().saturating_sub(begun);
            stays(&self.leaderships()).map_err(Stop::Broken)?;
            self.look(waited)?;
            if waited > duration {
                return Ok(());
            }
        }
    }

    fn look(&mut self, waited: Duration) -> Result<(), Stop> {
        if self.interrupt.has_come() {
            return Err(Stop::Interrupted);
        }
        if let Some(violation) = self.leaderships().violation() {
            return Err(Stop::Broken(violation));
        }
        self.printer.tick(waited)?;
        std::thread::sleep(LOOK_INTERVAL);
        Ok(())
    }

    /// Waits for a leader of a term above `after`.
    pub(super) fn next_leader(&mut self, after: Term, limit: Duration) -> Result<Reign, Stop> {
        let reign = self.until("a new leader", limit, |demo| {
            demo.leaderships().leader().filter(|reign| reign.term != after)
        })?;
        if reign.term > after {
            return Ok(reign);
        }
        Err(Stop::Broken(format!("term {} after term {after}: terms must grow", reign.term)))
    }

    /// Whether the voter's own record has a holder with this term.
    pub(super) fn is_member_of(&self, voter: usize, term: Term) -> bool {
        let record = self.cluster.voters[voter].command(&["HGET", MEMORY, RECORD]);
        record.is_ok_and(|record| record.split(' ').skip(1).take(2).eq(["0", term.to_string().as_str()]))
    }

    /// Prints the last lines of all logs, to find out what went wrong.
    pub(super) fn show_logs(&mut self) -> std::io::Result<()> {
        for name in NAMES {
            self.printer.line(&format!("\n  the last that {name} logged:"))?;
            for line in self.cluster.last_words(name, TAIL_LINES) {
                self.printer.line(&format!("    {line}"))?;
            }
        }
        Ok(())
    }
}
