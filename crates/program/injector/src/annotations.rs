//! Converts a pod's annotations to flags of `quorate inject`: `quorate.dev/port: "9000"` becomes
//! `--port=9000`.
//!
//! An annotation's value is always passed as the value of its own flag, so it cannot add another flag.

use std::collections::BTreeMap;

use quorate_inject::{ANNOTATION_PREFIX as PREFIX, RESERVED_ANNOTATIONS};

/// The annotation in which the injector stores its warnings, for `kubectl describe pod`.
pub(crate) const WARNINGS_ANNOTATION: &str = "quorate.dev/warnings";

#[derive(Clone, Copy)]
enum ValueKind {
    Text,
    /// A list separated by commas or whitespace. The flag is repeated for each item.
    List,
    /// `true` or `false`. The flag has no value.
    Switch,
}

const OPTIONS: [(&str, ValueKind); 19] = [
    ("agent", ValueKind::Switch),
    ("command", ValueKind::Text),
    ("container", ValueKind::List),
    ("election", ValueKind::Text),
    ("health-cmd", ValueKind::Text),
    ("health-http", ValueKind::Text),
    ("image", ValueKind::Text),
    ("image-pull-policy", ValueKind::Text),
    ("image-pull-secret", ValueKind::List),
    ("mode", ValueKind::Text),
    ("no-health", ValueKind::Switch),
    ("no-trials", ValueKind::Switch),
    ("once", ValueKind::Switch),
    ("options", ValueKind::Text),
    ("port", ValueKind::Text),
    ("readiness", ValueKind::Text),
    ("secret", ValueKind::List),
    ("shared-election", ValueKind::Switch),
    ("traffic", ValueKind::Text),
];

/// The flags that can be given as annotations, without their dashes.
pub fn flag_names() -> impl Iterator<Item = &'static str> {
    OPTIONS.into_iter().map(|(name, _)| name)
}

/// The flags that the annotations of a pod stand for.
///
/// An unknown annotation is an error: a misspelt `election` would put the pod into another election.
pub(crate) fn to_flags(annotations: &BTreeMap<String, String>) -> Result<Vec<String>, String> {
    let mut flags = Vec::new();
    for (key, value) in annotations {
        let Some(name) = key.strip_prefix(PREFIX).filter(|name| !RESERVED_ANNOTATIONS.contains(name)) else {
            continue;
        };
        let (_, shape) = OPTIONS
            .iter()
            .find(|(known, _)| *known == name)
            .ok_or_else(|| unknown_annotation_message(name))?;

        // Trim, and expect empty values: a YAML block scalar ends with a line break, and a chart renders an
        // unset value as an empty string.
        let value = value.trim();
        match shape {
            _ if value.is_empty() => {}
            ValueKind::Text => flags.push(format!("--{name}={value}")),
            ValueKind::List => {
                let items = value.split(|one: char| one == ',' || one.is_whitespace());
                flags.extend(items.filter(|item| !item.is_empty()).map(|item| format!("--{name}={item}")));
            }
            ValueKind::Switch if value.eq_ignore_ascii_case("true") => flags.push(format!("--{name}")),
            ValueKind::Switch if value.eq_ignore_ascii_case("false") => {}
            ValueKind::Switch => return Err(format!("the annotation {key} must be \"true\" or \"false\"")),
        }
    }

    Ok(flags)
}

fn unknown_annotation_message(name: &str) -> String {
    let distance = |known: &&str| strsim::damerau_levenshtein(known, &name.to_lowercase());
    let remedy = match flag_names().min_by_key(distance).filter(|known| distance(known) <= 2) {
        Some(known) => format!("did you mean {PREFIX}{known}?"),
        None => format!("remove it. The options are {}", flag_names().collect::<Vec<_>>().join(", ")),
    };
    format!("the annotation {PREFIX}{name} is unknown: {remedy}")
}

/// Extends a message of `quorate inject` with the equivalent annotation for each flag that the message names.
pub(crate) fn append_annotation_hints(message: &str) -> String {
    // The flags in a quoted line of `quorate exec` are those of the pod's own command.
    let parts = message.split('`').filter(|part| !part.starts_with("quorate exec"));
    let words: Vec<&str> =
        parts.flat_map(|part| part.split(|one: char| !one.is_ascii_alphanumeric() && one != '-')).collect();
    let named = flag_names().filter(|name| words.iter().any(|word| word.strip_prefix("--") == Some(name)));
    let named: Vec<String> = named.map(|name| format!("--{name} is the annotation {PREFIX}{name}")).collect();
    if named.is_empty() {
        message.to_owned()
    } else {
        format!("{message} (in a pod, {})", named.join(", and "))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn flags(annotations: &[(&str, &str)]) -> Result<Vec<String>, String> {
        to_flags(
            &annotations.iter().map(|(name, value)| (format!("{PREFIX}{name}"), (*value).into())).collect(),
        )
    }

    #[test]
    fn annotation_values_tolerate_case_and_whitespace() {
        let given = [
            ("container", "a, b\r\nc"),
            ("election", ""),
            ("injected", "{}"),
            ("no-health", "True"),
            ("no-trials", "false"),
            ("options", "--ttl 5s\n"),
        ];
        let expected =
            ["--container=a", "--container=b", "--container=c", "--no-health", "--options=--ttl 5s"];
        assert_eq!(flags(&given), Ok(expected.map(String::from).into()));
        assert!(flags(&[("agent", "yes")]).is_err_and(|message| message.contains("\"true\" or \"false\"")));
    }

    #[test]
    fn unknown_annotation_is_refused_with_suggestion() {
        let refusal = |name| flags(&[(name, "a")]).err().unwrap_or_default();
        assert!(refusal("Elction").ends_with("did you mean quorate.dev/election?"));
        assert!(refusal("release").contains("remove it. The options are agent, command,"));
    }

    #[test]
    fn message_names_annotation_for_each_flag() {
        assert_eq!(
            append_annotation_hints("give --image-pull-secret, too"),
            "give --image-pull-secret, too (in a pod, --image-pull-secret is the annotation quorate.dev/image-pull-secret)"
        );
        for message in ["--ttl is too short", "write `quorate exec --once`"] {
            assert_eq!(append_annotation_hints(message), message);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(53), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn annotation_value_cannot_inject_flags(index in 0..OPTIONS.len(), value in "( |,|\n|--voter=a|true|'|\\PC){0,8}") {
            let (name, _) = OPTIONS[index];
            for flag in flags(&[(name, &value)]).unwrap_or_default() {
                prop_assert_eq!(flag.split('=').next().and_then(|flag| flag.strip_prefix("--")), Some(name));
            }
        }
    }
}
