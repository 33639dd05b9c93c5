//! Decides which leaderships the voters keep, and which writes repair a voter's history.

use quorate_redis::Note;
use quorate_runtime::HistoryEntry;

use super::{StoredEntry, has_end};

/// Keeps the latest `max` leaderships of each election, and `capacity` in all. Returns those beyond `max`.
/// `history` is sorted by election and term.
pub(crate) fn take_excess(history: &mut Vec<HistoryEntry>, max: usize, capacity: usize) -> Vec<Note> {
    let by_election = history.chunk_by(|one, other| one.election == other.election);
    let surplus: Vec<_> =
        by_election.flat_map(|all| &all[..all.len().saturating_sub(max)]).cloned().collect();
    history.retain(|tenure| !surplus.contains(tenure));
    let mut begins: Vec<_> = history.iter().map(|tenure| tenure.from).collect();
    begins.sort_unstable();
    if let Some(oldest) =
        begins.len().checked_sub(capacity.saturating_add(1)).map(|dropped| begins[dropped + 1])
    {
        history.retain(|tenure| tenure.from >= oldest);
    }
    surplus.iter().map(HistoryEntry::note).collect()
}

/// The writes that repair a voter that has `notes`. Removals come first, to make room for missing notes.
pub(crate) fn repair_writes(known: &[Note], surplus: &[Note], notes: &[Note], capacity: usize) -> Vec<Note> {
    let removed = removal_writes(surplus, notes);
    let stays = |note: &&Note| removed.iter().all(|gone| gone.name != note.name);
    let left: Vec<_> = notes.iter().filter(stays).cloned().collect();
    [removed, missing_notes(known, &left, capacity)].concat()
}

/// The empty history entries that delete `surplus` from a voter that has `notes`.
pub(crate) fn removal_writes(surplus: &[Note], notes: &[Note]) -> Vec<Note> {
    let present = surplus.iter().filter(|note| notes.iter().any(|present| present.name == note.name));
    present.map(|note| Note { text: String::new(), ..note.clone() }).collect()
}

/// The `known` history entries that are missing from a voter's `notes`, or stored without their end. Empty if
/// they would exceed `capacity`, because the voter may have evicted them.
fn missing_notes(known: &[Note], notes: &[Note], capacity: usize) -> Vec<Note> {
    let present = |note: &Note| notes.iter().find(|present| present.name == note.name);
    let absent = known.iter().filter(|note| present(note).is_none()).count();
    if notes.len() + absent > capacity {
        return Vec::new();
    }
    // Also rewrite an entry that lacks the leadership's end: another candidate may have restored it from an
    // outdated copy.
    let is_lacking = |note: &&Note| present(note).is_none_or(|present| has_end(note) && !has_end(present));
    known.iter().filter(is_lacking).cloned().collect()
}

/// The writes that store `all` in order at a voter that has `notes`; empty if no note is missing. A
/// leadership without an end is not written again, because its leader may be adding the end.
pub(crate) fn ordered_writes(all: &[Note], notes: &[Note]) -> Vec<Note> {
    let is_absent = |note: &Note| notes.iter().all(|present| present.name != note.name);
    if !all.iter().any(is_absent) {
        return Vec::new();
    }
    all.iter().filter(|note| has_end(note) || is_absent(note)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOM: usize = 100;

    #[test]
    fn missing_history_is_restored_unless_voter_is_full() {
        let notes = |terms: std::ops::Range<u64>| -> Vec<Note> {
            terms.map(|term| HistoryEntry { term, ..HistoryEntry::default() }.note()).collect()
        };
        let known = notes(0..60);
        assert_eq!(missing_notes(&known, &notes(59..60), ROOM), notes(0..59));
        assert!(missing_notes(&known, &known, ROOM).is_empty());
        assert!(missing_notes(&known, &notes(30..130), ROOM).is_empty(), "it has dropped them");
    }

    #[test]
    fn churning_election_does_not_evict_other_history() {
        let tenure = |election: &str, term| HistoryEntry {
            election: election.to_owned(),
            term,
            ..HistoryEntry::default()
        };
        let mut history: Vec<_> = (1..=12).map(|term| tenure("a", term)).chain([tenure("b", 1)]).collect();
        let at_voter: Vec<_> = history[1..].iter().map(HistoryEntry::note).collect();
        let surplus = take_excess(&mut history, 10, ROOM);
        assert_eq!((history.len(), history[0].term), (11, 3));
        let removed = removal_writes(&surplus, &at_voter);
        assert_eq!((removed.len(), removed[0].name.as_str(), removed[0].text.as_str()), (1, "2 a", ""));
    }

    #[test]
    fn history_repair_copies_missing_leadership_end_to_voter() {
        let open = HistoryEntry { term: 7, ..HistoryEntry::default() };
        let ended = [HistoryEntry { to: Some(open.from), ..open.clone() }.note()];
        assert_eq!(missing_notes(&ended, &[open.note()], ROOM), ended);
        assert!(
            missing_notes(&[open.note()], &ended, ROOM).is_empty()
                && missing_notes(&ended, &ended, ROOM).is_empty()
        );
    }
}
