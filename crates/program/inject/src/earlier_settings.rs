//! Recovers the settings of an earlier injection from the injected manifest.
//!
//! The settings are not stored. Each argument of the candidate that an injection would not derive counts as
//! an option of the user.

pub(crate) mod changes;

use std::collections::BTreeMap;

use quorate_config::split_voters;

use crate::candidate::{self, CONTAINER_AND_PORT_NAME, RELEASE_LABEL, SHARED_ELECTION_VARIABLE};
use crate::record::InjectionRecord;
use crate::views::{Container, View, Volume};
use crate::workload::Workload;
use crate::{Mode, Readiness, Report, Settings, Traffic, Voters, fields};

/// A workload with its candidate.
struct InjectedWorkload<'a> {
    workload: &'a Workload,
    record: &'a InjectionRecord,
}

/// Recovers the settings of the workload's injection. Returns `None` if there is no injection, or if it lacks
/// parts that every injection has, as after later edits.
pub(crate) fn recover(workload: &Workload) -> Option<Settings> {
    let mut original = workload.clone();
    let record = InjectionRecord::undo(&mut original).ok()??;
    let injected = InjectedWorkload { workload, record: &record };
    let mut settings = injected.base_settings()?;
    let free_port = candidate::choose_port(original.pod(), None).ok();
    settings.port = settings.port.filter(|port| Some(*port) != free_port);

    // File the recorded image configuration under the container's current image name, which may have changed
    // since the injection.
    if let Some(recorded) = &record.image {
        let image = candidate::needed_image(&original, &settings);
        settings.images.extend(image.map(|name| (name, Ok(recorded.config.clone()))));
    }

    let words = injected.options();
    let mut derived = derived_options(&original, &settings)?;
    if settings.mode == Mode::Sidecar {
        // Do not mistake `--probe-host` for a user's option: the injection adds it if the user gives
        // `--health-probe`.
        derived.push("--probe-host=$(POD_IP)".into());
    }
    let later_words = words[count_leading_derived_options(&words)..].iter();
    // `--workload` with the recorded name is not a user's option either: the workload may have been renamed
    // since the injection.
    let former_name = format!("--workload={}", record.election);
    settings.options =
        later_words.filter(|word| !derived.contains(word) && **word != former_name).cloned().collect();

    let is_left_out = |is_meant: fn(&str) -> bool| {
        let has =
            |words: &[String]| words.iter().any(|word| is_meant(word.split('=').next().unwrap_or_default()));
        has(&derived) && !has(&words)
    };
    settings.converts_probes = !is_left_out(|flag| flag.ends_with("-probe") || flag.starts_with("--health-"));
    settings.allows_trials = !(settings.has_rollout_trials() && is_left_out(|flag| flag == "--revision"));
    if settings.has_option("--trust-servers") {
        settings.trust_servers = None;
    }
    Some(settings)
}

/// The options that the candidate gets if the user gives none.
fn derived_options(original: &Workload, settings: &Settings) -> Option<Vec<String>> {
    let mut workload = original.clone();
    let record = candidate::add(&mut workload, settings, &mut Report::default()).ok()?;
    Some(InjectedWorkload { workload: &workload, record: &record }.options())
}

/// How many of the candidate's first arguments certainly came from the injection and not from the user, even
/// if the workload has changed since. These include all arguments for probes and hooks, because the API
/// server alone may change those fields.
fn count_leading_derived_options(words: &[String]) -> usize {
    const HEALTH_TIMING_FLAGS: [&str; 3] = ["--health-interval=", "--health-timeout=", "--health-failures="];
    let state_directory = format!("--state-dir={}", candidate::STATE_DIRECTORY);
    let begins_with_check = words.len() > HEALTH_TIMING_FLAGS.len()
        && words[1..].iter().zip(HEALTH_TIMING_FLAGS).all(|(word, flag)| word.starts_with(flag));
    match words.iter().position(|word| *word == state_directory) {
        Some(index) => index + 1,
        None if begins_with_check => 1 + HEALTH_TIMING_FLAGS.len(),
        None => 0,
    }
}

impl InjectedWorkload<'_> {
    /// The injected container: the sidecar, or the init container that copies the `quorate` binary.
    fn added_container(&self) -> Container<'_> {
        self.workload.pod().init_containers().named(CONTAINER_AND_PORT_NAME).unwrap_or(Container::empty())
    }

    fn mode(&self) -> Mode {
        if self.record.is_agent() {
            Mode::Agent
        } else if self.added_container().is_sidecar() {
            Mode::Sidecar
        } else {
            Mode::Exec
        }
    }

    /// The container in which the candidate runs.
    fn candidate_container(&self) -> Container<'_> {
        if self.mode() == Mode::Exec {
            self.record.work_container(self.workload)
        } else {
            self.added_container()
        }
    }

    fn command(&self) -> impl Iterator<Item = String> {
        fields::strings(self.candidate_container().command()).map(str::to_owned)
    }

    fn options(&self) -> Vec<String> {
        match self.mode() {
            Mode::Exec => self.command().skip(2).take_while(|word| word != "--").collect(),
            Mode::Sidecar | Mode::Agent => {
                fields::strings(self.candidate_container().args()).skip(1).map(str::to_owned).collect()
            }
        }
    }

    /// The value of a variable that the injection has added.
    fn env_value(&self, name: &str) -> Option<&str> {
        let is_added = self.mode() != Mode::Exec || self.record.env.iter().any(|added| added == name);
        self.candidate_container().env().named(name).filter(|_| is_added)?.value()
    }

    /// The volumes that the injection has added.
    fn volumes(&self) -> impl Iterator<Item = Volume<'_>> {
        self.workload.pod().volumes().filter(|volume| self.record.has_added_volume(volume.name()))
    }

    /// Recovers the settings that do not depend on the candidate's command-line options.
    fn base_settings(&self) -> Option<Settings> {
        let Self { record, .. } = self;
        let mode = self.mode();
        let image = self.added_container().image()?;
        // An injection without this volume has no probes or trials either. That would look like the user's
        // `--no-health` and `--no-trials`.
        if mode == Mode::Exec && !record.has_added_volume(candidate::STATE_VOLUME) {
            return None;
        }
        let is_command_given = record.has_command_from_flag();
        let command = self.command().skip_while(|word| word != "--").skip(1);
        let is_default_election = record.is_agent() || record.election == self.workload.default_election();

        Some(Settings {
            voters: self.voters()?,
            secrets: self.secrets(),
            trust_servers: self.env_value("QUORATE_TRUST_SERVERS").map(Into::into),
            image: image.to_owned(),
            pull_policy: self
                .added_container()
                .image_pull_policy()
                .filter(|policy| *policy != default_pull_policy(image))
                .map(Into::into),
            pull_secrets: record.pull_secrets.clone(),
            mode,
            readiness: if self.env_value("QUORATE_READINESS") == Some("leader") {
                Readiness::Leader
            } else {
                Readiness::Candidate
            },
            traffic: if record.leader_label.is_some() { Traffic::Leader } else { Traffic::All },
            election: (!is_default_election).then(|| record.election.clone()),
            is_election_shared: self.env_value(SHARED_ELECTION_VARIABLE).is_some(),
            replicas: None,
            containers: self.containers(),
            command: if is_command_given { command.collect() } else { Vec::new() },
            images: BTreeMap::new(),
            port: self
                .env_value("QUORATE_HTTP_LISTEN")
                .and_then(|address| address.rsplit(':').next()?.parse().ok()),
            converts_probes: true,
            allows_trials: true,
            options: Vec::new(),
            variables: Vec::new(),
            validate_handler: |_, _| Ok(()),
        })
    }

    fn voters(&self) -> Option<Voters> {
        let Some(configuration) =
            self.volumes().find(|volume| volume.name() == candidate::CONFIGURATION_VOLUME)
        else {
            return Some(Voters::Own(split_voters(self.env_value("QUORATE_VOTERS")?)));
        };
        let name = self.workload.template().metadata().label(RELEASE_LABEL)?.to_owned();
        let fullname = configuration
            .config_map_name()
            .and_then(|name| name.strip_suffix("-injected"))
            .map(str::to_owned);
        let usual = Voters::Release { name: name.clone(), fullname: None };
        Some(if usual.fullname() == fullname { usual } else { Voters::Release { name, fullname } })
    }

    /// Recovers `--secret`. Skips the optional Secret, which belongs to the bundled voters.
    fn secrets(&self) -> BTreeMap<String, String> {
        let own = self.volumes().filter(|volume| !volume.is_optional_secret());
        own.filter_map(|volume| {
            let purpose = volume.name().strip_prefix("quorate-")?;
            Some((purpose.to_owned(), volume.secret_name()?.to_owned()))
        })
        .collect()
    }

    /// Recovers `--container`. Empty if the pod has one container, or if all containers are clients of an
    /// agent.
    fn containers(&self) -> Vec<String> {
        let all = self.workload.pod().containers().names();
        let chosen = if self.record.is_agent() {
            self.record.clients.clone()
        } else {
            vec![self.record.container.clone()]
        };
        if chosen == all { Vec::new() } else { chosen }
    }
}

/// The `imagePullPolicy` that the API server fills in for this image.
fn default_pull_policy(image: &str) -> &'static str {
    let (name, digest) = image.split_once('@').unwrap_or((image, ""));
    let tag = name.rsplit('/').next().and_then(|last| last.split_once(':')).map(|(_, tag)| tag);
    if tag == Some("latest") || tag.is_none() && digest.is_empty() { "Always" } else { "IfNotPresent" }
}
