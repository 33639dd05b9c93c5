//! Memory and processor time of many idle elections, compared with an earlier commit, whose `bench-quorate` is in
//! `BENCH_EARLIER`. Both run in the same seconds, each with three servers of its own.

use std::path::Path;
use std::time::Duration;
use std::{env, thread};

use anyhow::Result;
use quorate_local_redis::{LocalServer, ServerOptions};

use crate::figure::{Line, samples};
use crate::member::Member;
use crate::process::resident_mb;
use crate::report_figure_in;
use crate::setting::cpu;

/// How many elections, and how many with `BENCH_QUICK=1`.
const ELECTIONS: (usize, usize) = (10_000, 100);
const TTL: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(2));
/// What follows an election is not part of keeping it.
const SETTLES_WITHIN: Duration = Duration::from_secs(3);

pub fn measure() -> Result<()> {
    let Some(earlier) = env::var_os("BENCH_EARLIER") else {
        return Line::Note("idle elections: not compared, because BENCH_EARLIER is not set".to_owned())
            .print();
    };
    let count = samples(ELECTIONS.0, ELECTIONS.1);
    let ttl = samples(TTL.0, TTL.1);
    let start = |_| Ok(LocalServer::start(ServerOptions::new("redis-server"))?);
    let servers: Vec<_> = (0..6).map(start).collect::<Result<_>>()?;
    let urls: Vec<_> = servers.iter().map(LocalServer::url).collect();
    let (our_urls, their_urls) = urls.split_at(3);

    // New servers grant nothing for a ttl. That passes for both at once, but the two win their elections in turn.
    let mut first = Member::start(1, ttl, our_urls)?;
    let theirs = Member::start_program(Path::new(&earlier), count, ttl, their_urls)?;
    theirs.leads_all()?;
    first.leads_all()?;
    first.end()?;
    first.ended()?;
    let ours = Member::start(count, ttl, our_urls)?;
    ours.leads_all()?;
    thread::sleep(SETTLES_WITHIN);

    let before = (cpu(ours.pid())?, cpu(theirs.pid())?);
    // Two renewals of each election.
    let time = ttl * 2 / 5;
    thread::sleep(time);
    let percent = |pid, before| anyhow::Ok(cpu(pid)?.saturating_sub(before).div_duration_f64(time) * 100.0);
    let our_percent = percent(ours.pid(), before.0)?;
    let their_percent = percent(theirs.pid(), before.1)?;
    let our_mb = resident_mb(ours.pid())?;
    let their_mb = resident_mb(theirs.pid())?;
    Line::Note(format!(
        "{count} idle elections: {our_mb:.0} MB and {our_percent:.1} % of a core; earlier {their_mb:.0} MB and \
         {their_percent:.1} %"
    ))
    .print()?;
    report_figure_in(
        "times",
        &format!("{count} idle elections: memory, to the earlier commit"),
        our_mb / their_mb,
    )?;
    report_figure_in("times", "… processor time", our_percent / their_percent)
}
