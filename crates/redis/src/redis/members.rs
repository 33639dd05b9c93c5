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

/// The first primary that a Sentinel watches.
pub(crate) struct Watched {
    pub(crate) name: String,
    pub(crate) other_sentinels: Vec<(String, u16)>,
    /// Whether it watches further primaries.
    pub(crate) has_more: bool,
}

impl VoterConnection {
    /// `None` if the Sentinel watches nothing.
    pub(crate) async fn watched(&self) -> Result<Option<Watched>, VoterError> {
        let list = async |words: &[&str]| {
            let reply = self.call(cmd("SENTINEL").arg(words)).await;
            reply.map(|reply| if let Value::Array(entries) = reply { entries } else { Vec::new() })
        };
        let primaries = list(&["MASTERS"]).await?;
        let Some(name) = primaries.iter().filter_map(|primary| fact(primary, "name")).min() else {
            return Ok(None);
        };
        let address = |other| Some((fact(other, "ip")?.to_owned(), fact(other, "port")?.parse().ok()?));
        let others = list(&["SENTINELS", name]).await?;
        let mut other_sentinels: Vec<_> = others.iter().filter_map(address).collect();
        other_sentinels.sort_unstable();
        Ok(Some(Watched { name: name.to_owned(), other_sentinels, has_more: primaries.len() > 1 }))
    }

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
