//! Waits for the outcome of a switchover, for `quorate switchover` and `POST /switchover` alike.

use std::pin::pin;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Term;
use quorate_runtime::{HistoryEntry, Leader};

use super::work_wait::{AwaitedWork, WorkOutcome, unready_leader};
use super::{Succession, SwitchoverOutcome, SwitchoverPlan, leaderless_time_before};
use crate::roster::CandidateStatus;
use crate::roster::stops::SlowStop;
use crate::roster::store::RosterStore;

/// How long to wait for the next leader to record the leaderless gap, and for a candidate to read that entry.
const HISTORY_TIMEOUT: Duration = Duration::from_millis(2500);
const HISTORY_POLL_INTERVAL: Duration = Duration::from_millis(30);
/// How long the work may take to become ready before the observer is notified.
const SLOW_WORK_THRESHOLD: Duration = Duration::from_secs(2);

/// How the process that has asked for a switchover sees the election. The command polls the voters, and a
/// candidate reads its own view.
pub trait SwitchoverObserver {
    /// Why the observer gives up before there is a next leader.
    type Error;

    /// The name of the election.
    fn election(&self) -> &str;

    /// How long to wait for a leader's work.
    fn ready_timeout(&self) -> Duration;

    /// Waits for a leader with a term above `after`. `None` if nobody takes over.
    fn next_leader(
        &mut self,
        plan: &SwitchoverPlan,
        after: Term,
    ) -> impl Future<Output = Result<Option<Leader>, Self::Error>>;

    /// Who leads now; `presumed` if that is unclear.
    fn leader_or(&self, presumed: &Leader) -> impl Future<Output = Option<Leader>>;

    /// The election's leaderships.
    fn history(&self) -> impl Future<Output = Vec<HistoryEntry>>;

    /// The list of candidates in which `leader` publishes the state of its work, if there is one.
    fn roster_store(&self, leader: &Leader) -> impl Future<Output = Option<RosterStore>>;

    /// Called once if the candidate with this identity leads, and its work takes long to become ready.
    fn on_slow_work(&self, _identity: &str) {}
}

/// Waits for the next leader and its work. Returns `None` if nobody has taken over.
///
/// # Errors
///
/// If the observer gives up.
pub async fn wait_for_switchover<O: SwitchoverObserver>(
    observer: &mut O,
    plan: &SwitchoverPlan,
) -> Result<Option<SwitchoverOutcome>, O::Error> {
    let mut last_term = plan.from.term;
    let mut outcome = None;
    for _ in 0..Succession::MAX_TERMS {
        let Some(next) = &observer.next_leader(plan, last_term).await? else { break };
        let work = wait_for_work(observer, &plan.to, next, true).await;
        let history = &settled_history(observer, next.term, work).await;
        // Read the leader again, because its work may have failed at once.
        let present = observer.leader_or(next).await;

        let election = observer.election();
        let succession = Succession { election, next, present: present.as_ref(), history, work };
        outcome = Some(succession.outcome(plan));
        if !succession.was_failed_attempt() {
            break;
        }
        last_term = next.term;
    }
    Ok(outcome)
}

/// The outcome if the chosen candidate leads already, as `message` says. A repeated switchover still waits
/// until the work is ready. `leader` is `None` if that leadership has just ended.
pub async fn confirm_switchover(
    observer: &impl SwitchoverObserver,
    leader: Option<Leader>,
    slow_stop: Option<SlowStop>,
    message: &str,
    is_dry_run: bool,
) -> SwitchoverOutcome {
    let work = match &leader {
        _ if is_dry_run || slow_stop.is_some() => WorkOutcome::Ready,
        None => WorkOutcome::Ended,
        Some(leader)
            if let Some(roster_store) = observer.roster_store(leader).await
                && let Some(chosen) = unready_leader(&roster_store, observer.election(), leader).await =>
        {
            wait_for_work(observer, &chosen, leader, false).await
        }
        Some(_) => WorkOutcome::Ready,
    };
    SwitchoverOutcome {
        is_done: work == WorkOutcome::Ready && slow_stop.is_none(),
        message: slow_stop
            .map_or_else(|| work.append_work_problem(message), |stop| format!("{message}; but {stop}")),
        nobody_led_ms: None,
        leader: leader.filter(|_| work != WorkOutcome::Ended),
        work,
    }
}

/// Waits for the work of the `chosen` candidate, if that is the `leader`.
async fn wait_for_work(
    observer: &impl SwitchoverObserver,
    chosen: &CandidateStatus,
    leader: &Leader,
    is_new: bool,
) -> WorkOutcome {
    if leader.identity.as_ref() != Some(&chosen.identity) {
        return WorkOutcome::Ready;
    }
    let Some(roster_store) = &observer.roster_store(leader).await else { return WorkOutcome::Ready };
    let election = observer.election();
    let awaited = AwaitedWork { roster_store, election, candidate: &chosen.id, leader, is_new };
    let still_leads =
        || async { observer.leader_or(leader).await.is_some_and(|now| now.term == leader.term) };

    let mut outcome = pin!(awaited.outcome(observer.ready_timeout(), still_leads));
    if let Ok(outcome) = tokio::time::timeout(SLOW_WORK_THRESHOLD, &mut outcome).await {
        return outcome;
    }
    observer.on_slow_work(&chosen.identity);
    outcome.await
}

/// Reads the history once the leader of `term` has recorded the leaderless gap or, if its leadership has ended,
/// the reason. Waits at most [`HISTORY_TIMEOUT`].
async fn settled_history(
    observer: &impl SwitchoverObserver,
    term: Term,
    work: WorkOutcome,
) -> Vec<HistoryEntry> {
    let begun = clock::now().at;
    let has_reason = |one: &HistoryEntry| one.term == term && one.to.is_some() && !one.is_expired();
    loop {
        let history = observer.history().await;
        let is_recorded = if work == WorkOutcome::Ended {
            history.iter().any(has_reason)
        } else {
            leaderless_time_before(&history, observer.election(), term).is_some()
        };
        if is_recorded || clock::now().at.observer_elapsed(begun) >= HISTORY_TIMEOUT {
            return history;
        }
        tokio::time::sleep(HISTORY_POLL_INTERVAL).await;
    }
}
