//! Leaves this host's mark on held records, for candidates that have not started yet (protocol.md §3).
//!
//! Promise: a mark claims no time. It only says that the version existed when the clocks were read, so a candidate that
//! later finds this version counts from there.

use std::time::Duration;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use quorate_host::{clock, random};
use quorate_proto::{
    HighWater, HostReading, Observation, Operation, PollOptions, VoterRequest, VoterResponse,
};

use crate::port::ScopedVoter;

/// How many names are asked about at a time: enough to fill batches, too few to delay a renewal.
const MAX_CONCURRENT: usize = 64;

impl ScopedVoter {
    /// Marks the record of each of these names that is held. Returns `false` at the first request that fails: a silent
    /// voter costs one `timeout`, however many names there are.
    pub async fn mark_held(&self, names: &[String], timeout: Duration) -> bool {
        let mark = |index: usize| {
            let voter = self.for_election(&names[index]);
            async move { voter.mark_if_held(timeout).await.ok_or(()) }
        };
        let marking = stream::iter(0..names.len()).map(mark).buffer_unordered(MAX_CONCURRENT);
        marking.try_collect::<()>().await.is_ok()
    }

    async fn mark_if_held(&self, timeout: Duration) -> Option<()> {
        let seen = self.poll(Operation::observe(None).into(), timeout).await?.seen;
        if seen.released {
            return Some(());
        }
        let options = PollOptions { unchanged: Some(Duration::ZERO), ..PollOptions::default() };
        let proposal = u128::from(random::u64().ok()?) << 64 | u128::from(random::u64().ok()?);
        let request = VoterRequest {
            operation: Operation::Observe { proposal: Some(proposal), options },
            high_water: Some(HighWater { instance: seen.instance, version: seen.version }),
            // After the version was received: an earlier reading could be from before the holder's renewal.
            sent: Some(HostReading::from(clock::now())),
            list: None,
        };
        self.poll(request, timeout).await.map(drop)
    }

    async fn poll(&self, request: VoterRequest, timeout: Duration) -> Option<Observation> {
        match self.voter.send_request(&self.scope, &request, "", timeout).await.response {
            VoterResponse::Observed(observation) => Some(observation),
            _ => None,
        }
    }
}
