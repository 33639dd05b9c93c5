//! The table "Which alert fires when" of docs/reference/alert-coverage.md. A cell is one situation in one run
//! mode. For each cell, real processes with real voters go through the situation. Their scrapes are laid out
//! on a timeline, on which promtool runs the rules for hosts and those of the charts. The way of scraping
//! must not change the result.

mod monitoring;
mod paging;
mod random_hour;
mod replay;
mod service;
mod stories;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Mutex;
use std::{iter, thread};

use quorate_testkit::manual::page;
use quorate_testkit::released_program;

use self::monitoring::{Monitoring, Platform, TWIN, Variation};
use self::replay::{FiredAlert, replay};
use self::service::{RunMode, Setup};
use self::timeline::Timeline;

/// How many cells run at a time. Most of them wait for a lease to expire.
const PARALLEL_CELLS: usize = 10;
/// The run modes, by their names in the column "applies to".
const RUN_MODES: [(&str, RunMode); 5] = [
    ("`run`", RunMode::Run),
    ("`exec`", RunMode::Exec),
    ("a set", RunMode::Set),
    ("`exec --limit`", RunMode::Slots),
    ("`agent`", RunMode::Agent),
];

struct Cell {
    situation: String,
    mode: RunMode,
    alerts: Vec<ExpectedAlert>,
}

struct ExpectedAlert {
    name: String,
    is_critical: bool,
    within_minutes: usize,
}

fn cells() -> Vec<Cell> {
    let page = page("reference/alert-coverage.md");
    let section = page.split_once("# Which alert fires when\n").unwrap().1;
    let lines = section.lines().skip_while(|line| !line.starts_with('|'));
    let mut rows = lines
        .take_while(|line| line.starts_with('|'))
        .map(|line| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>());
    assert_eq!(rows.next().unwrap(), ["situation", "applies to", "alerts"]);
    let mut cells = Vec::new();
    for row in rows.skip(1) {
        assert_eq!(row.len(), 3, "{row:?}");
        for mode in run_modes(row[1]) {
            let alerts = row[2].split(", ").filter(|part| *part != "none").map(alert).collect();
            cells.push(Cell { situation: row[0].to_owned(), mode, alerts });
        }
    }
    assert!(cells.len() >= 88, "the table has lost a situation or a run mode: {} cells", cells.len());
    cells
}

fn run_modes(text: &str) -> Vec<RunMode> {
    if text == "all" {
        return RUN_MODES.map(|(_, mode)| mode).to_vec();
    }
    text.split(", ").map(|name| RUN_MODES.iter().find(|(known, _)| *known == name).unwrap().1).collect()
}

/// Parses an alert of the table, which is bold if it is critical.
fn alert(text: &str) -> ExpectedAlert {
    let (name, minutes) = text.strip_suffix(" min").unwrap().split_once(" within ").unwrap();
    ExpectedAlert {
        name: format!("Quorate{}", name.trim_matches(['`', '*'])),
        is_critical: name.starts_with("**"),
        within_minutes: minutes.parse().unwrap(),
    }
}

/// What an alert is about. Churn, a missing leader and a missing standby may fire for each election of a set.
fn subject(alert: &FiredAlert) -> BTreeMap<String, String> {
    let mut labels = alert.labels.clone();
    labels.remove("shard");
    if let Some(set) = labels.remove("election_set") {
        labels.insert("election".to_owned(), set);
    }
    if ["QuorateLeaseChurn", "QuorateNoStandby"].contains(&alert.name()) {
        labels.remove("election");
    }
    labels
}

/// Whether each alert of the cell fires in time, once, and at the end. No other alert fires, and none for a
/// twin.
fn is_as_documented(cell: &Cell, timeline: &Timeline, variation: Variation, fired: &[FiredAlert]) -> bool {
    let is_expected = |alert: &FiredAlert| {
        cell.alerts.iter().any(|one| one.name == alert.name() && one.is_critical == alert.is_critical())
            && alert.minutes.iter().all(|minute| *minute > timeline.quiet_minutes)
            && alert.labels.values().all(|value| value != TWIN)
    };
    if variation == Variation::SlowScrapes {
        let is_outage = cell.alerts.iter().any(|alert| alert.is_critical);
        // Slow scrapes may miss all runs of a crash loop.
        let is_unseen_outage = |alert: &FiredAlert| is_outage && alert.name() == "QuorateMetricsAbsent";
        return fired
            .iter()
            .all(|alert| !alert.is_critical() || is_expected(alert) || is_unseen_outage(alert));
    }

    let has_fired = |expected: &ExpectedAlert| {
        let alerts = || fired.iter().filter(|alert| alert.name() == expected.name);
        let fires_at = |minute| alerts().any(|alert| alert.minutes.contains(&minute));
        alerts().map(subject).collect::<BTreeSet<_>>().len() == 1
            && fires_at(timeline.quiet_minutes + expected.within_minutes)
            && fires_at(timeline.minutes())
    };
    fired.iter().all(is_expected) && cell.alerts.iter().all(has_fired)
}

/// Each cell runs on all platforms. Its one variation and that variation's platform rotate through the table.
#[test]
fn alert_coverage_table_matches_real_metrics() {
    assert_table(None, |index| {
        let platform = Platform::ALL[index % Platform::ALL.len()];
        let variation = platform.variations().into_iter().cycle().nth(index).unwrap();
        Platform::ALL.map(Monitoring::plain).into_iter().chain([Monitoring { platform, variation }]).collect()
    });
}

#[test]
#[ignore = "tier 3"]
fn alert_coverage_table_holds_for_all_variations() {
    let varied = |platform: Platform| {
        platform.variations().into_iter().map(move |variation| Monitoring { platform, variation })
    };
    assert_table(None, |_| Platform::ALL.into_iter().flat_map(varied).collect());
}

#[test]
#[ignore = "tier 3"]
fn alert_coverage_table_holds_for_last_release() {
    let Some(program) = released_program() else { return };
    assert_table(Some(Box::leak(program.into_boxed_path())), |_| {
        Platform::ALL.map(Monitoring::plain).to_vec()
    });
}

/// Records each cell once, and replays it in the set-ups that `monitorings` returns for its index.
fn assert_table(released: Option<&'static Path>, monitorings: impl Fn(usize) -> Vec<Monitoring> + Sync) {
    assert_no_errors(PARALLEL_CELLS, cells().into_iter().enumerate(), |(index, cell)| {
        let timeline = stories::play(&cell.situation, Setup { mode: cell.mode, released });
        let error = |monitoring: Monitoring| {
            let mut fired = replay(&timeline, monitoring, monitoring.platform.rules(cell.mode)?);
            // These rules expect the replicas of the chart's Deployment. Those of the library chart would
            // not.
            if cell.situation == stories::CRON_JOB && monitoring.platform == Platform::Release {
                fired.retain(|alert| alert.name() != "QuorateNoStandby");
            }
            let is_right = is_as_documented(&cell, &timeline, monitoring.variation, &fired);
            (!is_right).then(|| format!("{} ({:?}, {monitoring:?}): {fired:?}", cell.situation, cell.mode))
        };
        monitorings(index).into_iter().filter_map(error).collect()
    });
}

/// Checks all cases on several threads, and reports all their errors together.
fn assert_no_errors<T>(
    threads: usize,
    cases: impl Iterator<Item = T> + Send,
    check: impl Fn(T) -> Vec<String> + Sync,
) {
    let queue = Mutex::new(cases);
    let errors = Mutex::new(Vec::new());
    let lane = || {
        for case in iter::from_fn(|| queue.lock().unwrap().next()) {
            let found = check(case);
            errors.lock().unwrap().extend(found);
        }
    };

    thread::scope(|scope| {
        for lane in (0..threads).map(|_| scope.spawn(lane)).collect::<Vec<_>>() {
            if lane.join().is_err() {
                errors.lock().unwrap().push("A case did not come about: see above.".to_owned());
            }
        }
    });
    let errors = errors.into_inner().unwrap();
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}
