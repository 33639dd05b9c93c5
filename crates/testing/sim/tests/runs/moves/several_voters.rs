//! The address of one of several voters moves, and the other voters remember the new server.

use super::*;

/// Host 0 stays with the old server and is near voter 1. Host 1 gets the new one and is near the last voter.
fn split_hosts(world: &Arc<World>, voters: usize) {
    move_address(world, 1, NEVER);
    for voter in 1..voters {
        let far_host = usize::from(voter <= voters / 2);
        break_links(world, links(far_host, voter), LinkFault::Slow(15 * MS), NEVER);
    }
}

fn assert_one_holder_with_growing_terms(history: &History) {
    assert_no_overlap(history);
    assert!(history.tenures.is_sorted_by(|one, next| one.term < next.term), "{:#?}", history.tenures);
}

#[test]
fn standbys_on_different_servers_elect_one_successor() {
    for (voters, is_copy) in [(3, false), (3, true), (5, false)] {
        assert_one_holder_with_growing_terms(&run_checked_with_voters(voters, async |world| {
            candidate(world, 2);
            sleep(VOTER_JOIN_TIME).await;
            if is_copy {
                promote_replica(world);
            }
            split_hosts(world, voters);
            candidate(world, 0);
            candidate(world, 1);
            sleep(2 * TTL).await;
            Fault::Shutdown(2).inject(world, MS);
            sleep(TTL).await;
            assert_eq!((holders(world).len(), workers(world)), (2, 1));
        }));
    }
}

#[test]
fn locks_exclude_each_other_while_addresses_differ_for_five_minutes() {
    let history = run_checked_with_voters(3, async |world| {
        let_voters_join(world).await;
        world.start(0, take_short_locks);
        sleep(TTL).await;
        split_hosts(world, 3);
        world.start(1, take_short_locks);
        sleep(5 * MINUTE).await;
    });
    assert_one_holder_with_growing_terms(&history);
    assert!((0..2).all(|host| history.tenures.iter().filter(|tenure| tenure.host == host).count() > 20));
}

/// The new servers are a majority. The third voter's sighting makes the holder check at once, and reserve in time.
#[test]
fn holder_learns_from_third_voter_that_two_have_moved() {
    assert_no_overlap(&run_checked_with_voters(3, async |world| {
        leader_and_standbys(world, 0).await;
        for voter in 0..2 {
            Fault::AddressMove(links(None, voter)).inject(world, NEVER);
        }
        candidate(world, 1);
        sleep(MINUTE + 4 * TTL).await;
        assert_eq!(workers(world), 1);
    }));
}

/// No process lives for long enough to check an address.
#[test]
fn brief_jobs_on_different_servers_exclude_each_other() {
    let job = async |process: Arc<Process>| {
        if let Ok(lock) = connect(&process).lock(NAME).try_take().await {
            work(&process, &lock.leadership(), SECOND).await;
            lock.release().await;
        }
    };
    let history = run_checked_with_voters(3, async |world| {
        let_voters_join(world).await;
        split_hosts(world, 3);
        for _ in 0..20 {
            world.start(0, job);
            world.start(1, job);
            sleep(2 * SECOND).await;
        }
    });
    assert_one_holder_with_growing_terms(&history);
    assert!(history.tenures.len() >= 15, "{:#?}", history.tenures);
}
