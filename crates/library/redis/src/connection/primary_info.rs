//! What a connection must know about a server that Sentinels or cluster nodes have named as the primary.

use std::borrow::Cow;
use std::sync::Arc;

use quorate_host::sync::Mutex;
use quorate_proto::{Primary, TrustServers};

/// What the Sentinels or cluster nodes reported about a connection's server when the connection was opened.
#[derive(Clone, Default)]
pub(crate) struct PrimaryInfo {
    /// The primary that the Sentinels or cluster nodes have reported; `None` for a standalone server.
    pub(crate) primary: Option<Primary<String>>,
    /// The primary's configuration epoch, which grows with each failover, as a majority of the Sentinels or
    /// nodes has reported it; 0 if the voter has no such witnesses.
    pub(crate) epoch: u64,
    /// The server's `run_id` as a Sentinel has last shown it. A Sentinel may learn it only after naming the
    /// server.
    pub(crate) run_id: Arc<Mutex<Option<String>>>,
    /// The key prefix that serves as the hash tag; `None` outside a cluster.
    pub(crate) key_prefix: Option<Arc<str>>,
}

impl PrimaryInfo {
    pub(crate) fn is_cluster(&self) -> bool {
        self.key_prefix.is_some()
    }

    /// Translates a key to its name on this server. In a cluster the key prefix is the hash tag, so that all
    /// its keys share a slot.
    pub(crate) fn key<'a>(&self, key: &'a str) -> Cow<'a, str> {
        let parts = self.key_prefix.as_deref().and_then(|prefix| Some((prefix, key.strip_prefix(prefix)?)));
        parts.map_or(key.into(), |(prefix, rest)| format!("{{{prefix}}}{rest}").into())
    }

    /// Formats the primary's failover counter (`epoch`) as the script's argument. With `trustServers: data`,
    /// appends the server's identity, because the script cannot tell servers apart.
    pub(crate) fn argument(&self, trust: TrustServers) -> Cow<'static, str> {
        match &self.primary {
            Some(primary) if trust == TrustServers::Data => {
                let run_id = self.run_id.lock();
                format!("{} {} {}", self.epoch, primary.server, run_id.as_deref().unwrap_or("-")).into()
            }
            _ if self.epoch == 0 => "0".into(),
            _ => self.epoch.to_string().into(),
        }
    }

    /// Whether a failover or resharding may have moved the voter here from another server, whose history this
    /// server does not know.
    pub(crate) fn may_have_moved(&self) -> bool {
        self.epoch > 0 || self.is_cluster()
    }
}
