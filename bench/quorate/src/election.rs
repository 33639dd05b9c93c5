//! The election of a released lease, compared with one bare script round to a quorum. One process and one thread, as in
//! the runtime that `quorate run` gives an election.
//!
//! Each election has a new candidate with open connections. It polls, finds the lease released, and is measured from
//! the first grant sent until it leads. Elections and bare rounds take turns, so that both see the machine in the same
//! state.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_proto::{LeasePolicy, ResetPolicy, Timing, quorum_of};
use quorate_redis::{Endpoint, Scope, Voter, VoterSettings};
use quorate_runtime::{
    CandidateInfo, Dependencies, ElectionSettings, ElectionTask, Margins, MetricEvent, MetricsSink, NoWork,
    OperationKind, ScopedVoter,
};
use quorate_steering::PauseRules;
use redis::aio::MultiplexedConnection;
use redis::{Client, Script};
use tokio::runtime::Builder;
use tokio::sync::{Notify, mpsc};
use tokio_util::sync::CancellationToken;

use crate::figure::{Figure, samples};
use crate::report_figure_in;

/// How many of each kind, and how many with `BENCH_QUICK=1`.
const ROUNDS: (usize, usize) = (1000, 60);
/// Not counted: connections, script caches and branch predictors warm up.
const WARM_UP: usize = 20;
const TTL: Duration = Duration::from_secs(10);
/// The shortest one allowed. Each election ends with a wait of this length for the release at a stopped server, which
/// is not measured.
const VOTER_TIMEOUT: Duration = Duration::from_millis(50);
/// The first election waits for O, because empty servers have to join.
const ELECTION_LIMIT: Duration = Duration::from_secs(30);
const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

pub fn measure(ports: &[u16], pids: &[i32]) -> Result<()> {
    let rounds = samples(ROUNDS.0, ROUNDS.1);
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let bench = Arc::new(runtime.block_on(Bench::new(ports))?);
    // A task of its own, as in the product: each wake-up of the future that a runtime blocks on costs a system call.
    let measured = || {
        let bench = Arc::clone(&bench);
        runtime.block_on(async { tokio::spawn(async move { bench.rounds(rounds).await }).await? })
    };
    let (bare, healthy) = measured()?;
    let (impaired_bare, impaired) = {
        let stopped = Stopped::of(pids.get(..2).context("BENCH_PIDS: too few")?)?;
        let measured = measured()?;
        drop(stopped);
        measured
    };
    let bare = Figure::of("bare script round to a quorum, between elections", &bare)?;
    let healthy = Figure::of("Quorate election of a released lease", &healthy)?;
    let impaired_bare = Figure::of("bare script round, 2 of 5 servers stopped", &impaired_bare)?;
    let impaired = Figure::of("Quorate election, 2 of 5 servers stopped", &impaired)?;
    report_figure_in("times", "election, p50 over the bare round's", healthy.p50_ms / bare.p50_ms)?;
    report_figure_in(
        "times",
        "election with 2 of 5 stopped, p50 over the healthy one's",
        impaired.p50_ms / healthy.p50_ms,
    )?;
    for figure in [bare, healthy, impaired_bare, impaired] {
        figure.print()?;
    }
    Ok(())
}

/// Servers that are stopped until this is dropped.
struct Stopped(Vec<Pid>);

impl Stopped {
    fn of(pids: &[i32]) -> Result<Self> {
        let stopped = Self(pids.iter().copied().map(Pid::from_raw).collect());
        for pid in &stopped.0 {
            kill(*pid, Signal::SIGSTOP)?;
        }
        Ok(stopped)
    }
}

impl Drop for Stopped {
    fn drop(&mut self) {
        for pid in &self.0 {
            // It is a child of the parent process, and gone only if the run fails.
            let _ = kill(*pid, Signal::SIGCONT);
        }
    }
}

struct Bench {
    voters: Vec<(Voter, Scope)>,
    connections: Vec<MultiplexedConnection>,
    script: Script,
}

impl Bench {
    async fn new(ports: &[u16]) -> Result<Self> {
        let mut voters = Vec::new();
        let mut connections = Vec::new();
        for (name, port) in NAMES.iter().zip(ports) {
            let (endpoint, credentials) = Endpoint::parse(&format!("redis://127.0.0.1:{port}"))?;
            let name = (*name).to_owned();
            let scope = Scope::new("quorate", "bench-election", NAMES, &name);
            voters.push((
                Voter::new(VoterSettings {
                    listed: quorate_redis::Listed::Present,
                    name,
                    endpoint,
                    credentials,
                    trust: quorate_proto::TrustServers::None,
                }),
                scope,
            ));
            connections.push(Client::open(("127.0.0.1", *port))?.get_multiplexed_async_connection().await?);
        }
        let script = Script::new("return redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])");
        Ok(Self { voters, connections, script })
    }

    /// Bare rounds and elections, by turns.
    async fn rounds(&self, rounds: usize) -> Result<(Vec<Duration>, Vec<Duration>)> {
        let mut bare = Vec::with_capacity(rounds);
        let mut elections = Vec::with_capacity(rounds);
        for round in 0..WARM_UP + rounds {
            let one = self.bare_round(round).await?;
            let other = self.election().await?;
            if round >= WARM_UP {
                bare.push(one);
                elections.push(other);
            }
        }
        Ok((bare, elections))
    }

    /// The time until a quorum has responded. The others are awaited after that, for at most the voter timeout.
    async fn bare_round(&self, round: usize) -> Result<Duration> {
        let quorum = quorum_of(self.connections.len());
        let began = Instant::now();
        let mut responses: FuturesUnordered<_> = self
            .connections
            .iter()
            .cloned()
            .map(|mut connection| async move {
                let mut call = self.script.key("bench:bare-beside");
                call.arg(round).arg(10_000);
                call.invoke_async::<()>(&mut connection).await
            })
            .collect();
        for _ in 0..quorum {
            responses.next().await.context("too few servers answered")??;
        }
        let took = began.elapsed();
        // Late responses do not count, and a timeout comes from a stopped server.
        let _ =
            tokio::time::timeout(VOTER_TIMEOUT, async { while responses.next().await.is_some() {} }).await;
        Ok(took)
    }

    /// From the first grant sent to leading; then resigns and waits until that is done.
    async fn election(&self) -> Result<Duration> {
        let stamps = Arc::new(Stamps::default());
        let voters = self
            .voters
            .iter()
            .map(|(voter, scope)| ScopedVoter { voter: voter.clone(), scope: scope.clone() });
        let shutdown = CancellationToken::new();
        let (_notifications, notifications) = mpsc::channel(1);
        let surroundings = Dependencies {
            voters: voters.collect(),
            notifications,
            work: NoWork,
            metrics_sink: Arc::clone(&stamps) as Arc<dyn MetricsSink>,
            shutdown: shutdown.clone(),
        };
        let resigning = async {
            let elected = tokio::time::timeout(ELECTION_LIMIT, stamps.is_elected.notified()).await;
            shutdown.cancel();
            elected
        };
        let (ended, elected) =
            tokio::join!(ElectionTask::new(settings(), PauseRules::COPY_ONLY).run(surroundings), resigning);
        ended?;
        elected.context("nobody is elected")?;
        stamps.took()
    }
}

fn settings() -> ElectionSettings {
    let info = CandidateInfo {
        election: "bench-election".to_owned(),
        identity: "bench".to_owned(),
        cluster: None,
        address: None,
        namespace: None,
        owner: None,
        node: None,
        revision: None,
        job: None,
        voters: quorate_redis::VoterLists::for_names(NAMES),
        ttl: TTL,
        margins: Margins { stop_grace: TTL * 3 / 10, fence_margin: TTL / 20 },
    };
    let timing = Timing { voter_timeout: VOTER_TIMEOUT, ..Timing::from_ttl(TTL) };
    ElectionSettings {
        candidate_info: info,
        timing,
        on_epoch_reset: ResetPolicy::Continue,
        drain_timeout: Duration::ZERO,
        policy: LeasePolicy::Election,
    }
}

/// When an election began and ended.
#[derive(Default)]
struct Stamps {
    granting: Mutex<Option<Instant>>,
    elected: Mutex<Option<Instant>>,
    is_elected: Notify,
}

impl Stamps {
    fn took(&self) -> Result<Duration> {
        match (*locked(&self.granting), *locked(&self.elected)) {
            (Some(granting), Some(elected)) => Ok(elected.duration_since(granting)),
            _ => bail!("elected without a grant"),
        }
    }
}

impl MetricsSink for Stamps {
    fn record(&self, fact: MetricEvent) {
        if let MetricEvent::VoterResponse { operation: OperationKind::Grant, took, .. } = fact {
            let mut granting = locked(&self.granting);
            *granting = granting.iter().copied().chain(Instant::now().checked_sub(took)).min();
        }
        if matches!(fact, MetricEvent::Elected(_)) {
            locked(&self.elected).get_or_insert_with(Instant::now);
            self.is_elected.notify_one();
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
