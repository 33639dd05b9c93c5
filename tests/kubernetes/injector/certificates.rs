//! The injector's certificate, as a real API server checks it.

use nix::sys::signal::Signal;
use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::{boot_time, eventually, since};
use serde_json::json;
use std::time::Duration;

use super::installation::{Installation, NAME, bare_pod};

const SERVING: &str = "serving a new certificate";

#[test]
fn certificate_renewal_with_two_replicas_rejects_no_pod() {
    let installation = Installation::new("renewal", &[]);
    let lifetime = Duration::from_secs(32);
    let flags = ["--certificate-lifetime=32s", "--shutdown-delay=1h"];
    let other_port = ReservedPort::new().unwrap();
    let other = installation.start_at(other_port.address(), &flags);
    let called = installation.start(&flags);
    let begun = boot_time();
    // Until the first certificate has ended, and the API server has connected anew for the bundle without it.
    while since(begun) < lifetime + lifetime / 8 {
        installation.dry_run_pod(&bare_pod("own")).unwrap();
        std::thread::sleep(Duration::from_millis(500));
    }
    for replica in [&called, &other] {
        assert!(replica.log().matches(SERVING).count() >= 2 && !replica.log().contains("PRIVATE KEY"));
    }

    // As a forced upgrade does.
    let shown = called.log().matches(SERVING).count();
    let remove = |object: &str, path: &str| {
        let patch = json!([{"op": "remove", "path": path}]).to_string();
        installation.kubectl(&["patch", object, "--type=json", "--patch", &patch]).unwrap();
    };
    remove(&format!("secret/{NAME}"), "/data");
    let webhook = installation.webhook();
    remove(&webhook, "/webhooks/0/clientConfig/caBundle");
    eventually("it has repaired both", || {
        called.log().matches(SERVING).count() > shown && installation.dry_run_pod(&bare_pod("own")).is_ok()
    });

    called.process.signal(Signal::SIGTERM);
    eventually("it knows that it is to stop", || called.log().contains("stopping"));
    installation.dry_run_pod(&bare_pod("own")).unwrap();
}

/// No image of cert-manager can be had, so this writes what its documentation says that it writes.
#[test]
fn injector_serves_and_reloads_cert_manager_certificate() {
    let installation = Installation::new("managed", &["--set=injector.certManager.enabled=true"]);
    let replica = installation.start_at(installation.address(), &[]);
    eventually("it says what it waits for", || replica.log().contains("not found"));
    for issued in 1..=2 {
        let pair = rcgen::generate_simple_self_signed([installation.host().to_owned()]).unwrap();
        let secret = format!("{NAME}-tls");
        installation.kubectl(&["delete", "secret", &secret, "--ignore-not-found"]).unwrap();
        let data = json!({"tls.crt": pair.cert.pem(), "tls.key": pair.signing_key.serialize_pem()});
        installation
            .create(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": secret}, "stringData": data}))
            .unwrap();
        let bundle = k8s_openapi::ByteString(pair.cert.pem().into());
        let patch =
            json!([{"op": "add", "path": "/webhooks/0/clientConfig/caBundle", "value": bundle}]).to_string();
        let webhook = installation.webhook();
        installation.kubectl(&["patch", &webhook, "--type=json", "--patch", &patch]).unwrap();
        eventually("it injects", || {
            replica.log().matches(SERVING).count() == issued
                && installation.dry_run_pod(&bare_pod("own")).is_ok()
        });
    }
}
