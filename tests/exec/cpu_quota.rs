//! Under a CPU quota, busy work must not starve the candidate.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, boot, count, eventually, lines};
use quorate_testkit::not_tested;
use quorate_testkit::process::{Process, said};

use crate::STEADY;
use crate::harness::{GROUP, Stage, elector, send, shelters};

const PRINT_NICE: &str = "nice >first; while sleep 0.1; do nice >>later; done";

fn lowered() -> String {
    said(&mut Command::new("nice")).trim().parse::<i32>().unwrap().max(10).to_string()
}

/// A control group with the CPU controller, which is removed with this.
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

    fn exec(&self, stage: &Stage, options: &[&str], line: &str) -> Agent {
        let enter = format!(r#"echo $$ >{}/cgroup.procs && exec "$0" "$@""#, self.0.display());
        stage.launch("one", options, line).under("sh", &["-c", &enter]).start()
    }
}

impl Drop for CpuGroup {
    fn drop(&mut self) {
        eventually("the group is empty", || fs::remove_dir(&self.0).is_ok() || !self.0.exists());
    }
}

#[test]
#[ignore = "needs root"]
fn the_work_gets_a_low_priority_only_under_a_quota_that_no_stranger_shares() {
    let usual = said(&mut Command::new("nice"));
    for shelter in shelters() {
        let Some(group) = CpuGroup::new("nice") else { return };
        let first_nice = || {
            let stage = Stage::new(STEADY);
            let agent = group.exec(&stage, &shelter, PRINT_NICE);
            stage.settled("later");
            agent.end();
            stage.text("first").trim().to_owned()
        };
        assert_eq!(first_nice(), usual.trim(), "without a quota");
        group.limit(100);
        assert_eq!(first_nice(), lowered());
        let stranger = Process(Command::new("sleep").arg("600").spawn().unwrap());
        fs::write(group.0.join("cgroup.procs"), stranger.0.id().to_string()).unwrap();
        assert_eq!(first_nice(), usual.trim(), "next to a stranger");
    }
}

#[test]
#[ignore = "needs root"]
fn a_quota_that_is_set_later_counts_too() {
    for shelter in shelters() {
        let Some(group) = CpuGroup::new("resize") else { return };
        let stage = Stage::new(STEADY);
        let agent = group.exec(&stage, &shelter, PRINT_NICE);
        stage.settled("later");
        group.limit(100);
        eventually("the priority is lowered", || stage.text("later").trim().ends_with(&lowered()));
        agent.end();
    }
}

#[test]
#[ignore = "needs root"]
fn a_throttled_candidate_names_its_cpu_limit_when_requests_time_out() {
    let Some(group) = CpuGroup::new("log") else { return };
    let stage = Stage::new(STEADY);
    let agent = group.exec(&stage, &GROUP, "echo >begun; while :; do :; done");
    stage.settled("begun");
    group.limit(5);
    stage.voters.stop(0..3);
    eventually("the work is stopped", || count(&agent.log(), "stopping the work") > 0);
    stage.voters.resume(0..3);
    group.limit(100);
    let (_, log) = agent.end();
    for message in ["voter error", "fewer than a quorum"] {
        assert!(lines(&log, message)[0].to_string().contains("CPU throttling"), "{log}");
    }
}

#[test]
#[ignore = "needs root"]
fn a_throttled_exec_that_wakes_late_kills_at_once() {
    let Some(group) = CpuGroup::new("late") else { return };
    let mut stage = Stage::new(STEADY);
    stage.grace = Duration::from_secs(4);
    let agent = group.exec(&stage, &GROUP, "trap '' TERM; echo >begun; while :; do :; done");
    stage.settled("begun");
    stage.renewed("one");
    // A suspension stands in for the scheduler, whose delays cannot be ordered.
    send(elector(&agent), Signal::SIGSTOP);
    stage.voters.stop(0..3);
    group.limit(5);
    let after_soft = stage.until("one").unwrap().saturating_sub(Duration::from_secs(3));
    eventually("the soft deadline has passed", || boot() > after_soft);
    group.limit(100);
    send(elector(&agent), Signal::SIGCONT);
    eventually("the work has ended", || count(&agent.log(), "command ended") == 1);
    stage.voters.resume(0..3);
    let (_, log) = agent.end();
    assert_eq!(count(&log, "killed the work without its stop grace"), 1, "{log}");
}

#[test]
#[ignore = "needs root"]
fn one_scan_lowers_the_priority_of_all_commands_of_a_set() {
    for is_limited_later in [false, true] {
        let Some(group) = CpuGroup::new("set") else { return };
        let stage = Stage::new(STEADY);
        let names = ["orders", "a", "b"];
        if !is_limited_later {
            group.limit(100);
        }
        let line = "while :; do nice >>$QUORATE_ELECTION; sleep 0.1; done";
        let agent = group.exec(&stage, &["--election=a", "--election=b"], line);
        eventually("all commands run", || names.iter().all(|name| !stage.text(name).is_empty()));
        group.limit(100);
        for name in names {
            assert!(is_limited_later || stage.text(name).starts_with(&lowered()));
            eventually("the priority is lowered", || stage.text(name).trim().ends_with(&lowered()));
        }
        let (_, log) = agent.end();
        assert_eq!(count(&log, "lowering the priority"), 1, "{log}");
    }
}
