//! Who should lead: when a candidate may ask for the lease, and whether a leader hands over. One pure rule,
//! in which a pause goes before a switchover, a switchover before priorities, and priorities before the share
//! of a set. A candidate whose revision is not proven waits longer than the others (`rollout`).

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::balance::{BalanceAction, MemberId};
use quorate_proto::{Term, words};
use quorate_runtime::{Cause, Meaning};

use crate::operator_requests::{Switchover, SwitchoverCause};
use crate::roster::{CandidateStatus, member_id};

/// A free election is left to each higher priority for the TTL divided by this value. That covers two polls,
/// in case the release notification is lost, and an election with a slow voter.
const PRIORITY_DELAY_TTL_DIVISOR: u32 = 5;
/// Each higher priority adds to a candidate's campaign delay, but at most this many do, so that somebody
/// leads within a TTL.
const MAX_PRIORITY_LEVELS: u32 = 4;
/// A container that was killed while it led leaves the election to standbys of its priority for the TTL
/// divided by this value, because its next crash would meet the kubelet's backoff. That covers a poll, and
/// ends before a lower priority campaigns.
const OWN_CRASH_DELAY_TTL_DIVISOR: u32 = 10;
/// A free election is left to the target of a switchover for the TTL divided by this value.
pub(super) const SWITCHOVER_DELAY_TTL_DIVISOR: u32 = 2;
/// A candidate of an unproven revision delays its campaign further by the TTL divided by this value. The wait
/// is bounded, because the published status of a proven candidate outlives its crash.
const UNPROVEN_DELAY_TTL_DIVISOR: u32 = 2;

/// Why a leader hands over although its work has not failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandoverReason {
    /// The election is paused.
    Pause,
    /// An operator has chosen another candidate.
    Switchover,
    /// A candidate with a higher priority is back.
    Failback,
    /// Another member of the set has less than its share.
    Balance,
    /// A candidate of a new revision has to show that its work gets ready.
    Trial,
    /// The work has not been ready for too long.
    Unready,
}

impl HandoverReason {
    pub(crate) fn cause(self) -> Cause {
        match self {
            Self::Pause => Cause::Pause,
            Self::Switchover => Cause::Switchover,
            Self::Failback => Cause::Failback,
            Self::Balance => Cause::Balance,
            Self::Trial => Cause::Trial,
            Self::Unready => Cause::Unready,
        }
    }

    /// The word for the log.
    pub(crate) fn word(self) -> &'static str {
        Meaning::of(&self.cause()).word
    }
}

words! {
    /// Why a candidate campaigns at once, later or not at all, for the debug log.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum PlacementReason {
        /// Nobody may lead during a pause.
        Paused = "the election is paused",
        /// A switchover to this candidate.
        SwitchoverToSelf = "a switchover has chosen this candidate",
        /// A switchover to another candidate.
        SwitchoverToOther = "a switchover has chosen another candidate",
        /// The balancer has assigned the election to another member of the set.
        OutsideShare = "the election is not in the share of this process",
        /// A higher priority goes first.
        LowerPriority = "a candidate with a higher priority is able to lead",
        /// A proven revision goes first during a rollout.
        Unproven = "this revision is not proven, so a proven one goes first",
        /// A standby goes first after a crash of this container.
        OwnCrash = "this container has just crashed, so a standby goes first",
        /// The candidate may campaign at once.
        NoDelay = "no other candidate goes first",
    }
}

words! {
    /// Why a handover has not begun, for the debug log.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum HandoverDelay {
        /// The other candidates still need time to read the pause or switchover.
        Propagation = "the other candidates may not know of the request yet",
        /// The preferred candidate may have crashed.
        Failback = "the preferred candidate has yet to write a new note",
        /// The limit of concurrent handovers is reached.
        TooMany = "too many other elections are being handed over",
        /// An overloaded process might be the successor, and would leave the election without a leader.
        Overloaded = "another process is short of CPU time",
        /// The pause ends too soon to be worth stopping the work.
        ShortPause = "less of the pause is left than the others needed to notice it",
    }
}

/// The other candidates, which are the same for all elections of a set.
#[derive(Debug)]
pub(crate) struct Contenders<'a> {
    me: &'a CandidateStatus,
    unable: Vec<&'a CandidateStatus>,
    able: Vec<&'a CandidateStatus>,
    /// The able candidates with a higher priority than `me`.
    preferred: Vec<&'a CandidateStatus>,
    /// How many distinct higher priorities the able candidates have, up to `MAX_PRIORITY_LEVELS`. Each adds
    /// to the campaign delay.
    higher_priority_levels: u32,
}

/// The inputs of [`decide_placement`] for one election.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub(crate) struct PlacementInputs<'a> {
    pub(crate) ttl: Duration,
    pub(crate) is_paused: bool,
    pub(crate) switchover: Option<&'a Switchover>,
    pub(crate) contenders: &'a Contenders<'a>,
    /// The balancer's order; [`BalanceAction::Campaign`] if the elections are not balanced.
    pub(crate) balance_action: BalanceAction,
    /// The term that this candidate leads.
    pub(crate) leads: Option<Term>,
    /// Whether this process has ever handed the election over.
    pub(crate) has_handed_over: bool,
    /// Whether a switchover has chosen this candidate for the term that it leads.
    pub(crate) is_switchover_target: bool,
    /// Whether the last handover to a higher priority is long enough ago.
    pub(crate) may_fail_back: bool,
    /// Whether this candidate's revision is unproven, and a candidate of a proven one could lead.
    pub(crate) yields_to_proven_revision: bool,
    /// Whether the election is reserved for a higher-priority candidate whose list of election names
    /// differed.
    pub(crate) is_reserved_for_preferred: bool,
    /// Whether the election belongs to a set. If so, `contenders` lacks the processes that have a different
    /// list of election names.
    pub(crate) is_election_set: bool,
    /// Whether the last leader was the killed previous process of this container.
    pub(crate) follows_own_crash: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Placement {
    /// How long the candidate waits before it campaigns for a free election; [`Duration::MAX`]: for ever.
    pub(crate) defer: Duration,
    pub(crate) hand_over: Option<HandoverReason>,
    pub(crate) reason: PlacementReason,
}

impl<'a> Contenders<'a> {
    pub(crate) fn new(me: &'a CandidateStatus, all: impl Iterator<Item = &'a CandidateStatus>) -> Self {
        let (able, unable): (Vec<_>, Vec<_>) =
            all.filter(|peer| peer.id != me.id).partition(|peer| peer.unable.is_none());
        let preferred: Vec<_> = able.iter().copied().filter(|peer| peer.priority > me.priority).collect();
        let higher_priority_levels: BTreeSet<u16> = preferred.iter().map(|peer| peer.priority).collect();
        let higher_priority_levels = u32::try_from(higher_priority_levels.len())
            .unwrap_or(MAX_PRIORITY_LEVELS)
            .min(MAX_PRIORITY_LEVELS);
        Self { me, unable, able, preferred, higher_priority_levels }
    }

    pub(crate) fn has_preferred(&self) -> bool {
        !self.preferred.is_empty()
    }

    /// Whether another candidate of the same priority could lead. A namesake does not count, because the
    /// status of a killed predecessor is still listed.
    fn has_equal(&self) -> bool {
        self.able.iter().any(|peer| peer.priority == self.me.priority && peer.identity != self.me.identity)
    }

    pub(crate) fn preferred(&self) -> impl Iterator<Item = &'a CandidateStatus> {
        self.preferred.iter().copied()
    }

    pub(crate) fn is_preferred(&self, member: MemberId) -> bool {
        self.preferred.iter().any(|peer| member_id(&peer.id) == Some(member))
    }

    /// The candidates with a higher priority that want the lease back.
    pub(crate) fn requesting_failback(&self) -> impl Iterator<Item = &'a CandidateStatus> {
        self.preferred().filter(|peer| peer.wants_back)
    }
}

pub(crate) fn decide_placement(view: &PlacementInputs<'_>) -> Placement {
    let PlacementInputs {
        ttl,
        is_paused,
        switchover,
        contenders,
        balance_action,
        leads,
        has_handed_over,
        is_switchover_target,
        may_fail_back,
        yields_to_proven_revision,
        is_reserved_for_preferred,
        is_election_set,
        follows_own_crash,
    } = *view;

    if is_paused {
        let hand_over = leads.map(|_| HandoverReason::Pause);
        return Placement { defer: Duration::MAX, hand_over, reason: PlacementReason::Paused };
    }

    let for_proven =
        if yields_to_proven_revision { ttl / UNPROVEN_DELAY_TTL_DIVISOR } else { Duration::ZERO };
    let within_share =
        |defer| if balance_action == BalanceAction::Watch { Duration::MAX } else { defer + for_proven };
    if let Some(Switchover { to, identity, term, cause, .. }) = switchover {
        if *to == contenders.me.id {
            return Placement {
                defer: Duration::ZERO,
                hand_over: None,
                reason: PlacementReason::SwitchoverToSelf,
            };
        }

        let is_target = |other: &&CandidateStatus| other.id == *to;
        let is_able = contenders.able.iter().any(is_target);
        // A target that is missing from the list of candidates may only have other election names. Assume so
        // for an operator's switchover. The target of a trial has more likely stopped.
        let may_be_able = is_election_set && cause.is_none() && !contenders.unable.iter().any(is_target);
        // If the switchover's target has restarted, the new process must not wait for the old one, whose
        // status is still listed. Trials are exempt, because they belong to the process that requested them.
        let replaces_target = *identity == contenders.me.identity
            && leads.is_none()
            && !has_handed_over
            && *cause != Some(SwitchoverCause::Trial);

        if (is_able || may_be_able) && !replaces_target {
            let is_selected = is_able && leads.is_some_and(|led| led <= *term);
            let hand_over = is_selected.then_some(match cause {
                None => HandoverReason::Switchover,
                Some(SwitchoverCause::Trial) => HandoverReason::Trial,
                Some(SwitchoverCause::Unready) => HandoverReason::Unready,
            });
            let defer = within_share(ttl / SWITCHOVER_DELAY_TTL_DIVISOR);
            return Placement { defer, hand_over, reason: PlacementReason::SwitchoverToOther };
        }
    }

    let hand_over = if leads.is_none() || is_switchover_target {
        None
    } else if may_fail_back
        && (contenders.requesting_failback().next().is_some()
            || is_reserved_for_preferred && contenders.has_preferred())
    {
        Some(HandoverReason::Failback)
    } else {
        (balance_action == BalanceAction::HandOver).then_some(HandoverReason::Balance)
    };

    let yields_to_equal = follows_own_crash && contenders.has_equal();
    let for_equal = if yields_to_equal { ttl / OWN_CRASH_DELAY_TTL_DIVISOR } else { Duration::ZERO };
    let defer = ttl / PRIORITY_DELAY_TTL_DIVISOR * contenders.higher_priority_levels + for_proven + for_equal;
    let (defer, reason) = match balance_action {
        // An election that was handed over for balance must not be won again.
        BalanceAction::Watch | BalanceAction::HandOver => (Duration::MAX, PlacementReason::OutsideShare),
        BalanceAction::Campaign if contenders.has_preferred() => (defer, PlacementReason::LowerPriority),
        BalanceAction::Campaign if yields_to_proven_revision => (defer, PlacementReason::Unproven),
        BalanceAction::Campaign if yields_to_equal => (defer, PlacementReason::OwnCrash),
        BalanceAction::Campaign => (defer, PlacementReason::NoDelay),
    };
    Placement { defer, hand_over, reason }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TTL: Duration = Duration::from_secs(10);

    fn candidate(id: &str, priority: u16) -> CandidateStatus {
        CandidateStatus { id: id.to_owned(), identity: id.to_owned(), priority, ..CandidateStatus::default() }
    }

    fn placement_for(
        me: &CandidateStatus,
        others: &[&CandidateStatus],
        change: impl for<'a> FnOnce(PlacementInputs<'a>) -> PlacementInputs<'a>,
        switchover: Option<&Switchover>,
    ) -> Placement {
        let contenders = Contenders::new(me, others.iter().copied());
        let is_paused = false;
        let is_switchover_target = false;
        let may_fail_back = true;
        let balance_action = BalanceAction::Campaign;

        let view = PlacementInputs {
            is_reserved_for_preferred: false,
            has_handed_over: true,
            is_election_set: false,
            follows_own_crash: false,
            ttl: TTL,
            is_paused,
            switchover,
            contenders: &contenders,
            balance_action,
            leads: None,
            is_switchover_target,
            may_fail_back,
            yields_to_proven_revision: false,
        };
        decide_placement(&change(view))
    }

    #[test]
    fn switchover_overrides_balancing() {
        let me = candidate("a", 0);
        let other = candidate("b", 0);
        let to = |to: &str| Switchover {
            to: to.to_owned(),
            identity: to.to_owned(),
            term: 7,
            by: "ann".to_owned(),
            cause: None,
        };

        let watching = |switchover| {
            placement_for(
                &me,
                &[&other],
                |view| PlacementInputs { balance_action: BalanceAction::Watch, ..view },
                switchover,
            )
            .defer
        };
        let to_me = to("a");
        let to_other = to("b");
        assert_eq!(
            [None, Some(&to_me), Some(&to_other)].map(watching),
            [Duration::MAX, Duration::ZERO, Duration::MAX]
        );

        let surplus = |is_switchover_target| {
            placement_for(
                &me,
                &[&other],
                |view| PlacementInputs {
                    balance_action: BalanceAction::HandOver,
                    leads: Some(8),
                    is_switchover_target,
                    ..view
                },
                None,
            )
        };
        assert_eq!(
            surplus(false),
            Placement {
                defer: Duration::MAX,
                hand_over: Some(HandoverReason::Balance),
                reason: PlacementReason::OutsideShare
            }
        );
        assert_eq!(surplus(true).hand_over, None);
    }

    #[test]
    fn campaign_delay_grows_per_available_higher_priority() {
        let high = candidate("a", 100);
        let middle = candidate("b", 50);
        let low = candidate("c", 0);
        let failing = CandidateStatus { unable: Some("its work failed".to_owned()), ..high.clone() };
        let defers = |me, others: &[&CandidateStatus]| placement_for(me, others, |view| view, None).defer;
        assert_eq!(defers(&high, &[&middle, &low]), Duration::ZERO);
        assert_eq!(defers(&middle, &[&high, &low]), TTL / 5);
        assert_eq!(defers(&low, &[&high, &middle, &high]), TTL / 5 * 2);
        assert_eq!(defers(&low, &[&failing]), Duration::ZERO);
        let many: Vec<_> = (1..20).map(|priority| candidate("x", priority)).collect();
        assert!(defers(&low, &many.iter().collect::<Vec<_>>()) < TTL);
    }

    #[test]
    fn leader_fails_back_only_on_higher_priority_request() {
        let high = candidate("a", 100);
        let low = candidate("b", 0);
        let back = CandidateStatus { wants_back: true, ..high.clone() };
        let hands_over = |me, other, may_fail_back| {
            placement_for(
                me,
                &[other],
                |view| PlacementInputs { leads: Some(7), may_fail_back, ..view },
                None,
            )
            .hand_over
        };
        assert_eq!(hands_over(&low, &high, true), None);
        assert_eq!(hands_over(&low, &back, true), Some(HandoverReason::Failback));
        assert_eq!(hands_over(&low, &back, false), None);
        assert_eq!(hands_over(&back, &low, true), None);
    }

    #[test]
    fn switchover_ends_only_requested_term_and_favors_target() {
        let target = candidate("a", 0);
        let leader = candidate("b", 50);
        let other = candidate("c", 100);
        let switchover = Switchover {
            to: "a".to_owned(),
            identity: "a".to_owned(),
            term: 7,
            by: "ann".to_owned(),
            cause: None,
        };
        let take = |me, others: &[&CandidateStatus], leads| {
            placement_for(me, others, |view| PlacementInputs { leads, ..view }, Some(&switchover))
        };
        let now =
            Placement { defer: Duration::ZERO, hand_over: None, reason: PlacementReason::SwitchoverToSelf };
        assert_eq!(take(&target, &[&leader, &other], None), now);
        let waits = Placement { defer: TTL / 2, hand_over: None, reason: PlacementReason::SwitchoverToOther };
        assert_eq!(take(&other, &[&leader, &target], None), waits);
        let hands_over = Placement { hand_over: Some(HandoverReason::Switchover), ..waits };
        assert_eq!(take(&leader, &[&other, &target], Some(7)), hands_over);
        assert_eq!(take(&leader, &[&other, &target], Some(8)).hand_over, None, "a later leadership");
        assert_eq!(take(&leader, &[&other], Some(7)).hand_over, None, "its target is gone");
    }

    #[test]
    fn pause_blocks_campaigns_and_forces_handover() {
        let me = candidate("a", 100);
        let other = candidate("b", 0);
        let others = [&other];
        let paused = |leads| {
            placement_for(&me, &others, |view| PlacementInputs { is_paused: true, leads, ..view }, None)
        };
        assert_eq!(
            paused(None),
            Placement { defer: Duration::MAX, hand_over: None, reason: PlacementReason::Paused }
        );
        assert_eq!(paused(Some(7)).hand_over, Some(HandoverReason::Pause));
    }
}
