//! Under a CPU quota, busy work must not starve the candidate.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, boot_time, count, eventually, log_lines};
use quorate_testkit::not_tested;
use quorate_testkit::process::{Process, stdout_of};

use crate::LONG_TTL;
use crate::harness::{ExecFixture, PROCESS_GROUP, elector, isolation_modes, send_signal};

const PRINT_NICE: &str = "nice >first; while sleep 0.1; do nice >>later; done";

fn lowered_nice() -> String {
    stdout_of(&mut Command::new("nice")).trim().parse::<i32>().unwrap().max(10).to_string()
}

/// A control group with the CPU controller, which is removed when dropped.
struct CpuGroup(PathBuf);

impl CpuGroup {
    fn new(name: &str) -> Option<Self> {
        let of_v1 = Path::new("/sys/fs/cgroup/cpu");
        let mount = if of_v1.exists() { of_v1 } else { Path::new("/sys/fs/cgroup") };
        let group = Self(mount.join(format!("quorate-{name}-{}", std::process::id())));
        if fs::create_dir(&group.0).is_err() || group.quota_file().is_none() {
            not_tested("a CPU quota: run as root on a host with the CPU controller of cgroups");
            return None;
        }
        Some(group)
    }

    fn quota_file(&self) -> Option<PathBuf> {
        ["cpu.cfs_quota_us", "cpu.max"].map(|name| self.0.join(name)).into_iter().find(|file| file.exists())
    }

    fn limit(&self, percent: u32) {
        fs::write(self.quota_file().unwrap(), (percent * 1000).to_string()).unwrap();
    }

    fn exec(&self, fixture: &ExecFixture, options: &[&str], line: &str) -> Agent {
        let enter = format!(r#"echo $$ >{}/cgroup.procs && exec "$0" "$@""#, self.0.display());
        fixture.launch("one", options, line).wrapped_in("sh", &["-c", &enter]).start()
    }
}

impl Drop for CpuGroup {
    fn drop(&mut self) {
        eventually("the group is empty", || fs::remove_dir(&self.0).is_ok() || !self.0.exists());
    }
}

#[test]
#[ignore = "tier 2"]
fn work_is_reniced_only_under_unshared_cpu_quota() {
    let usual = stdout_of(&mut Command::new("nice"));
    for isolation in isolation_modes() {
        let Some(group) = CpuGroup::new("nice") else { return };
        let first_nice = || {
            let fixture = ExecFixture::new(LONG_TTL);
            let agent = group.exec(&fixture, &isolation, PRINT_NICE);
            fixture.wait_for_file("later");
            agent.terminate();
            fixture.read_file("first").trim().to_owned()
        };
        assert_eq!(first_nice(), usual.trim(), "without a quota");
        group.limit(100);
        assert_eq!(first_nice(), lowered_nice());
        let other_process = Process(Command::new("sleep").arg("600").spawn().unwrap());
        fs::write(group.0.join("cgroup.procs"), other_process.0.id().to_string()).unwrap();
        assert_eq!(first_nice(), usual.trim(), "next to a stranger");
    }
}

#[test]
#[ignore = "tier 2"]
fn cpu_quota_set_after_start_renices_work() {
    for isolation in isolation_modes() {
        let Some(group) = CpuGroup::new("resize") else { return };
        let fixture = ExecFixture::new(LONG_TTL);
        let agent = group.exec(&fixture, &isolation, PRINT_NICE);
        fixture.wait_for_file("later");
        group.limit(100);
        eventually("the priority is lowered", || {
            fixture.read_file("later").trim().ends_with(&lowered_nice())
        });
        agent.terminate();
    }
}

#[test]
#[ignore = "tier 2"]
fn voter_timeout_log_mentions_cpu_throttling() {
    let Some(group) = CpuGroup::new("log") else { return };
    let fixture = ExecFixture::new(LONG_TTL);
    let agent = group.exec(&fixture, &PROCESS_GROUP, "echo >begun; while :; do :; done");
    fixture.wait_for_file("begun");
    group.limit(5);
    fixture.voters.stop(0..3);
    eventually("the work is stopped", || count(&agent.log(), "stopping the work") > 0);
    fixture.voters.resume(0..3);
    group.limit(100);
    let (_, log) = agent.terminate();
    for message in ["voter error", "fewer than a quorum"] {
        assert!(log_lines(&log, message)[0].to_string().contains("CPU throttling"), "{log}");
    }
}

#[test]
#[ignore = "tier 2"]
fn throttled_exec_skips_stop_grace_after_late_wakeup() {
    let Some(group) = CpuGroup::new("late") else { return };
    let mut fixture = ExecFixture::new(LONG_TTL);
    fixture.grace = Duration::from_secs(4);
    let agent = group.exec(&fixture, &PROCESS_GROUP, "trap '' TERM; echo >begun; while :; do :; done");
    fixture.wait_for_file("begun");
    fixture.wait_for_renewal("one");
    // A suspension stands in for the scheduler, whose delays cannot be ordered.
    send_signal(elector(&agent), Signal::SIGSTOP);
    fixture.voters.stop(0..3);
    group.limit(5);
    let after_soft = fixture.lease_deadline("one").unwrap().saturating_sub(Duration::from_secs(3));
    eventually("the soft deadline has passed", || boot_time() > after_soft);
    group.limit(100);
    send_signal(elector(&agent), Signal::SIGCONT);
    eventually("the work has ended", || count(&agent.log(), "command ended") == 1);
    fixture.voters.resume(0..3);
    let (_, log) = agent.terminate();
    assert_eq!(count(&log, "killed the work without its stop grace"), 1, "{log}");
}

#[test]
#[ignore = "tier 2"]
fn one_process_scan_renices_all_commands_of_election_set() {
    for is_limited_later in [false, true] {
        let Some(group) = CpuGroup::new("set") else { return };
        let fixture = ExecFixture::new(LONG_TTL);
        let names = ["orders", "a", "b"];
        if !is_limited_later {
            group.limit(100);
        }
        let line = "while :; do nice >>$QUORATE_ELECTION; sleep 0.1; done";
        let agent = group.exec(&fixture, &["--election=a", "--election=b"], line);
        eventually("all commands run", || names.iter().all(|name| !fixture.read_file(name).is_empty()));
        group.limit(100);
        for name in names {
            assert!(is_limited_later || fixture.read_file(name).starts_with(&lowered_nice()));
            eventually("the priority is lowered", || {
                fixture.read_file(name).trim().ends_with(&lowered_nice())
            });
        }
        let (_, log) = agent.terminate();
        assert_eq!(count(&log, "lowering the priority"), 1, "{log}");
    }
}
