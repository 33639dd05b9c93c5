//! The questions to a Sentinel and to a node of a cluster.

use futures_util::future::join3;
use redis::{Value, cmd};

use super::{VoterConnection, fact, text};
use crate::error::{VoterError, VoterErrorKind};

/// What a Sentinel says of a primary.
pub(crate) struct SentinelAnswer {
    pub(crate) id: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) epoch: u64,
    pub(crate) others: usize,
}

impl VoterConnection {
    /// `None` if it watches no primary of this name. The address in `SENTINEL MASTER` is of no use: until the end of a
    /// failover it is the old one, next to the new epoch.
    pub(crate) async fn sentinel(&self, name: &str) -> Result<Option<SentinelAnswer>, VoterError> {
        let ask = async |words: &[&str]| self.call(cmd("SENTINEL").arg(words)).await;
        let (id, facts, address) =
            join3(ask(&["MYID"]), ask(&["MASTER", name]), ask(&["GET-MASTER-ADDR-BY-NAME", name])).await;
        let Value::Array(address) = address? else { return Ok(None) };
        let (id, facts) = (id?, facts?);
        let read = || {
            let [host, port] = <[Value; 2]>::try_from(address).ok()?;
            Some(SentinelAnswer {
                id: text(id)?,
                host: text(host)?,
                port: text(port)?.parse().ok()?,
                epoch: fact(&facts, "config-epoch")?.parse().ok()?,
                others: fact(&facts, "num-other-sentinels")?.parse().ok()?,
            })
        };
        read().map(Some).ok_or_else(|| VoterError::with(VoterErrorKind::Garbage, "SENTINEL MASTER"))
    }

    pub(crate) async fn cluster_nodes(&self) -> Result<String, VoterError> {
        super::admin::lossy(self.call(cmd("CLUSTER").arg("NODES")).await?)
    }
}
