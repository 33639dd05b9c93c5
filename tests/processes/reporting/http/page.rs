//! The page of an agent, in a real browser.

mod failures;
mod freshness;
mod health;
mod silence;
mod timeline;

use std::fs;
use std::path::{Path, PathBuf};

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::process::{quorate, stdout_of};
use serde_json::{Value, json};
use tokio::net::TcpSocket;

use crate::reporting::http::TTL;
use crate::reporting::http::browser::Browser;

/// The screen widths of a phone, a tablet and a desktop.
const WIDTHS: [u32; 3] = [360, 768, 1280];
/// The page with its style and script, in bytes: an agent on a slow line shows it at once.
const MAX_PAGE_BYTES: u64 = 50 * 1024;
/// For commands, which do not retry.
const LONG_VOTER_TIMEOUT: (&str, &str) = ("QUORATE_TIMING_VOTER_TIMEOUT", "2s");

fn open(agent: &Agent) -> Browser {
    Browser::open(&format!("http://{}/", agent.address))
}

/// Makes the page get `status` as the answer to every request.
fn show(page: &mut Browser, status: &Value) {
    page.evaluate(&format!("fetch = async () => Response.json({status}); latest = undefined"));
    eventually("the page has asked", || page.evaluate("latest !== undefined") == true);
}

/// Makes the page keep each headline that it shows from now on, in `headlines`.
fn record_headlines(page: &mut Browser) {
    page.evaluate(
        "var headlines = [];
        new MutationObserver(() => headlines.push(find('leader').textContent)).observe(find('leader'), { childList: true })",
    );
}

/// Kills the agent, and reserves its port until the result is dropped. The page keeps polling that port, and
/// would otherwise show another test's agent.
fn crash(agent: Agent) -> TcpSocket {
    let address = agent.address;
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    agent.crash();
    socket.bind(address).unwrap();
    socket
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_explains_reserved_name() {
    let voters = Voters::warmed_up(1, TTL);
    crate::steering::reserved::reserve(&voters, "orders");
    let candidate = Launch::new("one", voters.urls(), TTL).start();
    let mut page = open(&candidate);
    page.wait_for_text(
        "Held on the former server of a voter's address; if the move is intended, stop that server.",
    );
    let text = page.text();
    assert!(!text.contains("another client") && !text.contains("Nobody leads"), "{text}");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_shows_leader_and_voters_and_follows_handover() {
    let voters = Voters::warmed_up(3, TTL);
    let one = Launch::new("one", voters.urls(), TTL).start();
    eventually("it leads", || one.leads());
    let two = Launch::new("two", voters.urls(), TTL).start();
    eventually("it sees the leader", || two.sees_leader("one"));

    let mut page = open(&two);
    page.wait_for_text("one leads");
    page.wait_for_text("3 of 3 voters");
    assert!(page.text().contains("seen from two (standby)"), "{}", page.text());
    let accessibility_nodes = page.accessibility_nodes();
    for (role, name) in
        [("heading", "one leads"), ("table", "Voters"), ("columnheader", "Lease of"), ("rowheader", "a")]
    {
        assert!(
            accessibility_nodes.iter().any(|found| found == &(role.to_owned(), name.to_owned())),
            "{role} {name}: {accessibility_nodes:?}"
        );
    }

    let term = two.status()["leader"]["term"].to_string();
    assert!(page.text().contains(&term));
    page.wait_for_text("leader-changed\tto one");
    page.wait_for_text("one\tleads");
    page.wait_for_text("two (this one)\tstandby");

    assert_eq!(one.terminate().0, Some(0));
    page.wait_for_text("two (this one)\tleads");
    page.wait_for_text("two leads");
    assert!(page.text().contains("seen from two (leader)"), "{}", page.text());
    page.wait_for_text("elected\tthe last leader released the lease");
    page.wait_for_text("quorum\ta majority responds");

    let loaded = page.evaluate(RESOURCES_SCRIPT);
    let own = two.address.to_string();
    let loaded = loaded.as_array().unwrap();
    assert!(loaded.len() > 3 && loaded.iter().all(|one| one["host"] == own.as_str()), "{loaded:?}");
    let is_page = |one: &&Value| one["path"] != "/status";
    let size: u64 = loaded.iter().filter(is_page).map(|one| one["size"].as_u64().unwrap()).sum();
    assert!(size > 0 && size <= MAX_PAGE_BYTES, "{size}: {loaded:?}");
    assert!(page.page_errors.is_empty(), "{:?}", page.page_errors);

    let mut status = two.status();
    let _port = crash(two);
    page.wait_for_text("No answer since");
    let since = status["since"].clone();
    status["history"] =
        json!([{"identity": "three", "from": since, "endedBefore": since, "ended": "expired"}]);
    show(&mut page, &status);
    assert!(page.text().contains(" or earlier"), "{}", page.text());
    assert_history_has_one_line_per_row(&mut page, status);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_shows_unready_work() {
    let voters = Voters::warmed_up(3, TTL);
    let never = r#"--readiness-probe={"exec": {"command": ["false"]}}"#;
    let options = [never, "--workload=shop/deployment/billing", "--revision=v2"];
    let one = Launch::exec("one", voters.urls(), TTL, &options, &["sleep", "600"]).start();
    let mut page = open(&one);
    page.wait_for_text("The leader's work is not ready: its state is starting.");
    page.wait_for_text("leads; revision v2 is on trial");
    assert_eq!(page.evaluate("document.querySelectorAll('#candidates .good').length"), 0);
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_shows_exit_code_of_failed_command() {
    let voters = Voters::warmed_up(3, TTL);
    let one = Launch::exec("one", voters.urls(), TTL, &[], &["sh", "-c", "sleep 600 & exit 3"]).start();
    open(&one).wait_for_text("the command failed (exit code 3); cut off: children");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn long_address_does_not_cut_off_the_table() {
    let address = "billingreconciler0.billingreconciler.production.svc.cluster.local:9797";
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("one", voters.urls(), TTL).flag("--advertise", address).start();
    let mut page = open(&agent);
    page.wait_for_text(&format!("leads\t{address}"));
    for width in WIDTHS {
        page.resize(width, "light");
        page.screenshot(&picture(&format!("address-{width}")));
        let hidden = page.evaluate("find('candidates').scrollWidth - find('candidates').clientWidth");
        assert_eq!(hidden, 0, "{width}");
    }
}

/// With the names of real pods, of today and of another day.
fn assert_history_has_one_line_per_row(page: &mut Browser, mut status: Value) {
    const POD: &str = "billing-reconciler-7c9f8d6b5d-x2x4v";
    const LINES: &str = "[...document.querySelectorAll('#history tbody :is(th, td)')].map((cell) => {
      const text = document.createRange();
      text.selectNodeContents(cell);
      return new Set([...text.getClientRects()].map((line) => line.top)).size;
    }).reduce((most, lines) => Math.max(most, lines))";

    let led = |at: &Value| {
        json!({"identity": POD, "cluster": "eu-west", "term": 1_798_292_754_818_u64, "from": at, "to": at,
            "ended": "switchover", "by": "ada@workstation"})
    };
    status["history"] = json!([led(&json!("2024-11-28T22:44:44.000Z")), led(&status["since"])]);
    status["lastTransitions"] =
        json!([{"at": status["since"], "event": "leader-changed", "term": 1, "leader": POD}]);
    status["candidates"] = json!([{"identity": POD, "address": "10.244.1.17:9797", "priority": 0, "unable": "its worker is not healthy"},
        {"identity": "two", "address": "10.244.2.9:9797", "priority": 100}]);
    show(page, &status);

    assert_fits_all_viewports(page, "pods");
    for width in [768, 1280] {
        page.resize(width, "light");
        assert_eq!(page.evaluate(LINES), 1, "{width}");
    }
    assert_eq!(
        page.evaluate("find('history').scrollWidth - find('history').clientWidth"),
        0,
        "a desk shows all of it"
    );
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_fits_all_viewports_and_escapes_html() {
    const ATTACK: &str = "<img src=x>";
    let voters = Voters::warmed_up(3, TTL);
    let name = "<img src=x onerror=document.title=1> orders-7c9f8d6b5-x2x4v";
    let agent = Launch::new(name, voters.urls(), TTL).environment("QUORATE_CLUSTER", ATTACK).start();
    eventually("it leads", || agent.leads());

    let command = |words: &[&str]| {
        stdout_of(quorate(words, voters.urls()).envs([("USER", ATTACK), LONG_VOTER_TIMEOUT]))
    };
    let reason = format!("--reason={ATTACK}");

    command(&["pause", "--election=orders", "--for=1h", &reason]);
    let mut page = open(&agent);
    page.wait_for_text("Nobody leads");
    page.wait_for_text(&format!("Paused by {ATTACK}@"));
    assert!(page.text().lines().any(|line| line.ends_with(&format!(": {ATTACK}"))), "{}", page.text());
    assert_fits_all_viewports(&mut page, "paused");

    command(&["resume", "--election=orders"]);
    voters.stop(2..3);
    page.wait_for_text(&format!("{name} leads"));
    page.wait_for_text("2 of 3 voters");
    page.wait_for_text(&format!("pause by {ATTACK}@"));
    assert_eq!(page.evaluate("document.images.length"), 0);
    assert_fits_all_viewports(&mut page, "one");
    voters.resume(2..3);
    assert!(page.page_errors.is_empty(), "{:?}", page.page_errors);
}

/// What the browser has requested, with the page itself.
const RESOURCES_SCRIPT: &str =
    "performance.getEntries().filter((one) => one.encodedBodySize > 0).map((one) => {
  const { host, pathname } = new URL(one.name);
  return { host, path: pathname, size: one.encodedBodySize };
})";

/// A script that finds the words in tables that break across lines.
const BROKEN_WORDS: &str = "[...document.querySelectorAll('tbody :is(th, td)')].flatMap((cell) => {
  const text = (cell.firstElementChild ?? cell).firstChild;
  return [...(text?.data ?? '').matchAll(/[^\\s-]+/g)].map((found) => {
    const word = document.createRange();
    word.setStart(text, found.index);
    word.setEnd(text, found.index + found[0].length);
    return new Set([...word.getClientRects()].map((line) => line.top)).size > 1 ? found[0] : '';
  });
}).join('')";

/// Whether the page is dark, and the texts that have less contrast than people with weak eyes need (WCAG AA).
const CONTRAST_SCRIPT: &str = "(() => {
  const luminance = (color) => color.match(/[\\d.]+/g).slice(0, 3).map((part) => part / 255)
    .map((part) => part <= .04045 ? part / 12.92 : ((part + .055) / 1.055) ** 2.4)
    .reduce((sum, part, index) => sum + part * [.2126, .7152, .0722][index], 0);
  const probe = document.body.appendChild(document.createElement('i'));
  probe.style.backgroundColor = 'Canvas';
  const page = luminance(getComputedStyle(probe).backgroundColor);
  probe.remove();
  const behind = (element) => {
    if (!element) return page;
    const color = getComputedStyle(element).backgroundColor;
    return color.startsWith('rgba') ? behind(element.parentElement) : luminance(color);
  };
  const isFaint = (element) => {
    const text = luminance(getComputedStyle(element).color);
    const ground = behind(element);
    return (Math.max(text, ground) + .05) / (Math.min(text, ground) + .05) < 4.5;
  };
  const texts = [...document.body.querySelectorAll('*')].filter((element) => element.innerText);
  return { isDark: page < .1, faint: texts.filter(isFaint).map((element) => element.innerText) };
})()";

/// Where a screenshot is saved.
fn picture(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("target/page");
    fs::create_dir_all(&folder).unwrap();
    folder.join(format!("{name}.png"))
}

/// Also saves screenshots in target/page.
fn assert_fits_all_viewports(page: &mut Browser, name: &str) {
    for (width, scheme) in WIDTHS.into_iter().flat_map(|width| [(width, "light"), (width, "dark")]) {
        page.resize(width, scheme);
        page.screenshot(&picture(&format!("{name}-{width}-{scheme}")));
        let widest = page.evaluate("document.documentElement.scrollWidth").as_u64();
        assert!(widest <= Some(width.into()), "{widest:?} of {width}");
        assert_eq!(page.evaluate(BROKEN_WORDS), "", "{width}");
        assert_eq!(
            page.evaluate(CONTRAST_SCRIPT),
            json!({"isDark": scheme == "dark", "faint": []}),
            "{width}"
        );
    }
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn set_row_links_to_election_page() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("orders-1", voters.urls(), TTL).election("a&b #{0..2}").start();
    let mut page = open(&agent);
    page.wait_for_text("(leads 3 of 3)");
    page.wait_for_text("orders-1 (this one)\tleads 3 of 3");
    let link = page.evaluate("document.querySelector('#elections tbody a').href");
    drop(page);
    let mut page = Browser::open(link.as_str().unwrap());
    page.wait_for_text("orders-1 leads");
    page.wait_for_text("a&b #0");
}

/// The document is that of docs/reference/http-api.md.
#[test]
#[ignore = "tier 3: needs Chromium"]
fn set_page_has_filterable_table() {
    let voters = Voters::warmed_up(3, TTL);
    let agent = Launch::new("orders-1", voters.urls(), TTL).start();
    let mut page = open(&agent);
    page.wait_for_text("orders-1 leads");
    let _port = crash(agent);
    page.wait_for_text("No answer since");

    let election = |number: u64| {
        let leader = json!({"identity": format!("orders-{}", number % 3), "cluster": "west", "term": number});
        let role = if number % 3 == 1 { "leader" } else { "standby" };
        let leader = if number == 7 { json!(null) } else { leader };
        let condition = if number == 7 { "vacant" } else { "led" };
        json!({"election": format!("shard-{number}"), "role": role, "phase": "observing", "leader": leader,
            "condition": condition})
    };
    let elections: Vec<_> = (0..500).map(election).collect();
    let overview = json!({"headline": "Without a leader: 1 of 500", "isFault": true});
    show(
        &mut page,
        &json!({"identity": "orders-1", "elections": elections, "findings": [], "overview": overview}),
    );
    let text = page.text();
    for expected in
        ["Without a leader: 1 of 500", "(leads 167 of 500)", "200 of 500 are shown", "orders-2 in west"]
    {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    assert_eq!(
        page.evaluate("document.querySelector('#elections tbody a').text"),
        "shard-7",
        "faults come first"
    );
    assert_fits_all_viewports(&mut page, "many");

    page.evaluate("find('filter').value = ' SHARD-49 '; find('filter').dispatchEvent(new Event('input'))");
    let text = page.text();
    assert!(text.contains("11 of 500 are shown") && text.contains("shard-499"), "{text}");
    assert!(!text.contains("shard-48") && !text.contains("Voters"), "{text}");
    let link = page.evaluate("document.querySelector('#elections tbody a').getAttribute('href')");
    assert_eq!(link, "?election=shard-49");

    page.evaluate("document.querySelectorAll('#elections tbody a')[1].focus()");
    page.evaluate("find('filter').value = 'shard-490'; find('filter').dispatchEvent(new Event('input'))");
    assert_eq!(page.evaluate("document.activeElement.textContent"), "shard-490", "the focus follows its row");
}

/// The voters are marked by hand, because the command stays at no stage for long.
#[test]
#[ignore = "tier 3: needs Chromium"]
fn page_status_and_metrics_follow_voter_change() {
    let mut former = Voters::warmed_up(3, TTL);
    let present = Voters::new(3);
    let urls =
        || ["d", "e", "f"].into_iter().zip(present.servers.iter().map(quorate_local_redis::LocalServer::url));
    let both = former.urls().iter().map(|(name, url)| format!("{name}={url}")).collect::<Vec<_>>().join(",");
    let agent = Launch::new("one", urls(), TTL).environment("QUORATE_FORMER_VOTERS", &both).start();

    let mut page = open(&agent);
    page.wait_for_text("6 of 6 voters");
    eventually("it holds all voters", || agent.holds(6));
    let term = agent.term();

    let mut is_at = |stage: &str, words: &str, counts: [u64; 3]| {
        page.wait_for_text(words);
        let status = agent.status();
        assert_eq!(
            status["voterChange"],
            json!({"stage": stage, "from": ["a", "b", "c"], "to": ["d", "e", "f"]})
        );
        assert_eq!(json!([status["voters"], status["quorum"], status["votersHeld"]]), json!(counts));
        for one in ["prepared", "joint", "finished"] {
            let value = agent.metric(&format!("quorate_voter_change{{stage=\"{one}\"}}"));
            assert_eq!(value > 0.0, one == stage, "{one} at {stage}");
        }
    };
    let mark = |value| present.servers[0].command(&["HSET", "quorate:memory", ":voters", value]).unwrap();

    is_at("prepared", "The former ones decide", [6, 4, 6]);
    mark("2 a,b,c>d,e,f");
    is_at("joint", "a majority of each list", [6, 4, 6]);
    mark("3 d,e,f");
    is_at("finished", "remove formerVoters", [3, 2, 3]);
    assert_eq!(agent.term(), term);
    assert_fits_all_viewports(&mut page, "changed");

    // They keep their ports, which the servers of another test could get otherwise.
    former.servers.iter_mut().for_each(quorate_local_redis::LocalServer::kill);
    let metrics = agent.send_request("/metrics").1;
    assert_eq!(metrics.lines().filter(|line| line.starts_with("quorate_voter_up{")).count(), 3, "{metrics}");

    // A new process begins with the former list.
    stdout_of(
        quorate(&["pause", "--election=orders", "--for=1h"], urls())
            .envs([("QUORATE_FORMER_VOTERS", &*both), LONG_VOTER_TIMEOUT]),
    );
    page.wait_for_text("Paused by");
    assert!(page.page_errors.is_empty(), "{:?}", page.page_errors);
}
