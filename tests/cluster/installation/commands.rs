//! The containers that run Quorate's image, on a cluster.

use serde_json::Value;

use super::documented::Terminal;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually};
use crate::harness::release::HELMS;
use crate::workloads::sidecar;
use crate::workloads::work::{WorkerFixture, with_voters};

/// Gives all containers an image whose entry point runs for ever, like a worker's. Asserts that the new pod cannot start it.
fn assert_entry_point_does_not_run(namespace: &TestNamespace, deployment: &str) {
    const IMAGE: &str = "quorate.test/pause:1";
    namespace.kubectl_stdout(&["set", "image", deployment, &format!("*={IMAGE}")]);
    eventually("the first container of a new pod has failed to start", TEST_TIMEOUT, || {
        let pods = namespace.get(&["pods"]);
        let is_new = |pod: &&Value| pod["spec"]["initContainers"][0]["image"] == IMAGE;
        pods["items"].as_array().unwrap().iter().filter(is_new).any(|pod| {
            let status = &pod["status"]["initContainerStatuses"][0];
            assert!(status["state"]["running"].is_null(), "the entry point runs: {status}");
            status["lastState"]["terminated"]["message"]
                .as_str()
                .is_some_and(|text| text.contains("/quorate"))
        })
    });
}

#[test]
#[ignore = "tier 3"]
fn set_image_of_all_containers_starts_no_unguarded_worker() {
    let fixture = WorkerFixture::of("set-image", |namespace| {
        let install = "helm install leader charts/quorate --values tests/cluster/manifests/wrapped.yaml --set replicas=1";
        Terminal::new(namespace).run(install);
    });
    let namespace = &fixture.namespace;
    let worker = fixture.last().unwrap().pod;
    assert_entry_point_does_not_run(namespace, "deployment/leader-quorate");
    assert_eq!(fixture.last().unwrap().pod, worker);
    namespace.kubectl_stdout(&["delete", "deployment/leader-quorate", "--cascade=foreground"]);

    sidecar::install(namespace, &["--set=replicas=1,quorate.health=null"]);
    assert_entry_point_does_not_run(namespace, "deployment/elector-orders");
}

/// The voters' password reaches the candidates only through `work.options` and a volume of the values.
#[test]
#[ignore = "tier 3"]
fn helm_test_passes_with_credentials_from_flags_and_volumes() {
    let namespace = with_voters("helm-test");
    for voter in ["voter-0", "voter-1", "voter-2"] {
        namespace.kubectl_stdout(&[
            "exec",
            voter,
            "--",
            "redis-cli",
            "config",
            "set",
            "requirepass",
            "for-tests",
        ]);
    }
    namespace.kubectl_stdout(&["create", "secret", "generic", "login", "--from-literal=password=for-tests"]);
    for helm in HELMS {
        Terminal::with_helm(&namespace, helm).run(&format!(
            "helm install {helm} charts/quorate --values tests/cluster/manifests/wrapped.yaml --set replicas=0 \
                --set 'work.options={{--password-file=/login/password}}' \
                --set 'extraVolumes[0].name=login,extraVolumes[0].secret.secretName=login' \
                --set 'extraVolumeMounts[0].name=login,extraVolumeMounts[0].mountPath=/login' >/dev/null \
             && helm test {helm} --logs --timeout=5m"
        ));
    }
}
