//! Waits for the leaders to stop after `pause`, and for a new leader after `resume`.

use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use quorate_redis::Note;
use quorate_runtime::Leader;
use quorate_steering::{OperatorRequests, RequestStore, StoredPause};

use super::pending_elections::PendingElections;
use super::{MISSED_NOTIFICATION_TIMEOUT, PauseError};
use crate::client::{AdminClient, POLL_INTERVAL, leader};

const MAX_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until the configured election, or `all` elections, have no leader, and returns the time since
/// `begun`. `note` holds the pause, which ends at `begun` plus `duration`.
///
/// # Errors
///
/// If somebody may still lead after `timeout`, or when the pause ends, or if the Redis user may not list the
/// elections.
pub(super) async fn wait_until_leaderless(
    client: &AdminClient,
    all: bool,
    note: &Note,
    begun: Moment,
    duration: Duration,
    timeout: Duration,
) -> Result<Duration, PauseError> {
    let mut pending = PendingElections::new(all, client.voters.ttl);
    let mut requests = OperatorRequests::default();

    loop {
        let polled = clock::now().at;
        // Store the pause again before polling. A candidate that wins just after the poll is then sure to see
        // the pause.
        let stored = RequestStore(&client.note_store).repair_pause(note, &mut requests).await;
        // The voters may drop an expired pause a moment before `requests` does, which is no loss of a quorum.
        let has_expired = clock::now().at.observer_elapsed(begun) >= duration;
        let stored = if has_expired { StoredPause::Ended } else { stored };
        if stored != StoredPause::BelowQuorum && pending.poll(client).await.is_err() {
            return Err(PauseError::ListingForbidden);
        }

        let took = clock::now().at.observer_elapsed(begun);
        let has_ended = stored == StoredPause::Ended;
        if pending.is_done() {
            return if has_ended { Err(PauseError::AlreadyEnded) } else { Ok(took) };
        }

        if stored == StoredPause::BelowQuorum && took >= timeout {
            return Err(PauseError::LeaderUnknown);
        }
        if (took >= timeout.min(duration) || has_ended) && pending.may_have_leader() {
            let reserved = pending.reserved();
            if !reserved.is_empty() {
                return Err(PauseError::Reserved(reserved));
            }
            let Some(remaining_leaders) = pending.remaining_leaders() else {
                let is_too_short = took >= duration && client.poll().await.has_quorum();
                return Err(if is_too_short {
                    PauseError::VacancyUnproven
                } else {
                    PauseError::LeaderUnknown
                });
            };
            return Err(match (took >= duration, has_ended) {
                (true, _) => PauseError::Expired { remaining_leaders },
                (false, true) => PauseError::Resumed { remaining_leaders },
                (false, false) => PauseError::LeaderNotStopped { remaining_leaders },
            });
        }

        // With `all`, keep polling quickly: locks are awaited too, and a busy lock is free only briefly.
        sleep_until_next_poll(polled, if all { Duration::ZERO } else { took }).await;
    }
}

/// Sleeps at least as long as the poll that began at `polled` took. The interval grows with the time that the
/// command has `waited`.
async fn sleep_until_next_poll(polled: Moment, waited: Duration) {
    let interval = (waited / 10).clamp(POLL_INTERVAL, MAX_POLL_INTERVAL);
    tokio::time::sleep(interval.max(clock::now().at.observer_elapsed(polled))).await;
}

/// Waits for a leader after a pause. Returns the leader of the lowest held slot and the time since `begun`,
/// or `None` on timeout.
pub(super) async fn wait_for_next_leader(client: &AdminClient, begun: Moment) -> Option<(Leader, Duration)> {
    loop {
        let polled = clock::now().at;
        let leader = client.poll_slots().await.iter().find_map(leader);
        let took = clock::now().at.observer_elapsed(begun);
        match leader {
            Some(leader) => return Some((leader, took)),
            None if took >= MISSED_NOTIFICATION_TIMEOUT => return None,
            None => sleep_until_next_poll(polled, took).await,
        }
    }
}
