//! With `--traffic leader`, neither a Service nor a real Prometheus reaches a standby.

use quorate_testkit::manual::blocks;
use serde_json::{Value, json};

use crate::harness::kubernetes::{TEST_TIMEOUT, eventually, name};
use crate::harness::prometheus::{self, Prometheus};
use crate::injection::injected::EXTERNAL_VOTER_FLAGS;
use crate::installation::documented::Terminal;
use crate::workloads::work::with_voters;

#[test]
#[ignore = "tier 3"]
fn service_and_scrapes_follow_leader() {
    let namespace = with_voters("standbys");
    let terminal = Terminal::new(&namespace);
    prometheus::install_crds(&namespace);
    terminal.run(&format!(
        "quorate inject {EXTERNAL_VOTER_FLAGS} --replicas 2 --traffic leader tests/cluster/manifests/standbys.yaml | kubectl apply -f - \
         && kubectl rollout status deployment/server"
    ));
    let prometheus = Prometheus::with_operator(&namespace);

    let documented = blocks("reference/inject.md", "yaml")[0].replace("source_labels", "sourceLabels");
    assert_eq!(
        namespace.get(&["podmonitor/server"])["spec"]["podMetricsEndpoints"][0]["relabelings"],
        serde_yaml::from_str::<Value>(&documented).unwrap(),
        "the manual has the same rule"
    );

    let await_leader = |former: &str| {
        let mut leader = String::new();
        eventually("only the leader gets requests", TEST_TIMEOUT, || {
            leader = namespace.pods("quorate.dev/role=leader").iter().map(name).collect();
            let up: Vec<Value> = prometheus
                .query("up")
                .iter()
                .map(|one| json!([one["metric"]["pod"], one["value"][1]]))
                .collect();
            let endpoints = [
                "get",
                "endpointslices",
                "--selector=kubernetes.io/service-name=server",
                "--output=jsonpath={..targetRef.name}",
            ];
            leader != former && up == [json!([leader, "1"])] && namespace.kubectl_stdout(&endpoints) == leader
        });
        leader
    };
    let first = await_leader("");
    namespace.kubectl_stdout(&["exec", &first, "--", "/opt/quorate/quorate", "resign"]);
    await_leader(&first);
    assert_eq!(namespace.pods("app=server").len(), 2);
}
