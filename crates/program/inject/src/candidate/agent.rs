//! Gives a pod an agent, which holds leases for the other containers. They reach it by a socket in a volume
//! of the pod.
//!
//! The agent is a native sidecar, so Kubernetes stops it after its clients have ended.

use serde_json::{Value, json};

use super::parts::PodParts;
use super::{CONTAINER_AND_PORT_NAME, options};
use crate::record::InjectionRecord;
use crate::views::{Container, PodSpecMut};
use crate::workload::Workload;
use crate::{Refusal, Report};

pub(super) const SOCKET_VARIABLE: &str = "QUORATE_SOCKET";
pub(super) const SOCKET_VOLUME: &str = "quorate-socket";
pub(super) const SOCKET_DIRECTORY: &str = "/run/quorate";
pub(super) const SOCKET_PATH: &str = "/run/quorate/agent.sock";

/// Why a container cannot get the agent's socket.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum SocketConflict {
    #[error("the container {container} sets {SOCKET_VARIABLE}: remove that, inject sets it to {SOCKET_PATH}")]
    Variable { container: String },
    #[error(
        "the container {container} has a volume at {SOCKET_DIRECTORY}, the place of the socket: mount it elsewhere"
    )]
    Mount { container: String },
}

/// Adds the agent's container, and gives its socket to the clients.
pub(super) fn add(
    parts: &PodParts,
    workload: &mut Workload,
    record: &mut InjectionRecord,
    report: &mut Report,
) -> Result<(), Refusal> {
    let PodParts { settings, pod, .. } = *parts;
    record.clients = pod.all_containers().map(|container| container.name().to_owned()).collect();
    record.clients.retain(|name| settings.containers.contains(name));
    if record.clients.is_empty() {
        record.clients = pod.containers().names();
    }
    let agent = parts.sidecar(options(Vec::new(), settings, record));
    let is_client = |container: Container| record.clients.iter().any(|name| name == container.name());
    pod.all_containers().filter(|container| is_client(*container)).try_for_each(refuse_socket_conflicts)?;

    let mut edited = workload.pod_mut()?;
    for mut client in edited.all_containers().filter(|container| is_client(container.view())) {
        client.env().append(vec![json!({"name": SOCKET_VARIABLE, "value": SOCKET_PATH})])?;
        // Mount read-only, so that a client can connect to the socket but cannot replace it.
        let mount = json!({"name": SOCKET_VOLUME, "mountPath": SOCKET_DIRECTORY, "readOnly": true});
        client.volume_mounts().append(vec![mount])?;
    }

    // The agent starts as late as its clients allow, because it may reach the voters through an earlier
    // sidecar proxy.
    edited.init_containers().append(vec![agent])?;
    if let Some(Value::Array(all)) = edited.init_containers().get()
        && let Some(first) = all.iter().map(Container).position(is_client)
    {
        all[first..].rotate_right(1);
    }

    report.change(format!(
        "the sidecar {CONTAINER_AND_PORT_NAME} is an agent on {}, with port {}",
        record.voters, parts.port
    ));
    report.change(format!("it holds leases for {}, by ${SOCKET_VARIABLE}", record.clients.join(", ")));
    if pod.has_host_network() {
        report.warn("with hostNetwork, every process on the node can ask the agent for leases, on loopback");
    }
    Ok(())
}

/// Removes the socket's variable and mount from all containers, including containers renamed or added after
/// the injection.
pub(crate) fn remove_from_clients(pod: &mut PodSpecMut) {
    for mut client in
        pod.all_containers().filter(|container| container.view().volume_mounts().has(SOCKET_VOLUME))
    {
        client.env().remove_named(&[SOCKET_VARIABLE]);
        client.volume_mounts().remove_named(&[SOCKET_VOLUME]);
    }
}

fn refuse_socket_conflicts(client: Container) -> Result<(), SocketConflict> {
    let container = client.name().to_owned();
    if client.env().has(SOCKET_VARIABLE) {
        Err(SocketConflict::Variable { container })
    } else if client.volume_mounts().any(|mount| mount.is_at(SOCKET_DIRECTORY)) {
        Err(SocketConflict::Mount { container })
    } else {
        Ok(())
    }
}
