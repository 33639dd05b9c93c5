//! The page shows the verdicts of its candidate: on slots, locks, past failures and work that does not stop.

use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, eventually, throughout};
use quorate_testkit::lease_client::Client;
use serde_json::json;

use super::{assert_fits_all_viewports, open};
use crate::reporting::http::TTL;
use crate::reporting::http::health::{
    leader_and_crashing_standby, leader_that_crashes_slowly, set_after_wide_failure, slot_holder,
};

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_puts_the_shard_that_still_fails_first() {
    let voters = Voters::warmed_up(3, TTL);
    let directory = tempfile::tempdir().unwrap();
    let member = set_after_wide_failure(&voters, directory.path());
    let page = &mut open(&member);
    page.wait_for_text("Work fails: 1 of 8\nWork interrupted recently: 7 of 8");
    assert_eq!(page.evaluate("find('failures').textContent"), "shard-7: The command failed (exit code 4).");
    assert_eq!(page.evaluate("document.querySelector('#elections tbody a').text"), "shard-7");
    page.wait_for_text("its work failed recently in shard-7\t");
    assert_fits_all_viewports(page, "wide-failure");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_shows_the_crash_loop_of_a_standby() {
    let voters = Voters::warmed_up(3, TTL);
    let [leader, _standby] = &leader_and_crashing_standby(&voters, "orders");
    let page = &mut open(leader);
    page.wait_for_text("A standby's command has failed in the last two minutes, on two (exit code 3).");
    page.wait_for_text("its command failed recently as a standby (exit code 3)");
    assert_fits_all_viewports(page, "standby-crash");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn tab_reports_a_slow_crash_loop() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = leader_that_crashes_slowly(&voters);
    let page = &mut open(&leader);
    page.wait_for_text("times in five minutes");
    eventually("the tab says so", || page.evaluate("document.title") == "Work fails. one leads: orders");
    assert_fits_all_viewports(page, "slow-crash-loop");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn each_slot_links_to_its_own_page() {
    let voters = Voters::warmed_up(3, TTL);
    let _first = slot_holder(&voters, "first", 0);
    let second = slot_holder(&voters, "second", 1);
    let page = &mut open(&second);
    page.wait_for_text("Free slots: 1 of 3");
    eventually("nothing is red", || page.evaluate("document.querySelectorAll('.bad').length") == 0);
    assert_fits_all_viewports(page, "slots");
    assert!(!page.text().contains("resigned"), "{}", page.text());

    let links =
        page.evaluate("[...document.querySelectorAll('#elections tbody a')].map((link) => link.href)");
    for (slot, headline) in ["first leads", "second leads", "This slot is free"].into_iter().enumerate() {
        page.send_command("Page.navigate", &json!({"url": links[slot]}));
        page.wait_for_text(headline);
    }
    for text in ["seen from second (holds slot 1)", "first\tholds slot 0", "second (this one)\tholds slot 1"]
    {
        page.wait_for_text(text);
    }
    assert_fits_all_viewports(page, "free-slot");
    assert!(page.page_errors.is_empty(), "{:?}", page.page_errors);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_of_an_agent_counts_its_locks() {
    let voters = Voters::warmed_up(3, Duration::from_mins(2));
    let agent = Launch::agent("a", voters.urls(), TTL).start();
    let page = &mut open(&agent);
    page.wait_for_text("Locks: 0 held, 0 waiting");
    let client = Client::Tcp(agent.address);
    let lock = json!({"name": "invoice-17", "ttlMs": 120_000, "waitMs": 50_000});
    let _held = client.take(&lock);
    let _waiting = client.request(&lock);
    page.wait_for_text("Locks: 1 held, 1 waiting");
    let text = page.text();
    assert!(
        !text.contains("invoice") && !text.contains("No elections") && !text.contains("0 of 0"),
        "{text}"
    );
    assert_fits_all_viewports(page, "locks");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_says_that_the_work_does_not_stop() {
    let voters = Voters::warmed_up(3, TTL);
    let work = ["sh", "-c", "trap '' TERM; while :; do sleep 1; done"];
    let launch = |name| {
        Launch::exec(name, voters.urls(), TTL, &[], &work).environment("QUORATE_TIMING_DRAIN_TIMEOUT", "10m")
    };
    let leader = launch("one").start();
    eventually("its work is ready", || leader.status()["work"] == "ready");
    let standby = launch("two").start();
    let page = &mut open(&standby);
    page.wait_for_text("one leads");

    let _request = Client::Tcp(standby.address).send("POST", "/switchover?to=two", &[], b"").unwrap();
    throughout(Duration::from_secs(20), || assert!(standby.sees_leader("one")));
    page.wait_for_text("one has not stopped its work");
    page.wait_for_text("The command is killed when timing.drainTimeout is over.");
    assert_fits_all_viewports(page, "slow-stop");
}
