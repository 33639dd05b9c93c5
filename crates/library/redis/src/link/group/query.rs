//! One query for the primary, sent to the witnesses in a voter's URL and to the Sentinels that they list.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use quorate_host::clock;
use quorate_proto::Primary;

use super::{MemberInfo, MemberResponse, PrimaryLocator, WitnessSource};

pub(super) struct WitnessQuery<'a> {
    members: &'a PrimaryLocator,
    timeout: Duration,
    queries: FuturesUnordered<BoxFuture<'a, MemberResponse>>,
    /// The ids of the discovered Sentinels that were asked.
    queried_ids: BTreeSet<String>,
    pub(super) responses: Vec<MemberResponse>,
    /// The primary according to the responses received so far.
    primary: Option<Primary<String>>,
}

impl<'a> WitnessQuery<'a> {
    pub(super) fn send(members: &'a PrimaryLocator, timeout: Duration) -> Self {
        let queries = members
            .configured
            .iter()
            .map(|member| members.send_request(member.clone(), None, timeout))
            .collect();
        let mut query = Self {
            members,
            timeout,
            queries,
            queried_ids: BTreeSet::new(),
            responses: Vec::new(),
            primary: None,
        };
        query.query_discovered(timeout);
        query
    }

    /// Waits for the next response. Returns `false` if all witnesses have responded or failed.
    pub(super) async fn advance(&mut self) -> bool {
        let Some(response) = self.queries.next().await else { return false };
        self.responses.push(response);
        self.primary = self.verdict();
        // Newly discovered Sentinels get half the timeout, so that the first request succeeds even if packets
        // to them are dropped.
        self.query_discovered(self.timeout / 2);
        true
    }

    /// A response that names the agreed primary. Prefers responses from other servers than the primary, and
    /// then responses with a `run_id`.
    pub(super) fn response_naming_primary(&self) -> Option<&MemberInfo> {
        let naming = self
            .successful_responses()
            .filter(|response| Some(&response.witness_report.primary) == self.primary.as_ref());
        naming.min_by_key(|response| (response.is_from_primary(), response.run_id.is_none()))
    }

    /// The responses in the order of the URL, then by address. A Sentinel that is both configured and
    /// discovered appears once.
    pub(super) fn into_distinct_responses(self) -> Vec<MemberResponse> {
        let Self { members, mut responses, .. } = self;
        let configured = responses.iter().filter(|response| response.peer.is_none());
        let ids: Vec<_> = configured
            .filter_map(|response| Some(response.result.as_ref().ok()?.witness_report.witness.clone()))
            .collect();
        responses.retain(|response| response.peer.as_ref().is_none_or(|id| !ids.contains(id)));
        responses.sort_by_cached_key(|response| {
            let place = members.configured.iter().position(|member| *member.address() == response.address);
            (response.peer.is_some(), place, response.address.server())
        });
        responses
    }

    fn successful_responses(&self) -> impl Iterator<Item = &MemberInfo> {
        self.responses.iter().filter_map(|response| response.result.as_ref().ok())
    }

    fn verdict(&self) -> Option<Primary<String>> {
        match &mut *self.members.source.lock() {
            WitnessSource::Configured(witnesses) => {
                // Ignore a node that no other responding node knows. It may belong to another cluster, whose
                // configuration epochs are unrelated.
                let counts = |response: &&MemberInfo| {
                    self.members.key_prefix.is_none()
                        || self
                            .successful_responses()
                            .any(|other| other.ids.contains(&response.witness_report.witness))
                };
                let witness_reports: Vec<_> = self
                    .successful_responses()
                    .filter(counts)
                    .map(|response| response.witness_report.clone())
                    .collect();
                witnesses.verdict(clock::now().at, &witness_reports).cloned()
            }
            WitnessSource::Discovered(discovered) => {
                discovered.verdict(&self.responses, |address| self.members.member(address))
            }
        }
    }

    fn query_discovered(&mut self, timeout: Duration) {
        let WitnessSource::Discovered(discovered) = &*self.members.source.lock() else { return };
        for (id, peer) in discovered.peers() {
            if self.queried_ids.insert(id.clone()) {
                self.queries.push(self.members.send_request(peer, Some(id), timeout));
            }
        }
    }
}
