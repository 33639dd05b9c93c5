//! What candidates and voters exchange: requests, responses, and the data that a voter stores.

use std::time::Duration;

pub use super::identity::{Ballot, Instance, Malformed, ServerLife};
use super::list_version::ListVersion;
use super::mark::{HostReading, PollOptions};
pub use super::memory::Memory;
use super::time::Moment;
use super::timing::MAX_TTL;

/// The number of a leadership and its fencing token. It stays below 2⁵³.
pub type Term = u64;
/// Terms stay below 2^53, so that Lua, JSON and `JavaScript` carry them exactly.
pub const TERM_LIMIT: Term = 1 << 53;

/// The number of groups in which a voter summarises removed records. A hash of the election's name selects
/// the group.
pub const GROUPS: u16 = 4096;

/// The group of an election's name: the same in every program that uses a voter.
#[must_use]
pub fn group_of(election: &str) -> u16 {
    // FNV-1a, folded.
    let hash = election
        .bytes()
        .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    let folded = (hash ^ (hash >> 12) ^ (hash >> 24)) % u32::from(GROUPS);
    u16::try_from(folded).unwrap_or_default()
}

/// Whether a voter may vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Standing {
    /// The voter may vote.
    Member,
    /// The voter lost its data and may not vote yet.
    Joining,
}

/// The part of a record that a grant compares, so that it takes the voter only if nothing has changed since.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RecordVersion {
    /// Identifies the voter's memory, and changes when the voter loses its data.
    pub instance: Instance,
    /// Who holds this voter, or held it last.
    pub holder: Option<Ballot>,
    /// A counter that grows with each change of the record, and is never reset within one memory instance.
    pub version: u64,
    /// The holder has released the voter.
    pub released: bool,
}

/// The classic Redlock key as a voter sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseKey {
    /// The lease key does not exist.
    Free,
    /// The lease key contains the ballot of the record's holder.
    Holders {
        /// The time until the lease key expires.
        left: Duration,
    },
    /// The lease key belongs to a client that is not Quorate.
    Foreign {
        /// The time until the lease key expires, or `None` if the key has no expiry.
        left: Option<Duration>,
    },
}

/// Where a voter keeps the record of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordLocation {
    /// The voter has no record: the election has no holder that this memory knows of.
    Nowhere,
    /// The record is in the voter's memory hash.
    Memory,
}

/// Whether a server may have granted anything since it started. Values are ordered by the unused uptime that
/// they prove.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServerUse {
    /// The server may have granted a lease since it started.
    Used,
    /// The server has granted nothing, and had been running for at least this long when the memory began.
    Unused(Duration),
}

/// A voter's response to a poll (`observe`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Observation {
    /// Whether the voter may vote: it has a record of this election, or has existed for longer than any TTL
    /// that it knows of.
    pub standing: Standing,
    /// The voter's memory as a whole.
    pub memory: Memory,
    /// Whether and where the voter stores a record of the election.
    pub location: RecordLocation,
    /// The version of the record, which a later grant compares.
    pub seen: RecordVersion,
    /// The largest term stored for this election, or 0 before the first term. Without a record, the value is
    /// the floor or the largest term of the election's group.
    pub term: Term,
    /// The TTL of the holder's last grant or confirm; without a record, the longest TTL of the election's
    /// group.
    pub ttl: Option<Duration>,
    /// The lease key next to the record.
    pub key: LeaseKey,
    /// The server's `TIME`, in microseconds since 1970.
    pub time_us: u64,
    /// The identity of the server process and its replication history.
    pub run: ServerLife,
    /// How long a held record has stayed unchanged, as proven by a mark of the caller's host. Set only if the
    /// poll read or wrote marks.
    pub unchanged: Option<Duration>,
    /// The server's `TIME` at the holder's last renewal, from the holder's mark. Set only if the poll read or
    /// wrote marks.
    pub renewed_us: Option<u64>,
    /// Whether the server has granted anything since it started. `None` unless the poll requested that check
    /// for this memory instance.
    pub server_use: Option<ServerUse>,
}

impl Observation {
    /// The observation of an election that has no record, and whose group has never had a holder.
    #[must_use]
    pub fn without_record(memory: Memory, run: ServerLife) -> Self {
        let location = RecordLocation::Nowhere;
        Self {
            standing: memory.standing(location),
            memory,
            location,
            seen: RecordVersion { instance: memory.instance, holder: None, version: 0, released: true },
            term: 0,
            ttl: None,
            key: LeaseKey::Free,
            time_us: 0,
            run,
            unchanged: None,
            renewed_us: None,
            server_use: None,
        }
    }
}

/// The term in a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrantTerm {
    /// Proposed by a candidate: larger than every term that it has read for the name. The voter caps the term
    /// by its own clock, and may return a larger term.
    Proposed(Term),
    /// Proposed by a candidate that has not polled this election. Granted only if there is no record, and no
    /// record of the election's group was removed since the candidate read [`Memory::removals`].
    Free(Term),
    /// The current leader's term, which the voter stores when the leader adopts it.
    Adopt(Term),
}

/// One of the operations of the protocol, each one atomic script at the voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Read the record. If the voter has lost its data, begin a new instance from the proposal; without a proposal,
    /// return [`VoterResponse::Amnesia`] and write nothing but corrections of stale lease keys.
    Observe {
        /// 128 random bits for the new memory instance, in case the voter has lost its data.
        proposal: Option<u128>,
        /// Additional requests of the poll. Ignored without a proposal.
        options: PollOptions,
    },
    /// Take the voter, if its record has not changed since it was seen.
    Grant {
        /// The ballot of the attempt or the leader that requests the grant.
        ballot: Ballot,
        /// The asking candidate's TTL.
        ttl: Duration,
        /// The version that the record must still have. A candidate that has seen a release gets only a
        /// released record.
        seen: RecordVersion,
        /// Whether the lease key still exists although the record stayed unchanged for twice the observer
        /// wait (2·O). The server's clock has then stopped.
        key_did_not_expire: bool,
        /// The term to propose or to adopt.
        term: GrantTerm,
    },
    /// Verify that the ballot holds the voter, raise the stored term, and renew the lease, all in one step.
    Confirm {
        /// The ballot that must hold the voter.
        ballot: Ballot,
        /// The leadership's term.
        term: Term,
        /// The leader's TTL.
        ttl: Duration,
    },
    /// Release the voter.
    Release {
        /// The ballot to release. Nothing happens unless this ballot holds the voter.
        ballot: Ballot,
    },
    /// Help a voter that lost its data to vote again: give it a floor, or count the time since its memory began.
    Join {
        /// The memory instance that the voter must still have.
        instance: Instance,
        /// The term floor to set, which all later terms exceed.
        floor: Option<Term>,
        /// How much to add to the memory's age.
        add: Duration,
        /// The age that the caller has seen. If it has changed, nothing is added, so that no time counts twice.
        waited: Duration,
        /// With a floor: the longest TTL of a leader whose record may have been lost.
        ttl: Duration,
        /// With a floor: the shortest uptime of all voters, if all their servers were found unused, and this
        /// voter was checked in `instance`. Otherwise zero.
        unused_for: Duration,
    },
    /// Raise the voter's term floor, if the voter has a floor. Used during a change of voters.
    Raise {
        /// The memory instance that the voter must still have.
        instance: Instance,
        /// The new term floor, which all later terms exceed.
        floor: Term,
    },
}

impl Operation {
    /// An `observe` that asks for nothing but the record.
    #[must_use]
    pub fn observe(proposal: Option<u128>) -> Self {
        Self::Observe { proposal, options: PollOptions::default() }
    }
}

/// Why a voter did not grant or join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The voter lost its data and may not vote yet.
    Joining,
    /// The ballot was already released at this voter, so the request is a late duplicate.
    Released,
    /// The record has changed since it was seen. For a join: another instance, or nothing to do.
    Changed,
    /// The lease key belongs to a client that is not Quorate.
    Foreign,
    /// The lease key still carries the holder's ballot.
    Held,
}

/// A voter's response: yes, no, or silence, which means *unknown*.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "observations are the most frequent response; all variants are plain copies"
)]
pub enum VoterResponse {
    /// The response to `observe`: the state of the voter and of the election's record.
    Observed(Observation),
    /// The response to `observe` when another election of the process has polled: the voter still has its
    /// memory.
    Unchanged(ClockReading),
    /// The `grant` succeeded, so the ballot holds the voter.
    Granted {
        /// The term that the voter now stores for the election.
        term: Term,
        /// The record's version after the grant.
        version: u64,
    },
    /// The voter refused a `grant`, `join` or `raise`.
    Refused(Refusal),
    /// The `confirm` succeeded, so the lease is renewed at this voter.
    Confirmed {
        /// The term that the voter now stores for the election.
        term: Term,
    },
    /// The `confirm` failed, because the ballot does not hold the voter.
    Lost,
    /// The voter has processed the `release`.
    Released,
    /// The `join` or `raise` succeeded.
    Joined,
    /// The voter lost its data. Any request can get this response, except an `observe` with a proposal.
    Amnesia,
    /// The request was rejected, because the voter's data belongs to other voters, to another voter's name or
    /// to another format.
    Mismatch {
        /// The format or the set of voters differs, not just this voter's name.
        electorate_differs: bool,
        /// Whether a candidate that uses the voter's stored list holds this election's lease key.
        has_holder: bool,
    },
    /// The request had no effect, because the voter has a later version of the caller's lists of voters.
    LaterList(ListVersion),
    /// The server is not a primary. Counts as silence.
    Replica,
    /// No response, or none that can be parsed.
    Silent,
}

impl VoterResponse {
    /// Whether the response's terms and TTLs are in the range that the protocol writes.
    #[must_use]
    pub fn is_plausible(&self) -> bool {
        match self {
            Self::Observed(observation) => {
                observation.term.max(observation.memory.highest) < TERM_LIMIT - 1
                    && observation.ttl.is_none_or(|ttl| ttl <= MAX_TTL)
                    && observation.memory.longest_ttl.max(observation.memory.lost_ttl) <= MAX_TTL
            }
            Self::Granted { term, .. } | Self::Confirmed { term } => *term < TERM_LIMIT,
            _ => true,
        }
    }
}

/// A reading of a voter's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockReading {
    /// The server's `TIME`, in microseconds since 1970.
    pub time_us: u64,
    /// When the request was sent.
    pub sent: Moment,
    /// When the reply was received.
    pub received: Moment,
}

/// The highest version that the caller has seen in an instance, sent with every request. A voter that shows a
/// lower version was rolled back, and counts as having lost its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HighWater {
    /// The instance that was seen.
    pub instance: Instance,
    /// The highest record version seen in that instance.
    pub version: u64,
}

impl HighWater {
    /// Whether a record with this version has been rolled back.
    #[must_use]
    pub fn is_above(self, instance: Instance, version: u64) -> bool {
        self.instance == instance && self.version > version
    }
}

/// One request to one voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoterRequest {
    /// What the voter is to do.
    pub operation: Operation,
    /// The version that the voter must have reached.
    pub high_water: Option<HighWater>,
    /// The caller's clocks, read after it saw `high_water`. Without this reading, the voter neither reads nor
    /// writes marks.
    pub sent: Option<HostReading>,
    /// The version of the caller's lists of voters; `None`: the latest that its process knows.
    pub list: Option<ListVersion>,
}

/// Creates a request without a high-water mark, clock reading or list version, for callers that do not track
/// the voter.
impl From<Operation> for VoterRequest {
    fn from(operation: Operation) -> Self {
        Self { operation, high_water: None, sent: None, list: None }
    }
}
