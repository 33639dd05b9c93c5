//! The dashboard: every query parses, every series exists, and it follows the conventions of provisioned dashboards.

use std::collections::BTreeSet;
use std::fs;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use super::alerts::{assert_cases, exported_series, recorded_series, series};
use super::harness::{chart, object, objects, rendered_with, tool, values};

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
            let ranges = expression.matches('[').count();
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
