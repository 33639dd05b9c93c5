//! A clean handover: from SIGTERM at the leader's process to the next leader's event on `/watch`.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use nix::sys::signal::Signal;
use quorate_local_redis::{LocalServer, ServerOptions};
use serde_json::{Value, json};

use crate::figure::{Figure, OUR_HAND_OVER, OUR_HAND_OVER_ON_THREE, samples};
use crate::setting::{round_trip_ms, with_distance};
use crate::spread;
use crate::team::Team;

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
    measure_as(OUR_HAND_OVER, urls)
}

/// On as many servers as etcd has members, to which other elections have left the longest history that is one text.
pub fn measure_on_three() -> Result<()> {
    let history = serde_json::to_string(&(0..500).map(past_leadership).collect::<Vec<_>>())?;
    let start = |_| {
        let server = LocalServer::start(ServerOptions::new("redis-server"))?;
        let mut connection = redis::Client::open(server.url())?.get_connection()?;
        redis::cmd("SET").arg("quorate:memory:notes:history").arg(&history).exec(&mut connection)?;
        Ok(server)
    };
    let servers: Vec<_> = (0..3).map(start).collect::<Result<_>>()?;
    measure_as(OUR_HAND_OVER_ON_THREE, &servers.iter().map(LocalServer::url).collect::<Vec<_>>())
}

/// A note as voters store it.
fn past_leadership(term: u64) -> Value {
    let election = format!("team/deployment/worker-{}", term / 10);
    let time = "2026-01-02T03:04:05.000Z";
    let tenure = json!({"election": election, "identity": "worker-5d8f7c9b64-x2k4q", "term": term, "from": time, "to": time});
    let expires_ms = 9_999_999_999_999_u64;
    json!([format!("{term} {election}"), tenure.to_string(), expires_ms])
}

fn measure_as(what: &str, urls: &[String]) -> Result<()> {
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
    let figure = Figure::of(&with_distance(what), &took)?;
    if round_trip_ms() > 0 {
        return figure.print();
    }
    Figure::of("how late this machine wakes a sleeper, between handovers", &late)?.print()?;
    figure.print()
}
