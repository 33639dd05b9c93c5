//! The voters, hosts and processes of one run.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::time::Duration;
use std::{io, panic};

use fastrand::Rng;
use quorate_host::net::Stream;
use quorate_host::{simulated, task};
use quorate_proto::TrustServers;
use quorate_runtime::StoredBallot;
use tokio::runtime::{Builder, LocalOptions};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tracing::info;

use crate::addresses::Side;
use crate::faults::{Fault, RestartData, links_of};
use crate::grants::GrantTracker;
use crate::history::{Exit, History};
use crate::network::{Network, Route};
use crate::process::{Host, Process};
use crate::time::{self, NEVER};
use crate::voter::{self, Voter};

pub(crate) const VOTER_NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];
const MAX_HOSTS: usize = 8;
/// No workload has a process on this host.
pub(crate) const OPERATOR_HOST: usize = MAX_HOSTS - 1;
/// Work takes up to this time to stop, unless the run has another limit.
pub(crate) const MAX_STOP_TIME: Duration = Duration::from_millis(200);

thread_local! {
    static HAS_PANICKED: Cell<bool> = const { Cell::new(false) };
}

/// What the tasks of a run share.
pub struct World {
    /// Between the hosts and the voters.
    pub network: Network,
    pub(crate) voters: Vec<Arc<Mutex<Voter>>>,
    /// For each voter, the server to which its address can move.
    spares: Vec<Arc<Mutex<Voter>>>,
    /// Notified when work has to stop, or a command begins. Faults at random instants would seldom meet
    /// these.
    pub(crate) critical_moments: Notify,
    /// Notified when any work begins.
    pub(crate) work_begun: Notify,
    /// Cancelled when all faults end for good.
    pub(crate) repaired: CancellationToken,
    /// They outlive their processes.
    pub(crate) files: Mutex<BTreeMap<PathBuf, Vec<u8>>>,
    /// The stored ballot of each pod, with the number of the process that wrote it.
    pub(crate) stored_ballots: Mutex<BTreeMap<String, (usize, StoredBallot)>>,
    hosts: Vec<Host>,
    /// Those that run, by their number.
    processes: Mutex<BTreeMap<usize, Arc<Process>>>,
    history: Mutex<History>,
    pub(crate) grants: Mutex<GrantTracker>,
    rng: Mutex<Rng>,
}

impl World {
    /// Runs a script with so many new voters, and returns what has happened. Panics if any task does.
    pub fn run(seed: u64, voters: usize, script: impl AsyncFnOnce(&Arc<Self>)) -> History {
        let mut builder = Builder::new_current_thread();
        make_repeatable(&mut builder, seed);
        let runtime = builder.enable_time().start_paused(true).build_local(LocalOptions::default()).unwrap();
        runtime.block_on(async {
            time::start();
            watch_for_panics();
            let world = Arc::new(Self::new(Rng::with_seed(seed).fork(), voters));
            script(&world).await;
            assert!(!HAS_PANICKED.get(), "a task has panicked");
            // They refer to the world.
            world.processes.lock().unwrap().clear();
            world.snapshot()
        })
    }

    fn new(mut rng: Rng, voters: usize) -> Self {
        let one_way_ms = rng.choice([1..=1, 1..=3, 1..=10, 10..=15]).unwrap();
        let mut spare_rng = Rng::with_seed(!rng.get_seed());
        Self {
            network: Network::new(rng.fork(), one_way_ms),
            voters: (0..voters).map(|_| Arc::new(Mutex::new(Voter::new(&mut rng)))).collect(),
            spares: (0..voters).map(|_| Arc::new(Mutex::new(Voter::new(&mut spare_rng)))).collect(),
            hosts: (0..MAX_HOSTS).map(|number| Host::random(number, &mut rng)).collect(),
            critical_moments: Notify::new(),
            work_begun: Notify::new(),
            repaired: CancellationToken::new(),
            grants: Mutex::new(GrantTracker::new()),
            files: Mutex::default(),
            stored_ballots: Mutex::default(),
            processes: Mutex::default(),
            history: Mutex::new(History {
                present_voters: 0..voters,
                ttl: time::TTL,
                max_stop_time: MAX_STOP_TIME,
                ..History::default()
            }),
            rng: Mutex::new(rng),
        }
    }

    /// A new generator, which follows from the seed.
    pub fn rng(&self) -> Rng {
        self.rng.lock().unwrap().fork()
    }

    /// What has happened so far.
    pub fn history(&self) -> MutexGuard<'_, History> {
        // Destructors write here, also after a panic.
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The history of a run that would end now.
    pub(crate) fn snapshot(&self) -> History {
        let mut history = History {
            ended: time::now(),
            stored_entries: voter::stored_history(self.voters.iter().chain(&self.spares)),
            traffic_hash: self.network.traffic_hash(),
            round_trip: self.network.round_trip(),
            ..self.history().clone()
        };
        history.end_abandoned_grants();
        history
    }

    /// Ends all faults. Each address leads all hosts to one server from now on, and the other server stops.
    pub(crate) fn repair(&self) {
        self.repaired.cancel();
        let now = time::now();
        let faults = &mut self.history().faults;
        let has_moved_for_good = |&voter: &usize| {
            faults.iter().any(|(span, fault)| match *fault {
                Fault::AddressMove(links) => links.voter == Some(voter) && span.end >= NEVER,
                Fault::OldServerStop(stopped) => stopped == voter,
                _ => false,
            })
        };
        let moved: Vec<_> = (0..self.voters.len()).filter(has_moved_for_good).collect();

        for (span, _) in faults.iter_mut() {
            span.end = span.end.min(now);
        }
        faults.extend(moved.iter().map(|&voter| (now..NEVER, Fault::AddressMove(links_of(voter)))));
        for voter in 0..self.voters.len() {
            self.network.stop_server(voter, if moved.contains(&voter) { Side::Old } else { Side::Spare });
        }
    }

    /// The keys of the server to which a voter's address leads an operator.
    pub(crate) fn keys(&self, voter: usize) -> Vec<String> {
        let side = self.history().address_at(OPERATOR_HOST, voter, time::now());
        self.server(voter, side).lock().unwrap().keys()
    }

    pub(crate) fn ttl(&self) -> Duration {
        self.history().ttl
    }

    /// What a duration at the default TTL is at the TTL of this run.
    pub(crate) fn scaled(&self, duration: Duration) -> Duration {
        self.history().scaled(duration)
    }

    pub(crate) fn restart_voter(&self, voter: usize, data: RestartData) {
        let mut rng = self.rng();
        self.servers_of(voter).for_each(|mut server| server.restart(data, &mut rng));
        self.grants.lock().unwrap().end_all_at(&mut self.history().grants, voter);
    }

    fn server(&self, voter: usize, side: Side) -> &Arc<Mutex<Voter>> {
        match side {
            Side::Old => &self.voters[voter],
            Side::Spare => &self.spares[voter],
        }
    }

    pub(crate) fn servers_of(&self, voter: usize) -> impl Iterator<Item = MutexGuard<'_, Voter>> {
        [Side::Old, Side::Spare].into_iter().map(move |side| self.server(voter, side).lock().unwrap())
    }

    pub(crate) fn promote_spare(&self, voter: usize) {
        let mut spare = self.spares[voter].lock().unwrap();
        spare.copy_from(&self.voters[voter].lock().unwrap());
        self.grants.lock().unwrap().ignore_copied(voter, &spare);
    }

    /// Sets `trustServers` for the processes that start from now on.
    pub fn trust_servers(&self, trust: TrustServers) {
        self.history().trust = trust;
    }

    /// The name and the URL of each voter.
    pub fn urls(&self) -> impl Iterator<Item = (&str, String)> {
        urls_of(self.history().present_voters.clone())
    }

    pub(crate) fn former_urls(&self) -> impl Iterator<Item = (&str, String)> {
        urls_of(self.history().former_voters.clone())
    }

    /// Configures all processes for a change of voters.
    pub fn set_voter_lists(&self, former: Range<usize>, present: Range<usize>) {
        let mut history = self.history();
        history.former_voters = former;
        history.present_voters = present;
    }

    /// Replaces a text in the scripts that the voters load from now on. They skip the fast path then.
    pub fn plant_bug(&self, text: &'static str, replacement: &'static str) {
        for voter in self.voters.iter().chain(&self.spares) {
            voter.lock().unwrap().scripts.planted = Some((text, replacement));
        }
    }

    /// Lets the voters run each request with and without the fast path, and panic if the responses or the
    /// data differ.
    pub fn compare_fast_path(&self) {
        for voter in self.voters.iter().chain(&self.spares) {
            voter.lock().unwrap().scripts.compares_fast_path = true;
        }
    }

    /// Runs a command at a voter, as `redis-cli` would, and returns the reply in RESP.
    pub fn redis(&self, voter: usize, words: &[&str]) -> String {
        self.voters[voter].lock().unwrap().command(words)
    }

    /// How many scripts a voter has been asked to run.
    pub fn script_calls(&self, voter: usize) -> usize {
        self.voters[voter].lock().unwrap().script_calls
    }

    pub(crate) fn voters_with_later_term(&self, name: &str, term: u64) -> Vec<usize> {
        let term_in = |voter, field: &str| {
            self.redis(voter, &["HGET", "quorate:memory", field]).split(' ').nth(2)?.parse::<u64>().ok()
        };
        // A released record may have been merged into the summary of its group.
        let fields = [format!("={name}"), format!(":rest:{:03x}", quorate_proto::hash_bucket_of(name))];
        let stored_term = |voter| fields.iter().find_map(|field| term_in(voter, field));
        (0..self.voters.len()).filter(|&voter| stored_term(voter) > Some(term)).collect()
    }

    /// Starts a process, which exits when its program returns.
    pub fn start<F>(self: &Arc<Self>, host: usize, program: impl FnOnce(Arc<Process>) -> F) -> Arc<Process>
    where
        F: Future<Output = ()> + 'static,
    {
        let mut processes = self.processes.lock().unwrap();
        let number = processes.len() + self.history().exits.len();
        let process = Arc::new(Process::new(number, self.hosts[host], Arc::clone(self)));
        processes.insert(number, Arc::clone(&process));
        info!("process {number} starts on host {host}");
        let own = Arc::clone(&process);
        simulated::enter(process.clone(), || {
            let running = program(Arc::clone(&own));
            tokio::task::spawn_local(task::bind_to_process(async move {
                running.await;
                own.world.end(&own, false);
            }));
        });
        process
    }

    pub(crate) fn processes(&self) -> Vec<Arc<Process>> {
        self.processes.lock().unwrap().values().cloned().collect()
    }

    pub(crate) fn processes_on(&self, host: usize) -> Vec<Arc<Process>> {
        self.processes().into_iter().filter(|process| process.host.number == host).collect()
    }

    pub(crate) fn end(&self, process: &Process, is_killed: bool) {
        info!(is_killed, "process {} ends", process.number);
        process.ended.cancel();
        self.network.close_all_of(process.number);
        self.processes.lock().unwrap().remove(&process.number);
        let exit = Exit { at: time::now(), is_killed, has_late_task: process.has_late_task() };
        self.history().exits.insert(process.number, exit);
    }

    pub(crate) async fn connect(self: Arc<Self>, route: Route) -> io::Result<Box<dyn Stream>> {
        let (client, server) = self.network.connect(route).await?;
        tokio::spawn(voter::serve(Arc::clone(self.server(route.voter, route.side)), server, move || {
            let voter = self.server(route.voter, route.side).lock().unwrap();
            self.history().last_requests.insert((route.voter, route.side), time::now());
            let mut tracker = self.grants.lock().unwrap();
            tracker.update(&mut self.history().grants, route, &voter);
            tracker.record_reset(&mut self.history(), route, &voter);
        }));
        Ok(Box::new(client))
    }
}

fn urls_of<'a>(voters: Range<usize>) -> impl Iterator<Item = (&'a str, String)> {
    VOTER_NAMES[voters].iter().map(|&name| (name, format!("redis://{name}.invalid")))
}

/// tokio swallows the panic of a task. Its own remedy aborts the program if a destructor then wakes another
/// task.
fn watch_for_panics() {
    static HOOKED: Once = Once::new();
    HOOKED.call_once(|| {
        let usual = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            HAS_PANICKED.set(true);
            usual(info);
        }));
    });
    HAS_PANICKED.set(false);
}

#[cfg(tokio_unstable)]
fn make_repeatable(builder: &mut Builder, seed: u64) {
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
}

#[cfg(not(tokio_unstable))]
fn make_repeatable(_: &mut Builder, _: u64) {
    panic!("the simulation cannot seed tokio: add --cfg=tokio_unstable to RUSTFLAGS");
}
