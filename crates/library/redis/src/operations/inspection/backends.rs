//! Finds out how many servers are behind a voter's address.
//!
//! The search opens new connections, to each IP address of the host name, and compares the servers' `run_id`.
//! A balancer that sends all connections of one client to the same server cannot be seen from one host.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;

use super::fields;
use crate::connection::commands;
use crate::link::Link;
use crate::settings::{Address, VoterSettings};

/// How many connections are open at once, so that a least-connections balancer also spreads them over its
/// servers.
const MAX_CONCURRENT: usize = 4;
/// How many rounds of connections are opened to find the servers behind an address. Together with the voter's
/// regular connection, that makes 17. If a balancer picks one of two servers at random, all 17 reach the same
/// server only once in 65,536 times.
const ROUNDS: usize = 4;

/// One of the servers behind an address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backend {
    /// Whether the server is a replica.
    pub is_replica: bool,
    /// The IP addresses of the host name that led to this server; empty if the name has only one address.
    pub addresses: BTreeSet<IpAddr>,
}

pub(crate) async fn find(
    settings: &VoterSettings,
    key_prefix: &str,
    timeout: Duration,
) -> BTreeMap<String, Backend> {
    let mut servers = BTreeMap::<String, Backend>::new();
    if matches!(settings.endpoint.address, Address::Group(_)) {
        // Sentinels and cluster nodes name exactly one primary, so there is nothing to count.
        return servers;
    }

    let counting = async {
        let routes = routes(settings).await;
        let count = routes.len().max(MAX_CONCURRENT * ROUNDS);
        let routes: Vec<_> = routes.iter().cycle().take(count).collect();
        for round in routes.chunks(MAX_CONCURRENT) {
            let links: Vec<_> = round
                .iter()
                .map(|(_, settings)| Link::new(settings.clone()).for_prefix(key_prefix))
                .collect();
            let queries = links.iter().map(|link| {
                link.with_connection(timeout, async |connection| commands::info(connection, &[]).await)
            });

            for ((address, _), info) in round.iter().zip(join_all(queries).await) {
                let mut facts = fields(&info.unwrap_or_default());
                let Some(id) = facts.remove("run_id") else { continue };
                let server = servers.entry(id).or_default();
                server.is_replica = facts.get("role").is_some_and(|role| role != "master");
                server.addresses.extend(address);
            }
        }
    };

    // After a timeout, return the servers found so far.
    let _ = tokio::time::timeout(timeout, counting).await;
    servers
}

/// A copy of the settings for each IP address of the host name. With fewer than two addresses, returns the
/// settings unchanged.
async fn routes(settings: &VoterSettings) -> Vec<(Option<IpAddr>, VoterSettings)> {
    let addresses: BTreeSet<IpAddr> = match &settings.endpoint.address {
        Address::Tcp { host, port } | Address::Tls { host, port, .. } => {
            let found = tokio::net::lookup_host((host.as_str(), *port)).await;
            found.into_iter().flatten().map(|address| address.ip()).collect()
        }
        Address::Unix { .. } | Address::Group(_) => BTreeSet::new(),
    };
    if addresses.len() < 2 {
        return vec![(None, settings.clone())];
    }
    addresses.into_iter().map(|address| (Some(address), with_ip_address(settings.clone(), address))).collect()
}

fn with_ip_address(mut settings: VoterSettings, address: IpAddr) -> VoterSettings {
    match &mut settings.endpoint.address {
        Address::Tcp { host, .. } => *host = address.to_string(),
        Address::Tls { host, tls, .. } => {
            tls.server_name.get_or_insert(std::mem::replace(host, address.to_string()));
        }
        Address::Unix { .. } | Address::Group(_) => {}
    }
    settings
}
