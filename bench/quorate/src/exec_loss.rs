//! A command that ignores SIGTERM under a leader that loses its quorum: is it dead before `until`?
//!
//! Several groups run at the same time, each with three servers and one `quorate exec`. One trial: two or three servers
//! are stopped at an instant spread evenly over the renewals. Until the command has ended, its status file is read
//! every two milliseconds for the largest `bootDeadlineNs`, which is `until`; the command records its last action. Then
//! the servers continue, and the same process is elected again. Violations are an action at or after `until`, and a
//! command that was reaped after it according to the log of `exec`.
//!
//! If the elector gets no processor time, its timer kills it before `until`, and the guardian kills the command. Then
//! nothing logs when it was reaped: only the last action counts, and a new process takes over.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use quorate_local_redis::{LocalServer, ServerOptions};
use serde_json::Value;

use crate::agent::{Agent, Spec, Work};
use crate::figure::{Figure, Line, quantile, samples};
use crate::work::{self, Scratch};
use crate::{at_once, milliseconds, process, report_figure_in, spread};

const TTL: Duration = Duration::from_secs(2);
/// How many, and how many with `BENCH_QUICK=1`.
const TRIALS: (usize, usize) = (500, 12);
/// Groups at the same time.
const GROUPS: (usize, usize) = (16, 4);
const VOTERS: usize = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// A command that has not acted for this long no longer acts.
const SILENCE: Duration = Duration::from_secs(1);
const WAIT_TIMEOUT: Duration = Duration::from_mins(1);

/// In milliseconds; positive is safe.
struct Trial {
    /// From the command's last action to `until`.
    acted_ms: f64,
    /// From the reaping of all its processes to `until`; `None` if the timer killed the elector.
    reaped_ms: Option<f64>,
}

pub fn measure() -> Result<()> {
    let wanted = samples(TRIALS.0, TRIALS.1);
    let groups = samples(GROUPS.0, GROUPS.1);
    let scratch = Scratch::new("exec-loss")?;
    let begun = AtomicUsize::new(0);
    let start = Instant::now();
    let run = |group: usize| run_group(&scratch.file(&group.to_string()), wanted, &begun);
    let trials: Vec<_> = at_once(groups, run)?.into_iter().flatten().collect();
    let seconds = start.elapsed().as_secs();
    let count = trials.len();
    Line::Note(format!(
        "exec, quorum lost: {count} trials in {seconds} s, {groups} groups of {VOTERS} servers at once"
    ))
    .print()?;
    print_results(&trials)
}

fn print_results(trials: &[Trial]) -> Result<()> {
    let acted: Vec<f64> = trials.iter().map(|trial| trial.acted_ms).collect();
    let reaped: Vec<f64> = trials.iter().filter_map(|trial| trial.reaped_ms).collect();
    Figure::of_ms("Quorate exec, quorum lost: last act before until", &acted)?.print()?;
    Figure::of_ms("Quorate exec, quorum lost: reaped before until", &reaped)?.print()?;
    let low = quantile(&reaped, 0.01);
    let lowest = reaped.iter().copied().fold(f64::INFINITY, f64::min);
    let by_timer = trials.len() - reaped.len();
    Line::Note(format!(
        "reaped before until: 1 in 100 is below {low:.1} ms, the least {lowest:.1} ms; {by_timer} times the timer \
         killed an elector that had no time to do it"
    ))
    .print()?;
    let is_late =
        |trial: &&Trial| trial.acted_ms <= 0.0 || trial.reaped_ms.is_some_and(|reaped| reaped < 0.0);
    let late = trials.iter().filter(is_late).count();
    #[expect(clippy::cast_precision_loss, reason = "at most a few hundred")]
    report_figure_in("trials", "exec, quorum lost: alive at until", late as f64)?;
    if late > 0 {
        bail!("{late} violations of safety");
    }
    Ok(())
}

fn run_group(place: &Path, wanted: usize, begun: &AtomicUsize) -> Result<Vec<Trial>> {
    let mut group = Group::start(place)?;
    let mut trials = Vec::new();
    loop {
        let round = begun.fetch_add(1, Ordering::Relaxed);
        if round >= wanted {
            return Ok(trials);
        }
        let trial = group.trial(round);
        trials.push(trial.with_context(|| format!("trial {round}\n{}", group.describe()))?);
    }
}

struct Group {
    servers: Vec<LocalServer>,
    agent: Agent,
    work: Work,
    urls: Vec<String>,
    beats: PathBuf,
    status: PathBuf,
}

fn start_agent(urls: &[String], work: &Work) -> Result<Agent> {
    let identity = "one".to_owned();
    Agent::start(&Spec { election: "bench-exec-loss", identity, ttl: Some("2s"), urls, work: Some(work) })
}

/// Negative if `instant` is after `until`.
fn ms_before(instant: Duration, until: Duration) -> f64 {
    milliseconds(until.saturating_sub(instant)) - milliseconds(instant.saturating_sub(until))
}

impl Group {
    fn start(place: &Path) -> Result<Self> {
        let servers = (0..VOTERS)
            .map(|_| LocalServer::start(ServerOptions::new("redis-server")))
            .collect::<Result<Vec<_>, _>>()?;
        let urls: Vec<String> = servers.iter().map(LocalServer::url).collect();
        let beats = place.with_extension("beat");
        let status = place.with_extension("status");
        let options = vec!["--status-file".to_owned(), status.to_str().context("no text")?.to_owned()];
        let work = Work { options, command: work::command("stubborn", &beats)? };
        Ok(Self { agent: start_agent(&urls, &work)?, servers, work, urls, beats, status })
    }

    /// Term and `until`, while it leads.
    fn claim(&self) -> Option<(u64, Duration)> {
        let status: Value = serde_json::from_str(&std::fs::read_to_string(&self.status).ok()?).ok()?;
        Some((status["term"].as_u64()?, Duration::from_nanos(status["bootDeadlineNs"].as_u64()?)))
    }

    fn trial(&mut self, round: usize) -> Result<Trial> {
        let (term, mut until) = self.settled()?;
        thread::sleep(spread(round, TTL / 5));
        let count = 2 + round % 2;
        let first = round / 2;
        let stopped = |servers: &[LocalServer], act: fn(&LocalServer) -> Result<()>| {
            (0..count).map(|index| &servers[(first + index) % VOTERS]).try_for_each(act)
        };
        stopped(&self.servers, |server| Ok(server.suspend()?))?;
        let began = Instant::now();
        let ended = loop {
            until = self.claim().filter(|claim| claim.0 == term).map_or(until, |claim| until.max(claim.1));
            if let Some(line) = self.agent.told_already("command ended").filter(|line| line["term"] == term) {
                break Some(line);
            }
            if let Some(how) = self.agent.ended()? {
                Line::Note(format!("exec, quorum lost: an agent ended, {how}")).print()?;
                break None;
            }
            if began.elapsed() > WAIT_TIMEOUT {
                bail!("no end of the command of term {term} is logged: {}", self.activity(term, until)?);
            }
            thread::sleep(POLL_INTERVAL);
        };
        stopped(&self.servers, |server| Ok(server.resume()?))?;
        let last = work::last_act(&self.beats, term).context("it never acted")?;
        let acted_ms = ms_before(last, until);
        if acted_ms <= 0.0 {
            let activity = self.activity(term, until)?;
            let state = self.describe();
            eprintln!("trial {round}, the command of term {term}: {activity}\n{state}");
        }
        let Some(ended) = ended else {
            self.agent = start_agent(&self.urls, &self.work)?;
            return Ok(Trial { acted_ms, reaped_ms: None });
        };
        if ended["how"] != "killed" {
            bail!("another end: {ended}");
        }
        Ok(Trial { acted_ms, reaped_ms: Some(ended["to_until_ms"].as_f64().context("no to_until_ms")?) })
    }

    /// Whether the command of this term still acts, and when it last did.
    fn activity(&self, term: u64, until: Duration) -> Result<String> {
        let last = work::last_act(&self.beats, term).context("it never acted")?;
        let ago = work::boot()?.saturating_sub(last);
        let verdict = if ago < SILENCE { "it STILL ACTS" } else { "it no longer acts" };
        let before_ms = ms_before(last, until);
        let side = if before_ms > 0.0 { "before" } else { "AFTER" };
        Ok(format!("{verdict}; its last act was {ago:.1?} ago, {:.1} ms {side} until", before_ms.abs()))
    }

    /// What is needed to tell a fault of Quorate from one of this program.
    fn describe(&self) -> String {
        let file = std::fs::read_to_string(&self.status).unwrap_or_else(|error| error.to_string());
        let status = self.agent.status().map_or_else(|error| error.to_string(), |status| status.to_string());
        let threads = process::tree(self.agent.pid());
        let log = self.agent.last_lines();
        format!(
            "status file: {}\n/status: {status}\nthreads:\n{}\nthe last lines of the log:\n{}",
            file.trim(),
            threads.join("\n"),
            log.join("\n")
        )
    }

    /// Waits until the command acts and its leader holds all voters. Returns the term and `until`.
    fn settled(&self) -> Result<(u64, Duration)> {
        let began = Instant::now();
        loop {
            let claim = self.claim().filter(|claim| work::last_act(&self.beats, claim.0).is_some());
            if let Some((term, until)) = claim {
                // The file may be old: on a slow disk, or from a killed elector. And the term of the last trial holds
                // its voters until `until`, although its command has ended: only the phase tells.
                let reported = self.agent.status()?;
                if reported["term"] == term
                    && reported["phase"] == "leading"
                    && reported["votersHeld"] == VOTERS
                {
                    return Ok((term, until));
                }
            }
            if began.elapsed() > WAIT_TIMEOUT {
                bail!("nobody leads");
            }
            thread::sleep(POLL_INTERVAL);
        }
    }
}
