//! The history of leaderships: who led when, and why each term ended. Leaders record their start and end.
//!
//! The history is meant for operators. Times come from the leaders' wall clocks.

pub(crate) mod bucket;
pub(crate) mod query;
pub(crate) mod recorder;
pub(crate) mod retention;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use quorate_proto::Term;
use quorate_redis::{MAX_NOTE_TTL, Note};
use quorate_runtime::{Tenure, printable, rfc3339};

use crate::notes::shorten_to_fit;

/// The end reason of a leadership that has a successor, but no recorded end.
const EXPIRED: &str = "expired";
/// How long a leader may take to record why its term ended: twice the delay before candidates read the
/// history.
const END_REASON_TIMEOUT_US: u64 = 2_000_000;
/// How many characters of a leader's identity are kept if its history entry is too long to store.
const TRUNCATED_IDENTITY_CHARS: usize = 60;
/// How far a measured time without a leader may differ from the leaders' timestamps, due to release latency
/// and clock skew.
const GAP_TOLERANCE_MS: f64 = 50.0;

/// Converts a leadership to and from its history entry at the voters, and infers its end if the leader has
/// recorded none.
pub(crate) trait StoredTenure: Sized {
    /// The history entry for this leadership, which replaces any earlier entry for the term. Long names are
    /// cut or left out until it fits.
    fn note(&self) -> Note;

    /// Parses a history entry, and makes its texts printable, because they are untrusted.
    fn read(note: &Note) -> Option<Self>;

    /// Whether the leadership counts as expired, but so recently that its leader may still record a reason.
    fn awaits_end_reason(&self, wall_us: u64) -> bool;

    /// Whether the leadership has ended without its leader recording why.
    fn is_expired(&self) -> bool;

    fn clear_inferred_end(&mut self);

    /// Infers the missing end of this leadership from the next one of the election.
    fn infer_end_from(&mut self, next: &Self);
}

impl StoredTenure for Tenure {
    fn note(&self) -> Note {
        let shorten: [fn(&mut Self); 4] = [
            |tenure| tenure.cluster = None,
            |tenure| tenure.by = None,
            |tenure| {
                tenure.identity =
                    tenure.identity.chars().take(TRUNCATED_IDENTITY_CHARS).chain(['…']).collect();
            },
            |tenure| tenure.revision = None,
        ];
        let text = shorten_to_fit(self, &shorten);
        Note { name: format!("{} {}", self.term, self.election), text, left: MAX_NOTE_TTL }
    }

    fn read(note: &Note) -> Option<Self> {
        let mut tenure: Self = serde_json::from_str(&note.text).ok()?;
        tenure.ended_before = None;
        let Self { election, identity, from, cluster, to, ended, by, cut_off, revision, .. } = &mut tenure;
        let optional = [cluster, to, ended, by, cut_off, revision].into_iter().flatten();
        for text in [election, identity, from].into_iter().chain(optional) {
            *text = printable(text);
        }
        Some(tenure)
    }

    fn awaits_end_reason(&self, wall_us: u64) -> bool {
        let recent_cutoff = rfc3339(wall_us.saturating_sub(END_REASON_TIMEOUT_US));
        self.is_expired() && self.to.as_ref().or(self.ended_before.as_ref()) > Some(&recent_cutoff)
    }

    fn is_expired(&self) -> bool {
        self.ended.as_deref() == Some(EXPIRED)
    }

    fn clear_inferred_end(&mut self) {
        if self.is_expired() {
            (self.to, self.ended_before, self.ended) = (None, None, None);
        }
    }

    fn infer_end_from(&mut self, next: &Self) {
        if self.to.is_some() {
            return;
        }
        self.ended = Some(EXPIRED.to_owned());
        let gap = next.nobody_led_ms.map(|ms| Duration::from_secs_f64(ms.clamp(0.0, 1e12) / 1e3));
        let from: Option<Timestamp> = next.from.parse().ok();
        let last_seen_alive = from.zip(gap).and_then(|(from, gap)| from.checked_sub(gap).ok());
        self.to = last_seen_alive.map(|at| format!("{at:.3}"));
        self.ended_before = self.to.is_none().then(|| next.from.clone());
    }
}

/// Merges the voters' history notes into leaderships, oldest first.
#[must_use]
pub(crate) fn merge_history(responses: &[Vec<Note>]) -> Vec<Tenure> {
    with_inferred_ends(parse_tenures(responses.iter().flatten()))
}

/// Parses history notes into one entry per leadership, sorted by election and term.
pub(crate) fn parse_tenures<'a>(notes: impl Iterator<Item = &'a Note>) -> Vec<Tenure> {
    let mut known: BTreeMap<(String, Term), Tenure> = BTreeMap::new();
    for tenure in notes.filter_map(Tenure::read) {
        let key = (tenure.election.clone(), tenure.term);
        let before = known.entry(key).or_insert_with(|| tenure.clone());
        if completeness(&tenure) > completeness(before) {
            *before = tenure;
        }
    }
    known.into_values().collect()
}

/// Orders the copies of one entry. A voter may have missed an update, and a copy that Quorate 0.4.0 stored
/// may lack the details. A stop that seemed to belong to a rollout may turn out not to,
/// but not the reverse.
fn completeness(tenure: &Tenure) -> impl Ord + use<> {
    let has_details = tenure.revision.is_some() || tenure.after_release || tenure.expired_term.is_some();
    (tenure.to.is_some(), tenure.rollout.map(Reverse), has_details)
}

/// Whether this history entry records the end of its leadership.
pub(crate) fn has_end(note: &Note) -> bool {
    Tenure::read(note).is_some_and(|tenure| tenure.to.is_some())
}

/// Replaces each measured leaderless gap that contradicts the leaders' timestamps: a successor that was cut
/// off or suspended has not seen when its predecessor ended. `all` must be sorted oldest first.
pub(crate) fn reconcile_gaps(all: &mut [Tenure]) {
    let mut ends: BTreeMap<String, Option<Timestamp>> = BTreeMap::new();
    for tenure in all {
        let to = tenure.to.as_ref().and_then(|to| to.parse().ok());
        let before = ends.insert(tenure.election.clone(), to).flatten();
        if let (Some(before), Ok(from), Some(measured)) =
            (before, tenure.from.parse::<Timestamp>(), &mut tenure.nobody_led_ms)
        {
            let between = from.duration_since(before).as_millis_f64().max(0.0);
            if (between - *measured).abs() > GAP_TOLERANCE_MS {
                *measured = between;
            }
        }
    }
}

/// Formats a leaderless gap in milliseconds or seconds.
#[must_use]
pub fn format_gap(ms: f64) -> String {
    if ms < 1000.0 { format!("{ms} ms") } else { format!("{:.1} s", ms / 1e3) }
}

/// Infers each missing end from the following leadership, and sorts the oldest first.
pub(crate) fn with_inferred_ends(mut all: Vec<Tenure>) -> Vec<Tenure> {
    for index in 1..all.len() {
        let (before, from) = all.split_at_mut(index);
        if let (Some(before), Some(next)) = (before.last_mut(), from.first())
            && before.election == next.election
        {
            before.infer_end_from(next);
        }
    }
    all.sort_by(|a, b| (&a.from, a.term).cmp(&(&b.from, b.term)));
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::tenure;
    use quorate_redis::MAX_NOTE_BYTES;

    fn tenure(election: &str, term: Term, to: Option<&str>) -> Tenure {
        tenure! {
            election: election.to_owned(),
            identity: format!("candidate-{term}"),
            term,
            from: format!("2026-01-02T03:04:{term:02}.000Z"),
            to: to.map(str::to_owned),
            ended: to.map(|_| "resigned".to_owned())
        }
    }

    #[test]
    fn leaderless_time_is_corrected_from_leadership_start_and_end_times() {
        let at = |second| format!("2026-01-01T00:00:{second:02}.000Z");
        let led = |election: &str, from, to, gap| {
            tenure! {
                election: election.to_owned(),
                from: at(from),
                to: Some(at(to)),
                nobody_led_ms: Some(gap)
            }
        };
        let mut all =
            [led("a", 0, 10, 7.0), led("b", 1, 2, 8.0), led("a", 14, 20, 10_200.0), led("a", 20, 30, 0.4)];
        all.iter_mut().zip(1..).for_each(|(tenure, term)| tenure.term = term);
        assert_eq!(crate::leaderless_time_before(&all, "a", 3), Some(4000.0), "as a switchover reports it");
        reconcile_gaps(&mut all);
        assert_eq!(all.map(|tenure| tenure.nobody_led_ms), [7.0, 8.0, 4000.0, 0.4].map(Some));
    }

    #[test]
    fn merged_history_takes_leadership_end_from_any_voter_or_next_leader() {
        let next = tenure! { nobody_led_ms: Some(1500.0), ..tenure("a", 30, None) };
        let ended = tenure("a", 10, Some("2026-01-02T03:04:11.000Z"));
        let responses = [
            vec![next.note(), tenure("a", 20, None).note(), tenure("a", 10, None).note()],
            vec![tenure("a", 40, None).note()],
            vec![tenure("b", 15, None).note(), ended.note()],
        ];
        let shown = merge_history(&responses);
        let actual: Vec<_> = shown
            .iter()
            .map(|one| (one.term, one.to.as_deref(), one.ended_before.as_deref(), one.ended.as_deref()))
            .collect();
        let expected = [
            (10, Some("2026-01-02T03:04:11.000Z"), None, Some("resigned")),
            (15, None, None, None),
            (20, Some("2026-01-02T03:04:28.500Z"), None, Some("expired")),
            (30, None, Some("2026-01-02T03:04:40.000Z"), Some("expired")),
            (40, None, None, None),
        ];
        assert_eq!(actual, expected);
    }

    #[test]
    fn max_length_names_fit_note_size_limit() {
        let longest = tenure! {
            election: "\"".repeat(200),
            identity: "\"".repeat(253),
            cluster: Some("\"".repeat(253)),
            term: Term::MAX,
            ended: Some("clock_diverged".to_owned()),
            by: Some("\"".repeat(1000)),
            nobody_led_ms: Some(1_234_567_890.1),
            exit_code: Some(255),
            revision: Some("\"".repeat(253)),
            rollout: Some(false),
            expired_term: Some(Term::MAX),
            cut_off: Some("children".to_owned()),
            ..tenure("", 1, Some("2026-01-02T03:04:11.000Z"))
        };
        let note = longest.note();
        assert!(note.text.len() <= MAX_NOTE_BYTES, "{}", note.text.len());
        let shown = merge_history(&[vec![note]]);
        assert_eq!(
            (shown[0].election.len(), shown[0].identity.chars().count()),
            (200, TRUNCATED_IDENTITY_CHARS + 1)
        );
    }

    #[test]
    fn history_tolerates_malformed_notes() {
        let note = |text: &str| Note { name: "7 a".to_owned(), text: text.to_owned(), left: MAX_NOTE_TTL };
        let odd = tenure! { nobody_led_ms: Some(-1e300), from: "soon".to_owned(), ..tenure("a", 9, None) };
        let responses = [vec![note("{}"), note("x"), odd.note(), tenure("a", 8, None).note()]];
        let shown = merge_history(&responses);
        assert_eq!(shown.len(), 2, "{shown:?}");
        let before = shown.iter().find(|one| one.term == 8);
        assert_eq!(before.and_then(|one| one.ended_before.as_deref()), Some("soon"));
    }
}
