//! No other candidate leads within the validity that a leader has reported, unless that leader gave up its
//! term first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_testkit::leader_sampler::{LeaderEndpoint, LeaderSample};
use serde_json::Value;

pub const VIOLATION: &str = "a leader inside another's validity";

/// The terms that one process released early: in a handover, or because it no longer trusted its clocks or
/// voters.
pub fn released_early(log: &str) -> BTreeSet<u64> {
    let is_early = |line: &Value| {
        line["message"] == "releasing" || (line["message"] == "lost" && line["reason"] != "lapsed")
    };
    let lines = log.lines().filter_map(|line| serde_json::from_str(line).ok());
    lines.filter(is_early).filter_map(|line| line["term"].as_u64()).collect()
}

/// Returns how many leaderships were compared with a successor.
///
/// A validity counts from the request and a successor from the response, so no delay can cause a false alarm.
pub fn check(seen: &[LeaderSample], released_early: &BTreeSet<u64>) -> usize {
    let end = |sample: &LeaderSample| sample.sent + sample.validity;
    let mut longest: BTreeMap<u64, &LeaderSample> = BTreeMap::new();
    for sample in seen {
        let Some(term) = sample.term.filter(|term| !released_early.contains(term)) else { continue };
        if longest.get(&term).is_none_or(|known| end(known) < end(sample)) {
            longest.insert(term, sample);
        }
    }
    let mut compared = 0;
    for promise in longest.into_values() {
        let later =
            seen.iter().filter(|sample| sample.term > promise.term && sample.identity != promise.identity);
        if let Some(first) = later.min_by_key(|sample| sample.received) {
            assert!(end(promise) <= first.received, "{VIOLATION}: {first:?} after {promise:?}");
            compared += 1;
        }
    }
    compared
}

#[test]
fn validity_check_allows_early_successor_only_after_handover() {
    let sample = |identity: &str, term, second| LeaderSample {
        identity: identity.to_owned(),
        endpoint: LeaderEndpoint::Status,
        term: Some(term),
        sent: Duration::from_secs(second),
        received: Duration::from_secs(second),
        validity: Duration::from_secs(2),
    };
    let is_accepted = |second, log: &str| {
        let seen = [sample("a", 1, 0), sample("a", 1, 3), sample("b", 2, second)];
        std::panic::catch_unwind(|| check(&seen, &released_early(log))).is_ok()
    };
    assert!(is_accepted(5, ""));
    assert!(is_accepted(4, r#"{"message":"releasing","term":1}"#));
    assert!(!is_accepted(4, ""));
    assert!(!is_accepted(4, r#"{"message":"releasing","term":2}"#));
    assert!(!is_accepted(4, r#"{"message":"lost","term":1,"reason":"lapsed"}"#));
}
