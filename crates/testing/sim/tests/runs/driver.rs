//! One election's task, as the programs above it see it.

use std::sync::Mutex;

use quorate_host::{clock, task};
use quorate_proto::{EndReason, Term};
use quorate_runtime::{
    BoxFuture, CandidateControl, Cause, ElectionError, ElectionEvent, ElectionEventKind, ElectionHandle,
    ElectionReason, MetricEvent, MetricsSink, NoWork, Phase, PromiseHandle, Resigner, Verifier, Work,
};
use quorate_sim::workloads::agent;
use quorate_steering::Preference;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::*;

#[derive(Default)]
pub struct RecordedMetrics(Mutex<Vec<MetricEvent>>);

impl MetricsSink for RecordedMetrics {
    fn record(&self, event: MetricEvent) {
        self.0.lock().unwrap().push(event);
    }
}

impl RecordedMetrics {
    pub fn has(&self, wanted: impl Fn(&MetricEvent) -> bool) -> bool {
        self.0.lock().unwrap().iter().any(wanted)
    }
}

pub struct Candidate {
    pub handle: ElectionHandle,
    verifier: Verifier,
    control: CandidateControl,
    resigner: Resigner,
    promises: PromiseHandle,
    pub metrics: Arc<RecordedMetrics>,
    shutdown: CancellationToken,
    task: JoinHandle<Result<(), ElectionError>>,
}

impl Candidate {
    pub fn start(process: &Process, identity: &str, work: impl Work) -> Self {
        let (node, _, mut settings) = agent::node(process);
        identity.clone_into(&mut settings.candidate_info.identity);
        let metrics = Arc::new(RecordedMetrics::default());
        let joined = node.join(settings, Preference::default(), metrics.clone()).unwrap();
        let shutdown = CancellationToken::new();
        Self {
            handle: joined.task.handle.clone(),
            verifier: joined.task.verifier.clone(),
            control: joined.task.control.clone(),
            resigner: joined.task.resigner.clone(),
            promises: joined.task.work_handle().promises(),
            metrics,
            task: task::spawn(joined.run(work, shutdown.clone())),
            shutdown,
        }
    }

    /// Waits for an event, and returns it with all that came before it.
    async fn events_until(&self, kind: ElectionEventKind) -> Vec<ElectionEvent> {
        let (current, mut events) = self.handle.watch(clock::now().at);
        let mut logged = vec![current];
        while logged.last().unwrap().kind != kind {
            logged.push(events.recv().await.unwrap());
        }
        logged
    }

    pub async fn elected(&self) -> Term {
        self.events_until(ElectionEventKind::Elected).await.last().unwrap().term.unwrap()
    }

    async fn end(self) {
        self.shutdown.cancel();
        self.task.await.unwrap().unwrap();
    }
}

fn cut_off_majority(process: &Process, duration: Duration) {
    for voter in 1..3 {
        break_links(&process.world, links(None, voter), LinkFault::Reset, duration);
    }
}

#[test]
fn leader_renews_verifies_and_hands_over_on_shutdown() {
    run_program(async |process| {
        let first = Candidate::start(&process, "first", NoWork);
        let term = first.elected().await;
        let until = first.handle.until().unwrap();
        let second = Candidate::start(&process, "second", NoWork);
        let seen = second.handle.watch(clock::now().at).1.recv().await.unwrap();
        assert_eq!(seen.kind, ElectionEventKind::LeaderChanged);
        assert_eq!(seen.leader.unwrap().identity.as_deref(), Some("first"));
        assert_eq!(
            (first.verifier.confirms(term).await, second.verifier.confirms(term).await),
            (true, false)
        );
        assert!(until.is_before(first.handle.until().unwrap()), "a verification renews");

        first.end().await;
        assert!(second.elected().await > term);
        assert!(second.metrics.has(|event| matches!(*event, MetricEvent::FailedOver { kind: ElectionReason::Released, took } if took < SECOND)));
    });
}

#[test]
fn lease_expiry_is_recorded_in_metrics_despite_immediate_shutdown() {
    let give_ups: [fn(&Candidate); 2] =
        [|it| it.shutdown.cancel(), |it| it.control.stop_campaigning(Cause::Resigned)];
    for give_up in give_ups {
        run_program(async move |process| {
            let leader = Candidate::start(&process, "one", NoWork);
            // The election's task does not run between the two.
            leader.resigner.ran_out(leader.elected().await);
            give_up(&leader);
            let metrics = Arc::clone(&leader.metrics);
            leader.end().await;
            assert!(metrics.has(|fact| matches!(fact, MetricEvent::Ended(EndReason::Lapsed))));
        });
    }
}

#[test]
fn stalled_stream_delays_handover_by_its_time_and_a_second() {
    run_program(async |process| {
        let candidate = Candidate::start(&process, "x", NoWork);
        let term = candidate.elected().await;
        let disconnect = CancellationToken::new();
        let promise = candidate.promises.open(term, 2 * SECOND, &disconnect).unwrap();
        let began = time::now();
        candidate.control.end(term, Cause::Resigned);
        disconnect.cancelled().await;
        assert!(candidate.promises.open(term, SECOND, &disconnect).is_none());
        drop(promise);
        candidate.events_until(ElectionEventKind::Released).await;
        let took = time::now().saturating_sub(began);
        assert!((2950 * MS..3050 * MS).contains(&took), "{took:?}");
    });
}

/// The last voter acknowledges the release after a quorum has elected the candidate again.
#[test]
fn release_is_reported_even_after_reelection() {
    run_program(async |process| {
        break_links(&process.world, links(None, 2), LinkFault::Slow(50 * MS), NEVER);
        let candidate = Candidate::start(&process, "x", NoWork);
        let term = candidate.elected().await;
        sleep(3 * SECOND).await;
        candidate.control.end(term, Cause::Resigned);
        candidate.control.campaign();
        candidate.control.progress().wait_for(|progress| progress.is_settled(term)).await.unwrap();
        assert!(candidate.handle.term(clock::now().at) > Some(term));
    });
}

#[test]
fn partitioned_standby_shuts_down_immediately() {
    run_program(async |process| {
        Candidate::start(&process, "leader", NoWork).elected().await;
        let standby = Candidate::start(&process, "standby", NoWork);
        sleep(SECOND).await;
        break_links(&process.world, Links::ALL, LinkFault::Partition, NEVER);
        sleep(SECOND).await;
        timeout(30 * MS, standby.end()).await.unwrap();
    });
}

#[test]
fn quorum_loss_ends_leadership_until_voters_return() {
    run_program(async |process| {
        let candidate = Candidate::start(&process, "x", NoWork);
        let term = candidate.elected().await;
        cut_off_majority(&process, TTL + SECOND);
        let logged = candidate.events_until(ElectionEventKind::Lost).await;
        let kinds: Vec<_> = logged.iter().map(|events| events.kind).collect();
        assert_eq!(kinds, [ElectionEventKind::Elected, ElectionEventKind::Jeopardy, ElectionEventKind::Lost]);
        let left = logged[1].validity_remaining_ms;
        assert!((3450..=3500).contains(&left), "jeopardy was told {left} ms before the end");
        assert!(!candidate.handle.holds(clock::now().at));
        assert!(candidate.handle.view().is_able(), "voters lost later do not make it unready");
        assert!(candidate.metrics.has(|event| *event == MetricEvent::Ended(EndReason::Lapsed)));
        assert!(candidate.metrics.has(|event| *event == MetricEvent::RenewalFailed));
        let logged = candidate.events_until(ElectionEventKind::Elected).await;
        assert!(logged.last().unwrap().term.unwrap() > term);
        // Its late release is not a handover, and its old ballot is not another leader.
        assert_eq!(logged.last().unwrap().reason.unwrap().word(), "expired");
        let is_told_of_itself = |events: &ElectionEvent| {
            events.kind == ElectionEventKind::LeaderChanged && events.leader.is_some()
        };
        assert!(!logged.iter().any(is_told_of_itself), "{logged:?}");
    });
}

#[test]
fn renewal_before_hard_deadline_clears_jeopardy() {
    run_program(async |process| {
        let candidate = Candidate::start(&process, "x", NoWork);
        candidate.elected().await;
        cut_off_majority(&process, 7 * SECOND);
        candidate.events_until(ElectionEventKind::Jeopardy).await;
        assert!(!candidate.handle.is_before_soft_deadline(clock::now().at));
        let kinds: Vec<_> =
            candidate.events_until(ElectionEventKind::Safe).await.iter().map(|event| event.kind).collect();
        assert_eq!(kinds, [ElectionEventKind::Jeopardy, ElectionEventKind::Safe]);
        assert!(candidate.handle.is_before_soft_deadline(clock::now().at));
    });
}

/// Work that needs longer than a ttl to stop, so renewals have to go on.
struct SlowWork;

impl Work for SlowWork {
    fn stop(&mut self, _: EndReason) -> BoxFuture<()> {
        Box::pin(sleep(2 * TTL))
    }
}

#[test]
fn handover_waits_for_work_to_stop() {
    run_program(async |process| {
        let first = Candidate::start(&process, "first", SlowWork);
        first.elected().await;
        let second = Candidate::start(&process, "second", NoWork);
        let stopped = time::now() + 2 * TTL;
        first.shutdown.cancel();
        first.events_until(ElectionEventKind::Jeopardy).await;
        let now = clock::now().at;
        assert_eq!(first.handle.view().phase(now), Phase::Stopping);
        assert!(first.handle.holds(now) && !first.handle.is_before_soft_deadline(now));
        second.elected().await;
        assert!((stopped..stopped + SECOND).contains(&time::now()));
    });
}

#[test]
fn attempt_does_not_busy_wait_for_distant_voters() {
    run(async |world| {
        world.network.set_one_way_ms(20);
        let leader = leader_and_standbys(world, 0).await;
        break_links(world, links(1, 1), LinkFault::Slow(10 * MS), NEVER);
        break_links(world, links(1, 2), LinkFault::Slow(10 * MS), NEVER);
        let standby = candidate(world, 1);
        sleep(2 * SECOND).await;
        leader.shutdown.cancel();
        world.network.next_request(links(1, None), "grant").await;
        let before = standby.poll_count();
        sleep(3 * MS).await;
        assert!(standby.poll_count() - before < 5, "{} after {before}", standby.poll_count());
    });
}

#[test]
fn handover_after_split_vote_is_not_counted_as_expiry() {
    run(async |world| {
        let leader = leader_and_standbys(world, 0).await;
        for host in 1..=2 {
            world.start(host, async |process| {
                let standby = Candidate::start(&process, &process.identity(), NoWork);
                standby.elected().await;
                assert!(
                    standby.metrics.has(|event| *event == MetricEvent::Elected(ElectionReason::Released))
                );
                process.world.redis(1, &["SET", "elected", "yes"]);
            });
        }

        break_links(world, links(None, 0), LinkFault::RequestsHeld, NEVER);
        sleep(5 * SECOND).await;

        leader.shutdown.cancel();
        let hold_grant = async |own, duration| {
            world.network.next_request(links(own, own), "grant").await;
            break_links(world, links(own, own), LinkFault::RequestsHeld, duration);
        };
        tokio::join!(hold_grant(1, SECOND), hold_grant(2, NEVER));

        sleep(3 * SECOND).await;
        assert!(world.redis(1, &["GET", "elected"]).contains("yes"));
    });
}
