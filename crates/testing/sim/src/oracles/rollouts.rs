//! The rules of docs/kubernetes/rollouts.md.

use std::time::Duration;

use super::health::{self, Health};
use super::{Excuse, Oracle, Verdict, first_excuse};
use crate::history::{History, Release, Tenure};
use crate::time::{Span, TTL};
use crate::workloads::rollouts::{Behavior, MAX_BACK_OFF, MIN_READY};

/// The note of a process that was killed lasts so long, and its next container may start later still.
const CRASH_RECOVERY_TIME: Duration = TTL.saturating_mul(3).saturating_add(MAX_BACK_OFF);
/// Without the start of the work: four pods in turn start and are probed within 6 s each, the leader reads
/// the request within 10 s and hands over, and the work stays ready for 5 s.
pub(crate) const ROLLOUT_LIMIT: Duration = Duration::from_secs(4 * 6 + 10 + 3 + 5);
/// A standby reads the state of starting work each second, and its trial begins within the next one.
const READINESS_PROPAGATION_TIME: Duration = Duration::from_secs(2);

/// A new pod is Ready only after work of its revision has stayed ready, unless no revision has worked yet.
pub(super) fn readiness(history: &History, verdict: &mut Verdict) {
    for &(at, revision) in &history.ready_pods {
        let proofs = history.tenures.iter().filter(|tenure| {
            let ended = history.while_alive(tenure.process, &tenure.span).end.min(at);
            // A host's clock may be fast.
            tenure.ready_at.is_some_and(|ready_at| ready_at + MIN_READY.mul_f64(0.995) <= ended)
        });
        let proven: Vec<_> = proofs.filter_map(|tenure| tenure.revision).collect();
        if !proven.is_empty() {
            verdict.judge(Oracle::BrokenRevision, None, proven.contains(&revision), || {
                format!("a pod of revision {revision} was Ready at {at:?} without a proof")
            });
        }
    }
}

/// Of a release that follows a complete rollout of a good revision.
pub(super) fn releases(history: &History, verdict: &mut Verdict) {
    for (index, pair) in history.releases.windows(2).enumerate() {
        let [before, release] = pair else { continue };
        let is_new = history.releases[..=index].iter().all(|earlier| earlier.revision != release.revision);
        let is_good = release.behavior.works();
        let excuse = first_excuse! {
            MixedReleases if !before.behavior.works() || before.completed.is_none() || is_good && !is_new,
            NoSurge if release.may_delete_all_pods,
        };
        if excuse.is_some() {
            verdict.is_excused(if is_good { Oracle::Rollout } else { Oracle::BrokenRevision }, excuse);
        } else if let Behavior::ReadyAfter(start) = release.behavior {
            check_good(history, release, ROLLOUT_LIMIT + start, verdict);
        } else {
            check_broken(
                history,
                release,
                &(release.span.start..release.span.end.min(history.ended)),
                verdict,
            );
        }
    }
}

fn check_good(history: &History, release: &Release, limit: Duration, verdict: &mut Verdict) {
    let due = release.span.start + limit;
    let span = release.span.start..release.completed.unwrap_or(due).min(due);
    // `outcome` judges a release whose limit lies beyond the run.
    if span.end <= history.ended {
        let excuse = first_excuse! { MixedReleases if release.span.end < span.end };
        let is_kept = !release.was_retried && release.completed.is_some_and(|at| at <= due);
        verdict.judge(Oracle::Rollout, excuse.or_else(|| disturbance(history, &span)), is_kept, || {
            format!("not complete by {due:?}: {release:?}")
        });
    }
}

fn check_broken(history: &History, release: &Release, span: &Span, verdict: &mut Verdict) {
    let tenures = history.tenures.iter().filter(|tenure| span.contains(&tenure.span.start));
    let own: Vec<_> = tenures.filter(|tenure| tenure.revision == Some(release.revision)).collect();
    let is_first_free = own.first().is_some_and(|first| !interrupts_ready_work(history, first));
    let trials = own.len() - usize::from(is_first_free);
    // Work that a stall has kept alive has proven its revision.
    let has_stall = Health::of_all(history).has_stall(&(Duration::ZERO..span.end));
    let stall = first_excuse! { Stall if has_stall && has_ready_pod(history, release) };
    verdict
        .judge(Oracle::BrokenRevision, stall, release.has_good_pod, || format!("no good pod: {release:?}"));
    verdict.judge(Oracle::BrokenRevision, disturbance(history, span), trials <= 1, || {
        format!("{trials} trials: {release:?}")
    });
}

/// Else the trial does not count.
fn interrupts_ready_work(history: &History, trial: &Tenure) -> bool {
    let before = history.tenures.iter().rfind(|tenure| tenure.span.start < trial.span.start);
    before
        .and_then(|tenure| tenure.ready_at)
        .is_some_and(|at| at + READINESS_PROPAGATION_TIME <= trial.span.start)
}

/// In the end a good pod works if there is one. A good release is complete, if need be after
/// `switchover --to`.
pub(super) fn outcome(history: &History, verdict: &mut Verdict) {
    let Some(release) = history.releases.last() else { return };
    let oracle = if release.behavior.works() { Oracle::Rollout } else { Oracle::BrokenRevision };
    verdict.judge(oracle, None, history.is_rollout_settled(), || format!("in the end: {release:?}"));
}

fn has_ready_pod(history: &History, release: &Release) -> bool {
    history.ready_pods.iter().any(|&(_, revision)| revision == release.revision)
}

fn disturbance(history: &History, span: &Span) -> Option<Excuse> {
    let around = span.start.saturating_sub(CRASH_RECOVERY_TIME)..span.end;
    let has_ended = health::has_kill_or_shutdown(history, &around, |_| true);
    Health::of_all(history).excuse(&around).or(first_excuse! { ProcessEnded if has_ended })
}
