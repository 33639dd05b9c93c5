//! Wraps the work's command in `quorate exec`, with options that take over the probes, hooks and stop signal
//! from the kubelet.

use serde_json::Value;

use super::parts::{PodParts, STATE_DIRECTORY};
use super::{PROGRAM_PATH, capabilities, command, once, options};
use crate::handlers::{self, Options};
use crate::record::InjectionRecord;
use crate::settings::Voters;
use crate::views::{ContainerMut, HandlerKind};
use crate::{Refusal, Report, health, nested_exec, other_containers, termination};

/// The default of `--min-ready`.
const MIN_READY_SECONDS: u64 = 5;

/// Wraps the command of the work's container, and returns the init container that copies the `quorate` binary
/// into the pod.
pub(super) fn wrap_work_container(
    parts: &PodParts,
    container: &mut ContainerMut,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<Value, Refusal> {
    let PodParts { pod, work, settings, .. } = *parts;
    let command = command::work_command(parts, record, report)?;
    nested_exec::check(work, &command, report)?;
    report.change(format!("container {} runs its command only while it leads (quorate exec)", work.name()));

    let mut derived = supervision_options(parts, container, record, report)?;
    if parts.original.is_job() && !settings.options.is_once() {
        derived.extend([("--on-exit", "exit".into()), ("--on-lost", "exit".into())]);
        report.change("a pod waits until no other pod runs the command, and exits with the command's code");
    }

    capabilities::allow_signals(parts, &command, container, record, report);
    let wrapper =
        [vec![PROGRAM_PATH.into(), "exec".into()], options(derived, settings, record), vec!["--".into()]];
    container.command().replace([wrapper.concat(), command].concat().into());
    container.ports().append(vec![parts.port()])?;
    container.volume_mounts().append(parts.mounts())?;
    // Replace the work's own probes, which would fail on a standby, where the command does not run.
    for (kind, probe) in parts.probes() {
        container.probe(kind).replace_and_save(probe, &mut record.former_container);
    }
    report.change(format!("its probes now go to the candidate, on port {}", parts.port));

    if pod.containers().count() > 1 {
        report.warn(
            "the other containers run in every pod; a probe of theirs that needs the work fails on standbys",
        );
    }
    if container.view().handler(HandlerKind::PostStart).is_some() {
        report.warn("the postStart hook runs on standbys, too, and ends the container if it fails there");
    }
    if work.resources().has_cpu_limit() || pod.resources().has_cpu_limit() {
        report.warn(
            "the candidate shares the CPU limit of the work: a throttled leader may lose its lease. Remove \
             resources.limits.cpu",
        );
    }
    Ok(parts.installer_container())
}

/// The options of `quorate exec` that follow from the workload, in the same order as in the chart's
/// `_exec-flags.tpl`.
fn supervision_options(
    parts: &PodParts,
    container: &mut ContainerMut,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<Options, Refusal> {
    let PodParts { original, pod, work, settings, .. } = *parts;
    let mut derived = probe_options(parts, report)?;
    if !settings.options.promotes() {
        derived.extend(handlers::move_hooks_to_options(work, settings, container, record, report)?);
    }
    if parts.revision().is_some() && settings.converts_probes {
        derived.extend(other_containers::probe_options(pod, work, settings, report));
    }
    if handlers::has_probe_or_hook(&derived, settings) {
        derived.push(("--probe-host", parts.pod_ip()));
    }

    let signal = termination::stop_signal(work, settings, container, record, report);
    derived.extend(signal.map(|signal| ("--stop-signal", signal)));
    // Exit when the work fails, so that Kubernetes shows the crash. That also holds with `--on-exit restart`,
    // which is meant for work that exits with 0. A Job gets `--on-exit` instead.
    if !original.is_job() && settings.options.value("--on-exit").is_none_or(|value| value == "restart") {
        derived.push(("--on-failure", "exit".into()));
    }
    if settings.options.is_once() {
        derived.extend(once::options(parts, report)?);
    }

    derived.push(("--state-dir", STATE_DIRECTORY.into()));
    if let Some(revision) = parts.revision() {
        derived.extend([("--revision", revision), ("--workload", original.default_election())]);
        let seconds = original.spec().min_ready_seconds().filter(|seconds| *seconds > MIN_READY_SECONDS);
        derived.extend(seconds.map(|seconds| ("--min-ready", format!("{seconds}s"))));
        report.change(if original.spec().strategy().is_recreate() {
            "the strategy Recreate deletes the old pods first, so a trial cannot save them: after a broken release \
             nothing works until you roll back (docs/kubernetes/rollouts.md)"
        } else {
            "the pods of a new revision are Ready only after its work has run (docs/kubernetes/rollouts.md)"
        });
        if may_need_cluster_name(parts) {
            report.remark(
                "if it also runs in another cluster, give each its own --options '--cluster NAME'. Otherwise a rollout \
                 in one may take the work from the other (docs/kubernetes/rollouts.md#several-clusters)",
            );
        }
    }

    termination::warn_of_changes(pod, work, settings, report);
    termination::warn_of_restart_rules(work, original.is_job() || settings.options.is_job(), report);
    if original.is_job() {
        termination::warn_of_job_limits(original.spec().job(), report);
    }
    Ok(derived)
}

/// The options that pass the work's probes to the candidate. With `--promote` or a `--health-*` flag, the
/// probes become a single health check.
fn probe_options(parts: &PodParts, report: &mut Report) -> Result<Options, Refusal> {
    let PodParts { work, settings, .. } = *parts;
    let cause = match settings.options.health_flag() {
        Some(flag) => flag,
        None if !settings.converts_probes => "--no-health",
        None if settings.options.promotes() => "--promote",
        None => return handlers::probe_options(work, settings, report),
    };
    let derived = health::options(work, settings, "localhost", report);
    if derived.is_empty() && settings.options.health_flag().is_some() && !settings.options.has_health_check()
    {
        return Err(Refusal::NoHealthCheck { flag: cause.into(), container: work.name().into() });
    }
    handlers::warn_of_replaced_probes(work, cause, report);
    Ok(derived)
}

/// Whether no cluster name is set, although another cluster could use the same voters. False for a chart
/// release, whose values set the name.
fn may_need_cluster_name(PodParts { work, settings, .. }: &PodParts) -> bool {
    let is_named = settings.options.has("--cluster") || work.env().has("QUORATE_CLUSTER");
    !is_named
        && matches!(&settings.voters, Voters::Own(urls) if !urls.iter().all(|url| is_cluster_local_url(url)))
}

/// Whether the first host of a voter's URL is a name that only its own cluster resolves.
fn is_cluster_local_url(url: &str) -> bool {
    let authority = url.split('/').nth(2).and_then(|authority| authority.rsplit('@').next());
    let host = authority.and_then(|hosts| hosts.split([':', ',', '?']).next()).unwrap_or_default();
    let labels: Vec<_> = host.trim_end_matches('.').split('.').collect();
    !host.starts_with('[') && matches!(labels[..], [_] | [.., "svc"] | [.., "svc", "cluster", "local"])
}
