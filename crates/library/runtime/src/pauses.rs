//! The two requests to voters that depend on pauses (protocol.md §8). Pauses are notes, which only steering can read.

use std::time::Duration;

use quorate_proto::{Candidate, Instance, VoterIndex, VoterList, VoterSet};
use quorate_redis::Reply;

use crate::port::{BoxFuture, ScopedVoter};

/// What the driver needs from steering.
pub trait Pauses: Send + Sync {
    /// The reply to the `confirm` of an attempt, unless the election may be paused.
    fn guard(
        &self,
        voter: VoterIndex,
        election: &str,
        timeout: Duration,
        confirm: BoxFuture<Reply>,
    ) -> BoxFuture<Reply>;

    /// Sends `join`, which gives a voter its floor, once that voter has the pauses.
    fn copy_before(
        &self,
        plan: CopyPlan,
        voters: &[ScopedVoter],
        timeout: Duration,
        join: BoxFuture<Reply>,
    ) -> BoxFuture<Reply>;
}

/// From where one memory gets the pauses.
#[derive(Clone, Copy)]
pub struct CopyPlan {
    /// The voter that has lost its data.
    pub target: VoterIndex,
    /// Its new memory.
    pub memory: Instance,
    /// Which voters are a quorum.
    pub list: VoterList,
    /// The voters to read.
    pub sources: VoterSet,
    /// The other voters that have a floor, and so have the pauses.
    pub informed: VoterSet,
    /// Else all that respond are enough.
    pub needs_quorum: bool,
}

impl CopyPlan {
    pub(crate) fn new(core: &Candidate, target: VoterIndex, memory: Instance) -> Self {
        let list = core.list();
        let shown = |voter| core.voter(voter).observation.map(|observation| observation.memory);
        let others = list.asked().iter().filter(|&voter| voter != target);
        let informed: VoterSet =
            others.clone().filter(|&voter| shown(voter).is_some_and(|one| one.has_floor)).collect();
        let sources = others.filter(|&voter| core.voter(voter).reachable).collect();
        // A young memory cannot grant anyway. Later, a voter that has died since its last poll must not delay elections.
        let is_young = shown(target).is_none_or(|one| one.age < core.settings().timing.ttl);
        let needs_quorum = list.is_quorum(if is_young { informed } else { informed.among(sources) });
        Self { target, memory, list, sources, informed, needs_quorum }
    }
}
