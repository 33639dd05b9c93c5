//! A pod that is admitted without the injector is admitted with it: at its Pod Security level, and by a later Kubernetes.

use std::process::Command;

use kube::api::DynamicObject;
use kube::core::admission::AdmissionReview;
use quorate_testkit::candidate::eventually;
use quorate_testkit::process::outcome;
use serde_json::{Value, json};

use super::installation::{Installation, bare_pod, is_injected, with_input};

/// A pod that drops all capabilities but these.
fn hardened(added: &[&str]) -> Value {
    let mut pod = bare_pod("own");
    pod["spec"]["securityContext"] = json!({"seccompProfile": {"type": "RuntimeDefault"}});
    pod["spec"]["containers"][0]["securityContext"] =
        json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"], "add": added}});
    pod
}

#[test]
fn injection_keeps_security_level_and_adds_needed_kill_capability() {
    let installation = Installation::new("levels", &[]);
    let _replica = installation.start(&[]);
    let enforce = |level: &str, refused: &Value| {
        let label = format!("pod-security.kubernetes.io/enforce={level}");
        installation
            .kubectl(&["label", "--overwrite", "namespace", &installation.namespace.name, &label])
            .unwrap();
        eventually("it is enforced", || {
            installation.dry_run_pod(refused).is_err_and(|why| why.contains(level))
        });
    };
    let added = |pod: &Value| {
        let admitted = installation.dry_run_pod(pod).unwrap();
        assert!(is_injected(&admitted));
        admitted["spec"]["containers"][0]["securityContext"]["capabilities"]["add"].clone()
    };

    enforce("baseline", &hardened(&["SYS_ADMIN"]));
    let mut changing = hardened(&["SETUID", "SETGID"]);
    for is_shared in [false, true] {
        changing["spec"]["shareProcessNamespace"] = is_shared.into();
        assert_eq!(added(&changing), json!(["SETUID", "SETGID", "KILL"]));
    }

    enforce("restricted", &changing);
    let mut restricted = hardened(&["NET_BIND_SERVICE"]);
    restricted["spec"]["securityContext"]["runAsNonRoot"] = true.into();
    assert_eq!(added(&restricted), json!(["NET_BIND_SERVICE"]));
}

/// The API server of the tests would drop these fields, so the review goes to the injector directly.
#[test]
fn injection_preserves_unknown_pod_fields() {
    const PLACES: [&str; 4] = ["", "/metadata", "/spec", "/spec/containers/0"];
    let installation = Installation::new("later", &[]);
    let _replica = installation.start(&[]);
    let mut pod = bare_pod("own");
    for place in PLACES {
        pod.pointer_mut(place).unwrap()["later"] = "kept".into();
    }
    pod["spec"]["containers"][0]["livenessProbe"] =
        json!({"httpGet": {"port": 80, "protocol": "HTTP1", "later": 1}});
    let review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "later": 1, "request": {
        "uid": "1", "name": "bare", "namespace": installation.namespace.name, "operation": "CREATE", "later": 1,
        "kind": {"group": "", "version": "v1", "kind": "Pod"}, "resource": {"group": "", "version": "v1", "resource": "pods"},
        "userInfo": {"later": 1}, "object": pod,
    }});
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--insecure", "--noproxy", "*", "--data-binary", "@-"]);
    curl.arg(format!("https://{}/inject", installation.address()));
    let text = outcome(with_input(&mut curl, &review.to_string())).unwrap();
    let response = serde_json::from_str::<AdmissionReview<DynamicObject>>(&text).unwrap().response.unwrap();
    assert!(response.allowed, "{text}");
    assert!(response.warnings.unwrap().concat().contains("httpGet.later"), "{text}");

    let patch: json_patch::Patch = serde_json::from_slice(&response.patch.unwrap()).unwrap();
    json_patch::patch(&mut pod, &patch).unwrap();
    assert!(PLACES.iter().all(|place| pod.pointer(place).unwrap()["later"] == "kept"), "{pod}");
    assert_eq!(pod["spec"]["containers"][0]["command"][2], r#"--liveness-probe={"httpGet":{"port":80}}"#);
}
