//! Warns of problems that arise once a workload has a candidate and standbys. `quorate inject` and the
//! injector give the same warnings.

mod network_policies;
pub(crate) mod scrapes;
pub(crate) mod services;
mod volumes;

use serde_json::Value;

use crate::candidate::{CONTAINER_AND_PORT_NAME, PROGRAM_PATH};
use crate::neighbours::Neighbours;
use crate::pod_group::PodGroup;
use crate::record::InjectionRecord;
use crate::views::{Autoscaler, Container, ContainerPort, Resource, Service};
use crate::workload::Workload;
use crate::{Advice, Readiness, Report, Settings, fields, replicas};

/// The tool that has added the candidate, which determines the remedy in a warning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum InjectionTool {
    /// `quorate inject`, which can also change the workload, its Services and its monitors.
    InjectCommand {
        /// Whether the workload was read from a cluster, which may have Services that the input lacks.
        is_live: bool,
    },
    /// The webhook, which changes only pods.
    Injector,
}

/// The pods of a workload that has a candidate.
pub(crate) struct Standbys<'a> {
    pub(crate) workload: &'a Workload,
    pub(crate) record: &'a InjectionRecord,
    pub(crate) neighbours: &'a Neighbours,
    /// The Services that select the workload's pods, from [`Neighbours::services`].
    pub(crate) services: &'a [Service<'a>],
}

impl Standbys<'_> {
    /// Adds all warnings about standbys to the report. `groups` are other pods that may share a Service with
    /// this workload, or `None` if unknown.
    pub(crate) fn advise(
        &self,
        settings: &Settings,
        tool: InjectionTool,
        groups: Option<&[PodGroup]>,
        report: &mut Report,
    ) {
        network_policies::warn(self, settings, report);
        if self.record.is_agent() || self.workload.is_job() {
            return;
        }

        // A single replica is fine in a shared election, whose standbys may be in another workload or
        // cluster.
        if !settings.is_election_shared {
            self.warn_of_one_replica(tool, report);
        }
        if self.are_idle() {
            volumes::warn(self, report);
        }

        if self.has_election_set() {
            return;
        }
        // With --traffic leader, `quorate inject` itself adjusts the Services and monitors in its input.
        let adjusts_services = self.record.leader_label.is_some() && tool != InjectionTool::Injector;
        if !adjusts_services && settings.readiness == Readiness::Candidate {
            services::warn(self, tool, groups, report);
        }
        if self.are_idle() {
            if !adjusts_services {
                scrapes::warn_of_monitors(self, report);
            }
            scrapes::warn_of_annotation(self, report);
        }
    }

    /// Whether the work runs only in the leader's pod.
    pub(crate) fn are_idle(&self) -> bool {
        let mut options = fields::strings(self.work_container().command()).take_while(|word| *word != "--");
        options.next() == Some(PROGRAM_PATH)
            && !options.any(|word| word.split('=').next() == Some("--promote"))
    }

    /// Whether the pods have a range of elections. Every pod then leads some, so no pod is a pure standby.
    fn has_election_set(&self) -> bool {
        self.record.election.contains('{')
    }

    fn work_container(&self) -> Container<'_> {
        self.record.work_container(self.workload)
    }

    /// Finds a port by name or number. Returns the container that declares the port, and the declaration.
    fn declared_port(&self, port: &Value) -> Option<(Container<'_>, ContainerPort<'_>)> {
        let matches_port = |declared: &ContainerPort| {
            !port.is_null() && [declared.raw_name(), declared.raw_number()].contains(&port)
        };
        let mut containers = self.workload.pod().all_containers();
        containers.find_map(|container| Some((container, container.ports().find(matches_port)?)))
    }

    fn is_candidates_port(&self, port: &Value) -> bool {
        self.declared_port(port).is_some_and(|(_, declared)| declared.name() == CONTAINER_AND_PORT_NAME)
    }

    fn warn_of_one_replica(&self, tool: InjectionTool, report: &mut Report) {
        if !self.workload.has_replicas() {
            return;
        }
        let autoscaler = self.neighbours.autoscaler(self.workload);
        let count = autoscaler.map_or(self.workload.spec().replicas(), Autoscaler::min_replicas);
        if count.unwrap_or(1) != 1 {
            return;
        }

        let remedy = match (autoscaler, tool) {
            (Some(autoscaler), _) => {
                format!("let {} keep at least 2 replicas", autoscaler.kind_and_name())
            }
            (None, InjectionTool::Injector) => "give the workload 2 replicas".to_owned(),
            (None, InjectionTool::InjectCommand { .. })
                if replicas::was_injected_at_zero_replicas(self.workload) =>
            {
                format!(
                    "once its pod works, run `kubectl scale {} --replicas 2`",
                    self.workload.kubectl_arguments()
                )
            }
            (None, InjectionTool::InjectCommand { is_live: true }) => {
                "once all running pods have a candidate, give --replicas 2".to_owned()
            }
            (None, InjectionTool::InjectCommand { is_live: false }) => {
                report.advice.insert(Advice::TwoReplicas);
                "give --replicas 2".to_owned()
            }
        };
        report.warn(format!(
            "with one replica no standby takes over, and the work also stops when the voters fail: {remedy}"
        ));
    }

    /// Recommends `--traffic leader` if standbys are idle. Standbys that run the work may be meant to serve
    /// traffic.
    fn advise_leader_label(&self, report: &mut Report) {
        if self.are_idle() && self.record.leader_label.is_none() {
            report.advice.insert(Advice::TrafficToLeader);
        }
    }
}
