//! Asks one Sentinel or one node of a cluster where the primary is.

use std::time::Duration;

use futures_util::future::join;
use quorate_proto::{Peer, Primary, WitnessReport};

use super::cluster_nodes::{Node, slot_of};
use crate::connection::VoterConnection;
use crate::connection::commands::members::{ask_sentinel, cluster_nodes, other_sentinels};
use crate::error::{VoterError, VoterErrorKind};
use crate::link::Link;
use crate::settings::{Address, Group};

/// The maximum number of discovered Sentinels, each of which is queried at every renewal. A Sentinel lists
/// more only if most entries are dead.
const MAX_PEERS: usize = 15;

/// The response of a Sentinel or cluster node about the primary and the other Sentinels or nodes.
#[derive(Clone, Debug)]
pub struct MemberInfo {
    /// The IDs of the responding Sentinel or node and of the primary. The primary's ID is `HOST:PORT` under
    /// Sentinel, and a node ID in a cluster.
    pub witness_report: WitnessReport<String>,
    /// The address of the primary.
    pub address: Address,
    /// How many other Sentinels or nodes the responding server knows.
    pub others: usize,
    /// The other Sentinels, if they are [discovered](Group::discovers_sentinels); or why the responding
    /// Sentinel does not list them.
    pub peers: Result<Vec<(Peer<String>, Address)>, VoterError>,
    /// A Sentinel's setting `quorum`.
    pub quorum: usize,
    /// The primary's `run_id`, if a Sentinel knows it.
    pub(crate) run_id: Option<String>,
    /// The other nodes that are up.
    pub nodes: Vec<Address>,
    /// The ids of all other nodes.
    pub(super) ids: Vec<String>,
    /// The primary's IP address, as a fallback if its host name does not resolve.
    pub(crate) ip_address: Option<Address>,
    /// The address at which the node was queried, if the node is itself the primary.
    pub(crate) queried_address: Option<Address>,
}

impl MemberInfo {
    /// Whether the responding node is itself the primary. Such a response is less reliable: a node that
    /// restarts at another address keeps listing its old address, while other nodes learn the new address.
    pub(crate) fn is_from_primary(&self) -> bool {
        self.witness_report.witness == self.witness_report.primary.server
    }
}

/// The id of the node that has written this `CLUSTER NODES`.
pub(crate) fn own_id(nodes: &str) -> Option<&str> {
    nodes.lines().filter_map(Node::parse).find(|node| node.has_flag("myself")).map(|node| node.id)
}

/// Asks the node at `address`, to which `connection` leads, for the owner of a key prefix's slot.
pub(crate) async fn ask_node(
    connection: &VoterConnection,
    address: &Address,
    group: &Group,
    key_prefix: &str,
) -> Result<MemberInfo, VoterError> {
    from_cluster_nodes(&cluster_nodes(connection).await?, address, group, slot_of(key_prefix))
}

/// Asks a Sentinel for the primary, or a cluster node for the owner of `slot`.
pub(super) async fn send_request(
    member: &Link,
    group: &Group,
    slot: u16,
    timeout: Duration,
) -> Result<MemberInfo, VoterError> {
    let Some(name) = &group.primary_name else {
        let nodes =
            member.with_connection(timeout, async |connection| cluster_nodes(connection).await).await?;
        return from_cluster_nodes(&nodes, member.address(), group, slot);
    };
    let response =
        member.with_connection(timeout, async |connection| query_sentinel(connection, name, group).await);
    response.await.map_err(|error| match error.kind {
        VoterErrorKind::NoAuth | VoterErrorKind::WrongPass => error.with_remedy(
            "Sentinels have credentials of their own: give auth.sentinelPasswordFile (--sentinel-password-file), \
             ?sentinel_password= in the URL, or sentinel_kwargs to a client of redis-py",
        ),
        _ => error,
    })
}

async fn query_sentinel(
    connection: &VoterConnection,
    name: &str,
    group: &Group,
) -> Result<MemberInfo, VoterError> {
    let (reported, peers) = join(ask_sentinel(connection, name), peers(connection, name, group)).await;
    let Some(reported) = reported? else {
        return Err(VoterError::new(VoterErrorKind::Witnesses)
            .with_problem(&format!("it watches no primary {name:?}"))
            .with_remedy("write a name that `SENTINEL MASTERS` lists after the hosts in the voter's url"));
    };

    // Fail if the list of peers is missing because the connection broke. Only an explicit refusal to list the
    // peers justifies relying on this Sentinel alone.
    if let Err(error) = &peers
        && connection.is_broken()
    {
        return Err(error.clone());
    }

    let address = server(group, &reported.host, reported.port)?;
    let primary = Primary { server: address.server(), epoch: reported.epoch };
    Ok(MemberInfo {
        witness_report: WitnessReport { witness: reported.id, primary },
        address,
        others: reported.others,
        peers,
        quorum: reported.quorum,
        run_id: reported.run_id,
        nodes: Vec::new(),
        ids: Vec::new(),
        ip_address: None,
        queried_address: None,
    })
}

async fn peers(
    connection: &VoterConnection,
    name: &str,
    group: &Group,
) -> Result<Vec<(Peer<String>, Address)>, VoterError> {
    if !group.discovers_sentinels() {
        return Ok(Vec::new());
    }
    let mut others = other_sentinels(connection, name).await?;
    others.retain(|other| is_host(&other.host));
    others.sort_by_key(|other| other.peer.silent_for);
    others.truncate(MAX_PEERS);
    Ok(others.into_iter().map(|other| (other.peer, group.member(&other.host, other.port))).collect())
}

fn from_cluster_nodes(
    text: &str,
    queried: &Address,
    group: &Group,
    slot: u16,
) -> Result<MemberInfo, VoterError> {
    let nodes: Vec<Node<'_>> = text.lines().filter_map(Node::parse).collect();
    let itself = nodes.iter().find(|node| node.has_flag("myself"));
    let itself = itself.ok_or_else(|| VoterError::with(VoterErrorKind::Garbage, "CLUSTER NODES"))?;

    let Some(owner) = nodes.iter().find(|node| node.owns(slot)) else {
        return Err(VoterError::with(VoterErrorKind::Cluster, format!("no node has slot {slot}"))
            .with_remedy("assign all slots, as `redis-cli --cluster create` or `--cluster fix` does"));
    };

    let address = if owner.host.is_empty() && owner == itself {
        queried.clone()
    } else {
        server(group, owner.host, owner.port)?
    };
    let others = nodes.iter().filter(|node| *node != itself && node.is_up());
    let primary = Primary { server: owner.id.to_owned(), epoch: owner.epoch };
    Ok(MemberInfo {
        witness_report: WitnessReport { witness: itself.id.to_owned(), primary },
        address,
        others: nodes.len() - 1,
        peers: Ok(Vec::new()),
        quorum: 0,
        run_id: None,
        ids: nodes.iter().filter(|node| *node != itself).map(|node| node.id.to_owned()).collect(),
        ip_address: if owner.ip == owner.host { None } else { server(group, owner.ip, owner.port).ok() },
        queried_address: (owner == itself).then(|| queried.clone()),
        nodes: others.filter_map(|node| server(group, node.host, node.port).ok()).collect(),
    })
}

/// Whether a server's text looks like a host name or IP address, and so is safe to show in messages.
fn is_host(host: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | ':');
    (1..=253).contains(&host.len()) && host.chars().all(is_plain)
}

fn server(group: &Group, host: &str, port: u16) -> Result<Address, VoterError> {
    if is_host(host) && port != 0 {
        return Ok(group.server(host, port));
    }
    Err(VoterError::with(VoterErrorKind::Witnesses, "it knows no address of the primary"))
}
