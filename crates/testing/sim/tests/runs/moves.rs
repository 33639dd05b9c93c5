//! The address of a voter moves to another server, while the old one stays up (docs/design/protocol.md §14).

mod following;
mod limits;
mod pauses;
mod several_voters;

use quorate_proto::TrustServers;
use quorate_sim::oracles::Verdict;
use quorate_sim::workloads::cron::{Job, NotElectedReason, exec_once};
use quorate_sim::workloads::work;
use tokio::sync::watch;

use super::*;

const MINUTE: Duration = Duration::from_mins(1);

/// Runs a script with one voter, and asks all oracles.
fn run_checked(script: impl AsyncFnOnce(&Arc<World>)) -> History {
    run_checked_with_voters(1, script)
}

fn run_checked_with_voters(voters: usize, script: impl AsyncFnOnce(&Arc<World>)) -> History {
    let history = World::run(0, voters, async |world| {
        world.network.set_one_way_ms(1);
        timeout(15 * MINUTE, script(world)).await.unwrap();
    });
    let violations = Verdict::of(&history).violations;
    assert!(violations.is_empty(), "{violations:#?}");
    history
}

/// Moves the address of the first voter for one host, or for all.
fn move_address(world: &Arc<World>, host: impl Into<Option<usize>>, duration: Duration) {
    Fault::AddressMove(links(host, 0)).inject(world, duration);
}

fn promote_replica(world: &Arc<World>) {
    Fault::Promotion(0).inject(world, MS);
}

/// The longest time in which two holders have worked for a name.
fn longest_overlap(history: &History) -> Duration {
    let all = &history.tenures;
    let pairs =
        all.iter().enumerate().flat_map(|(index, next)| all[..index].iter().map(move |one| (one, next)));
    let overlaps = pairs.filter(|(one, next)| one.name == next.name).map(|(one, next)| {
        one.last_act.min(next.last_act).unwrap_or_default().saturating_sub(next.span.start)
    });
    overlaps.max().unwrap_or_default()
}

fn assert_no_overlap(history: &History) {
    assert_eq!(longest_overlap(history), Duration::ZERO, "{:#?}", history.tenures);
}

/// How many leases are in use.
fn workers(world: &World) -> usize {
    world.history().tenures.iter().filter(|tenure| tenure.span.end == NEVER).count()
}

/// Takes the lock again and again, holds it for a second, and rests as long.
async fn take_short_locks(process: Arc<Process>) {
    let voters = connect(&process);
    loop {
        if let Ok(lock) = voters.lock(NAME).try_take().await {
            work(&process, &lock.leadership(), SECOND).await;
            lock.release().await;
        }
        sleep(SECOND).await;
    }
}

/// Waits for the lock, and holds it for so long.
async fn hold_lock(process: &Process, voters: &quorate_api::Voters, duration: Duration) {
    let lock = voters.lock(NAME).take().await.unwrap();
    work(process, &lock.leadership(), duration).await;
    lock.release().await;
}

#[test]
fn candidate_that_starts_after_move_waits_for_handover() {
    for is_copy in [false, true] {
        let history = run_checked(async |world| {
            leader_and_standbys(world, 1).await;
            if is_copy {
                promote_replica(world);
            }
            move_address(world, None, NEVER);
            candidate(world, 2);
            sleep(MINUTE).await;
            assert_eq!((holders(world), workers(world)), (vec![0], 1));
            sleep(3 * TTL).await;
            assert_eq!((holders(world).len(), workers(world)), (2, 1));
        });
        assert_no_overlap(&history);
    }
}

#[test]
fn candidate_waits_although_others_have_used_new_server_since_move() {
    assert_no_overlap(&run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        move_address(world, None, NEVER);
        let_voters_join(world).await;
        candidate(world, 2);
        sleep(2 * TTL).await;
        assert_eq!(holders(world), [0]);
    }));
}

#[test]
fn holder_stays_while_standby_is_late() {
    assert_no_overlap(&run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        move_address(world, 0, NEVER);
        move_address(world, 2, NEVER);
        candidate(world, 2);
        sleep(50 * SECOND).await;
        move_address(world, 1, NEVER);
        assert_eq!((holders(world), workers(world)), (vec![0], 1));
        sleep(4 * TTL).await;
        assert_eq!((holders(world).len(), workers(world)), (2, 1));
    }));
}

#[test]
fn member_that_starts_after_move_gets_its_share_without_overlap() {
    assert_no_overlap(&run_checked(async |world| {
        let (_names, read) = watch::channel([NAME, "b", "c"].map(str::to_owned).to_vec());
        let member = |host| world.start(host, |process| elections::set_member(process, 0, read.clone()));
        member(0);
        member(1);
        sleep(3 * TTL).await;
        move_address(world, None, NEVER);
        member(2);
        sleep(2 * MINUTE).await;
        assert_eq!(workers(world), 3);
        assert!(holders(world).contains(&2));
    }));
}

#[test]
fn candidates_are_replaced_one_by_one_after_move() {
    assert_no_overlap(&run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        move_address(world, None, NEVER);
        for host in 0..2 {
            candidate(world, host + 2);
            sleep(2 * TTL).await;
            assert_eq!(holders(world).last(), Some(&host));
            Fault::Shutdown(host).inject(world, MS);
        }
        sleep(TTL + SECOND).await;
        assert_eq!((holders(world).len(), workers(world)), (3, 1));
    }));
}

#[test]
fn held_lock_is_not_granted_on_new_server() {
    let history = run_checked(async |world| {
        let_voters_join(world).await;
        world.start(0, async |process| hold_lock(&process, &connect(&process), 4 * TTL).await);
        sleep(SECOND).await;
        move_address(world, None, NEVER);
        sleep(TTL * 3 / 5).await;
        result_of(world, 1, async |process| hold_lock(&process, &connect(&process), SECOND).await).await;
    });
    assert_no_overlap(&history);
    assert_no_loss(&history);
}

#[test]
fn idle_client_does_not_get_lock_that_is_held_on_new_server() {
    assert_no_overlap(&run_checked(async |world| {
        let_voters_join(world).await;
        let idle = world.start(0, async |process| {
            let voters = connect(&process);
            hold_lock(&process, &voters, SECOND).await;
            sleep(3 * TTL).await;
            hold_lock(&process, &voters, SECOND).await;
        });
        sleep(TTL).await;
        move_address(world, None, NEVER);
        world.start(1, async |process| hold_lock(&process, &connect(&process), 3 * TTL).await);
        idle.ended.cancelled().await;
        assert_eq!(holders(world), [0, 1, 0]);
    }));
}

/// The holder of the other name reserves only that name.
#[test]
fn standby_of_another_name_does_not_win_name_that_is_held_on_new_server() {
    assert_no_overlap(&run_checked(async |world| {
        let_voters_join(world).await;
        world.start(2, async |process| {
            let _other = connect(&process).lock("other").take().await.unwrap();
            sleep(NEVER).await;
        });
        sleep(SECOND).await;
        let waiting = world.start(0, async |process| {
            let voters = connect(&process);
            let mut standby = Election::builder("other").start(&voters).unwrap();
            assert!(timeout(3 * TTL, standby.campaign()).await.is_err());
            let mut election = Election::builder(NAME).start(&voters).unwrap();
            work(&process, &election.campaign().await.unwrap(), SECOND).await;
        });
        sleep(SECOND).await;
        move_address(world, None, NEVER);
        world.start(1, async |process| hold_lock(&process, &connect(&process), 3 * TTL).await);
        waiting.ended.cancelled().await;
        assert_eq!(holders(world), [1, 0]);
    }));
}

/// The process checks all the time for its other name, so only the reservation finds the rival.
#[test]
fn client_that_knows_of_move_does_not_get_lock_that_is_held_on_new_server() {
    assert_no_overlap(&run_checked(async |world| {
        let_voters_join(world).await;
        let busy = world.start(0, async |process| {
            let voters = connect(&process);
            let _other = voters.lock("other").take().await.unwrap();
            sleep(3 * TTL).await;
            hold_lock(&process, &voters, SECOND).await;
        });
        sleep(SECOND).await;
        move_address(world, None, NEVER);
        world.start(1, async |process| hold_lock(&process, &connect(&process), 3 * TTL).await);
        busy.ended.cancelled().await;
        assert_eq!(holders(world), [1, 0]);
    }));
}

#[test]
fn short_locks_move_to_new_server_after_minute() {
    assert_no_overlap(&run_checked(async |world| {
        let_voters_join(world).await;
        world.start(0, take_short_locks);
        sleep(TTL).await;
        move_address(world, None, NEVER);
        sleep(TTL * 3 / 5).await;
        world.start(1, take_short_locks);
        sleep(MINUTE + 4 * TTL).await;
        assert!(holders(world).contains(&1));
    }));
}

/// The holder follows only to a server with a floor, which nobody but the jobs can give it.
#[test]
fn jobs_on_new_server_let_short_locks_follow() {
    run_with_voters(1, async |world| {
        world.network.set_one_way_ms(5);
        let_voters_join(world).await;
        world.start(0, take_short_locks);
        sleep(TTL).await;
        move_address(world, None, NEVER);
        sleep(TTL).await;
        let mut obstacles = Vec::new();
        for number in 0..20 {
            let job = Job { number, duration: SECOND, uid: None };
            obstacles.push(result_of(world, 1, |process| exec_once(process, job)).await);
            sleep(TTL / 2).await;
            if obstacles.last() != Some(&Some(NotElectedReason::Reserved)) {
                break;
            }
        }
        assert!((2..20).contains(&obstacles.len()), "{obstacles:?}");
    });
}

#[test]
fn holder_stays_if_only_another_election_uses_new_server() {
    assert_no_loss(&run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        move_address(world, None, NEVER);
        world.start(2, async |process| {
            let mut election = Election::builder("other").start(&connect(&process)).unwrap();
            let _leadership = election.campaign().await.unwrap();
            sleep(NEVER).await;
        });
        sleep(MINUTE + 3 * TTL).await;
    }));
}

#[test]
fn holder_stays_after_brief_wrong_answer() {
    let history = run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        move_address(world, None, TTL / 2);
        candidate(world, 2);
        sleep(MINUTE + 4 * TTL).await;
        assert_eq!(holders(world), [0]);
    });
    assert_no_loss(&history);
}

#[test]
fn election_with_second_address_goes_on_when_another_one_follows() {
    let history = run_checked(async |world| {
        leader_and_standbys(world, 0).await;
        let other = async |process: Arc<Process>| {
            let mut election = Election::builder("other").start(&connect(&process)).unwrap();
            loop {
                election.campaign().await.unwrap().wait().await;
            }
        };
        world.start(1, other);
        sleep(SECOND).await;
        move_address(world, 1, NEVER);
        move_address(world, 2, NEVER);
        world.start(2, other);
        sleep(MINUTE + 3 * TTL).await;
    });
    assert_no_loss(&history);
}

#[test]
fn stop_of_old_server_ends_wait_for_handover() {
    assert_no_overlap(&run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        promote_replica(world);
        move_address(world, None, NEVER);
        candidate(world, 2);
        sleep(2 * TTL).await;
        Fault::OldServerStop(0).inject(world, NEVER);
        sleep(TTL + SECOND).await;
        assert_eq!((holders(world).len(), workers(world)), (2, 1));
    }));
}

/// Seed 17994060030032. Versions begin anew after a recovery, so one renewal looks like the copied record.
#[test]
fn lease_recovered_on_copy_is_valid_at_version_of_copied_record() {
    let history = run_checked(async |world| {
        leader_and_standbys(world, 0).await;
        restart_empty(world, 0);
        sleep(TTL).await;
        promote_replica(world);
        move_address(world, None, NEVER);
        Fault::VoterRestart(0, RestartData::Kept).inject(world, 100 * MS);
        sleep(2 * TTL).await;
    });
    assert_no_loss(&history);
}
