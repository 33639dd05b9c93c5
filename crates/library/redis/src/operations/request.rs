//! One request to a voter, from the choice of the connection to the parsed response.
//!
//! Thousands of requests wait at a time, so their futures are small: each step that is rare runs in a `Box`.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{FutureExt, try_join};
use quorate_host::{clock, task};
use quorate_proto::moved_address::{CheckTrigger, LeaseRequest};
use quorate_proto::{ListVersion, Moment, Operation, ServerUse, VoterRequest, VoterResponse};

use super::moved_address::AddressGuard;
use crate::connection::VoterConnection;
use crate::connection::batches::{self, PendingReply};
use crate::connection::timeout::{self, TimedOut};
use crate::error::{VoterError, VoterErrorKind};
use crate::link::Link;
use crate::link::shared_connection::ConnectedVoter;
use crate::scope::Scope;
use crate::wire::reply::Reply;
use crate::wire::{self, ParsedResponse, ScopedRequest};

/// The state of one request while it is in flight.
pub(crate) struct Call<'a> {
    scope: &'a Scope,
    request: &'a VoterRequest,
    list: ListVersion,
    timeout: Duration,
    started_at: Moment,
    /// The connection that the request uses, and since when.
    connection: Option<(Arc<VoterConnection>, Moment)>,
    /// Whether Quorate is known to have used the server before, so that this poll need not ask.
    is_server_used: bool,
}

/// The script's response and when it was read, or why there is none.
type Outcome = Result<Result<(String, Moment), VoterError>, NoResponse>;

/// Why a request has neither a response nor an error of the voter.
pub(crate) enum NoResponse {
    TimedOut(TimedOut),
    /// The voter has granted the lease, but the grant does not count, because the voter's address has moved.
    WithheldGrant,
}

impl From<TimedOut> for NoResponse {
    fn from(timed_out: TimedOut) -> Self {
        Self::TimedOut(timed_out)
    }
}

impl<'a> Call<'a> {
    pub(crate) fn new(scope: &'a Scope, request: &'a VoterRequest, timeout: Duration) -> Self {
        Self {
            scope,
            request,
            list: request.list.unwrap_or_else(|| scope.lists().list().version()),
            timeout,
            started_at: clock::now().at,
            connection: None,
            is_server_used: false,
        }
    }

    pub(crate) async fn send(&mut self, link: &Link, who: &str) -> Outcome {
        let Self { started_at, timeout, .. } = *self;
        let open = link.shared().healthy_connection();
        let open = open.filter(|connection| connection.marker.is_prepared_for(&self.request.operation));
        let was_open = open.is_some();
        let (connection, sent) = match open {
            Some(connection) => (Arc::clone(&self.connection.insert((connection, started_at)).0), None),
            None => {
                match timeout::within(
                    started_at,
                    started_at,
                    timeout,
                    Box::pin(self.prepare(link)).as_mut(),
                    || None,
                )
                .await?
                {
                    Ok(prepared) => prepared,
                    Err(error) => return Ok(Err(error)),
                }
            }
        };

        let now = if was_open { started_at } else { clock::now().at };
        let pending =
            sent.unwrap_or_else(|| batches::send_request(&connection, self.scoped_request(who), timeout));
        let is_queued = matches!(pending, PendingReply::Waiting(_));
        let timeout_extension = is_queued.then(|| connection.batches.timeout_extension(started_at, timeout));
        let timeout_extension = || timeout_extension.as_ref()?();

        let shared = link.shared();
        if shared.connector.kind.witnesses().is_none() {
            let is_only_voter = || self.scope.lists().is_quorum([&*self.scope.voter]);
            if let Some(trigger) =
                CheckTrigger::of(&self.request.operation, self.scope.election(), is_only_voter)
            {
                self.address_guard(&shared, &connection).start_check_if_due(trigger);
            }
            let outcome = timeout::within(started_at, now, timeout, pin!(pending), timeout_extension).await?;
            if outcome.as_ref().is_ok_and(|(text, _)| wire::extends_lease(text))
                && let Some(request) = LeaseRequest::of(&self.request.operation)
                && let Some(counts) =
                    self.address_guard(&shared, &connection).reserve_if_moved(request, timeout)
                && !Box::pin(counts).await
            {
                return Err(NoResponse::WithheldGrant);
            }
            return Ok(outcome);
        }
        // A release grants nothing, so the witnesses need not confirm the primary for it.
        if matches!(self.request.operation, Operation::Release { .. }) {
            return Ok(timeout::within(started_at, now, timeout, pin!(pending), timeout_extension).await?);
        }

        let mut witnessed =
            Box::pin(try_join(pending, shared.connector.confirm_primary(&connection, timeout)));
        let outcome =
            timeout::within(started_at, now, timeout, witnessed.as_mut(), timeout_extension).await?;
        Ok(outcome.map(|(response, ())| response))
    }

    fn address_guard<'b>(
        &'b self,
        voter: &'b Arc<ConnectedVoter>,
        connection: &'b Arc<VoterConnection>,
    ) -> AddressGuard<'b> {
        AddressGuard { voter, connection, scope: self.scope, list: self.list }
    }

    /// Connects, and checks or loads the script that marks the server as used. Also returns the pending reply
    /// if the request was already sent on that connection.
    async fn prepare(
        &mut self,
        link: &Link,
    ) -> Result<(Arc<VoterConnection>, Option<PendingReply>), VoterError> {
        self.release_on_suspect_connection(&link.shared());
        let early = self.renew_on_suspect_connection(&link.shared());
        let connection = link.connection(self.timeout).await?;
        self.connection = Some((Arc::clone(&connection), clock::now().at));
        let may_be_unused = !link.shared().known.lock().has_seen_floor;
        self.is_server_used =
            connection.marker.prepare(&connection, &self.request.operation, may_be_unused).await?;
        let sent = early.filter(|(suspect, _)| Arc::ptr_eq(suspect, &connection)).map(|(_, sent)| sent);
        Ok((connection, sent))
    }

    /// Sends a renewal at once on a connection that may be dead or only slow. Waiting for a sign of life
    /// first would cost a second round trip. After a silence as long as the timeout nothing is sent, so that
    /// renewals do not pile up at a hanging server.
    fn renew_on_suspect_connection(
        &self,
        shared: &ConnectedVoter,
    ) -> Option<(Arc<VoterConnection>, PendingReply)> {
        let is_confirm = matches!(self.request.operation, Operation::Confirm { .. });
        let suspect = shared.connected().filter(|open| {
            is_confirm && open.liveness.suspected_dead_for().is_some_and(|silence| silence < self.timeout)
        })?;
        let mut pending = batches::send_request(&suspect, self.scoped_request(""), self.timeout);
        // Poll the future once, which sends the request.
        (&mut pending).now_or_never().is_none().then_some((suspect, pending))
    }

    /// Sends an extra copy of a release on a connection that may be dead. A stalled server reads the copy
    /// later, even if this process has exited. A duplicate release does no harm.
    fn release_on_suspect_connection(&self, shared: &ConnectedVoter) {
        if matches!(self.request.operation, Operation::Release { .. })
            && let Some(suspect) =
                shared.connected().filter(|open| open.liveness.suspected_dead_for().is_some())
        {
            let pending = batches::send_request(&suspect, self.scoped_request(""), self.timeout);
            task::spawn(tokio::time::timeout(self.timeout, pending));
        }
    }

    fn scoped_request(&self, who: &str) -> Box<ScopedRequest> {
        let who = matches!(self.request.operation, Operation::Grant { .. }).then(|| who.into());
        let mut scoped = Box::new(ScopedRequest {
            scope: self.scope.clone(),
            request: *self.request,
            list: self.list,
            who,
        });
        if let Operation::Observe { options, .. } = &mut scoped.request.operation {
            options.checks_server_unused &= !self.is_server_used;
        }
        scoped
    }

    /// Builds the reply, and records the outcome in the voter's cache and in the connection's state.
    pub(crate) fn finish(self, link: &Link, outcome: Outcome) -> Reply {
        let shared = link.shared();
        let response = match outcome {
            Ok(response) => response,
            Err(NoResponse::TimedOut(TimedOut::Voter)) => {
                Err(shared.connector.dialer.refine_error(VoterError::new(VoterErrorKind::Timeout)))
            }
            Err(NoResponse::TimedOut(TimedOut::InQueue)) => return Reply::unsent(),
            Err(NoResponse::WithheldGrant) => return Reply::withheld_grant(),
        };
        let (text, received) = match response {
            Ok(response) => response,
            Err(error) => return self.failed(link, &shared, error),
        };
        match self.parse(&text, link) {
            Ok(parsed) => Reply {
                is_heard_release: wire::is_heard_release(&text),
                ..self.responded(&shared, parsed, received)
            },
            Err(error) => self.failed(link, &shared, error),
        }
    }

    fn update_connection(&self, shared: &Arc<ConnectedVoter>, error: Option<&VoterError>) {
        let Some((connection, sent)) = &self.connection else { return };
        match error {
            Some(error) => shared.record_error(connection, error, *sent, self.timeout),
            None => shared.retry_subscriptions(connection, self.timeout),
        }
    }

    fn parse(&self, text: &str, link: &Link) -> Result<ParsedResponse, VoterError> {
        let endpoint = &link.settings().endpoint;
        let mut parsed = wire::parse_response(self.scope, endpoint, self.list, &self.request.operation, text);
        match &mut parsed {
            Ok(ParsedResponse { response: VoterResponse::Observed(shown), .. }) if self.is_server_used => {
                shown.server_use = Some(ServerUse::Used);
            }
            // Give up the connection, because later responses on it may belong to other requests.
            Err(error) if error.kind == VoterErrorKind::Malformed && !indicates_corrupt_data(text) => {
                self.connection.iter().for_each(|(connection, _)| connection.set_broken());
            }
            _ => {}
        }
        parsed
    }

    fn responded(self, shared: &Arc<ConnectedVoter>, parsed: ParsedResponse, received: Moment) -> Reply {
        let ParsedResponse { response, mut details, error } = parsed;
        self.update_connection(shared, error.as_ref());
        let took = received.leader_elapsed(self.started_at);
        shared.known.lock().responded(self.scope, &self.request.operation, &response, received, took);
        if let (Some(details), Some((connection, _))) = (&mut details, &self.connection) {
            connection.address.record_response(self.scope, &response, received);
            connection.version().clone_into(&mut details.server_version);
            details.node = connection.node().map(str::to_owned);
        }
        Reply { response, received, details, error, is_withheld_grant: false, is_heard_release: false }
    }

    fn failed(self, link: &Link, shared: &Arc<ConnectedVoter>, error: VoterError) -> Reply {
        self.update_connection(shared, Some(&error));
        let error = error.for_user(link.settings().username());
        shared.known.lock().failed(&error, self.started_at);
        // A replica may refuse to run the script at all, so treat that error like the script's own `replica`
        // response.
        let is_replica = matches!(error.kind, VoterErrorKind::ReadOnly | VoterErrorKind::Replica);
        let response = if is_replica { VoterResponse::Replica } else { VoterResponse::Silent };
        Reply { response, error: Some(error), ..Reply::unsent() }
    }
}

/// Whether an unreadable response shows damaged data on the server, which does not mean that the connection
/// is broken.
fn indicates_corrupt_data(response: &str) -> bool {
    ["observed\t", "error\t"].iter().any(|beginning| response.starts_with(beginning))
}
