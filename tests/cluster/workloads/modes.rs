//! The two ways in which the charts run Quorate: as the parent of the work, and next to it.

use quorate_testkit::candidate::{boot_time, since};
use serde_json::Value;

use super::work::{WorkerFixture, with_voters};
use crate::harness::kubernetes::{
    TEST_TIMEOUT, TestNamespace, combined_output, eventually, is_ready, name, repo_root,
};
use crate::harness::release::{HELMS, Release, VALUES};
use crate::harness::watch::CANDIDATES;

#[test]
#[ignore = "tier 3"]
fn rollout_stops_old_work_before_starting_new() {
    let values = format!("--values={}", repo_root().join("tests/cluster/manifests/wrapped.yaml").display());
    let fixture = WorkerFixture::of("wrapped", |namespace| {
        Release::of(namespace, HELMS[0]).install_chart(&repo_root().join("charts/quorate"), &[&values]);
    });
    let former = fixture.last().unwrap();
    let asked = boot_time();
    fixture.namespace.kubectl_stdout(&["rollout", "restart", "deployment/elector-quorate"]);
    fixture.namespace.kubectl_stdout(&["rollout", "status", "deployment/elector-quorate", "--timeout=5m"]);
    println!("measured: rollout of the chart's mode exec: {:.1?}", since(asked));
    let now = || fixture.namespace.pods(CANDIDATES).iter().map(name).collect::<Vec<_>>();
    eventually("one of the new ones acts", TEST_TIMEOUT, || {
        fixture.last().is_some_and(|record| record.pod != former.pod && now().contains(&record.pod))
    });
    assert_eq!(fixture.stale_records(), []);
}

/// By default the Service leads to any candidate, whose claim to lead is only about itself.
#[test]
#[ignore = "tier 3"]
fn candidate_service_reports_leader() {
    let namespace = TestNamespace::new("asks");
    let release = Release::install(&namespace, HELMS[0], &[]);
    let send_request =
        r"exec 3<>/dev/tcp/elector-quorate/9797; printf 'GET /leaderz?forMs=0 HTTP/1.0\r\n\r\n' >&3; cat <&3";
    for _ in 0..10 {
        eventually("the response names the leader", TEST_TIMEOUT, || {
            let asked = ["exec", "elector-quorate-voter-0", "--", "bash", "-c", send_request];
            let reported = combined_output(&namespace.kubectl(&asked).output().unwrap());
            release.leader().is_some_and(|leader| reported.contains(&format!("the leader is {leader}")))
        });
    }
}

#[test]
#[ignore = "tier 3"]
fn failing_command_keeps_pods_unready_and_fails_install() {
    let namespace = with_voters("fails");
    let release = Release::of(&namespace, HELMS[0]);
    let values = format!("--values={}", repo_root().join("tests/cluster/manifests/wrapped.yaml").display());
    let chart = repo_root().join("charts/quorate");
    let chart = chart.to_str().unwrap();
    let crashes = "--set=work.command={sh,-c,exit 3}";
    let reported =
        release.helm_error(&["install", "elector", chart, &values, crashes, "--wait", "--timeout=30s"]);
    assert!(reported.contains("deadline exceeded"), "{reported}");
    let was_restarted =
        |pod: &Value| pod["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"] == 3;
    eventually(
        "each container was restarted with the command's code, and none is Ready",
        TEST_TIMEOUT,
        || {
            let pods = release.candidates();
            pods.len() == 3 && pods.iter().all(|pod| !is_ready(pod) && was_restarted(pod))
        },
    );
    let reported = release.upgrade_error(&["--wait", "--timeout=20s"]);
    assert!(reported.contains("deadline exceeded"), "{reported}");
    eventually("a container waits for its next start", TEST_TIMEOUT, || {
        let waits = |pod: &Value| {
            pod["status"]["containerStatuses"][0]["state"]["waiting"]["reason"] == "CrashLoopBackOff"
        };
        release.candidates().iter().any(waits)
    });
}

/// One replica is the hardest case: the chart's strategy has to keep the only good pod.
#[test]
#[ignore = "tier 3"]
fn crashing_upgrade_fails_and_old_pod_keeps_working() {
    let values = format!("--values={}", repo_root().join("tests/cluster/manifests/wrapped.yaml").display());
    let line =
        r#"while :; do redis-cli -h sink rpush acts \"$QUORATE_TERM $HOSTNAME acts\"; sleep 0.5; done"#;
    let command = format!(r#"--set-json=work.command=["sh", "-c", "{line}"]"#);
    let fixture = WorkerFixture::of("broken", |namespace| {
        let values = [values.as_str(), &command, "--set=replicas=1"];
        Release::of(namespace, HELMS[0]).install_chart(&repo_root().join("charts/quorate"), &values);
    });
    let pods = || fixture.namespace.pods(CANDIDATES);
    let good = fixture.last().unwrap();
    for helm in HELMS {
        let crashes = format!("--set=work.command={{sh,-c,echo {helm}; exit 3}}");
        let release = Release::of(&fixture.namespace, helm);
        let before = fixture.last().unwrap();
        let reported = release.upgrade_error(&[&crashes, "--wait", "--timeout=20s"]);
        assert!(reported.contains("deadline exceeded"), "{reported}");
        eventually("the trial has failed, and the old pod works again", TEST_TIMEOUT, || {
            fixture.last().is_some_and(|record| record.term > before.term)
                && pods().iter().any(|pod| {
                    pod["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"] == 3
                })
        });
        release.helm(&["rollback", "elector", "1", "--wait", "--timeout=5m"]);
        eventually(
            "only the old pod is left, and Ready",
            TEST_TIMEOUT,
            || matches!(&pods()[..], [pod] if name(pod) == good.pod && is_ready(pod)),
        );
    }
    assert_eq!((fixture.last().unwrap().pod, fixture.stale_records()), (good.pod, Vec::new()));
}

/// A probe that times out is killed, and its children become orphans.
#[test]
#[ignore = "tier 3"]
fn voter_pod_reaps_orphans() {
    let namespace = TestNamespace::new("orphans");
    let values = [&VALUES[..], &["--set=replicas=0"]].concat();
    Release::of(&namespace, HELMS[1]).install_chart(&repo_root().join("charts/quorate"), &values);
    let run =
        |line: &str| namespace.kubectl_stdout(&["exec", "elector-quorate-voter-0", "--", "sh", "-c", line]);
    let orphan = run("sleep 1 >/dev/null 2>&1 & echo $!");
    let state = format!("cat /proc/{}/stat 2>/dev/null || echo gone", orphan.trim());
    eventually("it is reaped", TEST_TIMEOUT, || run(&state).trim() == "gone");
}
