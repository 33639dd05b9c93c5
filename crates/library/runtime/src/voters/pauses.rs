//! Hooks for the two voter requests that depend on pauses (protocol.md §8). Only the steering crate can read
//! the pauses stored at the voters.

use std::time::Duration;

use quorate_proto::{Candidate, Instance, VoterIndex, VoterList, VoterSet};
use quorate_redis::Reply;

use super::scoped_voter::ScopedVoter;
use crate::work::BoxFuture;

/// The hooks through which the steering crate makes the driver respect paused elections.
pub trait Pauses: Send + Sync {
    /// Whether [`guard`](Self::guard) reads the pauses.
    fn are_read(&self) -> bool;

    /// Wraps the `confirm` request of an attempt, so that it does not succeed if the election may be paused.
    fn guard(
        &self,
        voter: VoterIndex,
        election: &str,
        timeout: Duration,
        confirm: BoxFuture<Reply>,
    ) -> BoxFuture<Reply>;

    /// Copies the pauses to a voter that has lost its data, and then sends `join` to let the voter rejoin.
    fn copy_before_join(
        &self,
        plan: PauseCopyPlan,
        voters: &[ScopedVoter],
        timeout: Duration,
        join: BoxFuture<Reply>,
    ) -> BoxFuture<Reply>;
}

/// The plan for copying the pauses to a voter that has lost its data.
#[derive(Clone, Copy)]
pub struct PauseCopyPlan {
    /// The voter that has lost its data.
    pub target: VoterIndex,
    /// The random id of the target's data, which is new after each data loss. The pauses are copied once per
    /// id.
    pub memory: Instance,
    /// The voter list, which defines the quorums.
    pub list: VoterList,
    /// The reachable voters from which the pauses are read.
    pub sources: VoterSet,
    /// The other voters that already have a floor (a bound on all earlier terms), and therefore store the
    /// pauses.
    pub voters_with_floor: VoterSet,
    /// Whether the pauses must be read from a quorum. If false, the voters that respond are enough.
    pub needs_quorum: bool,
}

impl PauseCopyPlan {
    pub(crate) fn new(core: &Candidate, target: VoterIndex, memory: Instance) -> Self {
        let list = core.list();
        let shown = |voter| core.voter(voter).observation.map(|observation| observation.memory);
        let others = list.active_voters().iter().filter(|&voter| voter != target);
        let voters_with_floor: VoterSet =
            others.clone().filter(|&voter| shown(voter).is_some_and(|one| one.has_floor)).collect();
        let sources = others.filter(|&voter| core.voter(voter).reachable).collect();
        // For one TTL after its data loss the target cannot grant a lease, so waiting for a quorum costs
        // nothing. After that, a voter that has failed since its last poll must not delay elections.
        let is_young = shown(target).is_none_or(|one| one.age < core.settings().timing.ttl);
        let needs_quorum = list.is_quorum(if is_young {
            voters_with_floor
        } else {
            voters_with_floor.intersection(sources)
        });
        Self { target, memory, list, sources, voters_with_floor, needs_quorum }
    }
}
