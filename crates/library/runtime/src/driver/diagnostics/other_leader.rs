//! A standby's view of the leader. Publishes who leads, and logs when the leader changes or stops renewing.

use quorate_proto::{Ballot, Candidate, Moment, Now, Term, VoterIndex, VoterResponse};

use super::predecessor::{ObservedRecord, Predecessor};
use super::reporter::Reporter;
use crate::report::events::HolderInfo;
use crate::state::handle::LeaderChange;
use crate::state::observed::ObservedLeader;
use crate::voters::send::CompletedRequest;

/// A leader as the voters show it.
#[derive(Clone, Copy)]
pub(crate) struct LeaderSighting {
    ballot: Ballot,
    term: Term,
    /// A voter that stores the leader's identity.
    voter: VoterIndex,
    last_seen_alive: Moment,
}

/// Records a response in `predecessor`, and returns the other candidate that leads, if any. `renewed` says
/// whether the holder has changed its record since the voter's previous response.
pub(crate) fn find(
    now: Now,
    completed: &CompletedRequest,
    renewed: bool,
    predecessor: &mut Predecessor,
    core: &Candidate,
) -> Option<LeaderSighting> {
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
    if let Some((ballot, term)) = core.expired_leader(now.at) {
        predecessor.record_expired(ballot, term, now.at);
    }

    let (ballot, term, voter) = leader?;
    predecessor.set_term(term);
    if let Some(renewal) = core.last_renewal(ballot) {
        predecessor.cap_last_renewal(ballot, renewal);
    }
    Some(LeaderSighting { ballot, term, voter, last_seen_alive: predecessor.last_seen_alive(ballot)? })
}

fn describe(sighting: LeaderSighting, core: &Candidate, reporter: &Reporter) -> ObservedLeader {
    let LeaderSighting { ballot, term, voter, last_seen_alive } = sighting;
    let who = reporter.voters.who(voter).map_or_default(HolderInfo::parse);
    let ttl = core.voter(voter).observation.and_then(|seen| seen.ttl).unwrap_or(core.settings().timing.ttl);
    let member = who.member;
    ObservedLeader { ballot, leader: who.leading(term), last_seen_alive, ttl, member }
}

/// Publishes the leader that [`find`] returned, and logs changes. `is_same_holder` says whether the voter's
/// description of the holder is unchanged.
pub(crate) fn report(
    now: Now,
    sighting: Option<LeaderSighting>,
    is_same_holder: bool,
    predecessor: &mut Predecessor,
    core: &Candidate,
    reporter: &Reporter,
) {
    let is_known = |one: &LeaderSighting| {
        is_same_holder
            && reporter.handle.refresh_observed_leader(now.at, one.ballot, one.term, one.last_seen_alive)
    };
    let (ballot, change) = if let Some(known) = sighting.filter(is_known) {
        (Some(known.ballot), LeaderChange::None)
    } else {
        let observed =
            sighting.map(|one| describe(one, core, reporter)).filter(|leader| leader.is_live(now.at));
        if let Some(observed) = &observed
            && let Some(succession) = predecessor.take_succession()
        {
            reporter.handle.record_succession(observed.leader.term, succession);
        }
        (observed.as_ref().map(|leader| leader.ballot), reporter.handle.observe(now, observed))
    };

    let election = reporter.election();
    let until = || reporter.handle.view().leased_until(now);
    match change {
        LeaderChange::None => {}
        LeaderChange::To(leader) => tracing::info!(%election, term = leader.term,
            leader = leader.identity.as_deref().unwrap_or("unknown"), until = until(), "leader changed"),
        LeaderChange::ToNobody => tracing::info!(%election, "no leader is seen"),
    }

    // For a lock with a waiting caller, `WaitReport` already warns about a holder that stops renewing.
    if !core.settings().policy.has_waiting_caller()
        && ballot.is_some_and(|ballot| predecessor.should_log_silence(ballot, now.at))
        && let Some(leader) = reporter.handle.view().leader(now.at)
    {
        let name = leader.identity.as_deref().unwrap_or("unknown");
        tracing::info!(%election, term = leader.term, leader = name, until = until(),
            "waiting: the leader does not renew its lease, and may have crashed; nobody else can lead before the lease ends");
    }
}
