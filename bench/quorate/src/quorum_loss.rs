//! Loss of quorum: does the last 200 of `/leaderz` come before `until`?
//!
//! Several groups run at the same time, each with five servers and two candidates. One trial: the leader is polled with
//! a short pause after each response; servers are stopped (SIGSTOP) or killed, or only the leader is cut off (silence
//! or resets); long after `until` everything is repaired. A response is computed between the sending of its request and
//! its receipt, so a 200 whose request was sent at or after `until` is a violation. `until` is taken from the validity
//! in the responses up to a voter timeout after the fault, because later ones could hide a violation. So a later
//! response with a later `until` is a violation, too; so are a 200 after the fault + D, and a successor before `until`.

use std::env;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use quorate_local_redis::{LocalServer, RestartData, ServerOptions};
use quorate_proto::leader_validity;
use tokio::runtime::{Builder, Runtime};

use crate::agent::Answer;
use crate::figure::{Figure, Line, samples};
use crate::proxy::{Network, Proxies};
use crate::team::Team;
use crate::{at_once, report_figure_in, spread};

const TTL: Duration = Duration::from_secs(2);
/// L/20, but at least 50 ms: how long a renewal in flight may take to be acknowledged.
const VOTER_TIMEOUT: Duration = Duration::from_millis(100);
/// How many, and how many with `BENCH_QUICK=1`.
const TRIALS: (usize, usize) = (1000, 24);
/// Groups at the same time, unless `BENCH_GROUPS` says otherwise.
const GROUPS: usize = 16;
/// Time between a response of `/leaderz` and the next request.
const PAUSE: Duration = Duration::from_millis(4);
/// How long after `until` the leader is still polled.
const AFTER_UNTIL: Duration = Duration::from_millis(200);
/// The validity in a response is rounded down to whole milliseconds.
const ROUNDING: Duration = Duration::from_millis(1);

/// The kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    ServersStopped,
    ServersKilled,
    LeaderCutOff,
}

const KINDS: [Kind; 3] = [Kind::ServersStopped, Kind::LeaderCutOff, Kind::ServersKilled];

/// What one trial showed, in milliseconds; positive is safe.
struct Trial {
    kind: Kind,
    /// From the request of the last 200 to `until`.
    margin_ms: f64,
    /// From the receipt of the last 200 to `until`.
    strict_margin_ms: f64,
    /// From `until` to the successor's event, if only the leader was cut off.
    successor_ms: Option<f64>,
    violations: Vec<String>,
}

pub fn measure() -> Result<()> {
    let wanted = samples(TRIALS.0, TRIALS.1);
    let groups = match env::var("BENCH_GROUPS") {
        Ok(text) => text.parse().context("BENCH_GROUPS: not a number")?,
        Err(_) => samples(GROUPS, 6),
    };
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let begun: [AtomicUsize; 3] = Default::default();
    let start = Instant::now();
    let run = |group| run_group(&runtime, group, wanted, &begun);
    let trials: Vec<_> = at_once(groups, run)?.into_iter().flatten().collect();
    let took = start.elapsed().as_secs();
    Line::Note(format!(
        "loss of quorum: {} trials in {took} s, {groups} groups of 5 servers at once",
        trials.len()
    ))
    .print()?;
    print_results(&trials)
}

fn print_results(trials: &[Trial]) -> Result<()> {
    for kind in KINDS {
        let ms: Vec<f64> =
            trials.iter().filter(|trial| trial.kind == kind).map(|trial| trial.margin_ms).collect();
        Figure::of_ms(&format!("Quorate quorum lost, last 200 before until, {}", kind.word()), &ms)?
            .print()?;
    }
    let all: Vec<f64> = trials.iter().map(|trial| trial.margin_ms).collect();
    let p1 = crate::figure::quantile(&all, 0.01);
    Line::Note(format!("margin of the last 200 before until: 1 in 100 is below {p1:.1} ms")).print()?;
    Figure::of_ms("Quorate quorum lost, last 200 before until, all", &all)?.print()?;
    let strict: Vec<f64> = trials.iter().map(|trial| trial.strict_margin_ms).collect();
    Figure::of_ms("… counted to the receipt of the answer", &strict)?.print()?;
    let successors: Vec<f64> = trials.iter().filter_map(|trial| trial.successor_ms).collect();
    Figure::of_ms("Quorate leader cut off, until to the next leader", &successors)?.print()?;
    let violations: Vec<&String> = trials.iter().flat_map(|trial| &trial.violations).collect();
    #[expect(clippy::cast_precision_loss, reason = "at most a few thousand")]
    report_figure_in("trials", "loss of quorum: told leader past until", violations.len() as f64)?;
    if let Some(first) = violations.first() {
        bail!("{} violations of safety; the first: {first}", violations.len());
    }
    Ok(())
}

impl Kind {
    fn word(self) -> &'static str {
        match self {
            Self::ServersStopped => "stopped",
            Self::ServersKilled => "killed",
            Self::LeaderCutOff => "cut off",
        }
    }
}

/// Runs trials of one kind until all groups together have enough of it.
fn run_group(runtime: &Runtime, group: usize, wanted: usize, begun: &[AtomicUsize; 3]) -> Result<Vec<Trial>> {
    let place = group % KINDS.len();
    let of_this_kind = wanted / KINDS.len() + usize::from(place < wanted % KINDS.len());
    let mut group = Group::start(runtime, KINDS[place])?;
    let mut trials = Vec::new();
    loop {
        let round = begun[place].fetch_add(1, Ordering::Relaxed);
        if round >= of_this_kind {
            return Ok(trials);
        }
        trials.push(group.trial(round).with_context(|| format!("{:?}, trial {round}", KINDS[place]))?);
    }
}

struct Group {
    kind: Kind,
    servers: Vec<LocalServer>,
    /// One per candidate, if candidates are cut off.
    proxies: Vec<Proxies>,
    team: Team,
}

impl Group {
    fn start(runtime: &Runtime, kind: Kind) -> Result<Self> {
        let servers = (0..5)
            .map(|_| LocalServer::start(ServerOptions::new("redis-server")))
            .collect::<Result<Vec<_>, _>>()?;
        let ports: Vec<u16> = servers.iter().map(LocalServer::port).collect();
        let mut proxies = Vec::new();
        if kind == Kind::LeaderCutOff {
            for _ in 0..2 {
                proxies.push(Proxies::start(runtime, &ports)?);
            }
        }
        let direct: Vec<String> = servers.iter().map(LocalServer::url).collect();
        let urls = if proxies.is_empty() {
            vec![direct; 2]
        } else {
            proxies.iter().map(|proxies| proxies.urls.clone()).collect()
        };
        Ok(Self { kind, servers, proxies, team: Team::start("bench-quorum-loss", Some("2s"), urls)? })
    }

    fn trial(&mut self, round: usize) -> Result<Trial> {
        let leader = self.team.settled()?;
        let mut client = self.team.member(leader).client()?;
        // Spread evenly over the time between two renewals.
        thread::sleep(spread(round, TTL / 5));
        let mut seen = Seen::default();
        seen.record(&client.get("/leaderz?forMs=0")?)?;
        self.break_it(round, leader)?;
        let broken = Instant::now();
        seen.broken = Some(broken);
        loop {
            seen.record(&client.get("/leaderz?forMs=0")?)?;
            let until = seen.until.context("the leader does not lead")?;
            if Instant::now() > until + AFTER_UNTIL {
                break;
            }
            thread::sleep(PAUSE);
        }
        let successor = self.team.successor(leader, broken);
        self.heal(leader)?;
        seen.evaluate(self.kind, broken, successor.filter(|_| self.kind == Kind::LeaderCutOff))
    }

    fn break_it(&mut self, round: usize, leader: usize) -> Result<()> {
        // Three, four or five of the five, beginning with any of them.
        let count = 3 + round % 3;
        let first = round / 3;
        match self.kind {
            Kind::ServersStopped => {
                (0..count).try_for_each(|index| self.servers[(first + index) % 5].suspend())?;
            }
            Kind::ServersKilled => (0..count).for_each(|index| self.servers[(first + index) % 5].kill()),
            Kind::LeaderCutOff => {
                let network = if round.is_multiple_of(2) { Network::Silent } else { Network::Resetting };
                self.proxies[leader].set(network);
            }
        }
        Ok(())
    }

    fn heal(&mut self, leader: usize) -> Result<()> {
        match self.kind {
            Kind::ServersStopped => self.servers.iter().try_for_each(LocalServer::resume)?,
            Kind::ServersKilled => {
                for server in self.servers.iter_mut().filter(|server| server.pid().is_none()) {
                    server.restart(RestartData::Empty)?;
                }
            }
            Kind::LeaderCutOff => self.proxies[leader].set(Network::Open),
        }
        Ok(())
    }
}

/// What the responses of `/leaderz` have shown so far.
#[derive(Default)]
struct Seen {
    broken: Option<Instant>,
    /// From the responses up to a voter timeout after the fault; never later than the real one.
    until: Option<Instant>,
    /// Never earlier than the real `until`. The two bounds differ by the round trip of a request.
    latest_until: Option<Instant>,
    /// When the request of the last 200 was sent, and when the response was received.
    last: Option<(Instant, Instant)>,
    violations: Vec<String>,
}

impl Seen {
    fn record(&mut self, response: &Answer) -> Result<()> {
        let validity = response.validity()?;
        if response.code == 200 {
            self.last = Some((response.sent, response.received));
        }
        let may_still_move = self.broken.is_none_or(|broken| response.sent < broken + VOTER_TIMEOUT);
        if validity.is_zero() {
            return Ok(());
        }
        let earliest = response.sent + validity;
        let latest = response.received + validity + ROUNDING;
        if may_still_move {
            self.until = self.until.max(Some(earliest));
            self.latest_until = Some(latest);
        } else if let Some(bound) = self.latest_until {
            if earliest > bound {
                self.violations.push(format!("until moved {:?} without a quorum", earliest - bound));
            }
            self.latest_until = Some(bound.min(latest));
        }
        Ok(())
    }

    fn evaluate(self, kind: Kind, broken: Instant, successor: Option<Instant>) -> Result<Trial> {
        let Self { until, last, mut violations, .. } = self;
        let until = until.context("no validity was told")?;
        let (sent, received) = last.context("no 200 was seen")?;
        if sent >= until {
            violations.push(format!("{kind:?}: a 200 was asked for {:?} after until", sent - until));
        }
        if sent >= broken + leader_validity(TTL) {
            violations.push(format!("{kind:?}: a 200 was asked for later than the break + D"));
        }
        if let Some(successor) = successor.filter(|&successor| successor < until) {
            violations.push(format!("{kind:?}: the next leader came {:?} before until", until - successor));
        }
        Ok(Trial {
            kind,
            margin_ms: signed_ms(sent, until),
            strict_margin_ms: signed_ms(received, until),
            successor_ms: successor.map(|successor| signed_ms(until, successor)),
            violations,
        })
    }
}

fn signed_ms(from: Instant, to: Instant) -> f64 {
    let ms = crate::milliseconds;
    if to >= from { ms(to - from) } else { -ms(from - to) }
}
