//! Reports each setting in which an injection differs from the previous injection.

use std::collections::BTreeMap;

use crate::default_image::{default_image, is_default_of_any_version};
use crate::{Advice, GivenOption, Mode, Readiness, Report, Settings, Traffic, Voters};

/// A setting that is not the default.
struct ExplicitSetting {
    value: String,
    /// The flag and value for the report. A value that may be secret is omitted.
    display_text: String,
}

pub(crate) fn report(earlier: &Settings, now: &Settings, is_reused: bool, report: &mut Report) {
    let before = explicit_settings(earlier);
    let mut after = explicit_settings(now);
    let mut dropped = Vec::new();
    for (flag, old) in before {
        // Dropping one of these flags needs no warning: a move to other voters does that on purpose.
        let is_intentional = is_reused || ["--release", "--voter", "--former-voter"].contains(&flag.as_str());
        let loses_own_image = flag == "--image"
            && is_default_of_any_version(&now.image)
            && !is_default_of_any_version(&earlier.image);
        match after.remove(&flag) {
            Some(new) if new.value == old.value => {}
            Some(_) if loses_own_image && !is_intentional => dropped.push(old.display_text),
            Some(new) if new.display_text == old.display_text => {
                report.change(format!("{} has another value", new.display_text));
            }
            Some(new) => report.change(format!("{} replaces {}", new.display_text, old.display_text)),
            None if is_intentional => report.change(format!("{} is no longer given", old.display_text)),
            None => dropped.push(old.display_text),
        }
    }

    if is_reused
        && now.image == earlier.image
        && is_default_of_any_version(&now.image)
        && now.image != default_image()
    {
        report.remark(format!(
            "it keeps the image {}: to upgrade, give --image {}",
            now.image,
            default_image()
        ));
    }
    for new in after.into_values() {
        report.change(format!("{} is new", new.display_text));
    }

    if !dropped.is_empty() {
        report.advice.insert(Advice::ReuseValues);
        report.warn(format!(
            "this drops {} of the last injection: to keep that, give --reuse-values",
            dropped.join(", ")
        ));
    }
}

/// The settings that differ from their defaults, and the image, keyed by flag.
fn explicit_settings(settings: &Settings) -> BTreeMap<String, ExplicitSetting> {
    let list =
        |flag: &str, values: &[String]| (!values.is_empty()).then(|| values.join(&format!(" {flag} ")));
    let word = |is_given: bool, word: &str| is_given.then(|| word.to_owned());
    let (release, fullname, voters) = match &settings.voters {
        Voters::Release { name, fullname } => (Some(name.clone()), fullname.clone(), None),
        Voters::Own(voters) => (None, None, list("--voter", voters)),
    };
    let secrets: Vec<String> =
        settings.secrets.iter().map(|(purpose, name)| format!("{purpose}={name}")).collect();
    let values = [
        ("--release", release),
        ("--fullname", fullname),
        ("--voter", voters),
        ("--secret", list("--secret", &secrets)),
        ("--trust-servers", settings.trust_servers.clone()),
        ("--image", Some(settings.image.clone())),
        ("--image-pull-policy", settings.pull_policy.clone()),
        ("--image-pull-secret", list("--image-pull-secret", &settings.pull_secrets)),
        (
            "--mode",
            word(settings.mode == Mode::Sidecar, "sidecar").or(word(settings.mode == Mode::Agent, "agent")),
        ),
        ("--readiness", word(settings.readiness == Readiness::Leader, "leader")),
        ("--traffic", word(settings.traffic == Traffic::Leader, "leader")),
        ("--election", settings.election.clone()),
        ("--shared-election", word(settings.is_election_shared, "")),
        ("--container", list("--container", &settings.containers)),
        ("--command", list("--command", &settings.command)),
        ("--port", settings.port.map(|port| port.to_string())),
        ("--no-health", word(!settings.converts_probes, "")),
        ("--no-trials", word(!settings.allows_trials, "")),
    ];

    let mut explicit_settings = BTreeMap::new();
    for (flag, value) in values {
        let Some(value) = value else { continue };
        let display_text =
            if flag == "--command" || value.is_empty() { flag.to_owned() } else { format!("{flag} {value}") };
        explicit_settings.insert(flag.to_owned(), ExplicitSetting { value, display_text });
    }

    for GivenOption { flag, value, .. } in settings.options.iter() {
        let is_plain = |one: char| one.is_ascii_alphanumeric() || "-_./".contains(one);
        let display_text =
            if value.chars().all(is_plain) { format!("{flag} {value}") } else { format!("{flag} …") };
        let given = ExplicitSetting {
            value: String::new(),
            display_text: format!("--options '{}'", display_text.trim_end()),
        };
        // Join the values of an option that is given several times.
        explicit_settings.entry(flag.clone()).or_insert(given).value.push_str(value);
    }
    explicit_settings
}
