//! The same workloads with and without Quorate: a singleton keeps every protection that Kubernetes gave it.
//!
//! Each row of the table runs twice, side by side with other rows. Both workloads of a row have to end up looking the same to
//! their user. With Quorate, two pods never work at once.

mod reports;
mod stories;
mod workload;

use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::thread;

use quorate_testkit::node_lock::ExclusiveNodes;
use serde_json::{Value, json};

use self::workload::{ObservedState, SharedFixture, WORK, Workload};

/// How many workloads run side by side. If all started their pods at once, two processors would not keep the leases.
const PARALLEL_WORKLOADS: usize = 8;

struct Row {
    name: &'static str,
    /// Changes the manifest, a Deployment of two pods with a readiness probe.
    edit_manifest: fn(&mut Value),
    /// The flags of `quorate inject`.
    flags: &'static str,
    scenario: fn(&Workload<'_>),
    end: ExpectedOutcome,
    /// How often the work is started in another term, in the election in which that happens most often.
    handovers: RangeInclusive<usize>,
}

/// How a story ends.
#[derive(Clone, Copy)]
enum ExpectedOutcome {
    /// Only this release has pods. None was restarted.
    Runs(u32),
    /// The same for release 1, but a container was restarted after SIGTERM.
    Restarted,
    /// This release works, and a pod of the next one is not Ready.
    Stalled(u32),
    /// The same, but only because of another container. Without Quorate the work of that pod runs, too.
    StalledByProxy(u32),
    /// As `Stalled`, and that pod is restarted with the exit code of its work.
    Crashing(u32),
}

impl ExpectedOutcome {
    fn state(self) -> ObservedState {
        let (good, present, restart) = match self {
            Self::Runs(good) => (good, good..=good, None),
            Self::Restarted => (1, 1..=1, Some(143)),
            Self::Stalled(good) | Self::StalledByProxy(good) => (good, good..=good + 1, None),
            Self::Crashing(good) => (good, good..=good + 1, Some(3)),
        };
        ObservedState {
            working: [good].into(),
            ready: [good].into(),
            present: present.collect(),
            restarts: restart.into_iter().collect(),
        }
    }
}

/// A failed trial is two handovers, and a revision gets one trial.
const FAILED_TRIAL_HANDOVERS: RangeInclusive<usize> = 2..=2;

/// The rows that take longest are among the first.
#[rustfmt::skip]
static ROWS: [Row; 15] = [
    row("good",        unchanged,      "",                                 stories::good_release,                         ExpectedOutcome::Runs(2),     1..=1),
    row("crash",       unchanged,      "",                                 stories::crashing_release_and_its_verdict,     ExpectedOutcome::Crashing(1), FAILED_TRIAL_HANDOVERS),
    row("bad-config",  with_settings, "",                                 stories::mistake_in_a_config_map,              ExpectedOutcome::Crashing(1), FAILED_TRIAL_HANDOVERS),
    // The rollout deletes old standbys, never the leader.
    row("one-ready",   unchanged,      "--readiness leader",               stories::good_release_and_a_crashing_one,      ExpectedOutcome::Crashing(2), 3..=3),
    row("never-ready", unchanged,      "--options '--trial-timeout 15s'",  stories::release_that_never_gets_ready,        ExpectedOutcome::Stalled(1),  FAILED_TRIAL_HANDOVERS),
    row("proxy",       with_proxy,    "--container work --options '--trial-timeout 15s'", stories::release_that_breaks_the_proxy, ExpectedOutcome::StalledByProxy(1), FAILED_TRIAL_HANDOVERS),
    row("rollback",    unchanged,      "",                                 stories::rollback,                             ExpectedOutcome::Runs(1),     FAILED_TRIAL_HANDOVERS),
    row("slow-start",  slow_starter,  "",                                 stories::slow_release,                         ExpectedOutcome::Runs(2),     1..=1),
    row("hang",        with_liveness, "",                                 stories::hang,                                 ExpectedOutcome::Restarted,   1..=1),
    row("unready",     unchanged,      "",                                 stories::temporary_unreadiness,                  ExpectedOutcome::Runs(1),     0..=0),
    row("drain",       with_pre_stop, "",                                 stories::drain,                                ExpectedOutcome::Runs(2),     1..=1),
    row("other-user",  changes_user,  "",                                 stories::clean_stop,                           ExpectedOutcome::Runs(2),     1..=1),
    row("one-replica", one_replica,   "",                                 stories::good_release_and_a_crashing_one,      ExpectedOutcome::Crashing(2), 3..=3),
    // Kubernetes deletes a pod first, which may be the leader.
    row("stateful",    stateful_set,  "",                                 stories::good_release_and_a_crashing_one,      ExpectedOutcome::Crashing(2), 3..=5),
    // The first pod may have led both names before the second came.
    row("set",         without_probe, "--election 'shard-{0..1}'",        stories::good_release_and_a_crashing_one,      ExpectedOutcome::Crashing(2), 3..=8),
];

const fn row(
    name: &'static str,
    edit_manifest: fn(&mut Value),
    flags: &'static str,
    scenario: fn(&Workload<'_>),
    end: ExpectedOutcome,
    handovers: RangeInclusive<usize>,
) -> Row {
    Row { name, edit_manifest, flags, scenario, end, handovers }
}

fn container(manifest: &mut Value) -> &mut Value {
    &mut manifest["spec"]["template"]["spec"]["containers"][0]
}

fn unchanged(_: &mut Value) {}

fn slow_starter(manifest: &mut Value) {
    let probe = |failures: u32| json!({"tcpSocket": {"port": "server"}, "periodSeconds": 2, "timeoutSeconds": 5, "failureThreshold": failures});
    container(manifest)["startupProbe"] = probe(60);
    container(manifest)["livenessProbe"] = probe(2);
}

fn with_liveness(manifest: &mut Value) {
    container(manifest)["livenessProbe"] = json!({
        "exec": {"command": ["redis-cli", "-p", "8080", "ping"]},
        "initialDelaySeconds": 10, "periodSeconds": 5, "timeoutSeconds": 5, "failureThreshold": 3,
    });
}

fn with_pre_stop(manifest: &mut Value) {
    container(manifest)["lifecycle"] =
        json!({"preStop": {"exec": {"command": ["bash", "-c", WORK, "work", "drain"]}}});
}

fn with_proxy(manifest: &mut Value) {
    let line = "[ $START != no-proxy ] && exec redis-server --port 8090 --save '' --hz 1";
    let proxy = json!({
        "name": "work-proxy",
        "image": container(manifest)["image"],
        "command": ["bash", "-c", line],
        "env": [{"name": "START", "value": "well"}],
        "readinessProbe": {"tcpSocket": {"port": 8090}, "periodSeconds": 2, "timeoutSeconds": 5},
    });
    manifest["spec"]["template"]["spec"]["containers"].as_array_mut().unwrap().push(proxy);
}

/// The story makes the `ConfigMap`, under the name of the workload.
fn with_settings(manifest: &mut Value) {
    let source = json!({"name": manifest["metadata"]["name"], "optional": true});
    manifest["spec"]["template"]["spec"]["volumes"] = json!([{"name": "settings", "configMap": source}]);
    container(manifest)["volumeMounts"] = json!([{"name": "settings", "mountPath": "/settings"}]);
}

/// It starts as root and becomes another user, with only the capabilities for that.
fn changes_user(manifest: &mut Value) {
    let container = container(manifest);
    container["command"] =
        json!(["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "bash", "-c", WORK]);
    container["securityContext"] = json!({"capabilities": {"drop": ["ALL"], "add": ["SETUID", "SETGID"]}});
}

fn one_replica(manifest: &mut Value) {
    manifest["spec"]["replicas"] = 1.into();
}

fn stateful_set(manifest: &mut Value) {
    manifest["kind"] = "StatefulSet".into();
}

/// A pod without a probe is Ready until it crashes, so only `minReadySeconds` protects its rollout.
fn without_probe(manifest: &mut Value) {
    manifest["spec"]["minReadySeconds"] = 10.into();
    let container = container(manifest).as_object_mut().unwrap();
    container.remove("readinessProbe");
    container["env"].as_array_mut().unwrap().retain(|variable| variable["name"] != "SERVER");
}

impl Row {
    fn run(&self, shared: &SharedFixture, name: String, has_quorate: bool) {
        let workload = Workload::install(shared, name, self.edit_manifest, has_quorate.then_some(self.flags));
        (self.scenario)(&workload);
        let mut expected = self.end.state();
        // In a set, the crash of one name's work does not end the container (docs/reference/exec.md).
        if has_quorate && self.flags.contains("--election") {
            expected.restarts.clear();
        }
        if let (ExpectedOutcome::StalledByProxy(good), false) = (self.end, has_quorate) {
            expected.working.insert(good + 1);
        }
        workload.until(&format!("{expected:?}"), || workload.observe() == expected);
        if has_quorate {
            let reports = workload.reports();
            let tenures = reports::tenures(&reports);
            let handovers = tenures.values().map(|tenures| tenures.len() - 1).max().unwrap();
            assert!(self.handovers.contains(&handovers), "{handovers} handovers: {tenures:?}");
            println!("measured: without work, {}: {:.1?}", self.name, reports::times_without_work(&reports));
        }
    }
}

#[test]
#[ignore = "tier 3"]
fn singleton_keeps_kubernetes_workload_protections() {
    run_rows(true);
}

/// No change of the product can fail it: it checks what the test above compares with.
#[test]
#[ignore = "tier 3"]
fn kubernetes_alone_provides_baseline_protections() {
    run_rows(false);
}

fn run_rows(has_quorate: bool) {
    // Its pods leave other tests too little of the processors.
    let _alone = ExclusiveNodes::new();
    let shared = SharedFixture::new();
    let waiting = Mutex::new(ROWS.iter());
    let next = || waiting.lock().unwrap().next();
    let failed = Mutex::new(Vec::new());
    let run_some = || {
        while let Some(row) = next() {
            let name = format!("{}-{}", row.name, if has_quorate { "with" } else { "without" });
            // A thread of its own puts the name into the message of a failure, and lets the other rows go on.
            let builder = thread::Builder::new().name(name.clone());
            let run = || row.run(&shared, name.clone(), has_quorate);
            if thread::scope(|scope| builder.spawn_scoped(scope, run).unwrap().join().is_err()) {
                failed.lock().unwrap().push(name);
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..PARALLEL_WORKLOADS {
            scope.spawn(run_some);
        }
    });
    let failed = failed.into_inner().unwrap();
    assert!(failed.is_empty(), "these workloads did not behave as expected: {failed:?}");
}
