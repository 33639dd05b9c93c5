//! Reports what a change waits for, each thing once, and gives up after the timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{ChangeObstacle, Moment};

use super::client::ChangeClient;
use super::event::{AssumedTtl, ChangeEvent, Operator, Wait};
use super::refusal::ChangeError;
use super::text;

/// The shortest time between two rounds of requests. After a longer round the pause is as long as that was, so that
/// large memories are not read all the time.
const PAUSE: Duration = Duration::from_millis(100);
/// The longest such pause.
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// How many waits are listed at a time: there may be thousands of holders.
const MAX_LISTED: usize = 10;

pub(super) struct Progress<'a> {
    operator: &'a mut dyn Operator,
    timeout: Duration,
    /// How much of it has passed before `counted`.
    used: Duration,
    counted: Moment,
    shown: BTreeSet<String>,
    is_assumed_ttl_explained: bool,
}

impl<'a> Progress<'a> {
    pub(super) fn new(operator: &'a mut dyn Operator, timeout: Duration) -> Self {
        Self {
            operator,
            timeout,
            used: Duration::ZERO,
            counted: clock::now().at,
            shown: BTreeSet::new(),
            is_assumed_ttl_explained: false,
        }
    }

    /// Pauses before the next round.
    ///
    /// # Errors
    ///
    /// If there is something to wait for, and the timeout has passed.
    pub(super) async fn wait_for(
        &mut self,
        waits: &[Wait],
        client: &ChangeClient,
    ) -> Result<(), ChangeError> {
        let round = self.restart();
        let pause = round.clamp(PAUSE, MAX_PAUSE);
        // New voters come of age by themselves, which takes the longest ttl in use.
        let is_aging =
            waits.len() == 1 && client.obstacles().any(|(_, why)| matches!(why, ChangeObstacle::Young(_)));
        let used = self.used;
        self.used += round;
        let (listed, more) = waits.split_at(waits.len().min(MAX_LISTED));
        if !waits.is_empty() && !is_aging && self.used >= self.timeout {
            let lines = listed.iter().map(Wait::to_string);
            let lines = lines.chain((!more.is_empty()).then(|| format!("and {} more", more.len())));
            let silent = client.hindered_by(ChangeObstacle::Silent).with(client.gone);
            let message = text::gave_up(client, self.timeout, &lines.collect::<Vec<_>>());
            return Err(ChangeError::GaveUp { message, has_quorum: !client.list().blocks(silent) });
        }
        for wait in listed {
            if self.shown.insert(wait.what.clone()) {
                self.notify(ChangeEvent::Waiting(wait))?;
            }
        }
        tokio::time::sleep(pause).await;
        let paused = self.restart();
        self.used = if is_aging { used } else { self.used + paused };
        Ok(())
    }

    pub(super) fn notify(&mut self, event: ChangeEvent<'_>) -> Result<(), ChangeError> {
        Ok(self.operator.notify(event)?)
    }

    /// Reports why the change takes minutes, as soon as a voter shows that it will.
    pub(super) fn explain_assumed_ttl(&mut self, client: &ChangeClient) -> Result<(), ChangeError> {
        let Some(assumed) = AssumedTtl::of(client).filter(|_| !self.is_assumed_ttl_explained) else {
            return Ok(());
        };
        self.is_assumed_ttl_explained = true;
        self.notify(ChangeEvent::TtlAssumed(&assumed))
    }

    /// The wait of rule C7, which the timeout does not limit. The core decides when it is over.
    pub(super) async fn wait_for_leases(&mut self, wait: Duration) -> Result<(), ChangeError> {
        self.notify(ChangeEvent::WaitingForLeases(wait))?;
        tokio::time::sleep(wait).await;
        self.restart();
        Ok(())
    }

    /// Asks the operator, whose time does not count.
    pub(super) fn is_confirmed(&mut self) -> Result<bool, ChangeError> {
        let is_confirmed = self.operator.confirm()?;
        self.restart();
        Ok(is_confirmed)
    }

    /// The time since the last call.
    fn restart(&mut self) -> Duration {
        let now = clock::now().at;
        now.observer_elapsed(std::mem::replace(&mut self.counted, now))
    }
}
