//! `helm install` and what follows, with Helm 3 and 4.

use std::time::Duration;

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready, name, repo_root};
use crate::harness::release::{HELMS, Release, VALUES};
use crate::harness::watch::LeaderWatch;

/// Long enough for a second leader to show.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Helm 3 already returns when all but `maxUnavailable` pods are Ready.
fn await_all_ready(release: &Release) {
    eventually("three candidates, all Ready", TEST_TIMEOUT, || {
        let candidates = release.candidates();
        candidates.len() == 3 && candidates.iter().all(is_ready)
    });
}

#[test]
#[ignore = "tier 3"]
fn chart_installs_upgrades_rolls_back_and_uninstalls() {
    for helm in HELMS {
        let namespace = TestNamespace::new(helm);
        let release = Release::install(&namespace, helm, &[]);
        await_all_ready(&release);
        let watch = LeaderWatch::over(&namespace);
        std::thread::sleep(POLL_INTERVAL);
        watch.end().assert_only_handovers(0..=0);

        release.helm(&["test", "elector", "--logs", "--timeout=5m"]);

        let watch = LeaderWatch::over(&namespace);
        release.upgrade("log.level=debug");
        await_all_ready(&release);
        release.helm(&["rollback", "elector", "1", "--wait", "--timeout=5m"]);
        let watched = watch.end();
        println!(
            "measured: without a leader, upgrade and rollback: {:.0?} at most",
            watched.max_leaderless_gap()
        );
        watched.assert_only_handovers(1..=6);

        release.helm(&["uninstall", "elector", "--wait", "--timeout=5m"]);
        // Helm 3 does not wait for Pods that are on their way out. The Secret with the voters' password stays, and the Pod of the
        // test, whose log Helm 3 reads after its end.
        let left = || {
            let what = ["all,configmaps,secrets", "--selector", "app.kubernetes.io/instance=elector"];
            let left = namespace.get(&what);
            left["items"].as_array().unwrap().iter().map(name).collect::<Vec<_>>()
        };
        let stays = ["elector-quorate-check", "elector-quorate-voters"];
        eventually("all is gone but the Secret and the test", TEST_TIMEOUT, || left() == stays);
    }
}

/// A new TTL restarts everything: the candidates, and the voters, whose probe knows it.
#[test]
#[ignore = "tier 3"]
fn changing_timings_replicas_or_password_hands_over_cleanly() {
    let namespace = TestNamespace::new("upgrade");
    let release = Release::install(&namespace, HELMS[1], &[]);
    let password = || namespace.get(&["secret", "elector-quorate-voters"])["data"]["password"].clone();
    let first = password();
    let watched = |changes: &[&str]| {
        let watch = LeaderWatch::over(&namespace);
        eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());
        for change in changes {
            release.upgrade(change);
            namespace.kubectl_stdout(&[
                "rollout",
                "status",
                "statefulset/elector-quorate-voter",
                "--timeout=5m",
            ]);
        }
        watch.end()
    };
    let both = watched(&["timing.ttl=8s", "replicas=2"]);
    println!("measured: without a leader, ttl and replicas: {:.0?} at most", both.max_leaderless_gap());
    both.assert_only_handovers(1..=4);
    assert_eq!(release.candidates().len(), 2);
    watched(&["bundledVoters.passwordRotation=1"]).assert_only_handovers(0..=0);
    assert_ne!(password(), first);
    let reported = release.upgrade_error(&["--set=bundledVoters.replicas=5"]);
    assert!(reported.contains("votersChanged=iStoppedEverything"), "{reported}");
}

/// The `StatefulSet` replaces the second voter only when the first new one is Ready, which no quorum can let in yet.
#[test]
#[ignore = "tier 3"]
fn upgrade_repairs_install_with_wrong_voter_image() {
    let namespace = TestNamespace::new("repaired");
    let release = Release::of(&namespace, HELMS[0]);
    let chart = repo_root().join("charts/quorate");
    let wrong = ["install", "elector", chart.to_str().unwrap(), "--set-string=bundledVoters.image.tag=none"];
    release.helm(&[&wrong, &VALUES[..2], &VALUES[3..]].concat());
    eventually("the image is not found", TEST_TIMEOUT, || {
        let voters = namespace.pods("app.kubernetes.io/component=voter");
        voters.len() == 3 && voters.iter().all(|pod| pod.to_string().contains("ImagePull"))
    });
    release.upgrade_to_version(&chart, "");
    eventually("a leader", TEST_TIMEOUT, || release.leader().is_some());
}
