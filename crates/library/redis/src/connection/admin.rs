//! Scripts and commands that are not part of an election, over the same connection.

use futures_util::future::try_join_all;
use redis::{Cmd, ToRedisArgs, Value, cmd};

use super::{KeyLayout, NOTES, QUEUE, Script, VoterConnection};
use crate::error::{VoterError, VoterErrorKind};

/// The `COUNT` of `SCAN` and `HSCAN`. A server reads this many entries in well under a millisecond.
const SCAN_PAGE_SIZE: u32 = 1000;

impl VoterConnection {
    /// Runs an admin script and returns the fields of its response. After an error, the server may have
    /// acted.
    pub(crate) async fn run_admin(
        &self,
        script: &Script,
        keys: &[&str],
        arguments: &[&str],
    ) -> Result<Vec<String>, VoterError> {
        // Replace invalid UTF-8 instead of failing, so that operators can still see and remove damaged data.
        self.run(script, keys, arguments).await?.into_iter().map(to_string_lossy).collect()
    }

    /// Runs `notes.lua`, which writes and reads auxiliary texts. Returns the fields of its response for each
    /// key.
    ///
    /// # Errors
    ///
    /// Fails if the voter does not respond, or refuses the request.
    pub(crate) async fn note(
        &self,
        keys: &[&str],
        max_notes: usize,
        writes: &[Vec<String>],
    ) -> Result<Vec<Vec<String>>, VoterError> {
        let fields = |kind| match kind {
            Value::Array(values) => values.into_iter().map(super::text).collect(),
            _ => None,
        };
        let kinds: Option<_> =
            self.run_notes(keys, max_notes, writes).await?.into_iter().map(fields).collect();
        kinds.ok_or_else(|| VoterError::new(VoterErrorKind::Malformed))
    }

    /// Runs `notes.lua`. On a sharded server the keys of notes are in different slots, so each key needs its
    /// own command.
    async fn run_notes(
        &self,
        keys: &[&str],
        max_notes: usize,
        writes: &[Vec<String>],
    ) -> Result<Vec<Value>, VoterError> {
        let call = async |keys: &[&str], writes: &[Vec<String>]| {
            let arguments: Vec<_> = [max_notes.to_string()].into_iter().chain(writes.concat()).collect();
            self.evaluate_in_layout(&NOTES, |_| {
                self.evalsha_command(&NOTES, keys, &arguments, KeyLayout::Ordinary)
            })
            .await
        };
        if self.layout() == KeyLayout::Ordinary {
            let reply = call(keys, writes).await?;
            if !self.detect_sharding(&reply) {
                return self.values(reply);
            }
        }
        let mut calls = Vec::new();
        for (key, write) in keys.chunks(1).zip(writes.chunks(1)) {
            calls.push(call(key, write));
        }
        let kinds = try_join_all(calls).await?.into_iter().map(|reply| self.values(reply));
        Ok(kinds.collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// Deletes keys, each by a command of its own: they may be in different slots.
    pub(crate) async fn delete(&self, keys: &[String]) -> Result<(), VoterError> {
        let commands: Vec<_> =
            keys.iter().map(|key| cmd("DEL").arg(&*self.primary_info.key(key)).clone()).collect();
        try_join_all(commands.iter().map(|command| self.call(command))).await.map(drop)
    }

    /// Runs `queue.lua` on a lock's queue. Returns the number of waiters ahead, and the milliseconds until
    /// the next check.
    pub(crate) async fn queue(&self, keys: &[&str], arguments: &[&str]) -> Result<(i64, i64), VoterError> {
        match self.run(&QUEUE, keys, arguments).await?[..] {
            [Value::Int(ahead), Value::Int(check_in_ms)] => Ok((ahead, check_in_ms)),
            _ => Err(VoterError::new(VoterErrorKind::Malformed)),
        }
    }

    /// Subscribes to a channel for lock queue notifications, unless this connection is already subscribed.
    pub(crate) async fn subscribe_once(&self, channel: String) -> Result<(), VoterError> {
        let mut channels = self.turn_channels.lock().await;
        if !channels.contains(&channel) {
            self.subscribe(std::slice::from_ref(&channel)).await?;
            channels.push(channel);
        }
        Ok(())
    }

    async fn run(
        &self,
        script: &Script,
        keys: &[&str],
        arguments: &[impl ToRedisArgs],
    ) -> Result<Vec<Value>, VoterError> {
        let command = |layout| self.evalsha_command(script, keys, arguments, layout);
        self.values(self.evaluate_in_layout(script, command).await?)
    }

    fn evalsha_command(
        &self,
        script: &Script,
        keys: &[&str],
        arguments: &[impl ToRedisArgs],
        layout: KeyLayout,
    ) -> Cmd {
        let mut command = Cmd::with_capacity(3 + keys.len() + arguments.len(), 256);
        command.arg("EVALSHA").arg(&self.text_of(script).hash).arg(keys.len());
        for key in keys {
            command.arg(&*self.key(key, layout));
        }
        command.arg(arguments);
        command
    }

    fn values(&self, reply: Value) -> Result<Vec<Value>, VoterError> {
        match reply {
            Value::ServerError(error) => Err(self.handle_error_reply(error.code(), error.details())),
            Value::Array(values) => Ok(values),
            _ => Err(VoterError::new(VoterErrorKind::Malformed)),
        }
    }

    /// Reads one page of a hash with `HSCAN`. Returns the next cursor (`0` after the last page), and
    /// alternating fields and values.
    pub(crate) async fn fields(&self, hash: &str, cursor: &str) -> Result<(String, Vec<String>), VoterError> {
        parse_scan_page(
            self.call(
                cmd("HSCAN").arg(&*self.primary_info.key(hash)).arg(cursor).arg("COUNT").arg(SCAN_PAGE_SIZE),
            )
            .await?,
        )
    }

    /// A page of the server's keys that match, and a cursor as with [`Self::fields`]. Needs the right to
    /// `SCAN`.
    pub(crate) async fn keys(
        &self,
        pattern: &str,
        cursor: &str,
    ) -> Result<(String, Vec<String>), VoterError> {
        parse_scan_page(
            self.call(cmd("SCAN").arg(cursor).arg("MATCH").arg(pattern).arg("COUNT").arg(SCAN_PAGE_SIZE))
                .await?,
        )
    }

    /// As [`Self::keys`], for the keys that begin with a key prefix, also in a cluster. `pattern` and the
    /// keys that are returned are without the prefix.
    pub(crate) async fn scan_keys_with_prefix(
        &self,
        prefix: &str,
        pattern: &str,
        cursor: &str,
    ) -> Result<(String, Vec<String>), VoterError> {
        let prefix = self.primary_info.key(prefix);
        let (next, keys) = self.keys(&format!("{prefix}{pattern}"), cursor).await?;
        Ok((next, keys.iter().filter_map(|key| key.strip_prefix(&*prefix)).map(str::to_owned).collect()))
    }

    /// The given sections of the server's `INFO`, or the default ones.
    pub(crate) async fn info(&self, sections: &[&str]) -> Result<String, VoterError> {
        to_string_lossy(self.call(cmd("INFO").arg(sections)).await?)
    }

    /// A line for each connection that is subscribed to a channel. Needs the right `client|list`.
    pub(crate) async fn subscribers(&self) -> Result<String, VoterError> {
        match self.call(cmd("CLIENT").arg("LIST").arg("TYPE").arg("pubsub")).await? {
            Value::VerbatimString { text, .. } => Ok(text),
            value => to_string_lossy(value),
        }
    }

    /// After how many seconds without a replica the server drops its replication backlog, 0 for never. `None`
    /// if the setting cannot be read. Redis 6.2 is not asked: its statistics do not distinguish `CONFIG GET`
    /// from `CONFIG RESETSTAT`, so they would seem to have been reset.
    pub(crate) async fn backlog_ttl(&self) -> Option<u64> {
        let name = "repl-backlog-ttl";
        if !self.supports_script_flags {
            return None;
        }
        let settings = self.call(cmd("CONFIG").arg("GET").arg(name)).await.ok()?;
        super::map_field(&settings, name)?.parse().ok()
    }

    /// The largest number of subscribers among these channels. Only this method needs the permission
    /// `pubsub|numsub`.
    pub(crate) async fn listeners(&self, channels: &[String]) -> Result<u64, VoterError> {
        let counted = match self.call(cmd("PUBSUB").arg("NUMSUB").arg(channels)).await? {
            Value::Array(pairs) => pairs,
            Value::Map(pairs) => pairs.into_iter().map(|(_, count)| count).collect(),
            _ => return Err(VoterError::new(VoterErrorKind::Malformed)),
        };
        let count = |value| if let Value::Int(count) = value { u64::try_from(count).ok() } else { None };
        counted.into_iter().filter_map(count).max().ok_or_else(|| VoterError::new(VoterErrorKind::Malformed))
    }
}

fn parse_scan_page(response: Value) -> Result<(String, Vec<String>), VoterError> {
    let parts = if let Value::Array(parts) = response { parts } else { Vec::new() };
    match <[Value; 2]>::try_from(parts) {
        Ok([cursor, Value::Array(page)]) => {
            Ok((to_string_lossy(cursor)?, page.into_iter().map(to_string_lossy).collect::<Result<_, _>>()?))
        }
        _ => Err(VoterError::new(VoterErrorKind::Malformed)),
    }
}

pub(super) fn to_string_lossy(value: Value) -> Result<String, VoterError> {
    match value {
        Value::VerbatimString { text, .. } => Ok(text),
        Value::BulkString(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        _ => Err(VoterError::new(VoterErrorKind::Malformed)),
    }
}
