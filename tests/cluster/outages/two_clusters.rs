//! docs/kubernetes/two-clusters.md on two real clusters. `make test-cluster TESTS=drill` runs both drills.

mod journal;
mod network;
mod sites;

use std::thread::{scope, sleep};
use std::time::Duration;

use quorate_testkit::manual::DocumentedOutput;

use self::journal::Journal;
use self::sites::{CLUSTERS, Sites};
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, name};
use crate::harness::work_log::await_old_pods_deleted;
use crate::traffic::publishers::leader_endpoints;

/// Two and a half ttls: a leader that could not renew would have been replaced.
const FAULT_DURATION: Duration = Duration::from_secs(25);

const TO_WEST: [&str; 2] = ["east", "west"];
const TO_EAST: [&str; 2] = ["west", "east"];

#[test]
#[ignore = "tier 3"]
fn short_drill_moves_work_on_switchover_and_partition() {
    let Some(sites) = Sites::or_skip() else { return };
    // These are separate elections, and each mostly waits.
    let ledger = scope(|scope| {
        scope.spawn(|| label_the_operator(&sites));
        scope.spawn(|| start_report_in_west_first(&sites));
        deploy(&sites)
    });
    ledger.assert_moves("switchover", TO_WEST, || switch_over(&sites, "ledger", "west"));
    ledger.assert_moves("switchover back", TO_EAST, || switch_over(&sites, "ledger", "east"));
    assert_report_ran_once(&sites);
    lose_east(&sites, &ledger);
}

#[test]
#[ignore = "tier 3"]
fn whole_drill_never_overlaps_work() {
    let Some(mut sites) = Sites::or_skip() else { return };
    let ledger = deploy(&sites);
    sites.run_block("report.yaml");
    label_the_operator(&sites);
    switch_over_and_back(&sites, &ledger);
    release(&sites, &ledger);

    install_candidates_with_a_service(&sites);
    await_endpoints(&sites, [1, 0]);
    await_standbys_elsewhere(&sites.billing[0], 2);
    lose_east(&sites, &ledger);
    await_standbys_elsewhere(&sites.billing[1], 0);
    await_endpoints(&sites, [0, 1]);
    ledger.assert_moves("failback", TO_EAST, || sites.network.repair());
    assert_operator_moves(&sites.billing[1], &sites.billing[0]);
    await_endpoints(&sites, [1, 0]);
    sites.run_block("--voters-back");

    ledger.assert_stays("link cut", "east", || {
        sites.network.cut_link();
        schedule_one_report(&sites);
        sleep(FAULT_DURATION);
        assert_one_voter_is_missing(&sites);
        assert_report_ran_once(&sites);
        sites.network.repair();
        sites.run_block("--voters-back");
    });
    ledger.assert_stays("third voter stopped", "east", || {
        sites.stop_third_voter();
        sleep(FAULT_DURATION);
        assert_one_voter_is_missing(&sites);
        sites.start_third_voter();
        sites.run_block("--voters-back");
    });
    ledger.assert_stays("certificates renewed", "east", || renew_certificates(&sites));
    ledger.assert_stays("voters deleted together", "east", || delete_both_voters(&sites));
    ledger.assert_stays("API server stopped", "east", || stop_api_server(&sites));
}

fn deploy(sites: &Sites) -> Journal {
    let status = DocumentedOutput::on("kubernetes/two-clusters.md", "status");
    let (deployment, query) = status.commands().trim().rsplit_once('\n').unwrap();
    sites.run(deployment);
    status.assert_eventually_matches(|| sites.attempt(query).unwrap_or_else(|error| error));
    sites.journal("ledger")
}

fn switch_over(sites: &Sites, app: &str, cluster: &str) {
    let block = sites.terminal.block_with("switchover --to");
    sites.run(&block.replace("to=west", &format!("to={cluster}")).replace("ledger", app));
}

fn switch_over_and_back(sites: &Sites, ledger: &Journal) {
    ledger.assert_moves("switchover", TO_WEST, || switch_over(sites, "ledger", "west"));
    // The passive cluster now has the higher priority, so no priority protects the leader from a trial.
    ledger.assert_stays("release in the passive cluster", "west", || {
        let block = sites.terminal.block_with("VERSION=2");
        sites.run(&block.replace("in east west", "in east").replace("VERSION=2", "VERSION=1"));
        await_old_pods_deleted(&sites.billing[0], "app=ledger");
    });
    ledger.assert_moves("switchover back", TO_EAST, || switch_over(sites, "ledger", "east"));
}

fn release(sites: &Sites, ledger: &Journal) {
    let terms = ledger.measure("release in both clusters", ["east"; 2], || sites.run_block("VERSION=2"));
    assert!(terms.len() > 1 && !terms.contains(&"west"), "{terms:?}");
}

fn lose_east(sites: &Sites, ledger: &Journal) {
    let [east, west] = &sites.billing;
    assert_eq!(lease_time(west, "renewTime"), "", "the operator has run in the passive cluster");
    ledger.assert_moves("active cluster cut off", TO_WEST, || sites.network.cut_east_off());
    assert_operator_moves(east, west);
    ledger.assert_one_at_a_time();
}

/// The alert `QuorateNoStandbyCluster` reads this series.
fn await_standbys_elsewhere(billing: &TestNamespace, count: u8) {
    await_old_pods_deleted(billing, "app=ledger");
    eventually(&format!("{count} pods of the other cluster can lead"), TEST_TIMEOUT, || {
        let metrics =
            billing.kubectl_stdout(&["exec", "deploy/ledger", "--", "curl", "-s", "127.0.0.1:9797/metrics"]);
        let mut series = metrics.lines().filter(|line| line.starts_with("quorate_other_cluster_candidates"));
        let able = series.find(|line| line.contains(r#"state="able""#));
        able.and_then(|line| line.rsplit(' ').next()?.parse().ok()) == Some(f64::from(count))
    });
}

fn assert_one_voter_is_missing(sites: &Sites) {
    for cluster in CLUSTERS {
        let query = format!(
            "kubectl --context {cluster} -n billing exec deploy/ledger -- /opt/quorate/quorate status"
        );
        eventually(&query, TEST_TIMEOUT, || {
            sites.attempt(&query).is_ok_and(|text| text.contains("2 of 3 can vote"))
        });
    }
}

fn renew_certificates(sites: &Sites) {
    let block = sites.terminal.block_with("openssl rand");
    sites.run(&block[block.find("certify()").unwrap()..]);
    sites.run_block("replace -f -");
    for release in &sites.releases {
        eventually("the voter has the new certificate", TEST_TIMEOUT, || {
            release.kubectl_stdout(&["logs", "leader-quorate-voter-0"]).contains("loaded the certificate")
        });
    }
}

/// As two drains at the same time do. One voter has to wait until the other is back.
fn delete_both_voters(sites: &Sites) {
    let voters = "app.kubernetes.io/component=voter";
    for release in &sites.releases {
        release.kubectl_stdout(&["delete", "pods", "--selector", voters, "--wait=false"]);
    }
    for release in &sites.releases {
        await_old_pods_deleted(release, voters);
    }
    sites.run_block("--voters-back");
}

fn stop_api_server(sites: &Sites) {
    let [east, west] = &sites.billing;
    let operator = name(&east.pods("app=operator")[0]);
    sites.east.run(&["stop", "apiserver"]);
    sleep(FAULT_DURATION);
    // The operator has lost its Lease and ended. As the guide warns, its pod takes the election back all the same.
    west.kubectl_stdout(&[
        "exec",
        "deploy/operator",
        "--",
        "/opt/quorate/quorate",
        "wait",
        "--timeout=3m",
        "--leader",
        &operator,
    ]);
    switch_over(sites, "operator", "west");
    sites.east.run(&["start", "apiserver"]);
    eventually("the API server is back", TEST_TIMEOUT, || {
        east.kubectl(&["get", "--raw=/readyz"]).output().unwrap().status.success()
    });
    assert_operator_moves(east, west);
}

/// The operator starts without pods, so that no Lease is left from before the label.
fn label_the_operator(sites: &Sites) {
    for billing in &sites.billing {
        billing.apply(include_str!("two_clusters/operator.yaml"));
    }
    sites.run_block("patch deployment operator");
    eventually("the operator has its Lease", TEST_TIMEOUT, || {
        !lease_time(&sites.billing[0], "renewTime").is_empty()
    });
}

/// A time of the operator's own Lease, which compares as text. It is empty if the operator has never run there.
fn lease_time(billing: &TestNamespace, field: &str) -> String {
    billing.kubectl_stdout(&[
        "get",
        "lease/operator",
        "--ignore-not-found",
        &format!("--output=jsonpath={{.spec.{field}}}"),
    ])
}

/// An operator that still ran in the former cluster would renew its Lease there.
fn assert_operator_moves(from: &TestNamespace, to: &TestNamespace) {
    let has_moved = || lease_time(to, "acquireTime") > lease_time(from, "renewTime");
    eventually("the operator has moved", TEST_TIMEOUT, has_moved);
    for _ in 0..2 {
        let renewed = lease_time(to, "renewTime");
        eventually("it renews its Lease", TEST_TIMEOUT, || lease_time(to, "renewTime") > renewed);
    }
    assert!(has_moved(), "the operator runs in both clusters");
}

/// Both `CronJob`s become due at the same minute, at least 10 s from now.
fn schedule_one_report(sites: &Sites) {
    sites.run(
        r#"schedule=$(date --utc --date='70 seconds' '+%M %H * * *')
        for cluster in east west; do
            kubectl --context $cluster -n billing patch cronjob report --patch "spec: {suspend: false, schedule: $schedule}"
        done"#,
    );
}

/// The preferred cluster has to skip the run, too.
fn start_report_in_west_first(sites: &Sites) {
    let [east, west] = &sites.billing;
    let create = ["create", "job", "report-now", "--from=cronjob/report"];
    sites.run_block("report.yaml");
    west.kubectl_stdout(&create);
    eventually("the report has run", TEST_TIMEOUT, || !sites.journal("report").records().is_empty());
    east.kubectl_stdout(&create);
}

fn assert_report_ran_once(sites: &Sites) {
    for billing in &sites.billing {
        eventually("the Job has succeeded", TEST_TIMEOUT, || {
            let jobs = billing.get(&["jobs"]);
            let status = &jobs["items"][0]["status"];
            assert!(status["failed"].is_null(), "{jobs}");
            status["succeeded"] == 1
        });
    }
    let runs = sites.journal("report").records();
    assert_eq!(runs.len(), 1, "{runs:?}");
}

/// A second release, whose own candidates use the same voters.
fn install_candidates_with_a_service(sites: &Sites) {
    for cluster in CLUSTERS {
        sites.run(&format!(
            "helm --kube-context {cluster} -n billing install elector ./quorate -f values.yaml -f {cluster}.yaml --wait \
             --set replicas=1,gates.endpointSlice.enabled=true,injector.enabled=false \
             --set bundledVoters.only=,bundledVoters.tlsSecret=,bundledVoters.service.type=ClusterIP"
        ));
    }
}

/// Waits until the Service of that release has so many endpoints in east and in west.
fn await_endpoints(sites: &Sites, counts: [usize; 2]) {
    eventually("only the active cluster has an endpoint", TEST_TIMEOUT, || {
        sites.billing.each_ref().map(|billing| leader_endpoints(billing).len()) == counts
    });
}
