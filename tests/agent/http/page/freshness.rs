//! The page claims no more than it knows.

use std::thread::sleep;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::process::{quorate, stdout_of};
use serde_json::json;

use super::{LONG_VOTER_TIMEOUT, assert_fits_all_viewports, crash, open};
use crate::http::TTL;
use crate::http::browser::Browser;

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
    page.evaluate("var seen = []; new MutationObserver(() => seen.push(find('leader').textContent)).observe(find('leader'), { childList: true })");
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
    assert_eq!(page.evaluate("seen.includes('Nobody leads')"), false);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_has_since_and_zone_and_leads_from_a_mistyped_name_to_the_list() {
    let voters = Voters::warmed_up(3, TTL);
    let (_leader, standby, mut page) = standby_page(&voters);
    assert_eq!(page.evaluate("find('facts').firstChild.textContent"), "Since");
    page.wait_for_text("Times are in ");

    let url = format!("http://{}/?election=odrers", standby.address);
    page.send_command("Page.navigate", &json!({"url": url}));
    page.wait_for_text("This candidate takes no part in the election \"odrers\".");
    page.wait_for_text("All elections");
}
