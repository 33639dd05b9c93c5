//! What can go wrong, within the limits of docs/reference/guarantees.md.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use tokio::time::sleep;
use tracing::info;

use crate::addresses::Side;
use crate::network::{LinkFault, Links};
use crate::time::{self, random_duration_ms};
use crate::world::World;

const SERVER_ERRORS: [&str; 3] = ["LOADING the data", "BUSY with a script", "MISCONF the disk is full"];

/// One fault. A number is that of a voter, or that of a host. A fault of a voter hits its spare server, too.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// Of the network.
    Link(Links, LinkFault),
    /// The voter is down, and comes back with this data.
    VoterRestart(usize, RestartData),
    /// The voter answers scripts with this error.
    VoterError(usize, &'static str),
    /// The voter's clock is ahead by so many microseconds.
    VoterClockStep(usize, i64),
    /// The voter loses its scripts.
    ScriptFlush(usize),
    /// The voter's spare server gets a copy of its data, as a replica that is promoted.
    Promotion(usize),
    /// New connections on these links lead to the spare server. Open ones stay where they are.
    AddressMove(Links),
    /// The voter's old server stops for good.
    OldServerStop(usize),
    /// The processes of the host do not run.
    Stall(usize),
    /// The messages between the host's agent and its clients are held.
    ClientsCutOff(usize),
    /// The processes of the host are killed.
    Kill(usize),
    /// They are asked to end.
    Shutdown(usize),
}

/// What a voter has after a restart.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum RestartData {
    /// All.
    Kept,
    /// What it has last saved.
    Older,
    /// Nothing.
    Lost,
}

impl Fault {
    pub(crate) const KINDS: usize = 13;

    /// One of each kind. Faults of the network hit `links`, and the others this host or voter.
    pub(crate) fn random_of_each_kind(
        world: &World,
        rng: &mut Rng,
        links: Links,
        host: usize,
        voter: usize,
    ) -> [Self; Self::KINDS] {
        let max_step_us = i64::try_from(world.scaled(Duration::from_secs(2)).as_micros()).unwrap();
        [
            Self::Link(links, LinkFault::Slow(world.scaled(random_duration_ms(rng, 64..1000)))),
            Self::Link(links, LinkFault::RequestsHeld),
            Self::Link(links, LinkFault::ResponsesHeld),
            Self::Link(links, LinkFault::Partition),
            Self::Link(links, LinkFault::Reset),
            Self::Link(links, LinkFault::Forgotten),
            Self::VoterRestart(
                voter,
                rng.choice([RestartData::Kept, RestartData::Older, RestartData::Lost]).unwrap(),
            ),
            Self::VoterError(voter, rng.choice(SERVER_ERRORS).unwrap()),
            Self::VoterClockStep(voter, rng.i64(-max_step_us..max_step_us)),
            Self::ScriptFlush(voter),
            Self::Stall(host),
            Self::Kill(host),
            Self::Shutdown(host),
        ]
    }

    /// The only host that it hits. `None` if all hosts feel it.
    pub(crate) fn host(self) -> Option<usize> {
        match self {
            Self::Link(links, _) | Self::AddressMove(links) => links.host,
            Self::Stall(host) | Self::ClientsCutOff(host) | Self::Kill(host) | Self::Shutdown(host) => {
                Some(host)
            }
            Self::VoterRestart(..)
            | Self::VoterError(..)
            | Self::VoterClockStep(..)
            | Self::ScriptFlush(_)
            | Self::Promotion(_)
            | Self::OldServerStop(_) => None,
        }
    }

    /// Begins now. A fault that takes no time, such as a kill, ignores `duration`. A repaired world gets no
    /// more faults.
    pub fn inject(self, world: &Arc<World>, duration: Duration) {
        if world.repaired.is_cancelled() {
            return;
        }
        let is_instant = matches!(
            self,
            Self::Link(_, LinkFault::Forgotten)
                | Self::Promotion(_)
                | Self::OldServerStop(_)
                | Self::ScriptFlush(_)
                | Self::Kill(_)
                | Self::Shutdown(_)
        );
        let duration = if is_instant { Duration::from_millis(1) } else { duration };
        let until = time::now() + duration;
        info!("fault for {duration:?}: {self:?}");
        world.history().faults.push((time::now()..until, self));
        self.begin(world, until);
        let world = Arc::clone(world);
        tokio::spawn(async move {
            world.repaired.run_until_cancelled(sleep(duration)).await;
            self.end(&world);
        });
    }

    fn begin(self, world: &World, until: Duration) {
        match self {
            Self::Link(links, fault) => world.network.begin_fault(links, fault),
            Self::VoterRestart(voter, _) => world.network.begin_fault(links_of(voter), LinkFault::Reset),
            Self::VoterError(voter, error) => {
                world.servers_of(voter).for_each(|mut one| one.error = Some(error));
            }
            Self::VoterClockStep(voter, by) => world.servers_of(voter).for_each(|mut one| one.ahead_us = by),
            Self::ScriptFlush(voter) => world.servers_of(voter).for_each(|mut one| one.flush_scripts()),
            Self::Promotion(voter) => world.promote_spare(voter),
            Self::OldServerStop(voter) => world.network.stop_server(voter, Side::Old),
            Self::Stall(host) => world.processes_on(host).iter().for_each(|one| one.stall_until(until)),
            // Clients read these faults in the history.
            Self::ClientsCutOff(_) | Self::AddressMove(_) => {}
            Self::Kill(host) => world.processes_on(host).iter().for_each(|one| world.end(one, true)),
            Self::Shutdown(host) => world.processes_on(host).iter().for_each(|one| one.shutdown.cancel()),
        }
    }

    fn end(self, world: &World) {
        match self {
            Self::Link(links, fault) => world.network.end_fault(links, fault),
            Self::VoterRestart(voter, data) => {
                world.restart_voter(voter, data);
                world.network.end_fault(links_of(voter), LinkFault::Reset);
            }
            Self::VoterError(voter, _) => world.servers_of(voter).for_each(|mut one| one.error = None),
            Self::VoterClockStep(voter, _) => world.servers_of(voter).for_each(|mut one| one.ahead_us = 0),
            Self::ScriptFlush(_)
            | Self::Promotion(_)
            | Self::AddressMove(_)
            | Self::OldServerStop(_)
            | Self::Stall(_)
            | Self::ClientsCutOff(_)
            | Self::Kill(_)
            | Self::Shutdown(_) => {}
        }
    }
}

/// Between this voter and all hosts.
#[must_use]
pub fn links_of(voter: usize) -> Links {
    Links { host: None, voter: Some(voter) }
}
