//! What the state of the work and the standing of the revision add to `/readyz`.

use std::sync::Arc;

use quorate_proto::Moment;
use quorate_runtime::WorkState;
use quorate_steering::{Directory, ElectionEntry, RevisionStanding};

use super::{Endpoints, Readiness};

/// Whether the work of this candidate's revision is known to get ready.
pub(super) fn is_proven(directory: &Directory) -> bool {
    directory
        .revision()
        .borrow()
        .as_ref()
        .is_some_and(|revision| revision.standing == RevisionStanding::Proven)
}

/// Why a candidate is not ready for this `role`, even if its lease and its voters allow it.
pub(super) fn obstacle(
    endpoints: &Endpoints,
    entries: &[Arc<ElectionEntry>],
    role: Option<&str>,
    now: Moment,
) -> Option<String> {
    let directory = &endpoints.directory;
    let has_readiness = directory.work_policy().is_some_and(|policy| policy.has_readiness);
    let state = unready_work(entries, now);
    let work = || state.map(|state| format!("leading, but the state of the work is {}", state.word()));
    // Kubernetes deletes unready old pods first. One that takes the work back after a failed trial must not be among them.
    let is_falling_back = state == Some(WorkState::Starting)
        && directory.revision().borrow().as_ref().is_some_and(|revision| revision.is_fallback);
    match (role, endpoints.readiness) {
        // A load balancer asks this, which has no part in a rollout.
        (Some("leader"), _) => work(),
        (None, Readiness::Leader) => work().or_else(|| unproven_revision(directory)),
        // Work without a probe is not worth a moment of unreadiness at each start.
        (Some("any"), _) | (None, Readiness::Candidate) => {
            (has_readiness && !is_falling_back).then(work).flatten().or_else(|| unproven_revision(directory))
        }
        (Some(_), _) => None,
    }
}

/// The state of the work, if the candidate leads and none of its work is ready.
fn unready_work(entries: &[Arc<ElectionEntry>], now: Moment) -> Option<WorkState> {
    let mut led = entries.iter().map(|entry| &entry.handle).filter(|handle| handle.leads_before_soft(now));
    if led.clone().any(|handle| handle.is_serving(now)) {
        return None;
    }
    led.find_map(|handle| handle.work_state(now))
}

fn unproven_revision(directory: &Directory) -> Option<String> {
    let revision = directory.revision().borrow().clone()?;
    // An empty list of names must not stop a rollout.
    let is_excused = matches!(revision.standing, RevisionStanding::Proven | RevisionStanding::Untried)
        || directory.has_no_names();
    (!is_excused).then(|| revision.message())
}
