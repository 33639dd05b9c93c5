//! A model of one to three pods of `exec`, in an hour of seeded faults: crashes with the kubelet's backoff,
//! outages of the voters, rollouts and failed scrapes. Real pods would take that hour for each seed.

use std::ops::Range;

use fastrand::Rng;

use super::timeline::SCRAPE_SECONDS;

pub const MINUTES: usize = 60;
// All times are in seconds.
const END: u32 = 3600;
const TTL: u32 = 10;
/// The kubelet doubles its delay up to a maximum, and starts over after a long run.
const FIRST_BACKOFF: u32 = 10;
const MAX_BACKOFF: u32 = 300;
const BACKOFF_RESET: u32 = 600;
/// As in the supervisor's `crash_loop.rs`.
const CRASHES_WITHOUT_DELAY: u32 = 3;
const CRASH_LOOP_DELAY: u32 = 45;
/// From the restart of a killed container to its release of the old lease, rounded up.
const RELEASE_DELAY: u32 = 1;

/// How the work crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Crash {
    /// `exec` outlives the work, and releases the lease.
    Work,
    /// The whole container is killed, as by the OOM killer, and the lease expires.
    Container,
    /// The whole container is killed, and releases the lease if it restarts before that expires.
    ContainerWithRelease,
}

/// What a scrape of a pod shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    Leader,
    Standby,
    /// The candidate reaches its voters, and sees no leader.
    Leaderless,
    NoQuorum,
    Failed,
}

/// The state at one scrape.
pub struct Step {
    /// The revision and the view of each pod.
    pub pods: Vec<(usize, View)>,
    /// The term in which the work runs.
    pub term: Option<u32>,
    /// For how long the work has run since the previous step.
    pub worked_seconds: u32,
}

#[derive(Debug)]
pub struct Faults {
    replicas: usize,
    crashes: Range<u32>,
    /// How long the work runs until it crashes.
    lifetime: Range<u32>,
    crash: Crash,
    outages: Vec<Range<u32>>,
    rollouts: Vec<u32>,
    /// The chance that a scrape fails after one that has succeeded.
    failure_percent: u32,
}

#[derive(Clone, Default)]
struct Pod {
    revision: usize,
    starts_at: u32,
    backoff: u32,
    early_crashes: u32,
    has_failed_scrape: bool,
}

#[derive(Clone, Copy)]
struct Leadership {
    pod: usize,
    since: u32,
    lifetime: u32,
}

struct Model<'a> {
    faults: &'a Faults,
    random: Rng,
    pods: Vec<Pod>,
    leader: Option<Leadership>,
    /// When the lease of a killed leader ends.
    free_at: u32,
}

/// The seed chooses the kind of crash, unless it is given.
pub fn simulate(seed: u64, crash: Option<Crash>) -> (Faults, Vec<Step>) {
    let mut random = Rng::with_seed(seed);
    let mut faults = Faults::draw(&mut random);
    faults.crash = crash.unwrap_or(faults.crash);
    let pods = vec![Pod::default(); faults.replicas];
    let mut model = Model { faults: &faults, random, pods, leader: None, free_at: 0 };

    let mut steps = Vec::new();
    let mut worked_seconds = 0;
    for now in 0..=END {
        model.roll_out(now);
        model.crash(now);
        model.elect(now);
        worked_seconds += u32::from(model.leader.is_some());
        if now % SCRAPE_SECONDS == 0 {
            let term = model.leader.map(|leader| leader.since);
            steps.push(Step { pods: model.scrape(now), term, worked_seconds });
            worked_seconds = 0;
        }
    }
    (faults, steps)
}

impl Faults {
    fn draw(random: &mut Rng) -> Self {
        // In a third of the seeds, the faults leave the last half hour to one leader.
        let end = if random.u8(..3) == 0 { END / 2 - MAX_BACKOFF } else { END };
        let lifetime = random.choice([1, 10, 20, 30, 45, 60, 120]).unwrap();
        let outage = |random: &mut Rng| {
            let start = random.u32(60..end);
            start..end.min(start + random.choice([20, 120, 600, 1800]).unwrap())
        };

        Self {
            replicas: random.usize(1..=3),
            crashes: if random.u8(..5) == 0 { 0..0 } else { random.u32(60..900)..end },
            lifetime: lifetime..lifetime + 5,
            crash: if random.bool() { Crash::Container } else { Crash::Work },
            outages: (0..random.u8(..3)).map(|_| outage(random)).collect(),
            rollouts: (0..random.u8(..3)).map(|_| random.u32(60..end)).collect(),
            failure_percent: random.choice([0, 5, 20]).unwrap(),
        }
    }

    /// Whether a rollout replaces crashing pods in these minutes.
    pub fn restarts_crash_loop_in(&self, minutes: &Range<usize>) -> bool {
        self.rollouts.iter().any(|at| self.crashes.contains(at) && minutes.contains(&(*at as usize / 60)))
    }

    fn has_quorum(&self, now: u32) -> bool {
        !self.outages.iter().any(|outage| outage.contains(&now))
    }
}

impl Pod {
    fn campaigns_at(&self) -> u32 {
        self.starts_at + if self.early_crashes < CRASHES_WITHOUT_DELAY { 0 } else { CRASH_LOOP_DELAY }
    }

    fn crash(&mut self, now: u32, is_killed: bool) {
        let is_counted = !is_killed && now < self.campaigns_at() + CRASH_LOOP_DELAY;
        self.early_crashes = if is_counted { self.early_crashes + 1 } else { 0 };

        if now - self.starts_at > BACKOFF_RESET {
            self.backoff = 0;
        }
        self.starts_at = now + 1 + self.backoff;
        self.backoff = (2 * self.backoff).clamp(FIRST_BACKOFF, MAX_BACKOFF);
    }
}

impl Model<'_> {
    /// A rollout replaces one pod a minute.
    fn roll_out(&mut self, now: u32) {
        for (delay, (index, pod)) in (0..).step_by(60).zip(self.pods.iter_mut().enumerate()) {
            if self.faults.rollouts.iter().any(|start| start + delay == now) {
                let starts_at = now + self.random.u32(2..50);
                *pod = Pod { revision: pod.revision + 1, starts_at, ..Pod::default() };
                self.leader.take_if(|leader| leader.pod == index);
            }
        }
    }

    fn crash(&mut self, now: u32) {
        let is_broken = self.faults.crashes.contains(&now);
        if let Some(leader) = self.leader.take_if(|leader| is_broken && now >= leader.since + leader.lifetime)
        {
            let pod = &mut self.pods[leader.pod];
            pod.crash(now, self.faults.crash != Crash::Work);
            self.free_at = match self.faults.crash {
                Crash::Work => now,
                Crash::Container => now + TTL,
                Crash::ContainerWithRelease => (now + TTL).min(pod.starts_at + RELEASE_DELAY),
            };
        }
    }

    fn elect(&mut self, now: u32) {
        if !self.faults.has_quorum(now) {
            self.leader = None;
        } else if self.leader.is_none() && now >= self.free_at {
            let lifetime = self.random.u32(self.faults.lifetime.clone());
            let winner = self.pods.iter().position(|pod| now >= pod.campaigns_at());
            self.leader = winner.map(|pod| Leadership { pod, since: now, lifetime });
        }
    }

    fn scrape(&mut self, now: u32) -> Vec<(usize, View)> {
        let scrape = |(index, pod): (usize, &mut Pod)| {
            pod.has_failed_scrape =
                !pod.has_failed_scrape && self.random.u32(..100) < self.faults.failure_percent;
            let view = match self.leader {
                _ if pod.has_failed_scrape || now < pod.starts_at => View::Failed,
                _ if !self.faults.has_quorum(now) => View::NoQuorum,
                Some(leader) if leader.pod == index => View::Leader,
                None if now >= self.free_at => View::Leaderless,
                _ => View::Standby,
            };
            (pod.revision, view)
        };
        self.pods.iter_mut().enumerate().map(scrape).collect()
    }
}
