//! The scripts and commands that bypass the batches of election requests. Each is a function of an open
//! connection.

pub(crate) mod members;
pub(crate) mod moved_address;

use futures_util::future::try_join_all;
use redis::{Cmd, ToRedisArgs, Value, cmd};

use super::{KeyLayout, NOTES, QUEUE, Script, VoterConnection, map_field, text};
use crate::error::{VoterError, VoterErrorKind};

/// The `COUNT` of `SCAN` and `HSCAN`. A server reads this many entries in well under a millisecond.
const SCAN_PAGE_SIZE: u32 = 1000;

/// Runs an admin script and returns the fields of its response. After an error, the server may have
/// acted.
pub(crate) async fn run_admin(
    connection: &VoterConnection,
    script: &Script,
    keys: &[&str],
    arguments: &[&str],
) -> Result<Vec<String>, VoterError> {
    // Replace invalid UTF-8 instead of failing, so that operators can still see and remove damaged data.
    run(connection, script, keys, arguments).await?.into_iter().map(to_string_lossy).collect()
}

/// Runs `notes.lua`, which writes and reads auxiliary texts. Returns the fields of its response for each
/// key.
///
/// # Errors
///
/// Fails if the voter does not respond, or refuses the request.
pub(crate) async fn exchange_notes(
    connection: &VoterConnection,
    keys: &[&str],
    max_notes: usize,
    writes: &[Vec<String>],
) -> Result<Vec<Vec<String>>, VoterError> {
    let fields = |kind| match kind {
        Value::Array(values) => values.into_iter().map(text).collect(),
        _ => None,
    };
    let kinds: Option<_> =
        run_notes(connection, keys, max_notes, writes).await?.into_iter().map(fields).collect();
    kinds.ok_or_else(|| VoterError::new(VoterErrorKind::Malformed))
}

/// Runs `notes.lua`. On a sharded server the keys of notes are in different slots, so each key needs its
/// own command.
async fn run_notes(
    connection: &VoterConnection,
    keys: &[&str],
    max_notes: usize,
    writes: &[Vec<String>],
) -> Result<Vec<Value>, VoterError> {
    let call = async |keys: &[&str], writes: &[Vec<String>]| {
        let arguments: Vec<_> = [max_notes.to_string()].into_iter().chain(writes.concat()).collect();
        connection
            .evaluate_in_layout(&NOTES, |_| {
                evalsha_command(connection, &NOTES, keys, &arguments, KeyLayout::Ordinary)
            })
            .await
    };
    if connection.sharding.layout() == KeyLayout::Ordinary {
        let reply = call(keys, writes).await?;
        if !connection.sharding.detect(&reply, &connection.primary_info) {
            return values(connection, reply);
        }
    }
    let calls = keys.chunks(1).zip(writes.chunks(1)).map(|(key, write)| call(key, write));
    let kinds = try_join_all(calls).await?.into_iter().map(|reply| values(connection, reply));
    Ok(kinds.collect::<Result<Vec<_>, _>>()?.concat())
}

/// Deletes keys, each by a command of its own: they may be in different slots.
pub(crate) async fn delete(connection: &VoterConnection, keys: &[String]) -> Result<(), VoterError> {
    let commands: Vec<_> =
        keys.iter().map(|key| cmd("DEL").arg(&*connection.primary_info.key(key)).clone()).collect();
    try_join_all(commands.iter().map(|command| connection.call(command))).await.map(drop)
}

/// Runs `queue.lua` on a lock's queue. Returns the number of waiters ahead, and the milliseconds until
/// the next check.
pub(crate) async fn visit_queue(
    connection: &VoterConnection,
    keys: &[&str],
    arguments: &[&str],
) -> Result<(i64, i64), VoterError> {
    match run(connection, &QUEUE, keys, arguments).await?[..] {
        [Value::Int(ahead), Value::Int(check_in_ms)] => Ok((ahead, check_in_ms)),
        _ => Err(VoterError::new(VoterErrorKind::Malformed)),
    }
}

async fn run(
    connection: &VoterConnection,
    script: &Script,
    keys: &[&str],
    arguments: &[impl ToRedisArgs],
) -> Result<Vec<Value>, VoterError> {
    let command = |layout| evalsha_command(connection, script, keys, arguments, layout);
    values(connection, connection.evaluate_in_layout(script, command).await?)
}

fn evalsha_command(
    connection: &VoterConnection,
    script: &Script,
    keys: &[&str],
    arguments: &[impl ToRedisArgs],
    layout: KeyLayout,
) -> Cmd {
    let mut command = Cmd::with_capacity(3 + keys.len() + arguments.len(), 256);
    command.arg("EVALSHA").arg(&connection.text_of(script).hash).arg(keys.len());
    for key in keys {
        command.arg(&*layout.key(key, &connection.primary_info));
    }
    command.arg(arguments);
    command
}

fn values(connection: &VoterConnection, reply: Value) -> Result<Vec<Value>, VoterError> {
    match reply {
        Value::ServerError(error) => Err(connection.handle_error_reply(error.code(), error.details())),
        Value::Array(values) => Ok(values),
        _ => Err(VoterError::new(VoterErrorKind::Malformed)),
    }
}

/// Reads one page of a hash with `HSCAN`. Returns the next cursor (`0` after the last page), and
/// alternating fields and values.
pub(crate) async fn scan_hash(
    connection: &VoterConnection,
    hash: &str,
    cursor: &str,
) -> Result<(String, Vec<String>), VoterError> {
    let hash = connection.primary_info.key(hash);
    scan_page(connection, cmd("HSCAN").arg(&*hash).arg(cursor)).await
}

/// A page of the server's keys that match, and a cursor as with [`scan_hash`]. Needs the right to
/// `SCAN`.
pub(crate) async fn scan_keys(
    connection: &VoterConnection,
    pattern: &str,
    cursor: &str,
) -> Result<(String, Vec<String>), VoterError> {
    scan_page(connection, cmd("SCAN").arg(cursor).arg("MATCH").arg(pattern)).await
}

/// As [`scan_keys`], for the keys that begin with a key prefix, also in a cluster. `pattern` and the
/// keys that are returned are without the prefix.
pub(crate) async fn scan_keys_with_prefix(
    connection: &VoterConnection,
    prefix: &str,
    pattern: &str,
    cursor: &str,
) -> Result<(String, Vec<String>), VoterError> {
    let prefix = connection.primary_info.key(prefix);
    let (next, keys) = scan_keys(connection, &format!("{prefix}{pattern}"), cursor).await?;
    Ok((next, keys.iter().filter_map(|key| key.strip_prefix(&*prefix)).map(str::to_owned).collect()))
}

/// The given sections of the server's `INFO`, or the default ones.
pub(crate) async fn info(connection: &VoterConnection, sections: &[&str]) -> Result<String, VoterError> {
    to_string_lossy(connection.call(cmd("INFO").arg(sections)).await?)
}

/// A line for each connection that is subscribed to a channel. Needs the right `client|list`.
pub(crate) async fn subscribers(connection: &VoterConnection) -> Result<String, VoterError> {
    match connection.call(cmd("CLIENT").arg("LIST").arg("TYPE").arg("pubsub")).await? {
        Value::VerbatimString { text, .. } => Ok(text),
        value => to_string_lossy(value),
    }
}

/// After how many seconds without a replica the server drops its replication backlog, 0 for never. `None`
/// if the setting cannot be read. Redis 6.2 is not asked: its statistics do not distinguish `CONFIG GET`
/// from `CONFIG RESETSTAT`, so they would seem to have been reset.
pub(crate) async fn backlog_ttl(connection: &VoterConnection) -> Option<u64> {
    let name = "repl-backlog-ttl";
    if !connection.supports_script_flags {
        return None;
    }
    let settings = connection.call(cmd("CONFIG").arg("GET").arg(name)).await.ok()?;
    map_field(&settings, name)?.parse().ok()
}

/// The largest number of subscribers among these channels. Only this function needs the permission
/// `pubsub|numsub`.
pub(crate) async fn listeners(connection: &VoterConnection, channels: &[String]) -> Result<u64, VoterError> {
    let counted = match connection.call(cmd("PUBSUB").arg("NUMSUB").arg(channels)).await? {
        Value::Array(pairs) => pairs,
        Value::Map(pairs) => pairs.into_iter().map(|(_, count)| count).collect(),
        _ => return Err(VoterError::new(VoterErrorKind::Malformed)),
    };
    let count = |value| if let Value::Int(count) = value { u64::try_from(count).ok() } else { None };
    counted.into_iter().filter_map(count).max().ok_or_else(|| VoterError::new(VoterErrorKind::Malformed))
}

async fn scan_page(
    connection: &VoterConnection,
    scan: &mut Cmd,
) -> Result<(String, Vec<String>), VoterError> {
    let response = connection.call(scan.arg("COUNT").arg(SCAN_PAGE_SIZE)).await?;
    let parts = if let Value::Array(parts) = response { parts } else { Vec::new() };
    match <[Value; 2]>::try_from(parts) {
        Ok([cursor, Value::Array(page)]) => {
            Ok((to_string_lossy(cursor)?, page.into_iter().map(to_string_lossy).collect::<Result<_, _>>()?))
        }
        _ => Err(VoterError::new(VoterErrorKind::Malformed)),
    }
}

fn to_string_lossy(value: Value) -> Result<String, VoterError> {
    match value {
        Value::VerbatimString { text, .. } => Ok(text),
        Value::BulkString(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        _ => Err(VoterError::new(VoterErrorKind::Malformed)),
    }
}
