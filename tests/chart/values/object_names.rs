//! Where the objects go and what they are called: any namespace, and any name that Helm takes for a release.

use std::collections::BTreeSet;
use std::fs;

use quorate_testkit::process::stdout_of;
use serde_json::Value;

use crate::harness::{
    BUNDLED_VOTERS, chart, object, objects, render_with_bundled_voters, rendered_with, repo_root, tool,
    values,
};
use crate::library::sidecar::ParentChart;

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap()
}

/// Kubernetes labels the pods of a `StatefulSet` with its name, a dash and ten characters, and a label has at
/// most 63.
#[test]
fn long_release_names_give_valid_voter_pod_names() {
    let mut names = BTreeSet::new();
    for length in [38, 39, 40, 41, 53] {
        let release = "r".repeat(length);
        let all = objects(&stdout_of(
            tool("helm-4").args(["template", &release]).arg(chart()).args(BUNDLED_VOTERS),
        ));
        assert!(all.iter().all(|one| name(one).len() <= 63), "{length}");
        let full = format!("{release}-quorate");
        let full = &full[..full.len().min(49)];
        assert_eq!(name(object(&all, "Deployment", "")), full, "as it was released");
        let voters = object(&all, "StatefulSet", "");
        assert!(name(voters).len() <= 52 && names.insert(name(voters).to_owned()), "{}", name(voters));
        assert_eq!(name(voters) == format!("{full}-voter"), length == 38, "a name that fits stays");
        let host = format!("{}-2.{}:6379", name(voters), voters["spec"]["serviceName"].as_str().unwrap());
        for user in [voters, &object(&all, "ConfigMap", full)["data"]] {
            assert!(user.to_string().contains(&host), "{host} is not in {user}");
        }
    }
}

#[test]
fn every_object_sets_namespace() {
    let mut text = ParentChart::new("helm-4").rendered("helm-4", &["--set", "monitoring=true"]);
    for file in ["familiar-names", "in-the-box", "own-voters", "with-gates", "wrapped-work"] {
        text += &rendered_with("helm-4", &values(file), &[]);
    }
    for one in &objects(&text) {
        assert_eq!(one["metadata"]["namespace"], "space", "{} {}", one["kind"], name(one));
    }
}

/// Kustomize changes `metadata.namespace`, and no address.
#[test]
fn pods_find_bundled_voters_in_any_namespace() {
    let used = |more: &[&str]| {
        let all = render_with_bundled_voters("helm-4", more);
        all.iter().flat_map(|one| [&one["spec"], &one["data"]]).map(Value::to_string).collect::<String>()
    };
    assert!(!used(&[]).contains(".space"));
    // Such pods may lack the search domain of their namespace.
    assert!(used(&["--set", "dnsPolicy=None"]).contains("voters.space.svc:6379"));
    for file in fs::read_dir(repo_root().join("deploy/manifests")).unwrap() {
        let text = fs::read_to_string(file.unwrap().path()).unwrap();
        assert!(!text.contains(".svc"));
        assert!(objects(&text).iter().all(|one| one["metadata"]["namespace"].is_null()));
    }
}
