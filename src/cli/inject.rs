//! `quorate inject`: the flags, and reading and printing. [`quorate_inject`] changes the manifests.

mod advice;
mod checks;
mod images;
mod reuse;
mod values;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{ArgGroup, Args, ValueEnum};
use quorate_config::masking::masked;
use quorate_host::files;
use quorate_inject::{GivenOptions, Mode, Readiness, Settings, Traffic, Voters, default_image};
use quorate_registry::Registries;

use super::registry_flags::RegistryFlags;
use super::{Exit, output};
use reuse::FlagSettingsSource;
use values::{ShellWords, image, name, secret, words};

/// The maximum input size: several times the manifests of the largest charts with their custom resources.
const INPUT_LIMIT_BYTES: u64 = 64 << 20;

/// Add leader election to the workloads in Kubernetes manifests, and print the result
#[derive(Clone, Debug, Args)]
#[command(after_help = EXAMPLES, group = ArgGroup::new("source"))]
#[command(group = ArgGroup::new("task").args(["release", "voter", "remove", "reuse_values"]).multiple(true).required(true))]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(super) struct InjectArguments {
    /// Manifests in YAML or JSON; - is standard input
    #[arg(value_name = "FILE", default_value = "-")]
    file: PathBuf,
    /// Use the voters of this Helm release of Quorate, in the workload's namespace
    #[arg(long, group = "source", value_name = "NAME", value_parser = name)]
    release: Option<String>,
    /// The name prefix of the release's objects, if it has fullnameOverride, nameOverride or an alias
    #[arg(long, conflicts_with_all = ["voter", "remove"], value_name = "NAME", value_parser = name)]
    fullname: Option<String>,
    /// Use your own voters instead of a release. Repeat the flag for each
    #[arg(long, group = "source", value_name = "NAME=URL")]
    voter: Vec<String>,
    /// While you change your own voters: the list that --voter replaces. Repeat the flag for each
    #[arg(long, conflicts_with_all = ["release", "remove"], value_name = "NAME=URL")]
    former_voter: Vec<String>,
    /// Mount this Secret of yours. USE is auth (default) or sentinel, with the key password, or tls, with
    /// ca.crt; with --release also auth-N, sentinel-N or tls-N for voter N. May be repeated
    #[arg(long, value_name = "[USE=]NAME", value_parser = secret)]
    secret: Vec<(String, String)>,
    /// How far to trust the servers of your own voters; for a release, set the value trustServers
    /// [default: none]
    #[arg(long, conflicts_with_all = ["release", "remove"], value_name = "WHAT", value_parser = ["none", "data", "all"])]
    trust_servers: Option<String>,
    /// Undo the injection. A workload that was injected at 0 replicas gets 1, unless it is at 0 now
    #[arg(long, group = "source")]
    remove: bool,
    /// Keep the settings of the last injection, except those that are given now
    #[arg(long, conflicts_with = "remove")]
    reuse_values: bool,
    /// Set the number of pods, whatever the manifest says. 0 stops the work, and with 1 there is no standby to
    /// take over. After --remove, all pods work. Leave it out if the workload has an autoscaler
    #[arg(long, value_name = "NUMBER")]
    replicas: Option<u16>,
    /// Change only this workload. May be repeated. In mode exec, several workloads need this flag, unless each
    /// has the label quorate.dev/inject: enabled or is injected already [default: all]
    #[arg(long, value_name = "[KIND/]NAME")]
    only: Vec<String>,
    #[arg(long, help = format!("Quorate's image [default: {}]", default_image()), value_parser = image)]
    image: Option<String>,
    /// Add this Secret to the pods, to pull Quorate's image. May be repeated
    #[arg(long, value_name = "NAME", value_parser = name)]
    image_pull_secret: Vec<String>,
    /// When Quorate's image is pulled [default: Kubernetes chooses by the tag]
    #[arg(long, value_name = "POLICY", value_parser = ["Always", "IfNotPresent", "Never"])]
    image_pull_policy: Option<String>,
    /// Let the pods of a new revision be Ready without a trial of its work
    #[arg(long)]
    no_trials: bool,
    #[arg(
        long,
        help = "Run a Job or CronJob in only one of the clusters that start it within 30s, as `quorate exec --once` does"
    )]
    once: bool,
    /// exec: run the container's command only while leading; sidecar: add a candidate that the work must ask;
    /// agent: add an agent, which holds leases of any name for the containers [default: exec]
    #[arg(long, value_enum)]
    mode: Option<ModeFlag>,
    /// The same as --mode agent. The containers find its socket by `QUORATE_SOCKET`
    #[arg(long, conflicts_with_all = ["mode", "remove"])]
    agent: bool,
    /// Which pods are Ready. Readiness routes traffic and stops no work. leader also sets an update strategy
    /// that lets rollouts finish [default: candidate]
    #[arg(long, value_enum, value_name = "WHO")]
    readiness: Option<ReadinessFlag>,
    /// Which pods get requests. leader: the leader labels its pod, a Role permits that, and the Services and
    /// monitors in the input leave the standbys out. All pods stay Ready, so rollouts finish. If a
    /// Service in the input would reach idle standbys, give this flag or --readiness [default: all]
    #[arg(long, value_enum, value_name = "WHO")]
    traffic: Option<TrafficFlag>,
    /// The name of the election. Begin it with `$(POD_NAMESPACE)/`, so that a copy in another namespace has
    /// its own [default: NAMESPACE/KIND/NAME of each workload]
    #[arg(long, value_name = "NAME")]
    election: Option<String>,
    /// Other workloads or namespaces are meant to have this election, too, and only one of them works
    #[arg(long)]
    shared_election: bool,
    /// The container of the work, in pods that have several. May be repeated for several workloads. With an
    /// agent: the containers and init containers that get its socket
    /// [default: the pod's kubectl.kubernetes.io/default-container; for an agent all containers]
    #[arg(long, value_name = "NAME")]
    container: Vec<String>,
    /// The command for a container that names none: words as for a shell, or JSON lists
    /// [default: that of its image, from the registry]
    #[arg(long, value_name = "LINE", value_parser = words)]
    command: Option<ShellWords>,
    /// Do not look up an image's command in its registry
    #[arg(long)]
    no_registry: bool,
    #[command(flatten)]
    registries: RegistryFlags,
    /// The candidate's port [default: the first from 9797 that the pod does not name]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1024..))]
    port: Option<u16>,
    /// Check the work's health at this URL, instead of with its probes
    #[arg(long, group = "health", value_name = "URL")]
    health_http: Option<String>,
    /// Check the work's health with sh -c, instead of with its probes
    #[arg(long, group = "health", value_name = "LINE")]
    health_cmd: Option<String>,
    /// Do not check the work by its probes
    #[arg(long, group = "health")]
    no_health: bool,
    /// More options of `quorate exec`, of `quorate run` for a sidecar, or of `quorate agent`: '--stop-signal
    /// INT --ttl 5s'
    #[arg(long, value_name = "LINE", allow_hyphen_values = true, value_parser = words)]
    options: Vec<ShellWords>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ModeFlag {
    Exec,
    Sidecar,
    Agent,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ReadinessFlag {
    Candidate,
    Leader,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum TrafficFlag {
    All,
    Leader,
}

const EXAMPLES: &str = "\
Examples:
  # of two pods, one works and the other stands by
  quorate inject --release leader --replicas 2 billing.yaml | kubectl apply -f -

  # change one setting of a Deployment that was injected before
  kubectl get deployment billing -o yaml | quorate inject --reuse-values \\
    --no-trials | kubectl apply -f -

  # route its Service only to the leader
  quorate inject --release leader --traffic leader billing.yaml

  # after Kustomize, on your own voters
  kustomize build . | quorate inject --only deployment/billing \\
    --voter a=redis://redis-a --voter b=redis://redis-b \\
    --voter c=redis://redis-c --secret redis-password

  # a CronJob that two clusters have, and that only one of them runs
  quorate inject --release leader --once report.yaml

  # an operator that asks an agent in its pod for leases
  quorate inject --release leader --agent operator.yaml

  # undo the injection
  kubectl get deployment billing -o yaml | quorate inject --remove \\
    | kubectl apply -f -

Deployments, StatefulSets, DaemonSets, Jobs and CronJobs are changed, and each gets an election of its own. So is an Argo \
Rollout that has the label quorate.dev/inject: enabled, or that --only names. Standard error says what was changed, and \
what was left alone. More: docs/kubernetes/install.md.";

pub(super) fn execute(arguments: &InjectArguments) -> anyhow::Result<Exit> {
    let mut source = match (!arguments.remove).then(|| FlagSettingsSource::new(arguments)).transpose() {
        Ok(source) => source,
        Err(message) => {
            output::print_error(&message);
            return Ok(Exit::Usage);
        }
    };

    let input = read(&arguments.file)?;
    let changed = match &mut source {
        Some(source) => {
            let needed = quorate_inject::needed_images(&input, &arguments.only, source)?;
            source.set_images(images::read(needed, arguments)?);
            quorate_inject::inject(&input, &arguments.only, source)?
        }
        None => quorate_inject::remove(&input, &arguments.only, arguments.replicas)?,
    };

    if changed.unselected_count > 0 {
        let objects = if changed.unselected_count == 1 { "object" } else { "objects" };
        output::print_error(&format!("--only skips {} other {objects} with pods", changed.unselected_count));
    }
    for report in &changed.reports {
        output::print_error(&report.to_string());
    }
    if changed.reports.is_empty() {
        output::print_error(
            "nothing changed: the input has no Deployment, StatefulSet, DaemonSet, Job or CronJob",
        );
    }
    if let Some(line) = advice::command_line(&changed.reports) {
        output::print_error(&format!(
            "to add the flags that the warnings ask for, run this instead:\n  {line}"
        ));
    }

    output::print(&changed.manifests)?;
    Ok(Exit::Success)
}

fn read(file: &Path) -> anyhow::Result<String> {
    let is_stdin = file == Path::new("-");
    if is_stdin && io::stdin().is_terminal() {
        bail!("no manifests: name a file, or pipe them in");
    }
    // A voter that lacks its flag is taken for the file.
    let path = file.to_string_lossy();
    let name = if is_stdin { "standard input".into() } else { masked(&path) };
    let mut bytes = Vec::new();
    let mut read = |from: &mut dyn Read| from.take(INPUT_LIMIT_BYTES + 1).read_to_end(&mut bytes);
    let length =
        if is_stdin { read(&mut io::stdin()) } else { File::open(file).and_then(|mut file| read(&mut file)) };
    if length.with_context(|| format!("cannot read {name}"))? as u64 > INPUT_LIMIT_BYTES {
        bail!("{name} has more than {} MiB: split it", INPUT_LIMIT_BYTES >> 20);
    }
    files::text(&bytes).with_context(|| {
        format!("{name} is not text in UTF-8, or in UTF-16 with a byte-order mark: save it as UTF-8")
    })
}

impl InjectArguments {
    /// The registry client; `None` with `--no-registry`. `timeout` covers all requests for one image.
    pub(super) fn registries(&self, timeout: Duration) -> anyhow::Result<Option<Registries>> {
        let registries = (!self.no_registry).then(|| Registries::new(self.registries.settings(timeout)));
        registries.transpose().context("--registry-ca")
    }

    /// The candidate's options on this command line, except for the former voters.
    fn given_options(&self) -> GivenOptions {
        let health = [("--health-http", &self.health_http), ("--health-cmd", &self.health_cmd)];
        let health =
            health.into_iter().filter_map(|(flag, value)| Some(format!("{flag}={}", value.as_ref()?)));
        GivenOptions::parse(health.chain(self.options.iter().flat_map(|ShellWords(words)| words.clone())))
    }

    pub(super) fn settings(&self) -> Result<Settings, String> {
        self.settings_with(self.given_options())
    }

    fn settings_with(&self, options: GivenOptions) -> Result<Settings, String> {
        let mut settings = Settings {
            voters: match &self.release {
                Some(name) => Voters::Release { name: name.clone(), fullname: self.fullname.clone() },
                None => Voters::Own(values::with_default_voter_name(&self.voter)),
            },
            secrets: BTreeMap::from_iter(self.secret.clone()),
            trust_servers: self.trust_servers.clone(),
            image: self.image.clone().unwrap_or_else(|| default_image().into()),
            pull_policy: self.image_pull_policy.clone(),
            pull_secrets: self.image_pull_secret.clone(),
            mode: match if self.agent { ModeFlag::Agent } else { self.mode.unwrap_or(ModeFlag::Exec) } {
                ModeFlag::Agent => Mode::Agent,
                ModeFlag::Exec => Mode::Exec,
                ModeFlag::Sidecar => Mode::Sidecar,
            },
            readiness: match self.readiness.unwrap_or(ReadinessFlag::Candidate) {
                ReadinessFlag::Candidate => Readiness::Candidate,
                ReadinessFlag::Leader => Readiness::Leader,
            },
            traffic: match self.traffic.unwrap_or(TrafficFlag::All) {
                TrafficFlag::All => Traffic::All,
                TrafficFlag::Leader => Traffic::Leader,
            },
            election: self.election.clone(),
            is_election_shared: self.shared_election,
            replicas: self.replicas,
            containers: self.container.clone(),
            command: self.command.clone().map_or_default(|ShellWords(words)| words),
            images: BTreeMap::new(),
            port: self.port,
            converts_probes: !self.no_health,
            allows_trials: !self.no_trials,
            options,
            variables: Vec::new(),
            validate_handler: checks::validate_handler,
        };

        if self.once && !settings.options.is_once() {
            settings.options.append(GivenOptions::parse(["--once"]));
        }

        self.refuse_conflicts(&settings)?;
        let former = values::with_default_voter_name(&self.former_voter);
        let former = former.iter().map(|voter| format!("--former-voter={voter}"));
        settings.options.append(GivenOptions::parse(former));

        let flags = self.candidate_flags(&settings)?;
        settings.variables = checks::flags_as_env_vars(&flags);
        checks::validate_configuration(flags, &settings)?;
        Ok(settings)
    }
}
