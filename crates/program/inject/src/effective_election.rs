//! The election that a pod really joins. Flags override variables, and in mode `exec` the candidate also reads
//! the variables of the work. The record of an injection knows neither those nor later edits.
//!
//! The manifest does not show `envFrom` or the content of a configuration file.

use crate::candidate::{CONFIGURATION_DIRECTORY, RELEASE_LABEL};
use crate::injected_workload::InjectedWorkload;
use crate::views::Container;
use crate::{GivenOptions, fields};

pub(crate) const KEY_PREFIX_VARIABLE: &str = "QUORATE_KEY_PREFIX";
/// The default of `keyPrefix`.
const DEFAULT_KEY_PREFIX: &str = "quorate";

pub(crate) struct EffectiveElection {
    /// The election's name, or the file that has the names. `None` for an agent.
    pub(crate) name: Option<String>,
    /// The list of voters, or else the name of their release.
    pub(crate) voters: Option<String>,
    /// The configuration file, unless it is the default.
    pub(crate) file: Option<String>,
    pub(crate) key_prefix: KeyPrefix,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum KeyPrefix {
    /// The key prefix that a flag or a variable sets.
    Given(String),
    /// The key prefix of a mounted configuration file, such as a release's.
    OfFile,
    /// Nothing sets it.
    Default,
}

impl EffectiveElection {
    pub(crate) fn of(injected: InjectedWorkload) -> Self {
        let container = injected.candidate_container();
        let options = GivenOptions::parse(injected.option_words().unwrap_or_default());
        let setting = |flag, name| options.value(flag).map(Into::into).or_else(|| variable(container, name));
        let release = injected.workload.template().metadata().label(RELEASE_LABEL);
        let file = setting("--config", "QUORATE_CONFIG");
        let has_file =
            file.is_some() || container.volume_mounts().any(|mount| mount.is_within(CONFIGURATION_DIRECTORY));

        Self {
            name: setting("--election-file", "QUORATE_ELECTION_FILE")
                .or_else(|| setting("--election", "QUORATE_ELECTION")),
            voters: variable(container, "QUORATE_VOTERS").or_else(|| release.map(Into::into)),
            file,
            key_prefix: match setting("--key-prefix", KEY_PREFIX_VARIABLE) {
                Some(prefix) => KeyPrefix::Given(prefix),
                None if has_file => KeyPrefix::OfFile,
                None => KeyPrefix::Default,
            },
        }
    }
}

impl KeyPrefix {
    /// Whether the two prefixes may differ because one is given. Nothing is known of a file's prefix.
    pub(crate) fn may_differ_from(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Given(one), Self::Given(other)) => one != other,
            (Self::Given(given), Self::Default) | (Self::Default, Self::Given(given)) => {
                given != DEFAULT_KEY_PREFIX
            }
            (Self::Given(_), Self::OfFile) | (Self::OfFile, Self::Given(_)) => true,
            (Self::OfFile | Self::Default, Self::OfFile | Self::Default) => false,
        }
    }

    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Given(prefix) => format!("the key prefix {prefix}"),
            Self::OfFile => "the key prefix of their release or configuration file".into(),
            Self::Default => format!("the key prefix {DEFAULT_KEY_PREFIX}"),
        }
    }
}

/// The value of a container's variable, or its source in angle brackets. As in Kubernetes, the last of a name
/// counts. As in Quorate, an empty variable is not set.
pub(crate) fn variable(container: Container, name: &str) -> Option<String> {
    let variable = container.env().filter(|variable| variable.name() == name).last()?;
    match variable.value_from() {
        Some(_) => Some(format!("<{}>", fields::without_nulls(&variable.raw()["valueFrom"]))),
        None => variable.value().filter(|value| !value.is_empty()).map(Into::into),
    }
}
