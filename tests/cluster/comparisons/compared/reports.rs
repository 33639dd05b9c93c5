//! What the work of all compared workloads reports, in the order of its arrival at the sink.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_testkit::process::Process;

use crate::harness::kubernetes::{TEST_TIMEOUT, TestNamespace};

/// One report of work.sh.
#[derive(Clone, Debug)]
pub struct Report {
    /// By the sink's clock.
    pub at: Duration,
    pub event: String,
    pub pod: String,
    pub release: u32,
    pub election: String,
    /// 0 without Quorate.
    pub term: u64,
}

impl Report {
    /// The workload and its report, from a line of `MONITOR`: `TIME [CLIENT] "PUBLISH" "WORKLOAD" "REPORT"`.
    fn parse(line: &str) -> Option<(String, Self)> {
        let [head, "PUBLISH", _, workload, _, report, _] = line.split('"').collect::<Vec<_>>()[..] else {
            return None;
        };
        let [event, pod, release, election, term] = report.split(' ').collect::<Vec<_>>()[..] else {
            return None;
        };
        let report = Self {
            at: Duration::from_secs_f64(head.split(' ').next()?.parse().ok()?),
            event: event.to_owned(),
            pod: pod.to_owned(),
            release: release.parse().ok()?,
            election: election.to_owned(),
            term: term.parse().ok()?,
        };
        Some((workload.to_owned(), report))
    }

    pub fn is_work(&self) -> bool {
        self.event == "works"
    }
}

/// Follows the sink over one connection. Polling it by `kubectl exec` would cost more than all the pods do.
pub struct Reports {
    by_workload: Arc<Mutex<BTreeMap<String, Vec<Report>>>>,
    _monitor: Process,
}

impl Reports {
    pub fn follow(namespace: &TestNamespace) -> Self {
        let mut command = namespace.kubectl(&["exec", "sink", "--", "redis-cli", "monitor"]);
        let mut monitor = Process(command.stdout(Stdio::piped()).spawn().unwrap());
        let lines = monitor.lines();
        assert_eq!(lines.recv_timeout(TEST_TIMEOUT).unwrap(), "OK");
        let reports = Self { by_workload: Arc::default(), _monitor: monitor };
        let by_workload = Arc::clone(&reports.by_workload);
        std::thread::spawn(move || {
            for (workload, report) in lines.iter().filter_map(|line| Report::parse(&line)) {
                by_workload.lock().unwrap().entry(workload).or_default().push(report);
            }
        });
        reports
    }

    /// The reports of a workload, without the first `skipped`.
    pub fn of(&self, workload: &str, skipped: usize) -> Vec<Report> {
        let by_workload = self.by_workload.lock().unwrap();
        by_workload.get(workload).map_or_else(Vec::new, |all| all[skipped..].to_vec())
    }
}

/// The pods that have reported for each election, once for each turn. Checks that no two took turns at once.
pub fn tenures(reports: &[Report]) -> BTreeMap<&str, Vec<(u64, &str)>> {
    let mut elections: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for report in reports {
        elections.entry(report.election.as_str()).or_default().push((report.term, report.pod.as_str()));
    }
    for tenures in elections.values_mut() {
        tenures.dedup();
        let is_in_order = tenures[0].0 > 0 && tenures.is_sorted_by(|one, next| one.0 < next.0);
        assert!(is_in_order, "two worked at once: {tenures:?}");
    }
    elections
}

/// For each handover, the time from the last work of one term to the first work of a later one. The work reports every 0.1 s.
pub fn times_without_work(reports: &[Report]) -> Vec<Duration> {
    let mut last: BTreeMap<&str, &Report> = BTreeMap::new();
    let gaps = reports.iter().filter(|report| report.is_work()).filter_map(|report| {
        let before = last.insert(&report.election, report)?;
        (before.term != report.term).then(|| report.at.saturating_sub(before.at))
    });
    gaps.collect()
}
