//! Directed runs, with default timings. A seed changes its meaning with the code, so each finding gets a
//! script here.

#![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

mod blocked_log;
mod bystanders;
mod campaign_api;
mod cancelled;
mod causes;
mod churn;
mod clock_stalls;
mod crash_release;
mod driver;
mod events;
mod falsified;
mod five_voters;
mod last_phase;
mod leases;
mod lock_forms;
mod lock_queue;
mod lock_requests;
mod lock_timing;
mod moves;
mod once;
mod pauses;
mod placement;
mod planted;
mod priorities;
mod promises;
mod random;
mod releases;
mod renewals;
mod resigning;
mod restarts;
mod rollouts;
mod roster;
mod sets;
mod shedding;
mod short_holds;
mod short_tries;
mod slow_voters;
mod switchovers;

use std::sync::Arc;
use std::time::Duration;

use quorate_api::{Election, Leadership};
use quorate_sim::faults::{Fault, RestartData};
use quorate_sim::history::History;
use quorate_sim::network::{LinkFault, Links};
use quorate_sim::process::Process;
use quorate_sim::time::{self, NEVER, TTL};
use quorate_sim::workloads::{NAME, connect, elections, locks, operator};
use quorate_sim::world::World;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
/// New voters can vote after this time.
const VOTER_JOIN_TIME: Duration = Duration::from_secs(12);
const OPERATOR_HOST: usize = 7;

/// Runs a script with three voters, each 1 ms away.
fn run(script: impl AsyncFnOnce(&Arc<World>)) -> History {
    run_with_voters(3, script)
}

fn run_with_voters(voters: usize, script: impl AsyncFnOnce(&Arc<World>)) -> History {
    World::run(0, voters, async |world| {
        world.network.set_one_way_ms(1);
        timeout(20 * TTL, script(world)).await.unwrap();
    })
}

/// The same for a script that is a program itself.
fn run_program<F: Future<Output = ()> + 'static>(program: impl FnOnce(Arc<Process>) -> F) {
    run(async |world| world.start(0, program).ended.cancelled().await);
}

/// The same once the voters can vote.
fn run_program_on_joined_voters<F: Future<Output = ()> + 'static>(program: impl FnOnce(Arc<Process>) -> F) {
    run(async |world| {
        let_voters_join(world).await;
        result_of(world, 0, program).await;
    });
}

async fn let_voters_join(world: &Arc<World>) {
    time_operator_command(world, async |process| {
        let lock = connect(&process).lock("any").take().await.unwrap();
        sleep(SECOND).await;
        lock.release().await;
        sleep(100 * MS).await;
    })
    .await;
}

/// Runs a program to its end.
async fn result_of<T: 'static, F: Future<Output = T> + 'static>(
    world: &Arc<World>,
    host: usize,
    program: impl FnOnce(Arc<Process>) -> F,
) -> T {
    let (sender, result) = oneshot::channel();
    world.start(host, |process| {
        let running = program(process);
        async move { drop(sender.send(running.await)) }
    });
    result.await.unwrap()
}

fn since(begun: Duration) -> Duration {
    time::now().saturating_sub(begun)
}

fn links(host: impl Into<Option<usize>>, voter: impl Into<Option<usize>>) -> Links {
    Links { host: host.into(), voter: voter.into() }
}

fn break_links(world: &Arc<World>, links: Links, fault: LinkFault, duration: Duration) {
    Fault::Link(links, fault).inject(world, duration);
}

/// Stalls two of the three voters.
fn stall_majority(world: &Arc<World>, duration: Duration) {
    for voter in 1..3 {
        break_links(world, links(None, voter), LinkFault::RequestsHeld, duration);
    }
}

fn has_lease_key(world: &World, voter: usize) -> bool {
    world.redis(voter, &["EXISTS", "quorate:{orders}:lease"]) == ":1\r\n"
}

/// Takes a name at one voter, as a Redlock client does.
fn set_foreign_key(world: &World, voter: usize, name: &str) {
    world.redis(voter, &["SET", &format!("quorate:{{{name}}}:lease"), "another"]);
}

/// An election with connections of its own, as another program would have.
fn election(process: &Process, identity: &str) -> Election {
    Election::builder(NAME).identity(identity).start(&connect(process)).unwrap()
}

async fn elect_leader(process: &Process) -> (Election, Leadership) {
    let mut election = election(process, "first");
    let leadership = election.campaign().await.unwrap();
    (election, leadership)
}

fn restart_empty(world: &Arc<World>, voter: usize) {
    Fault::VoterRestart(voter, RestartData::Lost).inject(world, 10 * MS);
}

fn candidate(world: &Arc<World>, host: usize) -> Arc<Process> {
    world.start(host, |process| elections::candidate(process, 0))
}

/// Starts a leader on host 0, and standbys on the next hosts.
async fn leader_and_standbys(world: &Arc<World>, standbys: usize) -> Arc<Process> {
    let leader = candidate(world, 0);
    sleep(VOTER_JOIN_TIME).await;
    for host in 1..=standbys {
        candidate(world, host);
    }
    sleep(SECOND).await;
    assert_eq!(holders(world), [0]);
    leader
}

/// Runs a program on the operator's host, and returns how long it took.
async fn time_operator_command<F: Future<Output = ()> + 'static>(
    world: &Arc<World>,
    program: impl FnOnce(Arc<Process>) -> F,
) -> Duration {
    let began = time::now();
    result_of(world, OPERATOR_HOST, program).await;
    since(began)
}

/// The host of each lease so far.
fn holders(world: &World) -> Vec<usize> {
    world.history().tenures.iter().map(|tenure| tenure.host).collect()
}

fn assert_no_loss(history: &History) {
    assert!(history.tenures.iter().all(|tenure| tenure.loss.is_none()), "{:?}", history.tenures);
}
