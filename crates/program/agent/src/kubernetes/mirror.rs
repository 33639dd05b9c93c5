//! A Lease that shows who leads, for `kubectl get lease` and tools that count Leases. No election depends on it.
//!
//! Written at transitions and once per TTL. A write never replaces a newer term or resource version. A Lease
//! without Quorate's mirror label is another program's lock, and is left alone.

use std::rc::Rc;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::ObjectMeta;
use quorate_runtime::GateName;

use super::GateContext;
use super::follow::{DesiredObject, Publisher};
use super::object::{TERM, annotations, belongs_to, check_owner, publish, term_of, wall_time};
use super::server::RequestError;

const IS_MIRROR: (&str, &str) = ("quorate.dev/mirror", "true");

pub(super) struct Mirror {
    context: Rc<GateContext>,
    name: String,
    seen: Option<Lease>,
    /// The desired state at the time when `seen` was cached.
    made: Option<DesiredObject>,
}

impl Mirror {
    pub(super) fn new(context: Rc<GateContext>, name: String) -> Self {
        Self { context, name, seen: None, made: None }
    }

    /// Builds a Kubernetes Lease without a holder. `acquireTime` is set so that the write usually conflicts if
    /// another program has just created a Lease of this name as its own lock. A lock that names a holder is
    /// recognised as foreign.
    fn lease(&self) -> Lease {
        let metadata = ObjectMeta {
            name: Some(self.name.clone()),
            namespace: Some(self.context.pod.namespace.clone()),
            labels: Some([(IS_MIRROR.0.to_owned(), IS_MIRROR.1.to_owned())].into()),
            ..ObjectMeta::default()
        };
        let acquire_time = Some(MicroTime(wall_time()));
        Lease { metadata, spec: Some(LeaseSpec { acquire_time, ..LeaseSpec::default() }) }
    }

    /// The Lease to write; `None` if no write is needed.
    fn change(&self, seen: &Lease, wanted: DesiredObject) -> Result<Option<Lease>, RequestError> {
        let GateContext { election, identity, pod, ttl, .. } = &*self.context;
        let what = format!("the Lease {}", self.name);
        let before = seen.spec.clone().unwrap_or_default();
        let written = term_of(&seen.metadata, TERM);
        let names_us = before.holder_identity.as_ref() == Some(identity);
        let (term, holder) = match wanted {
            DesiredObject::Leader(term) => (term, Some(identity.clone())),
            DesiredObject::NotLeader(Some(term)) if names_us && written <= Some(term) => (term, None),
            DesiredObject::NotLeader(None) if names_us => (written.unwrap_or_default(), None),
            DesiredObject::NotLeader(_) => return Ok(None),
        };
        let names_somebody = before.holder_identity.as_ref().is_some_and(|holder| !holder.is_empty());
        check_owner(&seen.metadata, &what, election, IS_MIRROR, names_somebody, term)?;
        let now = Some(MicroTime(wall_time()));
        let is_new = holder.is_some() && written != Some(term);
        let transitions = before.lease_transitions.unwrap_or_default();
        let spec = LeaseSpec {
            acquire_time: if is_new { now.clone() } else { before.acquire_time },
            holder_identity: holder,
            lease_duration_seconds: Some(i32::try_from(ttl.as_secs().max(1)).unwrap_or(i32::MAX)),
            // Do not count the first holder of a new Lease in `leaseTransitions`.
            lease_transitions: Some(transitions + i32::from(is_new && written.is_some())),
            renew_time: now,
            ..LeaseSpec::default()
        };
        let mut lease = self.lease();
        lease.metadata.resource_version.clone_from(&seen.metadata.resource_version);
        lease.metadata.annotations = Some(annotations(&self.context, term));
        // Make the leader's pod the owner, so that Kubernetes deletes the Lease with that pod unless a new leader
        // takes it over.
        lease.metadata.owner_references = belongs_to("Pod", &pod.name, pod.uid.as_deref());
        lease.spec = Some(spec);
        Ok(Some(lease))
    }
}

impl Publisher for Mirror {
    fn gate(&self) -> GateName {
        GateName::LeaseMirror
    }

    async fn reconcile(&mut self, wanted: DesiredObject) -> Result<(), RequestError> {
        // Drop the cache in a new term, because other leaders may have written meanwhile.
        if self.made.replace(wanted) != Some(wanted) && matches!(wanted, DesiredObject::Leader(_)) {
            self.seen = None;
        }
        let known = self.seen.take();
        let object = (&*self.context, GateName::LeaseMirror, self.name.as_str());
        let blank = || self.lease();
        let change = |seen: &Lease| self.change(seen, wanted);
        self.seen = publish(object, known, wanted, blank, change).await?;
        Ok(())
    }

    fn forget(&mut self) {
        self.seen = None;
    }

    fn resync_interval(&self) -> Duration {
        self.context.ttl
    }

    fn begin_resync(&mut self) {
        // Keep the cached Lease: if another client has written since, the next write fails with a conflict.
    }
}
