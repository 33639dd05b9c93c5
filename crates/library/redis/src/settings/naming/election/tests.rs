#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, RngSeed, TestRunner};

use super::*;
use crate::scope::Scope;

/// Names that people choose, and names that would break something if they were not treated as text.
const ACCEPTED: [&str; 17] = [
    "orders-writer",
    "my_resource_lock",
    "invoice:42",
    "Заказ 7",
    "注文",
    "🚀 deploy",
    "Orders",
    "-",
    "a}:{b",
    "{}",
    "100%",
    "%7B",
    "*",
    "\"it's\"",
    r"back\slash",
    "user@host:6379/0?x=1&y=2#z",
    "$(date) `id` ${HOME} {{ .Values }}",
];

/// The same cases in each run, so that a failure is due to a change.
fn each<S: Strategy>(strategy: &S, test: impl Fn(S::Value) -> Result<(), TestCaseError>) {
    let config = Config {
        cases: 2_000,
        failure_persistence: None,
        rng_algorithm: RngAlgorithm::ChaCha,
        rng_seed: RngSeed::Fixed(42),
        ..Config::default()
    };
    let outcome = TestRunner::new(config).run(strategy, test);
    assert!(outcome.is_ok(), "{}", outcome.unwrap_err());
}

/// Valid names: of any characters, of characters with a meaning in keys, and DNS labels.
fn name() -> impl Strategy<Value = String> {
    let any = prop_oneof![r"\PC{1,60}", r"[a-c{}%:7BD5 _-]{1,12}", r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"];
    any.prop_filter_map("not a name", |text| check_election(&text).ok())
}

fn keys(election: &str) -> [String; 3] {
    let scope = Scope::new("quorate", election, ["a"], "a");
    [scope.record_key(), scope.lease_key(), scope.notification_channel()].map(str::to_owned)
}

#[test]
fn printable_election_names_are_accepted() {
    for name in ACCEPTED {
        assert_eq!(check_election(name).as_deref(), Ok(name).as_ref().map(|name| &**name));
    }
    assert!(check_election(&"я".repeat(100)).is_ok());
}

#[test]
fn invalid_election_names_are_rejected_with_remedy() {
    for (name, rule, remedy) in [
        ("", "must not be empty", "choose a name"),
        (" a", "must not begin or end with a space", "remove"),
        ("a ", "must not begin or end with a space", "remove"),
        ("a\n", "control character U+000A", "remove"),
        ("a\u{1b}[31m", "control character U+001B", "remove"),
        ("a\u{2028}b", "control character U+2028", "remove"),
        ("a\u{a0}b", "unusual space U+00A0", "an ordinary space"),
        ("注文\u{3000}7", "unusual space U+3000", "an ordinary space"),
        ("a\u{200b}b", "invisible character U+200B", "remove"),
        ("a\u{202e}b", "invisible character U+202E", "remove"),
        ("a\u{ad}b", "invisible character U+00AD", "remove"),
        ("a\u{fe0f}", "invisible character U+FE0F", "remove"),
        ("\u{3164}", "invisible character U+3164", "remove"),
        ("\u{e000}", "U+E000, which is not a character", "remove"),
        ("\u{378}", "U+0378, which is not a character", "remove"),
        (&"a".repeat(201), "at most 200 bytes long, and has 201", "shorter"),
        (&"я".repeat(101), "at most 200 bytes long, and has 202", "shorter"),
    ] {
        let invalid = check_election(name).unwrap_err();
        assert!(invalid.rule.contains(rule) && invalid.remedy.contains(remedy), "{name:?}: {invalid}");
    }
}

#[test]
fn election_names_are_normalized_to_nfc() {
    for (decomposed, composed) in [("Cafe\u{301}", "Café"), ("и\u{306}од", "йод"), ("\u{1100}\u{1161}", "가")]
    {
        assert_eq!(check_election(decomposed).as_deref(), Ok(composed));
    }
    each(&name(), |name| {
        prop_assert_eq!(check_election(&name), Ok(name));
        Ok(())
    });
}

#[test]
fn redis_key_format_is_stable() {
    let expected = ["record", "lease", "hint"].map(|what| format!("quorate:{{orders-writer}}:{what}"));
    assert_eq!(keys("orders-writer"), expected);
    assert_eq!(keys("invoice:42")[1], "quorate:{invoice:42}:lease");
    assert_eq!(keys("Заказ 7")[1], "quorate:{Заказ 7}:lease");
    assert_eq!(keys("a}:{b 100%")[1], "quorate:{a%7D:%7Bb 100%25}:lease");
}

/// Compares keys of all purposes, and checks the hash tag as a Redis cluster would read it.
#[test]
fn two_elections_never_share_a_key() {
    each(&(name(), name()), |(one, other)| {
        let ones = keys(&one);
        let others = keys(&other);
        prop_assert_eq!(one == other, ones.iter().any(|key| others.contains(key)));
        for key in &ones {
            let tag = key.split_once('{').and_then(|(_, rest)| rest.split_once('}')).map(|(tag, _)| tag);
            prop_assert_eq!(tag, Some(&*escape_for_key(&one)));
        }
        Ok(())
    });
}

#[test]
fn kubernetes_object_names_use_slug_and_hash() {
    for (name, object) in [
        ("orders-writer", "orders-writer"),
        ("my_resource_lock", "my-resource-lock-HASH"),
        ("My Resource Lock", "my-resource-lock-HASH"),
        ("invoice:42", "invoice-42-HASH"),
        ("Заказ 7", "7-HASH"),
        ("注文", "election-HASH"),
        ("-", "election-HASH"),
        (&"a".repeat(63), &"a".repeat(63)),
        (&"a".repeat(64), &format!("{}-HASH", "a".repeat(52))),
    ] {
        let found = object_name(name);
        let hidden =
            if found == name { found.into_owned() } else { found[..found.len() - 10].to_owned() + "HASH" };
        assert_eq!(hidden, object, "{name}");
    }
    // As the chart computes it, and as the output of `printf my_resource_lock | sha256sum` begins.
    assert_eq!(object_name("my_resource_lock"), "my-resource-lock-56059b8cfd");
}

#[test]
fn object_names_are_valid_and_distinct() {
    let seen = std::cell::RefCell::new(BTreeMap::new());
    each(&name(), |name| {
        let object = object_name(&name).into_owned();
        prop_assert!(is_dns_label(&object), "{object}");
        prop_assert_eq!(is_dns_label(&name), object == name);
        let other = seen.borrow_mut().insert(object, name.clone());
        prop_assert!(other.is_none_or(|other| other == name));
        Ok(())
    });
}
