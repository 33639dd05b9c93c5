//! One open connection to a server. Only this module uses the redis crate.
//!
//! The caller provides the stream and limits every wait: the crate has no timeouts of its own here, and never
//! reconnects or repeats a command. Scripts are called by `EVALSHA`. If the server refuses a call because it
//! has lost the script or is sharded, the connection repairs that cause. The queue in `batches` then repeats
//! its own requests, because only the queue knows their order.

pub(crate) mod address_states;
pub(crate) mod batches;
pub(crate) mod commands;
pub(crate) mod lanes;
pub(crate) mod liveness;
pub(crate) mod login;
pub(crate) mod marker;
pub(crate) mod primary_info;
pub(crate) mod products;
mod scripts;
mod sharding;
pub(crate) mod timeout;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future;
use quorate_host::{clock, task};
use quorate_proto::{ListVersion, Moment, TrustServers};
use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Cmd, ErrorKind, ProtocolVersion, PushInfo, PushKind, RedisConnectionInfo,
    RedisError, RedisResult, ServerErrorKind, Value, cmd,
};
use tokio::task::AbortHandle;

use self::address_states::AddressStates;
use self::batches::Batches;
use self::liveness::Liveness;
use self::marker::Marker;
use self::primary_info::PrimaryInfo;
pub use self::scripts::operations_script;
use self::scripts::{NOTES, OPERATIONS, QUEUE, ScriptText, ScriptTexts};
pub(super) use self::scripts::{PROBE, REMOVE, SURVEY, Script};
use self::sharding::{KeyLayout, Sharding};
use crate::error::{VoterError, VoterErrorKind};
use crate::scope::Scope;
use crate::settings::Endpoint;
use crate::settings::secret::Secret;
use crate::transport::Stream;
use crate::wire::{self, ScopedRequest};

/// How many commands the connection's buffer holds. Further commands wait for room, within their own
/// timeouts.
pub(super) const MAX_REQUESTS_IN_FLIGHT: usize = 256;

/// How often a refused call is repeated: once each for a lost script, a sharded server, and a batch with a
/// forbidden key.
pub(super) const MAX_REPEATS: u8 = 3;

/// The first major version of Redis that supports `#!lua` headers.
const MIN_VERSION_WITH_SCRIPT_FLAGS: u32 = 7;

pub(super) struct Login<'a> {
    pub(super) username: Option<&'a str>,
    pub(super) password: Option<&'a Secret>,
    pub(super) trust: TrustServers,
}

/// A connection that is ready for requests. When it is dropped, it closes, and the requests under way end.
pub(super) struct VoterConnection {
    connection: MultiplexedConnection,
    driver: AbortHandle,
    supports_script_flags: bool,
    pub(super) trust: TrustServers,
    pub(super) is_replica: bool,
    version: String,
    node: Option<String>,
    /// Whether the connection is unusable. The connection's task sets the flag as soon as the server closes
    /// the connection.
    is_broken: Arc<AtomicBool>,
    pub(super) liveness: Arc<Liveness>,
    /// Whether the connection has tried to subscribe to all channels that had listeners when it was opened.
    pub(super) has_subscribed: AtomicBool,
    /// How long the server may take to confirm a subscription.
    pub(super) command_timeout: Duration,
    pub(super) address: AddressStates,
    pub(super) marker: Marker,
    /// The subscribed channels on which lock queues notify this process, one per key prefix.
    turn_channels: tokio::sync::Mutex<Vec<String>>,
    pub(super) batches: Batches,
    pub(super) primary_info: PrimaryInfo,
    sharding: Sharding,
}

impl VoterConnection {
    /// Logs in. `on_message` gets the channel and the text of every message on a subscribed channel, and must
    /// not block.
    pub(super) async fn open(
        stream: Stream,
        login: Login<'_>,
        command_timeout: Duration,
        on_message: impl Fn(&[u8], &[u8]) + Send + Sync + 'static,
    ) -> Result<Self, VoterError> {
        let is_broken = Arc::new(AtomicBool::new(false));
        let has_ended = Arc::clone(&is_broken);
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(None)
            .set_response_timeout(None)
            .set_pipeline_buffer_size(MAX_REQUESTS_IN_FLIGHT)
            .set_push_sender(move |push: PushInfo| {
                match (push.kind, push.data.as_slice()) {
                    (PushKind::Disconnection, _) => has_ended.store(true, Ordering::Relaxed),
                    (PushKind::Message, [Value::BulkString(channel), Value::BulkString(message)]) => {
                        on_message(channel, message);
                    }
                    _ => {}
                }
                Ok::<(), ()>(())
            });

        let (connection, driver) =
            MultiplexedConnection::new_with_config(&connection_info(&login), stream, config)
                .await
                .map_err(|error| classify_error(&error))?;
        let driver = task::spawn(driver).abort_handle();

        Ok(Self {
            connection,
            driver,
            supports_script_flags: false,
            trust: login.trust,
            is_replica: false,
            version: String::new(),
            node: None,
            is_broken,
            liveness: Arc::default(),
            has_subscribed: AtomicBool::new(false),
            command_timeout,
            address: AddressStates::new(),
            marker: Marker::default(),
            turn_channels: tokio::sync::Mutex::default(),
            batches: Batches::default(),
            primary_info: PrimaryInfo::default(),
            sharding: Sharding::default(),
        })
    }

    pub(super) async fn log_in_again(&self, user: &str, password: &Secret) -> Result<(), VoterError> {
        match self.send(cmd("AUTH").arg(user).arg(password.expose())).await? {
            Value::ServerError(_) => Err(VoterError::new(VoterErrorKind::WrongPass)),
            _ => Ok(()),
        }
    }

    /// Sends `HELLO`, and returns the server's mode. Fails for server products that cannot vote.
    pub(super) async fn hello(&mut self) -> Result<String, VoterError> {
        // The redis crate has sent a `HELLO` to log in, but does not show the reply.
        let hello = self.call(cmd("HELLO").arg(3)).await?;
        let field = |name| map_field(&hello, name).unwrap_or_default();
        if let Some(error) = products::unsupported_by_hello(|name| map_field(&hello, name)) {
            return Err(error);
        }
        self.is_replica = field("mode") == "standalone" && field("role") == "replica";
        field("version").clone_into(&mut self.version);
        let major = self.version.split('.').next().and_then(|digits| digits.parse::<u32>().ok());
        self.supports_script_flags = major.is_some_and(|major| major >= MIN_VERSION_WITH_SCRIPT_FLAGS);
        Ok(field("mode").to_owned())
    }

    pub(super) async fn select(&self, endpoint: &Endpoint) -> Result<(), VoterError> {
        if endpoint.database != 0 {
            self.call(cmd("SELECT").arg(endpoint.database)).await?;
        }
        Ok(())
    }

    /// Prepares the connection for voting: loads the election script, and rejects unsuitable servers.
    pub(super) async fn prepare_for_voting(&mut self) -> Result<(), VoterError> {
        // Reject a replica here. With `trustServers` the scripts may lack `INFO`, and then cannot recognize a
        // writable replica.
        if self.is_replica && self.trust != TrustServers::None {
            return Err(VoterError::new(VoterErrorKind::Replica));
        }
        // Pipeline the three commands, so that connecting takes no extra round trip.
        let (loaded, memory, server) = future::join3(
            self.load(&OPERATIONS),
            commands::info(self, &["memory"]),
            commands::info(self, &["server"]),
        )
        .await;
        loaded?;
        self.node = server.ok().as_deref().and_then(crate::location::node).map(str::to_owned);
        // Ignore a failed `INFO`. If the user lacks the permission, the scripts report that later.
        memory.ok().and_then(|info| products::unsupported_by_memory_info(&info)).map_or(Ok(()), Err)
    }

    /// Sends requests together as one command, and returns the script's responses in the same order. After an
    /// error it is unknown whether the server executed the requests.
    ///
    /// If `may_repeat`, returns `None` after a refusal that does not apply to a repetition of each request
    /// alone.
    pub(super) async fn request(
        &self,
        scoped: &[Box<ScopedRequest>],
        may_repeat: bool,
    ) -> Result<Option<Vec<String>>, VoterError> {
        let layout = self.sharding.layout();
        let reply = self.send(&self.command(scoped, layout)).await?;
        if may_repeat && self.repair(&OPERATIONS, layout, &reply).await? {
            return Ok(None);
        }
        match self.responses(reply, scoped.len()) {
            // The server refuses the whole batch, even if the user may not access the keys of only one election.
            Err(error) if error.kind == VoterErrorKind::NoPerm && scoped.len() > 1 => Ok(None),
            responses => responses.map(Some),
        }
    }

    /// Sends a request whose order among other requests does not matter, and returns the script's response.
    pub(super) async fn request_unqueued(&self, request: ScopedRequest) -> Result<String, VoterError> {
        let scoped = [Box::new(request)];
        let reply = self.evaluate_in_layout(&OPERATIONS, |layout| self.command(&scoped, layout)).await?;
        Ok(self.responses(reply, 1)?.pop().unwrap_or_default())
    }

    /// The command for a batch, which must not be empty.
    fn command(&self, scoped: &[Box<ScopedRequest>], layout: KeyLayout) -> Cmd {
        let elections = scoped.iter().map(|scoped| &scoped.scope);
        let mut command = self.command_head(&scoped[0].scope, scoped[0].list, elections, layout);
        let mut arguments = wire::Arguments::new(|text: &str| {
            command.arg(text);
        });
        for ScopedRequest { scope, request, who, .. } in scoped.iter().map(Box::as_ref) {
            arguments.add(scope, request, who.as_deref().unwrap_or_default());
        }

        command
    }

    /// An `EVALSHA` of the election script with its keys, and the arguments that all its requests share.
    fn command_head<'a>(
        &self,
        first: &Scope,
        list: ListVersion,
        scopes: impl ExactSizeIterator<Item = &'a Scope>,
        layout: KeyLayout,
    ) -> Cmd {
        let key = |key| layout.key(key, &self.primary_info);
        let mut command = Cmd::with_capacity(8 + 16 * scopes.len(), 512 + 512 * scopes.len());
        command
            .arg("EVALSHA")
            .arg(&self.text_of(&OPERATIONS).hash)
            .arg(1 + 2 * scopes.len())
            .arg(&*key(first.keys.memory()));
        for scope in scopes {
            command.arg(&*key(scope.keys.record())).arg(&*key(scope.keys.lease()));
        }

        let lists = first.keys.lists.text();
        command
            .arg(list.text(lists))
            .arg(&*first.voter)
            .arg(&*self.primary_info.argument(self.trust))
            .arg(lists);
        command
    }

    fn text_of<'a>(&self, script: &'a Script) -> &'a ScriptText {
        if self.supports_script_flags { &script.with_flags } else { &script.plain }.of(self.trust)
    }

    /// Loads the script or changes the key layout, if the reply to a call in `layout` asks for that. Returns
    /// whether the call is worth repeating.
    async fn repair(&self, script: &Script, layout: KeyLayout, reply: &Value) -> Result<bool, VoterError> {
        if matches!(reply, Value::ServerError(error) if error.kind() == Some(ServerErrorKind::NoScript)) {
            return self.load(script).await.map(|()| true);
        }
        Ok(layout == KeyLayout::Ordinary && self.sharding.detect(reply, &self.primary_info))
    }

    /// Sends an `EVALSHA` that bypasses the queue, and repeats it after a repair. Never use it for a grant,
    /// which a release could overtake.
    async fn evaluate_in_layout(
        &self,
        script: &Script,
        command: impl Fn(KeyLayout) -> Cmd,
    ) -> Result<Value, VoterError> {
        for _ in 0..MAX_REPEATS {
            let layout = self.sharding.layout();
            let reply = self.send(&command(layout)).await?;
            if !self.repair(script, layout, &reply).await? {
                return Ok(reply);
            }
        }
        self.send(&command(self.sharding.layout())).await
    }

    /// Subscribes to these channels. If the server refuses one of them, it refuses them all.
    pub(super) async fn subscribe(&self, channels: &[String]) -> Result<(), VoterError> {
        let mut connection = self.connection.clone();
        self.await_subscription_change(connection.subscribe(channels)).await
    }

    /// Subscribes to a channel for lock queue notifications, unless this connection is already subscribed.
    pub(super) async fn subscribe_once(&self, channel: String) -> Result<(), VoterError> {
        let mut channels = self.turn_channels.lock().await;
        if !channels.contains(&channel) {
            self.subscribe(std::slice::from_ref(&channel)).await?;
            channels.push(channel);
        }
        Ok(())
    }

    pub(super) async fn unsubscribe(&self, channels: &[String]) -> Result<(), VoterError> {
        let mut connection = self.connection.clone();
        self.await_subscription_change(connection.unsubscribe(channels)).await
    }

    /// Awaits the confirmation of a subscription change. A timeout is needed, because a pending call keeps
    /// the connection open.
    async fn await_subscription_change(
        &self,
        response: impl Future<Output = RedisResult<()>>,
    ) -> Result<(), VoterError> {
        let Ok(response) = tokio::time::timeout(self.command_timeout, response).await else {
            return Err(VoterError::new(VoterErrorKind::Timeout));
        };
        response.map_err(|error| self.mark_broken_unless_server_error(classify_error(&error), &error))
    }

    pub(super) fn version(&self) -> &str {
        &self.version
    }

    /// The Kubernetes node of a voter that the Helm chart has started.
    pub(super) fn node(&self) -> Option<&str> {
        self.node.as_deref()
    }

    /// Records the timeout of a request that was sent at `sent`, and finds out whether the connection lives.
    pub(super) fn record_timeout(&self, sent: Moment) {
        if !self.liveness.record_timeout(sent) {
            return;
        }
        // The probe's task does not keep the connection open, and exits when the connection closes.
        let liveness = Arc::clone(&self.liveness);
        let connection = self.connection.clone();
        let ping = move || {
            let mut connection = connection.clone();
            // An error reply, such as `NOPERM`, is a sign of life, too.
            async move { connection.send_packed_command(&cmd("PING")).await.is_ok() }
        };
        task::spawn(async move { liveness.probe(ping).await });
    }

    /// Whether no further request should be sent on this connection.
    pub(super) fn is_broken(&self) -> bool {
        self.is_broken.load(Ordering::Relaxed)
    }

    pub(super) fn set_broken(&self) {
        self.is_broken.store(true, Ordering::Relaxed);
    }

    async fn load(&self, script: &Script) -> Result<(), VoterError> {
        let script = self.text_of(script);
        // Avoid the redis crate's script loader, which panics in a debug build if the server returns another
        // hash.
        let hash = text(self.call(cmd("SCRIPT").arg("LOAD").arg(&script.text)).await?);
        if hash.as_deref() == Some(&script.hash) {
            return Ok(());
        }
        self.set_broken();
        Err(VoterError::with(VoterErrorKind::Malformed, "SCRIPT LOAD").with_remedy(
            "it does not load scripts as Redis does; is there a proxy? Connect to the server itself",
        ))
    }

    async fn call(&self, command: &Cmd) -> Result<Value, VoterError> {
        match self.send(command).await? {
            Value::ServerError(error) => Err(self.handle_error_reply(error.code(), error.details())),
            value => Ok(value),
        }
    }

    async fn send(&self, command: &Cmd) -> Result<Value, VoterError> {
        let sent = clock::now().at;
        let reply = self.connection.clone().send_packed_command(command).await;
        reply
            .inspect(|_| self.liveness.record_response(sent))
            .map_err(|error| self.mark_broken_unless_server_error(classify_error(&error), &error))
    }

    fn responses(&self, reply: Value, count: usize) -> Result<Vec<String>, VoterError> {
        let malformed = |()| {
            self.set_broken();
            VoterError::new(VoterErrorKind::Malformed)
        };
        match reply {
            Value::ServerError(error) => Err(self.handle_error_reply(error.code(), error.details())),
            // A single text answers every request of the batch: either the server is a replica, or there was
            // only one request.
            Value::BulkString(_) => Ok(vec![text(reply).ok_or(()).map_err(malformed)?; count]),
            Value::Array(values) if values.len() == count => {
                values.into_iter().map(text).collect::<Option<_>>().ok_or(()).map_err(malformed)
            }
            _ => Err(malformed(())),
        }
    }

    /// Converts a server's error reply. Marks the connection as broken if the server demands another login,
    /// has no connections left, or no longer serves the keys' cluster slot.
    fn handle_error_reply(&self, code: &str, details: Option<&str>) -> VoterError {
        let details = details.unwrap_or_default();
        let mut error = products::classify_script_error(code, details);
        if let Some(prefix) = &self.primary_info.key_prefix
            && code == "NOPERM"
            && details.contains(" key")
        {
            error = error.with_remedy(&format!("in a cluster the user needs ~{{{prefix}}}:* at all nodes"));
        }
        if code == "MOVED"
            || matches!(
                error.kind,
                VoterErrorKind::NoAuth | VoterErrorKind::WrongPass | VoterErrorKind::MaxClients
            )
        {
            self.set_broken();
        }
        error
    }

    fn mark_broken_unless_server_error(&self, failure: VoterError, error: &RedisError) -> VoterError {
        if error.code().is_none() {
            self.set_broken();
        }
        failure
    }
}

impl Drop for VoterConnection {
    fn drop(&mut self) {
        // The redis crate would keep the socket open while responses are outstanding, which may be forever.
        self.driver.abort();
    }
}

/// The login settings for the redis crate. `SELECT` is sent separately, because that crate drops the reason
/// of a refusal. `CLIENT SETINFO` is not sent, because Redis 7.0 cannot read an ACL that names it.
fn connection_info(login: &Login<'_>) -> RedisConnectionInfo {
    let mut info =
        RedisConnectionInfo::default().set_protocol(ProtocolVersion::RESP3).set_skip_set_lib_name();
    if let Some(username) = login.username {
        info = info.set_username(username);
    }
    if let Some(password) = login.password {
        info = info.set_password(password.expose());
    }
    info
}

type SharedError = Arc<dyn std::error::Error + Send + Sync>;

fn classify_error(error: &RedisError) -> VoterError {
    if let Some(code) = error.code() {
        return VoterError::from_server_error(code, error.detail().unwrap_or_default());
    }
    match error.kind() {
        ErrorKind::Parse => VoterError::new(VoterErrorKind::Garbage),
        ErrorKind::RESP3NotSupported => VoterError::disabled("HELLO"),
        ErrorKind::Io => {
            // The redis crate keeps the error of the stream in an `Arc`.
            let source =
                std::error::Error::source(error).and_then(|source| source.downcast_ref::<SharedError>());
            let stream = source.and_then(|source| source.downcast_ref());
            stream.map_or_else(|| VoterError::new(VoterErrorKind::Unreachable), VoterError::from_io_error)
        }
        _ => VoterError::with(VoterErrorKind::Other, error.category()),
    }
}

fn text(value: Value) -> Option<String> {
    match value {
        // Replace invalid UTF-8 instead of failing, so that one election's damaged data does not spoil the
        // whole batch.
        Value::BulkString(bytes) => Some(
            String::from_utf8(bytes)
                .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()),
        ),
        _ => None,
    }
}

fn map_field<'a>(map: &'a Value, name: &str) -> Option<&'a str> {
    let Value::Map(fields) = map else { return None };
    fields.iter().find_map(|(key, value)| match (key, value) {
        (Value::BulkString(key), Value::BulkString(value)) if key == name.as_bytes() => {
            std::str::from_utf8(value).ok()
        }
        _ => None,
    })
}
