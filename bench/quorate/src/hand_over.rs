//! A clean handover: from SIGTERM at the leader's process to the next leader's event on `/watch`.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use nix::sys::signal::Signal;

use crate::figure::{Figure, OUR_HAND_OVER, samples};
use crate::setting::{round_trip_ms, with_distance};
use crate::team::Team;
use crate::{report_figure, spread};

/// How many, and how many with `BENCH_QUICK=1`.
const HAND_OVERS: (usize, usize) = (300, 20);
/// At a distance they take longer, and vary less.
const DISTANT_HAND_OVERS: (usize, usize) = (20, 5);
/// One leads, three stand by.
const CANDIDATES: usize = 4;
/// Each handover begins within this time after all candidates are ready: two default observe intervals, so that it does
/// not keep step with the polls.
const SPREAD: Duration = Duration::from_millis(100);

pub fn measure(urls: &[String]) -> Result<()> {
    // A name for each distance: a part ends without releasing its lease.
    let election = format!("bench-hand-over-{}", round_trip_ms());
    let mut team = Team::start(&election, None, vec![urls.to_vec(); CANDIDATES])?;
    let (full, quick) = if round_trip_ms() == 0 { HAND_OVERS } else { DISTANT_HAND_OVERS };
    let rounds = samples(full, quick);
    let mut took = Vec::with_capacity(rounds);
    let mut late = Vec::with_capacity(rounds);
    for round in 0..rounds {
        let leader = team.settled()?;
        let pause = Duration::from_millis(20) + spread(round, SPREAD);
        let asleep = Instant::now();
        thread::sleep(pause);
        late.push(asleep.elapsed().saturating_sub(pause));
        let began = Instant::now();
        team.member(leader).signal(Signal::SIGTERM)?;
        let (_, elected) = team.elected(began)?;
        took.push(elected.duration_since(began));
        team.replace(leader)?;
    }
    let figure = Figure::of(&with_distance(OUR_HAND_OVER), &took)?;
    if round_trip_ms() > 0 {
        return figure.print();
    }
    report_figure("clean handover, p50", figure.p50_ms, 3.0)?;
    report_figure("clean handover, p99", figure.p99_ms, 10.0)?;
    Figure::of("how late this machine wakes a sleeper, between handovers", &late)?.print()?;
    figure.print()
}
