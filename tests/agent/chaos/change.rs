//! A change from five voters to three, or back, that a storm hits once it has begun. Locks are taken meanwhile.

use std::process::{Command, Stdio};

use quorate_testkit::candidate::{Launch, eventually, field};
use quorate_testkit::lockers::{Holds, Locker};
use quorate_testkit::process::{Process, quorate, said};

use crate::chaos::faults::{Count, Rng};
use crate::chaos::world::{CANDIDATES, TTL, VOTERS, World};

const FEWER: usize = 3;

pub struct Change {
    /// `None` if it was killed.
    command: Option<Process>,
    lockers: [Locker; 2],
}

impl Change {
    /// Returns when the first voter is marked. Half of the commands are killed then, so that both lists decide for the
    /// whole storm.
    pub fn begin(world: &mut World, holds: &Holds, rng: &mut Rng, count: &mut Count) -> Self {
        (world.former, world.present) = (world.present, VOTERS + FEWER - world.present);
        world.has_changed_voters = true;
        for new in &world.voters[world.former..] {
            new.server.command(&["FLUSHALL"]).unwrap();
        }
        restart_candidates(world);
        let locker =
            |identity| Locker::start(world.with_former(Launch::agent(identity, world.urls(), TTL)), holds);
        let lockers = ["locker-0", "locker-1"].map(locker);
        holds.go_on();
        let value = || field(&world.voters[0].server, ":voters");
        let before = value();
        let command = Process(command(world).stdout(Stdio::null()).spawn().unwrap());
        eventually("the change begins", || value() != before);
        let command = (rng.below(2) == 0).then_some(command);
        let kind =
            if command.is_some() { "changes of the voters" } else { "changes of the voters, command killed" };
        *count.entry(kind).or_default() += 1;
        Self { command, lockers }
    }

    /// After the storm. Leaves the candidates with only the new list.
    pub fn finish(self, world: &mut World, holds: &Holds) {
        match self.command {
            Some(mut command) => assert!(command.wait().unwrap().success()),
            None => drop(said(&mut command(world))),
        }
        holds.go_on();
        drop(self.lockers);
        holds.check();
        world.former = 0;
        restart_candidates(world);
    }
}

fn restart_candidates(world: &mut World) {
    for candidate in 0..CANDIDATES {
        world.end(candidate, true);
        world.start(candidate);
    }
}

fn command(world: &World) -> Command {
    let ttl = format!("--ttl={}ms", TTL.as_millis());
    let mut command = quorate(&["change-voters", "--yes", "--timeout=2m", &ttl], world.urls());
    command.args(world.former_voters().map(|voter| format!("--former-voter={voter}")));
    command
}
