//! Security contexts: values that are merged over the restricted ones, in the forms that other charts accept.

use serde_json::{Value, json};

use crate::harness::{HELMS, object};
use crate::manifests::platforms::render_validated;

/// The candidates' Pod with these values and bundled voters.
fn pod(helm: &str, mut values: Value) -> Value {
    values["bundledVoters"] = json!({"enabled": true});
    object(&render_validated(helm, &values), "Deployment", "")["spec"]["template"]["spec"].clone()
}

/// A wrapped container with this security context, and these ports.
fn work(context: &Value, ports: &Value) -> Value {
    let image = json!({"repository": "orders", "tag": "v1"});
    json!({"image": image, "command": ["orders"], "securityContext": context, "ports": ports})
}

/// The schemas of Kubernetes, which `render_validated` asks, know no such field.
#[test]
fn security_context_enabled_flag_is_not_rendered() {
    for helm in HELMS {
        let on = json!({"enabled": true, "runAsUser": 1001});
        let own = pod(helm, json!({"podSecurityContext": on, "securityContext": on}));
        assert_eq!(own["securityContext"]["runAsUser"], 1001);
        assert_eq!(own["securityContext"]["runAsNonRoot"], true, "the chart's own stays");
        assert_eq!(own["containers"][0]["securityContext"]["readOnlyRootFilesystem"], true);

        let off = json!({"enabled": false, "runAsUser": 1001});
        let own = pod(helm, json!({"podSecurityContext": off, "securityContext": off}));
        assert_eq!(
            (&own["securityContext"], &own["containers"][0]["securityContext"]),
            (&json!({}), &json!({}))
        );
        let password =
            own["volumes"].as_array().unwrap().iter().find(|one| one["secret"].is_object()).unwrap();
        assert_eq!(
            password["secret"]["defaultMode"], 444.0,
            "octal, for all users, because no group is set: {password}"
        );

        let own = pod(helm, json!({"mode": "exec", "work": work(&off, &json!([]))}));
        assert_eq!(own["containers"][0]["securityContext"], json!({}));
        assert_eq!(own["initContainers"][0]["securityContext"]["allowPrivilegeEscalation"], false);

        let user = json!({"runAsUser": 1000});
        let own = pod(helm, json!({"mode": "exec", "work": work(&user, &json!([])), "securityContext": off}));
        assert_eq!(own["containers"][0]["securityContext"], user, "what is stronger stays");
        assert_eq!(own["securityContext"]["runAsNonRoot"], true);
    }
}

/// The kubelet starts no container as root while `runAsNonRoot` holds for it.
#[test]
fn user_zero_disables_run_as_non_root() {
    for helm in HELMS {
        let root = json!({"runAsUser": 0});
        let own = pod(helm, json!({"mode": "exec", "work": work(&root, &json!([]))}));
        assert_eq!(own["containers"][0]["securityContext"]["runAsNonRoot"], false);
        assert_eq!(own["securityContext"]["runAsNonRoot"], true, "the others stay what they were");
        assert_eq!(pod(helm, json!({"podSecurityContext": root}))["securityContext"]["runAsNonRoot"], false);
    }
}

/// Some container runtimes leave them to root. Clients of the headless Service reach the port itself, so it
/// cannot be mapped.
#[test]
fn privileged_ports_add_sysctl() {
    let sysctls = |values: Value| pod("helm-4", values)["securityContext"]["sysctls"].clone();
    let from = |port: &str| json!({"name": "net.ipv4.ip_unprivileged_port_start", "value": port});
    assert_eq!(sysctls(json!({"service": {"port": 1024}})), Value::Null);
    assert_eq!(sysctls(json!({"service": {"port": 80}})), json!([from("80")]));
    let ports = json!([{"name": "web", "containerPort": 443}, {"name": "admin", "containerPort": 8080}]);
    assert_eq!(sysctls(json!({"mode": "exec", "work": work(&json!({}), &ports)})), json!([from("443")]));

    let with =
        |one: &Value| sysctls(json!({"service": {"port": 80}, "podSecurityContext": {"sysctls": [one]}}));
    let other = json!({"name": "net.ipv4.tcp_syncookies", "value": "1"});
    assert_eq!(with(&other), json!([other, from("80")]));
    assert_eq!(with(&from("0")), json!([from("0")]), "one of the user's own stays");
}
