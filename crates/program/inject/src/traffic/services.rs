//! Adds the leader label to the selector of a Service, and removes it again.
//!
//! A Service stays unchanged if the label would exclude pods that must stay reachable. The report then gives
//! a remedy.
//!
//! `publishNotReadyAddresses` is never set here. It is safe only if all candidates of the election are in one
//! namespace, which the manifests do not show.

use serde_json::{Value, json};

use super::Backend;
use crate::candidate::leader_label::LEADER_LABEL_VALUE;
use crate::fields::{self, FieldMut};
use crate::pod_group::{self, PodGroup};
use crate::record::RECORD_ANNOTATION;
use crate::views::{Resource, ResourceMut, Service};
use crate::{Readiness, Report, live, neighbours};

fn is_service(object: &Value) -> bool {
    object.api_version() == Some("v1") && object.kind() == Some("Service")
}

/// The key that an injection has added to the selector.
fn added_selector_key(service: &Value) -> Option<&str> {
    service.metadata().annotation(RECORD_ANNOTATION)
}

pub(super) fn was_edited_by_inject(object: &Value) -> bool {
    is_service(object) && added_selector_key(object).is_some()
}

/// Whether the Service selects the workload's pods, or their leader.
fn selects(service: Service, backend: &Backend) -> bool {
    neighbours::selects(
        service,
        backend.workload.namespace.as_deref(),
        backend.workload.pod_labels(),
        &[backend.leader_label(), backend.former_leader_label()],
    )
}

/// Whether the Service sends traffic to every pod of the workload that has the leader label, Ready or not.
fn routes_by_label_alone(service: Service, backend: &Backend) -> bool {
    service.publishes_not_ready_addresses()
        && selects(service, backend)
        && backend.leader_label().is_some_and(|key| service.selector()[key] == LEADER_LABEL_VALUE)
}

pub(super) fn update(
    object: &mut Value,
    backends: &mut [Backend],
    groups: &[PodGroup],
    removes_all: bool,
    reports: &mut Vec<Report>,
) {
    if !is_service(object) {
        return;
    }

    let name = object.kind_and_name();
    let mut selected = Vec::new();
    for backend in backends.iter_mut().filter(|backend| selects(Service(object), backend)) {
        backend.has_service = true;
        selected.push(&*backend);
    }
    let edited = selected.iter().filter(|backend| backend.report.is_some());
    let edited = edited
        .max_by_key(|backend| (backend.leader_label().is_some(), backend.former_leader_label().is_some()));
    let index = match edited.and_then(|backend| backend.report) {
        Some(index) => index,
        None if selected.is_empty() && removes_all && was_edited_by_inject(object) => {
            reports.push(Report::new(&name));
            reports.len() - 1
        }
        None => return,
    };
    let report = &mut reports[index];

    let mut service = object.clone();
    restore(&mut service);
    let is_selected_by = |key: &&str| Service(&service).selector()[key] == LEADER_LABEL_VALUE;
    match selected.iter().find_map(|backend| backend.leader_label()) {
        Some(key) if is_selected_by(&key) => report.change(format!("{name} selects the leader already")),
        Some(key) => {
            if let Some(warning) = pod_group::leader_only_selector_warning(Service(object), key, groups) {
                report.warn(warning);
                if pod_group::is_narrowed(Service(object)) {
                    warn_of_unready_pods(Service(object), report);
                }
            } else {
                select_only_leader(&mut service, key);
                report.change(format!("{name} routes only to the leader"));
            }
        }
        None if was_edited_by_inject(object) => {
            report.change(format!("{name} routes to all pods again"));
            warn_of_unready_pods(Service(object), report);
        }
        None => {
            if let Some(key) =
                selected.iter().filter_map(|backend| backend.former_leader_label()).find(is_selected_by)
            {
                report.warn(format!(
                    "{name} selects by {key}, which no pod will have: remove that from its selector"
                ));
                warn_of_unready_pods(Service(object), report);
            }
        }
    }

    for backend in backends.iter_mut().filter(|backend| routes_by_label_alone(Service(&service), backend)) {
        backend.service_by_label_alone = Some(name.clone());
    }

    if fields::without_nulls(&service) != fields::without_nulls(object) {
        if was_edited_by_inject(object) && object.metadata().is_live() && !live::is_injection_applied(object)
        {
            report.warn(format!(
                "`kubectl apply` did not add the label to the selector of {name}, and would not remove it: use \
                 `kubectl replace -f -`, or the tool that deployed it"
            ));
        }
        live::strip_server_fields(&mut service);
        *object = service;
    }
}

/// For a Service that loses the leader label, which was all that kept traffic from unready pods.
fn warn_of_unready_pods(service: Service, report: &mut Report) {
    if service.publishes_not_ready_addresses() {
        report.warn(format!(
            "without the leader's label, pods that are not Ready get traffic, too: remove publishNotReadyAddresses from {}",
            service.kind_and_name()
        ));
    }
}

fn select_only_leader(service: &mut Value, key: &str) {
    if service.set_annotation(RECORD_ANNOTATION, key).is_ok() {
        service["spec"]["selector"][key] = LEADER_LABEL_VALUE.into();
    }
}

fn restore(service: &mut Value) {
    let Some(key) = added_selector_key(service).map(str::to_owned) else { return };
    if let Ok(spec) = fields::ensure_mapping_at(service, &["spec"]) {
        FieldMut::new(spec, "selector").remove_named(&[key]);
    }
    service.remove_annotations(&[RECORD_ANNOTATION]);
}

/// Reports what the user has to do about Services that are not in the input, and about running pods without
/// the label.
pub(super) fn report(backend: &Backend, report: &mut Report) {
    let namespace = backend.workload.namespace_flag();
    let patch = |key: &str, value: Value| {
        format!("kubectl patch service NAME{namespace} -p '{}'", json!({"spec": {"selector": {key: value}}}))
    };
    match (backend.leader_label(), backend.former_leader_label()) {
        (Some(key), _) if !backend.has_service => report.warn(format!(
            "no Service in the input selects its pods. Add {key}: {LEADER_LABEL_VALUE} to the selector of yours: `{}`",
            patch(key, LEADER_LABEL_VALUE.into())
        )),
        (None, Some(key)) if !backend.has_service => report.warn(format!(
            "no pod will have the label {key}, so a Service that selects by it has no endpoints. Pipe it through inject, \
             too, or run `{}`",
            patch(key, Value::Null)
        )),
        _ => {}
    }

    // Advise labelling the running pods by hand. They keep that label until they terminate, because the
    // leader removes only labels that a candidate has set.
    if let Some(key) = backend.leader_label()
        && backend.former_leader_label() != Some(key)
        && !backend.workload.is_job()
        && !backend.was_scaled_down
    {
        let remedy = if let Some(service) = &backend.service_by_label_alone {
            // Labelled standbys would get traffic, even with leader readiness.
            format!(
                "remove publishNotReadyAddresses from {service}, run inject again, and add that field after the rollout"
            )
        } else if backend.former_record.is_some() && backend.former_readiness != Some(Readiness::Leader) {
            // These pods are candidates already, so all but one of them are Ready without running the work.
            format!(
                "label the present leader, if you have not: `kubectl label pod LEADER{namespace} {key}={LEADER_LABEL_VALUE}`"
            )
        } else {
            let pods = backend.workload.spec().selector().kubectl_flag().unwrap_or_else(|| "NAME…".into());
            // A pipeline's input does not show whether the running pods are injected.
            let exception =
                if backend.is_live { "" } else { ". If they are injected already, label only the leader" };
            format!("first run `kubectl label pods {pods}{namespace} {key}={LEADER_LABEL_VALUE}`{exception}")
        };
        let text = format!(
            "if pods run already, they lack the label, so the Service has no endpoints until a new pod leads. To keep their \
             traffic until they are replaced, {remedy}"
        );
        if backend.is_live || backend.former_record.is_some() {
            report.warn(text);
        } else {
            report.remark(text);
        }
    }
}
