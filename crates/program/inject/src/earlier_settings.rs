//! Recovers the settings of an earlier injection from the injected manifest.
//!
//! Most settings show in the manifest, and are read from there, so that later edits count. The record has the
//! [`Choices`] that the manifest does not show.

pub(crate) mod changes;
mod unrecorded;

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_config::split_voters;

use crate::candidate::{self, RELEASE_LABEL, SHARED_ELECTION_VARIABLE};
use crate::injected_workload::InjectedWorkload;
use crate::record::{Choices, InjectionRecord};
use crate::views::Volume;
use crate::workload::Workload;
use crate::{GivenOptions, Mode, Readiness, Refusal, Settings, SettingsSource, Traffic, Voters};

/// Recovers the settings of the workload's injection. Returns `None` if there is no injection, or if it lacks
/// parts that every injection has, as after later edits.
pub(crate) fn recover(workload: &Workload) -> Option<Settings> {
    try_recover(workload).ok()?
}

/// The settings of the workload's injection, as by [`recover`], and those that `source` makes of them.
pub(crate) fn with_next<'a>(
    workload: &Workload,
    source: &'a dyn SettingsSource,
) -> Result<(Option<Settings>, Cow<'a, Settings>), Refusal> {
    let earlier = try_recover(workload);
    match source.settings(earlier.as_ref().ok().and_then(Option::as_ref)) {
        // Complete flags may avoid what has kept the earlier settings from being read.
        Ok(next) => Ok((earlier.unwrap_or_default(), next)),
        Err(problem) => Err(earlier.err().unwrap_or(Refusal::Settings(problem))),
    }
}

/// Fails if the settings cannot be read because this version refuses the workload.
fn try_recover(workload: &Workload) -> Result<Option<Settings>, Refusal> {
    let mut original = workload.clone();
    let Some(record) = InjectionRecord::undo(&mut original)? else { return Ok(None) };
    let injected = InjectedWorkload { workload, record: &record };
    let Some((mut settings, words)) = base_settings(injected).zip(injected.option_words()) else {
        return Ok(None);
    };
    let free_port = candidate::choose_port(original.pod(), None).ok();
    settings.port = settings.port.filter(|port| Some(*port) != free_port);

    // File the recorded image configuration under the container's current image name, which may have changed
    // since the injection.
    if let Some(recorded) = &record.image {
        let image = candidate::needed_image(&original, &settings);
        settings.images.extend(image.map(|name| (name, Ok(recorded.config.clone()))));
    }

    let choices = match &record.choices {
        Some(choices) => Some(choices.clone()),
        None => unrecorded::choices(injected, &original, &settings)?,
    };
    let Some(Choices { derived, no_health, no_trials, has_pull_policy }) = choices else { return Ok(None) };
    let all = GivenOptions::parse(words);
    settings.options = all.filtered(|option| !derived.contains(&option.flag));
    settings.converts_probes = !no_health;
    settings.allows_trials = !no_trials;
    settings.pull_policy = settings.pull_policy.filter(|_| has_pull_policy);
    if settings.options.has("--trust-servers") {
        settings.trust_servers = None;
    }
    Ok(Some(settings))
}

/// The volumes that the injection has added.
fn volumes(injected: InjectedWorkload<'_>) -> impl Iterator<Item = Volume<'_>> {
    injected.workload.pod().volumes().filter(move |volume| injected.record.has_added_volume(volume.name()))
}

/// Recovers the settings that do not depend on the candidate's command-line options.
fn base_settings(injected: InjectedWorkload) -> Option<Settings> {
    let record = injected.record;
    let mode = injected.mode();
    let image = injected.added_container().image()?;
    // An injection without this volume has no probes or trials either. That would look like the user's
    // `--no-health` and `--no-trials`.
    if mode == Mode::Exec && !record.has_added_volume(candidate::STATE_VOLUME) {
        return None;
    }
    let is_command_given = record.has_command_from_flag();
    let command = injected.command().skip_while(|word| *word != "--").skip(1).map(Into::into);
    let election = injected.env_value("QUORATE_ELECTION").unwrap_or(&record.election);
    let is_default_election = record.is_agent() || election == injected.workload.default_election();

    Some(Settings {
        voters: voters(injected)?,
        secrets: secrets(injected),
        trust_servers: injected.env_value("QUORATE_TRUST_SERVERS").map(Into::into),
        image: image.to_owned(),
        pull_policy: injected.added_container().image_pull_policy().map(Into::into),
        pull_secrets: record.pull_secrets.clone(),
        mode,
        readiness: if injected.env_value("QUORATE_READINESS") == Some("leader") {
            Readiness::Leader
        } else {
            Readiness::Candidate
        },
        traffic: if record.leader_label.is_some() { Traffic::Leader } else { Traffic::All },
        election: (!is_default_election).then(|| election.to_owned()),
        is_election_shared: injected.env_value(SHARED_ELECTION_VARIABLE).is_some(),
        replicas: None,
        containers: containers(injected),
        command: if is_command_given { command.collect() } else { Vec::new() },
        images: BTreeMap::new(),
        port: injected
            .env_value("QUORATE_HTTP_LISTEN")
            .and_then(|address| address.rsplit(':').next()?.parse().ok()),
        converts_probes: true,
        allows_trials: true,
        options: GivenOptions::default(),
        variables: Vec::new(),
        validate_handler: |_, _| Ok(()),
    })
}

fn voters(injected: InjectedWorkload) -> Option<Voters> {
    let Some(configuration) =
        volumes(injected).find(|volume| volume.name() == candidate::CONFIGURATION_VOLUME)
    else {
        return Some(Voters::Own(split_voters(injected.env_value("QUORATE_VOTERS")?)));
    };
    let name = injected.workload.template().metadata().label(RELEASE_LABEL)?.to_owned();
    let fullname =
        configuration.config_map_name().and_then(|name| name.strip_suffix("-injected")).map(str::to_owned);
    let usual = Voters::Release { name: name.clone(), fullname: None };
    Some(if usual.fullname() == fullname { usual } else { Voters::Release { name, fullname } })
}

/// Recovers `--secret`. Skips the optional Secret, which belongs to the bundled voters.
fn secrets(injected: InjectedWorkload) -> BTreeMap<String, String> {
    let own = volumes(injected).filter(|volume| !volume.is_optional_secret());
    own.filter_map(|volume| {
        let purpose = volume.name().strip_prefix("quorate-")?;
        Some((purpose.to_owned(), volume.secret_name()?.to_owned()))
    })
    .collect()
}

/// Recovers `--container`. Empty if the pod has one container, or if all containers are clients of an
/// agent.
fn containers(injected: InjectedWorkload) -> Vec<String> {
    let all = injected.workload.pod().containers().names();
    let chosen = if injected.record.is_agent() {
        injected.record.clients.clone()
    } else {
        vec![injected.record.container.clone()]
    };
    if chosen == all { Vec::new() } else { chosen }
}
