//! The lifecycle that `quorate run` and `quorate exec` share, for one election or a set: bind the port,
//! connect, campaign and serve HTTP, then hand over and exit.
//!
//! The elections and their voters run on one thread, HTTP and each gate (a part that follows the leadership, such
//! as the command or the status file) on threads with a runtime of their own. So a thousand HTTP requests do not
//! queue before a renewal: the host's scheduler shares the processor. If a part ends unexpectedly, the process
//! releases its leases and exits with that part's error.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::OptionFuture;
use quorate_api::from_config::settings;
use quorate_config::{Config, Loaded, Log};
use quorate_proto::LeasePolicy;
use quorate_redis::Voter;
use quorate_runtime::admission::Admission;
use quorate_runtime::{ElectionError, ElectionSettings};
use quorate_steering::{Directory, ElectionSet, JoinedElection, Mode, Node, Preference, WorkPolicy};
use quorate_supervisor::gate::Gate;
use quorate_supervisor::guardian::Stops;
use quorate_supervisor::processes;
use tokio::runtime::{self, Handle};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::http_thread::{HttpServer, Port, RunningHttpServer};
use super::name_file::NameFile;
#[cfg(not(feature = "kubernetes"))]
use super::no_cluster::Cluster;
use crate::Exit;
use crate::election_adapter::LocalElection;
use crate::gates::Gates;
#[cfg(feature = "kubernetes")]
use crate::kubernetes::Cluster;
use crate::status_file_handle::StatusFileHandle;
use crate::{planted, reduced_safety, telemetry};

/// Starts the log of a process that campaigns. The process may have several threads from here on.
///
/// # Errors
///
/// If logging was started before.
pub fn begin(loaded: Loaded) -> anyhow::Result<(Config, impl Drop)> {
    let (config, written_at_the_end) = begin_log(loaded)?;
    reduced_safety::log_for_voters(&config, reduced_safety::warn);
    Ok((config, written_at_the_end))
}

/// Like [`begin`], but leaves the warnings about settings that reduce safety to the caller.
pub(crate) fn begin_log(loaded: Loaded) -> anyhow::Result<(Config, impl Drop)> {
    let Loaded { config, file, warnings, shows_password } = loaded;
    let written_at_the_end = telemetry::begin(config.log)?;
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    if shows_password {
        tracing::warn!(
            "--voter has a password that everybody on this host can read; give --password-file instead"
        );
    }
    let file = file.map_or_else(|| "none".to_owned(), |path| path.display().to_string());
    let pod = config.pod.as_ref();
    let namespace = pod.map(|pod| pod.namespace.as_str());
    let node = pod.and_then(|pod| pod.node.as_deref());
    let identity = &config.identity;
    let cluster = config.cluster.as_deref();
    let elections = config.election_set.as_ref().map(|set| set.names.len());
    let election = if elections.is_none() { config.named_election() } else { None };
    let trust_servers = config.trust_servers.word();
    tracing::info!(
        file,
        election,
        elections,
        identity,
        cluster,
        namespace,
        node,
        trust_servers,
        "configuration loaded"
    );
    Ok((config, written_at_the_end))
}

/// The running agent's state, from which a subcommand builds its [`AgentExtension`].
pub struct AgentContext {
    /// The address on which HTTP listens.
    pub address: SocketAddr,
    /// The elections of this process. A single election is already registered; the elections of a set follow
    /// later.
    pub directory: Directory,
    /// Cancelled to shut the process down. The subcommand may cancel this token too.
    pub shutdown: CancellationToken,
}

/// A task that runs on the main thread alongside the elections. When it completes, the process exits: after a
/// handover on `Ok`, and at once on an error.
pub type CompanionTask = Pin<Box<dyn Future<Output = anyhow::Result<Exit>>>>;

/// Creates an election's gates, on the main thread. A gate starts and stops something with the leadership, such as
/// the command. All gates must close before the lease is released.
pub type GateMaker<'a> = Box<dyn FnMut(LocalElection) -> anyhow::Result<Vec<Box<dyn Gate>>> + 'a>;

/// What `run` or `exec` adds to the agent: the parts that start and stop with a leadership (gates), and a background task.
pub struct AgentExtension<'a> {
    /// Called once per election to create the parts that start and stop with its leadership.
    pub gates: GateMaker<'a>,
    /// The task that runs alongside the elections.
    pub companion: CompanionTask,
    /// Whether `companion` ends by itself after the elections, and then decides the exit code.
    pub outlasts: bool,
}

/// The subcommand's options for how the agent campaigns.
#[derive(Clone, Debug, Default)]
pub struct CampaignOptions {
    /// Whether the lease behaves as an election or as a lock.
    pub policy: LeasePolicy,
    /// The rules for readiness and rollouts of the supervised command; `None` if the process runs no command.
    pub work_policy: Option<WorkPolicy>,
}

/// Campaigns until the process ends. `extend` is called once, within the runtime.
///
/// # Errors
///
/// If a part of the agent cannot start or ends unexpectedly.
pub(crate) fn campaign<'a>(
    config: &Config,
    port: Port,
    stops: Stops,
    options: CampaignOptions,
    extend: impl FnOnce(AgentContext) -> anyhow::Result<AgentExtension<'a>>,
) -> anyhow::Result<Exit> {
    let main = runtime::Builder::new_current_thread().enable_all().build().context("no runtime")?;
    // With a set of elections, the main thread is busy starting commands. So the elections get their own thread,
    // with a higher priority.
    let separate = config.election_set.as_ref().map(|_| {
        runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("quorate-renew")
            .on_thread_start(|| {
                // Discard the previous nice value: only a thread that starts commands needs it.
                let _ = processes::raise_priority();
            })
            .enable_all()
            .build()
    });
    let separate = separate.transpose().context("no runtime")?;
    let elections = separate.as_ref().unwrap_or(&main).handle().clone();
    let exit = main.block_on(async {
        let shutdown = CancellationToken::new();
        end_on_signals(shutdown.clone(), stops, config.log)?;
        run(config, port, elections, shutdown, options, extend).await
    });
    // A look-up of a host name that hangs must not delay the exit.
    separate.into_iter().chain([main]).for_each(runtime::Runtime::shutdown_background);
    exit
}

async fn run<'a>(
    config: &Config,
    port: Port,
    runtime: Handle,
    shutdown: CancellationToken,
    options: CampaignOptions,
    extend: impl FnOnce(AgentContext) -> anyhow::Result<AgentExtension<'a>>,
) -> anyhow::Result<Exit> {
    let CampaignOptions { policy, work_policy } = options;
    let address = port.address;
    let several = config.election_set.as_ref();
    let mut settings = ElectionSettings { policy, ..settings(config, address) };
    let names = several.map_or_else(|| BTreeSet::from([config.election.clone()]), |set| set.names.clone());
    let mode = several.map_or(Mode::One, |set| Mode::Set { weight: set.is_balanced.then_some(set.weight) });
    if several.is_some() {
        settings.candidate_info.election.clone_from(&config.metrics.set_name);
    }
    let admission = Admission::default();
    let server = HttpServer::new(config, settings.candidate_info.clone(), mode, &admission)?;
    let directory = server.directory.clone();
    if let Some(policy) = work_policy {
        directory.set_work_policy(policy);
    }
    let mut set = {
        let _inside = runtime.enter();
        let voters: Vec<_> = config.voters.iter().cloned().map(Voter::new).collect();
        let node =
            Node::new(&voters, Arc::clone(&settings.candidate_info.voters), &config.key_prefix, admission);
        let preference = Preference { priority: config.priority, failback: config.failback };
        node.join_set(names.clone(), settings, preference, directory.clone())?
    };
    // Register a single election before HTTP starts, so that even the first request finds it.
    let only = if several.is_none() { Some(set.next().await) } else { None };
    let http = server.begin(config, port, None, None)?;
    let cluster = Cluster::start(config, &directory).context("cannot start the thread for Kubernetes")?;
    let context = AgentContext { address, directory: directory.clone(), shutdown: shutdown.clone() };
    let AgentExtension { gates, companion, outlasts } = extend(context)?;
    let Ok(file) = StatusFileHandle::start(config, &directory) else { return Ok(Exit::Configuration) };
    let drain_timeout = config.timing.drain_timeout;
    let running = JoinSet::new();
    let mut agent = Agent { runtime, shutdown, gates, file, cluster, drain_timeout, running, http };
    if let Some((joined, removed)) = only {
        agent.start(joined, removed)?;
    } else {
        tracing::info!(elections = names.len(), "taking part in several elections");
    }
    let name_file = NameFile::new(several.and_then(|set| set.file.clone()), names);
    agent.run(set, name_file, companion, outlasts).await
}

struct Agent<'a> {
    /// The runtime that runs the election tasks.
    runtime: Handle,
    shutdown: CancellationToken,
    gates: GateMaker<'a>,
    file: StatusFileHandle,
    cluster: Option<Cluster>,
    drain_timeout: Duration,
    running: JoinSet<Result<(), ElectionError>>,
    http: RunningHttpServer,
}

impl Agent<'_> {
    /// Runs an election, and the work that follows its leadership, until `removed` is cancelled.
    fn start(&mut self, mut joined: JoinedElection, removed: CancellationToken) -> anyhow::Result<()> {
        planted::let_standby_give_up(&joined);
        let handle = joined.task.work_handle();
        if let Some(cluster) = &self.cluster {
            joined.metrics_sink =
                cluster.metrics_sink(joined.task.handle.clone(), Arc::clone(&joined.metrics_sink));
        }
        let mut all = (self.gates)(LocalElection {
            handle: handle.clone(),
            resigner: joined.task.resigner.clone(),
            control: joined.task.control.clone(),
            node: joined.node.clone(),
            runtime: self.runtime.clone(),
            metrics_sink: Arc::clone(&joined.metrics_sink),
        })?;
        all.extend(self.file.gate(&handle.candidate_info().election));
        all.extend(self.cluster.as_mut().and_then(Cluster::take_gate));
        let gates = Gates { all, handle, drain_timeout: self.drain_timeout };
        // Spawn a separate task, because each wake-up of the future that the runtime blocks on costs a system
        // call.
        self.running.spawn_on(async move { joined.run(gates, removed).await }, &self.runtime);
        Ok(())
    }

    /// Starts and ends elections as the configured list of election names changes, until the process has to end.
    /// Then hands all of them over.
    async fn run(
        mut self,
        mut set: ElectionSet,
        mut name_file: NameFile,
        mut companion: CompanionTask,
        outlasts: bool,
    ) -> anyhow::Result<Exit> {
        let mut exit = None;
        let mut failure = None;
        while exit.is_none() && failure.is_none() {
            tokio::select! {
                biased;
                ended = &mut companion => exit = Some(ended?),
                () = self.shutdown.cancelled() => break,
                broken = self.http.broken() => {
                    tracing::error!("the HTTP server has ended: handing over");
                    failure = Some(broken);
                }
                Some(()) = OptionFuture::from(self.cluster.as_mut().map(Cluster::broken)) => {
                    tracing::error!("the thread for Kubernetes has ended: handing over");
                    failure = Some(anyhow::anyhow!("the thread for Kubernetes failed"));
                }
                () = self.file.broken() => {
                    tracing::error!("the thread of the status file has ended: handing over");
                    failure = Some(anyhow::anyhow!("the thread that writes the status file failed"));
                }
                Some(ended) = self.running.join_next() => failure = election_failure(ended),
                names = name_file.changed() => set.set_names(names),
                (joined, removed) = set.next() => {
                    failure = self.start(joined, removed).err();
                    // Yield: thousands of elections may start in a row, and the commands already started need
                    // this thread.
                    tokio::task::consume_budget().await;
                }
            }
        }
        let Self { shutdown, gates, file, cluster, mut running, http, .. } = self;
        shutdown.cancel();
        let has_left = set.end();
        let file_removed = file.leave();
        drop(gates);
        while !running.is_empty() {
            tokio::select! {
                biased;
                ended = &mut companion, if exit.is_none() => exit = Some(ended?),
                Some(ended) = running.join_next() => failure = failure.or(election_failure(ended)),
            }
        }
        if let Some(failure) = failure {
            return Err(failure);
        }
        if outlasts && exit.is_none() {
            exit = Some(companion.await?);
        }
        // Wait for this candidate's last writes to the voters. The wait has its own timeout, and a failed write is
        // not an error.
        has_left.await;
        http.end().await?;
        file_removed.await;
        if let Some(cluster) = cluster {
            cluster.end().await;
        }
        tracing::info!("ended");
        Ok(exit.unwrap_or(Exit::Success))
    }
}

fn election_failure(
    ended: Result<Result<(), ElectionError>, tokio::task::JoinError>,
) -> Option<anyhow::Error> {
    ended.context("the election's task failed").and_then(|ended| Ok(ended?)).err()
}

/// Installs the signal handler. The first signal begins a graceful shutdown. A second signal exits at once,
/// with 128 plus the signal's number.
pub(crate) fn end_on_signals(shutdown: CancellationToken, stops: Stops, log: Log) -> anyhow::Result<()> {
    let mut stops = stops.listen().context("cannot listen for signals")?;
    tokio::spawn(async move {
        let first = stops.next().await;
        tracing::info!(
            signal = first.as_str(),
            "shutting down; a second signal exits at once, without releasing the lease"
        );
        shutdown.cancel();
        let second = stops.next().await;
        telemetry::log_at_once(log, || {
            tracing::warn!(
                signal = second.as_str(),
                "second signal: exiting without releasing the lease; it may have to expire"
            );
        });
        std::process::exit(128 + second as i32);
    });
    Ok(())
}
