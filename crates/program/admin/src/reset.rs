//! Removes what the voters store for a key prefix, so that its elections can begin anew, also with other
//! voters.
//!
//! Promise: nothing is removed while a candidate leads or may still believe that it leads, as far as the
//! readable voters show; and only data is removed that stayed unchanged for long enough. Only the operator
//! knows whether all candidates have been stopped, so a reset looks for running candidates before and after.
//!
//! [`Reset::prepare`] only reads. The caller shows the plan, and then calls [`Reset::execute`].

mod client;
mod error;
mod lists;
mod plan;
mod watch;

use std::io;
use std::time::Duration;

use quorate_config::Config;
use quorate_redis::{ReleaseSubscribers, Removal, VoterLists};

use self::client::ResetClient;
pub use self::client::SurveyResponse;
pub use self::error::{IncompleteReset, ResetError, ResetRefusal};
pub use self::lists::StoredList;
pub use self::plan::Plan;
use crate::client::VoterFailure;
use crate::voters::Response;

/// A reset that is safe as far as the voters show. Nothing has been removed yet.
pub struct Reset {
    client: ResetClient,
    surveys: Vec<SurveyResponse>,
    listeners: Vec<Response<ReleaseSubscribers>>,
    plan: Plan,
}

/// A progress event of [`Reset::execute`].
#[derive(Clone, Copy, Debug)]
pub enum ResetEvent<'a> {
    /// The remaining time for which the data must stay unchanged. Sent before each poll.
    Watching(Duration),
    /// The wait for changes to the voters' data has ended, whether or not the data has changed.
    WatchEnded,
    /// These voters have removed their data.
    Removed(&'a [&'a str]),
}

impl Reset {
    /// Reads the voters, and plans the removal. `gone` names the voters that the stored data mentions but
    /// that are permanently off. `max_ttl` is the longest TTL in use, and replaces the TTL that voters assume
    /// after data loss.
    ///
    /// # Errors
    ///
    /// If too few voters can be read, a candidate runs or may lead, or this Quorate version does not
    /// understand the data.
    pub async fn prepare(
        config: &Config,
        gone: &[String],
        max_ttl: Option<Duration>,
    ) -> Result<Self, ResetError> {
        let client = ResetClient::new(config).await;
        let surveys = client.survey().await;
        let lists = VoterLists::from_settings(&config.voters);
        let plan = plan::validate(&lists, gone, config.timing.core.ttl, max_ttl, &surveys)?;
        client.refuse_reserved_names(&surveys).await?;
        let listeners =
            if plan.voters_to_reset.is_empty() { Vec::new() } else { client.listeners(&surveys).await };
        // Every subscriber to release notifications is a candidate.
        for Response { name, result, .. } in &listeners {
            if let Ok(ReleaseSubscribers { own: own @ 1.., .. }) = result {
                return Err(ResetRefusal::CandidatesSubscribed {
                    voter: name.clone(),
                    is_single_candidate: *own == 1,
                }
                .into());
            }
        }
        Ok(Self { client, surveys, listeners, plan })
    }

    /// What will be removed, and what else is stored.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// What each configured voter stores.
    #[must_use]
    pub fn surveys(&self) -> &[SurveyResponse] {
        &self.surveys
    }

    /// The subscribers to release notifications at each readable voter. None of them is known to be a
    /// candidate of this key prefix and database.
    #[must_use]
    pub fn listeners(&self) -> &[Response<ReleaseSubscribers>] {
        &self.listeners
    }

    /// The configured voters that cannot be read, and so keep their data.
    #[must_use]
    pub fn unread(&self) -> Option<IncompleteReset> {
        let voters: Vec<String> = self.plan.unread.iter().map(|failure| failure.voter.clone()).collect();
        (!voters.is_empty()).then_some(IncompleteReset::Unread(voters))
    }

    /// Watches the data for [`Plan::wait`], and removes it. Returns the reasons why any data is left; none
    /// after a complete reset.
    ///
    /// # Errors
    ///
    /// If the data changes during the watch, or a voter stops responding. Then nothing is removed.
    pub async fn execute(
        self,
        mut progress: impl FnMut(ResetEvent<'_>) -> io::Result<()>,
    ) -> Result<Vec<IncompleteReset>, ResetError> {
        let watched =
            watch::verify_data_unchanged(&self.client, &self.plan, &self.surveys, &mut progress).await;
        progress(ResetEvent::WatchEnded)?;
        watched?;
        self.client.refuse_reserved_names(&self.surveys).await?;

        let outcomes = self.client.remove(&self.plan.voters_to_reset, &self.surveys).await;
        let mut removed = Vec::new();
        let mut changed = Vec::new();
        let mut failed = Vec::new();
        for Response { name, result, .. } in &outcomes {
            match result {
                Ok(Removal::Removed) => removed.push(name.as_str()),
                Ok(Removal::Changed) => changed.push(name.clone()),
                Err(error) => failed.push(VoterFailure { voter: name.clone(), error: error.clone() }),
            }
        }
        if !removed.is_empty() {
            progress(ResetEvent::Removed(&removed))?;
        }

        let mut leftovers =
            Vec::from_iter((!changed.is_empty()).then_some(IncompleteReset::Changed(changed)));
        leftovers.extend(failed.into_iter().map(IncompleteReset::Failed));
        leftovers.extend(self.unread());
        leftovers
            .extend(self.client.find_voter_with_new_data(&removed).await.map(IncompleteReset::Recreated));
        Ok(leftovers)
    }
}
