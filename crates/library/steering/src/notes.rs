//! Notes are short texts with a ttl, which every voter stores: how they are read and written, and what candidates say in
//! them about themselves.

pub(crate) mod digest;
pub(crate) mod store;
pub(crate) mod unknown;

use quorate_redis::Note;

/// The election that a note is about, by its name alone.
pub(crate) fn election_of(note: &Note) -> Option<&str> {
    Some(note.name.split_once(' ')?.1)
}

/// A value as the text of a note, after as many steps of `shorten` as it takes to fit.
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
