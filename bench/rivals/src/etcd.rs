//! An etcd election: four candidates of `etcdctl elect`, SIGTERM at the leader.
//!
//! Each round starts a new standby in place of the leader that ended, and waits until it must be campaigning.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::etcd_cluster::Cluster;
use crate::figure::{ETCD_HAND_OVER, Figure, samples};
use crate::servers::Ended;
use crate::setting::{round_trip_ms, with_distance};

const CANDIDATES: usize = 4;
/// How many, and how many with `BENCH_QUICK=1`.
const HAND_OVERS: (usize, usize) = (100, 10);
/// At a distance they take longer, and vary less.
const DISTANT_HAND_OVERS: (usize, usize) = (20, 5);
/// Starting `etcdctl`, connecting and writing its key takes some 30 ms, and some round trips.
const CAMPAIGNING: Duration = Duration::from_millis(200);
const CAMPAIGNING_ROUND_TRIPS: u32 = 10;
/// How long a handover may take before the run fails.
const HAND_OVER_LIMIT: Duration = Duration::from_secs(30);

pub fn measure() -> Result<()> {
    let cluster = Cluster::start()?;
    let endpoints = cluster.endpoints.join(",");
    let (tell, told) = mpsc::channel();
    let mut candidates = Vec::new();
    for index in 0..CANDIDATES {
        candidates.push(start_candidate(index, &endpoints, &tell)?);
    }
    let mut leader = next_leader(&told)?.0;
    let (full, quick) = if round_trip_ms() == 0 { HAND_OVERS } else { DISTANT_HAND_OVERS };
    let rounds = samples(full, quick);
    let mut took = Vec::with_capacity(rounds);
    for _ in 0..rounds {
        thread::sleep(CAMPAIGNING + Duration::from_millis(round_trip_ms().into()) * CAMPAIGNING_ROUND_TRIPS);
        let began = Instant::now();
        kill(Pid::from_raw(i32::try_from(candidates[leader].0.id())?), Signal::SIGTERM)?;
        let (next, at) = next_leader(&told)?;
        if next == leader {
            bail!("a leader that was told to end leads again");
        }
        took.push(at - began);
        // Replacing it reaps it.
        candidates[leader] = start_candidate(leader, &endpoints, &tell)?;
        leader = next;
    }
    Figure::of(&with_distance(ETCD_HAND_OVER), &took)?.print()
}

/// A candidate that sends its index and the time when it leads: `etcdctl` then prints its key, and its proposal.
fn start_candidate(index: usize, endpoints: &str, tell: &Sender<(usize, Instant)>) -> Result<Ended> {
    let mut child = Command::new("etcdctl")
        .env("ETCDCTL_API", "3")
        .args(["--endpoints", endpoints, "elect", "bench", &format!("candidate-{index}")])
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .context("etcdctl does not start; `scripts/tools.sh etcd` installs it")?;
    let stdout = child.stdout.take().context("no stdout")?;
    let tell = tell.clone();
    thread::spawn(move || {
        let mut lines = BufReader::new(stdout).lines().map_while(Result::ok);
        if lines.next().is_some() {
            // There is no receiver any more once the run is over.
            let _ = tell.send((index, Instant::now()));
        }
        // If nothing read the pipe, the leader would end at its next line, and not by resigning.
        lines.for_each(drop);
    });
    Ok(Ended(child))
}

fn next_leader(told: &Receiver<(usize, Instant)>) -> Result<(usize, Instant)> {
    told.recv_timeout(HAND_OVER_LIMIT).context("nobody leads")
}
