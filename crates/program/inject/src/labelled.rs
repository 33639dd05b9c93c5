//! What the filter does about a workload that is labelled and annotated for the injector. It takes its options only from flags.

use serde_json::Value;

use crate::Report;
use crate::record::Record;

/// What the annotations for the injector begin with.
pub const ANNOTATION_PREFIX: &str = "quorate.dev/";
/// Annotations with that prefix that are not options: Quorate writes them, or only the filter reads them.
pub const NOT_OPTIONS: [&str; 4] = ["configuration", "inject", "injected", "warnings"];

/// Refuses to change the election: pods that the injector has made would lead next to the new ones. Warns of other options.
pub(crate) fn check_annotations(
    template: &Value,
    record: &Record,
    report: &mut Report,
) -> Result<(), String> {
    if template["metadata"]["labels"]["quorate.dev/inject"] != "enabled" {
        return Ok(());
    }
    let mut unread = Vec::new();
    for (key, value) in template["metadata"]["annotations"].as_object().into_iter().flatten() {
        let value = value.as_str().unwrap_or_default().trim();
        match key
            .strip_prefix(ANNOTATION_PREFIX)
            .filter(|name| !NOT_OPTIONS.contains(name) && !value.is_empty())
        {
            Some("election") if value != record.election => {
                return Err(format!(
                    "by the annotation {key} the injector gives its pods another election, and both would have a leader: \
                     give --election '{value}'"
                ));
            }
            Some("election") | None => {}
            Some(_) => unread.push(key.as_str()),
        }
    }
    if !unread.is_empty() {
        report.warn(format!(
            "only the injector reads {}, and it leaves these pods alone: give the same as flags",
            unread.join(", ")
        ));
    }
    Ok(())
}
