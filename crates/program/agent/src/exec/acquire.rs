//! Limits how long `exec` waits to be elected, and logs why the candidate was not elected.

use std::iter::zip;
use std::time::Duration;

use quorate_config::once;
use quorate_host::clock;
use quorate_proto::{Now, whole_ms};
use quorate_redis::object_name;
use quorate_runtime::{
    CandidateControl, ElectionHandle, ElectionView, HELD_ON_FORMER_SERVER, InertReason, Leader, Phase,
    Snapshot, VoterStanding, VoterStatus, Wait,
};
use quorate_steering::Node;
use quorate_supervisor::command::runner::{Acquire, NotElectedReason, OuterLeases};
use tokio::runtime::Handle;

use super::other_runs::DuplicateRunDetector;
use super::schedule::{Holder, Starter};

/// The interval between checks whether an outer `exec` holds the lease.
const OUTER_LEASE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The interval between checks whether another candidate leads. An election takes less than a millisecond.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// How long past its timeout a candidate waits to learn when a retry could succeed. Learning that takes one
/// poll.
const RETRY_ESTIMATE_TIMEOUT: Duration = Duration::from_millis(250);

/// How many TTLs past its timeout a candidate waits for a clear result. By then new voters can vote, and the
/// lease of a crashed leader has expired, whichever Quorate version it ran.
const MAX_EXTRA_WAIT_TTLS: u32 = 5;

/// How long `--once` waits for a quorum, capped at two TTLs. Matches the wait for new voters, and is well
/// below the default `--hold-at-least`.
const MAX_QUORUM_OUTAGE: Duration = Duration::from_secs(20);

/// An election that a command waits for.
#[derive(Clone)]
pub struct Contender {
    /// The election's state.
    pub handle: ElectionHandle,
    /// Suspends and resumes the campaign for the election.
    pub control: CandidateControl,
    /// The election's voters.
    pub node: Node,
    /// The runtime that has the connections to the voters.
    pub runtime: Handle,
    /// What has started this process.
    pub starter: Starter,
}

/// Completes when this candidate gives up waiting, and returns the reason. Never completes while the
/// candidate leads. `hold` is `--hold-at-least`. `contenders` has the single election, or one election per
/// slot.
pub async fn wait_for_acquire_failure(
    acquire: Acquire,
    hold: Duration,
    contenders: Vec<Contender>,
) -> NotElectedReason {
    let started_at = clock::now();
    let outer = OuterLeases::inherited();
    let slots: Vec<_> = contenders.iter().map(|contender| contender.handle.clone()).collect();
    let mut others: Vec<_> = contenders
        .into_iter()
        .map(|contender| DuplicateRunDetector::new(contender, acquire, started_at, hold))
        .collect();

    let limit = acquire_timeout(acquire);
    let waited = || clock::now().at.observer_elapsed(started_at.at);
    let waiting = async {
        loop {
            tokio::time::sleep(limit.saturating_sub(waited()).max(POLL_INTERVAL)).await;
            others.iter_mut().for_each(DuplicateRunDetector::update);
            if !zip(&slots, &others).all(|(handle, others)| should_give_up(handle, others, acquire, waited()))
            {
                continue;
            }
            // A candidate that has just reached the front of the lock's queue has no wait estimate until its
            // next poll returns. Allow a moment for that poll.
            let waits: Vec<_> = slots.iter().map(|handle| handle.view().wait()).collect();
            let is_polling = zip(&slots, &waits)
                .any(|(handle, wait)| wait.is_none() && handle.view().leader(clock::now().at).is_some());
            if !is_polling || waited().saturating_sub(limit) > RETRY_ESTIMATE_TIMEOUT {
                break waits;
            }
        }
    };

    let (is_nested, waits) = tokio::select! {
        () = wait_until_held_by(&outer, &slots) => (true, Vec::new()),
        waits = waiting => (are_held_by(&outer, &slots), waits),
    };

    if is_nested && let Some(first) = slots.first() {
        OuterLeases::log_refusal(&first.candidate_info().election);
        return NotElectedReason::Itself;
    }

    let obstacles = zip(&slots, zip(waits, &others)).map(|(handle, (wait, others))| {
        report_reservation(handle, others, acquire)
            .unwrap_or_else(|| report_not_elected(handle, others, wait))
    });
    // One slot that is held for this run suffices, unless nobody is known to hold another slot.
    let mut reason = NotElectedReason::EarlierRun;
    for obstacle in obstacles {
        match obstacle {
            NotElectedReason::EarlierRun => {}
            NotElectedReason::Holder => reason = obstacle,
            _ => return obstacle,
        }
    }
    reason
}

/// How long to wait for another holder to release the lease.
pub(super) fn acquire_timeout(acquire: Acquire) -> Duration {
    match acquire {
        Acquire::Once { .. } => Duration::ZERO,
        Acquire::Within(limit) => limit,
        Acquire::Forever => Duration::MAX,
    }
}

/// Completes when the voters show that enclosing `exec` processes hold all slots. Does not poll if their
/// leases are for other names.
async fn wait_until_held_by(outer: &OuterLeases, slots: &[ElectionHandle]) {
    if !slots.iter().all(|handle| outer.has_label(&object_name(&handle.candidate_info().election))) {
        return std::future::pending().await;
    }
    while !are_held_by(outer, slots) {
        tokio::time::sleep(OUTER_LEASE_POLL_INTERVAL).await;
    }
}

/// Whether the voters currently show that enclosing `exec` processes hold all slots.
fn are_held_by(outer: &OuterLeases, slots: &[ElectionHandle]) -> bool {
    slots.iter().all(|handle| {
        let label = object_name(&handle.candidate_info().election);
        handle.view().leader(clock::now().at).is_some_and(|leader| outer.contains(&label, leader.term))
    })
}

/// Whether there is no reason to wait for this election any longer.
fn should_give_up(
    handle: &ElectionHandle,
    others: &DuplicateRunDetector,
    acquire: Acquire,
    waited: Duration,
) -> bool {
    let limit = acquire_timeout(acquire);
    let ttl = handle.candidate_info().ttl;
    let now = clock::now();
    if waited < limit || handle.holds(now.at) {
        return false;
    }

    let view = handle.view();
    let snapshot = view.snapshot(now);
    let is_standby = matches!(snapshot.phase, Phase::Observing | Phase::Resigned | Phase::Paused);
    // Give silent voters half a TTL. A voter or DNS may only be slow at first, and giving up then would skip
    // a nightly job.
    let has_waited_half_ttl = waited > ttl / 2;
    let has_polled_voters =
        has_waited_half_ttl || snapshot.voter.iter().all(|voter| voter.reachable || voter.error.is_some());

    // If the only obstacle is that the leader's TTL differs too much from this candidate's, keep waiting:
    // that leader may have crashed.
    let may_recover = view.inert_reason().is_none_or(|inert_reason| inert_reason == InertReason::Ttl);
    // There is no wait estimate before an empty server has its floor, and the holder of a reservation follows only then.
    // A voter that has yet to respond may show the holder itself.
    let is_reserved = view.is_reserved(now.at) && view.wait().is_some() && has_polled_voters;
    // Also require a known holder, because the lease shows as taken a moment before its holder is known.
    let is_taken = view.is_taken()
        && (view.leader(now.at).is_some_and(|leader| {
            !is_earlier_pod_of_own_job(handle, leader.identity.as_deref())
                && !others.needs_confirmation(&leader)
        }) || snapshot.voter.iter().any(|voter| voter.foreign_key.is_some())
            || is_reserved);
    let is_past_max_wait = waited > limit + ttl * MAX_EXTRA_WAIT_TTLS && view.inert_reason().is_none();
    let waits_for_voters = matches!(acquire, Acquire::Once { .. }) && waited < MAX_QUORUM_OUTAGE.min(2 * ttl);

    let should_give_up = is_taken
        || others.has_found_other_run()
        || is_past_max_wait
        || has_polled_voters && (snapshot.phase == Phase::Paused || !may_recover)
        || has_waited_half_ttl && !waits_for_voters && (!view.has_quorum() || others.is_history_unreadable());

    is_standby && should_give_up
}

/// Whether the leader is a pod of this candidate's own Job. Kubernetes has replaced that pod because it has
/// crashed or is being stopped, so skipping the run would turn a failure into a success.
pub(super) fn is_earlier_pod_of_own_job(handle: &ElectionHandle, leader: Option<&str>) -> bool {
    leader.is_some_and(|leader| once::is_same_job(&handle.candidate_info().identity, leader))
}

/// Logs that the name is held on a former server, if that is why this candidate was not elected.
fn report_reservation(
    handle: &ElectionHandle,
    others: &DuplicateRunDetector,
    acquire: Acquire,
) -> Option<NotElectedReason> {
    let now = clock::now();
    let view = handle.view();
    if !view.is_reserved(now.at) || view.has_leader(now.at) || others.has_run_ended() {
        return None;
    }
    let election = &handle.candidate_info().election;
    let voters = voter_names(&view.snapshot(now), |voter| voter.reserved);
    // A reservation does not show which run its holder has, and outlasts the release. Waiting for its end
    // could run the job twice.
    let (risk, reason) = match acquire {
        Acquire::Once { .. } => (", and the job may run on no host", NotElectedReason::Reserved),
        Acquire::Within(_) | Acquire::Forever => ("", NotElectedReason::Holder),
    };
    tracing::warn!(%election, voters, "not elected{risk}: the name is {HELD_ON_FORMER_SERVER}");
    Some(reason)
}

fn report_not_elected(
    handle: &ElectionHandle,
    others: &DuplicateRunDetector,
    wait: Option<Wait>,
) -> NotElectedReason {
    let now = clock::now();
    let view = handle.view();
    let snapshot = view.snapshot(now);
    let other_run_obstacle =
        if snapshot.pause.is_some() { None } else { others.log_obstacle(snapshot.leader.is_some()) };
    let obstacle = other_run_obstacle.unwrap_or_else(|| log_obstacle(handle, &view, &snapshot, wait, now));
    let holder = snapshot.leader.as_ref().or(others.holder()).filter(|_| !others.is_completed());
    let obstacle = match holder {
        Some(holder) if obstacle == NotElectedReason::Holder => {
            report_run_of_holder(&snapshot, others, holder)
        }
        _ => obstacle,
    };
    if view.has_quorum() || other_run_obstacle.is_some() { obstacle } else { NotElectedReason::NoQuorum }
}

/// Finds out whether the holder does an earlier run of the job, and warns if it may.
fn report_run_of_holder(
    snapshot: &Snapshot,
    others: &DuplicateRunDetector,
    holder: &Leader,
) -> NotElectedReason {
    let run = others.run;
    let Leader { identity, term, .. } = holder;
    let holder = Holder { term: *term, identity: identity.as_deref(), job: others.job_of(*term) };
    let is_released = snapshot.leader.is_none() && others.has_run_ended();
    if !is_released && run.may_be_behind(&holder) {
        tracing::warn!(
            election = snapshot.election.as_str(),
            leader = holder.identity.unwrap_or("unknown"),
            term,
            elected_ago_ms = whole_ms(run.age_of(*term)),
            hold_ms = whole_ms(run.hold),
            "this run may be skipped on every host: the lease seems to be held for an earlier run; --hold-at-least and \
            the job itself must be shorter than the time between two runs"
        );
    }
    if run.is_behind(&holder) { NotElectedReason::EarlierRun } else { NotElectedReason::Holder }
}

fn voter_names(snapshot: &Snapshot, predicate: impl Fn(&VoterStatus) -> bool) -> String {
    let matching = snapshot.voter.iter().filter(|voter| predicate(voter));
    matching.map(|voter| voter.name.as_str()).collect::<Vec<_>>().join(",")
}

/// Logs why this candidate was not elected: who leads and until when, or which voters are missing.
fn log_obstacle(
    handle: &ElectionHandle,
    view: &ElectionView,
    snapshot: &Snapshot,
    wait: Option<Wait>,
    now: Now,
) -> NotElectedReason {
    let election = &snapshot.election;
    let retry_in_ms = wait.as_ref().map(|wait| whole_ms(wait.left(now.at)));
    let renewed_ago_ms = wait.and_then(|wait| wait.renewed_ago(now.at)).map(whole_ms);

    if let Some(inert_reason) = view.inert_reason() {
        tracing::warn!(%election, "not elected: {}", inert_reason.message());
    } else if !view.has_quorum() {
        let silent = voter_names(snapshot, |voter| !voter.reachable);
        tracing::warn!(%election, silent, quorum = snapshot.quorum,
            "not elected: fewer than a quorum of voters answer");
    } else if let Some(pause) = &snapshot.pause {
        tracing::warn!(%election, "not elected: {}", pause.sentence());
    } else if let Some(leader) = view.leader(now.at) {
        let identity = leader.identity.as_deref().unwrap_or("unknown");
        if is_earlier_pod_of_own_job(handle, Some(identity)) {
            tracing::warn!(%election, leader = identity, "not elected: an earlier pod of this Job still holds the lease");
            return NotElectedReason::Other;
        }
        let until = view.leased_until(now);
        tracing::info!(%election, leader = identity, term = leader.term, until, renewed_ago_ms, retry_in_ms,
            "not elected: another candidate leads until then, and longer if it renews its lease");
        return NotElectedReason::Holder;
    } else if view.is_taken() {
        let voters = voter_names(snapshot, |voter| voter.foreign_key.is_some());
        let left_ms = snapshot.voter.iter().filter_map(|voter| voter.foreign_key?.ttl_ms).max();
        tracing::info!(%election, voters, left_ms, "not elected: another client holds the lease");
        return NotElectedReason::Holder;
    } else {
        let joining = voter_names(snapshot, |voter| voter.standing == Some(VoterStanding::Joining));
        tracing::warn!(%election, joining, retry_in_ms,
            "not elected: voters that have just been started cannot vote yet, or the lease of a crashed leader has \
            not expired; try again after one ttl");
    }
    NotElectedReason::Other
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_proto::{
        Instance, LeaseKey, Memory, Observation, RecordLocation, RecordVersion, ServerRunId, Standing,
        VoterView,
    };
    use quorate_runtime::{CandidateInfo, VoterState};

    const TTL: Duration = Duration::from_secs(10);

    /// A voter that another client holds.
    fn voter_with_key(key: LeaseKey) -> VoterState {
        let run = ServerRunId { process: [0; 20], history: [0; 20] };
        let instance = Instance { proposal: 1, time_us: 0, run };
        let observation = Observation {
            standing: Standing::Member,
            location: RecordLocation::Memory,
            seen: RecordVersion { instance, version: 1, holder: None, released: false },
            term: 1,
            ttl: Some(TTL),
            key,
            ..Observation::without_record(Memory { has_floor: true, ..Memory::new(instance) }, run)
        };
        let view = VoterView { reachable: true, observation: Some(observation), ..VoterView::default() };
        VoterState { view, ..VoterState::default() }
    }

    #[tokio::test]
    async fn acquire_waits_until_lease_holder_is_known() {
        let info = CandidateInfo::example("orders", TTL);
        let handle = quorate_runtime::DriverHandle::new(info, clock::now());
        for voter in 0..3 {
            handle.set_voter(voter, voter_with_key(LeaseKey::Holders { left: TTL }));
        }

        let lists = std::sync::Arc::clone(&handle.candidate_info().voters);
        let contender = Contender {
            handle: handle.for_reading(),
            control: CandidateControl::detached(0),
            node: Node::new(&[], lists, "quorate", quorate_runtime::admission::Admission::default()),
            runtime: Handle::current(),
            starter: Starter::Host,
        };

        let mut waiting = Box::pin(wait_for_acquire_failure(
            Acquire::Within(Duration::ZERO),
            Duration::ZERO,
            vec![contender],
        ));
        assert!(
            tokio::time::timeout(POLL_INTERVAL * 50, &mut waiting).await.is_err(),
            "it would not say why"
        );

        handle.set_voter(0, voter_with_key(LeaseKey::Foreign { left: Some(TTL) }));
        assert_eq!(waiting.await, NotElectedReason::Holder);
    }
}
