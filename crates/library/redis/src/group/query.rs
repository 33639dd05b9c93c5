//! One query for the primary, sent to the witnesses in a voter's URL and to the Sentinels that they list.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use quorate_host::clock;
use quorate_proto::Primary;

use super::{Answer, MemberInfo, Members, Rule};
use crate::lock;

pub(super) struct WitnessQuery<'a> {
    members: &'a Members,
    timeout: Duration,
    asking: FuturesUnordered<BoxFuture<'a, Answer>>,
    /// The ids of the discovered Sentinels that were asked.
    asked: BTreeSet<String>,
    pub(super) answers: Vec<Answer>,
    /// The primary according to the responses received so far.
    primary: Option<Primary<String>>,
}

impl<'a> WitnessQuery<'a> {
    pub(super) fn send(members: &'a Members, timeout: Duration) -> Self {
        let asking = members
            .configured
            .iter()
            .map(|member| members.send_request(member.clone(), None, timeout))
            .collect();
        let mut query =
            Self { members, timeout, asking, asked: BTreeSet::new(), answers: Vec::new(), primary: None };
        query.query_discovered(timeout);
        query
    }

    /// Waits for the next response. Returns `false` if all witnesses have responded or failed.
    pub(super) async fn advance(&mut self) -> bool {
        let Some(response) = self.asking.next().await else { return false };
        self.answers.push(response);
        self.primary = self.verdict();
        // Newly discovered Sentinels get half the timeout, so that the first request succeeds even if packets
        // to them are dropped.
        self.query_discovered(self.timeout / 2);
        true
    }

    /// A response that names the agreed primary. Prefers responses from other servers than the primary, and
    /// then responses with a `run_id`.
    pub(super) fn named(&self) -> Option<&MemberInfo> {
        let naming =
            self.given().filter(|response| Some(&response.witness_report.primary) == self.primary.as_ref());
        naming.min_by_key(|response| (response.names_itself(), response.run_id.is_none()))
    }

    /// The responses in the order of the URL, then by address. A Sentinel that is both configured and
    /// discovered appears once.
    pub(super) fn into_distinct_responses(self) -> Vec<Answer> {
        let Self { members, mut answers, .. } = self;
        let configured = answers.iter().filter(|response| response.peer.is_none());
        let ids: Vec<_> = configured
            .filter_map(|response| Some(response.result.as_ref().ok()?.witness_report.witness.clone()))
            .collect();
        answers.retain(|response| response.peer.as_ref().is_none_or(|id| !ids.contains(id)));
        answers.sort_by_cached_key(|response| {
            let place = members.configured.iter().position(|member| *member.address() == response.address);
            (response.peer.is_some(), place, response.address.server())
        });
        answers
    }

    fn given(&self) -> impl Iterator<Item = &MemberInfo> {
        self.answers.iter().filter_map(|response| response.result.as_ref().ok())
    }

    fn verdict(&self) -> Option<Primary<String>> {
        match &mut *lock(&self.members.rule) {
            Rule::Configured(witnesses) => {
                // Ignore a node that no other responding node knows. It may belong to another cluster, whose
                // configuration epochs are unrelated.
                let counts = |response: &&MemberInfo| {
                    self.members.key_prefix.is_none()
                        || self.given().any(|other| other.ids.contains(&response.witness_report.witness))
                };
                let testimonies: Vec<_> =
                    self.given().filter(counts).map(|response| response.witness_report.clone()).collect();
                witnesses.verdict(clock::now().at, &testimonies).cloned()
            }
            Rule::Discovered(discovered) => {
                discovered.verdict(&self.answers, |address| self.members.member(address))
            }
        }
    }

    fn query_discovered(&mut self, timeout: Duration) {
        let Rule::Discovered(discovered) = &*lock(&self.members.rule) else { return };
        for (id, peer) in discovered.peers() {
            if self.asked.insert(id.clone()) {
                self.asking.push(self.members.send_request(peer, Some(id), timeout));
            }
        }
    }
}
