//! Names each setting in which an injection differs from the one before.

use std::collections::BTreeMap;

use crate::settings::option_groups;
use crate::{Mode, Readiness, Report, Settings, Traffic, Voters, Wrapping};

/// What the images that `inject` takes by default begin with.
const DEFAULT_IMAGE: &str = "quorate:";

/// A setting that is not the default.
struct Given {
    value: String,
    /// With its flag, and without what may be a secret.
    shown: String,
}

pub(crate) fn report(earlier: &Settings, now: &Settings, report: &mut Report) {
    let before = listed(earlier);
    let mut after = listed(now);
    let loses_image = now.image.starts_with(DEFAULT_IMAGE) && !earlier.image.starts_with(DEFAULT_IMAGE);
    let mut dropped = Vec::new();
    for (flag, old) in before {
        match after.remove(&flag) {
            Some(new) if new.value == old.value => {}
            Some(new) if !(flag == "--image" && loses_image) => {
                report.change(format!("{} replaces {}", new.shown, old.shown))
            }
            // An upgrade, or a move to other voters, is meant to end these.
            None if ["--wrapping", "--release", "--voter", "--former-voter"].contains(&flag.as_str()) => {
                report.change(format!("{} is no longer given", old.shown));
            }
            Some(_) | None => dropped.push(old.shown),
        }
    }
    after.into_values().for_each(|new| report.change(format!("{} is new", new.shown)));
    if !dropped.is_empty() {
        report.warn(format!(
            "this drops {} of the last injection: to keep that, give --reuse-values",
            dropped.join(", ")
        ));
    }
}

/// By the flag.
fn listed(settings: &Settings) -> BTreeMap<String, Given> {
    let list = |values: &[String]| (!values.is_empty()).then(|| values.join(","));
    let word = |is_given: bool, word: &str| is_given.then(|| word.to_owned());
    let (release, fullname, voters) = match &settings.voters {
        Voters::Release { name, fullname } => (Some(name.clone()), fullname.clone(), None),
        Voters::Own(voters) => (None, None, list(voters)),
    };
    let secrets: Vec<String> =
        settings.secrets.iter().map(|(purpose, name)| format!("{purpose}={name}")).collect();
    let values = [
        ("--release", release),
        ("--fullname", fullname),
        ("--voter", voters),
        ("--secret", list(&secrets)),
        ("--trust-servers", settings.trust_servers.clone()),
        ("--image", Some(settings.image.clone())),
        ("--image-pull-policy", settings.pull_policy.clone()),
        ("--image-pull-secret", list(&settings.pull_secrets)),
        ("--wrapping", word(settings.wrapping == Wrapping::Former, "0.1")),
        (
            "--mode",
            word(settings.mode == Mode::Sidecar, "sidecar").or(word(settings.mode == Mode::Agent, "agent")),
        ),
        ("--readiness", word(settings.readiness == Readiness::Leader, "leader")),
        ("--traffic", word(settings.traffic == Traffic::Leader, "leader")),
        ("--election", settings.election.clone()),
        ("--shared-election", word(settings.is_election_shared, "")),
        ("--container", list(&settings.containers)),
        ("--command", list(&settings.command)),
        ("--port", settings.port.map(|port| port.to_string())),
        ("--no-health", word(!settings.converts_probes, "")),
        ("--no-trials", word(!settings.allows_trials, "")),
    ];
    let mut listed = BTreeMap::new();
    for (flag, value) in values {
        let Some(value) = value else { continue };
        let shown =
            if flag == "--command" || value.is_empty() { flag.to_owned() } else { format!("{flag} {value}") };
        listed.insert(flag.to_owned(), Given { value, shown });
    }
    for (flag, words) in option_groups(&settings.options) {
        let is_plain = |one: char| one.is_ascii_alphanumeric() || "-_./".contains(one);
        let value = words.join(" ")[flag.len()..].trim_start_matches([' ', '=']).to_owned();
        let shown =
            if value.chars().all(is_plain) { format!("{flag} {value}") } else { format!("{flag} …") };
        let given = Given { value: String::new(), shown: format!("--options '{}'", shown.trim_end()) };
        // An option may be repeated.
        listed.entry(flag.to_owned()).or_insert(given).value.push_str(&value);
    }
    listed
}
