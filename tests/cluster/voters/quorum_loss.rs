//! What `kubectl get pods` shows of a singleton whose voters are gone.

use quorate_testkit::candidate::{boot_time, since};

use crate::harness::kubernetes::{TEST_TIMEOUT, eventually, is_ready};
use crate::harness::work_log::WorkLog;
use crate::injection::injected::EXTERNAL_VOTER_FLAGS;
use crate::installation::documented::Terminal;
use crate::workloads::work::with_voters;

const BILLING: &str = "app=billing";

#[test]
#[ignore = "tier 3"]
fn pods_are_unready_without_voters_and_lead_again_after_their_return() {
    let namespace = with_voters("no-quorum");
    let terminal = Terminal::new(&namespace);
    let work_log = WorkLog::start(&namespace);
    terminal.run(&format!(
        "quorate inject {EXTERNAL_VOTER_FLAGS} tests/cluster/manifests/billing.yaml | kubectl apply -f -"
    ));
    let await_ready = |what: &str, count: usize| {
        eventually(what, TEST_TIMEOUT, || {
            let pods = namespace.pods(BILLING);
            pods.len() == 3 && pods.iter().filter(|pod| is_ready(pod)).count() == count
        });
    };
    await_ready("all pods are Ready", 3);
    let first_containers = namespace.container_ids(BILLING);

    // These voters are killed after a second. Bundled voters would wait for each other, and keep the leader.
    let begun = boot_time();
    terminal.run("kubectl scale statefulset/voter --replicas 0");
    await_ready("no pod is Ready", 0);
    println!("measured: the pods are unready {:.0?} after the end of the voters", since(begun));
    let (last_term, _) = work_log.await_term_after(0);

    let begun = boot_time();
    terminal.run("kubectl scale statefulset/voter --replicas 3");
    work_log.await_term_after(last_term);
    println!("measured: the work runs {:.0?} after the start of the voters", since(begun));
    await_ready("all pods are Ready again", 3);
    work_log.assert_one_at_a_time();
    assert_eq!(namespace.container_ids(BILLING), first_containers, "no container was restarted");
}
