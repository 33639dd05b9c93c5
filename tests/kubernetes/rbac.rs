//! Each tier of `deploy/rbac`, with a token of its own: it permits what its publisher needs, and nothing else.

use std::path::Path;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Pod, Secret, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::events::v1::Event;
use kube::Client;
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams, PostParams};
use quorate_testkit::candidate::{Voters, eventually};
use serde_json::{Value, json};

use crate::namespace::{ALL_PUBLISHERS, TTL, TestNamespace, annotation, object};

/// Tries several operations with this client, and returns whether the API server allowed each.
fn attempts(namespace: &TestNamespace, client: &Client) -> Vec<(&'static str, bool)> {
    let pods = api::<Pod>(namespace, client);
    let leases = api::<Lease>(namespace, client);
    let slices = api::<EndpointSlice>(namespace, client);
    let services = api::<Service>(namespace, client);
    let merge = |value: Value| Patch::Merge(value);
    let params = PatchParams::default();
    let apply = PatchParams::apply("somebody").force();
    let lease = |name: &str| {
        Patch::Apply(json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": name}, "spec": {}}))
    };
    let slice = |name: &str| {
        Patch::Apply(json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {"name": name}, "addressType": "IPv4", "endpoints": []}))
    };
    let note = merge(json!({"metadata": {"annotations": {"note": "x"}}}));
    namespace.block_on(async {
        vec![
            ("read a pod", pods.get("b").await.is_ok()),
            ("list pods", pods.list(&ListParams::default()).await.is_ok()),
            ("patch a pod's status", pods.patch_status("b", &params, &note).await.is_ok()),
            ("patch a pod", pods.patch("b", &params, &note).await.is_ok()),
            ("delete a pod", pods.delete("b", &DeleteParams::default()).await.is_ok()),
            (
                "make a pod",
                pods.create(
                    &PostParams::default(),
                    &object(json!({"metadata": {"name": "c"}, "spec": {
                "containers": [{"name": "x", "image": "x"}]}})),
                )
                .await
                .is_ok(),
            ),
            ("read the Service", services.get("orders-leader").await.is_ok()),
            ("read another Service", services.get("other").await.is_ok()),
            ("patch the Service", services.patch("orders-leader", &params, &note).await.is_ok()),
            (
                "apply the slice",
                slices.patch("orders-leader-ipv4", &apply, &slice("orders-leader-ipv4")).await.is_ok(),
            ),
            ("apply another slice", slices.patch("other-ipv4", &apply, &slice("other-ipv4")).await.is_ok()),
            ("list slices", slices.list(&ListParams::default()).await.is_ok()),
            ("delete the slice", slices.delete("orders-leader-ipv4", &DeleteParams::default()).await.is_ok()),
            ("apply the Lease", leases.patch("orders-writer", &apply, &lease("orders-writer")).await.is_ok()),
            ("apply another Lease", leases.patch("other", &apply, &lease("other")).await.is_ok()),
            ("delete the Lease", leases.delete("orders-writer", &DeleteParams::default()).await.is_ok()),
            ("list Events", api::<Event>(namespace, client).list(&ListParams::default()).await.is_ok()),
            ("list Secrets", api::<Secret>(namespace, client).list(&ListParams::default()).await.is_ok()),
            (
                "make an Event",
                api::<Event>(namespace, client)
                    .create(&PostParams::default(), &event(namespace))
                    .await
                    .is_ok(),
            ),
        ]
    })
}

fn api<K>(namespace: &TestNamespace, client: &Client) -> Api<K>
where
    K: kube::Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()>,
{
    Api::namespaced(client.clone(), &namespace.name)
}

fn event(namespace: &TestNamespace) -> Event {
    object(
        json!({"metadata": {"generateName": "x"}, "eventTime": "2026-01-02T03:04:05.000000Z", "action": "Try",
        "reason": "Trying", "reportingController": "x/x", "reportingInstance": "x", "type": "Normal",
        "regarding": {"kind": "Pod", "name": "b", "namespace": namespace.name}}),
    )
}

fn allowed(attempts: &[(&'static str, bool)]) -> Vec<&'static str> {
    attempts.iter().filter(|(_, is_allowed)| *is_allowed).map(|(what, _)| *what).collect()
}

fn assert_rbac_tier(
    name: &'static str,
    publishers: &[(&str, &str)],
    works: impl Fn(&TestNamespace) -> bool,
    expected_permissions: &[&str],
) {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new(name);
    let account = namespace.account(name);
    let pods = ["a", "b"].map(|name| namespace.pod(name));
    namespace.service("orders-leader");
    let candidate = namespace.launch(&voters, &pods[0], &account, publishers).start();
    eventually("it leads", || candidate.leads());
    eventually("what it needs works", || works(&namespace));
    let (code, log) = candidate.terminate();
    assert_eq!(code, Some(0), "{log}");
    assert!(!works(&namespace) || matches!(name, "events" | "none"), "and its end");
    assert!(!log.contains("forbidden"), "{log}");
    let attempts = attempts(&namespace, &namespace.client_of(&account));
    assert_eq!(allowed(&attempts), expected_permissions);
    assert_cannot_change_image(&namespace, &account);
}

/// Permission to write a pod's status must not allow changing its image.
fn assert_cannot_change_image(namespace: &TestNamespace, account: &Path) {
    let pods: Api<Pod> = Api::namespaced(namespace.client_of(account), &namespace.name);
    let image = json!({"spec": {"containers": [{"name": "quorate", "image": "evil"}]}});
    let patch = Patch::Strategic(image);
    // The API server may take it and leave the image alone.
    let _ = namespace.block_on(pods.patch_status("b", &PatchParams::default(), &patch));
    let now = namespace.get_pod("b").spec.unwrap();
    assert_eq!(now.containers[0].image.as_deref(), Some("quorate:none"));
}

const POD_PERMISSIONS: [&str; 2] = ["read a pod", "patch a pod's status"];

#[test]
fn no_permissions_are_needed_without_publishers() {
    assert_rbac_tier("none", &[], |_| true, &[]);
}

#[test]
fn pod_label_role_is_sufficient_and_minimal() {
    assert_rbac_tier(
        "label",
        &ALL_PUBLISHERS[..1],
        |namespace| namespace.has_label("a"),
        &["read a pod", "list pods", "patch a pod's status"],
    );
}

#[test]
fn deletion_cost_role_is_sufficient_and_minimal() {
    let cost = "controller.kubernetes.io/pod-deletion-cost";
    assert_rbac_tier(
        "deletion-cost",
        &ALL_PUBLISHERS[3..4],
        |namespace| annotation(&namespace.get_pod("a").metadata, cost).is_some(),
        &POD_PERMISSIONS,
    );
}

#[test]
fn endpoint_slice_role_is_sufficient_and_minimal() {
    let expected_permissions = ["read the Service", "apply the slice", "delete the slice"];
    assert_rbac_tier(
        "slice",
        &ALL_PUBLISHERS[1..3],
        |namespace| namespace.routed_pod().as_deref() == Some("a"),
        &expected_permissions,
    );
}

#[test]
fn events_role_allows_only_create() {
    assert_rbac_tier(
        "events",
        &ALL_PUBLISHERS[4..5],
        |namespace| !namespace.events("a").is_empty(),
        &["make an Event"],
    );
}

#[test]
fn lease_mirror_role_is_sufficient_and_minimal() {
    let shown = |namespace: &TestNamespace| {
        namespace.lease().is_some_and(|lease| lease.spec.unwrap().holder_identity.is_some())
    };
    assert_rbac_tier("mirror", &ALL_PUBLISHERS[5..], shown, &["apply the Lease", "delete the Lease"]);
}

#[test]
fn full_role_is_union_of_publisher_roles() {
    let expected_permissions = [
        "read a pod",
        "list pods",
        "patch a pod's status",
        "read the Service",
        "apply the slice",
        "delete the slice",
        "apply the Lease",
        "delete the Lease",
        "make an Event",
    ];
    assert_rbac_tier(
        "full",
        &ALL_PUBLISHERS,
        |namespace| namespace.has_label("a") && namespace.routed_pod().is_some(),
        &expected_permissions,
    );
}

#[test]
fn missing_permissions_are_reported_and_leadership_continues() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("ungranted");
    let account = namespace.account("none");
    let pod = namespace.pod("a");
    let candidate = namespace.launch(&voters, &pod, &account, &ALL_PUBLISHERS).start();
    eventually("it leads", || candidate.leads());
    let failures = r#"quorate_gate_failures_total{gate="pod_label",kind="forbidden"}"#;
    eventually("it is counted", || candidate.metric(failures) >= 2.0);
    let (code, log) = candidate.terminate();
    assert_eq!(code, Some(0), "{log}");
    assert!(log.contains("grant the permissions in deploy/rbac"), "{log}");
}
