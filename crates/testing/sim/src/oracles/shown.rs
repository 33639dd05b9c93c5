//! What Quorate shows is true: leader readiness, `/leaderz` and `quorate_is_leader` rise and fall with the
//! lease.

use std::time::Duration;

use super::health::Health;
use super::moves::may_be_split;
use super::safety::{STOP_GRACE, is_granted_by_majority};
use super::{Excuse, Oracle, Verdict, first_excuse};
use crate::history::{Grant, History, Sample, Tenure};
use crate::workloads::NAME;

/// A standby has polled the voters after this time.
const LEADER_DISCOVERY_TIME: Duration = Duration::from_secs(3);

pub(super) fn samples(history: &History, verdict: &mut Verdict) {
    for sample in &history.samples {
        let begun = history.tenures.iter().filter(|tenure| tenure.span.start < sample.at);
        // `moves::one_server` judges the holders on another server.
        let own = history.tenures.iter().rfind(|tenure| {
            tenure.process == sample.process
                && (tenure.span.start < sample.at || Some(tenure.term) == sample.term)
        });
        let latest = begun.clone().filter(|tenure| {
            own.is_none_or(|own| {
                own.span.end < sample.at && Some(own.term) != sample.term
                    || !may_be_split(history, own, tenure)
            })
        });
        let latest = latest.max_by_key(|tenure| tenure.term);
        let is_hidden = begun.map(|tenure| tenure.term).max() != latest.map(|tenure| tenure.term);
        let unsettled = latest.and_then(|latest| excuse_for_lag(history, sample, latest));
        verdict.is_excused(Oracle::Shown, first_excuse! { OtherServer if is_hidden }.or(unsettled));
        let error = false_positive(history, sample, latest)
            .or_else(|| false_negative(history, sample, latest?, unsettled.is_none()));
        verdict.check(Oracle::Shown, error.is_none(), || {
            format!("{}: {sample:?}, with {latest:?}", error.unwrap_or_default())
        });
    }
}

/// This holds under all faults.
fn false_positive(history: &History, sample: &Sample, latest: Option<&Tenure>) -> Option<&'static str> {
    let is_ready = sample.is_ready.contains(&true);
    let invites_work = sample.is_leaderz_ok || is_ready;
    if !invites_work && !sample.is_leader_metric && sample.validity.is_zero() {
        return None;
    }
    let needed = sample.validity.max(history.scaled(STOP_GRACE) * u32::from(invites_work));
    // The claim is shown a moment before the work begins.
    let latest = latest.filter(|tenure| Some(tenure.term) >= sample.term);
    if latest.is_some_and(|tenure| tenure.process != sample.process) {
        Some("a second leader")
    } else if !is_granted_by_majority(history, NAME, sample.process, &(sample.at..sample.at + needed)) {
        Some("more than the voters have granted")
    } else if sample.voters_held > voters_renewed(history, sample) {
        Some("more voters than have renewed the lease")
    } else if invites_work && latest.is_some_and(|tenure| tenure.stopping_at < sample.at) {
        Some("leading although the work has to stop")
    } else if is_ready && latest.is_some_and(|tenure| tenure.ready_at.is_none_or(|at| sample.at < at)) {
        Some("ready before the work is")
    } else {
        None
    }
}

fn voters_renewed(history: &History, sample: &Sample) -> usize {
    let lasts = |grant: &Grant| {
        grant.process == sample.process
            && grant.span.start <= sample.at
            && sample.at <= grant.renewed_by(sample.at) + history.ttl
    };
    (0..history.present_voters.end).filter(|&voter| history.grants_at(NAME, voter).any(lasts)).count()
}

/// After a fault, a standby may not know the leader, and a sidecar's lease may be in jeopardy between two acts.
fn excuse_for_lag(history: &History, sample: &Sample, latest: &Tenure) -> Option<Excuse> {
    let recently = sample.at.saturating_sub(history.ttl)..sample.at;
    [latest.host, sample.host].into_iter().find_map(|host| {
        Health::of_host(history, host).excuse_unless(|health| health.reaches_all_voters(&recently))
    })
}

fn false_negative(
    history: &History,
    sample: &Sample,
    latest: &Tenure,
    is_settled: bool,
) -> Option<&'static str> {
    if latest.last_act? <= sample.at {
        return None;
    }

    let is_own = latest.process == sample.process;
    let known_since = sample.at.saturating_sub(history.scaled(LEADER_DISCOVERY_TIME));
    let has_polled = latest.span.start < known_since
        && history.waits.iter().any(|wait| {
            wait.process == sample.process && wait.span.start < known_since && sample.at < wait.span.end
        });
    let is_serving = sample.is_leaderz_ok && latest.ready_at.is_some_and(|at| at < sample.at);

    if is_own && (!sample.is_leader_metric || is_settled && !sample.is_leaderz_ok) {
        Some("the leader is shown as a standby")
    } else if is_own && is_serving && sample.is_ready.contains(&false) {
        Some("not ready although the work is")
    } else if (is_own || is_settled && has_polled) && sample.term != Some(latest.term) {
        Some("not the leader's term")
    } else {
        None
    }
}
