//! One run of `quorate inject`: adds a candidate to each workload, and checks that the flags fit the input as
//! a whole.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::image::RecordedImage;
use crate::injected_workload::InjectedWorkload;
use crate::neighbours::Neighbours;
use crate::record::InjectionRecord;
use crate::standbys::services::refuse_idle_endpoints;
use crate::standbys::{InjectionTool, Standbys};
use crate::workload::Workload;
use crate::{
    Advice, Error, Readiness, Refusal, Report, Settings, SettingsSource, Traffic, candidate,
    earlier_settings, edited_handlers, guard, injector_annotations, old_pods, replicas, rollout,
};

pub(crate) struct Injection<'a> {
    source: &'a dyn SettingsSource,
    neighbours: &'a Neighbours,
    /// The containers that `--container` names. By the end of the run, each must also be in
    /// `used_containers`.
    named_containers: BTreeSet<String>,
    used_containers: BTreeSet<String>,
    /// The name and image of the first workload to which `--command` was applied.
    given_command: Option<(String, Option<Value>)>,
    /// For each `--election` that is not declared shared: the number of its workloads, and whether any
    /// workload joins it in this run.
    elections: BTreeMap<String, (usize, bool)>,
    /// For each `--port`, the latest workload with `hostNetwork` that has got it.
    host_ports: BTreeMap<u16, String>,
}

impl<'a> Injection<'a> {
    pub(crate) fn new(source: &'a dyn SettingsSource, neighbours: &'a Neighbours) -> Self {
        Self {
            source,
            neighbours,
            named_containers: BTreeSet::new(),
            used_containers: BTreeSet::new(),
            given_command: None,
            elections: BTreeMap::new(),
            host_ports: BTreeMap::new(),
        }
    }

    pub(crate) fn edit(&mut self, workload: &mut Workload, report: &mut Report) -> Result<(), Refusal> {
        let before = workload.clone();
        let former = InjectionRecord::undo(workload)?;
        let (earlier, settings) = earlier_settings::with_next(&before, self.source)?;
        guard::refuse_unclear_pod(before.template(), settings.mode)?;
        if former.is_some() && earlier.is_none() {
            report.warn(
                "the settings of the last injection cannot be read, because its pods were changed or it is too old: give \
                 all of them",
            );
        }

        let needed = candidate::needed_image(workload, &settings);
        let recorded = former.as_ref().and_then(|former| former.image.as_ref());
        let known = with_recorded_image(
            &settings,
            recorded.filter(|recorded| Some(&recorded.name) == needed.as_ref()),
            report,
        );

        let original = workload.clone();
        let mut record = candidate::add(workload, &known, report)?;
        injector_annotations::check_annotations(workload, &record, report)?;
        replicas::set(workload, &before, &settings, former.as_ref(), &mut record, report)?;
        if settings.readiness == Readiness::Leader {
            rollout::allow_unready_pods(workload, &settings, &mut record, report)?;
        }
        record.store(workload)?;

        if record.image.is_some() {
            report.remark(
                "`kubectl set image` keeps this command: if the new image has a different command, run inject again",
            );
        }
        if let Some((earlier, now)) = earlier.as_ref().zip(earlier_settings::recover(workload)) {
            earlier_settings::changes::report(earlier, &now, self.source.reuses_values(), report);
        }
        edited_handlers::warn(&before, &settings.options, report);
        if former.is_some() && !rollout::has_revision(&before) && rollout::has_revision(workload) {
            rollout::warn_of_rollout_without_trial(&settings, report);
        }
        let now = InjectedWorkload { workload, record: &record };
        old_pods::check(&before, former.as_ref(), now, &settings, report)?;

        let services = &self.neighbours.services(workload);
        let standbys = Standbys { workload, record: &record, neighbours: self.neighbours, services };
        if former.is_none() && self.source.is_routing_unspecified() {
            refuse_idle_endpoints(&standbys, &self.neighbours.workloads)?;
        }
        let tool = InjectionTool::InjectCommand { is_live: before.is_live() };
        standbys.advise(&settings, tool, Some(&self.neighbours.workloads), report);
        retain_applicable_advice(original, &known, report);
        if let Some(port) = settings.port
            && workload.pod().has_host_network()
        {
            self.reserve_host_port(workload, port, report);
        }

        let is_command_new = earlier.as_ref().is_none_or(|earlier| earlier.command != settings.command);
        if record.has_command_from_flag() && is_command_new {
            self.check_command(workload, record.work_container(workload).raw().get("image"))?;
        }
        report.containers = record.clients.into_iter().chain([record.container]).collect();
        self.record_usage(&settings, former.as_ref(), &report.containers);
        Ok(())
    }

    /// Warns if an earlier workload with `hostNetwork` has the same `--port`.
    fn reserve_host_port(&mut self, workload: &Workload, port: u16, report: &mut Report) {
        if let Some(other) = self.host_ports.insert(port, workload.to_string()) {
            report.warn(format!(
                "{other} also has hostNetwork and port {port}, so their pods cannot share a node: inject each with --only \
                 and its own --port"
            ));
        }
    }

    fn check_command(&mut self, workload: &Workload, image: Option<&Value>) -> Result<(), Refusal> {
        let (first, its_image) =
            self.given_command.get_or_insert_with(|| (workload.to_string(), image.cloned()));
        if its_image.as_ref() == image {
            return Ok(());
        }
        Err(Refusal::CommandForOtherImage { first_workload: first.clone() })
    }

    fn record_usage(&mut self, settings: &Settings, former: Option<&InjectionRecord>, containers: &[String]) {
        if let Some(name) = &settings.election
            && !settings.is_election_shared
        {
            let (workloads, has_newcomer) = self.elections.entry(name.clone()).or_default();
            *workloads += 1;
            *has_newcomer |= former.is_none_or(|former| former.election != *name);
        }
        self.named_containers.extend(settings.containers.iter().cloned());
        self.used_containers.extend(containers.iter().cloned());
    }

    pub(crate) fn finish(self) -> Result<(), Error> {
        if let Some(name) = self.named_containers.difference(&self.used_containers).next() {
            return Err(Error::UnknownContainer(name.clone()));
        }
        match self.elections.values().find(|(workloads, has_newcomer)| *workloads > 1 && *has_newcomer) {
            Some((workloads, _)) => Err(Error::UnsharedElection(*workloads)),
            None => Ok(()),
        }
    }
}

/// Drops advised flags that the next run of `inject` might refuse. `original` is the workload without a
/// candidate.
fn retain_applicable_advice(mut original: Workload, settings: &Settings, report: &mut Report) {
    if report.advice.contains(&Advice::ReuseValues) {
        // Advise only `--reuse-values`, because any other advice rests on settings that this flag would
        // change.
        report.advice = [Advice::ReuseValues].into();
    } else if report.advice.contains(&Advice::TrafficToLeader) {
        let advised = Settings { traffic: Traffic::Leader, ..settings.clone() };
        if candidate::add(&mut original, &advised, &mut Report::default()).is_err() {
            report.advice.remove(&Advice::TrafficToLeader);
        }
    }
}

/// Adds the image configuration that the last injection recorded to the settings, unless this run has read
/// the image.
fn with_recorded_image<'a>(
    settings: &'a Settings,
    recorded: Option<&RecordedImage>,
    report: &mut Report,
) -> Cow<'a, Settings> {
    let Some(RecordedImage { name, config }) = recorded else { return Cow::Borrowed(settings) };
    match settings.images.get(name) {
        Some(Ok(_)) => return Cow::Borrowed(settings),
        Some(Err(why)) => {
            report.warn(format!(
                "the command is that of the last injection, because {name} cannot be read: {why}"
            ));
        }
        None => {}
    }
    Cow::Owned(Settings { images: [(name.clone(), Ok(config.clone()))].into(), ..settings.clone() })
}
