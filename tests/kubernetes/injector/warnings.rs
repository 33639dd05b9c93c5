//! What the injector and the policy say of a workload as a whole, and of pods that have slipped past them.

use std::process::Command;

use quorate_testkit::candidate::eventually;
use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use super::installation::{Installation, bare_pod, with_input};
use super::workload;

fn with_annotations(mut object: Value, annotations: Value) -> Value {
    object["spec"]["template"]["metadata"]["annotations"] = annotations;
    object
}

/// What kubectl prints on standard error in a dry run of `create` or `replace`.
fn warnings(installation: &Installation, verb: &str, object: &Value) -> String {
    let output = with_input(
        &mut installation.command(&[verb, "--filename=-", "--dry-run=server"]),
        &object.to_string(),
    );
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn kubectl_warns_of_single_replica_and_shared_or_changed_election() {
    let installation = Installation::new("elections", &["--set=workloadPolicy.enabled=false"]);
    let _replica = installation.start(&[]);
    let plain = workload("Deployment", "a");
    let named = |name: &str| with_annotations(plain.clone(), json!({"quorate.dev/election": name}));
    let created = |object: &Value| warnings(&installation, "create", object);
    eventually("the policy is in force", || {
        created(&named("a")).contains("Otherwise name it $(POD_NAMESPACE)/a")
    });
    let declared = with_annotations(
        plain.clone(),
        json!({"quorate.dev/election": "a", "quorate.dev/shared-election": "true"}),
    );
    for object in [
        &plain,
        &declared,
        &named("$(POD_NAMESPACE)/a"),
        &named(&format!("{}/a", installation.namespace.name)),
    ] {
        assert_eq!(created(object), "", "{object}");
    }
    let mut alone = plain.clone();
    alone["spec"]["replicas"] = 1.into();
    assert!(created(&alone).contains("no standby takes over"));

    let mut unlabelled = workload("Deployment", "b");
    unlabelled["spec"]["template"]["metadata"]["labels"] = json!({"app": "b"});
    let with_options = |options: &str| {
        with_annotations(workload("Deployment", "c"), json!({"quorate.dev/options": options}))
    };
    for object in [&plain, &unlabelled, &with_options("--key-prefix one")] {
        installation.create(object).unwrap();
        let name = object["metadata"]["name"].as_str().unwrap();
        eventually("it has pods", || installation.get(&["deployment", name])["status"]["replicas"] == 2);
    }
    let replaced = |object: &Value| warnings(&installation, "replace", object);
    let mut other = named("$(POD_NAMESPACE)/other");
    assert!(
        replaced(&other)
            .contains(&format!("are in the election {}/deployment/a, so", installation.namespace.name))
    );
    assert!(replaced(&workload("Deployment", "b")).contains("the pods that run have no candidate"));
    for options in ["--key-prefix other", "--ttl 9s"] {
        assert!(replaced(&with_options(options)).contains("have another key prefix"), "{options}");
    }
    assert_eq!(replaced(&with_options("--key-prefix='one' --ttl 9s")), "");
    let with_variable = |name: &str, prefix: &str| {
        let mut object = workload("Deployment", name);
        object["spec"]["template"]["spec"]["containers"][0]["env"] =
            json!([{"name": "QUORATE_KEY_PREFIX", "value": prefix}]);
        replaced(&object)
    };
    assert!(with_variable("a", "one").contains("have another key prefix"));
    assert_eq!(with_variable("c", "one"), "");
    let mut filter = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let filtered = with_input(filter.args(["inject", "--release=leader"]), &plain.to_string()).stdout;
    other["spec"]["strategy"] = json!({"type": "Recreate"});
    for object in [serde_json::from_slice(&filtered).unwrap(), named("$(POD_NAMESPACE)/deployment/a"), other]
    {
        assert_eq!(replaced(&object), "", "{object}");
    }
    assert!(installation.await_pod("app=a")["metadata"]["annotations"]["quorate.dev/warnings"].is_null());
}

#[test]
fn annotation_on_workload_instead_of_template_gets_warning() {
    let installation = Installation::new("misplaced", &[]);
    let _replica = installation.start(&[]);
    let annotations = json!({"quorate.dev/election": "$(POD_NAMESPACE)/own"});
    for (kind, place) in
        [("Deployment", ""), ("StatefulSet", ""), ("CronJob", ""), ("CronJob", "/spec/jobTemplate")]
    {
        let mut object = workload(kind, "a");
        object.pointer_mut(place).unwrap()["metadata"]["annotations"] = annotations.clone();
        eventually(kind, || {
            warnings(&installation, "create", &object).contains("ignores quorate.dev/election there")
        });
    }

    let mut object = workload("Deployment", "a");
    object["metadata"]["annotations"] = annotations.clone();
    assert_eq!(warnings(&installation, "create", &with_annotations(object.clone(), annotations)), "");
    installation.create(&object).unwrap();
    let pod = installation.await_pod("app=a");
    assert!(
        pod["metadata"]["annotations"]["quorate.dev/warnings"].to_string().contains("itself has no effect"),
        "{pod}"
    );
}

#[test]
fn injector_warns_of_unsuitable_service_and_volume_claim() {
    let installation = Installation::new("neighbours", &[]);
    let _replica = installation.start(&[]);
    let service = json!({"selector": {"app": "bare"}, "ports": [{"port": 80}]});
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    for (kind, spec) in [("Service", service), ("PersistentVolumeClaim", claim)] {
        installation
            .create(&json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "own"}, "spec": spec}))
            .unwrap();
    }
    let mut pod = bare_pod("$(POD_NAMESPACE)/own");
    pod["spec"]["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "own"}}]);
    eventually("both are named", || {
        let said = warnings(&installation, "create", &pod);
        said.contains("service/own sends them traffic") && said.contains(": the claim own is ReadWriteOnce")
    });
}

#[test]
fn injector_warns_of_shared_service_network_policy_and_autoscaler() {
    let installation = Installation::new("shared", &[]);
    let _replica = installation.start(&[]);
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"});
    for (version, kind, name, spec) in [
        ("v1", "Service", "own", json!({"selector": {"app": "a"}, "ports": [{"port": 80}]})),
        ("v1", "Service", "shared", json!({"selector": {"of": "shop"}, "ports": [{"port": 80}]})),
        ("networking.k8s.io/v1", "NetworkPolicy", "tight", json!({"policyTypes": ["Egress"]})),
        (
            "autoscaling/v2",
            "HorizontalPodAutoscaler",
            "a",
            json!({"scaleTargetRef": target, "maxReplicas": 2}),
        ),
    ] {
        installation
            .create(&json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}))
            .unwrap();
    }
    for name in ["a", "web"] {
        let mut object = workload("Deployment", name);
        object["spec"]["template"]["metadata"]["labels"] = json!({"app": name, "of": "shop"});
        installation.create(&object).unwrap();
    }
    let mut pod = pod_of(&installation.await_pod("app=a")["metadata"]);
    pod["metadata"]["annotations"] = json!({"quorate.dev/traffic": "leader"});
    let expected = [
        "service/own sends them traffic",
        "service/shared stays as it is, and routes to standbys, too, because it also selects the pods of deployment/web",
        "networkpolicy/tight may cut the pods off from bundled voters",
        "let horizontalpodautoscaler/a keep",
    ];
    eventually("all are named", || {
        let said = warnings(&installation, "create", &pod);
        expected.iter().all(|text| said.contains(text))
    });
}

/// A labelled pod with the owner and the labels of another.
fn pod_of(sibling: &Value) -> Value {
    let mut pod = bare_pod("");
    for key in ["ownerReferences", "labels"] {
        pod["metadata"][key] = sibling[key].clone();
    }
    pod["metadata"]["labels"]["quorate.dev/inject"] = "enabled".into();
    pod
}

#[test]
fn injector_warns_of_trust_mode_mismatch() {
    let installation = Installation::new("trust", &["--set=trustServers=data"]);
    let _replica = installation.start(&[]);
    for (mode, options, variable, is_warned) in [
        ("exec", "", None, false),
        ("exec", "--trust-servers all", None, true),
        ("exec", "", Some("all"), true),
        ("exec", "--trust-servers=data", None, false),
        ("exec", "--trust-servers all --key-prefix own", None, false),
        ("exec", "--trust-servers all --key-prefix quorate", None, true),
        ("sidecar", "--trust-servers all", None, true),
        ("sidecar", "", Some("all"), false),
    ] {
        let mut pod = bare_pod("own");
        pod["metadata"]["annotations"]["quorate.dev/mode"] = mode.into();
        pod["metadata"]["annotations"]["quorate.dev/options"] = options.into();
        pod["spec"]["containers"][0]["env"] =
            variable.iter().map(|value| json!({"name": "QUORATE_TRUST_SERVERS", "value": value})).collect();
        let said = warnings(&installation, "create", &pod);
        assert_eq!(said.contains("and Quorate's release has data"), is_warned, "{pod}: {said}");
    }
}

#[test]
fn sidecar_fits_pod_level_resources() {
    let installation = Installation::new("resources", &[]);
    let _replica = installation.start(&[]);
    let mut pod = bare_pod("own");
    pod["metadata"]["annotations"]["quorate.dev/mode"] = "sidecar".into();
    let amounts = json!({"cpu": "100m", "memory": "32Mi"});
    pod["spec"]["resources"] = json!({"requests": amounts, "limits": amounts});
    pod["spec"]["containers"][0]["resources"] = pod["spec"]["resources"].clone();
    assert_eq!(installation.dry_run_pod(&pod).unwrap()["spec"]["resources"]["limits"], amounts);
}

#[test]
fn uninjected_labelled_pods_are_logged_and_counted() {
    let installation = Installation::new("early", &[]);
    // Neither the webhook nor the policy sees a label that is added later.
    let mut early = workload("Deployment", "early");
    early["spec"]["template"]["metadata"]["labels"] = json!({"app": "early"});
    installation.create(&early).unwrap();
    eventually("it has pods", || installation.get(&["deployment/early"])["status"]["replicas"] == 2);
    installation.kubectl(&["label", "pods", "--selector=app=early", "quorate.dev/inject=enabled"]).unwrap();

    let replica = installation.start(&[]);
    let name = installation.await_pod("app=early")["metadata"]["name"].as_str().unwrap().to_owned();
    eventually("the pods are named", || replica.log().contains(&name));
    let url = format!("https://{}/metrics", installation.address());
    let metrics = stdout_of(Command::new("curl").args(["--silent", "--insecure", "--noproxy", "*", &url]));
    let namespace = &installation.namespace.name;
    for line in [
        format!(
            r#"quorate_injector_pods_without_candidate{{pod_namespace="{namespace}",workload="deployment/early"}} 2"#
        ),
        format!(r#"quorate_injector_pods_listed{{pod_namespace="{namespace}"}} 1"#),
        r#"quorate_injector_reviews_total{result="refused"} 0"#.to_owned(),
    ] {
        assert!(metrics.contains(&line), "{line}: {metrics}");
    }
}
