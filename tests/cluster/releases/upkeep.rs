//! What happens to an installation later: another sync, a new password, a reinstallation. Each test begins with the released
//! chart under a leader, on the default voters and at the default ttl.

use quorate_testkit::candidate::{boot_time, since};
use quorate_testkit::process::outcome;

use super::rollouts::released_chart;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually};
use crate::harness::work_log::WorkLog;
use crate::installation::documented::Terminal;

/// The nodes share one machine with everything else.
const VALUES: &str = "--set replicas=0,timing.voterTimeout=2s,bundledVoters.readinessProbe.timeoutSeconds=10";
const VOTERS: &str = "app.kubernetes.io/component=voter";
const AWAIT_ROLLOUT: &str = "kubectl rollout status statefulset/leader-quorate-voter --timeout=12m";

fn start_work<'a>(terminal: &Terminal, namespace: &'a TestNamespace) -> WorkLog<'a> {
    let work_log = WorkLog::start(namespace);
    terminal
        .run("quorate inject --release leader --replicas 1 tests/cluster/manifests/billing.yaml | kubectl apply -f -");
    work_log.await_term_after(0);
    terminal.run(AWAIT_ROLLOUT);
    work_log
}

/// Changes the password by a command, and replaces the leader at once. No voter may restart.
fn change_password(terminal: &Terminal, work_log: &WorkLog<'_>, command: &str) {
    let password = || work_log.namespace.get(&["secret/leader-quorate-voters"])["data"]["password"].clone();
    let containers = || work_log.namespace.container_ids(VOTERS);
    let former_password = password();
    let former_containers = containers();
    let (term, pod) = work_log.await_term_after(0);
    terminal.run(command);
    assert!(password() != former_password, "the password has not changed");
    let begun = boot_time();
    work_log.namespace.kubectl_stdout(&["delete", "pod", &pod]);
    work_log.await_term_after(term);
    println!("measured: a pod with the new password works after {:.0?}", since(begun));
    eventually("all voters have the new password", TEST_TIMEOUT, || {
        let logs = work_log.namespace.kubectl_stdout(&["logs", "--selector", VOTERS]);
        logs.matches("quorate: loaded the passwords").count() == 3
    });
    terminal.run(AWAIT_ROLLOUT);
    assert_eq!(containers(), former_containers);
}

#[test]
#[ignore = "tier 3"]
fn gitops_sync_survives_regenerated_passwords() {
    let Some(released) = released_chart() else { return };
    let namespace = TestNamespace::new("synced");
    let terminal = Terminal::new(&namespace);
    let sync = |root: &str| {
        format!(
            "helm template leader {root}/charts/quorate --no-hooks {VALUES},bundledVoters.enabled=true | kubectl apply -f -"
        )
    };
    terminal.run(&sync(released.path().to_str().unwrap()));
    let work_log = start_work(&terminal, &namespace);
    let begun = boot_time();
    terminal.run(&sync("."));
    terminal.run(AWAIT_ROLLOUT);
    println!("measured: the sync from the released chart takes {:.0?}", since(begun));
    work_log.assert_first_term_continues();
    change_password(&terminal, &work_log, &sync("."));
}

#[test]
#[ignore = "tier 3"]
fn password_rotation_restarts_no_voter() {
    let Some(released) = released_chart() else { return };
    let namespace = TestNamespace::new("rotated");
    let terminal = Terminal::new(&namespace);
    terminal.run(&format!("helm install leader {}/charts/quorate {VALUES}", released.path().display()));
    let work_log = start_work(&terminal, &namespace);
    let upgrade = "helm upgrade leader charts/quorate --reuse-values --set bundledVoters.passwordRotation";
    let begun = boot_time();
    terminal.run(&format!("{upgrade}=1,bundledVoters.resources.limits.memory=192Mi && {AWAIT_ROLLOUT}"));
    println!("measured: the upgrade with a rotation takes {:.0?}", since(begun));
    work_log.assert_first_term_continues();
    let info = "REDISCLI_AUTH=$(cat $SECRETS/password) valkey-cli --user probe info memory";
    let memory = namespace.kubectl_stdout(&["exec", "leader-quorate-voter-0", "--", "sh", "-c", info]);
    assert!(memory.contains("maxmemory_human:128.00M"), "{memory}");
    change_password(&terminal, &work_log, &format!("{upgrade}=2"));
}

#[test]
#[ignore = "tier 3"]
fn manifests_of_last_release_run_with_present_image() {
    let Some(released) = released_chart() else { return };
    let namespace = TestNamespace::new("old-manifests");
    let terminal = Terminal::new(&namespace);
    let present = env!("CARGO_PKG_VERSION");
    terminal.run(&format!(
        "helm install leader {}/charts/quorate {VALUES} --set replicas=2,image.tag={present} --wait --timeout=5m",
        released.path().display()
    ));
    terminal.run("kubectl exec deploy/leader-quorate -- /quorate wait --timeout=3m");

    let work_log = WorkLog::start(&namespace);
    terminal.run(&format!(
        "$(scripts/released.sh) inject --release leader --image quorate:{present} tests/cluster/manifests/billing.yaml \
         | kubectl apply -f -"
    ));
    let await_rollout = "kubectl rollout status deployment/billing --timeout=5m";
    terminal.run(await_rollout);
    let (term, _) = work_log.await_term_after(0);
    terminal.run(&format!("kubectl rollout restart deployment/billing && {await_rollout}"));
    work_log.await_term_after(term);
    work_log.assert_one_at_a_time();
}

#[test]
#[ignore = "tier 3"]
fn reinstall_is_refused_until_old_voters_are_gone() {
    let Some(released) = released_chart() else { return };
    let namespace = TestNamespace::new("reinstalled");
    let terminal = Terminal::new(&namespace);
    terminal.run(&format!("helm install leader {}/charts/quorate {VALUES}", released.path().display()));
    let work_log = start_work(&terminal, &namespace);
    let (term, _) = work_log.await_term_after(0);
    terminal.run("helm uninstall leader --wait");
    let install = format!("helm install leader charts/quorate {VALUES}");
    let refusal = outcome(terminal.command(&install).output().unwrap()).unwrap_err();
    println!("{refusal}");
    let wait = refusal[refusal.find("kubectl ").unwrap()..].lines().next().unwrap();
    let begun = boot_time();
    // The command also succeeds once the voters are gone.
    terminal.run(&format!("{wait} && {wait}"));
    println!("measured: the old voters are gone after {:.0?}", since(begun));
    assert_eq!(namespace.kubectl_stdout(&["get", "pods", "--selector", VOTERS, "--output=name"]), "");
    let begun = boot_time();
    let notes = terminal.run(&format!("{install},bundledVoters.enabled=true"));
    assert!(notes.contains("An uninstall stops all singletons") && notes.contains(wait), "{notes}");
    work_log.await_term_after(term);
    println!("measured: the work runs {:.0?} after the installation", since(begun));
    work_log.assert_one_at_a_time();
}
