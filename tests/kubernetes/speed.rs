//! How soon clients that watch the cluster see a new leader: measured and printed. A limit would test the machine.

use std::sync::mpsc;
use std::time::{Duration, SystemTime};

use futures_util::StreamExt;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::jiff::Timestamp;
use kube::api::{WatchEvent, WatchParams};
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{Agent, Voters, boot_time, eventually, log_lines, since};

use crate::namespace::{ALL_PUBLISHERS, TTL, TestNamespace, endpoint_pod, label};

/// Enough to see that every change arrives; `ROUNDS=60` measures (docs/design/benchmarks.md).
const DEFAULT_ROUNDS: usize = 3;
/// The target for the 99th percentile from election to publication. With so few rounds, that is the maximum.
const TARGET_LATENCY: Duration = Duration::from_millis(60);

type PodObservation = (SystemTime, String);

/// By the clock of the log.
fn now() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_micros(quorate_host::clock::now().wall_us)
}

/// Watches which pods have the leader label, and which are in the `EndpointSlice`.
fn watch(namespace: &TestNamespace) -> (mpsc::Receiver<PodObservation>, mpsc::Receiver<PodObservation>) {
    let (labels, labelled) = mpsc::channel();
    let (slices, routed) = mpsc::channel();
    let pods = namespace.api::<Pod>();
    let endpoints = namespace.api::<EndpointSlice>();
    let pod = namespace.get_pod("a");
    let slice = namespace.slice().unwrap();
    namespace.spawn(async move {
        let version = pod.metadata.resource_version.unwrap();
        let mut events = pods.watch(&WatchParams::default(), &version).await.unwrap().boxed();
        while let Some(Ok(event)) = events.next().await {
            // Once a minute there is a bookmark between them.
            let WatchEvent::Modified(pod) = event else { continue };
            if label(&pod).is_some() && labels.send((now(), pod.metadata.name.unwrap())).is_err() {
                return;
            }
        }
    });
    namespace.spawn(async move {
        let version = slice.metadata.resource_version.unwrap();
        let mut events = endpoints.watch(&WatchParams::default(), &version).await.unwrap().boxed();
        while let Some(Ok(event)) = events.next().await {
            let WatchEvent::Modified(slice) = event else { continue };
            if let Some(name) = endpoint_pod(&slice)
                && slices.send((now(), name)).is_err()
            {
                return;
            }
        }
    });
    (labelled, routed)
}

fn election_count_and_time(agent: &Agent) -> (usize, SystemTime) {
    let all = log_lines(&agent.log(), "elected");
    let at: Timestamp = all.last().unwrap()["timestamp"].as_str().unwrap().parse().unwrap();
    (all.len(), at.into())
}

fn await_observation(what: &mpsc::Receiver<PodObservation>, who: &str) -> SystemTime {
    loop {
        let (at, name) = what.recv_timeout(TEST_TIMEOUT).unwrap();
        if name == who {
            return at;
        }
    }
}

#[test]
fn watcher_sees_label_and_slice_after_every_handover() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("speed");
    let full = namespace.account("full");
    let pods = ["a", "b"].map(|name| namespace.pod(name));
    namespace.service("orders-leader");
    let agents = pods.map(|pod| namespace.launch(&voters, &pod, &full, &ALL_PUBLISHERS).start());
    eventually("somebody is shown", || namespace.routed_pod().is_some());
    let (labelled, routed) = watch(&namespace);
    let mut labels = Vec::new();
    let mut slices = Vec::new();
    let rounds = std::env::var("ROUNDS").map_or(DEFAULT_ROUNDS, |rounds| rounds.parse().unwrap());
    for _ in 0..rounds {
        eventually("one leads and the other is ready", || {
            agents.iter().any(Agent::leads) && agents.iter().all(|agent| agent.code("/readyz") == 200)
        });
        let (old, new) = if agents[0].leads() { (&agents[0], &agents[1]) } else { (&agents[1], &agents[0]) };
        let before = log_lines(&new.log(), "elected").len();
        let begun = boot_time();
        old.resign(&["--for=1s"]);
        eventually("the other leads", || log_lines(&new.log(), "elected").len() > before);
        let (_, at) = election_count_and_time(new);
        let took = |seen: SystemTime| seen.duration_since(at).unwrap_or_default();
        labels.push(took(await_observation(&labelled, &new.identity)));
        slices.push(took(await_observation(&routed, &new.identity)));
        // So that the one that resigned is a candidate again.
        std::thread::sleep(Duration::from_millis(1100).saturating_sub(since(begun)));
    }
    for (what, mut took) in [("label", labels), ("slice", slices)] {
        took.sort();
        let median = took[took.len() / 2];
        let worst = took[took.len() * 99 / 100];
        let verdict = if worst <= TARGET_LATENCY { "pass" } else { "MISS" };
        println!(
            "measured: elected until a watcher sees the {what}: median {median:.1?}, p99 {worst:.1?} of {rounds}, \
             asked for {TARGET_LATENCY:?}: {verdict}"
        );
    }
}
