//! The names of the charts' helpers. Helm notices an undefined helper only when it reaches the `include`, and
//! `helm template` never reaches the branches that need a cluster.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use quorate_testkit::process::stdout_of;

use crate::harness::{chart, library_chart};

/// The helpers that a parent chart may call. They keep their names and arguments.
const PUBLIC_IN_CHART: [&str; 8] =
    ["name", "fullname", "labels", "selector", "serviceAccount", "election", "voterName", "injectorName"];
const PUBLIC_IN_LIBRARY: [&str; 18] = [
    "configMap",
    "prometheusRule",
    "essentialSeries",
    "rollout",
    "annotations",
    "container",
    "volumes",
    "localVolumes",
    "workerEnv",
    "workerMounts",
    "isOpenShift",
    "alias",
    "name",
    "fullname",
    "labels",
    "election",
    "socket",
    "statusFile",
];

/// The helpers that follow `keyword`, which is `define` or `include`, in a chart's templates. The names lack
/// the chart's prefix.
fn helpers_after(keyword: &str, chart: &Path) -> BTreeSet<String> {
    let prefix = format!("{keyword} \"{}.", chart.file_name().unwrap().to_str().unwrap());
    let mut grep = Command::new("grep");
    grep.args(["--recursive", "--only-matching", "--no-filename", &format!("{keyword} \"[^\"]*")]);
    let found = stdout_of(grep.arg(chart.join("templates")));
    let name = |line: &str| {
        line.strip_prefix(&prefix).unwrap_or_else(|| panic!("not the chart's prefix: {line}")).to_owned()
    };
    found.lines().map(name).collect()
}

#[test]
fn included_helpers_are_defined() {
    // Shared templates include these only for values that the other chart has: `mode: agent`, `bundledVoters`
    // and `injector`.
    let unreachable = [(chart(), vec!["socket"]), (library_chart(), vec!["bundledCapacity", "injectorName"])];
    for (chart, unreachable) in unreachable {
        let included = helpers_after("include", &chart);
        let defined = helpers_after("define", &chart);
        let undefined: Vec<_> = included.difference(&defined).collect();
        assert_eq!(undefined, unreachable, "{}", chart.display());
    }
}

#[test]
fn helpers_for_parent_charts_keep_their_names() {
    for (chart, public) in [(chart(), &PUBLIC_IN_CHART[..]), (library_chart(), &PUBLIC_IN_LIBRARY[..])] {
        let defined = helpers_after("define", &chart);
        for name in public {
            assert!(defined.contains(*name), "{} no longer defines {name}", chart.display());
        }
    }
}
