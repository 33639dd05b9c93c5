//! A service on two machines with three voters, in one of the ways to run Quorate.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::{Agent, Launch, VOTER_NAMES, Voters, children, eventually};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::process::Process;
use tempfile::TempDir;

use super::timeline::{Scrape, Target};
use crate::harness::tool;

/// Follows the client of docs/libraries/http.md, and calls it in a loop as that page says.
const PROGRAM: &str = "
import signal, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
while True:
    try:
        lead('work', lambda term: time.sleep(0.2))
    except OSError:
        time.sleep(0.2)
";
const WORK: [&str; 2] = ["sleep", "1000"];
/// A scrape of a debug build costs milliseconds of CPU time, and many services wait at once.
const SCRAPE_PAUSE: Duration = Duration::from_millis(400);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunMode {
    Run,
    Exec,
    /// `exec` for two elections.
    Set,
    /// `exec --limit 3`, so that a slot is always free.
    Slots,
    Agent,
}

#[derive(Clone, Copy)]
pub struct Setup {
    pub mode: RunMode,
    /// The program of the last release, to run in place of the present one.
    pub released: Option<&'static Path>,
}

struct Machine {
    /// The client of an agent.
    program: Option<Process>,
    process: Option<Agent>,
    /// The worker whose port `run` checks.
    worker: Option<TcpListener>,
    port: ReservedPort,
    revision: usize,
}

pub struct Service {
    pub mode: RunMode,
    released: Option<&'static Path>,
    has_pods: bool,
    machines: [Machine; 2],
    /// The candidate of another service on the same voters.
    pub neighbour: Option<Agent>,
    /// If there are any, processes that start reach the voters through them.
    pub links: Vec<Forwarder>,
    pub voters: Voters,
    ttl: Duration,
    folder: TempDir,
}

impl RunMode {
    pub fn elections(self) -> &'static [&'static str] {
        match self {
            Self::Run | Self::Exec => &["orders"],
            Self::Set => &["work-0", "work-1"],
            Self::Slots | Self::Agent => &["work"],
        }
    }
}

impl Service {
    /// Machine 0 leads.
    pub fn new(setup: Setup, ttl: Duration) -> Self {
        Self::started(setup, ttl, 3, false)
    }

    /// A service whose candidates are told their revision, as pods are.
    pub fn of_pods(setup: Setup, ttl: Duration) -> Self {
        Self::started(setup, ttl, 3, true)
    }

    pub fn with_one_voter(setup: Setup, ttl: Duration) -> Self {
        Self::started(setup, ttl, 1, false)
    }

    fn started(Setup { mode, released }: Setup, ttl: Duration, voters: usize, has_pods: bool) -> Self {
        let machine = || Machine {
            program: None,
            process: None,
            worker: None,
            port: ReservedPort::new().unwrap(),
            revision: 0,
        };
        let mut service = Self {
            mode,
            released,
            has_pods,
            machines: [machine(), machine()],
            neighbour: None,
            links: Vec::new(),
            voters: Voters::warmed_up(voters, ttl),
            ttl,
            folder: tempfile::tempdir().unwrap(),
        };
        service.start(0);
        service.wait("the first one works", Self::works);
        service.start(1);
        service
    }

    pub fn start(&mut self, index: usize) {
        let links = VOTER_NAMES.into_iter().zip(self.links.iter().map(Forwarder::url));
        let urls = if self.links.is_empty() { self.voters.urls() } else { links.collect() };
        let name = format!("host-{index}");
        let socket = self.folder.path().join(&name);
        let machine = &mut self.machines[index];
        let exec = |options: &[&str]| Launch::exec(&name, urls.clone(), self.ttl, options, &WORK);

        let mut launch = match self.mode {
            RunMode::Run => {
                // A child that another thread has just forked keeps the former listener open until it runs
                // its program.
                eventually("the worker listens", || {
                    machine.worker = TcpListener::bind(machine.port.address()).ok();
                    machine.worker.is_some()
                });
                Launch::new(&name, urls.clone(), self.ttl)
                    .flag("--health-tcp", &machine.port.address().to_string())
                    .flag("--health-interval", "1s")
                    .flag("--health-timeout", "10s")
                    .flag("--health-failures", "1")
            }
            RunMode::Exec => exec(&[]),
            RunMode::Set => exec(&[]).election("work-{0..1}"),
            RunMode::Slots => exec(&["--limit=3"]).election("work"),
            RunMode::Agent => {
                Launch::agent(&name, urls.clone(), self.ttl).flag("--socket", socket.to_str().unwrap())
            }
        };

        if self.has_pods {
            launch = launch.environment("POD_REVISION", &machine.revision.to_string());
        }
        if let Some(program) = self.released {
            launch = launch.with_program(program);
        }

        machine.process = Some(launch.environment("QUORATE_METRICS_SET_NAME", "orders").start());
        if self.mode == RunMode::Agent {
            let mut python = tool("python");
            let client = include_str!("../../../../examples/leases/python/lease.py");
            python.args(["-S", "-c", &format!("{client}{PROGRAM}")]);
            machine.program =
                Some(Process(python.env("QUORATE_SOCKET", socket).stdin(Stdio::null()).spawn().unwrap()));
        }
    }

    pub fn start_neighbour(&mut self) {
        let neighbour = Launch::new("host-0", self.voters.urls(), self.ttl).election("reports").start();
        eventually("the neighbour holds all voters", || neighbour.holds(3));
        self.neighbour = Some(neighbour);
    }

    /// Stops all processes of a machine gracefully.
    pub fn stop(&mut self, index: usize) {
        let machine = &mut self.machines[index];
        if let Some(mut program) = machine.program.take() {
            program.signal(Signal::SIGTERM);
            program.wait().unwrap();
        }
        machine.process.take().unwrap().terminate();
        machine.worker = None;
    }

    /// Starts a machine as a new pod, if it is in Kubernetes.
    pub fn start_next_revision(&mut self, index: usize) {
        self.machines[index].revision += 1;
        self.start(index);
    }

    /// Keeps a machine from campaigning for the rest of the test.
    pub fn resign(&self, index: usize) {
        self.machines[index].process.as_ref().unwrap().resign(&["--for=10m"]);
    }

    pub fn crash(&mut self, index: usize) {
        // Dropping a process of `exec` kills its elector, which is the one that could release the lease.
        self.machines[index].process = None;
        self.kill_worker(index);
    }

    /// Kills the worker next to `run`, or the program behind an agent.
    pub fn kill_worker(&mut self, index: usize) {
        self.machines[index].program = None;
        self.machines[index].worker = None;
    }

    /// Kills the command that `exec` runs for the first election.
    pub fn kill_command(&self) {
        let variable = format!("QUORATE_ELECTION={}\0", self.mode.elections()[0]);
        let read =
            |pid: Pid, file: &str| fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
        let is_it =
            |pid: &Pid| read(*pid, "comm").trim() == WORK[0] && read(*pid, "environ").contains(&variable);
        eventually("the command is killed", || {
            let process = self.machines[self.leader()].process.as_ref().unwrap();
            descendants(process.pid())
                .into_iter()
                .find(is_it)
                .is_some_and(|pid| kill(pid, Signal::SIGKILL).is_ok())
        });
    }

    /// The machine that leads the first election.
    pub fn leader(&self) -> usize {
        let series = format!(r#"is_leader{{election="{}"}}"#, self.mode.elections()[0]);
        let leads =
            |machine: &Machine| machine.process.iter().any(|process| Scrape::of(process).sum(&series) == 1);
        let mut leader = None;
        eventually("somebody leads", || {
            leader = self.machines.iter().position(leads);
            leader.is_some()
        });
        leader.unwrap()
    }

    /// Whether each election has a leader with ready work, and all of these candidates know that.
    pub fn works(&self, scrapes: &[&Scrape]) -> bool {
        let leaders = if self.mode == RunMode::Slots { scrapes.len() } else { self.mode.elections().len() };
        let leaders = u64::try_from(leaders).unwrap();
        let is_settled = |scrape: &&Scrape| {
            scrape.sum("observed_leader{") == leaders && scrape.sum("work_not_ready_seconds{") == 0
        };
        scrapes.iter().map(|scrape| scrape.sum("set_led{")).sum::<u64>() == leaders
            && scrapes.iter().all(is_settled)
    }

    /// Returns the targets once a condition holds for the running processes, in two scrapes in a row.
    #[track_caller]
    pub fn wait(&self, what: &str, condition: impl Fn(&Self, &[&Scrape]) -> bool) -> Vec<Target> {
        let scrape_if_it_holds = || {
            let scrapes = self.machines.each_ref().map(|machine| machine.process.as_ref().map(Scrape::of));
            condition(self, &scrapes.iter().flatten().collect::<Vec<_>>()).then_some(scrapes)
        };

        let mut found = None;
        eventually(&format!("{what} ({:?})", self.mode), || {
            found = scrape_if_it_holds().and_then(|earlier| Some((earlier, scrape_if_it_holds()?)));
            if found.is_none() {
                std::thread::sleep(SCRAPE_PAUSE);
            }
            found.is_some()
        });

        let (earlier, later) = found.unwrap();
        let own = earlier.into_iter().zip(later).enumerate().map(|(machine, (earlier, later))| {
            let scrapes = earlier.zip(later).map(|pair| Arc::new(pair.into()));
            Target {
                service: "orders",
                machine,
                revision: self.machines[machine].revision,
                cron_run: None,
                scrapes,
            }
        });

        let neighbour = self.neighbour.iter().map(|process| {
            let scrapes = Some(Arc::new([Scrape::of(process), Scrape::of(process)]));
            Target { service: "reports", machine: 0, revision: 0, cron_run: None, scrapes }
        });

        own.chain(neighbour).collect()
    }
}

fn descendants(process: Pid) -> Vec<Pid> {
    children(process).into_iter().flat_map(|child| descendants(child).into_iter().chain([child])).collect()
}
