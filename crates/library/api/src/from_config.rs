//! Turns the program's configuration into the settings of the runtime. The crate `quorate` does not export
//! this module.

use std::net::SocketAddr;

use quorate_config::{Advertise, Config, PodInfo};
use quorate_proto::LeasePolicy;
use quorate_redis::VoterLists;
use quorate_runtime::{CandidateInfo, ElectionSettings, Margins};
use quorate_steering::churn::revision_in_pod_name;

/// The port of `http.listen`, if none is configured.
pub const DEFAULT_PORT: u16 = 9797;

/// The settings of an election, from the configuration and the address of the HTTP server.
#[must_use]
pub fn settings(config: &Config, bound: SocketAddr) -> ElectionSettings {
    let timing = config.timing;
    let pod_name = config.pod.as_ref().map_or(&config.identity, |pod| &pod.name);
    ElectionSettings {
        candidate_info: CandidateInfo {
            election: config.election.clone(),
            identity: config.identity.clone(),
            cluster: config.cluster.clone(),
            namespace: config.pod.as_ref().map(|pod| pod.namespace.clone()),
            owner: if config.shared_election { None } else { config.pod.as_ref().map(PodInfo::owner) },
            node: config.pod.as_ref().and_then(|pod| pod.node.clone()),
            revision: config.revision.clone().or_else(|| revision_in_pod_name(pod_name)),
            job: config.job.clone(),
            address: Some(advertised_address(&config.advertise, bound.port(), config.http.is_listen_given)),
            voters: VoterLists::from_settings(&config.voters),
            ttl: timing.core.ttl,
            margins: Margins { stop_grace: timing.stop_grace, fence_margin: timing.fence_margin },
        },
        timing: timing.core,
        on_epoch_reset: config.on_epoch_reset,
        drain_timeout: timing.drain_timeout,
        policy: LeasePolicy::Election,
    }
}

/// The address to advertise. If no port is configured, the address has the port that was actually bound,
/// because another process may occupy the default port.
fn advertised_address(advertise: &Advertise, port: u16, is_listen_given: bool) -> String {
    let address = advertise.address(port);
    match address.strip_suffix(&format!(":{DEFAULT_PORT}")) {
        Some(host) if !is_listen_given => format!("{host}:{port}"),
        _ => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advertised_address_uses_actual_port_after_port_fallback() {
        let given = |address: &str| Advertise::Given(address.to_owned());
        assert_eq!(advertised_address(&given("10.1.2.3:9797"), 40_000, false), "10.1.2.3:40000");
        assert_eq!(
            advertised_address(&given("10.1.2.3:9797"), 8080, true),
            "10.1.2.3:9797",
            "behind a port mapping"
        );
        assert_eq!(advertised_address(&given("orders.example"), 40_000, false), "orders.example");
        assert_eq!(advertised_address(&Advertise::Host("vm".to_owned()), 40_000, false), "vm:40000");
    }
}
