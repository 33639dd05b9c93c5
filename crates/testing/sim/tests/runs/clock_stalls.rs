//! Leaders that sleep between their renewals notice as much as those that poll.

use quorate_api::Lock;

use super::*;

/// Two intervals of polls: a leader may have the reading of the poll before.
const NOTICED_WITHIN: Duration = Duration::from_millis(1100);

/// Locks that have been renewed several times. The first is the lookout.
async fn settled_locks(process: &Process) -> Vec<Lock> {
    let voters = connect(process);
    let mut locks = Vec::new();
    for name in ["a", "b", "c", "d"] {
        locks.push(voters.lock(name).take().await.unwrap());
        sleep(2 * SECOND).await;
    }
    sleep(TTL).await;
    locks
}

#[test]
fn all_locks_detect_stalled_clock_even_after_polling_lock_is_released() {
    for lookout_ends in [false, true] {
        run_program_on_joined_voters(async move |process| {
            let mut locks = settled_locks(&process).await;
            process.world.network.next_request(Links::ALL, "quorate:{d}:lease").await;
            sleep(20 * MS).await;
            if lookout_ends {
                locks.remove(0).release().await;
            }
            assert!(locks.iter().all(Lock::holds));
            for voter in 0..3 {
                Fault::VoterClockStep(voter, 1_000_000).inject(&process.world, TTL);
            }
            sleep(NOTICED_WITHIN).await;
            assert!(!locks.iter().any(Lock::holds), "the lookout ends: {lookout_ends}");
        });
    }
}

#[test]
fn gradual_drift_is_not_mistaken_for_stalled_clock() {
    run_program_on_joined_voters(async |process| {
        let mut locks = settled_locks(&process).await;
        for seconds in 1..=60 {
            for voter in 0..3 {
                Fault::VoterClockStep(voter, seconds * 50_000).inject(&process.world, 10 * TTL);
            }
            sleep(SECOND).await;
        }
        locks.remove(0).release().await;
        sleep(TTL).await;
        assert!(locks.iter().all(Lock::holds));
    });
}
