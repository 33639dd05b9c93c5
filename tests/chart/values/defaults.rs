//! The chart without values, and values that have no effect. `tests/cluster/installation/first_steps.rs`
//! installs it so.

use quorate_testkit::process::stdout_of;

use crate::harness::{BUNDLED_VOTERS, HELMS, chart, library_chart, rendered, tool};

#[test]
fn defaults_pass_lint_but_template_requires_voters() {
    for helm in HELMS {
        for chart in [chart(), library_chart()] {
            let output = tool(helm).args(["lint", "--strict"]).arg(&chart).output().unwrap();
            let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert_eq!(
                printed,
                format!("==> Linting {}\n\n1 chart(s) linted, 0 chart(s) failed\n", chart.display())
            );
        }
        // With the name that `lint` gives a release.
        let output = tool(helm).args(["template", "test-release"]).arg(chart()).output().unwrap();
        let refusal = String::from_utf8(output.stderr).unwrap();
        assert!(
            refusal.contains("set bundledVoters.enabled=true") && refusal.contains("cannot see the cluster"),
            "{refusal}"
        );
        assert!(
            refusal.contains("renderedOnly=true") && refusal.contains("bundledVoters.existingSecret"),
            "{refusal}"
        );

        let preview = refusal.lines().find_map(|line| line.strip_prefix("For a preview, add "));
        let flags: Vec<_> =
            preview.unwrap_or_else(|| panic!("{refusal}")).trim_end_matches('.').split(' ').collect();
        assert!(rendered(helm, &flags).contains("kind: StatefulSet"));
    }
}

#[test]
fn notes_warn_about_ineffective_values() {
    let warnings = |values: &str| {
        let install = ["install", "release", "--dry-run=client", "--set", values];
        let printed = stdout_of(tool("helm-4").args(install).args(BUNDLED_VOTERS).arg(chart()));
        let (_, notes) = printed.split_once("NOTES:").unwrap();
        notes.lines().filter(|line| line.contains("no effect")).collect::<Vec<_>>().join("\n")
    };
    for (values, remedy) in [
        ("replicas=0,readiness=leader", "the flag --readiness leader"),
        ("replicas=0,gates.podLabel.enabled=true", "the flag --traffic leader"),
        ("replicas=0,gates.events.enabled=true", "QUORATE_GATES_"),
        ("prometheusRule.enabled=true", "set podMonitor.enabled=true"),
        ("injector.registry.allowed={ghcr.io}", "set injector.enabled=true"),
    ] {
        let said = warnings(values);
        assert!(said.contains(remedy) && said.lines().count() == 1, "{values}: {said}");
    }
    for values in
        ["replicas=0", "readiness=leader", "prometheusRule.enabled=true,serviceMonitor.enabled=true"]
    {
        assert_eq!(warnings(values), "", "{values}");
    }
}
