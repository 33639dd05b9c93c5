//! Voters and candidates on hosts of their own, and the faults that they can have.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::ops::Range;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::{LocalServer, RestartData};
use quorate_testkit::Version;
use quorate_testkit::candidate::{Agent, Launch, VOTER_NAMES, boot_time, eventually, memory_field};
use quorate_testkit::failover::replicate_and_wait;
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::wall_clock::WallClock;

use crate::chaos::network::Host;
use crate::chaos::validity;

pub const VOTERS: usize = 5;
pub const CANDIDATES: usize = 3;
/// Long enough for a busy machine to renew in.
pub const TTL: Duration = Duration::from_secs(2);
/// All candidates use this port, each on its own host.
const PORT: u16 = 8080;
const VERSIONS: [Version; 3] = [Version::Redis70, Version::Valkey81, Version::Redis62];

/// A voter on its host: a primary with a replica, behind one address.
pub struct Voter {
    pub server: LocalServer,
    pub replica: LocalServer,
    /// The address at which candidates reach the voter.
    pub address: Forwarder,
    pub wall_clock: WallClock,
    pub host: Host,
    _directory: tempfile::TempDir,
}

impl Voter {
    fn new(index: usize) -> Self {
        let host = Host::new(index + 1);
        let wall_clock = WallClock::new();
        let directory = tempfile::tempdir().unwrap();
        let binary = wall_clock.program(&VERSIONS[index % VERSIONS.len()].binary());
        let options = quorate_testkit::server_options(host.program(directory.path(), &binary));
        let server = quorate_testkit::start(options.clone());
        let replica = quorate_testkit::start(options);
        replica.replicate(Some(&server)).unwrap();
        let address = host.on_thread(|| Forwarder::at(host.address().parse().unwrap(), server.port()));
        Self { server, replica, address, wall_clock, host, _directory: directory }
    }

    /// Moves the address to the replica, which lacks the primary's latest writes.
    pub fn fail_over(&self) {
        self.replica.replicate(None).unwrap();
        std::thread::sleep(TTL / 10);
        self.address.redirect(self.replica.port());
    }

    /// Undoes [`Self::fail_over`].
    pub fn fail_back(&self) {
        replicate_and_wait(&self.server, &self.replica);
        self.server.replicate(None).unwrap();
        self.address.redirect(self.server.port());
        self.replica.replicate(Some(&self.server)).unwrap();
    }

    /// Whether the voter may vote, and no data loss is pending. A returning replica gives its primary a new
    /// replication history, which counts as one.
    fn is_stable_member(&self) -> bool {
        let info = |section, name: &str| {
            let page = self.server.command(&["INFO", section]).unwrap();
            let line = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
            line.unwrap_or_default().to_owned()
        };
        let run = format!("{} {}", info("server", "run_id"), info("replication", "master_replid"));
        info("replication", "connected_slaves") == "1"
            && !memory_field(&self.server, ":floor").is_empty()
            && memory_field(&self.server, ":run") == run
    }
}

/// A candidate on its host; none while it is down.
pub struct Candidate {
    pub agent: Option<Agent>,
    pub wall_clock: WallClock,
    pub host: Host,
    identity: String,
    /// When its processes were ended, from the signal to the exit.
    ends: Vec<Range<Duration>>,
}

impl Candidate {
    fn new(index: usize) -> Self {
        let host = Host::new(VOTERS + index + 1);
        let wall_clock = WallClock::new();
        Self { agent: None, wall_clock, host, identity: format!("candidate-{index}"), ends: Vec::new() }
    }
}

pub struct ChaosFixture {
    pub candidates: Vec<Candidate>,
    pub voters: Vec<Voter>,
    /// `quorate reset`, while it runs.
    reset: Option<Child>,
    /// How many voters, from the first one, candidates get as `voters` when they start.
    pub present: usize,
    /// The same for `formerVoters`.
    pub former: usize,
    /// Whether the voters have changed in this round.
    pub has_changed_voters: bool,
    /// The terms that exited processes had released early.
    released_early: BTreeSet<u64>,
}

impl ChaosFixture {
    /// Starts empty voters and new candidates.
    pub fn new() -> Self {
        let voters = (0..VOTERS).map(Voter::new).collect();
        let candidates = (0..CANDIDATES).map(Candidate::new).collect();
        let mut fixture = Self {
            candidates,
            voters,
            reset: None,
            present: VOTERS,
            former: 0,
            has_changed_voters: false,
            released_early: BTreeSet::new(),
        };
        (0..CANDIDATES).for_each(|candidate| fixture.start(candidate));
        fixture
    }

    /// The candidates' HTTP addresses, whether or not they are running.
    pub fn addresses(&self) -> Vec<(String, SocketAddr)> {
        let address = |host: &Host| SocketAddr::new(host.watched_address().parse().unwrap(), PORT);
        self.candidates.iter().map(|it| (it.identity.clone(), address(&it.host))).collect()
    }

    pub fn start(&mut self, candidate: usize) {
        let launch = self.with_former(Launch::new(&self.candidates[candidate].identity, self.urls(), TTL));
        let started = &mut self.candidates[candidate];
        let (enter, [namespace, end]) = started.host.nsenter_command();
        let clock = started.wall_clock.program("env".as_ref());
        let launch = launch
            .listen(&format!("{}:{PORT}", started.host.watched_address()))
            .wrapped_in(clock.to_str().unwrap(), &[])
            .wrapped_in(enter, &[&namespace, &end]);
        started.agent = Some(launch.start());
    }

    pub fn signal(&self, candidate: usize, signal: Signal) {
        if let Some(agent) = &self.candidates[candidate].agent {
            agent.signal(signal);
        }
    }

    /// Kills the candidate or, with `hands_over`, stops it gracefully.
    pub fn stop_candidate(&mut self, candidate: usize, hands_over: bool) {
        let Some(agent) = self.candidates[candidate].agent.take() else { return };
        let begun = boot_time();
        // A kill would lose the lines that are not written yet.
        agent.log();
        agent.signal(if hands_over { Signal::SIGTERM } else { Signal::SIGKILL });
        self.released_early.extend(validity::released_early(&agent.wait_for_exit().1));
        self.candidates[candidate].ends.push(begun..boot_time());
    }

    pub fn was_ended(&self, candidate: usize, within: &Range<Duration>) -> bool {
        self.candidates[candidate].ends.iter().any(|end| end.start < within.end && within.start < end.end)
    }

    /// See [`validity::released_early`].
    pub fn terms_released_early(&self) -> BTreeSet<u64> {
        let mut terms = self.released_early.clone();
        terms.extend(self.agents().flat_map(|agent| validity::released_early(&agent.log())));
        terms
    }

    /// Drops packets from the candidate to the voter (`there`), the other way (`back`), or both.
    pub fn cut(&self, candidate: usize, voter: usize, there: bool, back: bool) {
        self.for_each_direction(candidate, voter, there, back, Host::cut);
    }

    pub fn repair(&self, candidate: usize, voter: usize, there: bool, back: bool) {
        self.for_each_direction(candidate, voter, there, back, Host::repair);
    }

    fn for_each_direction(
        &self,
        candidate: usize,
        voter: usize,
        there: bool,
        back: bool,
        apply_fault: fn(&Host, &Host),
    ) {
        let candidate = &self.candidates[candidate].host;
        let voter = &self.voters[voter].host;
        if there {
            apply_fault(candidate, voter);
        }
        if back {
            apply_fault(voter, candidate);
        }
    }

    /// Starts `quorate reset` on a candidate's host. The command refuses if it sees a running candidate.
    pub fn begin_reset(&mut self, candidate: usize) {
        // Two at a time would see each other's changes, and refuse.
        drop(self.end_reset());
        let host = &self.candidates[candidate].host;
        let (enter, [namespace, end]) = host.nsenter_command();
        let mut command = Command::new(enter);
        command.args([
            &namespace,
            &end,
            env!("CARGO_BIN_EXE_quorate"),
            "reset",
            "--yes",
            "--election=orders",
        ]);
        command.arg(format!("--ttl={}ms", TTL.as_millis())).stdin(Stdio::null());
        command.args(self.urls().iter().map(|(name, url)| format!("--voter={name}={url}")));
        self.reset = Some(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
    }

    /// Waits for the reset under way, and returns what it printed.
    pub fn end_reset(&mut self) -> Option<Output> {
        self.reset.take().map(|child| child.wait_with_output().unwrap())
    }

    pub fn urls(&self) -> Vec<(&'static str, String)> {
        self.first_urls(self.present).collect()
    }

    /// As `NAME=URL`.
    pub fn former_voters(&self) -> impl Iterator<Item = String> {
        self.first_urls(self.former).map(|(name, url)| format!("{name}={url}"))
    }

    pub fn with_former(&self, launch: Launch) -> Launch {
        self.former_voters().fold(launch, |launch, voter| launch.flag("--former-voter", &voter))
    }

    fn first_urls(&self, count: usize) -> impl Iterator<Item = (&'static str, String)> {
        VOTER_NAMES.into_iter().zip(self.voters.iter().map(|voter| voter.address.url())).take(count)
    }

    /// How many voters the shorter list has.
    pub fn fewest_voters(&self) -> usize {
        if self.former == 0 { self.present } else { self.present.min(self.former) }
    }

    pub fn restart(&mut self, voter: usize, memory: RestartData) {
        self.voters[voter].server.restart(memory).unwrap();
    }

    /// Before this returns, one more data loss could leave a majority without its data.
    pub fn wait_for_stable_members(&self) {
        for voter in &self.voters[..self.present] {
            eventually("every voter is a member again", || voter.is_stable_member());
        }
    }

    pub fn agents(&self) -> impl Iterator<Item = &Agent> {
        self.candidates.iter().filter_map(|candidate| candidate.agent.as_ref())
    }

    pub fn leads(&self, candidate: usize) -> bool {
        self.candidates[candidate].agent.as_ref().is_some_and(Agent::leads)
    }
}

impl Drop for ChaosFixture {
    fn drop(&mut self) {
        if let Some(mut reset) = self.reset.take() {
            // It may have ended already.
            let _ = reset.kill();
            let _ = reset.wait();
        }
    }
}
