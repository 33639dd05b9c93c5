//! Runs real programs bare and under `exec`, and compares what their user sees.
//!
//! Bare means that the worker itself gets SIGTERM, and that a job runs under `flock`. The timing is the
//! default one.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{Agent, Voters, boot_time, children, count, eventually, log_lines, since};
use quorate_testkit::process::Process;

use crate::containers::engines::UNSHARE_AS_PID_1;
use crate::harness::{ExecFixture, PROCESS_GROUP, TAG_VARIABLE, isolation_modes, send_signal};

const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Program {
    Worker,
    Pool,
    Trap,
    Pipeline,
    Lock,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Wrapping {
    Directly,
    BelowShell,
    BelowScripts,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Service,
    Job,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Environment {
    Host,
    /// `exec` is process 1.
    Container,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum StopCause {
    Exit,
    Sigterm,
    Handover,
    NoQuorum,
}

#[derive(Clone, Copy)]
struct Row {
    program: Program,
    start: Wrapping,
    kind: Kind,
    place: Environment,
    end: StopCause,
    ttl: Duration,
}

/// What the user sees after a run.
#[derive(Debug, PartialEq)]
struct Outcome {
    /// Which of `task`, `worker` and `cleanup` have finished.
    finished: BTreeSet<&'static str>,
    code: i32,
    output: String,
    leftovers: Vec<String>,
    was_killed: bool,
}

macro_rules! table {
    ($(#[$tier:meta] $name:ident: $program:ident, $start:ident, $kind:ident, $place:ident, $end:ident, $ttl:literal;)*) => {
        const ROWS: &[[&str; 6]] = &[$([
            stringify!($program), stringify!($start), stringify!($kind), stringify!($place), stringify!($end), stringify!($ttl),
        ]),*];
        $(
            #[test]
            #[$tier]
            fn $name() {
                compare(Row {
                    program: Program::$program,
                    start: Wrapping::$start,
                    kind: Kind::$kind,
                    place: Environment::$place,
                    end: StopCause::$end,
                    ttl: Duration::from_secs($ttl),
                });
            }
        )*
    };
}

table! {
    #[ignore = "tier 2"]
    worker_below_shell_exit: Worker, BelowShell, Job, Container, Exit, 10;
    #[ignore = "tier 2"]
    worker_below_scripts_sigterm: Worker, BelowScripts, Job, Container, Sigterm, 120;
    #[ignore = "tier 2"]
    worker_directly_handover: Worker, Directly, Job, Container, Handover, 10;
    #[ignore = "tier 3"]
    worker_directly_no_quorum: Worker, Directly, Service, Host, NoQuorum, 120;
    #[ignore = "tier 2"]
    pool_directly_exit: Pool, Directly, Job, Container, Exit, 120;
    #[ignore = "tier 2"]
    pool_below_scripts_sigterm: Pool, BelowScripts, Service, Container, Sigterm, 10;
    #[ignore = "tier 2"]
    pool_below_shell_handover: Pool, BelowShell, Service, Host, Handover, 120;
    #[ignore = "tier 2"]
    pool_below_shell_no_quorum: Pool, BelowShell, Job, Container, NoQuorum, 10;
    #[ignore = "tier 2"]
    trap_directly_exit: Trap, Directly, Job, Host, Exit, 10;
    #[ignore = "tier 2"]
    trap_below_scripts_sigterm: Trap, BelowScripts, Service, Container, Sigterm, 10;
    #[ignore = "tier 3"]
    trap_below_shell_handover: Trap, BelowShell, Job, Host, Handover, 120;
    #[ignore = "tier 2"]
    trap_below_scripts_no_quorum: Trap, BelowScripts, Job, Container, NoQuorum, 10;
    #[ignore = "tier 3"]
    trap_directly_sigterm: Trap, Directly, Service, Host, Sigterm, 10;
    #[ignore = "tier 2"]
    pipeline_directly_exit: Pipeline, Directly, Service, Host, Exit, 10;
    #[ignore = "tier 2"]
    pipeline_below_shell_sigterm: Pipeline, BelowShell, Service, Host, Sigterm, 10;
    #[ignore = "tier 2"]
    pipeline_below_scripts_handover: Pipeline, BelowScripts, Service, Host, Handover, 120;
    #[ignore = "tier 2"]
    pipeline_below_shell_no_quorum: Pipeline, BelowShell, Job, Container, NoQuorum, 10;
    #[ignore = "tier 2"]
    lock_below_scripts_exit: Lock, BelowScripts, Service, Host, Exit, 120;
    #[ignore = "tier 2"]
    lock_directly_sigterm: Lock, Directly, Service, Container, Sigterm, 120;
    #[ignore = "tier 2"]
    lock_below_scripts_handover: Lock, BelowScripts, Service, Container, Handover, 120;
    #[ignore = "tier 2"]
    lock_below_shell_no_quorum: Lock, BelowShell, Job, Container, NoQuorum, 10;
}

#[test]
fn scenario_table_covers_every_pair_of_parameter_values() {
    let distinct = |one: usize, other: usize| {
        ROWS.iter().map(|row| (row[one], row[other])).collect::<BTreeSet<_>>().len()
    };
    for one in 0..6 {
        for other in 0..one {
            assert_eq!(
                distinct(one, other),
                distinct(one, one) * distinct(other, other),
                "columns {other} and {one}"
            );
        }
    }
}

fn compare(row: Row) {
    if row.place == Environment::Container && isolation_modes().len() < 2 {
        return;
    }
    let bare = row.run_bare();
    assert!(bare.finished.contains("worker") && bare.output == "result\n", "{bare:?}");
    assert_eq!(row.run_under_exec(), with_intended_differences(row, bare));
}

/// Applies the table in docs/reference/exec.md, "Differences from running without `exec`".
fn with_intended_differences(row: Row, mut outcome: Outcome) -> Outcome {
    if row.end == StopCause::Exit {
        return outcome;
    }
    if row.start != Wrapping::Directly || row.program == Program::Pipeline {
        outcome.code = 128 + Signal::SIGTERM as i32;
    }
    if row.program == Program::Trap && row.start == Wrapping::Directly {
        outcome.finished.clear();
        outcome.output.clear();
        outcome.code = 128 + Signal::SIGKILL as i32;
        outcome.was_killed = true;
    }
    if row.program == Program::Pipeline {
        outcome.output.clear();
    }
    if row.end == StopCause::NoQuorum && row.start != Wrapping::Directly {
        outcome.finished.remove("task");
    }
    if row.kind == Kind::Job && row.end != StopCause::Sigterm {
        outcome.code = 124;
    }
    outcome
}

impl Row {
    /// Writes the program's files, and returns a line of shell that becomes the command. `lock` takes the
    /// inner lock.
    fn prepare(self, fixture: &ExecFixture, lock: &str) -> String {
        let worker = "python3 -IS worker.py";
        let program = match self.program {
            Program::Worker => worker.to_owned(),
            Program::Pool => format!("{worker} pool"),
            Program::Trap => "sh trap.sh".to_owned(),
            Program::Pipeline => "sh pipeline.sh".to_owned(),
            Program::Lock => format!("{lock} {worker}"),
        };

        // The last `exit` keeps a shell from replacing itself with its last command.
        for (name, text) in [
            ("worker.py", include_str!("../programs/worker.py")),
            ("trap.sh", &format!("trap 'echo >cleanup-finished' EXIT INT TERM; {worker}")),
            ("pipeline.sh", &format!("{worker} | cat")),
            ("entry.sh", "bash run.sh; exit"),
            ("run.sh", &format!("{program}; exit")),
        ] {
            fs::write(fixture.path(name), text).unwrap();
        }

        let command = match self.start {
            Wrapping::Directly => program,
            Wrapping::BelowShell => format!("sh -c '{program}; exit'"),
            Wrapping::BelowScripts => "sh entry.sh".to_owned(),
        };
        format!("exec {command} >output")
    }

    fn run_bare(self) -> Outcome {
        let fixture = ExecFixture::new(self.ttl);
        let mut command = Command::new("env");
        if self.kind == Kind::Job {
            command.args(["flock", "outer.lock"]);
        }
        command.args(["sh", "-c", &self.prepare(&fixture, "flock inner.lock")]).current_dir(fixture.path(""));
        let mut process = Process(
            command.env(TAG_VARIABLE, fixture.tag("one")).env("SECONDS_TO_STOP", "0").spawn().unwrap(),
        );
        eventually("the worker runs", || !fixture.read_file("pid").is_empty());
        if self.end == StopCause::Exit {
            fs::write(fixture.path("exit"), "").unwrap();
        } else {
            send_signal(Pid::from_raw(fixture.read_file("pid").parse().unwrap()), Signal::SIGTERM);
        }
        Outcome::read(&fixture, process.wait().unwrap().code().unwrap(), false)
    }

    fn start_exec(self, fixture: &ExecFixture, lock: &str) -> Agent {
        let mut options = match self.kind {
            Kind::Service => vec!["--on-exit=exit", "--on-lost=restandby"],
            Kind::Job => vec!["--once", "--hold-at-least=0"],
        };
        if self.place == Environment::Container {
            options.extend(PROCESS_GROUP);
        }
        // An orderly stop has to allow more than the stop grace of 3 s.
        let seconds_to_stop = if self.end == StopCause::NoQuorum { "0.5" } else { "4" };
        let mut launch = fixture
            .launch("one", &options, &self.prepare(fixture, lock))
            .environment("SECONDS_TO_STOP", seconds_to_stop);
        for name in ["STOP_GRACE", "FENCE_MARGIN", "DRAIN_TIMEOUT", "RENEW_INTERVAL", "OBSERVE_INTERVAL"] {
            launch = launch.environment(&format!("QUORATE_TIMING_{name}"), "");
        }
        if self.place == Environment::Container {
            launch = launch.wrapped_in("unshare", &UNSHARE_AS_PID_1);
        }
        launch.start()
    }

    fn run_under_exec(self) -> Outcome {
        let fixture = ExecFixture::new(self.ttl);
        // The inner lock keeps its quorum, so that only the outer `exec` stops the work.
        let inner = Voters::warmed_up(1, self.ttl);
        let lock = format!(
            "\"{}\" exec --election=inner --voter=a={} --allow-single-voter --ttl={:?} --listen=127.0.0.1:0 --on-exit=exit --",
            quorate_testkit::program().display(),
            inner.servers[0].url(),
            self.ttl,
        );
        let agent = self.start_exec(&fixture, &lock);
        fixture.wait_for_file("pid");

        match (self.end, self.place) {
            (StopCause::Exit, _) => fs::write(fixture.path("exit"), "").unwrap(),
            (StopCause::Sigterm, Environment::Host) => agent.signal(Signal::SIGTERM),
            (StopCause::Sigterm, Environment::Container) => {
                send_signal(children(agent.pid())[0], Signal::SIGTERM);
            }
            (StopCause::Handover, _) => drop(agent.resign(&["--for=10m"])),
            (StopCause::NoQuorum, _) => fixture.voters.stop(0..2),
        }
        let begun = boot_time();
        while count(&agent.log(), "command ended") == 0 {
            assert!(since(begun) < self.ttl + DRAIN_TIMEOUT + TEST_TIMEOUT, "the command never ends");
            std::thread::sleep(Duration::from_millis(200));
        }

        let ended = log_lines(&agent.log(), "command ended").remove(0);
        let code =
            if self.kind == Kind::Service && matches!(self.end, StopCause::Handover | StopCause::NoQuorum) {
                assert_eq!(agent.code("/livez"), 200, "a service stays as a standby");
                serde_json::from_value(ended["code"].clone()).unwrap()
            } else {
                agent.wait_for_exit().0.unwrap()
            };
        Outcome::read(&fixture, code, ended["how"] == "killed")
    }
}

impl Outcome {
    fn read(fixture: &ExecFixture, code: i32, was_killed: bool) -> Self {
        let steps = ["task", "worker", "cleanup"].into_iter();
        let processes = fixture.work_processes("one").into_iter().map(|process| process.line);
        Self {
            finished: steps.filter(|step| fixture.path(&format!("{step}-finished")).exists()).collect(),
            code,
            output: fixture.read_file("output"),
            leftovers: processes.filter(|line| !line.starts_with("unshare")).collect(),
            was_killed,
        }
    }
}
