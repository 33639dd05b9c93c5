//! What happens to the compared workloads. Each story runs with and without Quorate, and has to hold for both.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::Duration;

use quorate_testkit::manual::DocumentedOutput;
use serde_json::Value;

use super::workload::Workload;
use crate::harness::kubernetes::name;

pub fn good_release(workload: &Workload<'_>) {
    workload.release(2, "well");
    workload.rolls_out_to(2);
}

/// The release's start takes longer than the liveness probe would allow.
pub fn slow_release(workload: &Workload<'_>) {
    workload.release(2, "slowly");
    workload.rolls_out_to(2);
}

fn crashing_release(workload: &Workload<'_>) {
    workload.release(2, "crash");
    workload.stalls_at(2);
}

pub fn crashing_release_and_its_verdict(workload: &Workload<'_>) {
    let old: Vec<String> = workload.pods().iter().map(name).collect();
    crashing_release(workload);
    workload.until("the log of the crash is kept", || {
        let log = |pod: &String| workload.try_kubectl(&["logs", pod, "--container=work", "--previous"]);
        workload.restarted().iter().any(|pod| log(pod).contains("this release is broken"))
    });
    if workload.has_quorate() {
        let status = ["exec", &old[0], "--container=work", "--", "/opt/quorate/quorate", "status"];
        let shown = DocumentedOutput::on("kubernetes/rollouts.md", "failed");
        workload.until("the status says why", || shown.is(&workload.try_kubectl(&status)));
        workload.until("the termination message says why", || {
            let last_state = |pod: &Value| pod["status"]["containerStatuses"][0]["lastState"].to_string();
            workload.pods().iter().any(|pod| last_state(pod).contains("(exit code 3)"))
        });
    }
    assert!(old.iter().all(|pod| workload.is_ready(pod)), "an old pod was replaced");
}

/// The work reads its settings only at its start. The kubelet brings a change to running pods within about a minute, and
/// so usually after the trial. To fix that order, the mistake breaks the old release only from then on.
pub fn mistake_in_a_config_map(workload: &Workload<'_>) {
    /// With the time for which the rollout stalls, this outlasts the 30 s after which a second trial would begin.
    const WATCH: Duration = Duration::from_secs(15);
    let old: Vec<String> = workload.pods().iter().map(name).collect();
    workload.kubectl(&["create", "configmap", &workload.name, "--from-literal=breaks=2"]);
    // An annotation makes the kubelet update the volumes of a pod at once.
    let await_file = |text: &str| {
        for pod in &old {
            let mut attempt = 0;
            workload.until("the old pod has the file", || {
                attempt += 1;
                workload.kubectl(&["annotate", "--overwrite", "pod", pod, &format!("sync={text}-{attempt}")]);
                workload
                    .try_kubectl(&["exec", pod, "--container=work", "--", "cat", "/settings/breaks"])
                    .trim()
                    == text
            });
        }
    };
    // So no kubelet remembers that it was missing.
    await_file("2");
    workload.release(2, "well");
    workload.until_started(2);
    workload.until("the old release works", || workload.observe().working.contains(&1));
    workload.kubectl(&["patch", "configmap", &workload.name, r#"--patch={"data": {"breaks": "1"}}"#]);
    await_file("1");
    workload.stalls_at(2);
    if workload.has_quorate() {
        sleep(WATCH);
    }
    assert!(
        !workload.restarted().iter().any(|pod| old.contains(pod)),
        "the old work was started on the bad file"
    );
}

/// Work that is killed reports no stop.
pub fn clean_stop(workload: &Workload<'_>) {
    good_release(workload);
    let reports = workload.reports();
    let count = |event: &str| reports.iter().filter(|one| one.release == 1 && one.event == event).count();
    assert_eq!(count("stops"), count("starts"), "some work got no stop signal");
}

pub fn release_that_never_gets_ready(workload: &Workload<'_>) {
    workload.release(2, "never");
    workload.stalls_at(2);
}

/// Its work runs well, but another container of its pods does not.
pub fn release_that_breaks_the_proxy(workload: &Workload<'_>) {
    workload.release(2, "no-proxy");
    workload.stalls_at(2);
}

pub fn rollback(workload: &Workload<'_>) {
    let pods = || workload.pods().iter().map(name).collect::<Vec<_>>();
    let old = pods();
    workload.release(2, "crash");
    workload.until("the new pod has crashed", || !workload.restarted().is_empty());
    workload.kubectl(&["rollout", "undo", &workload.object]);
    workload.rolls_out_to(1);
    assert_eq!(pods(), old);
}

pub fn good_release_and_a_crashing_one(workload: &Workload<'_>) {
    good_release(workload);
    workload.release(3, "crash");
    workload.stalls_at(3);
}

/// Runs a command at the server of a pod's work.
fn command(workload: &Workload<'_>, pod: &str, line: &str) {
    let words = ["exec", pod, "--container=work", "--", "redis-cli"].into_iter().chain(line.split(' '));
    assert_eq!(workload.kubectl(&words.collect::<Vec<_>>()).trim(), "OK");
}

pub fn hang(workload: &Workload<'_>) {
    let pod = workload.worker();
    command(workload, &pod, "-p 8080 client pause 3600000 all");
    workload.until("its container is restarted", || !workload.restarted().is_empty());
    workload.until("it is Ready again", || workload.is_ready(&pod));
    assert_eq!(workload.restarted(), [pod]);
}

pub fn temporary_unreadiness(workload: &Workload<'_>) {
    let pod = workload.worker();
    command(workload, &pod, "-p 8080 config set port 8081");
    workload.until("it gets no traffic", || !workload.is_ready(&pod));
    sleep(Duration::from_secs(10));
    command(workload, &pod, "-p 8081 config set port 8080");
    workload.until("it is Ready again", || workload.is_ready(&pod));
    let interruptions = workload.reports().into_iter().filter(|one| one.pod == pod && one.event == "stops");
    assert_eq!(interruptions.count(), 0);
}

/// A standby runs no hook, and so reports nothing.
pub fn drain(workload: &Workload<'_>) {
    good_release(workload);
    let mut by_pod: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for report in workload.reports().into_iter().filter(|one| one.release == 1) {
        by_pod.entry(report.pod).or_default().push(report.event);
    }
    for (pod, mut events) in by_pod {
        events.dedup();
        let works_in_the_hook = events.windows(3).any(|three| three == ["drains", "works", "drained"]);
        assert!(works_in_the_hook, "{pod}: {events:?}");
        events.retain(|event| event != "works");
        assert_eq!(events, ["starts", "drains", "drained", "stops"], "{pod}");
    }
}
