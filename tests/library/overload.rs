//! A program that asks for much at once becomes slower, and nothing else.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use quorate::{Election, Error, Leadership, Metrics, Voters};
use quorate_testkit::candidate::Voters as Servers;
use quorate_testkit::eventually;

use crate::{LONG_TTL, block_on, connect};

const TTL: Duration = Duration::from_secs(10);
/// More than a process that is not optimised asks for within a voter timeout.
const BURST: usize = 800;
/// More than the permits of a process that has just started.
const MORE_THAN_PERMITS: usize = 100;

async fn with_long_timeout<T>(outcome: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_mins(2), outcome).await.unwrap()
}

/// Runs a task for each number.
async fn run_concurrently<F>(count: usize, task: impl Fn(usize) -> F) -> Vec<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    with_long_timeout(join_all((0..count).map(|number| tokio::spawn(task(number)))))
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// How often the scripts of all servers have called this command.
fn command_calls(servers: &Servers, command: &str) -> usize {
    let of_server = |server: &quorate_local_redis::LocalServer| {
        let statistics = server.command(&["INFO", "commandstats"]).unwrap();
        let (_, rest) = statistics.split_once(&format!("cmdstat_{command}:calls="))?;
        rest.split(',').next()?.parse::<usize>().ok()
    };
    servers.servers.iter().filter_map(of_server).sum()
}

fn metric(metrics: &Metrics, name: &str) -> usize {
    let text = metrics.render();
    text.lines()
        .find_map(|line| line.strip_prefix(&format!("quorate_admission_{name} "))?.parse().ok())
        .unwrap()
}

fn metrics_for(voters: &Voters) -> Metrics {
    let metrics = Metrics::new();
    metrics.watch(voters);
    metrics
}

#[test]
#[ignore = "tier 2"]
fn try_take_burst_needs_one_attempt_per_lock() {
    let servers = Servers::warmed_up(3, TTL);
    block_on(async {
        let voters = connect(&servers);
        let held = with_long_timeout(voters.lock("held").take()).await.unwrap();
        let one = |number| {
            let lock = voters.lock(format!("name-{number}"));
            async move { lock.try_take().await?.release().map(Ok::<(), Error>).await }
        };
        let refusals: Vec<_> =
            run_concurrently(BURST, one).await.into_iter().filter_map(Result::err).collect();
        assert!(!refusals.iter().any(|error| matches!(error, Error::Locked { .. })), "{refusals:?}");
        // A machine that stalls for seconds fails the tries that are under way.
        assert!(refusals.len() < BURST / 10, "{} such as {}", refusals.len(), refusals[0]);
        // Each grant is released, and an attempt asks at most each voter.
        assert!(
            command_calls(&servers, "publish") <= BURST * 3 + MORE_THAN_PERMITS,
            "{}",
            command_calls(&servers, "publish")
        );
        assert!(held.leadership().may_work());
    });
}

#[test]
#[ignore = "tier 2"]
fn try_take_burst_survives_process_stall() {
    let servers = Servers::warmed_up(3, TTL);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let voters = connect(&servers);
        with_long_timeout(voters.lock("first").take()).await.unwrap().release().await;
        let one = |number| voters.lock(format!("name-{number}")).try_take().map(Result::err);
        let stall = async {
            tokio::task::yield_now().await;
            std::thread::sleep(TTL / 4);
        };
        let (refusals, ()) = tokio::join!(biased; join_all((0..3 * MORE_THAN_PERMITS).map(one)), stall);
        let refusals: Vec<_> = refusals.into_iter().flatten().collect();
        assert!(refusals.is_empty(), "{} such as {}", refusals.len(), refusals[0]);
    });
}

#[test]
#[ignore = "tier 2"]
fn blocked_or_unpolled_lock_waiters_do_not_block_other_locks() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let voters = connect(&servers);
        let others = connect(&servers);
        let lock = |voters: &Voters, name: String| voters.lock(name).ttl(LONG_TTL).take();
        let held =
            run_concurrently(MORE_THAN_PERMITS, |number| lock(&others, format!("held-{number}"))).await;
        let waiters: Vec<_> = (0..MORE_THAN_PERMITS)
            .map(|number| tokio::spawn(lock(&voters, format!("held-{number}"))))
            .collect();
        let mut unpolled: Vec<_> =
            (0..MORE_THAN_PERMITS).map(|number| Box::pin(lock(&voters, format!("free-{number}")))).collect();
        let _won: Vec<_> = unpolled.iter_mut().map(FutureExt::now_or_never).collect();

        let both = with_long_timeout(voters.lock_all(["a", "b"]).ttl(LONG_TTL).take()).await.unwrap();
        assert!(both.holds() && waiters.iter().all(|waiter| !waiter.is_finished()));
        drop(held);
        assert!(with_long_timeout(join_all(waiters)).await.iter().all(|won| matches!(won, Ok(Ok(_)))));
    });
}

#[test]
#[ignore = "tier 2"]
fn nested_lock_request_skips_admission_queue() {
    const TASKS: usize = 400;
    let servers = Servers::warmed_up(3, TTL);
    block_on(async {
        let voters = connect(&servers);
        let holding = Arc::new(AtomicUsize::new(0));
        let one = |number| {
            let voters = voters.clone();
            let holding = Arc::clone(&holding);
            async move {
                let _first = voters.lock(format!("from-{number}")).take().await.unwrap();
                let at_a_time = holding.fetch_add(1, Ordering::Relaxed);
                let _second = voters.lock(format!("to-{number}")).take().await.unwrap();
                holding.fetch_sub(1, Ordering::Relaxed);
                at_a_time
            }
        };
        let max = run_concurrently(TASKS, one).await.into_iter().max().unwrap();
        assert!(max < TASKS * 3 / 4, "{max} had a first lock at a time");
    });
}

#[test]
#[ignore = "tier 2"]
fn queue_timeout_reports_overload_unless_voters_are_down() {
    let servers = Servers::warmed_up(3, TTL);
    block_on(async {
        let voters = connect(&servers);
        let metrics = metrics_for(&voters);
        let _held = with_long_timeout(voters.lock("held").take()).await.unwrap();
        let short_wait = |number| voters.lock(format!("a-{number}")).wait(Duration::from_millis(5)).take();
        let refusals: Vec<_> =
            run_concurrently(BURST, short_wait).await.into_iter().filter_map(Result::err).collect();
        let overloaded: Vec<_> =
            refusals.iter().filter(|error| matches!(error, Error::Overloaded { .. })).collect();
        let text = overloaded[0].to_string();
        assert!(text.contains(&format!("this process (pid {}) is overloaded", std::process::id())), "{text}");
        assert_eq!(metric(&metrics, "refusals_total"), overloaded.len());

        servers.stop(0..2);
        let tries = run_concurrently(BURST, |number| voters.lock(format!("b-{number}")).try_take()).await;
        let missing = tries.iter().filter(|tried| matches!(tried, Err(Error::VotersMissing { .. }))).count();
        // On a busy machine, those that were admitted first may end before their polls have timed out.
        assert!(missing > BURST / 2, "{missing}");
        assert!(!tries.iter().any(|tried| matches!(tried, Ok(_) | Err(Error::Overloaded { .. }))));
    });
}

#[test]
#[ignore = "tier 2"]
fn waiter_limit_applies_per_lock_name() {
    let servers = Servers::warmed_up(3, LONG_TTL);
    block_on(async {
        let voters = connect(&servers);
        let lock = |name| voters.lock(name).ttl(LONG_TTL).identity("here").take();
        let metrics = metrics_for(&voters);
        let _held = with_long_timeout(lock("hot")).await.unwrap();
        assert!(
            size_of_val(&lock("hot")) < 2560,
            "a request that waits has {} bytes",
            size_of_val(&lock("hot"))
        );
        let mut waiters: Vec<_> = (0..100_000).map(|_| Box::pin(lock("hot"))).collect();
        assert!(waiters.iter_mut().all(|waiter| waiter.now_or_never().is_none()));

        let refusal = lock("hot").now_or_never().unwrap().unwrap_err().to_string();
        let process = format!("this process (pid {})", std::process::id());
        assert!(refusal.contains(&format!("{process} has 100000 open requests for this name")), "{refusal}");
        assert_eq!(metric(&metrics, "refusals_total"), 1);
        assert!(with_long_timeout(lock("cold")).await.is_ok());
    });
}

#[test]
#[ignore = "tier 2"]
fn mass_handover_needs_few_failed_attempts() {
    const ELECTIONS: usize = 150;
    // Its voter timeout outlasts a stall of a second, which would fail all admitted attempts.
    let ttl = TTL * 3;
    let servers = Servers::warmed_up(3, ttl);

    block_on(async {
        let campaign = |voters: &Voters, number| {
            let mut election = Election::builder(format!("shard-{number}")).ttl(ttl).start(voters).unwrap();
            async move { election.campaign().await.unwrap() }
        };

        let first = connect(&servers);
        let second = connect(&servers);
        let led = run_concurrently(ELECTIONS, |number| campaign(&first, number)).await;
        let waiting: Vec<_> = (0..ELECTIONS).map(|number| tokio::spawn(campaign(&second, number))).collect();
        assert!(led.iter().all(Leadership::may_work));

        with_long_timeout(join_all(led.into_iter().map(Leadership::resign))).await;
        let led: Vec<_> = with_long_timeout(join_all(waiting)).await.into_iter().flatten().collect();
        assert_eq!(led.iter().filter(|leadership| leadership.may_work()).count(), ELECTIONS);
        // Three releases for each handover, and those of failed attempts.
        assert!(
            command_calls(&servers, "publish") <= ELECTIONS * 5,
            "{}",
            command_calls(&servers, "publish")
        );
    });
}

#[test]
#[ignore = "tier 2"]
fn standbys_queue_during_voter_outage_and_lead_afterwards() {
    const ELECTIONS: usize = 400;
    let servers = Servers::warmed_up(3, TTL);

    block_on(async {
        let voters = connect(&servers);
        let metrics = metrics_for(&voters);
        with_long_timeout(voters.lock("first").take()).await.unwrap().release().await;
        servers.stop(0..2);
        let refused = voters.lock("second").try_take().await;
        assert_matches!(refused, Err(Error::VotersMissing { .. }));

        let campaign = |number| {
            let mut election = Election::builder(format!("shard-{number}")).start(&voters).unwrap();
            tokio::spawn(async move { election.campaign().await.map(|leadership| (election, leadership)) })
        };
        let campaigns: Vec<_> = (0..ELECTIONS).map(campaign).collect();

        // So many times in a row that it is not the queue of their start.
        let mut long_queues = 0;
        eventually("most of them wait for their turn", || {
            long_queues = if metric(&metrics, "queued") > ELECTIONS / 2 { long_queues + 1 } else { 0 };
            long_queues > 100
        })
        .await;

        servers.resume(0..2);
        assert!(with_long_timeout(join_all(campaigns)).await.iter().all(|won| matches!(won, Ok(Ok(_)))));
    });
}
