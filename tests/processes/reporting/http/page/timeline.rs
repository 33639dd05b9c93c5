//! The picture of who led when.

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::lease_client::Client;
use serde_json::{Value, json};

use super::{WIDTHS, assert_fits_all_viewports, crash, open};
use crate::reporting::http::TTL;
use crate::reporting::http::browser::Browser;
use crate::reporting::http::status::{store_history, varied_history};

/// The property of each element that `selector` finds, as a script on `one`.
fn each(page: &mut Browser, selector: &str, property: &str) -> Value {
    page.evaluate(&format!("[...document.querySelectorAll('{selector}')].map((one) => {property})"))
}

fn texts(page: &mut Browser, selector: &str) -> Value {
    each(page, selector, "one.textContent")
}

/// An election has a page only once the process takes part in it.
fn open_election(page: &mut Browser, agent: &Agent, election: &str) {
    eventually("it takes part", || agent.code(&format!("/status?election={election}")) == 200);
    let url = format!("http://{}/?election={election}", agent.address);
    page.send_command("Page.navigate", &json!({"url": url}));
}

fn assert_legible(page: &mut Browser, name: &str) {
    const FLAWS: &str = "(() => {
      const boxes = [...document.querySelectorAll('.bar, #marks .mark, #ticks span, #now')]
        .filter((one) => getComputedStyle(one).visibility === 'visible')
        .map((one) => [one.textContent, one.getBoundingClientRect()]);
      const overlap = (a, b) => a !== b && a.left + 1 < b.right && b.left + 1 < a.right && a.top + 1 < b.bottom && b.top + 1 < a.bottom;
      return boxes.filter(([, box]) => box.width < 7 || boxes.some(([, other]) => overlap(box, other))).map(([text]) => text);
    })()";
    assert_fits_all_viewports(page, name);
    for width in WIDTHS {
        page.resize(width, "light");
        eventually("nothing overlaps or is too thin", || page.evaluate(FLAWS) == json!([]));
    }
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn timeline_shows_leaderships_gaps_and_reasons() {
    let voters = Voters::warmed_up(3, TTL);
    store_history(&voters, &varied_history());
    let leader = Launch::new("a", voters.urls(), TTL).start();
    eventually("it has recorded its term", || leader.status()["history"][6].is_object());
    let standby = Launch::new("idle", voters.urls(), TTL).start();
    let page = &mut open(&standby);
    page.wait_for_text("4 of the last 7 changes counted as churn");
    page.wait_for_text("idle (this one)");

    let lanes =
        json!(["a", "b", "c", "an unlisted leader", "idle", "no leader", "paused or no leader", "unknown"]);
    assert_eq!(texts(page, "#lanes .lane > span"), lanes);
    assert_eq!(
        texts(page, ".bar:not(.current)"),
        json!(["29 d", "?", "20 ms", "30 min", "60 s", "48 s", "?"])
    );
    assert_eq!(texts(page, ".bar.open"), json!(["?", "?"]));
    assert_eq!(texts(page, ".gap.either"), json!(["60 min"]));
    assert_eq!(
        texts(page, ".gap.nobody").as_array().unwrap()[..3],
        ["4 ms", "5 ms", "11 s"],
        "skew is no gap"
    );

    assert_eq!(texts(page, "#marks .churn"), json!(["B", "D", "F", "G"]));
    let legend = json!([
        "B 1 × churn the command failed (exit code 3)",
        "D 1 × churn unknown: the leader recorded no end, as after a crash or the loss of its host or network",
        "F 1 × churn a leader crashed before it could record its name",
        "G 1 × churn ann asked for a switchover",
        "A 1 × no churn ann paused the election",
        "C 1 × no churn the leader was shut down, or left the election",
        "E 1 × no churn a rollout replaced the pod",
    ]);
    assert_eq!(
        each(page, "#reasons li", "[...one.children].map((part) => part.textContent).join(' ')"),
        legend
    );

    let details = "for 20 ms. End: the command failed (exit code 3) (churn). Then nobody led for 4 ms.";
    assert!(
        page.accessibility_nodes().iter().any(|(role, name)| role == "button" && name.ends_with(details))
    );
    page.evaluate("find('buttons').children[1].focus(); document.activeElement.click(); show(latest)");
    page.wait_for_text(details);
    assert_eq!(page.evaluate("document.activeElement.ariaPressed"), "true", "a refresh keeps the focus");

    assert_legible(page, "timeline");
    assert!(page.page_errors.is_empty(), "{:?}", page.page_errors);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn timeline_fits_the_last_twenty_pods_and_keeps_names_as_text() {
    let name = |term: u64| format!("<img src=x> billing-reconciler-europe-west-7c9f8d6b5d-x2x{term}");
    let entry = |term: u64| {
        let from = format!("2024-03-01T10:00:{term}.000Z");
        let to = format!("2024-03-01T10:00:{term}.001Z");
        json!({"term": term, "identity": name(term), "from": from, "to": to, "ended": "switchover", "by": "<img src=x>"})
    };
    let voters = Voters::warmed_up(3, TTL);
    store_history(&voters, &(10..40).map(entry).collect::<Vec<_>>());
    let agent = Launch::new(&name(40), voters.urls(), TTL).start();
    eventually("it has recorded its term", || agent.status()["history"][30].is_object());
    let page = &mut open(&agent);
    page.wait_for_text("19 × churn");
    page.wait_for_text("19 of the last 19 changes");

    assert_eq!(texts(page, "#lanes .lane > span:not(.aside)"), (21..=40).map(name).collect::<Value>());
    page.evaluate("find('buttons').firstChild.click()");
    assert_eq!(page.evaluate("document.images.length"), 0);
    assert_legible(page, "twenty");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn timeline_gives_each_namesake_a_lane() {
    const LANES: &str = "#lanes .lane:has(> span:not(.aside))";
    const NAME_AND_BARS: &str = "[one.firstChild.textContent, one.lastChild.children.length]";
    let voters = Voters::warmed_up(3, TTL);
    let start = |address| Launch::new("host", voters.urls(), TTL).flag("--advertise", address).start();
    let first = start("host:9797");
    eventually("it leads", || first.leads());
    let second = start("host:9798");
    let page = &mut open(&second);
    page.wait_for_text("Who led when");
    page.wait_for_text("host (this one)");
    let lanes = |bars: u8| json!([["host at host:9797", 1], ["host at host:9798", bars]]);
    eventually("the standby has an empty lane", || each(page, LANES, NAME_AND_BARS) == lanes(0));

    first.terminate();
    page.wait_for_text("the leader was shut down");
    eventually("the successor has a bar", || each(page, LANES, NAME_AND_BARS) == lanes(1));
    assert_legible(page, "namesakes");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn timeline_keeps_the_lane_of_a_pod_whose_address_changes() {
    let voters = Voters::warmed_up(3, TTL);
    let start = |address| {
        let pod = Launch::new("orders-0", voters.urls(), TTL).environment("POD_REVISION", "1");
        let pod = pod.flag("--advertise", address).start();
        eventually("it leads", || pod.leads());
        pod
    };
    start("old:9797").terminate();
    let replacement = start("new:9797");
    let page = &mut open(&replacement);
    eventually("both have a bar", || texts(page, ".bar").as_array().unwrap().len() == 2);
    assert_eq!(texts(page, "#lanes .lane > span:not(.aside)"), json!(["orders-0"]));
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn timeline_of_a_shard_follows_a_crash() {
    let voters = Voters::warmed_up(3, TTL);
    let member = |name| Launch::new(name, voters.urls(), TTL).election("shard-{0..0}").start();
    let first = member("one");
    let mut page = open(&first);
    open_election(&mut page, &first, "shard-0");
    page.wait_for_text("Who led when");

    let second = member("two");
    open_election(&mut page, &second, "shard-0");
    page.wait_for_text("two (this one)\tstandby");
    page.wait_for_text("one leads");

    // Only a standby that has seen a renewal can measure the gap.
    let mut before = u64::MAX;
    eventually("it sees a renewal", || {
        let left = page.evaluate("latest.leaseRemainingMs").as_u64().unwrap();
        std::mem::replace(&mut before, left) < left
    });

    first.crash();
    page.wait_for_text("The last change counted as churn");
    assert_eq!(
        each(&mut page, ".bar, .gap", "one.className"),
        json!(["bar open", "bar current", "gap nobody"])
    );

    // What the page shows is now out of date.
    let _port = crash(second);
    page.wait_for_text("No answer since");
    assert_ne!(texts(&mut page, "#now"), json!(["now"]));
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn agent_has_a_timeline_for_a_campaign() {
    let voters = Voters::warmed_up(3, TTL);
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("socket");
    let agent = Launch::agent("a", voters.urls(), TTL).flag("--socket", socket.to_str().unwrap()).start();
    let mut page = open(&agent);

    let client = Client::Socket(socket);
    let campaign = json!({"name": "orders", "campaign": true, "waitMs": 50_000});
    client.take(&campaign).delete();
    let _lease = client.take(&campaign);
    page.wait_for_text("Every election has a leader");
    assert!(!page.text().contains("cannot vote"), "the overview blames healthy voters");
    open_election(&mut page, &agent, "orders");
    page.wait_for_text("the leader resigned");
}
