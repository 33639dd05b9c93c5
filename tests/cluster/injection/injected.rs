//! `quorate inject` on real pods: the beginning of docs/kubernetes/install.md word for word, and the other kinds and modes.

use quorate_testkit::manual::DocumentedOutput;
use serde_json::{Value, json};

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready};
use crate::harness::prometheus::{self, CHURN, Prometheus};
use crate::harness::server_process::ServerProcess;
use crate::harness::work_log::{WorkLog, await_old_pods_deleted};
use crate::installation::documented::Terminal;
use crate::workloads::work::with_voters;

const BILLING: &str = "app=billing";

/// Two pods whose work crashes at once. Each crash ends the candidate's process, and its counters with it.
fn start_crash_loop(terminal: &Terminal, namespace: &TestNamespace) {
    let mut crashing = workload("Deployment", "crashing");
    crashing["spec"]["template"]["spec"]["containers"][0]["command"] = json!(["sh", "-c", "exit 3"]);
    terminal.run(&format!("echo '{crashing}' | quorate inject --release leader | kubectl apply -f -"));
    eventually("its pods exist", TEST_TIMEOUT, || namespace.pods("app=crashing").len() == 2);
}

fn make_singleton(terminal: &Terminal, namespace: &TestNamespace) {
    terminal.run_block("--set replicas=0 --wait");
    terminal.compare(&DocumentedOutput::on("kubernetes/install.md", "voters"), namespace);
    let inject = DocumentedOutput::on("kubernetes/install.md", "inject");
    inject.assert_matches(
        &terminal
            .run(&format!("exec 2>&1; set -e; {}", inject.commands()))
            .replace(&namespace.name, "default"),
    );
    terminal.run_block("kubectl rollout status deployment/billing");
    await_old_pods_deleted(namespace, BILLING);
    terminal.compare(&DocumentedOutput::on("kubernetes/install.md", "status"), namespace);
    terminal.compare(&DocumentedOutput::on("kubernetes/rollouts.md", "proven"), namespace);
}

fn assert_last_step_prevents_undo(terminal: &Terminal, namespace: &TestNamespace) {
    let spec = || namespace.get(&["deployment/billing"])["spec"].clone();
    let before = spec();
    terminal.run(&format!("set -e; {}", terminal.block_with("revisionHistoryLimit")));
    terminal.run("! kubectl rollout undo deployment/billing");
    assert_eq!(spec(), before);
}

fn assert_logs_show_work_of_leader(terminal: &Terminal, work_log: &WorkLog<'_>) {
    let (_, leader) = work_log.await_term_after(0);
    let logs = terminal.run_block("kubectl logs");
    assert!(logs.contains(&format!("[pod/{leader}/billing] the work has started")), "{logs}");
}

#[test]
fn install_guide_creates_and_removes_singleton() {
    let namespace = TestNamespace::new("singleton");
    let terminal = Terminal::new(&namespace);
    let work_log = WorkLog::start(&namespace);
    terminal.run(&format!(
        "kubectl label namespace {} pod-security.kubernetes.io/enforce=restricted",
        namespace.name
    ));
    // Not by `apply`, which then does not know the fields that it must remove.
    terminal.run("kubectl create -f tests/cluster/manifests/billing.yaml");
    work_log.await_three_workers_without_term();
    let template = || namespace.get(&["deployment/billing"])["spec"]["template"].clone();
    let original = template();
    let strategy = || namespace.get(&["deployment/billing"])["spec"]["strategy"].clone();
    let original_strategy = strategy();

    make_singleton(&terminal, &namespace);
    work_log.assert_old_pods_have_stopped_first();
    assert_logs_show_work_of_leader(&terminal, &work_log);
    assert_eq!(strategy(), original_strategy);
    assert_last_step_prevents_undo(&terminal, &namespace);
    work_log.clear();

    // The local port comes from the kernel.
    let forward = terminal.block_with("port-forward deploy/billing").replace(" 9797\n", " :9797");
    let page = ServerProcess::start(&mut terminal.command(&format!("exec {forward}"))).get("/");
    assert!(page.is_some_and(|page| page.contains("<html")));

    terminal.run("kubectl rollout restart deployment/billing && kubectl rollout status deployment/billing");
    await_old_pods_deleted(&namespace, BILLING);
    for pod in namespace.pods(BILLING) {
        assert_eq!(pod["status"]["containerStatuses"][0]["restartCount"], 0, "no probe kills a standby");
    }

    work_log.kill("worker");
    work_log.kill("parent");
    work_log.assert_one_at_a_time();

    let without_a_number =
        terminal.run("kubectl get deployment billing -o json | quorate inject --remove 2>/dev/null");
    assert_eq!(without_a_number.parse::<Value>().unwrap()["spec"]["replicas"], 1);
    terminal.run_block("inject --remove");
    work_log.assert_one_pod_has_taken_over_without_a_term();
    let mut restored = template();
    let annotations = restored["metadata"].as_object_mut().unwrap().remove("annotations").unwrap();
    assert_eq!(
        annotations.as_object().unwrap().keys().collect::<Vec<_>>(),
        ["kubectl.kubernetes.io/restartedAt"]
    );
    assert_eq!(restored, original);
}

#[test]
#[ignore = "tier 3"]
fn churn_alert_of_install_guide_fires_for_crashes_but_not_rollout() {
    let namespace = TestNamespace::new("crashes");
    let terminal = Terminal::new(&namespace);
    let work_log = WorkLog::start(&namespace);
    prometheus::install_crds(&namespace);
    terminal.run_block("--set replicas=0 --wait");
    terminal.run("quorate inject --release leader tests/cluster/manifests/billing.yaml | kubectl apply -f -");
    terminal.run("kubectl rollout status deployment/billing");
    terminal.run_block("prometheusRule.enabled=true");
    let prometheus = Prometheus::with_operator(&namespace);
    prometheus.await_candidates(BILLING);
    prometheus.await_rules();

    terminal.run("kubectl rollout restart deployment/billing && kubectl rollout status deployment/billing");
    await_old_pods_deleted(&namespace, BILLING);
    prometheus.await_candidates(BILLING);
    assert_eq!(prometheus.firing(CHURN), [""; 0], "an installation and a rollout are not churn");

    start_crash_loop(&terminal, &namespace);
    for process in ["worker", "parent", "parent", "parent"] {
        work_log.kill(process);
    }
    for name in ["billing", "crashing"] {
        eventually(&format!("the alert fires for {name}"), 2 * TEST_TIMEOUT, || {
            prometheus.firing(CHURN).contains(&format!("{}/deployment/{name}", namespace.name))
        });
    }
    work_log.assert_one_at_a_time();
}

pub const EXTERNAL_VOTER_FLAGS: &str = "--voter a=redis://voter-0.voters --voter b=redis://voter-1.voters \
                              --voter c=redis://voter-2.voters --options '--preset fast'";

/// Its pods sleep, or end at once if they are of a Job.
fn workload(kind: &str, name: &str) -> Value {
    let is_job = kind == "Job";
    let container = json!({"name": "work", "image": "quorate.test/redis:7.0", "command": ["sleep", if is_job { "0" } else { "inf" }]});
    let pod = json!({"containers": [container], "terminationGracePeriodSeconds": 2, "restartPolicy": if is_job { "Never" } else { "Always" }});
    let mut spec = json!({"template": {"metadata": {"labels": {"app": name}}, "spec": pod}});
    if !is_job {
        spec["selector"] = json!({"matchLabels": {"app": name}});
    }
    if ["Deployment", "StatefulSet"].contains(&kind) {
        spec["replicas"] = 2.into();
    }
    json!({"apiVersion": if is_job { "batch/v1" } else { "apps/v1" }, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

#[test]
#[ignore = "tier 3"]
fn jobs_and_leader_readiness_rollouts_complete() {
    let namespace = with_voters("kinds");
    let terminal = Terminal::new(&namespace);
    let inject = |from: &str, flags: &str| {
        terminal.run(&format!("{from} | quorate inject {EXTERNAL_VOTER_FLAGS} {flags} | kubectl apply -f -"))
    };
    for mode in ["exec", "sidecar"] {
        inject(&format!("echo '{}'", workload("Job", mode)), &format!("--mode {mode}"));
    }
    let [deployment, daemons, set] =
        ["Deployment", "DaemonSet", "StatefulSet"].map(|kind| workload(kind, &kind.to_lowercase()));
    let all = "--only deployment --only daemonset --only statefulset";
    inject(&format!("echo '{deployment} {daemons} {set}'"), &format!("--readiness leader {all}"));
    let until_one_is_ready = |is_sidecar: bool| {
        for app in ["deployment", "daemonset", "statefulset"] {
            eventually(&format!("{app}: two new pods, of which one is Ready"), TEST_TIMEOUT, || {
                let pods = namespace.pods(&format!("app={app}"));
                let is_new = |pod: &Value| {
                    (pod["spec"]["initContainers"][0]["restartPolicy"] == "Always") == is_sidecar
                };
                pods.len() == 2
                    && pods.iter().all(is_new)
                    && pods.iter().filter(|pod| is_ready(pod)).count() == 1
            });
        }
    };
    until_one_is_ready(false);
    terminal.run("kubectl wait job/exec job/sidecar --for=condition=Complete --timeout=3m");

    let live = "kubectl get deployment/deployment daemonset/daemonset statefulset/statefulset -o yaml";
    let specs = || terminal.run(&live.replace("yaml", "jsonpath='{.items[*].spec}'"));
    inject(live, "--readiness leader --mode sidecar");
    terminal.run("kubectl delete pods -l app=statefulset --wait=false");
    until_one_is_ready(true);
    let once = specs();
    inject(live, "--readiness leader --mode sidecar");
    assert_eq!(specs(), once, "a second run starts no rollout");

    terminal.run(&format!("{live} | quorate inject --remove | kubectl apply -f -"));
    assert!(!specs().contains("quorate.dev") && !specs().contains("QUORATE_"));
}
