//! What the example's work has printed in both clusters. It is read from the nodes' files, so no fault hides a line.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_testkit::candidate::boot_time;

use crate::harness::kubernetes::{TEST_TIMEOUT, eventually};

/// One line of the work.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WorkRecord {
    /// As the work has read it from the boot clock, which all pods share with the test.
    pub at: Duration,
    pub term: u64,
    pub cluster: &'static str,
    log: PathBuf,
}

pub struct Journal {
    /// Each cluster's name, and its folder of pod logs.
    pub folders: [(&'static str, PathBuf); 2],
    pub container: &'static str,
    /// Older lines are from an earlier test.
    pub begun: Duration,
}

impl Journal {
    /// In the order of time.
    pub fn records(&self) -> Vec<WorkRecord> {
        let mut records = Vec::new();
        for (cluster, folder) in &self.folders {
            for log in entries(folder).iter().flat_map(|pod| entries(&pod.join(self.container))) {
                let text = fs::read_to_string(&log).unwrap();
                records.extend(text.lines().filter_map(parse).map(|(term, at)| WorkRecord {
                    at,
                    term,
                    cluster,
                    log: log.clone(),
                }));
            }
        }
        records.retain(|record| record.at > self.begun);
        records.sort();
        records
    }

    /// Waits for a new line from that cluster.
    pub fn await_work_in(&self, cluster: &str) -> WorkRecord {
        let now = boot_time();
        let mut last = None;
        eventually(&format!("{cluster} works"), TEST_TIMEOUT, || {
            last = self.records().pop().filter(|record| record.at > now && record.cluster == cluster);
            last.is_some()
        });
        last.unwrap()
    }

    /// Asserts that the event moves the work to the other cluster, in a single step.
    pub fn assert_moves(&self, what: &str, [from, to]: [&str; 2], event: impl FnOnce()) {
        assert_eq!(self.measure(what, [from, to], event), [from, to], "{what}");
    }

    /// Asserts that the term does not change during the event.
    pub fn assert_stays(&self, what: &str, cluster: &str, event: impl FnOnce()) {
        assert_eq!(self.measure(what, [cluster; 2], event), [cluster], "{what}");
    }

    /// Prints the longest time without work, and returns the cluster of each term.
    pub fn measure(&self, what: &str, [from, to]: [&str; 2], event: impl FnOnce()) -> Vec<&'static str> {
        let first = self.await_work_in(from);
        event();
        let last = self.await_work_in(to);
        self.assert_one_at_a_time();
        let mut records = self.records();
        records.retain(|record| (first.at..=last.at).contains(&record.at));
        let gap = records.windows(2).map(|pair| pair[1].at.saturating_sub(pair[0].at)).max().unwrap();
        println!(
            "measured: {what}: at most {gap:.2?} between two lines, in {:.0?}",
            last.at.saturating_sub(first.at)
        );
        records.dedup_by_key(|record| record.term);
        for record in &records[1..] {
            println!(
                "measured: {what}: {} began after {:.1?}",
                record.cluster,
                record.at.saturating_sub(first.at)
            );
        }
        records.iter().map(|record| record.cluster).collect()
    }

    /// Each term had one pod, and no line came after one of a later term.
    pub fn assert_one_at_a_time(&self) {
        let mut turns = self.records();
        turns.dedup_by_key(|record| (record.term, record.log.clone()));
        assert!(turns.is_sorted_by(|one, next| one.term < next.term), "two worked at once: {turns:#?}");
        assert!(turns[0].term > 0, "work without a candidate: {turns:#?}");
    }
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path()).collect()
}

/// The term and the time of a line of the work. Without a candidate, the term is 0.
fn parse(line: &str) -> Option<(u64, Duration)> {
    let (term, uptime) = line.split_once(" stdout F working in term ")?.1.split_once(" at ")?;
    let seconds = uptime.split_once(' ')?.0.parse().unwrap();
    Some((term.parse().unwrap_or(0), Duration::from_secs_f64(seconds)))
}
