//! Shows the leader in a Kubernetes cluster: by the pod's label, an endpoint slice, the deletion cost,
//! Events, and a Lease for people to look at. The only module of a candidate that uses kube.
//!
//! Promise: these objects only guide routing and inform people; mutual exclusion never depends on them. They
//! are written after leadership has begun, and withdrawn at the soft deadline and before the lease is
//! released; failed writes are repeated. An object of a newer term is left alone. The election waits for the
//! API server only to withdraw the leadership, and not for long (ADR 0011).
//!
//! A set of elections has only Events. Assumes that no two candidates of one election share a pod.

mod api_client;
mod backoff;
mod endpoint_slice;
mod events;
mod lease;
mod object;
mod pod;
mod publishers;
mod reconcile;
mod retry_after;
mod voter_fingerprint;

use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::OptionFuture;
use quorate_config::{Config, PodInfo};
use quorate_runtime::{DeadlineTimer, ElectionHandle, MetricsSink};
use quorate_steering::Directory;
use quorate_supervisor::activity::{
    Activity, ActivityKind, TRANSITION_QUEUE_CAPACITY, thread, threaded_activity,
};
use tokio::sync::{mpsc, oneshot};
use tokio::task::LocalSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use api_client::ApiClient;
use events::{EventRecorder, write_events};
use publishers::publish;
use voter_fingerprint::VoterFingerprint;

/// Withdrawing the published leadership waits for the API server for `ttl / CLOSE_TIMEOUT_TTL_DIVISOR`, and
/// at most [`MAX_CLOSE_TIMEOUT`]. The wait is ten times what a healthy API server needs, and short compared
/// with a TTL.
const CLOSE_TIMEOUT_TTL_DIVISOR: u32 = 10;
const MAX_CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long shutdown waits for an unfinished withdrawal and the last Events.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(900);

/// The thread that writes to the Kubernetes API server. Dropping this value stops the thread.
pub struct KubernetesThread {
    recorder: EventRecorder,
    /// The activity that publishes and withdraws the leadership in all Kubernetes objects. `None` once the
    /// election has taken it.
    activity: Option<Box<dyn Activity>>,
    shutdown_guard: DropGuard,
    /// Completes when the thread has ended, in whatever way.
    thread_exit: oneshot::Receiver<()>,
}

/// The API client and the candidate's details, shared by all publishers.
struct PublisherContext {
    server: ApiClient,
    pod: PodInfo,
    /// The name of the election, or of the set.
    election: String,
    voters: VoterFingerprint,
    identity: String,
    ttl: Duration,
    recorder: EventRecorder,
}

impl KubernetesThread {
    /// Starts the thread that writes to Kubernetes, if anything under `gates` is configured. A single
    /// election must already be registered in the directory.
    ///
    /// # Errors
    ///
    /// If a thread or a timer cannot be created. An API server that cannot be reached is not an error.
    pub fn start(config: &Config, directory: &Directory) -> io::Result<Option<Self>> {
        let publishers = config.publishers.clone();
        if !publishers.is_any_enabled() {
            return Ok(None);
        }
        let Some(pod) = config.pod.clone() else { return Ok(None) };

        let info = directory.candidate_info().clone();
        let metrics_sink = directory.metrics_sink();
        let single = if directory.is_election_set() {
            None
        } else {
            directory.all().pop().map(|entry| entry.handle.clone())
        };
        let (recorder, queue) = EventRecorder::new(Arc::clone(&metrics_sink), publishers.events);
        let (transitions, received) = mpsc::channel(TRANSITION_QUEUE_CAPACITY);

        // Limit the wait for the withdrawal. Safety does not depend on the Kubernetes objects, so they must
        // not hold up a handover.
        let close_timeout = Some((info.ttl / CLOSE_TIMEOUT_TTL_DIVISOR).min(MAX_CLOSE_TIMEOUT));
        let send = move |transition| drop(transitions.try_send(transition));
        let activity =
            single.is_some().then(|| threaded_activity(ActivityKind::Kubernetes, send, close_timeout));

        let shutdown_guard = CancellationToken::new();
        let (has_ended, thread_exit) = oneshot::channel();
        let cluster = Self {
            recorder: recorder.clone(),
            activity,
            shutdown_guard: shutdown_guard.clone().drop_guard(),
            thread_exit,
        };

        let voters = VoterFingerprint::new(
            &config.key_prefix,
            &pod.namespace,
            config.voters.iter().map(|voter| &voter.endpoint),
        );
        let revision = directory.revision();
        thread::start("quorate-kube", DeadlineTimer::new, move |runtime, alarm| {
            let server = ApiClient::new(metrics_sink);
            let election = info.election;
            let identity = info.identity;
            let context = Rc::new(PublisherContext {
                server,
                pod,
                election,
                voters,
                identity,
                ttl: info.ttl,
                recorder,
            });
            let publishing = single.map(|handle| {
                publish(Rc::clone(&context), publishers, handle, received, alarm, &shutdown_guard)
            });

            // The futures are joined, not spawned, so that a panic in any of them ends the thread.
            LocalSet::new().block_on(&runtime, async {
                tokio::join!(
                    OptionFuture::from(publishing),
                    write_events(&context, queue, revision, &shutdown_guard)
                );
            });

            // Do not wait for a file read that hangs.
            runtime.shutdown_background();
            // Ignore a failed send: nobody may be waiting for this thread any more.
            let _ = has_ended.send(());
        })?;

        Ok(Some(cluster))
    }

    /// Wraps the election's `metrics_sink` in a sink that also records Kubernetes Events.
    #[must_use]
    pub fn metrics_sink(
        &self,
        election: ElectionHandle,
        metrics_sink: Arc<dyn MetricsSink>,
    ) -> Arc<dyn MetricsSink> {
        self.recorder.observe(election, metrics_sink)
    }

    /// Takes the activity that publishes a single election's leadership in Kubernetes. Returns `None` on
    /// later calls, and for a set.
    pub fn take_activity(&mut self) -> Option<Box<dyn Activity>> {
        self.activity.take()
    }

    /// Returns when the thread has ended by itself, which it never should. Cancel-safe.
    pub async fn wait_for_failure(&mut self) {
        if !self.thread_exit.is_terminated() {
            let _ = (&mut self.thread_exit).await;
        }
    }

    /// Finishes the withdrawal, writes the last Events and ends the thread. Writes that take too long are
    /// lost.
    pub async fn shut_down(self) {
        drop(self.shutdown_guard);
        if !self.thread_exit.is_terminated() {
            let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, self.thread_exit).await;
        }
    }
}
