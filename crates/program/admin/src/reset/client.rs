//! The requests of a reset to the voters.

use std::time::Duration;

use quorate_config::Config;
use quorate_host::clock;
use quorate_redis::{ReleaseSubscribers, Removal, Survey, Voter};

use super::error::ResetRefusal;
use crate::client::MIN_TIMEOUT;
use crate::format_1::LegacyRecords;
use crate::voters::{Response, VoterClients};

/// How many of a voter's elections are checked for subscribers to release notifications, which reveal running
/// candidates.
const MAX_SUBSCRIBER_CHECKS: usize = 1000;

/// How many observe intervals to watch for running candidates after a removal. Such a candidate writes new
/// data after its next poll. Several intervals are needed, because its interval may be longer than the one
/// configured here.
const POST_RESET_WATCH_INTERVALS: u32 = 4;
/// The minimum time to watch for running candidates after a removal.
const MIN_POST_RESET_WATCH: Duration = Duration::from_millis(500);
const POLL_INTERVAL_RANGE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// What one voter stores, or why it cannot be read.
pub type SurveyResponse = Response<Survey>;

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
        let requests =
            voters.send_request(async |voter, scope| Some(LegacyRecords::list(voter, scope, timeout).await));
        let legacy = requests.await;
        Self { voters, legacy, observe_interval: config.timing.core.observe_interval }
    }

    pub(super) fn interval(&self) -> Duration {
        self.observe_interval.clamp(POLL_INTERVAL_RANGE.0, POLL_INTERVAL_RANGE.1)
    }

    pub(super) fn timeout(&self) -> Duration {
        self.voters.timeout
    }

    pub(super) async fn survey(&self) -> Vec<SurveyResponse> {
        let requests = self.voters.send_request(async |voter, scope| {
            let legacy = response_of(&self.legacy, voter).map(LegacyRecords::elections);
            Some(voter.admin(scope, self.timeout()).survey(legacy).await)
        });
        requests.await
    }

    /// Fails if a name is held on the former server of a voter's address. Such a holder changes no data here.
    pub(super) async fn refuse_reserved_names(
        &self,
        surveyed: &[SurveyResponse],
    ) -> Result<(), ResetRefusal> {
        let records = surveyed.iter().filter_map(|one| one.result.as_ref().ok()).flat_map(Survey::records);
        let held = records.filter(|(_, record)| !record.is_released).map(|(name, _)| name);
        let read = (0..surveyed.len()).filter(|&voter| surveyed[voter].result.is_ok()).collect();
        let names = self.voters.reserved_names(read, &held.collect::<Vec<_>>()).await;
        let names = names.ok_or(ResetRefusal::ReservationsUnread)?;
        if names.is_empty() { Ok(()) } else { Err(ResetRefusal::Reserved(names)) }
    }

    /// Counts the subscribers to release notifications at each readable voter, for the elections that the
    /// voter stores and for the configured election.
    pub(super) async fn listeners(&self, surveyed: &[SurveyResponse]) -> Vec<Response<ReleaseSubscribers>> {
        let requests = self.voters.send_request(async |voter, scope| {
            let named = response_of(surveyed, voter)?.records().map(|(election, _)| election);
            let elections = named.take(MAX_SUBSCRIBER_CHECKS).chain([scope.election()]);
            Some(voter.admin(scope, self.timeout()).listeners(elections).await)
        });
        requests.await
    }

    /// Removes from these voters the data that was read earlier.
    pub(super) async fn remove(&self, at: &[String], surveyed: &[SurveyResponse]) -> Vec<Response<Removal>> {
        let requests = self.voters.send_request(async |voter, scope| {
            if !at.iter().any(|name| name == voter.name()) {
                return None;
            }
            let survey = response_of(surveyed, voter)?;
            Some(voter.admin(scope, self.timeout()).remove(survey.fingerprint()).await)
        });
        requests.await
    }

    /// Polls briefly for new data from a candidate that still runs, and returns the first voter with such
    /// data.
    pub(super) async fn find_voter_with_new_data(&self, at: &[&str]) -> Option<String> {
        let begun = clock::now().at;
        let watch_duration = (self.observe_interval * POST_RESET_WATCH_INTERVALS).max(MIN_POST_RESET_WATCH);
        loop {
            let mut surveyed = self.survey().await.into_iter();
            let rewritten = surveyed.find(|voter| {
                at.contains(&voter.name.as_str())
                    && voter.result.as_ref().is_ok_and(|survey| !survey.is_clean())
            });
            if rewritten.is_some() || clock::now().at.observer_elapsed(begun) >= watch_duration {
                return rewritten.map(|voter| voter.name);
            }
            tokio::time::sleep(self.interval()).await;
        }
    }
}

/// This voter's response, if it could be read.
fn response_of<'a, T>(responses: &'a [Response<T>], voter: &Voter) -> Option<&'a T> {
    responses.iter().find(|response| response.name == voter.name())?.result.as_ref().ok()
}
