//! [`Voter`], the handle through which all elections of a process use one configured server.

mod release_retry_queue;
pub(crate) mod warnings;

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::{Ballot, ClockReading, Instance, KnownVoter, VoterRequest, VoterResponse};
use tokio::sync::{mpsc, oneshot};

use self::release_retry_queue::{PendingRelease, ReleaseRetryQueue};
use self::warnings::Warnings;
use crate::error::{VoterError, VoterErrorKind};
use crate::link::Link;
use crate::link::group::GroupSurvey;
use crate::link::shared_connection::{CONNECT_STEP_TIMEOUT, CONNECT_TIMEOUT, CONNECT_TIMEOUT_FACTOR};
use crate::link::shared_log::SharedLog;
use crate::link::subscriptions::Notification;
use crate::operations::admin::Admin;
use crate::operations::inspection::{Backend, Inspection, Inspector, backends};
use crate::operations::notes::{Note, NotesKey, NotesRequest};
use crate::operations::queue::Ticket;
use crate::operations::request::Call;
use crate::scope::Scope;
use crate::scope::voter_lists::VoterLists;
use crate::settings::{Address, Listed, VoterSettings};
use crate::wire::reply::Reply;

/// A handle to one configured Redis server. Clones are cheap, and share the connection.
#[derive(Clone)]
pub struct Voter {
    link: Link,
    release_retries: Arc<Mutex<ReleaseRetryQueue>>,
}

impl Voter {
    /// Creates a voter for the default key prefix. The first request opens the connection.
    #[must_use]
    pub fn new(settings: VoterSettings) -> Self {
        Self { link: Link::new(settings), release_retries: Arc::default() }
    }

    /// Returns a handle to this voter for another key prefix. Both handles share the connection, unless the
    /// voter is a cluster.
    #[must_use]
    pub fn for_prefix(&self, key_prefix: &str) -> Self {
        Self { link: self.link.for_prefix(key_prefix), release_retries: Arc::clone(&self.release_retries) }
    }

    /// Asks each Sentinel or cluster node for the primary. Returns `None` for a standalone server, and for a
    /// cluster that is not detected yet: with an ordinary URL, only the first request detects a cluster.
    pub async fn survey_group(&self, timeout: Duration) -> Option<GroupSurvey> {
        Some(self.link.shared().connector.kind.members()?.survey(timeout).await)
    }

    /// The voter's name in the configuration.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.link.settings().name
    }

    /// The server's URL without a login.
    #[must_use]
    pub fn url(&self) -> String {
        self.link.settings().endpoint.to_string()
    }

    /// The server's address.
    #[must_use]
    pub fn address(&self) -> &Address {
        self.link.address()
    }

    /// The setting `trustServers`: which guarantees of the server are assumed without a check. All voters of
    /// an election use the same value.
    #[must_use]
    pub fn trust(&self) -> quorate_proto::TrustServers {
        self.link.settings().trust
    }

    /// Whether the voter is listed in `voters`, in `formerVoters`, or in both.
    #[must_use]
    pub fn listed(&self) -> Listed {
        self.link.settings().listed
    }

    /// The user that logs in at the server.
    #[must_use]
    pub fn username(&self) -> &str {
        self.link.settings().username()
    }

    /// The record of logged messages about this voter, with which the elections of a process avoid duplicate
    /// lines.
    #[must_use]
    pub fn log(&self) -> Arc<SharedLog> {
        Arc::clone(&self.link.root.log)
    }

    /// Returns when the host name of this voter is resolved, or after `max_wait`. For callers that send a
    /// single request; a candidate need not wait, because it retries.
    pub async fn pre_resolve(&self, max_wait: Duration) {
        let shared = self.link.shared();
        let looking_up = async {
            match shared.connector.kind.members() {
                Some(members) => members.pre_resolve().await,
                None => shared.connector.dialer.pre_resolve(self.address()).await,
            }
        };
        if shared.connected().is_none() {
            // If the look-up takes longer, the first request reports that.
            let _ = tokio::time::timeout(max_wait, looking_up).await;
        }
    }

    /// The voter's state as earlier elections of this key prefix have read it; `None` if the last request has
    /// failed.
    #[must_use]
    pub fn known(&self, scope: &Scope) -> Option<KnownVoter> {
        self.link.shared().known.lock().known(scope)
    }

    /// The shortest round-trip time on the open connection. Unlike the latest round trip, the minimum does
    /// not grow when this host is busy.
    #[must_use]
    pub fn shortest_round_trip(&self) -> Option<Duration> {
        Some(self.link.shared().connected()?.liveness.round_trip())
    }

    /// Whether the last request to this voter has failed.
    #[must_use]
    pub fn is_silent(&self) -> bool {
        self.link.shared().known.lock().failure.is_some()
    }

    /// Why the last request to this voter has failed, if it has.
    #[must_use]
    pub fn failure(&self) -> Option<VoterError> {
        self.link.shared().known.lock().failure.clone()
    }

    /// Returns the voter's clock from another election's poll in this `interval`, so that the caller can skip
    /// a poll. `instance` identifies the voter's data as the caller knows it; returns `None` if that data has
    /// been lost since.
    #[must_use]
    pub fn share_poll(&self, scope: &Scope, instance: Instance, interval: Duration) -> Option<ClockReading> {
        self.link.shared().known.lock().share_poll(scope, instance, interval)
    }

    /// Problems that this election has with the voter although requests are answered.
    #[must_use]
    pub fn warnings(&self, scope: &Scope) -> Warnings {
        let shared = self.link.shared();
        let subscription = shared.subscriptions.failure(scope.keys.notification()).map(Box::new);
        let checks_fail_until = *shared.checks_fail_until.lock();
        Warnings {
            are_address_checks_failing: checks_fail_until
                .is_some_and(|until| clock::now().at.is_before(until)),
            subscription,
            password: shared.connector.authenticator.password_error().map(Box::new),
            hidden_sentinels: self
                .link
                .root
                .connector
                .kind
                .members()
                .and_then(|members| members.sentinel_discovery_error())
                .map(Box::new),
        }
    }

    /// Sends one request and waits for the response for `timeout`, connecting included. `who` is JSON about
    /// the candidate, which the voter stores with a granted lease.
    ///
    /// Any number of requests may be under way. They share the connection and the attempt to open it, and
    /// many at a time are sent together. A queued request may wait for up to ten timeouts while the voter
    /// answers earlier requests. If the voter has a newer list of voters, the request is repeated with that
    /// list, unless `request.list` is set.
    ///
    /// Must be called inside a tokio runtime.
    pub async fn send_request(
        &self,
        scope: &Scope,
        request: &VoterRequest,
        who: &str,
        timeout: Duration,
    ) -> Reply {
        loop {
            let mut call = Call::new(scope, request, timeout);
            let outcome = call.send(&self.link, who).await;
            let reply = call.finish(&self.link, outcome);
            let VoterResponse::LaterList(version) = reply.response else { return reply };
            scope.lists().follow(version);
            if request.list.is_some() {
                return reply;
            }
        }
    }

    /// Connects for a caller that does not retry its requests. The server gets at least `timeout` for each
    /// step of the handshake, so a dead voter costs only the timeout of one step. [`Self::failure`] has the
    /// error.
    pub async fn connect(&self, timeout: Duration) {
        let began = clock::now().at;
        let step_timeout = timeout.max(CONNECT_STEP_TIMEOUT);
        let mut connecting =
            pin!(self.link.connection(timeout.max(CONNECT_TIMEOUT / CONNECT_TIMEOUT_FACTOR)));

        let error = loop {
            let last_connect_progress = self.link.shared().connector.last_connect_progress().latest(began);
            // A server that has been slow so far gets more time.
            let deadline =
                last_connect_progress.plus(step_timeout + last_connect_progress.leader_elapsed(began));
            let left = deadline.observer_elapsed(clock::now().at);
            match tokio::time::timeout(left, &mut connecting).await {
                Ok(Ok(_)) => return,
                Ok(Err(error)) => break error.for_user(self.username()),
                Err(_) if !left.is_zero() => {}
                // Record no error here: the first request reports which Sentinels or cluster nodes do not
                // respond.
                Err(_) if self.link.shared().connector.kind.members().is_some() => return,
                Err(_) => {
                    break self
                        .link
                        .shared()
                        .connector
                        .dialer
                        .refine_error(VoterError::new(VoterErrorKind::Timeout));
                }
            }
        };

        self.link.shared().known.lock().failed(&error, began);
    }

    /// Whether a connection is open, and is not suspected to be dead.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        self.link.shared().healthy_connection().is_some()
    }

    /// Returns `timeout`, extended if the voter's last response was slow. Use only for requests on which no
    /// lease depends.
    #[must_use]
    pub fn adapted_timeout(&self, timeout: Duration) -> Duration {
        self.link.adapted_timeout(timeout)
    }

    /// Retries a release in the background until the voter acknowledges it. Retries continue for `ttl`, and
    /// after that as long as the program holds a handle to this voter, unless the voter refuses only this name.
    /// The returned receiver reports the acknowledgement, and may be dropped.
    ///
    /// Must be called inside a tokio runtime.
    #[must_use]
    pub fn retry_release(
        &self,
        scope: Scope,
        ballot: Ballot,
        timeout: Duration,
        ttl: Duration,
    ) -> oneshot::Receiver<()> {
        let (release, acknowledgement) =
            PendingRelease::new(Arc::clone(&self.link.key_prefix), scope, ballot, timeout, ttl);
        self.release_retries.lock().add(release, self);
        acknowledgement
    }

    /// From now on sends `listener` a notification whenever this voter publishes a release of the scope's
    /// election, on this connection and all later ones. A notification is dropped if the listener's channel
    /// is full; the next poll makes up for it. If there is a connection already, returns a future that ends
    /// when the server has responded or the subscription has timed out. The subscription does not depend on
    /// that future.
    #[expect(clippy::must_use_candidate, reason = "few need to wait for it")]
    pub fn listen(
        &self,
        scope: &Scope,
        listener: mpsc::Sender<Box<Notification>>,
    ) -> Option<impl Future<Output = ()> + use<>> {
        self.link.root.subscriptions.add_listener(scope, listener);
        let mut task = self.link.shared().schedule_subscription_update(scope.keys.notification())?;
        Some(async move { while task.changed().await.is_ok() {} })
    }

    /// Removes a listener of this scope's releases. Removing the last listener ends the subscription.
    pub fn stop_listening(&self, scope: &Scope, listener: &mpsc::Sender<Box<Notification>>) {
        let channel = scope.keys.notification();
        if self.link.shared().subscriptions.remove_listener(channel, listener) {
            self.link.shared().schedule_subscription_update(channel);
        }
    }

    /// Creates a ticket for a lock's queue, without joining the queue yet. `process` is random, and the same
    /// for all tickets that share the connection. A longer `round_trip` gives the waiter more time for its turn.
    #[must_use]
    pub fn ticket(&self, scope: &Scope, process: u64, number: u32, round_trip: Duration) -> Ticket {
        Ticket::new(&self.link, scope, process, number, round_trip)
    }

    /// The ID that this voter's data had when this process last copied the other voters' notes (auxiliary
    /// texts) to it. The ID changes with each loss of data. The mutex is held during a copy.
    #[must_use]
    pub fn notes_synced_instance(&self) -> &tokio::sync::Mutex<Option<Instance>> {
        &self.link.root.notes_synced_instance
    }

    /// Writes `notes` under the first key of `kinds`, and returns the notes of every key, newest first. Takes
    /// one request.
    ///
    /// # Errors
    ///
    /// Fails if the request fails, or if a note is too long or its TTL too large.
    pub async fn notes(
        &self,
        kinds: &[NotesKey],
        notes: &[Note],
        timeout: Duration,
    ) -> Result<Vec<Vec<Note>>, VoterError> {
        let written = std::iter::once(notes).chain(std::iter::repeat(&[][..]));
        let writes: Vec<_> = kinds.iter().zip(written).collect();
        self.exchange_notes(&writes, timeout).await
    }

    /// As [`notes`](Self::notes), with notes to write for each key. The keys are handled in their order.
    ///
    /// # Errors
    ///
    /// Fails if the request fails, or if a note is too long or its TTL too large.
    pub async fn exchange_notes(
        &self,
        writes: &[(&NotesKey, &[Note])],
        timeout: Duration,
    ) -> Result<Vec<Vec<Note>>, VoterError> {
        NotesRequest::for_notes(writes)?.send(&self.link, timeout).await
    }

    /// Reads the notes of `key` at the server to which the voter's address has moved, while this process stays on
    /// the former one. Returns none if no move is known, or that server does not respond within `timeout`.
    pub async fn notes_on_new_server(&self, scope: &Scope, key: &NotesKey, timeout: Duration) -> Vec<Note> {
        let reading = async {
            let new = self.link.shared().connected()?.address.other_connection(scope)?;
            let request = NotesRequest::for_notes(&[(key, &[])]).ok()?;
            tokio::time::timeout(timeout, request.send_on(&new)).await.ok()?.ok()?.pop()
        };
        reading.await.unwrap_or_default()
    }

    /// Registers `member`, if given, as a candidate of the election set `group`, and returns all registered
    /// candidates. These entries are short, so a voter keeps more of them than of other notes.
    ///
    /// # Errors
    ///
    /// Fails if the request fails, or if the member's note is too long.
    pub async fn members(
        &self,
        scope: &Scope,
        group: &str,
        member: Option<&Note>,
        timeout: Duration,
    ) -> Result<Vec<Note>, VoterError> {
        let key = NotesKey::of_members(scope, group);
        Ok(NotesRequest::for_member(&key, member)?.send(&self.link, timeout).await?.pop().unwrap_or_default())
    }

    /// The operators' commands for the key prefix of `scope`. `timeout` limits each request, such as one page
    /// of a scan.
    #[must_use]
    pub fn admin<'a>(&'a self, scope: &'a Scope, timeout: Duration) -> Admin<'a> {
        Admin { link: &self.link, scope, timeout }
    }

    /// Inspects the server, for at most about `timeout`. Only the first call on a voter measures how long
    /// connecting takes.
    ///
    /// # Errors
    ///
    /// Fails if the connection or an essential command fails. The error names the likely cause.
    pub async fn inspect(&self, scope: &Scope, timeout: Duration) -> Result<Inspection, VoterError> {
        Inspector { link: &self.link, scope, timeout }.inspect().await
    }

    /// The servers that new connections reach within `timeout`, by `run_id`. Connections that fail are left
    /// out.
    pub async fn backends(&self, timeout: Duration) -> BTreeMap<String, Backend> {
        backends::find(self.link.settings(), &self.link.key_prefix, timeout).await
    }
}

impl VoterLists {
    /// Creates the lists from voter handles, with their addresses.
    #[must_use]
    pub fn from_voters(voters: &[Voter]) -> Arc<Self> {
        let addresses = voters.iter().map(|voter| voter.address().to_string()).collect();
        Self::with_addresses(voters.iter().map(|voter| (voter.name(), voter.listed())), addresses)
    }
}
