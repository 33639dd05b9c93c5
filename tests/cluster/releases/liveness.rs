//! Releases of a worker that has a liveness probe with Kubernetes' default times, and no readiness probe.

use quorate_testkit::candidate::{boot_time, since};
use serde_json::{Value, json};

use crate::harness::billing_chart::BillingChart;
use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace, eventually, is_ready, name};
use crate::harness::work_log::{WorkLog, await_old_pods_deleted};

/// The version `hangs` stops before its first action.
fn write_version(chart: &BillingChart, version: &str, initial_delay_s: u32) {
    chart.write(|deployment: &mut Value| {
        let template = &mut deployment["spec"]["template"];
        template["metadata"]["labels"]["version"] = version.into();
        let work = &mut template["spec"]["containers"][0];
        work.as_object_mut().unwrap().remove("startupProbe");
        work["livenessProbe"] = json!({"exec": {"command": ["cat", "/tmp/worker"]}, "timeoutSeconds": 5,
            "initialDelaySeconds": initial_delay_s});
        if version == "hangs" {
            work["args"] = json!(["exec sleep inf"]);
        }
    });
}

#[test]
#[ignore = "tier 3"]
fn hanging_release_stalls_and_long_initial_delay_does_not_hold_up_good_one() {
    let namespace = TestNamespace::new("liveness");
    let work_log = WorkLog::start(&namespace);
    let chart = BillingChart::new(&namespace, "helm-3");
    let release = |version: &str, initial_delay_s| {
        write_version(&chart, version, initial_delay_s);
        let begun = boot_time();
        // Less than the two minutes after which a trial stops waiting for the probe.
        chart.terminal.run(&format!("{} --atomic --timeout=110s", chart.upgrade(3, "all")));
        chart.terminal.run("kubectl rollout status deployment/billing");
        println!("measured: the release {version} {:.1?}", since(begun));
        await_old_pods_deleted(&namespace, "app=billing");
        assert_eq!(work_log.count_workers(), 1);
    };
    release("first", 0);
    release("delayed", 900);
    release("good", 0);

    let good_pods = || namespace.pods("version=good").iter().map(name).collect::<Vec<_>>();
    let before = good_pods();
    let (term, _) = work_log.await_term_after(0);
    write_version(&chart, "hangs", 0);
    let begun = boot_time();
    chart.terminal.run(&chart.upgrade(3, "all"));
    assert!(before.contains(&work_log.await_term_after(term).1));
    println!("measured: an old pod works again after {:.1?}", since(begun));

    eventually("the status names the probe", TEST_TIMEOUT, || {
        let status =
            namespace.kubectl(&["exec", &before[0], "--", "/opt/quorate/quorate", "status"]).output();
        String::from_utf8_lossy(&status.unwrap().stdout).contains("(the liveness probe failed)")
    });
    assert!(!namespace.pods("version=hangs").iter().any(is_ready));
    assert_eq!((good_pods(), work_log.count_workers()), (before, 1));
}
