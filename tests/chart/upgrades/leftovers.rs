//! Objects that Helm does not know: which are removed when the chart changes how it routes to the leader, and
//! which stay. The template gets what a cluster would have, because only a cluster could look it up.

use serde_json::{Value, json};

use super::guard::write_parent_chart;
use crate::harness::{HELMS, object, objects, render_with_bundled_voters, template, validate};

/// What the chart removes, given what there is: kind, name, and when.
fn removal_hooks(more: &[&str], seen: &Value) -> Vec<[String; 3]> {
    let call = "{{- with .Values.seen }}{{ include \"quorate.leftoverDeletionHooks\" (list $.Subcharts.quorate .) }}{{ end }}\n";
    let seen = format!("seen={seen}");

    let texts = HELMS.map(|helm| {
        let folder = tempfile::tempdir().unwrap();
        write_parent_chart(folder.path(), call);
        template(helm, folder.path(), &[&["--set-json", &seen], more].concat()).unwrap()
    });
    validate(&texts.concat(), &[]).unwrap();

    let all = texts.map(|text| {
        let is_removal =
            |one: &Value| one["metadata"]["annotations"]["helm.sh/hook"].as_str() != Some("test");
        let hooks = objects(&text)
            .into_iter()
            .filter(|one| one["metadata"]["annotations"]["helm.sh/hook"].is_string() && is_removal(one));
        hooks
            .map(|one| {
                let reported = &one["metadata"]["annotations"];
                assert_eq!(reported["helm.sh/hook-delete-policy"], "before-hook-creation,hook-succeeded");
                [&one["kind"], &one["metadata"]["name"], &reported["helm.sh/hook"]]
                    .map(|text| text.as_str().unwrap().to_owned())
            })
            .collect::<Vec<_>>()
    });

    assert_eq!(all[0], all[1]);
    all[0].clone()
}

const LABEL: [&str; 2] = ["--set", "quorate.gates.podLabel.enabled=true"];
const SLICE: [&str; 2] = ["--set", "quorate.gates.endpointSlice.enabled=true"];
const MIRROR: [&str; 2] = ["--set", "quorate.gates.leaseMirror.enabled=true"];
const LEADER: &str = "release-quorate-leader";

fn service(selector: &Value) -> Value {
    json!({"service": {"apiVersion": "v1", "kind": "Service", "metadata": {"name": LEADER},
        "spec": {"clusterIP": "10.0.0.7", "selector": selector}}})
}

fn slice(manager: &str, election: &str) -> Value {
    json!({"slices": [{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": format!("{LEADER}-ipv4"), "labels": {"endpointslice.kubernetes.io/managed-by": manager},
            "annotations": {"quorate.dev/election": election}},
        "endpoints": [{"addresses": ["10.0.0.2"]}]}]})
}

fn lease(name: &str, labels: &Value, election: &str) -> Value {
    json!({"leases": [{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": name, "labels": labels, "annotations": {"quorate.dev/election": election}},
        "spec": {"holderIdentity": "somebody"}}]})
}

fn expected_removal(kind: &str, name: &str, when: &str) -> Vec<[String; 3]> {
    vec![[kind, name, when].map(str::to_owned)]
}

/// Kubernetes leaves the endpoints of a Service that loses its selector as they are.
#[test]
fn service_is_recreated_when_selector_is_removed() {
    let with_selector = service(&json!({"app.kubernetes.io/instance": "release"}));
    assert_eq!(removal_hooks(&SLICE, &with_selector), expected_removal("Service", LEADER, "pre-upgrade"));
    assert_eq!(removal_hooks(&SLICE, &service(&Value::Null)), [[""; 3]; 0]);
    assert_eq!(removal_hooks(&LABEL, &with_selector), [[""; 3]; 0], "its endpoints follow the selector");
}

#[test]
fn endpoint_slice_is_removed_when_publisher_or_election_changes() {
    let name = format!("{LEADER}-ipv4");
    let ours = slice("quorate.dev", "space-release");
    // Not before the upgrade: the leader of then would write them again.
    assert_eq!(
        removal_hooks(&LABEL, &ours),
        expected_removal("EndpointSlice", &name, "pre-install,post-upgrade")
    );
    assert_eq!(removal_hooks(&SLICE, &ours), [[""; 3]; 0]);
    let other = slice("quorate.dev", "another");
    assert_eq!(
        removal_hooks(&SLICE, &other),
        expected_removal("EndpointSlice", &name, "pre-install,pre-upgrade")
    );
    assert_eq!(removal_hooks(&LABEL, &slice("endpointslice-controller.k8s.io", "")), [[""; 3]; 0]);
}

#[test]
fn cleanup_hook_removes_only_lease_objects_marked_as_mirrors() {
    let mirror = json!({"quorate.dev/mirror": "true"});
    let own = lease("space-release", &mirror, "space-release");

    assert_eq!(removal_hooks(&MIRROR, &own), [[""; 3]; 0]);
    assert_eq!(
        removal_hooks(&[], &own),
        expected_removal("Lease", "space-release", "pre-install,post-upgrade")
    );

    let renamed = [&MIRROR[..], &["--set", "quorate.gates.leaseMirror.name=other"]].concat();
    assert_eq!(
        removal_hooks(&renamed, &own),
        expected_removal("Lease", "space-release", "pre-install,post-upgrade")
    );

    let other = lease("space-release", &mirror, "another");
    assert_eq!(
        removal_hooks(&MIRROR, &other),
        expected_removal("Lease", "space-release", "pre-install,pre-upgrade")
    );

    for more in [&MIRROR[..], &[]] {
        assert_eq!(
            removal_hooks(more, &lease("space-release", &json!({}), "")),
            [[""; 3]; 0],
            "somebody's lock"
        );
    }
}

/// Tools that only render must never see such a hook: they would keep the object, or wait for it.
#[test]
fn offline_rendering_has_no_removal_hooks() {
    for helm in HELMS {
        let all = render_with_bundled_voters(helm, &["--set", "gates.endpointSlice.enabled=true"]);
        assert!(object(&all, "Service", "-leader")["metadata"]["annotations"].is_null());
        let hooks = all.iter().filter(|one| one["metadata"]["annotations"]["helm.sh/hook"].is_string());
        assert_eq!(hooks.count(), 1, "the test alone");
    }
}
