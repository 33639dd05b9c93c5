//! Waiting until nobody leads.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Moment;
use quorate_redis::{MOST_SLOTS, Survey, slot_name};

use super::named;
use crate::cli::admin_client::{AdminClient, LOOK_INTERVAL, leader, may_be_led};
use crate::cli::output;
use crate::cli::status::report::Report;
use crate::cli::style::some_of;

/// How long the command waits before it says so.
const SILENCE: Duration = Duration::from_secs(2);

/// An election that has to be free.
struct Awaited {
    election: String,
    /// Nobody led it when last polled.
    was_free: bool,
}

/// The slots of the configured name. The voters do not know its `--limit`, so these are all that it can have.
fn slots(client: &AdminClient) -> Vec<String> {
    (0..MOST_SLOTS).map(|slot| slot_name(&client.election, slot)).collect()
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
    let (timeout, none) = (client.voters.timeout, BTreeSet::new());
    // The memory lists elections with a record of format 1, too.
    let surveying =
        client.voters.ask(async |voter, scope| Some(voter.survey(scope, Some(&none), timeout).await));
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

/// Returns how long it took until nobody led any; or who still leads, if it takes too long or the pause ends.
pub(super) async fn nobody_leads(
    client: &AdminClient,
    all: bool,
    listed: Vec<String>,
    begun: Moment,
    patience: Duration,
    is_over: impl AsyncFn() -> bool,
) -> Result<Duration, String> {
    let mut awaited: Vec<_> =
        listed.into_iter().map(|election| Awaited { election, was_free: false }).collect();
    let mut is_printed = false;
    let mut is_listed_again = false;
    loop {
        let polled = clock::now().at;
        let names: Vec<&str> = awaited.iter().map(|one| one.election.as_str()).collect();
        let (reports, is_over) = tokio::join!(client.voters.reports(&names), is_over());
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
        if (took >= patience || is_over) && awaited.iter().any(|one| !one.was_free) {
            return Err(still_led(&reports));
        }
        if took >= SILENCE && !std::mem::replace(&mut is_printed, true) {
            output::print_error("waiting until the others know, and the work has stopped");
        }
        tokio::time::sleep(LOOK_INTERVAL.max(now.observer_elapsed(polled))).await;
    }
}

fn still_led(reports: &[Report]) -> String {
    let led = reports.iter().filter(|report| may_be_led(report)).map(|report| {
        let leader = leader(report).as_ref().map_or_else(|| "somebody".to_owned(), named);
        format!("{} by {leader}", report.election)
    });
    let led: Vec<String> = led.collect();
    some_of(&led.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Why elections are still led.
#[derive(Clone, Copy)]
pub(super) enum Cause {
    /// The time of the pause is up.
    TimeUp,
    /// Somebody has ended it.
    Resumed,
    /// Work does not stop.
    Stuck,
}

/// Says why elections are still led, and what to do.
pub(super) fn why_led(led: &str, cause: Cause) -> String {
    match cause {
        Cause::TimeUp => format!(
            "the pause was over before the work had stopped: {led}. Let `--for` be longer than that takes. If the leader runs an \
             earlier version, which knows no pause, stop it there"
        ),
        Cause::Resumed => format!("somebody has ended the pause before the work had stopped: {led}"),
        Cause::Stuck => format!(
            "still led: {led}. The work does not stop, or it is a lock, or the leader runs an earlier version, which knows no pause: \
             stop it there. For all others the pause has begun"
        ),
    }
}
