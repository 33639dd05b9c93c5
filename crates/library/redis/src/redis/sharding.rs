//! Servers that are sharded behind one address, such as Redis Enterprise: they show no cluster mode, but refuse a script whose
//! keys are in several slots (protocol.md §2).
//!
//! The memory keeps its key, so that all clients share it whatever they believe of the server. The keys of elections join
//! its slot. A connection learns of the sharding from a refusal, by the server or by a memory that has these keys.

use std::borrow::Cow;
use std::sync::atomic::Ordering;

use redis::{Cmd, Value};

use super::{Script, VoterConnection};
use crate::error::{VoterError, is_cross_slot};

/// How the keys of elections are named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyLayout {
    Ordinary,
    Sharded,
}

impl VoterConnection {
    pub(super) fn layout(&self) -> KeyLayout {
        if self.is_sharded.load(Ordering::Relaxed) { KeyLayout::Sharded } else { KeyLayout::Ordinary }
    }

    /// A key as this server has it.
    pub(super) fn key<'a>(&self, key: &'a str, layout: KeyLayout) -> Cow<'a, str> {
        match layout {
            KeyLayout::Ordinary => self.naming.key(key),
            KeyLayout::Sharded => in_slot_of_memory(key),
        }
    }

    /// Records if this reply shows that the server is sharded. It has then not executed the command.
    pub(super) fn finds_sharding(&self, reply: &Value) -> bool {
        let is_refused = matches!(reply, Value::ServerError(error) if is_cross_slot(error.code(), error.details().unwrap_or_default()));
        // A cluster has a layout of its own.
        let is_sharded = is_refused && self.naming.key_prefix.is_none();
        self.is_sharded.fetch_or(is_sharded, Ordering::Relaxed);
        is_sharded
    }

    /// Sends the `EVALSHA` for the server's layout, and once more if the reply shows that it is another.
    pub(super) async fn evaluate_in_layout(
        &self,
        script: &Script,
        command: impl Fn(KeyLayout) -> Cmd,
    ) -> Result<Value, VoterError> {
        loop {
            let layout = self.layout();
            let reply = self.evaluate(script, &command(layout)).await?;
            if layout == KeyLayout::Sharded || !self.finds_sharding(&reply) {
                return Ok(reply);
            }
        }
    }
}

/// `PREFIX:{ELECTION}:lease` becomes `PREFIX:{PREFIX:memory}:(ELECTION):lease`. A key without a hash tag is hashed whole,
/// so this tag has the memory's slot. It is the only pair of braces, because Redis Enterprise's standard policy takes the
/// last pair and Redis Cluster the first. The key still begins with the prefix, so access rights stay the same.
fn in_slot_of_memory(key: &str) -> Cow<'_, str> {
    let parts = key.split_once('{').and_then(|(prefix, rest)| Some((prefix, rest.split_once('}')?)));
    parts.map_or(key.into(), |(prefix, (election, what))| {
        format!("{prefix}{{{prefix}memory}}:({election}){what}").into()
    })
}
