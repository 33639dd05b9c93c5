//! What `quorate run` and `quorate exec` have in common: bind the port, connect, campaign, serve HTTP; then hand over
//! and end.
//!
//! The election and its voters run here, HTTP and each gate on threads with a runtime of their own. So a thousand HTTP
//! requests do not queue before a renewal: the host's scheduler shares the processor. If a part ends unexpectedly, the
//! process releases the lease and exits with that part's error.

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use tokio::runtime;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::answering::{DEFAULT_PORT, HttpServer, Port, TakenPort};
use crate::cli::{Exit, output, voters};
use crate::config::{Advertise, Config, Loaded, Log};
use crate::election::steering::{self, NoteStore, Preference, Switcher};
use crate::election::{
    CandidateInfo, Dependencies, Directory, ElectionHandle, ElectionSettings, ElectionTask, Extent, Margins,
    MetricsSink, NOTIFICATIONS_WAITING, ScopedVoter,
};
use crate::gate::runner::RunnerContext;
use crate::gate::status_file::StatusFile;
use crate::gate::{Gate, Gates};
use crate::guardian::Stops;
#[cfg(feature = "kubernetes")]
use crate::kubernetes;
use crate::telemetry;

/// How long to wait for the removal of the status file.
const FILE_PATIENCE: Duration = Duration::from_secs(1);
/// How long to wait for the last writes to the cluster. Their own limit is shorter.
const CLUSTER_PATIENCE: Duration = Duration::from_secs(1);

/// Starts the log of a process that campaigns. The process may have several threads from here on.
pub(super) fn begin(loaded: Loaded) -> anyhow::Result<(Config, impl Drop)> {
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
    let (identity, cluster) = (&config.identity, config.cluster.as_deref());
    let elections = config.election_set.as_ref().map(|set| set.names.len());
    let election = elections.is_none().then_some(&config.election);
    tracing::info!(file, election, elections, identity, cluster, namespace, node, "configuration loaded");
    Ok((config, written_at_the_end))
}

/// What a command needs to create its gates.
pub(super) struct AgentContext {
    /// The handles of the election, for the runner of a command.
    pub(super) context: RunnerContext,
    /// The address on which HTTP listens.
    pub(super) address: SocketAddr,
}

/// Runs on the election's thread. The process ends with it: after a handover if it returns `Ok`, else at once.
pub(super) type Beside = Pin<Box<dyn Future<Output = anyhow::Result<Exit>>>>;

/// What a command adds to the agent.
pub(super) struct AgentExtension {
    /// What has to close before the lease is released.
    pub(super) gates: Vec<Box<dyn Gate>>,
    pub(super) beside: Beside,
    /// Whether `beside` ends by itself after the election, and then decides the exit code.
    pub(super) outlasts: bool,
}

/// Campaigns until the process ends. `follow` is called once, within the runtime. `is_lock`: see
/// [`ElectionSettings::is_lock`].
pub(super) fn campaign(
    config: &Config,
    taken_port: TakenPort,
    stops: Stops,
    is_lock: bool,
    follow: impl FnOnce(AgentContext) -> anyhow::Result<AgentExtension>,
) -> anyhow::Result<Exit> {
    let port = Port::bind(config, taken_port)?;
    let main = runtime::Builder::new_current_thread().enable_all().build().context("no runtime")?;
    let exit = main.block_on(run(config, port, stops, is_lock, follow));
    // A look-up of a host name that hangs must not delay the exit.
    main.shutdown_background();
    exit
}

async fn run(
    config: &Config,
    port: Port,
    stops: Stops,
    is_lock: bool,
    follow: impl FnOnce(AgentContext) -> anyhow::Result<AgentExtension>,
) -> anyhow::Result<Exit> {
    let (shutdown, address) = (CancellationToken::new(), port.address);
    end_on_signals(shutdown.clone(), stops, config.log)?;
    let election = ElectionTask::new(ElectionSettings { is_lock, ..settings(config, address) });
    let leadership = election.leadership.clone();
    let closing = CancellationToken::new();
    let voters = voters::scoped(config);
    let (switcher, steered) = steered(config, &voters, &election, closing.clone());
    let server = HttpServer::new(config, leadership.candidate_info().clone(), Extent::One)?;
    let _entry = server.directory.enter(&election, Some(switcher));
    let directory = server.directory.clone();
    let mut answering = server.begin(config, port)?;

    let report = directory.metrics_sink();
    let cluster = cluster(config, &leadership, Arc::clone(&report))?;
    let report = cluster.as_ref().map_or(report, |cluster| Arc::clone(&cluster.report));
    let (resigner, control) = (election.resigner.clone(), Some(election.control.clone()));
    let context = RunnerContext {
        leadership,
        resigner,
        control,
        metrics_sink: Arc::clone(&report),
        shutdown: shutdown.clone(),
    };
    let AgentExtension { mut gates, mut beside, outlasts } = follow(AgentContext { context, address })?;
    let Ok(file) = ShownFile::start(config, &directory) else { return Ok(Exit::Configuration) };
    gates.extend(file.gate(&config.election));
    let file_removed = file.leave();
    let cluster_left = cluster.map(|Cluster { gate, ended, .. }| {
        gates.push(gate);
        ended
    });
    let gates = Gates {
        all: gates,
        leadership: election.leadership.clone(),
        drain_timeout: config.timing.drain_timeout,
    };
    let dependencies = dependencies(voters, gates, report, shutdown.clone());
    let steered = tokio::spawn(steered);
    // A task of its own, because each wake-up of the future that the runtime blocks on costs a system call.
    let mut campaigning = tokio::spawn(election.run(dependencies));
    let exit = tokio::select! {
        biased;
        ended = &mut beside => {
            let exit = ended?;
            shutdown.cancel();
            campaigning.await.context("the election's task failed")??;
            exit
        }
        ended = &mut campaigning => {
            ended.context("the election's task failed")??;
            if outlasts { beside.await? } else { Exit::Success }
        }
        broken = answering.broken() => {
            tracing::error!("the HTTP server has ended: handing over");
            shutdown.cancel();
            campaigning.await.context("the election's task failed")??;
            return Err(broken);
        }
    };
    closing.cancel();
    // It has a limit of its own, and the process does not fail if the last notes cannot be written.
    let _ = steered.await;
    answering.end().await?;
    file_removed.await;
    if let Some(left) = cluster_left {
        // A slow API server must not delay the exit.
        let _ = tokio::time::timeout(CLUSTER_PATIENCE, left).await;
    }
    tracing::info!("ended");
    Ok(exit)
}

/// The status file, if one is configured.
pub(super) struct ShownFile(Option<(StatusFile, oneshot::Receiver<()>)>);

/// The error has already been printed.
pub(super) struct Complained;

impl ShownFile {
    pub(super) fn start(config: &Config, directory: &Directory) -> Result<Self, Complained> {
        let Some(path) = &config.status_file else { return Ok(Self(None)) };
        StatusFile::start(path.clone(), directory.clone()).map(|started| Self(Some(started))).map_err(|error| {
            let path = path.display();
            output::print_error(&format!(
                "statusFile: {path} cannot be written, {error}: give a path in a directory that this process may write to"
            ));
            Complained
        })
    }

    /// The gate that writes the leadership of an election to the file.
    pub(super) fn gate(&self, election: &str) -> Option<Box<dyn Gate>> {
        self.0.as_ref().map(|(file, _)| file.gate(election))
    }

    /// Waits until the file is removed, which happens with its last gate. No gate can be added any more.
    pub(super) fn leave(self) -> impl Future<Output = ()> {
        let removed = self.0.map(|(_, removed)| removed);
        async move {
            if let Some(removed) = removed {
                // A file system that hangs must not delay the exit.
                let _ = tokio::time::timeout(FILE_PATIENCE, removed).await;
            }
        }
    }
}

/// The gate that shows the leader in the cluster.
struct Cluster {
    gate: Box<dyn Gate>,
    report: Arc<dyn MetricsSink>,
    ended: oneshot::Receiver<()>,
}

/// Creates neither client nor thread if no gate is configured.
#[cfg(feature = "kubernetes")]
fn cluster(
    config: &Config,
    leadership: &ElectionHandle,
    report: Arc<dyn MetricsSink>,
) -> anyhow::Result<Option<Cluster>> {
    let gates = &config.gates;
    let Some(pod) = config.pod.as_ref().filter(|_| gates.is_any()) else { return Ok(None) };
    let started = kubernetes::start(pod.clone(), gates.clone(), leadership.clone(), report);
    let kubernetes::Started { gate, metrics_sink: report, ended } =
        started.context("cannot start the thread for Kubernetes")?;
    Ok(Some(Cluster { gate, report, ended }))
}

/// The configuration refuses gates that this build does not have.
#[cfg(not(feature = "kubernetes"))]
#[expect(clippy::unnecessary_wraps, reason = "as where there are gates")]
fn cluster(_: &Config, _: &ElectionHandle, _: Arc<dyn MetricsSink>) -> anyhow::Result<Option<Cluster>> {
    Ok(None)
}

/// Follows the requests of operators for the election, such as pauses and switchovers, until `closing`.
fn steered(
    config: &Config,
    voters: &[ScopedVoter],
    election: &ElectionTask,
    closing: CancellationToken,
) -> (Switcher, impl Future<Output = ()> + Send + use<>) {
    let (switcher, orders) = steering::switchover_channel();
    let note_store = NoteStore::new(voters.to_vec(), config.timing.core.voter_timeout);
    let preference = Preference { priority: config.priority, failback: config.failback };
    let (leadership, control) = (&election.leadership, &election.control);
    (switcher, steering::run_steering(note_store, leadership, control, preference, orders, closing))
}

fn dependencies(
    voters: Vec<ScopedVoter>,
    work: Gates,
    report: Arc<dyn MetricsSink>,
    shutdown: CancellationToken,
) -> Dependencies<ScopedVoter, Gates> {
    let (hints_sender, notifications) = mpsc::channel(NOTIFICATIONS_WAITING);
    for ScopedVoter { voter, scope } in &voters {
        voter.listen(scope, hints_sender.clone());
    }
    let voters = voters.into_iter().map(Arc::new);
    Dependencies { voters: voters.collect(), notifications, work, metrics_sink: report, shutdown }
}

/// The settings of an election, from the configuration and the address of the HTTP server.
pub(super) fn settings(config: &Config, bound: SocketAddr) -> ElectionSettings {
    let timing = config.timing;
    ElectionSettings {
        candidate_info: CandidateInfo {
            election: config.election.clone(),
            identity: config.identity.clone(),
            cluster: config.cluster.clone(),
            namespace: config.pod.as_ref().map(|pod| pod.namespace.clone()),
            node: config.pod.as_ref().and_then(|pod| pod.node.clone()),
            address: Some(advertised(&config.advertise, bound.port(), config.http.is_listen_given)),
            voters: config.voters.iter().map(|voter| voter.name.as_str().into()).collect(),
            ttl: timing.core.ttl,
            margins: Margins { stop_grace: timing.stop_grace, fence_margin: timing.fence_margin },
        },
        timing: timing.core,
        on_epoch_reset: config.on_epoch_reset,
        drain_timeout: timing.drain_timeout,
        is_lock: false,
    }
}

/// The address to advertise. If no port is configured it has the one in use: another agent may have the default.
fn advertised(advertise: &Advertise, port: u16, is_listen_given: bool) -> String {
    let address = advertise.address(port);
    match address.strip_suffix(&format!(":{DEFAULT_PORT}")) {
        Some(host) if !is_listen_given => format!("{host}:{port}"),
        _ => address,
    }
}

/// The first signal asks for a clean end. The second ends the process at once, with 128 + its number.
pub(super) fn end_on_signals(shutdown: CancellationToken, stops: Stops, log: Log) -> anyhow::Result<()> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_that_took_another_port_advertises_that_one() {
        let given = |address: &str| Advertise::Given(address.to_owned());
        assert_eq!(advertised(&given("10.1.2.3:9797"), 40_000, false), "10.1.2.3:40000");
        assert_eq!(advertised(&given("10.1.2.3:9797"), 8080, true), "10.1.2.3:9797", "behind a port mapping");
        assert_eq!(advertised(&given("orders.example"), 40_000, false), "orders.example");
        assert_eq!(advertised(&Advertise::Host("vm".to_owned()), 40_000, false), "vm:40000");
    }
}
