//! The chart several times as a dependency of one release. All get the release's name, and so the same
//! default election name; with the same alias also the same object names.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::harness::{HELMS, chart, copy_dir, library_chart, object, objects, template};

const VOTERS: &str =
    "{voters: [{name: a, url: 'redis://a'}, {name: b, url: 'redis://b'}, {name: c, url: 'redis://c'}]}";

/// Writes a chart that has these dependencies, as `{name: …, alias: …}`.
fn write(folder: &Path, name: &str, dependencies: &str, values: &str, template: &str) {
    let description =
        format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\ndependencies: [{dependencies}]\n");
    fs::create_dir_all(folder.join("templates")).unwrap();
    fs::write(folder.join("Chart.yaml"), description).unwrap();
    fs::write(folder.join("values.yaml"), values).unwrap();
    fs::write(folder.join("templates/own.yaml"), template).unwrap();
}

/// A dependency on one of our charts.
fn dependency(chart: &Path, alias: &str) -> String {
    format!("{{name: {}, alias: {alias}, version: '>=0.5.0'}}", chart.file_name().unwrap().display())
}

/// A parent that has this chart twice, as `orders` and as `billing`.
fn parent(chart: &Path, template: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    copy_dir(chart, &folder.path().join("charts"));
    let dependencies = ["orders", "billing"].map(|alias| dependency(chart, alias)).join(", ");
    write(
        folder.path(),
        "parent",
        &dependencies,
        &format!("orders: {VOTERS}\nbilling: {VOTERS}\n"),
        template,
    );
    folder
}

/// A parent with the charts `orders` and `billing`, each of which has this chart as `quorate`.
fn grandparent(chart: &Path, template: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let children = ["orders", "billing"];
    let named = children.map(|name| format!("{{name: {name}, version: 1.0.0}}")).join(", ");
    write(folder.path(), "grandparent", &named, "", "");
    for child in children.map(|name| folder.path().join("charts").join(name)) {
        copy_dir(chart, &child.join("charts"));
        let name = child.file_name().unwrap().to_str().unwrap();
        write(&child, name, &dependency(chart, "quorate"), &format!("quorate: {VOTERS}\n"), template);
    }
    folder
}

/// Helm's error, or `None` if the chart renders.
fn render_error(helm: &str, parent: &TempDir, more: &str) -> Option<String> {
    template(helm, parent.path(), &["--set", more]).err()
}

#[test]
fn subcharts_sharing_default_election_are_rejected() {
    let both = "{{ include \"quorate-sidecar.configMap\" .Subcharts.orders }}\n---\n\
                {{ include \"quorate-sidecar.configMap\" .Subcharts.billing }}\n";
    for helm in HELMS {
        for (chart, template) in [(chart(), ""), (library_chart(), both)] {
            let parent = parent(&chart, template);
            let reported = render_error(helm, &parent, "").unwrap();
            for words in ["both elect space-release", "orders.election and billing.election"] {
                assert!(reported.contains(words), "{reported}");
            }
            assert!(!reported.contains("present name"), "{reported}");
            assert_eq!(render_error(helm, &parent, "orders.election=orders"), None, "{helm}");

            let other_voters =
                "billing.voters[0].name=x,billing.voters[0].url=redis://x,billing.allowSingleVoter=true";
            for apart in ["billing.keyPrefix=billing", other_voters] {
                let reported = render_error(helm, &parent, apart).unwrap();
                let (_, advice) = reported.split_once("keep their present name instead: set ").unwrap();
                let present = advice.split_whitespace().next().unwrap();
                assert!(present.ends_with(".election=space-release"), "{reported}");
                assert_eq!(render_error(helm, &parent, &format!("{apart},{present}")), None, "{helm}");
            }
        }
        // Without candidates it may be there for its voters alone.
        assert_eq!(render_error(helm, &parent(&chart(), ""), "orders.replicas=0"), None);
    }
}

#[test]
fn subcharts_with_colliding_object_names_are_rejected() {
    // Rendered twice, as for a checksum: a chart is not a sibling of itself.
    let own = "{{ include \"quorate-sidecar.configMap\" .Subcharts.quorate }}\n\
               {{- $_ := include \"quorate-sidecar.configMap\" .Subcharts.quorate }}\n";
    for helm in HELMS {
        for (chart, template) in [(chart(), ""), (library_chart(), own)] {
            let parent = grandparent(&chart, template);
            let name = if chart == library_chart() { "fullnameOverride" } else { "nameOverride" };
            for election in ["", "orders.quorate.election=orders"] {
                let reported = render_error(helm, &parent, election).unwrap();
                for words in ["both make the objects release-quorate", &format!("set quorate.{name}")] {
                    assert!(reported.contains(words), "{reported}");
                }
            }
            let apart = format!("orders.quorate.election=orders,orders.quorate.{name}=orders");
            assert_eq!(render_error(helm, &parent, &apart), None);
            // Helm 3 installs no object twice, and two of some have passwords that differ.
            let equal = "orders.quorate.election=shop,billing.quorate.election=shop";
            assert!(render_error(helm, &parent, equal).unwrap().contains("both make the objects"));
        }
    }
}

/// All names in an object but those of environment variables.
fn names(value: &Value) -> Vec<&str> {
    match value {
        Value::Array(all) => all.iter().flat_map(names).collect(),
        Value::Object(fields) => {
            let below = fields.iter().filter(|(key, _)| *key != "env").flat_map(|(_, value)| names(value));
            below.chain(fields.get("name").and_then(Value::as_str)).collect()
        }
        _ => Vec::new(),
    }
}

/// Helm takes capitals and underscores in an alias, Kubernetes takes none in names.
#[test]
fn camel_case_alias_gives_valid_names() {
    for (alias, name) in [("leaderOfOrders", "release-leader-of-orders"), ("orders_2", "release-orders-2")] {
        let scope = format!(".Subcharts.{alias}");
        let pod = format!(
            "{{{{ include \"quorate-sidecar.configMap\" {scope} }}}}\n---\nkind: Pod\nmetadata: {{name: worker}}\nspec:\n  \
             initContainers: {{{{- include \"quorate-sidecar.container\" {scope} | nindent 4 }}}}\n  \
             volumes: {{{{- include \"quorate-sidecar.volumes\" {scope} | nindent 4 }}}}\n"
        );
        for (chart, template_of_parent) in [(chart(), ""), (library_chart(), &pod)] {
            let folder = tempfile::tempdir().unwrap();
            copy_dir(&chart, &folder.path().join("charts"));
            let values = format!("{alias}: {VOTERS}\n");
            write(folder.path(), "parent", &dependency(&chart, alias), &values, template_of_parent);
            let all = objects(&template::<&str>("helm-4", folder.path(), &[]).unwrap());
            assert_eq!(object(&all, "ConfigMap", name)["metadata"]["name"], name);
            let is_valid =
                |name: &&str| name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
            let wrong: Vec<_> = all.iter().flat_map(names).filter(|name| !is_valid(name)).collect();
            assert!(wrong.is_empty(), "{wrong:?}");
        }
    }
}
