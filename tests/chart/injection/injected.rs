//! `quorate inject` and the chart: a release has what injected Pods ask for, and Helm runs the command as a
//! post-renderer.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use crate::harness::{
    HELMS, assert_restricted, chart, containers, object, objects, repo_root, tool, validate,
};

const QUORATE: &str = env!("CARGO_BIN_EXE_quorate");
const WORK: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: billing}
spec:
  selector: {matchLabels: {app: billing}}
  template:
    metadata:
      labels: {app: billing}
    spec:
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: billing
          image: billing
          command: [billing]
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
";

fn release(name: &str, values: &str) -> Vec<Value> {
    objects(&stdout_of(tool("helm-4").args(["template", name]).arg(chart()).args([
        "--set=replicas=0",
        "--set",
        values,
    ])))
}

/// The work, injected by the command that the release names.
pub fn injected(release: &[Value], more: &[&str]) -> String {
    let line = object(release, "ConfigMap", "-injected")["data"]["command"].as_str().unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, WORK).unwrap();
    stdout_of(Command::new(QUORATE).args(line.split(' ').skip(1)).args(more).arg(file.path()))
}

pub fn template(manifests: &str) -> Value {
    object(&objects(manifests), "Deployment", "billing")["spec"]["template"].clone()
}

#[test]
fn release_provides_objects_mounted_by_injected_pods() {
    let [cut_at_dash, longest] = [48, 53].map(|length| "a".repeat(length));
    let names =
        ["leader", "my-quorate-1", "123", &cut_at_dash, &longest].map(|name| (name, "log.level=info"));
    for (name, more) in names.into_iter().chain([("x", "fullnameOverride=whole"), ("x", "nameOverride=part")])
    {
        let all = release(name, &format!("bundledVoters.enabled=true,{more}"));
        let template = template(&injected(&all, &[]));
        let volumes = &template["spec"]["volumes"];
        assert_eq!(volumes[1]["secret"]["secretName"], object(&all, "Secret", "")["metadata"]["name"]);
        assert_eq!(
            volumes[2]["configMap"]["name"],
            object(&all, "ConfigMap", "-injected")["metadata"]["name"]
        );

        let policy = &object(&all, "NetworkPolicy", "-injected")["spec"];
        assert_eq!(policy["podSelector"], object(&all, "StatefulSet", "")["spec"]["selector"]);
        assert_eq!(
            policy["ingress"][0]["from"][0]["podSelector"]["matchLabels"],
            json!({"quorate.dev/release": name})
        );
        assert_eq!(template["metadata"]["labels"], json!({"app": "billing", "quorate.dev/release": name}));
    }
}

#[test]
fn custom_secrets_are_mounted_at_configured_paths() {
    let voters =
        (0..3).map(|index| format!("voters[{index}].name=v{index},voters[{index}].url=rediss://v{index}"));
    let secrets = "auth.existingSecret=common,tls.existingSecret=ca,voters[1].auth.existingSecret=second";
    let all = release("leader", &format!("{},{secrets}", voters.collect::<Vec<_>>().join(",")));
    let pod = &template(&injected(&all, &[]))["spec"];
    let secret_of = |file: &Value| {
        let directory = Path::new(file.as_str().unwrap()).parent().unwrap().to_str().unwrap();
        let mut mounts = pod["containers"][0]["volumeMounts"].as_array().unwrap().iter();
        let name = &mounts.find(|mount| mount["mountPath"] == directory).unwrap()["name"];
        let mut volumes = pod["volumes"].as_array().unwrap().iter();
        volumes.find(|volume| volume["name"] == *name).unwrap()["secret"]["secretName"].clone()
    };
    let text = object(&all, "ConfigMap", "-injected")["data"]["quorate.yaml"].as_str().unwrap();
    let config: Value = serde_yaml::from_str(text).unwrap();
    let files = [
        &config["auth"]["passwordFile"],
        &config["tls"]["caFile"],
        &config["voters"][1]["auth"]["passwordFile"],
    ];
    assert_eq!(files.map(secret_of), ["common", "ca", "second"]);
    assert!(config["election"].is_null() && config["gates"].is_null(), "{text}");
}

#[test]
fn all_modes_are_valid_restricted_and_scraped() {
    let by_pod = release("leader", "bundledVoters.enabled=true,podMonitor.enabled=true");
    let by_service = release("leader", "bundledVoters.enabled=true,serviceMonitor.enabled=true");
    let monitor = &object(&by_pod, "PodMonitor", "-injected")["spec"];
    let service = object(&by_service, "Service", "-injected");
    assert_eq!(monitor["selector"]["matchLabels"], json!({"quorate.dev/release": "leader"}));
    assert_eq!(service["spec"]["selector"], monitor["selector"]["matchLabels"]);
    let of_service = &object(&by_service, "ServiceMonitor", "-injected")["spec"];
    for (key, value) in of_service["selector"]["matchLabels"].as_object().unwrap() {
        assert_eq!(service["metadata"]["labels"][key], *value);
    }
    assert_eq!(of_service["endpoints"][0]["port"], service["spec"]["ports"][0]["name"]);
    for (mode, ready) in [("--mode=exec", "leader"), ("--mode=sidecar", "leader"), ("--agent", "candidate")] {
        let manifests = injected(&by_pod, &[mode, "--readiness", ready]);
        validate(&manifests, &[]).unwrap();
        let pod = &template(&manifests)["spec"];
        assert_restricted(mode, pod, &[]);
        let port = containers(pod).find_map(|container| container["ports"][0].get("name")).unwrap();
        assert_eq!(
            [&monitor["podMetricsEndpoints"][0]["port"], &service["spec"]["ports"][0]["targetPort"]],
            [port; 2]
        );
    }
}

/// Runs the commands of docs/kubernetes/install.md.
#[test]
fn inject_works_as_helm_post_renderer() {
    let page =
        fs::read_to_string(repo_root().join("docs/kubernetes/install.md")).unwrap().replace("\\\n", "");
    let line =
        |start: &str| page.lines().find(|line| line.starts_with(start)).unwrap().split(" #").next().unwrap();

    let folder = tempfile::tempdir().unwrap();
    fs::create_dir_all(folder.path().join("billing/templates")).unwrap();
    fs::write(folder.path().join("billing/Chart.yaml"), "{apiVersion: v2, name: billing, version: 1.0.0}")
        .unwrap();
    fs::write(folder.path().join("billing/templates/work.yaml"), WORK).unwrap();

    for helm in HELMS {
        let run = |line: &str, within: &Path| {
            let mut command = tool(helm);
            command
                .env("PATH", Path::new(QUORATE).parent().unwrap())
                .env("HELM_DATA_HOME", folder.path().join(helm));
            stdout_of(command.current_dir(within).args(line.split_whitespace().skip(1)))
        };

        if helm == "helm-4" {
            run(line("helm plugin install"), repo_root());
        }
        let manifests = run(
            &line("helm upgrade --install billing")
                .replace("upgrade --install", "template")
                .replace("\"$REPLICAS\"", "7"),
            folder.path(),
        );
        assert_eq!(template(&manifests)["spec"]["containers"][0]["command"][1], "exec", "{helm}");
        assert!(manifests.contains("replicas: 7"), "{manifests}");
    }
}
