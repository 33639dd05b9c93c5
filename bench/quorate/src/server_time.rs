//! The servers' processor time for an election: to win it, and to keep it.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use nix::sys::signal::Signal;
use quorate::{Election, Voters};
use quorate_redis::DEFAULT_KEY_PREFIX;
use tokio::runtime::Builder;

use crate::agent::{Agent, NAMES, Spec, wait};
use crate::figure::{quantile, samples};
use crate::{let_a_day_pass, report_figure_in};

/// The default: a fifth of 10 s. In that time a leader renews once and polls four times.
const RENEW_INTERVAL: Duration = Duration::from_secs(2);
/// Over how many renewals, and over how many with `BENCH_QUICK=1`.
const RENEWALS: (usize, usize) = (4, 2);
/// The two programs take turns, because the same script takes half as long on a processor that is busy otherwise. The median
/// of so many turns counts.
const TURNS: (usize, usize) = (3, 1);
/// Elections in one process.
const MANY: usize = 100;
/// By then the leader has also won the voters that the election did not need, and has polled none of them again.
const ELECTION_TIME: Duration = Duration::from_millis(200);

/// Microseconds of one server for one election.
struct Cost {
    won: f64,
    kept: f64,
}

/// Releases the elections that are led.
type Release = Box<dyn FnOnce() -> Result<()>>;

pub fn measure(urls: &[String]) -> Result<()> {
    let mut costs = [const { Vec::new() }; 2];
    for _ in 0..samples(TURNS.0, TURNS.1) {
        costs[0].push(cost(urls, 1, || lead_one(urls))?);
        costs[1].push(cost(urls, MANY, || lead_many(urls))?);
    }
    let [one, many] = costs.map(|costs| Cost {
        won: quantile(&costs.iter().map(|cost| cost.won).collect::<Vec<_>>(), 0.5),
        kept: quantile(&costs.iter().map(|cost| cost.kept).collect::<Vec<_>>(), 0.5),
    });
    for (count, now) in [(1, one), (MANY, many)] {
        let what = format!("server time of each of {count} elections in a process");
        report_figure_in("µs", &format!("{what}, to win"), now.won)?;
        report_figure_in("µs", &format!("{what}, a renewal"), now.kept)?;
    }
    Ok(())
}

#[expect(clippy::cast_precision_loss, reason = "seconds in microseconds")]
fn cost(urls: &[String], count: usize, lead: impl Fn() -> Result<Release>) -> Result<Cost> {
    // The first time, the voters do not know the election yet.
    lead()?()?;
    let_a_day_pass(urls, DEFAULT_KEY_PREFIX)?;
    let mut servers = Servers::connect(urls)?;
    let idle = servers.used_while(|| rest(RENEW_INTERVAL), 0.0)?.1;
    let idle = idle / RENEW_INTERVAL.as_secs_f64();
    let (release, won) = servers.used_while(
        || {
            let release = lead()?;
            thread::sleep(ELECTION_TIME);
            Ok(release)
        },
        idle,
    )?;
    // What follows an election is not part of keeping it.
    thread::sleep(RENEW_INTERVAL);
    let renewals = samples(RENEWALS.0, RENEWALS.1);
    let time = RENEW_INTERVAL * u32::try_from(renewals)?;
    let kept = servers.used_while(|| rest(time), idle)?.1;
    release()?;
    let of_one = |us: f64| us / (count * urls.len()) as f64;
    Ok(Cost { won: of_one(won), kept: of_one(kept) / renewals as f64 })
}

#[expect(clippy::unnecessary_wraps, reason = "as other work that is measured")]
fn rest(time: Duration) -> Result<()> {
    thread::sleep(time);
    Ok(())
}

struct Servers(Vec<redis::Connection>);

impl Servers {
    fn connect(urls: &[String]) -> Result<Self> {
        let connect = |url: &String| {
            let mut connection = redis::Client::open(url.as_str())?.get_connection()?;
            // What a server does ten times a second by itself would take as long as what is measured.
            for (name, value) in [("dynamic-hz", "no"), ("hz", "1")] {
                redis::cmd("CONFIG").arg("SET").arg(name).arg(value).exec(&mut connection)?;
            }
            Ok(connection)
        };
        Ok(Self(urls.iter().map(connect).collect::<Result<_>>()?))
    }

    /// The processor time in µs of all servers while `work` runs, without the `idle` µs that they use in a second anyway.
    fn used_while<T>(&mut self, work: impl FnOnce() -> Result<T>, idle: f64) -> Result<(T, f64)> {
        let before = self.used()?;
        let begun = Instant::now();
        let done = work()?;
        let took = begun.elapsed().as_secs_f64();
        Ok((done, self.used()? - before - idle * took))
    }

    fn used(&mut self) -> Result<f64> {
        let mut seconds = 0.0;
        for connection in &mut self.0 {
            let info: String = redis::cmd("INFO").arg("cpu").query(connection)?;
            for part in ["used_cpu_user_main_thread:", "used_cpu_sys_main_thread:"] {
                let used = info.lines().find_map(|line| line.strip_prefix(part));
                seconds += used.with_context(|| format!("no {part} {info}"))?.trim().parse::<f64>()?;
            }
        }
        Ok(seconds * 1e6)
    }
}

/// With a process of `quorate run`.
fn lead_one(urls: &[String]) -> Result<Release> {
    let spec = Spec { election: "bench-one", identity: "leader".to_owned(), ttl: None, urls, work: None };
    let agent = Agent::start(&spec)?;
    wait("a leader", || Ok(agent.send_request("/leaderz?forMs=0")?.code == 200))?;
    Ok(Box::new(move || {
        agent.signal(Signal::SIGTERM)?;
        agent.reap()
    }))
}

/// With the library, in this process.
fn lead_many(urls: &[String]) -> Result<Release> {
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    let led = runtime.block_on(async {
        let voters = Voters::new(NAMES.into_iter().zip(urls))?;
        let mut campaigns = Vec::new();
        for number in 0..MANY {
            let mut election = Election::builder(format!("bench-{number}")).start(&voters)?;
            campaigns.push(tokio::spawn(async move { (election.campaign().await, election) }));
        }
        let mut led = Vec::new();
        for campaign in campaigns {
            let (leadership, election) = campaign.await?;
            led.push((leadership?, election));
        }
        anyhow::Ok(led)
    })?;
    Ok(Box::new(move || {
        runtime.block_on(async {
            let resigned = led.into_iter().map(|(leadership, _)| leadership.resign());
            futures_util::future::join_all(resigned).await;
        });
        Ok(())
    }))
}
