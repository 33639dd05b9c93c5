//! Computes each workload's settings from the flags and, with `--reuse-values`, from the workload's last
//! injection.
//!
//! As in Helm, a list that is given replaces the earlier list. Secrets are merged by their use, and options
//! by their flag.

use std::borrow::Cow;
use std::collections::BTreeMap;

use quorate_inject::{
    GivenOption, GivenOptions, ImageConfig, Mode, Readiness, Settings, SettingsSource, Traffic, Voters,
};

use super::values::ShellWords;
use super::{InjectArguments, ModeFlag, ReadinessFlag, TrafficFlag};

pub(super) struct FlagSettingsSource<'a> {
    arguments: &'a InjectArguments,
    /// The settings from the flags alone. `None` with `--reuse-values`, where the flags need not be complete.
    settings_from_flags: Option<Settings>,
    images: BTreeMap<String, Result<ImageConfig, String>>,
}

impl<'a> FlagSettingsSource<'a> {
    pub(super) fn new(arguments: &'a InjectArguments) -> Result<Self, String> {
        let settings_from_flags = (!arguments.reuse_values).then(|| arguments.settings()).transpose()?;
        Ok(Self { arguments, settings_from_flags, images: BTreeMap::new() })
    }

    pub(super) fn set_images(&mut self, images: BTreeMap<String, Result<ImageConfig, String>>) {
        match &mut self.settings_from_flags {
            Some(settings_from_flags) => settings_from_flags.images = images,
            None => self.images = images,
        }
    }
}

impl SettingsSource for FlagSettingsSource<'_> {
    fn settings(&self, earlier: Option<&Settings>) -> Result<Cow<'_, Settings>, String> {
        if let Some(settings_from_flags) = &self.settings_from_flags {
            return Ok(Cow::Borrowed(settings_from_flags));
        }
        let mut arguments = self.arguments.clone();
        let mut options = arguments.given_options();
        match earlier {
            Some(earlier) => {
                options = arguments.reuse_options(earlier, options);
                arguments.reuse(earlier);
            }
            None if arguments.has_voter_flags() => {}
            None => {
                return Err(
                    "it has no injection whose settings can be read: give all flags, with --release or \
                            --voter, or choose other workloads with --only"
                        .into(),
                );
            }
        }
        let settings = arguments.settings_with(options).map_err(|problem| match earlier {
            Some(_) => format!(
                "{problem}. If that comes from the last injection, give all flags instead of --reuse-values"
            ),
            None => problem,
        })?;
        Ok(Cow::Owned(Settings { images: self.images.clone(), ..settings }))
    }

    fn reuses_values(&self) -> bool {
        self.arguments.reuse_values
    }

    fn is_routing_unspecified(&self) -> bool {
        self.arguments.traffic.is_none() && self.arguments.readiness.is_none()
    }
}

impl InjectArguments {
    fn has_voter_flags(&self) -> bool {
        self.release.is_some() || !self.voter.is_empty()
    }

    fn reuse(&mut self, earlier: &Settings) {
        self.reuse_voters(earlier);
        self.reuse_image(earlier);
        self.no_trials |= !earlier.allows_trials;
        self.mode.get_or_insert(match earlier.mode {
            Mode::Exec => ModeFlag::Exec,
            Mode::Sidecar => ModeFlag::Sidecar,
            Mode::Agent => ModeFlag::Agent,
        });
        self.readiness =
            self.readiness.or((earlier.readiness == Readiness::Leader).then_some(ReadinessFlag::Leader));
        self.traffic = self.traffic.or((earlier.traffic == Traffic::Leader).then_some(TrafficFlag::Leader));
        self.election = self.election.take().or_else(|| earlier.election.clone());
        self.shared_election |= earlier.is_election_shared;
        self.port = self.port.or(earlier.port);
        if self.container.is_empty() {
            self.container.clone_from(&earlier.containers);
        }
        let is_same_container = earlier.containers.is_empty() || self.container == earlier.containers;
        if self.command.is_none() && is_same_container && !earlier.command.is_empty() {
            self.command = Some(ShellWords(earlier.command.clone()));
        }
    }

    fn reuse_image(&mut self, earlier: &Settings) {
        self.image.get_or_insert_with(|| earlier.image.clone());
        self.image_pull_policy = self.image_pull_policy.take().or_else(|| earlier.pull_policy.clone());
        if self.image_pull_secret.is_empty() {
            self.image_pull_secret.clone_from(&earlier.pull_secrets);
        }
    }

    fn reuse_voters(&mut self, earlier: &Settings) {
        match &earlier.voters {
            Voters::Release { name, fullname }
                if self.voter.is_empty() && self.release.as_ref().is_none_or(|given| given == name) =>
            {
                self.release = Some(name.clone());
                self.fullname = self.fullname.take().or_else(|| fullname.clone());
            }
            Voters::Own(voters) if self.release.is_none() => {
                self.trust_servers = self.trust_servers.take().or_else(|| earlier.trust_servers.clone());
                // A new `--voter` list begins or ends a change of voters, so reuse the earlier lists only
                // without one.
                if self.voter.is_empty() {
                    self.voter.clone_from(voters);
                    if self.former_voter.is_empty() {
                        self.former_voter = earlier.options.former_voters().map(Into::into).collect();
                    }
                }
            }
            // The voters have been replaced, so their Secrets are not reused either.
            Voters::Release { .. } | Voters::Own(_) => return,
        }

        for (purpose, name) in &earlier.secrets {
            if !self.secret.iter().any(|(given, _)| given == purpose) {
                self.secret.push((purpose.clone(), name.clone()));
            }
        }
    }

    /// The earlier options that nothing replaces, followed by the `given` ones.
    fn reuse_options(&mut self, earlier: &Settings, given: GivenOptions) -> GivenOptions {
        let has_check = given.has_health_check();
        let is_replaced = |option: &GivenOption| {
            given.has(&option.flag)
                || option.is_former_voter()
                || has_check && option.is_health_check()
                || self.no_health && option.is_for_health()
        };
        let mut options = earlier.options.filtered(|option| !is_replaced(option));
        options.append(given);
        self.no_health |= !earlier.converts_probes && !has_check;
        options
    }
}
