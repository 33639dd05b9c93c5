//! `rslock`, a Redlock library: how long a lock takes, and how long nobody holds it during a handover.

use std::env;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rslock::LockManager;
use tokio::runtime::Builder;

use crate::figure::{Figure, samples};
use crate::locking::{self, Locker};
use crate::monotonic_ns;
use crate::servers::Ended;

const TTL: Duration = Duration::from_secs(10);
/// How many of each, and how many with `BENCH_QUICK=1`.
const LOCKS: (usize, usize) = (1000, 100);
const HAND_OVERS: (usize, usize) = (200, 20);
/// One holds the lock, the others want it.
const CONTENDERS: usize = 4;
/// How long a handover may take before the run fails: many times the library's default retry delay.
const HAND_OVER_LIMIT: Duration = Duration::from_secs(30);
/// The library's defaults: three tries, with a pause of up to this between them.
const DEFAULT_RETRY_DELAY_MS: u64 = 200;
/// Tuned: as fast as three contenders can poll five servers without splitting most votes.
const TUNED_RETRY_DELAY_MS: u64 = 5;

pub fn measure(ports: &[u16]) -> Result<()> {
    locks(ports)?;
    hand_overs("rslock handover, 3 contenders, its default retry", DEFAULT_RETRY_DELAY_MS)?;
    hand_overs("rslock handover, 3 contenders, retry within 5 ms", TUNED_RETRY_DELAY_MS)
}

fn manager(ports: &[u16]) -> LockManager {
    LockManager::new(ports.iter().map(|port| format!("redis://127.0.0.1:{port}")).collect())
}

/// Locks without contenders.
fn locks(ports: &[u16]) -> Result<()> {
    let took = Builder::new_current_thread().enable_all().build()?.block_on(async {
        let manager = manager(ports);
        let locks = samples(LOCKS.0, LOCKS.1);
        let mut took = Vec::with_capacity(locks);
        for _ in 0..locks {
            let began = Instant::now();
            let lock = manager.lock("bench:rslock", TTL).await?;
            took.push(began.elapsed());
            manager.unlock(&lock).await;
        }
        anyhow::Ok(took)
    })?;
    Figure::of("rslock lock, free, no contender", &took)?.print()
}

/// Locks on free names, to compare with other libraries.
pub fn serve_locks(ports: &[u16]) -> Result<()> {
    let lacks = "renewal, a fencing token, safety when servers restart or clocks step, release notifications";
    locking::block_on(locking::serve("rslock", lacks, manager(ports)))
}

impl Locker for LockManager {
    type Lock = rslock::Lock;

    async fn take(&self, name: String) -> Result<rslock::Lock> {
        Ok(self.lock(name.as_str(), TTL).await?)
    }

    async fn release(&self, lock: rslock::Lock) -> Result<()> {
        self.unlock(&lock).await;
        Ok(())
    }
}

/// A message from a contender.
struct Told {
    contender: usize,
    acquired: bool,
    at_ns: u64,
}

/// From just before the holder releases the lock until another process has it.
fn hand_overs(what: &str, retry_delay_ms: u64) -> Result<()> {
    let (tell, told) = mpsc::channel();
    let resource = format!("bench:rslock:{retry_delay_ms}");
    let mut contenders = Vec::new();
    for index in 0..CONTENDERS {
        contenders.push(start_contender(index, &resource, retry_delay_ms, &tell)?);
    }
    let mut holder = events(&told)?;
    let rounds = samples(HAND_OVERS.0, HAND_OVERS.1);
    let mut took = Vec::with_capacity(rounds);
    for round in 0..rounds {
        // Long enough for all to be polling again, and not in step with them.
        thread::sleep(Duration::from_millis(30 + (round as u64 * 37) % 60));
        writeln!(contenders[holder.contender].1, "release")?;
        // Two processes report through two pipes, so the later message may be read first.
        let first = events(&told)?;
        let second = events(&told)?;
        let (released, next) = if first.acquired { (second, first) } else { (first, second) };
        if released.acquired || !next.acquired || released.contender != holder.contender {
            bail!("one release and one acquisition were due after contender {} was told", holder.contender);
        }
        took.push(Duration::from_nanos(next.at_ns.saturating_sub(released.at_ns)));
        // The former holder contends again only now, so that there are three contenders at every handover.
        writeln!(contenders[holder.contender].1, "again")?;
        holder = next;
    }
    Figure::of(what, &took)?.print()
}

fn events(told: &Receiver<Told>) -> Result<Told> {
    told.recv_timeout(HAND_OVER_LIMIT).context("the contenders are silent")
}

fn start_contender(
    index: usize,
    resource: &str,
    retry_delay_ms: u64,
    tell: &Sender<Told>,
) -> Result<(Ended, ChildStdin)> {
    let mut child: Child = Command::new(env::current_exe()?)
        .args(["redlock-contender", resource, &retry_delay_ms.to_string()])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let stdin = child.stdin.take().context("no stdin")?;
    let lines = BufReader::new(child.stdout.take().context("no stdout")?).lines();
    let tell = tell.clone();
    thread::spawn(move || {
        for line in lines.map_while(Result::ok) {
            let Some((word, at_ns)) = line.split_once(' ') else { return };
            let Ok(at_ns) = at_ns.parse() else { return };
            if tell.send(Told { contender: index, acquired: word == "acquired", at_ns }).is_err() {
                return;
            }
        }
    });
    Ok((Ended(child), stdin))
}

/// A contender's process: acquires, waits for a line, releases, waits for a line, and again, until its stdin closes.
pub fn contend(ports: &[u16], resource: &str, retry_delay: Duration) -> Result<()> {
    Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut manager = manager(ports);
        manager.set_retry(3, retry_delay);
        let mut orders = std::io::stdin().lock().lines();
        loop {
            let lock = manager.acquire_no_guard(resource, TTL).await?;
            println!("acquired {}", monotonic_ns()?);
            if orders.next().is_none() {
                return Ok(());
            }
            println!("releasing {}", monotonic_ns()?);
            manager.unlock(&lock).await;
            if orders.next().is_none() {
                return Ok(());
            }
        }
    })
}
