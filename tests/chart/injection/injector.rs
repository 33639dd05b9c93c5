//! What the chart renders for the injector. `tests/kubernetes/injector.rs` tries it on an API server.

use serde_json::{Value, json};

use crate::alerts::rules::assert_cases;
use crate::harness::{
    BUNDLED_VOTERS, HELMS, chart, object, render_with_bundled_voters, rendered, template, validate,
};

const ENABLED: &str = "--set=injector.enabled=true,replicas=0,namespaces={shop,billing}";

fn with_injector(more: &[&str]) -> Vec<Value> {
    render_with_bundled_voters("helm-4", &[&[ENABLED], more].concat())
}

fn is_of_injector(one: &Value) -> bool {
    one["metadata"]["labels"]["app.kubernetes.io/component"] == "injector"
}

/// Each as `NAMESPACE: VERBS RESOURCES NAMES`.
fn rbac_permissions(all: &[Value]) -> Vec<String> {
    let words = |list: &Value| {
        list.as_array().into_iter().flatten().map(|word| word.as_str().unwrap()).collect::<Vec<_>>().join(",")
    };
    let mut rights = Vec::new();
    for role in all.iter().filter(|one| is_of_injector(one) && one["rules"].is_array()) {
        let place = role["metadata"]["namespace"].as_str().unwrap_or("cluster");
        for rule in role["rules"].as_array().unwrap() {
            let [verbs, resources, names] =
                ["verbs", "resources", "resourceNames"].map(|key| words(&rule[key]));
            rights.push(format!("{place}: {verbs} {resources} {names}").trim_end().to_owned());
        }
    }
    rights.sort();
    rights
}

#[test]
fn injector_is_disabled_by_default() {
    assert!(!render_with_bundled_voters("helm-4", &["--set=namespaces={shop}"]).iter().any(is_of_injector));
}

#[test]
fn injector_renders_deterministically_for_argo_cd() {
    let for_argo =
        "--set=renderedOnly=true,bundledVoters.enabled=true,bundledVoters.existingSecret=leader-voters";
    let tuned = "--set=injector.certManager.enabled=true,injector.hostNetwork=true,injector.port=9443,\
                 injector.registry.caConfigMap=ca,injector.ingressFrom[0].ipBlock.cidr=10.0.0.0/28";
    for helm in HELMS {
        let text = rendered(helm, &[ENABLED, for_argo, "--kube-version=1.33"]);
        assert!(text.contains("kind: MutatingWebhookConfiguration"));
        assert_eq!(text, rendered(helm, &[ENABLED, for_argo, "--kube-version=1.33"]));
        // The oldest version lacks the API of policies.
        validate(&rendered(helm, &[ENABLED, for_argo, "--kube-version=1.29"]), &[]).unwrap();
        validate(
            &rendered(helm, &[ENABLED, for_argo, tuned, "--kube-version=1.29"]),
            &["Certificate", "Issuer"],
        )
        .unwrap();
    }
}

#[test]
fn injector_permissions_match_security_page() {
    let in_each = |right: &str| ["billing", "shop", "space"].map(|namespace| format!("{namespace}: {right}"));
    let mut expected = [
        "get jobs",
        "get rollouts",
        "get replicasets,statefulsets,daemonsets",
        "list pods,services,persistentvolumeclaims",
        "list networkpolicies",
        "list horizontalpodautoscalers",
        "list podmonitors,servicemonitors",
    ]
    .map(in_each)
    .concat();
    expected
        .push("cluster: get,patch mutatingwebhookconfigurations 0-release-quorate.space.quorate.dev".into());
    expected.push("space: get,patch secrets release-quorate-injector".into());
    expected.sort();

    assert_eq!(rbac_permissions(&with_injector(&[])), expected);

    let more = |value: &str| {
        let mut all = rbac_permissions(&with_injector(&[value]));
        all.retain(|right| !expected.contains(right));
        all
    };
    assert_eq!(more("--set=injector.registry.pullSecrets={a,b}"), in_each("get secrets a,b"));
    assert_eq!(more("--set=injector.registry.pullSecrets={*}"), in_each("get secrets"));
    assert_eq!(more("--set=injector.registry.pullSecrets={*},injector.registry.enabled=false"), [""; 0]);

    let managed = rbac_permissions(&with_injector(&["--set=injector.certManager.enabled=true"]));
    assert!(!managed.concat().contains("patch") && !managed.concat().contains("cluster:"), "{managed:?}");
}

#[test]
fn injector_skips_own_pods_and_survives_drain() {
    let all = with_injector(&[r"--set=commonLabels.quorate\.dev/inject=enabled"]);
    let deployment = &object(&all, "Deployment", "-injector")["spec"];
    assert_eq!(deployment["template"]["metadata"]["labels"]["quorate.dev/inject"], "disabled");
    assert_eq!(deployment["replicas"], 2);
    assert_eq!(object(&all, "PodDisruptionBudget", "-injector")["spec"]["maxUnavailable"], 1);
}

#[test]
fn injector_defaults_to_release_namespace() {
    let old_values = "injector.replicas=null,injector.registry=null,injector.policy=null,injector.certManager=null,\
                      injector.port=null,namespaces=null,traffic=null";
    let all = render_with_bundled_voters("helm-4", &["--set=injector.enabled=true", "--set", old_values]);
    let webhook = &object(&all, "MutatingWebhookConfiguration", "")["webhooks"][0];
    assert_eq!(webhook["namespaceSelector"]["matchExpressions"][0]["values"], json!(["space"]));
    let usual = render_with_bundled_voters("helm-4", &["--set=injector.enabled=true"]);
    assert!(all.iter().filter(|one| is_of_injector(one)).eq(usual.iter().filter(|one| is_of_injector(one))));
}

#[test]
fn invalid_injector_values_are_rejected() {
    for (value, remedy) in [
        ("injector.hostNetwork=true", "set injector.port"),
        ("injector.registry.mirrors={mirror.test}", "write REGISTRY=HOST"),
        ("injector.registry.mirrors={docker.io=mirror}", "a dot or a port"),
        ("injector.registry.allowed={registry.test/team}", "without a path"),
    ] {
        let refusal =
            template("helm-4", &chart(), &[&BUNDLED_VOTERS[..], &[ENABLED, "--set", value]].concat())
                .unwrap_err();
        assert!(refusal.contains(remedy), "{refusal}");
    }
}

#[test]
fn webhook_opts_out_of_aks_admissions_enforcer() {
    for more in [&[][..], &["--set=injector.certManager.enabled=true"]] {
        let all = with_injector(more);
        let annotations = &object(&all, "MutatingWebhookConfiguration", "")["metadata"]["annotations"];
        assert_eq!(
            (&annotations["admissions.enforcer/disabled"], annotations.as_object().unwrap().len()),
            (&json!("true"), 1 + more.len())
        );
    }
}

#[test]
fn pod_and_service_monitors_scrape_injector() {
    for (value, kind, endpoints, scraped) in [
        ("podMonitor", "PodMonitor", "podMetricsEndpoints", "Deployment"),
        ("serviceMonitor", "ServiceMonitor", "endpoints", "Service"),
    ] {
        let all = with_injector(&[&format!("--set={value}.enabled=true")]);
        let monitor = &object(&all, kind, "-injector")["spec"];
        let scraped = object(&all, scraped, "-injector");
        let labels = &scraped.pointer("/spec/template").unwrap_or(scraped)["metadata"]["labels"];
        assert!(
            monitor["selector"]["matchLabels"]
                .as_object()
                .unwrap()
                .iter()
                .all(|(key, value)| labels[key] == *value)
        );
        assert_eq!([&monitor[endpoints][0]["port"], &monitor[endpoints][0]["scheme"]], ["https"; 2]);
    }
}

#[test]
fn uninjected_pods_fire_one_alert_per_namespace() {
    let all = with_injector(&["--set=prometheusRule.enabled=true,podMonitor.enabled=true"]);
    assert_cases(
        include_str!("../alerts/cases/alerts-injector.yaml"),
        &object(&all, "PrometheusRule", "")["spec"],
    );
}

#[test]
fn disabling_injector_scrapes_fires_no_alert() {
    let excluded =
        "podMonitor.enabled=true,networkPolicy.enabled=true,injector.ingressFrom[0].ipBlock.cidr=10.0.0.0/28";
    for (values, up) in [("podMonitor.enabled=false", "1 stale"), (excluded, "1 0x4")] {
        let all = with_injector(&["--set=prometheusRule.enabled=true", "--set", values]);
        let case = json!({
            "interval": "1m",
            "input_series": [{"series": r#"up{namespace="space",pod="release-quorate-injector-a"}"#, "values": up}],
            "alert_rule_test": [{"eval_time": "4m", "alertname": "QuorateInjectorDown"}],
        });
        let cases = json!({"rule_files": ["rules.yaml"], "tests": [case]});
        assert_cases(&cases.to_string(), &object(&all, "PrometheusRule", "")["spec"]);
    }
}

#[test]
fn alert_fires_when_pods_exceed_voter_resources() {
    for value in ["requests.cpu=4m", "requests.cpu=0.004", "limits.memory=1Mi", "limits.memory=0.001Gi"] {
        let request = format!("--set=bundledVoters.resources.{value}");
        let all = with_injector(&["--set=prometheusRule.enabled=true", &request]);
        assert_cases(
            include_str!("../alerts/cases/alerts-capacity.yaml"),
            &object(&all, "PrometheusRule", "")["spec"],
        );
    }
}

#[test]
fn injector_raises_default_voter_cpu_request() {
    for (value, expected) in [
        ("limits.memory=96Mi", Some("200m")),
        ("limits.cpu=1", Some("200m")),
        ("limits.cpu=100m", Some("50m")),
        ("requests.cpu=50m", Some("50m")),
        ("requests.cpu=null", None),
    ] {
        let all = with_injector(&[&format!("--set=bundledVoters.resources.{value}")]);
        let voter = &object(&all, "StatefulSet", "-voter")["spec"]["template"]["spec"]["containers"][0];
        assert_eq!(voter["resources"]["requests"]["cpu"].as_str(), expected, "{value}");
    }
}
