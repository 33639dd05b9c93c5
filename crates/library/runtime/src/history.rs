//! An entry of the history, with a typed ending and real times. Both become text only in JSON, and in the
//! public [`Tenure`]. The steering crate stores the entries at the voters.

mod wall_time;

use std::time::Duration;

use quorate_proto::Term;
pub use quorate_proto::{Ending, EndingKind};
use serde::{Deserialize, Serialize};

pub use self::wall_time::WallTime;
use crate::Tenure;

/// The value of [`Tenure::cut_off`] if the leader's whole container was killed.
const CONTAINER_KILLED: &str = "container killed";
/// A shorter time without a leader implies a release. Entries that Quorate 0.4.0 and earlier stored do not say
/// so themselves.
const MIN_EXPIRY_MS: f64 = 1000.0;

/// One leadership. The JSON of this struct is the format at the voters.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, reason = "`Tenure` explains the fields")]
pub struct HistoryEntry {
    pub election: String,
    pub identity: String,
    pub cluster: Option<String>,
    pub term: Term,
    pub from: WallTime,
    pub to: Option<WallTime>,
    /// Only ever inferred, from the next entry.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub ended_before: Option<WallTime>,
    #[serde(default, with = "ending_word")]
    pub ended: Option<Ending>,
    pub by: Option<String>,
    pub nobody_led_ms: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cut_off: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollout: Option<bool>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub after_release: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expired_term: Option<Term>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}

impl HistoryEntry {
    /// When the leadership ended at the latest.
    #[must_use]
    pub fn end(&self) -> Option<WallTime> {
        self.to.or(self.ended_before)
    }

    /// Whether the leadership has ended without its leader recording why. The leader has crashed, or has
    /// released its lease and could not write. The next two methods tell these apart.
    #[must_use]
    pub fn is_expired(&self) -> bool {
        self.ended == Some(Ending::Expired)
    }

    /// The rule of churn: an expired leader has crashed, unless its successor has seen a release or took over
    /// within a second.
    #[must_use]
    pub fn is_crash_for_churn(&self, next: Option<&Self>) -> bool {
        let follows_release = |next: &Self| {
            // After a brief leadership, `next` may still name the term that expired before that one.
            next.after_release
                || next.expired_term < Some(self.term)
                    && next.nobody_led_ms.is_some_and(|ms| ms < MIN_EXPIRY_MS)
        };
        self.is_expired() && !next.is_some_and(follows_release)
    }

    /// The rule of `quorate_unplanned_change_timestamp_seconds`: an expired leader has crashed, unless its
    /// successor took over within half the TTL, and so did not wait for the lease to expire.
    #[must_use]
    pub fn is_crash_for_unplanned_changes(&self, next: Option<&Self>, ttl: Duration) -> bool {
        let gap_ms = next.and_then(|next| next.nobody_led_ms);
        self.is_expired() && gap_ms.is_none_or(|ms| ms / 1e3 >= ttl.as_secs_f64() / 2.0)
    }

    /// Infers the end of this leadership from the next one of the election, if the leader has recorded none.
    pub fn infer_end_from(&mut self, next: &Self) {
        if self.to.is_some() {
            return;
        }
        let gap = next.nobody_led_ms.map(|ms| Duration::from_secs_f64(ms.clamp(0.0, 1e12) / 1e3));
        self.to = gap.and_then(|gap| next.from.since_1970().checked_sub(gap)).map(WallTime::after_1970);
        self.ended_before = self.to.is_none().then_some(next.from);
        self.ended = Some(Ending::Expired);
    }

    /// Undoes [`Self::infer_end_from`].
    pub fn clear_inferred_end(&mut self) {
        if self.is_expired() {
            (self.to, self.ended_before, self.ended) = (None, None, None);
        }
    }

    /// Whether the leadership ended because the leader's container was killed.
    #[must_use]
    pub fn was_container_killed(&self) -> bool {
        self.cut_off.as_deref() == Some(CONTAINER_KILLED)
    }

    /// Records that the leader's container was killed soon after `last_renewal`, which is a fault.
    pub fn end_as_killed_container(&mut self, last_renewal: WallTime) {
        self.to = Some(last_renewal);
        self.ended = Some(Ending::Lapsed);
        self.cut_off = Some(CONTAINER_KILLED.to_owned());
    }

    /// The entry as the library and `/status` show it.
    pub(crate) fn into_tenure(self) -> Tenure {
        Tenure {
            election: self.election,
            identity: self.identity,
            cluster: self.cluster,
            term: self.term,
            from: self.from.to_string(),
            to: self.to.map(|time| time.to_string()),
            ended_before: self.ended_before.map(|time| time.to_string()),
            ended: self.ended.map(|ending| ending.word().to_owned()),
            by: self.by,
            nobody_led_ms: self.nobody_led_ms,
            exit_code: self.exit_code,
            cut_off: self.cut_off,
            revision: self.revision,
            job: self.job,
            rollout: self.rollout,
            after_release: self.after_release,
            expired_term: self.expired_term,
            address: self.address,
            failure: self.failure,
        }
    }
}

mod ending_word {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::Ending;
    use crate::printable;

    #[expect(clippy::ref_option, reason = "serde calls it with a reference")]
    pub(super) fn serialize<S: Serializer>(ending: &Option<Ending>, to: S) -> Result<S::Ok, S::Error> {
        ending.as_ref().map(Ending::word).serialize(to)
    }

    /// The word is untrusted, and is made printable.
    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Ending>, D::Error> {
        Ok(Option::<String>::deserialize(from)?.map(|word| Ending::from_word(&printable(&word))))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn entry_and_tenure_keep_stored_bytes_also_with_ending_of_later_version() {
        for word in Ending::KNOWN.iter().map(Ending::word).chain(["of a later version"]) {
            let stored = format!(
                r#"{{"election":"a","identity":"b","cluster":"c","term":7,"from":"2026-01-02T03:04:05.000Z","to":"2026-01-02T03:04:06.070Z","ended":"{word}","by":"d","nobodyLedMs":3.1,"exitCode":1,"cutOff":"killed","revision":"e","job":"f","rollout":false,"afterRelease":true,"expiredTerm":6,"address":"g","failure":"h"}}"#
            );
            let entry: HistoryEntry = serde_json::from_str(&stored).unwrap();
            assert_eq!(serde_json::to_string(&entry).unwrap(), stored);
            assert_eq!(serde_json::to_string(&entry.into_tenure()).unwrap(), stored);
        }
    }

    #[test]
    fn stored_ending_is_made_printable() {
        let ending = ending_word::deserialize(serde_json::json!("\u{1b}[2J")).unwrap();
        assert_eq!(ending.unwrap().word(), r"\u{1b}[2J");
    }
}
