//! Tells rollouts from evictions, by the pods that start around the stop of a leader.
//!
//! Kubernetes replaces an evicted pod with one of the same revision, also while a rollout is stalled. A
//! rollout starts a pod of another revision, before or after it stops the old one. The pods' clocks are
//! assumed to agree within a pod's start-up time.

use std::time::Duration;

use quorate_runtime::{Cause, HistoryEntry};
use serde::{Deserialize, Serialize};

use super::end_time;
use crate::notes::digest::Digest;
use crate::roster::CandidateStatus;

/// How long after a stop a pod of the same revision overrules the signs of a rollout. A later one may belong
/// to a rollback.
const REPLACEMENT_WINDOW: Duration = Duration::from_mins(1);
/// How long a stop stays undecided if no pod starts. A new revision may first have to pull its image.
const DECISION_TIMEOUT: Duration = Duration::from_mins(2);
/// A rollout that has started no pod for so long is stalled: the default `progressDeadlineSeconds` of a
/// Deployment.
const PROGRESS_DEADLINE: Duration = Duration::from_mins(10);
/// How many starts are remembered: two revisions of as many candidates as voters list.
const MAX_STARTS: usize = 2 * quorate_redis::MAX_NOTES;

/// What a candidate publishes about its pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PodNote {
    revision: Digest,
    /// When the process started, in Unix milliseconds.
    started_ms: u64,
}

/// The starts of the candidates that this process has seen, including those that are gone.
#[derive(Default)]
pub(crate) struct PodStarts {
    /// The starts, oldest first.
    starts: Vec<Start>,
    /// When the candidates were first and last read, as times since 1970.
    read_period: Option<(Duration, Duration)>,
}

struct Start {
    at: Duration,
    identity: String,
    revision: Digest,
    /// Only the container has started again, which is no progress of a rollout.
    is_restart: bool,
    /// The pod could lead, so a rollout may go on to stop an old pod.
    is_able: bool,
}

impl PodNote {
    pub(crate) fn new(revision: &str, started_us: u64) -> Self {
        Self { revision: Digest::of(revision), started_ms: started_us / 1000 }
    }
}

impl PodStarts {
    /// Adds the candidates that the voters list at `now`. Returns whether any of them is new.
    pub(crate) fn learn<'a>(
        &mut self,
        candidates: impl Iterator<Item = &'a CandidateStatus>,
        now: Duration,
    ) -> bool {
        self.read_period.get_or_insert((now, now)).1 = now;
        let known = self.starts.len();

        for candidate in candidates {
            let Some(PodNote { revision, started_ms }) = candidate.pod else { continue };
            let at = Duration::from_millis(started_ms);
            let may_be_broken =
                candidate.revision_status().is_some_and(|status| status.has_failed_or_awaits_trial());
            let is_able = candidate.can_lead_now_or_after_handover() && !may_be_broken;

            let before = self.starts.partition_point(|start| start.at <= at);
            if before == 0 && known == MAX_STARTS {
                // This start would be forgotten at once, and so be news in every list.
                continue;
            }
            match self.starts[..before].iter_mut().rfind(|start| start.identity == candidate.identity) {
                Some(same) if same.at == at => same.is_able = is_able,
                earlier => {
                    let is_restart = earlier.is_some_and(|earlier| earlier.revision == revision);
                    let identity = candidate.identity.clone();
                    self.starts.insert(before, Start { at, identity, revision, is_restart, is_able });
                }
            }
        }

        let has_news = self.starts.len() > known;
        self.starts.drain(..self.starts.len().saturating_sub(MAX_STARTS));
        has_news
    }

    /// When the candidates were last read.
    pub(crate) fn read_at(&self) -> Duration {
        self.read_period.unwrap_or_default().1
    }

    /// Whether later lists of candidates may change what [`Self::is_rollout`] says of `history[index]`.
    pub(super) fn is_cause_provisional(&self, history: &[HistoryEntry], index: usize) -> bool {
        Some(self.read_at()) <= decision_deadline(&history[index], history.get(index + 1))
    }

    /// Whether a rollout caused the clean stop of `history[index]`; `None` while that is unknown.
    pub(super) fn is_rollout(&self, history: &[HistoryEntry], index: usize) -> Option<bool> {
        let (earlier, [tenure, later @ ..]) = history.split_at(index) else { return None };
        let revision = Digest::of(tenure.revision.as_ref()?);
        let stop = end_time(tenure)?;
        let next = later.first();
        let (before, after) = self.starts.split_at(self.starts.partition_point(|start| start.at <= stop));
        let is_same = |start: &Start| start.revision == revision;
        let is_relevant = |start: &&Start| is_same(start) || !start.is_restart;

        // A pod that starts after the next leader has stopped, too, replaces that leader.
        let limit = next.and_then(end_time).unwrap_or(Duration::MAX).min(stop + REPLACEMENT_WINDOW);
        if after.iter().any(|start| is_same(start) && start.at <= limit) || leads_again(tenure, stop, later) {
            return Some(false);
        }
        if tenure.rollout.is_some() {
            return tenure.rollout;
        }

        let has_surged = before
            .iter()
            .rfind(is_relevant)
            .is_some_and(|start| !is_same(start) && start.is_able && stop <= start.at + PROGRESS_DEADLINE);
        // A rollback during a trial starts no pod, because the old pods still run.
        let is_rolled_back = earlier.last().zip(next).is_some_and(|(previous, next)| {
            previous.cause() == Some(Cause::Trial) && next.revision != tenure.revision
        });
        if has_surged || is_rolled_back {
            return Some(true);
        }

        let deadline = decision_deadline(tenure, Some(next?))?;
        if let Some(first) = after.iter().find(is_relevant).filter(|start| start.at <= deadline) {
            return Some(!is_same(first));
        }

        // If the voters refuse to list the candidates, only the later leaders show a new revision.
        let has_new_leader =
            self.starts.is_empty() && later.iter().any(|one| one.revision != tenure.revision);
        let (first_read, last_read) = self.read_period?;
        (first_read..=last_read).contains(&deadline).then_some(has_new_leader)
    }
}

/// Until when the start of a pod decides about the stop of `tenure`.
fn decision_deadline(tenure: &HistoryEntry, next: Option<&HistoryEntry>) -> Option<Duration> {
    Some(end_time(tenure)? + DECISION_TIMEOUT).max(next.map(|next| next.from.since_1970()))
}

/// Whether the pod of `tenure` soon leads again, so that no rollout has replaced it. In a quick loop of resignations no pod
/// starts, and the entries leave the history before [`DECISION_TIMEOUT`] has passed.
///
/// Another worker that was already waiting proves nothing, because it takes over also while its pod is being stopped.
fn leads_again(tenure: &HistoryEntry, stop: Duration, later: &[HistoryEntry]) -> bool {
    let is_waiting_worker = |one: &HistoryEntry| {
        one.started != tenure.started && one.started.is_some_and(|started| started.time().since_1970() < stop)
    };
    later
        .iter()
        .take_while(|one| one.revision == tenure.revision)
        .find(|one| {
            one.identity == tenure.identity && one.cluster == tenure.cluster && !is_waiting_worker(one)
        })
        .is_some_and(|again| again.from.since_1970() <= stop + DECISION_TIMEOUT)
}

/// The revision in the name of a Deployment's pod, such as `7c9d5b6f48` in `billing-7c9d5b6f48-x2x7k`. For
/// the pod of a `CronJob`, the number of its Job. `name` may be an identity that contains the pod's name.
#[must_use]
pub fn revision_in_pod_name(name: &str) -> Option<String> {
    let is_of = |word: &str, alphabet: &str| word.chars().all(|letter| alphabet.contains(letter));
    let is_hash = |word: &str| (5..=10).contains(&word.len()) && is_of(word, "0123456789bcdf");
    // Kubernetes generates no vowels, which keeps a host such as `store-10001-node1` from being taken for a
    // pod.
    let is_suffix = |word: &str| word.len() == 5 && is_of(word, "0123456789bcdfghjklmnpqrstvwxz");
    name.split(|letter: char| !letter.is_alphanumeric() && letter != '-').find_map(|part| {
        let words = part.split_once('-')?.1.rsplit('-');
        let (_, hash) =
            words.clone().zip(words.skip(1)).find(|(suffix, hash)| is_suffix(suffix) && is_hash(hash))?;
        Some(hash.to_owned())
    })
}
