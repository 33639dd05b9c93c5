//! Notes are short texts with a TTL, of which every voter stores a copy. They hold candidates' statuses,
//! operator requests and the history, but this module does not interpret them.

pub(crate) mod digest;
pub(crate) mod store;
pub(crate) mod unknown;

use quorate_redis::Note;

/// The election in a note's name, which is `KIND ELECTION` or `TERM ELECTION`.
pub(crate) fn election_of(note: &Note) -> Option<&str> {
    Some(note.name.split_once(' ')?.1)
}

/// Serializes `value` as JSON, applying the steps of `shorten` in order until the text fits into a note.
pub(crate) fn shorten_to_fit<T: Clone + serde::Serialize>(value: &T, shorten: &[fn(&mut T)]) -> String {
    let mut value = value.clone();
    let mut steps = shorten.iter();
    loop {
        let text = serde_json::to_string(&value).unwrap_or_default();
        match steps.next() {
            Some(step) if text.len() > quorate_redis::MAX_NOTE_BYTES => step(&mut value),
            _ => return text,
        }
    }
}
