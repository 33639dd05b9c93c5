//! Leader readiness in a pipeline, by docs/reference/rollouts.md: the check of a release, and the recovery from a lost good revision.

use quorate_testkit::candidate::{boot_time, since};
use quorate_testkit::process::outcome;
use serde_json::Value;

use super::rollouts::released_chart;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, combined_output, eventually, is_ready, name};
use crate::harness::work_log::{WorkLog, await_old_pods_deleted};
use crate::installation::documented::Terminal;

/// The label `version` decides what the work does.
const WORKER: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: billing}
spec:
  replicas: 3
  selector: {matchLabels: {app: billing}}
  template:
    metadata: {labels: {app: billing, version: VERSION}}
    spec:
      containers:
        - name: billing
          image: quorate.test/redis:7.0
          command:
            - sh
            - -c
            - "case VERSION in crashes) exit 3;; hangs) exec sleep 3600;; *) exec redis-server;; esac"
          readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 1, timeoutSeconds: 10}
          resources: {requests: {cpu: 100m}}
"#;

struct Pipeline<'a> {
    namespace: &'a TestNamespace,
    terminal: Terminal,
}

impl Pipeline<'_> {
    fn release(&self, inject: &str, version: &str) {
        let worker = WORKER.replace("VERSION", version);
        // A trial that hangs outlasts the test.
        let flags = "--release leader --readiness leader --options=--trial-timeout=1h";
        self.terminal.run(&format!("{inject} {flags} <<'END' | kubectl apply -f -{worker}END"));
    }

    fn check(&self, timeout: &str) -> Result<String, String> {
        let check = self.terminal.block_with("observedGeneration").replace("10m", timeout);
        outcome(self.terminal.command(&check).output().unwrap())
    }

    fn assert_passes(&self, version: &str) {
        self.check("3m").unwrap();
        assert_eq!([self.pods(version), self.namespace.pods("app=billing").len()], [3, 3]);
        self.await_ready(version);
    }

    fn assert_fails(&self) {
        let refusal = self.check("20s").unwrap_err();
        assert!(refusal.contains("timed out"), "{refusal}");
    }

    fn pods(&self, version: &str) -> usize {
        self.namespace.pods(&format!("version={version}")).len()
    }

    fn await_ready(&self, version: &str) {
        eventually("the leader is Ready", TEST_TIMEOUT, || {
            self.namespace.pods(&format!("version={version}")).iter().any(is_ready)
        });
    }

    fn await_status(&self, text: &str) {
        let status = ["exec", "deploy/billing", "--", "/opt/quorate/quorate", "status"];
        eventually(text, TEST_TIMEOUT, || {
            combined_output(&self.namespace.kubectl(&status).output().unwrap()).contains(text)
        });
    }
}

#[test]
#[ignore = "tier 3"]
fn pipeline_check_rejects_bad_releases_and_recovery_restores_revision() {
    let version = quorate_testkit::last_release();
    let Some(released) = released_chart() else { return };
    let namespace = TestNamespace::new("pipeline");
    let pipeline = Pipeline {
        namespace: &namespace,
        terminal: Terminal::new(&namespace).at_page("reference/rollouts.md"),
    };
    let terminal = &pipeline.terminal;
    let helm = "helm upgrade --install leader --set replicas=0,bundledVoters.enabled=true --wait";
    terminal.run(&format!(
        "{helm} {}/charts/quorate --set-string image.tag=released-{version}",
        released.path().display()
    ));
    pipeline.release(&format!("$(scripts/released.sh) inject --image quorate:released-{version}"), "first");
    pipeline.assert_passes("first");
    terminal.run(&format!("{helm} charts/quorate"));
    pipeline.release("quorate inject", "good");
    pipeline.assert_passes("good");

    pipeline.release("quorate inject", "crashes");
    pipeline.assert_fails();
    pipeline.await_status("has failed");
    pipeline.await_ready("good");
    terminal.run("kubectl wait deployment/billing --for=condition=Available --timeout=3m");
    pipeline.assert_fails();
    terminal.run("kubectl rollout undo deployment/billing");
    pipeline.assert_passes("good");

    let deployment = || namespace.get(&["deployment/billing"]);
    let good = deployment()["metadata"]["annotations"]["deployment.kubernetes.io/revision"].clone();
    pipeline.release("quorate inject", "hangs");
    pipeline.await_status("work       starting");
    eventually("no pod is available", TEST_TIMEOUT, || deployment()["status"]["availableReplicas"].is_null());
    terminal.run("kubectl rollout restart deployment/billing");
    eventually("the last good pod is deleted", TEST_TIMEOUT, || pipeline.pods("good") == 0);
    terminal.run("kubectl rollout undo deployment/billing");
    pipeline.assert_fails();

    let begun = boot_time();
    let recovery = terminal.block_with("--to-revision").replace("GOOD", good.as_str().unwrap());
    terminal.run(&format!("set -e\n{recovery}"));
    pipeline.assert_passes("good");
    println!("measured: recovery until the check has passed: {:.1?}", since(begun));
}

/// With `minReadySeconds`, Kubernetes keeps pods of both old revisions for over a minute after the new one has begun.
#[test]
#[ignore = "tier 3"]
fn old_revisions_leave_work_with_new_one_after_rollback_and_change_of_readiness() {
    let namespace = TestNamespace::new("old-revisions");
    let work_log = WorkLog::start(&namespace);
    let pipeline = Pipeline {
        namespace: &namespace,
        terminal: Terminal::new(&namespace).at_page("reference/rollouts.md"),
    };
    let terminal = &pipeline.terminal;
    terminal.run("helm install leader charts/quorate --set replicas=0,bundledVoters.enabled=true --wait");
    let release = |version: &str, readiness: &str, min_ready_s: u32| {
        let mut worker: Value = serde_yaml::from_str(include_str!("../manifests/billing.yaml")).unwrap();
        worker["spec"]["minReadySeconds"] = min_ready_s.into();
        worker["spec"]["template"]["metadata"]["labels"]["version"] = version.into();
        let inject = format!("quorate inject --release leader --readiness {readiness}");
        terminal.run(&format!("{inject} <<'END' | kubectl apply -f -\n{worker}\nEND"));
    };
    release("first", "leader", 0);
    pipeline.assert_passes("first");
    release("second", "leader", 0);
    pipeline.await_ready("second");

    // The first revision is still proven, so it gets no trial, and the leader of the second stays.
    terminal.run("kubectl rollout undo deployment/billing");
    eventually("the rollback waits for the leader", TEST_TIMEOUT, || {
        let first = namespace.pods("version=first");
        first.len() == 3
            && first.iter().all(|pod| pod["status"]["phase"] == "Running")
            && pipeline.pods("second") == 1
    });

    release("third", "candidate", 30);
    eventually("the new revision works", TEST_TIMEOUT, || {
        let (_, worker) = work_log.await_term_after(0);
        namespace.pods("version=third").iter().any(|pod| name(pod) == worker)
    });
    assert!(pipeline.pods("first") > 0 && pipeline.pods("second") > 0, "both old revisions have pods");
    work_log.clear();
    terminal.run("kubectl rollout status deployment/billing --timeout=5m");
    await_old_pods_deleted(&namespace, "app=billing");
    assert_eq!(work_log.assert_one_at_a_time(), 1, "the new revision has kept the work");
}
