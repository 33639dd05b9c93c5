//! `helm install` and what follows, with Helm 3 and 4.

use std::time::Duration;

use super::kubernetes::{Space, TEST_TIMEOUT, eventually, is_ready, name, package};
use super::release::{HELMS, Release, VALUES};
use super::watch::Watch;

/// Long enough for a second leader to show.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Helm 3 already returns when all but `maxUnavailable` of them are.
fn all_are_ready(release: &Release) {
    eventually("three candidates, all Ready", TEST_TIMEOUT, || {
        let candidates = release.candidates();
        candidates.len() == 3 && candidates.iter().all(is_ready)
    });
}

#[test]
fn it_is_installed_tested_upgraded_rolled_back_and_removed() {
    for helm in HELMS {
        let space = Space::new(helm);
        let release = Release::install(&space, helm, &[]);
        all_are_ready(&release);
        let watch = Watch::over(&space);
        std::thread::sleep(POLL_INTERVAL);
        watch.end().was_only_handed_over(0..=0);

        release.helm(&["test", "elector", "--logs", "--timeout=5m"]);

        let watch = Watch::over(&space);
        release.upgrade("log.level=debug");
        all_are_ready(&release);
        release.helm(&["rollback", "elector", "1", "--wait", "--timeout=5m"]);
        let watched = watch.end();
        println!(
            "measured: without a leader, upgrade and rollback: {:.0?} at most",
            watched.longest_without()
        );
        watched.was_only_handed_over(1..=6);

        release.helm(&["uninstall", "elector", "--wait", "--timeout=5m"]);
        // Helm 3 does not wait for Pods that are on their way out. The Secret with the voters' password stays, and the Pod of the
        // test, whose log Helm 3 reads after its end.
        let left = || {
            let what = ["all,configmaps,secrets", "--selector", "app.kubernetes.io/instance=elector"];
            let left = space.get(&what);
            left["items"].as_array().unwrap().iter().map(name).collect::<Vec<_>>()
        };
        let stays = ["elector-quorate-check", "elector-quorate-voters"];
        eventually("all is gone but the Secret and the test", TEST_TIMEOUT, || left() == stays);
    }
}

/// With the ttl everything restarts: the candidates, and the voters, whose probe knows it.
#[test]
fn other_timings_fewer_candidates_and_a_new_password_only_hand_over() {
    let space = Space::new("upgrade");
    let release = Release::install(&space, HELMS[1], &[]);
    let password = || space.get(&["secret", "elector-quorate-voters"])["data"]["password"].clone();
    let first = password();
    let watched = |changes: &[&str]| {
        let watch = Watch::over(&space);
        eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());
        for change in changes {
            release.upgrade(change);
            space.said(&["rollout", "status", "statefulset/elector-quorate-voter", "--timeout=5m"]);
        }
        watch.end()
    };
    let both = watched(&["timing.ttl=8s", "replicas=2"]);
    println!("measured: without a leader, ttl and replicas: {:.0?} at most", both.longest_without());
    both.was_only_handed_over(1..=4);
    assert_eq!(release.candidates().len(), 2);
    watched(&["bundledVoters.passwordRotation=1"]).was_only_handed_over(0..=0);
    assert_ne!(password(), first);
    let reported = release.failed(&["--set=bundledVoters.replicas=5"]);
    assert!(reported.contains("votersChanged=iStoppedEverything"), "{reported}");
}

/// The `StatefulSet` replaces the second voter only when the first new one is Ready, which no quorum can let in yet.
#[test]
fn a_first_installation_with_a_wrong_image_of_the_voters_is_repaired_by_an_upgrade() {
    let space = Space::new("repaired");
    let release = Release::of(&space, HELMS[0]);
    let chart = package().join("charts/quorate");
    let wrong = ["install", "elector", chart.to_str().unwrap(), "--set-string=bundledVoters.image.tag=none"];
    release.helm(&[&wrong, &VALUES[..2], &VALUES[3..]].concat());
    eventually("the image is not found", TEST_TIMEOUT, || {
        let voters = space.pods("app.kubernetes.io/component=voter");
        voters.len() == 3 && voters.iter().all(|pod| pod.to_string().contains("ImagePull"))
    });
    release.become_version(&chart, "");
    eventually("a leader", TEST_TIMEOUT, || release.leader().is_some());
}
