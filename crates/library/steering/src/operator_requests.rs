//! Operator requests: a pause, in which nobody leads for a while, or a switchover to a certain candidate.
//!
//! Each request is a note at every voter, with a growing number; the newest counts. A request is withdrawn by
//! writing a newer note. A note lasts at least as long as the one that it replaces, or a voter that was
//! unreachable could revive the old request. Ended requests take no room from others: voters drop the oldest
//! of them first, and candidates go on remembering them.
//!
//! All elections of a key prefix share one list, except for switchovers that are stored in a key of
//! their election. Rollouts store their switchovers per election, because there may be hundreds at a time.

mod kinds;
pub(crate) mod known;
pub(crate) mod store;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_proto::{Moment, Now, whole_ms};
use quorate_redis::{MAX_NOTES, Note};
use quorate_runtime::{Pause, printable};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

pub use self::kinds::{PauseRequest, Switchover, SwitchoverCause};
use crate::notes::store::Responses;

/// How long an ended request is remembered: a voter that was unreachable, or whose clock is behind, may still
/// show it.
pub(crate) const TOMBSTONE_TTL: Duration = Duration::from_hours(2);
/// How long voters keep the entry that ends a pause, beyond the time at which the pause would have expired.
const TOMBSTONE_EXTRA_TTL: Duration = Duration::from_mins(10);
/// The TTL of the entry that ends a switchover. All candidates have read and remembered the entry by then.
/// The TTL is short because each of many elections may have such an entry.
const SWITCHOVER_TOMBSTONE_TTL: Duration = Duration::from_mins(1);
/// With this many requests in force, a further pause is refused. The rest of [`MAX_NOTES`] is left to
/// switchovers.
pub const MAX_PAUSES: usize = MAX_NOTES * 9 / 10;
/// With this many requests in force, a switchover is refused. The remaining room is for a pause of all
/// elections, and for concurrent writes.
const MAX_REQUESTS: usize = MAX_NOTES * 19 / 20;

/// How much the end of a pause may differ between voters because of response times alone.
const PAUSE_END_TOLERANCE: Duration = Duration::from_secs(1);

/// A pause or switchover request in the JSON form that voters store.
#[derive(Serialize, Deserialize)]
struct RequestDocument<T> {
    number: u64,
    /// The request; `None` withdraws the previous request.
    wish: Option<T>,
    /// For how many milliseconds voters keep the entry after the request has ended.
    #[serde(default)]
    outlives_ms: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    apart: bool,
}

/// Where voters keep a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Storage {
    Shared,
    PerElection,
}

impl Storage {
    pub(crate) fn of(text: &str) -> Self {
        match serde_json::from_str(text) {
            Ok(RequestDocument::<IgnoredAny> { apart: true, .. }) => Self::PerElection,
            _ => Self::Shared,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct StoredRequest {
    number: u64,
    text: String,
    first_read: Moment,
    /// When the request's entry expires at the voters.
    ends: Moment,
    /// When the request ends; `None` if this entry withdraws an earlier request.
    request_ends: Option<Moment>,
    storage: Storage,
}

impl StoredRequest {
    /// Adopts the later expiry that another voter shows for a pause: the first voter's clock may have stepped
    /// forward. A clock that has stepped back cannot extend the pause beyond its whole duration. Returns
    /// whether the end has moved.
    fn extend_pause(&mut self, expires: Moment, now: Moment) -> bool {
        let later_by = expires.observer_elapsed(self.ends);
        // A voter that was unreachable must not bring back a pause that this process has seen end.
        let has_seen_end = self.is_in_force(self.first_read) && !self.is_in_force(now);
        if later_by < PAUSE_END_TOLERANCE || has_seen_end {
            return false;
        }
        let document = serde_json::from_str::<RequestDocument<PauseRequest>>(&self.text).ok();
        let duration = document.and_then(|document| document.wish?.duration());
        let Some((duration, request_ends)) = duration.zip(self.request_ends) else { return false };
        let later_by = later_by.min(self.first_read.plus(duration).observer_elapsed(request_ends));
        self.ends = self.ends.plus(later_by);
        self.request_ends = Some(request_ends.plus(later_by));
        !later_by.is_zero()
    }

    fn note(&self, name: &str, now: Moment) -> Note {
        Note { name: name.to_owned(), text: self.text.clone(), left: self.ends.observer_elapsed(now) }
    }

    fn is_in_force(&self, now: Moment) -> bool {
        self.request_ends.is_some_and(|ends| now.is_before(ends))
    }
}

/// All known operator requests for the elections of a key prefix.
#[derive(Clone, Debug, Default)]
pub struct OperatorRequests(BTreeMap<String, StoredRequest>);

/// The name under which voters store the pause of one election, or of all elections.
fn pause_note_name(election: Option<&str>) -> String {
    election.map_or_else(|| "pause".to_owned(), |election| format!("pause {election}"))
}

fn switchover_note_name(election: &str) -> String {
    format!("switchover {election}")
}

impl OperatorRequests {
    /// Merges the requests that were read from voters. Returns the election of each new request; `None` for a
    /// pause of all elections.
    pub fn learn<'a>(
        &mut self,
        now: Moment,
        notes: impl IntoIterator<Item = &'a Note>,
    ) -> Vec<Option<&'a str>> {
        self.0.retain(|_, known| now.observer_elapsed(known.ends) < TOMBSTONE_TTL);

        let mut elections = Vec::new();
        for Note { name, text, left } in notes {
            let election = name.split_once(' ').map(|(_, election)| election);
            let ends = now.plus(*left);
            if let Some(known) = self.0.get_mut(name).filter(|known| known.text == *text) {
                if known.extend_pause(ends, now) {
                    elections.push(election);
                }
                continue;
            }

            let Ok(RequestDocument::<IgnoredAny> { number, wish, outlives_ms, .. }) =
                serde_json::from_str(text)
            else {
                continue;
            };
            if self.0.get(name).is_none_or(|known| (number, text) > (known.number, &known.text)) {
                let request_ends = wish.map(|_| ends.minus(Duration::from_millis(outlives_ms)));
                let storage = Storage::of(text);
                let text = text.clone();
                let new = StoredRequest { number, text, first_read: now, ends, request_ends, storage };
                self.0.insert(name.clone(), new);
                elections.push(election);
            }
        }

        elections
    }

    /// Forgets the switchovers that are in none of these responses, except those of elections for which
    /// `is_own` returns true.
    pub(crate) fn drop_vanished_switchovers(
        &mut self,
        now: Moment,
        responses: &Responses,
        is_own: impl Fn(&str) -> bool,
    ) {
        let stored: BTreeSet<_> = responses.notes().map(|note| &note.name).collect();
        let switchover_prefix = switchover_note_name("");
        self.0.retain(|name, known| {
            !known.is_in_force(now)
                || stored.contains(name)
                || name.strip_prefix(&switchover_prefix).is_none_or(&is_own)
        });
    }

    /// The requests to write to a voter whose shared list has `notes`. Requests that the voter may have
    /// evicted are included only while it has room, or they would be rewritten after every read.
    pub(crate) fn missing_notes(&self, now: Moment, notes: &[Note]) -> Vec<Note> {
        let stored: BTreeMap<&String, &String> = notes.iter().map(|note| (&note.name, &note.text)).collect();
        let all_fit = self.active_shared_request_count(now) <= MAX_NOTES;
        let mut missing_notes = Vec::new();
        let mut optional = Vec::new();

        for (name, known) in self.0.iter().filter(|(_, known)| now.is_before(known.ends)) {
            match stored.get(name) {
                Some(text) if **text == known.text => {}
                // The shared list still has an older request. Overwrite it with the ended request, even if
                // that is stored in the election's own key.
                Some(text) if !known.is_in_force(now) && Storage::of(text) == Storage::Shared => {
                    missing_notes.push((name, known));
                }
                _ if known.storage == Storage::PerElection => {}
                None if !(all_fit && known.is_in_force(now)) => optional.push((name, known)),
                _ => missing_notes.push((name, known)),
            }
        }

        let free_slots = MAX_NOTES.saturating_sub(notes.len() + missing_notes.len());
        if free_slots > 0 {
            optional.sort_by_key(|(_, known)| Reverse((known.is_in_force(now), known.number)));
            missing_notes.extend(optional.into_iter().take(free_slots));
        }
        missing_notes.into_iter().map(|(name, known)| known.note(name, now)).collect()
    }

    /// The entry to write to the election's own key: a switchover that belongs there instead of in the shared
    /// list, or the end of any switchover.
    pub(crate) fn per_election_note(&self, election: &str, now: Moment) -> Option<Note> {
        let (name, known) = self.0.get_key_value(&switchover_note_name(election))?;
        let belongs_there = known.storage == Storage::PerElection || !known.is_in_force(now);
        (belongs_there && now.is_before(known.ends)).then(|| known.note(name, now))
    }

    fn active_shared_request_count(&self, now: Moment) -> usize {
        self.0.values().filter(|known| known.storage == Storage::Shared && known.is_in_force(now)).count()
    }

    /// The names of the stored requests that have not ended.
    fn in_force(&self, now: Moment) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(_, known)| known.is_in_force(now)).map(|(name, _)| name.as_str())
    }

    /// Whether the stored request with this name has not ended.
    pub(crate) fn is_in_force(&self, name: &str, now: Moment) -> bool {
        self.0.get(name).is_some_and(|known| known.is_in_force(now))
    }

    /// Whether a voter's `notes` include the latest known request with this name.
    pub(crate) fn is_latest_among(&self, name: &str, notes: &[Note]) -> bool {
        self.0
            .get(name)
            .is_some_and(|known| notes.iter().any(|note| note.name == name && note.text == known.text))
    }

    /// Whether `note` withdraws a request, but a voter has `stored` a newer request that is still in force.
    pub(crate) fn is_withdrawal_superseded(note: &Note, stored: &[Note]) -> bool {
        let has_request = |notes: &[Note]| {
            let mut requests = Self::default();
            requests.learn(Moment::default(), notes);
            requests.is_in_force(&note.name, Moment::default())
        };
        !has_request(std::slice::from_ref(note)) && has_request(stored)
    }

    /// Whether the election would be paused once the requests in `notes` are merged with the known requests.
    pub(crate) fn is_paused_with(&self, notes: &[Note], election: &str, now: Moment) -> bool {
        let names = [pause_note_name(None), pause_note_name(Some(election))];
        let known = names.iter().filter_map(|name| Some((name.clone(), self.0.get(name)?.clone())));
        let mut pauses = Self(known.collect());
        pauses.learn(now, notes.iter().filter(|note| names.contains(&note.name)));
        pauses.pause(election, now).is_some()
    }

    /// Whether the voters can keep a pause of this election. A pause that replaces another needs no room.
    #[must_use]
    pub fn has_room_for_pause(&self, election: &str, now: Moment) -> bool {
        self.active_shared_request_count(now) < MAX_PAUSES || self.election_pause(election, now).is_some()
    }

    /// Whether the voters can keep another switchover without losing a pause.
    pub(crate) fn has_room_for_switchover(&self, now: Moment) -> bool {
        self.active_shared_request_count(now) < MAX_REQUESTS
    }

    /// The pause of this election, and when it ends. The pause of a name applies to all its slots.
    #[must_use]
    pub fn pause(&self, election: &str, now: Moment) -> Option<(Pause, Moment)> {
        let own_pause = self.pause_with_end(Some(quorate_redis::without_slot(election)), now);
        let prefix_pause = self.global_pause(now);
        match (own_pause, prefix_pause) {
            (Some(one), Some(other)) => Some(if one.1.is_before(other.1) { other } else { one }),
            (one, other) => one.or(other),
        }
    }

    /// The election's own pause, ignoring any pause of all elections.
    #[must_use]
    pub fn election_pause(&self, election: &str, now: Moment) -> Option<Pause> {
        self.pause_with_end(Some(election), now).map(|(pause, _)| pause)
    }

    /// The elections that have a pause of their own.
    #[must_use]
    pub fn paused_elections(&self, now: Moment) -> Vec<String> {
        let names = self.0.keys().filter_map(|name| name.strip_prefix(&pause_note_name(Some(""))));
        names.filter(|name| self.election_pause(name, now).is_some()).map(printable).collect()
    }

    /// The elections that a request in force names.
    pub(crate) fn named_elections(&self, now: Moment) -> BTreeSet<&str> {
        self.in_force(now).filter_map(|name| Some(name.split_once(' ')?.1)).collect()
    }

    pub(crate) fn switchover_elections(&self, now: Moment) -> BTreeSet<&str> {
        let mut named = self.named_elections(now);
        named.retain(|election| self.switchover(election, now).is_some());
        named
    }

    /// The pause of all elections of the key prefix, and when it ends.
    #[must_use]
    pub fn global_pause(&self, now: Moment) -> Option<(Pause, Moment)> {
        self.pause_with_end(None, now)
    }

    fn pause_with_end(&self, election: Option<&str>, now: Moment) -> Option<(Pause, Moment)> {
        self.pause_request(election, now).map(|request| (request.pause, request.ends))
    }

    /// The request that a further pause of this election, or of all, has to [merge](PauseRequest::merge)
    /// with.
    #[must_use]
    pub fn pause_request(&self, election: Option<&str>, now: Moment) -> Option<PauseRequest> {
        let (mut request, ends) = self.active_request::<PauseRequest>(&pause_note_name(election), now)?;
        request.pause = kinds::printable_pause(request.pause);
        request.ends = ends;
        Some(request)
    }

    /// The requested switchover of this election.
    #[must_use]
    pub fn switchover(&self, election: &str, now: Moment) -> Option<Switchover> {
        self.active_request(&switchover_note_name(election), now).map(|(switchover, _)| switchover)
    }

    fn active_request<T: DeserializeOwned>(&self, name: &str, now: Moment) -> Option<(T, Moment)> {
        let known = self.0.get(name).filter(|known| known.is_in_force(now))?;
        let RequestDocument { wish, .. } = serde_json::from_str(&known.text).ok()?;
        wish.zip(known.request_ends)
    }

    /// The entry to write to the voters to pause an election, or all of them.
    #[must_use]
    pub fn pause_note(&self, now: Now, election: Option<&str>, request: &PauseRequest) -> Note {
        let ttl = request.ends.observer_elapsed(now.at);
        self.note(now, pause_note_name(election), Some(request), ttl, Storage::Shared)
    }

    /// The entry to write to the voters to end the pause of an election, or the pause of all elections.
    #[must_use]
    pub fn resume_note(&self, now: Now, election: Option<&str>) -> Note {
        self.tombstone(now, pause_note_name(election))
    }

    /// The entry to write to the voters to request a switchover.
    pub(crate) fn switchover_note(
        &self,
        now: Now,
        election: &str,
        switchover: &Switchover,
        ttl: Duration,
    ) -> Note {
        self.note(now, switchover_note_name(election), Some(switchover), ttl, Storage::Shared)
    }

    /// Like [`Self::switchover_note`], but for the election's own key. Only that election's candidates read
    /// the key.
    pub(crate) fn per_election_switchover_note(
        &self,
        now: Now,
        election: &str,
        switchover: &Switchover,
        ttl: Duration,
    ) -> Note {
        self.note(now, switchover_note_name(election), Some(switchover), ttl, Storage::PerElection)
    }

    /// The entry to write to the voters to end a switchover.
    pub(crate) fn switchover_tombstone(&self, now: Now, election: &str) -> Note {
        // Use the next sequence number instead of the clock, so that an operator's concurrent request wins.
        let now = Now { wall_us: 0, ..now };
        Note { left: SWITCHOVER_TOMBSTONE_TTL, ..self.tombstone(now, switchover_note_name(election)) }
    }

    fn tombstone(&self, now: Now, name: String) -> Note {
        let storage = self.0.get(&name).map_or(Storage::Shared, |known| known.storage);
        let note = self.note(now, name, None::<&()>, Duration::ZERO, storage);
        Note { left: note.left + TOMBSTONE_EXTRA_TTL, ..note }
    }

    /// The entry to write to the voters to withdraw the request in `request`.
    #[must_use]
    pub(crate) fn undo_note(request: &Note) -> Note {
        let mut requests = Self::default();
        requests.learn(Moment::default(), std::slice::from_ref(request));
        requests.tombstone(Now::default(), request.name.clone())
    }

    fn note<T: Serialize>(
        &self,
        now: Now,
        name: String,
        wish: Option<&T>,
        ttl: Duration,
        storage: Storage,
    ) -> Note {
        let before = self.0.get(&name);
        // The sequence number must exceed that of any request that a candidate remembers. Voters may have
        // forgotten such a request, so use at least the wall clock.
        let number = before.map_or(0, |known| known.number.saturating_add(1)).max(now.wall_us);
        let left = before.map_or(ttl, |known| known.ends.observer_elapsed(now.at).max(ttl));
        let outlives_ms = whole_ms(left.saturating_sub(ttl));
        let apart = storage == Storage::PerElection;
        let text =
            serde_json::to_string(&RequestDocument { number, wish, outlives_ms, apart }).unwrap_or_default();
        Note { name, text, left }
    }
}

#[cfg(test)]
mod tests;
