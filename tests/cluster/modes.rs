//! The two ways in which the charts run Quorate: as the parent of the work, and next to it.

use std::fs;
use std::process::Command;

use quorate_testkit::candidate::{boot, since};
use serde_json::Value;

use super::kubernetes::{PATIENT, Space, eventually, is_ready, name, package, said, words};
use super::release::{HELMS, Release};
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

/// Its worker asks before it acts, and says so.
#[test]
fn a_chart_of_ones_own_with_the_sidecar_rolls_out_and_leadership_goes_along() {
    let space = with_voters("beside");
    let folder = tempfile::tempdir().unwrap();
    for part in ["charts", "deploy/examples"] {
        let (from, to) = (package().join(part), folder.path().join(part));
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        said(Command::new("cp").arg("--recursive").args([&from, &to]));
    }
    let orders = folder.path().join("deploy/examples/sidecar-chart");
    let release = Release::of(&space, HELMS[1]);
    release.helm(&["dependency", "update", orders.to_str().unwrap()]);
    let mut values = vec![
        "--set=image=quorate.test/redis:7.0,quorate.auth=null".to_owned(),
        "--set=quorate.timing.preset=fast,quorate.timing.voterTimeout=1s".to_owned(),
    ];
    for (number, name) in ["a", "b", "c"].into_iter().enumerate() {
        let voter = format!("quorate.voters[{number}]");
        values.push(format!("--set={voter}.name={name},{voter}.url=redis://voter-{number}.voters:6379"));
    }
    release.install_chart(&orders, &values.iter().map(String::as_str).collect::<Vec<_>>());

    let leader = || {
        let status = ["--container=quorate", "--", "/quorate", "status", "--output=json"];
        let output =
            space.kubectl(&[&["exec", "deploy/elector-orders"][..], &status].concat()).output().unwrap();
        let status: Value = serde_json::from_slice(&output.stdout).ok()?;
        status["leader"]["identity"].as_str().map(str::to_owned)
    };
    let works = |pod: &str| space.said(&["logs", pod, "--container=orders"]).contains("leading");
    eventually("one leads and works", PATIENT, || leader().is_some_and(|it| works(&it)));
    let before = leader().unwrap();
    space.said(&["rollout", "restart", "deployment/elector-orders"]);
    space.said(&["rollout", "status", "deployment/elector-orders", "--timeout=5m"]);
    eventually("one of the new ones leads and works", PATIENT, || {
        let pods = || space.pods("app.kubernetes.io/name=orders");
        leader().is_some_and(|it| it != before && pods().iter().map(name).any(|pod| pod == it) && works(&it))
    });
}
