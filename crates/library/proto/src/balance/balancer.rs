//! Delays the decisions of the balancing rule, because a member's view of the other members lags and is
//! sometimes wrong.

use std::time::Duration;

use super::rule::{self, BalanceAction, MemberId, Members};

/// What a member of a set knows about the leader of one election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObservedLeader {
    /// The given member leads the election.
    Led(MemberId),
    /// The election has no leader, although a member could be elected.
    Free,
    /// The leader is unknown, or no member can be elected now.
    Unclear,
}

/// Decides for one member whether to campaign in, watch or hand over each election of a set.
///
/// `grace_period` is the delay of two decisions. A member hands an election over only after it has exceeded
/// its share for that long. It adopts (campaigns in) an election that is assigned to another member after
/// that election has been free for that long. If `grace_period` is at least the time until a crashed member
/// drops out of `members`, nothing is handed over to a crashed member.
#[derive(Debug)]
pub struct Balancer {
    members: Members,
    elections: Vec<TrackedElection>,
}

/// For how many grace periods a member keeps an election that it adopted because the assigned member left it
/// free. The time doubles with each further adoption.
const GRACE_PERIODS_TO_KEEP_ADOPTED_ELECTION: u32 = 4;
/// The most doublings of the time for which a member keeps an election that is assigned to another member.
/// After that many, the assigned member is unlikely ever to take the election.
const MAX_KEEP_TIME_DOUBLINGS: u32 = 6;

/// The balancer's state for one election. Instants are on a clock of the caller's choice.
#[derive(Clone, Copy, Debug, Default)]
struct TrackedElection {
    /// Since when the balancing rule has asked this member to hand the election over.
    surplus_since: Option<Duration>,
    free_since: Option<Duration>,
    /// How often this member has campaigned in place of the assigned member, since the set's members last
    /// changed.
    adoption_count: u32,
    /// Until when this member keeps an election that it took in place of the assigned member. Otherwise it
    /// would be handed back to the assigned member again and again.
    keep_adopted_until: Duration,
}

impl Balancer {
    /// Creates a balancer for a set with the given number of elections.
    #[must_use]
    pub fn new(elections: usize) -> Self {
        Self { members: Members::new(), elections: vec![TrackedElection::default(); elections] }
    }

    /// Returns, for each election in `seen`, whether the member `me` campaigns, watches or hands over from
    /// `now` on.
    pub fn decide(
        &mut self,
        now: Duration,
        grace_period: Duration,
        me: MemberId,
        members: &Members,
        seen: &[ObservedLeader],
    ) -> Vec<BalanceAction> {
        if self.members != *members {
            self.members.clone_from(members);
            // An election stays free however often it is reassigned. A new member cannot take the lease of a
            // crashed leader for a TTL, and the next new member would begin that wait again.
            for tracked in &mut self.elections {
                *tracked = TrackedElection { free_since: tracked.free_since, ..TrackedElection::default() };
            }
        }
        let leader =
            |seen: &ObservedLeader| if let ObservedLeader::Led(member) = seen { Some(*member) } else { None };
        let leaders: Vec<_> = seen.iter().map(leader).collect();
        let balance_actions = rule::balance_actions(me, members, &leaders);
        let tracked = self.elections.iter_mut().zip(seen);
        balance_actions
            .into_iter()
            .zip(tracked)
            .map(|(order, (tracked, seen))| tracked.next(order, *seen, now, grace_period))
            .collect()
    }
}

impl TrackedElection {
    fn next(
        &mut self,
        order: BalanceAction,
        seen: ObservedLeader,
        now: Duration,
        grace_period: Duration,
    ) -> BalanceAction {
        let has_outlasted_grace = |since: &mut Option<Duration>, condition: bool| {
            *since = condition.then(|| since.unwrap_or(now));
            since.is_some_and(|since| now.saturating_sub(since) >= grace_period)
        };
        let has_stayed_free = has_outlasted_grace(&mut self.free_since, seen == ObservedLeader::Free);
        let is_settled = has_outlasted_grace(&mut self.surplus_since, order == BalanceAction::HandOver)
            && now >= self.keep_adopted_until;

        match order {
            BalanceAction::HandOver if !is_settled => BalanceAction::Campaign,
            BalanceAction::Watch if has_stayed_free => {
                if now >= self.keep_adopted_until {
                    self.adoption_count += 1;
                }
                let times = GRACE_PERIODS_TO_KEEP_ADOPTED_ELECTION
                    * (1 << (self.adoption_count - 1).min(MAX_KEEP_TIME_DOUBLINGS));
                self.keep_adopted_until = now + grace_period * times;
                BalanceAction::Campaign
            }
            order => order,
        }
    }
}
