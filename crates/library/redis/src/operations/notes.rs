//! Short texts that voters keep: notes about an election or all elections of a key prefix, and the members of
//! a set of elections. Notes do not decide who may lead.
//!
//! Each kind of note about an election is one key, which expires with its last note. A voter that loses its
//! data loses its notes: write them to all voters, and use the newest of the returned notes.

use std::sync::Arc;
use std::time::Duration;

use crate::connection::{VoterConnection, commands};
use crate::error::{VoterError, VoterErrorKind};
use crate::link::Link;
use crate::scope::Scope;
use crate::scope::change_notification::ChangeNotification;

/// The maximum length of a note (an auxiliary text that voters store), in bytes.
pub const MAX_NOTE_BYTES: usize = 1000;
/// How many notes (auxiliary texts) a voter keeps under one key, unless the key's [`Retention`] allows more.
pub const MAX_NOTES: usize = 100;
/// The maximum number of candidates that can register as members of one set of elections. Beyond it, the
/// members with the oldest announcements are dropped.
pub const MAX_MEMBERS: usize = 2000;
/// The maximum length in bytes of the name, and of the text, with which a candidate registers in a set of
/// elections. A full list of members then needs no more space than a full key of other notes.
pub const MAX_MEMBER_BYTES: usize = 50;
/// The maximum TTL of a note.
pub const MAX_NOTE_TTL: Duration = Duration::from_hours(24 * 366);
/// The number of buckets over which a voter spreads the elections' histories under [`Retention::ByElection`].
pub const ELECTION_HISTORY_BUCKETS: u8 = 64;

/// A short named text with a TTL that a voter stores, such as an operator's pause request or a history entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The note's name. Writing a note replaces any note with the same name.
    pub name: String,
    /// The content, of at most [`MAX_NOTE_BYTES`] bytes. Writing an empty text removes the note.
    pub text: String,
    /// The time until the note expires.
    pub left: Duration,
}

/// Whether notes belong to one election or to a whole key prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotesScope {
    /// The notes concern one election.
    Election,
    /// The notes concern all elections of the key prefix.
    Prefix,
}

/// The Redis key for the notes of one kind, with the options for reading and writing them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NotesKey {
    name: String,
    retention: Retention,
    selection: Selection,
    change_notification: Option<ChangeNotification>,
}

/// Which notes of a kind a voter returns.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Selection {
    /// All notes, except under [`Retention::ByElection`], whose notes may total megabytes and are not
    /// returned.
    All,
    /// The history entries of these elections. Each entry is a note named `TERM ELECTION`.
    Elections {
        /// The names of the elections.
        names: Arc<[String]>,
        /// How many of each election's latest notes the caller needs.
        latest: usize,
    },
    /// The history entries of all elections in the bucket with this number, which is less than
    /// [`ELECTION_HISTORY_BUCKETS`].
    Group(u8),
}

/// Which notes of a kind a voter keeps when there are more than [`MAX_NOTES`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Retention {
    /// Keep the newest notes.
    Newest,
    /// For operators' requests: keep up to 200. Pauses have priority, then switchovers, then the newest
    /// requests that have ended. A request is never replaced by a request with a smaller sequence number.
    Requests,
    /// For the one list in which Quorate up to 0.2.0 stored history: keep the newest 500, which is all that it
    /// held, so that a change of voters copies it whole.
    History,
    /// History notes that are stored separately per election. Each election keeps its last [`MAX_NOTES`], or
    /// ten if the bucket that it shares with other elections runs out of room.
    ByElection,
}

impl NotesKey {
    fn new(name: String) -> Self {
        Self { name, retention: Retention::Newest, selection: Selection::All, change_notification: None }
    }

    pub(crate) fn of_members(scope: &Scope, group: &str) -> Self {
        Self::new(format!("{}:members:{group}", scope.memory_key()))
    }

    /// Sets which notes the voter keeps when a write to this key exceeds the maximum number of notes.
    #[must_use]
    pub fn with_retention(self, retention: Retention) -> Self {
        Self { retention, ..self }
    }

    /// Sets which notes a request for this key returns.
    #[must_use]
    pub fn with_selection(self, selection: Selection) -> Self {
        Self { selection, ..self }
    }

    /// Sets the change notification that a request for this key publishes.
    #[must_use]
    pub fn with_notification(self, change_notification: Option<ChangeNotification>) -> Self {
        Self { change_notification, ..self }
    }
}

impl Scope {
    /// The Redis key under which voters store the notes (auxiliary texts) of one kind. `kind` is a lowercase
    /// word.
    #[must_use]
    pub fn notes(&self, scope: NotesScope, kind: &str) -> NotesKey {
        NotesKey::new(match scope {
            NotesScope::Election => format!("{}:notes:{kind}", self.election_key_prefix()),
            NotesScope::Prefix => format!("{}:notes:{kind}", self.memory_key()),
        })
    }

    /// The key for the notes of one kind about another election of the same key prefix.
    #[must_use]
    pub fn notes_of(&self, election: &str, kind: &str) -> NotesKey {
        NotesKey::new(self.key(election, &format!("notes:{kind}")))
    }
}

/// One validated call of `notes.lua`.
pub(crate) struct NotesRequest<'a> {
    keys: Vec<&'a str>,
    /// How many notes the voter keeps under each key.
    max_notes_per_key: usize,
    /// The script's arguments for each key.
    writes: Vec<Vec<String>>,
}

impl<'a> NotesRequest<'a> {
    pub(crate) fn for_notes(writes: &[(&'a NotesKey, &[Note])]) -> Result<Self, VoterError> {
        Self::new(writes, MAX_NOTES, MAX_NOTE_BYTES)
    }

    pub(crate) fn for_member(key: &'a NotesKey, member: Option<&Note>) -> Result<Self, VoterError> {
        let notes = member.map_or(&[][..], std::slice::from_ref);
        Self::new(&[(key, notes)], MAX_MEMBERS, MAX_MEMBER_BYTES)
    }

    fn new(
        writes: &[(&'a NotesKey, &[Note])],
        max_notes_per_key: usize,
        max_bytes: usize,
    ) -> Result<Self, VoterError> {
        let exceeds_limits =
            |note: &Note| note.text.len().max(note.name.len()) > max_bytes || note.left > MAX_NOTE_TTL;
        if writes.iter().any(|(_, notes)| notes.iter().any(exceeds_limits)) {
            let limits = format!("a note has at most {max_bytes} bytes and lasts for at most a year");
            return Err(VoterError::with(VoterErrorKind::Other, limits));
        }
        let keys: Vec<_> = writes.iter().map(|(key, _)| key.name.as_str()).collect();
        let writes: Vec<_> = writes.iter().map(|(key, notes)| arguments(key, notes)).collect();
        Ok(Self { keys, max_notes_per_key, writes })
    }

    /// Sends the request, and returns the notes of each key.
    pub(crate) async fn send(self, link: &Link, timeout: Duration) -> Result<Vec<Vec<Note>>, VoterError> {
        link.with_connection(timeout, async |connection| self.send_on(connection).await).await
    }

    pub(crate) async fn send_on(&self, connection: &VoterConnection) -> Result<Vec<Vec<Note>>, VoterError> {
        let kinds =
            commands::exchange_notes(connection, &self.keys, self.max_notes_per_key, &self.writes).await?;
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
    let ChangeNotification { channel, message } = key.change_notification.clone().unwrap_or_default();
    let head = [retention.to_owned(), selection, channel, message, notes.len().to_string()];
    head.into_iter().chain(notes.iter().flat_map(fields)).collect()
}
