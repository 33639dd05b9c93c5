//! Reads the shards of a Redis stream, each in one program at a time: every message is handled once and in
//! order, also if programs are killed, added and stopped.
//!
//! ```sh
//! cargo run --package quorate --no-default-features --example stream -- orders redis://localhost:6379 a=redis://localhost:7001 b=redis://localhost:7002 c=redis://localhost:7003
//! redis-cli XADD orders-7 '*' text 'two apples'
//! redis-cli LRANGE orders-7:done 0 -1
//! ```

use std::convert::Infallible;
use std::time::Duration;

use quorate::{Assignment, Elections, Leadership, Voters};
use redis::{AsyncConnectionConfig, Client, RedisResult, Script};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;

const SHARDS: usize = 16;

/// Stores the result of a message and answers with the next one, in one step; without a result it only claims
/// the shard. The position in the stream is kept next to the results, so that both are written together or
/// not at all.
///
/// KEYS: the stream, its position, its results. ARGV: the term; then the message that was handled, and the
/// result.
const STEP: &str = r"
local stream, position, results = KEYS[1], KEYS[2], KEYS[3]
if tonumber(ARGV[1]) < tonumber(redis.call('HGET', position, 'fence') or '0') then
  redis.call('HINCRBY', position, 'refused', 1)
  return redis.error_reply('REFUSED a newer term than ' .. ARGV[1] .. ' was here')
end
redis.call('HSET', position, 'fence', ARGV[1])
local function next_message()
  return redis.call('XRANGE', stream, '(' .. (redis.call('HGET', position, 'last') or '0'), '+', 'COUNT', 1)[1]
end
local message = next_message()
if ARGV[2] and message and message[1] == ARGV[2] then
  redis.call('RPUSH', results, ARGV[3])
  redis.call('HSET', position, 'last', ARGV[2])
  message = next_message()
end
return message
";

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let (name, stream) =
        arguments.next().zip(arguments.next()).ok_or("usage: stream NAME STREAM_URL VOTER=URL...")?;
    let stream = Client::open(stream)?;
    let voters: Option<Vec<_>> = arguments
        .map(|voter| voter.split_once('=').map(|(name, url)| (name.to_owned(), url.to_owned())))
        .collect();
    let voters = Voters::new(voters.ok_or("a voter is NAME=URL")?)?;

    let shards = (0..SHARDS).map(|number| format!("{name}-{number}"));
    // With so short a ttl, the default timeout is too short for a busy machine.
    let ttl = Duration::from_secs(3);
    let timeout = Duration::from_millis(700);
    let mut elections = Elections::builder(shards)
        .each(|election| election.ttl(ttl).voter_timeout(timeout))
        .start(&voters)?;

    let mut work = JoinSet::new();
    let mut end = signal(SignalKind::terminate())?;
    loop {
        tokio::select! {
            assignment = elections.next() => if let Assignment::Lead(leadership) = assignment? {
                work.spawn(serve(leadership, stream.clone()));
            },
            Some(_) = work.join_next() => {}
            _ = end.recv() => break,
        }
    }

    // The work hears of the end from its leaderships, and the others take over as soon as it has stopped.
    elections.end().await;
    println!("released");
    Ok(())
}

/// Reads one shard for as long as this program leads it.
async fn serve(leadership: Leadership, stream: Client) {
    println!("serving {}", leadership.election());
    tokio::select! {
        Err(error) = read(&leadership, &stream) => println!("stopping {}: {error}", leadership.election()),
        reason = leadership.wait() => println!("stopping {}: {reason:?}", leadership.election()),
    }
    leadership.resign().await;
}

async fn read(leadership: &Leadership, stream: &Client) -> RedisResult<Infallible> {
    // An error gives the shard up, and the client's own limit is half a second.
    let limit = Some(Duration::from_secs(5));
    let config = AsyncConnectionConfig::new().set_connection_timeout(limit).set_response_timeout(limit);
    let mut connection = stream.get_multiplexed_async_connection_with_config(&config).await?;
    let shard = leadership.election();
    let script = Script::new(STEP);
    // The first step claims the shard: from then on nobody older can change it.
    let mut handled = None;
    loop {
        let mut step = script.key(shard);
        step.key(format!("{shard}:position")).key(format!("{shard}:done")).arg(leadership.term());
        if let Some((id, result)) = handled.take() {
            step.arg(id).arg(result);
        }
        let next: Option<(String, Vec<Vec<u8>>)> = step.invoke_async(&mut connection).await?;
        match next {
            Some((id, fields)) => handled = Some((id, handle(&fields).await)),
            None => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }
}

/// Here the work is done. It may be begun again by the next program, but only one result is stored.
async fn handle(fields: &[Vec<u8>]) -> String {
    tokio::time::sleep(Duration::from_millis(5)).await;
    format!("done: {}", fields.last().map_or_default(|text| String::from_utf8_lossy(text)))
}
