//! The Sentinels that a voter's URL does not name, with their connections. [`quorate_proto::Discovery`]
//! decides which of them count.

use std::collections::BTreeMap;

use quorate_host::clock;
use quorate_proto::{Discovery, Mutation, Primary, SentinelReport};

use super::MemberResponse;
use crate::error::{VoterError, VoterErrorKind};
use crate::link::Link;
use crate::settings::{Address, Group};

pub(super) struct Discovered {
    pub(super) rule: Discovery<String>,
    /// The connection to each discovered Sentinel, by the Sentinel's ID.
    peers: BTreeMap<String, PeerConnection>,
    /// Why the Sentinels that the URL does not name cannot be queried. While this is set, a single Sentinel
    /// determines the primary.
    pub(super) hidden: Option<VoterError>,
}

struct PeerConnection {
    link: Link,
    /// The error of the last request to this Sentinel, if that request failed.
    error: Option<VoterError>,
}

impl Discovered {
    pub(super) fn new(group: &Group) -> Self {
        let rule = Discovery::new(group.members.len(), Mutation::default());
        Self { rule, peers: BTreeMap::new(), hidden: None }
    }

    /// The Sentinels to ask, with their ids.
    pub(super) fn peers(&self) -> Vec<(String, Link)> {
        self.peers.iter().map(|(id, peer)| (id.clone(), peer.link.clone())).collect()
    }

    /// Records the latest entry of `responses`, and returns the primary that all responses so far determine.
    pub(super) fn verdict(
        &mut self,
        responses: &[MemberResponse],
        connect: impl Fn(Address) -> Link,
    ) -> Option<Primary<String>> {
        let newest = responses.last()?;
        if let Some(id) = &newest.peer {
            self.rule.record_contact(id, newest.result.is_ok());
            if let Some(peer) = self.peers.get_mut(id) {
                peer.error = newest.result.as_ref().err().cloned();
            }
        }
        let reports: Vec<_> = responses.iter().filter_map(report).collect();
        let primary = self.rule.verdict(clock::now().at, &reports);
        self.update_peer_connections(newest, connect);
        if reports.iter().any(|report| report.is_configured) {
            self.hidden = self.undiscoverable_peers_error(responses);
        }
        primary
    }

    /// Updates the connections from the peers that a Sentinel lists. A working connection is kept, because
    /// Sentinels may know one peer under different addresses.
    fn update_peer_connections(&mut self, response: &MemberResponse, connect: impl Fn(Address) -> Link) {
        self.peers.retain(|id, _| self.rule.is_member(id));
        for (peer, address) in response.result.iter().flat_map(|response| response.peers.iter().flatten()) {
            let is_new = match self.peers.get(&peer.id) {
                Some(known) => known.error.is_some() && peer.is_up() && known.link.address() != address,
                None => self.rule.is_member(&peer.id) && !peer.is_gone(),
            };
            // Stop connecting to a dead Sentinel. Another program may take over its address, and must not
            // receive the password.
            if peer.is_gone() && self.peers.get(&peer.id).is_some_and(|known| known.error.is_some()) {
                self.peers.remove(&peer.id);
            }
            if is_new {
                let new = PeerConnection { link: connect(address.clone()), error: None };
                self.peers.insert(peer.id.clone(), new);
            }
        }
    }

    fn undiscoverable_peers_error(&self, responses: &[MemberResponse]) -> Option<VoterError> {
        let configured = responses.iter().filter(|response| response.peer.is_none());
        let configured: Vec<_> = configured.filter_map(|response| response.result.as_ref().ok()).collect();
        let mut with_others = configured.iter().filter(|response| response.others > 0);
        if let Some(refusal) = with_others.find_map(|response| response.peers.as_ref().err()) {
            return Some(
                VoterError::with(VoterErrorKind::Witnesses, refusal.advice().0)
                    .with_problem("the Sentinel at the url's address does not list the other Sentinels")
                    .with_remedy(
                        "grant +sentinel|sentinels at all Sentinels, or name each of them in the voter's url",
                    ),
            );
        }

        if !self.rule.is_hidden() {
            return None;
        }

        let failures = self.peers.values().filter_map(|peer| {
            Some(format!("{}: {}", peer.link.address().server(), peer.error.as_ref()?.advice().0))
        });
        Some(
            VoterError::with(VoterErrorKind::Witnesses, failures.collect::<Vec<_>>().join("; "))
                .with_problem("the other Sentinels cannot be reached at the addresses that they announce")
                .with_remedy(
                    "let this host reach them there, with the same login and a certificate that fits (tls.serverName); \
                     or name each Sentinel in the voter's url by an address of its own",
                ),
        )
    }
}

fn report(response: &MemberResponse) -> Option<SentinelReport<String>> {
    let reported = response.result.as_ref().ok()?;
    Some(SentinelReport {
        witness_report: reported.witness_report.clone(),
        peers: reported.peers.iter().flatten().map(|(peer, _)| peer.clone()).collect(),
        quorum: reported.quorum,
        is_configured: response.peer.is_none(),
    })
}
