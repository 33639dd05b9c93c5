//! Refuses flags of `quorate inject` that contradict each other, or that every pod would refuse at its start.

use std::borrow::Cow;
use std::os::fd::AsRawFd;

use clap::Parser;
use quorate_config::keys::{self, CONFIG_FILE_VARIABLE, ELECTION, FORMER_VOTERS};
use quorate_config::{Environment, Flags, NameRequirement, load_with};
use quorate_inject::{Mode, Readiness, Settings, Traffic, Voters};
use quorate_redis::has_password_option;
use quorate_supervisor::command::lifecycle::{ContainerProbe, Hook};
use rustix::fs::{MemfdFlags, memfd_create};

use super::InjectArguments;
use crate::cli::{Arguments, Command, clap_error_message};

impl InjectArguments {
    pub(super) fn refuse_conflicts(&self, settings: &Settings) -> Result<(), String> {
        let own = [
            ("--election", "--election"),
            ("--voter", "--voter"),
            ("--former-voter", "--former-voter"),
            ("--readiness", "--readiness"),
            ("--listen", "--port"),
            ("--", "--command"),
        ];

        if let Some((option, flag)) = own.iter().find(|(option, _)| settings.options.has(option)) {
            return Err(format!("--options must not have {option}: give {flag} to inject itself"));
        }
        if settings.mode == Mode::Agent {
            self.reject_agent_mode_conflicts(settings)?;
        }

        let is_sidecar = settings.mode == Mode::Sidecar;
        let mut voters = self.voter.iter().chain(&self.former_voter);
        let refusal = if is_sidecar && settings.options.has("--health-cmd") {
            "a sidecar has no shell, and cannot run --health-cmd: give --health-http"
        } else if settings.options.is_once() && settings.mode != Mode::Exec {
            "--once needs --mode exec"
        } else if settings.options.is_once()
            && (settings.options.has("--promote")
                || self.election.as_ref().is_some_and(|name| name.contains('{')))
        {
            "--once is for one job, and cannot be combined with --promote or many elections"
        } else if is_sidecar && self.command.is_some() {
            "a sidecar does not run the command of the work: leave --command out"
        } else if settings.traffic == Traffic::Leader
            && self.election.as_ref().is_some_and(|name| name.contains('{'))
        {
            "--traffic leader labels the one pod that leads, and with many elections every pod leads some: leave it out"
        } else if voters.any(|voter| voter.contains('@') || has_password_in_url(voter)) {
            "--voter has a login in its URL, which would be visible in the manifests: give --secret NAME, and \
             --options '--username USER'; for Sentinels --secret sentinel=NAME"
        } else if self.release.is_none() && settings.secrets.keys().any(|purpose| purpose.contains('-')) {
            "--secret for a single voter needs --release: with --voter there are auth, sentinel and tls"
        } else if self.release.is_some() && settings.secrets.contains_key("sentinel") {
            "--secret sentinel needs --voter: with --release write sentinel-N, for voter N of its list"
        } else if settings.secrets.len() < self.secret.len() {
            "--secret names two Secrets for the same purpose: write auth=NAME for the password, tls=NAME for \
             the CA certificates"
        } else {
            return Ok(());
        };
        Err(refusal.into())
    }

    fn reject_agent_mode_conflicts(&self, settings: &Settings) -> Result<(), String> {
        let candidate_only_flags = [
            ("--election", self.election.is_some()),
            ("--shared-election", self.shared_election),
            ("--command", self.command.is_some()),
            ("--readiness leader", settings.readiness == Readiness::Leader),
            ("--traffic leader", settings.traffic == Traffic::Leader),
            ("--health-http", self.health_http.is_some()),
            ("--health-cmd", self.health_cmd.is_some()),
        ];
        if let Some((flag, _)) = candidate_only_flags.iter().find(|(_, is_given)| *is_given) {
            return Err(format!(
                "{flag} cannot be combined with an agent: the application names its leases, and keeps them while it is \
                 healthy. Leave the flag out"
            ));
        }
        match ["--socket", "--socket-mode"].iter().find(|option| settings.options.has(option)) {
            Some(option) => Err(format!("--options must not have {option}: inject sets up the socket")),
            None => Ok(()),
        }
    }

    /// Parses `--options` as the pod's candidate will, and returns the configuration flags among them.
    pub(super) fn candidate_flags(&self, settings: &Settings) -> Result<Flags, String> {
        let (name, end): (_, &[&str]) = match settings.mode {
            Mode::Exec => ("exec", &["--", "work"]),
            Mode::Sidecar => ("run", &[]),
            Mode::Agent => ("agent", &[]),
        };
        // The `--health-*` options may tune a health check that `inject` derives later. Parse with a
        // placeholder check, so that those options are not refused.
        let has_check = settings.converts_probes && settings.options.health_flag().is_some();
        let check = (has_check && !settings.options.has_health_check() && settings.mode != Mode::Agent)
            .then_some("--health-http=http://localhost");
        let election = self.election.as_ref().map(|name| format!("--election={name}"));
        let words: Vec<Cow<str>> = settings.options.words().map(with_number_for_port_variable).collect();
        let options = words.iter().map(AsRef::as_ref).chain(election.as_deref());
        let line = ["quorate", name].into_iter().chain(options).chain(check).chain(end.iter().copied());
        match Arguments::try_parse_from(line).map(|arguments| arguments.command) {
            Ok(Command::Exec(exec)) => Ok(exec.config.0),
            Ok(Command::Agent(agent)) => Ok(agent.config.0),
            Ok(Command::Run(run)) => Ok(run.config.0),
            Ok(_) => Ok(Flags::default()),
            Err(error) => {
                Err(format!("`quorate {name}` would refuse its options: {}", clap_error_message(error)))
            }
        }
    }
}

/// Replaces the variable in `http://HOST:$(PORT)/` by a number, as the kubelet will.
fn with_number_for_port_variable(word: &str) -> Cow<'_, str> {
    let is_url = word.trim_prefix("--health-http=").starts_with("http://");
    let around = word.split_once(":$(").and_then(|(before, rest)| Some((before, rest.split_once(')')?.1)));
    around.filter(|_| is_url).map_or(word.into(), |(before, after)| format!("{before}:80{after}").into())
}

/// Reads a probe or hook as a pod would.
pub(super) fn validate_handler(flag: &str, json: &str) -> Result<(), String> {
    let parsed = if flag.ends_with("-probe") {
        json.parse::<ContainerProbe>().map(drop)
    } else {
        json.parse::<Hook>().map(drop)
    };
    parsed.map_err(|error| error.to_string())
}

/// The environment variables equivalent to `flags`. Leaves out the election, whose variable is set elsewhere.
pub(super) fn flags_as_env_vars(flags: &Flags) -> Vec<(String, String)> {
    let file = flags.file.iter().map(|file| (CONFIG_FILE_VARIABLE.to_owned(), file.display().to_string()));
    let values = flags.values.iter().filter(|(key, _)| key.path != ELECTION);
    let values = values.map(|(key, text)| (keys::environment_name(key.path), text.clone()));
    let former = (!flags.former_voters.is_empty())
        .then(|| (keys::environment_name(FORMER_VOTERS), flags.former_voters.join(",")));
    file.chain(values).chain(former).collect()
}

/// Validates the configuration by loading it as a pod would. Skips files and the release's settings, which
/// exist only in the pod.
pub(super) fn validate_configuration(mut flags: Flags, settings: &Settings) -> Result<(), String> {
    // Use an empty file, because this host's configuration file does not apply to the pods.
    let empty = memfd_create("empty", MemfdFlags::CLOEXEC).ok();
    flags.file = empty.as_ref().map(|empty| format!("/proc/self/fd/{}", empty.as_raw_fd()).into());
    flags.values.retain(|(key, _)| !key.path.starts_with("auth.") && !key.path.ends_with("File"));
    flags.voters = match &settings.voters {
        Voters::Own(voters) => voters.clone(),
        Voters::Release { .. } => ["a", "b", "c"].map(|name| format!("{name}=redis://{name}")).into(),
    };
    let readiness = (settings.readiness == Readiness::Leader).then_some(("QUORATE_READINESS", "leader"));
    let environment = Environment::new(readiness, Some("pod"));
    load_with(&flags, &environment, NameRequirement::Optional)
        .map(drop)
        .map_err(|refused| refused.to_string())
}

/// The voter's name does not count: it may be `redis-auth`.
fn has_password_in_url(voter: &str) -> bool {
    voter.split_once(':').is_some_and(|(_, url)| has_password_option(url))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;
    use quorate_inject::GivenOptions;

    use super::*;

    #[test]
    fn given_options_know_each_spelling_of_candidate_flags() {
        let root = Arguments::command();
        for name in ["exec", "run", "agent"] {
            for argument in root.find_subcommand(name).into_iter().flat_map(clap::Command::get_arguments) {
                let long = format!("--{}", argument.get_long().unwrap_or_default());
                let short = argument.get_short().map(|letter| format!("-{letter}"));
                let aliases =
                    argument.get_all_aliases().into_iter().flatten().map(|alias| format!("--{alias}"));
                for spelling in aliases.chain(short) {
                    assert_eq!(
                        GivenOptions::parse([spelling.as_str(), "a"]).value(&long),
                        Some("a"),
                        "{spelling}"
                    );
                }
            }
        }
    }
}
