//! Adds a candidate to one pod, for the injector.
//!
//! Promise: the result equals what `quorate inject` makes of the workload's template. The pod is wrapped in a
//! stand-in workload, and changed by the same function. So a workload keeps its election when it moves
//! between `quorate inject` and the injector.

pub(crate) mod owner;

use serde_json::{Value, json};

use crate::record::InjectionRecord;
use crate::standbys::{InjectionTool, Standbys};
use crate::views::{Container, PodTemplate, Resource, View, WorkloadObject};
use crate::workload::{Kind, Workload};
use crate::{
    ImageConfig, Mode, Neighbours, PodGroup, Readiness, Refusal, Report, Settings, candidate, guard,
    injector_annotations, rollout,
};
pub use owner::Owner;

/// The name and configuration of the image from which an injected pod's command was read.
#[must_use]
pub fn recorded_image(pod: &Value) -> Option<(String, ImageConfig)> {
    let record = InjectionRecord::of(PodTemplate(pod)).ok()??;
    record.image.map(|image| (image.name, image.config))
}

/// A pod that is about to be created, and is to get a candidate.
pub struct Pod<'a> {
    original: &'a Value,
    owners: &'a [Value],
    /// A stand-in for the pod's workload, with the pod as its template.
    workload: Workload,
    settings: Settings,
}

/// A pod with its candidate.
#[derive(Debug)]
pub struct InjectedPod {
    /// The complete Pod object after the injection.
    pub pod: Value,
    /// The election's name, which may contain `$(POD_NAMESPACE)`. `None` for an agent.
    pub election: Option<String>,
    /// Warnings for the author of the workload.
    pub warnings: Vec<String>,
}

impl<'a> Pod<'a> {
    /// Prepares a pod for injection. `owners` are the objects that [`Owner::next`] has named, in that order.
    ///
    /// # Errors
    ///
    /// The pod may have a guard of its own, or its election can neither be derived from its owners nor is it
    /// named.
    pub fn new(pod: &'a Value, owners: &'a [Value], mut settings: Settings) -> Result<Self, Refusal> {
        guard::refuse_unclear_pod(PodTemplate(pod), settings.mode)?;
        let (kind, name) = match owner::workload(pod, owners) {
            Ok(workload) => workload,
            Err(_) if settings.election.is_some() || settings.mode == Mode::Agent => {
                owner::standalone_workload(pod)
            }
            Err(cause) => return Err(Refusal::UnknownElection(cause)),
        };
        let mut workload = Workload {
            kind,
            name: name.into(),
            namespace: pod.metadata().raw_namespace().as_str().map(Into::into),
            object: stand_in_manifest(kind, pod, owners),
        };
        if settings.containers.is_empty() {
            settings.containers = template_containers(PodTemplate(pod), controller(owners), settings.mode);
        }

        // Undo what is left of an earlier `quorate inject`. Applying the original manifest may have restored
        // only the command.
        if let Some(record) = InjectionRecord::undo(&mut workload)?.filter(|record| !record.is_agent()) {
            let work = PodTemplate(pod).spec().containers().named(&record.container);
            let command = work.map(Container::raw_command).cloned().unwrap_or_default();
            workload.container_mut(&record.container)?.command().replace(command);
        }
        Ok(Self { original: pod, owners, workload, settings })
    }

    /// The image whose configuration [`Self::inject`] needs.
    #[must_use]
    pub fn needed_image(&self) -> Option<String> {
        candidate::needed_image(&self.workload, &self.settings)
    }

    /// Whether a Service selects the pod. Only then does [`Self::inject`] need the other pods.
    #[must_use]
    pub fn has_service(&self, neighbours: &Neighbours) -> bool {
        !neighbours.services(&self.workload).is_empty()
    }

    /// Adds the candidate. `image` is the result of reading [`Self::needed_image`] from the registry.
    /// `other_pods` are the pods of the namespace, if known.
    ///
    /// # Errors
    ///
    /// `quorate inject` would refuse the workload. The message gives cause and remedy.
    pub fn inject(
        mut self,
        image: Option<Result<ImageConfig, String>>,
        neighbours: &Neighbours,
        other_pods: Option<&[PodGroup]>,
    ) -> Result<InjectedPod, Refusal> {
        let images = self.needed_image().zip(image);
        self.settings.images.extend(images);
        let Self { original, owners, mut workload, settings } = self;

        let mut report = Report::new(&workload);
        let record = candidate::add(&mut workload, &settings, &mut report)?;
        let is_used = |name: &&String| **name == record.container || record.clients.contains(name);
        if let Some(name) = settings.containers.iter().find(|name| !is_used(name)) {
            return Err(Refusal::UnknownContainer { name: name.clone() });
        }
        record.store(&mut workload)?;
        // A ReplicaSet has the annotations of its Deployment.
        let owners = owners.iter().map(Resource::metadata);
        injector_annotations::warn_of_misplaced_election(owners, &workload, &record, &mut report);

        if settings.readiness == Readiness::Leader {
            rollout::warn_of_needed_strategy(&workload, &settings, &mut report);
        }
        let services = &neighbours.services(&workload);
        let standbys = Standbys { workload: &workload, record: &record, neighbours, services };
        standbys.advise(&settings, InjectionTool::Injector, other_pods, &mut report);

        let mut pod = original.clone();
        for key in ["metadata", "spec"] {
            pod[key] = workload.template().raw()[key].clone();
        }
        let election = (!record.is_agent()).then_some(record.election);
        Ok(InjectedPod { pod, election, warnings: report.into_warnings() })
    }
}

/// The object that has created the pod, such as its `ReplicaSet`.
fn controller(owners: &[Value]) -> WorkloadObject<'_> {
    owners.first().map_or(WorkloadObject::empty(), WorkloadObject)
}

/// The manifest of the stand-in workload: the `spec` of the pod's controller, with the pod as its template.
fn stand_in_manifest(kind: Kind, pod: &Value, owners: &[Value]) -> Value {
    let mut spec = controller(owners).spec().raw().as_object().cloned().unwrap_or_default();
    if let Some(count) = owners.first().and_then(owner::desired_replicas) {
        spec.insert("replicas".into(), count.into());
    }
    // Copy a Rollout's strategy, because the warnings need the Services that it names.
    if let Some(rollout) = owners.get(1) {
        spec.insert("strategy".into(), WorkloadObject(rollout).spec().strategy().raw().clone());
    }
    spec.insert("template".into(), json!({"metadata": pod["metadata"], "spec": pod["spec"]}));

    match kind {
        Kind::CronJob => json!({"spec": {"jobTemplate": {"spec": spec}}}),
        _ => json!({"spec": spec}),
    }
}

/// The containers that `quorate inject` would choose from the owner's template, ignoring containers that
/// other webhooks have added. Empty if the choice is ambiguous.
fn template_containers(pod: PodTemplate, controller: WorkloadObject, mode: Mode) -> Vec<String> {
    let mut own = pod.spec().containers().names();
    own.retain(|name| controller.spec().template().spec().containers().has(name));
    if own.len() == 1 || mode == Mode::Agent { own } else { Vec::new() }
}
