//! Pods whose registry fails, is only reached through a mirror, or hangs.

use std::net::TcpListener;
use std::process::{Command, Stdio};

use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::eventually;
use quorate_testkit::process::Process;
use quorate_testkit::registry::{Image, Registry, RegistryOptions};
use serde_json::{Value, json};

use super::installation::{Installation, bare_pod};

fn pod_with(image: &str) -> Value {
    let mut pod = bare_pod("$(POD_NAMESPACE)/own");
    pod["spec"]["containers"][0] = json!({"name": "work", "image": image});
    pod
}

#[test]
fn entrypoint_comes_from_mirror_or_sibling_pod() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mirror = runtime.block_on(Registry::start(RegistryOptions::default()));
    mirror.push("hub/shop:1", &Image::new(json!({"Entrypoint": ["/shop"], "StopSignal": "QUIT"})));
    let absent = ReservedPort::new().unwrap();
    let mirrors = format!("--set=injector.registry.mirrors={{{}={}/hub}}", absent.address(), mirror.host());
    let installation =
        Installation::new("mirror", &[&mirrors, "--set=injector.registry.allowed={*.example.internal}"]);
    let replica = installation.start(&[]);
    let pod = pod_with(&format!("{}/shop:1", absent.address()));
    let command = |pod: &Value| pod["spec"]["containers"][0]["command"].to_string();
    let of_mirror = command(&installation.dry_run_pod(&pod).unwrap());
    assert!(of_mirror.contains("SIGQUIT") && of_mirror.ends_with(r#""--","/shop"]"#), "{of_mirror}");
    let refusal = installation.dry_run_pod(&pod_with(&format!("{}/hub/shop:1", mirror.host()))).unwrap_err();
    assert!(refusal.contains("injector.registry.allowed"), "{refusal}");

    let mut first = pod.clone();
    first["metadata"]["name"] = "first".into();
    installation.create(&first).unwrap();
    drop((mirror, replica));
    let _replica = installation.start(&[]);
    let admitted = installation.dry_run_pod(&pod).unwrap();
    assert_eq!(command(&admitted), of_mirror);
    assert!(
        admitted["metadata"]["annotations"]["quorate.dev/warnings"]
            .to_string()
            .contains("that of the pod first")
    );
    let refusal = installation.dry_run_pod(&pod_with(&format!("{}/shop:2", absent.address()))).unwrap_err();
    assert!(refusal.contains("injector.registry.mirrors"), "{refusal}");
}

#[test]
fn entrypoint_of_sibling_pod_is_used_for_deleted_not_moved_tag() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let port = ReservedPort::new().unwrap();
    let empty_registry = || {
        runtime.block_on(Registry::start(RegistryOptions {
            address: Some(port.address()),
            ..RegistryOptions::default()
        }))
    };
    let image = |program: &str| Image::new(json!({"Entrypoint": [program]}));
    let pod = |name: &str| pod_with(&format!("{}/shop:{name}", port.address()));
    let installation = Installation::new("tags", &[]);
    let registry = empty_registry();
    let replica = installation.start(&[]);
    for tag in ["deleted", "moved"] {
        registry.push(&format!("shop:{tag}"), &image("/shop"));
        let mut sibling = pod(tag);
        sibling["metadata"]["name"] = tag.into();
        installation.create(&sibling).unwrap();
    }
    drop((registry, replica));

    let registry = empty_registry();
    registry.push_index("shop:moved", &[image("/one"), image("/other").on("linux/arm64")]);
    let _replica = installation.start(&[]);
    let admitted = installation.dry_run_pod(&pod("deleted")).unwrap().to_string();
    assert!(
        admitted.contains(r#""--","/shop"]"#) && admitted.contains("does not have the image"),
        "{admitted}"
    );
    let refusal = installation.dry_run_pod(&pod("moved")).unwrap_err();
    assert!(refusal.contains("the digest of one platform"), "{refusal}");
}

/// The reviews go to the injector directly, because the API server would send them only as fast as kubectl starts.
#[test]
fn hung_registry_does_not_block_other_pods() {
    const HANGING: usize = 70;
    let installation = Installation::new("hanging", &[]);
    let replica = installation.start(&[]);
    let registry = TcpListener::bind("127.0.0.1:0").unwrap();
    let folder = tempfile::tempdir().unwrap();
    let mut curl = Command::new("curl");
    curl.args(["--parallel", "--parallel-immediate", "--parallel-max", "100"]);
    for number in 0..HANGING {
        let review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {
            "uid": "1", "name": "bare", "namespace": installation.namespace.name, "operation": "CREATE", "userInfo": {},
            "kind": {"group": "", "version": "v1", "kind": "Pod"}, "resource": {"group": "", "version": "v1", "resource": "pods"},
            "object": pod_with(&format!("{}/shop:{number}", registry.local_addr().unwrap())),
        }});
        let file = folder.path().join(number.to_string());
        std::fs::write(&file, review.to_string()).unwrap();
        curl.args((number > 0).then_some("--next"));
        curl.args([
            "--silent",
            "--insecure",
            "--noproxy",
            "*",
            "--data-binary",
            &format!("@{}", file.display()),
        ]);
        curl.arg(format!("https://{}/inject", installation.address()));
    }
    let _reviews = Process(curl.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());

    // More wait at the registry than have a turn at a time, and none has been given up for that.
    registry.set_nonblocking(true).unwrap();
    let mut connections = Vec::new();
    eventually("all have asked the registry", || {
        connections.extend(registry.incoming().map_while(Result::ok));
        connections.len() == HANGING
    });
    assert!(!replica.log().contains("did not answer"));
    installation.dry_run_pod(&bare_pod("own")).unwrap();
}
