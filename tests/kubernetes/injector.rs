//! The injector and the chart's policies, with the real API server and the real controllers.

mod admission;
mod certificates;
mod guards;
mod images;
mod installation;
mod warnings;
mod workloads;

use std::process::Command;

use quorate_local_redis::ReservedPort;
use quorate_testkit::candidate::eventually;
use quorate_testkit::process::outcome;
use quorate_testkit::registry::{Image, PASSWORD, Registry, RegistryOptions};
use serde_json::{Value, json};

use super::namespace::TestNamespace;
use installation::{Installation, bare_pod, is_injected, template, with_input};

fn workload(kind: &str, name: &str) -> Value {
    let mut template = template(name);
    let (api_version, mut spec) = if kind.ends_with("Job") {
        template["spec"]["restartPolicy"] = "Never".into();
        let job = json!({"template": template});
        let cron = json!({"schedule": "0 0 1 1 *", "suspend": true, "jobTemplate": {"spec": job}});
        ("batch/v1", if kind == "Job" { job } else { cron })
    } else {
        (
            "apps/v1",
            json!({"selector": {"matchLabels": {"app": name}}, "minReadySeconds": 7, "template": template}),
        )
    };
    if ["Deployment", "StatefulSet"].contains(&kind) {
        spec["replicas"] = 2.into();
    }
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

fn election(pod: &Value) -> &str {
    let mut variables =
        pod["spec"]["containers"].as_array().unwrap().last().unwrap()["env"].as_array().unwrap().iter();
    variables.find(|variable| variable["name"] == "QUORATE_ELECTION").unwrap()["value"].as_str().unwrap()
}

/// A pod as the controller of this object would send it.
fn pod_of(owner: &Value) -> Value {
    let mut pod = bare_pod("");
    let [api_version, kind] = [&owner["apiVersion"], &owner["kind"]];
    let [name, uid] = ["name", "uid"].map(|key| &owner["metadata"][key]);
    pod["metadata"]["ownerReferences"] =
        json!([{"apiVersion": api_version, "kind": kind, "name": name, "uid": uid, "controller": true}]);
    pod
}

fn annotated(annotations: Value) -> Value {
    let mut pod = bare_pod("");
    pod["metadata"]["annotations"] = annotations;
    pod
}

/// Without the name that the API server makes up for the token's volume.
fn normalized_spec(pod: &Value) -> String {
    let volumes = pod["spec"]["volumes"].as_array().unwrap();
    let token = volumes
        .iter()
        .map(|volume| volume["name"].as_str().unwrap())
        .find(|name| name.starts_with("kube-api"));
    let mut spec = pod["spec"].clone();
    for list in ["/volumes", "/containers/0/volumeMounts"] {
        spec.pointer_mut(list).unwrap().as_array_mut().unwrap().sort_by_key(|item| item["name"].to_string());
    }
    format!("{spec:#}").replace(token.unwrap(), "token")
}

#[test]
fn webhook_and_inject_command_produce_same_pods() {
    let installation = Installation::new("kinds", &[]);
    let _replica = installation.start(&[]);
    // It serves only its own namespace, so the filter's pods are made without it.
    let filtered = Installation::new("kinds-filtered", &["--set=injector.policy.enabled=false"]);
    filtered.kubectl(&["delete", &filtered.webhook()]).unwrap();
    for kind in ["Deployment", "StatefulSet", "Job", "CronJob"] {
        let name = kind.to_lowercase();
        let object = workload(kind, &name);
        let mut filter = Command::new(env!("CARGO_BIN_EXE_quorate"));
        let changed =
            outcome(with_input(filter.args(["inject", "--release=leader"]), &object.to_string())).unwrap();
        let pods = [(&installation, object), (&filtered, serde_json::from_str(&changed).unwrap())].map(
            |(place, object)| {
                place.create(&object).unwrap();
                if kind == "CronJob" {
                    place.kubectl(&["create", "job", "by-hand", "--from=cronjob/cronjob"]).unwrap();
                }
                place.await_pod(&format!("app={name}"))
            },
        );
        assert_eq!(election(&pods[0]), format!("$(POD_NAMESPACE)/{name}/{name}"));
        assert_eq!(normalized_spec(&pods[0]), normalized_spec(&pods[1]));
    }

    // Without nodes a DaemonSet makes no pods. Another webhook has added a container to this one.
    installation.create(&workload("DaemonSet", "daemons")).unwrap();
    let mut pod = pod_of(&installation.get(&["daemonset/daemons"]));
    pod["spec"]["containers"]
        .as_array_mut()
        .unwrap()
        .insert(0, json!({"name": "proxy", "image": "quorate.test/proxy:1"}));
    let injected = installation.dry_run_pod(&pod).unwrap();
    assert_eq!(election(&injected), "$(POD_NAMESPACE)/daemonset/daemons");
    assert!(
        injected["metadata"]["annotations"]["quorate.dev/warnings"]
            .as_str()
            .unwrap()
            .contains("container proxy")
    );
    assert_eq!(
        installation.dry_run_pod(&injected).unwrap()["spec"],
        injected["spec"],
        "a second call changes nothing"
    );

    pod["metadata"]["ownerReferences"][0]["uid"] = "of-a-former-one".into();
    assert!(installation.dry_run_pod(&pod).unwrap_err().contains("has been replaced"));
}

#[test]
fn annotations_set_flags_and_invalid_pods_are_rejected() {
    let installation = Installation::new("options", &[]);
    let replica = installation.start(&[]);
    let text = r#"a", "b": --voter=x `id` <%= c %>"#;
    let options = json!({
        "quorate.dev/election": text, "quorate.dev/image": "quorate:own", "quorate.dev/options": "--ttl 5s\n",
        "quorate.dev/traffic": "leader",
    });
    let pod = installation.dry_run_pod(&annotated(options)).unwrap();
    assert_eq!((election(&pod), &pod["spec"]["initContainers"][0]["image"]), (text, &json!("quorate:own")));
    assert!(pod["spec"]["containers"][0]["command"].to_string().contains(r#""--ttl","5s""#));
    assert!(
        pod["metadata"]["annotations"]["quorate.dev/warnings"]
            .as_str()
            .unwrap()
            .contains("traffic.serviceAccounts")
    );
    for mode in ["sidecar", "agent"] {
        let election = if mode == "agent" { "" } else { "own" };
        let pod = installation
            .dry_run_pod(&annotated(json!({"quorate.dev/mode": mode, "quorate.dev/election": election})));
        assert_eq!(pod.unwrap()["spec"]["initContainers"][0]["restartPolicy"], "Always");
    }

    let refused = [
        (json!({}), "it has no owner, so the pod's election cannot be derived"),
        (json!({"quorate.dev/elektion": "own"}), "did you mean quorate.dev/election?"),
        (json!({"quorate.dev/port": "80"}), "--port is the annotation quorate.dev/port"),
        (json!({"quorate.dev/options": "--voter a=redis://:sesame@other"}), "must not have --voter"),
        (json!({"quorate.dev/options": "--ttl soon"}), "--ttl = "),
    ];
    for (annotations, remedy) in refused {
        let refusal = installation.dry_run_pod(&annotated(annotations)).unwrap_err();
        assert!(
            refusal.contains("this pod cannot get a candidate: ") && refusal.contains(remedy),
            "{refusal}"
        );
    }
    assert!(!replica.log().contains("sesame"));

    for (body, code) in [("[".repeat(1 << 20), "400"), (" ".repeat(3 << 20), "413")] {
        let mut curl = Command::new("curl");
        curl.args([
            "--silent",
            "--insecure",
            "--noproxy",
            "*",
            "--output",
            "/dev/null",
            "--write-out",
            "%{http_code}",
        ]);
        curl.args(["--data-binary", "@-", &format!("https://{}/inject", installation.address())]);
        assert_eq!(String::from_utf8(with_input(&mut curl, &body).stdout).unwrap(), code);
    }
}

#[test]
fn injector_outage_blocks_only_labelled_pods() {
    let installation = Installation::new("closed", &[]);
    drop(installation.start(&[]));
    let labelled = |value: Value| {
        let mut pod = bare_pod("own");
        pod["metadata"]["labels"]["quorate.dev/inject"] = value;
        pod["metadata"]["labels"].as_object_mut().unwrap().retain(|_, value| !value.is_null());
        installation.dry_run_pod(&pod)
    };
    assert!(labelled("enabled".into()).unwrap_err().contains("failed calling webhook"));
    assert!(
        !is_injected(&labelled(Value::Null).unwrap()) && !is_injected(&labelled("disabled".into()).unwrap())
    );
    eventually("the policy is in force", || {
        labelled("true".into()).is_err_and(|why| why.contains("enabled or disabled"))
    });

    let unlisted = TestNamespace::new("unlisted");
    let in_unlisted = |command: Value| {
        let mut pod = bare_pod("own");
        pod["spec"]["containers"][0]["command"] = command;
        let words = ["create", "--filename=-", "--dry-run=server", "--namespace", &unlisted.name];
        outcome(with_input(&mut installation.command(&words), &pod.to_string()))
    };
    eventually("a pod with a candidate passes", || {
        in_unlisted(json!(["sh", "-c", "/bin/quorate exec -- work"])).is_ok()
    });
    for command in [Value::Null, json!(["not-quorate", "exec"]), json!(["quorate", "status"])] {
        let refusal = in_unlisted(command).unwrap_err();
        assert!(refusal.contains(&format!("Add {} to the value namespaces", unlisted.name)), "{refusal}");
    }
}

#[test]
fn kubectl_warns_of_misplaced_label_and_hanging_rollout() {
    let installation = Installation::new("hints", &[]);
    let warnings = |object: &Value| {
        let output = with_input(
            &mut installation.command(&["create", "--filename=-", "--dry-run=server"]),
            &object.to_string(),
        );
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    for kind in ["Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob"] {
        let mut object = workload(kind, "a");
        let metadata = if kind == "CronJob" {
            "/spec/jobTemplate/spec/template/metadata"
        } else {
            "/spec/template/metadata"
        };
        let mut misplaced = object.clone();
        misplaced.pointer_mut(metadata).unwrap()["labels"] = json!({"app": "a"});
        let plain = misplaced.clone();
        misplaced["metadata"]["labels"] = json!({"quorate.dev/inject": "enabled"});
        eventually("the label is missed", || {
            warnings(&misplaced).contains("among the labels of its pod template")
        });
        assert_eq!([warnings(&plain), warnings(&object)], ["", ""], "{kind}");

        object.pointer_mut(metadata).unwrap()["annotations"] = json!({"quorate.dev/readiness": "leader"});
        assert_eq!(warnings(&object).contains("will hang"), !kind.ends_with("Job"), "{kind}");
        let spec = &mut object["spec"];
        match kind {
            "Deployment" => spec["strategy"] = json!({"rollingUpdate": {"maxUnavailable": "99%"}}),
            "DaemonSet" => spec["updateStrategy"] = json!({"rollingUpdate": {"maxUnavailable": "100%"}}),
            "StatefulSet" => {
                spec["podManagementPolicy"] = "Parallel".into();
                spec["updateStrategy"] = json!({"type": "OnDelete"});
            }
            _ => {}
        }
        assert_eq!(warnings(&object), "", "{kind}");
    }
}

#[test]
fn entrypoint_lookup_uses_only_allowed_pull_secrets_of_pod() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let registry = runtime
        .block_on(Registry::start(RegistryOptions { has_password: true, ..RegistryOptions::default() }));
    let image = registry.push("shop:1", &Image::new(json!({"Entrypoint": ["/shop"], "Cmd": ["serve"]})));
    let absent = ReservedPort::new().unwrap();
    let hosts = format!("--set=injector.registry.insecure={{{},{}}}", registry.host(), absent.address());
    let installation =
        Installation::new("registry", &[&hosts, "--set=injector.registry.pullSecrets={allowed}"]);
    let replica = installation.start(&[]);
    for name in ["allowed", "other"] {
        let data = json!({".dockerconfigjson": registry.docker_config(PASSWORD)});
        let kind = "kubernetes.io/dockerconfigjson";
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "type": kind, "stringData": data});
        let account = json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}, "imagePullSecrets": [{"name": name}]});
        installation
            .create(&json!({"apiVersion": "v1", "kind": "List", "items": [secret, account]}))
            .unwrap();
    }
    let command = |image: &str, account: &str| {
        let mut pod = bare_pod("own");
        pod["spec"]["containers"][0] = json!({"name": "work", "image": image});
        pod["spec"]["serviceAccountName"] = account.into();
        installation.dry_run_pod(&pod).map(|pod| pod["spec"]["containers"][0]["command"].to_string())
    };
    assert!(command(&image, "allowed").unwrap().ends_with(r#""--","/shop","serve"]"#));
    let refusals = [
        command(&image, "other"),
        command(&image, "default"),
        command(&format!("{}/shop:1", absent.address()), "allowed"),
    ];
    let refusals = refusals.map(Result::unwrap_err);
    assert!(
        refusals[0]
            .contains("the pull secret other was not used, because the value injector.registry.pullSecrets")
    );
    for refusal in refusals {
        assert!(refusal.contains("quorate.dev/command") && !refusal.contains(PASSWORD), "{refusal}");
    }
    drop(registry);
    command(&image, "allowed").unwrap();
    assert!(!replica.log().contains(PASSWORD));
}
