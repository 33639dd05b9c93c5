//! The settings that the flags of `quorate inject` select, and the names that the chart gives to the objects
//! of a release.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::{GivenOptions, ImageConfig};

/// The settings for the injection of one workload.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Where the candidates find their voters.
    pub voters: Voters,
    /// Names of Secrets, by their directory below `/etc/quorate-secrets`: `auth`, `tls`, `sentinel`,
    /// `auth-0`, ….
    pub secrets: BTreeMap<String, String>,
    /// The value of `trustServers`, if it is given.
    pub trust_servers: Option<String>,
    /// Quorate's image.
    pub image: String,
    /// The `imagePullPolicy` for Quorate's image, if given.
    pub pull_policy: Option<String>,
    /// The names of the pull secrets for Quorate's image.
    pub pull_secrets: Vec<String>,
    /// Where the candidate runs.
    pub mode: Mode,
    /// Which pods are Ready.
    pub readiness: Readiness,
    /// Which pods receive a Service's traffic.
    pub traffic: Traffic,
    /// The election's name. The default is `NAMESPACE/KIND/NAME`.
    pub election: Option<String>,
    /// Whether other workloads or namespaces are meant to have this election, too.
    pub is_election_shared: bool,
    /// The replica count to set. `None` keeps the workload's count.
    pub replicas: Option<u16>,
    /// The name of the work's container, in pods that have several. For an agent, the client containers;
    /// empty means all.
    pub containers: Vec<String>,
    /// The work's command, used if the container has no `command`.
    pub command: Vec<String>,
    /// The configurations that were read from registries, keyed by the image's name in the container. An
    /// error gives cause and remedy.
    pub images: BTreeMap<String, Result<ImageConfig, String>>,
    /// The candidate's port. The default is the first free port from 9797.
    pub port: Option<u16>,
    /// Whether the candidate takes over the work's probes. `--no-health` turns this off.
    pub converts_probes: bool,
    /// Whether a new revision must pass a trial before its pods are Ready, in workloads that support trials.
    pub allows_trials: bool,
    /// Extra options for `quorate exec`, `run` or `agent`. Each replaces a derived option of the same name.
    pub options: GivenOptions,
    /// The entries of `options` that set configuration keys, as names and values of environment variables.
    pub variables: Vec<(String, String)>,
    /// Validates the flag and JSON value of a probe or hook. The error says why the candidate would refuse
    /// the value.
    pub validate_handler: fn(&str, &str) -> Result<(), String>,
}

/// Chooses the settings for each workload.
pub trait SettingsSource {
    /// Returns the settings for a workload. `earlier` has the settings of its previous injection.
    ///
    /// # Errors
    ///
    /// There are no valid settings for the workload. The message gives cause and remedy.
    fn settings(&self, earlier: Option<&Settings>) -> Result<Cow<'_, Settings>, String>;

    /// Whether this source carries earlier settings over, as `--reuse-values` does. A dropped setting is then
    /// intentional.
    fn reuses_values(&self) -> bool {
        false
    }

    /// Whether the settings' `traffic` and `readiness` are only defaults, because the user has given neither.
    fn is_routing_unspecified(&self) -> bool {
        false
    }
}

/// Where the candidates find their voters.
#[derive(Clone, Debug)]
pub enum Voters {
    /// The voters of a chart release, whose configuration is in the workload's namespace.
    Release {
        /// The name of the Helm release.
        name: String,
        /// The name prefix of the release's objects, if the chart's values override the default.
        fullname: Option<String>,
    },
    /// The user's own voters, each as `NAME=URL`.
    Own(Vec<String>),
}

/// Where the candidate runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The candidate runs in the work's container, and starts and stops the command.
    Exec,
    /// The candidate runs in a sidecar, which the worker asks whether it leads.
    Sidecar,
    /// An agent runs in a sidecar, and holds leases for the other containers.
    Agent,
}

/// Which pods are Ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// Every pod that can take part in the election is Ready.
    Candidate,
    /// Only the leader's pod is Ready.
    Leader,
}

/// Which pods receive a Service's traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Traffic {
    /// All Ready pods receive traffic, including standbys.
    All,
    /// Only the leader receives traffic, through a label that it puts on its pod.
    Leader,
}

impl Settings {
    /// Whether workloads other than Jobs get trials. There are no trials with a sidecar or `--promote`, where
    /// the work runs in every pod, or with `--acquire-timeout`, which makes the work a job.
    pub(crate) fn has_rollout_trials(&self) -> bool {
        self.allows_trials && self.mode == Mode::Exec && !self.options.promotes() && !self.options.gives_up()
    }
}

impl SettingsSource for Settings {
    fn settings(&self, _: Option<&Settings>) -> Result<Cow<'_, Settings>, String> {
        Ok(Cow::Borrowed(self))
    }
}

impl Voters {
    /// The name prefix of the release's objects, as the chart's helper `quorate.fullname` computes it.
    /// `tests/chart/injection/injected.rs` compares both results.
    pub(crate) fn fullname(&self) -> Option<String> {
        let whole = match self {
            Self::Release { fullname: Some(fullname), .. } => fullname.clone(),
            Self::Release { name, .. } if name.contains("quorate") => name.clone(),
            Self::Release { name, .. } => format!("{name}-quorate"),
            Self::Own(_) => return None,
        };
        let cut: String = whole.chars().take(49).collect();
        Some(cut.trim_suffix('-').to_owned())
    }
}
