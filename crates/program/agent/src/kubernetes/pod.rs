//! Publishes the leadership on this pod: by the label that Services select, and by the deletion cost
//! annotation.
//!
//! Both go through `pods/status`, which takes labels and annotations but no spec, so that this permission
//! cannot change what runs. Annotations next to the label name its election, voters and term. A leader
//! removes the label from every pod that has it with an older term of the same election, and writes its own
//! term there, which a deposed leader in that pod finds when it wakes up.

use std::rc::Rc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, ListParams, ObjectMeta, PartialObjectMeta, Patch, PatchParams};
use quorate_proto::Term;
use quorate_runtime::{PublisherErrorKind, PublisherName};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::PublisherContext;
use super::api_client::RequestError;
use super::events::PodEvent;
use super::object::{MIN_RESYNC_INTERVAL, map_value, newer_term_error, read_modify_write, term_of};
use super::reconcile::{DesiredState, Publisher};

const LEADER_LABEL_VALUE: &str = "leader";
const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";
/// The leader's deletion cost: more than the 0 of a pod without the annotation, and less than any value that
/// a person chooses.
const LEADER_DELETION_COST: &str = "1";
/// Consecutive refusals to list pods before the permission counts as missing. A starting API server refuses
/// all clients until it has loaded the roles.
const MAX_LIST_REFUSALS: u32 = 3;

/// A pod without its spec and status.
type PodMetadata = PartialObjectMeta<Pod>;

enum PodField {
    Label(LabelKeys),
    DeletionCost,
}

/// The keys of the leader label and of the annotations that describe it.
struct LabelKeys {
    label: String,
    term: String,
    election: String,
    voters: String,
}

pub(super) struct PodPublisher {
    context: Rc<PublisherContext>,
    kind: PodField,
    observed: Option<ObjectMeta>,
    /// The number of consecutive refusals to list pods.
    list_refusals: u32,
    /// Whether this candidate holds the lease, even if its work is not ready. Set only for the label
    /// publisher.
    lease: Option<watch::Receiver<DesiredState>>,
}

impl PodPublisher {
    pub(super) fn label(
        context: Rc<PublisherContext>,
        key: String,
        lease: watch::Receiver<DesiredState>,
    ) -> Self {
        let kind = PodField::Label(LabelKeys {
            term: format!("{key}-term"),
            election: format!("{key}-election"),
            voters: format!("{key}-voters"),
            label: key,
        });
        Self { context, kind, observed: None, list_refusals: 0, lease: Some(lease) }
    }

    pub(super) fn deletion_cost(context: Rc<PublisherContext>) -> Self {
        Self { context, kind: PodField::DeletionCost, observed: None, list_refusals: 0, lease: None }
    }

    async fn read(&self) -> Result<ObjectMeta, RequestError> {
        let PublisherContext { server, pod, .. } = &*self.context;
        let read =
            async |client| Api::<Pod>::namespaced(client, &pod.namespace).get_metadata(&pod.name).await;
        Ok(server.send_request(read).await?.metadata)
    }

    /// Patches a pod's metadata. Fails with a conflict if the pod has changed since `observed` was read.
    async fn write(
        &self,
        name: &str,
        observed: &ObjectMeta,
        mut change: Value,
    ) -> Result<ObjectMeta, RequestError> {
        let PublisherContext { server, pod, .. } = &*self.context;
        change["resourceVersion"] = json!(observed.resource_version);
        let patch = Patch::Merge(json!({"metadata": change}));
        let write = async |client| {
            let pods = Api::<PodMetadata>::namespaced(client, &pod.namespace);
            pods.patch_status(name, &PatchParams::default(), &patch).await
        };
        Ok(server.send_write(self.publisher_name(), write).await?.metadata)
    }

    async fn reconcile_own_pod(&mut self, desired: DesiredState) -> Result<(), RequestError> {
        let cached = match self.kind {
            PodField::Label(_) => self.observed.take(),
            // Read the pod again, because writing the label has changed its resource version.
            PodField::DeletionCost => None,
        };
        let change = |observed: &ObjectMeta| self.kind.needed_patch(observed, &self.context, desired);
        let write =
            async |observed: &ObjectMeta, change| self.write(&self.context.pod.name, observed, change).await;
        self.observed = Some(read_modify_write(cached, async || self.read().await, change, write).await?);
        Ok(())
    }

    /// Removes the label from every other pod that has it for this election with an older term.
    async fn remove_stale_labels(&self, term: Term) -> Result<(), RequestError> {
        let PodField::Label(keys) = &self.kind else { return Ok(()) };
        let LabelKeys { label: key, term: term_key, .. } = keys;
        let PublisherContext { server, pod, election, recorder, .. } = &*self.context;
        let selector = ListParams::default().labels(&format!("{key}={LEADER_LABEL_VALUE}"));
        let list =
            async |client| Api::<Pod>::namespaced(client, &pod.namespace).list_metadata(&selector).await;

        for other in server.send_request(list).await?.items {
            let meta = other.metadata;
            let name = meta.name.clone().unwrap_or_default();
            if name == pod.name || !keys.is_same_election(&meta, &self.context) {
                continue;
            }
            match term_of(&meta, term_key) {
                Some(newer) if newer > term => {
                    return Err(newer_term_error(&format!("the pod {name}"), newer, term));
                }
                Some(_) | None => {}
            }

            let change = json!({"labels": {key: null}, "annotations": {term_key: term.to_string()}});
            match self.write(&name, &meta, change).await {
                Ok(_) => {
                    tracing::info!(%election, term, pod = name, "removed an outdated leader label from another pod");
                    recorder.record(election, PodEvent::StaleLabelRepaired { pod: name });
                }
                // The pod is gone.
                Err(error) if error.kind == PublisherErrorKind::Missing => {}
                Err(error) => return Err(error),
            }
        }

        Ok(())
    }
}

impl Publisher for PodPublisher {
    fn publisher_name(&self) -> PublisherName {
        match self.kind {
            PodField::Label(_) => PublisherName::PodLabel,
            PodField::DeletionCost => PublisherName::PodDeletionCost,
        }
    }

    async fn reconcile(&mut self, desired: DesiredState) -> Result<(), RequestError> {
        let lease = self.lease.as_ref().map(|lease| *lease.borrow());
        if let (DesiredState::NotLeader(_), Some(DesiredState::Leader(term))) = (desired, lease) {
            self.reconcile_own_pod(desired).await?;
            // Remove a deposed leader's label even while this pod's work is not ready. A failure must not
            // hold up a handover: the repair is repeated, and its error reported, when the work is ready.
            let _ = self.remove_stale_labels(term).await;
            return Ok(());
        }

        // Unlabel other pods first, because two labelled pods are worse than none. Without the permission to
        // list pods, this pod still gets the label.
        let repaired = match desired {
            DesiredState::Leader(term) => self.remove_stale_labels(term).await,
            DesiredState::NotLeader(_) => Ok(()),
        };
        match &repaired {
            Ok(()) if matches!(desired, DesiredState::Leader(_)) => self.list_refusals = 0,
            Ok(()) => {}
            Err(error) if error.kind == PublisherErrorKind::Forbidden => {
                self.list_refusals = (self.list_refusals + 1).min(MAX_LIST_REFUSALS);
                if self.list_refusals < MAX_LIST_REFUSALS {
                    return repaired;
                }
            }
            Err(_) => return repaired,
        }

        self.reconcile_own_pod(desired).await.and(repaired)
    }

    fn clear_cache(&mut self) {
        self.observed = None;
    }

    fn resync_interval(&self) -> Duration {
        self.context.ttl.max(MIN_RESYNC_INTERVAL)
    }
}

impl LabelKeys {
    /// Whether the pod's label and term belong to this candidate's election.
    fn is_same_election(&self, pod: &ObjectMeta, context: &PublisherContext) -> bool {
        let annotation = |key| map_value(pod.annotations.as_ref(), key);
        annotation(&self.election) == Some(&context.election)
            && !context.voters.is_foreign(annotation(&self.voters))
    }

    /// The metadata patch that sets the label to `value` or removes it, with all annotations.
    fn patch(&self, value: Option<&str>, term: Term, context: &PublisherContext) -> Value {
        json!({"labels": {&self.label: value}, "annotations": {
            &self.term: term.to_string(),
            &self.election: context.election,
            &self.voters: context.voters.annotation(),
        }})
    }
}

impl PodField {
    /// The metadata patch for this pod; `None` if no write is needed.
    fn needed_patch(
        &self,
        observed: &ObjectMeta,
        context: &PublisherContext,
        desired: DesiredState,
    ) -> Result<Option<Value>, RequestError> {
        let Self::Label(keys) = self else {
            let is_set =
                map_value(observed.annotations.as_ref(), DELETION_COST) == Some(LEADER_DELETION_COST);
            return Ok(match desired {
                DesiredState::Leader(_) if !is_set => {
                    Some(json!({"annotations": {DELETION_COST: LEADER_DELETION_COST}}))
                }
                DesiredState::NotLeader(_) if is_set => Some(json!({"annotations": {DELETION_COST: null}})),
                DesiredState::Leader(_) | DesiredState::NotLeader(_) => None,
            });
        };

        let key = &keys.label;
        let is_set = map_value(observed.labels.as_ref(), key) == Some(LEADER_LABEL_VALUE);
        // Compare only the names here. Other voters on this pod are those from before a restart of its container.
        let annotated_election = map_value(observed.annotations.as_ref(), &keys.election);
        if is_set && annotated_election.is_some_and(|name| name != context.election) {
            let annotated_election = annotated_election.unwrap_or_default();
            let message = format!(
                "the election {annotated_election} marks this pod with {key} too: give each its own gates.podLabel.key"
            );
            return Err(RequestError::new(PublisherErrorKind::Foreign, message));
        }

        let newest = term_of(observed, &keys.term).filter(|_| keys.is_same_election(observed, context));
        match desired {
            DesiredState::Leader(term) => match newest {
                Some(newer) if newer > term => Err(newer_term_error("this pod", newer, term)),
                Some(same) if same == term && is_set => Ok(None),
                Some(_) | None => Ok(Some(keys.patch(Some(LEADER_LABEL_VALUE), term, context))),
            },
            DesiredState::NotLeader(None) => Ok(is_set.then(|| json!({"labels": {key: null}}))),
            // Write the term even if there is no label to remove. That changes the resource version, so a
            // delayed request to set the label fails.
            DesiredState::NotLeader(Some(term)) if is_set || newest < Some(term) => {
                Ok(Some(keys.patch(None, newest.unwrap_or_default().max(term), context)))
            }
            DesiredState::NotLeader(Some(_)) => Ok(None),
        }
    }
}
