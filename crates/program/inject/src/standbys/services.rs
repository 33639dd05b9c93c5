//! Finds the Services that send requests to standbys. `quorate inject` refuses a first injection that would
//! make such requests fail. The injector only warns, because a refused pod would not run at all.

use super::{InjectionTool, Standbys};
use crate::candidate::CONTAINER_AND_PORT_NAME;
use crate::candidate::leader_label::{DEFAULT_LABEL_KEY, LEADER_LABEL_VALUE};
use crate::pod_group::{self, PodGroup};
use crate::views::{Resource, Service};
use crate::{Refusal, Report};

/// Fails if a Service would spread its requests over standbys in which the work does not run. Exempts
/// headless Services, whose clients choose a pod themselves. `groups` are the other pods of the input.
pub(crate) fn refuse_idle_endpoints(standbys: &Standbys, groups: &[PodGroup]) -> Result<(), Refusal> {
    if !standbys.are_idle() || standbys.workload.is_job() || standbys.has_election_set() {
        return Ok(());
    }
    let services: Vec<_> = reaching_standbys(standbys).filter(|one| one.cluster_ip() != "None").collect();
    if services.is_empty() {
        return Ok(());
    }

    let key = label_key(standbys);
    let groups = groups_after_rollout(standbys, groups);
    let obstacles =
        services.iter().filter_map(|&service| pod_group::leader_only_selector_warning(service, key, &groups));
    let label_command =
        format!("kubectl label pod LEADER{} {key}={LEADER_LABEL_VALUE}", standbys.workload.namespace_flag());
    Err(Refusal::IdleEndpoints {
        services: services.iter().map(|service| service.kind_and_name()).collect(),
        label_command,
        obstacles: obstacles.collect(),
    })
}

/// Warns of each Service that sends requests to standbys. `groups` are other pods that may share a Service
/// with the workload, or `None` if unknown.
pub(super) fn warn(
    standbys: &Standbys,
    tool: InjectionTool,
    groups: Option<&[PodGroup]>,
    report: &mut Report,
) {
    let has_label = standbys.record.leader_label.is_some();
    let key = label_key(standbys);
    let remedy = if tool == InjectionTool::Injector {
        let first = if has_label { "" } else { "give --traffic leader, and " };
        let caveat = if groups.is_some() { "" } else { ", unless it also selects other workloads" };
        format!("{first}after the rollout add {key}: {LEADER_LABEL_VALUE} to its selector{caveat}")
    } else {
        "give --traffic leader".to_owned()
    };

    for service in reaching_standbys(standbys) {
        standbys.advise_leader_label(report);
        let groups = groups_after_rollout(standbys, groups.unwrap_or_default());
        report.warn(match pod_group::leader_only_selector_warning(service, key, &groups) {
            Some(warning) if has_label => warning,
            Some(warning) => format!("{warning}, and give --traffic leader"),
            None => format!(
                "standbys are Ready, too, so {} sends them traffic. If only the leader serves, {remedy}",
                service.kind_and_name()
            ),
        });
    }

    if standbys.services.is_empty() && !standbys.neighbours.has_all_services && !has_label {
        let text = format!(
            "standbys are Ready, too. If a Service routes to these pods and only the leader serves, {remedy}"
        );
        let has_ports = standbys.work_container().ports().any(|port| port.name() != CONTAINER_AND_PORT_NAME);
        if has_ports && tool != (InjectionTool::InjectCommand { is_live: false }) {
            report.warn(text);
        } else {
            report.remark(text);
        }
    }
}

/// The Services that send requests for the work to every Ready pod.
fn reaching_standbys<'a>(standbys: &Standbys<'a>) -> impl Iterator<Item = Service<'a>> {
    let is_only_for_candidate = |service: &Service| {
        !service.ports().is_empty()
            && service.ports().all(|port| standbys.is_candidates_port(port.pod_port()))
    };
    // Skip Services that already select the leader label, as Services that the injector reads from the
    // cluster may.
    let is_narrowed = |service: &Service| {
        standbys.record.leader_label.as_ref().is_some_and(|key| service.selector()[key] == LEADER_LABEL_VALUE)
    };
    standbys
        .services
        .iter()
        .copied()
        .filter(move |service| !is_only_for_candidate(service) && !is_narrowed(service))
}

/// The key of the label that the leader sets, or would set with `--traffic leader`.
fn label_key<'a>(standbys: &Standbys<'a>) -> &'a str {
    standbys.record.leader_label.as_deref().unwrap_or(DEFAULT_LABEL_KEY)
}

/// The pod groups as they will be after the rollout, when the workload's leader sets its label.
fn groups_after_rollout(standbys: &Standbys, groups: &[PodGroup]) -> Vec<PodGroup> {
    let mut own = PodGroup::of(standbys.workload);
    own.leader_label = Some(label_key(standbys).to_owned());
    let names = [own.workload.clone(), PodGroup::of_pod(standbys.workload.template().raw()).workload];
    groups.iter().filter(|group| !names.contains(&group.workload)).cloned().chain([own]).collect()
}
