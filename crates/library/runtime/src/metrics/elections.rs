//! The gauges that each election has under its own name, and the gauges that sum up a set.
//!
//! To bound the number of series, a set with more than `max_elections_with_own_series` elections has no
//! series per election. The series of an election that leaves the set are removed.

use std::collections::BTreeMap;
use std::time::Duration;

use prometheus::{Gauge, GaugeVec};
use quorate_proto::{Moment, Now};
use quorate_redis::without_slot;

use super::churn;
use super::families::Families;
use super::series::{MetricResult, bool_value};
use crate::report::status::Phase;
use crate::state::candidate_info::CandidateInfo;
use crate::state::handle::ElectionHandle;
use crate::state::view::ElectionView;

pub(super) struct ElectionSeries {
    /// The name of the set, or of the single election.
    name: String,
    size: Gauge,
    led: Gauge,
    highest_term: Gauge,
    able: Gauge,
    able_elsewhere: Gauge,
    unable_elsewhere: Gauge,
    leaderless: Gauge,
    leaderless_time: Gauge,
    reserved: Gauge,
    /// The size of the largest set whose elections have series under their own names.
    max_elections_with_own_series: usize,
    last_scrape: BTreeMap<String, LastScrape>,
}

/// The state of an election that is kept between two scrapes.
#[derive(Default)]
struct LastScrape {
    per_election: Option<PerElectionSeries>,
    leaderless_since: Option<Moment>,
}

struct PerElectionSeries {
    is_leader: Gauge,
    master_status: Gauge,
    leader_tenure: Gauge,
    term: Gauge,
    observed_leader: Gauge,
}

impl ElectionSeries {
    pub(super) fn new(
        families: &Families,
        info: &CandidateInfo,
        max_elections_with_own_series: usize,
    ) -> MetricResult<Self> {
        let gauge = |family: &GaugeVec| family.get_metric_with_label_values(&[&info.election]);
        let elsewhere =
            |state| families.other_clusters.get_metric_with_label_values(&[info.election.as_str(), state]);
        Ok(Self {
            name: info.election.clone(),
            size: gauge(&families.set_size)?,
            led: gauge(&families.set_led)?,
            highest_term: gauge(&families.set_highest_term)?,
            able: gauge(&families.set_able)?,
            able_elsewhere: elsewhere("able")?,
            unable_elsewhere: elsewhere("unable")?,
            leaderless: gauge(&families.set_leaderless)?,
            leaderless_time: gauge(&families.set_leaderless_time)?,
            reserved: gauge(&families.set_reserved)?,
            max_elections_with_own_series,
            last_scrape: BTreeMap::new(),
        })
    }

    pub(super) fn update_gauges(
        &mut self,
        families: &Families,
        elections: &[ElectionHandle],
        now: Now,
    ) -> MetricResult<()> {
        let is_named = elections.len() <= self.max_elections_with_own_series;
        churn::update_gauges(families, &self.name, elections, is_named, now)?;

        let mut before = std::mem::take(&mut self.last_scrape);
        let led = elections.iter().filter(|handle| handle.holds(now.at)).count();
        // `exec --limit` is an upper bound, so a process that holds a slot does not count free slots as
        // leaderless.
        let has_slot = led > 0 && elections.iter().any(is_extra_slot);

        let views = || elections.iter().map(ElectionHandle::view);
        let mut leaderless = 0;
        let mut highest_term = None;
        let mut longest_leaderless = Duration::ZERO;

        for view in views() {
            let name = &view.info.election;
            let mut last_scrape = before.remove(name).unwrap_or_default();
            if is_named && last_scrape.per_election.is_none() {
                last_scrape.per_election = Some(PerElectionSeries::new(families, name)?);
            } else if !is_named && last_scrape.per_election.take().is_some() {
                PerElectionSeries::remove(families, name);
            }

            let term = view.leader(now.at).map(|leader| leader.term);
            highest_term = highest_term.max(term);
            let is_led = term.is_some() || view.sees_renewals(now.at) || view.is_reserved(now.at);
            let is_leaderless = !is_led && !view.steering.is_paused() && !has_slot;
            last_scrape.leaderless_since =
                is_leaderless.then(|| last_scrape.leaderless_since.unwrap_or(now.at));
            if let Some(since) = last_scrape.leaderless_since {
                leaderless += 1;
                longest_leaderless = longest_leaderless.max(now.at.observer_elapsed(since));
            }

            if let Some(per_election) = &last_scrape.per_election {
                per_election.update_gauges(&view, term, now.at);
                per_election.observed_leader.set(bool_value(is_led));
            }
            self.last_scrape.insert(name.clone(), last_scrape);
        }

        for (name, _) in before.iter().filter(|(_, last_scrape)| last_scrape.per_election.is_some()) {
            PerElectionSeries::remove(families, name);
        }

        self.size.set(count(elections.len()));
        self.led.set(count(led));
        self.highest_term.set(term_value(highest_term));
        self.able.set(count(views().filter(|view| can_lead(view, now.at)).count()));

        // An agent may also have elections that only its own cluster takes part in.
        let elsewhere = views().map(|view| view.steering.other_clusters);
        let elsewhere = elsewhere.max_by_key(|count| (count.able, count.unable)).unwrap_or_default();
        self.able_elsewhere.set(elsewhere.able.into());
        self.unable_elsewhere.set(elsewhere.unable.into());

        self.reserved.set(count(views().filter(|view| view.is_reserved(now.at)).count()));
        self.leaderless.set(count(leaderless));
        self.leaderless_time.set(longest_leaderless.as_secs_f64());
        Ok(())
    }
}

impl PerElectionSeries {
    fn new(families: &Families, election: &str) -> MetricResult<Self> {
        let [is_leader, master_status, leader_tenure, term, observed_leader] =
            Self::families(families).map(|family| family.get_metric_with_label_values(&[election]));
        Ok(Self {
            is_leader: is_leader?,
            master_status: master_status?,
            leader_tenure: leader_tenure?,
            term: term?,
            observed_leader: observed_leader?,
        })
    }

    fn remove(families: &Families, election: &str) {
        for family in Self::families(families) {
            // An error means that there is no such series.
            let _ = family.remove_label_values(&[election]);
        }
    }

    fn families(families: &Families) -> [&GaugeVec; 5] {
        let Families { is_leader, master_status, leader_tenure, term, observed_leader, .. } = families;
        [is_leader, master_status, leader_tenure, term, observed_leader]
    }

    fn update_gauges(&self, view: &ElectionView, term: Option<u64>, now: Moment) {
        let claim = view.valid_claim(now);
        self.is_leader.set(bool_value(claim.is_some()));
        self.master_status.set(bool_value(claim.is_some()));
        self.leader_tenure.set(claim.map_or(0.0, |claim| now.leader_elapsed(claim.since).as_secs_f64()));
        self.term.set(term_value(term));
    }
}

#[expect(clippy::cast_precision_loss, reason = "terms stay below 2^53, which a double carries exactly")]
fn term_value(term: Option<u64>) -> f64 {
    term.map_or(0.0, |term| term as f64)
}

fn is_extra_slot(handle: &ElectionHandle) -> bool {
    let name = handle.candidate_info().election.as_str();
    without_slot(name) != name
}

/// Whether the candidate leads or could take over. A pause is ignored, because it is not a fault of the
/// candidate.
fn can_lead(view: &ElectionView, now: Moment) -> bool {
    let is_campaigning = view.phase(now) != Phase::Resigned && !view.has_failed_work(now);
    view.holds(now) || is_campaigning && view.is_able() && view.has_quorum() && view.inert_reason().is_none()
}

pub(super) fn count(number: usize) -> f64 {
    u32::try_from(number).map_or(f64::NAN, f64::from)
}
