//! What the chart decides from the cluster when Helm installs or upgrades the README's example.

use quorate_testkit::manual::page;

use super::rollouts::released_chart;
use crate::harness::example::{EndpointWatch, Example, UPGRADE};
use crate::harness::kubernetes::{TestNamespace, name};
use crate::harness::release::HELMS;

const REUSE: &str = "helm upgrade leader charts/quorate --reuse-values";

fn has_policy_for_worker(namespace: &TestNamespace) -> bool {
    let policies = namespace.get(&["networkpolicies"]);
    policies["items"].as_array().unwrap().iter().any(|policy| name(policy) == "leader-quorate")
}

#[test]
#[ignore = "tier 3"]
fn guards_refuse_forgotten_values_and_forgotten_confirmation() {
    for helm in HELMS {
        let namespace = TestNamespace::new("guards");
        let example = Example::install(&namespace, helm, &format!("{UPGRADE} --set replicas=1"));
        let run = |command: &str| example.terminal.run(&format!("{command} >/dev/null"));
        assert!(!has_policy_for_worker(&namespace));

        let without_values = "helm upgrade leader charts/quorate --set replicas=2";
        assert!(example.error(without_values).contains("would replace the worker"));
        run(&format!("{REUSE} --set replicas=0"));
        assert!(!has_policy_for_worker(&namespace));

        let confirmed = format!("{REUSE} --set votersChanged=iStoppedEverything");
        run(&format!("{confirmed} --set election=other"));
        run(REUSE);
        assert!(example.error(&format!("{REUSE} --set keyPrefix=shop")).contains("First clear it"));
        run(&format!(r#"{REUSE} --set votersChanged="""#));
        run(&format!("{confirmed} --set keyPrefix=shop"));

        run(&format!("{without_values},election=other,keyPrefix=shop"));
    }
}

#[test]
#[ignore = "tier 3"]
fn documented_fallback_routes_to_leader_for_namespace_admin() {
    let namespace = TestNamespace::new("no-role");
    let example =
        Example::install(&namespace, "helm-4", "kubectl create rolebinding a --clusterrole=admin --user=a");
    let install = format!("{UPGRADE} --kube-as-user=a");
    let guide = page("appendix/kubernetes.md");
    let refusal = "is attempting to grant RBAC permissions not currently held";
    assert!(example.error(&install).contains(refusal));

    let remedy = guide.lines().find(|row| row.contains(refusal)).unwrap();
    let flags = remedy.split('`').find(|code| code.starts_with("--set ")).unwrap();
    example.terminal.run(&format!("{install} {flags}"));
    let leader = example.await_rollout();
    let endpoints = EndpointWatch::start(&namespace);
    example.terminal.run(&format!("kubectl delete pod {leader}"));
    let successor = example.await_responder("a successor responds", |pod| pod != leader);
    assert_eq!(endpoints.pods_until(&successor), [leader, successor]);
}

fn assert_example_of_last_release_upgrades_and_rolls_back(helm: &str) {
    let Some(released) = released_chart() else { return };
    let namespace = TestNamespace::new("former");
    // That release's program for tests cannot label pods, so its chart and example run this one.
    let tag = env!("CARGO_PKG_VERSION");
    let install = format!(
        "git show $(scripts/released.sh --commit):deploy/examples/worker-values.yaml \
         | helm install leader {}/charts/quorate --values - --set image.tag={tag}",
        released.path().display()
    );
    let example = Example::install(&namespace, helm, &install);
    let mut leader = example.await_rollout();

    // The annotation replaces the pods even if both charts render the same template.
    let upgrade = format!("{UPGRADE} --set podAnnotations.release=next --wait");
    for command in [&upgrade, "helm rollback leader 1", &upgrade] {
        let endpoints = EndpointWatch::start(&namespace);
        example.terminal.run(command);
        let successor = example.await_rollout();
        // The watch fails if two pods get traffic at once.
        println!("measured: after {leader}, these got traffic: {:?}", endpoints.pods_until(&successor));
        assert!(!has_policy_for_worker(&namespace));
        leader = successor;
    }
}

#[test]
#[ignore = "tier 3"]
fn example_of_last_release_upgrades_and_rolls_back_under_helm_3() {
    assert_example_of_last_release_upgrades_and_rolls_back("helm-3");
}

#[test]
#[ignore = "tier 3"]
fn example_of_last_release_upgrades_and_rolls_back_under_helm_4() {
    assert_example_of_last_release_upgrades_and_rolls_back("helm-4");
}
