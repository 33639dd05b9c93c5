//! docs/kubernetes/webhook.md word for word: one release with the injector, for workloads in two other namespaces.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use quorate_testkit::manual::DocumentedOutput;
use quorate_testkit::registry::{Image, PASSWORD, Registry, RegistryOptions, USER};
use quorate_testkit::tunnel::Tunnel;
use serde_json::{Value, json};

use crate::harness::kubernetes::{
    TEST_TIMEOUT, TestNamespace, combined_output, eventually, kubectl, name, repo_root, stdout_of,
};
use crate::harness::local_cluster::LocalCluster;
use crate::harness::work_log::{WorkLog, await_old_pods_deleted};
use crate::installation::documented::Terminal;

const LABEL: &str = r#"{"spec": {"template": {"metadata": {"labels": {"quorate.dev/inject": "enabled"}}}}}"#;

/// A registry with a password that the nodes and the pods reach.
struct PrivateRegistry {
    tunnel: Tunnel,
    _registry: Registry,
}

impl PrivateRegistry {
    /// It has `shop:1`, a server that tells the name of its pod.
    fn start(local_cluster: &LocalCluster) -> Self {
        let options = RegistryOptions { has_password: true, ..RegistryOptions::default() };
        let registry = tokio::runtime::Runtime::new().unwrap().block_on(Registry::start(options));
        let line = r#"exec redis-server --protected-mode no --save "" --dir / --dbfilename "$HOSTNAME""#;
        let config = json!({"Entrypoint": ["sh", "-c"], "Cmd": [line], "Env": ["PATH=/bin"]});
        registry.push("shop:1", &Image { layers: vec![layer_with_redis()], ..Image::new(config) });
        let tunnel =
            local_cluster.tunnel_to_host(registry.host().rsplit(':').next().unwrap().parse().unwrap());

        let kubeconfig = std::path::PathBuf::from(local_cluster.kubeconfig());
        let folder = kubeconfig.with_file_name("registries").join(&tunnel.address);
        fs::create_dir_all(&folder).unwrap();
        fs::write(
            folder.join("hosts.toml"),
            format!("server = \"http://{0}\"\n[host.\"http://{0}\"]\n", tunnel.address),
        )
        .unwrap();
        Self { tunnel, _registry: registry }
    }
}

fn layer_with_redis() -> Vec<u8> {
    let read = |path: &str| {
        let archive = repo_root().join("target/cluster-images/redis.tar");
        Command::new("tar").arg("-xOf").arg(archive).arg(path).output().unwrap().stdout
    };
    let manifest: Value = serde_json::from_slice(&read("manifest.json")).unwrap();
    read(manifest[0]["Layers"][0].as_str().unwrap())
}

/// Removes what the release of this name has outside of its namespaces, however the test ends.
pub struct ClusterObjectsGuard(pub &'static str);

impl Drop for ClusterObjectsGuard {
    fn drop(&mut self) {
        let kinds = "mutatingwebhookconfigurations,validatingadmissionpolicybindings,validatingadmissionpolicies,\
                     clusterrolebindings,clusterroles";
        let selector =
            format!("--selector=app.kubernetes.io/instance={},app.kubernetes.io/component=injector", self.0);
        let _ = kubectl().args(["delete", kinds, &selector]).output();
    }
}

#[test]
#[ignore = "tier 3"]
fn webhook_guide_creates_singletons_in_two_namespaces() {
    let Some(local_cluster) = LocalCluster::or_skip("a registry for the nodes") else { return };
    let [release, billing, shop] = ["quorate", "billing", "shop"].map(TestNamespace::named);
    let _cluster_objects = ClusterObjectsGuard("leader");
    let terminal = Terminal::new(&billing).at_page("kubernetes/webhook.md");
    let registry = PrivateRegistry::start(&local_cluster);
    let work_log = WorkLog::start(&billing);
    terminal.run("kubectl label namespace quorate billing pod-security.kubernetes.io/enforce=restricted");
    terminal.run("kubectl create -f tests/cluster/manifests/billing.yaml");
    deploy_shop(&terminal, &shop, &registry);

    terminal.run_block("helm install");
    terminal.compare(&DocumentedOutput::on("kubernetes/webhook.md", "installed"), &release);
    terminal.run_block("patch deployment billing");
    terminal.compare(&DocumentedOutput::on("kubernetes/webhook.md", "status"), &billing);
    work_log.assert_old_pods_have_stopped_first();
    terminal.run(&format!("set -e; {}", terminal.block_with("revisionHistoryLimit")));
    assert!(terminal.refusal("kubectl rollout undo deployment/billing").contains("no rollout history"));
    work_log.clear();

    shop_is_refused_until_its_registry_can_be_read(&terminal, &shop, &registry);
    Terminal::new(&billing)
        .at_page("kubernetes/readiness-and-traffic.md")
        .run_block("traffic.serviceAccounts");
    let leader = await_requests_at_leader(&billing, &shop);
    terminal.run(
        "kubectl -n shop rollout restart deployment/shop && kubectl -n shop rollout status deployment/shop",
    );
    assert_ne!(await_requests_at_leader(&billing, &shop), leader);

    assert_migration_to_webhook_keeps_one_leader(&billing);
    assert_broken_release_stalls(&terminal, &billing, &work_log);
    work_log.assert_one_at_a_time();
    page_and_notes_list_all_elections(&terminal);
    terminal.compare(&DocumentedOutput::on("kubernetes/webhook.md", "all"), &billing);

    let mut without_values =
        terminal.command("helm upgrade leader charts/quorate -n quorate --set replicas=0");
    let refusal = combined_output(&without_values.output().unwrap());
    assert!(refusal.contains("would remove the injector"), "{refusal}");

    terminal.run("kubectl -n quorate scale deployment/leader-quorate-injector --replicas=0");
    eventually("no injector is left", TEST_TIMEOUT, || {
        release.get(&["pods", "--selector=app.kubernetes.io/component=injector"])["items"] == json!([])
    });
    only_unlabelled_pods_start(&terminal, &shop, "failed calling webhook", 3);
    terminal.run_block("helm uninstall");
    only_unlabelled_pods_start(&terminal, &shop, "no injector has given it a candidate", 4);
    terminal.run_block(r#""quorate.dev/inject": null"#);
    work_log.assert_one_pod_has_taken_over_without_a_term();
    terminal.run_block("delete validatingadmissionpolicybinding");
}

fn deploy_shop(terminal: &Terminal, shop: &TestNamespace, registry: &PrivateRegistry) {
    let host = &registry.tunnel.address;
    terminal.run(&format!(
        "kubectl -n shop create secret docker-registry registry-login --docker-server={host} --docker-username={USER} \
         --docker-password={PASSWORD}"
    ));
    shop.apply(&include_str!("../manifests/shop.yaml").replace("IMAGE", &format!("{host}/shop:1")));
}

fn await_refusal(terminal: &Terminal, cause: &str) {
    let line = terminal.block_with("FailedCreate").replace("-n billing", "-n shop");
    eventually(cause, TEST_TIMEOUT, || stdout_of(&mut terminal.command(&line)).contains(cause));
}

fn shop_is_refused_until_its_registry_can_be_read(
    terminal: &Terminal,
    shop: &TestNamespace,
    registry: &PrivateRegistry,
) {
    shop.kubectl_stdout(&["rollout", "status", "deployment/shop", "--timeout=3m"]);
    let label = format!("kubectl -n shop patch deployment/shop --patch '{LABEL}'");
    assert!(terminal.refusal(&label).contains("the running pods have no candidate"));
    terminal.run(&format!(
        "kubectl -n shop scale deployment/shop --replicas 0 && {label} \
         && kubectl -n shop wait pods --selector app=shop --for=delete --timeout 5m \
         && kubectl -n shop scale deployment/shop --replicas 2"
    ));
    await_refusal(terminal, "injector.registry.insecure");
    assert!(shop.pods("app=shop").is_empty());

    let insecure = format!("--set 'injector.registry.insecure={{{}}}'", registry.tunnel.address);
    terminal.run(&format!("{} {insecure}", terminal.block_with("pullSecrets").trim_end()));
}

/// Waits until twenty requests to the Service in a row reach the leader, and returns its name.
fn await_requests_at_leader(billing: &TestNamespace, shop: &TestNamespace) -> String {
    await_old_pods_deleted(shop, "app=shop");
    let requests = "for _ in {1..20}; do redis-cli -h shop.shop config get dbfilename || exit; done";
    let mut reached = BTreeSet::new();
    eventually("all requests reach the leader", TEST_TIMEOUT, || {
        let output = billing.kubectl(&["exec", "sink", "--", "bash", "-c", requests]).output().unwrap();
        reached = combined_output(&output)
            .lines()
            .filter(|line| *line != "dbfilename")
            .map(str::to_owned)
            .collect();
        output.status.success() && reached == shop.pods("quorate.dev/role=leader").iter().map(name).collect()
    });
    assert_eq!((reached.len(), shop.pods("app=shop").len()), (1, 2));
    reached.pop_first().unwrap()
}

fn assert_migration_to_webhook_keeps_one_leader(billing: &TestNamespace) {
    let terminal = Terminal::new(billing).at_page("reference/webhook.md");
    terminal.run(
        "sed 's/billing/reports/; s/rpush acts/rpush reports/; s/replicas: 3/replicas: 2/' tests/cluster/manifests/billing.yaml \
         | quorate inject --release leader | kubectl apply -f - && kubectl rollout status deployment/reports",
    );
    let work_log = WorkLog { namespace: billing, list: "reports" };
    let (term, _) = work_log.await_term_after(0);
    terminal.run_block("inject --remove");
    terminal.run("kubectl rollout status deployment/reports");
    await_old_pods_deleted(billing, "app=reports");
    let (_, leader) = work_log.await_term_after(term);
    assert_eq!(billing.get(&["pod", &leader])["metadata"]["labels"]["quorate.dev/inject"], "enabled");
    assert!(!billing.get(&["deployment/reports"])["spec"].to_string().contains("/opt/quorate"));
    work_log.assert_one_at_a_time();
}

fn assert_broken_release_stalls(terminal: &Terminal, billing: &TestNamespace, work_log: &WorkLog) {
    let good: Vec<String> = billing.pods("app=billing").iter().map(name).collect();
    let (term, _) = work_log.await_term_after(0);
    let broken = r#"--patch=[{"op": "replace", "path": "/spec/template/spec/containers/0/args", "value": ["exit 3"]}]"#;
    billing.kubectl_stdout(&["patch", "deployment/billing", "--type=json", broken]);
    eventually("the new pod has failed its trial", TEST_TIMEOUT, || {
        billing
            .pods("app=billing")
            .iter()
            .any(|pod| pod["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"] == 3)
    });
    assert!(good.contains(&work_log.await_term_after(term).1));
    assert!(
        !terminal
            .command("kubectl rollout status deployment/billing --timeout=10s")
            .status()
            .unwrap()
            .success()
    );
    let left: Vec<String> = billing.pods("app=billing").iter().map(name).collect();
    assert!(good.iter().all(|pod| left.contains(pod)), "{left:?}");
    terminal.run("kubectl rollout undo deployment/billing");
}

fn page_and_notes_list_all_elections(terminal: &Terminal) {
    let notes = terminal.run("helm get notes leader -n quorate");
    let of_notes = notes.split("\n\n").find(|block| block.contains("--overrides=")).unwrap();
    for listed in [terminal.run_block("status --all"), terminal.run(of_notes)] {
        for election in ["billing/deployment/billing", "billing/deployment/reports", "shop/deployment/shop"] {
            assert!(listed.contains(election), "{listed}");
        }
    }
}

/// Asks for more `replicas` of the shop than its two, and starts a pod without the label.
fn only_unlabelled_pods_start(terminal: &Terminal, shop: &TestNamespace, refusal: &str, replicas: u8) {
    shop.kubectl_stdout(&["scale", "deployment/shop", &format!("--replicas={replicas}")]);
    await_refusal(terminal, refusal);
    let plain = format!("plain-{replicas}");
    shop.kubectl_stdout(&[
        "run",
        &plain,
        "--image=quorate.test/redis:7.0",
        "--restart=Never",
        "--",
        "sleep",
        "0",
    ]);
    shop.kubectl_stdout(&["wait", "pod", &plain, "--for=jsonpath={.status.phase}=Succeeded", "--timeout=3m"]);
    assert_eq!(shop.pods("app=shop").len(), 2);
}
