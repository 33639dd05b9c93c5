//! A memory with the wrong name takes the caller's, once nobody uses it (protocol.md §3).
//!
//! The model knows no addresses, so it acts as the script does for a memory without `:address`.

use std::time::Duration;

use quorate_proto::{Bug, MAX_TTL, Mutation, Operation, PollOptions, observer_wait};

use super::{Caller, Server, StoredMemory, VoterModel};

/// The memory's `:idle`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct IdlePeriod {
    since_us: u64,
    /// `None` in the first of the two periods.
    activity: Option<Activity>,
}

/// Changes with each grant, renewal, release and count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Activity {
    versions: u64,
    removals: u64,
    waited: Duration,
    longest_held_ttl: Duration,
}

impl VoterModel {
    /// Handles the rename request of a poll, if it has one.
    pub(super) fn rename_if_idle(&mut self, server: &Server, caller: &Caller<'_>, operation: Operation) {
        let Operation::Observe {
            proposal: Some(proposal),
            options: PollOptions { rename: Some(rename), .. },
        } = operation
        else {
            return;
        };
        let Some(memory) = self.memory.as_mut().filter(|memory| memory.is_misnamed_for(caller)) else {
            return;
        };
        let age = Duration::from_micros(server.time_us.saturating_sub(memory.instance.time_us));
        if age >= observer_wait(MAX_TTL) || !memory.has_been_idle(server, rename.ttl, self.planted) {
            return;
        }
        if let Some(binding) = &mut memory.binding {
            binding.voter = caller.voter.into();
        }
        if !self.planted.has(Bug::RenamedWithItsData) {
            self.init_memory(server, proposal);
        }
    }
}

impl StoredMemory {
    /// Whether the memory has one of the caller's lists, or both, and another voter's name.
    fn is_misnamed_for(&self, caller: &Caller<'_>) -> bool {
        self.binding.as_ref().is_some_and(|binding| {
            let names = binding.electorate.split_once(' ').map_or("", |(_, names)| names);
            let is_listed = names == caller.lists || caller.lists.split('>').any(|list| list == names);
            is_listed && *binding.voter != *caller.voter
        })
    }

    fn has_been_idle(&mut self, server: &Server, ttl: Duration, planted: Mutation) -> bool {
        let Some(idle) = self.idle.filter(|idle| idle.since_us <= server.time_us) else {
            self.idle = Some(IdlePeriod { since_us: server.time_us, activity: None });
            return false;
        };
        let longest = idle.activity.map_or(ttl, |activity| activity.longest_held_ttl.max(ttl));
        if Duration::from_micros(server.time_us - idle.since_us) < observer_wait(longest) {
            return false;
        }
        let activity = Some(self.activity());
        self.idle = Some(IdlePeriod { since_us: server.time_us, activity });
        idle.activity == activity || planted.has(Bug::HeldVoterRenamed)
    }

    fn activity(&self) -> Activity {
        let held = self.records.values().filter(|record| !record.released);
        Activity {
            versions: self.records.values().map(|record| record.version).sum(),
            removals: self.removals,
            waited: self.waited,
            longest_held_ttl: held.filter_map(|record| record.ttl).max().unwrap_or_default(),
        }
    }
}
