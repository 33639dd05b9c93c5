//! Verdicts on invented elections. Times are seconds since 1970.

use super::*;

fn at(second: u64) -> WallTime {
    WallTime::after_1970(Duration::from_secs(second))
}

/// A leadership whose term is its start.
fn running(from: u64) -> HistoryEntry {
    HistoryEntry { term: from, from: at(from), ..HistoryEntry::default() }
}

fn ended(from: u64, to: u64, why: &str) -> HistoryEntry {
    HistoryEntry { to: Some(at(to)), ended: Some(why.to_owned()), ..running(from) }
}

fn failed(from: u64, to: u64) -> HistoryEntry {
    HistoryEntry { exit_code: Some(3), ..ended(from, to, "failed") }
}

fn usual(history: &[HistoryEntry], now: u64) -> Circumstances<'_> {
    let work = LeaderWork::default();
    Circumstances { is_paused: false, is_any_slot_held: false, work, history, now: at(now) }
}

/// The leader is that of the last entry, unless that has ended.
fn judged(circumstances: Circumstances<'_>) -> Health {
    let leader = circumstances.history.last().filter(|led| led.to.is_none());
    let mut health = leader.map_or(Health::leaderless(false), |led| Health::led(led.term, None));
    health.consider(circumstances);
    health
}

fn is_ongoing(history: &[HistoryEntry], now: u64) -> Option<bool> {
    Some(judged(usual(history, now)).failures?.is_ongoing)
}

fn lines(elections: &[(&str, Health)]) -> Vec<String> {
    let all = findings(elections.iter().map(|(name, health)| (*name, health)));
    all.into_iter().flat_map(|finding| [vec![finding.title], finding.details].concat()).collect()
}

#[test]
fn failure_is_over_once_the_work_has_run_well() {
    let once = [failed(0, 900), running(901)];
    assert_eq!([903, 906, 1201].map(|now| is_ongoing(&once, now)), [Some(true), Some(false), None]);

    let again = [failed(0, 20), failed(21, 41), running(42)];
    assert_eq!([62, 82].map(|now| is_ongoing(&again, now)), [Some(true), Some(false)], "it fails every 20 s");

    assert_eq!(is_ongoing(&[failed(0, 1), ended(2, 3, "completed")], 4), Some(false));
    assert_eq!(is_ongoing(&[failed(0, 1)], 9000), Some(true), "nobody has led since");

    let work = LeaderWork { state: Some(WorkState::Starting), slow_stop: None };
    assert!(judged(Circumstances { work, ..usual(&once, 960) }).ongoing_failures().is_some());
}

#[test]
fn findings_tell_the_shard_that_still_fails_from_repaired_ones() {
    let repaired = || judged(usual(&[failed(0, 1), running(2)], 60));
    let failing = judged(usual(&[failed(0, 1), failed(50, 51), running(59)], 60));
    let mut elections = ["s-10", "s-1", "s-2", "s-3"].map(|name| (name, repaired())).to_vec();
    elections.push(("s-7", failing));
    let expected = [
        "Work fails: 1 of 5",
        "s-7: The command failed (exit code 3).",
        "Work interrupted recently: 4 of 5",
        "s-1, s-2, s-3 and 1 more: The command failed (exit code 3).",
    ];
    assert_eq!(lines(&elections), expected);
}

#[test]
fn only_an_unexplained_vacancy_is_a_fault() {
    let paused = judged(Circumstances { is_paused: true, is_any_slot_held: true, ..usual(&[], 0) });
    let free = judged(Circumstances { is_any_slot_held: true, ..usual(&[], 0) });
    let mut unknown = Health::leaderless(true);
    unknown.consider(Circumstances { is_any_slot_held: true, ..usual(&[], 0) });
    let all = [paused, free, unknown, judged(usual(&[], 0))];
    let found = findings(all.iter().map(|health| ("orders", health)));
    let found: Vec<_> = found.iter().map(|finding| (finding.title.as_str(), finding.is_fault)).collect();
    let faults = [("Without a leader: 1 of 4", true), ("Leader unknown: 1 of 4", true)];
    assert_eq!(found, [faults, [("Paused: 1 of 4", false), ("Free slots: 1 of 4", false)]].concat());
}

#[test]
fn slow_stop_is_one_finding_with_advice() {
    let stop = SlowStop { leader: "a".to_owned(), seconds: 31, has_command: false, total: None };
    let work = LeaderWork { state: Some(WorkState::Stopping), slow_stop: Some(stop) };
    let mut health = Health::led(7, Some(Doubt::SteppingDown));
    health.consider(Circumstances { work, ..usual(&[], 0) });
    let lines = lines(&[("s-1", health.clone()), ("s-2", health)]);
    assert_eq!((lines.len(), lines[0].as_str()), (3, "Work does not stop: 2 of 2"));
    assert!(lines[1].starts_with("s-1, s-2: a was asked to stop its work at least 31 s ago"), "{lines:?}");
    assert!(lines[2].starts_with("If the work hangs, kill its process"), "{lines:?}");
}

#[test]
fn json_has_kinds_next_to_sentences() {
    let health = Health {
        work_problem: Some(WorkProblem::NotReady(WorkState::Starting)),
        ..Health::led(7, Some(Doubt::MayStillLead))
    };
    let expected = serde_json::json!({
        "condition": "led",
        "doubt": "may still lead",
        "doubtKind": "mayStillLead",
        "workProblem": "The leader's work is not ready: its state is starting.",
        "workProblemKind": "notReady",
    });
    assert_eq!(serde_json::to_value(health).ok(), Some(expected));
    assert_eq!(
        serde_json::to_value(Health::led(7, None)).ok(),
        Some(serde_json::json!({"condition": "led"}))
    );
}

#[test]
fn lease_is_in_doubt_after_half_its_ttl() {
    let doubt = |left| Doubt::about_lease(Duration::from_secs(left), Duration::from_secs(10));
    assert_eq!(doubt(5), None);
    assert_eq!(doubt(4).map(|doubt| doubt.to_string()).as_deref(), Some("has not renewed for 6 s"));
}
