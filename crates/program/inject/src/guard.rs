//! Decides whether a pod is guarded, is refused, or gets a candidate. `quorate inject` and the injector both
//! follow this rule, and `charts/quorate/templates/injector/policy.yaml` repeats its first part.
//!
//! - A pod is guarded if Quorate has written its candidate, or if the command of its only container begins
//!   with `quorate exec`. Only Quorate's annotations show that it has written a candidate. A word in a script,
//!   a container's name or a mounted file proves nothing.
//! - A pod with any other `quorate exec` that may be a service is refused, and so is a voter.
//! - Every other pod gets a candidate.

use serde_json::Value;

use crate::candidate::{CONFIGURATION_DIRECTORY, CONTAINER_AND_PORT_NAME, PROGRAM_PATH};
use crate::nested_exec::{self, is_quorate};
use crate::record::InjectionRecord;
use crate::views::{Container, PodSpec, PodTemplate};
use crate::{ANNOTATION_PREFIX, Mode, Refusal, Report, fields};

/// Where the chart mounts the scripts of a bundled voter.
const VOTER_DIRECTORY: &str = "/etc/quorate-voter";

/// Whether a pod or a pod template is guarded, so that it needs no further candidate.
#[must_use]
pub fn has_candidate(pod: &Value) -> bool {
    let record = InjectionRecord::of(PodTemplate(pod)).ok().flatten();
    let spec = PodTemplate(pod).spec();
    let has_annotation =
        |name: &str| PodTemplate(pod).metadata().has_annotation(&format!("{ANNOTATION_PREFIX}{name}"));
    let is_of_chart =
        |container: Container, name| container.name() == name && has_annotation("configuration");
    let is_wrapped_by_quorate = |container: Container| {
        let is_injected = record.as_ref().is_some_and(|record| record.container == container.name());
        container.command().first().is_some_and(|program| program == PROGRAM_PATH)
            && (is_injected || is_of_chart(container, "work"))
    };

    let has_guarding_container = spec.containers().any(|container| match quorate_command(container) {
        Some("exec") => spec.containers().count() == 1 || is_wrapped_by_quorate(container),
        Some("run") => is_of_chart(container, CONTAINER_AND_PORT_NAME),
        _ => false,
    });
    has_guarding_container
        || sidecars(spec).any(|container| {
            let is_injected = container.name() == CONTAINER_AND_PORT_NAME && record.is_some();
            match quorate_command(container) {
                // The library chart names its sidecar and its annotation after its alias.
                Some("run") => is_injected || has_annotation(&format!("{}-configuration", container.name())),
                // An agent guards no work by itself, so it counts only if an injection has asked for it.
                Some("agent") => is_injected,
                _ => false,
            }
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
    let is_own_candidate = |container: Container| {
        container.name() == CONTAINER_AND_PORT_NAME && quorate_command(container) == Some("run")
    };
    if pod.spec().running_containers().any(is_own_candidate) {
        return Err(Refusal::OwnCandidate);
    }
    // An ordinary init container has to end, so its `exec` is a job. An agent competes with no `exec`.
    let mut containers = pod.spec().running_containers().filter(|_| mode != Mode::Agent);
    containers.try_for_each(|container| nested_exec::refuse_service(container, container.command()))
}

/// Warns of a candidate that does not count as a guard, because the work may wait for that one as well.
pub(crate) fn warn_of_own_candidate(pod: PodSpec, report: &mut Report) {
    if let Some(container) = pod.running_containers().find(|one| quorate_command(*one) == Some("run")) {
        report.warn(format!(
            "the container {} may be a candidate, too. If the work also waits for that one, it runs only while \
             one pod leads both elections: remove one of the candidates",
            container.name()
        ));
    }
}

/// Whether the pod is a voter, or has a hand-written candidate or agent. Such a pod is skipped unless it is named.
///
/// A skipped pod stays unguarded, so a container counts only if its command begins with `quorate exec`, or if it
/// mounts Quorate's configuration.
pub(crate) fn runs_quorate_service(pod: PodSpec) -> bool {
    is_voter(pod)
        || pod.running_containers().any(|container| {
            let has_service_exec = nested_exec::refuse_service(container, container.command()).is_err();
            let is_configured = has_mount(container, CONFIGURATION_DIRECTORY);
            match quorate_command(container) {
                Some("exec") => has_service_exec,
                Some("run" | "agent") => is_configured,
                _ => is_configured && has_service_exec,
            }
        })
}

fn sidecars(pod: PodSpec<'_>) -> impl Iterator<Item = Container<'_>> {
    pod.init_containers().filter(|container| container.is_sidecar())
}

fn is_voter(pod: PodSpec) -> bool {
    pod.containers().any(|container| has_mount(container, VOTER_DIRECTORY))
}

/// The command of `quorate` that the container's own process may be, such as `exec`.
fn quorate_command(container: Container<'_>) -> Option<&str> {
    let mut words = fields::strings(container.command()).chain(fields::strings(container.args()));
    if !container.command().is_empty() {
        return words.next().filter(|program| is_quorate(program)).and_then(|_| words.next());
    }
    // Manifests from before 0.10.0 leave the program to the entry point of Quorate's image.
    let may_have_quorate_image =
        container.name() == CONTAINER_AND_PORT_NAME || has_mount(container, CONFIGURATION_DIRECTORY);
    words.next().filter(|command| may_have_quorate_image && *command != "exec")
}

fn has_mount(container: Container, directory: &str) -> bool {
    container.volume_mounts().any(|mount| mount.mount_path() == directory)
}
