//! Commands that miss `quorate inject`, with and without the workload policy. The sink shows how many pods work.

use crate::harness::billing_chart::BillingChart;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually};
use crate::harness::release::HELMS;
use crate::harness::work_log::{WorkLog, await_old_pods_deleted};
use crate::installation::documented::Terminal;

const REMOVAL: &str = "removes Quorate's candidate";
const UNDO: &str = "kubectl rollout undo deployment/billing --to-revision=1";

/// A team that deploys `billing` by the guide's pipeline.
struct Team<'a> {
    namespace: &'a TestNamespace,
    chart: BillingChart,
    work_log: WorkLog<'a>,
    uses_helm: bool,
    traffic: &'a str,
}

impl<'a> Team<'a> {
    /// Begins with one pod that has no candidate. `tool` is kubectl or a Helm.
    fn new(namespace: &'a TestNamespace, tool: &str, traffic: &'a str) -> Self {
        let uses_helm = HELMS.contains(&tool);
        let chart = BillingChart::new(namespace, if uses_helm { tool } else { "helm-4" });
        let team = Self { namespace, chart, work_log: WorkLog::start(namespace), uses_helm, traffic };
        team.run(&team.slip());
        team.assert_pods_and_workers(1, 1);
        team
    }

    fn run(&self, line: &str) {
        self.chart.terminal.run(line);
    }

    fn pipeline(&self, replicas: u16) -> String {
        if self.uses_helm {
            self.chart.upgrade(replicas, self.traffic)
        } else {
            self.chart.apply(replicas, self.traffic)
        }
    }

    fn slip(&self) -> String {
        if self.uses_helm { self.chart.plain_upgrade() } else { self.chart.plain_apply() }
    }

    fn await_no_pods(&self) {
        self.run("kubectl wait pods --selector app=billing --for=delete --timeout 5m");
    }

    /// Stops the pods, and starts three with a candidate.
    fn make_singleton(&self) {
        self.run(&self.pipeline(0));
        self.await_no_pods();
        self.run(&self.pipeline(3));
        self.assert_pods_and_workers(3, 1);
    }

    #[track_caller]
    fn assert_pods_and_workers(&self, pods: usize, workers: usize) {
        self.run("kubectl rollout status deployment/billing --timeout 5m");
        await_old_pods_deleted(self.namespace, "app=billing");
        let found = (self.namespace.pods("app=billing").len(), self.work_log.count_workers());
        println!("measured: pods and workers {found:?}");
        assert_eq!(found, (pods, workers));
    }

    fn selects_leader(&self) -> bool {
        self.namespace.get(&["service/billing"])["spec"]["selector"]["quorate.dev/role"] == "leader"
    }

    fn slip_with_policy(&self) {
        assert!(
            self.chart.terminal.refusal(&self.pipeline(3)).contains("the running pods have no candidate")
        );
        self.assert_pods_and_workers(1, 1);
        self.make_singleton();

        let mut slips = vec![self.slip(), UNDO.to_owned()];
        if self.uses_helm {
            slips.extend(["helm rollback billing 1".to_owned(), format!("{} --atomic", self.slip())]);
        }
        let containers = self.namespace.container_ids("app=billing");
        for slip in slips {
            assert!(self.chart.terminal.refusal(&slip).contains(REMOVAL));
            self.assert_pods_and_workers(3, 1);
            println!("measured: the Service selects the leader: {}", self.selects_leader());
            self.run(&self.pipeline(3));
            assert_eq!(self.selects_leader(), self.traffic == "leader");
        }
        assert_eq!(self.namespace.container_ids("app=billing"), containers);
    }

    fn remove_candidate_in_one_update_to_zero(&self) {
        self.chart.write(|deployment| deployment["spec"]["replicas"] = 0.into());
        self.run(&self.slip());
        self.await_no_pods();
        self.chart.write(|_| {});
        self.run(&self.slip());
        self.assert_pods_and_workers(1, 1);
    }

    fn slip_without_policy(&self) {
        self.run("helm upgrade leader charts/quorate --reuse-values --set workloadPolicy.enabled=false");
        self.make_singleton();
        self.run(&self.slip());
        self.assert_pods_and_workers(1, 1);

        // A rollback by kubectl keeps the three replicas, which is why the guide deletes the old revisions.
        self.make_singleton();
        self.run("kubectl rollout undo deployment/billing");
        self.assert_pods_and_workers(3, 3);
    }
}

fn assert_slips_leave_one_worker(tool: &str, traffic: &str) {
    let namespace = TestNamespace::new("slips");
    let team = Team::new(&namespace, tool, traffic);
    team.slip_with_policy();
    team.remove_candidate_in_one_update_to_zero();
    team.slip_without_policy();
}

#[test]
#[ignore = "tier 3"]
fn slips_under_helm_3_leave_one_worker() {
    assert_slips_leave_one_worker("helm-3", "all");
}

#[test]
#[ignore = "tier 3"]
fn slips_under_helm_3_with_leader_traffic_leave_one_worker() {
    assert_slips_leave_one_worker("helm-3", "leader");
}

#[test]
#[ignore = "tier 3"]
fn slips_under_helm_4_leave_one_worker() {
    assert_slips_leave_one_worker("helm-4", "all");
}

#[test]
#[ignore = "tier 3"]
fn slips_under_helm_4_with_leader_traffic_leave_one_worker() {
    assert_slips_leave_one_worker("helm-4", "leader");
}

#[test]
#[ignore = "tier 3"]
fn slips_under_kubectl_with_leader_traffic_leave_one_worker() {
    assert_slips_leave_one_worker("kubectl", "leader");
}

#[test]
#[ignore = "tier 3"]
fn policy_lets_chart_change_to_mode_exec_and_ends_with_release() {
    let namespace = TestNamespace::new("to-exec");
    let terminal = Terminal::new(&namespace);
    let work_log = WorkLog::start(&namespace);
    terminal.run("helm install leader charts/quorate --set workloadPolicy.enabled=true,election=work --wait");
    terminal.run(
        "sed '/^voters:/d; /name: [abc], url/d; /^timing:/d; s/ -r -1 -i 0.01//; s/; done/; sleep 0.1; done/' \
            tests/cluster/manifests/wrapped.yaml \
         | helm upgrade leader charts/quorate --reuse-values --values - --wait",
    );
    assert_eq!(work_log.count_workers(), 1);

    let policies =
        || terminal.run("kubectl get validatingadmissionpolicies -o name").contains(&namespace.name);
    assert!(policies());
    terminal.run("helm uninstall leader");
    eventually("the policy is gone", TEST_TIMEOUT, || !policies());
}
