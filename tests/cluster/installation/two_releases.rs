//! Two releases of the README's example in one namespace, with one name for their elections.

use std::time::Duration;

use quorate_testkit::candidate::throughout;
use quorate_testkit::process::outcome;

use super::documented::Terminal;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, name};

const RELEASES: [&str; 2] = ["billing", "mailer"];
/// Longer than the 10 s after which each leader looks for stale labels again.
const OBSERVATION: Duration = Duration::from_secs(15);

#[test]
fn two_releases_with_one_election_name_keep_their_services() {
    let namespace = TestNamespace::new("namesakes");
    let terminal = Terminal::new(&namespace);
    terminal.run("kubectl run client --image=busybox:1.36.1 -- sleep 3600");
    for release in RELEASES {
        terminal.run(&format!(
            "helm install {release} charts/quorate --values deploy/examples/worker-values.yaml --set election=orders"
        ));
    }
    let labelled = |release: &str| -> Vec<String> {
        let selector = format!("app.kubernetes.io/instance={release},quorate.dev/role=leader");
        namespace.pods(&selector).iter().map(name).collect()
    };
    let await_both_services = || {
        eventually("each Service leads to the leader of its release", TEST_TIMEOUT, || {
            RELEASES.into_iter().all(|release| {
                let request = format!(
                    "timeout 10 kubectl exec client -- wget -qO- http://{release}-quorate-leader:8080"
                );
                let page = outcome(terminal.command(&request).output().unwrap());
                page.is_ok_and(|page| labelled(release) == [page.trim()])
            })
        });
    };
    await_both_services();

    // A new term in one election must not reach the other.
    let untouched = labelled("mailer");
    terminal.run(&format!("kubectl delete pod {}", labelled("billing")[0]));
    await_both_services();
    throughout(OBSERVATION, || {
        assert_eq!(labelled("mailer"), untouched);
        assert_eq!(labelled("billing").len(), 1);
    });
}
