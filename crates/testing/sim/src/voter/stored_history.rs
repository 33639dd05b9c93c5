//! Reads the history of leaderships from the voters' data, without a request that a run could notice.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use quorate_runtime::HistoryEntry;
use serde_json::Value;

use super::Voter;

/// The most complete copy of each entry, sorted by election and term. An entry that lacks its end is expired if it
/// has a successor.
pub(crate) fn stored_history<'a>(servers: impl Iterator<Item = &'a Arc<Mutex<Voter>>>) -> Vec<HistoryEntry> {
    let mut copies: Vec<_> = servers.flat_map(|voter| entries(&voter.lock().unwrap())).collect();
    copies.sort_by_key(|entry| (entry.to.is_some(), entry.rollout.map(|is_rollout| !is_rollout)));
    let by_term: BTreeMap<_, _> =
        copies.into_iter().map(|entry| ((entry.election.clone(), entry.term), entry)).collect();

    let mut all: Vec<_> = by_term.into_values().collect();
    for index in 1..all.len() {
        let next = all[index].clone();
        if all[index - 1].election == next.election {
            all[index - 1].infer_end_from(&next);
        }
    }
    all
}

fn entries(voter: &Voter) -> Vec<HistoryEntry> {
    let server = voter.server.lock().unwrap();
    let lists = server.keyspace.texts_below(b"quorate:memory:notes:history");
    // A note is a list of its name, its text and its expiry.
    let notes =
        lists.into_iter().flat_map(|list| serde_json::from_slice::<Vec<Value>>(list).unwrap_or_default());
    notes.filter_map(|note| serde_json::from_str(note[1].as_str()?).ok()).collect()
}
