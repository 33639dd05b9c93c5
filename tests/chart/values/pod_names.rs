//! Ports, volumes and containers of the values whose names the candidates' Pod already has.

use serde_json::{Value, json};

use crate::exec_mode::work_release::WorkRelease;
use crate::harness::{HELMS, chart};

fn volume(name: &str) -> Value {
    json!({"name": name, "secret": {"secretName": "database"}})
}

fn container(name: &str, port: &str) -> Value {
    json!({"name": name, "image": "orders:1", "ports": [{"name": port, "containerPort": 81}]})
}

fn work_ports(names: [&str; 2]) -> Value {
    json!({"ports": [{"name": names[0], "containerPort": 81}, {"name": names[1], "containerPort": 82}]})
}

#[test]
fn clash_is_refused_with_its_name_and_remedy() {
    let tls = json!({"existingSecret": "redis-ca"});
    let clashes = [
        (json!({"work": work_ports(["web", "http"])}), "work.ports has a port named http"),
        (json!({"work": work_ports(["web", "web"])}), "work.ports has a port named web"),
        (json!({"extraContainers": [container("a", "http")]}), "a of extraContainers has a port named http"),
        (
            json!({"work": work_ports(["web", "api"]), "extraContainers": [container("a", "web")]}),
            "a of extraContainers has a port named web",
        ),
        (json!({"extraVolumes": [volume("auth")]}), "extraVolumes has a volume named auth"),
        (json!({"extraVolumes": [volume("tls")], "tls": tls}), "extraVolumes has a volume named tls"),
        (json!({"volumes": [volume("program")]}), " volumes has a volume named program"),
        (
            json!({"initContainers": [container("install", "a")]}),
            "initContainers has a container named install",
        ),
        (json!({"extraContainers": [container("work", "a")]}), "extraContainers has a container named work"),
    ];
    for ((values, cause), helm) in clashes.into_iter().zip(HELMS.into_iter().cycle()) {
        let refusal = WorkRelease::new(&values).rendered_by(helm, &chart()).unwrap_err();
        assert!(refusal.contains(cause) && refusal.contains("rename yours"), "{refusal}");
    }
}

#[test]
fn names_that_this_pod_does_not_use_are_free() {
    let unnamed_ports =
        json!({"name": "c", "image": "c", "ports": [{"containerPort": 1}, {"containerPort": 2}]});
    let values = json!({
        "extraVolumes": [volume("tls"), volume("work")],
        "extraContainers": [container("quorate", "metrics"), container("b", "metrics"), unnamed_ports],
    });
    for helm in HELMS {
        WorkRelease::new(&values).rendered_by(helm, &chart()).unwrap();
    }
}
