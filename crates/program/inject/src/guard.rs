//! Decides whether a pod is guarded, is refused, or gets a candidate. `quorate inject` and the injector both
//! follow this rule, and `charts/quorate/templates/injector/policy.yaml` repeats its first part.
//!
//! - A pod is guarded if Quorate has written its candidate, or if the command of its only container begins
//!   with `quorate exec`. A word in a script or a mounted file proves nothing.
//! - A pod with any other `quorate exec` that may be a service is refused, and so is a voter.
//! - Every other pod gets a candidate.

use serde_json::Value;

use crate::candidate::{CONFIGURATION_DIRECTORY, CONTAINER_AND_PORT_NAME, PROGRAM_PATH};
use crate::nested_exec::{self, is_quorate};
use crate::record::InjectionRecord;
use crate::views::{Container, PodSpec, PodTemplate};
use crate::{Mode, Refusal, fields};

/// Where the chart mounts the scripts of a bundled voter.
const VOTER_DIRECTORY: &str = "/etc/quorate-voter";

/// Whether a pod or a pod template is guarded, so that it needs no further candidate.
#[must_use]
pub fn has_candidate(pod: &Value) -> bool {
    let record = InjectionRecord::of(PodTemplate(pod)).ok().flatten();
    let spec = PodTemplate(pod).spec();
    let is_wrapped_by_quorate = |container: Container| {
        let is_injected = record.as_ref().is_some_and(|record| record.container == container.name());
        let is_of_chart = container.name() == "work" && spec.init_containers().has("install");
        container.command().first().is_some_and(|program| program == PROGRAM_PATH)
            && (is_injected || is_of_chart)
    };

    let has_guarding_container = spec.containers().any(|container| match quorate_command(container, false) {
        Some("exec") => spec.containers().count() == 1 || is_wrapped_by_quorate(container),
        Some("run") => container.name() == CONTAINER_AND_PORT_NAME,
        _ => false,
    });
    has_guarding_container
        || sidecars(spec).any(|container| match quorate_command(container, true) {
            Some("run") => true,
            // An agent guards no work by itself, so it counts only if an injection has asked for it.
            Some("agent") => container.name() == CONTAINER_AND_PORT_NAME && record.is_some(),
            _ => false,
        })
}

/// Fails if the pod is not guarded, and must not get a candidate either.
pub(crate) fn refuse_unclear_pod(pod: PodTemplate, mode: Mode) -> Result<(), Refusal> {
    if has_candidate(pod.raw()) {
        return Ok(());
    }
    if is_voter(pod.spec()) {
        return Err(Refusal::Voter);
    }
    // An ordinary init container has to end, so its `exec` is a job. An agent competes with no `exec`.
    let mut containers = pod.spec().running_containers().filter(|_| mode != Mode::Agent);
    containers.try_for_each(|container| nested_exec::refuse_service(container, container.command()))
}

/// Whether the pod is a voter, or a container of it is a candidate or an agent that does not count as a guard.
pub(crate) fn runs_quorate_service(pod: PodSpec) -> bool {
    is_voter(pod)
        || pod.running_containers().any(|container| {
            match quorate_command(container, container.is_sidecar()) {
                Some("exec") => nested_exec::refuse_service(container, container.command()).is_err(),
                command => matches!(command, Some("run" | "agent")),
            }
        })
}

fn sidecars(pod: PodSpec<'_>) -> impl Iterator<Item = Container<'_>> {
    pod.init_containers().filter(|container| container.is_sidecar())
}

fn is_voter(pod: PodSpec) -> bool {
    pod.containers().any(|container| has_mount(container, VOTER_DIRECTORY))
}

/// The command of `quorate` that is the container's own process, such as `exec`.
fn quorate_command(container: Container<'_>, is_sidecar: bool) -> Option<&str> {
    let mut words = fields::strings(container.command()).chain(fields::strings(container.args()));
    if !container.command().is_empty() {
        return words.next().filter(|program| is_quorate(program)).and_then(|_| words.next());
    }
    // Manifests from before 0.10.0 leave the program to the entry point of Quorate's image.
    let has_quorate_image = container.name() == CONTAINER_AND_PORT_NAME
        || is_sidecar && has_mount(container, CONFIGURATION_DIRECTORY);
    words.next().filter(|command| has_quorate_image && *command != "exec")
}

fn has_mount(container: Container, directory: &str) -> bool {
    container.volume_mounts().any(|mount| mount.mount_path() == directory)
}
