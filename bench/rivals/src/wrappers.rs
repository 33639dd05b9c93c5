//! The network of a wrapper is cut: when does its command end, and when does the next one begin?
//!
//! One trial: a wrapper that reaches its servers through a relay runs a command, another one next to the servers waits
//! for the same lock, and the relay is suspended or killed. Trials mostly wait, so several run at once.

use std::path::Path;
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use nix::sys::signal::Signal;

use crate::act::{acts, seconds};
use crate::consul;
use crate::etcd_cluster::Cluster;
use crate::figure::{CutOff, Line, quantile, samples};
use crate::relay::Site;
use crate::wrapper::{WRAPPERS, Wrapper};

/// How many of each wrapper and each cut, and how many with `BENCH_QUICK=1`.
const TRIALS: (usize, usize) = (3, 1);
/// For how many seconds the first command is watched once the next one has begun.
const WATCHED_S: (f64, f64) = (60.0, 5.0);
/// From the start of the second wrapper until it waits for the lock.
const SETTLE: Duration = Duration::from_secs(4);
/// Each trial cuts the network this much later than the one before, so that cuts do not keep step with renewals.
const STEP: Duration = Duration::from_millis(700);
/// How long the next command may take to begin. The longest wait is for Consul: session, lock-delay, and a retry.
const BEGIN_LIMIT_S: f64 = 120.0;
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A command that has not acted for so long has ended.
const GONE_S: f64 = 2.0;

const CUTS: [(Signal, &str); 2] = [(Signal::SIGSTOP, "silent"), (Signal::SIGKILL, "refused")];

/// In seconds from the cut; infinite if it did not happen while it was watched.
struct Trial {
    first_ends: f64,
    /// The wrapper may end without its command.
    wrapper_ends: f64,
    next_begins: f64,
}

pub fn measure(redis: &[u16]) -> Result<()> {
    let etcd = Cluster::start()?;
    let redis: Vec<String> = redis.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let servers = |wrapper| match wrapper {
        Wrapper::Quorate => &redis[..],
        Wrapper::SingleBeat => &redis[..1],
        Wrapper::Etcdctl => &etcd.endpoints[..],
        Wrapper::Consul => &[],
    };
    let has_consul = Path::new(consul::PROGRAM).exists();
    if !has_consul {
        Line::Note("consul lock: not measured, because Consul is not installed".to_owned()).print()?;
    }
    let measured = || WRAPPERS.into_iter().filter(|&wrapper| has_consul || wrapper != Wrapper::Consul);
    for (signal, cut) in CUTS {
        let figures = thread::scope(|scope| {
            let begin = |wrapper| scope.spawn(move || cut_off(wrapper, servers(wrapper), signal, cut));
            all(measured().map(begin).collect())
        })?;
        figures.into_iter().try_for_each(|figure| Line::CutOff(figure).print())?;
    }
    Ok(())
}

fn all<T>(running: Vec<ScopedJoinHandle<Result<T>>>) -> Result<Vec<T>> {
    running.into_iter().map(|one| one.join().unwrap_or_else(|_| Err(anyhow!("a thread broke")))).collect()
}

fn cut_off(wrapper: Wrapper, servers: &[String], signal: Signal, cut: &str) -> Result<CutOff> {
    let trials = thread::scope(|scope| {
        let begin = |round| {
            scope.spawn(move || {
                let lock = format!("bench-{cut}-{round}");
                trial(wrapper, servers, signal, &lock, round).with_context(|| format!("{wrapper}, {lock}"))
            })
        };
        all((0..samples(TRIALS.0, TRIALS.1)).map(begin).collect())
    })?;
    if wrapper == Wrapper::Quorate && trials.iter().any(|trial| trial.first_ends >= trial.next_begins) {
        bail!("two commands of {wrapper} ran at once: a violation of safety");
    }
    let median = |of: fn(&Trial) -> f64| quantile(&trials.iter().map(of).collect::<Vec<_>>(), 0.5);
    let if_seen = |seconds: f64| seconds.is_finite().then_some(seconds);
    Ok(CutOff {
        who: wrapper.to_string(),
        cut: cut.to_owned(),
        trials: trials.len(),
        first_ends_s: if_seen(median(|trial| trial.first_ends)),
        wrapper_ends_s: if_seen(median(|trial| trial.wrapper_ends)),
        next_begins_s: median(|trial| trial.next_begins),
        both_run_s: if_seen(median(|trial| trial.first_ends - trial.next_begins)),
        watched_s: samples(WATCHED_S.0, WATCHED_S.1),
    })
}

fn trial(wrapper: Wrapper, servers: &[String], signal: Signal, lock: &str, round: usize) -> Result<Trial> {
    // Removed last: a command that outlives its wrapper ends when its file is removed.
    let scratch = tempfile::tempdir()?;
    let first = scratch.path().join("first");
    let next = scratch.path().join("next");
    let site = match wrapper {
        Wrapper::Consul => consul::site(scratch.path())?,
        _ => Site::before(servers)?,
    };
    let mut cut_off = wrapper.start(&site.through_relay, lock, &first)?;
    acts(&first)?;
    let _waiting = wrapper.start(&site.direct, lock, &next)?;
    thread::sleep(SETTLE + STEP * u32::try_from(round)?);
    if next.exists() || cut_off.0.try_wait()?.is_some() {
        bail!("before the cut both commands run, or a wrapper has ended");
    }
    let cut = seconds()?;
    site.relay.cut(signal)?;
    let mut wrapper_ends = f64::INFINITY;
    let mut next_begins = f64::INFINITY;
    while seconds()? < cut + next_begins.min(BEGIN_LIMIT_S) + samples(WATCHED_S.0, WATCHED_S.1) {
        if wrapper_ends.is_infinite() && cut_off.0.try_wait()?.is_some() {
            wrapper_ends = seconds()? - cut;
        }
        if next_begins.is_infinite() && next.exists() {
            next_begins = acts(&next)?.0 - cut;
        }
        thread::sleep(POLL_INTERVAL);
    }
    if next_begins.is_infinite() {
        bail!("the next command does not begin");
    }
    let last = acts(&first)?.1;
    let first_ends = if seconds()? - last > GONE_S { last - cut } else { f64::INFINITY };
    Ok(Trial { first_ends, wrapper_ends, next_begins })
}
