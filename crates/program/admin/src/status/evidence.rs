//! Gives the model of health what the voters store about an election besides its lease.

use std::collections::{BTreeMap, BTreeSet};

use quorate_host::clock;
use quorate_redis::without_slot;
use quorate_runtime::{HistoryEntry, Pause, WallTime, WorkState};
use quorate_steering::health::{Circumstances, Health};
use quorate_steering::{CandidateStatus, LeaderWork, OperatorRequests};

use super::report::LeaderReport;

/// What was read once for any number of elections.
pub(super) struct Evidence<'a> {
    pub(super) requests: &'a OperatorRequests,
    pub(super) histories: &'a BTreeMap<String, Vec<HistoryEntry>>,
    /// The names that have a leader in any of their slots.
    pub(super) held_names: BTreeSet<String>,
}

/// The names of these elections, without the numbers of slots.
pub(super) fn names_of<'a>(elections: impl Iterator<Item = &'a String>) -> BTreeSet<String> {
    elections.map(|election| without_slot(election).to_owned()).collect()
}

impl Evidence<'_> {
    /// Completes the `health` of an election. Returns the state of the leader's work, and the pause.
    pub(super) fn apply<'a>(
        &self,
        election: &str,
        leader: Option<&LeaderReport>,
        candidates: impl Iterator<Item = &'a CandidateStatus> + Clone,
        health: &mut Health,
    ) -> (Option<WorkState>, Option<Pause>) {
        let now = clock::now();
        let work = leader.map_or_default(|shown| LeaderWork::published(candidates, election, &shown.leader));
        let state = work.state;
        let pause = self.requests.pause(election, now.at).map(|(pause, _)| pause);
        health.consider(Circumstances {
            is_paused: pause.is_some(),
            is_any_slot_held: self.held_names.contains(without_slot(election)),
            work,
            history: self.histories.get(election).map_or(&[][..], Vec::as_slice),
            now: WallTime::from_micros(now.wall_us),
        });
        (state, pause)
    }
}
