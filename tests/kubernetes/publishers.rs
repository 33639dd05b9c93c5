//! What the cluster shows while a candidate leads, and that it is removed before another one leads.

use std::time::Duration;

use futures_util::StreamExt;
use k8s_openapi::api::core::v1::{Pod, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{WatchEvent, WatchParams};
use quorate_testkit::TEST_TIMEOUT;
use quorate_testkit::candidate::{Voters, eventually};
use serde_json::json;
use tokio::time::timeout;

use crate::namespace::{ALL_PUBLISHERS, TTL, TestNamespace, address, annotation, endpoint_pod, label};

const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";

#[test]
fn publishers_show_leader_and_clear_on_shutdown() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("shown");
    let full = namespace.account("full");
    let pod = namespace.pod("a");
    namespace.service("orders-leader");
    let candidate = namespace.launch(&voters, &pod, &full, &ALL_PUBLISHERS).start();
    eventually("it leads", || candidate.leads());
    let term = candidate.term().unwrap().to_string();
    eventually("the label", || namespace.has_label("a"));
    eventually("the slice", || namespace.routed_pod().as_deref() == Some("a"));
    eventually("the cost", || {
        annotation(&namespace.get_pod("a").metadata, DELETION_COST).as_deref() == Some("1")
    });
    eventually("the Lease", || namespace.lease().and_then(|lease| lease.spec?.holder_identity).is_some());
    eventually("the Event", || namespace.events("a").contains(&"LeaderElected".to_owned()));

    let pod = namespace.get_pod("a");
    assert_eq!(annotation(&pod.metadata, "quorate.dev/role-term"), Some(term.clone()));
    assert_eq!(annotation(&pod.metadata, "quorate.dev/role-election").as_deref(), Some("orders"));
    let slice = namespace.slice().unwrap();
    assert_eq!(annotation(&slice.metadata, "quorate.dev/term"), Some(term.clone()));
    assert_eq!(slice.endpoints[0].addresses, [address("a")]);
    assert_eq!(slice.endpoints[0].node_name.as_deref(), Some("node-1"));
    assert_eq!(slice.ports.as_ref().unwrap()[0].port, Some(9797));
    let lease = namespace.lease().unwrap();
    assert_eq!(lease.metadata.labels.as_ref().unwrap()["quorate.dev/mirror"], "true");
    assert_eq!(annotation(&lease.metadata, "quorate.dev/term"), Some(term));
    assert_eq!(lease.spec.unwrap().holder_identity.as_deref(), Some("a"));
    let owners = |meta: &kube::api::ObjectMeta| {
        let all = meta.owner_references.clone().unwrap_or_default();
        all.into_iter().map(|owner| (owner.kind, owner.uid)).collect::<Vec<_>>()
    };
    let service = namespace.block_on(namespace.api::<Service>().get("orders-leader")).unwrap();
    assert_eq!(owners(&slice.metadata), [("Service".to_owned(), service.metadata.uid.unwrap())]);
    assert_eq!(
        owners(&namespace.lease().unwrap().metadata),
        [("Pod".to_owned(), pod.metadata.uid.clone().unwrap())]
    );
    let status = candidate.status();
    assert_eq!((&status["namespace"], &status["node"]), (&namespace.name.as_str().into(), &"node-1".into()));
    assert_eq!(status["leader"]["node"], "node-1");

    let (code, log) = candidate.terminate();
    assert_eq!(code, Some(0), "{log}");
    assert!(!namespace.has_label("a"), "{log}");
    assert_eq!(annotation(&namespace.get_pod("a").metadata, DELETION_COST), None);
    assert_eq!(namespace.routed_pod(), None);
    assert_eq!(namespace.lease().unwrap().spec.unwrap().holder_identity, None);
    let events = namespace.events("a");
    assert!(
        events.starts_with(&["LeaderElected".to_owned()]) && events.ends_with(&["LeaderReleased".to_owned()]),
        "{events:?}"
    );
    assert!(!log.contains("cannot update the Kubernetes object"), "{log}");
}

#[test]
fn api_server_accepts_election_set_events() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("set");
    let account = namespace.account("events");
    let pod = namespace.pod("a");
    let launch = namespace.launch(&voters, &pod, &account, &[("QUORATE_GATES_EVENTS_ENABLED", "true")]);
    let candidate = launch.election(&format!("{}{{00..39}}", "я".repeat(99))).start();
    let count = |reason: &str| namespace.events("a").iter().filter(|found| *found == reason).count();
    eventually("the rest is counted", || count("EventsSuppressed") > 0);
    assert_eq!(count("LeaderElected"), 30);
    let (code, log) = candidate.terminate();
    assert!(code == Some(0) && !log.contains("cannot update the Kubernetes object"), "{log}");
    assert!(count("LeaderReleased") > 0);
}

/// How long to wait for another event: after the last one that is expected, only to see that none comes.
fn time_limit(is_last: bool) -> Duration {
    if is_last { Duration::from_millis(500) } else { TEST_TIMEOUT }
}

/// Uses the API server's own order of events.
#[test]
fn handover_never_publishes_two_leaders() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("order");
    let (first, _second) = namespace.start_leader_and_standby(&voters);

    let version = namespace.get_pod("a").metadata.resource_version.unwrap();
    let slices = namespace.slice().unwrap().metadata.resource_version.unwrap();
    let (code, _) = first.terminate();
    assert_eq!(code, Some(0));
    eventually("the second is shown", || namespace.is_published("b"));

    let shown = namespace.block_on(async {
        let mut events =
            namespace.api::<Pod>().watch(&WatchParams::default(), &version).await.unwrap().boxed();
        let mut labels = vec!["a".to_owned()];
        let mut shown = Vec::new();
        while let Ok(Some(Ok(event))) = timeout(time_limit(labels == ["b"]), events.next()).await {
            let WatchEvent::Modified(pod) = event else { continue };
            let name = pod.metadata.name.clone().unwrap();
            labels.retain(|other| *other != name);
            labels.extend(label(&pod).map(|_| name));
            shown.push(labels.clone());
        }
        shown
    });
    assert!(shown.iter().all(|labels| labels.len() <= 1) && shown.contains(&vec![]), "{shown:?}");
    let routed = namespace.block_on(async {
        let mut events =
            namespace.api::<EndpointSlice>().watch(&WatchParams::default(), &slices).await.unwrap().boxed();
        let mut routed = Vec::new();
        let is_last = |routed: &[Option<String>]| routed.last().is_some_and(Option::is_some);
        while let Ok(Some(Ok(event))) = timeout(time_limit(is_last(&routed)), events.next()).await {
            if let WatchEvent::Modified(slice) = event {
                routed.push(endpoint_pod(&slice));
            }
        }
        routed
    });
    assert_eq!(routed, [None, Some("b".to_owned())]);
    assert_eq!(namespace.lease().unwrap().spec.unwrap().lease_transitions, Some(1));
}

#[test]
fn dual_stack_service_gets_slice_per_family() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("dual");
    let full = namespace.account("full");
    let pod = namespace.pod("a");
    let service = namespace.try_create::<Service>(json!({"metadata": {"name": "orders-leader"}, "spec": {
        "ipFamilyPolicy": "RequireDualStack", "ports": [{"name": "http", "port": 80, "targetPort": 9797}]}}));
    if service.is_none() {
        quorate_testkit::not_tested("slices of two families: this cluster has Services of one");
        return;
    }
    let addresses = [address("a"), "fd00::9".to_owned()];
    let candidate = namespace
        .launch(&voters, &pod, &full, &ALL_PUBLISHERS)
        .environment("POD_IPS", &addresses.join(","))
        .start();
    let slices = || {
        let names = ["orders-leader-ipv4", "orders-leader-ipv6"];
        names.map(|name| namespace.block_on(namespace.api::<EndpointSlice>().get_opt(name)).unwrap())
    };
    let shown = || slices().map(|slice| Some(slice?.endpoints.first()?.addresses.clone()));
    eventually("both name it", || shown() == addresses.clone().map(|address| Some(vec![address])));
    assert_eq!(slices().map(|slice| slice.unwrap().address_type), ["IPv4", "IPv6"]);
    assert_eq!(candidate.terminate().0, Some(0));
    assert_eq!(shown(), [None, None]);
}

/// The API server keeps who wrote which field, for every name that ever did.
#[test]
fn managed_fields_do_not_grow_with_terms() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("growth");
    let full = namespace.account("full");
    let pod = namespace.pod("a");
    namespace.service("orders-leader");
    for _ in 0..3 {
        assert_eq!(namespace.start_published_leader(&voters, &pod, &full).terminate().0, Some(0));
    }
    let writers = |meta: kube::api::ObjectMeta| meta.managed_fields.unwrap().len();
    assert_eq!(writers(namespace.slice().unwrap().metadata), 2, "who made it, and who says what it says");
    assert_eq!(writers(namespace.lease().unwrap().metadata), 2);
    assert!(writers(namespace.get_pod("a").metadata) <= 2);
}

#[test]
fn stable_leader_writes_only_mirrored_lease_object_once_per_ttl() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("rest");
    let full = namespace.account("full");
    let pod = namespace.pod("a");
    namespace.service("orders-leader");
    let candidate = namespace.start_published_leader(&voters, &pod, &full);
    eventually("the Event is told", || !namespace.events("a").is_empty());
    let publishers = ["pod_label", "endpoint_slice", "pod_deletion_cost", "events", "lease_mirror"];
    let writes =
        || publishers.map(|gate| candidate.metric(&format!(r#"quorate_gate_writes_total{{gate="{gate}"}}"#)));
    let versions = || {
        (
            namespace.get_pod("a").metadata.resource_version,
            namespace.slice().unwrap().metadata.resource_version,
        )
    };
    std::thread::sleep(TTL);
    let before = writes();
    let seen = versions();
    let ttls = 6;
    std::thread::sleep(TTL * ttls);
    let more: Vec<_> = writes().iter().zip(before).map(|(after, before)| after - before).collect();
    println!(
        "measured: writes in {ttls} ttls at rest: {}",
        publishers
            .iter()
            .zip(&more)
            .map(|(gate, more)| format!("{gate} {more}"))
            .collect::<Vec<_>>()
            .join(", ")
    );
    assert_eq!(more[..4], [0.0; 4], "{more:?}");
    assert!(more[4] >= 4.0 && more[4] <= f64::from(ttls), "{more:?}");
    assert_eq!(versions(), seen, "nobody wrote");
}

#[test]
fn deleted_label_and_slice_are_restored() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("level");
    let full = namespace.account("full");
    let pod = namespace.pod("a");
    namespace.service("orders-leader");
    let _candidate = namespace.start_published_leader(&voters, &pod, &full);
    namespace
        .block_on(
            namespace
                .api::<EndpointSlice>()
                .delete("orders-leader-ipv4", &kube::api::DeleteParams::default()),
        )
        .unwrap();
    let patch = json!({"metadata": {"labels": {crate::namespace::ROLE_LABEL: null}}});
    namespace
        .block_on(namespace.api::<Pod>().patch(
            "a",
            &kube::api::PatchParams::default(),
            &kube::api::Patch::Merge(patch),
        ))
        .unwrap();
    // Polled every ten seconds.
    eventually("all is shown again", || namespace.is_published("a"));
}

#[test]
fn missing_service_is_logged_and_used_once_created() {
    let voters = Voters::warmed_up(3, TTL);
    let namespace = TestNamespace::new("missing");
    let slice = namespace.account("slice");
    let pod = namespace.pod("a");
    let candidate = namespace.launch(&voters, &pod, &slice, &ALL_PUBLISHERS[1..3]).start();
    eventually("it says so", || candidate.log().contains("create one without a selector"));
    namespace.service("orders-leader");
    eventually("it is routed", || namespace.routed_pod().as_deref() == Some("a"));
}
