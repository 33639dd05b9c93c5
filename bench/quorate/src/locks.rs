//! Contenders for locks on free names: Quorate, and one bare round each. That is a script that sets or deletes a key,
//! sent to all five servers at the same time, until three have responded. No lock on five servers can do with less.

use std::process;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate::{Lock, Voters};
use quorate_redis::DEFAULT_KEY_PREFIX;
use redis::aio::MultiplexedConnection;
use redis::{Client, Script};

use crate::let_a_day_pass;
use crate::locking::{self, Locker};

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];
const TTL: Duration = Duration::from_secs(10);
/// The first lock waits until the voters' memories are old enough.
const START_LIMIT: Duration = Duration::from_secs(30);

/// How Quorate locks on three servers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Variant {
    Waiting,
    NoWait,
    /// Waiting, in the voters' first ten minutes.
    Young,
}

pub fn serve_on_five(urls: &[String]) -> Result<()> {
    locking::block_on(async {
        let voters = connect(urls).await?;
        let locker = Quorate { voters, key_prefix: DEFAULT_KEY_PREFIX.to_owned(), wait: START_LIMIT };
        locking::serve("Quorate", "", locker).await
    })
}

/// On as many servers as etcd has members.
pub fn serve_on_three(urls: &[String], variant: Variant) -> Result<()> {
    let (who, wait) = match variant {
        Variant::Waiting => ("Quorate, three servers", START_LIMIT),
        Variant::NoWait => ("Quorate, three servers, no wait", Duration::ZERO),
        Variant::Young => ("Quorate, three servers, young", START_LIMIT),
    };
    locking::block_on(async {
        let voters = Voters::new(NAMES.into_iter().zip(urls).take(3))?;
        // Contenders share no state, and voters are young for each new key prefix.
        let key_prefix = format!("three-{}", process::id());
        let locker = Quorate { voters, key_prefix, wait: START_LIMIT };
        locker.take("first".to_owned()).await?.release().await;
        if variant != Variant::Young {
            let_a_day_pass(urls, &locker.key_prefix)?;
        }
        locking::serve(who, "", Quorate { wait, ..locker }).await
    })
}

pub fn serve_bare(urls: &[String]) -> Result<()> {
    locking::block_on(async {
        locking::serve("one bare round each", "anything", Bare::new(urls).await?).await
    })
}

/// A client with connections of its own, which has had its first lock. Its voters are in the steady state.
pub async fn connect(urls: &[String]) -> Result<Voters> {
    let voters = Voters::new(NAMES.into_iter().zip(urls))?;
    voters.lock("first").wait(START_LIMIT).take().await?.release().await;
    let_a_day_pass(urls, DEFAULT_KEY_PREFIX)?;
    Ok(voters)
}

struct Quorate {
    voters: Voters,
    key_prefix: String,
    wait: Duration,
}

impl Locker for Quorate {
    type Lock = Lock;

    async fn take(&self, name: String) -> Result<Lock> {
        Ok(self.voters.lock(name).key_prefix(&self.key_prefix).ttl(TTL).wait(self.wait).take().await?)
    }

    async fn release(&self, lock: Lock) -> Result<()> {
        ensure!(lock.holds(), "the lock was lost");
        lock.release().await;
        Ok(())
    }
}

struct Bare {
    connections: Vec<MultiplexedConnection>,
    set: Script,
    delete: Script,
}

impl Bare {
    async fn new(urls: &[String]) -> Result<Self> {
        let mut connections = Vec::new();
        for url in urls {
            connections.push(Client::open(url.as_str())?.get_multiplexed_async_connection().await?);
        }
        let set = Script::new("return redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])");
        let delete = Script::new("return redis.call('DEL', KEYS[1])");
        Ok(Self { connections, set, delete })
    }

    /// Returns when a quorum has responded, without waiting for the others.
    async fn round(&self, script: &Script, name: &str) -> Result<()> {
        let send_request = |mut connection: MultiplexedConnection| {
            let mut call = script.key(name);
            call.arg(name).arg(TTL.as_millis().to_string());
            async move { call.invoke_async::<redis::Value>(&mut connection).await }
        };
        let mut responses: FuturesUnordered<_> = self.connections.iter().cloned().map(send_request).collect();
        for _ in 0..=self.connections.len() / 2 {
            responses.next().await.context("too few servers answered")??;
        }
        Ok(())
    }
}

impl Locker for Bare {
    type Lock = String;

    async fn take(&self, name: String) -> Result<String> {
        self.round(&self.set, &name).await?;
        Ok(name)
    }

    async fn release(&self, name: String) -> Result<()> {
        self.round(&self.delete, &name).await
    }
}
