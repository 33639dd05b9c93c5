//! A crash: from the last acknowledged renewal of a leader before SIGKILL to the next leader's event on `/watch`.

use std::thread;
use std::time::Duration;

use anyhow::Result;
use nix::sys::signal::Signal;
use quorate_proto::leader_validity;

use crate::figure::{Figure, samples};
use crate::team::Team;
use crate::{at_once, spread};

const TTL: Duration = Duration::from_secs(2);
/// How many, and how many with `BENCH_QUICK=1`.
const CRASHES: (usize, usize) = (200, 10);
/// Elections at the same time on the same servers.
const GROUPS: usize = 5;
const CANDIDATES: usize = 3;

pub fn measure(urls: &[String]) -> Result<()> {
    let each = samples(CRASHES.0, CRASHES.1).div_ceil(GROUPS);
    let took = at_once(GROUPS, |group| crashes(urls, group, each))?;
    let figure = Figure::of("Quorate crash, ttl 2 s, last renewal to next leader", &took.concat())?;
    figure.print()
}

fn crashes(urls: &[String], group: usize, rounds: usize) -> Result<Vec<Duration>> {
    let mut team = Team::start(&format!("bench-crash-{group}"), Some("2s"), vec![urls.to_vec(); CANDIDATES])?;
    let mut took = Vec::with_capacity(rounds);
    for round in 0..rounds {
        let leader = team.settled()?;
        // Spread evenly over the time between two renewals.
        thread::sleep(spread(group * rounds + round, TTL / 5));
        let mut client = team.member(leader).client()?;
        let last = client.get("/leaderz?forMs=0")?;
        team.member(leader).signal(Signal::SIGKILL)?;
        let validity = last.validity()?;
        // `until` is when that renewal was sent + D, and the validity was read no earlier than the request was sent.
        let Some(renewed) = (last.sent + validity).checked_sub(leader_validity(TTL)) else { continue };
        let (_, elected) = team.elected(last.received)?;
        took.push(elected.duration_since(renewed));
        team.replace(leader)?;
    }
    Ok(took)
}
