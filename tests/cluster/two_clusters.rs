//! One election over two clusters, with voters outside of both.

use std::time::Duration;

use quorate_testkit::candidate::{LETTERS, Voters, boot, since};
use quorate_testkit::tunnel::Tunnel;

use super::gates::routed;
use super::kubernetes::{Space, TEST_TIMEOUT, eventually};
use super::onlookers::Onlookers;
use super::ours::{Ours, SecondCluster};
use super::release::{HELMS, Release};
use super::watch::CANDIDATES;

/// Of the preset `fast`.
const TTL: Duration = Duration::from_secs(5);

/// A cluster whose nodes nobody reaches, until the end of the test at the latest.
struct CutOff<'a>(&'a Ours);

impl<'a> CutOff<'a> {
    fn new(ours: &'a Ours) -> Self {
        let cut_off = Self(ours);
        for node in ["1", "2"] {
            ours.run(&["cut", node]);
        }
        cut_off
    }
}

impl Drop for CutOff<'_> {
    fn drop(&mut self) {
        for node in ["1", "2"] {
            let _ = self.0.script(&["repair", node]).output();
        }
    }
}

/// Candidates over voters outside, with a Service that leads to the leader.
fn install<'a>(space: &'a Space, voters: &[Tunnel]) -> Release<'a> {
    let mut values = vec![
        "--set=election=orders,timing.preset=fast,timing.voterTimeout=1s,replicas=2".to_owned(),
        "--set=gates.endpointSlice.enabled=true".to_owned(),
    ];
    for (number, (name, Tunnel { address, .. })) in LETTERS.into_iter().zip(voters).enumerate() {
        values.push(format!("--set=voters[{number}].name={name},voters[{number}].url=redis://{address}"));
    }
    Release::over(space, HELMS[1], &values.iter().map(String::as_str).collect::<Vec<_>>())
}

#[test]
fn the_passive_cluster_takes_over_when_the_active_one_is_cut_off_and_its_service_follows() {
    let Some(second_cluster) = SecondCluster::or_not_tested("one election over two clusters") else { return };
    let active = Ours::or_not_tested("one election over two clusters").unwrap();
    let passive = &second_cluster.0;
    passive.run(&["up"]);
    let voters = Voters::experienced(3, TTL);
    let spaces = [&active, passive].map(|cluster| Space::of(cluster.kubeconfig(), "two"));
    let ways = [&active, passive]
        .map(|cluster| voters.servers.iter().map(|server| cluster.reach(server.port())).collect::<Vec<_>>());
    let first = install(&spaces[0], &ways[0]);
    let former = first.await_leader();
    eventually("its Service leads to it", TEST_TIMEOUT, || routed_pods(&spaces[0]) == [former.clone()]);
    let second = install(&spaces[1], &ways[1]);
    assert_eq!(second.await_leader(), former, "a second cluster takes nothing from the first");
    assert!(routed_pods(&spaces[1]).is_empty());

    let onlookers = Onlookers::over(&[(&active, &spaces[0]), (passive, &spaces[1])], CANDIDATES);
    eventually("they see who leads", TEST_TIMEOUT, || onlookers.newest().is_some());
    let term = onlookers.newest().unwrap().term;
    let begun = boot();
    let cut_off = CutOff::new(&active);
    eventually("somebody leads in the other cluster", TEST_TIMEOUT, || {
        onlookers.newest().unwrap().term > term
    });
    let next = onlookers.newest().unwrap().pod;
    println!("measured: active cluster cut off: the passive one led after {:.1?}", since(begun));
    eventually("its Service leads there", TEST_TIMEOUT, || routed_pods(&spaces[1]) == [next.clone()]);
    drop(cut_off);
    eventually("the one that was cut off leads nowhere", TEST_TIMEOUT, || routed_pods(&spaces[0]).is_empty());
    assert_eq!(second.await_leader(), next, "a cluster that comes back takes nothing");
    let pods: Vec<_> = onlookers.end().into_iter().map(|leadership| leadership.pod).collect();
    assert_eq!(pods, [former, next]);
}

fn routed_pods(space: &Space) -> Vec<String> {
    routed(space).into_iter().map(|(pod, _)| pod).collect()
}
