#![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use prometheus::proto::{Metric, MetricFamily};
use quorate_proto::{EndReason, Moment, Now};
use quorate_testkit::manual::sync_page;

use super::*;
use crate::{
    AttemptResult, CandidateInfo, DriverHandle, ElectionReason, HistoryEntry, Margins, MetricEvent,
    VoterErrorKind, WallTime,
};

const PAGE: &str = include_str!("../../../../../docs/reference/metrics.md");

fn handle(election: &str) -> DriverHandle {
    let margins = Margins { stop_grace: Duration::from_secs(3), fence_margin: Duration::from_millis(500) };
    let info = CandidateInfo {
        identity: "x".to_owned(),
        margins,
        ..CandidateInfo::example(election, Duration::from_secs(10))
    };
    DriverHandle::new(info, clock::now())
}

/// The metrics of one election, and the election.
fn single_election() -> (Metrics, [ElectionHandle; 1]) {
    let handle = handle("orders");
    (Metrics::new(handle.candidate_info(), 1).unwrap(), [handle.for_reading()])
}

/// The row of a family in docs/reference/metrics.md: name, type, labels with the values of the closed ones,
/// meaning.
fn docs_row(family: &MetricFamily) -> String {
    let mut labels: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for label in family.get_metric().iter().flat_map(Metric::get_label) {
        let is_closed = !["election", "name", "shard", "voter", "version"].contains(&label.name());
        labels.entry(label.name()).or_default().extend(is_closed.then_some(label.value()));
    }
    let label = |(name, values): (&str, BTreeSet<&str>)| {
        let mut values: Vec<&str> = values.into_iter().collect();
        values.sort_by_key(|value| value.parse::<u32>().ok());
        // Further ranks of churn appear with the changes.
        if values.is_empty() || values == ["1"] {
            name.to_owned()
        } else {
            format!("{name}: {}", values.join(" "))
        }
    };
    let labels: Vec<String> = labels.into_iter().map(label).collect();
    let kind = format!("{:?}", family.get_field_type()).to_lowercase();
    format!("| `{}` | {kind} | {} | {} |\n", family.name(), labels.join("; "), family.help())
}

/// The page with the families that a standby exports from the start, in the order of the page. New ones come
/// last.
fn docs_page() -> String {
    let (metrics, elections) = single_election();
    let mut families = metrics.gather(&elections).unwrap();
    // A cause has a series only with a change.
    let at = Duration::from_micros(clock::now().wall_us);
    let with_change = |&cause: &crate::CauseLabel| {
        let handle = handle(cause.word());
        handle.for_steering().set_changes(vec![crate::CountedChange { at, term: 7, is_churn: true, cause }]);
        handle.for_reading()
    };
    let changed: Vec<_> = crate::CauseLabel::ALL.iter().map(with_change).collect();
    let set = Metrics::new(handle("all").candidate_info(), changed.len()).unwrap().gather(&changed).unwrap();
    families
        .extend(set.into_iter().filter(|family| family.name() == "quorate_churn_cause_timestamp_seconds"));
    let mut rows: BTreeMap<&str, String> =
        families.iter().map(|family| (family.name(), docs_row(family))).collect();
    let (start, rest) = PAGE.split_once("|---|---|---|---|\n").unwrap();
    let (table, end) = rest.split_once("\n\n").unwrap();
    let known: String = table.lines().filter_map(|line| rows.remove(line.split('`').nth(1)?)).collect();
    let new: String = rows.into_values().collect();
    format!("{start}|---|---|---|---|\n{known}{new}\n{end}")
}

#[test]
fn documented_metrics_match_new_standby_exports() {
    sync_page("reference/metrics.md", &docs_page());
}

#[test]
fn series_start_at_zero_except_configuration_gauges() {
    let (metrics, elections) = single_election();
    let text = metrics.render(&elections).unwrap();
    let nonzero_series =
        ["ttl_seconds", "start_timestamp", "voters{", "quorum", "build_info", "set_size", "set_leaderless{"];
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let may_be_nonzero = nonzero_series.iter().any(|name| line.starts_with(&format!("quorate_{name}")));
        assert!(may_be_nonzero || line.ends_with(" 0"), "{line}");
    }
}

#[test]
fn metric_events_are_counted_under_matching_labels() {
    let (metrics, elections) = single_election();
    let series = metrics.metrics_sink();
    series.record(MetricEvent::Attempt(AttemptResult::Won));
    series.record(MetricEvent::Elected(ElectionReason::Expired));
    series.record(MetricEvent::Ended(EndReason::ClockStood));
    series.record(MetricEvent::VoterError { voter: 1, kind: VoterErrorKind::Timeout });
    series.record(MetricEvent::Renewed { took: Duration::from_millis(1), headroom: 0.79 });
    let text = metrics.render(&elections).unwrap();
    for line in [
        r#"quorate_elections_total{election="orders",result="won"} 1"#,
        r#"quorate_transitions_total{election="orders",reason="elected_expired"} 1"#,
        r#"quorate_transitions_total{election="orders",reason="clock_stood"} 1"#,
        r#"quorate_clock_trips_total{election="orders",kind="stood"} 1"#,
        r#"quorate_voter_errors_total{election="orders",kind="timeout",voter="b"} 1"#,
        r#"quorate_renew_headroom_ratio_bucket{election="orders",le="0.75"} 0"#,
        r#"quorate_renew_headroom_ratio_bucket{election="orders",le="0.8"} 1"#,
    ] {
        assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
    }
}

#[test]
fn scrape_does_not_report_expired_leader() {
    let handle = handle("orders");
    let metrics = Metrics::new(handle.candidate_info(), 1).unwrap();
    let now = clock::now();
    handle.elected(now, 7, now.at.plus(Duration::from_secs(5)), ElectionReason::Vacant);
    let has =
        |line: &str| metrics.render(&[handle.for_reading()]).unwrap().lines().any(|found| found == line);
    assert!(has(r#"quorate_is_leader{election="orders"} 1"#));
    assert!(has(r#"quorate_term{election="orders"} 7"#));
    let past = Now { at: Moment::from_nanos(1, 1), ..now };
    handle.extended(past, past.at);
    assert!(has(r#"quorate_is_leader{election="orders"} 0"#));
    assert!(has(r#"quorate_leader_tenure_seconds{election="orders"} 0"#));
    assert!(has(r#"quorate_validity_remaining_seconds{election="orders"} 0"#));
    assert!(has(r#"quorate_term{election="orders"} 0"#));
}

#[test]
fn per_election_series_respect_limit_and_are_removed() {
    let handles_for =
        |names: &[&str]| names.iter().map(|name| handle(name).for_reading()).collect::<Vec<_>>();
    let metrics = Metrics::new(handle("all").candidate_info(), 2).unwrap();
    let now = clock::now();

    let elections = ["a", "b"].map(handle);
    elections[1].elected(now, 7, now.at.plus(Duration::from_secs(5)), ElectionReason::Vacant);
    let text = metrics.render(&elections.each_ref().map(DriverHandle::for_reading)).unwrap();

    for line in [
        r#"quorate_is_leader{election="a"} 0"#,
        r#"quorate_is_leader{election="b"} 1"#,
        r#"quorate_term{election="b"} 7"#,
        r#"quorate_set_size{election="all"} 2"#,
        r#"quorate_set_highest_term{election="all"} 7"#,
        r#"quorate_set_led{election="all"} 1"#,
        r#"quorate_set_leaderless{election="all"} 1"#,
        r#"quorate_voters{election="all"} 3"#,
    ] {
        assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
    }
    let of_a = text.lines().filter(|line| line.contains(r#"election="a""#)).count();
    assert_eq!(of_a, 4, "{text}");

    for (names, expected) in [(&["a", "b", "c"][..], ""), (&["c"], "c")] {
        let text = metrics.render(&handles_for(names)).unwrap();
        let has = |name: &str| text.contains(&format!("{{election=\"{name}\""));
        let own: String = ["a", "b", "c"].into_iter().filter(|name| has(name)).collect();
        assert_eq!(own, expected, "{text}");
    }
}

#[test]
fn empty_set_has_series_of_voters() {
    let metrics = Metrics::new(handle("all").candidate_info(), 1).unwrap();
    let ups = |elections: &[ElectionHandle]| {
        metrics
            .render(elections)
            .unwrap()
            .lines()
            .filter(|line| line.starts_with("quorate_voter_up{"))
            .count()
    };
    assert_eq!([ups(&[]), ups(&[handle("a").for_reading()]), ups(&[])], [3; 3]);
}

#[test]
fn election_in_two_sets_has_one_series_with_largest_value() {
    let now = clock::now();
    for terms in [[9, 10], [10, 9]] {
        let sets = ["one", "other"].map(|name| Metrics::new(handle(name).candidate_info(), 1).unwrap());
        let elections = terms.map(|term| {
            let handle = handle("a");
            handle.elected(now, term, now.at.plus(Duration::from_hours(1)), ElectionReason::Vacant);
            vec![handle.for_reading()]
        });
        let families = gather_merged(sets.iter().zip(elections), &[]).unwrap();
        let text = TextEncoder::new().encode_to_string(&families).unwrap();
        let series: Vec<_> = text.lines().filter(|line| line.starts_with("quorate_term{")).collect();
        assert_eq!(series, [r#"quorate_term{election="a"} 10"#]);
    }
}

#[test]
fn slot_holder_does_not_count_free_slots_in_leaderless_metric() {
    let metrics = Metrics::new(handle("all").candidate_info(), 0).unwrap();
    let slots = [0, 1, 2].map(|slot| handle(&quorate_redis::slot_name("export", slot)));
    let has = |line: &str| {
        metrics
            .render(&slots.each_ref().map(DriverHandle::for_reading))
            .unwrap()
            .lines()
            .any(|found| found == line)
    };
    assert!(has(r#"quorate_set_leaderless{election="all"} 3"#));
    let now = clock::now();
    slots[0].elected(now, 7, now.at.plus(Duration::from_mins(1)), ElectionReason::Vacant);
    assert!(has(r#"quorate_set_leaderless{election="all"} 0"#));
    assert!(has(r#"quorate_set_able{election="all"} 1"#));
}

/// A leadership that ended at `second` after 1970 began.
fn ended(second: u64, why: &str) -> HistoryEntry {
    HistoryEntry {
        to: Some(WallTime::after_1970(Duration::from_secs(second))),
        ended: Some(why.to_owned()),
        ..HistoryEntry::default()
    }
}

/// The exported times of unplanned changes, latest first, for elections with these histories.
fn unplanned_changes(histories: &[&[HistoryEntry]]) -> Vec<u8> {
    let with_history = |history: &&[HistoryEntry]| {
        let handle = handle("a");
        handle.for_steering().set_history(history.to_vec());
        handle.for_reading()
    };
    let elections: Vec<_> = histories.iter().map(with_history).collect();
    let text = Metrics::new(handle("all").candidate_info(), 0).unwrap().render(&elections).unwrap();
    let time = |rank| {
        let series =
            format!(r#"quorate_unplanned_change_timestamp_seconds{{election="all",rank="{rank}"}} "#);
        text.lines().find_map(|line| line.strip_prefix(&series)).unwrap().parse().unwrap()
    };
    (1..=10).map(time).filter(|time| *time > 0).collect()
}

#[test]
fn unplanned_changes_include_faults_but_not_handovers() {
    for why in ["expired", "failed", "unready", "lapsed", "lost", "clock_diverged", "clock_stood"] {
        assert_eq!(unplanned_changes(&[&[ended(1, why), ended(2, why)]]), [2, 1], "{why}");
    }
    let handovers =
        ["shutdown", "resigned", "pause", "switchover", "failback", "balance", "trial", "completed"];
    for why in handovers.into_iter().chain(["interrupted", "of a later version"]) {
        assert!(unplanned_changes(&[&[ended(1, why)]]).is_empty(), "{why}");
    }
}

#[test]
fn leader_change_without_recorded_reason_is_unplanned_unless_takeover_is_immediate() {
    let after = |ms| HistoryEntry { nobody_led_ms: Some(ms), ..HistoryEntry::default() };
    assert!(unplanned_changes(&[&[ended(1, "expired"), after(3.0)]]).is_empty());
    assert_eq!(unplanned_changes(&[&[ended(1, "expired"), after(10_100.0)]]), [1]);
    let mut unobserved = ended(1, "expired");
    unobserved.ended_before = unobserved.to.take();
    assert_eq!(unplanned_changes(&[&[unobserved, HistoryEntry::default()]]), [1]);
}

#[test]
fn election_set_exports_unplanned_leader_changes_of_least_stable_election() {
    let twice = [ended(1, "failed"), ended(2, "failed")];
    assert_eq!(unplanned_changes(&[&[ended(5, "expired")], &twice, &[ended(5, "expired")]]), [5, 1]);
}

#[test]
fn first_scrape_has_timestamps_of_rare_events() {
    for (event, name, label) in [
        (MetricEvent::Overrun, "overrun", ""),
        (MetricEvent::Recovered, "recovery", ""),
        (MetricEvent::Amnesia { voter: 1 }, "voter_amnesia", r#",voter="b""#),
        (MetricEvent::Ended(EndReason::ClockStood), "clock_trip", r#",kind="stood""#),
        (MetricEvent::EpochReset(quorate_proto::ResetKind::Forgotten), "epoch_reset", r#",kind="forgotten""#),
    ] {
        let now = || Duration::from_micros(clock::now().wall_us).as_secs_f64();
        let (metrics, elections) = single_election();
        let before = now();
        metrics.metrics_sink().record(event);
        let text = metrics.render(&elections).unwrap();
        let mut set = text.lines().filter(|line| line.starts_with("quorate_last_") && !line.ends_with(" 0"));
        let (series, time) = set.next().unwrap().split_once(' ').unwrap();
        assert_eq!(series, format!(r#"quorate_last_{name}_timestamp_seconds{{election="orders"{label}}}"#));
        assert!((before..=now()).contains(&time.parse().unwrap()) && set.next().is_none(), "{text}");
    }
}

/// The series of churn, for a set whose elections had counted changes so many hours ago.
fn churn_series(family: &str, max_elections_with_own_series: usize, hours_ago: &[&[u64]]) -> Vec<String> {
    let now = Duration::from_micros(clock::now().wall_us);
    let change = |&hours: &u64| crate::CountedChange {
        at: now.saturating_sub(Duration::from_hours(hours)),
        term: 7,
        is_churn: true,
        cause: if hours > 1 { crate::CauseLabel::Stall } else { crate::CauseLabel::Work },
    };
    let election = |(number, hours): (usize, &&[u64])| {
        let handle = handle(&number.to_string());
        handle.for_steering().set_changes(hours.iter().map(change).collect());
        handle.for_reading()
    };
    let elections: Vec<_> = hours_ago.iter().enumerate().map(election).collect();
    let text = Metrics::new(handle("all").candidate_info(), max_elections_with_own_series)
        .unwrap()
        .render(&elections)
        .unwrap();
    let prefix = format!("quorate_{family}_timestamp_seconds{{");
    let series = text.lines().filter_map(|line| line.strip_prefix(&prefix));
    series.map(|rest| rest.split('}').next().unwrap().replace('"', "").replace("election=all,", "")).collect()
}

#[test]
fn set_exports_last_day_of_churn_overall_and_per_election() {
    let changes: [&[u64]; 3] = [&[1], &[25, 2, 1], &[]];
    assert_eq!(churn_series("churn", 2, &changes), ["rank=1,shard=", "rank=2,shard="]);
    let named = ["rank=1,shard=", "rank=1,shard=0", "rank=1,shard=1", "rank=2,shard=", "rank=2,shard=1"];
    assert_eq!(churn_series("churn", 3, &changes), named);
    assert_eq!(churn_series("churn", 100, &[[1; 12].as_slice(); 100]).len(), 12 + 500);
}

#[test]
fn each_exported_change_has_one_series_with_its_cause() {
    let causes = churn_series("churn_cause", 1, &[&[3], &[25, 2, 1]]);
    assert_eq!(causes, ["cause=stall,rank=2,shard=", "cause=work,rank=1,shard="]);
    assert_eq!(churn_series("churn_cause", 1, &[&[25]]), [""; 0]);
    assert_eq!(churn_series("churn_cause", 100, &[[1; 12].as_slice(); 100]).len(), 12 + 500);
}
