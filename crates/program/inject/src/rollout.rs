//! Sets a rollout strategy that completes although only the leader is Ready.

use serde_json::{Value, json};

use crate::fields::{self, ShapeError};
use crate::record::InjectionRecord;
use crate::views::{ResourceMut, Strategy, WorkloadSpec};
use crate::workload::{Kind, Workload};
use crate::{Mode, Readiness, Report, Settings};

/// The largest replica count for which `maxUnavailable: 99%` rounds down to all pods but one.
const MAX_REPLICAS_TO_KEEP_ONE_OLD_POD: u64 = 100;
/// The annotation that makes Argo CD ignore the workload's health. With unready standbys it would show
/// Progressing for ever.
const IGNORE_HEALTH_ANNOTATION: &str = "argocd.argoproj.io/ignore-healthcheck";
/// The annotation that shows that the injection added [`IGNORE_HEALTH_ANNOTATION`]. A field in the
/// [`InjectionRecord`] would change the pod template, and so replace the pods.
const IGNORE_HEALTH_MARKER_ANNOTATION: &str = "quorate.dev/injected-annotation";

pub(crate) fn allow_unready_pods(
    workload: &mut Workload,
    settings: &Settings,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<(), ShapeError> {
    let spec = workload.spec();
    let mut changes = Vec::new();
    match workload.kind {
        Kind::Deployment => {
            if !spec.strategy().is_recreate() {
                changes.push(("strategy", deployment_strategy(spec, settings, report)));
            }
            changes.push(("progressDeadlineSeconds", i32::MAX.into()));
            report.change("no progress deadline: the Deployment would count as failed");
        }
        Kind::DaemonSet if spec.update_strategy().kind() == "OnDelete" => {}
        Kind::DaemonSet => {
            let strategy = replace_all_strategy(spec.update_strategy(), &0.into(), report);
            changes.push(("updateStrategy", strategy));
        }
        // A StatefulSet's rolling update would hang on the first unready standby, and its maxUnavailable
        // needs a feature gate. So use OnDelete.
        Kind::StatefulSet => {
            changes.push(("podManagementPolicy", "Parallel".into()));
            changes.push(("updateStrategy", json!({"type": "OnDelete"})));
            report.change(
                "podManagementPolicy: Parallel and updateStrategy: OnDelete, so that rollouts do not wait for \
                 standbys to be Ready",
            );
            report.warn(format!(
                "to roll out this and each later change, run `{}`",
                delete_pods_command(workload)
            ));
            if settings.has_rollout_trials() {
                report.warn("that deletes the last good pod, too: first delete one standby, and see that its successor gets Ready");
            }
        }
        Kind::Rollout => report.warn(
            "a step of the Rollout that waits for several Ready pods never ends: give --traffic leader instead of \
             --readiness leader",
        ),
        Kind::Job | Kind::CronJob | Kind::Pod => return Ok(()),
    }
    report.warn(
        "only one pod is ever Ready: `kubectl rollout status` and `helm --wait` may time out, and a \
         PodDisruptionBudget for these pods blocks drains. If that matters, give --traffic leader instead. \
         docs/reference/rollouts.md#check-a-rollout-in-a-pipeline has a check for pipelines",
    );

    let mut spec = workload.spec_mut()?;
    for (key, value) in changes {
        spec.field(key).replace_and_save(value, &mut record.former_spec);
    }

    if !workload.metadata().has_annotation(IGNORE_HEALTH_ANNOTATION) {
        workload.object.set_annotation(IGNORE_HEALTH_ANNOTATION, "true")?;
        workload.object.set_annotation(IGNORE_HEALTH_MARKER_ANNOTATION, IGNORE_HEALTH_ANNOTATION)?;
        report.change(format!(
            "Argo CD leaves it out of the application's health ({IGNORE_HEALTH_ANNOTATION})"
        ));
    }
    Ok(())
}

/// Removes the annotation for Argo CD, unless the workload's owner has set or changed it.
pub(crate) fn remove_annotation(workload: &mut Workload) {
    let metadata = workload.metadata();
    let is_added = metadata.annotation(IGNORE_HEALTH_MARKER_ANNOTATION) == Some(IGNORE_HEALTH_ANNOTATION)
        && metadata.annotation(IGNORE_HEALTH_ANNOTATION) == Some("true");
    let names: &[&str] = if is_added {
        &[IGNORE_HEALTH_MARKER_ANNOTATION, IGNORE_HEALTH_ANNOTATION]
    } else {
        &[IGNORE_HEALTH_MARKER_ANNOTATION]
    };
    workload.object.remove_annotations(names);
}

/// Advises the strategy that [`allow_unready_pods`] would set, because the injector cannot change the
/// workload.
pub(crate) fn warn_of_needed_strategy(workload: &Workload, settings: &Settings, report: &mut Report) {
    let strategy = match workload.kind {
        Kind::Deployment if can_keep_old_leader(workload.spec(), settings) => "maxUnavailable: 99%",
        Kind::Deployment | Kind::DaemonSet => "maxUnavailable: 100%",
        Kind::StatefulSet => "podManagementPolicy: Parallel and updateStrategy: OnDelete",
        Kind::Rollout | Kind::Pod => "a strategy that does not wait for standbys to be Ready",
        Kind::Job | Kind::CronJob => return,
    };
    report.warn(format!(
        "only one pod is ever Ready, so rollouts hang unless the workload has {strategy}, which the injector cannot \
         set. Under Argo CD the workload also needs the annotation {IGNORE_HEALTH_ANNOTATION}: \"true\". --traffic leader \
         needs no such change"
    ));
}

/// Whether a rollout can keep the old leader until a new pod is Ready. Without trials no new pod would get
/// Ready, and the rollout would hang.
fn can_keep_old_leader(spec: WorkloadSpec, settings: &Settings) -> bool {
    settings.has_rollout_trials() && spec.replica_count() <= MAX_REPLICAS_TO_KEEP_ONE_OLD_POD
}

fn deployment_strategy(spec: WorkloadSpec, settings: &Settings, report: &mut Report) -> Value {
    let surge = spec.strategy().max_surge();
    if !can_keep_old_leader(spec, settings) {
        return replace_all_strategy(spec.strategy(), surge, report);
    }
    report.change("a rollout keeps the old leader until a new pod is Ready (maxUnavailable: 99%)");
    // Keep a maxSurge of 0, because the cluster may have no room for an extra pod.
    let allows_surge = *surge != 0 && *surge != "0%";
    rolling_update("99%", &u8::from(allows_surge).into())
}

fn replace_all_strategy(former: Strategy, surge: &Value, report: &mut Report) -> Value {
    report.change("a rollout replaces all pods at once (maxUnavailable: 100%)");
    if former.max_unavailable() != "100%" {
        report.warn(
            "a rollout now deletes the last good pod before a new one is Ready: after a broken release nothing works \
             until you roll back",
        );
    }
    rolling_update("100%", surge)
}

fn rolling_update(unavailable: &str, surge: &Value) -> Value {
    let rolling = fields::without_nulls(&json!({"maxUnavailable": unavailable, "maxSurge": surge}));
    json!({"type": "RollingUpdate", "rollingUpdate": rolling})
}

fn delete_pods_command(workload: &Workload) -> String {
    let pods = workload.spec().selector().kubectl_flag().unwrap_or_else(|| format!("{}-0 …", workload.name));
    format!("kubectl delete pods {pods}{}", workload.namespace_flag())
}

/// Warns that a canary of an Argo Rollout can take all the work: a trial gives the lease to the new revision,
/// however few pods it has.
pub(crate) fn warn_of_canaries(workload: &Workload, settings: &Settings, report: &mut Report) {
    if workload.kind == Kind::Rollout && settings.mode != Mode::Agent {
        report.warn(
            "canary and preview pods are in the same election: one that leads does all the work, whatever its weight",
        );
    }
}

/// Whether the candidate's command has the derived `--revision`, which trials need.
pub(crate) fn has_revision(workload: &Workload) -> bool {
    let mut words = workload.pod().containers().flat_map(|container| fields::strings(container.command()));
    words.any(|word| word.starts_with("--revision=$("))
}

/// Warns that the first rollout with revisions has no trial. A leader without a revision could be in another
/// cluster, so the new pods must not interrupt it.
pub(crate) fn warn_of_rollout_without_trial(settings: &Settings, report: &mut Report) {
    if settings.readiness != Readiness::Leader {
        report.warn(
            "its present pods have no revision, so this one rollout has no trial unless `cluster` is set. Change \
             nothing else with it, and wait until the old pods are gone",
        );
    }
}
