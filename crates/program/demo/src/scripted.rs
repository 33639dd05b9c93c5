//! The scripted demo: its cluster, the pollers of the candidates, and what the steps do.

use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_local_redis::ServerOptions;
use quorate_proto::Term;

use super::ask::HttpConnection;
use super::cluster::{Act, Actor, Cluster, MEMORY, NAMES, RECORD, Stop};
use super::interrupt::Interrupt;
use super::leadership_log::{LeadershipLog, ObservedTerm, Sample};
use super::poller::Poller;
use super::printer::Printer;
use super::times::{POLL_INTERVAL, SAMPLE_INTERVAL, START_LIMIT, TTL, Times, now, shown};

/// How many lines of each candidate's log are shown after a failure.
const TAIL_LINES: usize = 12;

/// The log of leaderships, shared with the pollers that write it.
#[derive(Clone, Default)]
struct SharedLog(Arc<Mutex<LeadershipLog>>);

/// The state of a running scripted demo. Dropping this value ends the processes and removes the files.
pub(super) struct ScriptedDemo {
    pub(super) printer: Printer,
    pub(super) times: Times,
    log: SharedLog,
    interrupt: Interrupt,
    pub(super) cluster: Cluster,
}

impl SharedLog {
    fn lock(&self) -> MutexGuard<'_, LeadershipLog> {
        // Ignore a poisoned lock: the entries are complete even if a writer panicked.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the responses of a candidate's `/leaderz`.
    fn poll(&self, candidate: usize, address: SocketAddr) -> anyhow::Result<Poller> {
        self.lock().open(candidate, now());
        let log = self.clone();
        let mut connection = HttpConnection::new(address);
        Poller::start(SAMPLE_INTERVAL, move || {
            let sent = now();
            match connection.get("/leaderz") {
                Ok(response) => log.lock().record(candidate, Sample { sent, received: now(), response }),
                Err(_) => log.lock().close(candidate),
            }
        })
    }
}

impl ScriptedDemo {
    /// Starts the voters.
    pub(super) fn set(binary: &Path, printer: Printer, interrupt: Interrupt) -> Result<Self, Stop> {
        let log = SharedLog::default();
        let written = log.clone();
        let pollers = Box::new(move |candidate, address| Ok(vec![written.poll(candidate, address)?]));
        let cluster = Cluster::start(&ServerOptions::new(binary), interrupt.clone(), pollers)?;
        Ok(Self { printer, times: Times::derived(), log, interrupt, cluster })
    }

    pub(super) fn leaderships(&self) -> MutexGuard<'_, LeadershipLog> {
        self.log.lock()
    }

    /// Signals or starts a candidate, and returns the time just before the action.
    pub(super) fn candidate(&mut self, candidate: usize, act: Act) -> Result<Duration, Stop> {
        let at = now();
        self.cluster.apply(Actor::Candidate(candidate), act)?;
        if act == Act::Kill {
            self.leaderships().close(candidate);
        }
        Ok(at)
    }

    /// Signals or restarts a voter.
    pub(super) fn voter(&mut self, voter: usize, act: Act) -> Result<(), Stop> {
        self.cluster.apply(Actor::Voter(voter), act)
    }

    /// Waits until all candidates are able to take part.
    pub(super) fn all_ready(&mut self) -> Result<(), Stop> {
        let mut waiting: Vec<usize> = (0..NAMES.len()).collect();
        self.until("the candidates find their voters", START_LIMIT, |demo| {
            waiting.retain(|&candidate| !demo.cluster.is_ready(candidate));
            waiting.is_empty().then_some(())
        })
    }

    /// Waits for a candidate that was asked to end.
    pub(super) fn exit_of(&mut self, candidate: usize) -> Result<ExitStatus, Stop> {
        let what = format!("{} ends", NAMES[candidate]);
        let status = self.until(&what, TTL, |demo| demo.cluster.take_exit(candidate))?;
        self.leaderships().close(candidate);
        Ok(status)
    }

    /// Polls `seen` until it returns a value. Fails with [`Stop::Broken`] if that takes longer than `limit`,
    /// or if two leaders are observed meanwhile.
    pub(super) fn until<T>(
        &mut self,
        what: &str,
        limit: Duration,
        mut seen: impl FnMut(&mut Self) -> Option<T>,
    ) -> Result<T, Stop> {
        let begun = now();
        self.printer.wait_for(&format!("{what}, within {}", shown(limit)));
        loop {
            // Read the time before the check, so that a slow check cannot turn a timely event into a timeout.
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

    /// Checks that the condition `stays` holds for the whole `duration`.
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
        std::thread::sleep(POLL_INTERVAL);
        Ok(())
    }

    /// Waits for a leader of a term above `after`.
    pub(super) fn next_leader(&mut self, after: Term, limit: Duration) -> Result<ObservedTerm, Stop> {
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
        let record = self.cluster.voters()[voter].command(&["HGET", MEMORY, RECORD]);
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
