//! `--agent`.

use serde_json::{Value, json};

use super::{deployment, injected, pod, refusal, removed, settings, sidecar};
use crate::fields::{items, name};
use crate::{Mode, Settings};

fn agent(containers: &[&str]) -> Settings {
    Settings {
        mode: Mode::Agent,
        containers: containers.iter().map(|&name| name.into()).collect(),
        ..settings()
    }
}

fn operator() -> Value {
    let mut object =
        deployment(&json!({"env": [{"name": "A", "value": "1"}], "ports": [{"containerPort": 9797}]}));
    let pod = &mut object["spec"]["template"]["spec"];
    pod["terminationGracePeriodSeconds"] = 10.into();
    pod["containers"].as_array_mut().unwrap().push(json!({"name": "second", "image": "second"}));
    pod["initContainers"] =
        json!([{"name": "proxy", "restartPolicy": "Always"}, {"name": "migrate"}, {"name": "last"}]);
    object
}

fn variable<'a>(container: &'a Value, expected: &str) -> Option<&'a str> {
    items(&container["env"]).iter().find(|variable| name(variable) == expected)?["value"].as_str()
}

/// In the order of their start, with a mark for those that have the socket.
fn containers(object: &Value) -> Vec<String> {
    let all = ["initContainers", "containers"].into_iter().flat_map(|key| items(&pod(object)[key]));
    all.map(|container| {
        let mount = items(&container["volumeMounts"]).iter().find(|mount| name(mount) == "quorate-socket");
        let path = mount.map(|mount| format!("{}/agent.sock", mount["mountPath"].as_str().unwrap()));
        assert_eq!(path.as_deref(), variable(container, "QUORATE_SOCKET"));
        let mark = mount.map_or("", |mount| if mount["readOnly"] == true { " asks" } else { " serves" });
        format!("{}{mark}", name(container))
    })
    .collect()
}

#[test]
fn every_container_gets_agent_socket() {
    let (object, report) = injected(&operator(), &agent(&[]));
    assert_eq!(
        containers(&object),
        ["proxy", "migrate", "last", "quorate serves", "work asks", "second asks"]
    );
    let added = &pod(&object)["initContainers"][3];
    assert_eq!((&added["restartPolicy"], &added["args"]), (&json!("Always"), &json!(["agent"])));
    assert_eq!(added["livenessProbe"]["httpGet"]["port"], 9798);
    let variables = ["QUORATE_ELECTION", "QUORATE_SOCKET_MODE", "QUORATE_TIMING_DRAIN_TIMEOUT"];
    assert_eq!(variables.map(|name| variable(added, name)), [None, Some("0666"), Some("8s")]);
    assert_eq!(pod(&object)["containers"][0]["command"], json!(["work"]));
    assert!(report.contains("for work, second") && !report.contains("warning"), "{report}");
}

#[test]
fn agent_starts_before_client_init_container() {
    let (object, _) = injected(&operator(), &agent(&["migrate", "work"]));
    assert_eq!(
        containers(&object),
        ["proxy", "quorate serves", "migrate asks", "last", "work asks", "second"]
    );
    assert!(
        refusal(&operator(), &agent(&["nobody"])).contains("no workload in the input has this container")
    );
}

#[test]
fn agent_injection_is_replaceable_and_removable() {
    let beside = Settings { containers: vec!["work".into()], ..sidecar() };
    let ways = [agent(&[]), agent(&["migrate"]), beside];
    for first in &ways {
        let (once, _) = injected(&operator(), first);
        assert_eq!(removed(&once), operator());
        for second in &ways {
            assert_eq!(injected(&once, second).0, injected(&operator(), second).0);
        }
    }
    let (mut renamed, _) = injected(&operator(), &ways[0]);
    renamed["spec"]["template"]["spec"]["containers"][1]["name"] = "third".into();
    assert_eq!(pod(&removed(&renamed))["containers"][1], json!({"name": "third", "image": "second"}));
}

#[test]
fn socket_conflicts_are_reported() {
    for (fields, expected) in [
        (json!({"env": [{"name": "QUORATE_SOCKET", "value": "/a"}]}), "sets QUORATE_SOCKET: remove that"),
        (json!({"volumeMounts": [{"name": "a", "mountPath": "/run/quorate/"}]}), "mount it elsewhere"),
    ] {
        assert!(refusal(&deployment(&fields), &agent(&[])).contains(expected), "{expected}");
    }
    let mut on_host = operator();
    on_host["spec"]["template"]["spec"]["hostNetwork"] = true.into();
    assert!(injected(&on_host, &agent(&[])).1.contains("every process on the node can ask"));
}
