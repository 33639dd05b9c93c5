//! `quorate inject`: manifests in, manifests out. The pods of each workload get a candidate, and the workload an election.
//!
//! It asks no cluster and reads no file. What it replaces is kept in an annotation of the pod template, and each
//! injection begins by undoing the last one. So twice is the same as once, and removal needs no flags.

mod candidate;
mod fields;
mod handlers;
mod health;
mod live;
mod manifests;
mod other_containers;
mod record;
mod report;
mod rollout;
mod settings;
mod termination;
#[cfg(test)]
mod tests;
mod workload;

use serde_json::Value;

pub use report::Report;
pub use settings::{Mode, Readiness, Settings, Voters, Wrapping};

use record::Record;
use workload::Workload;

/// The changed manifests, and a report for each workload.
#[derive(Debug)]
pub struct Output {
    /// In the format of the input.
    pub manifests: String,
    /// In the order of the input.
    pub reports: Vec<Report>,
}

/// Why there is no output.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Nothing but comments and blanks.
    #[error(
        "the input has no manifests: if it comes from a pipe, see why the command before it printed none"
    )]
    Empty,
    /// The text cannot be read.
    #[error("the input is not valid YAML or JSON in line {line}: {problem}")]
    Syntax {
        /// Counted from 1.
        line: usize,
        /// What is wrong there.
        problem: String,
    },
    /// A document is a text or a number.
    #[error("the input has text that is not a manifest: if it comes from kubectl get, add `-o yaml`")]
    NoManifest,
    /// A workload cannot be changed as asked.
    #[error("{workload}: {problem}")]
    Workload {
        /// As `deployment/billing`.
        workload: String,
        /// Cause and remedy.
        problem: String,
    },
    /// A flag does not fit the input.
    #[error("{0}")]
    Flag(String),
}

/// Gives a candidate to the workloads that `only` names, or to all if it is empty.
///
/// # Errors
///
/// The input is not a list of manifests, or a flag is missing or does not fit.
pub fn inject(manifests: &str, only: &[String], settings: &Settings) -> Result<Output, Error> {
    let mut containers = Vec::new();
    let mut given_command = None;
    let output = change(manifests, only, |workload, object, report| {
        let had_revision = rollout::has_revision(workload, object);
        let former = Record::undo(workload, object)?;
        let record = candidate::add(workload, object, settings, report)?;
        if former.is_some() && !had_revision && rollout::has_revision(workload, object) {
            rollout::warn_of_untried_upgrade(settings, report);
        }
        if record.former_container.contains_key("command") {
            let image = workload.container(object, &record.container)?.get("image").cloned();
            let (first, its_image) =
                given_command.get_or_insert_with(|| (workload.to_string(), image.clone()));
            if *its_image != image {
                return Err(format!(
                    "it names no command either, but has another image than {first}, and --command fits only one: \
                     choose it with --only KIND/NAME, and run inject again for the other"
                ));
            }
        }
        let is_continued = |former: &Record| {
            (&former.election, former.key_prefix()) == (&record.election, record.key_prefix())
        };
        // With former voters, new pods take part in the election of the old ones.
        if !(settings.has_option("--former-voter") && former.as_ref().is_some_and(is_continued)) {
            rollout::warn_of_old_pods(workload, object, former.as_ref(), &record, report);
        }
        if record.is_agent() {
            containers.extend(record.clients.iter().cloned());
        } else {
            containers.push(record.container.clone());
        }
        record.store(workload, object)
    })?;
    if let Some(name) = settings.containers.iter().find(|name| !containers.contains(name)) {
        return Err(Error::Flag(format!("--container {name}: no workload in the input has this container")));
    }
    if settings.election.is_some() && containers.len() > 1 {
        return Err(Error::Flag(format!(
            "--election would put {} workloads into one election, and only one of them would run: choose one with \
             --only KIND/NAME, or leave --election out",
            containers.len()
        )));
    }
    Ok(output)
}

/// Undoes [`inject`].
///
/// # Errors
///
/// The input is not a list of manifests, or what was injected has been changed beyond recognition.
pub fn remove(manifests: &str, only: &[String]) -> Result<Output, Error> {
    change(manifests, only, |workload, object, report| {
        match Record::undo(workload, object)? {
            Some(record) if record.is_agent() => {
                report.change("removed the agent and its socket");
                report.warn("the application gets no more leases");
            }
            Some(record) => {
                report.change(format!("removed the candidate; container {} is as before", record.container));
                report.warn("all pods will work at once again");
            }
            None => report.change("left alone: nothing was injected"),
        }
        Ok(())
    })
}

fn change(
    manifests: &str,
    only: &[String],
    mut edit: impl FnMut(&Workload, &mut Value, &mut Report) -> Result<(), String>,
) -> Result<Output, Error> {
    let mut reports = Vec::new();
    let mut found = Vec::new();
    let mut each = |object: &mut Value| {
        let Some(workload) = Workload::of(object) else { return Ok(()) };
        let mut report = Report::about(&workload);
        let left_alone = match only {
            [] => workload.runs_quorate(object).or_else(|| workload.is_exempt(object)),
            _ if only.iter().any(|name| workload.is_called(name)) => workload.runs_quorate(object),
            _ => Some("--only does not name it"),
        };
        if let Some(why) = left_alone {
            report.change(format!("left alone: {why}"));
        } else {
            let mut edited = object.clone();
            edit(&workload, &mut edited, &mut report)
                .map_err(|problem| Error::Workload { workload: workload.to_string(), problem })?;
            if fields::without_nulls(&edited) != fields::without_nulls(object) {
                live::prepare(&workload, object, &mut edited, &mut report);
                *object = edited;
            }
        }
        reports.push(report);
        found.push(workload);
        Ok(())
    };
    let manifests = manifests::map(manifests, |document| objects(document, &mut each))?;
    if let Some(name) = only.iter().find(|name| !found.iter().any(|workload| workload.is_called(name))) {
        let found: Vec<String> = found.iter().map(ToString::to_string).collect();
        let found = if found.is_empty() { "none".to_owned() } else { found.join(", ") };
        return Err(Error::Flag(format!("--only {name}: there is no such workload; the input has {found}")));
    }
    Ok(Output { manifests, reports })
}

/// Calls `each` with a document, or with its items if it is a list.
fn objects(
    document: &mut Value,
    each: &mut impl FnMut(&mut Value) -> Result<(), Error>,
) -> Result<(), Error> {
    let is_list = document["kind"].as_str().is_some_and(|kind| kind.ends_with("List"));
    match document {
        Value::Null => Ok(()),
        Value::Array(items) => items.iter_mut().try_for_each(|item| objects(item, each)),
        Value::Object(map) => match map.get_mut("items") {
            Some(items @ Value::Array(_)) if is_list => objects(items, each),
            _ => each(document),
        },
        _ => Err(Error::NoManifest),
    }
}
