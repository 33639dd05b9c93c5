//! Waiting until nobody leads, and until somebody leads again.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use quorate_runtime::Leader;
use quorate_runtime::steering::OperatorRequests;

use super::awaited::Awaited;
use super::{PauseError, UNHEARD};
use crate::client::{AdminClient, POLL_INTERVAL, leader};

/// Returns how long it took until nobody led the configured name, or `all` elections, in a pause that `lasts` so long
/// from `begun`. `None` if the user may not list the elections.
///
/// # Errors
///
/// If somebody may still lead after `timeout`, or when the pause ends.
pub(super) async fn nobody_leads(
    client: &AdminClient,
    all: bool,
    begun: Moment,
    lasts: Duration,
    timeout: Duration,
) -> Result<Option<Duration>, PauseError> {
    let mut awaited = Awaited::new(all);
    loop {
        let polled = clock::now().at;
        let (Ok(()), has_ended) = tokio::join!(awaited.poll(client), is_over(client, all)) else {
            return Ok(None);
        };
        let took = clock::now().at.observer_elapsed(begun);
        if awaited.is_done() {
            return Ok(Some(took));
        }
        if (took >= timeout.min(lasts) || has_ended) && awaited.may_be_led() {
            let led = awaited.led().ok_or(PauseError::Unseen)?;
            return Err(match (took >= lasts, is_over(client, all).await) {
                (true, _) => PauseError::TimeUp { led },
                (false, true) => PauseError::Resumed { led },
                (false, false) => PauseError::StillLed { led },
            });
        }
        rest_after(polled).await;
    }
}

/// Leaves the voters alone for as long as the poll took that began then.
async fn rest_after(polled: Moment) {
    tokio::time::sleep(POLL_INTERVAL.max(clock::now().at.observer_elapsed(polled))).await;
}

/// Whether the pause has ended, perhaps by another operator.
async fn is_over(client: &AdminClient, all: bool) -> bool {
    let mut requests = OperatorRequests::default();
    let is_read = client.note_store.read(&mut requests).await;
    let now = clock::now().at;
    let pause = if all { requests.pause_of_all(now) } else { requests.pause(&client.election, now) };
    is_read && pause.is_none()
}

/// The leader of the lowest slot that has one after a pause, and how long that took; `None` if it takes too long.
pub(super) async fn next_leader(client: &AdminClient, begun: Moment) -> Option<(Leader, Duration)> {
    loop {
        let polled = clock::now().at;
        let leader = client.poll_slots().await.iter().find_map(leader);
        let took = clock::now().at.observer_elapsed(begun);
        match leader {
            Some(leader) => return Some((leader, took)),
            None if took >= UNHEARD => return None,
            None => rest_after(polled).await,
        }
    }
}
