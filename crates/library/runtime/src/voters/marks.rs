//! Stores a mark (this host's clock reading) on the records of held leases, which shortens the wait of
//! candidates that start later on this host (protocol.md §3).
//!
//! Promise: these marks report no time already waited. A mark only says that the election record's version
//! existed when the clocks were read. A candidate that later finds the same version counts its wait from that
//! reading.

use std::time::Duration;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use quorate_host::{clock, random};
use quorate_proto::{
    HostClockReading, Observation, Operation, PollOptions, VersionHighWaterMark, VoterRequest, VoterResponse,
};

use super::scoped_voter::ScopedVoter;

/// How many names are polled concurrently: enough to fill batches, but too few to delay a renewal.
const MAX_CONCURRENT_POLLS: usize = 64;

impl ScopedVoter {
    /// Stores this host's clock reading on the record of each held lease among `names`. Returns `false` at
    /// the first failed request, so an unresponsive voter costs only one `timeout`.
    pub async fn store_wait_time_for_held(&self, names: &[String], timeout: Duration) -> bool {
        let mark = |index: usize| {
            let voter = self.for_election(&names[index]);
            async move { voter.store_wait_time_if_held(timeout).await.ok_or(()) }
        };
        let marking = stream::iter(0..names.len()).map(mark).buffer_unordered(MAX_CONCURRENT_POLLS);
        marking.try_collect::<()>().await.is_ok()
    }

    async fn store_wait_time_if_held(&self, timeout: Duration) -> Option<()> {
        let seen = self.poll(Operation::observe(None).into(), timeout).await?.seen;
        if seen.released {
            return Some(());
        }
        let options = PollOptions { unchanged: Some(Duration::ZERO), ..PollOptions::default() };
        let proposal = u128::from(random::u64().ok()?) << 64 | u128::from(random::u64().ok()?);
        let request = VoterRequest {
            operation: Operation::Observe { proposal: Some(proposal), options },
            high_water: Some(VersionHighWaterMark { instance: seen.instance, version: seen.version }),
            // Read the clocks after receiving the version. An earlier reading could predate the holder's
            // renewal.
            sent: Some(HostClockReading::from(clock::now())),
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
