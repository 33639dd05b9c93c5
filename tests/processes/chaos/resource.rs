//! A resource that compares terms, with a client next to it: it never accepts a smaller term after a larger
//! one, and never has to refuse the leader.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use quorate_testkit::candidate::boot_time;

/// A write that a worker sends because its candidate reported that it leads.
#[derive(Clone, Debug)]
pub struct FencedWrite {
    pub identity: String,
    pub term: u64,
    /// When the request was sent whose response allowed the write.
    pub requested_at: Duration,
}

#[derive(Debug)]
struct Claim {
    identity: String,
    since: Duration,
}

#[derive(Debug, Default)]
struct ResourceState {
    /// By term: who claimed it, and when.
    claims: BTreeMap<u64, Claim>,
    accepted: usize,
    refused: usize,
}

/// The resource that all workers write to.
#[derive(Debug, Default)]
pub struct Resource(Mutex<ResourceState>);

impl Resource {
    /// Receives a write, and refuses it if a larger term has been claimed.
    ///
    /// That may happen only to a delayed write. A candidate that is asked after the larger term was claimed
    /// must not report that it leads.
    pub fn take(&self, write: &FencedWrite) {
        let mut taken = self.0.lock().unwrap();
        let larger = taken.claims.range(write.term + 1..).map(|(term, claim)| (*term, claim.since));
        if let Some((term, since)) = larger.min_by_key(|(_, since)| *since) {
            assert!(write.requested_at <= since, "{write:?} was allowed after term {term} had been claimed");
            taken.refused += 1;
            return;
        }
        taken.accepted += 1;
        let first = || Claim { identity: write.identity.clone(), since: boot_time() };
        let claim = taken.claims.entry(write.term).or_insert_with(first);
        assert_eq!(claim.identity, write.identity, "two leaders of term {}", write.term);
    }

    /// The numbers of accepted and of refused writes.
    pub fn counts(&self) -> (usize, usize) {
        let taken = self.0.lock().unwrap();
        (taken.accepted, taken.refused)
    }
}

#[test]
fn resource_refuses_late_writes_and_detects_two_leaders() {
    let write = |identity: &str, term, requested_at| FencedWrite {
        identity: identity.to_owned(),
        term,
        requested_at,
    };
    let after = |before: &[FencedWrite], last: &FencedWrite| {
        let resource = Resource::default();
        for write in before {
            resource.take(write);
        }
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| resource.take(last))).ok()?;
        Some(resource.counts())
    };
    let early = boot_time();
    let later = boot_time() + Duration::from_hours(1);
    let [first, second] = [write("a", 1, early), write("b", 2, early)];
    assert_eq!(after(&[first.clone(), second.clone()], &first), Some((2, 1)), "a late act");
    assert_eq!(after(&[second], &write("a", 1, later)), None, "one that led alongside a newer leader");
    assert_eq!(after(&[first], &write("b", 1, early)), None, "a term that came twice");
}
