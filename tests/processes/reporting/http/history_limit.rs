//! The last hundred leaderships: on the command line, in `/status` and on the page.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_local_redis::{LocalServer, RestartData};
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::process::{quorate, stdout_of};
use serde_json::{Value, json};

use crate::reporting::http::browser::Browser;

/// Long enough that nobody loses the lease on a busy machine: each hands it over.
const TTL: Duration = Duration::from_secs(20);
const MAX_TENURES: usize = 100;
const KEY: &str = "quorate:memory:notes:history:singles";
const LEGACY_KEY: &str = "quorate:memory:notes:history";
/// Each candidate leads once in about a second, the shortest time that `POST /resign` takes.
const CANDIDATES: usize = 8;

/// On a busy host somebody may lead for so short a time that this test does not see it, or may lose the
/// lease.
const MAX_UNOBSERVED: usize = 3;

/// Who led, and the term.
type Tenure = (String, u64);

/// The next leadership after those that are known.
fn wait_for_next_leader(agents: &[Agent], led: &[Tenure]) -> Tenure {
    let mut next = None;
    eventually("the next one leads", || {
        let leads = |agent: &Agent| Some((agent.identity.clone(), agent.term()?));
        next = agents.iter().filter_map(leads).find(|found| led.last() != Some(found));
        next.is_some()
    });
    next.unwrap()
}

fn hand_over(agents: &[Agent], led: &mut Vec<Tenure>) {
    let (identity, _) = led.last().unwrap();
    let leader = agents.iter().find(|agent| agent.identity == *identity).unwrap();
    ureq::post(format!("http://{}/resign?forMs=1000", leader.address)).send_empty().unwrap();
    led.push(wait_for_next_leader(agents, led));
}

/// What is wrong with a history. Candidates write leaderships of the same moment in any order, so one of
/// these may go before an older one, and not the same one at each voter.
fn history_error(history: &Value, led: &[Tenure]) -> Option<String> {
    let history = history.as_array().unwrap();
    let of = |one: &Value| (one["identity"].as_str().unwrap().to_owned(), one["term"].as_u64().unwrap());
    let reported: Vec<Tenure> = history.iter().map(of).collect();
    let Some((last, ended)) = history.split_last() else { return Some("it is empty".to_owned()) };
    let unseen: Vec<_> = reported.iter().filter(|one| !led.contains(one)).collect();
    let latest = &led[led.len() - MAX_TENURES + CANDIDATES + MAX_UNOBSERVED..];
    let missing: Vec<_> = latest.iter().filter(|one| !reported.contains(one)).collect();
    let is_open = |one: &&Value| one["ended"] != "resigned" || one["from"].as_str() >= one["to"].as_str();
    let open: Vec<_> = ended.iter().filter(is_open).collect();
    let checks = [
        (
            (MAX_TENURES..=MAX_TENURES + MAX_UNOBSERVED).contains(&reported.len()),
            format!("it has {} entries", reported.len()),
        ),
        (reported.is_sorted_by_key(|(_, term)| *term), format!("it is out of order: {reported:?}")),
        (unseen.len() <= MAX_UNOBSERVED, format!("these were not seen to lead: {unseen:?}")),
        (missing.is_empty(), format!("it lacks {missing:?}")),
        (open.len() <= MAX_UNOBSERVED, format!("these did not resign: {open:?}")),
        (last["ended"].is_null(), format!("the last one has ended: {last}")),
    ];
    checks.into_iter().find(|(holds, _)| !holds).map(|(_, history_error)| history_error)
}

fn wait_for_complete_history(what: &str, led: &[Tenure], history: impl Fn() -> Value) {
    let mut before = None;
    eventually(what, || {
        let found = history_error(&history(), led);
        if found != before {
            // Only a test that fails shows this.
            println!("{what}: {found:?}");
        }
        before = found;
        before.is_none()
    });
}

/// The names of the notes at a voter.
fn stored_note_names(server: &LocalServer) -> BTreeSet<String> {
    let notes = server.command(&["HGET", KEY, "=orders"]).unwrap();
    let notes: Vec<Value> = serde_json::from_str(&notes).unwrap_or_default();
    notes.iter().map(|note| note[0].as_str().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "tier 3"]
fn leader_migrates_last_hundred_legacy_history_entries() {
    let voters = Voters::warmed_up(3, TTL);
    let note = |term: usize| {
        let at = format!("2026-01-02T03:04:05.{term:03}Z");
        let text = json!({"election": "orders", "identity": "gone", "term": term, "from": at, "to": at});
        json!([format!("{term} orders"), text.to_string(), 1_u64 << 43])
    };
    // The last written comes first. At two voters the second leader wrote before the first.
    for (server, oldest) in voters.servers.iter().zip([[2, 1], [1, 2], [1, 2]]) {
        let notes: Value = (3..=MAX_TENURES).rev().chain(oldest).map(note).collect();
        server.command(&["SET", LEGACY_KEY, &notes.to_string()]).unwrap();
    }
    let agents = [Launch::new("agent", voters.urls(), TTL).start()];
    let (_, term) = wait_for_next_leader(&agents, &[]);
    let latest: BTreeSet<_> =
        (2..=MAX_TENURES as u64).chain([term]).map(|term| format!("{term} orders")).collect();
    eventually("each voter has the last hundred", || {
        voters.servers.iter().all(|one| stored_note_names(one) == latest)
    });
}

#[test]
#[ignore = "tier 3"]
fn last_hundred_leaderships_survive_minority_data_loss() {
    let mut voters = Voters::warmed_up(3, TTL);
    let candidate = |number| Launch::new(&format!("agent-{number}"), voters.urls(), TTL).start();
    let agents: Vec<_> = (0..CANDIDATES).map(candidate).collect();
    let mut led = Vec::new();
    led.push(wait_for_next_leader(&agents, &led));
    while led.len() < MAX_TENURES + CANDIDATES {
        hand_over(&agents, &mut led);
    }

    let urls = voters.urls();
    let history = || -> Value {
        // With this ttl the command waits 6 s for a voter.
        let arguments = ["history", "--election=orders", "--output=json", "--ttl=2m"];
        let mut history = quorate(&arguments, urls.clone());
        serde_json::from_str(&stdout_of(&mut history)).unwrap()
    };
    wait_for_complete_history("all are written down", &led, history);

    let restarted = &mut voters.servers[0];
    restarted.restart(RestartData::Empty).unwrap();
    assert_eq!(history_error(&history(), &led), None);
    // The next leader gives the voter what it has lost. The present one would, too, after a minute.
    hand_over(&agents, &mut led);
    eventually("the voter has it again", || stored_note_names(restarted).len() == MAX_TENURES);

    for agent in &agents {
        wait_for_complete_history("it shows the same", &led, || agent.status()["history"].clone());
    }

    let mut page = Browser::open(&format!("http://{}/", agents[0].address));
    page.wait_for_text(&format!("{} leads", led.last().unwrap().0));
    let rows =
        "[...document.querySelectorAll('#history tbody tr')].map((row) => row.cells[0].textContent).join()";
    eventually("the page shows the newest first", || {
        let status = agents[0].status();
        let newest = status["history"].as_array().unwrap().iter().rev();
        let identities: Vec<_> = newest.map(|one| one["identity"].as_str().unwrap()).collect();
        page.evaluate(rows) == identities.join(",")
    });
}
