//! deploy/monitoring: alerts of kube-prometheus-stack are inhibited for healthy standbys, and for nothing
//! else.

use quorate_testkit::candidate::eventually;
use serde_json::{Value, json};

use super::monitoring::{Monitoring, shipped_manifest};
use super::rules::{assert_cases, with_ruler_label};

/// For each kind, the series of kube-state-metrics for its wanted, updated and available pods.
const KINDS: [(&str, [&str; 3]); 3] = [
    ("deployment", ["spec_replicas", "status_replicas_updated", "status_replicas_available"]),
    ("statefulset", ["replicas", "status_replicas_updated", "status_replicas_ready"]),
    (
        "daemonset",
        ["status_desired_number_scheduled", "status_updated_number_scheduled", "status_number_available"],
    ),
];

/// A workload `w` with a leader and a standby.
#[derive(Clone, Copy, Debug)]
struct Workload<'a> {
    /// An index of [`KINDS`].
    kind: usize,
    standby: &'a str,
    /// The label `cluster` of the candidate's series, of those of kube-state-metrics, and of those that the
    /// stack records. An empty one is absent.
    clusters: [&'a str; 3],
    /// The series that have other values than usual.
    changed: &'a [(&'a str, &'a str)],
    /// For which of the standby and the workload the alert fires after 20 minutes.
    inhibited: [bool; 2],
}

const HEALTHY: Workload =
    Workload { kind: 0, standby: "p", clusters: [""; 3], changed: &[], inhibited: [true, true] };

fn scope(cluster: &str) -> String {
    let label = if cluster.is_empty() { String::new() } else { format!(r#"cluster="{cluster}","#) };
    format!(r#"{label}namespace="n""#)
}

impl Workload<'_> {
    fn series(&self) -> [Value; 10] {
        let (kind, [wanted, updated, available]) = KINDS[self.kind];
        let [candidate, state, recorded] = self.clusters.map(scope);
        let pod = format!(r#"pod="{}""#, self.standby);
        let of_candidate = |name: &str| format!(r#"quorate_{name}{{{candidate},{pod},container="c"}}"#);
        let of_container = |name: &str, container: &str| {
            format!(r#"kube_pod_{name}{{{state},{pod},container="{container}"}}"#)
        };
        let of_workload = |name: &str| format!(r#"kube_{kind}_{name}{{{state},{kind}="w"}}"#);
        let owner = format!(r#"{{{recorded},{pod},workload="w",workload_type="{kind}"}}"#);
        [
            ("able", of_candidate("set_able"), "1x20"),
            ("led", of_candidate("set_led"), "0x20"),
            ("failed", of_candidate("revision_failed"), "0x20"),
            ("candidate", of_container("container_status_ready", "c"), "0x20"),
            ("sidecar", of_container("init_container_status_ready", "c"), "_"),
            ("proxy", of_container("container_status_ready", "proxy"), "1x20"),
            ("owner", format!("namespace_workload_pod:kube_pod_owner:relabel{owner}"), "1x20"),
            ("wanted", of_workload(wanted), "2x20"),
            ("updated", of_workload(updated), "2x20"),
            ("available", of_workload(available), "1x20"),
        ]
        .map(|(key, series, usual)| {
            let values =
                self.changed.iter().find(|(name, _)| *name == key).map_or(usual, |(_, values)| values);
            json!({"series": series, "values": values})
        })
    }

    /// Alertmanager demands the label `cluster` of the stack's alerts, which its recorded series have, too.
    fn expected_alerts(&self) -> Vec<Value> {
        let scope = scope(self.clusters[2]);
        let subjects = [format!(r#"pod="{}""#, self.standby), format!(r#"{}="w""#, KINDS[self.kind].0)];
        (subjects.into_iter().zip(self.inhibited))
            .filter(|(_, is_inhibited)| *is_inhibited)
            .map(|(label, _)| json!({"labels": format!("{{{scope},{label}}}"), "value": 1}))
            .collect()
    }
}

/// A case for promtool, with the series of these workloads in one store.
fn store_case(workloads: &[Workload]) -> Value {
    let series: Vec<_> = workloads.iter().flat_map(Workload::series).collect();
    let expected: Vec<_> = workloads.iter().flat_map(Workload::expected_alerts).collect();
    let firing = r#"count without (alertname, alertstate, severity) (ALERTS{alertname="QuorateStandby"})"#;
    json!({
        "name": format!("{workloads:?}"), "interval": "1m", "input_series": series,
        "promql_expr_test": [{"expr": firing, "eval_time": "20m", "exp_samples": expected}],
    })
}

fn case(kind: usize, changed: &[(&str, &str)], inhibited: [bool; 2]) -> Value {
    store_case(&[Workload { kind, changed, inhibited, ..HEALTHY }])
}

fn standby_rules() -> Value {
    shipped_manifest("standbys.yaml")["spec"].take()
}

fn assert_standby_cases(cases: &[Value], rules: &Value) {
    assert_cases(&json!({"rule_files": ["rules.yaml"], "tests": cases}).to_string(), rules);
}

#[test]
fn standby_alert_covers_only_healthy_standbys_and_workloads() {
    let mut cases = vec![
        case(0, &[("candidate", "_"), ("sidecar", "0x20")], [true, true]),
        case(0, &[("led", "0x15 1x4"), ("available", "1x15 0x4")], [true, true]),
        case(0, &[("able", "1x8 0x11")], [false, false]),
        case(0, &[("led", "1x20")], [false, false]),
        case(0, &[("failed", "1x20")], [false, false]),
        case(0, &[("proxy", "0x20")], [false, false]),
        case(0, &[("candidate", "1x20"), ("proxy", "0x20")], [false, false]),
    ];
    for kind in 0..KINDS.len() {
        cases.push(case(kind, &[], [true, true]));
        cases.push(case(kind, &[("available", "0x20")], [true, false]));
        cases.push(case(kind, &[("updated", "1x20")], [true, false]));
    }
    assert_standby_cases(&cases, &standby_rules());
}

#[test]
fn standby_alert_judges_each_cluster_of_a_store_by_itself() {
    let mut cases = Vec::new();
    for kind in 0..KINDS.len() {
        let east = Workload { kind, clusters: ["east"; 3], ..HEALTHY };
        let west = Workload { standby: "q", clusters: ["west"; 3], ..east };
        cases.push(store_case(&[east, west]));
        for changed in [&[("available", "0x20")], &[("updated", "1x20")]] {
            cases.push(store_case(&[east, Workload { changed, inhibited: [true, false], ..west }]));
        }
    }
    assert_standby_cases(&cases, &standby_rules());
}

#[test]
fn standby_does_not_inhibit_alerts_of_broken_namesake_in_another_cluster() {
    let east = Workload { kind: 1, clusters: ["east"; 3], inhibited: [false, false], ..HEALTHY };
    let west = Workload { clusters: ["west"; 3], changed: &[("able", "0x20")], ..east };
    assert_standby_cases(&[store_case(&[east, west])], &standby_rules());
}

#[test]
fn standby_alert_fires_if_only_some_series_have_cluster_label() {
    let cases = |clusters| [0, 1, 2].map(|kind| store_case(&[Workload { kind, clusters, ..HEALTHY }]));
    assert_standby_cases(&cases(["", "", "ruler"]), &with_ruler_label(standby_rules()));
    assert_standby_cases(&cases(["east", "", ""]), &standby_rules());
    assert_standby_cases(&cases(["", "east", "east"]), &standby_rules());
    // The stack's value `defaultRules.additionalRuleLabels` labels only what the stack records.
    assert_standby_cases(&cases(["", "", "east"]), &standby_rules());
    assert_standby_cases(&cases(["west", "west", "east"]), &standby_rules());
}

#[test]
fn standby_does_not_inhibit_alert_of_broken_workload_if_only_recorded_series_have_cluster_label() {
    let mut cases = Vec::new();
    for kind in 0..KINDS.len() {
        for changed in [&[("available", "0x20")], &[("updated", "1x20")]] {
            let broken = Workload { kind, changed, inhibited: [true, false], ..HEALTHY };
            let east = Workload { clusters: ["", "", "east"], ..broken };
            let west = Workload { kind, standby: "q", clusters: ["west"; 3], ..HEALTHY };
            cases.extend([store_case(&[east]), store_case(&[east, west])]);
        }
    }
    assert_standby_cases(&cases, &standby_rules());
}

#[test]
fn standby_alert_inhibits_readiness_alerts_and_notifies_nobody() {
    let monitoring = Monitoring::start(&json!({"groups": []}));
    let url = format!("http://{}/api/v2/alerts", monitoring.alertmanager);

    let mut alerts = Vec::new();
    for (label, name) in [
        ("pod", "KubePodNotReady"),
        ("deployment", "KubeDeploymentReplicasMismatch"),
        ("statefulset", "KubeStatefulSetReplicasMismatch"),
        ("daemonset", "KubeDaemonSetRolloutStuck"),
    ] {
        for (name, cluster, namespace, subject, expected) in [
            ("QuorateStandby", "", "shop", "billing", "active quorate-discard"),
            (name, "", "shop", "billing", "suppressed default"),
            (name, "", "shop", "other", "active default"),
            (name, "", "other", "billing", "active default"),
            ("KubePodCrashLooping", "", "shop", "billing", "active default"),
            ("QuorateStandby", "east", "shop", "billing", "active quorate-discard"),
            (name, "east", "shop", "billing", "suppressed default"),
            (name, "west", "shop", "billing", "active default"),
        ] {
            // Alertmanager drops an empty label.
            let labels =
                json!({"alertname": name, "cluster": cluster, "namespace": namespace, label: subject});
            alerts.push(json!({"labels": labels, "annotations": {"expected": expected}}));
        }
    }

    ureq::post(&url).content_type("application/json").send(json!(alerts).to_string()).unwrap();
    let is_as_expected = |alert: &Value| {
        let shown = [&alert["status"]["state"], &alert["receivers"][0]["name"]];
        alert["annotations"]["expected"] == shown.map(|text| text.as_str().unwrap()).join(" ")
    };
    eventually("each alert has its state and its receiver", || {
        let listed = ureq::get(&url).call().unwrap().body_mut().read_to_string().unwrap();
        let listed: Vec<Value> = serde_json::from_str(&listed).unwrap();
        listed.len() == alerts.len() && listed.iter().all(is_as_expected)
    });
}
