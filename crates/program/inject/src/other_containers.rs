//! Makes the trial of a new revision wait for the other containers of the pod.
//!
//! If a release breaks only another container, the work succeeds in a pod that never gets Ready. The
//! candidate cannot read the pod's status, so it repeats one network probe of each container.
//! `charts/quorate/templates/_work-handlers.tpl` chooses the same probes.

use crate::handlers::{self, Options};
use crate::views::{Container, HandlerKind, PodSpec};
use crate::{Report, Settings};

pub(crate) const OTHER_PROBE_FLAG: &str = "--other-container-probe";

/// The probes in order of preference: the best indicator of the pod's readiness comes first.
const PROBES: [HandlerKind; 3] =
    [HandlerKind::ReadinessProbe, HandlerKind::StartupProbe, HandlerKind::LivenessProbe];

/// Returns an option for each other container that has a usable probe, and warns of containers without such a
/// probe.
pub(crate) fn probe_options(
    pod: PodSpec,
    work: Container,
    settings: &Settings,
    report: &mut Report,
) -> Options {
    if settings.options.has(OTHER_PROBE_FLAG) {
        return Options::new();
    }

    let others = pod.running_containers().filter(|other| other.name() != work.name());
    let mut options = Options::new();
    for container in others {
        let name = container.name();
        if let Some((kind, json, warnings)) = usable_probe(container, settings) {
            report.change(format!("the work is ready only after the {kind} of container {name} has passed"));
            for warning in warnings {
                report.warn(format!("in a trial, the {kind} of container {name} {warning}"));
            }
            options.push((OTHER_PROBE_FLAG, json));
        } else {
            report.warn(format!(
                "a trial cannot see whether container {name} runs: a release that breaks only this container still takes over the work. \
                 Give it a probe by httpGet, tcpSocket or grpc"
            ));
        }
    }
    options
}

fn usable_probe(container: Container, settings: &Settings) -> Option<(HandlerKind, String, Vec<String>)> {
    PROBES.into_iter().find_map(|kind| {
        // Only a network request can be repeated. An `exec` probe would run in the wrong container.
        let probe = container.handler(kind).filter(|probe| probe.request().is_some())?;
        let (json, warnings) = handlers::handler_json(kind, probe, container).ok()?;
        (settings.validate_handler)(OTHER_PROBE_FLAG, &json).ok().map(|()| (kind, json, warnings))
    })
}
