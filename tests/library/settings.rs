//! Each invalid setting gets one message, and no password is ever shown.

use std::assert_matches;
use std::time::Duration;

use quorate::{Election, Error, Voters};

use crate::block_on;

const SECRET: &str = "hunter2";

fn three_voters(url: &str) -> Result<Voters, Error> {
    Voters::new([("a", url), ("b", "redis://two"), ("c", "redis://three")])
}

#[test]
fn invalid_voters_are_rejected_with_remedy() {
    let none: [(&str, &str); 0] = [];
    let urls = |count: usize| (0..count).map(|n| (format!("v{n}"), format!("redis://host-{n}")));
    let builder = || Voters::builder().voter("a", "redis://one").voter("b", "redis://two");
    for (refused, expected) in [
        (Voters::new(none), "voters must be 1, 3, 5, 7 or 9, and none is given"),
        (Voters::new(urls(4)), "4 are given: an even number"),
        (Voters::new(urls(11)), "11 are given"),
        (three_voters("http://one"), "the URL of voter a has a scheme"),
        (three_voters("redis://TWO:6379/3"), "must be a server of its own, and a is two:6379 already"),
        (Voters::new([("a", "redis://one"), ("a", "redis://two"), ("c", "redis://x")]), "a name of its own"),
        (
            Voters::new([("a b", "redis://one"), ("b", "redis://two"), ("c", "redis://x")]),
            "voter = \"a b\" must",
        ),
        (builder().voter("c", "redis://x").username("me").build(), "username needs a password"),
        (builder().voter("c", "redis://x").password_file("/nowhere").build(), "password_file = \"/nowhere\""),
        (builder().voter("c", "redis://x").ca_file("/nowhere").build(), "ca_file = \"/nowhere\""),
        (
            builder().voter("c", "redis://me:secret@x").username("you").password("secret").build(),
            "the URL of voter c has a username, and one is given for all voters: remove one of the two",
        ),
    ] {
        let message = refused.unwrap_err().to_string();
        assert!(message.contains(expected), "{expected:?} is missing in: {message}");
        assert_eq!(message.lines().count(), 1);
    }

    assert!(Voters::builder().voter("a", "redis://one").allow_single_voter().build().is_ok());
    assert!(Voters::from_url("redis://one").unwrap().names().eq(["a"]));
    let names: Vec<_> = Voters::new(urls(3)).unwrap().names().map(str::to_owned).collect();
    assert_eq!(names, ["v0", "v1", "v2"]);
}

#[test]
fn invalid_election_settings_are_rejected_with_remedy() {
    let voters = three_voters("redis://one").unwrap();
    let builder = || Election::builder("orders");
    for (refused, expected) in [
        (Election::builder("orders\n"), "election = \"orders\\n\" must be one line of printable text"),
        (builder().key_prefix("{x}"), "key_prefix = \"{x}\" must be"),
        (builder().identity("a\nb"), "identity = \"a\\nb\" must be at most 253 bytes"),
        (
            builder().ttl(Duration::from_millis(999)),
            "ttl = \"999ms\" must be whole milliseconds from 1s to 600s",
        ),
        (builder().voter_timeout(Duration::from_secs(3)), "voter_timeout = \"3s\" must be 10ms to 2.5s"),
        (builder().stop_grace(Duration::MAX), "must be less than 4.898s"),
        (builder().priority(1001), "priority = \"1001\" must be 0 to 1000"),
        (builder().stop_grace(Duration::from_secs(5)), "stop_grace = \"5s\" must be less than 4.898s"),
    ] {
        let message = block_on(async { refused.start(&voters) }).unwrap_err().to_string();
        assert!(message.contains(expected), "{expected:?} is missing in: {message}");
        assert_eq!(message.lines().count(), 1);
    }
    assert_eq!(builder().start(&voters).unwrap_err(), Error::NoRuntime);
}

/// The election's task lives where it was started, no matter who asks it later.
#[test]
fn campaign_fails_after_runtime_is_dropped() {
    let urls = [1, 2, 3].map(|port| (format!("v{port}"), format!("redis://127.0.0.1:{port}")));
    let voters = Voters::new(urls).unwrap();
    let mut election = block_on(async { Election::builder("orders").start(&voters) }).unwrap();
    let error = block_on(election.campaign()).unwrap_err();
    assert_matches!(error, Error::Ended { .. });
    assert!(error.to_string().contains("start the election again"));
}

#[test]
fn debug_output_and_errors_hide_passwords() {
    let url = format!("redis://me:{SECRET}@one");
    let shown = [
        format!("{:?}", three_voters(&url).unwrap()),
        format!("{:?}", Voters::builder().voter("a", &url).password(SECRET)),
        three_voters(&format!("redis://me:{SECRET}@one:x")).unwrap_err().to_string(),
        format!("{:?}", three_voters(&format!("redis://me:{SECRET}@one#{SECRET}")).unwrap_err()),
        Voters::builder().voter(&url, "a").build().unwrap_err().to_string(),
        Voters::new([(SECRET, "redis://one"), (SECRET, "redis://two"), ("c", "redis://x")])
            .unwrap_err()
            .to_string(),
    ];
    assert!(shown[..5].iter().all(|text| !text.contains(SECRET)), "{shown:?}");
    assert!(shown[5].contains(SECRET), "a name is not a secret");
}
