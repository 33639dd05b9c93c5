//! A release that serves other namespaces: what each gets, what stays as it was, and what is refused.

use std::fs;
use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, eventually};
use serde_json::{Value, json};

use crate::alerts::rules::{ELECTION_SET_ARGS, assert_cases, rule_spec};
use crate::exec_mode::work_release::WorkRelease;
use crate::harness::{
    BUNDLED_VOTERS, HELMS, chart, object, objects, render_with_bundled_voters, rendered, repo_root, template,
    validate,
};
use crate::upgrades::guard::write_parent_chart;

const NAMESPACES_ARG: &str = "--set=namespaces={shop,billing,space,shop}";

fn in_namespace(all: &[Value], namespace: &str) -> Vec<Value> {
    all.iter().filter(|one| one["metadata"]["namespace"] == namespace).cloned().collect()
}

/// The configuration of injected Pods in a namespace.
fn configuration(all: &[Value], namespace: &str) -> Value {
    let there = in_namespace(all, namespace);
    serde_yaml::from_str(object(&there, "ConfigMap", "-injected")["data"]["quorate.yaml"].as_str().unwrap())
        .unwrap()
}

#[test]
fn each_namespace_gets_voters_and_same_password() {
    for helm in HELMS {
        let text = rendered(helm, &[&BUNDLED_VOTERS[..], &[NAMESPACES_ARG]].concat());
        validate(&text, &[]).unwrap();
        let all = objects(&text);

        let own = in_namespace(&all, "space");
        for namespace in ["billing", "shop"] {
            let there = in_namespace(&all, namespace);
            assert_eq!(there.len(), 2, "{there:?}");
            let secret = object(&there, "Secret", "release-quorate-voters");
            assert_eq!(secret["data"], object(&own, "Secret", "-voters")["data"]);
            assert!(secret["metadata"]["annotations"].is_null(), "an uninstall removes the copy");
            let command = |all| &object(all, "ConfigMap", "-injected")["data"]["command"];
            assert_eq!(command(&there), command(&own));
            let mut wanted = configuration(&all, "space");
            for voter in wanted["voters"].as_array_mut().unwrap() {
                voter["url"] = voter["url"].as_str().unwrap().replace(":6379", ".space.svc:6379").into();
            }
            assert_eq!(configuration(&all, namespace), wanted);
        }

        let peer = &object(&own, "NetworkPolicy", "-injected")["spec"]["ingress"][0]["from"][1];
        assert_eq!(peer["podSelector"]["matchLabels"], json!({"quorate.dev/release": "release"}));
        assert_eq!(peer["namespaceSelector"]["matchExpressions"][0]["values"], json!(["billing", "shop"]));
    }
}

#[test]
fn adding_namespaces_leaves_existing_workloads_unchanged() {
    let before = render_with_bundled_voters("helm-4", &[]);
    let after = in_namespace(&render_with_bundled_voters("helm-4", &[NAMESPACES_ARG]), "space");
    for (kind, name) in [("Deployment", ""), ("StatefulSet", ""), ("ConfigMap", "-injected")] {
        assert_eq!(object(&after, kind, name), object(&before, kind, name));
    }
    let mut map = object(&before, "ConfigMap", "release-quorate").clone();
    map["metadata"]["annotations"]["quorate.dev/namespaces"] = "billing shop".into();
    assert_eq!(*object(&after, "ConfigMap", "release-quorate"), map);
}

#[test]
fn candidates_may_use_different_addresses_for_same_voter() {
    let ttl = Duration::from_secs(10);
    let voters = Voters::warmed_up(3, ttl);
    let urls = voters.urls();
    let other_urls = urls.iter().map(|(name, url)| (*name, url.replace("127.0.0.1", "localhost")));
    let start = |identity, urls| Launch::new(identity, urls, ttl).start();
    let here = start("here", urls.clone());
    eventually("the first leads", || here.holds(3));
    let there = start("there", other_urls.collect());
    eventually("the second follows it", || {
        there.sees_leader("here") && there.code("/readyz?role=any") == 200
    });
}

#[test]
fn short_hostnames_are_qualified_in_both_voter_lists() {
    let voter = |name: &str, url: &str| json!({"name": name, "url": url});
    let kept =
        [voter("a", "rediss://redis-a:6380/1"), voter("b", "redis+sentinel://s1,s2.example.internal:1/main")];
    let told = json!({"name": "d", "url": "redis://d", "qualifiedUrl": "redis://d.example.internal"});
    let values = json!({
        "namespaces": ["shop"], "bundledVoters": {}, "auth": {"existingSecret": "login"}, "imagePullSecrets": ["pull"],
        "voters": [kept[0], kept[1], told], "formerVoters": [kept[0], kept[1], voter("c", "redis://c-0.c")],
    });
    let release = WorkRelease::new(&values);
    let there = configuration(&release.objects(), "shop");
    let urls =
        |list: &str| there[list].as_array().unwrap().iter().map(|one| one["url"].clone()).collect::<Vec<_>>();
    let [a, b] =
        ["rediss://redis-a.space.svc:6380/1", "redis+sentinel://s1.space.svc,s2.example.internal:1/main"];
    assert_eq!(urls("voters"), [a, b, "redis://d.example.internal"]);
    assert_eq!(urls("formerVoters"), [a, b, "redis://c-0.c"]);
    assert_eq!(there["voters"][0]["tls"], json!({"serverName": "redis-a"}));
    assert!(there["formerVoters"][0]["tls"].is_null(), "a voter of both lists has its settings once");
    let notes = release.notes();
    assert!(notes.contains("as in space: login, pull\n") && notes.contains("of these voters: c."), "{notes}");
}

#[test]
fn alerts_ignore_same_election_in_unserved_namespace() {
    let cases = [
        ("staging", r#"{alertname="QuorateMetricsAbsent",namespace="space"}"#),
        ("space", r#"{alertname="QuorateNoLeader",namespace="space"}"#),
        ("shop", r#"{alertname="QuorateNoLeader",namespace="shop"}"#),
        ("", r#"{alertname="QuorateNoLeader"}"#),
    ]
    .map(|(namespace, fired)| {
        let leaderless = ["is_leader", "observed_leader"].map(|name| {
            json!({"series": format!(r#"quorate_{name}{{namespace="{namespace}",election="l"}}"#), "values": "0x6"})
        });
        let query = r#"count by (alertname, namespace) (ALERTS{alertstate="firing"})"#;
        let check = json!({"expr": query, "eval_time": "6m", "exp_samples": [{"labels": fired, "value": 1}]});
        json!({"interval": "1m", "input_series": leaderless, "promql_expr_test": [check]})
    });
    assert_cases(
        &json!({"rule_files": ["rules.yaml"], "tests": cases}).to_string(),
        &rule_spec(&[NAMESPACES_ARG]),
    );
}

/// Only some selectors of a rule have the list of namespaces. The cases of the alerts are all in other
/// namespaces.
#[test]
fn rules_ignore_unserved_namespaces() {
    let results = r#"{__name__=~"ALERTS|quorate:.+",alertname!="QuorateMetricsAbsent"}"#;
    let leak = json!({"record": "leak", "expr": format!("count({results})")});
    for (file, more) in [
        (include_str!("../alerts/cases/alerts.yaml"), &[][..]),
        (include_str!("../alerts/cases/alerts-clusters.yaml"), &[]),
        (include_str!("../alerts/cases/alerts-several.yaml"), &ELECTION_SET_ARGS),
        (include_str!("../alerts/cases/alerts-injected.yaml"), &["--set=prometheusRule.injected=true"]),
    ] {
        let mut rules = rule_spec(&[&[NAMESPACES_ARG], more].concat());
        rules["groups"].as_array_mut().unwrap().push(json!({"name": "leak", "rules": [leak]}));
        let mut cases: Value = serde_yaml::from_str(file).unwrap();
        cases["evaluation_interval"] = json!("2m");
        for case in cases["tests"].as_array_mut().unwrap() {
            case["alert_rule_test"] = json!([]);
            case["promql_expr_test"] = json!([{"expr": "last_over_time(leak[1h])", "eval_time": "14m"}]);
        }
        assert_cases(&cases.to_string(), &rules);
    }
}

/// `kubectl apply` keeps the object's JSON in an annotation, and all annotations may have 256 KiB.
#[test]
fn rules_for_84_namespaces_fit_annotation_limit() {
    let names: Vec<_> = (0..84).map(|number| format!("team-{number:03}-production")).collect();
    let listed = format!("--set-json=namespaces={}", json!(names));
    let all = render_with_bundled_voters(
        "helm-4",
        &[&listed, "--set=prometheusRule.enabled=true,injector.enabled=true"],
    );
    let size = object(&all, "PrometheusRule", "").to_string().len();
    assert!(size < 254 * 1024, "{size} bytes");
}

#[test]
fn monitors_and_alerts_cover_listed_namespaces() {
    for kind in ["PodMonitor", "ServiceMonitor"] {
        let enabled = format!("--set={}.enabled=true", kind.replace('P', "p").replace('S', "s"));
        let all = render_with_bundled_voters("helm-4", &[NAMESPACES_ARG, &enabled]);
        let selected = &object(&all, kind, "-injected")["spec"]["namespaceSelector"]["matchNames"];
        assert_eq!(*selected, json!(["billing", "shop", "space"]));
        let services = in_namespace(&all, "shop").into_iter().filter(|one| one["kind"] == "Service");
        assert_eq!(services.count(), usize::from(kind == "ServiceMonitor"));
    }
    let leaderless = ["space", "shop", "shop-2"].map(|namespace| {
        let labels = format!(r#"namespace="{namespace}",quorate_dev_release="release",election="x""#);
        json!({"series": format!("quorate_observed_leader{{{labels}}}"), "values": "0x3"})
    });
    let firing =
        ["shop", "space"].map(|name| json!({"labels": format!(r#"{{namespace="{name}"}}"#), "value": 1}));
    let query = r#"count by (namespace) (ALERTS{alertname="QuorateNoLeader",alertstate="firing"})"#;
    let check = json!({"expr": query, "eval_time": "3m", "exp_samples": firing});
    let case = json!({"interval": "1m", "input_series": leaderless, "promql_expr_test": [check]});
    assert_cases(
        &json!({"rule_files": ["rules.yaml"], "tests": [case]}).to_string(),
        &rule_spec(&[NAMESPACES_ARG, "--set=prometheusRule.injected=auto"]),
    );
}

#[test]
fn traffic_service_accounts_may_label_pods_in_own_namespace() {
    let accounts = "--set=traffic.serviceAccounts={shop/web,shop/default,space/web}";
    let all = render_with_bundled_voters("helm-4", &[NAMESPACES_ARG, accounts]);
    let least = objects(&fs::read_to_string(repo_root().join("deploy/rbac/label.yaml")).unwrap());
    let shop = in_namespace(&all, "shop");
    assert_eq!(object(&shop, "Role", "-traffic")["rules"], object(&least, "Role", "")["rules"]);
    let subjects =
        ["default", "web"].map(|name| json!({"kind": "ServiceAccount", "name": name, "namespace": "shop"}));
    assert_eq!(object(&shop, "RoleBinding", "-traffic")["subjects"], json!(subjects));
    assert_eq!(all.iter().filter(|one| one["kind"] == "Role").count(), 2);
}

#[test]
fn namespaces_render_deterministically_for_argo_cd() {
    let page = fs::read_to_string(repo_root().join("docs/kubernetes/platforms.md")).unwrap();
    let application = page.split("```yaml\n").nth(1).unwrap().split("```").next().unwrap();
    let application: Value = serde_yaml::from_str(application).unwrap();
    let mut values = application["spec"]["source"]["helm"]["valuesObject"].clone();
    values["namespaces"] = json!(["shop", "billing"]);
    values["traffic"] = json!({"serviceAccounts": ["shop/web", "billing/default"]});
    let release = WorkRelease::new(&values);
    for helm in HELMS {
        let [first, second] = [(); 2].map(|()| release.rendered_by(helm, &chart()).unwrap());
        assert_eq!(first, second);
        assert!(!in_namespace(&objects(&first), "shop").is_empty());
    }
}

#[test]
fn invalid_namespace_values_are_rejected_with_remedy() {
    for (values, remedy) in [
        (json!({"namespaces": ["team-*"]}), "Patterns are not supported"),
        (json!({"namespaces": "billing, Shop"}), r#"has "Shop""#),
        (json!({"traffic": {"serviceAccounts": ["web"]}}), "write NAMESPACE/NAME"),
        (json!({"traffic": {"serviceAccounts": ["shop/web"]}}), "add it to namespaces"),
    ] {
        let refusal = WorkRelease::new(&values).rendered_by("helm-4", &chart()).unwrap_err();
        assert!(refusal.contains(remedy), "{refusal}");
    }
}

/// The template gets what a cluster would have, because only a cluster could look it up.
#[test]
fn namespace_in_use_cannot_be_removed() {
    let folder = tempfile::tempdir().unwrap();
    write_parent_chart(
        folder.path(),
        "{{ include \"quorate.validateNamespaceRemoval\" (list .Subcharts.quorate \"shop\" .Values.seen) }}\n",
    );
    let refusal = |owner: &str, release: &str, phase: &str| {
        let map =
            json!({"metadata": {"name": "map", "annotations": {"meta.helm.sh/release-namespace": owner}}});
        let pod = json!({"metadata": {"name": "web-1", "labels": {"quorate.dev/release": release}}, "status": {"phase": phase}});
        let seen = json!({"map": map, "pods": [pod, {"metadata": {"name": "bare"}}]});
        template("helm-4", folder.path(), &["--set-json", &format!("seen={seen}")]).err()
    };
    assert!(refusal("space", "release", "Running").unwrap().contains("use the release: web-1."));
    assert_eq!(refusal("space", "release", "Succeeded"), None);
    assert_eq!(refusal("space", "another", "Running"), None);
    assert_eq!(refusal("shop", "release", "Running"), None);
}
