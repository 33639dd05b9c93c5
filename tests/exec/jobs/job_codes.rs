//! The exit code says what happened to the job: the table of docs/reference/exec.md.

use std::fs;

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_testkit::candidate::{Agent, children, eventually};
use serde_json::Value;

use crate::containers::engines::UNSHARE_AS_PID_1;
use crate::harness::{ExecFixture, PID_NAMESPACE, isolation_modes, send_signal};
use crate::{LONG_TTL, TTL};

/// How the job is started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Line {
    Once,
    AcquireTimeout,
    OnExitExit,
    ProcessOne,
}

/// What happens to the job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Succeeds,
    Fails,
    Signalled,
    LeaseTaken,
    PausedBefore,
    NoQuorum,
    LeaseLost,
    Paused,
    HandedOver,
    Unhealthy,
    ProbeFails,
    RunsTooLong,
    ElectorKilled,
    ElectorCrashes,
    LeavesStep,
    LeavesDaemon,
    DaemonPaused,
    FailureLeavesStepPaused,
}

/// The codes for each [`Line`], and the cause that the last line of the log gives for 124. A line that would wait
/// for ever gets SIGTERM.
const TABLE: [(Event, [i32; 4], &str); 18] = [
    (Event::Succeeds, [0; 4], ""),
    (Event::Fails, [3; 4], ""),
    (Event::Signalled, [0; 4], ""),
    (Event::LeaseTaken, [0, 75, 75, 75], ""),
    (Event::PausedBefore, [75; 4], ""),
    (Event::NoQuorum, [69, 69, 75, 75], ""),
    (Event::LeaseLost, [124; 4], "its lease was lost"),
    (Event::Paused, [124; 4], "the election was paused"),
    (Event::HandedOver, [124; 4], "asked to hand over"),
    (Event::Unhealthy, [124; 4], "failed a health check"),
    (Event::ProbeFails, [124; 4], "a probe"),
    (Event::RunsTooLong, [124; 4], "--hold-at-most"),
    (Event::ElectorKilled, [124; 4], "the elector was killed by a signal"),
    (Event::ElectorCrashes, [124; 4], "the elector was killed by a signal"),
    (Event::LeavesStep, [124, 124, 124, 0], "left behind were cut off"),
    (Event::LeavesDaemon, [0; 4], ""),
    (Event::DaemonPaused, [124; 4], "the election was paused"),
    (Event::FailureLeavesStepPaused, [3; 4], ""),
];

/// Exits with 0 when it is asked to stop, as many programs do.
const LONG_JOB: &str = "trap 'exit 0' TERM; echo >>begun; while :; do sleep 0.05; done";

impl Event {
    /// The options and the command.
    fn job(self, fixture: &ExecFixture) -> (Vec<String>, &'static str) {
        let check = format!("--health-cmd=test ! -e {}", fixture.file("ill"));
        let probe = format!(
            r#"--liveness-probe={{"exec":{{"command":["test","!","-e","{}"]}},"periodSeconds":1,"timeoutSeconds":60,"failureThreshold":1}}"#,
            fixture.file("ill")
        );
        let (options, command): (&[&str], _) = match self {
            Self::Succeeds => (&[], "echo >>begun"),
            Self::Fails => (&[], "echo >>begun; exit 3"),
            Self::Unhealthy => (&[&check, "--health-interval=100ms", "--health-start-period=0"], LONG_JOB),
            Self::ProbeFails => (&[&probe], LONG_JOB),
            Self::RunsTooLong => (&["--hold-at-most=3s"], LONG_JOB),
            Self::LeavesStep => (&["--children-timeout=200ms"], "echo >>begun; sleep 600 &"),
            Self::LeavesDaemon => (
                &["--children-timeout=200ms"],
                "setsid sh -c 'echo >>begun; exec sleep 600' & until test -e begun; do sleep 0.05; done",
            ),
            Self::DaemonPaused => {
                (&["--children-timeout=1h"], "setsid sh -c 'echo >>begun; exec sleep 600' &")
            }
            Self::FailureLeavesStepPaused => (&["--children-timeout=1h"], "echo >>begun; sleep 600 & exit 3"),
            _ => (&[], LONG_JOB),
        };
        (options.iter().map(|&option| option.to_owned()).collect(), command)
    }

    fn prevents_start(self) -> bool {
        matches!(self, Self::LeaseTaken | Self::PausedBefore | Self::NoQuorum)
    }

    /// Lets the event happen to a job that has begun.
    fn happen(self, fixture: &ExecFixture, job: &Agent, guardian: Pid) {
        match self {
            Self::Signalled => send_signal(guardian, Signal::SIGTERM),
            Self::LeaseLost => fixture.voters.stop(0..2),
            Self::Paused => drop(fixture.run_cli(&["pause", "--for=1h"])),
            // The process may end before it responds.
            Self::HandedOver => drop(ureq::post(format!("http://{}/resign", job.address)).send_empty()),
            Self::Unhealthy | Self::ProbeFails => fs::write(fixture.path("ill"), "").unwrap(),
            Self::ElectorKilled => send_signal(children(guardian)[0], Signal::SIGKILL),
            // Unlike SIGABRT, this signal leaves no core dump.
            Self::ElectorCrashes => send_signal(children(guardian)[0], Signal::SIGVTALRM),
            Self::DaemonPaused | Self::FailureLeavesStepPaused => {
                eventually("the script has ended", || job.status()["work"] == "stopping");
                fixture.run_cli(&["pause", "--for=1h"]);
            }
            _ => {}
        }
    }
}

/// Returns the exit code and the log.
fn run(line: Line, event: Event) -> (Option<i32>, String) {
    let fixture = match event {
        Event::LeaseLost => ExecFixture::with_wide_fence_margin(),
        Event::NoQuorum => ExecFixture::new(TTL),
        _ => ExecFixture::new(LONG_TTL),
    };
    let holder = (event == Event::LeaseTaken).then(|| fixture.exec("holder", &[], "exec sleep 600"));
    match event {
        Event::LeaseTaken => drop(holder.as_ref().unwrap().wait_for_log("command started")),
        Event::PausedBefore => {
            fixture.exec("earlier", &["--on-exit=exit"], "true").wait_for_exit();
            fixture.run_cli(&["pause", "--for=1h"]);
        }
        Event::NoQuorum => fixture.voters.stop(0..2),
        _ => {}
    }

    let (options, command) = event.job(&fixture);
    let mut options: Vec<_> = options.iter().map(String::as_str).collect();
    options.extend(match line {
        Line::Once => &["--once", "--hold-at-least=0"][..],
        Line::AcquireTimeout if event.prevents_start() => &["--acquire-timeout=0"],
        Line::AcquireTimeout => &["--acquire-timeout=1m"],
        Line::OnExitExit | Line::ProcessOne => &["--on-exit=exit"],
    });
    let launch = fixture.launch("job", &options, command);
    let job = if line == Line::ProcessOne { launch.wrapped_in("unshare", &UNSHARE_AS_PID_1) } else { launch }
        .start();
    let guardian =
        || if line == Line::ProcessOne { children(job.pid()).first().copied() } else { Some(job.pid()) };

    if !event.prevents_start() {
        fixture.wait_for_file("begun");
        if let Some(guardian) = guardian() {
            event.happen(&fixture, &job, guardian);
        }
    } else if matches!(line, Line::OnExitExit | Line::ProcessOne) {
        send_signal(guardian().unwrap(), Signal::SIGTERM);
    }
    let ended = job.wait_for_exit();
    fixture.voters.resume(0..2);
    assert_eq!(fixture.read_file("begun").len(), usize::from(!event.prevents_start()), "{line:?} {event:?}");
    ended
}

#[test]
#[ignore = "tier 2"]
fn exit_code_says_what_happened_to_job() {
    let mut lines = vec![Line::Once, Line::AcquireTimeout, Line::OnExitExit];
    lines.extend(isolation_modes().contains(&PID_NAMESPACE).then_some(Line::ProcessOne));
    let wrong_rows = |line: Line| {
        let wrong = TABLE.into_iter().filter_map(|(event, codes, cause)| {
            let expected = codes[line as usize];
            let (code, log) = run(line, event);
            let last: Value = log.lines().last().unwrap().parse().unwrap();
            let is_right = code == Some(expected) && (expected != 124 || last.to_string().contains(cause));
            (!is_right).then(|| format!("{line:?} {event:?}: {code:?} instead of {expected}, after {last}"))
        });
        wrong.collect::<Vec<_>>()
    };
    let wrong: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> = lines.into_iter().map(|line| scope.spawn(move || wrong_rows(line))).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn stopped_job_that_waits_to_begin_again_exits_124_at_signal() {
    let fixture = ExecFixture::new(LONG_TTL);
    let job = fixture.exec("job", &["--acquire-timeout=1h", "--on-lost=restandby"], LONG_JOB);
    fixture.wait_for_file("begun");
    fixture.run_cli(&["pause", "--for=1h"]);
    let (code, log) = job.terminate();
    assert_eq!(code, Some(124), "{log}");
}

#[test]
fn script_under_lock_sees_processes_of_host() {
    let fixture = ExecFixture::new(LONG_TTL);
    let line = format!(
        "test $(readlink /proc/self/ns/pid) = '{}'",
        fs::read_link("/proc/self/ns/pid").unwrap().display()
    );
    let in_namespace = isolation_modes().into_iter().filter(|mode| *mode == PID_NAMESPACE);
    for (options, sees_host) in in_namespace.map(|mode| (mode.to_vec(), false)).chain([(Vec::new(), true)]) {
        let job = fixture.exec("job", &[&["--acquire-timeout=1m"], &options[..]].concat(), &line);
        assert_eq!(job.wait_for_exit().0 == Some(0), sees_host, "{options:?}");
    }
}
