//! The README's sections about Kubernetes, and the guides' blocks that continue them, as they are printed.

use std::process::Command;

use quorate_testkit::manual::{DocumentedOutput, page};
use quorate_testkit::process::outcome;

use super::documented::Terminal;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready, name, stdout_of};
use crate::harness::prometheus::{self, CHURN, Prometheus};
use crate::harness::watch::{CANDIDATES, LEADER};

/// The first block, without the line that loads Quorate's image: the nodes have it already.
fn installation() -> String {
    DocumentedOutput::on("../README.md", "installed").commands().split_once('\n').unwrap().1.to_owned()
}

/// Somebody who pastes the README's blocks into one shell.
struct Reader<'a> {
    namespace: &'a TestNamespace,
    terminal: Terminal,
}

impl<'a> Reader<'a> {
    fn new(namespace: &'a TestNamespace, helm: &str) -> Self {
        Self { namespace, terminal: Terminal::with_helm(namespace, helm) }
    }

    /// A shell that runs a block.
    fn shell(&self, block: &str) -> Command {
        let mut shell = self.terminal.command(r#"timeout --verbose 5m bash -ec "$BLOCK""#);
        shell.env("BLOCK", block);
        shell
    }

    /// Runs a block, and returns its output.
    fn paste(&self, block: &str) -> String {
        let printed = stdout_of(&mut self.shell(block));
        println!("$ {block}\n{printed}");
        printed
    }

    /// Compares the list of pods, and returns the labelled one when its worker responds at the Service.
    fn await_serving_leader(&self, shown: &DocumentedOutput) -> String {
        shown.assert_eventually_matches(|| {
            let printed = self.terminal.run(shown.commands().lines().last().unwrap());
            // Names are random, and the README has the standbys last.
            let mut lines: Vec<&str> = printed.lines().collect();
            lines.sort_by_key(|line| {
                !line.trim_end().ends_with("ROLE") && !line.trim_end().ends_with(" leader")
            });
            lines.join("\n")
        });

        let request =
            "kubectl exec deploy/leader-quorate -c work -- wget -qO- http://leader-quorate-leader:8080";
        let mut leader = String::new();
        eventually("the Service leads to the only labelled pod", TEST_TIMEOUT, || {
            leader = self.namespace.pods(LEADER).iter().map(name).collect();
            outcome(self.terminal.command(request).output().unwrap()).is_ok_and(|page| page.trim() == leader)
        });
        leader
    }

    fn install_and_delete_leader(&self, installation: &str) {
        let printed = self.paste(installation);
        assert!(printed.matches(" 1/1 ").count() == 3, "the block waits for all pods");
        let installed = DocumentedOutput::on("../README.md", "installed");
        let first = self.await_serving_leader(&installed);

        self.paste(&format!("kubectl delete pod {first}"));
        assert_ne!(self.await_serving_leader(&installed), first);
    }

    fn turn_on_leader_readiness(&self) {
        let shown = DocumentedOutput::on("kubernetes/readiness-and-traffic.md", "leader-readiness");
        self.paste(shown.commands());
        self.await_serving_leader(&shown);
    }

    fn fire_churn_alert(&self, prometheus: &Prometheus) {
        prometheus.await_candidates(CANDIDATES);
        prometheus.await_rules();
        assert_eq!(prometheus.firing(CHURN), [""; 0]);

        let alert = DocumentedOutput::on("../README.md", "churn");
        self.paste(alert.commands());
        let election = format!("{}-leader", self.namespace.name);
        eventually("the alert fires", TEST_TIMEOUT, || prometheus.firing(CHURN) == [election.as_str()]);
        alert.assert_matches(
            &prometheus.alert_description(CHURN, &election).replace(&self.namespace.name, "default"),
        );

        let fired = prometheus.query("count_over_time(ALERTS%5B1h%5D)");
        for labels in fired.iter().map(|series| &series["metric"]) {
            assert!(
                labels["alertstate"] == "pending" || labels["severity"] != "critical",
                "a false page: {labels}"
            );
        }
    }
}

/// Runs the block with `quorate inject`, on the voters of the release `leader`.
pub fn inject_billing(terminal: &Terminal, namespace: &TestNamespace) {
    let shown = DocumentedOutput::on("kubernetes/install.md", "singleton");
    // The comparison repeats the last command, which may time out on a busy machine.
    let (commands, _) = shown.commands().trim_end().rsplit_once('\n').unwrap();
    terminal.run(&format!("set -e\n{commands}"));
    terminal.compare(&shown, namespace);
    assert_eq!(namespace.pods("app=billing").iter().filter(|pod| is_ready(pod)).count(), 3);

    let logs = || namespace.kubectl_stdout(&["logs", "--selector=app=billing", "--tail=-1"]);
    eventually("the work goes on", TEST_TIMEOUT, || logs().matches(" UTC ").count() > 2);
    assert!(!logs().contains("command ended"), "{}", logs());
}

fn assert_worker_fails_over_without_crds(helm: &str) {
    let namespace = TestNamespace::new(helm);
    let reader = Reader::new(&namespace, helm);
    reader.install_and_delete_leader(&installation());
    reader.turn_on_leader_readiness();

    // In the full run, other tests have installed the CRDs.
    let manifest = stdout_of(&mut reader.terminal.command("helm get manifest leader"));
    assert!(!manifest.contains("monitoring.coreos.com"));
}

#[test]
fn worker_fails_over_without_crds_under_helm_3() {
    assert_worker_fails_over_without_crds("helm-3");
}

#[test]
fn worker_fails_over_without_crds_under_helm_4() {
    assert_worker_fails_over_without_crds("helm-4");
}

#[test]
#[ignore = "tier 3"]
fn documented_limits_help_under_quota() {
    let namespace = TestNamespace::new("quota");
    let reader = Reader::new(&namespace, "helm-4");
    reader.paste("kubectl create quota limits --hard=limits.cpu=20,limits.memory=8Gi");
    reader.paste("kubectl wait quota/limits --for=jsonpath={.status.used} --timeout=3m");

    let impatient = installation().replace("rollout status", "rollout status --timeout=3s");
    outcome(reader.shell(&impatient).output().unwrap()).unwrap_err();
    eventually("the events name the quota", TEST_TIMEOUT, || {
        namespace.kubectl_stdout(&["get", "events"]).contains("failed quota")
    });
    assert!(namespace.pods("app.kubernetes.io/instance=leader").is_empty());

    let guide = page("appendix/kubernetes.md");
    let remedy = guide.lines().find(|row| row.contains("`failed quota`")).unwrap();
    let flags: Vec<&str> = remedy.split('`').filter(|code| code.starts_with("--set ")).collect();
    reader.paste(&installation().replace("# --set", &format!("{} #", flags.join(" "))));
    reader.await_serving_leader(&DocumentedOutput::on("../README.md", "installed"));
}

#[test]
#[ignore = "tier 3"]
fn churn_alert_fires_with_operator() {
    let namespace = TestNamespace::new("operator");
    prometheus::install_crds(&namespace);
    let reader = Reader::new(&namespace, "helm-4");
    reader.install_and_delete_leader(&installation().replace("# --set", "--set"));
    let prometheus = Prometheus::with_operator(&namespace);
    reader.fire_churn_alert(&prometheus);

    inject_billing(&reader.terminal, &namespace);
}

#[test]
#[ignore = "tier 3"]
fn churn_alert_fires_with_example_prometheus() {
    let namespace = TestNamespace::new("example");
    let reader = Reader::new(&namespace, "helm-4");
    reader.paste(&installation());
    reader.fire_churn_alert(&Prometheus::from_example(&namespace));
}
