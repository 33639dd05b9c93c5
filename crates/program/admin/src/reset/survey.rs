//! The requests of a reset to the voters.

use std::time::Duration;

use quorate_config::Config;
use quorate_host::clock;
use quorate_redis::{Listeners, Removal, Survey, Voter};

use crate::format_1::LegacyRecords;
use crate::voters::{Response, VoterClients};

/// How many of a voter's elections are checked for subscribers to release notifications, which reveal running candidates.
const ELECTIONS_LISTENED_TO: usize = 1000;

/// How many observe intervals to watch for running candidates after a removal. Such a candidate writes new
/// data after its next poll. Several intervals are needed, because its interval may be longer than the one
/// configured here.
const INTERVALS_TO_LOOK_BACK: u32 = 4;
/// The minimum time to watch for running candidates after a removal.
const MIN_LOOK_BACK: Duration = Duration::from_millis(500);
/// The minimum and maximum time between two polls.
const POLLS: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// The minimum request timeout. No lease depends on these requests, so a slow voter can be given more time.
const MIN_TIMEOUT: Duration = Duration::from_secs(1);

/// What one voter stores, or why it cannot be read.
pub type Surveyed = Response<Survey>;

pub(super) struct ResetClient {
    voters: VoterClients,
    legacy: Vec<Response<LegacyRecords>>,
    observe_interval: Duration,
}

impl ResetClient {
    pub(super) async fn new(config: &Config) -> Self {
        let mut voters = VoterClients::new(config);
        voters.connect().await;
        voters.timeout = voters.timeout.max(MIN_TIMEOUT);
        let timeout = voters.timeout;
        let asking =
            voters.send_request(async |voter, scope| Some(LegacyRecords::list(voter, scope, timeout).await));
        let legacy = asking.await;
        Self { voters, legacy, observe_interval: config.timing.core.observe_interval }
    }

    pub(super) fn interval(&self) -> Duration {
        self.observe_interval.clamp(POLLS.0, POLLS.1)
    }

    pub(super) fn timeout(&self) -> Duration {
        self.voters.timeout
    }

    pub(super) async fn survey(&self) -> Vec<Surveyed> {
        let asking = self.voters.send_request(async |voter, scope| {
            let legacy = response_of(&self.legacy, voter).map(LegacyRecords::elections);
            Some(voter.admin(scope, self.timeout()).survey(legacy).await)
        });
        asking.await
    }

    /// Counts the subscribers to release notifications at each readable voter, for the elections that the voter
    /// stores and for the configured election.
    pub(super) async fn listeners(&self, surveyed: &[Surveyed]) -> Vec<Response<Listeners>> {
        let asking = self.voters.send_request(async |voter, scope| {
            let named = response_of(surveyed, voter)?.records().map(|(election, _)| election);
            let elections = named.take(ELECTIONS_LISTENED_TO).chain([scope.election()]);
            Some(voter.admin(scope, self.timeout()).listeners(elections).await)
        });
        asking.await
    }

    /// Removes from these voters the data that was read earlier.
    pub(super) async fn remove(&self, at: &[String], surveyed: &[Surveyed]) -> Vec<Response<Removal>> {
        let asking = self.voters.send_request(async |voter, scope| {
            if !at.iter().any(|name| name == voter.name()) {
                return None;
            }
            let survey = response_of(surveyed, voter)?;
            Some(voter.admin(scope, self.timeout()).remove(survey.fingerprint()).await)
        });
        asking.await
    }

    /// Polls briefly for new data from a candidate that still runs, and returns the first voter with such
    /// data.
    pub(super) async fn first_to_begin_anew(&self, at: &[&str]) -> Option<String> {
        let begun = clock::now().at;
        let long = (self.observe_interval * INTERVALS_TO_LOOK_BACK).max(MIN_LOOK_BACK);
        loop {
            let mut surveyed = self.survey().await.into_iter();
            let anew = surveyed.find(|voter| {
                at.contains(&voter.name.as_str())
                    && voter.result.as_ref().is_ok_and(|survey| !survey.is_clean())
            });
            if anew.is_some() || clock::now().at.observer_elapsed(begun) >= long {
                return anew.map(|voter| voter.name);
            }
            tokio::time::sleep(self.interval()).await;
        }
    }
}

/// This voter's response, if it could be read.
fn response_of<'a, T>(responses: &'a [Response<T>], voter: &Voter) -> Option<&'a T> {
    responses.iter().find(|response| response.name == voter.name())?.result.as_ref().ok()
}
