//! The page of a standby that is cut off from most voters, while another candidate leads.

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::forwarder::Forwarder;

use super::open;
use crate::reporting::http::TTL;

/// Starts a candidate that reaches the voters b and c through the returned links.
fn behind_links(voters: &Voters, election: &str) -> (Agent, [Forwarder; 2]) {
    let links = [1, 2].map(|index| Forwarder::to(voters.servers[index].port()));
    let urls = [("a", voters.servers[0].url()), ("b", links[0].url()), ("c", links[1].url())];
    (Launch::new("two", urls, TTL).election(election).start(), links)
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn cut_off_standby_calls_the_leader_unknown() {
    let voters = Voters::warmed_up(3, TTL);
    let leader = Launch::new("one", voters.urls(), TTL).start();
    eventually("it leads", || leader.leads());
    let (standby, links) = behind_links(&voters, "orders");
    let mut page = open(&standby);
    page.wait_for_text("Who led when");
    page.wait_for_text("one\tleads");

    links[1].cut();
    page.wait_for_text("2 of 3 voters, 1 unknown");
    page.wait_for_text("c\tunknown");

    links[0].cut();
    page.wait_for_text("The leader is unknown");
    let text = page.text();
    for denial in ["Nobody", "nobody", "no leader", "one\tstandby"] {
        assert!(!text.contains(denial), "{denial}: {text}");
    }
    assert_eq!(page.evaluate("document.querySelectorAll('.bar.open, .gap.unknown').length"), 2);

    links.iter().for_each(Forwarder::heal);
    page.wait_for_text("one leads");
}

#[test]
#[ignore = "tier 3: needs Chromium"]
fn cut_off_member_of_a_set_calls_the_leaders_unknown() {
    let voters = Voters::warmed_up(3, TTL);
    let _other = Launch::new("one", voters.urls(), TTL).election("shard-{0..2}").start();
    let (member, links) = behind_links(&voters, "shard-{0..2}");
    let mut page = open(&member);
    page.wait_for_text("Every election has a leader");

    links.iter().for_each(Forwarder::cut);
    page.wait_for_text("Leader unknown: 3 of 3");
    let text = page.text();
    for denial in ["Without a leader", "nobody", "one\tstandby"] {
        assert!(!text.contains(denial), "{denial}: {text}");
    }
}
