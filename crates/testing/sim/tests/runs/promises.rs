//! A worker acts for as long as a yes has promised, and the oracles find no overlap.

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use quorate_sim::oracles::{Oracle, Verdict};
use quorate_sim::workloads::programs::{self, Client};

use super::*;

/// `quorate run`, `exec` on a host, and `exec` in a pod. A promise of `/verify` would hide a broken one.
const PROGRAMS: [fn(Arc<Process>) -> LocalBoxFuture<'static, ()>; 3] = [
    |process| programs::sidecar(process, 0, false).boxed_local(),
    |process| programs::exec(process, 0, Client::Gate).boxed_local(),
    |process| programs::container(process, 0, Client::Gate).boxed_local(),
];

/// The leadership of host 0 ends while its worker acts.
fn assert_kept(oracle: Oracle, end: impl AsyncFn(&Arc<World>) + Copy) {
    for program in PROGRAMS {
        let history = run(async |world| {
            world.start(0, program);
            sleep(VOTER_JOIN_TIME).await;
            world.start(1, program);
            sleep(TTL).await;
            assert_eq!(holders(world), [0]);
            end(world).await;
            sleep(2 * TTL).await;
            assert_eq!(holders(world).len(), 2);
        });
        let verdict = Verdict::of(&history);
        assert!(verdict.violations.is_empty() && verdict.applied.contains_key(&oracle), "{verdict:?}");
    }
}

#[test]
fn promise_holds_through_shutdown_kill_and_partition() {
    for fault in [Fault::Shutdown(0), Fault::Kill(0), Fault::Link(links(0, None), LinkFault::Partition)] {
        assert_kept(Oracle::OneHolder, async |world| fault.inject(world, NEVER));
    }
}

#[test]
fn promise_holds_through_switchover() {
    assert_kept(Oracle::OneHolder, async |world| {
        time_operator_command(world, |process| operator::switch_over(process, 1)).await;
    });
}

#[test]
fn pause_succeeds_only_after_promised_act() {
    assert_kept(Oracle::Pause, async |world| {
        time_operator_command(world, |process| operator::pause(process, 6 * TTL)).await;
        sleep(TTL).await;
        time_operator_command(world, operator::resume).await;
    });
}
