//! The two ways in which the charts run Quorate: as the parent of the work, and next to it.

use quorate_testkit::candidate::{boot, since};
use serde_json::Value;

use super::kubernetes::{PATIENT, Space, eventually, is_ready, name, package, words};
use super::release::{HELMS, Release, VALUES};
use super::watch::CANDIDATES;
use super::work::{Team, with_voters};

#[test]
fn wrapped_work_of_an_old_pod_ends_before_that_of_a_new_one_begins() {
    let values = format!("--values={}", package().join("tests/cluster/wrapped.yaml").display());
    let team = Team::of("wrapped", |space| {
        Release::of(space, HELMS[0]).install_chart(&package().join("charts/quorate"), &[&values]);
    });
    let former = team.last().unwrap();
    let asked = boot();
    team.space.said(&["rollout", "restart", "deployment/elector-quorate"]);
    team.space.said(&["rollout", "status", "deployment/elector-quorate", "--timeout=5m"]);
    println!("measured: rollout of the chart's mode exec: {:.1?}", since(asked));
    let now = || team.space.pods(CANDIDATES).iter().map(name).collect::<Vec<_>>();
    eventually("one of the new ones acts", PATIENT, || {
        team.last().is_some_and(|act| act.pod != former.pod && now().contains(&act.pod))
    });
    assert_eq!(team.late(), []);
}

/// With the chart's defaults its Service leads to any candidate, whose yes is about itself.
#[test]
fn a_worker_that_asks_the_service_is_told_which_candidate_leads() {
    let space = Space::new("asks");
    let release = Release::install(&space, HELMS[0], &[]);
    let ask = r"exec 3<>/dev/tcp/elector-quorate/9797; printf 'GET /leaderz HTTP/1.0\r\n\r\n' >&3; cat <&3";
    for _ in 0..10 {
        eventually("the response names the leader", PATIENT, || {
            let asked = ["exec", "elector-quorate-voter-0", "--", "bash", "-c", ask];
            let told = words(&space.kubectl(&asked).output().unwrap());
            release.leader().is_some_and(|leader| told.contains(&format!("the leader is {leader}")))
        });
    }
}

#[test]
fn pods_whose_command_fails_are_not_ready_and_helm_waits_for_them_in_vain() {
    let space = with_voters("fails");
    let release = Release::of(&space, HELMS[0]);
    let values = format!("--values={}", package().join("tests/cluster/wrapped.yaml").display());
    let chart = package().join("charts/quorate");
    let chart = chart.to_str().unwrap();
    let crashes = "--set=work.command={sh,-c,exit 3}";
    let told = release.refused(&["install", "elector", chart, &values, crashes, "--wait", "--timeout=30s"]);
    assert!(told.contains("deadline exceeded"), "{told}");
    let has_failed = |pod: &Value| {
        let log = words(&space.kubectl(&["logs", &name(pod), "--container=work"]).output().unwrap());
        log.lines().any(|line| line.contains("the command failed") && line.contains(r#""code":3"#))
    };
    eventually("the command has failed in each pod, and none is Ready", PATIENT, || {
        let pods = release.candidates();
        pods.len() == 3 && pods.iter().all(|pod| !is_ready(pod) && has_failed(pod))
    });
    let told = release.failed(&["--wait", "--timeout=20s"]);
    assert!(told.contains("deadline exceeded"), "{told}");

    release.helm(&["upgrade", "elector", chart, "--reuse-values", "--set=work.options={--on-exit,exit}"]);
    eventually("a container waits for its next start", PATIENT, || {
        release.candidates().iter().any(|pod| {
            let work = &pod["status"]["containerStatuses"][0];
            work["state"]["waiting"]["reason"] == "CrashLoopBackOff"
                && work["lastState"]["terminated"]["exitCode"] == 3
        })
    });
}

/// A probe that times out is killed, and its children become orphans.
#[test]
fn orphans_in_a_voter_do_not_stay_as_zombies() {
    let space = Space::new("orphans");
    let values = [&VALUES[..], &["--set=replicas=0"]].concat();
    Release::of(&space, HELMS[1]).install_chart(&package().join("charts/quorate"), &values);
    let run = |line: &str| space.said(&["exec", "elector-quorate-voter-0", "--", "sh", "-c", line]);
    let orphan = run("sleep 1 >/dev/null 2>&1 & echo $!");
    let state = format!("cat /proc/{}/stat 2>/dev/null || echo gone", orphan.trim());
    eventually("it is reaped", PATIENT, || run(&state).trim() == "gone");
}
