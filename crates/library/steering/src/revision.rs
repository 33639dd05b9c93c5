//! Whether a candidate's revision has passed its trial, as published at the voters and as shown to operators.

pub(crate) mod ledger;
pub(crate) mod reports;

use std::cmp::Reverse;

use quorate_proto::words;
use quorate_runtime::{FailureCause, printable};
use serde::{Deserialize, Serialize};

use self::ledger::Ledger;
use self::reports::{TrialReport, TrialReports};
use crate::notes::digest::Digest;

/// How often a revision may interrupt ready work at most, with any `--trials` and any number of missed
/// trials.
pub const MAX_TRIALS: u32 = 3;

words! {
    /// Whether a revision has shown that it works.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "camelCase")]
    pub enum RevisionStanding {
        /// The revision waits for a trial, or for an election.
        Pending = "pending",
        /// A candidate of the revision leads, and its work has not been ready for long enough yet.
        Trial = "trial",
        /// The revision's work has stayed ready for long enough.
        Proven = "proven",
        /// The revision has failed its trials, and interrupts no more work unless an operator asks.
        Failed = "failed",
        /// No trial is possible now, so the revision's pods are Ready without one.
        Untried = "untried",
    }
}

/// A candidate's revision as operators see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RevisionStatus {
    /// The name that `--revision` gives.
    pub name: String,
    /// Whether the revision has shown that it works.
    pub standing: RevisionStanding,
    /// How often the revision has been tried.
    pub attempts: u32,
    /// The `attempts` that count against the revision, which leaves out a trial that has yet to begin.
    #[serde(skip)]
    past_attempts: u32,
    /// Why the revision's last trial failed, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<FailureCause>,
    /// The command that starts another trial, if the revision has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry: Option<String>,
    /// The command that lets this untried revision lead, if its rollout waits for that.
    #[serde(skip)]
    awaited_switchover: Option<Box<str>>,
    /// The other unproven revisions that the candidate knows, with the standing to show if their pods are
    /// down.
    #[serde(skip)]
    others: Vec<Self>,
    /// Another revision has failed a trial, so a rollout may be stalled.
    #[serde(skip)]
    pub is_fallback: bool,
}

impl RevisionStatus {
    #[cfg(test)]
    pub(crate) fn example(standing: RevisionStanding) -> Self {
        let name = "2".to_owned();
        Self {
            name,
            standing,
            attempts: 0,
            past_attempts: 0,
            cause: None,
            retry: None,
            awaited_switchover: None,
            others: Vec::new(),
            is_fallback: false,
        }
    }

    /// Whether the revision has failed a trial, and no new trial is running.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.has_failed_or_awaits_trial() && self.past_attempts > 0
    }

    /// As [`Self::has_failed`], and also while the revision waits for the leader to hand over for a trial.
    pub(crate) fn has_failed_or_awaits_trial(&self) -> bool {
        matches!(self.standing, RevisionStanding::Pending | RevisionStanding::Failed) && self.attempts > 0
    }

    /// The revisions that have failed a trial and have no candidate now, as the `present` revisions report
    /// them.
    #[must_use]
    pub fn absent<'a>(present: impl Iterator<Item = &'a Self>) -> Vec<Self> {
        let present: Vec<_> = present.collect();
        let known = present.iter().flat_map(|one| &one.others);
        let mut absent: Vec<_> =
            known.filter(|other| present.iter().all(|one| one.name != other.name)).collect();
        // Keep the latest trial result of each revision, because some candidates may still report an older
        // one.
        absent.sort_by_key(|one| (&one.name, Reverse((one.attempts, one.cause))));
        absent.dedup_by(|later, first| later.name == first.name);
        absent.into_iter().cloned().collect()
    }

    /// As [`Self::message`], for a revision without a candidate. Names no pod, because a rollback may have
    /// deleted it.
    #[must_use]
    pub fn absent_message(&self) -> String {
        format!("{}. No pod of it runs now", Self { retry: None, ..self.clone() }.message())
    }

    /// A sentence for operators that explains the revision's standing.
    #[must_use]
    pub fn message(&self) -> String {
        let Self {
            name,
            standing,
            attempts: _,
            past_attempts: attempts,
            cause,
            retry,
            awaited_switchover,
            others: _,
            is_fallback: _,
        } = self;

        let retry = retry
            .as_ref()
            .map_or_else(String::new, |retry| format!(". `{retry}` tries it again. That pod's log says why"));
        let wait = awaited_switchover.as_ref().map_or_else(String::new, |switchover| {
            format!(
                ". If the leader is an old pod of this Deployment, as after a change of `cluster`, the rollout \
                 waits, because only a leader is Ready. Then `{switchover}` ends the wait"
            )
        });
        let advice = match cause {
            Some(FailureCause::Timeout { .. }) => "; if the work only starts slowly, raise --trial-timeout",
            None => "; a pause, an eviction or a lost lease may also have cut the trial short",
            Some(_) => "",
        };
        let cause = cause.map_or_else(String::new, |cause| format!(" ({})", cause.message()));
        let tries = if *attempts == 1 { "1 try".to_owned() } else { format!("{attempts} tries") };

        match standing {
            RevisionStanding::Proven => format!("revision {name} is proven"),
            RevisionStanding::Trial if cause.is_empty() => {
                format!("revision {name} is on trial: its work has yet to stay ready")
            }
            RevisionStanding::Trial => {
                format!("revision {name} is on trial: its work has yet to stay ready, and has failed{cause}")
            }
            RevisionStanding::Pending if *attempts == 0 => format!("revision {name} waits for its trial"),
            RevisionStanding::Pending => {
                format!("revision {name} is not proven after {tries}{cause}, and waits for a trial")
            }
            RevisionStanding::Failed => format!(
                "revision {name} has failed: its work did not stay ready in {tries}{cause}{retry}{advice}"
            ),
            RevisionStanding::Untried => format!(
                "revision {name} is untried: its work has not run yet. There is no trial during a pause, while this \
                 candidate cannot campaign, or if the leader has a higher priority or is not known to belong to this \
                 workload (docs/reference/rollouts.md#rollouts-that-a-trial-does-not-protect){wait}"
            ),
        }
    }
}

/// What a candidate publishes about its revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "each is an optional field of the stored status")]
pub(crate) struct RevisionNote {
    /// The digest of the candidate's cluster name and workload.
    pub(crate) workload: Digest,
    pub(crate) name: String,
    pub(crate) standing: RevisionStanding,
    /// The candidate is about to request a trial, unless a candidate with a lower ID wants one, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) wants_trial: bool,
    /// The candidate has asked for a trial, which is counted already, and does not lead yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) awaits_trial: bool,
    /// Another candidate of this revision has `awaits_trial`. If that field were passed on, two candidates
    /// would keep it set for each other.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) peer_awaits_trial: bool,
    /// The candidate has several elections, so a switchover has to name one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_set: bool,
    /// The revision is untried, and Kubernetes keeps the old leader until one of its pods leads.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) stalls_rollout: bool,
    /// How long the work of this revision took to get ready at its last start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) start_s: Option<u64>,
    /// How long the work must stay ready to prove the revision.
    #[serde(default)]
    pub(crate) min_ready_s: u64,
    pub(crate) ledger: Ledger,
    #[serde(default, skip_serializing_if = "TrialReports::is_empty")]
    pub(crate) reports: TrialReports,
}

impl RevisionNote {
    pub(crate) fn id(&self) -> Digest {
        Digest::of(&self.name)
    }

    /// The status to show to operators. `identity` is the candidate that has published this note.
    pub(crate) fn status(&self, identity: &str) -> RevisionStatus {
        let is_fallback =
            self.ledger.iter().any(|(id, other)| id != self.id() && !other.is_proven() && other.attempts > 0);
        let others = self.reports.iter().filter(|report| report.name != self.name);
        let others =
            others.map(|report| self.absent_status(report)).filter(RevisionStatus::has_failed).collect();
        RevisionStatus { others, is_fallback, ..self.status_of(&self.name, self.standing, identity) }
    }

    fn absent_status(&self, report: &TrialReport) -> RevisionStatus {
        let has_trials_left = report.has_trials_left(self.ledger.get(report.id()));
        let standing = if has_trials_left { RevisionStanding::Pending } else { RevisionStanding::Failed };
        self.status_of(&report.name, standing, &report.pod)
    }

    fn status_of(&self, name: &str, standing: RevisionStanding, pod: &str) -> RevisionStatus {
        let id = Digest::of(name);
        let report = self.reports.get(id);
        let election = if self.has_set { " --election NAME" } else { "" };
        let switchover = || format!("quorate switchover --to {}{election}", printable(pod));
        let attempts = self.ledger.get(id).attempts.saturating_add(report.map_or(0, |report| report.retries));
        let cause = report.and_then(|report| report.cause);

        // A trial is counted when it is requested, and the old work may then take long to stop. It makes up
        // for missed trials.
        let is_awaited = (self.awaits_trial || self.peer_awaits_trial)
            && name == self.name
            && standing == RevisionStanding::Pending
            && cause.is_none();
        let not_begun =
            if is_awaited { report.map_or(0, |report| report.missed).saturating_add(1) } else { 0 };

        RevisionStatus {
            name: printable(name),
            standing,
            attempts,
            past_attempts: attempts.saturating_sub(not_begun),
            cause,
            awaited_switchover: (self.stalls_rollout && name == self.name).then(|| switchover().into()),
            retry: (standing == RevisionStanding::Failed).then(switchover),
            others: Vec::new(),
            is_fallback: false,
        }
    }

    /// Whether the note has a trial report about its own revision.
    pub(crate) fn has_own_report(&self) -> bool {
        self.reports.get(self.id()).is_some()
    }

    /// Keeps only the first `count` trial reports, so that the candidate's status fits the voters' size
    /// limit.
    pub(crate) fn keep_reports(&mut self, count: usize) {
        self.reports.truncate(count);
    }

    /// Leaves out the other revisions that have no trial report, so that the candidate's status fits the
    /// voters' size limit.
    pub(crate) fn shorten(&mut self) {
        self.ledger = self.ledger.restricted_to(self.reports.iter().map(TrialReport::id).chain([self.id()]));
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test that fails may panic")]
mod tests {
    use serde_json::json;

    use super::*;

    /// The status of a candidate that awaits its revision's latest attempt.
    fn awaiting(attempts: u32, report: TrialReport) -> RevisionStatus {
        let id = Digest::of("v2");
        let note = json!({"workload": id, "name": "v2", "standing": "pending", "awaitsTrial": true,
            "ledger": [[id, [0, 0, attempts, attempts]]], "reports": [TrialReport { name: "v2".to_owned(), ..report }]});
        serde_json::from_value::<RevisionNote>(note).unwrap().status("pod")
    }

    #[test]
    fn awaited_trial_is_no_failure_even_after_missed_one() {
        for missed in [0, 1] {
            let status = awaiting(missed + 1, TrialReport { missed, ..TrialReport::default() });
            assert!(!status.has_failed() && status.has_failed_or_awaits_trial());
            assert_eq!(status.attempts, missed + 1);
        }
    }

    #[test]
    fn awaited_trial_hides_no_failure() {
        let second = awaiting(2, TrialReport::default());
        assert!(second.has_failed() && second.message().contains("after 1 try"));
        let of_other_pod = TrialReport { cause: Some(FailureCause::Other), ..TrialReport::default() };
        assert!(awaiting(1, of_other_pod).has_failed());
    }
}
