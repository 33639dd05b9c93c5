//! The leaderships behind one Python lease: one for each name that was locked.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{join_all, select_all};
use quorate::{Cause, EndReason, Leadership};
use quorate_api::hosting;

/// A non-empty list of leaderships. Each method combines the results of the [`Leadership`] method of the same
/// name.
#[derive(Clone)]
pub struct Leaderships(pub Vec<Leadership>);

impl Leaderships {
    pub fn may_work(&self) -> bool {
        self.0.iter().all(Leadership::may_work)
    }

    /// Why the work must stop, if it must. To be called within a runtime.
    pub fn stop_reason(&self) -> Option<EndReason> {
        let ended = self.0.iter().find(|leadership| !leadership.may_work())?;
        // The reason may be recorded a moment after a lost lease is withdrawn, so default to `Lost`.
        Some(ended.wait().now_or_never().unwrap_or(EndReason::Lost))
    }

    /// How long the work may go on without a renewal; `None` once it must stop.
    pub fn time_to_stop(&self) -> Option<Duration> {
        self.0.iter().map(hosting::time_to_stop).min().flatten()
    }

    /// Tells the work to stop. The leases are renewed until they are released.
    pub fn give_up(&self, cause: &Cause) {
        for leadership in &self.0 {
            hosting::LeadershipView::of(leadership).give_up(cause.clone());
        }
    }

    /// Shows the candidates as unable to lead, because they are ending.
    pub fn drain(&self) {
        for leadership in &self.0 {
            hosting::LeadershipView::of(leadership).drain();
        }
    }

    pub fn heartbeat(&self) {
        self.0.iter().for_each(Leadership::heartbeat);
    }

    pub fn remaining(&self) -> Duration {
        self.0.iter().map(Leadership::remaining).min().unwrap_or_default()
    }

    pub async fn verify(&self) -> bool {
        let are_confirmed = join_all(self.0.iter().map(Leadership::verify)).await;
        // One leadership may have ended while another waited for its voters.
        !are_confirmed.contains(&false) && self.0.iter().all(Leadership::holds)
    }

    pub async fn wait(&self) -> EndReason {
        select_all(self.0.iter().map(|leadership| Box::pin(leadership.wait()))).await.0
    }
}
