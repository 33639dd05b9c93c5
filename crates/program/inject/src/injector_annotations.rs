//! Checks a workload that is labelled and annotated for the injector. `quorate inject` takes options only
//! from flags, and ignores these annotations.

use crate::effective_election::{KEY_PREFIX_VARIABLE, KeyPrefix, variable};
use crate::record::InjectionRecord;
use crate::views::Metadata;
use crate::workload::Workload;
use crate::{GivenOptions, Refusal, Report, fields};

/// The prefix of the annotations that the injector reads.
pub const ANNOTATION_PREFIX: &str = "quorate.dev/";
/// Annotations under [`ANNOTATION_PREFIX`] that are not options: Quorate writes them, or only
/// `quorate inject` reads them.
pub const RESERVED_ANNOTATIONS: [&str; 4] = ["configuration", "inject", "injected", "warnings"];

/// Fails if an annotation names another election, because pods from the injector would then lead alongside
/// the new pods. Warns that the other annotations are ignored.
pub(crate) fn check_annotations(
    workload: &Workload,
    record: &InjectionRecord,
    report: &mut Report,
) -> Result<(), Refusal> {
    warn_of_misplaced_election([workload.metadata()], workload, record, report);
    if !workload.has_injector_label() {
        return Ok(());
    }

    let mut unread = Vec::new();
    for (key, value) in fields::entries(workload.template().metadata().annotations()) {
        let value = value.as_str().unwrap_or_default().trim();
        match key
            .strip_prefix(ANNOTATION_PREFIX)
            .filter(|name| !RESERVED_ANNOTATIONS.contains(name) && !value.is_empty())
        {
            Some("election") if value != record.election => {
                return Err(Refusal::OtherElection { key: key.clone(), election: value.into() });
            }
            Some("election") | None => {}
            Some(_) => unread.push(key.as_str()),
        }
    }

    if !unread.is_empty() {
        report.warn(format!(
            "only the injector reads {}, and it skips these pods: give the same settings as flags",
            unread.join(", ")
        ));
    }
    Ok(())
}

/// Warns if one of the `owners` of the pods is annotated with an election that the pods do not get.
pub(crate) fn warn_of_misplaced_election<'a>(
    owners: impl IntoIterator<Item = Metadata<'a>>,
    workload: &Workload,
    record: &InjectionRecord,
    report: &mut Report,
) {
    let namespace = workload.namespace.as_deref().unwrap_or("$(POD_NAMESPACE)");
    let expand = |name: &str| name.trim().replace("$(POD_NAMESPACE)", namespace);
    let mut named =
        owners.into_iter().filter_map(|owner| owner.annotation("quorate.dev/election")).map(expand);
    if named.any(|name| !name.is_empty() && name != expand(&record.election)) && !record.is_agent() {
        report.warn(format!(
            "the annotation quorate.dev/election of the workload itself has no effect, and the election is {}. To \
             change that, stop the pods, and give --election",
            expand(&record.election)
        ));
    }
}

/// The key prefix of the pods that the injector has made of a workload, if it was read from a cluster and has the
/// label. `record` names the container of the work.
pub(crate) fn key_prefix_of_running_pods(workload: &Workload, record: &InjectionRecord) -> Option<KeyPrefix> {
    if !(workload.is_live() && workload.has_injector_label()) {
        return None;
    }
    let annotation = |name| {
        workload.template().metadata().annotation(&format!("{ANNOTATION_PREFIX}{name}")).map(str::trim)
    };
    // A key prefix has none of the characters that quote words, in a line or in JSON.
    let words = annotation("options")
        .unwrap_or_default()
        .split(|one: char| one.is_whitespace() || "'\",[]".contains(one));
    let options = GivenOptions::parse(words.filter(|word| !word.is_empty()));

    let is_exec = matches!(annotation("mode"), None | Some("" | "exec"))
        && !annotation("agent").is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let of_work = variable(record.work_container(workload), KEY_PREFIX_VARIABLE).filter(|_| is_exec);
    Some(options.key_prefix().map(Into::into).or(of_work).map_or(KeyPrefix::OfFile, KeyPrefix::Given))
}
