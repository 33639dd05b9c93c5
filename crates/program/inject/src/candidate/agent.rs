//! Gives a pod an agent, which holds leases for the other containers. They reach it by a socket in a volume of the pod.
//!
//! The agent is a native sidecar, so Kubernetes stops it after its clients have ended.

use serde_json::{Value, json};

use super::parts::PodParts;
use super::{CONTAINER_AND_PORT_NAME, containers, names, options};
use crate::Report;
use crate::fields::{self, Object, items};
use crate::record::InjectionRecord;

pub(super) const SOCKET_VARIABLE: &str = "QUORATE_SOCKET";
pub(super) const SOCKET_VOLUME: &str = "quorate-socket";
pub(super) const SOCKET_DIRECTORY: &str = "/run/quorate";
pub(super) const SOCKET_PATH: &str = "/run/quorate/agent.sock";

/// Adds the agent's container, and gives its socket to the clients.
pub(super) fn add(
    parts: &PodParts,
    object: &mut Value,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<(), String> {
    let PodParts { workload, settings, pod, .. } = parts;
    record.clients = names(&containers(pod).cloned().collect::<Vec<_>>());
    record.clients.retain(|name| settings.containers.contains(name));
    if record.clients.is_empty() {
        record.clients = names(items(&pod["containers"]));
    }
    let is_client = |container: &Value| record.clients.iter().any(|name| name == fields::name(container));
    containers(pod).filter(|container| is_client(container)).try_for_each(refuse_socket_conflicts)?;

    let spec = workload.template_mapping_mut(object, &["spec"])?;
    for client in containers_mut(spec).filter(|container| is_client(container)) {
        let Some(client) = client.as_object_mut() else { continue };
        fields::append(client, "env", vec![json!({"name": SOCKET_VARIABLE, "value": SOCKET_PATH})])?;
        // Mount read-only, so that a client can connect to the socket but cannot replace it.
        let mount = json!({"name": SOCKET_VOLUME, "mountPath": SOCKET_DIRECTORY, "readOnly": true});
        fields::append(client, "volumeMounts", vec![mount])?;
    }
    // The agent starts as late as its clients allow, because it may reach the voters through an earlier
    // sidecar proxy.
    fields::append(spec, "initContainers", vec![parts.sidecar(options(Vec::new(), settings))])?;
    if let Some(Value::Array(all)) = spec.get_mut("initContainers")
        && let Some(first) = all.iter().position(is_client)
    {
        all[first..].rotate_right(1);
    }

    report.change(format!(
        "the sidecar {CONTAINER_AND_PORT_NAME} is an agent on {}, with port {}",
        record.voters, parts.port
    ));
    report.change(format!("it holds leases for {}, by ${SOCKET_VARIABLE}", record.clients.join(", ")));
    if pod["hostNetwork"] == true {
        report.warn("with hostNetwork, every process on the node can ask the agent for leases, on loopback");
    }
    Ok(())
}

/// Removes the socket's variable and mount from all containers, including containers renamed or added after
/// the injection.
pub(crate) fn remove_from_clients(spec: &mut Object) {
    let has_socket =
        |container: &&mut Value| names(items(&container["volumeMounts"])).contains(&SOCKET_VOLUME.into());
    for client in containers_mut(spec).filter(has_socket).filter_map(Value::as_object_mut) {
        fields::remove_named(client, "env", &[SOCKET_VARIABLE]);
        fields::remove_named(client, "volumeMounts", &[SOCKET_VOLUME]);
    }
}

fn containers_mut(spec: &mut Object) -> impl Iterator<Item = &mut Value> {
    let lists = spec.iter_mut().filter(|(key, _)| ["initContainers", "containers"].contains(&key.as_str()));
    lists.filter_map(|(_, list)| list.as_array_mut()).flatten()
}

fn refuse_socket_conflicts(client: &Value) -> Result<(), String> {
    let name = fields::name(client);
    let is_at_path = |mount: &Value| {
        mount["mountPath"].as_str().is_some_and(|path| path.trim_end_matches('/') == SOCKET_DIRECTORY)
    };
    if items(&client["env"]).iter().any(|variable| fields::name(variable) == SOCKET_VARIABLE) {
        Err(format!(
            "the container {name} sets {SOCKET_VARIABLE}: remove that, inject sets it to {SOCKET_PATH}"
        ))
    } else if items(&client["volumeMounts"]).iter().any(is_at_path) {
        Err(format!(
            "the container {name} has a volume at {SOCKET_DIRECTORY}, the place of the socket: mount it elsewhere"
        ))
    } else {
        Ok(())
    }
}
