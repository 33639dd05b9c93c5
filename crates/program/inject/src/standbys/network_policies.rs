//! Warns of network policies that block a candidate from its voters, or Prometheus from the candidate, and
//! suggests rules.
//!
//! Policies are additive, so one matching rule in any policy is enough. Only the labels of bundled voters are
//! known. For other peers, a rule that names the peer's port is assumed to allow the peer.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::Standbys;
use crate::candidate::CONTAINER_AND_PORT_NAME;
use crate::views::{List, NetworkPolicy, PolicyPeer, PolicyPort, PolicyRule, Resource};
use crate::{Report, Settings, Voters, fields, manifests, neighbours};

const REDIS_PORT: u64 = 6379;
const SENTINEL_PORT: u64 = 26379;
/// The ports of DNS pods. A policy applies to the port behind a Service: 5353 for DNS on `OpenShift`, and
/// 6443 for many API servers.
const DNS_PORTS: [u64; 2] = [53, 5353];
const API_SERVER_PORTS: [u64; 2] = [443, 6443];
const NAMESPACE_LABEL: &str = "kubernetes.io/metadata.name";

/// A connection that a candidate makes or accepts.
struct Connection<'a> {
    peer: Peer<'a>,
    /// Alternative ports, of which at least one has to be open.
    ports: Vec<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Peer<'a> {
    Prometheus,
    Dns,
    ApiServer,
    OwnVoter,
    BundledVoter { release: &'a str, namespace: Option<&'a str>, is_in_same_namespace: bool },
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Egress,
    Ingress,
}

pub(super) fn warn(standbys: &Standbys, settings: &Settings, report: &mut Report) {
    let policies = standbys.neighbours.network_policies(standbys.workload);
    let port = standbys.declared_port(&CONTAINER_AND_PORT_NAME.into()).and_then(|(_, port)| port.number());
    let scrapes = vec![Connection { peer: Peer::Prometheus, ports: port.into_iter().collect() }];

    for (direction, mut blocked) in
        [(Direction::Egress, egress_connections(standbys, settings)), (Direction::Ingress, scrapes)]
    {
        let limiting = policies.iter().copied().filter(|policy| direction.is_restricted_by(*policy));
        for rule in limiting.clone().flat_map(|policy| direction.rules(policy)) {
            blocked.retain(|connection| !connection.is_allowed(rule.ports(), direction.peers(rule)));
        }

        // Prefer a policy that selects specific pods, because the rest of the namespace does not need the
        // rule.
        let narrowest = limiting.min_by_key(|policy| policy.pod_selector().matches_unlabelled());
        let (Some(policy), Some(first)) = (narrowest, blocked.first()) else { continue };
        let mut names: Vec<&str> = blocked.iter().map(|connection| connection.peer.name()).collect();
        names.dedup();
        report.warn(format!(
            "{} may cut the pods off from {}, and then {}. Add to its {}: {}",
            policy.kind_and_name(),
            names.join(" and "),
            first.peer.consequence_if_blocked(),
            direction.name(),
            manifests::one_line(&blocked.iter().map(Connection::allow_rule).collect()),
        ));
    }
}

impl Direction {
    fn name(self) -> &'static str {
        if self == Self::Egress { "egress" } else { "ingress" }
    }

    fn rules(self, policy: NetworkPolicy<'_>) -> List<'_, PolicyRule<'_>> {
        if self == Self::Egress { policy.egress() } else { policy.ingress() }
    }

    fn peers(self, rule: PolicyRule<'_>) -> List<'_, PolicyPeer<'_>> {
        if self == Self::Egress { rule.destinations() } else { rule.sources() }
    }

    /// Without `policyTypes`, a policy always restricts ingress, and restricts egress only if it has egress
    /// rules.
    fn is_restricted_by(self, policy: NetworkPolicy) -> bool {
        match policy.policy_types() {
            [] => self == Self::Ingress || !self.rules(policy).is_empty(),
            types => fields::strings(types).any(|one| one.eq_ignore_ascii_case(self.name())),
        }
    }
}

/// The connections that a candidate opens, the most important first.
fn egress_connections<'a>(standbys: &'a Standbys, settings: &'a Settings) -> Vec<Connection<'a>> {
    let mut all = Vec::new();
    let mut needs_dns = true;
    match &settings.voters {
        Voters::Release { name, .. } => {
            let own = standbys.workload.namespace.as_deref();
            let namespace = standbys.neighbours.release_namespace.as_deref().or(own);
            let is_in_same_namespace = neighbours::namespaces_may_match(own, namespace);
            let peer = Peer::BundledVoter { release: name, namespace, is_in_same_namespace };
            all.push(Connection { peer, ports: vec![REDIS_PORT] });
        }
        Voters::Own(voters) => {
            let voters = voters.iter().map(String::as_str).chain(settings.options.former_voters());
            let (hosts, ports): (Vec<&str>, BTreeSet<u64>) = voters.flat_map(addresses).unzip();
            needs_dns = hosts.iter().any(|host| !host.starts_with('[') && host.contains(char::is_alphabetic));
            all.extend(ports.into_iter().map(|port| Connection { peer: Peer::OwnVoter, ports: vec![port] }));
        }
    }

    if needs_dns {
        all.push(Connection { peer: Peer::Dns, ports: DNS_PORTS.into() });
    }
    if standbys.record.leader_label.is_some() {
        all.push(Connection { peer: Peer::ApiServer, ports: API_SERVER_PORTS.into() });
    }
    all
}

/// The hosts and ports of a voter. Like the chart, this assumes that Sentinels announce the usual port.
fn addresses(voter: &str) -> Vec<(&str, u64)> {
    let (scheme, rest) = voter.split_once("://").unwrap_or(("", voter));
    let has_sentinels = scheme.ends_with("+sentinel");
    let default = if has_sentinels { SENTINEL_PORT } else { REDIS_PORT };
    let hosts = rest.split(['/', '?']).next().unwrap_or_default().split(',').filter(|host| !host.is_empty());
    let named = hosts.map(|host| {
        host.rsplit_once(':')
            .and_then(|(host, port)| Some((host, port.parse().ok()?)))
            .unwrap_or((host, default))
    });
    named.chain(has_sentinels.then_some(("", REDIS_PORT))).collect()
}

impl Connection<'_> {
    /// Whether a rule with these ports and peers lets the connection through. An empty list allows all.
    fn is_allowed<'a>(&self, ports: List<'a, PolicyPort<'a>>, mut peers: List<'a, PolicyPeer<'a>>) -> bool {
        let allows_all_ports = ports.is_empty();
        let protocol = if self.peer == Peer::Dns { "UDP" } else { "TCP" };
        let mut entries = ports.filter(|entry| entry.protocol().unwrap_or("TCP") == protocol);
        let names_port = entries.clone().any(|entry| match entry.port().as_u64() {
            Some(first) => {
                let range = first..=entry.end_port().unwrap_or(first);
                self.ports.iter().any(|port| range.contains(port))
            }
            None => entry.port() == self.peer.port_name(),
        });

        (names_port || allows_all_ports || entries.any(|entry| entry.port().is_null()))
            && (peers.is_empty() || peers.any(|entry| self.peer.may_match(entry, names_port)))
    }

    fn allow_rule(&self) -> Value {
        let tcp = self.ports.iter().map(|port| json!({"port": port}));
        let udp = self.ports.iter().map(|port| json!({"port": port, "protocol": "UDP"}));
        let ports: Value = if self.peer == Peer::Dns { udp.chain(tcp).collect() } else { tcp.collect() };
        match self.peer {
            Peer::BundledVoter { release, .. } => {
                let voters =
                    json!({"namespaceSelector": {}, "podSelector": {"matchLabels": voter_labels(release)}});
                json!({"ports": ports, "to": [voters]})
            }
            Peer::Prometheus | Peer::Dns | Peer::ApiServer | Peer::OwnVoter => json!({"ports": ports}),
        }
    }
}

impl Peer<'_> {
    fn name(self) -> &'static str {
        match self {
            Self::Prometheus => "Prometheus",
            Self::Dns => "DNS",
            Self::ApiServer => "the API server",
            Self::OwnVoter => "the voters",
            Self::BundledVoter { .. } => "bundled voters",
        }
    }

    fn consequence_if_blocked(self) -> &'static str {
        match self {
            Self::Prometheus => "the alerts cannot see who leads",
            Self::ApiServer => "the leader gets no traffic",
            Self::Dns | Self::OwnVoter | Self::BundledVoter { .. } => "nobody leads",
        }
    }

    fn port_name(self) -> &'static str {
        match self {
            Self::Prometheus => CONTAINER_AND_PORT_NAME,
            Self::Dns => "dns",
            Self::ApiServer => "https",
            Self::OwnVoter | Self::BundledVoter { .. } => "redis",
        }
    }

    /// Whether an entry of a rule's `from` or `to` may match this peer.
    fn may_match(self, entry: PolicyPeer, names_port: bool) -> bool {
        let is_block = entry.ip_block().is_some();
        let namespaces = entry.namespace_selector();
        let pods = entry.pod_selector();

        match self {
            Self::Prometheus | Self::Dns => names_port || namespaces.raw().is_object(),
            Self::ApiServer => is_block,
            Self::OwnVoter => names_port || is_block,
            // Whether an `ipBlock` covers pods depends on the network plugin. Assume that it does if the rule
            // names the voter's port.
            Self::BundledVoter { .. } if is_block => names_port,
            Self::BundledVoter { release, namespace, is_in_same_namespace } => {
                let mut labels = voter_labels(release);
                labels["app.kubernetes.io/name"] = "quorate".into();
                let fits_namespace = if namespaces.raw().is_null() {
                    is_in_same_namespace
                } else {
                    // Be lenient about the namespace selector: the namespace's other labels are unknown, and
                    // the release may be in another namespace than `quorate inject` assumes.
                    namespaces.matches(&json!({NAMESPACE_LABEL: namespace}))
                        || names_port
                        || !pods.matches_unlabelled()
                };
                fits_namespace && pods.matches(&labels)
            }
        }
    }
}

/// The labels of bundled voters that do not depend on chart values. The chart's helper
/// `quorate.voterSelector` sets them.
fn voter_labels(release: &str) -> Value {
    json!({"app.kubernetes.io/component": "voter", "app.kubernetes.io/instance": release})
}
