//! Work that follows leadership in real pods: `quorate exec` as the entry point while the node has faults, and a worker
//! next to a sidecar. The sink keeps every action in the order of arrival.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use quorate_testkit::candidate::{boot_time, since};
use serde_json::{Value, json};

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, name};
use crate::harness::local_cluster::LocalCluster;
use crate::harness::watch::election_reason;
use crate::harness::work_log::await_old_pods_deleted;

/// If the freezer of control groups of version 1 is mounted.
const FREEZER_V1: &str = "/sys/fs/cgroup/freezer";

/// One line of the sink.
#[derive(Debug, Clone, PartialEq)]
pub struct WorkRecord {
    pub term: u64,
    pub pod: String,
    what: String,
}

/// Voters and a sink.
pub fn with_voters(test: &str) -> TestNamespace {
    let namespace = TestNamespace::new(test);
    namespace.apply(include_str!("../manifests/voters.yaml"));
    namespace.kubectl_stdout(&["rollout", "status", "statefulset/voter", "--timeout=5m"]);
    namespace
}

/// Voters, a sink, and pods of a kind that work.
pub struct WorkerFixture {
    pub namespace: TestNamespace,
}

impl WorkerFixture {
    fn new(test: &str, workers: &str) -> Self {
        Self::of(test, |namespace| namespace.apply(workers))
    }

    pub fn of(test: &str, workers: impl FnOnce(&TestNamespace)) -> Self {
        let fixture = Self { namespace: with_voters(test) };
        workers(&fixture.namespace);
        eventually("somebody acts", TEST_TIMEOUT, || fixture.last().is_some());
        fixture
    }

    fn records(&self) -> Vec<WorkRecord> {
        let said = self
            .namespace
            .kubectl(&["exec", "sink", "--", "redis-cli", "lrange", "acts", "0", "-1"])
            .output()
            .unwrap();
        let parsed = |line: &str| {
            let mut words = line.split(' ');
            let term = words.next()?.parse().ok()?;
            Some(WorkRecord { term, pod: words.next()?.to_owned(), what: words.next()?.to_owned() })
        };
        String::from_utf8(said.stdout).unwrap().lines().filter_map(parsed).collect()
    }

    pub fn last(&self) -> Option<WorkRecord> {
        self.records().pop()
    }

    /// Waits for a record with a later term than `former`, and returns how long that took.
    fn await_successor(&self, former: &WorkRecord, injected: Duration) -> Duration {
        eventually("the next one acts", TEST_TIMEOUT, || {
            self.last().is_some_and(|record| record.term > former.term)
        });
        since(injected)
    }

    /// The records of an older term that arrived after the first record of a newer one.
    pub fn stale_records(&self) -> Vec<WorkRecord> {
        let mut newest = 0;
        let records = self.records().into_iter();
        records
            .filter(|record| {
                newest = newest.max(record.term);
                record.term < newest
            })
            .collect()
    }
}

/// The container of a pod on one of our nodes, as the host sees it.
pub struct Container {
    name: String,
}

impl Container {
    pub fn of(namespace: &TestNamespace, pod: &str) -> Self {
        let pod = namespace.get(&["pod", pod]);
        let id = pod["status"]["containerStatuses"][0]["containerID"].as_str().unwrap();
        Self { name: id.rsplit('/').next().unwrap().to_owned() }
    }

    /// Its cgroup below the folder of a hierarchy.
    fn cgroup(&self, hierarchy: &Path) -> Option<PathBuf> {
        let mut folders = vec![hierarchy.to_owned()];
        while let Some(folder) = folders.pop() {
            if folder.ends_with(&self.name) {
                return Some(folder);
            }
            let inner = fs::read_dir(folder).into_iter().flatten().filter_map(Result::ok);
            folders.extend(inner.map(|entry| entry.path()).filter(|path| path.is_dir()));
        }
        None
    }

    fn freezer(&self) -> (PathBuf, [&'static str; 2]) {
        let v1 = Path::new(FREEZER_V1);
        let v2 = Path::new("/sys/fs/cgroup");
        if v1.is_dir() {
            (self.cgroup(v1).unwrap().join("freezer.state"), ["THAWED", "FROZEN"])
        } else {
            (self.cgroup(v2).unwrap().join("cgroup.freeze"), ["0", "1"])
        }
    }

    /// The container's processes, oldest first, so those that enforce the deadline come first. PIDs wrap around, and do
    /// not give this order.
    fn processes(&self) -> Vec<Pid> {
        let (state, _) = self.freezer();
        let listed = fs::read_to_string(state.with_file_name("cgroup.procs")).unwrap();
        // 0 stands for anyone who cannot be seen from here, and for `kill` it would be ourselves.
        let seen = listed.lines().map(|line| line.parse().unwrap()).filter(|&pid| pid > 0);
        let mut processes: Vec<_> = seen.map(Pid::from_raw).collect();
        processes.sort_by_key(|&pid| start_time(pid));
        processes
    }

    /// Signals every process in the container.
    pub fn signal(&self, signal: Signal) {
        for pid in self.processes() {
            // Some end with others before it is their turn.
            let _ = kill(pid, signal);
        }
    }

    /// The process that campaigns: the guardian above it and the work below have other names.
    fn elector(&self) -> Pid {
        let is_it = |pid: &Pid| {
            fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|comm| comm.trim() == "quorate")
        };
        self.processes().into_iter().find(is_it).unwrap()
    }
}

/// When a process began, in ticks since the machine did; the 22nd field, counted from behind its name.
fn start_time(pid: Pid) -> Option<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit_once(") ")?.1.split(' ').nth(19)?.parse().ok()
}

/// What the node does to the container of the leader.
#[derive(Debug, Clone, Copy)]
enum InjectedFault {
    KillAll,
    KillElector,
    StopElector,
    StopAll,
    Freeze,
    FillMemory,
}

impl InjectedFault {
    fn apply_to(self, fixture: &WorkerFixture, pod: &str) -> Container {
        let container = Container::of(&fixture.namespace, pod);
        match self {
            Self::KillAll => container.signal(Signal::SIGKILL),
            Self::KillElector => kill(container.elector(), Signal::SIGKILL).unwrap(),
            Self::StopElector => kill(container.elector(), Signal::SIGSTOP).unwrap(),
            Self::StopAll => container.signal(Signal::SIGSTOP),
            Self::Freeze => {
                let (state, [_, frozen]) = container.freezer();
                fs::write(state, frozen).unwrap();
            }
            Self::FillMemory => {
                // Who fills it is killed with the rest, and says so.
                let fill = ["exec", pod, "--container=work", "--", "sh", "-c", "cat /dev/zero >/memory/all"];
                drop(fixture.namespace.kubectl(&fill).output().unwrap());
            }
        }
        container
    }

    fn undo(self, container: &Container) {
        match self {
            Self::Freeze => {
                let (state, [thawed, _]) = container.freezer();
                fs::write(state, thawed).unwrap();
            }
            Self::StopAll => container.signal(Signal::SIGCONT),
            Self::KillAll | Self::KillElector | Self::StopElector | Self::FillMemory => {}
        }
    }
}

/// The candidate is not process 1 there, so its exit leaves the work to the container runtime.
#[test]
#[ignore = "tier 3"]
fn unkillable_work_in_shared_pid_namespace_stops_with_container() {
    if LocalCluster::or_skip("what a node does to a container").is_none() {
        return;
    }
    let mut manifest: Value = serde_yaml::from_str(include_str!("../manifests/exec.yaml")).unwrap();
    let pod = &mut manifest["spec"]["template"]["spec"];
    pod["shareProcessNamespace"] = true.into();
    pod["terminationGracePeriodSeconds"] = 1.into();
    let work = &mut pod["containers"][0];
    work["securityContext"] = json!({"capabilities": {"drop": ["KILL"]}});
    let command = "/shared/quorate exec --ttl=10s -- setpriv --reuid=65534 --regid=65534 --clear-groups";
    work["command"] = command.split(' ').collect();
    // The runtime shares two processors with all other tests.
    work["env"].as_array_mut().unwrap().extend([
        json!({"name": "QUORATE_TIMING_FENCE_MARGIN", "value": "2500ms"}),
        json!({"name": "QUORATE_TIMING_STOP_GRACE", "value": "500ms"}),
    ]);
    let fixture = WorkerFixture::new("shared-pids", &manifest.to_string());
    let former = fixture.last().unwrap();
    InjectedFault::StopElector.apply_to(&fixture, &former.pod);
    fixture.await_successor(&former, boot_time());
    eventually("the container has ended", TEST_TIMEOUT, || {
        let pod = fixture.namespace.get(&["pod", &former.pod]);
        pod["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"] == 75
    });
    assert_eq!(fixture.stale_records(), []);
}

fn assert_no_stale_work(injected_fault: InjectedFault) {
    if LocalCluster::or_skip("what a node does to a container").is_none() {
        return;
    }
    let fixture = WorkerFixture::new("exec", include_str!("../manifests/exec.yaml"));
    let former = fixture.last().unwrap();
    let injected = boot_time();
    let container = injected_fault.apply_to(&fixture, &former.pod);
    let took = fixture.await_successor(&former, injected);
    injected_fault.undo(&container);
    // The former leader would write now, if it could.
    std::thread::sleep(Duration::from_secs(3));
    println!("measured: {injected_fault:?}: the next one was seen to act after {took:.1?}");
    // The container has no PID namespace for the command. Its one child, which was held with the guardian, may send one
    // record before it is killed (docs/reference/exec.md, "What can survive"). A resource that compares terms refuses
    // it.
    let were_all_held = matches!(injected_fault, InjectedFault::Freeze | InjectedFault::StopAll);
    let late = fixture.stale_records();
    assert!(late.len() <= usize::from(were_all_held), "{injected_fault:?}: {late:?}");
}

#[test]
#[ignore = "tier 3"]
fn killed_container_does_no_stale_work() {
    assert_no_stale_work(InjectedFault::KillAll);
}

/// With this TTL, the first attempt of the kubelet to restart the container has ample time.
#[test]
#[ignore = "tier 3"]
fn killed_container_releases_lease_after_restart() {
    if LocalCluster::or_skip("what a node does to a container").is_none() {
        return;
    }
    let mut manifest: Value = serde_yaml::from_str(include_str!("../manifests/exec.yaml")).unwrap();
    let pod = &mut manifest["spec"]["template"]["spec"];
    let volume = json!({"name": "state", "emptyDir": {"medium": "Memory"}});
    pod["volumes"].as_array_mut().unwrap().push(volume);
    let work = &mut pod["containers"][0];
    work["volumeMounts"].as_array_mut().unwrap().push(json!({"name": "state", "mountPath": "/state"}));
    work["command"] = "/shared/quorate exec --ttl=20s --state-dir=/state --".split(' ').collect();

    let fixture = WorkerFixture::new("crash-release", &manifest.to_string());
    fixture.namespace.kubectl_stdout(&["rollout", "status", "deployment/work", "--timeout=5m"]);
    let former = fixture.last().unwrap();
    let injected = boot_time();
    InjectedFault::KillAll.apply_to(&fixture, &former.pod);
    let took = fixture.await_successor(&former, injected);
    println!("measured: a killed container with --state-dir: the next one was seen to act after {took:.1?}");

    let log = fixture.namespace.kubectl_stdout(&["logs", &former.pod, "--container=work"]);
    assert!(log.contains("the previous container was killed while it led: releasing its lease"), "{log}");
    assert_ne!(fixture.last().unwrap().pod, former.pod, "the standby goes first");
    assert_eq!(fixture.stale_records(), []);
}

#[test]
fn killed_or_stopped_elector_allows_no_stale_work() {
    assert_no_stale_work(InjectedFault::KillElector);
    assert_no_stale_work(InjectedFault::StopElector);
}

#[test]
#[ignore = "tier 3"]
fn frozen_container_makes_at_most_one_stale_write() {
    assert_no_stale_work(InjectedFault::Freeze);
    assert_no_stale_work(InjectedFault::StopAll);
}

#[test]
#[ignore = "tier 3"]
fn oom_killed_container_does_no_stale_work() {
    assert_no_stale_work(InjectedFault::FillMemory);
}

#[test]
#[ignore = "tier 3"]
fn native_sidecar_releases_lease_after_worker_stops() {
    let fixture = WorkerFixture::new("sidecar", include_str!("../manifests/sidecar.yaml"));
    fixture.namespace.kubectl_stdout(&["rollout", "status", "deployment/work", "--timeout=5m"]);
    // A replacement could start just in time to win, without having seen how the lease ended.
    for owner in ["deployment", "replicaset"] {
        fixture.namespace.kubectl_stdout(&["delete", owner, "--all", "--cascade=orphan"]);
    }
    let former = fixture.last().unwrap();
    let asked = boot_time();
    fixture.namespace.kubectl_stdout(&["delete", "pod", &former.pod, "--wait=false"]);
    let took = fixture.await_successor(&former, asked);
    let records = fixture.records();
    let last_of_former = records.iter().rev().find(|record| record.term == former.term).unwrap();
    assert_eq!(last_of_former.what, "stopped", "it drained, and its candidate still led");
    assert_eq!(fixture.stale_records(), []);
    println!(
        "measured: the pod of a worker that drains for a second deleted: the next one was seen to act after {took:.1?}"
    );
    let next = fixture.last().unwrap();
    let path = format!("/api/v1/namespaces/{}/pods/{}:9797/proxy/status", fixture.namespace.name, next.pod);
    let status = serde_json::from_str(&fixture.namespace.kubectl_stdout(&["get", "--raw", &path])).unwrap();
    assert_eq!(election_reason(&status, next.term), "released", "nobody had to wait for a lease to lapse");
    assert!(fixture.namespace.pods("app=work").iter().all(|pod| name(pod) != former.pod));
}

/// Where a pod has its `quorate run`.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Sidecar {
    Native,
    /// Among the `containers`, so that Kubernetes signals it together with the worker.
    Plain,
    /// The same, with `quorate resign` as its `preStop` hook.
    PlainWithHook,
}

/// `sidecar.yaml` with the worst worker: it ignores SIGTERM, and acts for 2 s after each yes.
fn stubborn_worker(sidecar: Sidecar) -> Value {
    const LOOP: &str = "trap '' TERM
        while :; do
          end=$((${EPOCHREALTIME/./} + 2000000))
          if leads; then while ((${EPOCHREALTIME/./} < end)); do tell acts; sleep 0.02; done; else sleep 0.02; fi
        done";
    let mut manifest: Value = serde_yaml::from_str(include_str!("../manifests/sidecar.yaml")).unwrap();
    let pod = &mut manifest["spec"]["template"]["spec"];
    pod["terminationGracePeriodSeconds"] = 8.into();
    let script = &mut pod["containers"][0]["args"][0];
    *script = format!("{}{LOOP}", script.as_str().unwrap().split_once("ended=\n").unwrap().0).into();
    // The default TTL, for a promise of 3 s.
    let variables = pod["initContainers"][0]["env"].as_array_mut().unwrap();
    variables.retain(|variable| !variable["name"].as_str().unwrap().starts_with("QUORATE_TIMING_"));

    if sidecar != Sidecar::Native {
        let mut candidate = pod.as_object_mut().unwrap().remove("initContainers").unwrap()[0].take();
        candidate.as_object_mut().unwrap().remove("restartPolicy");
        if sidecar == Sidecar::PlainWithHook {
            candidate["lifecycle"] = json!({"preStop": {"exec": {"command": ["/quorate", "resign"]}}});
        }
        pod["containers"].as_array_mut().unwrap().push(candidate);
    }
    manifest
}

fn assert_workers_never_overlap(test: &str, sidecar: Sidecar) {
    let fixture = WorkerFixture::new(test, &stubborn_worker(sidecar).to_string());
    for event in [
        "delete pod POD --wait=false",
        "delete pod POD --now",
        "delete pod POD --force",
        "rollout restart deploy/work",
    ] {
        fixture.namespace.kubectl_stdout(&["rollout", "status", "deployment/work", "--timeout=5m"]);
        let former = fixture.last().unwrap();
        let asked = boot_time();
        fixture.namespace.kubectl_stdout(&event.replace("POD", &former.pod).split(' ').collect::<Vec<_>>());
        let took = fixture.await_successor(&former, asked);
        println!("measured: {sidecar:?}, {event}: the next worker was seen to act after {took:.1?}");
    }
    fixture.namespace.kubectl_stdout(&["rollout", "status", "deployment/work", "--timeout=5m"]);
    await_old_pods_deleted(&fixture.namespace, "app=work");
    assert_eq!(fixture.stale_records(), []);
}

#[test]
#[ignore = "tier 3"]
fn workers_of_native_sidecars_never_overlap() {
    assert_workers_never_overlap("native-sidecar", Sidecar::Native);
}

#[test]
#[ignore = "tier 3"]
fn workers_of_plain_sidecars_never_overlap() {
    assert_workers_never_overlap("plain-sidecar", Sidecar::Plain);
}

#[test]
#[ignore = "tier 3"]
fn workers_of_plain_sidecars_with_resign_hook_never_overlap() {
    assert_workers_never_overlap("hooked-sidecar", Sidecar::PlainWithHook);
}
