//! Pages follow the work. In each half hour of a random timeline, which is composed of real scrapes:
//!
//! - If no work has run for 80 % of the time, a critical alert fires in at least a third of the minutes.
//! - If one leader has worked throughout, no critical alert fires at the end.
//!
//! The first rule has a known exception, which docs/reference/alert-coverage.md states. A rollout during a
//! crash loop resets the kubelet's backoff and the pods' age. Such a half hour only has to page at all.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use quorate_local_redis::LocalServer;
use serde_json::Value;

use super::assert_no_errors;
use super::monitoring::{Monitoring, Platform};
use super::random_hour::{Crash, MINUTES, Step, View, simulate};
use super::replay::{FiredAlert, replay};
use super::service::{RunMode, Service, Setup};
use super::stories::{SHORT_TTL, all_show, is_healthy, is_leaderless};
use super::timeline::{SCRAPE_SECONDS, Target, Timeline};
use crate::alerts::rules::series;

const WINDOW_MINUTES: usize = 30;
const STEPS_PER_MINUTE: usize = 4;
/// A fifth of the window.
const MAX_WORK_SECONDS_IN_OUTAGE: u32 = 6 * 60;

/// A real scrape for each [`View`].
struct Recording {
    leader: Target,
    standby: Target,
    leaderless: Target,
    no_quorum: Target,
}

impl Recording {
    fn new() -> Self {
        let mut service = Service::new(Setup { mode: RunMode::Exec, released: None }, SHORT_TTL);
        let healthy = service.wait("all is well", is_healthy);

        let leader = service.leader();
        let standby = 1 - leader;
        service.resign(standby);
        service.crash(leader);
        let mut leaderless =
            service.wait("nobody leads", |_, all| is_leaderless(all) && all_show(all, "voter_up{", 3));

        service.voters.servers.iter_mut().for_each(LocalServer::kill);
        let mut no_quorum = service.wait("no voter responds", |_, all| all_show(all, "voter_up{", 0));

        Self {
            leader: healthy[leader].clone(),
            standby: healthy[standby].clone(),
            leaderless: leaderless.remove(standby),
            no_quorum: no_quorum.remove(standby),
        }
    }

    fn targets(&self, step: &Step) -> Vec<Target> {
        let target = |(machine, &(revision, view))| {
            let recorded = match view {
                View::Leader => self.leader.clone(),
                View::Standby => self.standby.clone(),
                View::Leaderless => self.leaderless.clone(),
                View::NoQuorum => self.no_quorum.clone(),
                View::Failed => Target { scrapes: None, ..self.standby },
            };
            Target { machine, revision, ..recorded }
        };
        step.pods.iter().enumerate().map(target).collect()
    }

    fn timeline(&self, steps: &[Step]) -> Timeline {
        let mut timeline = Timeline::new(0, self.targets(&steps[0]));
        timeline.watched_minutes = MINUTES;
        for (index, pair) in (0..).zip(steps.windows(2)) {
            if pair[0].pods != pair[1].pods {
                timeline.push(index * SCRAPE_SECONDS, self.targets(&pair[1]));
            }
        }
        timeline
    }
}

/// The critical alerts and the series that they need. The other rules would triple promtool's time.
fn paging_rules(platform: Platform) -> Value {
    let mut rules = platform.rules(RunMode::Exec).unwrap().clone();
    for group in rules["groups"].as_array_mut().unwrap() {
        let rules = group["rules"].as_array_mut().unwrap();
        let mut needed = BTreeSet::new();
        for index in (0..rules.len()).rev() {
            let rule = &rules[index];
            let is_needed = rule["record"].as_str().is_some_and(|name| needed.contains(name));
            if is_needed || rule["labels"]["severity"] == "critical" {
                needed.extend(series(rule["expr"].as_str().unwrap()));
            } else {
                rules.remove(index);
            }
        }
    }
    rules
}

/// The last minutes of the half hours for which a condition holds.
fn half_hours(steps: &[Step], condition: impl Fn(&[Step]) -> bool) -> Vec<usize> {
    let window = |end: usize| &steps[(end - WINDOW_MINUTES) * STEPS_PER_MINUTE + 1..=end * STEPS_PER_MINUTE];
    (WINDOW_MINUTES..=MINUTES).filter(|end| condition(window(*end))).collect()
}

fn is_outage(steps: &[Step]) -> bool {
    steps.iter().map(|step| step.worked_seconds).sum::<u32>() <= MAX_WORK_SECONDS_IN_OUTAGE
}

fn has_one_leader(steps: &[Step]) -> bool {
    steps.iter().all(|step| step.term.is_some() && step.term == steps[0].term)
}

fn assert_pages_follow_work(seeds: Range<u64>, crash: Option<Crash>) {
    let recording = Recording::new();
    let rules = Platform::ALL.map(|platform| (platform, paging_rules(platform)));
    let seeds_with_outage = AtomicU64::new(0);
    let healthy_seeds = AtomicU64::new(0);

    assert_no_errors(2, seeds.clone(), |seed| {
        let (faults, steps) = simulate(seed, crash);
        let outages = half_hours(&steps, is_outage);
        let healthy = half_hours(&steps, has_one_leader);
        seeds_with_outage.fetch_add(u64::from(!outages.is_empty()), Ordering::Relaxed);
        healthy_seeds.fetch_add(u64::from(!healthy.is_empty()), Ordering::Relaxed);
        if outages.is_empty() && healthy.is_empty() {
            return Vec::new();
        }

        let timeline = recording.timeline(&steps);
        let error = |(platform, rules): &(Platform, Value)| {
            let alerts = replay(&timeline, Monitoring::plain(*platform), rules);
            let paged: BTreeSet<_> =
                alerts.into_iter().filter(FiredAlert::is_critical).flat_map(|alert| alert.minutes).collect();
            let is_missed = |end: &&usize| {
                let minutes = **end + 1 - WINDOW_MINUTES..**end + 1;
                let needed = if faults.restarts_crash_loop_in(&minutes) { 1 } else { WINDOW_MINUTES / 3 };
                paged.range(minutes).count() < needed
            };
            let missed: Vec<_> = outages.iter().filter(is_missed).collect();
            let needless: Vec<_> = healthy.iter().filter(|end| paged.contains(end)).collect();

            (!missed.is_empty() || !needless.is_empty()).then(|| {
                format!(
                    "seed {seed}, {platform:?}: too few pages before the minutes {missed:?}, and needless ones at \
                     {needless:?}. Pages: {paged:?}. {faults:?}"
                )
            })
        };
        rules.iter().filter_map(error).collect()
    });

    let counts = [seeds_with_outage, healthy_seeds].map(AtomicU64::into_inner);
    println!("measured: seeds with an outage, and with a healthy half hour: {counts:?}");
    assert!(counts.iter().all(|count| *count >= (seeds.end - seeds.start) / 5), "{counts:?}");
}

#[test]
fn pages_follow_work() {
    assert_pages_follow_work(0..20, None);
}

#[test]
fn pages_follow_work_if_restarted_container_leads_at_once() {
    assert_pages_follow_work(0..20, Some(Crash::ContainerWithRelease));
}

#[test]
#[ignore = "tier 3"]
fn pages_follow_work_for_more_seeds() {
    assert_pages_follow_work(20..200, None);
}
