//! Opens a connection to each kind of server: a standalone server, a Sentinel or cluster node, or the primary
//! that Sentinels or nodes report.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_host::sync::Mutex;
use quorate_proto::Moment;

use super::group::{MemberInfo, PrimaryLocator, ask_node, own_id};
use crate::connection::VoterConnection;
use crate::connection::commands::members::cluster_nodes;
use crate::connection::login::{Authenticator, PushHandler};
use crate::connection::primary_info::PrimaryInfo;
use crate::error::{Cause, VoterError, VoterErrorKind};
use crate::settings::secret::Secret;
use crate::settings::{Address, Group, VoterSettings};
use crate::transport::{ConnectTimeouts, Dialer, first_success};

pub(crate) enum ServerKind {
    Standalone,
    /// A primary whose address comes from these Sentinels or cluster nodes.
    DiscoveredPrimary(Arc<PrimaryLocator>),
    /// A Sentinel, which is only asked for the primary's address.
    Sentinel,
    /// A cluster node, which is only asked for the primary's address.
    Node,
}

impl ServerKind {
    /// The `mode` that a server of this kind reports in `HELLO`.
    fn mode(&self, primary_info: &PrimaryInfo) -> &'static str {
        match self {
            Self::Sentinel => "sentinel",
            Self::Node => "cluster",
            Self::DiscoveredPrimary(_) | Self::Standalone if primary_info.is_cluster() => "cluster",
            Self::DiscoveredPrimary(_) | Self::Standalone => "standalone",
        }
    }

    fn votes(&self) -> bool {
        matches!(self, Self::Standalone | Self::DiscoveredPrimary(_))
    }

    pub(crate) fn members(&self) -> Option<&Arc<PrimaryLocator>> {
        if let Self::DiscoveredPrimary(members) = self { Some(members) } else { None }
    }

    /// The Sentinels or cluster nodes, if a majority of them must confirm the primary.
    pub(crate) fn witnesses(&self) -> Option<&Arc<PrimaryLocator>> {
        self.members().filter(|members| members.group.has_witnesses())
    }
}

fn primary_info(named: &MemberInfo, group: &Group, key_prefix: Option<Arc<str>>) -> PrimaryInfo {
    let primary = named.witness_report.primary.clone();
    let epoch = if group.has_witnesses() { primary.epoch } else { 0 };
    let run_id = Arc::new(Mutex::new(named.run_id.clone()));
    PrimaryInfo { primary: Some(primary), epoch, run_id, key_prefix }
}

/// The error for a standalone server at an address where a cluster node was expected.
pub(crate) fn not_a_cluster_node_error() -> VoterError {
    VoterError::new(VoterErrorKind::Cluster)
        .with_cause(Cause::Standalone)
        .with_problem("it is not a node of a cluster")
        .with_remedy("write redis:// for this server alone")
}

/// A connection that has logged in, but is not prepared for requests yet.
pub(crate) struct LoggedIn {
    pub(crate) connection: Box<VoterConnection>,
    /// The password that the server has accepted.
    password: Option<Secret>,
    /// The `mode` that the server reports in `HELLO`.
    mode: String,
}

/// Opens connections to a voter: finds its server, logs in, and checks that the server is of the expected
/// kind.
pub(crate) struct Connector {
    pub(crate) settings: VoterSettings,
    pub(crate) kind: ServerKind,
    /// Whether the voter is known to be a cluster. The connectors of all key prefixes share this flag.
    pub(crate) is_cluster: Arc<AtomicBool>,
    pub(crate) dialer: Dialer,
    pub(crate) authenticator: Authenticator,
}

impl Connector {
    pub(crate) fn new(settings: VoterSettings, kind: ServerKind, is_cluster: Arc<AtomicBool>) -> Self {
        Self {
            settings,
            kind,
            is_cluster,
            dialer: Dialer::default(),
            authenticator: Authenticator::default(),
        }
    }

    /// A connector to the same address, whose failures do not show in this one's errors and warnings.
    pub(crate) fn for_checks(&self) -> Self {
        let authenticator = self.authenticator.with_same_password();
        let dialer = self.dialer.for_second_connection();
        Self {
            dialer,
            authenticator,
            ..Self::new(self.settings.clone(), ServerKind::Standalone, Arc::default())
        }
    }

    /// When the server, or one of its Sentinels or cluster nodes, last responded to a step of connecting.
    pub(crate) fn last_connect_progress(&self) -> Moment {
        let of_members =
            self.kind.members().into_iter().flat_map(|members| members.last_connect_progress_times());
        of_members.fold(self.dialer.last_connect_progress(), Moment::latest)
    }

    /// Opens a connection that is ready for requests. If the voter has Sentinels or cluster nodes, first asks
    /// them for the primary, within the request's timeout.
    pub(crate) async fn connect(
        &self,
        timeouts: ConnectTimeouts,
        on_push: &PushHandler,
    ) -> Result<Arc<VoterConnection>, VoterError> {
        let Some(members) = self.kind.members() else {
            let address = &self.settings.endpoint.address;
            let logged_in = self.log_in(address, &PrimaryInfo::default(), timeouts, on_push).await?;
            return self.make_ready(logged_in).await;
        };

        let named = members.find(timeouts.request).await.inspect_err(|error| {
            if error.has_cause(Cause::Standalone)
                && !matches!(self.settings.endpoint.address, Address::Group(_))
            {
                self.is_cluster.store(false, Ordering::Relaxed);
            }
        })?;
        self.dialer.record_connect_progress();

        let primary_info = primary_info(&named, &members.group, members.key_prefix.clone());
        let opened = match self.log_in_at_primary(&named, &primary_info, timeouts, on_push).await {
            Ok(logged_in) => self.make_ready(logged_in).await,
            Err(error) => Err(error),
        };
        opened.map_err(|error| error.and(&format!("at the primary, {}", named.address.server())))
    }

    /// Logs in to the server that a process would use for this key prefix if it started now: a standalone server,
    /// or the primary of the cluster to which the address leads. Only for a voter without witnesses.
    pub(crate) async fn log_in_anew(
        &self,
        key_prefix: &str,
        timeouts: ConnectTimeouts,
        on_push: &PushHandler,
    ) -> Result<LoggedIn, VoterError> {
        let configured = &self.settings.endpoint.address;
        let (addresses, may_be_standalone) = match configured {
            Address::Group(group) => (group.members().collect(), false),
            _ => (vec![configured.clone()], true),
        };
        let greet = |address| async move { Ok((self.greet(&address, timeouts, on_push).await?, address)) };
        let (first, address) = first_success(addresses.into_iter().map(greet).collect(), timeouts).await?;

        let group = match (first.mode.as_str(), Group::from_cluster_address(configured)) {
            ("standalone", _) if may_be_standalone => {
                return self.select(first, PrimaryInfo::default()).await;
            }
            ("cluster", Some(group)) => group,
            (mode, _) => return Err(self.wrong_mode_error(mode)),
        };
        let named = ask_node(&first.connection, &address, &group, key_prefix).await?;
        let primary_info = primary_info(&named, &group, Some(key_prefix.into()));
        if named.is_from_primary() {
            return self.select(first, primary_info).await;
        }
        self.log_in_at_primary(&named, &primary_info, timeouts, on_push).await
    }

    /// Logs in to the primary that a Sentinel or cluster node has named.
    async fn log_in_at_primary(
        &self,
        named: &MemberInfo,
        primary_info: &PrimaryInfo,
        timeouts: ConnectTimeouts,
        on_push: &PushHandler,
    ) -> Result<LoggedIn, VoterError> {
        // A node may list an outdated address for itself, so first try the address at which it responded.
        // `log_in` checks the node's ID.
        if let Some(address) = named.queried_address.as_ref().filter(|address| **address != named.address)
            && let Ok(logged_in) = self.log_in(address, primary_info, timeouts, on_push).await
        {
            return Ok(logged_in);
        }

        match (self.log_in(&named.address, primary_info, timeouts, on_push).await, &named.ip_address) {
            (Err(error), Some(address)) if error.kind == VoterErrorKind::Dns => {
                self.log_in(address, primary_info, timeouts, on_push).await
            }
            (logged_in, _) => logged_in,
        }
    }

    /// Logs in to a server of the expected kind, and selects the database.
    async fn log_in(
        &self,
        address: &Address,
        primary_info: &PrimaryInfo,
        timeouts: ConnectTimeouts,
        on_push: &PushHandler,
    ) -> Result<LoggedIn, VoterError> {
        let logged_in = self.greet(address, timeouts, on_push).await?;
        let LoggedIn { connection, mode, .. } = &logged_in;
        if mode != self.kind.mode(primary_info) {
            if matches!(self.kind, ServerKind::Standalone) && mode == "cluster" {
                self.is_cluster.store(true, Ordering::Relaxed);
            }
            return Err(self.wrong_mode_error(mode));
        }

        if let Some(primary) = &primary_info.primary
            && mode == "cluster"
            && own_id(&cluster_nodes(connection).await?) != Some(&primary.server)
        {
            let remedy = "let each node announce an address that leads to it from this host";
            return Err(VoterError::with(
                VoterErrorKind::Cluster,
                "another node than the one that was named",
            )
            .with_remedy(remedy));
        }
        self.select(logged_in, primary_info.clone()).await
    }

    /// Logs in to a server of any kind.
    async fn greet(
        &self,
        address: &Address,
        timeouts: ConnectTimeouts,
        on_push: &PushHandler,
    ) -> Result<LoggedIn, VoterError> {
        let (mut connection, password) =
            self.authenticator.log_in(&self.settings, &self.dialer, address, timeouts, on_push).await?;
        self.dialer.record_connect_progress();

        let mode = connection.hello().await?;
        self.dialer.record_connect_progress();
        Ok(LoggedIn { connection: Box::new(connection), password, mode })
    }

    /// Selects the database, and the names that keys have on this server.
    async fn select(
        &self,
        mut logged_in: LoggedIn,
        primary_info: PrimaryInfo,
    ) -> Result<LoggedIn, VoterError> {
        if self.kind.votes() {
            logged_in.connection.primary_info = primary_info;
            logged_in.connection.select(&self.settings.endpoint).await?;
            self.dialer.record_connect_progress();
        }
        Ok(logged_in)
    }

    /// Prepares a connection for requests, and keeps it logged in.
    pub(crate) async fn make_ready(
        &self,
        LoggedIn { mut connection, password, .. }: LoggedIn,
    ) -> Result<Arc<VoterConnection>, VoterError> {
        if self.kind.votes() {
            connection.prepare_for_voting().await?;
        }
        let connection: Arc<VoterConnection> = connection.into();
        self.authenticator.keep_logged_in(&self.settings, &connection, password, connection.command_timeout);
        Ok(connection)
    }

    fn wrong_mode_error(&self, mode: &str) -> VoterError {
        let (what, remedy) = match mode {
            "sentinel" => (
                "it is a Sentinel",
                "name all Sentinels and the primary: redis+sentinel://s1:26379,s2:26379,s3:26379/NAME",
            ),
            "cluster" => {
                ("it is a node of a cluster", "name three nodes: redis+cluster://n1:6379,n2:6379,n3:6379")
            }
            _ if matches!(self.kind, ServerKind::Sentinel) => (
                "it is not a Sentinel",
                "name the Sentinels, whose usual port is 26379, or write redis:// for this server alone",
            ),
            "standalone" => return not_a_cluster_node_error(),
            _ => ("HELLO names no known mode", "connect to Redis or Valkey itself"),
        };
        VoterError::new(VoterErrorKind::Cluster).with_problem(what).with_remedy(remedy)
    }

    /// Checks that the witnesses (Sentinels or cluster nodes), if there are any, still name the connection's
    /// server as the primary.
    pub(crate) async fn confirm_primary(
        &self,
        connection: &VoterConnection,
        timeout: Duration,
    ) -> Result<(), VoterError> {
        let (Some(members), Some(primary)) = (self.kind.witnesses(), &connection.primary_info.primary) else {
            return Ok(());
        };
        let named = members.find(timeout).await?;
        if named.witness_report.primary == *primary {
            connection.primary_info.run_id.lock().clone_from(&named.run_id);
            return Ok(());
        }
        connection.set_broken();
        let address = named.address.server();
        let from = primary.epoch;
        let to = named.witness_report.primary.epoch;
        Err(VoterError::with(VoterErrorKind::Witnesses, format!("from epoch {from} to {to}"))
            .with_problem(&format!("its witnesses report a failover or a resharding, and name {address}"))
            .with_remedy("nothing to do: that server is used from now on"))
    }
}
