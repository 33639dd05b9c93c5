//! One check: its time limits, and how it tells two servers apart. It compares data, because `INFO` may be
//! hidden, or differ between the proxies of one server.

use std::time::Duration;

use super::{MAX_ROUND_TRIPS, SLOW_INTERVAL};
use crate::{Instance, Moment, Observation, VoterResponse};

/// The longest pause between two tries for a turn is the TTL divided by this: 200 ms by default.
const TURN_PAUSES_PER_TTL: u32 = 50;

/// A check that is to run now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Check {
    /// Whether the check must first get a [turn](Self::TURN) at the old server (M6).
    pub needs_turn: bool,
    /// The instance of the data behind the open connection, if a poll has shown it.
    pub instance: Option<Instance>,
    /// The TTL of the request that has triggered the check.
    pub ttl: Duration,
    pub(super) patience: Duration,
    /// When the check before this one began.
    pub(super) previous: Moment,
}

/// The outcome of a check.
#[derive(Debug)]
pub enum Finding<C> {
    /// The address leads to the server of the open connection, or to one that could not vote.
    NoMove,
    /// The address leads to another primary.
    Moved {
        /// The check's connection to that primary.
        connection: C,
        /// The instance of the data on the old server.
        ours: Instance,
    },
    /// The check does not know where the address leads.
    Failed(CheckFailure),
}

/// Why a check has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckFailure {
    /// The check has used up its [time](Check::timeout).
    TimedOut,
    /// The login or a certificate was refused, which a quick retry would not change.
    Refused,
    /// Any other error.
    Other,
}

impl Check {
    /// The least time between two checks of one key prefix, so that thousands of holders cannot overload the
    /// server.
    pub const TURN: Duration = Duration::from_millis(10);
    /// How often a check asks for the turn before it gives up.
    pub const TURN_TRIES: u32 = 3;

    /// How long the check may wait for its turn, and then for its finding.
    #[must_use]
    pub fn timeout(&self, round_trip: Duration) -> Duration {
        self.patience + round_trip * MAX_ROUND_TRIPS
    }

    /// For how long a failure of this check is shown: until the next one has ended, if the process needs one.
    #[must_use]
    pub fn failure_lifetime(&self) -> Duration {
        2 * self.ttl.max(SLOW_INTERVAL)
    }

    /// The pause before the next try for a turn.
    #[must_use]
    pub fn turn_pause(&self, random: u8) -> Duration {
        self.ttl / TURN_PAUSES_PER_TTL * u32::from(random) / u32::from(u8::MAX)
    }
}

/// Whether one server cannot have given these three responses in this order: an instance never returns, and its
/// counters never fall. A server that refuses this voter's name, list or mode does not count.
#[must_use]
pub fn is_other_primary(before: &Observation, there: &VoterResponse, after: &Observation) -> bool {
    let counters: [fn(&Observation) -> u64; 3] =
        [|shown| shown.seen.version, |shown| shown.memory.removals, |shown| shown.memory.highest];
    let is_between = |there| counters.iter().all(|of| (of(before)..=of(after)).contains(&of(there)));
    before.memory.instance == after.memory.instance
        && match there {
            VoterResponse::Observed(there) => {
                there.memory.instance != after.memory.instance || !is_between(there)
            }
            _ => matches!(there, VoterResponse::Amnesia),
        }
}
