//! Processes of the command whose files in `/proc` are not text, or are hidden.

use std::fs;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_testkit::candidate::{Launch, count, eventually};

use crate::LONG_TTL;
use crate::harness::{ExecFixture, PID_NAMESPACE, PROCESS_GROUP, Process, isolation_modes};

/// A process that has left the command's session. It is killed when the test ends.
struct Helper(Process);

impl Helper {
    /// Waits until the helper has written its PID to the file `helper`.
    fn wait(fixture: &ExecFixture) -> Self {
        eventually("the helper runs", || fixture.read_file("helper").ends_with('\n'));
        let pid = Pid::from_raw(fixture.read_file("helper").trim().parse().unwrap());
        Self(Process { pid, line: String::new() })
    }
}

impl Drop for Helper {
    fn drop(&mut self) {
        if !self.0.is_dead() {
            let _ = kill(self.0.pid, Signal::SIGKILL);
        }
    }
}

fn assert_helper_ends_before_release(fixture: &ExecFixture, launch: Launch) {
    let agent = launch.start();
    let helper = Helper::wait(fixture);
    agent.signal(Signal::SIGTERM);
    eventually("the helper has ended", || helper.0.is_dead());
    let (code, log) = agent.wait_for_exit();
    assert_eq!((code, count(&log, "released")), (Some(143), 1), "{log}");
}

/// Runs `exec` as an ordinary user, after a line of shell that changes its `/proc`.
fn with_own_proc(fixture: &ExecFixture, mount: &str, line: &str) -> Launch {
    let launch = fixture.as_ordinary_user(fixture.launch("one", &PROCESS_GROUP, line));
    launch.wrapped_in("unshare", &["--mount", "sh", "-c", &format!(r#"{mount} && exec "$@""#), "sh"])
}

#[test]
fn helper_whose_name_is_cut_within_character_is_stopped() {
    let fixture = ExecFixture::new(LONG_TTL);
    // The kernel keeps 15 bytes of the name, and each of these letters has two.
    let helper = "#!/bin/sh\necho $$ >helper; while :; do sleep 0.05; done";
    fs::write(fixture.path("script"), helper).unwrap();
    let line = "install script резервирование; setsid ./резервирование >/dev/null & exec sleep 600";
    assert_helper_ends_before_release(&fixture, fixture.launch("one", &PROCESS_GROUP, line));
}

/// `hidepid` hides even a user's own process if that forbids core dumps, as `ssh-agent` does. The kernel treats a
/// program that its user may not read in the same way.
#[test]
#[ignore = "tier 2"]
fn helper_that_proc_hides_is_stopped() {
    if !isolation_modes().contains(&PID_NAMESPACE) {
        return;
    }
    for hidepid in [1, 2] {
        let fixture = ExecFixture::new(LONG_TTL);
        let line = "install -m 111 /bin/sh secret; \
            setsid ./secret -c 'echo $$ >helper; while :; do sleep 0.05; done' >/dev/null & exec sleep 600";
        let launch = with_own_proc(&fixture, &format!("mount -t proc -o hidepid={hidepid} proc /proc"), line);
        assert_helper_ends_before_release(&fixture, launch);
    }
}

#[test]
#[ignore = "tier 2"]
fn helper_that_cannot_be_found_keeps_lease_until_exec_gives_up() {
    if !isolation_modes().contains(&PID_NAMESPACE) {
        return;
    }
    let fixture = ExecFixture::with_wide_fence_margin();
    let line = "setsid sh -c 'echo $$ >helper; exec sleep 600' >/dev/null & exec sleep 600";
    let launch = with_own_proc(&fixture, "mount -t tmpfs none /proc", line);
    let agent = launch.environment("QUORATE_TIMING_DRAIN_TIMEOUT", "300ms").start();
    let _helper = Helper::wait(&fixture);
    agent.signal(Signal::SIGTERM);
    let survivors = agent.wait_for_log("killed processes have not exited yet");
    assert!(survivors[0]["remedy"].as_str().unwrap().contains("/proc"), "{survivors:?}");

    fixture.voters.stop(0..2);
    let (code, log) = agent.wait_for_exit();
    fixture.voters.resume(0..2);
    assert_eq!(
        (code, count(&log, "processes of the command cannot be found"), count(&log, "releasing")),
        (Some(75), 1, 0),
        "{log}"
    );
}
