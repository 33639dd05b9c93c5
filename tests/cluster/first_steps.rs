//! What a new user does first: the README's example, and the kustomization.

use quorate_testkit::manual::DocumentedOutput;
use quorate_testkit::process::outcome;
use serde_json::Value;

use super::documented::Terminal;
use super::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready};
use super::watch::CANDIDATES;

#[test]
fn readme_example_runs_one_worker_without_duplicate_voters() {
    let namespace = TestNamespace::new("readme");
    let terminal = Terminal::new(&namespace);
    let shown = DocumentedOutput::on("../README.md", "singleton");
    // The nodes have Quorate's image already, and cannot pull that of the example. Theirs has no `date`.
    let (_, commands) = shown.commands().split_once('\n').unwrap();
    // The comparison repeats the last command, which may time out on a busy machine.
    let (commands, _) = commands.trim_end().rsplit_once('\n').unwrap();
    let commands =
        commands.replace("busybox", "quorate.test/redis:7.0").replace("while date", "while echo billed");
    terminal.run(&format!("set -e\n{commands}"));
    terminal.compare(&shown, &namespace);
    assert_eq!(namespace.pods("app=billing").iter().filter(|pod| is_ready(pod)).count(), 3);
    assert_eq!(namespace.pods(CANDIDATES).len(), 0, "the release has no idle candidates");
    let logs = || namespace.kubectl_stdout(&["logs", "--selector=app=billing", "--tail=-1"]);
    eventually("the work goes on", TEST_TIMEOUT, || {
        logs().lines().filter(|&line| line == "billed").count() > 2
    });
    assert!(!logs().contains("command ended"), "{}", logs());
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
