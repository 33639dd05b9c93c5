//! `quorate inject`: the flags, and reading and printing. [`quorate_inject`] changes the manifests.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::{ArgGroup, Args, Parser, ValueEnum};
use quorate_config::{ElectionName, Environment, load_with};
use quorate_host::files;
use quorate_inject::{Mode, Readiness, Settings, Voters};
use rustix::fs::{MemfdFlags, memfd_create};

use super::{Arguments, Command, Exit, output};

/// Several times the manifests of the largest charts with their custom resources.
const INPUT_LIMIT_BYTES: u64 = 64 << 20;

/// Make the workloads in Kubernetes manifests singletons: manifests in, manifests out
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, group = ArgGroup::new("source").required(true))]
pub(super) struct InjectArguments {
    /// Manifests in YAML or JSON; - is standard input
    #[arg(value_name = "FILE", default_value = "-")]
    file: PathBuf,
    /// Use the voters of this Helm release of Quorate, in the workload's namespace
    #[arg(long, group = "source", value_name = "NAME", value_parser = name)]
    release: Option<String>,
    /// What the names of the release's objects begin with, if it has fullnameOverride, nameOverride or an alias
    #[arg(long, conflicts_with_all = ["voter", "remove"], value_name = "NAME", value_parser = name)]
    fullname: Option<String>,
    /// Use your own voters instead of a release. Repeat the flag for each
    #[arg(long, group = "source", value_name = "NAME=URL")]
    voter: Vec<String>,
    /// While you change your own voters: the list that --voter replaces. Repeat the flag for each
    #[arg(long, conflicts_with_all = ["release", "remove"], value_name = "NAME=URL")]
    former_voter: Vec<String>,
    /// Mount this Secret of yours. USE is auth (default) or sentinel, with the key password, or tls, with ca.crt;
    /// with --release also auth-N, sentinel-N or tls-N for voter N. May be repeated
    #[arg(long, value_name = "[USE=]NAME", value_parser = secret)]
    secret: Vec<(String, String)>,
    /// What is trusted of your own voters; a release has the value trustServers [default: none]
    #[arg(long, conflicts_with_all = ["release", "remove"], value_name = "WHAT", value_parser = ["none", "data", "all"])]
    trust_servers: Option<String>,
    /// Undo the injection
    #[arg(long, group = "source")]
    remove: bool,
    /// Change only this workload. May be repeated [default: all]
    #[arg(long, value_name = "[KIND/]NAME")]
    only: Vec<String>,
    /// Quorate's image
    #[arg(long, default_value = concat!("quorate:", env!("CARGO_PKG_VERSION")), value_parser = image)]
    image: String,
    /// exec: run the container's command only while leading; sidecar: add a candidate that the work must ask; agent:
    /// add an agent, which holds leases of any name for the containers
    #[arg(long, value_enum, default_value = "exec")]
    mode: ModeFlag,
    /// The same as --mode agent. The containers find its socket by `QUORATE_SOCKET`
    #[arg(long, conflicts_with_all = ["mode", "remove"])]
    agent: bool,
    /// Which pods are Ready. Readiness gates traffic and stops no work. leader also sets a strategy with which
    /// rollouts end
    #[arg(long, value_enum, value_name = "WHO", default_value = "candidate")]
    readiness: ReadinessFlag,
    /// The name of the election [default: NAMESPACE/KIND/NAME of each workload]
    #[arg(long, value_name = "NAME")]
    election: Option<String>,
    /// The container of the work, in pods that have several. May be repeated for several workloads. With an agent:
    /// the containers and init containers that get its socket [default: all containers]
    #[arg(long, value_name = "NAME")]
    container: Vec<String>,
    /// The command of the image, for a container that names none: words as for a shell, or JSON lists
    #[arg(long, value_name = "LINE", value_parser = words)]
    command: Option<Words>,
    /// The candidate's port [default: the first from 9797 that the pod does not name]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1024..))]
    port: Option<u16>,
    /// Check the work's health at this URL, and not as its probes do
    #[arg(long, group = "health", value_name = "URL")]
    health_http: Option<String>,
    /// Check the work's health with sh -c, and not as its probes do
    #[arg(long, group = "health", value_name = "LINE")]
    health_cmd: Option<String>,
    /// Do not turn a probe of the work into a health check
    #[arg(long, group = "health")]
    no_health: bool,
    /// More options of `quorate exec`, of `quorate run` for a sidecar, or of `quorate agent`: '--stop-signal INT --ttl 5s'
    #[arg(long, value_name = "LINE", allow_hyphen_values = true, value_parser = words)]
    options: Vec<Words>,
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

#[derive(Clone, Debug)]
struct Words(Vec<String>);

const EXAMPLES: &str = "\
Examples:
  # of the pods of a running Deployment, one works
  kubectl get deployment billing -o yaml | quorate inject --release leader \\
    | kubectl apply -f -

  # a Service leads to that pod alone
  quorate inject --release leader --readiness leader billing.yaml

  # after Kustomize, on your own voters
  kustomize build . | quorate inject --only deployment/billing \\
    --voter a=redis://redis-a --voter b=redis://redis-b \\
    --voter c=redis://redis-c --secret redis-password

  # an operator that asks an agent in its pod for leases
  quorate inject --release leader --agent operator.yaml

  # as it was before
  kubectl get deployment billing -o yaml | quorate inject --remove \\
    | kubectl apply -f -

Deployments, StatefulSets, DaemonSets, Jobs and CronJobs are changed, and each gets an election of its own. All other \
documents stay as they are. What was changed goes to standard error. A second run replaces the first, so give all \
flags again. More: docs/kubernetes.md.";

pub(super) fn execute(arguments: &InjectArguments) -> anyhow::Result<Exit> {
    let settings = match (!arguments.remove).then(|| arguments.settings()).transpose() {
        Ok(settings) => settings,
        Err(sentence) => {
            output::print_error(&sentence);
            return Ok(Exit::Usage);
        }
    };
    let input = read(&arguments.file)?;
    let changed = match &settings {
        Some(settings) => quorate_inject::inject(&input, &arguments.only, settings)?,
        None => quorate_inject::remove(&input, &arguments.only)?,
    };
    for report in &changed.reports {
        output::print_error(&report.to_string());
    }
    if changed.reports.is_empty() {
        output::print_error(
            "nothing changed: the input has no Deployment, StatefulSet, DaemonSet, Job or CronJob",
        );
    }
    output::print(&changed.manifests)?;
    Ok(Exit::Success)
}

fn read(file: &Path) -> anyhow::Result<String> {
    let is_standard = file == Path::new("-");
    if is_standard && io::stdin().is_terminal() {
        bail!("no manifests: name a file, or pipe them in");
    }
    let name = if is_standard { "standard input".into() } else { file.display().to_string() };
    let mut bytes = Vec::new();
    let mut read = |from: &mut dyn Read| from.take(INPUT_LIMIT_BYTES + 1).read_to_end(&mut bytes);
    let length = if is_standard {
        read(&mut io::stdin())
    } else {
        File::open(file).and_then(|mut file| read(&mut file))
    };
    if length.with_context(|| format!("cannot read {name}"))? as u64 > INPUT_LIMIT_BYTES {
        bail!("{name} has more than {} MiB: split it", INPUT_LIMIT_BYTES >> 20);
    }
    files::text(bytes).with_context(|| format!("{name} is not text in UTF-8 or UTF-16: save it as UTF-8"))
}

impl InjectArguments {
    fn settings(&self) -> Result<Settings, String> {
        let health = [("--health-http", &self.health_http), ("--health-cmd", &self.health_cmd)];
        let health =
            health.into_iter().filter_map(|(flag, value)| Some(format!("{flag}={}", value.as_ref()?)));
        let former = self.former_voter.iter().map(|voter| format!("--former-voter={voter}"));
        let options = self.options.iter().flat_map(|Words(words)| words.clone());
        let mut settings = Settings {
            voters: match &self.release {
                Some(name) => Voters::Release { name: name.clone(), fullname: self.fullname.clone() },
                None => Voters::Own(self.voter.clone()),
            },
            secrets: BTreeMap::from_iter(self.secret.clone()),
            trust_servers: self.trust_servers.clone(),
            image: self.image.clone(),
            mode: match if self.agent { ModeFlag::Agent } else { self.mode } {
                ModeFlag::Agent => Mode::Agent,
                ModeFlag::Exec => Mode::Exec,
                ModeFlag::Sidecar => Mode::Sidecar,
            },
            readiness: match self.readiness {
                ReadinessFlag::Candidate => Readiness::Candidate,
                ReadinessFlag::Leader => Readiness::Leader,
            },
            election: self.election.clone(),
            containers: self.container.clone(),
            command: self.command.clone().map(|Words(words)| words).unwrap_or_default(),
            port: self.port,
            converts_probes: !self.no_health,
            options: health.chain(options).collect(),
        };
        self.refuse_conflicts(&settings)?;
        settings.options.extend(former);
        self.try_candidate(&settings)?;
        Ok(settings)
    }

    fn refuse_conflicts(&self, settings: &Settings) -> Result<(), String> {
        let own = [
            ("--election", "--election"),
            ("--voter", "--voter"),
            ("--former-voter", "--former-voter"),
            ("--readiness", "--readiness"),
            ("--listen", "--port"),
            ("--", "--command"),
        ];
        if let Some((option, flag)) = own.iter().find(|(option, _)| settings.has_option(option)) {
            return Err(format!("--options must not have {option}: give {flag} to inject itself"));
        }
        if settings.mode == Mode::Agent {
            self.refuse_for_agent(settings)?;
        }
        let is_sidecar = settings.mode == Mode::Sidecar;
        let mut voters = self.voter.iter().chain(&self.former_voter);
        let refusal = if is_sidecar && settings.has_option("--health-cmd") {
            "a sidecar has no shell, and cannot run --health-cmd: give --health-http"
        } else if is_sidecar && self.command.is_some() {
            "a sidecar does not run the command of the work: leave --command out"
        } else if voters.any(|voter| voter.contains('@') || has_password_in_query(voter)) {
            "--voter has a login in its URL, which all could read in the manifests: give --secret NAME, and \
             --options '--username USER'; for Sentinels --secret sentinel=NAME"
        } else if self.release.is_none() && settings.secrets.keys().any(|purpose| purpose.contains('-')) {
            "--secret for a single voter needs --release: with --voter there are auth, sentinel and tls"
        } else if self.release.is_some() && settings.secrets.contains_key("sentinel") {
            "--secret sentinel needs --voter: with --release write sentinel-N, for voter N of its list"
        } else if settings.secrets.len() < self.secret.len() {
            "--secret names two Secrets for one use: write auth=NAME for the password, tls=NAME for the authorities"
        } else {
            return Ok(());
        };
        Err(refusal.into())
    }

    fn refuse_for_agent(&self, settings: &Settings) -> Result<(), String> {
        let of_candidates = [
            ("--election", self.election.is_some()),
            ("--command", self.command.is_some()),
            ("--readiness leader", settings.readiness == Readiness::Leader),
            ("--health-http", self.health_http.is_some()),
            ("--health-cmd", self.health_cmd.is_some()),
        ];
        if let Some((flag, _)) = of_candidates.iter().find(|(_, is_given)| *is_given) {
            return Err(format!(
                "{flag} does not go with an agent: the application names its leases, and keeps them while it is \
                 healthy. Leave the flag out"
            ));
        }
        match ["--socket", "--socket-mode"].iter().find(|option| settings.has_option(option)) {
            Some(option) => Err(format!("--options must not have {option}: inject sets up the socket")),
            None => Ok(()),
        }
    }

    /// Refuses here what every pod would refuse at its start. Files, and what the release sets, are known only there.
    fn try_candidate(&self, settings: &Settings) -> Result<(), String> {
        let (name, end): (_, &[&str]) = match settings.mode {
            Mode::Exec => ("exec", &["--", "work"]),
            Mode::Sidecar => ("run", &[]),
            Mode::Agent => ("agent", &[]),
        };
        // The health check that the options adjust may come from a probe.
        let is_given =
            ["--health-http", "--health-tcp", "--health-cmd"].iter().any(|flag| settings.has_option(flag));
        let check = (settings.converts_probes && !is_given && settings.mode != Mode::Agent)
            .then_some("--health-http=http://localhost");
        let election = self.election.as_ref().map(|name| format!("--election={name}"));
        let options = settings.options.iter().chain(&election).map(String::as_str);
        let line = ["quorate", name].into_iter().chain(options).chain(check).chain(end.iter().copied());
        let mut flags = match Arguments::try_parse_from(line).map(|arguments| arguments.command) {
            Ok(Command::Exec(exec)) => exec.config.0,
            Ok(Command::Agent(agent)) => agent.config.0,
            Ok(Command::Run(run)) => run.config.0,
            Ok(_) => return Ok(()),
            Err(mut error) => {
                super::mask(&mut error);
                let error = error.to_string();
                let reason = error.split("\n\n").next().unwrap_or_default().trim_start_matches("error: ");
                return Err(format!("`quorate {name}` would refuse its options: {reason}"));
            }
        };
        // The configuration file of this host is not that of the pods.
        let empty = memfd_create("empty", MemfdFlags::CLOEXEC).ok();
        flags.file = empty.as_ref().map(|empty| format!("/proc/self/fd/{}", empty.as_raw_fd()).into());
        flags.values.retain(|(key, _)| !key.path.starts_with("auth.") && !key.path.ends_with("File"));
        flags.voters = match &settings.voters {
            Voters::Own(voters) => voters.clone(),
            Voters::Release { .. } => ["a", "b", "c"].map(|name| format!("{name}=redis://{name}")).into(),
        };
        let readiness = (settings.readiness == Readiness::Leader).then_some(("QUORATE_READINESS", "leader"));
        let environment = Environment::new(readiness, Some("pod"));
        load_with(&flags, &environment, ElectionName::Optional)
            .map(drop)
            .map_err(|refused| refused.to_string())
    }
}

fn name(text: &str) -> Result<String, String> {
    let is_inner = |one: char| one.is_ascii_lowercase() || one.is_ascii_digit();
    let is_name = text.starts_with(is_inner)
        && text.ends_with(is_inner)
        && text.chars().all(|one| is_inner(one) || "-.".contains(one));
    is_name
        .then(|| text.to_owned())
        .ok_or_else(|| "names in Kubernetes have small letters, digits, - and .".into())
}

fn image(text: &str) -> Result<String, String> {
    let is_image = !text.is_empty() && !text.contains(char::is_whitespace) && !text.contains("://");
    is_image.then(|| text.to_owned()).ok_or_else(|| "write it as registry.example.com/quorate:TAG".into())
}

fn secret(text: &str) -> Result<(String, String), String> {
    let (purpose, secret) = text.split_once('=').unwrap_or(("auth", text));
    let (kind, voter) = purpose.split_once('-').unwrap_or((purpose, "0"));
    // With former voters there are up to 18.
    let is_number = (0..18).any(|number: u8| number.to_string() == voter);
    if !["auth", "sentinel", "tls"].contains(&kind) || !is_number {
        return Err("before = stands auth, sentinel or tls, or one of them with -N".into());
    }
    Ok((purpose.to_owned(), name(secret)?))
}

/// Words as a shell splits them, or JSON lists as `docker inspect` prints them.
fn words(line: &str) -> Result<Words, String> {
    let words = if line.trim_start().starts_with('[') || line.starts_with("null [") {
        let lists = serde_json::Deserializer::from_str(line).into_iter::<Option<Vec<String>>>();
        let lists: Result<Vec<_>, _> = lists.collect();
        lists
            .map_err(|_| r#"in JSON it is a list of texts: ["/app", "--flag"]"#)?
            .into_iter()
            .flatten()
            .flatten()
            .collect()
    } else {
        shell_words::split(line).map_err(|_| "a quote is not closed")?
    };
    if words.is_empty() { Err("it is empty".into()) } else { Ok(Words(words)) }
}

fn has_password_in_query(url: &str) -> bool {
    url.split(['?', '&']).skip(1).any(|option| option.trim_start_matches("sentinel_").starts_with("pass"))
}
