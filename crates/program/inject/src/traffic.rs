//! Adjusts the other objects for `--traffic leader`: Services and monitors that select by the leader label,
//! and the RBAC objects to set the label.
//!
//! This is a second pass, because a Service may precede its workload. Only objects that belong to a workload
//! edited in the first pass are touched. An annotation marks each changed or added object, so that the change
//! can be undone.

mod monitors;
mod rbac;
mod services;

use serde_json::Value;

use crate::neighbours::Neighbours;
use crate::record::InjectionRecord;
use crate::workload::{Kind, Workload};
use crate::{Error, PodGroup, Readiness, Report, earlier_settings, manifests};

/// The workloads, and the objects of earlier injections, that the first pass over the input has collected.
#[derive(Default)]
pub(crate) struct RelatedObjects {
    backends: Vec<Backend>,
    /// Kinds, namespaces and names of the objects that an injection has added.
    rbac_objects: Vec<rbac::RbacObjectId>,
    has_previously_edited_object: bool,
}

/// A workload, with the facts needed to update its Services, monitors and RBAC objects.
struct Backend {
    /// The workload as this run has edited it.
    workload: Workload,
    /// The description of the workload's injection after this run has edited the workload; `None` if it is
    /// not injected.
    record: Option<InjectionRecord>,
    /// The description of the workload's injection as found in the input; `None` if it was not injected.
    former_record: Option<InjectionRecord>,
    /// Whether the workload had 0 replicas in the input.
    was_scaled_down: bool,
    /// Which pods were Ready by the injection in the input; `None` if none is recognised.
    former_readiness: Option<Readiness>,
    /// Whether the workload was read from a cluster.
    is_live: bool,
    /// The index of the workload's report. `None` if the workload was skipped.
    report: Option<usize>,
    /// Whether a Service in the input selects the workload's pods.
    has_service: bool,
    /// A Service in the output that selects the leader label and ignores readiness.
    service_by_label_alone: Option<String>,
}

impl RelatedObjects {
    pub(crate) fn add_workload(&mut self, before: &Workload, after: Workload, report: Option<usize>) {
        let record = |workload: &Workload| InjectionRecord::of(workload.template()).ok().flatten();
        self.backends.push(Backend {
            record: record(&after),
            former_record: record(before),
            is_live: before.is_live(),
            was_scaled_down: before.spec().replicas() == Some(0),
            former_readiness: earlier_settings::recover(before).map(|settings| settings.readiness),
            workload: after,
            report,
            has_service: false,
            service_by_label_alone: None,
        });
    }

    pub(crate) fn add_other_object(&mut self, object: &Value) {
        self.rbac_objects.extend(rbac::rbac_object_id(object));
        self.has_previously_edited_object |=
            services::was_edited_by_inject(object) || monitors::was_edited_by_inject(object);
    }

    /// Updates the Services, monitors and RBAC objects in `text`. With `removes_all`, objects that an
    /// injection has changed are restored even if their workload is not in the input.
    pub(crate) fn apply(
        mut self,
        text: String,
        removes_all: bool,
        neighbours: &Neighbours,
        reports: &mut Vec<Report>,
    ) -> Result<String, Error> {
        let has_label =
            |backend: &Backend| backend.leader_label().is_some() || backend.former_leader_label().is_some();
        if !self.backends.iter().any(has_label)
            && self.rbac_objects.is_empty()
            && !self.has_previously_edited_object
        {
            return Ok(text);
        }

        let selecting: Vec<_> =
            self.backends.iter().map(|backend| neighbours.services(&backend.workload)).collect();
        let groups: Vec<_> = self.backends.iter().map(|backend| PodGroup::of(&backend.workload)).collect();
        let mut workloads = 0;
        let text = manifests::map_objects(&text, |object| {
            if Kind::of(object).is_some() {
                workloads += 1;
                return Ok(rbac::missing_rbac_objects(&self.backends[workloads - 1], &self.rbac_objects));
            }
            services::update(object, &mut self.backends, &groups, removes_all, reports);
            monitors::update(object, &self.backends, &selecting, neighbours, removes_all, reports);
            rbac::update(object, &self.backends, removes_all, reports);
            Ok(Vec::new())
        })?;

        for backend in &self.backends {
            if let Some(report) = backend.report.and_then(|index| reports.get_mut(index)) {
                rbac::report(backend, report);
                services::report(backend, report);
            }
        }
        Ok(text)
    }
}

impl Backend {
    /// The key of the leader label after this run's edit, if the workload uses that label.
    fn leader_label(&self) -> Option<&str> {
        self.record.as_ref()?.leader_label.as_deref()
    }

    /// The key of the leader label that the workload had in the input.
    fn former_leader_label(&self) -> Option<&str> {
        self.former_record.as_ref()?.leader_label.as_deref()
    }
}
