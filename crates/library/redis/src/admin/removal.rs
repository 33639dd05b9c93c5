//! Removes what a survey has found, unless it changed after the survey.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{ELECTIONS_PER_SCRIPT, Fingerprint};
use crate::error::{VoterError, VoterErrorKind};
use crate::redis::REMOVE;
use crate::{Scope, Voter};

/// The history of sets is in so many keys.
const HISTORY_BUCKETS: u8 = 64;

/// The outcome of a removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// Everything that was surveyed is removed.
    Removed,
    /// The data changed after the survey. The memory is still there.
    Changed,
}

impl Voter {
    /// Removes the memory, old records and Quorate's lease keys, unless they changed after the survey; then
    /// history and pauses. Lease keys of other clients stay.
    ///
    /// # Errors
    ///
    /// Why there is no response. Unless the server is a replica, part of the data may have been removed.
    pub async fn remove(
        &self,
        scope: &Scope,
        fingerprint: &Fingerprint,
        timeout: Duration,
    ) -> Result<Removal, VoterError> {
        let flag = if fingerprint.counts_writes { "1" } else { "0" };
        let close = ["close", &fingerprint.memory, &fingerprint.memory];
        let closed = self.run_admin(&REMOVE, scope, &[], &[&[flag][..], &close].concat(), timeout).await?;
        let [_, run] = closed.as_slice() else { return removal(&closed) };
        let is_changed = !fingerprint.counts_writes
            && self.records_in_memory(scope, timeout).await?.unwrap_or_default() != fingerprint.fields
            || self.remove_elections(scope, fingerprint, timeout).await? == Removal::Changed;
        let step = if is_changed { "open" } else { "finish" };
        let arguments = ["0", step, &fingerprint.memory, run];
        let outcome = removal(&self.run_admin(&REMOVE, scope, &[], &arguments, timeout).await?)?;
        if outcome == Removal::Removed && !run.is_empty() {
            self.remove_notes(scope, timeout).await?;
        }
        Ok(outcome)
    }

    /// Removes the history and the operators' requests; the other notes expire. Not by the script: on a sharded
    /// server they are in other slots than the memory.
    async fn remove_notes(&self, scope: &Scope, timeout: Duration) -> Result<(), VoterError> {
        let of_sets = (0..HISTORY_BUCKETS).map(|bucket| format!("history:{bucket}"));
        let kinds = of_sets.chain(["history", "history:singles", "wishes"].map(str::to_owned));
        let keys: Vec<_> = kinds.map(|kind| format!("{}:notes:{kind}", scope.memory_key())).collect();
        self.with_connection(timeout, async |connection| connection.delete(&keys).await).await
    }

    /// Removes old records and lease keys.
    async fn remove_elections(
        &self,
        scope: &Scope,
        fingerprint: &Fingerprint,
        timeout: Duration,
    ) -> Result<Removal, VoterError> {
        let in_memory = fingerprint.fields.keys().filter_map(|field| field.strip_prefix('='));
        let old =
            fingerprint.old.iter().map(|(election, fingerprint)| (election.as_str(), fingerprint.as_str()));
        let elections: BTreeMap<&str, &str> = in_memory.map(|election| (election, "")).chain(old).collect();
        let elections: Vec<_> = elections.into_iter().collect();
        let mut outcome = Removal::Removed;
        for page in elections.chunks(ELECTIONS_PER_SCRIPT) {
            let (names, stamps): (Vec<&str>, Vec<&str>) = page.iter().copied().unzip();
            let arguments = [&["0", "elections", &fingerprint.memory][..], &stamps].concat();
            let response = self.run_admin(&REMOVE, scope, &names, &arguments, timeout).await?;
            if removal(&response)? == Removal::Changed {
                outcome = Removal::Changed;
            }
        }
        Ok(outcome)
    }
}

fn removal(response: &[String]) -> Result<Removal, VoterError> {
    match response.first().map(String::as_str) {
        Some("removed") => Ok(Removal::Removed),
        Some("changed") => Ok(Removal::Changed),
        _ => Err(VoterError::new(VoterErrorKind::Malformed)),
    }
}
