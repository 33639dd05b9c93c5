//! Sentinels behind one address: how many there are, and whether a majority of them names a primary
//! (protocol.md §12).
//!
//! The Sentinels list each other, also those that have been dead for months. A Sentinel that is silent may be
//! dead, or on the other side of a partition, so it counts for a minute, unless something shows that it was
//! replaced. After that only the Sentinels' `quorum` says how many there should be.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Primary, WitnessReport, Witnesses, count_agreeing};
use crate::planted::{Bug, Mutation};
use crate::time::Moment;
use crate::voter_list::quorum_of;

/// How long a peer may be silent and still count as up. A Sentinel pings its peers every second, and sends
/// them its configuration every two seconds.
const MAX_PEER_SILENCE: Duration = Duration::from_secs(3);
/// How long a Sentinel may be silent before it counts as dead. Restarts and most partitions are shorter.
const PEER_DEAD_AFTER: Duration = Duration::from_mins(1);

/// Another Sentinel, as one Sentinel lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer<Id> {
    /// The identifier that the peer gives itself.
    pub id: Id,
    /// The time since the peer last answered a ping or last announced its configuration, whichever is longer.
    pub silent_for: Duration,
    /// Whether the reporting Sentinel considers the peer down, or has never had a response from the peer.
    pub is_down: bool,
}

/// The response of one Sentinel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentinelReport<Id> {
    /// The Sentinel's identifier, and the primary that it reports.
    pub witness_report: WitnessReport<Id>,
    /// The other Sentinels that the reporting Sentinel knows.
    pub peers: Vec<Peer<Id>>,
    /// The Sentinel's setting `quorum`, which is usually a majority of the Sentinels.
    pub quorum: usize,
    /// Whether the Sentinel has responded at an address of the voter's URL.
    pub is_configured: bool,
}

/// What a process remembers of the Sentinels that it has discovered for one voter.
#[derive(Clone, Debug)]
pub struct Discovery<Id> {
    witnesses: Witnesses,
    /// The number of addresses in the URL.
    configured: usize,
    known: BTreeMap<Id, KnownSentinel>,
    /// The largest number of Sentinels that were recently up at once. The number is remembered because a
    /// Sentinel that has lost its configuration file lists no peers.
    peak_sentinels_up: usize,
    below_peak_since: Option<Moment>,
    is_hidden: bool,
}

#[derive(Clone, Debug, Default)]
struct KnownSentinel {
    contact: Contact,
    is_replaced: bool,
    /// When the Sentinel last responded, or was listed by a peer.
    last_listed_at: Moment,
}

/// Whether requests to a Sentinel's own address have ever succeeded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Contact {
    #[default]
    Untried,
    NeverReached,
    Reached,
}

impl<Id> Peer<Id> {
    /// Whether the reporting Sentinel has recently heard from this peer, and does not consider it down.
    #[must_use]
    pub fn is_up(&self) -> bool {
        !self.is_down && self.silent_for < MAX_PEER_SILENCE
    }

    /// Whether the peer has been silent for so long that it counts as dead.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.silent_for >= PEER_DEAD_AFTER
    }
}

impl<Id: Eq> SentinelReport<Id> {
    /// The identifiers of the reporting Sentinel and then of its peers.
    fn ids(&self) -> impl Iterator<Item = &Id> {
        std::iter::once(&self.witness_report.witness).chain(self.peers.iter().map(|peer| &peer.id))
    }

    fn reports_as_up(&self, id: &Id) -> bool {
        self.witness_report.witness == *id || self.peers.iter().any(|peer| peer.id == *id && peer.is_up())
    }
}

impl<Id: Clone + Ord> Discovery<Id> {
    /// Creates the state for a voter whose URL has `configured` Sentinel addresses.
    #[must_use]
    pub fn new(configured: usize, planted: Mutation) -> Self {
        Self {
            witnesses: Witnesses::new(configured, planted),
            configured,
            known: BTreeMap::new(),
            peak_sentinels_up: 0,
            below_peak_since: None,
            is_hidden: false,
        }
    }

    /// The state of the Sentinels as witnesses. Their count is the estimate from the last call of
    /// [`Self::verdict`].
    #[must_use]
    pub const fn witnesses(&self) -> &Witnesses {
        &self.witnesses
    }

    /// Whether this process has relied on one Sentinel's report about peers that the process has never
    /// reached.
    #[must_use]
    pub const fn is_hidden(&self) -> bool {
        self.is_hidden
    }

    /// Whether the Sentinel should be queried: it is known, and has not been replaced.
    #[must_use]
    pub fn is_member(&self, id: &Id) -> bool {
        self.known.get(id).is_some_and(|known| !known.is_replaced)
    }

    /// Records how a request to a Sentinel's own address has ended.
    pub fn record_contact(&mut self, id: &Id, has_responded: bool) {
        if let Some(known) = self.known.get_mut(id).filter(|known| known.contact != Contact::Reached) {
            known.contact = if has_responded { Contact::Reached } else { Contact::NeverReached };
        }
    }

    /// The primary on which a majority agrees, given the responses to one query so far. Call this after each
    /// response and each failure.
    ///
    /// A majority of the configured addresses must also report that primary, because a process that has
    /// discovered no further Sentinels queries only those.
    pub fn verdict(&mut self, now: Moment, reports: &[SentinelReport<Id>]) -> Option<Primary<Id>> {
        if reports.is_empty() {
            return None;
        }
        let ids: BTreeSet<&Id> = reports.iter().flat_map(SentinelReport::ids).collect();
        self.update_known_sentinels(now, &ids, reports);
        self.witnesses.count = self.count(&ids, reports);
        let mut witness_reports: Vec<_> =
            reports.iter().map(|report| report.witness_report.clone()).collect();
        witness_reports.extend(self.reports_for_unreachable_peers(&ids, reports));
        let primary = self.witnesses.verdict(now, &witness_reports)?;
        let configured = reports.iter().filter(|report| report.is_configured);
        let configured: Vec<_> = configured.map(|report| report.witness_report.clone()).collect();
        let needed = quorum_of(self.configured);
        (count_agreeing(&configured, primary) >= needed || self.has(Bug::ConfiguredSentinelOutvoted))
            .then(|| primary.clone())
    }

    fn update_known_sentinels(&mut self, now: Moment, ids: &BTreeSet<&Id>, reports: &[SentinelReport<Id>]) {
        let mut up = 0;
        for &id in ids {
            let is_up = reports.iter().any(|report| report.reports_as_up(id));
            // A Sentinel learns only of running peers. So a Sentinel that started or was reset after a peer's
            // death does not list that peer. A peer that is down and missing from such a list counts as
            // replaced.
            let is_unknown_to_one = reports.iter().any(|report| report.ids().all(|other| other != id));
            let known = self.known.entry(id.clone()).or_default();
            known.is_replaced = !is_up && (known.is_replaced || is_unknown_to_one);
            known.last_listed_at = now;
            up += usize::from(is_up);
        }
        self.known.retain(|_, known| now.observer_elapsed(known.last_listed_at) < PEER_DEAD_AFTER);
        if up >= self.peak_sentinels_up
            || now.observer_elapsed(*self.below_peak_since.get_or_insert(now)) >= PEER_DEAD_AFTER
            || self.has(Bug::ForgetsSentinelCount)
        {
            (self.peak_sentinels_up, self.below_peak_since) = (up, None);
        }
    }

    /// Estimates the total number of Sentinels, of which a majority must agree.
    fn count(&self, ids: &BTreeSet<&Id>, reports: &[SentinelReport<Id>]) -> usize {
        if self.has(Bug::NoSentinelDiscovery) {
            return self.configured;
        }
        let is_present = |id: &Id| {
            let is_recent = |peer: &Peer<Id>| peer.id == *id && !peer.is_gone();
            reports
                .iter()
                .any(|report| report.witness_report.witness == *id || report.peers.iter().any(is_recent))
        };
        let present = ids.iter().filter(|id| self.is_member(id) && is_present(id)).count();
        let by_quorum = reports.iter().map(|report| report.quorum.saturating_mul(2).saturating_sub(1)).max();
        let by_quorum = by_quorum.unwrap_or(0).min(ids.len());
        present.max(by_quorum).max(self.peak_sentinels_up).max(self.configured)
    }

    /// Makes reports on behalf of peers that this process has never reached, if no majority can be queried
    /// directly. A configured Sentinel's report counts for each such peer from which it still hears. Peers
    /// across a partition therefore do not count.
    fn reports_for_unreachable_peers(
        &mut self,
        ids: &BTreeSet<&Id>,
        reports: &[SentinelReport<Id>],
    ) -> Vec<WitnessReport<Id>> {
        let needed = self.witnesses.needed();
        let has_responded = |id: &Id| reports.iter().any(|report| report.witness_report.witness == *id);
        if ids.iter().filter(|id| has_responded(id)).count() >= needed {
            self.is_hidden = false;
            return Vec::new();
        }

        let is_out_of_reach = |id: &Id| {
            !has_responded(id)
                && self.known.get(id).is_some_and(|known| known.contact == Contact::NeverReached)
        };
        let may_respond =
            |id: &Id| !is_out_of_reach(id) && reports.iter().any(|report| report.reports_as_up(id));
        if ids.iter().filter(|id| may_respond(id)).count() >= needed {
            return Vec::new();
        }

        let mut proxy_reports = Vec::new();
        for report in reports.iter().filter(|report| report.is_configured) {
            let heard =
                report.peers.iter().filter(|peer| peer.is_up() || self.has(Bug::SilentSentinelVouched));
            proxy_reports.extend(
                heard
                    .filter(|peer| is_out_of_reach(&peer.id))
                    .map(|peer| WitnessReport { witness: peer.id.clone(), ..report.witness_report.clone() }),
            );
        }

        self.is_hidden |= !proxy_reports.is_empty();
        proxy_reports
    }

    fn has(&self, bug: Bug) -> bool {
        self.witnesses.planted.has(bug)
    }
}
