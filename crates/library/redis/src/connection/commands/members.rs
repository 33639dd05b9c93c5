//! The queries to a Sentinel and to a node of a cluster.

use std::time::Duration;

use futures_util::future::join3;
use quorate_proto::Peer;
use redis::{Value, cmd};

use super::to_string_lossy;
use crate::connection::{VoterConnection, map_field, text};
use crate::error::{VoterError, VoterErrorKind};

/// The tolerance within which `last-ping-sent` and `last-ok-ping-reply` of a Sentinel's peer count as the
/// same instant. It is far below the 100 ms or more between two pings.
const PING_TIME_TOLERANCE_MS: u64 = 5;

/// A Sentinel's response about one primary.
pub(crate) struct SentinelResponse {
    pub(crate) id: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) epoch: u64,
    pub(crate) others: usize,
    pub(crate) quorum: usize,
    /// The `run_id` of the server that the Sentinel has last found at this address.
    pub(crate) run_id: Option<String>,
}

/// A peer that a Sentinel lists, with its address.
pub(crate) struct ListedSentinel {
    pub(crate) peer: Peer<String>,
    pub(crate) host: String,
    pub(crate) port: u16,
}

/// The first primary that a Sentinel watches.
pub(crate) struct MonitoredPrimary {
    pub(crate) name: String,
    pub(crate) other_sentinels: Vec<(String, u16)>,
    /// Whether the Sentinel watches further primaries.
    pub(crate) has_more: bool,
}

/// Asks a Sentinel for its alphabetically first primary, and for its peers. Returns `None` if the
/// Sentinel watches no primary.
pub(crate) async fn monitored_primary(
    connection: &VoterConnection,
) -> Result<Option<MonitoredPrimary>, VoterError> {
    let primaries = sentinel_list(connection, &["MASTERS"]).await?;
    let Some(name) = primaries.iter().filter_map(|primary| map_field(primary, "name")).min() else {
        return Ok(None);
    };
    let others = other_sentinels(connection, name).await?;
    let mut other_sentinels: Vec<_> = others.into_iter().map(|other| (other.host, other.port)).collect();
    other_sentinels.sort_unstable();
    Ok(Some(MonitoredPrimary { name: name.to_owned(), other_sentinels, has_more: primaries.len() > 1 }))
}

/// Lists the other Sentinels of this primary. Skips entries with port 0, which Redis 6.2 keeps for a
/// Sentinel whose address was taken over.
pub(crate) async fn other_sentinels(
    connection: &VoterConnection,
    name: &str,
) -> Result<Vec<ListedSentinel>, VoterError> {
    let entries = sentinel_list(connection, &["SENTINELS", name]).await?;
    let others: Option<Vec<_>> = entries.iter().map(listed_sentinel).collect();
    let others = others.ok_or_else(|| VoterError::with(VoterErrorKind::Garbage, "SENTINEL SENTINELS"))?;
    Ok(others.into_iter().filter(|other| other.port != 0).collect())
}

async fn sentinel_list(connection: &VoterConnection, words: &[&str]) -> Result<Vec<Value>, VoterError> {
    let reply = connection.call(cmd("SENTINEL").arg(words)).await?;
    Ok(if let Value::Array(entries) = reply { entries } else { Vec::new() })
}

/// Asks a Sentinel about the primary `name`; `None` if it watches no such primary. The address in
/// `SENTINEL MASTER` is not used, because during a failover that reply pairs the old address with the new
/// configuration epoch.
pub(crate) async fn ask_sentinel(
    connection: &VoterConnection,
    name: &str,
) -> Result<Option<SentinelResponse>, VoterError> {
    let ask = async |words: &[&str]| connection.call(cmd("SENTINEL").arg(words)).await;
    let (id, facts, address) =
        join3(ask(&["MYID"]), ask(&["MASTER", name]), ask(&["GET-MASTER-ADDR-BY-NAME", name])).await;

    let Value::Array(address) = address? else { return Ok(None) };
    let id = id?;
    let facts = facts?;

    let read = || {
        let [host, port] = <[Value; 2]>::try_from(address).ok()?;
        let host = text(host)?;
        let port = text(port)?;
        let is_same_address =
            map_field(&facts, "ip") == Some(&host) && map_field(&facts, "port") == Some(&port);
        let is_id = |id: &&str| id.len() == 40 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
        Some(SentinelResponse {
            id: text(id)?,
            host,
            port: port.parse().ok()?,
            quorum: map_field(&facts, "quorum")?.parse().ok()?,
            run_id: map_field(&facts, "runid").filter(|id| is_same_address && is_id(id)).map(str::to_owned),
            epoch: map_field(&facts, "config-epoch")?.parse().ok()?,
            others: map_field(&facts, "num-other-sentinels")?.parse().ok()?,
        })
    };

    read().map(Some).ok_or_else(|| VoterError::with(VoterErrorKind::Garbage, "SENTINEL MASTER"))
}

pub(crate) async fn cluster_nodes(connection: &VoterConnection) -> Result<String, VoterError> {
    to_string_lossy(connection.call(cmd("CLUSTER").arg("NODES")).await?)
}

fn listed_sentinel(entry: &Value) -> Option<ListedSentinel> {
    let age_ms =
        |name| map_field(entry, name)?.parse::<i64>().ok().map(|age| u64::try_from(age).unwrap_or(0));
    let ping = age_ms("last-ping-sent")?;
    let reply = age_ms("last-ok-ping-reply")?;
    // Until the peer first replies, both ages count from when the Sentinel started or learned of the peer,
    // and so are equal. `ping` is 0 once a ping is answered.
    let has_never_replied = ping > 0 && ping + PING_TIME_TOLERANCE_MS >= reply;
    let is_flagged =
        map_field(entry, "flags")?.split(',').any(|flag| matches!(flag, "s_down" | "disconnected"));
    let peer = Peer {
        id: map_field(entry, "runid")?.to_owned(),
        silent_for: Duration::from_millis(reply.max(age_ms("last-hello-message")?)),
        is_down: is_flagged || has_never_replied,
    };
    Some(ListedSentinel {
        peer,
        host: map_field(entry, "ip")?.to_owned(),
        port: map_field(entry, "port")?.parse().ok()?,
    })
}
