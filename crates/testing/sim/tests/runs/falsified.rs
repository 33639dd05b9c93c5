//! Bugs that no voter's script can have: one fact of a sound history is changed, and an oracle has to notice.

use quorate_sim::history::Sample;
use quorate_sim::oracles::{Oracle, Verdict};
use quorate_sim::workloads::programs;

use super::*;

/// The leader on host 0 is cut off, and host 1 takes over.
fn failover() -> History {
    let history = run(async |world| {
        world.start(0, |process| programs::exec(process, 0, programs::Client::None));
        sleep(VOTER_JOIN_TIME).await;
        world.start(1, |process| programs::sidecar(process, 0, true));
        break_links(world, links(0, None), LinkFault::Partition, NEVER);
        sleep(TTL + 2 * SECOND).await;
        assert_eq!(holders(world), [0, 1]);
    });
    let verdict = Verdict::of(&history);
    assert!(verdict.violations.is_empty(), "{verdict:?}");
    history
}

fn violation(oracle: Oracle, sound: &History, falsify: impl FnOnce(&mut History)) -> Option<String> {
    let mut history = sound.clone();
    falsify(&mut history);
    Verdict::of(&history).violations.remove(&oracle)
}

#[test]
fn oracle_detects_work_overlapping_next_holder() {
    let sound = failover();
    let late = sound.tenures[1].span.start + MS;
    assert!(violation(Oracle::OneHolder, &sound, |history| history.tenures[0].span.end = late).is_some());
    assert!(
        violation(Oracle::OneHolder, &sound, |history| history.tenures[0].last_act = Some(late)).is_some()
    );
}

#[test]
fn oracle_detects_false_http_responses() {
    type Lie = fn(&mut Sample);
    let sound = failover();
    let lost = sound.tenures[0].span.end;
    let won = sound.tenures[1].span.start;
    let rows: [(usize, Duration, Lie, &str); 10] = [
        (0, won, |sample| sample.is_leader_metric = true, "a second leader"),
        (0, won, |sample| sample.is_leaderz_ok = true, "a second leader"),
        (0, won, |sample| sample.is_ready[0] = true, "a second leader"),
        (0, won, |sample| sample.is_ready[1] = true, "a second leader"),
        (0, lost, |sample| sample.validity = TTL, "more than the voters"),
        (0, Duration::ZERO, |sample| sample.is_leader_metric = true, "more than the voters"),
        (1, won, |sample| sample.is_leader_metric = false, "the leader is shown as a standby"),
        (1, won, |sample| sample.is_leaderz_ok = false, "the leader is shown as a standby"),
        (1, won, |sample| sample.is_ready[1] = false, "not ready although"),
        (1, won, |sample| sample.term = Some(1), "not the leader's term"),
    ];
    for (host, after, lie, expected) in rows {
        let found = violation(Oracle::Shown, &sound, |history| {
            lie(history.samples.iter_mut().find(|sample| sample.host == host && sample.at > after).unwrap());
        });
        assert!(found.as_ref().is_some_and(|found| found.starts_with(expected)), "{expected}: {found:?}");
    }
}
