//! Shows what a change waits for, each thing once, and gives up after the timeout.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::{ChangeObstacle, Moment};
use quorate_runtime::seconds;

use super::client::ChangeClient;
use super::refusal::ChangeError;
use super::text;
use crate::cli::output;

/// The shortest time between two rounds of requests. After a longer round the pause is as long as that was, so that
/// large memories are not read all the time.
const PAUSE: Duration = Duration::from_millis(100);
/// The longest such pause.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// How many waits are listed at a time: there may be thousands of holders.
const MOST_LISTED: usize = 10;

/// Something that a change waits for.
#[derive(Clone, Debug)]
pub(super) struct Wait {
    /// Stays the same while the wait lasts.
    pub(super) what: String,
    /// Cause and remedy.
    pub(super) why: String,
}

pub(super) struct Progress {
    timeout: Duration,
    /// How much of it has passed before `counted`.
    used: Duration,
    counted: Moment,
    shown: BTreeSet<String>,
    is_assumed_ttl_explained: bool,
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.why)
    }
}

impl Progress {
    pub(super) fn new(timeout: Duration) -> Self {
        Self {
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
        let pause = round.clamp(PAUSE, LONGEST_PAUSE);
        // New voters come of age by themselves, which takes the longest ttl in use.
        let is_aging =
            waits.len() == 1 && client.obstacles().any(|(_, why)| matches!(why, ChangeObstacle::Young(_)));
        let used = self.used;
        self.used += round;
        let (listed, more) = waits.split_at(waits.len().min(MOST_LISTED));
        if !waits.is_empty() && !is_aging && self.used >= self.timeout {
            let lines = listed.iter().map(Wait::to_string);
            let lines = lines.chain((!more.is_empty()).then(|| format!("and {} more", more.len())));
            let silent = client.hindered_by(ChangeObstacle::Silent).with(client.gone);
            let sentence = text::gave_up(client, self.timeout, &lines.collect::<Vec<_>>());
            return Err(ChangeError::GaveUp { sentence, has_quorum: !client.list().blocks(silent) });
        }
        for wait in listed {
            if self.shown.insert(wait.what.clone()) {
                say(&format!("waiting for {wait}"))?;
            }
        }
        tokio::time::sleep(pause).await;
        let paused = self.restart();
        self.used = if is_aging { used } else { self.used + paused };
        Ok(())
    }

    /// Says why the change takes minutes, as soon as a voter shows that it will.
    pub(super) fn explain_assumed_ttl(&mut self, client: &ChangeClient) -> Result<(), ChangeError> {
        let Some(message) = text::assumed_ttl(client).filter(|_| !self.is_assumed_ttl_explained) else {
            return Ok(());
        };
        self.is_assumed_ttl_explained = true;
        say(&message)
    }

    /// The wait of rule C7, which the timeout does not limit. The core decides when it is over.
    pub(super) async fn wait_for_leases(&mut self, wait: Duration) -> Result<(), ChangeError> {
        say(&format!("waiting {} for leases of the old list to end", seconds(wait)))?;
        tokio::time::sleep(wait).await;
        self.restart();
        Ok(())
    }

    /// Asks the user, whose time does not count.
    pub(super) fn is_confirmed(&mut self, question: &str) -> Result<bool, ChangeError> {
        let is_confirmed = output::is_confirmed(question)?;
        self.restart();
        Ok(is_confirmed)
    }

    /// The time since the last call.
    fn restart(&mut self) -> Duration {
        let now = clock::now().at;
        now.observer_elapsed(std::mem::replace(&mut self.counted, now))
    }
}

pub(super) fn say(line: &str) -> Result<(), ChangeError> {
    Ok(output::print(&format!("{line}\n"))?)
}
