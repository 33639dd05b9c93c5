//! An entry of the history, with a typed cause and real times. Both become text only in JSON, and in the
//! public [`Tenure`]. The steering crate stores the entries at the voters.

pub(crate) mod cause;
pub(crate) mod meaning;
mod stored_cause;
mod wall_time;

use std::time::Duration;

use quorate_proto::Term;
use quorate_work_contract::{FailureCause, RunResult};
use serde::{Deserialize, Serialize, Serializer};

pub use self::cause::{Cause, CauseLabel};
pub use self::meaning::{ChurnRule, Meaning};
pub use self::wall_time::{ProcessStart, WallTime};
use super::status::Tenure;

/// How the lease came free before a leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Succession {
    /// No previous leader was seen, or this candidate's own lease lapsed.
    Unknown,
    /// The previous leader released the lease.
    Released,
    /// The lease of this term expired.
    Expired(Term),
}

/// The value of [`Tenure::cut_off`] if the leader's whole container was killed.
const CONTAINER_KILLED: &str = "container killed";
/// A shorter time without a leader implies a release. Entries that Quorate 0.4.0 and earlier stored do not say
/// so themselves.
const MIN_EXPIRY_MS: f64 = 1000.0;

/// The end of a leadership of this process, with times by the wall clock in microseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndedTerm {
    pub(crate) term: Term,
    pub(crate) from_us: u64,
    /// When the leadership ended. A suspended process may have noticed the end only later.
    pub(crate) to_us: u64,
    pub(crate) word: &'static str,
    pub(crate) cause: Cause,
    /// The operator who requested the end.
    pub(crate) by: Option<String>,
    pub(crate) run: RunResult,
    /// An agent may have another client by the time that the entry of the term's beginning is made.
    pub(crate) started: Option<ProcessStart>,
}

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
    /// The word that is shown for the end. Decisions depend on [`Self::cause`] instead.
    pub ended: Option<String>,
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
    pub started: Option<ProcessStart>,
    /// How the work failed, in a fixed sentence. Only entries of Quorate 0.10.0 and earlier have it.
    #[serde(rename = "failure", skip_serializing_if = "Option::is_none")]
    pub failure_message: Option<String>,
    /// The cause as it is stored. [`Self::cause`] also decodes entries that have none.
    #[serde(rename = "cause", default, deserialize_with = "cause::deserialize_if_known")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recorded_cause: Option<Cause>,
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
        self.ended.as_deref() == Some(Meaning::of(&Cause::Unknown).word)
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
        self.ended = Some(Meaning::of(&Cause::Unknown).word.to_owned());
    }

    /// Counts the time without a leader from the last sign of life of the `previous` leader's client. This leader
    /// has measured only the time since the agent's release.
    pub fn count_gap_from_silent_client(&mut self, previous: &Self) {
        if let (Some(Cause::ClientSilent), Some(end)) = (&previous.recorded_cause, previous.to)
            && let Some(gap) = self.from.since(end)
        {
            self.nobody_led_ms = Some(gap.div_duration_f64(Duration::from_millis(1)));
        }
    }

    /// Undoes [`Self::infer_end_from`].
    pub fn clear_inferred_end(&mut self) {
        if self.is_expired() {
            (self.to, self.ended_before, self.ended) = (None, None, None);
        }
    }

    /// Records the end of this process's own leadership.
    pub fn record_end(&mut self, EndedTerm { to_us, word, cause, by, run, started, .. }: &EndedTerm) {
        self.started = *started;
        self.to = Some(WallTime::from_micros(*to_us));
        self.ended = Some((*word).to_owned());
        self.recorded_cause = Some(cause.clone());
        self.by.clone_from(by);
        self.exit_code = run.exit_code;
        self.cut_off = run.cut_off.map(|how| how.word().to_owned());
    }

    /// Records that the leader's container was killed soon after `last_renewal`, which is a fault.
    pub fn end_as_killed_container(&mut self, last_renewal: WallTime) {
        self.to = Some(last_renewal);
        self.ended = Some(Meaning::of(&Cause::ContainerKilled).word.to_owned());
        self.recorded_cause = Some(Cause::ContainerKilled);
        self.cut_off = Some(CONTAINER_KILLED.to_owned());
    }

    /// What caused the end of the leadership; `None` if it has not ended.
    #[must_use]
    pub fn cause(&self) -> Option<Cause> {
        Some(stored_cause::decode(self, self.ended.as_ref()?))
    }

    /// What follows from the cause; `None` if the leadership has not ended.
    #[must_use]
    pub fn meaning(&self) -> Option<Meaning> {
        self.cause().as_ref().map(Meaning::of)
    }

    /// Whether the leader ran in a pod, which a rollout may have replaced.
    #[must_use]
    pub fn is_in_pod(&self) -> bool {
        self.revision.is_some() || self.rollout.is_some()
    }

    /// Whether the leadership has ended with a failure of its work.
    #[must_use]
    pub fn is_failure(&self) -> bool {
        self.meaning().is_some_and(|meaning| meaning.is_failure)
    }

    /// Why the leadership ended, as a sentence without a capital or a full stop. `None` if it has not ended.
    #[must_use]
    pub fn explanation(&self) -> Option<String> {
        Some(match self.cause()? {
            Cause::Unknown if !self.is_expired() => "unknown to this version of Quorate".to_owned(),
            cause => meaning::explain(&cause, self.by.as_deref(), self.rollout),
        })
    }

    /// The entry as the library, `/status` and the JSON of the commands show it.
    #[must_use]
    pub fn to_tenure(&self) -> Tenure {
        let cause = self.cause();
        let failure = match &cause {
            Some(Cause::Work { failure: FailureCause::Exit { .. } | FailureCause::Other }) => {
                self.failure_message.clone()
            }
            Some(Cause::Work { failure }) => Some(failure.message()),
            Some(Cause::HeldTooLong) => Some(FailureCause::HeldTooLong.message()),
            _ => self.failure_message.clone(),
        };
        Tenure {
            election: self.election.clone(),
            identity: self.identity.clone(),
            cluster: self.cluster.clone(),
            term: self.term,
            from: self.from.to_string(),
            to: self.to.map(|time| time.to_string()),
            ended_before: self.ended_before.map(|time| time.to_string()),
            ended: self.ended.clone(),
            by: self.by.clone(),
            nobody_led_ms: self.nobody_led_ms,
            exit_code: self.exit_code,
            cut_off: self.cut_off.clone(),
            revision: self.revision.clone(),
            job: self.job.clone(),
            rollout: self.rollout,
            after_release: self.after_release,
            expired_term: self.expired_term,
            address: self.address.clone(),
            started: self.started.map(|start| start.to_string()),
            failure,
            cause,
            explanation: self.explanation(),
        }
    }

    /// Serializes an entry as its [`Tenure`], for `serialize_with`.
    ///
    /// # Errors
    ///
    /// If the serializer fails.
    pub fn serialize_as_tenure<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.to_tenure().serialize(to)
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;

    #[test]
    fn entry_and_tenure_keep_stored_bytes_also_with_ending_of_later_version() {
        for word in ["shutdown", "failed", "lapsed", "expired", "of a later version"] {
            let stored = format!(
                r#"{{"election":"a","identity":"b","cluster":"c","term":7,"from":"2026-01-02T03:04:05.000Z","to":"2026-01-02T03:04:06.070Z","ended":"{word}","by":"d","nobodyLedMs":3.1,"exitCode":1,"cutOff":"killed","revision":"e","job":"f","rollout":false,"afterRelease":true,"expiredTerm":6,"address":"g","started":"2026-01-02T03:00:00.000120Z","failure":"h"}}"#
            );
            let entry: HistoryEntry = serde_json::from_str(&stored).unwrap();
            assert_eq!(serde_json::to_string(&entry).unwrap(), stored);
            let shown = Tenure { cause: None, explanation: None, ..entry.to_tenure() };
            assert_eq!(serde_json::to_string(&shown).unwrap(), stored);
        }
    }

    fn ended(word: &str, fields: &str) -> HistoryEntry {
        let start = r#""election":"a","identity":"b","term":7,"from":"2026-01-02T03:04:05.000Z""#;
        serde_json::from_str(&format!(r#"{{{start},"ended":"{word}"{fields}}}"#)).unwrap()
    }

    #[test]
    fn cause_of_later_version_leaves_entry_readable() {
        for cause in [r#"{"kind":"comet","size":3}"#, r#"{"kind":"stall","ms":"long"}"#, "7", "null"] {
            assert_eq!(ended("lapsed", &format!(r#","cause":{cause}"#)).cause(), Some(Cause::Lapsed));
        }
        let extended = ended("lapsed", r#","cause":{"kind":"stall","ms":5,"swapping":true}"#);
        assert_eq!(extended.cause(), Some(Cause::Stall { ms: 5 }));
        let later = ended("failed", r#","cause":{"kind":"work","failure":{"kind":"comet"}}"#);
        assert_eq!(later.cause(), Some(Cause::Work { failure: FailureCause::Other }));
    }

    #[test]
    fn stored_ends_are_explained() {
        let voters = r#","cause":{"kind":"voters","silent":["a","b","\u001b"],"failing":["d"]}"#;
        for (word, fields, expected) in [
            (
                "lapsed",
                voters,
                r"voters a, b and \u{1b} did not answer in time; voter d answered with errors",
            ),
            ("lapsed", r#","cause":{"kind":"stall","ms":6789}"#, "stalled for at least 6.7 s"),
            ("lapsed", r#","cutOff":"container killed""#, "the leader's container was killed"),
            ("lapsed", "", "unknown: the lease was not renewed in time"),
            ("lost", "", "too few voters renewed the lease"),
            ("failed", r#","exitCode":137"#, "the command failed (exit code 137, as after SIGKILL)"),
            ("failed", r#","exitCode":1,"failure":"the startup probe failed""#, "the startup probe failed"),
            ("shutdown", r#","rollout":false"#, "the pod was evicted"),
            ("shutdown", r#","cause":{"kind":"work","failure":{"kind":"livenessProbe"}}"#, "was shut down"),
            ("shutdown", r#","rollout":true"#, "a rollout replaced the pod"),
            ("resigned", r#","rollout":false"#, "the leader resigned, and gave no reason"),
            ("resigned", r#","rollout":false,"exitCode":0"#, "exited without an error"),
            ("switchover", r#","by":"ann""#, "ann asked for a switchover"),
            ("comet", "", "unknown to this version"),
        ] {
            let explanation = ended(word, fields).explanation().unwrap();
            assert!(explanation.contains(expected), "{word}{fields}: {explanation}");
        }
    }
}
