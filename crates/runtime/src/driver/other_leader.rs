//! What a standby sees of the leader: publishes who leads, and logs when that changes or the leader stops renewing.

use quorate_proto::{Candidate, Now, VoterResponse};

use super::reporter::{ACTIONS_TARGET, Reporter};
use crate::events::HolderInfo;
use crate::handle::LeaderChange;
use crate::in_flight::CompletedRequest;
use crate::observed::ObservedLeader;
use crate::predecessor::{ObservedRecord, Predecessor};

/// Who leads after this response. `renewed`: the response showed that the holder had changed its record.
pub(super) fn find(
    now: Now,
    completed: &CompletedRequest,
    renewed: bool,
    predecessor: &mut Predecessor,
    core: &Candidate,
    reporter: &Reporter,
) -> Option<ObservedLeader> {
    let leader = core.observed_leader(now.at).filter(|&(ballot, ..)| !predecessor.is_own(ballot));
    if let VoterResponse::Observed(observation) = &completed.reply.response {
        let record = ObservedRecord {
            voter: completed.sent.voter,
            observation,
            received: completed.reply.received,
            renewed,
        };
        predecessor.observed(leader.map(|(ballot, ..)| ballot), record);
    }
    let (ballot, term, voter) = leader?;
    if let Some(renewal) = core.last_renewal(ballot) {
        predecessor.renewed_by(ballot, renewal);
    }
    let last_seen_alive = predecessor.last_seen_alive(ballot)?;
    let who = reporter.voters.who(voter).map(HolderInfo::parse).unwrap_or_default();
    let ttl = core.voter(voter).observation.and_then(|seen| seen.ttl).unwrap_or(core.settings().timing.ttl);
    let member = who.member;
    Some(ObservedLeader { ballot, leader: who.leading(term), last_seen_alive, ttl, member })
        .filter(|leader| leader.is_live(now.at))
}

/// Publishes what [`find`] has found, and logs news.
pub(super) fn report(
    now: Now,
    observed: Option<ObservedLeader>,
    predecessor: &mut Predecessor,
    core: &Candidate,
    reporter: &Reporter,
) {
    let ballot = observed.as_ref().map(|leader| leader.ballot);
    let election = reporter.election();
    let until = || reporter.handle.leased_until(now);
    match reporter.handle.observe(now, observed) {
        LeaderChange::None => {}
        LeaderChange::To(leader) => tracing::info!(target: ACTIONS_TARGET, %election, term = leader.term,
            leader = leader.identity.as_deref().unwrap_or("unknown"), until = until(), "leader changed"),
        LeaderChange::ToNobody => tracing::info!(target: ACTIONS_TARGET, %election, "no leader is seen"),
    }
    // If a caller waits, `WaitReport` logs this as a warning.
    if !core.settings().policy.has_waiting_caller()
        && ballot.is_some_and(|ballot| predecessor.becomes_silent(ballot, now.at))
        && let Some(leader) = reporter.handle.leader(now.at)
    {
        let name = leader.identity.as_deref().unwrap_or("unknown");
        tracing::info!(target: ACTIONS_TARGET, %election, term = leader.term, leader = name, until = until(),
            "waiting: the leader does not renew its lease, and may have crashed; nobody else can lead before the lease ends");
    }
}
