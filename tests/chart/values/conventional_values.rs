//! Names of values that people know from other charts: what they do here.

use std::fs;

use serde_json::{Value, json};

use crate::harness::{HELMS, object, objects, pods, render_with_bundled_voters, rendered_with, values};
use crate::library::sidecar::ParentChart;
use crate::manifests::platforms::render_validated;

fn render_familiar_values() -> Vec<Value> {
    objects(&rendered_with("helm-4", &values("familiar-names"), &[]))
}

#[test]
fn conventional_values_apply_to_candidates() {
    let all = render_familiar_values();

    let candidates = object(&all, "Deployment", "");
    let rollout =
        ["replicas", "minReadySeconds", "progressDeadlineSeconds"].map(|key| &candidates["spec"][key]);
    assert_eq!(rollout, [&json!(2), &json!(5), &json!(900)]);

    let pod = &candidates["spec"]["template"]["spec"];
    assert_eq!(pod["containers"][0]["args"], json!(["run", "--log-level", "debug"]));
    assert_eq!(
        (&pod["initContainers"][0]["name"], &pod["containers"][1]["name"]),
        (&json!("prepare"), &json!("shipper"))
    );
    let has_cache = |list: &Value| list.as_array().unwrap().iter().any(|one| one["name"] == "cache");
    assert!(has_cache(&pod["volumes"]) && has_cache(&pod["containers"][0]["volumeMounts"]), "{pod}");
    assert_eq!(pod["securityContext"]["fsGroupChangePolicy"], "OnRootMismatch");
    assert_eq!(pod["securityContext"]["runAsNonRoot"], true, "the chart's own stays");
    assert_eq!(pod["containers"][0]["securityContext"]["seccompProfile"]["type"], "RuntimeDefault");
    assert_eq!(
        (&pod["dnsPolicy"], &pod["dnsConfig"]["nameservers"][0]),
        (&json!("None"), &json!("10.0.0.10"))
    );
    assert_eq!(pod["hostAliases"][0]["hostnames"], json!(["redis-a"]));

    let leader = &object(&all, "Service", "-leader")["spec"];
    for (key, value) in [
        ("type", json!("LoadBalancer")),
        ("loadBalancerIP", json!("192.0.2.10")),
        ("loadBalancerClass", json!("example.com/internal")),
        ("loadBalancerSourceRanges", json!(["203.0.113.0/24"])),
        ("externalTrafficPolicy", json!("Local")),
    ] {
        assert_eq!(leader[key], value, "{key}");
    }
    assert_eq!(leader["ports"][0]["nodePort"], 30080);
    assert_eq!(
        object(&all, "Service", "release-quorate")["spec"]["clusterIP"],
        "None",
        "the one of all candidates"
    );

    for (kind, component) in [("Deployment", "candidate"), ("StatefulSet", "voter")] {
        let pod = &object(&all, kind, "")["spec"]["template"]["spec"];
        let constraints = pod["topologySpreadConstraints"].as_array().unwrap();
        let added = constraints.iter().find(|one| one["topologyKey"] == "rack").unwrap();
        assert_eq!(added["labelSelector"]["matchLabels"]["app.kubernetes.io/component"], component);
    }

    let affinity = &object(&all, "StatefulSet", "")["spec"]["template"]["spec"]["affinity"];
    assert!(affinity["nodeAffinity"].is_object() && affinity["podAntiAffinity"].is_object(), "{affinity}");

    for (name, pod) in pods(&all) {
        assert_eq!(
            (&pod["runtimeClassName"], &pod["schedulerName"]),
            (&json!("sandbox"), &json!("batch")),
            "{name}"
        );
    }
}

/// The API server refuses two constraints with the same key and action.
#[test]
fn custom_spread_constraint_replaces_default() {
    let own = json!([
        {"maxSkew": 2, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule"},
        {"maxSkew": 2, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "ScheduleAnyway"},
    ]);
    let set =
        format!("--set-json=topologySpreadConstraints={own},bundledVoters.topologySpreadConstraints={own}");
    for helm in HELMS {
        let all = render_with_bundled_voters(helm, &[&set]);
        for kind in ["Deployment", "StatefulSet"] {
            let constraints =
                &object(&all, kind, "")["spec"]["template"]["spec"]["topologySpreadConstraints"];
            let skews: Vec<_> = constraints.as_array().unwrap().iter().map(|one| &one["maxSkew"]).collect();
            assert_eq!(skews, [2, 2], "{kind}: {constraints}");
        }
    }
}

/// The work may need the API server even if no publisher does.
#[test]
fn service_account_token_mount_is_opt_in() {
    for (automount, is_mounted) in [("auto", false), ("false", false), ("true", true)] {
        let set = format!("serviceAccount.automount={automount}");
        let all = render_with_bundled_voters("helm-4", &["--set", &set]);
        let pod = &object(&all, "Deployment", "")["spec"]["template"]["spec"];
        assert_eq!(pod["automountServiceAccountToken"], is_mounted, "{automount}");
        let egress = &object(&all, "NetworkPolicy", "release-quorate")["spec"]["egress"];
        assert_eq!(egress.to_string().contains("6443"), is_mounted, "{egress}");
    }
}

/// Kubernetes takes text only, and would refuse the whole Deployment.
#[test]
fn numeric_env_values_become_strings() {
    for helm in HELMS {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("values.yaml");
        let variables = "[{name: A, value: 10000000}, {name: B, value: 0.5}, {name: C, value: true}, {name: D, value: '07'},
            {name: E, valueFrom: {fieldRef: {fieldPath: metadata.name}}}, {name: F}]";
        fs::write(&file, format!("bundledVoters: {{enabled: true}}\nextraEnv: {variables}\n")).unwrap();
        let all = objects(&rendered_with(helm, &file, &["--set", "extraEnv[5].value=20000000"]));

        let environment = &object(&all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0]["env"];
        let value = |name: &str| {
            let is_it = |one: &&Value| one["name"] == name;
            environment.as_array().unwrap().iter().find(is_it).unwrap()["value"].clone()
        };
        let texts = ["A", "B", "C", "D", "E"].map(value);
        assert_eq!(json!(texts), json!(["10000000", "0.5", "true", "07", null]), "{helm}");

        let variable = r#"quorate.extraEnv=[{"name": "A", "value": 5}]"#;
        let all = objects(&ParentChart::new(helm).rendered(helm, &["--set-json", variable]));
        let sidecar = &object(&all, "Deployment", "")["spec"]["template"]["spec"]["initContainers"][1];
        assert!(
            sidecar["env"].as_array().unwrap().contains(&json!({"name": "A", "value": "5"})),
            "{sidecar}"
        );
    }
}

/// The schemas of Kubernetes validate the types.
#[test]
fn numbers_in_string_fields_become_strings() {
    let container =
        |name: &str| json!({"name": name, "image": "busybox", "env": [{"name": "PORT", "value": 80}]});
    let toleration = |value: Value| json!([{"key": "dedicated", "value": value, "effect": "NoExecute", "tolerationSeconds": 30}]);
    let values = json!({
        "bundledVoters": {"enabled": true, "tolerations": toleration(json!(7))},
        "tolerations": toleration(json!(true)),
        "dnsConfig": {"options": [{"name": "ndots", "value": 2}, {"name": "rotate"}]},
        "initContainers": [container("first")],
        "extraContainers": [container("next")],
    });

    for helm in HELMS {
        let all = render_validated(helm, &values);
        let pod = |kind: &str| &object(&all, kind, "")["spec"]["template"]["spec"];
        let candidates = pod("Deployment");
        assert_eq!(pod("StatefulSet")["tolerations"], toleration(json!("7")));
        assert_eq!(candidates["tolerations"], toleration(json!("true")));
        assert_eq!(
            candidates["dnsConfig"]["options"],
            json!([{"name": "ndots", "value": "2"}, {"name": "rotate"}])
        );
        for container in [&candidates["initContainers"][0], &candidates["containers"][1]] {
            assert_eq!(container["env"], json!([{"name": "PORT", "value": "80"}]));
        }
    }
}

#[test]
fn common_labels_apply_everywhere_except_selectors() {
    let all = render_familiar_values();
    for one in &all {
        assert_eq!(one["metadata"]["labels"]["team"], "shop", "{one}");
        assert_eq!(one["metadata"]["labels"]["app.kubernetes.io/part-of"], "shop", "{one}");
        assert!(!one["spec"]["selector"].to_string().contains("shop"), "{one}");
    }
    for kind in ["Deployment", "StatefulSet"] {
        let labels = &object(&all, kind, "")["spec"]["template"]["metadata"]["labels"];
        assert_eq!(
            (&labels["team"], &labels["app.kubernetes.io/part-of"]),
            (&json!("orders"), &json!("shop"))
        );
    }
}

#[test]
fn global_registry_and_pull_secrets_apply_to_images() {
    let all = render_familiar_values();

    let images: Vec<_> = pods(&all).iter().map(|(_, pod)| pod["containers"][0]["image"].clone()).collect();
    assert_eq!(images.len(), 3);
    assert!(images.contains(&json!("mirror.example.internal/valkey/valkey:8.1")), "{images:?}");
    assert!(images.contains(&json!("mirror.example.internal/quorate:0.11.0")), "{images:?}");
    for (name, pod) in pods(&all) {
        assert_eq!(
            pod["imagePullSecrets"],
            json!([{"name": "registry"}, {"name": "mirror"}, {"name": "other"}]),
            "{name}"
        );
    }

    let image = |repository: &str| {
        let set = format!("image.repository={repository},global.imageRegistry=mirror:5000/");
        let all = render_with_bundled_voters("helm-4", &["--set", &set]);
        object(&all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0]["image"].clone()
    };
    assert_eq!(image("team/quorate"), "mirror:5000/team/quorate:0.11.0");
    for own in [
        "registry.example.internal/quorate",
        "localhost/quorate",
        "registry:5000/quorate",
        "docker.io/library/quorate",
    ] {
        assert_eq!(image(own), format!("{own}:0.11.0"));
    }
}

/// A parent chart may have had these values before this chart read them.
#[test]
fn global_values_of_unexpected_type_are_ignored() {
    for global in [
        json!({"imageRegistry": {"host": "mirror"}, "imagePullSecrets": "mirror"}),
        json!({"imageRegistry": null, "imagePullSecrets": [5, "", {"secret": "mirror"}]}),
        json!({"imageRegistry": "", "imagePullSecrets": {"name": "mirror"}}),
    ] {
        let set = format!("global={global}");
        for helm in HELMS {
            let all = render_with_bundled_voters(helm, &["--set-json", &set]);
            let image = |kind: &str| {
                object(&all, kind, "")["spec"]["template"]["spec"]["containers"][0]["image"].clone()
            };
            assert_eq!(image("Deployment"), "quorate:0.11.0", "{global}");
            assert_eq!(image("StatefulSet"), "docker.io/valkey/valkey:8.1", "{global}");
            assert!(pods(&all).iter().all(|(_, pod)| pod["imagePullSecrets"].is_null()), "{global}");
        }
    }
}

#[test]
fn conventional_values_apply_to_matching_objects() {
    let all = render_familiar_values();

    let candidates = object(&all, "Deployment", "");
    assert_eq!(candidates["metadata"]["annotations"], json!({"reloader.stakater.com/auto": "true"}));
    assert_eq!(candidates["spec"]["revisionHistoryLimit"], 0);

    let pod = &candidates["spec"]["template"]["spec"];
    let candidate = &pod["containers"][0];
    assert_eq!(candidate["envFrom"][0]["configMapRef"]["name"], "settings");
    assert_eq!(candidate["lifecycle"]["preStop"]["httpGet"]["path"], "/status");
    assert_eq!(candidate["securityContext"]["runAsGroup"], 2000);
    for list in [&pod["volumes"], &candidate["volumeMounts"]] {
        assert_eq!(list.as_array().unwrap().last().unwrap()["name"], "scratch");
    }

    for service in ["release-quorate", "-leader"].map(|name| object(&all, "Service", name)) {
        assert_eq!(service["metadata"]["labels"]["tier"], "front");
        assert_eq!(service["spec"]["ipFamilyPolicy"], "PreferDualStack");
        assert_eq!(service["spec"]["ipFamilies"], json!(["IPv6"]));
    }

    assert_eq!(object(&all, "ServiceAccount", "")["metadata"]["labels"]["identity"], "used");
    let budget = &object(&all, "PodDisruptionBudget", "release-quorate")["spec"];
    assert_eq!((&budget["minAvailable"], &budget["maxUnavailable"]), (&json!("50%"), &Value::Null));

    let voters = &object(&all, "StatefulSet", "")["spec"]["template"]["spec"];
    assert_eq!(voters["securityContext"]["fsGroupChangePolicy"], "Always");
    assert_eq!(voters["containers"][0]["securityContext"]["runAsGroup"], 3000);
}

#[test]
fn work_accepts_conventional_registry_args_and_env() {
    let image = json!({"registry": "own:5000", "repository": "orders", "tag": "v1"});
    let work =
        json!({"image": image, "command": ["orders"], "args": ["--all"], "env": [{"name": "A", "value": 1}]});
    let values = json!({"global": {"imageRegistry": "mirror"}, "bundledVoters": {"enabled": true}, "mode": "exec", "work": work});
    let all = render_validated("helm-3", &values);
    let work = &object(&all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(work["image"], "own:5000/orders:v1");
    let command = work["command"].as_array().unwrap();
    assert_eq!(command[..2], ["/opt/quorate/quorate", "exec"]);
    assert_eq!(command[command.len() - 3..], ["--", "orders", "--all"]);
    assert_eq!(work["env"].as_array().unwrap().last().unwrap(), &json!({"name": "A", "value": "1"}));
}
