//! Keeps a voter connected: finds its server, opens one connection for all elections of the process, and replaces
//! that connection after an error.

pub(crate) mod cache;
pub(crate) mod connector;
pub(crate) mod group;
pub(crate) mod shared_connection;
pub(crate) mod shared_log;
pub(crate) mod subscriptions;
pub(crate) mod tickets;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_host::clock;

use self::connector::{Connector, ServerKind};
use self::group::PrimaryLocator;
use self::shared_connection::{ConnectResult, ConnectedVoter};
use crate::connection::VoterConnection;
use crate::error::{VoterError, VoterErrorKind};
use crate::scope::DEFAULT_KEY_PREFIX;
use crate::settings::{Address, Group, VoterSettings};

/// How many round trips a timeout allows after it has been extended for a slow voter. The first call of a
/// script takes three round trips, because it loads the script. One more is margin.
const ROUND_TRIPS_IN_TIMEOUT: u32 = 4;
/// The maximum factor by which a timeout grows for a slow voter. The default timeout can reach 4 s, which
/// allows for round trips of a second.
const MAX_TIMEOUT_FACTOR: u32 = 8;

/// A handle that chooses the connection to a voter, Sentinel or cluster node for one key prefix. The state is in
/// the parts of [`ConnectedVoter`], which all clones share.
#[derive(Clone)]
pub(crate) struct Link {
    pub(crate) root: Arc<ConnectedVoter>,
    pub(crate) key_prefix: Arc<str>,
}

impl Link {
    pub(crate) fn new(settings: VoterSettings) -> Self {
        let Address::Group(group) = &settings.endpoint.address else {
            return Self::with_kind(settings, ServerKind::Standalone);
        };
        let group = Group::clone(group);
        if group.primary_name.is_some() {
            let members = PrimaryLocator::new(group, &settings.credentials, None);
            return Self::with_kind(settings, ServerKind::DiscoveredPrimary(Arc::new(members)));
        }
        let link = Self::with_kind(settings, ServerKind::Standalone);
        link.root.connector.is_cluster.store(true, Ordering::Relaxed);
        link
    }

    pub(crate) fn with_kind(settings: VoterSettings, kind: ServerKind) -> Self {
        Self {
            root: Arc::new(ConnectedVoter::new(Connector::new(settings, kind, Arc::default()))),
            key_prefix: DEFAULT_KEY_PREFIX.into(),
        }
    }

    pub(crate) fn for_prefix(&self, key_prefix: &str) -> Self {
        Self { root: Arc::clone(&self.root), key_prefix: key_prefix.into() }
    }

    /// The shared state whose connection serves this handle's key prefix.
    pub(crate) fn shared(&self) -> Arc<ConnectedVoter> {
        if self.is_cluster() {
            self.root.for_cluster_prefix(&self.key_prefix)
        } else {
            Arc::clone(&self.root)
        }
    }

    pub(crate) fn settings(&self) -> &VoterSettings {
        &self.root.connector.settings
    }

    pub(crate) fn address(&self) -> &Address {
        &self.settings().endpoint.address
    }

    pub(crate) fn is_cluster(&self) -> bool {
        self.root.connector.is_cluster.load(Ordering::Relaxed)
    }

    /// Returns `timeout`, extended if the server's last response was slow.
    pub(crate) fn adapted_timeout(&self, timeout: Duration) -> Duration {
        let Some(connection) = self.shared().healthy_connection() else { return timeout };
        let needed = connection.liveness.last_round_trip() * ROUND_TRIPS_IN_TIMEOUT;
        needed.clamp(timeout, timeout.saturating_mul(MAX_TIMEOUT_FACTOR))
    }

    /// Returns the connection, and opens it if necessary. Connects again if the attempt reveals that an
    /// ordinary URL leads to a cluster.
    pub(crate) async fn connection(&self, timeout: Duration) -> ConnectResult {
        let before = self.shared();
        match before.connection(timeout).await {
            Err(_) if !Arc::ptr_eq(&before, &self.shared()) => self.shared().connection(timeout).await,
            opened => opened,
        }
    }

    /// Runs `operation` on the connection, within the [adapted](Self::adapted_timeout) timeout, connecting
    /// included.
    pub(crate) async fn with_connection<T>(
        &self,
        timeout: Duration,
        operation: impl AsyncFnOnce(&VoterConnection) -> Result<T, VoterError>,
    ) -> Result<T, VoterError> {
        let mut used = None;
        let running = async {
            let (connection, _) = used.insert((self.connection(timeout).await?, clock::now().at));
            operation(connection).await
        };
        let result = tokio::time::timeout(self.adapted_timeout(timeout), running).await;
        let result = result.unwrap_or_else(|_| {
            Err(self.shared().connector.dialer.refine_error(VoterError::new(VoterErrorKind::Timeout)))
        });
        if let (Some((connection, sent)), Err(error)) = (&used, &result) {
            self.shared().record_error(connection, error, *sent, timeout);
        }
        result.map_err(|error| error.for_user(self.settings().username()))
    }
}
