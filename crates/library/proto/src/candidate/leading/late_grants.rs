//! Grants for the voters that an attempt did not need. They compare what was known when it won, so to a voter they are
//! requests that the network has delayed. Unlike an adopt they need neither a poll nor confirms, which a bare quorum
//! cannot give once one of its voters is dead.

use std::time::Duration;

use super::own_lease::OwnLease;
use crate::candidate::attempt::Attempt;
use crate::candidate::context::Context;
use crate::candidate::eligibility::{GrantBasis, grantable, grantable_voters};
use crate::event::VoterIndex;
use crate::record::GrantTerm;
use crate::time::Moment;
use crate::voter_set::VoterSet;

/// How long a lock holds a bare quorum. Shorter work costs the other voters nothing. The longer the wait, the more likely
/// it is that another name of the group was released there, and that they refuse.
const POSTPONED_BY: Duration = Duration::from_millis(20);

/// The late grants of a candidate that expected a free name.
#[derive(Debug)]
pub(super) struct PostponedGrants {
    due: Moment,
    grants: Vec<(VoterIndex, GrantBasis)>,
}

impl PostponedGrants {
    pub(super) fn new(cx: &Context<'_>, rest: VoterSet) -> Self {
        let grants = rest.iter().filter_map(|voter| Some((voter, grantable(cx.voters, voter, cx.now())?)));
        Self { due: cx.now().plus(POSTPONED_BY), grants: grants.collect() }
    }

    pub(super) fn due(&self) -> Moment {
        self.due
    }

    pub(super) fn send(self, cx: &mut Context<'_>, lease: &mut OwnLease) {
        for (voter, basis) in self.grants {
            // It may have been adopted meanwhile.
            if !lease.may_hold().contains(voter) {
                lease.grant(cx, voter, basis, GrantTerm::Free(lease.term()));
            }
        }
    }
}

/// The voters that get a late grant: only those whose record was known at t₁. All of W acknowledged a request of that
/// instant, so no newer leadership was complete when the record was read (the condition of rule 7 for adopting).
pub(super) fn rest(cx: &Context<'_>, attempt: &Attempt, verified: Moment) -> VoterSet {
    let known = cx
        .voters
        .matching(|tracked| tracked.known_since().is_some_and(|since| since.is_at_or_before(verified)));
    grantable_voters(cx.voters, cx.now()).among(known).without(attempt.asked().with(attempt.plan().spared))
}

pub(super) fn send(cx: &mut Context<'_>, lease: &mut OwnLease, rest: VoterSet) {
    for voter in rest.iter() {
        if let Some(basis) = cx.take_grant_basis(voter) {
            lease.grant(cx, voter, basis, GrantTerm::Proposed(lease.term()));
        }
    }
}
