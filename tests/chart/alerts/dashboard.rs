//! The dashboard: every query parses, every series exists, and it follows the conventions of provisioned
//! dashboards.

use std::collections::BTreeSet;
use std::fs;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use super::rules::{
    OTHER_SPELLINGS, assert_cases, exported_metrics, exported_series, recorded_series, series,
};
use crate::harness::{chart, object, objects, rendered_with, tool, values};

pub fn dashboard() -> Value {
    serde_json::from_str(&fs::read_to_string(chart().join("files/dashboard.json")).unwrap()).unwrap()
}

fn panels(dashboard: &Value) -> Vec<&Value> {
    dashboard["panels"].as_array().unwrap().iter().filter(|panel| panel["type"] != "row").collect()
}

pub fn expressions(dashboard: &Value) -> Vec<String> {
    let targets = panels(dashboard).into_iter().flat_map(|panel| panel["targets"].as_array().unwrap());
    targets.map(|target| target["expr"].as_str().unwrap().to_owned()).collect()
}

/// A query of the first panel with this title, for all namespaces and elections.
pub fn panel_query(title: &str, query: usize) -> String {
    let dashboard = dashboard();
    let panel = panels(&dashboard).into_iter().find(|panel| panel["title"] == title).unwrap();
    panel["targets"][query]["expr"].as_str().unwrap().replace("$namespace", ".*").replace("$election", ".*")
}

#[test]
fn promtool_parses_every_query() {
    let rules: Vec<_> = expressions(&dashboard())
        .iter()
        .enumerate()
        .map(|(index, expression)| {
            let expression = expression
                .replace("$__rate_interval", "5m")
                .replace("$namespace", ".*")
                .replace("$election", ".*");
            assert!(!expression.contains('$'), "{expression} has a variable that nobody defines");
            json!({"record": format!("panel:{index}"), "expr": expression})
        })
        .collect();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("queries.yaml");
    fs::write(&file, json!({"groups": [{"name": "panels", "rules": rules}]}).to_string()).unwrap();
    stdout_of(tool("promtool").args(["check", "rules"]).arg(&file));
}

#[test]
fn panels_use_only_existing_series() {
    let exported = &exported_series() | &recorded_series();
    let named: BTreeSet<_> =
        expressions(&dashboard()).iter().flat_map(|expression| series(expression)).collect();
    let absent: Vec<_> = named.difference(&exported).collect();
    assert!(absent.is_empty(), "{absent:?}");
    assert!(named.len() > 20, "{named:?}");
    for name in [
        "quorate:lease_churn",
        "quorate:lease_churn_threshold",
        "quorate_worker_failures_total",
        "quorate_work_state",
        "quorate_revision_failed",
    ] {
        assert!(named.contains(name), "{name}");
    }
}

#[test]
fn dashboard_follows_provisioning_conventions() {
    let dashboard = dashboard();

    assert!(
        dashboard["id"].is_null() && dashboard["uid"] == "quorate",
        "a provisioned one has no id, and a uid that stays"
    );
    assert!(dashboard["__inputs"].is_null(), "inputs break provisioning");

    let rows: Vec<_> = dashboard["panels"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|panel| panel["type"] == "row")
        .map(|row| row["title"].as_str().unwrap())
        .collect();
    assert_eq!(rows, ["Now", "Leadership", "Work", "Renewal", "Voters", "Safety", "Process"]);

    let mut ids = BTreeSet::new();
    for panel in panels(&dashboard) {
        let title = panel["title"].as_str().unwrap();
        assert!(ids.insert(panel["id"].as_u64()), "{title}: its id is another's, too");
        assert!(panel["description"].as_str().unwrap().len() > 20, "{title}");
        assert!(panel["fieldConfig"]["defaults"]["unit"].is_string(), "{title}");

        for target in panel["targets"].as_array().unwrap() {
            assert_eq!(target["datasource"]["uid"], "${datasource}", "{title}");
            let expression = target["expr"].as_str().unwrap();
            assert!(expression.contains("$namespace"), "{title}");
            // An election spans clusters for as long as in `QuorateSplitBrain`.
            let ranges =
                expression.matches('[').count() - expression.matches("quorate:spans_clusters").count();
            assert_eq!(
                ranges,
                expression.matches("[$__rate_interval]").count(),
                "{title}: a range of its own"
            );
        }
    }
}

#[test]
fn panels_do_not_overlap() {
    let mut taken = BTreeSet::new();
    let dashboard = dashboard();
    for panel in dashboard["panels"].as_array().unwrap() {
        let side = |name: &str| panel["gridPos"][name].as_u64().unwrap();
        assert!(side("x") + side("w") <= 24, "{}", panel["title"]);
        for x in side("x")..side("x") + side("w") {
            for y in side("y")..side("y") + side("h") {
                assert!(taken.insert((x, y)), "{} lies on another", panel["title"]);
            }
        }
    }
}

#[test]
fn chart_ships_dashboard_config_map() {
    let all = objects(&rendered_with("helm-4", &values("in-the-box"), &[]));
    let map = object(&all, "ConfigMap", "-dashboard");
    let shipped: Value = serde_json::from_str(map["data"]["quorate.json"].as_str().unwrap()).unwrap();
    assert_eq!(shipped, dashboard());
    assert_eq!(map["metadata"]["labels"]["grafana_dashboard"], "1");
}

/// Grafana joins the columns by their labels, so all queries must have the same ones for a row.
#[test]
fn table_has_one_row_per_election() {
    let input = [
        ("set_size", "billing", "a", "", 1),
        ("set_size", "billing", "b", "", 1),
        ("set_led", "billing", "a", "", 1),
        ("set_led", "billing", "b", "", 0),
        ("leader_tenure_seconds", "billing", "a", "", 20),
        ("leader_tenure_seconds", "billing", "b", "", 0),
        ("work_state", "billing", "a", "ready", 0),
        ("work_state", "billing", "a", "starting", 1),
        ("work_state", "billing", "b", "stopping", 1),
        ("paused_until_timestamp_seconds", "billing", "a", "", 0),
        ("set_size", "mail", "c", "", 1),
        ("set_led", "mail", "c", "", 0),
        ("paused_until_timestamp_seconds", "mail", "c", "", 900),
    ]
    .map(|(name, election, pod, state, value)| {
        let series =
            format!(r#"quorate_{name}{{namespace="n",election="{election}",pod="{pod}",state="{state}"}}"#);
        json!({"series": series.replace(r#",state="""#, ""), "values": format!("{value}x2")})
    });

    let billing =
        |value: u32| json!({"labels": r#"{namespace="n",election="billing",pod="a"}"#, "value": value});
    let mail = |value: u32| json!({"labels": r#"{namespace="n",election="mail"}"#, "value": value});
    let columns = json!({
        "Leads": [billing(1), mail(0)], "Since": [billing(40_000)], "Work": [billing(3)],
        "Candidates": [billing(2), mail(1)], "Paused until": [mail(900_000)],
    });

    let dashboard = dashboard();
    let table = panels(&dashboard).into_iter().find(|panel| panel["type"] == "table").unwrap();
    let check = |target: &Value| {
        let field = format!("Value #{}", target["refId"].as_str().unwrap());
        let column = table["transformations"][1]["options"]["renameByName"][field].as_str().unwrap();
        let query = target["expr"].as_str().unwrap().replace("$namespace", ".*").replace("$election", ".*");
        json!({"expr": query, "eval_time": "1m", "exp_samples": columns[column]})
    };

    let checks: Vec<_> = table["targets"].as_array().unwrap().iter().map(check).collect();
    assert_eq!(checks.len(), 5);
    let cases = json!({"tests": [{"interval": "1m", "input_series": input, "promql_expr_test": checks}]});
    assert_cases(&cases.to_string(), &json!({"groups": []}));
}

/// The series of a candidate of `billing`, as two jobs scrape it.
fn scraped_twice(place: &str, pod: &str, leads: bool, sees_leader: bool) -> Vec<Value> {
    let leads = u8::from(leads);
    let sees_leader = u8::from(sees_leader);
    let samples = [
        ("set_size", "", 1),
        ("set_led", "", leads),
        ("set_leaderless", "", 1 - sees_leader),
        ("paused", "", 0),
        ("term", "", 7 * sees_leader),
        ("validity_remaining_seconds", "", 8 * leads),
        ("work_state", r#"state="starting","#, leads),
        ("revision_failed", "", 1 - sees_leader),
        ("quorum", "", 2),
        ("voter_up", r#"voter="a","#, 1),
        ("voter_up", r#"voter="b","#, sees_leader),
        ("voter_up", r#"voter="c","#, sees_leader),
    ];

    let scrape = |job| {
        samples.map(|(name, own, value)| {
            let series =
                format!(r#"quorate_{name}{{{own}{place},election="billing",pod="{pod}",job="{job}"}}"#);
            json!({"series": series, "values": format!("{value}x2")})
        })
    };
    ["monitor", "annotations"].map(scrape).concat()
}

/// Expects a value for each set of labels from a query of the first panel with this title.
fn panel_check(title: &str, query: usize, expected: &[(&str, i32)]) -> Value {
    let sample = |(labels, value): &(&str, i32)| json!({"labels": format!(r#"{{{labels},election="billing"}}"#), "value": value});
    json!({
        "expr": panel_query(title, query),
        "eval_time": "1m",
        "exp_samples": expected.iter().map(sample).collect::<Vec<_>>(),
    })
}

fn assert_panels(input: &[Vec<Value>], checks: &[Value]) {
    let case = json!({"interval": "1m", "input_series": input.concat(), "promql_expr_test": checks});
    assert_cases(&json!({"tests": [case]}).to_string(), &json!({"groups": []}));
}

const EAST: &str = r#"cluster="east",namespace="n""#;
const WEST: &str = r#"cluster="west",namespace="n""#;

#[test]
fn overview_separates_twins_and_counts_each_candidate_once() {
    for (down, healthy) in [(r#"namespace="production""#, r#"namespace="staging""#), (EAST, WEST)] {
        let input = [
            scraped_twice(down, "a", false, false),
            scraped_twice(healthy, "a", true, true),
            scraped_twice(healthy, "b", false, true),
        ];
        let leader = &format!(r#"{healthy},pod="a""#);
        let checks = [
            panel_check("Leaders", 0, &[(down, 0), (healthy, 1)]),
            panel_check("Leader", 0, &[(leader, 1)]),
            panel_check("Work not ready", 0, &[(down, 0), (healthy, 1)]),
            panel_check("Failed revision", 0, &[(down, 1), (healthy, 0)]),
            panel_check("Term", 0, &[(down, 0), (healthy, 7)]),
            panel_check("Validity left", 0, &[(down, 0), (healthy, 8)]),
            panel_check("Voters to spare", 0, &[(down, -1), (healthy, 1)]),
            // The columns "Leads" and "Candidates".
            panel_check("All elections", 0, &[(down, 0), (leader, 1)]),
            panel_check("All elections", 3, &[(down, 1), (leader, 2)]),
        ];
        assert_panels(&input, &checks);
    }
}

#[test]
fn overview_shows_passive_cluster_as_healthy() {
    assert_panels(
        &[scraped_twice(EAST, "a", true, true), scraped_twice(WEST, "a", false, true)],
        &[panel_check("Leaders", 0, &[(EAST, 1), (WEST, 1)]), panel_check("Validity left", 0, &[(EAST, 8)])],
    );
}

#[test]
fn overview_shows_two_leaders_of_election_that_spans_clusters() {
    let input = [EAST, WEST].map(|place| {
        let spans = format!(r#"quorate:spans_clusters{{{place},election="billing"}}"#);
        [scraped_twice(place, "a", true, true), vec![json!({"series": spans, "values": "1 stale"})]].concat()
    });
    assert_panels(&input, &[panel_check("Leaders", 0, &[(EAST, 1), (WEST, 1), (r#"namespace="n""#, 2)])]);
}

#[test]
fn overview_separates_twins_under_other_labels() {
    for [namespace, pod] in OTHER_SPELLINGS {
        let [down, healthy] = ["production", "staging"].map(|name| format!(r#"{namespace}="{name}""#));
        let input = [
            scraped_twice(&down, "a", false, false),
            scraped_twice(&healthy, "a", true, true),
            scraped_twice(&healthy, "b", false, true),
        ];
        let input = json!(input).to_string().replace(",pod=", &format!(",{pod}="));
        let leader = &format!(r#"{healthy},{pod}="a""#);
        let checks = [
            panel_check("Leaders", 0, &[(&down, 0), (&healthy, 1)]),
            panel_check("Leader", 0, &[(leader, 1)]),
            panel_check("All elections", 3, &[(&down, 1), (leader, 2)]),
        ];
        assert_panels(&serde_json::from_str::<Vec<_>>(&input).unwrap(), &checks);
    }
}

#[test]
fn overview_counts_leader_once_if_one_scrape_repeats_name_of_pod() {
    let place = r#"namespace="n""#;
    for label in ["pod_name", "kubernetes_pod_name"] {
        let repeating = format!(r#"{place},{label}="a""#);
        let input = [place, &repeating].map(|place| scraped_twice(place, "a", true, true));
        assert_panels(&input, &[panel_check("Leaders", 0, &[(place, 1)])]);
    }
}

/// The labels of two candidates in `production-N` and one in `staging-N`, for each set-up N. The first set-up has the
/// usual labels. In the last one, `namespace` overrules another label.
fn candidates_of_all_set_ups() -> Vec<[String; 3]> {
    let overruled = [r#"kubernetes_namespace="other",namespace"#, "pod"];
    let set_ups = [["namespace", "pod"]].into_iter().chain(OTHER_SPELLINGS).chain([overruled]);
    let candidates = |(index, [namespace, pod]): (usize, [&str; 2])| {
        [("production", "a"), ("production", "b"), ("staging", "a")]
            .map(|(stage, name)| format!(r#"{namespace}="{stage}-{index}",{pod}="{name}""#))
    };
    set_ups.enumerate().map(candidates).collect()
}

/// Every series rises, so that every query has a result.
#[test]
fn every_query_has_same_result_under_other_labels() {
    let all = expressions(&dashboard());
    let needed: BTreeSet<_> = all.iter().flat_map(|expression| series(expression)).collect();
    let of_set_and_shard =
        |name| ["", r#",shard="s""#].map(|shard| format!(r#"{name}{{election="orders"{shard}}}"#));
    let recorded: Vec<_> = recorded_series().into_iter().flat_map(of_set_and_shard).collect();
    let metrics = exported_metrics();
    let lines = metrics.lines().chain(recorded.iter().map(String::as_str));
    let samples = lines.filter_map(|line| line.rsplit_once('}')?.0.split_once('{'));
    let set_ups = candidates_of_all_set_ups();
    let mut input = Vec::new();
    for (name, own) in samples.filter(|(name, _)| needed.contains(*name)) {
        let series = |candidate| json!({"series": format!("{name}{{{candidate},{own}}}"), "values": "1+1x2"});
        input.extend(set_ups.iter().flatten().map(series));
    }

    let mut checks = Vec::new();
    for (expression, chosen) in
        all.iter().flat_map(|one| [(one, "production"), (one, "(production|staging)")])
    {
        let query = |set_up: usize| {
            let expression = expression.replace("$namespace", &format!("{chosen}-{set_up}"));
            expression.replace("$election", ".*").replace("$__rate_interval", "5m")
        };
        for set_up in 1..set_ups.len() {
            // The order of a sum changes its last digits.
            let is_same = |total| format!("abs({total}({}) - {total}({})) < 1e-6", query(set_up), query(0));
            let differs = format!("absent({} and {})", is_same("count"), is_same("sum"));
            checks.push(json!({"expr": differs, "eval_time": "1m", "exp_samples": []}));
        }
    }
    assert_panels(&[input], &checks);
}

#[test]
fn namespaces_can_be_chosen_under_all_labels() {
    let set_ups = candidates_of_all_set_ups();
    let series = |candidate| json!({"series": format!("quorate_set_size{{{candidate}}}"), "values": "1x2"});
    let sample = |name| json!({"labels": format!(r#"{{namespace="{name}"}}"#), "value": 1});
    let names =
        (0..set_ups.len()).flat_map(|index| [format!("production-{index}"), format!("staging-{index}")]);

    let dashboard = dashboard();
    let query = dashboard["templating"]["list"][1]["query"]["query"].as_str().unwrap();
    let query = query.strip_prefix("query_result").unwrap().replace("$__range", "1h");
    let check =
        json!({"expr": query, "eval_time": "30m", "exp_samples": names.map(sample).collect::<Vec<_>>()});
    assert_panels(&[set_ups.iter().flatten().map(series).collect()], &[check]);
}

#[test]
fn legends_and_columns_show_other_labels() {
    let dashboard = dashboard();
    for (usual, other) in
        OTHER_SPELLINGS.into_iter().flat_map(|labels| ["namespace", "pod"].into_iter().zip(labels))
    {
        for panel in panels(&dashboard) {
            let columns = &panel["transformations"][1]["options"]["renameByName"];
            assert_eq!(columns[usual], columns[other]);
            for target in panel["targets"].as_array().unwrap() {
                let shows = |label| target["legendFormat"].to_string().contains(&format!("{{{{{label}}}}}"));
                assert_eq!(shows(usual), shows(other), "{target}");
            }
        }
    }
}

/// Only the rules for hosts keep the label `job`. They count hosts that share `pod` and `instance`, and
/// ignore `cluster`.
#[test]
fn overview_shows_two_leaders_on_hosts_that_scrape_localhost() {
    let target = r#"job="quorate",namespace="n",election="billing""#;
    let host = |name| {
        let series = |metric| format!(r#"quorate_{metric}{{{target},pod="localhost:9797",host="{name}"}}"#);
        ["set_size", "set_led"].map(|metric| json!({"series": series(metric), "values": "1x2"})).to_vec()
    };
    let alert =
        json!({"series": format!(r#"ALERTS{{alertname="QuorateSplitBrain",{target}}}"#), "values": "1x2"});
    assert_panels(
        &[host("a"), host("b"), vec![alert]],
        &[panel_check("Leaders", 0, &[(r#"namespace="n""#, 2)])],
    );
}
