//! A change from five voters to three, or back, that a storm hits once it has begun. Locks are taken
//! meanwhile.

use std::process::{Command, Stdio};

use quorate_testkit::candidate::{Launch, eventually, memory_field};
use quorate_testkit::lockers::{LockHistory, Locker};
use quorate_testkit::process::{Process, quorate, stdout_of};

use crate::chaos::faults::{FaultCounts, Rng};
use crate::chaos::fixture::{CANDIDATES, ChaosFixture, TTL, VOTERS};

const REDUCED_VOTERS: usize = 3;

pub struct VoterChange {
    /// `None` if the command was killed.
    command: Option<Process>,
    lockers: [Locker; 2],
}

impl VoterChange {
    /// Returns when the first voter is marked. Half of the commands are killed then, so that both lists
    /// decide for the whole storm.
    pub fn begin(
        fixture: &mut ChaosFixture,
        holds: &LockHistory,
        rng: &mut Rng,
        count: &mut FaultCounts,
    ) -> Self {
        (fixture.former, fixture.present) = (fixture.present, VOTERS + REDUCED_VOTERS - fixture.present);
        fixture.has_changed_voters = true;
        for new in &fixture.voters[fixture.former..] {
            new.server.command(&["FLUSHALL"]).unwrap();
        }
        restart_candidates(fixture);

        let locker = |identity| {
            Locker::start(fixture.with_former(Launch::agent(identity, fixture.urls(), TTL)), holds)
        };
        let lockers = ["locker-0", "locker-1"].map(locker);
        holds.wait_for_more_locks();

        let value = || memory_field(&fixture.voters[0].server, ":voters");
        let before = value();
        let command = Process(command(fixture).stdout(Stdio::null()).spawn().unwrap());
        eventually("the change begins", || value() != before);

        let command = (rng.below(2) == 0).then_some(command);
        let kind =
            if command.is_some() { "changes of the voters" } else { "changes of the voters, command killed" };
        *count.entry(kind).or_default() += 1;
        Self { command, lockers }
    }

    /// Completes the change after the storm. Leaves the candidates with only the new list.
    pub fn finish(self, fixture: &mut ChaosFixture, holds: &LockHistory) {
        match self.command {
            Some(mut command) => assert!(command.wait().unwrap().success()),
            None => drop(stdout_of(&mut command(fixture))),
        }
        holds.wait_for_more_locks();
        drop(self.lockers);
        holds.check();
        fixture.former = 0;
        restart_candidates(fixture);
    }
}

fn restart_candidates(fixture: &mut ChaosFixture) {
    for candidate in 0..CANDIDATES {
        fixture.stop_candidate(candidate, true);
        fixture.start(candidate);
    }
}

fn command(fixture: &ChaosFixture) -> Command {
    let ttl = format!("--ttl={}ms", TTL.as_millis());
    let mut command = quorate(&["change-voters", "--yes", "--timeout=2m", &ttl], fixture.urls());
    command.args(fixture.former_voters().map(|voter| format!("--former-voter={voter}")));
    command
}
