//! The practice workers of the two guides for Kubernetes, broken on purpose as the guides' last sections say.

use std::collections::BTreeSet;

use quorate_testkit::manual::{DocumentedOutput, blocks};
use quorate_testkit::process::outcome;

use super::documented::Terminal;
use super::readme::inject_billing;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, name};

/// The lines of a block that define shell functions, which the reader's shell keeps for later blocks.
fn functions_of(block: &str) -> String {
    block.lines().filter(|line| line.contains("() {")).flat_map(|line| [line, "\n"]).collect()
}

/// Repeats the last command before an example of output, until it prints that example.
fn compare(terminal: &Terminal, namespace: &TestNamespace, functions: &str, shown: &DocumentedOutput) {
    let script = format!("{functions}{}", shown.commands().lines().last().unwrap());
    shown.assert_eventually_matches(|| {
        let (Ok(printed) | Err(printed)) = outcome(terminal.command(&script).output().unwrap());
        printed.replace(&namespace.name, "default")
    });
}

/// The pods of which `kubectl logs --prefix` has printed a line with these words.
fn pods_that_logged(terminal: &Terminal, command: &str, words: &str) -> BTreeSet<String> {
    let logs = outcome(terminal.command(command).output().unwrap()).unwrap_or_default();
    let lines = logs.lines().filter(|line| line.contains(words));
    lines.filter_map(|line| line.split('/').nth(1)).map(str::to_owned).collect()
}

#[test]
#[ignore = "tier 3"]
fn singleton_of_guide_survives_deleted_leader_deleted_voter_and_broken_release() {
    let namespace = TestNamespace::new("broken");
    let terminal = Terminal::new(&namespace);
    terminal.run_block("--set replicas=0 --wait");
    inject_billing(&terminal, &namespace);

    let deletion = terminal.block_with("quorate_in_pod history");
    let functions = functions_of(&deletion);
    terminal.run(&format!("set -e\n{deletion}"));
    let logs = terminal.block_with("kubectl logs");
    eventually("a successor works", TEST_TIMEOUT, || pods_that_logged(&terminal, &logs, " UTC ").len() == 1);
    terminal.run("kubectl rollout status deployment/billing");

    let term = || terminal.run(&format!("{functions}quorate_in_pod status | grep '^term'"));
    let term_before = term();
    terminal.run(&format!("set -e\n{functions}{}", terminal.block_with("delete pod leader-quorate-voter-0")));
    terminal.run("kubectl rollout status statefulset/leader-quorate-voter");
    assert_eq!(term(), term_before);

    let broken = DocumentedOutput::on("kubernetes/install.md", "broken");
    terminal.run(broken.commands().lines().next().unwrap());
    compare(&terminal, &namespace, &functions, &broken);
    terminal.run("kubectl rollout undo deployment/billing && kubectl rollout status deployment/billing");
}

#[test]
#[ignore = "tier 3"]
fn gated_worker_of_guide_fails_over_after_deleted_leader_and_broken_worker() {
    let namespace = TestNamespace::new("mailer");
    let terminal = Terminal::new(&namespace).at_page("kubernetes/sidecar.md");
    terminal.run_block("--set replicas=0 --wait");

    let folder = tempfile::tempdir().unwrap();
    let manifest = folder.path().join("mailer.yaml");
    std::fs::write(&manifest, &blocks("kubernetes/sidecar.md", "yaml")[0]).unwrap();
    let injection = terminal.block_with("mailer.yaml").replace("mailer.yaml", manifest.to_str().unwrap());
    terminal.run(&format!("set -e\n{injection}"));
    terminal.compare(&DocumentedOutput::on("kubernetes/sidecar.md", "status"), &namespace);

    let logs = terminal.block_with("kubectl logs");
    let senders = || pods_that_logged(&terminal, &logs, "sent a mail");
    eventually("one worker sends", TEST_TIMEOUT, || senders().len() == 1);
    let first = senders().pop_first().unwrap();

    let deletion = terminal.block_with("kubectl delete pod");
    terminal.run(&format!("set -e\n{deletion}"));
    assert!(!namespace.pods("app=mailer").iter().any(|pod| name(pod) == first));
    eventually("a successor sends", TEST_TIMEOUT, || senders().len() == 1);
    terminal.run("kubectl rollout status deployment/mailer");
    let second = senders().pop_first().unwrap();

    let functions = functions_of(&deletion);
    let history = DocumentedOutput::on("kubernetes/sidecar.md", "history");
    terminal.run(&format!("set -e\n{functions}{}", history.commands()));
    compare(&terminal, &namespace, &functions, &history);
    terminal.run(&format!("kubectl delete pod {second}"));
    eventually("a third worker sends", TEST_TIMEOUT, || senders().len() == 1);
}
