//! How long the README's example and a plain Deployment are without their worker and their Service:
//! `make bench-cluster`, for the table in docs/design/benchmarks.md.
//!
//! Each test measures one row. It fails if a workload does not recover, and never because a figure is slow.

mod responses;
mod workload;

use std::fs::File;
use std::thread::scope;
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_testkit::candidate::boot_time;
use serde_json::Value;

use self::responses::Responses;
use self::workload::Workload;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, name, terminating_namespaces};
use crate::harness::local_cluster::LocalCluster;
use crate::outages::faults::{UndoOnDrop, await_nodes};
use crate::releases::rollouts::DrainedNode;
use crate::workloads::work::Container;

/// Enough to see that both workloads recover. `make bench-cluster` sets `ROUNDS`.
const DEFAULT_ROUNDS: usize = 1;
/// For how long the requests go on after a recovery, so that a late gap counts, too.
const SETTLE_TIME: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
struct Downtime {
    worker: Duration,
    service: Duration,
}

/// Causes a fault, which gets the pods that work, and measures until each workload has recovered. What the
/// fault returns is dropped then.
fn measure<const N: usize, Undo>(
    client_network: &File,
    workloads: [&Workload<'_>; N],
    fault: impl FnOnce(&[Value; N]) -> Undo,
) -> [Downtime; N] {
    let responses: [Responses; N] = std::array::from_fn(|_| Responses::default());
    let await_responses = |pods: &[Value; N]| {
        let since = boot_time() + SETTLE_TIME;
        eventually("each worker responds, also at its Service", TEST_TIMEOUT, || {
            responses.iter().zip(pods).all(|(Responses { worker, service, .. }, pod)| {
                worker.has_response(&name(pod), since) && service.has_response(&name(pod), since)
            })
        });
    };

    let former = workloads.map(|workload| workload.await_worker(None));
    let _undo = scope(|scope| {
        let _stop = responses.each_ref().map(Responses::stop_on_drop);
        for (responses, workload) in responses.iter().zip(workloads) {
            scope.spawn(move || responses.record(workload, client_network));
        }
        await_responses(&former);
        let undo = fault(&former);
        await_responses(&std::array::from_fn(|index| workloads[index].await_worker(Some(&former[index]))));
        undo
    });
    responses.map(|one| Downtime { worker: one.worker.downtime(), service: one.service.downtime() })
}

/// The median, and the range in parentheses, in seconds.
fn cell(times: impl Iterator<Item = Duration>) -> String {
    let mut seconds: Vec<_> = times.map(|time| time.as_secs_f64()).collect();
    seconds.sort_by(f64::total_cmp);
    format!("{:.1} ({:.1} to {:.1})", seconds[seconds.len() / 2], seconds[0], seconds[seconds.len() - 1])
}

/// Prints a row of the table. A round returns the downtime of the example, and that of the plain Deployment.
fn print_row(row: &str, round: impl Fn(&LocalCluster, &TestNamespace, &[Workload<'_>; 2]) -> [Downtime; 2]) {
    let Some(cluster) = LocalCluster::exclusive_or_skip(row) else { return };
    eventually("the pods of earlier tests are gone", TEST_TIMEOUT, || terminating_namespaces().is_empty());
    let namespace = TestNamespace::new("downtime");
    let workloads = Workload::install_example_and_plain(&namespace);

    let count = std::env::var("ROUNDS").map_or(DEFAULT_ROUNDS, |rounds| rounds.parse().unwrap());
    let mut rounds = Vec::new();
    for number in 0..count {
        for workload in &workloads {
            if number > 0 {
                workload.replace_pods();
            }
            workload.await_worker(None);
        }
        rounds.push(round(&cluster, &namespace, &workloads));
    }

    let worker = [0, 1].map(|index| cell(rounds.iter().map(|round| round[index].worker))).join(" | ");
    let service = [0, 1].map(|index| cell(rounds.iter().map(|round| round[index].service))).join(" | ");
    println!("measured: | seconds without | the worker: Quorate | plain | the Service: Quorate | plain |");
    println!("measured: | {row} | {worker} | {service} |");
    println!("measured: load average {}", std::fs::read_to_string("/proc/loadavg").unwrap().trim());
}

/// The fault hits one workload after the other, so that they do not compete for the processors.
fn print_row_of_pod_fault(row: &str, fault: fn(&TestNamespace, &Workload<'_>, &str)) {
    print_row(row, |cluster, namespace, workloads| {
        workloads.each_ref().map(|workload| {
            measure(&cluster.node_network("1"), [workload], |[pod]| fault(namespace, workload, &name(pod)))[0]
        })
    });
}

/// The fault hits the second node, which has both workers.
fn measure_node_fault<Undo>(
    cluster: &LocalCluster,
    namespace: &TestNamespace,
    [example, plain]: &[Workload<'_>; 2],
    fault: impl FnOnce() -> Undo,
) -> [Downtime; 2] {
    example.move_leader_to_second_node();
    let downtimes = measure(&cluster.node_network("1"), [example, plain], |pods| {
        assert!(pods.iter().all(|pod| pod["spec"]["nodeName"] == "node-2"), "a worker is on the first node");
        fault()
    });
    await_nodes(namespace);
    downtimes
}

#[test]
#[ignore = "tier 3"]
fn release() {
    print_row_of_pod_fault("a release", |namespace, workload, _| {
        namespace.kubectl_stdout(&["rollout", "restart", workload.deployment]);
    });
}

#[test]
#[ignore = "tier 3"]
fn deleted_pod() {
    print_row_of_pod_fault("a deleted pod", |namespace, _, pod| {
        namespace.kubectl_stdout(&["delete", "pod", pod, "--wait=false"]);
    });
}

#[test]
#[ignore = "tier 3"]
fn killed_container() {
    print_row_of_pod_fault("a killed container", |namespace, _, pod| {
        Container::of(namespace, pod).signal(Signal::SIGKILL);
    });
}

#[test]
#[ignore = "tier 3"]
fn drained_node() {
    print_row("a drain", |cluster, namespace, workloads| {
        measure_node_fault(cluster, namespace, workloads, || DrainedNode::new("node-2".to_owned()))
    });
}

#[test]
#[ignore = "tier 3"]
fn lost_node() {
    print_row("a lost node", |cluster, namespace, workloads| {
        measure_node_fault(cluster, namespace, workloads, || {
            let undo = UndoOnDrop(cluster, ["repair", "2"]);
            cluster.run(&["cut", "2"]);
            undo
        })
    });
}
