//! Tests of the classification, of the rule for pods, and of the memory. Times are in seconds.

#![expect(clippy::unwrap_used, reason = "a test that fails may panic")]

use quorate_runtime::{Cause, ProcessStart};

use super::pods::{PodNote, PodStarts};
use super::tracker::ChurnTracker;
use super::*;
use crate::CandidateStatus;
use crate::history::{StoredEntry, merge_history, with_inferred_ends};

const SECOND_US: u64 = 1_000_000;

/// A leadership whose term is the time of its beginning.
fn open_tenure(identity: &str, from: u64) -> HistoryEntry {
    HistoryEntry {
        identity: identity.to_owned(),
        term: from,
        from: WallTime::from_micros(from * SECOND_US),
        ..HistoryEntry::default()
    }
}

fn ended_tenure(identity: &str, from: u64, to: u64, why: &str) -> HistoryEntry {
    HistoryEntry {
        to: Some(WallTime::from_micros(to * SECOND_US)),
        ended: Some(why.to_owned()),
        ..open_tenure(identity, from)
    }
}

fn churn_terms(history: Vec<HistoryEntry>) -> Vec<Term> {
    classify(&with_inferred_ends(history))
        .iter()
        .filter(|change| change.kind.is_churn())
        .map(|change| change.term)
        .collect()
}

fn churn(tracker: &ChurnTracker) -> usize {
    tracker.changes().iter().filter(|change| change.is_churn).count()
}

/// Pods as they start, or begin to lead. The first letter of a name is the revision, and `!` marks a pod that
/// cannot lead.
type Pods<'a> = &'a [(&'a str, u64)];

fn starts(pods: Pods<'_>, now: u64) -> PodStarts {
    let status = |&(name, at): &(&str, u64)| CandidateStatus {
        identity: name.to_owned(),
        pod: Some(PodNote::new(&name[..1], at * SECOND_US)),
        unable: name.ends_with('!').then(String::new),
        ..CandidateStatus::default()
    };
    let mut starts = PodStarts::default();
    starts.learn([].iter(), Duration::ZERO);
    starts.learn(pods.iter().map(status).collect::<Vec<_>>().iter(), Duration::from_secs(now));
    starts
}

/// Each leader shuts down when the next one begins.
fn shutdowns(leaders: Pods<'_>) -> Vec<HistoryEntry> {
    let entry = |(index, &(name, from)): (usize, &(&str, u64))| {
        let plain = leaders
            .get(index + 1)
            .map_or_else(|| open_tenure(name, from), |next| ended_tenure(name, from, next.1, "shutdown"));
        HistoryEntry { revision: Some(name[..1].to_owned()), ..plain }
    };
    leaders.iter().enumerate().map(entry).collect()
}

#[test]
fn churn_includes_faults_and_switchovers_but_not_planned_changes() {
    for why in ["failed", "unready", "lapsed", "lost", "clock_diverged", "clock_stood", "switchover"] {
        assert_eq!(churn_terms(vec![ended_tenure("a", 1, 2, why)]), [1], "{why}");
    }
    for why in ["trial", "pause", "balance", "failback", "completed", "of a later version"] {
        assert!(
            churn_terms((1..9).map(|at| ended_tenure("a", at, at + 1, why)).collect()).is_empty(),
            "{why}"
        );
    }
}

#[test]
fn next_history_entry_decides_whether_leader_without_recorded_end_crashed() {
    let before = |next| churn_terms(vec![open_tenure("a", 1), next]);
    let after = |gap_ms| HistoryEntry { nobody_led_ms: Some(gap_ms), ..open_tenure("b", 30) };
    assert_eq!(before(open_tenure("b", 30)), [1]);
    assert_eq!(before(after(10_100.0)), [1]);
    assert_eq!(before(HistoryEntry { expired_term: Some(1), ..after(3.0) }), [1]);
    assert_eq!(before(HistoryEntry { expired_term: Some(15), ..after(10_100.0) }), [1, 15]);
    assert!(before(after(3.0)).is_empty());
    assert!(before(HistoryEntry { after_release: true, ..after(2000.0) }).is_empty());
}

/// The hosts lead in turn.
fn host_stops(count: u64, hosts: u64, apart: u64, why: &str) -> Vec<HistoryEntry> {
    (0..count).map(|n| ended_tenure(&(n % hosts).to_string(), n * apart, (n + 1) * apart, why)).collect()
}

fn counted_stops(count: u64, hosts: u64, apart: u64) -> usize {
    churn_terms(host_stops(count, hosts, apart, "shutdown")).len()
}

#[test]
fn four_host_restarts_in_15_minutes_are_churn() {
    assert_eq!([counted_stops(3, 1, 1), counted_stops(9, 1, 301)], [0; 2]);
    assert_eq!([counted_stops(4, 1, 300), counted_stops(7, 2, 1), counted_stops(9, 1, 300)], [4, 4, 9]);
}

#[test]
fn nine_stops_of_election_in_15_minutes_are_churn() {
    assert_eq!([counted_stops(8, 8, 1), counted_stops(30, 30, 113)], [0; 2]);
    assert_eq!([counted_stops(9, 9, 112), counted_stops(9, 4, 1), counted_stops(30, 10, 1)], [9, 9, 30]);
}

#[test]
fn three_deployments_on_three_hosts_are_not_churn_even_if_each_restart_hits_leader() {
    assert_eq!(counted_stops(9, 3, 1), 0);
}

#[test]
fn jobs_and_unrecorded_handovers_of_many_hosts_are_not_churn() {
    assert!(churn_terms(host_stops(30, 30, 1, "completed")).is_empty());
    let unrecorded =
        (1..30_u64).map(|n| HistoryEntry { after_release: true, ..open_tenure(&n.to_string(), n) });
    assert!(churn_terms(unrecorded.collect()).is_empty());
}

#[test]
fn replaced_containers_count_as_churn_with_shortest_history() {
    let mut tracker = ChurnTracker::default();
    for ended in host_stops(12, 12, 1, "shutdown").windows(9) {
        tracker.count(&[ended, &[open_tenure("next", ended[8].term + 1)]].concat(), &PodStarts::default());
    }
    assert_eq!(churn(&tracker), 12);
}

#[test]
fn pod_starts_distinguish_rollouts_from_evictions() {
    let once: Pods<'_> = &[("a1", 1), ("a2", 1000)];
    let twice: Pods<'_> = &[("a1", 1), ("a2", 1000), ("b1", 1010)];
    let cases: [(&str, Pods<'_>, Pods<'_>, usize); 14] = [
        ("an eviction", once, &[("a3", 1005)], 1),
        ("a deletion without a replacement", once, &[("a2", 0)], 1),
        ("a rolling update", twice, &[("b1", 995), ("b2", 1005)], 0),
        ("a StatefulSet", once, &[("a2", 0), ("b1", 1100)], 0),
        ("Recreate", twice, &[("b1", 1011)], 0),
        ("an eviction before a rollout", once, &[("a3", 1070), ("b1", 1080)], 1),
        ("an eviction in a stalled rollout", once, &[("b1", 990), ("a3", 1005)], 1),
        ("the same, with a slow drain", once, &[("b1", 980), ("a3", 990)], 1),
        ("the same, with a broken pod", once, &[("b1!", 990)], 1),
        ("the same, with a crash loop", once, &[("b1", 300), ("b1", 990), ("b1", 1010)], 1),
        ("a rollback", twice, &[("b1", 995), ("a3", 1080)], 0),
        ("an immediate rollback", twice, &[("b1", 995), ("a3", 1020)], 1),
        ("a rollout of unlisted pods", twice, &[], 0),
        ("an eviction of unlisted pods", once, &[], 1),
    ];

    for (name, leaders, pods, expected) in cases {
        let mut tracker = ChurnTracker::default();
        tracker.count(&shutdowns(leaders), &starts(pods, 2000));
        assert_eq!(churn(&tracker), expected, "{name}");
    }
}

#[test]
fn rollback_during_trial_counts_as_rollout() {
    let mut history = shutdowns(&[("a1", 1), ("b1", 100), ("a1", 110)]);
    history[0].ended = Some("trial".to_owned());
    assert_eq!(starts(&[("a1", 0), ("b1", 99)], 999).is_rollout(&history, 1), Some(true));
}

#[test]
fn repeated_resignations_count_as_churn_even_after_leaving_history() {
    let leaders: Vec<_> = ["a1", "a2"].into_iter().cycle().zip(1..=30).collect();
    let mut tracker = ChurnTracker::default();
    for stored in leaders.windows(10) {
        tracker.count(&shutdowns(stored), &starts(&[("a1", 0), ("a2", 0)], 30));
    }
    assert_eq!(churn(&tracker), 28, "only the last stop is undecided");
}

#[test]
fn same_name_in_other_revision_or_cluster_is_different_pod() {
    let pods = starts(&[("b1", 105)], 110);
    let [stopped, next]: [HistoryEntry; 2] = shutdowns(&[("a1", 1), ("a1", 100)]).try_into().unwrap();
    let updated = HistoryEntry { revision: Some("b".to_owned()), ..next.clone() };
    for namesake in [updated, HistoryEntry { cluster: Some("west".to_owned()), ..next }] {
        assert_eq!(pods.is_rollout(&[stopped.clone(), namesake], 0), Some(true));
    }
}

#[test]
fn churn_tracker_stops_waiting_for_replacement_pods_after_deadline() {
    let awaits_pod_starts = |first_read| {
        let mut pods = PodStarts::default();
        pods.learn([].iter(), Duration::from_secs(first_read));
        let mut tracker = ChurnTracker::default();
        tracker.count(&shutdowns(&[("a1", 1), ("a2", 100)]), &pods);
        tracker.awaits_pod_starts()
    };
    assert_eq!([110, 1000].map(awaits_pod_starts), [true, false]);
}

#[test]
fn pod_start_older_than_all_retained_start_times_is_ignored() {
    let restarts: Vec<_> = (1..300).map(|at| ("a2", at)).collect();
    let old = CandidateStatus { pod: Some(PodNote::new("a", 0)), ..CandidateStatus::default() };
    assert!(!starts(&restarts, 300).learn([old].iter(), Duration::from_secs(301)));
}

#[test]
fn history_rollout_flag_is_written_once_per_change_and_latest_wins() {
    let history = shutdowns(&[("a1", 1), ("a2", 100)]);
    let mut tracker = ChurnTracker::default();
    let mut amend = |pods: Pods<'_>| {
        tracker.count(&history, &starts(pods, 110));
        tracker.take_tenures_to_rewrite(&history)
    };
    assert!(amend(&[("a2", 0)]).is_empty());
    let rollout = amend(&[("b1", 90)]).remove(0);
    assert!(amend(&[("b1", 90)]).is_empty());
    let eviction = amend(&[("b1", 90), ("a3", 105)]).remove(0);
    assert_eq!((rollout.rollout, eviction.rollout), (Some(true), Some(false)));
    let repaired_by_0_4_0 = ended_tenure("a1", 1, 100, "shutdown");
    for pair in [repaired_by_0_4_0, history[0].clone(), rollout, eviction].windows(2) {
        for order in [[0, 1], [1, 0]] {
            assert_eq!(merge_history(&order.map(|index| vec![pair[index].note()])), pair[1..]);
        }
    }
}

#[test]
fn churn_tracker_remembers_100_leader_changes_after_history_drops_entries() {
    let entry = |at| ended_tenure("a", at, at + 1, if at < 120 { "shutdown" } else { "balance" });
    let mut tracker = ChurnTracker::default();
    for stored in (0..250).map(entry).collect::<Vec<_>>().windows(10).chain([&[][..]]) {
        tracker.count(stored, &PodStarts::default());
    }
    assert_eq!((churn(&tracker), tracker.changes().len()), (100, 200));
    assert_eq!(tracker.changes()[0].at.as_secs(), 21);
}

#[test]
fn standby_counts_crashes_missing_from_history() {
    let after = |term| HistoryEntry { expired_term: Some(term), ..open_tenure("b", term + 10) };
    let mut tracker = ChurnTracker::default();
    for term in [10, 20, 30] {
        tracker.record_observed(after(term));
    }
    tracker.on_read(true, Duration::from_secs(45));
    tracker.count(&[open_tenure("a", 10)], &PodStarts::default());
    assert_eq!(churn(&tracker), 3);
    tracker.count(&with_inferred_ends(vec![open_tenure("a", 10), after(40)]), &PodStarts::default());
    assert_eq!(churn(&tracker), 4);
}

#[test]
fn revision_is_parsed_only_from_generated_pod_names() {
    for name in [
        "",
        "--",
        "host-1",
        "web-0",
        "agent-x2x7k",
        "my-agent-x2x7k",
        "ip-10-0-12-7",
        "store-10001-node1",
        "a-7c9d5b6f48-x2xä",
    ] {
        assert_eq!(revision_in_pod_name(name), None, "{name}");
    }
    // Kubernetes writes each decimal digit of a 32-bit hash as one of these characters.
    let encode = |digit: u8| char::from(b"456789bcdf"[usize::from(digit - b'0')]);
    for seed in 1..1000_u32 {
        let hash: String = seed.wrapping_mul(2_654_435_761).to_string().bytes().map(encode).collect();
        assert_eq!(revision_in_pod_name(&format!("shop-{seed}-{hash}-x2x7k")), Some(hash));
    }
}

#[test]
fn revision_is_parsed_from_identity_containing_pod_name() {
    for identity in ["a-7c9d5b6f48-x2x7k-17", "shop/a-7c9d5b6f48-x2x7k:17", "a-7c9d5b6f48-x2x7k_0f3e"] {
        assert_eq!(revision_in_pod_name(identity).as_deref(), Some("7c9d5b6f48"), "{identity}");
    }
}

#[test]
fn failed_attempt_after_crash_adds_no_churn() {
    let attempt = |from| HistoryEntry { expired_term: Some(10), ..open_tenure("b", from) };
    let mut tracker = ChurnTracker::default();
    tracker.record_observed(attempt(20));
    tracker.on_read(true, Duration::from_secs(25));
    tracker.count(&with_inferred_ends(vec![open_tenure("a", 10), attempt(21)]), &PodStarts::default());
    assert_eq!(churn(&tracker), 1);
}

#[test]
fn lease_expiry_reported_by_two_successors_counts_as_churn_once() {
    let after =
        |ms, tenure: HistoryEntry| HistoryEntry { expired_term: Some(1), nobody_led_ms: Some(ms), ..tenure };
    assert_eq!(
        churn_terms(vec![
            open_tenure("a", 1),
            after(10_100.0, open_tenure("b", 20)),
            after(5.0, open_tenure("c", 21))
        ]),
        [1]
    );
}

#[test]
fn counted_changes_have_the_label_of_their_cause() {
    let labels = |history: Vec<HistoryEntry>| -> Vec<_> {
        let changes = classify(&with_inferred_ends(history));
        changes.iter().filter(|change| change.kind.is_churn()).map(|change| change.cause.word()).collect()
    };
    let in_pod = |from, why| HistoryEntry { rollout: Some(false), ..ended_tenure("a", from, from + 1, why) };
    let mut killed = open_tenure("a", 60);
    killed.end_as_killed_container(killed.from);
    let history = vec![
        in_pod(10, "shutdown"),
        HistoryEntry { recorded_cause: Some(Cause::Operator), ..in_pod(20, "resigned") },
        HistoryEntry { exit_code: Some(0), ..in_pod(30, "resigned") },
        ended_tenure("a", 40, 41, "lost"),
        ended_tenure("a", 50, 51, "clock_stood"),
        killed,
        open_tenure("a", 70),
        HistoryEntry { expired_term: Some(75), ..open_tenure("a", 80) },
    ];
    let expected = ["eviction", "operator", "work", "voters", "stall", "killed", "unknown", "unknown"];
    assert_eq!(labels(history), expected);

    let restarts = [10, 20, 30, 40].map(|from| ended_tenure("a", from, from + 1, "shutdown"));
    assert_eq!(labels(restarts.into()), ["restarts"; 4]);
}

/// The `workers` of host `a` start together at `started`, and stop one after the other from `stop` on.
fn deploy(workers: u64, started: u64, stop: u64) -> Vec<HistoryEntry> {
    let worker = |index| HistoryEntry {
        started: Some(ProcessStart::from_micros(started * SECOND_US + index)),
        ..ended_tenure("a", stop + index, stop + index + 1, "shutdown")
    };
    (0..workers).map(worker).collect()
}

#[test]
fn workers_of_one_host_that_stop_together_count_once() {
    let deploys = |count: u64| (0..count).flat_map(|n| deploy(4, n * 100, n * 100 + 50)).collect();
    assert!(churn_terms(deploys(3)).is_empty());
    assert_eq!(churn_terms(deploys(4)), [50, 150, 250, 350]);
}

#[test]
fn workers_of_one_evicted_pod_count_once_but_each_error_counts() {
    let evicted = |cause: Cause| {
        let in_pod =
            |tenure| HistoryEntry { rollout: Some(false), recorded_cause: Some(cause.clone()), ..tenure };
        churn_terms(deploy(3, 0, 50).into_iter().map(in_pod).collect())
    };
    assert_eq!(evicted(Cause::Shutdown), [50]);
    assert_eq!(evicted(Cause::Error), [50, 51, 52]);
}

#[test]
fn stop_of_one_worker_does_not_hide_a_much_later_eviction() {
    let mut history = deploy(2, 0, 50);
    history[1].to = Some(WallTime::from_micros(5000 * SECOND_US));
    let in_pod = |tenure| HistoryEntry { rollout: Some(false), ..tenure };
    assert_eq!(churn_terms(history.into_iter().map(in_pod).collect()), [50, 51]);
}

#[test]
fn one_process_that_keeps_resigning_counts_each_time() {
    let resigned = |from| HistoryEntry {
        started: Some(ProcessStart::default()),
        ..ended_tenure("a", from, from + 1, "resigned")
    };
    assert_eq!(churn_terms([10, 20, 30, 40].map(resigned).into()), [10, 20, 30, 40]);
}

#[test]
fn next_worker_of_stopping_pod_does_not_disprove_rollout() {
    let in_pod = |tenure| HistoryEntry { revision: Some("a".to_owned()), ..tenure };
    let history: Vec<_> = deploy(2, 0, 50).into_iter().map(in_pod).collect();
    assert_eq!(starts(&[("a1", 0), ("b1", 40)], 60).is_rollout(&history, 0), Some(true));
}

/// Each request of an agent's client has a new start.
#[test]
fn worker_that_starts_after_the_stop_disproves_rollout() {
    let in_pod = |tenure| HistoryEntry { revision: Some("a".to_owned()), ..tenure };
    let history: Vec<_> = [deploy(1, 0, 50), deploy(1, 52, 53)].concat().into_iter().map(in_pod).collect();
    assert_eq!(starts(&[("a1", 0)], 60).is_rollout(&history, 0), Some(false));
}

#[test]
fn error_counts_on_host_and_in_pod_unless_rollout() {
    let counts = |revision: Option<&str>, rollout| {
        let error = HistoryEntry {
            recorded_cause: Some(Cause::Error),
            revision: revision.map(str::to_owned),
            rollout,
            ..ended_tenure("a", 10, 11, "failed")
        };
        !churn_terms(vec![error]).is_empty()
    };
    assert!(counts(None, None) && counts(Some("a"), Some(false)));
    assert!(!counts(Some("a"), None) && !counts(Some("a"), Some(true)));
}
