//! Finds the elections that a request is about.

use std::borrow::Cow;
use std::sync::Arc;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use quorate_host::clock;
use quorate_redis::without_slot;
use quorate_steering::ElectionEntry;
use url::form_urlencoded;

use super::Endpoints;
use super::routes::text_response;

/// A status code and a message, in place of the requested response.
pub(super) struct ErrorResponse(pub(super) StatusCode, pub(super) String);

impl IntoResponse for ErrorResponse {
    fn into_response(self) -> Response {
        text_response(self.0, self.1)
    }
}

/// The decoded values of a parameter in a query.
pub(super) fn query_values<'a>(query: Option<&'a str>, name: &'a str) -> impl Iterator<Item = Cow<'a, str>> {
    let pairs = form_urlencoded::parse(query.unwrap_or_default().as_bytes());
    pairs.filter(move |(key, _)| key == name).map(|(_, value)| value)
}

/// The index of the slot that this process holds, or else 0.
pub(super) fn held_slot(slots: &[Arc<ElectionEntry>]) -> usize {
    // The command runs for the slot that was won first. A second one is held only until its release.
    let now = clock::now().at;
    let held_for = |(index, slot): (usize, &Arc<ElectionEntry>)| {
        Some((now.observer_elapsed(slot.handle.view().valid_claim(now)?.since), index))
    };
    slots.iter().enumerate().filter_map(held_for).max().map_or(0, |(_, index)| index)
}

impl Endpoints {
    pub(super) fn targets_whole_set(&self, query: Option<&str>) -> bool {
        self.directory.is_election_set() && query_values(query, "election").next().is_none()
    }

    /// The elections that a request names, or all if it names none. Fails if this process does not take part
    /// in a named election.
    pub(super) fn requested_elections(
        &self,
        query: Option<&str>,
    ) -> Result<Vec<Arc<ElectionEntry>>, ErrorResponse> {
        let names: Vec<_> = query_values(query, "election").collect();
        if names.is_empty() {
            return Ok(self.directory.all());
        }
        let find = |name: &Cow<'_, str>| {
            let absent = || format!("this candidate takes no part in the election {name:?}");
            self.directory.find(name).ok_or_else(|| ErrorResponse(StatusCode::NOT_FOUND, absent()))
        };
        names.iter().map(find).collect()
    }

    /// Like [`Self::requested_elections`], but also includes all `--limit` slots of each named election.
    pub(super) fn requested_elections_with_slots(
        &self,
        query: Option<&str>,
    ) -> Result<Vec<Arc<ElectionEntry>>, ErrorResponse> {
        let mut entries = self.requested_elections(query)?;
        if !self.targets_whole_set(query) {
            let names = entries.iter().map(|entry| &entry.handle.candidate_info().election);
            let slots: Vec<_> =
                names.flat_map(|name| self.directory.slots(name).into_iter().skip(1)).collect();
            entries.extend(slots);
        }
        Ok(entries)
    }

    /// Like [`Self::single_election`], but under `--limit` returns the slot that this process holds, or else
    /// slot 0.
    pub(super) fn held_election(&self, query: Option<&str>) -> Result<Arc<ElectionEntry>, ErrorResponse> {
        let slots = self.requested_elections_with_slots(query)?;
        let [first, _, ..] = &slots[..] else { return self.single_election(query) };
        let is_slot = |entry: &Arc<ElectionEntry>| without_slot(entry.name()) == first.name();
        if !slots.iter().all(is_slot) {
            return self.single_election(query);
        }
        Ok(Arc::clone(&slots[held_slot(&slots)]))
    }

    /// The slot that a request names by `slot`, or else all slots of its [single election](Self::single_election).
    /// Never empty: an election without `--limit` is its own slot 0.
    pub(super) fn requested_slots(
        &self,
        query: Option<&str>,
    ) -> Result<Vec<Arc<ElectionEntry>>, ErrorResponse> {
        let first = self.single_election(query)?;
        let others = self.directory.slots(first.name()).into_iter().skip(1);
        let slots: Vec<_> = [first].into_iter().chain(others).collect();
        let Some(wanted) = query_values(query, "slot").next() else { return Ok(slots) };
        let slot = wanted.parse().ok().and_then(|number: usize| slots.get(number)).ok_or_else(|| {
            let message =
                format!("this candidate has no slot {wanted:?}; its last slot is {}", slots.len() - 1);
            ErrorResponse(StatusCode::NOT_FOUND, message)
        })?;
        Ok(vec![Arc::clone(slot)])
    }

    /// The single election that a request is about. Fails unless the request identifies exactly one election
    /// of this process.
    pub(super) fn single_election(&self, query: Option<&str>) -> Result<Arc<ElectionEntry>, ErrorResponse> {
        let ambiguous = || {
            let message = if self.leases.is_some() {
                "this agent takes part in the elections that its clients name: name one, by ?election=NAME"
            } else {
                "this candidate takes part in several elections: name one, by ?election=NAME"
            };
            ErrorResponse(StatusCode::BAD_REQUEST, message.to_owned())
        };
        if self.targets_whole_set(query) {
            return Err(ambiguous());
        }
        let mut named = self.requested_elections(query)?;
        if named.len() > 1 { Err(ambiguous()) } else { named.pop().ok_or_else(ambiguous) }
    }
}
