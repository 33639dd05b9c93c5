//! `quorate status` warns of candidates from several workloads that have not declared that they share the election.

use quorate_testkit::TTL;
use quorate_testkit::candidate::{Launch, Voters, eventually};
use quorate_testkit::process::quorate;

#[test]
fn candidates_of_two_namespaces_are_named_until_the_sharing_is_declared() {
    let voters = Voters::experienced(3, TTL);
    let start = |name: &str, namespace: &str, is_shared: &str| {
        let launch = Launch::new(name, voters.urls(), TTL).election("shared");
        let place =
            [("POD_NAME", name), ("POD_NAMESPACE", namespace), ("QUORATE_SHARED_ELECTION", is_shared)];
        place.iter().fold(launch, |launch, (name, value)| launch.environment(name, value)).start()
    };
    let status = |argument: &str| {
        let output = quorate(&["status", argument], voters.urls()).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    let _pods = [
        start("first", "shop", "false"),
        start("second", "shop", "false"),
        start("declared", "copy", "true"),
    ];
    let mut shown = String::new();
    eventually("all take part", || {
        shown = status("shared");
        ["first", "second", "declared"].iter().all(|name| shown.contains(name))
    });
    assert!(!shown.contains("compete"), "{shown}");

    let _stranger = start("stranger", "staging", "false");
    eventually("it is named", || {
        status("shared").contains("\nshared     shop, staging compete for the same lease")
    });
    eventually("in the list, too", || status("--all").contains("in shared, shop, staging compete"));
}
