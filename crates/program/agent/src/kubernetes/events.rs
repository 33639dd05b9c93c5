//! Events about this pod: what `kubectl describe pod` shows of its elections.
//!
//! Each Event is written once, in order. Retries are limited, because an Event that arrives an hour late is
//! useless.

mod kinds;
mod recorder;

use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::{Api, ObjectMeta, PostParams};
use quorate_runtime::{MetricEvent, PublisherErrorKind, PublisherName};
use quorate_steering::{RevisionStanding, RevisionStatus};
use tokio::sync::{mpsc, watch};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

pub(super) use self::kinds::PodEvent;
pub(super) use self::recorder::EventRecorder;
use self::recorder::RecordedEvent;
use super::PublisherContext;
use super::api_client::RequestError;
use super::backoff::JitteredBackoff;
use super::object::{ELECTION_ANNOTATION, pod_reference};
use super::reconcile::ErrorTracker;

/// The maximum attempts to write an Event. With a backoff that doubles up to 10 s, these take a minute and a
/// half.
const MAX_ATTEMPTS: usize = 12;
const SUPPRESSED_SUMMARY_INTERVAL: Duration = Duration::from_secs(10);

/// Writes queued Events until `shutdown` is cancelled, then makes one attempt for each remaining Event.
pub(super) async fn write_events(
    context: &PublisherContext,
    mut recorded: mpsc::Receiver<RecordedEvent>,
    mut revision: watch::Receiver<Option<RevisionStatus>>,
    shutdown: &CancellationToken,
) {
    let mut standing = RevisionStanding::Pending;
    let error_tracker =
        ErrorTracker::new(PublisherName::Events, context.election.clone(), context.server.metrics_sink());
    let mut writer = EventWriter { context, error_tracker, shutdown, last_name_suffix: 0 };
    let mut summaries = tokio::time::interval(SUPPRESSED_SUMMARY_INTERVAL);
    summaries.set_missed_tick_behavior(MissedTickBehavior::Delay);

    loop {
        tokio::select! {
            biased;
            () = shutdown.cancelled() => break,
            Some(event) = recorded.recv() => writer.deliver(&event).await,
            Ok(()) = revision.changed() => {
                let status = revision.borrow_and_update().clone().filter(|status| status.standing != standing);
                if let Some(status) = status {
                    standing = status.standing;
                    let message = status.message();
                    context.recorder.record(&context.election, PodEvent::Revision { standing, message });
                }
            }
            _ = summaries.tick() => context.recorder.record_suppressed(&context.election),
        }
    }

    context.recorder.record_suppressed(&context.election);
    while let Ok(event) = recorded.try_recv() {
        writer.deliver(&event).await;
    }
}

struct EventWriter<'a> {
    context: &'a PublisherContext,
    error_tracker: ErrorTracker,
    shutdown: &'a CancellationToken,
    /// The number in the name of the last Event.
    last_name_suffix: i128,
}

impl EventWriter<'_> {
    async fn deliver(&mut self, recorded: &RecordedEvent) {
        assert!(!crate::planted::is_bug_injected("PLANTED_PANIC_AT_EVENT"), "a planted bug");
        let event = self.build_event(recorded);
        let mut backoff = JitteredBackoff::default();
        for _ in 0..MAX_ATTEMPTS {
            let error = match self.create(&event).await {
                Ok(()) => return self.error_tracker.succeeded(),
                Err(error) => error,
            };
            self.error_tracker.failed(&error);
            tokio::select! {
                biased;
                () = self.shutdown.cancelled() => break,
                () = tokio::time::sleep(backoff.next(error.wait)) => {}
            }
        }
        self.context.server.metrics_sink().record(MetricEvent::PublisherFailed {
            publisher: PublisherName::Events,
            kind: PublisherErrorKind::Dropped,
        });
    }

    async fn create(&self, event: &Event) -> Result<(), RequestError> {
        let PublisherContext { server, pod, .. } = self.context;
        let create = async |client| {
            Api::<Event>::namespaced(client, &pod.namespace).create(&PostParams::default(), event).await
        };
        match server.send_write(PublisherName::Events, create).await {
            // An earlier attempt has written the Event, and only the response was lost.
            Err(error) if error.kind == PublisherErrorKind::Conflict => Ok(()),
            created => created.map(drop),
        }
    }

    fn build_event(&mut self, RecordedEvent { at, election, event }: &RecordedEvent) -> Event {
        let pod = &self.context.pod;
        // Keep names unique even if two Events have the same timestamp.
        self.last_name_suffix = at.as_nanosecond().max(self.last_name_suffix + 1);
        let (reason, action, is_normal) = event.reason_action_and_type();
        Event {
            action: Some(action.to_owned()),
            event_time: Some(MicroTime(*at)),
            metadata: ObjectMeta {
                // Kubernetes names its own Events in this way: by object and time.
                name: Some(format!("{}.{:x}", pod.name, self.last_name_suffix)),
                namespace: Some(pod.namespace.clone()),
                annotations: Some([(ELECTION_ANNOTATION.to_owned(), election.clone())].into()),
                ..ObjectMeta::default()
            },
            note: Some(event.message(election)),
            reason: Some(reason.to_owned()),
            regarding: Some(ObjectReference { api_version: Some("v1".to_owned()), ..pod_reference(pod) }),
            reporting_controller: Some("quorate.dev/quorate".to_owned()),
            reporting_instance: Some(pod.name.clone()),
            type_: Some(if is_normal { "Normal" } else { "Warning" }.to_owned()),
            ..Event::default()
        }
    }
}
