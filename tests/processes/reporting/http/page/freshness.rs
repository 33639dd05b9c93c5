//! The page claims no more than it knows.

use std::thread::sleep;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::process::{quorate, stdout_of};
use serde_json::json;

use super::{LONG_VOTER_TIMEOUT, assert_fits_all_viewports, crash, open, picture, record_headlines, show};
use crate::reporting::http::TTL;
use crate::reporting::http::browser::Browser;

fn command(voters: &Voters, words: &[&str]) -> String {
    stdout_of(quorate(words, voters.urls()).arg("--election=orders").envs([LONG_VOTER_TIMEOUT]))
}

/// The leader beta, and the standby alpha with its page.
fn standby_page(voters: &Voters) -> (Agent, Agent, Browser) {
    let leader = Launch::new("beta", voters.urls(), TTL).start();
    eventually("it leads", || leader.leads());
    let standby = Launch::new("alpha", voters.urls(), TTL).start();
    let mut page = open(&standby);
    page.wait_for_text("beta\tleads");
    page.wait_for_text("Who led when");
    (leader, standby, page)
}

fn assert_claims_no_leader(page: &mut Browser) {
    let text = format!("{} {}", page.evaluate("document.title"), page.text());
    assert!(!text.contains("leads") && !text.contains("\tnow"), "{text}");
    assert_eq!(page.evaluate("document.querySelectorAll('.good, .bar.current').length"), 0);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_of_a_stopped_candidate_claims_no_leader() {
    let voters = Voters::warmed_up(3, TTL);
    let (_leader, standby, mut page) = standby_page(&voters);
    standby.signal(Signal::SIGSTOP);
    page.wait_for_text("No answer since");
    assert_claims_no_leader(&mut page);
    assert_eq!(page.evaluate("find('lease').hidden"), true);
    assert_fits_all_viewports(&mut page, "outdated");

    page.evaluate("document.querySelector('main').style.height = '9000px'; scrollTo(0, 5000)");
    assert_eq!(page.evaluate("find('problem').getBoundingClientRect().top"), 0, "the warning stays in view");
    standby.signal(Signal::SIGCONT);
    page.wait_for_text("beta leads");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_claims_no_leader_after_an_error_response() {
    let voters = Voters::warmed_up(3, TTL);
    let (_leader, _standby, mut page) = standby_page(&voters);
    for (code, body, shown) in [
        (502, "<h1>Bad Gateway</h1>", "(HTTP 502)"),
        (404, "this candidate takes no part in the election", "This candidate takes no part"),
    ] {
        page.evaluate(&format!("fetch = async () => new Response('{body}', {{ status: {code} }})"));
        eventually("it warns", || page.evaluate("find('problem').textContent") != "");
        assert_claims_no_leader(&mut page);
        page.wait_for_text(shown);
        assert!(!page.text().contains("<h1>"));
    }
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_shows_that_a_killed_leader_does_not_renew() {
    let voters = Voters::warmed_up(3, TTL);
    let (leader, _standby, mut page) = standby_page(&voters);
    leader.crash();
    page.wait_for_text("beta has not renewed for ");
    assert_claims_no_leader(&mut page);
    assert_fits_all_viewports(&mut page, "overdue");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn killed_leader_is_no_standby_after_the_takeover() {
    let voters = Voters::warmed_up(3, TTL);
    let (leader, _standby, mut page) = standby_page(&voters);
    leader.crash();
    page.wait_for_text("alpha leads");
    page.wait_for_text("beta\tsilent; its last status is at least ");
    let status = command(&voters, &["status"]);
    assert!(status.contains("alpha, beta (silent; its last status is "), "{status}");
    assert_fits_all_viewports(&mut page, "silent");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_tells_namesakes_apart() {
    let voters = Voters::warmed_up(3, TTL);
    let start = || Launch::new("host", voters.urls(), TTL).start();
    let leader = start();
    eventually("it leads", || leader.leads());
    let standbys = [start(), start()];
    eventually("all are listed", || standbys[1].status()["candidates"][2].is_object());
    let mut page = open(&standbys[1]);
    page.wait_for_text("host leads");
    page.wait_for_text("host (this one)\tstandby");
    let text = page.text();
    let counts = ["(this one)", "host\tleads", "host\tstandby"].map(|row| text.matches(row).count());
    assert_eq!(counts, [1, 1, 1], "{text}");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn timeline_tells_a_pause_from_the_time_without_a_leader() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("one", voters.urls(), TTL).start();
    let mut page = open(&agent);
    page.wait_for_text("Who led when");
    agent.resign(&["--for=5m"]);
    page.wait_for_text("Nobody leads");
    command(&voters, &["pause", "--for=5s"]);
    page.wait_for_text("Paused by");
    eventually("the pause has ended", || !page.text().contains("Paused by"));

    let last = |kind| format!("[...document.querySelectorAll('.gap.{kind}')].at(-1)");
    let is_long = format!("/^([7-9]|\\d\\d) s$/.test({}?.textContent)", last("nobody"));
    eventually("the time without a leader grows", || page.evaluate(&is_long) == true);
    assert_eq!(page.evaluate(&format!("{}.textContent", last("paused"))), "5 s");
    let [paused, nobody] = ["paused", "nobody"].map(|kind| format!("{}.getBoundingClientRect()", last(kind)));
    assert_eq!(
        page.evaluate(&format!("Math.abs({nobody}.left - {paused}.right) < 1")),
        true,
        "one follows the other"
    );
    assert_fits_all_viewports(&mut page, "pause-and-gap");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_names_a_stopped_voter_at_the_top() {
    for election in ["orders", "shard-{0..2}"] {
        let mut voters = Voters::warmed_up(3, TTL);
        let agent = Launch::new("one", voters.urls(), TTL).election(election).start();
        let mut page = open(&agent);
        page.wait_for_text("one (this one)\tleads");
        voters.servers[2].kill();
        page.wait_for_text("Voter c: ");
        let text = page.text();
        assert!(text.find("Voter c: ") < text.find("Candidates"), "{text}");
        assert_fits_all_viewports(&mut page, &format!("voter-{}", &election[..5]));
    }
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_says_why_nobody_leads_after_a_loss_of_data() {
    let mut voters = Voters::warmed_up(3, TTL);
    let (leader, _standby, mut page) = standby_page(&voters);
    voters.servers[1..].iter_mut().for_each(quorate_local_redis::LocalServer::kill);
    let _port = crash(leader);
    page.wait_for_text("The leader is unknown");
    voters.servers[1..].iter_mut().for_each(|server| server.restart(RestartData::Empty).unwrap());
    page.wait_for_text("Too few voters can vote yet in an election.");
    assert_fits_all_viewports(&mut page, "empty");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn resumed_standby_does_not_deny_the_leader() {
    let voters = Voters::warmed_up(3, TTL);
    let (_leader, standby, mut page) = standby_page(&voters);
    record_headlines(&mut page);
    standby.signal(Signal::SIGSTOP);
    sleep(TTL + Duration::from_secs(1));
    // Requests that wait for the process are answered before the voters are.
    page.evaluate("for (let count = 0; count < 3; count += 1) ask()");
    voters.stop(0..3);
    standby.signal(Signal::SIGCONT);
    let first = standby.status();
    voters.resume(0..3);
    assert!(first["leader"].is_object() || first["leaderUnknown"] == true, "{first}");
    page.wait_for_text("beta leads");
    assert_eq!(page.evaluate("headlines.includes('Nobody leads')"), false);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn resumed_leader_does_not_deny_its_successor() {
    let voters = Voters::warmed_up(3, TTL);
    let links = [0, 1, 2].map(|index| Forwarder::to(voters.servers[index].port()));
    let leader =
        Launch::new("one", ["a", "b", "c"].into_iter().zip(links.iter().map(Forwarder::url)), TTL).start();
    let mut page = open(&leader);
    page.wait_for_text("one leads");
    let successor = Launch::new("two", voters.urls(), TTL).start();
    record_headlines(&mut page);
    leader.signal(Signal::SIGSTOP);
    eventually("the other leads", || successor.leads());

    // The delay lets the page ask before the voters have answered.
    for link in &links {
        link.delay(Duration::from_millis(200));
    }
    page.evaluate("for (let count = 0; count < 3; count += 1) ask()");
    leader.signal(Signal::SIGCONT);
    eventually("it sees its successor", || {
        let status = leader.status();
        assert!(status["leader"].is_object() || status["leaderUnknown"] == true, "{status}");
        status["leader"]["identity"] == "two"
    });
    page.wait_for_text("two leads");
    assert_eq!(page.evaluate("headlines.includes('Nobody leads')"), false);

    command(&voters, &["pause", "--for=1h"]);
    page.wait_for_text("Nobody leads");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn leader_without_a_quorum_does_not_look_healthy() {
    for (election, healthy) in [("orders", "one leads"), ("shard-{0..2}", "Every election has a leader")] {
        let mut voters = Voters::warmed_up(3, TTL);
        let leader = Launch::new("one", voters.urls(), TTL).election(election).start();
        let mut page = open(&leader);
        page.wait_for_text(healthy);
        voters.servers[1..].iter_mut().for_each(quorate_local_redis::LocalServer::kill);

        page.wait_for_text("1 of 3 voters answer");
        let text = page.text();
        for claim in [healthy, "leads", "3 of 3 voters"] {
            assert!(!text.contains(claim), "{claim}: {text}");
        }
        assert_eq!(page.evaluate("document.querySelectorAll('.good, .bar.current').length"), 0);
        page.wait_for_text("is in jeopardy, and must stop its work");
        assert_eq!(page.evaluate("find('leader').className"), "bad");
        page.screenshot(&picture(&format!("jeopardy-{}", &election[..5])));
    }
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_says_why_a_lease_is_in_doubt() {
    let mut voters = Voters::warmed_up(3, TTL);
    let work = ["sh", "-c", "trap '' TERM; while :; do sleep 1; done"];
    let leader = Launch::exec("beta", voters.urls(), TTL, &[], &work).start();
    let mut page = open(&leader);
    eventually("its work is ready", || leader.status()["work"] == "ready");
    let standby = Launch::new("alpha", voters.urls(), TTL).start();
    eventually("it sees the leader", || standby.sees_leader("beta"));
    leader.signal(Signal::SIGTERM);
    page.wait_for_text("beta is stepping down");
    assert_eq!(page.evaluate("document.querySelectorAll('#candidates .good, .bar.current').length"), 0);

    // The standby passes through this state within seconds, so the page gets a copy.
    voters.servers[1..].iter_mut().for_each(quorate_local_redis::LocalServer::kill);
    let mut cut_off = json!(null);
    eventually("the standby has lost its quorum", || {
        cut_off = standby.status();
        cut_off["doubt"] == "may still lead"
    });
    show(&mut page, &cut_off);
    page.wait_for_text("beta may still lead");
    assert_eq!(page.evaluate("document.querySelectorAll('.good, .bar.current').length"), 0);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_recovers_from_json_that_is_no_status() {
    let voters = Voters::warmed_up(3, TTL);
    let (_leader, _standby, mut page) = standby_page(&voters);
    page.evaluate("var realFetch = fetch");
    for body in [json!({"status": "ok"}), json!(null), json!({"elections": []}), json!({"identity": "other"})]
    {
        page.evaluate(&format!("fetch = async () => Response.json({body})"));
        page.wait_for_text("the answer is not Quorate's");
        assert_claims_no_leader(&mut page);
        page.evaluate("fetch = realFetch");
        page.wait_for_text("beta leads");
    }
    assert!(page.page_errors.is_empty(), "{:?}", page.page_errors);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn slow_answers_do_not_make_the_page_flap() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("one", voters.urls(), TTL).start();
    let mut page = open(&agent);
    page.wait_for_text("one leads");
    page.evaluate(
        "var requests = 0, answerMs = 0, realFetch = fetch;
        fetch = (url, { signal }) => new Promise((resolve, reject) => {
          requests += 1;
          signal.onabort = () => reject(signal.reason);
          const delay = answerMs;
          realFetch(url).then((answer) => setTimeout(resolve, delay, answer));
        })",
    );
    let requests = |page: &mut Browser| page.evaluate("requests").as_u64().unwrap();
    // The second answer of the last pair comes after the page's timeout.
    for (answers_ms, shown) in [([1000, 4000], "one leads"), ([200, 7000], "The leader is unknown")] {
        for (turn, answer_ms) in answers_ms.into_iter().cycle().take(7).enumerate() {
            if turn == 3 {
                page.wait_for_text(shown);
                record_headlines(&mut page);
            }
            page.evaluate(&format!("answerMs = {answer_ms}"));
            let before = requests(&mut page);
            eventually("the page asks again", || requests(&mut page) > before);
        }
        assert_eq!(page.evaluate("headlines"), json!([]), "{answers_ms:?}");
        if shown == "one leads" {
            page.wait_for_text("Answers are slow, so this page may be up to 11 s behind.");
            page.screenshot(&picture("slow-answers"));
        }
    }
    page.evaluate("answerMs = 0");
    page.wait_for_text("one leads");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_has_since_and_zone_and_leads_from_a_mistyped_name_to_the_list() {
    let voters = Voters::warmed_up(3, TTL);
    let (_leader, standby, mut page) = standby_page(&voters);
    assert_eq!(page.evaluate("find('facts').firstChild.textContent"), "Leads since");
    page.wait_for_text("Times are in ");

    let url = format!("http://{}/?election=odrers", standby.address);
    page.send_command("Page.navigate", &json!({"url": url}));
    page.wait_for_text("This candidate takes no part in the election \"odrers\".");
    page.wait_for_text("All elections");
}
