//! How the work ends: its stop signal, its time to stop, and the fields that now apply to the candidate as
//! well.

use serde_json::Value;

use crate::record::InjectionRecord;
use crate::views::{Container, ContainerMut, Handler, HandlerKind, JobSpec, PodSpec};
use crate::{Mode, Report, Settings, fields, image};

pub(crate) const DRAIN_TIMEOUT_VARIABLE: &str = "QUORATE_TIMING_DRAIN_TIMEOUT";
/// The signal that stops a candidate cleanly.
pub(crate) const CANDIDATE_STOP_SIGNAL: &str = "SIGTERM";

/// The part of the pod's grace period that is reserved for releasing the lease after the work had to be
/// killed.
const LEASE_RELEASE_SECONDS: u64 = 2;
/// The largest `timing.drainTimeout`.
const MAX_DRAIN_SECONDS: u64 = 3600;

/// The work's time to stop: the pod's grace period, less the time to release the lease.
pub(crate) fn drain_seconds(pod: PodSpec, work: Container, settings: &Settings) -> u64 {
    // With `--promote` the kubelet runs preStop before it signals the candidate, so the hook's sleep uses up
    // part of the grace period.
    let is_hook_first = settings.mode == Mode::Exec && settings.options.promotes();
    let grace =
        grace_seconds(pod).saturating_sub(if is_hook_first { pre_stop_sleep_seconds(work) } else { 0 });
    grace.saturating_sub(LEASE_RELEASE_SECONDS).max(grace / 2).min(MAX_DRAIN_SECONDS)
}

fn grace_seconds(pod: PodSpec) -> u64 {
    pod.termination_grace_period_seconds().unwrap_or(30)
}

fn pre_stop_sleep_seconds(work: Container) -> u64 {
    work.handler(HandlerKind::PreStop).and_then(Handler::sleep_seconds).unwrap_or(0)
}

/// The value of `--stop-signal`, if the container or its image names a signal.
pub(crate) fn stop_signal(
    work: Container,
    settings: &Settings,
    container: &mut ContainerMut,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Option<String> {
    let is_given = settings.options.has("--stop-signal");
    let Some(signal) = work.stop_signal() else {
        if !is_given && record.image.is_none() {
            report.change(
                "the work is stopped by SIGTERM; if its image has another STOPSIGNAL, give --options '--stop-signal NAME'",
            );
        }
        return signal_of_image(settings, record, report);
    };

    // Set stopSignal instead of removing it, or the candidate would get the image's STOPSIGNAL.
    record.replace_in_lifecycle(container, "stopSignal", CANDIDATE_STOP_SIGNAL.into());
    if is_given {
        report.change("--stop-signal replaces its stopSignal");
        return None;
    }
    usable_signal("stopSignal", signal, report)
}

/// The value of `--stop-signal`, if the image was read and has a `STOPSIGNAL`.
fn signal_of_image(settings: &Settings, record: &InjectionRecord, report: &mut Report) -> Option<String> {
    let signal = record.image.as_ref()?.config.stop_signal.as_deref()?;
    if settings.options.has("--stop-signal") {
        report.change("--stop-signal replaces its image's STOPSIGNAL");
        return None;
    }
    usable_signal("image's STOPSIGNAL", signal, report)
}

fn usable_signal(field: &str, signal: &str, report: &mut Report) -> Option<String> {
    let usable = image::signal_name(signal).filter(|name| !["SIGKILL", "SIGSTOP"].contains(&name.as_str()));
    let signal = signal.escape_default();
    if usable.is_some() {
        report.change(format!("the candidate stops the work by its {field} {signal}"));
    } else {
        report.warn(format!(
            "the candidate cannot stop work by its {field} {signal}, and sends SIGTERM: for another signal give \
             --options '--stop-signal NAME'"
        ));
    }
    usable
}

/// Warns of each field whose meaning changes because the container now also runs a candidate.
pub(crate) fn warn_of_changes(pod: PodSpec, work: Container, settings: &Settings, report: &mut Report) {
    let grace = grace_seconds(pod);
    let drain = drain_seconds(pod, work, settings);
    if work.env().has(DRAIN_TIMEOUT_VARIABLE) {
        report.warn(format!(
            "the container sets {DRAIN_TIMEOUT_VARIABLE}: keep it at or below {drain}s, or the kubelet may kill the candidate \
             before it has released the lease (terminationGracePeriodSeconds is {grace})"
        ));
    } else if grace > MAX_DRAIN_SECONDS + LEASE_RELEASE_SECONDS && drain == MAX_DRAIN_SECONDS {
        report.warn(format!(
            "terminationGracePeriodSeconds is {grace}, but the work gets at most an hour to stop"
        ));
    } else if !settings.options.promotes() && pre_stop_sleep_seconds(work) >= drain.max(1) {
        report.warn(format!(
            "the preStop hook sleeps for {} s, and hook and work together have {drain} s to stop: raise \
             terminationGracePeriodSeconds",
            pre_stop_sleep_seconds(work)
        ));
    }

    for kind in [HandlerKind::StartupProbe, HandlerKind::LivenessProbe] {
        if work.handler(kind).and_then(Handler::termination_grace_period_seconds) > Some(grace) {
            report.warn(format!(
                "the terminationGracePeriodSeconds of the {kind} is longer than the pod's, and the work gets only \
                 {drain} s to stop: raise the pod's"
            ));
        }
    }

    if settings.options.promotes() && work.handler(HandlerKind::PreStop).is_some() {
        report.warn(
            "with --promote the kubelet runs the preStop hook, within the grace period and not at a handover: use \
             --demote for that",
        );
    }
    if work.termination_message_policy() == "FallbackToLogsOnError" {
        report.warn("terminationMessagePolicy: the end of the log also has lines of the candidate");
    }
}

/// Warns that the container's `restartPolicyRules` also apply to the candidate.
pub(crate) fn warn_of_restart_rules(work: Container, is_job: bool, report: &mut Report) {
    if is_job {
        warn_of_exit_code_rules("restartPolicyRules", work.restart_policy_rules(), "exitCodes", report);
    } else if !work.restart_policy_rules().is_empty() {
        report
            .warn("restartPolicyRules also see the candidate's own exit codes, such as 75 for a lost lease");
    }
}

/// Warns that the `rules` in `field`, which list exit codes under `key`, also see those of a job's candidate.
fn warn_of_exit_code_rules(field: &str, rules: &[Value], key: &str, report: &mut Report) {
    if rules.is_empty() {
        return;
    }
    let lists =
        |code: u8| rules.iter().any(|rule| fields::items(&rule[key]["values"]).contains(&code.into()));
    let missed = if lists(75) && !lists(124) {
        ". So the rule on 75 misses a lost lease: add 124 if it is also meant for a job that has begun"
    } else {
        ""
    };
    report.warn(format!(
        "the rules of {field} also see the candidate's own exit codes: 75 if the job never began, and 124 if it was \
         stopped, as after a lost lease{missed}"
    ));
}

/// Warns of a Job's deadline and failure policy, which now also apply to the candidate.
pub(crate) fn warn_of_job_limits(job: JobSpec, report: &mut Report) {
    if job.active_deadline_seconds().or(job.pod().active_deadline_seconds()).is_some() {
        report.warn("activeDeadlineSeconds also counts the time for which a pod waits for the lease");
    }
    warn_of_exit_code_rules("podFailurePolicy", job.pod_failure_rules(), "onExitCodes", report);
}
