//! Each condition under which a process follows a moved address, or stays.

use quorate_proto::ResetPolicy;

use super::*;

#[test]
fn successor_does_not_take_copied_lease_for_live_holder() {
    let history = run_checked(async |world| {
        world.trust_servers(TrustServers::Data);
        let leader = leader_and_standbys(world, 1).await;
        sleep(TTL).await;
        // The leader has no time for another check.
        world.network.next_request(links(0, 0), "confirm").await;
        sleep(600 * MS).await;
        promote_replica(world);
        move_address(world, 1, NEVER);
        leader.shutdown.cancel();
        sleep(SECOND).await;
        // A late standby, which would win if the successor left.
        candidate(world, 2);
        sleep(3 * TTL).await;
        assert_eq!(holders(world), [0, 1]);
    });
    assert_no_loss(&history);
}

#[test]
fn standby_does_not_lead_while_holder_renews_on_trusted_copy() {
    assert_no_overlap(&run_checked(async |world| {
        world.trust_servers(TrustServers::Data);
        leader_and_standbys(world, 1).await;
        sleep(500 * MS).await;
        promote_replica(world);
        move_address(world, None, NEVER);
        break_links(world, links(0, 0), LinkFault::Reset, MS);
        sleep(4 * TTL).await;
        assert_eq!(workers(world), 1);
    }));
}

/// Seed 17994071000117. The follower has seen later versions on the old server, so the copy begins a new memory.
#[test]
fn follower_that_resets_fully_trusted_copy_waits_for_its_holder() {
    let history = run_checked(async |world| {
        world.trust_servers(TrustServers::All);
        leader_and_standbys(world, 0).await;
        promote_replica(world);
        candidate(world, 1);
        sleep(4 * TTL).await;
        Fault::Stall(1).inject(world, 2 * TTL);
        Fault::Shutdown(0).inject(world, MS);
        sleep(SECOND).await;
        move_address(world, None, NEVER);
        candidate(world, 2);
        sleep(4 * TTL).await;
        assert_eq!(workers(world), 1);
    });
    assert_no_overlap(&history);
}

#[test]
fn minute_begins_anew_when_check_finds_old_server() {
    assert_no_loss(&run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        move_address(world, None, 4 * TTL);
        candidate(world, 2);
        sleep(5 * TTL).await;
        move_address(world, None, 4 * TTL);
        sleep(5 * TTL).await;
        assert_eq!(holders(world), [0]);
    }));
}

#[test]
fn holder_stays_if_its_checks_have_failed_since_move_was_undone() {
    assert_no_loss(&run_checked(async |world| {
        leader_and_standbys(world, 1).await;
        move_address(world, None, MINUTE + TTL);
        move_address(world, 2, NEVER);
        sleep(MINUTE + TTL).await;
        break_links(world, links(0, 0), LinkFault::Full, NEVER);
        sleep(TTL + SECOND).await;
        candidate(world, 2);
        sleep(3 * TTL).await;
        assert_eq!(holders(world), [0]);
    }));
}

#[test]
fn candidate_that_would_halt_does_not_follow_to_server_without_floor() {
    run_checked(async |world| {
        world.start(0, async |process| {
            let builder = Election::builder(NAME).on_epoch_reset(ResetPolicy::Halt);
            let mut election = builder.start(&connect(&process)).unwrap();
            loop {
                let leadership = election.campaign().await.unwrap();
                work(&process, &leadership, MINUTE + 2 * TTL).await;
                leadership.resign().await;
            }
        });
        sleep(VOTER_JOIN_TIME).await;
        move_address(world, None, NEVER);
        sleep(MINUTE + 5 * TTL).await;
        assert_eq!((holders(world), workers(world)), (vec![0, 0], 1));
    });
}

#[test]
fn holder_follows_to_older_data_only_after_ten_minutes() {
    assert_no_overlap(&run_checked(async |world| {
        let_voters_join(world).await;
        move_address(world, None, 2 * TTL);
        leader_and_standbys(world, 0).await;
        sleep(TTL).await;
        candidate(world, 1);
        sleep(9 * MINUTE).await;
        assert_eq!((holders(world), workers(world)), (vec![0], 1));
        sleep(MINUTE + 2 * TTL).await;
        assert_eq!((holders(world).len(), workers(world)), (2, 1));
    }));
}

#[test]
fn release_on_new_server_deletes_reservation() {
    run_checked(async |world| {
        leader_and_standbys(world, 0).await;
        move_address(world, None, NEVER);
        sleep(3 * TTL).await;
        let_voters_join(world).await;
        candidate(world, 1);
        while workers(world) == 1 {
            sleep(100 * MS).await;
        }
        sleep(2 * SECOND).await;
        assert_eq!((holders(world).len(), workers(world)), (2, 1));
    });
}
