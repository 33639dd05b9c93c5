//! `quorate inject`, a filter for manifests. The pods of each workload get a candidate, and the workload gets
//! an election.
//!
//! This crate contacts no cluster or registry, and reads no file. Replaced fields are saved in an annotation
//! of the pod template, and each injection first undoes the previous injection. So injection is idempotent,
//! and removal needs no flags.

mod candidate;
mod default_image;
mod earlier_settings;
mod edited_handlers;
mod effective_election;
mod fields;
mod guard;
mod handlers;
mod health;
mod image;
mod injected_workload;
mod injection;
mod injector_annotations;
mod live;
mod manifests;
mod neighbours;
mod nested_exec;
mod old_pods;
mod options;
mod other_containers;
mod other_kinds;
mod pod;
mod pod_group;
mod record;
mod refusal;
mod replicas;
mod report;
mod rollout;
mod selection;
mod settings;
mod skip_reason;
mod standbys;
mod termination;
#[cfg(test)]
mod tests;
mod traffic;
mod views;
mod workload;

use std::collections::BTreeSet;

pub use default_image::default_image;
pub use guard::has_candidate;
pub use image::ImageConfig;
pub use injector_annotations::{ANNOTATION_PREFIX, RESERVED_ANNOTATIONS};
pub use neighbours::Neighbours;
pub use options::{GivenOption, GivenOptions};
pub use pod::{InjectedPod, Owner, Pod, recorded_image};
pub use pod_group::PodGroup;
pub use refusal::Refusal;
pub use report::{Advice, Report};
pub use settings::{Mode, Readiness, Settings, SettingsSource, Traffic, Voters};

use injection::Injection;
use record::InjectionRecord;
use skip_reason::SkipReason;
use workload::Workload;

/// The changed manifests, and a report for each workload.
#[derive(Debug)]
pub struct Output {
    /// The changed manifests, in YAML or JSON like the input.
    pub manifests: String,
    /// The reports, in the order of the workloads in the input.
    pub reports: Vec<Report>,
    /// How many objects with pods have no report, because `only` does not name them.
    pub unselected_count: usize,
}

/// Why an injection or a removal has failed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The input has only comments and whitespace.
    #[error(
        "the input has no manifests: if it comes from a pipe, see why the command before it printed none"
    )]
    Empty,
    /// The input cannot be parsed.
    #[error("the input is not valid YAML or JSON in line {line}: {problem}")]
    Syntax {
        /// The line of the error, counted from 1.
        line: usize,
        /// The description of the syntax error.
        problem: String,
    },
    /// A document is a scalar instead of an object.
    #[error("the input has text that is not a manifest: if it comes from kubectl get, add `-o yaml`")]
    NoManifest,
    /// A workload cannot be changed as asked.
    #[error("{workload}: {problem}")]
    Workload {
        /// The workload's kind and name, such as `deployment/billing`.
        workload: String,
        /// The cause of the refusal, and its remedy.
        problem: Refusal,
    },
    /// `--only` names a workload that the input lacks.
    #[error(
        "--only {name}: there is no such workload; the input has {}",
        if found.is_empty() { "none".to_owned() } else { found.join(", ") }
    )]
    UnknownWorkload {
        /// The value of `--only`.
        name: String,
        /// The kinds and names of the workloads in the input.
        found: Vec<String>,
    },
    /// The workloads with these kinds and names would all become singletons, and not each of them is chosen.
    #[error(
        "the input has {} workloads, and each would work in only one pod. To inject all of them, \
         give:\n  --only {}\n\
         Leave out each workload that must work in all its pods, such as a web server or a database.\n\
         If you leave out one that runs injected, all its replicas start as plain workers \
         (docs/kubernetes/install.md#pods-without-a-candidate-all-work).",
        .0.len(),
        .0.join(" --only ")
    )]
    UnchosenWorkloads(Vec<String>),
    /// `--container` names a container that no workload has.
    #[error("--container {0}: no workload in the input has this container")]
    UnknownContainer(String),
    /// `--election` would apply to this many workloads, and `--shared-election` is not given.
    #[error(
        "--election would put {0} workloads into one election, and only one of them would run: choose one with \
         --only KIND/NAME, or give --shared-election if that is intended"
    )]
    UnsharedElection(usize),
}

/// The images that [`inject`] would look up in [`Settings::images`].
///
/// # Errors
///
/// The input is not a list of manifests, or `only` does not fit it.
pub fn needed_images(
    manifests: &str,
    only: &[String],
    source: &dyn SettingsSource,
) -> Result<BTreeSet<String>, Error> {
    selection::refuse_unchosen_workloads(manifests, only, source)?;
    let mut images = BTreeSet::new();
    edit_workloads(manifests, only, false, &Neighbours::default(), |workload, _| {
        let mut original = workload.clone();
        let recorded = InjectionRecord::undo(&mut original)?.and_then(|former| former.image);
        let (_, settings) = earlier_settings::with_next(workload, source)?;
        let needed = candidate::needed_image(&original, &settings);
        // An image that is pinned by digest cannot have changed since it was recorded.
        images.extend(needed.filter(|image| {
            !recorded.is_some_and(|recorded| recorded.name == *image && image.contains('@'))
        }));
        Ok(())
    })?;
    Ok(images)
}

/// Gives a candidate to the workloads that `only` names, or to all if it is empty.
///
/// # Errors
///
/// The input is not a list of manifests, a flag is missing or does not fit, or several workloads would become
/// singletons without being chosen.
pub fn inject(manifests: &str, only: &[String], source: &dyn SettingsSource) -> Result<Output, Error> {
    selection::refuse_unchosen_workloads(manifests, only, source)?;
    let neighbours = Neighbours::of(manifests, |workload| {
        is_selected(workload, only) && SkipReason::of(workload, only) == Ok(None)
    })?;
    let mut injection = Injection::new(source, &neighbours);
    let output = edit_workloads(manifests, only, false, &neighbours, |workload, report| {
        injection.edit(workload, report)
    })?;
    injection.finish()?;
    Ok(output)
}

/// Undoes [`inject`]. Each workload that was injected gets `replicas` pods, or else its former number.
///
/// # Errors
///
/// The input is not a list of manifests, or what was injected has been changed beyond recognition.
pub fn remove(manifests: &str, only: &[String], replicas: Option<u16>) -> Result<Output, Error> {
    let neighbours = Neighbours::of(manifests, |_| false)?;
    edit_workloads(manifests, only, only.is_empty(), &neighbours, |workload, report| {
        let before = workload.clone();
        let Some(record) = InjectionRecord::undo(workload)? else {
            report.change("left alone: nothing was injected");
            if replicas.is_some() {
                report.change("--replicas does not apply to it");
            }
            return Ok(());
        };

        edited_handlers::warn(&before, &GivenOptions::default(), report);
        replicas::finish_removal(workload, &before, replicas, report)?;
        if record.is_agent() {
            report.change("removed the agent and its socket");
            report.warn("the application gets no more leases");
        } else {
            report.change(format!("removed the candidate; container {} is as before", record.container));
            replicas::warn_of_parallel_work(workload, &before, &neighbours, report);
        }
        Ok(())
    })
}

/// Applies `edit` to each chosen workload, then updates Services, monitors and RBAC objects. With
/// `removes_all`, these objects are restored even if their workload is not in the input.
fn edit_workloads(
    manifests: &str,
    only: &[String],
    removes_all: bool,
    neighbours: &Neighbours,
    mut edit: impl FnMut(&mut Workload, &mut Report) -> Result<(), Refusal>,
) -> Result<Output, Error> {
    let mut reports = Vec::new();
    let mut found = Vec::new();
    let mut unmatched_names = only.to_vec();
    let mut unselected_count = 0;
    let mut related = traffic::RelatedObjects::default();

    let manifests = manifests::map_objects(manifests, |object| {
        let Some(before) = Workload::of(object) else {
            related.add_other_object(object);
            match other_kinds::report(object) {
                Some(_) if !only.is_empty() => unselected_count += 1,
                report => reports.extend(report),
            }
            return Ok(Vec::new());
        };
        found.push(before.to_string());
        unmatched_names.retain(|name| !before.matches_name(name));
        if !is_selected(&before, only) {
            unselected_count += 1;
            related.add_workload(&before, before.clone(), None);
            return Ok(Vec::new());
        }

        let refused = |problem| Error::Workload { workload: before.to_string(), problem };
        let mut report = Report::new(&before);
        let mut after = before.clone();
        let skip_reason = SkipReason::of(&before, only).map_err(refused)?;
        if let Some(reason) = &skip_reason {
            report.change(format!("left alone: {reason}"));
        } else {
            edit(&mut after, &mut report).map_err(refused)?;
            if fields::without_nulls(&after.object) == fields::without_nulls(&before.object) {
                after.clone_from(&before);
            } else {
                live::prepare_for_apply(&before, &mut after, &mut report);
                object.clone_from(&after.object);
            }
        }

        related.add_workload(&before, after, skip_reason.is_none().then_some(reports.len()));
        reports.push(report);
        Ok(Vec::new())
    })?;
    if let Some(name) = unmatched_names.into_iter().next() {
        return Err(Error::UnknownWorkload { name, found });
    }

    let manifests = related.apply(manifests, removes_all, neighbours, &mut reports)?;
    Ok(Output { manifests, reports, unselected_count })
}

fn is_selected(workload: &Workload, only: &[String]) -> bool {
    only.is_empty() || only.iter().any(|name| workload.matches_name(name))
}
