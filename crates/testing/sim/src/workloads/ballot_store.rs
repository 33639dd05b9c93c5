//! A ballot in a pod's state directory, which outlives the pod's containers.
//!
//! A killed process stops at once with all its work, and its container restarts only then. So each ballot proves
//! a death, and the locks of the real file are left to the tests of `exec`.

use std::io;
use std::sync::Arc;

use quorate_runtime::{BallotStore, StoredBallot};
use quorate_steering::JoinedElection;

use super::config;
use crate::history::CrashRestart;
use crate::process::Process;
use crate::time;

/// One process's access to the stored ballot of its pod.
pub(super) struct MemoryBallotStore {
    process: Arc<Process>,
    pod: String,
}

impl MemoryBallotStore {
    pub(super) fn new(process: &Arc<Process>, pod: String) -> Self {
        Self { process: Arc::clone(process), pod }
    }

    pub(super) fn attach_to(self, joined: &mut JoinedElection) {
        let voter_timeout = config(&self.process).timing.core.voter_timeout;
        joined.use_ballot_store(Box::new(self), voter_timeout);
    }
}

impl BallotStore for MemoryBallotStore {
    fn take(&mut self) -> Option<StoredBallot> {
        let Process { world, number, host, .. } = &*self.process;
        let (dead_process, stored) = world.stored_ballots.lock().unwrap().remove(&self.pod)?;
        let mut history = world.history();
        assert!(history.exits.contains_key(&dead_process), "{} has two containers", self.pod);
        let restart = CrashRestart { at: time::now(), process: *number, host: host.number, dead_process };
        history.crash_restarts.push(restart);
        Some(stored)
    }

    fn write(&mut self, stored: &StoredBallot) -> io::Result<()> {
        let Process { world, number, .. } = &*self.process;
        world.stored_ballots.lock().unwrap().insert(self.pod.clone(), (*number, *stored));
        Ok(())
    }

    fn erase(&mut self) -> io::Result<()> {
        self.process.world.stored_ballots.lock().unwrap().remove(&self.pod);
        Ok(())
    }
}
