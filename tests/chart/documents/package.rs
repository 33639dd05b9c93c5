//! The chart's own documents, and whether its package is reproducible.

use std::fs;
use std::process::Command;

use quorate_testkit::process::stdout_of;
use serde_json::{Value, json};

use crate::harness::{HELMS, chart, copy_dir, library_chart, repo_root, tool};

#[test]
fn readme_value_tables_are_up_to_date() {
    for chart in [chart(), library_chart()] {
        let folder = tempfile::tempdir().unwrap();
        let readme = folder.path().join("README.md");
        fs::copy(chart.join("README.md"), &readme).unwrap();
        let generator = ".tools/chart/node_modules/@bitnami/readme-generator-for-helm/bin/index.js";
        let mut command = Command::new("node");
        command.arg(repo_root().join(generator)).arg("--values").arg(chart.join("values.yaml"));
        stdout_of(command.arg("--readme").arg(&readme));
        let is_same =
            fs::read_to_string(&readme).unwrap() == fs::read_to_string(chart.join("README.md")).unwrap();
        assert!(is_same, "{}/README.md is not what values.yaml says: run make chart", chart.display());
    }
}

#[test]
fn shared_library_templates_are_up_to_date() {
    let folder = tempfile::tempdir().unwrap();
    let script = repo_root().join("scripts/share-templates.sh");
    stdout_of(Command::new(script).arg(folder.path()));
    let file = "templates/_shared.tpl";
    let is_same =
        fs::read(folder.path().join(file)).unwrap() == fs::read(library_chart().join(file)).unwrap();
    assert!(is_same, "charts/quorate-sidecar/{file} is not what charts/quorate says: run make chart");
}

#[test]
fn library_schema_is_up_to_date() {
    let written = stdout_of(tool("python").arg(repo_root().join("scripts/chart/library-schema.py")));
    let committed = fs::read_to_string(library_chart().join("values.schema.json")).unwrap();
    assert!(
        written.trim_end() == committed.trim_end(),
        "charts/quorate-sidecar/values.schema.json is out of date: edit scripts/chart/library-schema.json, not \
         that file, and run make chart"
    );
}

#[test]
fn static_manifests_are_up_to_date() {
    let folder = tempfile::tempdir().unwrap();
    let script = repo_root().join("scripts/render-manifests.sh");
    stdout_of(Command::new(script).arg(folder.path()));
    let mut names: Vec<_> =
        fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, ["in-the-box.yaml", "own-voters.yaml"]);
    for name in names {
        let read = |folder: &std::path::Path| fs::read_to_string(folder.join(&name)).unwrap();
        let is_same = read(folder.path()) == read(&repo_root().join("deploy/manifests"));
        assert!(is_same, "deploy/manifests/{} is not what the chart renders: run make chart", name.display());
    }
}

/// A key that has no place in the schema would be refused, one that is in the schema alone would be
/// undocumented. A removed value is in the schema alone, which accepts only its empty default.
#[test]
fn schema_and_values_have_same_keys() {
    fn compare(path: &str, values: &Value, schema: &Value) {
        let Some(values) = values.as_object() else { return };
        let Some(properties) = schema["properties"].as_object() else { return };
        let mut own: Vec<_> = values.keys().collect();
        let mut known: Vec<_> =
            properties.keys().filter(|key| properties[*key]["enum"] != json!([""])).collect();
        own.sort();
        known.sort();
        assert_eq!(own, known, "{path}");
        for (key, value) in
            values.iter().filter(|(_, value)| value.as_object().is_some_and(|value| !value.is_empty()))
        {
            compare(&format!("{path}.{key}"), value, &properties[key]);
        }
    }
    for chart in [chart(), library_chart()] {
        let values: Value =
            serde_yaml::from_str(&fs::read_to_string(chart.join("values.yaml")).unwrap()).unwrap();
        let schema: Value =
            serde_json::from_str(&fs::read_to_string(chart.join("values.schema.json")).unwrap()).unwrap();
        compare(&chart.display().to_string(), &values, &schema);
    }
}

#[test]
fn app_version_matches_crate_version() {
    for chart in [chart(), library_chart()] {
        let text = fs::read_to_string(chart.join("Chart.yaml")).unwrap();
        let chart: Value = serde_yaml::from_str(&text).unwrap();
        assert_eq!(chart["appVersion"], env!("CARGO_PKG_VERSION"));
    }
}

#[test]
fn chart_package_contains_expected_files() {
    for helm in HELMS {
        let folder = tempfile::tempdir().unwrap();
        stdout_of(tool(helm).arg("package").arg(chart()).arg("--destination").arg(folder.path()));
        let archive = fs::read_dir(folder.path()).unwrap().next().unwrap().unwrap().path();
        let names = stdout_of(Command::new("tar").arg("-tzf").arg(&archive));
        for wanted in [
            "values.schema.json",
            "README.md",
            "files/alerts.yaml",
            "files/dashboard.json",
            "files/voter-start.sh",
        ] {
            assert!(names.contains(&format!("quorate/{wanted}\n")), "{helm}: {names}");
        }
        assert!(!names.contains("/ci/"), "{helm}: {names}");
    }
}

/// Helm 4 writes the times of the files into the archive, Helm 3 the time of day.
#[test]
fn chart_package_is_reproducible() {
    for chart in [chart(), library_chart()] {
        let packaged = || {
            let folder = tempfile::tempdir().unwrap();
            copy_dir(&chart, folder.path());
            let copy = folder.path().join(chart.file_name().unwrap());
            let find = ["-exec", "touch", "--date=@1700000000", "{}", "+"];
            stdout_of(Command::new("find").arg(&copy).args(find));
            stdout_of(tool("helm-4").arg("package").arg(&copy).arg("-d").arg(folder.path()));
            let name = copy.file_name().unwrap().to_str().unwrap();
            fs::read(folder.path().join(format!("{name}-{}.tgz", env!("CARGO_PKG_VERSION")))).unwrap()
        };
        assert!(packaged() == packaged(), "{}", chart.display());
    }
}

/// A package has neither the repository's pages nor the other chart.
#[test]
fn readme_links_work_inside_package() {
    for chart in [chart(), library_chart()] {
        let readme = fs::read_to_string(chart.join("README.md")).unwrap();
        for target in readme.split("](").skip(1).map(|rest| rest.split([')', '#']).next().unwrap()) {
            let is_packaged = !target.contains("..") && chart.join(target).exists();
            assert!(is_packaged || target.starts_with("https://"), "{}: {target}", chart.display());
        }
        for heading in ["Prerequisites", "Upgrade", "Uninstall"] {
            assert!(readme.contains(&format!("\n## {heading}\n")), "{}: {heading}", chart.display());
        }
    }
}
