//! The parameters of a simulation.

use quorate_proto::{Mutation, TrustServers};

use super::{Limit, WitnessRules};
use crate::client::Protocol;
use crate::fault_rates::{FaultKind, PerMille};

/// What goes wrong in a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A random mixture of all faults within the protocol's limits.
    Mixed,
    /// One kind of fault.
    Only(FaultKind),
    /// A bad network; each number is per 1000 messages.
    Network {
        /// Lost.
        dropped: PerMille,
        /// Arrive twice.
        duplicated: PerMille,
        /// Take up to three ttl.
        slow: PerMille,
    },
    /// Something beyond the protocol's limits.
    Beyond(Limit),
    /// The leader is cut off, this happens at every voter, and the other candidates start anew.
    AtAllVoters(FaultKind),
}

/// How much of a simulation the trace shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trace {
    /// Nothing.
    Nothing,
    /// Faults, leaderships, and changes of voters.
    Changes,
    /// Observations, too.
    Everything,
}

/// The parameters of a simulation; the same ones give the same simulation.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// The seed of all random numbers.
    pub seed: u64,
    /// N.
    pub voters: usize,
    /// Which protocol.
    pub protocol: Protocol,
    /// Which rule is left out.
    pub planted: Mutation,
    /// What is assumed of the servers. A mixture of faults has only those that the mode bears.
    pub trust: TrustServers,
    /// What goes wrong.
    pub fault: Fault,
    /// Whether a balance decides which candidates campaign, although much of what it knows is wrong.
    pub is_balanced: bool,
    /// Candidates are queued and given turns at random.
    pub has_orders: bool,
    /// The first voter has witnesses, and fails over while its old primary goes on.
    pub witnesses: Option<WitnessRules>,
    /// Whether it ends with the first promise that is broken.
    pub ends_when_broken: bool,
    /// How much the trace shows.
    pub trace: Trace,
}

impl Scenario {
    /// A random mixture of all faults, over the product's core.
    #[must_use]
    pub fn mixed(voters: usize, seed: u64) -> Self {
        Self {
            seed,
            voters,
            protocol: Protocol::Quorate,
            planted: Mutation::none(),
            trust: TrustServers::None,
            fault: Fault::Mixed,
            is_balanced: false,
            has_orders: false,
            witnesses: None,
            ends_when_broken: true,
            trace: Trace::Nothing,
        }
    }
}
