//! Releases the lease of a killed container from that container's next process (protocol.md §4.10).
//!
//! A release would pass for a clean stop, so the crash is first written to the history, and announced to the
//! standbys. If that fails, the lease expires as after any other crash. The crash is recorded even then, because the
//! kubelet's backoff outlasts the lease from a pod's second kill on.

use std::time::Duration;

use quorate_host::clock;
use quorate_redis::{CrashedLeader, Scope, Selection};
use quorate_runtime::{CandidateControl, HistoryEntry, SteeringHandle, StoredBallot, WallTime};
use tokio::time::{sleep, timeout};

use crate::history::bucket::Bucket;
use crate::history::{StoredEntry, parse_tenures};
use crate::notes::store::{NoteStore, Responses};

/// How long to wait for the other voters after a quorum. One of them may have the ending that the leader
/// wrote, but a silent voter must not delay the release by a whole timeout.
const GRACE: Duration = Duration::from_millis(50);
/// The interval of attempts to record the crash. A new container's network may take a moment.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The record of a predecessor's crash and the release of its lease, which have yet to run.
pub(crate) struct CrashRelease {
    pub(crate) dead: StoredBallot,
    /// How long the lease may still be valid; `None` if it has expired.
    pub(crate) lease_left: Option<Duration>,
    pub(crate) note_store: NoteStore,
    pub(crate) handle: SteeringHandle,
    pub(crate) control: CandidateControl,
}

/// How long the dead leader's lease may still be valid. `None` if it has expired, so that a release would
/// gain nothing.
pub(crate) fn lease_left(dead: &StoredBallot, ttl: Duration) -> Option<Duration> {
    ttl.checked_sub(renewed_ago(dead))
}

fn renewed_ago(dead: &StoredBallot) -> Duration {
    Duration::from_micros(clock::now().wall_us.saturating_sub(dead.renewed_us))
}

/// The dead leader, as it is announced after the wait of one fence margin.
fn crashed_leader(dead: &StoredBallot, ttl: Duration) -> CrashedLeader {
    // The true age is within these bounds, even if the wall clock has stepped.
    let renewed_ago = renewed_ago(dead).max(dead.fence_margin).min(ttl);
    CrashedLeader { ballot: dead.ballot, renewed_ago }
}

impl CrashRelease {
    /// Records the crash, and releases the lease if it has not expired.
    pub(crate) async fn run(self) {
        let info = self.handle.candidate_info();
        let election = &info.election;
        let StoredBallot { term, fence_margin, .. } = self.dead;
        if let Some(lease_left) = self.lease_left {
            // Linux frees a dead process's locks before it kills the rest of the container.
            sleep(fence_margin).await;
            match self.record_within(lease_left.saturating_sub(fence_margin), true).await {
                Ok(()) => {
                    tracing::warn!(%election, term, "the previous container was killed while it led: releasing its lease");
                    return self.control.release_dead_predecessor(crashed_leader(&self.dead, info.ttl));
                }
                Err(error) => tracing::warn!(%election, term, error,
                    "the previous container was killed while it led, but the voters did not store that in time: \
                     its lease has expired"),
            }
        } else {
            tracing::warn!(%election, term, "the previous container was killed while it led, and its lease has expired");
        }
        // After a failure, the history goes on showing an unknown cause.
        let _ = self.record_within(info.ttl, false).await;
    }

    /// Repeats [`Self::record`] for at most `limit`. Fails with a voter's last error, if there was one.
    async fn record_within(&self, limit: Duration, announces: bool) -> Result<(), Option<String>> {
        let mut last_error = None;
        let recording = async {
            while let Err(responses) = self.record(announces).await {
                last_error = responses.errors.first().map(|(_, error)| error.to_string());
                sleep(RETRY_INTERVAL).await;
            }
        };
        timeout(limit, recording).await.map_err(|_| last_error)
    }

    /// Ends the predecessor's entry in the history, and with `announces` also notifies the standbys. Fails with the
    /// responses of fewer than a quorum.
    async fn record(&self, announces: bool) -> Result<(), Responses> {
        let Self { dead, note_store, handle, .. } = self;
        let names = [handle.candidate_info().election.clone()].into();
        let selection = Selection::Elections { names, latest: quorate_redis::MAX_NOTES };
        let key = |scope: &Scope| Bucket::SingleElections.key(scope, &selection);

        let require_quorum =
            |responses| if note_store.is_quorum(&responses) { Ok(responses) } else { Err(responses) };

        let read = require_quorum(note_store.exchange_within(key, &[], GRACE).await)?;
        let ending = self.ending(&parse_tenures(read.notes()));

        let notes = Vec::from_iter(ending.as_ref().map(HistoryEntry::note));
        let crashed = crashed_leader(dead, handle.candidate_info().ttl);
        let announcing = |scope: &Scope| {
            key(scope).with_notification(announces.then(|| scope.crash_notification(crashed)))
        };
        require_quorum(note_store.exchange_within(announcing, &notes, GRACE).await).map(drop)
    }

    /// The predecessor's entry with its ending, given the election's `history`. `None` if that leadership has an
    /// ending already, or has left the history.
    fn ending(&self, history: &[HistoryEntry]) -> Option<HistoryEntry> {
        let StoredBallot { term, elected_us, renewed_us, .. } = self.dead;
        let mut tenure = match history.iter().find(|entry| entry.term >= term) {
            Some(own) if own.term == term => own.to.is_none().then(|| own.clone())?,
            Some(next) if next.expired_term != Some(term) => return None,
            // The leader was killed before it had written its entry.
            Some(_) | None => {
                let info = self.handle.candidate_info();
                HistoryEntry {
                    election: info.election.clone(),
                    identity: info.identity.clone(),
                    cluster: info.cluster.clone(),
                    address: info.address.clone(),
                    revision: info.revision.clone(),
                    term,
                    from: WallTime::from_micros(elected_us),
                    ..HistoryEntry::default()
                }
            }
        };
        tenure.end_as_killed_container(WallTime::from_micros(renewed_us.max(elected_us)));
        Some(tenure)
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::Ballot;

    use super::*;

    #[test]
    fn announced_age_stays_between_fence_margin_and_ttl_if_wall_clock_steps() {
        const HOUR_US: u64 = 3_600_000_000;
        let (fence_margin, ttl) = (Duration::from_millis(500), Duration::from_secs(10));
        let now_us = clock::now().wall_us;
        for (renewed_us, expected) in [(now_us + HOUR_US, fence_margin), (now_us - HOUR_US, ttl)] {
            let dead = StoredBallot { ballot: Ballot(1), term: 1, elected_us: 0, renewed_us, fence_margin };
            assert_eq!(crashed_leader(&dead, ttl).renewed_ago, expected);
        }
    }
}
