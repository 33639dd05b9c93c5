//! Many elections in one process with three voters: how soon it leads them all, what they cost at rest, how soon
//! another process has taken them over, and whether any is lost while the machine is busy.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use quorate_local_redis::{LocalServer, ServerOptions};

use crate::figure::{Line, quantile, samples};
use crate::member::Member;
use crate::process::resident_mb;
use crate::setting::cpu;
use crate::work::boot;
use crate::{milliseconds, report_figure_in, script_stat};

/// How many elections are first won, handed over, and kept on a busy machine; and how many with `BENCH_QUICK=1`.
const MANY: (usize, usize) = (1000, 100);
const TTL: Duration = Duration::from_secs(10);
/// With `BENCH_QUICK=1`, because a run waits for it at empty voters.
const QUICK_TTL: Duration = Duration::from_secs(2);
/// How often all are handed over.
const HANDOVERS: (usize, usize) = (5, 1);
/// For how many ttls the machine is busy.
const BUSY_TTLS: (usize, usize) = (4, 1);
/// At rest: how many elections there are.
const AT_REST: [usize; 4] = [1, 100, 1000, 10_000];
/// At rest: how many of these numbers are measured.
const PARTS: (usize, usize) = (4, 2);
/// At rest: the ttl.
const TTL_AT_REST: Duration = Duration::from_secs(30);
/// At rest: for how long it is measured, five renewals of each election.
const SECONDS_AT_REST: (usize, usize) = (30, 2);
/// What follows an election is not part of keeping it.
const SETTLES_WITHIN: Duration = Duration::from_secs(3);

pub fn measure() -> Result<()> {
    let start = |_| Ok(LocalServer::start(ServerOptions::new("redis-server"))?);
    let servers: Vec<_> = (0..3).map(start).collect::<Result<_>>()?;
    let urls: Vec<_> = servers.iter().map(LocalServer::url).collect();
    let count = samples(MANY.0, MANY.1);
    let ttl = if samples(1, 0) == 1 { TTL } else { QUICK_TTL };

    let began = boot()?;
    let member = Member::start(count, ttl, &urls)?;
    let took = milliseconds(member.leads_all()?.saturating_sub(began));
    report_figure_in("ms", &format!("{count} elections, first start of voters and process"), took)?;
    thread::sleep(SETTLES_WITHIN);
    let busy = ttl * u32::try_from(samples(BUSY_TTLS.0, BUSY_TTLS.1))?;
    keep_busy(busy)?;
    #[expect(clippy::cast_precision_loss, reason = "a few at the most")]
    let lost = member.lost() as f64;
    report_figure_in("", &format!("… lost in {} s with all cores busy", busy.as_secs()), lost)?;
    let mut took = Vec::new();
    let mut leader = member;
    for _ in 0..samples(HANDOVERS.0, HANDOVERS.1) {
        let next = Member::start(count, ttl, &urls)?;
        thread::sleep(SETTLES_WITHIN);
        let reported = leader.end()?;
        took.push(milliseconds(next.leads_all()?.saturating_sub(reported)));
        leader.ended()?;
        leader = next;
    }
    drop(leader);
    report_figure_in(
        "ms",
        &format!("{count} elections handed over, until the last is led: median"),
        quantile(&took, 0.5),
    )?;
    report_figure_in("ms", "… the slowest", quantile(&took, 1.0))?;
    for count in AT_REST.into_iter().take(samples(PARTS.0, PARTS.1)) {
        at_rest(count, &servers, &urls)?;
    }
    Ok(())
}

/// Measures a process and its voters while nothing happens.
fn at_rest(count: usize, servers: &[LocalServer], urls: &[String]) -> Result<()> {
    // The process before was killed, so its leases have to expire first.
    let mut member = Member::start(count, TTL_AT_REST, urls)?;
    member.leads_all()?;
    thread::sleep(SETTLES_WITHIN);
    let pids: Vec<_> =
        servers.iter().map(|server| server.pid().context("no server")).collect::<Result<_>>()?;
    let at_voters = || pids.iter().map(|&pid| cpu(pid)).sum::<Result<Duration>>();
    let began = Instant::now();
    let own = cpu(member.pid())?;
    let theirs = at_voters()?;
    let scripts = script_stat(urls, "calls")?;
    thread::sleep(Duration::from_secs(samples(SECONDS_AT_REST.0, SECONDS_AT_REST.1) as u64));
    let seconds = began.elapsed().as_secs_f64();
    let voters = f64::from(u32::try_from(servers.len())?);
    let own = cpu(member.pid())?.saturating_sub(own).as_secs_f64() / seconds * 100.0;
    let theirs = at_voters()?.saturating_sub(theirs).as_secs_f64() / voters / seconds * 100.0;
    let scripts = f64::from(u32::try_from(script_stat(urls, "calls")? - scripts)?) / voters / seconds;
    let resident = resident_mb(member.pid())?;
    let elections = f64::from(u32::try_from(count)?);
    Line::Note(format!(
        "{count} elections at rest, ttl {} s: {own:.2} % of a core and {resident:.1} MB; at each voter {theirs:.2} % of a core \
         and {scripts:.1} scripts a second. For each election {:.1} µs a second, {:.1} kB; at each voter {:.1} µs a second",
        TTL_AT_REST.as_secs(),
        own * 1e4 / elections,
        resident * 1024.0 / elections,
        theirs * 1e4 / elections,
    ))
    .print()?;
    if count == AT_REST[AT_REST.len() - 1] {
        report_figure_in("%", &format!("{count} elections at rest, of a core"), own)?;
        report_figure_in("MB", "… resident", resident)?;
        report_figure_in("/s", "… scripts at each voter", scripts)?;
    }
    member.end()?;
    member.ended().map(drop)
}

/// Runs a busy loop on each core.
fn keep_busy(time: Duration) -> Result<()> {
    let is_over = AtomicBool::new(false);
    let cores = thread::available_parallelism()?.get();
    thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
            });
        }
        thread::sleep(time);
        is_over.store(true, Ordering::Relaxed);
    });
    Ok(())
}
