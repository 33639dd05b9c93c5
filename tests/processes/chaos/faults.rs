//! Faults of voters, candidates and the network between them: drawn from a seed, each with an end.
//!
//! Between two calm periods at most a minority of each list loses its data, unless all are reset, and the
//! wall clock of one voter at a time is wrong. More than that is safe only with correct clocks
//! (docs/reference/guarantees.md), and is simulated.

use std::collections::BTreeMap;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{boot_time, eventually, since};

use crate::chaos::fixture::{CANDIDATES, ChaosFixture, TTL, VOTERS};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    VoterKilled { voter: usize, memory_is_lost: bool },
    VoterStopped { voter: usize },
    VoterFlushed { voter: usize },
    LeaseDeleted { voter: usize },
    VoterClockStepped { voter: usize, seconds: i64 },
    VoterFailedOver { voter: usize },
    VoterSlowed { voter: usize, ms: u64 },
    ConnectionsReset { voter: usize },
    ResetTried { candidate: usize },
    CandidateKilled { candidate: usize },
    CandidateEnded { candidate: usize },
    CandidateStopped { candidate: usize },
    CandidateClockStepped { candidate: usize, seconds: i64 },
    WayCut { candidate: usize, voter: usize, there: bool, back: bool },
    CandidateIsolated { candidate: usize },
}

impl Fault {
    fn kind(self) -> &'static str {
        match self {
            Self::VoterKilled { memory_is_lost: true, .. } => "voters killed, restarted empty",
            Self::VoterKilled { .. } => "voters killed, restarted with their data",
            Self::VoterStopped { .. } => "voters stopped",
            Self::VoterFlushed { .. } => "voters flushed",
            Self::LeaseDeleted { .. } => "lease keys deleted",
            Self::VoterClockStepped { .. } => "voters' clocks stepped",
            Self::VoterFailedOver { .. } => "voters failed over to a stale replica, and back",
            Self::VoterSlowed { .. } => "ways to a voter slowed",
            Self::ConnectionsReset { .. } => "connections of a voter reset",
            Self::ResetTried { .. } => "`quorate reset` while candidates run",
            Self::CandidateKilled { .. } => "candidates killed",
            Self::CandidateEnded { .. } => "candidates ended",
            Self::CandidateStopped { .. } => "candidates stopped",
            Self::CandidateClockStepped { .. } => "candidates' clocks stepped",
            Self::WayCut { there: true, back: true, .. } => "ways cut",
            Self::WayCut { .. } => "ways cut in one direction",
            Self::CandidateIsolated { .. } => "candidates cut off from all voters",
        }
    }

    /// Faults with the same key are never active at the same time.
    fn conflict_key(self) -> usize {
        match self {
            Self::VoterKilled { voter, .. }
            | Self::VoterStopped { voter }
            | Self::VoterFlushed { voter }
            | Self::LeaseDeleted { voter }
            | Self::VoterFailedOver { voter } => voter,
            // One at a time.
            Self::VoterClockStepped { .. } => 100,
            Self::ResetTried { .. } => 101,
            Self::VoterSlowed { voter, .. } | Self::ConnectionsReset { voter } => 130 + voter,
            Self::CandidateKilled { candidate }
            | Self::CandidateEnded { candidate }
            | Self::CandidateStopped { candidate } => VOTERS + candidate,
            Self::CandidateClockStepped { candidate, .. } => 110 + candidate,
            Self::WayCut { candidate, .. } | Self::CandidateIsolated { candidate } => 120 + candidate,
        }
    }

    pub fn begin(self, fixture: &mut ChaosFixture, count: &mut FaultCounts) {
        println!("{:>9.3} s  {self:?}", boot_time().as_secs_f64());
        *count.entry(self.kind()).or_default() += 1;

        match self {
            Self::VoterKilled { voter, memory_is_lost } => {
                let server = &mut fixture.voters[voter].server;
                if !memory_is_lost {
                    // A replica that has just attached makes it save already.
                    eventually("it saves", || server.command(&["SAVE"]).is_ok());
                }
                server.kill();
            }
            Self::VoterStopped { voter } => fixture.voters[voter].server.suspend().unwrap(),
            Self::VoterFlushed { voter } => {
                drop(fixture.voters[voter].server.command(&["FLUSHALL"]).unwrap());
            }
            Self::LeaseDeleted { voter } => {
                drop(fixture.voters[voter].server.command(&["DEL", "quorate:{orders}:lease"]).unwrap());
            }
            Self::VoterClockStepped { voter, seconds } => {
                fixture.voters[voter].wall_clock.step(seconds * 1_000_000);
            }
            Self::VoterFailedOver { voter } => fixture.voters[voter].fail_over(),
            Self::VoterSlowed { voter, ms } => fixture.voters[voter].address.delay(Duration::from_millis(ms)),
            Self::ConnectionsReset { voter } => fixture.voters[voter].address.reset(),
            Self::ResetTried { candidate } => fixture.begin_reset(candidate),
            Self::CandidateKilled { candidate } => fixture.stop_candidate(candidate, false),
            Self::CandidateEnded { candidate } => fixture.stop_candidate(candidate, true),
            Self::CandidateStopped { candidate } => fixture.signal(candidate, Signal::SIGSTOP),
            Self::CandidateClockStepped { candidate, seconds } => {
                fixture.candidates[candidate].wall_clock.step(seconds * 1_000_000);
            }
            Self::WayCut { candidate, voter, there, back } => fixture.cut(candidate, voter, there, back),
            Self::CandidateIsolated { candidate } => {
                (0..VOTERS).for_each(|voter| fixture.cut(candidate, voter, true, true));
            }
        }
    }

    pub fn end(self, fixture: &mut ChaosFixture) {
        match self {
            Self::VoterKilled { voter, memory_is_lost } => {
                fixture.restart(voter, if memory_is_lost { RestartData::Empty } else { RestartData::Saved });
            }
            Self::VoterStopped { voter } => fixture.voters[voter].server.resume().unwrap(),
            Self::VoterFlushed { .. } | Self::LeaseDeleted { .. } | Self::ConnectionsReset { .. } => {}
            Self::VoterFailedOver { voter } => fixture.voters[voter].fail_back(),
            Self::VoterSlowed { voter, .. } => fixture.voters[voter].address.delay(Duration::ZERO),
            Self::ResetTried { .. } => drop(fixture.end_reset()),
            Self::VoterClockStepped { voter, seconds } => {
                fixture.voters[voter].wall_clock.step(-seconds * 1_000_000);
            }
            Self::CandidateKilled { candidate } | Self::CandidateEnded { candidate } => {
                fixture.start(candidate);
            }
            Self::CandidateStopped { candidate } => fixture.signal(candidate, Signal::SIGCONT),
            Self::CandidateClockStepped { candidate, seconds } => {
                fixture.candidates[candidate].wall_clock.step(-seconds * 1_000_000);
            }
            Self::WayCut { candidate, voter, there, back } => fixture.repair(candidate, voter, there, back),
            Self::CandidateIsolated { candidate } => {
                (0..VOTERS).for_each(|voter| fixture.repair(candidate, voter, true, true));
            }
        }
    }
}

/// A seeded, deterministic random number generator.
pub struct Rng(u64);

impl Rng {
    pub fn of_seed(seed: u64) -> Self {
        Self(seed)
    }

    /// `SplitMix64`.
    pub fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((z ^ (z >> 31)) >> 1).unwrap() % bound
    }

    fn fault(&mut self, losing_data: [usize; 2]) -> Fault {
        let candidate = self.below(CANDIDATES);
        let voter = self.below(VOTERS);
        let data_loss_voter = losing_data[self.below(2)];
        let seconds = [-3600, -30, -1, 1, 30, 3600][self.below(6)];
        let (there, back) = [(true, false), (false, true), (true, true)][self.below(3)];

        match self.below(19) {
            0 => Fault::VoterKilled { voter: data_loss_voter, memory_is_lost: true },
            1 => Fault::VoterKilled { voter: data_loss_voter, memory_is_lost: false },
            2 => Fault::VoterFlushed { voter: data_loss_voter },
            3 | 4 => Fault::VoterStopped { voter },
            5 => Fault::LeaseDeleted { voter },
            6 => Fault::VoterClockStepped { voter, seconds },
            7 => Fault::CandidateKilled { candidate },
            8 => Fault::CandidateEnded { candidate },
            9 | 10 => Fault::CandidateStopped { candidate },
            11 => Fault::CandidateClockStepped { candidate, seconds },
            12 => Fault::CandidateIsolated { candidate },
            13 | 14 => Fault::VoterFailedOver { voter: data_loss_voter },
            15 => Fault::VoterSlowed { voter, ms: [1, 20, 80, 300][self.below(4)] },
            16 => Fault::ConnectionsReset { voter },
            17 => Fault::ResetTried { candidate },
            _ => Fault::WayCut { candidate, voter, there, back },
        }
    }

    fn duration(&mut self, min: Duration, max: Duration) -> Duration {
        let span = usize::try_from(max.saturating_sub(min).as_millis()).unwrap();
        min + Duration::from_millis(u64::try_from(self.below(span)).unwrap())
    }
}

/// The number of injected faults of each kind.
pub type FaultCounts = BTreeMap<&'static str, usize>;

/// Injects faults for a while, several at a time, and ends them all.
///
/// The order follows a planned time and not the clock. So a slow machine makes a storm longer, and leaves out
/// no fault.
pub fn storm(fixture: &mut ChaosFixture, rng: &mut Rng, duration: Duration, count: &mut FaultCounts) {
    let first = rng.below(VOTERS);
    let losing_data = [first, if fixture.fewest_voters() == VOTERS { (first + 1) % VOTERS } else { first }];

    let mut active_faults: Vec<(Duration, Fault)> = Vec::new();
    let mut planned = Duration::ZERO;
    let mut next_fault = Duration::ZERO;

    while planned < duration {
        let begun = boot_time();
        active_faults.extract_if(.., |(ends, _)| *ends <= planned).for_each(|(_, fault)| fault.end(fixture));
        if planned == next_fault {
            let fault = rng.fault(losing_data);
            let ends = planned + rng.duration(TTL / 20, 2 * TTL);
            next_fault += rng.duration(TTL / 20, TTL / 2);
            // The command of a change is not a candidate that a reset would see.
            let is_allowed = fixture.former == 0 || !matches!(fault, Fault::ResetTried { .. });
            if is_allowed
                && active_faults.iter().all(|(_, other)| other.conflict_key() != fault.conflict_key())
            {
                fault.begin(fixture, count);
                active_faults.push((ends, fault));
            }
        }

        let next = active_faults.iter().map(|(ends, _)| *ends).fold(next_fault.min(duration), Duration::min);
        std::thread::sleep(next.saturating_sub(planned + since(begun)));
        planned = next;
    }

    for (_, fault) in active_faults {
        fault.end(fixture);
    }
}

/// Faults that take out the leader without a handover, and leave a bare majority of the voters.
pub fn outage(rng: &mut Rng, leader: usize, voters: usize) -> Vec<Fault> {
    let first = rng.below(voters);
    let minority = (0..voters / 2).map(|nth| Fault::VoterStopped { voter: (first + nth) % voters });
    let of_leader = match rng.below(3) {
        0 => Fault::CandidateKilled { candidate: leader },
        1 => Fault::CandidateStopped { candidate: leader },
        _ => Fault::CandidateIsolated { candidate: leader },
    };
    minority.chain([of_leader]).collect()
}
