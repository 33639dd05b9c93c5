//! Locks with at most N holders at a time. Each holder takes any one of N slots.
//!
//! Each slot is an ordinary lock with terms of its own, so nothing is counted at the voters. The name of a
//! slot does not depend on N: if processes disagree about N, the largest N limits the number of holders.

use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use quorate_host::clock;
use quorate_proto::Moment;
use quorate_validation::LOCK_LIMIT;

use super::{IfHeld, Lock, LockBuilder, is_try_lock};
use crate::error::{Error, NotAcquired};

impl LockBuilder {
    /// Lets up to `holders` have the lock at a time: 1 to 64, 1 by default. Each holder has a
    /// [slot](Lock::slot) of its own, and each slot has its own terms. Slot 0 is the same lease that a caller
    /// without a limit takes.
    ///
    /// A caller gets the lowest free slot, or waits for whichever is released first. If processes give
    /// different limits, the largest applies.
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// let exports = voters.lock("exports").limit(2);
    /// let first = exports.clone().take().await?;
    /// let second = exports.clone().take().await?;
    /// assert_ne!(first.slot(), second.slot());
    ///
    /// let third = exports.try_take().await;
    /// assert!(matches!(third, Err(quorate::Error::AllLocked { .. })));
    /// # Ok(()) });
    /// ```
    pub fn limit(mut self, holders: usize) -> Self {
        self.limit = holders;
        self
    }

    pub(super) fn check_limit(&self) -> Result<(), Error> {
        if LOCK_LIMIT.contains(&self.limit) {
            return Ok(());
        }
        let remedy = "give the maximum number of concurrent holders";
        let error = Error::out_of_range("limit", &LOCK_LIMIT, remedy);
        Err(error.with_value(&self.limit.to_string()))
    }

    pub(super) async fn take_any_slot(&self, if_held: IfHeld) -> Result<Lock, NotAcquired> {
        if self.limit == 1 {
            return self.take_slot(0, if_held, self.wait).await;
        }
        // Boxed, so that the future of a plain lock stays small.
        Box::pin(async {
            if is_try_lock(if_held, self.wait) {
                return self.try_each_slot(IfHeld::GiveUp).await;
            }
            let started_at = clock::now().at;
            // Spend half of the time limit on single tries. The other half is for waiting, and for finding
            // out who holds the slots.
            let for_tries = self.wait.map_or(Duration::MAX, |limit| limit / 2);
            let each = if if_held == IfHeld::Wait { IfHeld::Yield } else { if_held };
            if let Ok(Ok(lock)) = tokio::time::timeout(for_tries, self.try_each_slot(each)).await {
                return Ok(lock);
            }
            self.wait_for_all_slots(if_held, remaining_wait(self.wait, started_at)).await
        })
        .await
    }

    /// Tries the slots one after the other. A caller that requested all slots at once would hold every free
    /// slot for a moment, and make other callers' tries fail.
    async fn try_each_slot(&self, if_held: IfHeld) -> Result<Lock, NotAcquired> {
        let mut refusals = Vec::new();
        for slot in 0..self.limit {
            match self.take_slot(slot, if_held, None).await {
                Err(refused)
                    if matches!(
                        refused.error,
                        Error::Locked { .. } | Error::Reserved { .. } | Error::Undecided { .. }
                    ) =>
                {
                    refusals.push(refused);
                }
                // Other errors are about the voters, and would be the same for each slot.
                result => return result,
            }
        }
        Err(self.combine_refusals(refusals)?)
    }

    /// Waits for all slots concurrently, and returns the first slot that is acquired. Dropping the other
    /// futures releases their grants.
    async fn wait_for_all_slots(&self, if_held: IfHeld, wait: Option<Duration>) -> Result<Lock, NotAcquired> {
        let take = |slot| async move { (slot, self.take_slot(slot, if_held, wait).await) };
        let mut waiters: FuturesUnordered<_> = (0..self.limit).map(take).collect();
        let mut refusals = Vec::new();
        while let Some((slot, result)) = waiters.next().await {
            match result {
                Err(refused) if is_transient(&refused.error) => refusals.push((slot, refused)),
                result => return result,
            }
        }
        refusals.sort_by_key(|(slot, _)| *slot);
        Err(self.combine_refusals(refusals.into_iter().map(|(_, refused)| refused).collect())?)
    }

    /// Combines the refusals of all slots, given in slot order, into one error.
    fn combine_refusals(&self, refusals: Vec<NotAcquired>) -> Result<NotAcquired, Error> {
        let retry_in = refusals.iter().filter_map(|refused| refused.retry_in).min();
        let mut holders = Vec::new();
        for mut refused in refusals {
            match refused.error {
                Error::Locked { holder, .. } => holders.push(holder.map(|holder| *holder)),
                Error::Undecided { holder: Some(ref mut holder), .. } => {
                    // Another slot may be free sooner. The error's text shows the holder's time.
                    holder.retry_in = retry_in;
                    return Ok(NotAcquired { retry_in, ..refused });
                }
                _ => return Ok(refused),
            }
        }
        let lock = self.candidate.lock_name()?;
        Ok(NotAcquired { retry_in, ..NotAcquired::from(Error::AllLocked { lock, holders }) })
    }
}

/// The time that remains of the limit `wait` since `started_at`. A non-zero limit never shrinks to zero,
/// because zero requests a single try, which could outlast the limit.
pub(super) fn remaining_wait(wait: Option<Duration>, started_at: Moment) -> Option<Duration> {
    let waited = clock::now().at.leader_elapsed(started_at);
    wait.map(|limit| limit.saturating_sub(waited).max(limit.min(Duration::from_millis(1))))
}

/// Whether the error may be temporary, so that waiting can help.
fn is_transient(error: &Error) -> bool {
    matches!(
        error,
        Error::Locked { .. }
            | Error::Reserved { .. }
            | Error::Undecided { .. }
            | Error::Overloaded { .. }
            | Error::VotersMissing { .. }
            | Error::VotersStarted { .. }
    )
}
