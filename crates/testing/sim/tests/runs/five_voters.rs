//! Failures of other Redlock libraries, on their usual five voters.
//! `tests/processes/faults/redlock_failures.rs` lists them all.

use super::*;

fn run_on_five_voters(script: impl AsyncFnOnce(&Arc<World>)) {
    assert_no_loss(&run_with_voters(5, script));
}

/// Stops the leader `count` times, and starts its host's next candidate. Returns the longest time without a
/// leader.
async fn max_handover(world: &Arc<World>, count: usize) -> Duration {
    for _ in 0..count {
        let leader = *holders(world).last().unwrap();
        Fault::Shutdown(leader).inject(world, MS);
        sleep(SECOND).await;
        candidate(world, leader);
        sleep(SECOND).await;
    }
    let history = world.history();
    assert_eq!(history.tenures.len(), count + 1);
    history.tenures.windows(2).map(|pair| pair[1].span.start.saturating_sub(pair[0].span.end)).max().unwrap()
}

/// A split vote waits out the ttl: with node-redlock 12 of 120 rounds took over 1 s at ttl 3 s.
#[test]
fn contended_handovers_never_wait_for_ttl() {
    run_on_five_voters(async |world| {
        leader_and_standbys(world, 3).await;
        let longest = max_handover(world, 10).await;
        assert!(longest < SECOND / 2, "{longest:?}");
    });
}

/// One hung voter slows every operation: 501 ms with rslock, 5 s with redlock-universal, for ever with
/// redlock-py.
#[test]
fn hung_voter_does_not_delay_elections() {
    run_on_five_voters(async |world| {
        leader_and_standbys(world, 1).await;
        break_links(world, links(None, 4), LinkFault::RequestsHeld, NEVER);
        let longest = max_handover(world, 5).await;
        assert!(longest < 100 * MS, "{longest:?}");
    });
}

/// An unconditional write lets two win: kube-leader-election (Rust).
#[test]
fn simultaneous_candidates_elect_exactly_one_leader() {
    run_on_five_voters(async |world| {
        let_voters_join(world).await;
        for host in 0..4 {
            candidate(world, host);
        }
        sleep(TTL).await;
        assert_eq!(holders(world).len(), 1);
    });
}

/// redsync with go-redis's 5 s read timeout and redlock-universal lose a lease that is being renewed.
#[test]
fn frozen_voter_does_not_delay_renewals() {
    run_on_five_voters(async |world| {
        result_of(world, 0, async |process| {
            let (election, leadership) = elect_leader(&process).await;
            sleep(3 * SECOND).await;
            break_links(&process.world, links(None, 0), LinkFault::RequestsHeld, 2 * TTL);
            for _ in 0..200 {
                sleep(100 * MS).await;
                assert!(leadership.remaining() > TTL * 3 / 4, "a renewal has waited for it");
            }
            sleep(3 * SECOND).await;
            assert_eq!(election.status().voters_held, 5);
        })
        .await;
    });
}

/// rslock deletes its own lease at a 600 ms blip with 8.6 s left; cert-manager#7082, client-go#879 and
/// Kong#3124 let a renewal error kill a healthy leader.
#[test]
fn brief_majority_stall_keeps_leader_and_lease() {
    run_on_five_voters(async |world| {
        leader_and_standbys(world, 1).await;
        world.network.next_request(links(0, None), "confirm").await;
        for voter in 0..3 {
            break_links(world, links(None, voter), LinkFault::RequestsHeld, 600 * MS);
        }
        sleep(TTL).await;
        assert_eq!(holders(world), [0]);
        assert!((0..5).all(|voter| has_lease_key(world, voter)));
    });
}

/// Renewal busy-loops: 17,705 scripts per server in 3 s at ttl 1.2 s with redlock-universal.
#[test]
fn renewal_and_poll_rates_match_configuration() {
    run_on_five_voters(async |world| {
        leader_and_standbys(world, 1).await;
        let count = async |operation| {
            let mut sent = 0;
            let counting = async {
                loop {
                    world.network.next_request(links(None, 0), operation).await;
                    sent += 1;
                }
            };
            timeout(TTL, counting).await.unwrap_err();
            sent
        };
        // Each candidate polls at most twenty times in a ttl, and the leader renews five times.
        let (polls, renewals) = tokio::join!(count("observe"), count("confirm"));
        assert!((20..=42).contains(&polls) && (4..=6).contains(&renewals), "{polls}, {renewals}");
    });
}
