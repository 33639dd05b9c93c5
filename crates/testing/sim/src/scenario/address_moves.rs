//! Moves the address of a voter to its spare server, while processes end and start.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::join_all;
use quorate_proto::TrustServers;
use tokio::time::{sleep, timeout};

use super::{FAULT_PERIOD, fault_period_remaining, random_fault_duration};
use crate::faults::Fault;
use crate::network::Links;
use crate::time::{self, NEVER, random_duration_ms};
use crate::world::World;

/// A run with a move lasts so much longer at any TTL, because processes follow only after a minute.
const FOLLOWING_TIME: Duration = Duration::from_secs(70);
/// A holder on the spare server follows so much later if the move is undone, because the first has older data.
const RETURNING_TIME: Duration = Duration::from_mins(9);

/// What a seed has drawn for its move.
#[derive(Clone, Copy, Debug)]
pub(super) struct Move {
    /// The voter that moves, if it is one of several. Otherwise any number of the first voters move.
    pub(super) one_of_several: Option<usize>,
    target: Target,
    spread: Spread,
    ending: Ending,
    /// No other fault hits links or voters.
    pub(super) is_alone: bool,
}

/// What the spare server has.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Target {
    Empty,
    Copy,
    TrustedCopy(TrustServers),
}

/// How some hosts learn of the move. The others do at once.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Spread {
    AtOnce,
    Late,
    /// Later than caches are expected to be, by up to five minutes.
    VeryLate(Duration),
    Flapping,
    /// Those hosts have a second address, which stays.
    Never,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Ending {
    BothStayUp,
    Undone,
    OldServerStops,
}

impl Move {
    pub(super) fn random(rng: &mut Rng) -> Self {
        use Ending::{BothStayUp, OldServerStops, Undone};
        use Spread::{AtOnce, Flapping, Late, Never};
        let trust = rng.choice([TrustServers::Data, TrustServers::All]).unwrap();
        let target =
            rng.choice([Target::Empty, Target::Empty, Target::Copy, Target::TrustedCopy(trust)]).unwrap();
        let spread = rng.choice([AtOnce, AtOnce, Late, Late, Flapping, Never]).unwrap();
        let ending = rng.choice([BothStayUp, BothStayUp, Undone, OldServerStops]).unwrap();
        Self {
            one_of_several: None,
            target,
            spread,
            // Hosts that never move would be left without a server, or on their own for good.
            ending: if spread == Never { Undone } else { ending },
            // A trusted server must not go back to older data.
            is_alone: matches!(target, Target::TrustedCopy(_)) || rng.bool(),
        }
    }

    /// One of so many voters moves to a server without a floor, and nothing else fails.
    pub(super) fn of_one_voter(voters: usize, rng: &mut Rng) -> Self {
        let usual = Self::random(rng);
        let very_late = Spread::VeryLate(random_duration_ms(rng, 60_000..300_000));
        Self {
            one_of_several: Some(rng.usize(..voters)),
            target: rng.choice([Target::Empty, Target::Copy]).unwrap(),
            spread: if rng.u8(..6) == 0 { very_late } else { usual.spread },
            is_alone: true,
            ..usual
        }
    }

    /// How much longer than usual the run has to last.
    pub(super) fn extra_time(self) -> Duration {
        FOLLOWING_TIME + self.unusual_delay()
    }

    /// How much longer than usual it may take until all holders use one server.
    pub(super) fn max_extra_time(self) -> Duration {
        self.extra_time() + RETURNING_TIME * u32::from(self.ending == Ending::Undone)
    }

    fn unusual_delay(self) -> Duration {
        if let Spread::VeryLate(delay) = self.spread { delay } else { Duration::ZERO }
    }

    /// To be called before any process starts.
    pub(super) fn start(self, world: &Arc<World>, hosts: usize) {
        if let Target::TrustedCopy(trust) = self.target {
            world.trust_servers(trust);
        }
        tokio::spawn(self.run(Arc::clone(world), hosts));
    }

    async fn run(self, world: Arc<World>, hosts: usize) {
        let mut rng = world.rng();
        sleep(world.scaled(FAULT_PERIOD.start + Duration::from_millis(rng.u64(10_000..40_000)))).await;
        if rng.bool() {
            let _ = timeout(world.ttl(), world.critical_moments.notified()).await;
        }
        let first_voters = 0..rng.usize(1..=world.voters.len());
        let voters = self.one_of_several.map_or(first_voters, |voter| voter..voter + 1);
        for voter in voters.clone().filter(|_| self.target != Target::Empty) {
            Fault::Promotion(voter).inject(&world, Duration::ZERO);
        }
        tokio::spawn(restart_processes(Arc::clone(&world), hosts, self.unusual_delay()));

        let lasts = if self.ending == Ending::Undone {
            random_fault_duration(&world, &mut rng, 1000..80_000)
        } else {
            NEVER
        };
        let moves = (0..=hosts).map(|host| {
            let spread = if rng.bool() { self.spread } else { Spread::AtOnce };
            let links = voters.clone().map(|voter| Links { host: Some(host), voter: Some(voter) });
            move_for_host(&world, links.collect(), spread, lasts)
        });
        let moves = join_all(moves);
        let stopping = async {
            if self.ending == Ending::OldServerStops {
                sleep(random_fault_duration(&world, &mut rng, 500..60_000)).await;
                voters.clone().for_each(|voter| Fault::OldServerStop(voter).inject(&world, NEVER));
            }
        };
        tokio::join!(moves, stopping);
    }
}

/// Unless it is very late, each address settles within the unrest, and within the minute that caches may take.
async fn move_for_host(world: &Arc<World>, links: Vec<Links>, spread: Spread, lasts: Duration) {
    let mut rng = world.rng();
    let inject = |duration| links.iter().for_each(|&one| Fault::AddressMove(one).inject(world, duration));
    let mut unsettled = random_duration_ms(&mut rng, 500..55_000).min(fault_period_remaining(world));
    match spread {
        Spread::AtOnce => {}
        Spread::Never => return,
        Spread::Late => sleep(unsettled).await,
        Spread::VeryLate(delay) => sleep(delay).await,
        Spread::Flapping => {
            while !unsettled.is_zero() {
                let period = random_duration_ms(&mut rng, 200..20_000).min(unsettled);
                inject(period / 2);
                sleep(period).await;
                unsettled -= period;
            }
        }
    }
    inject(lasts);
}

/// Only a process that starts, or has lost its connection, uses the new address by itself.
/// Restarts go on for `delay` after the unrest.
async fn restart_processes(world: Arc<World>, hosts: usize, delay: Duration) {
    let mut rng = world.rng();
    let max_rest_ms = rng.choice([20_000, 60_000, 200_000]).unwrap();
    let end = world.scaled(FAULT_PERIOD.end) + delay;
    loop {
        sleep(world.scaled(random_duration_ms(&mut rng, max_rest_ms / 100..max_rest_ms))).await;
        if time::now() >= end {
            return;
        }
        let host = rng.usize(..hosts);
        let fault = if rng.u8(..4) == 0 { Fault::Kill(host) } else { Fault::Shutdown(host) };
        fault.inject(&world, Duration::ZERO);
    }
}
