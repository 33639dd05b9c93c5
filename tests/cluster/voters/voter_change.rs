//! Other voters for a release: by two upgrades while a worker runs, and by a stop and a reset.

use std::time::Duration;

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, name, repo_root};
use crate::harness::release::{HELMS, Release, VALUES};
use crate::harness::watch::LeaderWatch;
use crate::installation::documented::Terminal;
use crate::workloads::work::WorkerFixture;

/// Generous: the watch may lose 2 s with a pod that is starting. That no lease had to expire, the leaders say themselves.
const MAX_HANDOVER: Duration = Duration::from_secs(10);
const WORK: [&str; 3] = [
    "--set=mode=exec,replicas=2,work.image.repository=quorate.test/redis",
    "--set-string=work.image.tag=7.0",
    r#"--set-json=work.command=["sh", "-c", "while :; do redis-cli -h sink rpush acts \"$QUORATE_TERM $HOSTNAME acts\"; sleep 0.2; done"]"#,
];
const EXTERNAL_VOTERS: &str = r#"--set-json=voters=[{"name": "a", "url": "redis://voter-0.voters"},
    {"name": "b", "url": "redis://voter-1.voters"}, {"name": "c", "url": "redis://voter-2.voters"}]"#;

/// The list that a voter stores; empty while it restarts.
fn stored_voter_list(namespace: &TestNamespace, release: &str) -> String {
    let read =
        "redis-cli --user probe --pass \"$(cat /etc/quorate-secrets/password)\" hmget quorate:memory :voters";
    let words = ["exec", &format!("{release}-quorate-voter-0"), "--", "sh", "-c", read];
    String::from_utf8_lossy(&namespace.kubectl(&words).output().unwrap().stdout).trim().to_owned()
}

#[test]
#[ignore = "tier 3"]
fn growing_shrinking_and_replacing_voters_hands_over_cleanly() {
    let chart = repo_root().join("charts/quorate");
    let fixture = WorkerFixture::of("change", |namespace| {
        Release::of(namespace, HELMS[0]).install_chart(&chart, &[&VALUES[..], &WORK].concat());
    });
    let namespace = &fixture.namespace;
    let upgrade = |helm: &'static str, values: &[&str]| {
        let watch = LeaderWatch::over(namespace);
        eventually("the watch sees who leads", TEST_TIMEOUT, || watch.leader().is_some());
        let words = ["upgrade", "elector", chart.to_str().unwrap(), "--reuse-values"];
        Release::of(namespace, helm).helm(&[&words[..], values].concat());
        namespace.kubectl_stdout(&["rollout", "status", "deployment/elector-quorate", "--timeout=5m"]);
        eventually("a pod that stays leads and works", TEST_TIMEOUT, || {
            let leader = watch.leader().unwrap();
            Release::of(namespace, helm).candidates().iter().any(|pod| name(pod) == leader)
                && fixture.last().is_some_and(|record| record.pod == leader)
        });
        let watched = watch.end();
        println!("measured: without a leader, {}: {:.0?} at most", values[0], watched.max_leaderless_gap());
        // The rollout replaces the leader, and may replace the next one. The command costs no term.
        watched.assert_only_handovers(1..=2);
        assert!(watched.max_leaderless_gap() < MAX_HANDOVER);
    };
    let bundled = || namespace.pods("app.kubernetes.io/component=voter").len();
    let release = Release::of(namespace, HELMS[0]);

    assert!(release.upgrade_error(&["--set=bundledVoters.replicas=5"]).contains("formerReplicas=3"));
    upgrade(HELMS[0], &["--set=bundledVoters.formerReplicas=3,bundledVoters.replicas=5", "--wait"]);
    assert_eq!(stored_voter_list(namespace, "elector"), "3 voter-0,voter-1,voter-2,voter-3,voter-4");
    upgrade(HELMS[0], &["--set=bundledVoters.formerReplicas=0", "--wait"]);

    // Without --wait the hook starts while old pods lead.
    upgrade(HELMS[1], &["--set=bundledVoters.formerReplicas=5,bundledVoters.replicas=3"]);
    assert_eq!((&*stored_voter_list(namespace, "elector"), bundled()), ("5 voter-0,voter-1,voter-2", 5));
    upgrade(HELMS[1], &["--set=bundledVoters.formerReplicas=0"]);
    eventually("the retired voters are gone", TEST_TIMEOUT, || bundled() <= 3);

    // The other three are still restarting, one by one.
    upgrade(HELMS[1], &["--set=bundledVoters.formerReplicas=3,bundledVoters.enabled=false", EXTERNAL_VOTERS]);
    assert_eq!(
        namespace
            .kubectl_stdout(&["exec", "voter-0", "--", "redis-cli", "hget", "quorate:memory", ":voters"])
            .trim(),
        "7 a,b,c"
    );
    upgrade(HELMS[1], &["--set=bundledVoters.formerReplicas=0"]);
    eventually("the bundled voters are gone", TEST_TIMEOUT, || bundled() == 0);
    assert_eq!(fixture.stale_records(), []);
}

fn list_of(names: &str) -> String {
    let voter = |name| serde_json::json!({"name": name, "url": format!("redis://{name}.invalid")});
    names.chars().map(voter).collect::<serde_json::Value>().to_string()
}

/// Neither candidates nor voters run: the guard needs only the API server.
#[test]
#[ignore = "tier 3"]
fn only_rollback_to_retired_voters_is_rejected() {
    const KEEP_ALL: &str = "--history-max=0";
    let chart = repo_root().join("charts/quorate");
    for helm in HELMS {
        let namespace = TestNamespace::new(&format!("back-{helm}"));
        let release = Release::of(&namespace, helm);
        let upgrade = |former: &str, voters: &str, stage: &str| {
            let lists = format!("--set-json=formerVoters={},voters={}", list_of(former), list_of(voters));
            let values = format!(
                "--set=replicas=0,bundledVoters.enabled=false,voterChange.hook=false,voterChange.stage={stage}"
            );
            release.helm(&[
                "upgrade",
                "--install",
                "elector",
                chart.to_str().unwrap(),
                &lists,
                &values,
                KEEP_ALL,
            ]);
        };
        let installed = || namespace.get(&["configmap", "elector-quorate"])["data"].clone();
        let roll_back = |revision: &str| release.helm(&["rollback", "elector", revision, KEEP_ALL]);
        let is_refused = |revision: &str| {
            let before = installed();
            let error = release.helm_error(&["rollback", "elector", revision, KEEP_ALL]);
            assert!(error.contains("voters-have-changed-since-this-revision"), "{error}");
            assert_eq!(installed(), before);
        };

        upgrade("", "abc", ""); // 1
        roll_back("1"); // 2
        upgrade("abc", "def", ""); // 3
        is_refused("1"); // 4
        roll_back("3"); // 5, as the error says
        upgrade("", "def", "finished"); // 6
        is_refused("2"); // 7
        roll_back("3"); // 8: both lists of the last change
        roll_back("6"); // 9

        upgrade("def", "abc", ""); // 10
        is_refused("1"); // 11: these voters do not decide yet
        is_refused("6"); // 12
        roll_back("10"); // 13
        upgrade("", "abc", "finished"); // 14
        is_refused("3"); // 15
        roll_back("1"); // 16: the same voters again

        roll_back("14");
        release.helm(&["uninstall", "elector"]);
        assert!(!namespace.kubectl_stdout(&["get", "configmaps"]).contains("elector"));
    }
}

#[test]
#[ignore = "tier 3"]
fn chart_readme_commands_reset_and_replace_voters() {
    let namespace = TestNamespace::new("reset");
    let terminal = Terminal::new(&namespace).at_page("../charts/quorate/README.md");
    terminal.run(&format!("helm install leader charts/quorate --wait {}", VALUES.join(" ")));
    let leads = || {
        let status = "kubectl exec deploy/leader-quorate -- /quorate status --output json";
        let status = terminal.command(status).output().unwrap().stdout;
        serde_json::from_slice::<serde_json::Value>(&status).is_ok_and(|it| it["leader"].is_object())
    };
    eventually("a leader", TEST_TIMEOUT, leads);
    terminal.run_block("resetVoters");
    eventually("a leader of the new voters", TEST_TIMEOUT, leads);
    eventually("they have the new list", TEST_TIMEOUT, || {
        stored_voter_list(&namespace, "leader").ends_with("voter-4")
    });
}
