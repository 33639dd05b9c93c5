//! The gauges that each election has under its own name, and the gauges that sum up a set.
//!
//! To bound the number of series, a set with more than `max_elections_with_own_series` elections has no
//! series per election.

use std::collections::BTreeMap;

use quorate_proto::Moment;
use quorate_redis::without_slot;

use super::families::MetricResult;
use super::scrape::{Scrape, bool_value, count_value, term_value};
use crate::report::status::{InertReason, Pause, Phase};
use crate::state::handle::ElectionHandle;
use crate::state::view::ElectionView;

/// For each election without a leader, the time of the first scrape that saw none.
#[derive(Default)]
pub(super) struct Leaderless(BTreeMap<String, Moment>);

/// Adds the gauges that each of `elections` has under its own name.
#[rustfmt::skip]
pub(super) fn add_own_gauges(scrape: &Scrape<'_>, elections: &[ElectionHandle], now: Moment) -> MetricResult<()> {
    let is_leader = scrape.family("quorate_is_leader", &["election"], "1 while this candidate holds a valid lease, else 0; computed at the scrape")?;
    // Other Kubernetes controllers use this name and label.
    let master_status = scrape.family("leader_election_master_status", &["name"], "The same as quorate_is_leader; the election is in the label")?;
    let tenure = scrape.family("quorate_leader_tenure_seconds", &["election"], "How long this candidate has led without interruption; 0 on a standby")?;
    let term = scrape.family("quorate_term", &["election"], "The term of the leader that this candidate knows, itself included; 0: none")?;
    let observed_leader = scrape.family("quorate_observed_leader", &["election"], "1 while this candidate leads or sees a live leader anywhere, else 0")?;

    for view in elections.iter().map(ElectionHandle::view) {
        let name = [view.info.election.as_str()];
        let claim = view.valid_claim(now);
        is_leader.set(&name, bool_value(claim.is_some()))?;
        master_status.set(&name, bool_value(claim.is_some()))?;
        tenure.set(&name, claim.map_or(0.0, |claim| now.leader_elapsed(claim.since).as_secs_f64()))?;
        term.set(&name, term_value(view.leader(now).map(|leader| leader.term)))?;
        observed_leader.set(&name, bool_value(is_led(&view, now)))?;
    }
    Ok(())
}

/// Adds the gauges that sum up `elections`. A gauge that is no count shows the worst value of any election.
#[rustfmt::skip]
pub(super) fn add_set_gauges(scrape: &Scrape<'_>, elections: &[ElectionHandle], now: Moment) -> MetricResult<()> {
    let views = || elections.iter().map(ElectionHandle::view);
    let led = || views().filter(|view| view.holds(now));
    let highest_term = views().filter_map(|view| Some(view.leader(now)?.term)).max();
    let able = views().filter(|view| can_lead(view, now)).count();
    let reserved = views().filter(|view| view.is_reserved(now)).count();
    let validity = led().map(|view| view.remaining(now)).min().unwrap_or_default();
    let voters_held = led().map(|view| view.voters_held(now)).min().unwrap_or_default();
    let pauses: Vec<_> = views().filter_map(|view| view.steering.pause.clone()).collect();
    let paused_until = pauses.iter().map(Pause::until_seconds).fold(0.0, f64::max);
    scrape.add(&[
        ("quorate_set_size", count_value(elections.len()), "The number of elections that this candidate takes part in"),
        ("quorate_set_led", count_value(led().count()), "The number of elections that this candidate leads"),
        ("quorate_set_highest_term", term_value(highest_term), "The highest term of the present leaders that this candidate knows in its elections; 0: none"),
        ("quorate_set_able", count_value(able), "The number of elections that this candidate leads, or could take over now"),
        ("quorate_set_reserved", count_value(reserved), "The number of elections that this candidate sees held on the former server of a voter's address"),
        ("quorate_validity_remaining_seconds", validity.as_secs_f64(), "The remaining time of this candidate's lease; 0 on a standby"),
        ("quorate_voters_held", count_value(voters_held), "The number of voters that count towards this candidate's lease; 0 on a standby"),
        ("quorate_paused", bool_value(!pauses.is_empty()), "1 while this candidate knows that the election is paused, or one of the set, so that nobody leads; else 0"),
        ("quorate_paused_until_timestamp_seconds", paused_until, "When the pause ends, in seconds since 1970, by the clock of the host that requested it; 0 without a pause"),
    ])?;

    let reasons: Vec<_> = views().filter_map(|view| view.inert_reason()).collect();
    let inert = InertReason::ALL.iter().map(|reason| (reason.word(), bool_value(reasons.contains(reason))));
    scrape.add_by("quorate_inert", "reason", inert, "1 while this candidate may not be elected for this reason, else 0")?;

    // An agent may also have elections that only its own cluster takes part in.
    let elsewhere = views().map(|view| view.steering.other_clusters);
    let elsewhere = elsewhere.max_by_key(|count| (count.able, count.unable)).unwrap_or_default();
    let elsewhere = [("able", f64::from(elsewhere.able)), ("unable", f64::from(elsewhere.unable))];
    scrape.add_by("quorate_other_cluster_candidates", "state", elsewhere, "The number of candidates that are known to run in other clusters, by whether they could lead")
}

impl Leaderless {
    /// Finds the elections that have no leader at `now`, and adds the gauges about them.
    #[rustfmt::skip]
    pub(super) fn add_gauges(&mut self, scrape: &Scrape<'_>, elections: &[ElectionHandle], now: Moment) -> MetricResult<()> {
        // `exec --limit` is an upper bound, so a process that holds a slot does not count free slots as
        // leaderless.
        let has_slot = elections.iter().any(|handle| handle.holds(now)) && elections.iter().any(is_extra_slot);
        let views = elections.iter().map(ElectionHandle::view);
        let before = std::mem::take(&mut self.0);
        for view in views.filter(|view| !is_led(view, now) && !view.steering.is_paused() && !has_slot) {
            let name = &view.info.election;
            self.0.insert(name.clone(), before.get(name).copied().unwrap_or(now));
        }

        let longest = self.0.values().map(|&since| now.observer_elapsed(since)).max().unwrap_or_default();
        scrape.add(&[
            ("quorate_set_leaderless", count_value(self.0.len()), "The number of elections for which this candidate sees no live leader anywhere, except for paused ones"),
            ("quorate_set_leaderless_seconds", longest.as_secs_f64(), "The longest time that any of this candidate's elections has been without a leader, counted from the first scrape that saw none; 0 if all have a leader"),
        ])
    }
}

fn is_led(view: &ElectionView, now: Moment) -> bool {
    view.leader(now).is_some() || view.sees_renewals(now) || view.is_reserved(now)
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
