//! Servers that are sharded behind one address, such as Redis Enterprise: they show no cluster mode, but
//! refuse a script whose keys are in several slots (protocol.md §2).
//!
//! The hash with the voter's state has the same key in the ordinary and the sharded layout, so all clients
//! share it whether or not they have detected the sharding. The keys of elections move into its slot. A
//! connection detects sharding from a refusal, either by the server or by a script that finds the sharded
//! layout in use.

use std::borrow::Cow;
use std::sync::atomic::{AtomicBool, Ordering};

use redis::Value;

use super::primary_info::PrimaryInfo;
use crate::error::is_cross_slot;

/// How the keys of elections are named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyLayout {
    Ordinary,
    Sharded,
}

/// What one connection has found out about its server's sharding.
#[derive(Default)]
pub(super) struct Sharding {
    is_sharded: AtomicBool,
}

impl KeyLayout {
    /// Translates a key to its name on this server.
    pub(super) fn key<'a>(self, key: &'a str, primary_info: &PrimaryInfo) -> Cow<'a, str> {
        match self {
            Self::Ordinary => primary_info.key(key),
            Self::Sharded => with_shared_hash_tag(key),
        }
    }
}

impl Sharding {
    pub(super) fn layout(&self) -> KeyLayout {
        if self.is_sharded.load(Ordering::Relaxed) { KeyLayout::Sharded } else { KeyLayout::Ordinary }
    }

    /// Returns and records whether this reply shows that the server is sharded. If so, the server has not
    /// executed the command.
    pub(super) fn detect(&self, reply: &Value, primary_info: &PrimaryInfo) -> bool {
        let is_refused = matches!(reply, Value::ServerError(error) if is_cross_slot(error.code(), error.details().unwrap_or_default()));
        // In a Redis Cluster the key prefix is already the hash tag, so the sharded layout does not apply.
        let is_sharded = is_refused && primary_info.key_prefix.is_none();
        self.is_sharded.fetch_or(is_sharded, Ordering::Relaxed);
        is_sharded
    }
}

/// `PREFIX:{ELECTION}:lease` becomes `PREFIX:{PREFIX:memory}:(ELECTION):lease`. A key without a hash tag is
/// hashed whole, so this tag selects the slot of the key `PREFIX:memory`. The tag is the only pair of braces,
/// because Redis Enterprise's standard policy takes the last pair and Redis Cluster the first. The key still
/// begins with the prefix, so access rights stay the same.
fn with_shared_hash_tag(key: &str) -> Cow<'_, str> {
    let parts = key.split_once('{').and_then(|(prefix, rest)| Some((prefix, rest.split_once('}')?)));
    parts.map_or(key.into(), |(prefix, (election, what))| {
        format!("{prefix}{{{prefix}memory}}:({election}){what}").into()
    })
}
