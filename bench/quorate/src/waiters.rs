//! Clients that take turns at one lock for short work: how long the lock stands empty between two of them.
//!
//! `bench/rivals/go/waiters.go` measures etcd in the same way.

use std::time::{Duration, Instant};

use anyhow::Result;
use futures_util::future::try_join_all;
use quorate::Voters;

use crate::figure::{Line, WaiterFigure, quantile, samples};
use crate::setting::{ProcessorTime, round_trip_ms};
use crate::{locking, locks, milliseconds};

const CLIENTS: usize = 4;
const WORK: Duration = Duration::from_millis(1);
/// For how long clients begin to wait, and for how long with `BENCH_QUICK=1`.
const BEGIN_FOR: (Duration, Duration) = (Duration::from_secs(3), Duration::from_millis(500));
/// How long a turn may take to come before the run fails.
const WAIT_LIMIT: Duration = Duration::from_secs(30);

/// One client's time with the lock.
struct Turn {
    client: usize,
    began: Instant,
    ended: Instant,
}

pub fn measure(urls: &[String]) -> Result<()> {
    locking::block_on(async {
        let mut clients = Vec::new();
        for _ in 0..CLIENTS {
            clients.push(locks::connect(urls).await?);
        }
        let end = Instant::now() + samples(BEGIN_FOR.0, BEGIN_FOR.1);
        let used = ProcessorTime::now()?;
        let start = |(client, voters)| tokio::spawn(take_turns(client, voters, end));
        let of_each = try_join_all(clients.into_iter().enumerate().map(start)).await?;
        let of_each: Vec<_> = of_each.into_iter().collect::<Result<_>>()?;
        let mut turns: Vec<_> = of_each.iter().flatten().collect();
        let (client_cpu_ms, servers_cpu_ms) = used.since_for_each(turns.len())?;
        turns.sort_by_key(|turn| turn.began);
        let changes = turns.windows(2).filter(|pair| pair[0].client != pair[1].client);
        let gaps: Vec<_> = changes.map(|pair| milliseconds(pair[1].began - pair[0].ended)).collect();
        let squares: usize = of_each.iter().map(|turns| turns.len().pow(2)).sum();
        #[expect(clippy::cast_precision_loss, reason = "millions")]
        let fairness = turns.len().pow(2) as f64 / (CLIENTS * squares) as f64;
        Line::Waiters(WaiterFigure {
            who: "Quorate".to_owned(),
            round_trip_ms: round_trip_ms(),
            turns: turns.len(),
            gap_p50_ms: quantile(&gaps, 0.5),
            gap_p99_ms: quantile(&gaps, 0.99),
            fairness,
            client_cpu_ms,
            servers_cpu_ms,
        })
        .print()
    })
}

async fn take_turns(client: usize, voters: Voters, end: Instant) -> Result<Vec<Turn>> {
    let mut turns = Vec::new();
    while Instant::now() < end {
        let lock = voters.lock("bench-waiters").wait(WAIT_LIMIT).take().await?;
        let began = Instant::now();
        tokio::time::sleep(WORK).await;
        turns.push(Turn { client, began, ended: Instant::now() });
        lock.release().await;
    }
    Ok(turns)
}
