//! Finds the candidate that a switchover names.
//!
//! A status outlives a crash, so a restarted host is listed twice. Only a candidate that responds counts.

use std::time::Duration;

use quorate_host::clock;
use quorate_redis::Audience;
use quorate_runtime::Leader;

use super::refusal::SwitchoverError;
use crate::notes::digest::Digest;
use crate::pacing::{max_propagation_time, max_read_time};
use crate::roster::store::RosterStore;
use crate::roster::{CandidateStatus, Roster, member_id};

/// Interval of checks for the response of a candidate.
const POLL_INTERVAL: Duration = Duration::from_millis(30);
/// Limits the wait for a candidate that has probably crashed, because the voter timeout grows with the TTL.
const MAX_SHORT_WAIT: Duration = Duration::from_secs(2);
const NO_RESPONSE_REASON: &str = "it does not respond: it has crashed, or does not reach the voters";

/// The candidates that have the requested identity.
#[derive(Default)]
pub(super) struct MatchingCandidates {
    responding: Vec<CandidateStatus>,
    silent: Vec<CandidateStatus>,
}

/// Refuses a switchover that the listed identities rule out.
pub(super) fn check_names(
    candidates: &[&CandidateStatus],
    from: &Leader,
    to: &str,
) -> Result<(), SwitchoverError> {
    let count = |name: &str| candidates.iter().filter(|one| one.identity == name).count();
    let leader = from.identity.as_deref().unwrap_or_default();
    match count(to) {
        0 | 1 if leader == to => Err(SwitchoverError::LeadsAlready(to.to_owned())),
        0 if !candidates.is_empty() => {
            let mut names: Vec<_> = candidates.iter().map(|one| one.identity.as_str()).collect();
            names.sort_unstable();
            let known = format!("the candidates are {}", names.join(", "));
            Err(SwitchoverError::Unknown { wanted: to.to_owned(), known })
        }
        _ if count(leader) == 0 => Err(SwitchoverError::UnsupportedByLeader(leader.to_owned())),
        _ => Ok(()),
    }
}

/// Refuses a target that is able to lead, but would not take this election. The leader would stop for
/// nothing.
pub(super) fn check_can_take(target: &CandidateStatus, election: &str) -> Result<(), SwitchoverError> {
    let why = if let Some(slot) = target.work.as_ref().and_then(|work| work.extra_slot(election)) {
        format!("it holds slot {slot} of this name; choose a process that waits for a slot")
    } else if target.backoffs.as_ref().is_some_and(|backoffs| backoffs.contains(&Digest::of(election))) {
        "its work for this election has failed or ended there, and its backoff is not over yet".to_owned()
    } else {
        return Ok(());
    };
    Err(SwitchoverError::Unable { identity: target.identity.clone(), why })
}

/// Asks the candidates with this identity to write their status again, including those that start meanwhile.
pub(super) async fn probe_candidates(
    roster_store: &RosterStore,
    mut before: Roster,
    identity: &str,
    ttl: Duration,
) -> MatchingCandidates {
    let voter_timeout = roster_store.notes.timeout();
    let started_at = clock::now().at;
    let mut deadline = started_at.plus(max_propagation_time(ttl, voter_timeout));
    let mut matching = MatchingCandidates::default();
    let mut notified = 0;

    loop {
        let listed: Vec<_> = before.present(started_at).filter(|one| one.identity == identity).collect();
        let notify =
            (std::mem::replace(&mut notified, listed.len()) < listed.len()).then_some(Audience::Prefix);
        let mut latest = Roster::default();
        latest.learn(started_at, roster_store.announce(None, notify).quorum().await.candidates(0));
        matching.update(&listed, &latest.present(started_at).collect::<Vec<_>>());

        let now = clock::now().at;
        // The full wait serves a candidate that gets no notifications. Cut it short if another candidate
        // with the same identity has responded, or if the silent ones were unable to lead anyway.
        if !matching.responding.is_empty() || matching.silent.iter().all(|one| one.unable.is_some()) {
            deadline = deadline.earliest(now.plus(max_read_time(voter_timeout).min(MAX_SHORT_WAIT)));
        }
        if matching.silent.is_empty() || !now.is_before(deadline) {
            return matching;
        }

        before.add_newcomers(&latest);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

impl MatchingCandidates {
    /// Sorts the `listed` candidates by whether any read has shown a newer status.
    fn update(&mut self, listed: &[&CandidateStatus], latest: &[&CandidateStatus]) {
        let earlier = std::mem::take(self).responding;
        for &before in listed {
            let is_newer = |one: &&CandidateStatus| one.id == before.id && one.heartbeat > before.heartbeat;
            match latest.iter().copied().chain(&earlier).find(is_newer) {
                Some(status) => self.responding.push(status.clone()),
                None => self.silent.push(before.clone()),
            }
        }
    }

    /// The only candidate that responds, if it is able to take over from the leader.
    pub(super) fn choose(self, from: &Leader, identity: &str) -> Result<CandidateStatus, SwitchoverError> {
        let Self { responding, silent } = self;
        let unable =
            |why: &str| SwitchoverError::Unable { identity: identity.to_owned(), why: why.to_owned() };
        let target = match (&responding[..], &silent[..]) {
            ([only], _) => only,
            ([], [only]) => return Err(unable(only.unable.as_deref().unwrap_or(NO_RESPONSE_REASON))),
            ([], _) => return Err(unable(NO_RESPONSE_REASON)),
            (several, _) => return Err(SwitchoverError::Several(several.len(), identity.to_owned())),
        };
        // The lease may still belong to the crashed process that the target has replaced.
        if from.identity.as_deref() == Some(identity) {
            match from.member().map(|member| member_id(&target.id) == Some(member)).or(target.leads) {
                Some(true) => return Err(SwitchoverError::LeadsAlready(identity.to_owned())),
                Some(false) => {}
                None => return Err(SwitchoverError::Several(silent.len() + 1, identity.to_owned())),
            }
        }
        target.unable.as_deref().map_or_else(|| Ok(target.clone()), |why| Err(unable(why)))
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use super::*;
    use crate::switchover::tests::{candidate, leader};

    #[test]
    fn switchover_requires_listed_leader_and_target() {
        let all = ["a", "b", "b"].map(|identity| candidate(identity, None));
        let check = |from, to| check_names(&all.each_ref(), &leader(from), to).map_err(|why| why.to_string());
        assert_eq!((check("a", "b"), check("b", "b")), (Ok(()), Ok(())));
        assert_eq!(check("a", "a").unwrap_err(), "a leads already");
        assert_eq!(check("a", "x").unwrap_err(), "no candidate is called x; the candidates are a, b, b");
        assert!(check("old", "b").unwrap_err().contains("does not support a switchover"));
    }

    #[test]
    fn switchover_requires_exactly_one_responding_target() {
        let status = |leads| CandidateStatus { leads, ..candidate("b", None) };
        let choose = |from, responding| {
            let matching = MatchingCandidates { responding, silent: vec![status(None)] };
            matching.choose(&leader(from), "b").map_or_else(|why| why.to_string(), |to| to.identity)
        };
        let several = "2 candidates are called b; give each its own identity";
        assert_eq!(choose("a", vec![status(None)]), "b");
        assert_eq!(choose("a", vec![status(None); 2]), several);
        assert_eq!(choose("a", vec![candidate("b", Some("it is ill"))]), "b cannot lead now: it is ill");
        assert!(choose("a", Vec::new()).ends_with(NO_RESPONSE_REASON));
        assert_eq!(choose("b", vec![status(Some(true))]), "b leads already");
        assert_eq!(choose("b", vec![status(Some(false))]), "b");
        assert_eq!(
            choose("b", vec![status(None)]),
            several,
            "a status of a set does not say whether it leads"
        );
    }
}
