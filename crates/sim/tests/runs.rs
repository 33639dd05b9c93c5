//! Directed runs. A seed changes its meaning with the code, so each finding of a random run gets a script here.

#![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::process::Command;
use std::time::Duration;

use quorate_library::Voters;
use quorate_sim::faults::Fault;
use quorate_sim::network::{LinkFault, Links};
use quorate_sim::time::{NEVER, TTL};
use quorate_sim::workloads::{NAME, elections, operator};
use quorate_sim::world::World;
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

fn of_host(host: usize, fault: LinkFault) -> Fault {
    Fault::Link(Links { host: Some(host), voter: None }, fault)
}

fn hashes(first: &str, count: &str) -> String {
    let output =
        Command::new(env!("CARGO_BIN_EXE_quorate-sim")).args(["hashes", first, count]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn a_seed_determines_all_traffic_also_after_another_run_in_the_same_process() {
    assert_eq!(hashes("0", "2"), hashes("0", "1") + &hashes("1", "1"));
}

#[test]
fn a_release_that_meets_a_short_reset_is_repeated() {
    let history = World::run(0, 3, async |world| {
        let holder = world.start(0, async |process| {
            let voters = Voters::new(process.world.urls()).unwrap();
            let lock = voters.lock(NAME).identity(process.identity()).take().await.unwrap();
            process.shutdown.cancelled().await;
            lock.release().await;
            sleep(NEVER).await;
        });
        sleep(TTL + 2 * SECOND).await;
        world.start(1, |process| elections::candidate(process, 0));
        sleep(SECOND).await;
        assert!(world.history().tenures.is_empty());
        of_host(0, LinkFault::Reset).inject(world, SECOND / 2);
        holder.shutdown.cancel();
        sleep(2 * SECOND).await;
    });
    assert_eq!(history.tenures.len(), 1, "the successor waits for an expiry");
}

#[test]
fn a_switchover_whose_first_poll_times_out_does_not_conclude_that_nobody_leads() {
    let history = World::run(0, 3, async |world| {
        for host in 0..2 {
            world.start(host, |process| elections::candidate(process, 0));
            sleep(TTL + SECOND).await;
        }
        of_host(2, LinkFault::ResponsesHeld).inject(world, SECOND * 3 / 2);
        world.start(2, |process| operator::switch_over(process, 1)).ended.cancelled().await;
    });
    assert_eq!(history.tenures.iter().map(|tenure| tenure.host).collect::<Vec<_>>(), [0, 1]);
}
