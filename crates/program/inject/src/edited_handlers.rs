//! Warns of edits to the probes and hooks in a candidate's arguments. Each run of `inject` derives those
//! arguments anew from the container's own probes and hooks, so it discards such an edit.
//!
//! Promise: a warning shows no command, query or header, because these may contain a secret.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::injected_workload::InjectedWorkload;
use crate::record::InjectionRecord;
use crate::views::HandlerKind;
use crate::workload::Workload;
use crate::{GivenOption, GivenOptions, Report, candidate, earlier_settings, fields};

/// `before` is the workload as it was read. The `given` options of this run replace their arguments on purpose.
pub(crate) fn warn(before: &Workload, given: &GivenOptions, report: &mut Report) {
    let Some((found, derived)) = found_and_derived_options(before) else { return };
    let flags: BTreeSet<&str> =
        derived.iter().filter(|option| is_for_handler(option)).map(|option| option.flag.as_str()).collect();

    for flag in flags.into_iter().filter(|flag| !given.has(flag)) {
        let mut differences = Vec::new();
        compare("", &argument(&found, flag), &argument(&derived, flag), &mut differences);
        if !differences.is_empty() {
            report.warn(format!(
                "this discards the candidate's {flag}, which differs from the original manifest: {}. To keep a \
                 change, make it in the original manifest, and pass that through inject",
                differences.join("; ")
            ));
        }
    }
}

/// The candidate's options as they are, and as the settings of the last injection give them.
fn found_and_derived_options(before: &Workload) -> Option<(GivenOptions, GivenOptions)> {
    let options =
        |workload, record| InjectedWorkload { workload, record }.option_words().map(GivenOptions::parse);
    let settings = earlier_settings::recover(before)?;
    let mut again = before.clone();
    let former = InjectionRecord::undo(&mut again).ok()??;
    let record = candidate::add(&mut again, &settings, &mut Report::default()).ok()?;
    options(before, &former).zip(options(&again, &record))
}

fn is_for_handler(option: &GivenOption) -> bool {
    option.flag.ends_with("-probe")
        || option.is_for_health()
        || HandlerKind::HOOKS.iter().any(|hook| hook.flag() == option.flag)
}

/// The value of a flag: null if it is missing, and a list if it is repeated.
fn argument(options: &GivenOptions, flag: &str) -> Value {
    let parse = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| Value::from(text));
    let mut values: Vec<Value> =
        options.iter().filter(|option| option.flag == flag).map(|option| parse(&option.value)).collect();
    if values.len() > 1 { values.into() } else { values.pop().unwrap_or_default() }
}

/// Describes each field at or below `path` that differs.
fn compare(path: &str, found: &Value, derived: &Value, differences: &mut Vec<String>) {
    if found == derived {
        return;
    }
    if found.is_object() && derived.is_object() {
        let keys: BTreeSet<&String> =
            fields::entries(found).chain(fields::entries(derived)).map(|(key, _)| key).collect();
        for key in keys {
            let path = format!("{path}.{}", key.escape_default());
            compare(path.trim_start_matches('.'), &found[key], &derived[key], differences);
        }
        return;
    }

    let name = if path.is_empty() { "it" } else { path };
    differences.push(match (printable(found), printable(derived)) {
        (Some(found), Some(derived)) => format!("{name} is {found} instead of {derived}"),
        _ if found.is_null() => format!("{name} is missing"),
        _ => format!("{name} has another value, which is not shown because it may be secret"),
    });
}

/// The value as text, unless it may contain a secret.
fn printable(value: &Value) -> Option<String> {
    match value {
        Value::Null => Some("unset".into()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::String(text) => {
            let is_plain = |one: char| one.is_ascii_alphanumeric() || "-_./:[]$()".contains(one);
            text.chars().all(is_plain).then(|| text.clone())
        }
        Value::Array(_) | Value::Object(_) => None,
    }
}
