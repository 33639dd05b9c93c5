//! Each oracle catches a planted bug, and is silent in the same run without it.

use quorate_sim::oracles::{Oracle, Verdict};
use quorate_sim::workloads::rollouts::{Behavior, Strategy};
use tokio::sync::watch;

use super::crash_release::{kill_and_restart, start_containers};
use super::rollouts::{CRASHES, GOOD, install_deployment};
use super::*;

/// A text in the voters' scripts, and what replaces it.
type Bug = (&'static str, &'static str);

const HOST_1_IS_REFUSED: Bug = ("elseif key == 'foreign' or", "elseif string.find(who, 'host%-1') or");
pub const RENEWS_NOTHING: Bug =
    ("renew(request, record, key, ballot, ttl)\n  return 'confirmed", "return 'confirmed");
const RELEASES_NOTHING: Bug =
    ("local is_held = record.holder == ballot and not record.released", "local is_held = false");

fn assert_caught(oracle: Oracle, (text, replacement): Bug, script: impl AsyncFn(&Arc<World>) + Copy) {
    assert_fails_only_with_bug(oracle, |has_bug| {
        run(async |world| {
            if has_bug {
                world.plant_bug(text, replacement);
            }
            script(world).await;
        })
    });
}

pub fn assert_fails_only_with_bug(oracle: Oracle, history: impl Fn(bool) -> History) {
    let sound = Verdict::of(&history(false));
    assert!(sound.violations.is_empty() && sound.applied.contains_key(&oracle), "{sound:?}");
    let broken = Verdict::of(&history(true));
    assert!(broken.violations.contains_key(&oracle), "{broken:?}");
}

/// This fault hits the leader, once the promise of progress applies.
async fn replace_leader(world: &Arc<World>, end: Fault) {
    leader_and_standbys(world, 1).await;
    sleep(TTL + SECOND).await;
    end.inject(world, NEVER);
    sleep(20 * SECOND).await;
}

#[test]
fn oracle_detects_overlap_from_unstored_renewal() {
    assert_caught(Oracle::OneHolder, RENEWS_NOTHING, async |world| {
        leader_and_standbys(world, 1).await;
        sleep(TTL + SECOND).await;
        Fault::Kill(0).inject(world, MS);
        sleep(TTL + SECOND).await;
    });
}

#[test]
fn oracle_detects_validity_without_stored_renewal() {
    assert_caught(Oracle::Validity, RENEWS_NOTHING, async |world| drop(leader_and_standbys(world, 0).await));
}

#[test]
fn oracle_detects_missing_release_notification() {
    let bug = ("'PUBLISH', channel, ballot", "'PUBLISH', 'nowhere', ballot");
    assert_caught(Oracle::QuickHandover, bug, async |world| {
        let leader = leader_and_standbys(world, 1).await;
        sleep(2 * SECOND).await;
        // The standby's next poll is far away.
        world.network.next_request(links(1, 0), "observe").await;
        sleep(10 * MS).await;
        leader.shutdown.cancel();
        sleep(SECOND).await;
    });
}

#[test]
fn oracle_detects_unreleased_ballot() {
    for exits in [false, true] {
        assert_caught(Oracle::Release, RELEASES_NOTHING, async |world| {
            let leader = leader_and_standbys(world, 0).await;
            if exits {
                leader.shutdown.cancel();
            } else {
                stall_majority(world, 7 * SECOND);
                sleep(7 * SECOND).await;
            }
            sleep(3 * SECOND).await;
        });
    }
}

#[test]
fn oracle_detects_spurious_command_failure() {
    let bug =
        ("if given.text ~= '' then", "if given.text ~= '' and not string.find(given.text, 'host%-1') then");
    assert_caught(Oracle::Command, bug, async |world| {
        leader_and_standbys(world, 1).await;
        sleep(2 * SECOND).await;
        time_operator_command(world, |process| operator::switch_over(process, 1)).await;
    });
}

#[test]
fn oracle_detects_crash_recorded_as_handover() {
    let bug = (
        "if given.text ~= '' then",
        r#"given.text = string.gsub(given.text, '"expiredTerm":%d+', '"afterRelease":true') if given.text ~= '' then"#,
    );
    assert_caught(Oracle::Churn, bug, async |world| {
        replace_leader(world, Fault::Kill(0)).await;
        sleep(2 * TTL).await;
    });
}

#[test]
fn oracle_detects_handover_recorded_as_loss() {
    let bug = (
        "if given.text ~= '' then",
        "given.text = string.gsub(given.text, 'resigned', 'lost') if given.text ~= '' then",
    );
    assert_caught(Oracle::Churn, bug, async |world| replace_leader(world, Fault::Shutdown(0)).await);
}

#[test]
fn oracle_detects_early_pause_expiry() {
    assert_caught(
        Oracle::Pause,
        ("now + tonumber(argument())", "now + math.min(argument(), 3000)"),
        async |world| {
            leader_and_standbys(world, 0).await;
            time_operator_command(world, |process| operator::pause(process, 6 * TTL)).await;
            sleep(TTL).await;
        },
    );
}

#[test]
fn oracle_detects_refused_renewal() {
    let bug = ("if record.holder ~= ballot or record.released then", "if record.version > 5 then");
    assert_caught(Oracle::LeaseKept, bug, async |world| {
        leader_and_standbys(world, 0).await;
        // The fault of another host excuses nothing.
        break_links(world, links(1, None), LinkFault::Partition, NEVER);
        sleep(2 * TTL).await;
    });
}

#[test]
fn oracle_detects_handover_without_release() {
    assert_caught(Oracle::Handover, RELEASES_NOTHING, async |world| {
        replace_leader(world, Fault::Shutdown(0)).await;
    });
}

#[test]
fn oracle_detects_missing_failover() {
    assert_caught(Oracle::Failover, HOST_1_IS_REFUSED, async |world| {
        replace_leader(world, Fault::Link(links(0, None), LinkFault::Reset)).await;
    });
}

#[test]
fn oracle_detects_spurious_voter_error() {
    let bug = ("local is_held = record.holder == ballot and not record.released", "error('planted', 0)");
    assert_caught(Oracle::NoBlame, bug, async |world| {
        leader_and_standbys(world, 0).await.shutdown.cancel();
        sleep(SECOND).await;
    });
}

#[test]
fn oracle_detects_ignored_switchover_target() {
    assert_caught(Oracle::Switchover, HOST_1_IS_REFUSED, async |world| {
        leader_and_standbys(world, 1).await;
        time_operator_command(world, |process| operator::switch_over(process, 1)).await;
    });
}

#[test]
fn oracle_detects_ignored_priority() {
    assert_caught(Oracle::Priority, HOST_1_IS_REFUSED, async |world| {
        let leader = leader_and_standbys(world, 0).await;
        world.start(1, |process| elections::candidate(process, 100));
        candidate(world, 2);
        sleep(16 * SECOND).await;
        leader.shutdown.cancel();
        sleep(5 * SECOND).await;
    });
}

#[test]
fn oracle_detects_member_without_shards() {
    assert_caught(Oracle::Shares, HOST_1_IS_REFUSED, async |world| {
        let names = watch::Sender::new([NAME, "second", "third", "fourth"].map(str::to_owned).to_vec());
        for host in 0..2 {
            world.start(host, |process| elections::set_member(process, 0, names.subscribe()));
        }
        sleep(45 * SECOND).await;
    });
}

#[test]
fn oracle_detects_unreleased_ballot_of_killed_container() {
    assert_caught(Oracle::CrashRelease, RELEASES_NOTHING, async |world| {
        start_containers(world, &[0]).await;
        kill_and_restart(world, 0).await;
        sleep(TTL / 2).await;
    });
}

#[test]
fn oracle_detects_lifo_queue() {
    assert_caught(
        Oracle::Order,
        ("tickets = tickets .. TICKET", "tickets = TICKET .. tickets"),
        async |world| {
            for host in 0..4 {
                world.start(host, |process| locks::worker(process, 1, 1));
            }
            sleep(5 * TTL).await;
        },
    );
}

#[test]
fn oracle_detects_leaked_lock() {
    assert_fails_only_with_bug(Oracle::NoLeftovers, |has_bug| {
        run(async |world| {
            time_operator_command(world, async move |process| {
                let lock = connect(&process).lock(NAME).identity(process.identity()).take().await.unwrap();
                let _leaked = has_bug.then_some(lock);
                locks::count_leaked_tasks(&process).await;
            })
            .await;
        })
    });
}

#[test]
#[ignore = "tier 3"]
fn oracle_detects_stuck_voter_change() {
    assert_fails_only_with_bug(Oracle::VoterChange, |has_bug| {
        World::run(0, 5, async |world| {
            world.set_voter_lists(0..3, 2..5);
            if has_bug {
                world.plant_bug(
                    "or not memory[':floor'] then\n    return 'refused",
                    "or true then\n    return 'refused",
                );
            }
            leader_and_standbys(world, 0).await;
            world.start(OPERATOR_HOST, operator::change_voters);
            sleep(4 * TTL).await;
        })
    });
}

async fn release(world: &Arc<World>, behavior: Behavior, duration: Duration) {
    let mut deployment = install_deployment(world, 1, Strategy::Default).await;
    deployment.roll_out(behavior);
    deployment.run(duration).await;
}

/// The new pod takes the leader for one of another workload, and is Ready without a trial.
#[test]
fn oracle_detects_broken_revision_ready_without_trial() {
    let bug =
        ("if given.text ~= '' then", "if given.text ~= '' and not string.find(given.text, 'pod%-0') then");
    assert_caught(Oracle::BrokenRevision, bug, async |world| release(world, CRASHES, 4 * TTL).await);
}

#[test]
fn oracle_detects_stuck_rollout() {
    let bug = (HOST_1_IS_REFUSED.0, "elseif string.find(who, 'pod%-1') or");
    assert_caught(Oracle::Rollout, bug, async |world| release(world, GOOD, 2 * TTL).await);
}

#[test]
#[should_panic = "a task has panicked"]
fn panic_in_any_task_fails_run() {
    run(async |world| {
        world.start(0, async |_| unreachable!());
        sleep(SECOND).await;
    });
}
