//! Findings that depend on `trustServers`.

use quorate_proto::{TRUST_REMEDY, TrustServers, trust_mode_of_stored_format};

use super::examine::ExaminedVoter;
use super::finding::{Findings, Topic};
use crate::status::voter::VoterCondition;

/// Adds the findings about the trust mode. Returns `true` if the voter's state needs no further finding.
pub(super) fn check(voter: &ExaminedVoter, state: VoterCondition, findings: &mut Findings<'_>) -> bool {
    let poll = &voter.poll;
    let trust = voter.poll.trust;
    if trust != TrustServers::None && voter.inspection.as_ref().is_ok_and(|found| found.facts.is_empty()) {
        findings.remark(
            Topic::Eviction,
            "INFO is not available",
            "so eviction, persistence, replicas and the clock cannot be checked",
            "make sure in the service's settings that maxmemory-policy is noeviction",
        );
    }

    let format = poll.details.as_ref().and_then(|details| details.foreign_format.as_deref());
    match (state, &poll.advice) {
        (VoterCondition::Mismatch, Some((what, _)))
            if format.and_then(trust_mode_of_stored_format).is_some() =>
        {
            let why = "it does not vote for clients with another value of trustServers";
            findings.failure(Topic::Configuration, what, why, TRUST_REMEDY);
            true
        }
        (VoterCondition::Silent, Some((_, Some(remedy)))) if poll.is_info_denied => {
            let why = "`trustServers: none` needs INFO to notice a restart or a failover";
            findings.remark(Topic::Configuration, "scripts may not call INFO", why, remedy);
            false
        }
        (VoterCondition::Amnesia, _) => trust == TrustServers::All,
        _ => false,
    }
}
