//! Locks on free names, compared with one bare round each: a script that sets or deletes a key, sent to all five servers
//! at the same time, until three have responded. No lock on five servers can do with less.

use std::process;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate::{Lock, Voters};
use quorate_redis::DEFAULT_KEY_PREFIX;
use redis::aio::MultiplexedConnection;
use redis::{Client, Script};

use crate::figure::{OUR_THREE_SERVERS, OUR_TRIES};
use crate::locking::{self, FEW_TASKS, Locker, MANY_TASKS};
use crate::setting::round_trip_ms;
use crate::{let_a_day_pass, report_figure_in};

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];
const TTL: Duration = Duration::from_secs(10);
/// The first lock waits until the voters' memories are old enough.
const START_LIMIT: Duration = Duration::from_secs(30);

pub fn measure(urls: &[String]) -> Result<()> {
    locking::block_on(async {
        let voters = connect(urls).await?;
        let bare =
            locking::measure("one bare round each", "anything", Bare::new(urls).await?, FEW_TASKS).await?;
        let ours = locking::measure("Quorate", "", Quorate::on_five(voters), FEW_TASKS).await?;
        if round_trip_ms() > 0 {
            return Ok(());
        }
        for (ours, bare) in ours.iter().zip(&bare).filter(|(ours, _)| ours.at_once == 1) {
            let what = |step| format!("one lock on a {} name: {step}, p50 over a bare round", ours.names);
            report_figure_in("times", &what("take"), ours.take_p50_ms / bare.take_p50_ms)?;
            report_figure_in("times", &what("release"), ours.release_p50_ms / bare.release_p50_ms)?;
        }
        Ok(())
    })
}

/// On as many servers as etcd has members: in the steady state, without waiting, and in the voters' first ten minutes.
pub fn measure_on_three(urls: &[String]) -> Result<()> {
    const TASKS: &[usize] = &[1, 64];
    locking::block_on(async {
        // Voters are young for each new key prefix. Its wait for a TTL passes while the others are measured.
        let young = tokio::spawn(Quorate::on_three(urls, format!("young-{}", process::id()))?.started());

        let steady = Quorate::on_three(urls, "three".to_owned())?.started().await?;
        let_a_day_pass(urls, &steady.key_prefix)?;
        locking::measure(OUR_THREE_SERVERS, "", steady.clone(), TASKS).await?;
        locking::measure(OUR_TRIES, "", Quorate { wait: Duration::ZERO, ..steady }, TASKS).await?;

        locking::measure(&format!("{OUR_THREE_SERVERS}, young"), "", young.await??, TASKS).await.map(drop)
    })
}

/// Many more tasks than the servers can serve at once.
pub fn measure_burst(urls: &[String]) -> Result<()> {
    locking::block_on(async {
        locking::measure("Quorate", "", Quorate::on_five(connect(urls).await?), MANY_TASKS).await.map(drop)
    })
}

/// A client with connections of its own, which has had its first lock. Its voters are in the steady state.
pub async fn connect(urls: &[String]) -> Result<Voters> {
    let voters = Voters::new(NAMES.into_iter().zip(urls))?;
    voters.lock("first").wait(START_LIMIT).take().await?.release().await;
    let_a_day_pass(urls, DEFAULT_KEY_PREFIX)?;
    Ok(voters)
}

#[derive(Clone)]
struct Quorate {
    voters: Voters,
    key_prefix: String,
    wait: Duration,
}

impl Quorate {
    fn on_five(voters: Voters) -> Self {
        Self { voters, key_prefix: DEFAULT_KEY_PREFIX.to_owned(), wait: START_LIMIT }
    }

    /// Another list of voters needs another key prefix.
    fn on_three(urls: &[String], key_prefix: String) -> Result<Self> {
        let voters = Voters::new(NAMES.into_iter().zip(urls).take(3))?;
        Ok(Self { voters, key_prefix, wait: START_LIMIT })
    }

    /// Waits until the voters grant.
    async fn started(self) -> Result<Self> {
        self.take("first".to_owned()).await?.release().await;
        Ok(self)
    }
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
