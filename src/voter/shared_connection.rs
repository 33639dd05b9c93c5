//! The one connection to a voter's server, and the one attempt to open it. All elections of the process share both.
//!
//! The address may lead to another server than when the connection was opened: after a failover the old primary keeps its
//! connections. So every error on an open connection leads to a new one, at a limited rate. The old connection stays in
//! use until the new one is ready, because the error may concern one election only. Requests under way end on the old one.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::error::{VoterError, VoterErrorKind};
use super::redis::{Login, VoterConnection};
use super::secret::Secret;
use super::settings::{Passwords, VoterSettings};
use super::{ConnectedVoter, Voter, lock, transport};
use crate::clock;
use crate::core::Moment;

/// The one connection, and the one attempt to open the next.
#[derive(Default)]
pub(super) struct ConnectionState {
    link: Option<Arc<VoterConnection>>,
    attempt: Option<watch::Receiver<AttemptOutcome>>,
    /// When the last attempt ended.
    attempted: Moment,
}

impl ConnectionState {
    fn connected(&self) -> Option<Arc<VoterConnection>> {
        self.link.as_ref().filter(|link| !link.is_broken()).cloned()
    }

    fn is_present(&self, link: &Arc<VoterConnection>) -> bool {
        self.link.as_ref().is_some_and(|present| Arc::ptr_eq(present, link))
    }

    /// The attempt that goes on. One whose sender is gone has ended with its runtime.
    fn attempt(&self) -> Option<watch::Receiver<AttemptOutcome>> {
        self.attempt.as_ref().filter(|attempt| attempt.has_changed().is_ok()).cloned()
    }
}

/// `None` while the attempt goes on.
type AttemptOutcome = Option<Result<Arc<VoterConnection>, VoterError>>;

/// An attempt to connect may last twice as long as the request that began it. So a handshake of several round trips
/// that is too slow for one request is finished for the next one, and an attempt that began during an outage soon makes
/// room for a new one.
const ATTEMPT_PER_QUESTION: u32 = 2;

/// The least time between an attempt to connect and the next, if the server refuses to vote. Not more than the shortest
/// ttl, which a promoted replica has to wait anyway.
const PAUSE_AFTER_SERVER_ERROR: Duration = Duration::from_secs(1);
/// The same for errors that may last for good while other requests succeed. Each connection subscribes to all channels.
const PAUSE_AFTER_REQUEST_ERROR: Duration = Duration::from_secs(10);

/// How long after the last attempt to connect this error leads to another one.
fn pause_after(kind: VoterErrorKind) -> Duration {
    use VoterErrorKind::{Malformed, Mismatch, NoPerm, Other};
    if matches!(kind, NoPerm | Mismatch | Malformed | Other) {
        PAUSE_AFTER_REQUEST_ERROR
    } else {
        PAUSE_AFTER_SERVER_ERROR
    }
}

impl Voter {
    /// Runs `act` on the connection, within a limit that includes connecting.
    pub(super) async fn with_connection<T>(
        &self,
        timeout: Duration,
        act: impl AsyncFnOnce(&VoterConnection) -> Result<T, VoterError>,
    ) -> Result<T, VoterError> {
        let mut used: Option<Arc<VoterConnection>> = None;
        let began = clock::now().at;
        let acting = async {
            let link = used.insert(self.shared.link(timeout).await?);
            act(link).await.inspect_err(|error| self.shared.note_error(link, error.kind, timeout))
        };
        let acted = tokio::time::timeout(timeout, acting).await;
        let acted = acted.unwrap_or_else(|_| {
            if let Some(link) = used.as_ref().filter(|link| !link.has_answered_since(began)) {
                link.set_broken();
            }
            Err(self.shared.route.refine_error(VoterError::new(VoterErrorKind::Timeout)))
        });
        acted.map_err(|error| error.of_user(self.username()))
    }
}

impl ConnectedVoter {
    /// The open connection, or the result of the one attempt to open it.
    pub(super) async fn link(
        self: &Arc<Self>,
        timeout: Duration,
    ) -> Result<Arc<VoterConnection>, VoterError> {
        let mut attempt = {
            let mut state = lock(&self.state);
            if let Some(link) = state.connected() {
                return Ok(link);
            }
            state.attempt().unwrap_or_else(|| {
                state.link = None;
                self.start(&mut state, timeout)
            })
        };
        match attempt.wait_for(Option::is_some).await {
            Ok(outcome) => outcome.clone().unwrap_or_else(|| Err(VoterError::new(VoterErrorKind::Timeout))),
            Err(_) => Err(VoterError::new(VoterErrorKind::Unreachable)),
        }
    }

    /// Begins to replace the connection on which a request with this timeout has failed, unless it is too early for that.
    pub(super) fn note_error(
        self: &Arc<Self>,
        link: &Arc<VoterConnection>,
        kind: VoterErrorKind,
        timeout: Duration,
    ) {
        let mut state = lock(&self.state);
        let is_due = clock::now().at.leader_elapsed(state.attempted) >= pause_after(kind);
        // The next request replaces a broken connection.
        if is_due && state.is_present(link) && !link.is_broken() && state.attempt().is_none() {
            self.start(&mut state, timeout);
        }
    }

    fn start(
        self: &Arc<Self>,
        state: &mut ConnectionState,
        timeout: Duration,
    ) -> watch::Receiver<AttemptOutcome> {
        let (tell, attempt) = watch::channel(None);
        state.attempt = Some(attempt.clone());
        let (shared, limit) = (Arc::clone(self), timeout * ATTEMPT_PER_QUESTION);
        tokio::spawn(async move {
            let outcome = tokio::time::timeout(limit, shared.connect(limit))
                .await
                .unwrap_or_else(|_| Err(VoterError::new(VoterErrorKind::Timeout)))
                .inspect(|_| shared.route.mark_known())
                .map_err(|error| shared.route.refine_error(error));
            let link = outcome.as_ref().ok().cloned();
            // It stays open, and receives notifications, until the new connection has subscribed.
            let _replaced = {
                let mut state = lock(&shared.state);
                (state.attempt, state.attempted) = (None, clock::now().at);
                link.clone().and_then(|link| state.link.replace(link)).filter(|old| !old.is_broken())
            };
            // The requests that waited may have timed out.
            let _ = tell.send(Some(outcome));
            if let Some(link) = link {
                // Only after the state was set: a listener that is added from now on subscribes by itself.
                let channels: Vec<_> = lock(&shared.listeners).keys().cloned().collect();
                shared.subscribe(&link, &channels).await;
            }
        });
        attempt
    }

    async fn connect(self: &Arc<Self>, limit: Duration) -> Result<Arc<VoterConnection>, VoterError> {
        let VoterSettings { name: _, endpoint, credentials } = &self.settings;
        let last = lock(&self.password).clone();
        let Passwords { current, previous, unreadable } = credentials.passwords(last).await?;
        lock(&self.password).clone_from(&current);
        *lock(&self.unreadable) = unreadable;
        let mut passwords = current.into_iter().chain(previous);
        let mut password = passwords.next();
        loop {
            let stream = transport::dial(&endpoint.address, &self.route).await?;
            let username = credentials.username.as_deref();
            let login = Login { username, password: password.as_ref(), database: endpoint.database };
            match VoterConnection::open(stream, login, limit, self.teller()).await {
                Err(error) if error.kind == VoterErrorKind::WrongPass => match passwords.next() {
                    Some(previous) => password = Some(previous),
                    None if password.as_ref().is_some_and(Secret::has_blank_at_an_end) => {
                        return Err(
                            error.and("the password that was sent begins or ends with a blank or line end")
                        );
                    }
                    None => return Err(error),
                },
                other => return other.map(Arc::new),
            }
        }
    }

    /// The open connection, if there is one.
    pub(super) fn connected(&self) -> Option<Arc<VoterConnection>> {
        lock(&self.state).connected()
    }

    /// Whether this is the present connection, even if it is broken.
    pub(super) fn is_present(&self, link: &Arc<VoterConnection>) -> bool {
        lock(&self.state).is_present(link)
    }
}
