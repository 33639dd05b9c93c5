//! A leader and a standby, and the ways in which the leadership can end.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::{Agent, Launch, VOTER_NAMES, Voters, boot_time, eventually};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::process::{quorate, stdout_of};
use tempfile::TempDir;

use super::worker::Worker;

pub const SHORT_TTL: Duration = Duration::from_secs(5);
/// The stop grace at [`SHORT_TTL`].
pub const SHORT_PROMISE: Duration = Duration::from_millis(1500);

#[derive(Clone, Copy, Debug)]
pub enum Ending {
    Resign,
    Switchover,
    Pause,
    Sigterm,
    Kill,
    LostQuorum,
}

pub struct Pair {
    /// The leader.
    pub first: Agent,
    pub second: Agent,
    /// Between the leader and the voters.
    network: Vec<Forwarder>,
    voters: Voters,
    folder: TempDir,
}

impl Ending {
    pub const ALL: [Self; 6] =
        [Self::Resign, Self::Switchover, Self::Pause, Self::Sigterm, Self::Kill, Self::LostQuorum];
}

impl Pair {
    pub fn start(ttl: Duration, has_status_files: bool) -> Self {
        Self::start_with(ttl, has_status_files, |_, launch| launch)
    }

    /// `configure` gets the identity and the command line of each candidate.
    pub fn start_with(
        ttl: Duration,
        has_status_files: bool,
        configure: impl Fn(&str, Launch) -> Launch,
    ) -> Self {
        let voters = Voters::warmed_up(3, ttl);
        let network: Vec<_> = voters.servers.iter().map(|server| Forwarder::to(server.port())).collect();
        let folder = tempfile::tempdir().unwrap();
        let start = |identity: &str, urls: Vec<(&str, String)>| {
            let launch = configure(identity, Launch::new(identity, urls, ttl));
            let file = folder.path().join(identity);
            if has_status_files { launch.flag("--status-file", file.to_str().unwrap()) } else { launch }
                .start()
        };

        let first = start("first", VOTER_NAMES.into_iter().zip(network.iter().map(Forwarder::url)).collect());
        eventually("all voters held", || first.holds(3));
        let second = start("second", voters.urls());
        eventually("the standby sees the leader", || second.sees_leader("first"));
        Self { first, second, network, voters, folder }
    }

    pub fn status_file(&self, agent: &Agent) -> PathBuf {
        self.folder.path().join(&agent.identity)
    }

    /// Ends the leadership while its worker acts, and waits for the standby's worker.
    pub fn assert_no_overlap(&self, [former, next]: &[Worker; 2], ending: Ending, gate: &str) {
        eventually("the leader's worker acts", || former.last_action_ends().is_some());
        match ending {
            Ending::Resign => drop(self.first.resign(&[])),
            Ending::Switchover => {
                let dry_run = ["switchover", "--to=second", "--dry-run"];
                eventually("the standby can be chosen", || {
                    self.command(&dry_run).output().unwrap().status.success()
                });
                stdout_of(&mut self.command(&["switchover", "--to=second"]));
            }
            Ending::Pause => {
                stdout_of(&mut self.command(&["pause", "--for=5m"]));
                let paused_at = boot_time();
                assert!(former.last_action_ends() <= Some(paused_at), "{gate}: an action outlasts `pause`");
                // Otherwise it might be elected again.
                self.first.signal(Signal::SIGKILL);
                stdout_of(&mut self.command(&["resume"]));
            }
            Ending::Sigterm => self.first.signal(Signal::SIGTERM),
            Ending::Kill => self.first.signal(Signal::SIGKILL),
            Ending::LostQuorum => self.network.iter().for_each(Forwarder::cut),
        }

        eventually("the next worker acts", || next.first_action_began().is_some());
        let overlap = former.last_action_ends().unwrap().saturating_sub(next.first_action_began().unwrap());
        assert!(overlap.is_zero(), "{gate}, {ending:?}: both workers acted for {overlap:?}");
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = quorate(words, self.voters.urls());
        command.arg("--election=orders");
        command
    }
}
