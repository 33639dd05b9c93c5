//! Waiting until nobody leads, and until somebody leads again.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use quorate_redis::{MAX_SLOTS, Survey, slot_name};
use quorate_runtime::Leader;
use quorate_runtime::steering::OperatorRequests;

use super::{PauseError, PauseEvent, UNHEARD};
use crate::client::{AdminClient, POLL_INTERVAL, REPORT_WAIT_AFTER, leader, may_be_led};
use crate::format_1::LegacyRecords;
use crate::status::Report;
use crate::wording::{leader_with_term, some_of};

/// An election that has to be free.
struct Awaited {
    election: String,
    /// Nobody led it when last polled.
    was_free: bool,
}

/// The slots of the configured name. The voters do not know its `--limit`, so these are all that it can have.
fn slots(client: &AdminClient) -> Vec<String> {
    (0..MAX_SLOTS).map(|slot| slot_name(&client.election, slot)).collect()
}

/// Polls every slot of the configured name, in their order.
pub(super) async fn poll_slots(client: &AdminClient) -> Vec<Report> {
    let slots = slots(client);
    client.voters.reports(&slots.iter().map(String::as_str).collect::<Vec<_>>()).await
}

/// The slots of the configured name, or all elections of the key prefix that somebody holds; `None` if the voters do
/// not list these.
pub(super) async fn elections(client: &AdminClient, all: bool) -> Option<Vec<String>> {
    if !all {
        return Some(slots(client));
    }
    let timeout = client.voters.timeout;
    // The memory lists the elections of legacy records, too.
    let none = LegacyRecords::default();
    let surveying = client
        .voters
        .send_request(async |voter, scope| Some(voter.survey(scope, Some(none.elections()), timeout).await));
    let surveyed = surveying.await;
    let surveys = surveyed.iter().filter_map(|one| Some((one.name.as_str(), one.result.as_ref().ok()?)));
    let surveys: Vec<(&str, &Survey)> = surveys.filter(|(_, survey)| survey.is_complete).collect();
    let records = surveys.iter().flat_map(|(_, survey)| survey.records());
    let held: BTreeSet<&str> =
        records.filter(|(_, record)| !record.is_released).map(|(election, _)| election).collect();
    let is_quorum =
        client.voters.all().first()?.scope.lists().is_quorum(surveys.iter().map(|(name, _)| *name));
    is_quorum.then(|| held.into_iter().map(str::to_owned).collect())
}

/// Returns how long it took until nobody led any of the `listed` elections, in a pause that `lasts` so long from `begun`.
///
/// # Errors
///
/// If somebody still leads after `timeout`, or when the pause ends.
pub(super) async fn nobody_leads(
    client: &AdminClient,
    all: bool,
    listed: Vec<String>,
    begun: Moment,
    lasts: Duration,
    timeout: Duration,
    progress: &mut impl FnMut(PauseEvent<'_>) -> io::Result<()>,
) -> Result<Duration, PauseError> {
    let mut awaited: Vec<_> =
        listed.into_iter().map(|election| Awaited { election, was_free: false }).collect();
    let mut is_reported = false;
    let mut is_listed_again = false;
    loop {
        let polled = clock::now().at;
        let names: Vec<&str> = awaited.iter().map(|one| one.election.as_str()).collect();
        let (reports, has_ended) =
            tokio::join!(client.voters.reports::<Report>(&names), is_over(client, all));
        // A candidate that does not know of the pause yet may take over from one that does, so one poll is not enough.
        let still = awaited.into_iter().zip(&reports).filter_map(|(one, report)| {
            let was_free = !may_be_led(report);
            (!was_free || !one.was_free).then_some(Awaited { was_free, ..one })
        });
        awaited = still.collect();
        if awaited.is_empty() && !std::mem::replace(&mut is_listed_again, true) {
            // Such a candidate may also have won an election that was free. Once more is enough, because leaders hand
            // over only when all others know of the pause. Locks go on, so further lists might never be empty.
            let listed = elections(client, all).await.unwrap_or_default();
            awaited = listed.into_iter().map(|election| Awaited { election, was_free: true }).collect();
        }
        let now = clock::now().at;
        let took = now.observer_elapsed(begun);
        if awaited.is_empty() {
            return Ok(took);
        }
        if (took >= timeout.min(lasts) || has_ended) && awaited.iter().any(|one| !one.was_free) {
            let led = still_led(&reports);
            return Err(match (took >= lasts, is_over(client, all).await) {
                (true, _) => PauseError::TimeUp { led },
                (false, true) => PauseError::Resumed { led },
                (false, false) => PauseError::StillLed { led },
            });
        }
        if took >= REPORT_WAIT_AFTER && !std::mem::replace(&mut is_reported, true) {
            progress(PauseEvent::Waiting)?;
        }
        tokio::time::sleep(POLL_INTERVAL.max(now.observer_elapsed(polled))).await;
    }
}

fn still_led(reports: &[Report]) -> String {
    let led = reports.iter().filter(|report| may_be_led(report)).map(|report| {
        let leader = leader(report).as_ref().map_or_else(|| "somebody".to_owned(), leader_with_term);
        format!("{} by {leader}", report.election)
    });
    let led: Vec<String> = led.collect();
    some_of(&led.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Whether the pause has ended, perhaps by another operator.
async fn is_over(client: &AdminClient, all: bool) -> bool {
    let mut requests = OperatorRequests::default();
    let is_read = client.note_store.read(&mut requests).await;
    let now = clock::now().at;
    let pause = if all { requests.pause_of_all(now) } else { requests.pause(&client.election, now) };
    is_read && pause.is_none()
}

/// The leader after a pause, and how long that took; `None` if it takes too long.
pub(super) async fn next_leader(client: &AdminClient, begun: Moment) -> Option<(Leader, Duration)> {
    loop {
        let leader = leader(&client.poll().await);
        let took = clock::now().at.observer_elapsed(begun);
        match leader {
            Some(leader) => return Some((leader, took)),
            None if took >= UNHEARD => return None,
            None => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}
