#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

//! Steering of large sets, and with voters that refuse a part of the notes or are silent.

mod handovers;
mod histories;
mod pauses;
mod tombstones;

use std::time::Duration;

use quorate_host::clock;
use quorate_redis::{Voter, VoterLists, VoterSettings};
use quorate_runtime::admission::Admission;
use quorate_runtime::{CandidateControl, CandidateInfo, SteeringHandle};
use quorate_testkit::candidate::Voters as Servers;
use quorate_testkit::{TEST_TIMEOUT, eventually, settings};

use super::*;
use crate::Node;
use crate::placement::EntryId;

/// No test waits for a part of it.
const TTL: Duration = Duration::from_mins(2);
const TERM: u64 = 7;

fn node(urls: &[(&str, String)]) -> Node {
    let voter = |(name, url): &(&str, String)| {
        Voter::new(VoterSettings { name: (*name).to_owned(), ..settings(url) })
    };
    let voters: Vec<_> = urls.iter().map(voter).collect();
    Node::new(&voters, VoterLists::from_voters(&voters), "quorate", Admission::default())
}

fn note_store(node: &Node, timeout: Duration) -> NoteStore {
    NoteStore::new(node.scoped("").collect(), timeout)
}
