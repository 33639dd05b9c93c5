//! Injected work on real pods never runs twice: not next to a lock of its own, not after a change of the key
//! prefix, and not after `kubectl set image`.

use serde_json::{Value, json};

use super::injector::ClusterObjectsGuard;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually};
use crate::harness::work_log::{WorkLog, await_old_pods_deleted};
use crate::installation::documented::Terminal;

/// The Deployment of billing.yaml, with `line` at the start of its script.
fn billing_beginning_with(line: &str) -> Value {
    let mut billing: Value = serde_yaml::from_str(include_str!("../manifests/billing.yaml")).unwrap();
    let script = &mut billing["spec"]["template"]["spec"]["containers"][0]["args"][0];
    *script = format!("{line}\n{}", script.as_str().unwrap()).into();
    billing
}

fn labelled(mut workload: Value) -> String {
    workload["spec"]["template"]["metadata"]["labels"]["quorate.dev/inject"] = "enabled".into();
    workload.to_string()
}

#[test]
#[ignore = "tier 3"]
fn labelled_workload_with_own_exec_is_guarded_or_refused() {
    let namespace = TestNamespace::new("own-exec");
    let terminal = Terminal::new(&namespace);
    let work_log = WorkLog::start(&namespace);
    let _cluster_objects = ClusterObjectsGuard("guard");
    terminal.run(
        "helm install guard charts/quorate --wait --set replicas=0,injector.enabled=true,injector.replicas=1",
    );

    namespace
        .apply(&labelled(billing_beginning_with("/opt/quorate/quorate exec --election other -- serve &")));
    eventually("its pods are refused", TEST_TIMEOUT, || {
        terminal.run("kubectl get events --field-selector reason=FailedCreate").contains("may be a service")
    });
    assert_eq!(namespace.get(&["pods", "--selector=app=billing"])["items"], json!([]));
    terminal.run("kubectl delete deployment/billing --cascade=foreground");

    let migration = "/opt/quorate/quorate exec --election migrate --acquire-timeout 1m -- redis-cli -h sink incr migrated || exit";
    namespace.apply(&labelled(billing_beginning_with(migration)));
    terminal.run("kubectl rollout status deployment/billing");
    work_log.kill("worker");
    work_log.assert_one_at_a_time();
    assert_eq!(terminal.run("kubectl exec sink -- redis-cli exists migrated").trim(), "1");
}

#[test]
#[ignore = "tier 3"]
fn failed_dry_run_other_key_prefix_and_replaced_images_start_no_second_worker() {
    let namespace = TestNamespace::new("prefix");
    let terminal = Terminal::new(&namespace);
    let work_log = WorkLog::start(&namespace);
    terminal.run_block("--set replicas=0 --wait");

    let mut unclear = billing_beginning_with("false && quorate exec -- serve");
    unclear["spec"]["replicas"] = 1.into();
    namespace.apply(&unclear.to_string());
    assert!(terminal.refusal(&terminal.block_with("a dry run")).contains("may be a service"));
    assert_eq!(namespace.get(&["deployment/billing"])["spec"]["replicas"], 1);
    terminal.run("kubectl delete deployment/billing --cascade=foreground");
    work_log.clear();

    terminal.run("quorate inject --release leader tests/cluster/manifests/billing.yaml | kubectl apply -f -");
    terminal.run("kubectl rollout status deployment/billing");
    work_log.assert_one_at_a_time();
    let change = "kubectl get deployment billing -o yaml | quorate inject --reuse-values --options '--key-prefix quorate:shop'";
    assert!(terminal.refusal(change).contains("Each prefix elects its own leader"));
    Terminal::new(&namespace).at_page("reference/inject.md").run_block("--key-prefix quorate:shop");
    // Each prefix has terms of its own.
    work_log.clear();
    terminal.run("kubectl rollout status deployment/billing");
    await_old_pods_deleted(&namespace, "app=billing");
    work_log.await_term_after(0);

    // The entry point of this image runs for ever, as a worker does.
    terminal.run("kubectl set image deployment/billing '*=quorate.test/pause:1'");
    eventually("the init container of the new pod cannot start", TEST_TIMEOUT, || {
        namespace.pods("app=billing").iter().any(|pod| {
            let status = &pod["status"]["initContainerStatuses"][0];
            status["lastState"]["terminated"]["message"].as_str().is_some_and(|why| why.contains("/quorate"))
        })
    });
    work_log.assert_one_at_a_time();
}
