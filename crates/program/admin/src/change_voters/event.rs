//! What a change of voters reports to its caller. All lists of voters are names, in alphabetical order.

use std::time::Duration;
use std::{fmt, io};

use quorate_proto::{ChangeObstacle, ListStage, ListVersion, MAX_TTL, observer_wait};

use super::client::ChangeClient;

/// The person or program that runs a change.
pub trait Operator {
    /// Gets each event.
    ///
    /// # Errors
    ///
    /// Any error stops the change where it is.
    fn notify(&mut self, event: ChangeEvent<'_>) -> io::Result<()>;

    /// Whether the change may go on. Called once in [`ChangeMode::Confirm`](super::ChangeMode::Confirm), after
    /// [`ChangeEvent::Planned`] and before anything is written. The time that it takes does not count for the timeout.
    ///
    /// # Errors
    ///
    /// As [`Self::notify`].
    fn confirm(&mut self) -> io::Result<bool>;
}

/// What happens during a change, roughly in this order.
#[derive(Clone, Copy, Debug)]
pub enum ChangeEvent<'a> {
    /// The user may not list the holders at these former voters (`HSCAN`).
    HoldersUnchecked(&'a [String]),
    /// The user may not look for records of an earlier format at these former voters (`SCAN`).
    LegacyRecordsUnchecked(&'a [String]),
    /// These candidates have only one list. They hold nothing, so the change does not wait for them.
    OutdatedCandidates(&'a [String]),
    /// A dry run has found something to wait for.
    WouldWait(&'a Wait),
    /// How far the change has come before this run.
    Planned {
        /// The list that decides now.
        stage: ListStage,
        /// For how long both lists will decide; `None` before the change if a [`Self::TtlAssumed`] follows.
        wait: Option<Duration>,
    },
    /// The change takes minutes. Comes at most once, as soon as a voter shows it.
    TtlAssumed(&'a AssumedTtl),
    /// The change waits for something. Comes once for each thing.
    Waiting(&'a Wait),
    /// The change begins, because it costs no holder its lease.
    Ready {
        /// The voters that are only in the new list.
        joined: &'a [String],
        /// How many elections and locks are held.
        holders: usize,
    },
    /// A leader needs a majority of each list from now on.
    BothListsDecide,
    /// The change waits so long for the leases of the former list to end.
    WaitingForLeases(Duration),
}

/// Something that a change waits for.
#[derive(Clone, Debug)]
pub struct Wait {
    /// Stays the same while the wait lasts.
    pub what: String,
    /// Cause and remedy.
    pub why: String,
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.why)
    }
}

/// Voters assume the longest possible ttl, because one lost its data while too few others could be read.
#[derive(Clone, Debug)]
pub struct AssumedTtl {
    /// The voters that assume it.
    pub voters: Vec<String>,
    /// About how long the change takes.
    pub wait: Duration,
    /// The longest ttl that is configured, or that somebody has really used.
    pub longest_seen: Duration,
}

impl AssumedTtl {
    /// `None` if no assumption prolongs the change.
    pub(super) fn of(client: &ChangeClient) -> Option<Self> {
        let assuming = client.assuming_voters();
        let longest_seen = client.longest_used_ttl().map_or(client.ttl, |(ttl, ..)| ttl.max(client.ttl));
        if assuming.is_empty()
            || longest_seen >= MAX_TTL
            || client.max_ttl.is_some()
            || client.stage() == ListStage::Present
        {
            return None;
        }
        // Voters drop the assumption once they are old enough for it, so the two waits seldom add up.
        let young = client.obstacles().filter_map(|(_, obstacle)| match obstacle {
            ChangeObstacle::Young(missing) => Some(missing),
            _ => None,
        });
        let wait = young.max().unwrap_or(observer_wait(MAX_TTL));
        Some(Self { voters: client.names(assuming), wait, longest_seen })
    }
}

/// The voters of a change, and what the operator has to do about them afterwards: a majority of the former list that has
/// lost its data looks like a first start to a candidate with only that list.
#[derive(Clone, Debug)]
pub struct ChangeSummary {
    /// The former list.
    pub from: Vec<String>,
    /// The new list.
    pub to: Vec<String>,
    /// The former voters that are off for good.
    pub gone: Vec<String>,
    /// The voters that are only in the former list. They must be turned off.
    pub retired: Vec<String>,
    /// The voters that are in both lists. Former configurations must not reach them any more.
    pub staying: Vec<String>,
    /// Whether those are a majority of the former list by themselves.
    pub are_staying_a_quorum: bool,
}

impl ChangeSummary {
    pub(super) fn of(client: &ChangeClient) -> Self {
        let list = client.list().at(ListVersion::first(true));
        let staying = list.former().among(list.present());
        Self {
            from: client.names(list.former()),
            to: client.names(list.present()),
            gone: client.names(client.gone),
            retired: client.names(list.former().without(list.present())),
            staying: client.names(staying),
            are_staying_a_quorum: list.is_quorum(staying),
        }
    }
}
