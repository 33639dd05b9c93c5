//! What docs/kubernetes/platforms.md and docs/appendix/kubernetes.md say about platforms and service meshes,
//! checked on rendered manifests.

use std::fs;

use serde_json::{Value, json};

use crate::harness::{
    HELMS, containers, object, objects, pods, render_with_bundled_voters, rendered_with, repo_root, validate,
};
use crate::library::sidecar::ParentChart;

/// What a block of these pages configures, below this heading.
fn block(heading: &str) -> Value {
    let page = ["docs/kubernetes/platforms.md", "docs/appendix/kubernetes.md"]
        .map(|path| fs::read_to_string(repo_root().join(path)).unwrap())
        .concat();
    let section = page.split_once(&format!("\n{heading}\n")).unwrap_or_else(|| panic!("no {heading}")).1;
    let block = section.split_once("```yaml\n").unwrap().1.split_once("```").unwrap().0;
    serde_yaml::from_str(block).unwrap()
}

/// Renders the chart with these values, and validates the manifests.
pub fn render_validated(helm: &str, values: &Value) -> Vec<Value> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("values.json");
    fs::write(&file, values.to_string()).unwrap();
    let text = rendered_with(helm, &file, &[]);
    validate(&text, &[]).unwrap();
    objects(&text)
}

fn pod<'a>(all: &'a [Value], kind: &str) -> &'a Value {
    &object(all, kind, "")["spec"]["template"]
}

/// The constraint `restricted-v2` refuses users and groups outside of the namespace's range.
#[test]
fn openshift_pods_set_no_user_or_group() {
    let known = ["--api-versions", "security.openshift.io/v1"];
    let numbers = ["runAsUser", "runAsGroup", "fsGroup"];
    let asked = |more: &[&str]| {
        let all = render_with_bundled_voters("helm-4", more);
        let pods = pods(&all);
        assert_eq!(pods.len(), 3);
        let contexts = pods.iter().flat_map(|(_, pod)| {
            containers(pod).map(|one| &one["securityContext"]).chain([&pod["securityContext"]])
        });
        contexts.map(|context| numbers.iter().filter(|key| context[**key].is_number()).count()).sum::<usize>()
    };
    assert_eq!(asked(&known), 0);
    assert_eq!(asked(&["--set", "openshift=true"]), 0);
    let work = "mode=exec,work.image.repository=orders,work.image.tag=v1,work.command={orders}";
    assert_eq!(asked(&[&known[..], &["--set", work]].concat()), 0);
    assert_eq!(asked(&[]), 9);
    assert_eq!(asked(&[&known[..], &["--set", "openshift=false"]].concat()), 9);
}

/// Elsewhere anyone who installs the chart may not have this right, and so could not give it.
#[test]
fn openshift_role_allows_restricted_endpoint_slices() {
    let rights = |openshift: &str| {
        let set = format!("gates.endpointSlice.enabled=true,openshift={openshift}");
        let all = render_with_bundled_voters("helm-4", &["--set", &set]);
        object(&all, "Role", "")["rules"].clone()
    };
    let right = json!({"apiGroups": ["discovery.k8s.io"], "resources": ["endpointslices/restricted"], "verbs": ["create"]});
    assert!(rights("true").as_array().unwrap().contains(&right));
    assert!(!rights("false").as_array().unwrap().contains(&right));
}

/// Policies see the port of the Pod that answers.
#[test]
fn network_policy_allows_dns_port_5353() {
    let all = render_with_bundled_voters("helm-4", &[]);
    for name in ["release-quorate", "-voters"] {
        let ports = object(&all, "NetworkPolicy", name)["spec"]["egress"][0]["ports"].to_string();
        assert!(ports.contains("53") && ports.contains("5353"), "{ports}");
    }
}

/// Argo CD compares each rendering with the cluster.
#[test]
fn argo_cd_rendering_is_deterministic_and_guards_voters() {
    let application = block("## Argo CD");
    let values = &application["spec"]["source"]["helm"]["valuesObject"];
    let all = render_validated("helm-4", values);
    assert_eq!(all, render_validated("helm-4", values));
    assert!(all.iter().all(|one| one["kind"] != "Secret"));

    let fixed = object(&all, "ConfigMap", "-fixed");
    assert_eq!(fixed["immutable"], true, "so that the API server refuses a change");
    let before = |one: &Value| one["metadata"]["annotations"]["argocd.argoproj.io/sync-wave"] == "-1";
    assert_eq!(
        all.iter().filter(|one| before(one)).count(),
        1,
        "it is refused before anything else is applied"
    );

    let changed = |key: &str, value: Value| {
        let mut values = values.clone();
        values[key] = value;
        render_validated("helm-4", &values)
            .into_iter()
            .find(|one| one["metadata"]["name"].as_str().unwrap().ends_with("-fixed"))
    };

    let data = |one: Option<Value>| one.unwrap()["data"].clone();
    assert_eq!(data(changed("replicas", json!(0))), fixed["data"]);
    assert_eq!(data(changed("timing", json!({"ttl": "20s"}))), fixed["data"]);
    assert_ne!(data(changed("election", json!("other"))), fixed["data"]);
    let five = json!({"enabled": true, "existingSecret": "leader-quorate-voters", "replicas": 5});
    assert_ne!(data(changed("bundledVoters", five)), fixed["data"]);
    assert_eq!(changed("votersChanged", json!("iStoppedEverything")), None);
}

/// Argo CD starts a later hook or wave only when all pods are Ready, which never happens with leader
/// readiness.
#[test]
fn argo_cd_voter_change_without_hook_has_no_step_after_deployment() {
    let is_later = |one: &Value| {
        let annotation = |key: &str| one["metadata"]["annotations"][key].as_str();
        annotation("helm.sh/hook")
            .is_some_and(|hook| hook.contains("post-install") || hook.contains("post-upgrade"))
            || annotation("argocd.argoproj.io/sync-wave").is_some_and(|wave| !wave.starts_with('-'))
    };
    let mut values = block("## Argo CD")["spec"]["source"]["helm"]["valuesObject"].clone();
    values["readiness"] = json!("leader");
    values["bundledVoters"]["replicas"] = json!(5);
    values["bundledVoters"]["formerReplicas"] = json!(3);
    assert!(render_validated("helm-4", &values).iter().any(is_later));

    values["voterChange"] = block("### Leader readiness blocks hooks and waves")["voterChange"].clone();
    assert!(!render_validated("helm-4", &values).iter().any(is_later));
}

#[test]
fn flux_release_renders_and_waits_for_new_leader() {
    let release = block("## Flux");
    assert!(!release.to_string().contains("disableWait"), "Flux would skip the health check");
    let all = render_validated("helm-4", &release["spec"]["values"]);
    let deployment = object(&all, "Deployment", "");
    assert_eq!(deployment["spec"]["progressDeadlineSeconds"], i32::MAX);

    let check = &release["spec"]["healthCheckExprs"][0];
    assert_eq!((&check["apiVersion"], &check["kind"]), (&deployment["apiVersion"], &deployment["kind"]));
    // tests/cluster/releases/pipeline.rs tries these conditions on good and broken releases.
    let pipeline = quorate_testkit::manual::page("reference/rollouts.md");
    let awaited = pipeline.lines().filter_map(|line| line.trim().strip_prefix("await ")?.split(' ').next());
    let fields: Vec<&str> = awaited.collect();
    assert_eq!(fields.len(), 4);
    for field in fields {
        assert!(check["current"].as_str().unwrap().contains(&format!("status.{field} ")), "{field}");
    }
}

#[test]
fn default_pods_can_join_istio_mesh() {
    let all = render_with_bundled_voters("helm-4", &[]);
    for (kind, policy) in [("Deployment", "release-quorate"), ("StatefulSet", "-voters")] {
        assert!(!pod(&all, kind)["metadata"].to_string().contains("istio"), "{kind}");
        let rule = &object(&all, "NetworkPolicy", policy)["spec"]["egress"][0];
        let is_open = rule["ports"].as_array().unwrap().contains(&json!({"port": 15012, "protocol": "TCP"}));
        assert!(is_open && rule["to"].is_null(), "{rule}");
    }
}

/// A proxy may keep the check from ending.
#[test]
fn only_candidates_get_mesh_proxy_and_exclude_voter_port() {
    for (helm, heading, key, port) in [
        (HELMS[0], "### Istio", "sidecar.istio.io/inject", "traffic.sidecar.istio.io/excludeOutboundPorts"),
        (HELMS[1], "### Linkerd", "linkerd.io/inject", "config.linkerd.io/skip-outbound-ports"),
    ] {
        let all = render_validated(helm, &block(heading));
        let reported = |metadata: &Value| {
            let word = [&metadata["labels"][key], &metadata["annotations"][key]]
                .into_iter()
                .find(|one| one.is_string());
            word.cloned().unwrap_or_default()
        };
        for metadata in [&pod(&all, "StatefulSet")["metadata"], &object(&all, "Pod", "-check")["metadata"]] {
            assert!(["false", "disabled"].map(Value::from).contains(&reported(metadata)), "{metadata}");
        }
        let candidates = &pod(&all, "Deployment")["metadata"];
        assert_eq!((reported(candidates), &candidates["annotations"][port]), (Value::Null, &json!("6379")));
        let policy = &object(&all, "NetworkPolicy", "release-quorate")["spec"];
        let rules = |key: &str| policy[key].as_array().unwrap().len();
        let egress = if heading == "### Istio" { 2 } else { 3 };
        assert_eq!((rules("ingress"), rules("egress")), (2, egress), "{policy}");
    }
}

/// Ambient mode knows no excluded ports.
#[test]
fn istio_values_opt_out_of_ambient_mode() {
    let all = render_validated("helm-4", &block("### Istio"));
    let templates = ["Deployment", "StatefulSet"].map(|kind| &pod(&all, kind)["metadata"]);
    for metadata in templates.into_iter().chain([&object(&all, "Pod", "-check")["metadata"]]) {
        assert_eq!(metadata["labels"]["istio.io/dataplane-mode"], "none", "{metadata}");
    }
}

/// What a chart of one's own with the sidecar renders.
fn sidecar_example(more: &[&str]) -> Vec<Value> {
    objects(&ParentChart::new("helm-4").rendered("helm-4", more))
}

#[test]
fn sidecar_chart_guards_voters_with_immutable_config_map() {
    let all = sidecar_example(&["--set", "quorate.renderedOnly=true"]);
    let fixed = object(&all, "ConfigMap", "-fixed");
    assert_eq!((&fixed["immutable"], &fixed["data"]["election"]), (&json!(true), &json!("quorate/orders")));
    assert!(object(&all, "ConfigMap", "-quorate")["data"]["quorate.yaml"].is_string());
}

/// A proxy that starts after the init containers would keep the sidecar from being reached, and be kept from
/// starting.
#[test]
fn sidecar_startup_probe_can_be_disabled() {
    let call = |more: &[&str]| pod(&sidecar_example(more), "Deployment")["spec"]["initContainers"][1].clone();
    assert!(call(&[])["startupProbe"].is_object());
    let sidecar = call(&["--set", "quorate.startupProbe.enabled=false", "--set", "quorate.openshift=true"]);
    assert!(sidecar["startupProbe"].is_null() && sidecar["livenessProbe"].is_object(), "{sidecar}");
    assert!(sidecar["securityContext"]["runAsUser"].is_null(), "{sidecar}");
    assert_eq!(sidecar["securityContext"]["runAsNonRoot"], true);
}

#[test]
fn sidecar_example_sets_no_user_on_openshift() {
    let user = |openshift: &str| {
        let all = sidecar_example(&["--set", &format!("quorate.openshift={openshift}")]);
        pod(&all, "Deployment")["spec"]["securityContext"]["runAsUser"].clone()
    };
    assert_eq!((user("false"), user("true")), (json!(1000), Value::Null));
}

/// If a host has no IPv6, a candidate takes this for all addresses of IPv4.
#[test]
fn custom_port_listens_on_all_addresses() {
    let all = render_with_bundled_voters("helm-4", &["--set", "service.port=8080"]);
    let text = object(&all, "ConfigMap", "release-quorate")["data"]["quorate.yaml"].as_str().unwrap();
    assert!(text.contains(r#"listen: "[::]:8080""#), "{text}");
}
