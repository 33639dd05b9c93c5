//! Names of elections that are not DNS labels: always rendered as text, with the same object names as in the
//! binary.

use std::fs;

use quorate_redis::object_name;
use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use crate::harness::{
    BUNDLED_VOTERS, HELMS, chart, object, objects, rendered_with, template, tool, validate,
};
use crate::manifests::configuration::assert_config_accepted;

const NAMES: [&str; 8] = [
    "orders-writer",
    "my_resource_lock",
    "invoice:42",
    "Заказ 7",
    "null",
    r#"a "b" \c 'd' #1 : $churn $election {{ .Release.Name }} {} * 100%"#,
    "-",
    "0123456789-0123456789-0123456789-0123456789-0123456789-0123456789-0123456789",
];

#[test]
fn election_names_are_quoted_and_encoded() {
    let folder = tempfile::tempdir().unwrap();
    let values = folder.path().join("values.yaml");
    let rules = folder.path().join("rules.yaml");
    let mut rendered = Vec::new();

    for (helm, name) in HELMS.into_iter().flat_map(|helm| NAMES.map(|name| (helm, name))) {
        let given = json!({"election": name, "bundledVoters": {"enabled": true},
            "gates": {"leaseMirror": {"enabled": true}}, "prometheusRule": {"enabled": true}});
        fs::write(&values, given.to_string()).unwrap();
        let text = rendered_with(helm, &values, &[]);
        let all = objects(&text);
        rendered.push(text);

        let map = all.iter().find(|one| one["data"]["quorate.yaml"].is_string()).unwrap();
        let text = map["data"]["quorate.yaml"].as_str().unwrap();
        assert_config_accepted(name, text);
        let configuration: Value = serde_yaml::from_str(text).unwrap();
        assert_eq!(configuration["election"], name);
        let lease = &configuration["gates"]["leaseMirror"]["name"];
        assert_eq!(*lease, *object_name(name));
        let rights = object(&all, "Role", "")["rules"].as_array().unwrap();
        assert!(rights.iter().any(|right| right["resourceNames"] == json!([lease])), "{rights:?}");

        let spec = &object(&all, "PrometheusRule", "")["spec"];
        let matcher = format!("election={}", json!(name));
        for rule in spec["groups"][0]["rules"].as_array().unwrap() {
            assert!(rule["expr"].as_str().unwrap().contains(&matcher), "{rule}");
        }
        fs::write(&rules, spec.to_string()).unwrap();
        stdout_of(tool("promtool").args(["check", "rules"]).arg(&rules));
    }

    validate(&rendered[..NAMES.len()].concat(), &["PrometheusRule"]).unwrap();
}

/// Labels are text, and YAML reads these as something else.
#[test]
fn boolean_and_numeric_release_names_stay_strings() {
    for (helm, release) in [(HELMS[0], "off"), (HELMS[1], "2024")] {
        let text = stdout_of(tool(helm).args(["template", release]).arg(chart()).args(BUNDLED_VOTERS));
        validate(&text, &[]).unwrap();
        let is_text = |one: &Value| one["metadata"]["labels"]["app.kubernetes.io/instance"] == release;
        assert!(objects(&text).iter().all(is_text), "{text}");
    }
}

#[test]
fn invalid_election_names_are_rejected_at_render() {
    let long = "я".repeat(101);
    for (name, expected) in [
        (long.as_str(), "longer than 200 bytes: set election"),
        (" a", "must not begin or end with a space"),
        ("a\nb", r#"election is "a\nb" and must be one line"#),
        ("a\u{a0}b", r#"election is "a\u00a0b" and must be one line"#),
        ("a\u{200b}b", r#"election is "a\u200bb" and must be one line"#),
        ("a\u{fe0f}", r#"election is "a\ufe0f" and has an invisible character"#),
    ] {
        assert!(quorate_redis::check_election(name).is_err());
        for helm in HELMS {
            let set = format!("election={}", json!(name));
            let arguments = [BUNDLED_VOTERS[0], BUNDLED_VOTERS[1], "--set-json", &set];
            let error = template(helm, &chart(), &arguments).unwrap_err();
            assert!(error.contains(expected), "{name:?}: {error}");
        }
    }
}
