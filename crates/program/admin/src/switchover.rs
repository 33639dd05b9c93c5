//! Hands leadership over to a chosen candidate, and waits until its work is ready.

use std::time::Duration;

use quorate_config::Config;
use quorate_host::clock;
use quorate_proto::Term;
use quorate_runtime::{HistoryEntry, Leader};
use quorate_steering::{
    OperatorRequests, RequestStore, RosterStore, SlowStop, StandingRequest, SwitchoverError,
    SwitchoverObserver, SwitchoverOutcome, SwitchoverPlan, SwitchoverRequest, WorkOutcome, begin_switchover,
    confirm_switchover, read_history, wait_for_switchover,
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
    progress: impl Fn(SwitchoverEvent<'_>),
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
    let mut observer =
        VoterPoller { client: &client, ready_timeout, progress, stop_wait: StopWait::default() };
    let (from, outcome) = match (begun, before) {
        (Ok(plan), _) if is_dry_run => {
            let message = plan.message();
            let work = WorkOutcome::Ready;
            (plan.from, SwitchoverOutcome { is_done: true, message, nobody_led_ms: None, leader: None, work })
        }
        (Ok(plan), _) => {
            let Some(outcome) = wait_for_switchover(&mut observer, &plan).await? else {
                let from = plan.from.identity.unwrap_or_else(|| "unknown".to_owned());
                return Err(SwitchoverFailure::NotTakenOver { from, to: to.to_owned() });
            };
            (plan.from, outcome)
        }
        (Err(already @ SwitchoverError::LeadsAlready(_)), Some(before)) => {
            // A restarted candidate may have taken over from its crashed namesake meanwhile.
            let leader =
                leader(&client.poll().await).filter(|now| now.identity == before.identity).unwrap_or(before);
            let roster_store = RosterStore::for_leader(&client.note_store, Some(&leader)).await;
            let slow_stop = roster_store.slow_stop(&client.election, leader.term).await;
            let message = &already.to_string();
            (
                leader.clone(),
                confirm_switchover(&observer, Some(leader), slow_stop, message, is_dry_run).await,
            )
        }
        (Err(SwitchoverError::NoQuorum), _) => {
            return Err(SwitchoverFailure::NoQuorum(client.explain_no_quorum().await));
        }
        (Err(refusal), _) => return Err(SwitchoverFailure::Refused(refusal)),
    };

    let SwitchoverOutcome { is_done, message, nobody_led_ms, leader, work: _ } = outcome;
    let election = client.election.clone();
    Ok(SwitchoverReport { election, is_dry_run, from, leader, nobody_led_ms, is_done, message })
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

/// Follows a switchover by polling the voters.
struct VoterPoller<'a, P> {
    client: &'a AdminClient,
    ready_timeout: Duration,
    progress: P,
    stop_wait: StopWait,
}

/// The wait for the work of the leader that hands over.
#[derive(Default)]
struct StopWait {
    /// How long the command had waited when it last read the leader's status.
    last_read: Option<Duration>,
    /// Whether the slow stop has been reported.
    is_reported: bool,
}

impl<P: Fn(SwitchoverEvent<'_>)> SwitchoverObserver for VoterPoller<'_, P> {
    type Error = SwitchoverFailure;

    fn election(&self) -> &str {
        &self.client.election
    }

    fn ready_timeout(&self) -> Duration {
        self.ready_timeout
    }

    /// Returns `None` if nobody leads for too long, or the leader stays because the chosen candidate has gone.
    async fn next_leader(
        &mut self,
        plan: &SwitchoverPlan,
        after: Term,
    ) -> Result<Option<Leader>, Self::Error> {
        let client = self.client;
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
                Some(next) if next.term > after => return Ok(Some(next)),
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

            if report.term == Some(plan.from.term) {
                self.check_stop(plan, waited).await?;
            }
            if waited >= REPORT_WAIT_AFTER
                && !self.stop_wait.is_reported
                && !std::mem::replace(&mut is_reported, true)
            {
                (self.progress)(SwitchoverEvent::LeaderIsStopping);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn leader_or(&self, presumed: &Leader) -> Option<Leader> {
        let report = self.client.poll().await;
        leader(&report).or_else(|| may_have_leader(&report).then(|| presumed.clone()))
    }

    async fn history(&self) -> Vec<HistoryEntry> {
        read_history(&self.client.note_store, self.election()).await.unwrap_or_default()
    }

    async fn roster_store(&self, leader: &Leader) -> Option<RosterStore> {
        Some(RosterStore::for_leader(&self.client.note_store, Some(leader)).await)
    }

    fn on_slow_work(&self, leader: &str) {
        (self.progress)(SwitchoverEvent::WaitingForWork { leader });
    }
}

impl<P: Fn(SwitchoverEvent<'_>)> VoterPoller<'_, P> {
    /// Reports a slow stop once, and fails if the stop is slow and the timeout is over.
    async fn check_stop(&mut self, plan: &SwitchoverPlan, waited: Duration) -> Result<(), SwitchoverFailure> {
        let is_slow = plan.slow_stop.is_some() || waited >= MIN_STOP_WAIT;
        let is_over = waited >= self.ready_timeout.min(MAX_STOP_WAIT);
        let is_due = self.stop_wait.last_read.is_none_or(|last| waited >= last + SLOW_STOP_READ_INTERVAL);
        if !is_slow || !is_due || self.stop_wait.is_reported && !is_over {
            return Ok(());
        }
        self.stop_wait.last_read = Some(waited);

        let roster_store = RosterStore::for_leader(&self.client.note_store, Some(&plan.from)).await;
        let Some(request) = StandingRequest::read(&roster_store, &self.client.election, &plan.from).await
        else {
            return Ok(());
        };
        if is_over {
            return Err(SwitchoverFailure::StillStopping(Box::new(request)));
        }
        if let Some(stop) = &request.slow_stop {
            self.stop_wait.is_reported = true;
            (self.progress)(SwitchoverEvent::StopIsSlow(stop));
        }
        Ok(())
    }
}
