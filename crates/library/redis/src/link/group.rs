//! Finds the primary of a voter that is under Sentinel or in a cluster, and lets the Sentinels or nodes (the
//! *witnesses*) confirm the primary.
//!
//! Each request waits for a query that is sent after the request has begun. Concurrent requests, such as the
//! renewals of all elections of a process, share a query. [`quorate_proto::Witnesses`] decides which server
//! is the primary.

mod cluster_nodes;
mod discovered;
mod member;
mod query;

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use quorate_host::sync::Mutex;
use quorate_host::task;
use quorate_proto::{Mutation, Witnesses};
use tokio::sync::watch;

use self::discovered::Discovered;
pub use self::member::MemberInfo;
pub(crate) use self::member::{ask_node, own_id};
use self::query::WitnessQuery;
use super::Link;
use super::connector::{ServerKind, not_a_cluster_node_error};
use crate::error::{Cause, VoterError, VoterErrorKind};
use crate::settings::{Address, Credentials, Endpoint, Group, Listed, VoterSettings};

/// How long a query to the Sentinels or cluster nodes waits for the previous query's result. If they are
/// slow, this wait limits a process to 200 queries per second.
const MAX_QUEUE_TIME: Duration = Duration::from_millis(5);
/// How many discovered nodes are queried in addition to the configured nodes, if a cluster's URL names fewer
/// than three nodes.
const MAX_OTHER_NODES: usize = 6;
/// How long to wait for further cluster nodes after the first response. The fastest node may be cut off from
/// its cluster, and outdated.
const NODE_RESPONSE_GRACE_PERIOD: Duration = Duration::from_millis(50);

/// The responses of all Sentinels or cluster nodes of a voter, for display to operators.
#[derive(Clone, Debug)]
pub struct GroupSurvey {
    /// The configured Sentinels or nodes. If an ordinary URL leads to a cluster, the group has only that
    /// URL's node.
    pub group: Group,
    /// The response of each configured Sentinel or node, followed by the responses of discovered Sentinels.
    pub responses: Vec<(Address, Result<MemberInfo, VoterError>)>,
    /// The response that determines the primary, or the reason why no primary was found.
    pub verdict: Result<MemberInfo, VoterError>,
    /// The number of Sentinels or nodes, of which a majority must agree on the primary.
    pub witnesses: usize,
    /// Why the Sentinels that the URL does not name cannot be queried. While this is set, a single Sentinel
    /// determines the primary.
    pub hidden: Option<VoterError>,
}

type PrimaryResult = Result<Arc<MemberInfo>, VoterError>;

/// The Sentinels or nodes of one voter, with their connections.
pub(crate) struct PrimaryLocator {
    pub(crate) group: Group,
    /// The key prefix whose slot is looked up in the cluster; `None` for Sentinels.
    pub(crate) key_prefix: Option<Arc<str>>,
    slot: u16,
    credentials: Credentials,
    configured: Vec<Link>,
    source: Mutex<WitnessSource>,
    /// The result channel of the next query, which is not sent yet, and the longest timeout among its waiting
    /// callers.
    next: Mutex<Option<(watch::Receiver<Option<PrimaryResult>>, Duration)>>,
    /// Serializes queries: locked from the sending of a query until its result is known.
    query_lock: tokio::sync::Mutex<()>,
    /// The last accepted response of a cluster whose URL names fewer than three nodes. Kept for the addresses
    /// of the other nodes.
    last: Mutex<Option<Arc<MemberInfo>>>,
}

/// Which servers confirm the primary: only the Sentinels or nodes in the URL, or discovered Sentinels as
/// well.
enum WitnessSource {
    Configured(Witnesses),
    Discovered(Box<Discovered>),
}

struct MemberResponse {
    address: Address,
    /// The ID of a discovered Sentinel; `None` for a Sentinel or node that the URL names.
    peer: Option<String>,
    result: Result<MemberInfo, VoterError>,
}

impl WitnessSource {
    fn witnesses(&self) -> &Witnesses {
        match self {
            Self::Configured(witnesses) => witnesses,
            Self::Discovered(discovered) => discovered.rule.witnesses(),
        }
    }
}

impl PrimaryLocator {
    /// Creates a handle for each Sentinel or cluster node, without connecting. `key_prefix` is `None` for
    /// Sentinels.
    pub(crate) fn new(group: Group, credentials: &Credentials, key_prefix: Option<Arc<str>>) -> Self {
        let credentials =
            if key_prefix.is_some() { credentials.clone() } else { credentials.for_sentinels() };
        let source = if group.discovers_sentinels() {
            WitnessSource::Discovered(Box::new(Discovered::new(&group)))
        } else {
            WitnessSource::Configured(Witnesses::new(group.members.len(), Mutation::default()))
        };
        let mut new = Self {
            source: Mutex::new(source),
            slot: key_prefix.as_deref().map_or(0, cluster_nodes::slot_of),
            group,
            key_prefix,
            credentials,
            configured: Vec::new(),
            next: Mutex::default(),
            query_lock: tokio::sync::Mutex::default(),
            last: Mutex::default(),
        };
        new.configured = new.group.members().map(|address| new.member(address)).collect();
        new
    }

    fn member(&self, address: Address) -> Link {
        let kind = if self.key_prefix.is_some() { ServerKind::Node } else { ServerKind::Sentinel };
        let name = address.server();
        let credentials = self.credentials.clone();
        // `trustServers` is irrelevant here: it concerns the Lua scripts, and this connection only asks for
        // the primary.
        let trust = quorate_proto::TrustServers::None;
        Link::with_kind(
            VoterSettings {
                name,
                endpoint: Endpoint { address, database: 0 },
                credentials,
                trust,
                listed: Listed::Present,
            },
            kind,
        )
    }

    /// Returns when the host names of all configured Sentinels or nodes are resolved.
    pub(crate) async fn pre_resolve(&self) {
        join_all(
            self.configured.iter().map(|member| member.root.connector.dialer.pre_resolve(member.address())),
        )
        .await;
    }

    /// When each configured Sentinel or node last responded to a step of connecting.
    pub(crate) fn last_connect_progress_times(&self) -> impl Iterator<Item = quorate_proto::Moment> {
        self.configured.iter().map(|member| member.root.connector.dialer.last_connect_progress())
    }

    /// Asks the Sentinels or nodes for the current primary.
    pub(crate) async fn find(self: &Arc<Self>, timeout: Duration) -> PrimaryResult {
        if self.group.has_witnesses() { self.query(timeout).await } else { self.query_any(timeout).await }
    }

    /// Why the Sentinels that the URL does not name cannot be queried. While this is `Some`, a single
    /// Sentinel determines the primary.
    pub(crate) fn sentinel_discovery_error(&self) -> Option<VoterError> {
        if let WitnessSource::Discovered(discovered) = &*self.source.lock() {
            discovered.hidden.clone()
        } else {
            None
        }
    }

    /// Asks the Sentinels or cluster nodes for the primary. Concurrent callers share a query, which is always
    /// sent after their calls began.
    async fn query(self: &Arc<Self>, timeout: Duration) -> PrimaryResult {
        let mut verdict = {
            let mut next = self.next.lock();
            // Discard a query whose sender is gone: its task was dropped with its tokio runtime, and will
            // never deliver a result.
            next.take_if(|(verdict, _)| verdict.has_changed().is_err());
            let (verdict, longest) = next.get_or_insert_with(|| {
                let (sender, verdict) = watch::channel(None);
                task::spawn(Arc::clone(self).query_all(sender));
                (verdict, timeout)
            });
            *longest = timeout.max(*longest);
            verdict.clone()
        };
        let verdict = verdict.wait_for(Option::is_some).await.ok().and_then(|verdict| verdict.clone());
        verdict.unwrap_or_else(|| Err(VoterError::new(VoterErrorKind::Witnesses)))
    }

    /// Queries all Sentinels or nodes, and publishes the result as soon as a majority agrees. Later responses
    /// may still raise the highest known configuration epoch (failover counter).
    async fn query_all(self: Arc<Self>, verdict: watch::Sender<Option<PrimaryResult>>) {
        tokio::task::yield_now().await;
        let mut query_lock = tokio::time::timeout(MAX_QUEUE_TIME, self.query_lock.lock()).await.ok();
        let Some((_, timeout)) = self.next.lock().take() else { return };
        // The query times out before the waiting requests do, so that their error can say which Sentinels or
        // nodes have failed.
        let mut query = WitnessQuery::send(&self, timeout * 4 / 5);
        while query.advance().await {
            if let Some(named) = query.response_naming_primary()
                && verdict.borrow().is_none()
            {
                verdict.send_replace(Some(Ok(Arc::new(named.clone()))));
                drop(query_lock.take());
            }
        }
        if verdict.borrow().is_none() {
            verdict.send_replace(Some(Err(self.failure(&query.responses))));
            self.reconnect_to_seed_sentinels(timeout);
        }
    }

    /// Reconnects to the configured Sentinels if the URL names fewer than three. A load-balanced address may
    /// have led to a partitioned Sentinel, and may reach another Sentinel next time.
    fn reconnect_to_seed_sentinels(&self, timeout: Duration) {
        if !self.group.discovers_sentinels() {
            return;
        }
        for member in &self.configured {
            if let Some(connection) = member.root.connected() {
                member.root.replace(&connection, &VoterError::new(VoterErrorKind::Witnesses), timeout);
            }
        }
    }

    /// Forgets the nodes of the cluster from which the voter's address has moved.
    pub(crate) fn forget_nodes(&self) {
        *self.last.lock() = None;
    }

    /// Finds the primary of a cluster whose URL names fewer than three nodes. The response with the highest
    /// configuration epoch wins. If that response is outdated, the named node replies `MOVED`.
    async fn query_any(&self, timeout: Duration) -> PrimaryResult {
        // The address may have moved, and a new connection counts as a check of it (protocol.md §14).
        for open in self.configured.iter().filter_map(|member| member.root.connected()) {
            open.set_broken();
        }
        let last = self.last.lock().clone();
        let others = last.iter().flat_map(|last| &last.nodes).take(MAX_OTHER_NODES);
        let others = others.map(|address| self.member(address.clone()));
        let limit = timeout * 4 / 5;

        let mut responses = Vec::new();
        let members = self.configured.iter().cloned().chain(others);
        let mut queries: FuturesUnordered<_> =
            members.map(|member| self.send_request(member, None, limit)).collect();
        while self.newest_response_from_same_cluster(&responses, last.as_deref()).is_none()
            && let Some(response) = queries.next().await
        {
            responses.push(response);
        }

        let rest = queries.for_each(|response| {
            responses.push(response);
            std::future::ready(())
        });
        let _ = tokio::time::timeout(NODE_RESPONSE_GRACE_PERIOD.min(timeout / 5), rest).await;

        let is_standalone = |MemberResponse { address, result, .. }: &MemberResponse| {
            self.is_configured(address)
                && result.as_ref().is_err_and(|error| error.has_cause(Cause::Standalone))
        };
        if responses.iter().filter(|response| is_standalone(response)).count() >= self.configured.len() {
            return Err(not_a_cluster_node_error());
        }

        let named = self
            .newest_response_from_same_cluster(&responses, last.as_deref())
            .ok_or_else(|| self.failure(&responses))?;
        Ok(Arc::clone(self.last.lock().insert(Arc::new(named.clone()))))
    }

    /// Picks the newest response from this cluster. A remembered address may now belong to another cluster.
    /// So a remembered node counts only if it knows a node that a configured node knows, too. If no
    /// configured node responds, the previous result serves for that comparison.
    fn newest_response_from_same_cluster<'a>(
        &self,
        responses: &'a [MemberResponse],
        last: Option<&MemberInfo>,
    ) -> Option<&'a MemberInfo> {
        let ours =
            newest_member_info(responses.iter().filter(|response| self.is_configured(&response.address)))
                .or(last)?;
        let is_ours = |id: &String| *id == ours.witness_report.witness || ours.ids.contains(id);
        newest_member_info(responses.iter().filter(|MemberResponse { address, result, .. }| {
            self.is_configured(address)
                || result.as_ref().is_ok_and(|response| response.ids.iter().any(is_ours))
        }))
    }

    fn is_configured(&self, address: &Address) -> bool {
        self.configured.iter().any(|member| member.address() == address)
    }

    /// Asks one Sentinel or node for the primary. The future is boxed because it is recursive: connecting to
    /// a voter sends this query, and the query opens a connection itself.
    fn send_request(
        &self,
        member: Link,
        peer: Option<String>,
        timeout: Duration,
    ) -> BoxFuture<'_, MemberResponse> {
        Box::pin(async move {
            let mut result = member::send_request(&member, &self.group, self.slot, timeout).await;
            // Reject a response with an unexpected Sentinel ID. A dead Sentinel's address may now belong to
            // another deployment, whose configuration epochs are unrelated.
            if result
                .as_ref()
                .is_ok_and(|reported| peer.as_ref().is_some_and(|id| *id != reported.witness_report.witness))
            {
                result = Err(VoterError::new(VoterErrorKind::Witnesses)
                    .with_problem("another Sentinel responds there than the one that was listed")
                    .with_remedy("let each Sentinel announce an address that leads to it alone"));
            }
            MemberResponse { address: member.address().clone(), peer, result }
        })
    }

    /// Builds the error for responses that do not agree on a primary.
    fn failure(&self, responses: &[MemberResponse]) -> VoterError {
        let mut responses: Vec<(String, _)> =
            responses.iter().map(|response| (response.address.server(), &response.result)).collect();
        responses.sort_by(|(one, _), (other, _)| one.cmp(other));
        responses.dedup_by(|(one, _), (other, _)| one == other);

        let errors: Vec<&VoterError> =
            responses.iter().filter_map(|(_, response)| response.as_ref().err()).collect();
        if let Some(first) = errors.first()
            && errors.len() == responses.len()
            && errors.iter().all(|error| error.kind == first.kind)
        {
            let members = if self.key_prefix.is_some() { "nodes" } else { "Sentinels" };
            return (*first).clone().and(&format!("at all {members}"));
        }

        let highest = self.source.lock().witnesses().highest_epoch();
        let reported = responses.iter().map(|(member, response)| match response {
            Ok(MemberInfo { witness_report, address, .. }) if witness_report.primary.epoch < highest => {
                format!(
                    "{member} names {} of epoch {}, but epoch {highest} was seen",
                    address.server(),
                    witness_report.primary.epoch
                )
            }
            Ok(response) => format!("{member} names {}", response.address.server()),
            Err(error) => format!("{member}: {}", error.advice().0),
        });
        let failure = VoterError::with(VoterErrorKind::Witnesses, reported.collect::<Vec<_>>().join("; "));
        if errors.len() * 2 < responses.len() {
            return failure;
        }

        let problem =
            format!("{} of its {} Sentinels or nodes give no answer", errors.len(), responses.len());
        let remedy = match &self.group.primary_name {
            Some(name) if self.group.discovers_sentinels() => format!(
                "start them, or check the network between; if they are gone for good, run `SENTINEL RESET {name}` at each \
                 of the others"
            ),
            _ => "start them, or check the network between".to_owned(),
        };
        failure.with_problem(&problem).with_remedy(&remedy)
    }

    /// Asks every Sentinel or node for the primary, and waits for all responses, even after a majority has
    /// agreed.
    pub(crate) async fn survey(&self, timeout: Duration) -> GroupSurvey {
        let (responses, named) = if self.group.has_witnesses() {
            let mut query = WitnessQuery::send(self, timeout);
            while query.advance().await {}
            let named = query.response_naming_primary().cloned();
            (query.into_distinct_responses(), named)
        } else {
            let queries =
                self.configured.iter().map(|member| self.send_request(member.clone(), None, timeout));
            let responses = join_all(queries).await;
            let named = newest_member_info(&responses).cloned();
            (responses, named)
        };
        let witnesses = self.source.lock().witnesses().count();
        GroupSurvey {
            group: self.group.clone(),
            verdict: named.ok_or_else(|| self.failure(&responses)),
            responses: responses.into_iter().map(|response| (response.address, response.result)).collect(),
            witnesses,
            hidden: self.sentinel_discovery_error(),
        }
    }
}

fn newest_member_info<'a>(responses: impl IntoIterator<Item = &'a MemberResponse>) -> Option<&'a MemberInfo> {
    responses
        .into_iter()
        .filter_map(|response| response.result.as_ref().ok())
        .max_by_key(|response| (response.witness_report.primary.epoch, !response.is_from_primary()))
}
