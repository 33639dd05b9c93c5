//! Generates the parts of the manual that come from the alerting rules and the `OpenAPI` file.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate_testkit::manual::{page, sync_parts};
use serde_json::Value;

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

#[test]
fn every_alert_has_runbook_heading_and_link() {
    let file: Value = serde_yaml::from_str(include_str!("../../charts/quorate/files/alerts.yaml")).unwrap();
    let rules =
        file["groups"].as_array().unwrap().iter().flat_map(|group| group["rules"].as_array().unwrap());
    let mut parts = BTreeMap::new();
    for rule in rules {
        let Some(name) = rule["alert"].as_str() else { continue };
        let summary = text(&rule["annotations"]["summary"]);
        let severity = text(&rule["labels"]["severity"]);
        let wait = rule["for"].as_str().map_or_default(|wait| format!(", `for: {wait}`"));
        let part = parts.entry(name).or_insert_with(|| format!("## {name}\n"));
        writeln!(part, "\n**{summary}** `severity: {severity}`{wait}").unwrap();
    }
    sync_parts("reference/alerts.md", parts);
}

/// tests/processes/reporting/openapi.rs shows that the file has every route of the program.
#[test]
fn reference_lists_every_http_route() {
    let file: Value = serde_yaml::from_str(&page("openapi.yaml")).unwrap();
    let mut rows = BTreeMap::new();
    for (path, methods) in file["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            let resolve = |one| match Value::get(one, "$ref") {
                Some(reference) => file.pointer(&text(reference)[1..]).unwrap(),
                None => one,
            };
            let parameters = operation["parameters"].as_array().into_iter().flatten().map(resolve);
            let query = parameters.filter(|one| one["in"] == "query");
            let query: Vec<String> = query.map(|one| format!("`{}`", text(&one["name"]))).collect();
            let codes: Vec<String> = operation["responses"].as_object().unwrap().keys().cloned().collect();
            let route = format!("`{} {path}`", method.to_uppercase());
            let cells = [route.as_str(), text(&operation["summary"]), &query.join(", "), &codes.join(", ")]
                .join(" | ");
            rows.insert((text(&operation["tags"][0]), path, method), format!("| {cells} |\n"));
        }
    }
    let mut table = "| route | purpose | query parameters | status codes |\n|---|---|---|---|\n".to_owned();
    table.extend(rows.into_values());
    sync_parts("reference/http-api.md", [("routes", table)].into());
}
