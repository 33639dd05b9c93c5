//! The rendered manifests: valid for every supported Kubernetes, restricted, and without features that are
//! not enabled.

use std::collections::BTreeSet;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use crate::harness::{
    BUNDLED_VOTERS, HELMS, assert_restricted, chart, copy_dir, object, objects, pods,
    render_with_bundled_voters, rendered, rendered_with, repo_root, tool, validate, values, values_files,
};

#[test]
fn chart_passes_strict_lint() {
    for helm in HELMS {
        for values in values_files() {
            stdout_of(tool(helm).args(["lint", "--strict"]).arg(chart()).arg("--values").arg(&values));
        }
    }
}

#[test]
fn objects_are_valid_on_all_supported_kubernetes_versions() {
    for helm in HELMS {
        let all = |version| {
            values_files()
                .iter()
                .map(|values| rendered_with(helm, values, &["--kube-version", version]))
                .collect::<String>()
        };
        assert_eq!(
            objects(&all("1.29")).len(),
            objects(&all("1.36")).len(),
            "nothing depends on the version"
        );
        validate(&all("1.33"), &["PodMonitor", "ServiceMonitor", "PrometheusRule"]).unwrap();
    }
}

#[test]
fn validator_rejects_unknown_kinds_and_fields() {
    for wrong in [
        "apiVersion: v1\nkind: Podd\nmetadata: {name: x}\n",
        "apiVersion: v1\nkind: Pod\nmetadata: {name: x}\nspec: {containers: [{name: x, imag: y}]}\n",
        "",
    ] {
        assert!(validate(wrong, &["PodMonitor"]).is_err(), "{wrong}");
    }
}

/// The fields of monitors that are rendered; the rule's are for promtool to check.
#[test]
fn monitors_are_valid_and_select_each_candidate_once() {
    let keys = |value: &Value| value.as_object().unwrap().keys().cloned().collect::<Vec<_>>();
    let port = |all: &[Value]| {
        object(all, "Deployment", "")["spec"]["template"]["spec"]["containers"][0]["ports"][0]["name"].clone()
    };

    let all = objects(&rendered_with("helm-4", &values("own-voters"), &[]));
    let monitor = object(&all, "PodMonitor", "quorate");
    assert_eq!(keys(&monitor["spec"]), ["podMetricsEndpoints", "selector"]);
    assert_eq!(keys(&monitor["spec"]["podMetricsEndpoints"][0]), ["interval", "path", "port"]);
    assert_eq!(monitor["spec"]["selector"], object(&all, "Deployment", "")["spec"]["selector"]);
    assert_eq!(monitor["spec"]["podMetricsEndpoints"][0]["port"], port(&all));

    let all = objects(&rendered_with("helm-4", &values("wrapped-work"), &[]));
    let monitor = object(&all, "ServiceMonitor", "quorate");
    assert_eq!(keys(&monitor["spec"]), ["endpoints", "selector"]);
    assert_eq!(keys(&monitor["spec"]["endpoints"][0]), ["interval", "path", "port"]);
    let wanted = monitor["spec"]["selector"]["matchLabels"].as_object().unwrap();
    let is_selected = |one: &&Value| {
        one["kind"] == "Service" && wanted.iter().all(|(key, value)| one["metadata"]["labels"][key] == *value)
    };
    let selected: Vec<_> = all.iter().filter(is_selected).collect();
    assert_eq!(selected.len(), 1, "one leader must not be counted twice: {selected:?}");
    assert_eq!(selected[0]["spec"]["ports"][0]["name"], monitor["spec"]["endpoints"][0]["port"]);
    assert_eq!(selected[0]["spec"]["publishNotReadyAddresses"], true, "also those that are not Ready");
}

#[test]
fn helm_3_and_4_render_same_objects() {
    for values in values_files() {
        // Passwords are made anew at each rendering.
        let all = |helm| {
            let is_kept = |one: &Value| one["kind"] != "Secret";
            objects(&rendered_with(helm, &values, &[]))
                .into_iter()
                .filter(is_kept)
                .map(|one| one.to_string())
                .collect::<BTreeSet<_>>()
        };
        assert_eq!(all("helm-3"), all("helm-4"), "{}", values.display());
    }
}

#[test]
fn pods_are_restricted_and_mount_token_only_for_publishers() {
    for values in values_files() {
        let all = objects(&rendered_with("helm-4", &values, &[]));
        let pods = pods(&all);
        assert!(pods.len() >= 2, "candidates and the check");
        for (name, pod) in pods {
            assert_restricted(&name, pod, &["work"]);
            let writes = name.contains("Deployment") && has_gates(&values);
            assert_eq!(pod["automountServiceAccountToken"], writes, "{name}");
        }
    }
}

fn has_gates(values: &std::path::Path) -> bool {
    ["with-gates", "familiar-names", "many-elections"]
        .iter()
        .any(|name| values.ends_with(format!("{name}-values.yaml")))
}

/// tests/kubernetes checks those permissions on a real API server.
#[test]
fn publisher_permissions_match_deploy_rbac() {
    // The objects have other names there.
    let rights = |all: &[Value]| {
        let mut rules = object(all, "Role", "")["rules"].clone();
        for names in rules.as_array_mut().unwrap().iter_mut().filter_map(|rule| rule.get_mut("resourceNames"))
        {
            *names = names.as_array().unwrap().len().into();
        }
        rules
    };
    for (gate, file) in [
        ("podLabel", "label"),
        ("podDeletionCost", "deletion-cost"),
        ("endpointSlice", "slice"),
        ("events", "events"),
        ("leaseMirror", "mirror"),
    ] {
        let all = render_with_bundled_voters("helm-4", &["--set", &format!("gates.{gate}.enabled=true")]);
        let binding = object(&all, "RoleBinding", "");
        assert_eq!(binding["subjects"][0]["name"], object(&all, "ServiceAccount", "")["metadata"]["name"]);
        let file = std::fs::read_to_string(repo_root().join(format!("deploy/rbac/{file}.yaml"))).unwrap();
        assert_eq!(rights(&all), rights(&objects(&file)), "{gate}");
    }
}

#[test]
fn leader_service_prefers_endpoint_slice_over_label() {
    let selector = |more: &[&str]| {
        let all = render_with_bundled_voters("helm-4", more);
        object(&all, "Service", "-leader")["spec"].clone()
    };
    let label = ["--set", "gates.podLabel.enabled=true"];
    assert_eq!(selector(&label)["selector"]["quorate.dev/role"], "leader");
    let slice = selector(&[label, ["--set", "gates.endpointSlice.enabled=true"]].concat());
    assert!(slice["selector"].is_null(), "{slice}");
    assert_eq!(slice["ports"][0]["targetPort"], 9797);
    assert!(selector(&["--set", "readiness=leader"])["selector"]["quorate.dev/role"].is_null());
}

#[test]
fn no_roles_are_rendered_without_publishers() {
    for values in values_files().into_iter().filter(|values| !has_gates(values)) {
        for one in objects(&rendered_with("helm-4", &values, &[])) {
            assert!(!one["kind"].as_str().unwrap().contains("Role"), "{one}");
        }
    }
}

#[test]
fn leader_readiness_disables_rollout_wait_and_disruption_budget() {
    let all = render_with_bundled_voters("helm-4", &["--set", "readiness=leader"]);
    let candidates = object(&all, "Deployment", "");
    assert_eq!(candidates["spec"]["strategy"]["rollingUpdate"]["maxUnavailable"], "100%");
    // What Kubernetes takes as none: else the Deployment would have failed after ten minutes, and Argo CD
    // would say so for ever.
    assert_eq!(candidates["spec"]["progressDeadlineSeconds"], i32::MAX);
    assert_eq!(candidates["metadata"]["annotations"]["argocd.argoproj.io/ignore-healthcheck"], "true");
    let budgets: Vec<_> = all
        .iter()
        .filter(|one| one["kind"] == "PodDisruptionBudget")
        .map(|one| one["metadata"]["name"].clone())
        .collect();
    assert_eq!(budgets, [json!("release-quorate-voters")], "the voters keep theirs");
    assert!(object(&all, "Service", "-leader")["spec"]["publishNotReadyAddresses"].is_null());
}

/// The scheduler weighs soft constraints only on nodes that have the labels of all of them: where nodes have
/// no zone, a soft constraint over zones switches off a soft one over hosts. So a preference for other hosts
/// is an affinity.
#[test]
fn pods_spread_over_hosts_without_zone_labels() {
    let soft_hosts = [&BUNDLED_VOTERS[..], &["--set", "spread.hosts=ScheduleAnyway"]].concat();
    for (kind, component, arguments, is_required) in [
        // A voter that finds no other node must not stay Pending.
        ("StatefulSet", "voter", &BUNDLED_VOTERS[..], false),
        ("Deployment", "candidate", &BUNDLED_VOTERS, true),
        ("Deployment", "candidate", &soft_hosts, false),
    ] {
        let all = objects(&rendered("helm-4", arguments));
        let pod = &object(&all, kind, "")["spec"]["template"]["spec"];
        let constraints = pod["topologySpreadConstraints"].as_array().unwrap();
        let of = |key: &str| constraints.iter().find(|one| one["topologyKey"] == key);

        assert_eq!(
            of("topology.kubernetes.io/zone").unwrap()["whenUnsatisfiable"],
            "ScheduleAnyway",
            "{pod}"
        );
        let hosts = of("kubernetes.io/hostname").map(|one| &one["whenUnsatisfiable"]);
        if is_required {
            assert_eq!((hosts, &pod["affinity"]), (Some(&json!("DoNotSchedule")), &Value::Null), "{kind}");
        } else {
            assert_eq!((hosts, preferred_anti_affinity(pod).len()), (None, 1), "{kind}");
            assert_host_anti_affinity(&preferred_anti_affinity(pod)[0], component);
        }
    }
}

#[test]
fn host_anti_affinity_merges_with_custom_affinity() {
    let own = json!({
        "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
            {"weight": 1, "preference": {"matchExpressions": [{"key": "disk", "operator": "Exists"}]}},
        ]},
        "podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [
            {"weight": 7, "podAffinityTerm": {"topologyKey": "rack", "labelSelector": {"matchLabels": {"app": "noisy"}}}},
        ]},
    });
    let affinity = format!("affinity={own}");

    for helm in HELMS {
        let with = |hosts: &str| {
            let hosts = format!("spread.hosts={hosts}");
            let all =
                rendered(helm, &[&BUNDLED_VOTERS[..], &["--set", &hosts, "--set-json", &affinity]].concat());
            object(&objects(&all), "Deployment", "")["spec"]["template"]["spec"].clone()
        };
        assert_eq!(with("none")["affinity"], own);

        let pod = with("ScheduleAnyway");
        assert_eq!(pod["affinity"]["nodeAffinity"], own["nodeAffinity"]);
        let [first, second] = preferred_anti_affinity(&pod) else { panic!("{pod}") };
        assert_eq!(*first, own["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"][0]);
        assert_host_anti_affinity(second, "candidate");
    }
}

fn preferred_anti_affinity(pod: &Value) -> &[Value] {
    pod["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"].as_array().unwrap()
}

fn assert_host_anti_affinity(preferred: &Value, component: &str) {
    assert_eq!(preferred["weight"], 100, "{preferred}");
    let term = &preferred["podAffinityTerm"];
    assert_eq!(term["topologyKey"], "kubernetes.io/hostname", "{preferred}");
    assert_eq!(term["labelSelector"]["matchLabels"]["app.kubernetes.io/component"], component, "{preferred}");
}

#[test]
fn voter_ingress_allows_own_candidates_and_extra_sources() {
    let ingress = |name: &str| {
        let all = objects(&rendered_with("helm-4", &values(name), &[]));
        object(&all, "NetworkPolicy", "-voters")["spec"]["ingress"].as_array().unwrap().clone()
    };
    let own = ingress("in-the-box");
    assert_eq!(own.len(), 1);
    assert_eq!(own[0]["from"][0]["podSelector"]["matchLabels"]["app.kubernetes.io/instance"], "release");
    let more = ingress("leader-readiness");
    assert_eq!(more[0], own[0]);
    assert_eq!(more[1]["from"][0]["podSelector"]["matchLabels"], json!({"app": "orders"}));
}

/// If a namespace allows nothing by default, a Pod without a policy reaches no voter.
#[test]
fn test_pod_shares_candidate_network_policy() {
    let all = render_with_bundled_voters("helm-4", &[]);
    let selector = &object(&all, "NetworkPolicy", "release-quorate")["spec"]["podSelector"];
    let component = &selector["matchExpressions"][0];
    assert_eq!(
        (&component["key"], &component["operator"]),
        (&json!("app.kubernetes.io/component"), &json!("In"))
    );
    let is_selected = |labels: &Value| {
        let common = selector["matchLabels"].as_object().unwrap();
        let components = component["values"].as_array().unwrap();
        common.iter().all(|(key, value)| labels[key] == *value)
            && components.contains(&labels["app.kubernetes.io/component"])
    };
    let template = |kind: &str| &object(&all, kind, "")["spec"]["template"]["metadata"]["labels"];
    assert!(is_selected(&object(&all, "Pod", "-check")["metadata"]["labels"]));
    assert!(is_selected(template("Deployment")) && !is_selected(template("StatefulSet")));
}

/// Helm 3 reads the log of the check after it has ended.
#[test]
fn test_pod_is_kept_until_next_test() {
    let all = render_with_bundled_voters("helm-3", &[]);
    let annotations = &object(&all, "Pod", "-check")["metadata"]["annotations"];
    assert_eq!(annotations["helm.sh/hook-delete-policy"], "before-hook-creation");
}

#[test]
fn grace_period_covers_drain_timeout() {
    let grace = |more: &str| {
        let all = render_with_bundled_voters("helm-4", &["--set", more]);
        object(&all, "Deployment", "")["spec"]["template"]["spec"]["terminationGracePeriodSeconds"]
            .as_u64()
            .unwrap()
    };
    assert_eq!(grace("timing.preset=lan"), 30 + 3 + 2);
    assert_eq!(grace("timing.ttl=1m"), 30 + 18 + 2);
    assert_eq!(grace("timing.drainTimeout=1m30s"), 90 + 3 + 2);
    assert_eq!(grace("timing.stopGrace=500ms"), 33);
    assert_eq!(grace("terminationGracePeriodSeconds=60"), 60);
}

#[test]
fn chart_version_bump_does_not_restart_voters() {
    let copy = tempfile::tempdir().unwrap();
    copy_dir(&chart(), copy.path());
    let chart = copy.path().join("quorate");
    let before = render_with_bundled_voters("helm-4", &[]);
    let text = std::fs::read_to_string(chart.join("Chart.yaml")).unwrap();
    std::fs::write(chart.join("Chart.yaml"), text.replace("ersion: 0.11.0", "ersion: 9.9.9")).unwrap();
    let after = objects(&crate::harness::template("helm-4", &chart, &BUNDLED_VOTERS).unwrap());
    let template = |all: &[Value], kind, ending| object(all, kind, ending)["spec"]["template"].clone();
    assert_eq!(template(&before, "StatefulSet", "-voter"), template(&after, "StatefulSet", "-voter"));
    assert_ne!(
        template(&before, "Deployment", ""),
        template(&after, "Deployment", ""),
        "a new image rolls the candidates"
    );
}
