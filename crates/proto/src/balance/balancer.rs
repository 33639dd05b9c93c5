//! The rule with patience: what is known about others changes late and is sometimes wrong.

use std::time::Duration;

use super::rule::{self, MemberId, Members, Order};

/// What a member knows about one election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    /// This one leads it.
    Led(MemberId),
    /// Nobody leads it, although somebody could be elected.
    Free,
    /// It is not known, or nobody can be elected now.
    Unclear,
}

/// What one member does about its elections, in their order.
///
/// It hands over only what has been too many for as long as its patience, and takes what another one should have taken if that one
/// has not by then. With a patience of at least the time after which a member that crashed is no longer known as one, nothing is
/// handed over to it.
#[derive(Debug)]
pub struct Balancer {
    members: Members,
    elections: Vec<TrackedElection>,
}

/// What is taken in place of another member is kept for so many times the patience, and twice as long each time again.
const KEPT: u32 = 4;
/// If it is still in vain after so many, that member does not take it at all.
const MOST_DOUBLINGS: u32 = 6;

/// Instants are on a clock of the caller's choice.
#[derive(Clone, Copy, Debug, Default)]
struct TrackedElection {
    /// The rule has wanted it to be handed over since then.
    too_many: Option<Duration>,
    free: Option<Duration>,
    /// How often it was taken because the member that should have it did not take it, since the group changed.
    adopted: u32,
    /// Until when it is kept for that reason. Otherwise it would be handed over to that member again and again.
    kept_until: Duration,
}

impl Balancer {
    /// For so many elections.
    #[must_use]
    pub fn new(elections: usize) -> Self {
        Self { members: Members::new(), elections: vec![TrackedElection::default(); elections] }
    }

    /// What `me` does about each election from `now` on.
    pub fn decide(
        &mut self,
        now: Duration,
        patience: Duration,
        me: MemberId,
        members: &Members,
        seen: &[Seen],
    ) -> Vec<Order> {
        if self.members != *members {
            self.members.clone_from(members);
            self.elections.fill(TrackedElection::default());
        }
        let leader = |seen: &Seen| if let Seen::Led(member) = seen { Some(*member) } else { None };
        let leaders: Vec<_> = seen.iter().map(leader).collect();
        let orders = rule::orders(me, members, &leaders);
        let noted = self.elections.iter_mut().zip(seen);
        orders
            .into_iter()
            .zip(noted)
            .map(|(order, (noted, seen))| noted.next(order, *seen, now, patience))
            .collect()
    }
}

impl TrackedElection {
    fn next(&mut self, order: Order, seen: Seen, now: Duration, patience: Duration) -> Order {
        let lasts = |since: &mut Option<Duration>, is_so: bool| {
            *since = is_so.then(|| since.unwrap_or(now));
            since.is_some_and(|since| now.saturating_sub(since) >= patience)
        };
        let is_neglected = lasts(&mut self.free, seen == Seen::Free);
        let is_settled = lasts(&mut self.too_many, order == Order::HandOver) && now >= self.kept_until;
        match order {
            Order::HandOver if !is_settled => Order::Campaign,
            Order::Watch if is_neglected => {
                if now >= self.kept_until {
                    self.adopted += 1;
                }
                let times = KEPT * (1 << (self.adopted - 1).min(MOST_DOUBLINGS));
                self.kept_until = now + patience * times;
                Order::Campaign
            }
            order => order,
        }
    }
}
