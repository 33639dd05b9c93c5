//! Checks whether the pods that a workload has would work alongside its new leader, because they have no
//! candidate or are in another election.

use crate::effective_election::{EffectiveElection, KEY_PREFIX_VARIABLE, KeyPrefix};
use crate::injected_workload::InjectedWorkload;
use crate::record::InjectionRecord;
use crate::workload::{Kind, Workload};
use crate::{Refusal, Report, Settings, guard, injector_annotations};

/// Warns of old pods that would keep working. Fails if their key prefix would change, or if `--replicas` would
/// add pods without a candidate to a live workload. `before` is the workload as it was read, and `former` the
/// record that it had.
pub(crate) fn check(
    before: &Workload,
    former: Option<&InjectionRecord>,
    now: InjectedWorkload,
    settings: &Settings,
    report: &mut Report,
) -> Result<(), Refusal> {
    let new = EffectiveElection::of(now);
    // Applying the original manifest may have removed the candidate, and left its record.
    let former = former.filter(|_| guard::has_candidate(before.template().raw()));
    let old = former.map(|record| EffectiveElection::of(InjectedWorkload { workload: before, record }));
    let old_prefix = match &old {
        Some(old) => Some(old.key_prefix.clone()),
        None => injector_annotations::key_prefix_of_running_pods(before, now.record),
    };
    if let Some(old_prefix) = old_prefix.filter(|prefix| prefix.may_differ_from(&new.key_prefix)) {
        return match remedy(before, settings, report) {
            Some(remedy) => Err(prefix_refusal(before, &old_prefix, &new.key_prefix, remedy)),
            None => Ok(()),
        };
    }

    let is_agent = now.record.is_agent();
    // During a change of voters, old and new pods share one election.
    let has_other_voters = |old: &EffectiveElection| {
        old.voters != new.voters && settings.options.former_voters().next().is_none()
    };
    let difference = match &old {
        // No warning when an agent is first added: the application itself decides what to do without a lease.
        None if is_agent => return Ok(()),
        None => "the existing pods have no candidate",
        Some(old) if old.name != new.name => "the existing pods are in a different election",
        Some(old) if has_other_voters(old) && is_agent => "the existing pods use different voters",
        Some(old) if has_other_voters(old) => "the existing pods are in a different election",
        Some(old) if old.file != new.file => {
            "the existing pods read another configuration file, which may have other voters or another key prefix"
        }
        Some(old) if old.key_prefix == KeyPrefix::OfFile && new.key_prefix == KeyPrefix::Default => {
            "the existing pods have the key prefix of their release or configuration file, and the new pods have \
             the default, quorate. If those differ"
        }
        Some(old) if old.key_prefix == KeyPrefix::Default && new.key_prefix == KeyPrefix::OfFile => {
            "the existing pods have the default key prefix, quorate, and the new pods have that of their release \
             or configuration file. If those differ"
        }
        Some(_) => return Ok(()),
    };
    let Some(remedy) = remedy(before, settings, report) else { return Ok(()) };

    if adds_old_pods(before, settings) && former.is_none() && before.is_live() {
        return Err(Refusal::MoreOldPods { remedy });
    }
    let consequence = format!(
        "during this rollout the old pods keep working alongside the new leader. To avoid that, {remedy}"
    );
    if former.is_some() || before.is_live() {
        report.warn(format!("{difference}: {consequence}"));
    } else if before.kind == Kind::Deployment {
        report.remark(format!(
            "if it is deployed already without a candidate, as after an apply that missed inject, the old pods keep \
             working alongside the new leader. Kubernetes even scales them up to the new number of replicas before it \
             replaces them. To avoid that, {remedy}"
        ));
    } else {
        report.remark(format!("if it is deployed already, {consequence}"));
    }
    Ok(())
}

/// More replicas mean more old pods, because a Deployment scales up its old revision first, whatever its
/// strategy.
fn adds_old_pods(before: &Workload, settings: &Settings) -> bool {
    let replicas = before.spec().replica_count();
    before.has_replicas() && settings.replicas.is_some_and(|desired| u64::from(desired) > replicas)
}

/// How to stop the old pods first. `None` if no old pod can run next to a new one.
fn remedy(before: &Workload, settings: &Settings, report: &mut Report) -> Option<String> {
    let named = before.kubectl_arguments();
    let replicas = before.spec().replica_count();
    Some(match before.kind {
        Kind::Job | Kind::Pod => return None,
        _ if before.has_replicas() && settings.replicas == Some(0) => {
            report.remark("wait until its pods are gone before you scale it up again");
            return None;
        }
        _ if before.is_fully_scaled_down() => {
            report.remark(if before.is_live() || settings.replicas.is_none() {
                "it is scaled to 0. Terminating pods do not show here, so make sure that they are gone"
            } else {
                "--replicas overrides the 0 in this manifest. If old pods run, first apply it with --replicas 0, and \
                 wait until they are gone"
            });
            return None;
        }
        _ if replicas == 0 => "wait until they are gone".to_owned(),
        _ if before.spec().strategy().is_recreate() && !adds_old_pods(before, settings) => return None,
        // A pipeline would undo `kubectl scale`.
        _ if before.has_replicas() && !before.is_live() && settings.replicas.is_some() => {
            "first apply it with --replicas 0, and wait until the pods are gone".to_owned()
        }
        Kind::Deployment | Kind::StatefulSet | Kind::Rollout => format!(
            "first run `kubectl scale {named} --replicas 0`, wait until they are gone, and give --replicas {}",
            settings.replicas.map_or(replicas.max(2), u64::from)
        ),
        Kind::DaemonSet => format!("first run `kubectl delete {named} --cascade=foreground`"),
        Kind::CronJob => "apply this while none of its Jobs runs".to_owned(),
    })
}

fn prefix_refusal(before: &Workload, old: &KeyPrefix, new: &KeyPrefix, mut remedy: String) -> Refusal {
    // Only a workload that is read from the cluster can show that it is scaled to 0.
    if !(before.is_live() && before.has_replicas()) {
        remedy.push_str(
            ". This file does not show that the pods are gone, so then inject the original manifest, which \
             --remove restores",
        );
    }
    let keep = match old {
        KeyPrefix::Given(prefix) if prefix.starts_with('<') => "keep --mode and --container".into(),
        KeyPrefix::Given(prefix) => format!("give --options '--key-prefix {prefix}'"),
        KeyPrefix::OfFile | KeyPrefix::Default => {
            format!("give the candidate neither --key-prefix nor {KEY_PREFIX_VARIABLE}")
        }
    };
    Refusal::KeyPrefixChanged { old: old.describe(), new: new.describe(), keep, remedy }
}
