//! What a new user does first: a release with the default voters, and the kustomization.

use quorate_testkit::process::outcome;
use serde_json::Value;

use super::documented::Terminal;
use super::readme::inject_billing;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually};
use crate::harness::watch::CANDIDATES;

#[test]
fn default_release_runs_one_worker_without_duplicate_voters() {
    let namespace = TestNamespace::new("first");
    let terminal = Terminal::new(&namespace);
    terminal.run_block("--set replicas=0 --wait");
    inject_billing(&terminal, &namespace);
    assert_eq!(namespace.pods(CANDIDATES).len(), 0, "the release has no idle candidates");

    let voters = || namespace.get(&["statefulset/leader-quorate-voter"])["spec"].clone();
    let installed: Value = voters();
    terminal.run("helm upgrade leader charts/quorate");
    assert_eq!(voters(), installed);
    terminal.run("helm upgrade leader charts/quorate --dry-run=server --set bundledVoters.replicas=5,bundledVoters.formerReplicas=3");
    let notes = terminal
        .run("helm upgrade leader charts/quorate --dry-run=server --set bundledVoters.existingSecret=own");
    assert!(notes.contains("replaces the Secret leader-quorate-voters with own"));

    let refusal = |line: &str| {
        let refusal = outcome(terminal.command(line).output().unwrap()).unwrap_err();
        assert!(refusal.contains("set bundledVoters.enabled=true"), "{refusal}");
        refusal
    };
    terminal.run("helm install own charts/quorate --values deploy/values/own-voters.yaml --set replicas=0");
    assert!(
        refusal("helm upgrade own charts/quorate --reset-values")
            .contains("the release has voters of your own")
    );
    terminal.run(
        "helm uninstall own && kubectl label pods --selector app=billing --overwrite quorate.dev/release=own",
    );
    assert!(
        refusal("helm install own charts/quorate").contains("still has the voters of an earlier release")
    );
}

#[test]
#[ignore = "tier 3"]
fn kustomize_instructions_elect_leader() {
    let namespace = TestNamespace::new("kustomized");
    let terminal = Terminal::new(&namespace).at_page("../deploy/README.md");
    terminal.run_block("--kustomize");
    let status = terminal.block_with("--kustomize").lines().last().unwrap().to_owned();
    eventually("one leads", TEST_TIMEOUT, || {
        outcome(terminal.command(&status).output().unwrap())
            .is_ok_and(|text| text.contains("\nleader     quorate-"))
    });
}
