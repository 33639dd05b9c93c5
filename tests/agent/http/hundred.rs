//! The last hundred leaderships: on the command line, in `/status` and on the page.

use std::time::Duration;

use quorate_local::RestartData;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::process::{quorate, said};
use serde_json::Value;

use crate::http::browser::Browser;

/// Long enough that nobody loses the lease on a busy machine: each hands it over.
const TTL: Duration = Duration::from_secs(20);
const MOST: usize = 100;
/// Each of them leads once in about a second, the shortest time that `POST /resign` takes.
const CANDIDATES: usize = 8;

/// On a busy host somebody may lead for so short a time that this test does not see it, or may lose the lease.
const UNSEEN: usize = 3;

/// Who led, and the term.
type Led = (String, u64);

/// The next leadership after those that are known.
fn next(agents: &[Agent], led: &[Led]) -> Led {
    let mut next = None;
    eventually("the next one leads", || {
        let leads = |agent: &Agent| Some((agent.identity.clone(), agent.term()?));
        next = agents.iter().filter_map(leads).find(|found| led.last() != Some(found));
        next.is_some()
    });
    next.unwrap()
}

fn hand_over(agents: &[Agent], led: &mut Vec<Led>) {
    let (identity, _) = led.last().unwrap();
    let leader = agents.iter().find(|agent| agent.identity == *identity).unwrap();
    ureq::post(format!("http://{}/resign?forMs=1000", leader.address)).send_empty().unwrap();
    led.push(next(agents, led));
}

/// Whether a history is complete. Candidates write leaderships of the same moment in any order, so one of these may go
/// before an older one, and not the same one at each voter.
fn is_reported(history: &Value, led: &[Led]) -> bool {
    let history = history.as_array().unwrap();
    let of = |one: &Value| (one["identity"].as_str().unwrap().to_owned(), one["term"].as_u64().unwrap());
    let told: Vec<Led> = history.iter().map(of).collect();
    let (last, ended) = history.split_last().unwrap();
    let is_open = |one: &&Value| one["ended"] != "resigned" || one["from"].as_str() >= one["to"].as_str();
    (MOST..=MOST + UNSEEN).contains(&told.len())
        && told.is_sorted_by_key(|(_, term)| *term)
        && told.iter().filter(|one| !led.contains(one)).count() <= UNSEEN
        && led[led.len() - MOST + CANDIDATES + UNSEEN..].iter().all(|one| told.contains(one))
        && ended.iter().filter(is_open).count() <= UNSEEN
        && last["ended"].is_null()
}

#[test]
fn the_last_hundred_leaderships_are_shown_also_after_a_minority_of_the_voters_has_lost_its_data() {
    let mut voters = Voters::experienced(3, TTL);
    let candidate = |number| Launch::new(&format!("agent-{number}"), voters.urls(), TTL).start();
    let agents: Vec<_> = (0..CANDIDATES).map(candidate).collect();
    let mut led = Vec::new();
    led.push(next(&agents, &led));
    while led.len() < MOST + CANDIDATES {
        hand_over(&agents, &mut led);
    }
    let urls = voters.urls();
    let history = || -> Value {
        let mut history = quorate(&["history", "--election=orders", "--output=json"], urls.clone());
        serde_json::from_str(&said(&mut history)).unwrap()
    };
    let mut shown = Value::Null;
    eventually("all are written down", || {
        let history = history();
        if history != shown {
            // Only a test that fails shows this.
            println!("led: {led:?}\nhistory: {history}");
        }
        shown = history;
        is_reported(&shown, &led)
    });
    let restarted = &mut voters.servers[0];
    restarted.restart(RestartData::Empty).unwrap();
    assert!(is_reported(&history(), &led), "{led:?}: {}", history());
    // The next leader gives the voter what it has lost. The present one would, too, after a minute.
    hand_over(&agents, &mut led);
    eventually("the voter has it again", || {
        let notes = restarted.command(&["GET", "quorate:memory:notes:history"]).unwrap();
        serde_json::from_str::<Vec<Value>>(&notes).is_ok_and(|notes| notes.len() == MOST)
    });
    for agent in &agents {
        eventually("it shows the same", || is_reported(&agent.status()["history"], &led));
    }
    let mut page = Browser::open(&format!("http://{}/", agents[0].address));
    page.shows(&format!("{} leads", led.last().unwrap().0));
    let rows =
        "[...document.querySelectorAll('#history tbody tr')].map((row) => row.cells[0].textContent).join()";
    eventually("the page shows the newest first", || {
        let status = agents[0].status();
        let newest = status["history"].as_array().unwrap().iter().rev();
        let identities: Vec<_> = newest.map(|one| one["identity"].as_str().unwrap()).collect();
        page.value(rows) == identities.join(",")
    });
}
