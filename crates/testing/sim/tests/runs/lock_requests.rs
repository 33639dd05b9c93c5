//! How many requests a try of a free lock costs the voters.

use quorate_api::Voters;

use super::*;

/// A client that has just released the lock, on voters that are past their first ten minutes.
async fn previous_holder(process: &Process) -> Voters {
    for voter in 0..3 {
        process.world.redis(voter, &["HSET", "quorate:memory", ":waited", "86400000"]);
    }
    let voters = connect(process);
    requests_of_try(&process.world, &voters, NAME).await;
    voters
}

/// Takes and releases a lock, and returns how many requests each voter got.
async fn requests_of_try(world: &World, voters: &Voters, name: &str) -> [usize; 3] {
    let before = [0, 1, 2].map(|voter| world.script_calls(voter));
    let lock = voters.lock(name).wait(Duration::ZERO).take().await.unwrap();
    sleep(5 * MS).await;
    lock.release().await;
    sleep(5 * MS).await;
    [0, 1, 2].map(|voter| world.script_calls(voter) - before[voter])
}

/// Each voter gets a poll, a grant and a release, and the electing quorum a confirm.
#[test]
fn repeated_try_polls_first_and_takes_all_voters() {
    run_program_on_joined_voters(async |process| {
        let voters = previous_holder(&process).await;
        for _ in 0..3 {
            assert_eq!(requests_of_try(&process.world, &voters, NAME).await, [4, 4, 3]);
        }
    });
}

#[test]
fn try_skips_poll_unless_name_was_just_held() {
    run_program_on_joined_voters(async |process| {
        let voters = previous_holder(&process).await;
        assert_eq!(requests_of_try(&process.world, &voters, "new").await, [3, 3, 0]);

        // The polls of a longer lock show the process that the name was released.
        let other = voters.lock("other").take().await.unwrap();
        sleep(SECOND).await;
        other.release().await;
        sleep(5 * MS).await;
        assert_eq!(requests_of_try(&process.world, &voters, NAME).await, [3, 3, 0]);
    });
}
