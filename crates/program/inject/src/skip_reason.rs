//! Decides which workloads `quorate inject` leaves alone.

use crate::record::RECORD_ANNOTATION;
use crate::views::Metadata;
use crate::workload::{INJECT_KEY, Kind, Workload};
use crate::{Refusal, guard};

/// Why a workload is left alone.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum SkipReason {
    #[error(
        "its workloadRef takes the pod template from {kind}/{name}: inject that one. The Rollout's pods then get no \
         trials"
    )]
    WorkloadRef { kind: String, name: String },
    #[error("it has a candidate already")]
    HasCandidate,
    #[error("it is a voter, or one of its containers is a candidate or an agent")]
    RunsQuorate,
    #[error("another object controls it; inject that one, or name this one with --only")]
    Controlled,
    #[error("it has the annotation {INJECT_KEY}: disabled")]
    DisabledByAnnotation,
    #[error("it has the label {INJECT_KEY}: disabled")]
    DisabledByLabel,
    #[error("it is a hook of Helm; name it with --only to inject it")]
    HelmHook,
    #[error(
        "all its pods work at once. To inject a Rollout, give its pod template the label {INJECT_KEY}: enabled, or \
         name it with --only"
    )]
    UnlabelledRollout,
}

impl SkipReason {
    /// The reason to skip a workload, if any. Fails if `only` explicitly names a workload that cannot be
    /// injected.
    pub(crate) fn of(workload: &Workload, only: &[String]) -> Result<Option<Self>, Refusal> {
        if workload.kind == Kind::Rollout
            && let Some(other) = workload.spec().workload_ref()
        {
            let reason = Self::WorkloadRef {
                kind: other.kind().unwrap_or("Deployment").to_lowercase(),
                name: other.name().unwrap_or_default().into(),
            };
            // Fail only for `KIND/NAME`. A bare name may mean the Rollout's Deployment, which often has the
            // same name.
            let is_meant = only.iter().any(|name| name.contains('/') && workload.matches_name(name));
            return if is_meant { Err(Refusal::Skipped(reason)) } else { Ok(Some(reason)) };
        }

        if !has_record(workload) && guard::has_candidate(workload.template().raw()) {
            return Ok(Some(Self::HasCandidate));
        }
        Ok(if only.is_empty() { Self::unless_named(workload) } else { None })
    }

    /// The reason to skip the workload unless `--only` names it, if there is such a reason.
    fn unless_named(workload: &Workload) -> Option<Self> {
        if workload.metadata().has_controller() {
            Some(Self::Controlled)
        } else if has_record(workload) {
            None
        } else if has_annotation(workload, "disabled") {
            Some(Self::DisabledByAnnotation)
        } else if has_label(workload, "disabled") {
            Some(Self::DisabledByLabel)
        } else if has_opted_in(workload) {
            None
        } else if guard::runs_quorate_service(workload.pod()) {
            Some(Self::RunsQuorate)
        } else if workload.metadata().annotation("helm.sh/hook").is_some() {
            Some(Self::HelmHook)
        } else {
            (workload.kind == Kind::Rollout).then_some(Self::UnlabelledRollout)
        }
    }
}

/// Whether the workload asks for a candidate by its label or annotation.
pub(crate) fn has_opted_in(workload: &Workload) -> bool {
    has_label(workload, "enabled") || has_annotation(workload, "enabled")
}

fn has_label(workload: &Workload, setting: &str) -> bool {
    has_setting(workload, |metadata| metadata.label(INJECT_KEY), setting)
}

fn has_annotation(workload: &Workload, setting: &str) -> bool {
    has_setting(workload, |metadata| metadata.annotation(INJECT_KEY), setting)
}

/// Whether `read` finds `setting` in the metadata of the workload or of its pod template.
fn has_setting(workload: &Workload, read: fn(Metadata<'_>) -> Option<&str>, setting: &str) -> bool {
    let places = [workload.metadata(), workload.template().metadata()];
    places.into_iter().filter_map(read).any(|value| value.trim().eq_ignore_ascii_case(setting))
}

pub(crate) fn has_record(workload: &Workload) -> bool {
    workload.template().metadata().has_annotation(RECORD_ANNOTATION)
}
