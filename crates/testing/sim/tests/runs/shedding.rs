//! A process that cannot renew all its leases in time keeps most of them.

use futures_util::future::join_all;
use quorate_host::{clock, task};
use quorate_proto::Term;
use quorate_runtime::{CandidateControl, Cause, ElectionEventKind, ElectionHandle, NoWork};
use quorate_sim::workloads::agent;
use quorate_steering::{Directory, ElectionSet, Mode, Preference};

use super::*;

const LEASES: usize = 1000;
const FAST_POLL_DURATION: Duration = Duration::from_micros(20);
/// Enough for about two thirds of the leases.
const SLOW_POLL_DURATION: Duration = Duration::from_micros(1800);

struct Lease {
    handle: ElectionHandle,
    control: CandidateControl,
    term: Term,
}

impl Lease {
    fn may_work(&self) -> bool {
        self.handle
            .claim()
            .is_some_and(|claim| claim.term == self.term && claim.is_before_soft_deadline(clock::now().at))
    }

    fn holds(&self) -> bool {
        self.handle.term(clock::now().at) == Some(self.term)
    }
}

async fn join(process: &Process) -> (ElectionSet, Vec<Lease>) {
    process.set_poll_duration(FAST_POLL_DURATION);
    let (node, _, settings) = agent::node(process);
    let names = (0..LEASES).map(|number| format!("shard-{number}")).collect();
    let directory =
        Directory::new(settings.candidate_info.clone(), Mode::Set { weight: Some(1) }, Arc::new(()));
    let mut set = node.join_set(names, settings, Preference::default(), directory).unwrap();
    let mut leases = Vec::new();
    for _ in 0..LEASES {
        let (joined, removed) = set.next().await;
        leases.push(Lease {
            handle: joined.task.handle.clone(),
            control: joined.task.control.clone(),
            term: 0,
        });
        task::spawn(joined.run(NoWork, removed));
    }
    (set, leases)
}

/// Wins all elections of a set, and returns when the process has become so slow that the first work has to
/// stop.
async fn overloaded(process: &Process) -> (ElectionSet, Vec<Lease>) {
    let (set, mut leases) = join(process).await;
    sleep(TTL).await;
    for lease in &mut leases {
        lease.term = lease.handle.term(clock::now().at).unwrap();
    }
    process.set_poll_duration(SLOW_POLL_DURATION);
    while leases.iter().all(Lease::may_work) {
        sleep(100 * MS).await;
    }
    sleep(SECOND).await;
    (set, leases)
}

/// A few of those in jeopardy that have the most others before them.
fn last_shed(leases: &[Lease]) -> Vec<&Lease> {
    let mut shed: Vec<_> = leases.iter().filter(|lease| lease.holds() && !lease.may_work()).collect();
    shed.sort_by_key(|lease| lease.handle.until().unwrap().boot_ns());
    shed.split_off(shed.len() - 5)
}

#[test]
fn overload_keeps_most_leases_and_defers_reelection() {
    run_program_on_joined_voters(async |process| {
        let (_set, leases) = overloaded(&process).await;
        let mut kept: Vec<_> = leases.iter().collect();
        for _ in 0..100 {
            sleep(250 * MS).await;
            kept.retain(|lease| lease.may_work());
            assert!(leases.iter().all(|lease| lease.handle.is_alive(clock::now().at)));
        }
        assert!((LEASES / 2..LEASES * 9 / 10).contains(&kept.len()), "{}", kept.len());
        let won_again = leases.iter().filter(|lease| lease.handle.term(clock::now().at) > Some(lease.term));
        assert_eq!(won_again.count(), 0);

        process.set_poll_duration(FAST_POLL_DURATION);
        sleep(TTL / 2).await;
        assert!(leases.iter().all(|lease| lease.handle.holds(clock::now().at)));
    });
}

#[test]
fn lease_dropped_under_overload_reports_loss_and_release() {
    run_program_on_joined_voters(async |process| {
        let (_set, leases) = overloaded(&process).await;
        let give_up = async |lease: &Lease| {
            lease.control.end(lease.term, Cause::Resigned);
            sleep(SECOND).await;
            assert!(lease.holds(), "the release waits for the renewals of others");
            let until = lease.handle.until().unwrap();
            let (_, mut events) = lease.handle.watch(clock::now().at);
            while events.recv().await.unwrap().kind != ElectionEventKind::Lost {}
            assert!(clock::now().at.is_before(until.plus(SECOND)));
            lease.control.progress().wait_for(|progress| progress.is_settled(lease.term)).await.unwrap();
        };
        timeout(6 * TTL + SECOND, join_all(last_shed(&leases).into_iter().map(give_up))).await.unwrap();
    });
}

#[test]
fn shed_leases_step_down_on_stalled_clock() {
    run_program_on_joined_voters(async |process| {
        let (_set, leases) = overloaded(&process).await;
        let watch = |lease: &Lease| lease.handle.watch(clock::now().at).1;
        let watched: Vec<_> = last_shed(&leases).into_iter().map(watch).collect();
        // An alert wakes all, for which the slow process would need as long as the leases last.
        process.set_poll_duration(SLOW_POLL_DURATION / 3);
        for voter in 0..3 {
            Fault::VoterClockStep(voter, 5_000_000).inject(&process.world, TTL);
        }
        for mut events in watched {
            let mut event = events.recv().await.unwrap();
            while event.kind != ElectionEventKind::Lost {
                event = events.recv().await.unwrap();
            }
            assert_eq!(event.reason.unwrap().word(), "clock_stood");
        }
    });
}

#[test]
fn healthy_member_returns_no_shards_to_overloaded_member() {
    run_program_on_joined_voters(async |process| {
        let _slow = overloaded(&process).await;
        process.set_poll_duration(SLOW_POLL_DURATION * 2);
        result_of(&process.world, 1, async |healthy| {
            let (_set, mut leases) = join(&healthy).await;
            for _ in 0..35 {
                sleep(SECOND).await;
                assert!(leases.iter().all(|lease| lease.term == 0 || lease.may_work()));
                for lease in &mut leases {
                    lease.term = lease.handle.term(clock::now().at).unwrap_or(0);
                }
            }
            assert!(leases.iter().filter(|lease| lease.may_work()).count() > LEASES / 2);
        })
        .await;
    });
}
