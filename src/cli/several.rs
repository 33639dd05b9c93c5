//! Taking part in several elections: what `quorate run` and `quorate exec` have in common there.
//!
//! All elections share one connection to each voter. Each one that this process leads has work. When nothing of the
//! work is left, and the status file no longer says "leader", the lease is released.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

use anyhow::Context;
use tokio::runtime;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::agent::{self, ShownFile};
use super::answering::{HttpServer, Port, RunningHttpServer, TakenPort};
use crate::cli::Exit;
use crate::config::{Config, ElectionSet as Names, read_elections};
use crate::core::EndReason;
use crate::election::{CandidateInfo, Directory, Extent};
use crate::gate::{Closing, Gate, GateKind};
use crate::guardian::Stops;
use crate::library::{Assignment, Balance, ElectionBuilder, Elections, Error, Leadership, Voters};
use crate::processes;
use crate::voter::Voter;

/// Time between two checks whether the file of names has changed.
const FILE_PAUSE: Duration = Duration::from_secs(2);
/// Time between two checks, while the process ends, whether the lease of a stuck gate has expired.
const STUCK_PAUSE: Duration = Duration::from_millis(250);

/// What is impossible for several elections, as a sentence.
pub(super) fn refusal(config: &Config) -> Option<&'static str> {
    if config.gates.is_any() {
        return Some("gates: they are for one election, and several are given; remove them");
    }
    (config.priority > 0).then_some("priority: it is for one election, and several are given; use weight")
}

/// The work for one leadership. It returns when nothing of it is left; or `false` if that is not certain, and then the
/// lease is kept until it expires.
pub(super) type Work = Pin<Box<dyn Future<Output = bool> + Send>>;

/// What work may need.
pub(super) struct WorkContext {
    /// The address on which HTTP listens.
    pub(super) address: SocketAddr,
    /// The elections of this process. None has been entered yet.
    pub(super) directory: Directory,
    /// Cancelled to end the process; the work may do so, too.
    pub(super) shutdown: CancellationToken,
}

/// Takes part until the process ends. `follow` is called once, within the runtime, and returns what starts the work of
/// a leadership.
pub(super) fn campaign<W: FnMut(Leadership) -> Work>(
    config: &Config,
    names: Names,
    taken_port: TakenPort,
    stops: Stops,
    follow: impl FnOnce(WorkContext) -> anyhow::Result<W>,
) -> anyhow::Result<Exit> {
    let port = Port::bind(config, taken_port)?;
    // Only the election's threads get a higher priority, not the thread that starts commands, nor the commands.
    let campaigning = runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .thread_name("quorate-renew")
        .on_thread_start(|| {
            // The previous nice value is needed only to start commands.
            let _ = processes::raise_priority();
        })
        .enable_all()
        .build()
        .context("no runtime")?;
    let main = runtime::Builder::new_current_thread().enable_all().build().context("no runtime")?;
    let exit = main.block_on(async {
        let (shutdown, address) = (CancellationToken::new(), port.address);
        agent::end_on_signals(shutdown.clone(), stops, config.log)?;
        let settings = agent::settings(config, address);
        let info =
            CandidateInfo { election: config.metrics.set_name.clone(), ..settings.candidate_info.clone() };
        let server = HttpServer::new(config, info, Extent::Several { is_balanced: names.is_balanced })?;
        let directory = server.directory.clone();
        let Ok(file) = ShownFile::start(config, &directory) else { return Ok(Exit::Configuration) };
        let work = follow(WorkContext { address, directory: directory.clone(), shutdown: shutdown.clone() })?;
        let elections = {
            let _inside = campaigning.enter();
            let balance = if names.is_balanced { Balance::Share } else { Balance::None };
            let voters = Voters::of(config.voters.iter().cloned().map(Voter::new));
            let elections = Elections::builder(&names.names).weight(names.weight).balance(balance);
            let each =
                |each: ElectionBuilder| each.configured(settings, &config.key_prefix, directory.clone());
            elections.each(each).start(&voters)?
        };
        let answering = server.begin(config, port)?;
        tracing::info!(elections = names.names.len(), "taking part in several elections");
        let names = NameFile { path: names.file, names: names.names, error: None };
        let drain_timeout = config.timing.drain_timeout;
        Several { elections, names, answering, file, directory, drain_timeout }.run(work, shutdown).await
    });
    campaigning.shutdown_background();
    main.shutdown_background();
    tracing::info!("ended");
    exit
}

struct Several {
    elections: Elections,
    names: NameFile,
    answering: RunningHttpServer,
    file: ShownFile,
    directory: Directory,
    drain_timeout: Duration,
}

impl Several {
    async fn run(
        mut self,
        mut work: impl FnMut(Leadership) -> Work,
        shutdown: CancellationToken,
    ) -> anyhow::Result<Exit> {
        let mut working = JoinSet::new();
        let mut reading = JoinSet::new();
        let mut look = tokio::time::interval(FILE_PAUSE);
        let broken = loop {
            tokio::select! {
                biased;
                () = shutdown.cancelled() => break None,
                broken = self.answering.broken() => {
                    tracing::error!("the HTTP server has ended: handing over");
                    break Some(broken);
                }
                assignment = self.elections.next() => match assignment {
                    Ok(Assignment::Lead(leadership)) => {
                        let shown = self.file.gate(leadership.election());
                        let work = work(leadership.clone());
                        working.spawn(lead(leadership, work, shown, self.drain_timeout, shutdown.clone()));
                    }
                    // The work learns this from the leadership.
                    Ok(_) => {}
                    Err(error @ Error::Ended { .. }) => return Err(error.into()),
                    Err(error) => tracing::error!(%error, "taking no part in one of the elections"),
                },
                Some(_) = working.join_next() => {}
                Some(Ok(read)) = reading.join_next() => self.names.apply(read, &self.elections),
                // On another thread: a file system that hangs must not stop this one, on which the work depends.
                _ = look.tick(), if reading.is_empty() => if let Some(path) = self.names.path.clone() {
                    reading.spawn_blocking(move || {
                        read_elections(&path).map(|read| read.names).map_err(|error| error.to_string())
                    });
                },
            }
        };
        self.directory.all().iter().for_each(|entry| entry.leadership.drain());
        let file_removed = self.file.leave();
        let working = async { while working.join_next().await.is_some() {} };
        tokio::join!(self.elections.end(), working);
        if let Some(broken) = broken {
            return Err(broken);
        }
        self.answering.end().await?;
        file_removed.await;
        Ok(Exit::Success)
    }
}

/// Runs the work of a leadership until nothing of it is left, and releases the lease.
async fn lead(
    leadership: Leadership,
    mut work: Work,
    mut shown: Option<Box<dyn Gate>>,
    drain_timeout: Duration,
    shutdown: CancellationToken,
) {
    if let Some(shown) = &mut shown {
        shown.open(leadership.term());
    }
    let (mut has_stopped, reason) = tokio::select! {
        biased;
        has_stopped = &mut work => (Some(has_stopped), EndReason::Resigned),
        reason = leadership.wait() => (None, reason),
    };
    // The file stops saying "leader" as soon as the work has to stop.
    let mut closing = Closing(Vec::new());
    if let Some(mut shown) = shown {
        closing.0.push((shown.kind(), shown.close(reason)));
    }
    if has_stopped.is_none() {
        closing.0.push((GateKind::Command, Box::pin(async { has_stopped = Some(work.await) })));
    }
    let handle = leadership.handle();
    // A stuck gate must not keep the process from ending, once the lease has expired.
    let is_given_up = async {
        shutdown.cancelled().await;
        while !handle.is_stuck() || leadership.holds() {
            tokio::time::sleep(STUCK_PAUSE).await;
        }
    };
    tokio::select! {
        biased;
        () = closing.wait(handle.clone(), reason, drain_timeout) => {}
        () = is_given_up => return,
    }
    if has_stopped == Some(true) {
        leadership.resign().await;
    }
}

/// The file of names, if there is one.
struct NameFile {
    path: Option<PathBuf>,
    names: BTreeSet<String>,
    /// Why it could not be read the last time.
    error: Option<String>,
}

impl NameFile {
    /// Applies the names that were read. The same error is logged once, and the earlier names stay in force.
    fn apply(&mut self, read: Result<BTreeSet<String>, String>, elections: &Elections) {
        let Some(path) = &self.path else { return };
        let file = path.display();
        let taken = read
            .and_then(|names| elections.set_names(&names).map(|()| names).map_err(|error| error.to_string()));
        let before = std::mem::replace(&mut self.error, taken.as_ref().err().cloned());
        match taken {
            Err(error) if before.as_ref() != Some(&error) => {
                tracing::warn!(%file, error, "cannot read electionFile; keeping the former list: it {error}");
            }
            Err(_) => {}
            Ok(names) => {
                let (added, removed) =
                    (names.difference(&self.names).count(), self.names.difference(&names).count());
                if before.is_some() || added + removed > 0 {
                    tracing::info!(%file, elections = names.len(), added, removed, "electionFile was read again");
                }
                self.names = names;
            }
        }
    }
}
