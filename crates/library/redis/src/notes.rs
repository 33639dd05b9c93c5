//! Short texts that voters keep: notes about an election or all elections of a key prefix, and the members of a set of
//! elections. They do not decide who may lead.
//!
//! Each kind of note about an election is one key, which expires with its last note. A voter that loses its data loses
//! its notes: write them to all voters, and use the newest of those that they return.

use std::sync::Arc;
use std::time::Duration;

use super::Voter;
use super::error::{VoterError, VoterErrorKind};
use super::hint::Hint;
use super::scope::{Keys, Scope, Texts};

/// The longest text of a note, in bytes.
pub const MAX_NOTE_BYTES: usize = 1000;
/// The most notes of one kind, unless its [`Retention`] adds room.
pub const MAX_NOTES: usize = 100;
/// The most members of one group; those that were silent for longest are dropped.
pub const MAX_MEMBERS: usize = 2000;
/// The longest name and text of a member, in bytes. All members together need no more space than the longest notes.
pub const MAX_MEMBER_BYTES: usize = 50;
/// The longest time after which a note may expire.
pub const MAX_NOTE_TTL: Duration = Duration::from_hours(24 * 366);
/// Into how many groups the elections of [`Retention::ByElection`] are divided.
pub const ELECTION_GROUPS: u8 = 64;

/// A short text at a voter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// Its name: a new note with this name replaces it.
    pub name: String,
    /// At most [`MAX_NOTE_BYTES`] bytes; an empty one removes the note.
    pub text: String,
    /// The time until it expires.
    pub left: Duration,
}

/// What notes are about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotesAbout {
    /// The scope's election.
    Election,
    /// All elections of its key prefix.
    Prefix,
}

/// The key of the notes of one kind, and how a request treats it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NotesKey {
    name: String,
    retention: Retention,
    selection: Selection,
    hint: Option<Hint>,
}

/// Which notes of a kind a voter returns.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Selection {
    /// All; but none of [`Retention::ByElection`], which may be megabytes.
    All,
    /// Those named `TERM ELECTION` for these elections.
    Elections {
        /// The names of the elections.
        names: Arc<[String]>,
        /// How many of each are enough.
        latest: usize,
    },
    /// Those of one of the [`ELECTION_GROUPS`].
    Group(u8),
}

/// Which notes of a kind a voter keeps when there are more than [`MAX_NOTES`]. Earlier versions always keep the first
/// [`MAX_NOTES`] when they write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Retention {
    /// The newest.
    Newest,
    /// Operator requests: pauses come first, then switchovers, then the newest that have ended, up to 200 in all. None is
    /// replaced by one with a smaller number.
    Requests,
    /// Notes named `TERM ELECTION`: the newest [`MAX_NOTES`], and the last ten of each election, up to 500 in all.
    History,
    /// Such notes, stored apart for each election: its last [`MAX_NOTES`], or ten if its group needs the room.
    ByElection,
}

impl NotesKey {
    fn new(name: String) -> Self {
        Self { name, retention: Retention::Newest, selection: Selection::All, hint: None }
    }

    pub(super) fn of_members(scope: &Scope, group: &str) -> Self {
        Self::new(format!("{}:members:{group}", scope.memory_key()))
    }

    /// The same key, whose writes apply this retention.
    #[must_use]
    pub fn with_retention(self, retention: Retention) -> Self {
        Self { retention, ..self }
    }

    /// The same key, whose requests return these notes.
    #[must_use]
    pub fn with_selection(self, selection: Selection) -> Self {
        Self { selection, ..self }
    }

    /// The same key, whose requests publish this hint.
    #[must_use]
    pub fn with_hint(self, hint: Option<Hint>) -> Self {
        Self { hint, ..self }
    }
}

impl Scope {
    /// The key of the notes of a kind (a word in lower case).
    #[must_use]
    pub fn notes(&self, info: NotesAbout, kind: &str) -> NotesKey {
        NotesKey::new(match info {
            NotesAbout::Election => format!("{}:notes:{kind}", self.keys_begin()),
            NotesAbout::Prefix => format!("{}:notes:{kind}", self.memory_key()),
        })
    }

    /// The same for the notes about another election of the key prefix.
    #[must_use]
    pub fn notes_of(&self, election: &str, kind: &str) -> NotesKey {
        NotesKey::new(self.key(election, &format!("notes:{kind}")))
    }

    /// A scope for all elections of the key prefix, like an election without a name. [Listeners](Voter::listen) of it
    /// are notified of notes.
    #[must_use]
    pub fn for_prefix(&self) -> Self {
        let key = |what| self.key("", what);
        let texts = Texts {
            election: "",
            memory: self.keys.memory(),
            group: self.keys.group(),
            record: &key(crate::format_1::KEY_SUFFIX),
            lease: &key("lease"),
            notification: &key("hint"),
        };
        Self { keys: Arc::new(Keys::new(Arc::clone(self.lists()), texts)), voter: Arc::clone(&self.voter) }
    }
}

/// One validated call of `notes.lua`.
pub(super) struct NotesRequest<'a> {
    keys: Vec<&'a str>,
    /// How many notes the voter keeps under each key.
    max: usize,
    /// The script's arguments for each key.
    writes: Vec<Vec<String>>,
}

impl<'a> NotesRequest<'a> {
    pub(super) fn for_notes(writes: &[(&'a NotesKey, &[Note])]) -> Result<Self, VoterError> {
        Self::new(writes, MAX_NOTES, MAX_NOTE_BYTES)
    }

    pub(super) fn for_member(key: &'a NotesKey, member: Option<&Note>) -> Result<Self, VoterError> {
        let notes = member.map_or(&[][..], std::slice::from_ref);
        Self::new(&[(key, notes)], MAX_MEMBERS, MAX_MEMBER_BYTES)
    }

    fn new(writes: &[(&'a NotesKey, &[Note])], max: usize, longest: usize) -> Result<Self, VoterError> {
        let is_unfit =
            |note: &Note| note.text.len().max(note.name.len()) > longest || note.left > MAX_NOTE_TTL;
        if writes.iter().any(|(_, notes)| notes.iter().any(is_unfit)) {
            let limits = format!("a note has at most {longest} bytes and lasts for at most a year");
            return Err(VoterError::with(VoterErrorKind::Other, limits));
        }
        let keys: Vec<_> = writes.iter().map(|(key, _)| key.name.as_str()).collect();
        let writes: Vec<_> = writes.iter().map(|(key, notes)| arguments(key, notes)).collect();
        Ok(Self { keys, max, writes })
    }

    /// Sends the request, and returns the notes of each key.
    pub(super) async fn send(self, voter: &Voter, timeout: Duration) -> Result<Vec<Vec<Note>>, VoterError> {
        let Self { keys, max, writes } = self;
        let kinds = voter
            .with_connection(timeout, async |connection| connection.note(&keys, max, &writes).await)
            .await?;
        let read = |note: &[String]| {
            let [name, text, left] = note else { return None };
            let left = Duration::from_millis(left.parse().ok()?);
            Some(Note { name: name.clone(), text: text.clone(), left })
        };
        let kinds = kinds.iter().map(|fields| fields.chunks(3).map(read).collect::<Option<_>>());
        kinds.collect::<Option<_>>().ok_or_else(|| VoterError::new(VoterErrorKind::Malformed))
    }
}

/// The script's arguments that write these notes to one key.
fn arguments(key: &NotesKey, notes: &[Note]) -> Vec<String> {
    let retention = match key.retention {
        Retention::Newest => "newest",
        Retention::Requests => "requests",
        Retention::History => "history",
        Retention::ByElection => "by election",
    };
    let selection = match &key.selection {
        Selection::All => String::new(),
        Selection::Elections { names, latest } => format!("latest {latest}\n{}", names.join("\n")),
        Selection::Group(number) => format!("group {number}"),
    };
    let fields = |note: &Note| [note.name.clone(), note.text.clone(), note.left.as_millis().to_string()];
    let Hint { channel, message } = key.hint.clone().unwrap_or_default();
    let head = [retention.to_owned(), selection, channel, message, notes.len().to_string()];
    head.into_iter().chain(notes.iter().flat_map(fields)).collect()
}
