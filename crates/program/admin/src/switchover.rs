//! Hands leadership over to a chosen candidate, and waits until its work is ready.

use std::pin::pin;
use std::time::Duration;

use quorate_config::Config;
use quorate_host::clock;
use quorate_proto::Term;
use quorate_runtime::{HistoryEntry, Leader};
use quorate_steering::{
    AwaitedWork, CandidateStatus, OperatorRequests, RequestStore, RosterStore, SlowStop, StandingRequest,
    Succession, SwitchoverError, SwitchoverOutcome, SwitchoverPlan, SwitchoverRequest, WorkOutcome,
    begin_switchover, leaderless_time_before, read_history, unready_leader,
};
use serde::Serialize;

use crate::client::{
    AdminClient, POLL_INTERVAL, QuorumError, REPORT_WAIT_AFTER, leader, may_have_leader, operator_identity,
};
use crate::status::report::State;

/// How long to wait for work to stop: the maximum `timing.drainTimeout` plus a TTL.
const WORK_STOP_TIMEOUT: Duration = Duration::from_mins(70);
/// The longest wait for a leader that keeps its lease. The request expires soon afterwards, and then no longer says
/// why nothing has happened.
const MAX_STOP_WAIT: Duration = Duration::from_mins(69);
/// How long a switchover waits for the leader's work to stop, however short its timeout is. A leader has published a
/// slow stop by then.
const MIN_STOP_WAIT: Duration = SlowStop::THRESHOLD.saturating_add(Duration::from_secs(2));
/// The time between two reads of the leader's status during a slow stop.
const SLOW_STOP_READ_INTERVAL: Duration = Duration::from_secs(1);
/// How many TTLs without a leader to wait before concluding that no candidate will take over.
const MAX_LEADERLESS_TTLS: u32 = 2;
/// How long to wait for the next leader to record the length of the leaderless gap.
const LEADERLESS_GAP_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// The switchover that an operator asks for.
#[derive(Clone, Copy, Debug)]
pub struct SwitchoverOptions<'a> {
    /// The identity of the candidate that leads next.
    pub to: &'a str,
    /// Only find out whether the candidate could lead.
    pub is_dry_run: bool,
    /// How long to wait until the leader's work has stopped, and then until the candidate's work is ready.
    pub ready_timeout: Duration,
}

/// What a switchover is waiting for, if that takes long.
#[derive(Clone, Copy, Debug)]
pub enum SwitchoverEvent<'a> {
    /// The leader has not stopped its work yet.
    LeaderIsStopping,
    /// The leader was asked to stop its work long ago.
    StopIsSlow(&'a SlowStop),
    /// The chosen candidate leads, and its work is not ready yet.
    WaitingForWork {
        /// The candidate's identity.
        leader: &'a str,
    },
}

/// How a switchover has ended.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SwitchoverReport {
    /// The election's name.
    pub election: String,
    /// Whether this was a dry run, which changes nothing.
    pub is_dry_run: bool,
    /// The previous leader.
    pub from: Leader,
    /// The present leader; null in a dry run.
    pub leader: Option<Leader>,
    /// For how long nobody led, as the new leader measured it; null if that is not known.
    pub nobody_led_ms: Option<f64>,
    /// Whether the chosen candidate leads and its work is ready; in a dry run, whether it could lead.
    #[serde(skip)]
    pub is_done: bool,
    /// The outcome in words, as in the response to `POST /switchover`.
    #[serde(skip)]
    pub message: String,
}

/// Why a switchover has not led to a new leader.
#[derive(Debug, thiserror::Error)]
pub enum SwitchoverFailure {
    /// Too few voters can be read.
    #[error(transparent)]
    NoQuorum(QuorumError),
    /// The switchover has not begun, or was undone.
    #[error(transparent)]
    Refused(SwitchoverError),
    /// The leader's work has not stopped in time. The switchover goes on without the command.
    #[error("{0}")]
    StillStopping(Box<StandingRequest>),
    /// The previous leader still leads, or nobody has taken over.
    #[error("nobody has taken over from {from}: {to} has dropped out, or `quorate status` says why")]
    NotTakenOver {
        /// The identity of the previous leader.
        from: String,
        /// The identity of the chosen candidate.
        to: String,
    },
}

/// Hands the configured election over. It is not an error if the chosen candidate leads already.
///
/// # Errors
///
/// If the switchover is refused, or no other candidate takes over.
pub async fn switch_over(
    config: &Config,
    options: SwitchoverOptions<'_>,
    mut progress: impl FnMut(SwitchoverEvent<'_>),
) -> Result<SwitchoverReport, SwitchoverFailure> {
    let SwitchoverOptions { to, is_dry_run, ready_timeout } = options;
    let client = AdminClient::new(config).await;
    let request = SwitchoverRequest { to: to.to_owned(), by: operator_identity(), is_dry_run };
    let before = current_leader(&client).await?;

    let ttl = config.timing.core.ttl;
    let read_leader = async {
        let successor = leader(&client.poll().await).filter(|now| Some(now) != before.as_ref())?;
        // The chosen candidate may have taken a slot in the same failover, too recently for its status to
        // show it.
        let slots = client.poll_slots().await;
        let has_slot = slots.iter().filter_map(leader).any(|holder| holder.identity.as_deref() == Some(to));
        (!has_slot).then_some(successor)
    };

    let begun =
        begin_switchover(&client.note_store, &client.election, ttl, before.clone(), read_leader, &request)
            .await;
    let plan = match (begun, before) {
        (Ok(plan), _) => plan,
        (Err(SwitchoverError::NoQuorum), _) => {
            return Err(SwitchoverFailure::NoQuorum(client.explain_no_quorum().await));
        }
        (Err(already @ SwitchoverError::LeadsAlready(_)), Some(before)) => {
            // A restarted candidate may have taken over from its crashed namesake meanwhile.
            let leader =
                leader(&client.poll().await).filter(|now| now.identity == before.identity).unwrap_or(before);
            return Ok(confirm_leader(&client, leader, &already.to_string(), options, &mut progress).await);
        }
        (Err(refusal), _) => return Err(SwitchoverFailure::Refused(refusal)),
    };

    let (outcome, leader) = if is_dry_run {
        (SwitchoverOutcome { is_done: true, message: plan.message(), nobody_led_ms: None }, None)
    } else {
        wait_for_outcome(&client, &plan, ready_timeout, &mut progress).await?.ok_or_else(|| {
            let from = plan.from.identity.as_deref().unwrap_or("unknown").to_owned();
            SwitchoverFailure::NotTakenOver { from, to: to.to_owned() }
        })?
    };

    Ok(SwitchoverReport {
        election: client.election,
        is_dry_run,
        from: plan.from,
        leader,
        nobody_led_ms: outcome.nobody_led_ms,
        is_done: outcome.is_done,
        message: outcome.message,
    })
}

/// Polls for the current leader. Retries once, because one inconclusive poll does not show that there is no
/// leader.
async fn current_leader(client: &AdminClient) -> Result<Option<Leader>, SwitchoverFailure> {
    let mut report = client.verify_voters().await.map_err(SwitchoverFailure::NoQuorum)?;
    if report.leader.is_none() && may_have_leader(&report) {
        report = client.verify_voters().await.map_err(SwitchoverFailure::NoQuorum)?;
    }
    match report.state {
        State::NoQuorum => Err(SwitchoverFailure::NoQuorum(client.explain_no_quorum().await)),
        State::Reserved => Err(SwitchoverFailure::Refused(SwitchoverError::Reserved)),
        _ => Ok(leader(&report)),
    }
}

/// How the switchover has ended, and who leads now. `None` if nobody has taken over.
async fn wait_for_outcome(
    client: &AdminClient,
    plan: &SwitchoverPlan,
    ready_timeout: Duration,
    progress: &mut impl FnMut(SwitchoverEvent<'_>),
) -> Result<Option<(SwitchoverOutcome, Option<Leader>)>, SwitchoverFailure> {
    let mut last_term = plan.from.term;
    let timeout = ready_timeout.min(MAX_STOP_WAIT);
    let mut stop_wait = StopWait { plan, timeout, last_read: None, is_reported: false };
    let mut outcome = None;
    for _ in 0..Succession::MAX_TERMS {
        let Some(next) = &wait_for_next_leader(client, last_term, &mut stop_wait, progress).await? else {
            break;
        };
        let work = wait_for_work(client, &plan.to, next, true, ready_timeout, progress).await;
        let history = settled_history(client, next, work).await;

        // Poll again, because the new leader's work may have failed at once. If the poll is inconclusive,
        // assume that it still leads.
        let report = client.poll().await;
        let present = leader(&report).or_else(|| may_have_leader(&report).then(|| next.clone()));

        let election = &client.election;
        let succession = Succession { election, next, present: present.as_ref(), history: &history, work };
        outcome = Some((succession.outcome(plan), present.clone()));
        if !succession.was_failed_attempt() {
            break;
        }
        last_term = next.term;
    }

    Ok(outcome)
}

/// Handles a chosen candidate that already leads. A repeated switchover still waits until the work is ready.
async fn confirm_leader(
    client: &AdminClient,
    leader: Leader,
    message: &str,
    options: SwitchoverOptions<'_>,
    progress: &mut impl FnMut(SwitchoverEvent<'_>),
) -> SwitchoverReport {
    let roster_store = RosterStore::for_leader(&client.note_store, Some(&leader)).await;
    let (unready, slow_stop) = tokio::join!(
        unready_leader(&roster_store, &client.election, &leader),
        roster_store.slow_stop(&client.election, leader.term)
    );
    let work = match unready {
        Some(chosen) if !options.is_dry_run && slow_stop.is_none() => {
            wait_for_work(client, &chosen, &leader, false, options.ready_timeout, progress).await
        }
        _ => WorkOutcome::Ready,
    };
    SwitchoverReport {
        election: client.election.clone(),
        is_dry_run: options.is_dry_run,
        from: leader.clone(),
        leader: (work != WorkOutcome::Ended).then_some(leader),
        nobody_led_ms: None,
        is_done: work == WorkOutcome::Ready && slow_stop.is_none(),
        message: slow_stop
            .map_or_else(|| work.append_work_problem(message), |stop| format!("{message}; but {stop}")),
    }
}

/// Waits for the next leader. Returns `None` if nobody leads for too long, or the leader stays because the
/// chosen candidate has gone.
async fn wait_for_next_leader(
    client: &AdminClient,
    last_term: Term,
    stop_wait: &mut StopWait<'_>,
    progress: &mut impl FnMut(SwitchoverEvent<'_>),
) -> Result<Option<Leader>, SwitchoverFailure> {
    let begun = clock::now().at;
    let mut last_leader_seen = begun;
    let mut is_reported = false;
    let mut is_over = false;

    loop {
        let mut requests = OperatorRequests::default();
        let (report, is_read) =
            tokio::join!(client.poll(), RequestStore(&client.note_store).read(&mut requests));
        let now = clock::now().at;
        match leader(&report) {
            Some(next) if next.term > last_term => return Ok(Some(next)),
            // The switchover request is gone and the old leader remains, so the switchover was dropped. A
            // successor also removes the request, but only after it leads.
            Some(_) if is_over => return Ok(None),
            _ => is_over = is_read && requests.switchover(&client.election, now).is_none(),
        }

        if may_have_leader(&report) {
            last_leader_seen = now;
        }
        let waited = now.observer_elapsed(begun);
        if now.observer_elapsed(last_leader_seen) >= client.voters.ttl * MAX_LEADERLESS_TTLS
            || waited >= WORK_STOP_TIMEOUT
        {
            return Ok(None);
        }

        if report.term == Some(stop_wait.plan.from.term) {
            stop_wait.check(client, waited, progress).await?;
        }
        if waited >= REPORT_WAIT_AFTER && !stop_wait.is_reported && !std::mem::replace(&mut is_reported, true)
        {
            progress(SwitchoverEvent::LeaderIsStopping);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The wait for the work of the leader that hands over.
struct StopWait<'a> {
    plan: &'a SwitchoverPlan,
    timeout: Duration,
    /// How long the command had waited when it last read the leader's status.
    last_read: Option<Duration>,
    /// Whether the slow stop has been reported.
    is_reported: bool,
}

impl StopWait<'_> {
    /// Reports a slow stop once, and fails if the stop is slow and the timeout is over.
    async fn check(
        &mut self,
        client: &AdminClient,
        waited: Duration,
        progress: &mut impl FnMut(SwitchoverEvent<'_>),
    ) -> Result<(), SwitchoverFailure> {
        let is_slow = self.plan.slow_stop.is_some() || waited >= MIN_STOP_WAIT;
        let is_over = waited >= self.timeout;
        let is_due = self.last_read.is_none_or(|last| waited >= last + SLOW_STOP_READ_INTERVAL);
        if !is_slow || !is_due || self.is_reported && !is_over {
            return Ok(());
        }
        self.last_read = Some(waited);

        let roster_store = RosterStore::for_leader(&client.note_store, Some(&self.plan.from)).await;
        let Some(request) = StandingRequest::read(&roster_store, &client.election, &self.plan.from).await
        else {
            return Ok(());
        };
        if is_over {
            return Err(SwitchoverFailure::StillStopping(Box::new(request)));
        }
        if let Some(stop) = &request.slow_stop {
            self.is_reported = true;
            progress(SwitchoverEvent::StopIsSlow(stop));
        }
        Ok(())
    }
}

/// Waits for the work of the chosen candidate, if that is the next leader.
async fn wait_for_work(
    client: &AdminClient,
    chosen: &CandidateStatus,
    next: &Leader,
    is_new: bool,
    timeout: Duration,
    progress: &mut impl FnMut(SwitchoverEvent<'_>),
) -> WorkOutcome {
    if next.identity.as_ref() != Some(&chosen.identity) {
        return WorkOutcome::Ready;
    }

    let roster_store = &RosterStore::for_leader(&client.note_store, Some(next)).await;
    let awaited =
        AwaitedWork { roster_store, election: &client.election, candidate: &chosen.id, leader: next, is_new };
    let still_leads = || async {
        let report = client.poll().await;
        leader(&report).map_or_else(|| may_have_leader(&report), |leader| leader.term == next.term)
    };

    let mut outcome = pin!(awaited.outcome(timeout, still_leads));
    if let Ok(outcome) = tokio::time::timeout(REPORT_WAIT_AFTER, &mut outcome).await {
        return outcome;
    }
    progress(SwitchoverEvent::WaitingForWork { leader: &chosen.identity });
    outcome.await
}

/// Reads the history once the next leader has recorded the leaderless gap or, if its leadership has ended,
/// the reason. Waits at most [`LEADERLESS_GAP_REPORT_TIMEOUT`].
async fn settled_history(client: &AdminClient, next: &Leader, work: WorkOutcome) -> Vec<HistoryEntry> {
    let begun = clock::now().at;
    loop {
        let history = read_history(&client.note_store, &client.election).await.unwrap_or_default();
        let has_reason = |one: &HistoryEntry| one.term == next.term && one.to.is_some() && !one.is_expired();
        let is_reported = if work == WorkOutcome::Ended {
            history.iter().any(has_reason)
        } else {
            leaderless_time_before(&history, &client.election, next.term).is_some()
        };
        if is_reported || clock::now().at.observer_elapsed(begun) >= LEADERLESS_GAP_REPORT_TIMEOUT {
            return history;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
