//! The containers that run Quorate's image, and the Pods that run one of its commands.

use std::fs;
use std::process::Command;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use crate::exec_mode::work_release::{WorkRelease, variable};
use crate::harness::{HELMS, chart, object, objects, rendered_with, repo_root, values_files};
use crate::library::sidecar::ParentChart;

/// All objects at any depth that have Quorate's image as their `image`.
fn containers_with_image(value: &Value) -> Vec<&Value> {
    let is_quorate = |image: &str| {
        let name = image.rsplit('/').next().unwrap();
        name.starts_with("quorate:") || name.starts_with("quorate@")
    };
    match value {
        Value::Object(_) if value["image"].as_str().is_some_and(is_quorate) => vec![value],
        Value::Object(fields) => fields.values().flat_map(containers_with_image).collect(),
        Value::Array(items) => items.iter().flat_map(containers_with_image).collect(),
        _ => Vec::new(),
    }
}

/// Asserts that these containers name their command, and returns their names.
fn assert_commands(place: &str, all: &[Value]) -> Vec<String> {
    let check = |container: &Value| {
        assert_eq!(container["command"][0], "/quorate", "{place}: {container}");
        container["name"].as_str().unwrap().to_owned()
    };
    all.iter().flat_map(containers_with_image).map(check).collect()
}

/// After `kubectl set image '*=…'`, a container without a command would run the worker's entry point.
#[test]
fn containers_of_charts_name_their_command() {
    let mut names = Vec::new();
    for file in values_files() {
        let all = objects(&rendered_with("helm-4", &file, &[]));
        names.extend(assert_commands(&file.display().to_string(), &all));
    }
    for values in [
        json!({"replicas": 0, "resetVoters": true, "injector": {"enabled": true}}),
        json!({"bundledVoters": {"enabled": true, "replicas": 5, "formerReplicas": 3}}),
    ] {
        let all = WorkRelease::new(&values).objects();
        names.extend(assert_commands(&values.to_string(), &all));
        let status_pods = all.iter().filter_map(|one| one["data"]["statusPod"].as_str());
        names.extend(assert_commands("statusPod", &objects(&status_pods.collect::<String>())));
    }
    let library = ParentChart::new("helm-4");
    for values in ["statusFile=true", "health=null", "health=null,quorate.mode=agent"] {
        let all = objects(&library.rendered("helm-4", &[&format!("--set=quorate.{values}")]));
        let found = assert_commands(values, &all);
        assert_eq!(found.len(), 1, "{values}");
        names.extend(found);
    }
    names.sort();
    names.dedup();
    let expected =
        "change-voters check injector install quorate quorate-install release-quorate-status reset";
    assert_eq!(names.join(" "), expected);
}

#[test]
fn containers_of_examples_and_manual_name_their_command() {
    let mut git = Command::new("git");
    git.args(["grep", "--no-index", "--files-with-matches", "-E", r#"image: *"?([^ ]*/)?quorate[:@]"#]);
    git.args(["README.md", "charts", "deploy", "docs", "examples", "go", "tests/cluster"]);
    let files = stdout_of(git.current_dir(repo_root()));
    let mut count = 0;
    for file in files.lines() {
        let text = fs::read_to_string(repo_root().join(file)).unwrap();
        let blocks = text.split("```").skip(1).step_by(2).filter_map(|block| block.strip_prefix("yaml\n"));
        let is_page = file.rsplit('.').next() == Some("md");
        let all = if is_page { blocks.flat_map(objects).collect() } else { objects(&text) };
        count += assert_commands(file, &all).len();
    }
    assert!(count >= 6, "{files}");
}

#[test]
fn helm_test_and_hook_have_what_candidates_need_to_reach_voters() {
    let nodes = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
        {"matchExpressions": [{"key": "network", "operator": "Exists"}]}]}});
    let memory = json!({"resourceFieldRef": {"containerName": "work", "resource": "limits.memory"}});
    let from_file = json!({"fileKeyRef": {"volumeName": "scratch", "path": "work.env", "key": "BATCH"}});
    let release = WorkRelease::new(&json!({
        "bundledVoters": {"enabled": false}, "allowSingleVoter": true,
        "voters": [{"name": "b", "url": "rediss://b"}], "formerVoters": [{"name": "a", "url": "rediss://a"}],
        "extraEnv": [{"name": "QUORATE_TLS_SERVER_NAME", "value": "redis"}],
        "envFrom": [{"secretRef": {"name": "login"}}],
        "work": {"options": ["--ca-file", "/trust/ca.crt"], "envFrom": [{"secretRef": {"name": "work"}}],
            "env": [{"name": "BATCH", "valueFrom": from_file}, {"name": "MEMORY", "valueFrom": memory}]},
        "extraVolumes": [{"name": "scratch", "emptyDir": {}}, {"name": "trust", "configMap": {"name": "trust"}}],
        "extraVolumeMounts": [{"name": "trust", "mountPath": "/trust"}],
        "nodeSelector": {"pool": "inner"},
        "tolerations": [{"key": "pool", "operator": "Exists"}],
        "affinity": {"nodeAffinity": nodes},
    }));
    for helm in HELMS {
        let all = objects(&release.rendered_by(helm, &chart()).unwrap());
        let candidate = &object(&all, "Deployment", "")["spec"]["template"]["spec"];
        let test = &object(&all, "Pod", "-check")["spec"];
        for field in ["/nodeSelector", "/tolerations", "/affinity/nodeAffinity", "/containers/0/envFrom"] {
            assert_eq!(test.pointer(field), Some(candidate.pointer(field).unwrap()), "{field}");
        }
        let container = &test["containers"][0];
        assert_eq!(variable(container, "QUORATE_TLS_SERVER_NAME")["value"], "redis");
        assert_eq!(variable(container, "QUORATE_TLS_CA_FILE")["value"], "/trust/ca.crt");
        let mut expected = candidate["containers"][0]["env"].as_array().unwrap().clone();
        expected.retain(|one| one["name"] != "BATCH");
        let names = |all: &[Value]| all.iter().map(|one| one["name"].clone()).collect::<Vec<_>>();
        assert_eq!(variable(&candidate["containers"][0], "BATCH")["valueFrom"], from_file);
        assert_eq!(names(container["env"].as_array().unwrap()), names(&expected), "nothing writes that file");
        let memory = &variable(container, "MEMORY")["valueFrom"]["resourceFieldRef"];
        assert_eq!(*memory, json!({"resource": "limits.memory"}), "the Pod has no container work");
        assert_eq!(container["volumeMounts"].as_array().unwrap().last().unwrap()["mountPath"], "/trust");
        assert_eq!(test["volumes"].as_array().unwrap().last().unwrap()["configMap"]["name"], "trust");

        let mut hook = object(&all, "Job", "")["spec"]["template"]["spec"].clone();
        hook["containers"][0]["name"] = "check".into();
        hook["containers"][0]["args"] = json!(["check"]);
        assert_eq!(hook, *test);
    }
}
