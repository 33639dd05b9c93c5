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

use quorate_proto::Term;
use quorate_redis::{MAX_NOTE_TTL, Note};
use quorate_runtime::{HistoryEntry, printable};

use crate::notes::shorten_to_fit;

/// How many characters of a leader's identity are kept if its history entry is too long to store.
const TRUNCATED_IDENTITY_CHARS: usize = 60;
/// How far a measured time without a leader may differ from the leaders' timestamps, due to release latency
/// and clock skew.
const GAP_TOLERANCE_MS: f64 = 50.0;
const MILLISECOND: Duration = Duration::from_millis(1);

/// Converts a leadership to and from its history entry at the voters.
pub(crate) trait StoredEntry: Sized {
    /// The history entry for this leadership, which replaces any earlier entry for the term. Long names are
    /// cut or left out until it fits.
    fn note(&self) -> Note;

    /// Parses a history entry, and makes its texts printable, because they are untrusted.
    fn read(note: &Note) -> Option<Self>;
}

impl StoredEntry for HistoryEntry {
    fn note(&self) -> Note {
        let shorten: [fn(&mut Self); 7] = [
            |tenure| tenure.address = None,
            |tenure| tenure.cluster = None,
            |tenure| tenure.by = None,
            |tenure| {
                tenure.identity =
                    tenure.identity.chars().take(TRUNCATED_IDENTITY_CHARS).chain(['…']).collect();
            },
            |tenure| tenure.started = None,
            |tenure| tenure.recorded_cause = None,
            |tenure| tenure.revision = None,
        ];
        let text = shorten_to_fit(self, &shorten);
        Note { name: format!("{} {}", self.term, self.election), text, left: MAX_NOTE_TTL }
    }

    fn read(note: &Note) -> Option<Self> {
        let mut tenure: Self = serde_json::from_str(&note.text).ok()?;
        let Self {
            election,
            identity,
            cluster,
            ended,
            by,
            cut_off,
            revision,
            job,
            address,
            failure_message,
            ..
        } = &mut tenure;
        let optional =
            [cluster, ended, by, cut_off, revision, job, address, failure_message].into_iter().flatten();
        for text in [election, identity].into_iter().chain(optional) {
            *text = printable(text);
        }
        Some(tenure)
    }
}

/// Merges the voters' history notes into leaderships, oldest first.
#[must_use]
pub(crate) fn merge_history(responses: &[Vec<Note>]) -> Vec<HistoryEntry> {
    with_inferred_ends(parse_tenures(responses.iter().flatten()))
}

/// Parses history notes into one entry per leadership, sorted by election and term.
pub(crate) fn parse_tenures<'a>(notes: impl Iterator<Item = &'a Note>) -> Vec<HistoryEntry> {
    let mut known: BTreeMap<(String, Term), HistoryEntry> = BTreeMap::new();
    for tenure in notes.filter_map(HistoryEntry::read) {
        let key = (tenure.election.clone(), tenure.term);
        let before = known.entry(key).or_insert_with(|| tenure.clone());
        if completeness(&tenure) > completeness(before) {
            *before = tenure;
        }
    }
    known.into_values().collect()
}

/// Orders the copies of one entry. A voter may have missed an update, and a copy that an earlier version
/// stored may lack the details. A stop that seemed to belong to a rollout may turn out not to,
/// but not the reverse.
fn completeness(tenure: &HistoryEntry) -> impl Ord + use<> {
    let has_details = tenure.revision.is_some() || tenure.after_release || tenure.expired_term.is_some();
    (
        tenure.to.is_some(),
        tenure.rollout.map(Reverse),
        has_details,
        tenure.address.is_some(),
        tenure.recorded_cause.is_some(),
        tenure.started.is_some(),
    )
}

/// Whether this history entry records the end of its leadership.
pub(crate) fn has_end(note: &Note) -> bool {
    HistoryEntry::read(note).is_some_and(|tenure| tenure.to.is_some())
}

/// Replaces each measured leaderless gap that contradicts the leaders' timestamps: a successor that was cut
/// off or suspended has not seen when its predecessor ended. `all` must be sorted oldest first.
pub(crate) fn reconcile_gaps(all: &mut [HistoryEntry]) {
    let mut ends = BTreeMap::new();
    for tenure in all {
        let before = ends.insert(tenure.election.clone(), tenure.to).flatten();
        if let Some((before, measured)) = before.zip(tenure.nobody_led_ms.as_mut()) {
            let between = tenure.from.since(before).unwrap_or_default().div_duration_f64(MILLISECOND);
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
pub(crate) fn with_inferred_ends(mut all: Vec<HistoryEntry>) -> Vec<HistoryEntry> {
    for index in 1..all.len() {
        let (before, from) = all.split_at_mut(index);
        if let (Some(before), Some(next)) = (before.last_mut(), from.first_mut())
            && before.election == next.election
        {
            before.infer_end_from(next);
            next.count_gap_from_silent_client(before);
        }
    }
    all.sort_by_key(|tenure| (tenure.from, tenure.term));
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_redis::MAX_NOTE_BYTES;
    use quorate_runtime::WallTime;

    fn at(second: u64) -> WallTime {
        WallTime::after_1970(Duration::from_secs(second))
    }

    fn tenure(election: &str, term: Term, to: Option<u64>) -> HistoryEntry {
        HistoryEntry {
            election: election.to_owned(),
            identity: format!("candidate-{term}"),
            term,
            from: at(term),
            to: to.map(at),
            ended: to.map(|_| "resigned".to_owned()),
            ..HistoryEntry::default()
        }
    }

    #[test]
    fn leaderless_time_is_corrected_from_leadership_start_and_end_times() {
        let led = |election: &str, from, to, gap| HistoryEntry {
            election: election.to_owned(),
            from: at(from),
            to: Some(at(to)),
            nobody_led_ms: Some(gap),
            ..HistoryEntry::default()
        };
        let mut all =
            [led("a", 0, 10, 7.0), led("b", 1, 2, 8.0), led("a", 14, 20, 10_200.0), led("a", 20, 30, 0.4)];
        all.iter_mut().zip(1..).for_each(|(tenure, term)| tenure.term = term);
        assert_eq!(
            crate::switchover::leaderless_time_before(&all, "a", 3),
            Some(4000.0),
            "as a switchover reports it"
        );
        reconcile_gaps(&mut all);
        assert_eq!(all.map(|tenure| tenure.nobody_led_ms), [7.0, 8.0, 4000.0, 0.4].map(Some));
    }

    #[test]
    fn merged_history_takes_leadership_end_from_any_voter_or_next_leader() {
        let next = HistoryEntry { nobody_led_ms: Some(1500.0), ..tenure("a", 30, None) };
        let ended = tenure("a", 10, Some(11));
        let responses = [
            vec![next.note(), tenure("a", 20, None).note(), tenure("a", 10, None).note()],
            vec![tenure("a", 40, None).note()],
            vec![tenure("b", 15, None).note(), ended.note()],
        ];
        let shown = merge_history(&responses);
        let actual: Vec<_> =
            shown.into_iter().map(|one| (one.term, one.to, one.ended_before, one.ended)).collect();
        let expected = [
            (10, Some(at(11)), None, Some("resigned".to_owned())),
            (15, None, None, None),
            (20, Some(WallTime::from_micros(28_500_000)), None, Some("expired".to_owned())),
            (30, None, Some(at(40)), Some("expired".to_owned())),
            (40, None, None, None),
        ];
        assert_eq!(actual, expected);
    }

    #[test]
    fn copy_with_cause_wins_over_copy_that_last_release_has_rewritten() {
        let rewritten = tenure("a", 10, Some(11));
        let original =
            HistoryEntry { recorded_cause: Some(quorate_runtime::Cause::Operator), ..rewritten.clone() };
        let responses = [vec![rewritten.note()], vec![original.note()], vec![rewritten.note()]];
        assert_eq!(merge_history(&responses), [original]);
    }

    #[test]
    fn max_length_names_fit_note_size_limit() {
        let longest = HistoryEntry {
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
            address: Some("\"".repeat(253)),
            started: Some(quorate_runtime::ProcessStart::default()),
            recorded_cause: serde_json::from_value(serde_json::json!({
                "kind": "voters", "silent": vec!["v".repeat(63); quorate_proto::MAX_VOTERS],
            }))
            .ok(),
            ..tenure("", 1, Some(11))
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
    fn stored_word_is_made_printable() {
        let stored = HistoryEntry { ended: Some("\u{1b}[2J".to_owned()), ..tenure("a", 10, Some(11)) };
        assert_eq!(merge_history(&[vec![stored.note()]])[0].ended.as_deref(), Some(r"\u{1b}[2J"));
    }

    #[test]
    fn history_tolerates_malformed_notes() {
        let note = |text: &str| Note { name: "7 a".to_owned(), text: text.to_owned(), left: MAX_NOTE_TTL };
        let odd = HistoryEntry { nobody_led_ms: Some(-1e300), ..tenure("a", 9, None) };
        let timeless = note(r#"{"election":"a","identity":"b","term":7,"from":"soon"}"#);
        let responses = [vec![note("{}"), note("x"), timeless, odd.note(), tenure("a", 8, None).note()]];
        let shown: Vec<_> = merge_history(&responses).iter().map(|one| (one.term, one.to)).collect();
        assert_eq!(shown, [(8, Some(at(9))), (9, None)]);
    }
}
