//! Warns of a pod whose `trustServers` differs from the release's. The voters store one value for each key
//! prefix.

use quorate_inject::{Mode, Settings};
use serde_json::Value;

/// A warning if the injected `pod` sets another `trustServers` than the release, and appears to share the
/// release's key prefix.
pub(crate) fn warning(release_trust: &str, pod: &Value, settings: &Settings) -> Option<String> {
    let list = if settings.mode == Mode::Exec { "containers" } else { "initContainers" };
    let mut containers = pod["spec"][list].as_array()?.iter();
    let candidate = containers.find(|container| find_by_name(&container["ports"], "quorate").is_some())?;
    let given = |flag, variable| {
        settings.options.value(flag).or_else(|| find_by_name(&candidate["env"], variable)?["value"].as_str())
    };
    let own = given("--trust-servers", "QUORATE_TRUST_SERVERS").filter(|own| !own.is_empty())?;
    // The Helm release's key prefix is not known here, so assume the default, which most releases have.
    let shares_prefix = given("--key-prefix", "QUORATE_KEY_PREFIX").is_none_or(|prefix| prefix == "quorate");
    (own != release_trust && shares_prefix).then(|| {
        format!(
            "this pod has trustServers {own}, and Quorate's release has {release_trust}. The voters store the value that they \
             see first, so either this workload or all others will never lead: remove --trust-servers and \
             QUORATE_TRUST_SERVERS from the pod"
        )
    })
}

fn find_by_name<'a>(list: &'a Value, name: &str) -> Option<&'a Value> {
    list.as_array()?.iter().rfind(|item| item["name"] == name)
}
