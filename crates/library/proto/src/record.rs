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

/// How many groups there are for removed records; the election's name decides which one.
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
    /// It may vote.
    Member,
    /// It lost its data and may not vote yet.
    Joining,
}

/// The part of a record that a grant compares, so that it takes the voter only if nothing has changed since.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RecordVersion {
    /// The life of the voter's memory.
    pub instance: Instance,
    /// Who holds this voter, or held it last.
    pub holder: Option<Ballot>,
    /// Grows at each change, never reset while the instance lasts.
    pub version: u64,
    /// The holder has released the voter.
    pub released: bool,
}

/// The classic Redlock key as a voter sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseKey {
    /// There is none.
    Free,
    /// It carries the ballot of the record's holder.
    Holders {
        /// The time until it expires.
        left: Duration,
    },
    /// It belongs to a client that is not Quorate.
    Foreign {
        /// The time until it expires; `None`: it stays until somebody deletes it.
        left: Option<Duration>,
    },
}

/// Where a voter keeps the record of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordLocation {
    /// There is none: nobody holds the name, as far as this memory reaches back.
    Nowhere,
    /// In the memory.
    Memory,
}

/// Whether a server may have granted anything since it started. Ordered by how much time that proves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServerUse {
    /// It may have.
    Used,
    /// It has not, and had been running for at least so long when the memory began.
    Unused(Duration),
}

/// What a voter shows to an `observe`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Observation {
    /// Whether it may vote: it has a record of this election, or has existed for longer than any ttl that it knows of.
    pub standing: Standing,
    /// The voter's memory as a whole.
    pub memory: Memory,
    /// Where the record is.
    pub location: RecordLocation,
    /// What a grant will compare.
    pub seen: RecordVersion,
    /// The largest term stored for this election; without a record, the floor or the largest of its group. 0: none yet.
    pub term: Term,
    /// The ttl of the holder's last grant or confirm; without a record, the longest of its group.
    pub ttl: Option<Duration>,
    /// The lease key next to the record.
    pub key: LeaseKey,
    /// The server's `TIME`, in microseconds since 1970.
    pub time_us: u64,
    /// The server's life.
    pub run: ServerLife,
    /// For how long a held record has had its version, if the poll asked for marks or left one, and one of the
    /// caller's host proves that.
    pub unchanged: Option<Duration>,
    /// The server's `TIME` at the holder's last renewal, if the poll asked for marks or left one, and the holder has one.
    pub renewed_us: Option<u64>,
    /// `None` unless the poll asked that of this instance.
    pub server_use: Option<ServerUse>,
}

impl Observation {
    /// What a voter shows of a name that nobody in its group has held.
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
    /// Proposed by a candidate: larger than every term that it has read for the name. The voter cuts it down to its own
    /// clock, and may return a larger one.
    Proposed(Term),
    /// Proposed by a candidate that has not polled this election. Granted only if there is no record, and none of its
    /// group was removed since [`Memory::removals`] was the version seen.
    Free(Term),
    /// A sitting leader's term, which the voter stores.
    Adopt(Term),
}

/// One of the operations of the protocol, each one atomic script at the voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Read the record. If the voter has lost its data, begin a new instance from the proposal; without a proposal,
    /// return [`VoterResponse::Amnesia`] and write nothing but corrections of stale lease keys.
    Observe {
        /// 128 random bits.
        proposal: Option<u128>,
        /// What else is asked; ignored without a proposal.
        options: PollOptions,
    },
    /// Take the voter, if its record has not changed since it was seen.
    Grant {
        /// The attempt's, or the leader's.
        ballot: Ballot,
        /// The asking candidate's ttl.
        ttl: Duration,
        /// What must not have changed. A candidate that has seen a release gets only a released record.
        seen: RecordVersion,
        /// The record stayed unchanged for 2·O, but the lease key is still there: the server's clock does not run.
        key_did_not_expire: bool,
        /// The term to propose or to adopt.
        term: GrantTerm,
    },
    /// Raise the term, verify and renew in one.
    Confirm {
        /// The ballot that must hold the voter.
        ballot: Ballot,
        /// The leadership's term.
        term: Term,
        /// The leader's ttl.
        ttl: Duration,
    },
    /// Release the voter.
    Release {
        /// Only if this ballot holds it.
        ballot: Ballot,
    },
    /// Help a voter that lost its data to vote again: give it a floor, or count the time since its memory began.
    Join {
        /// Only if it is still this memory.
        instance: Instance,
        /// The term that all later ones exceed.
        floor: Option<Term>,
        /// How much to add to the memory's age.
        add: Duration,
        /// The age that the caller has seen. If it has changed, nothing is added, so that no time counts twice.
        waited: Duration,
        /// With a floor: the longest ttl of a leader whose record may have been lost.
        ttl: Duration,
        /// With a floor: the shortest uptime of all voters, if all were found unused, this one in this instance. Else zero.
        unused_for: Duration,
    },
    /// For a change of voters: raise the floor, if there is one.
    Raise {
        /// Only if it is still this memory.
        instance: Instance,
        /// The term that all later ones exceed.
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
    /// The ballot was already released here: a late duplicate.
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
    /// To `observe`.
    Observed(Observation),
    /// To `observe`, when another election of the process has polled: the voter still has its memory.
    Unchanged(ClockReading),
    /// To `grant`: the voter is taken, with the term that it now stores.
    Granted {
        /// The voter's term.
        term: Term,
        /// The record's version after the grant.
        version: u64,
    },
    /// To `grant`, `join` and `raise`: no.
    Refused(Refusal),
    /// To `confirm`: renewed, with the term that the voter now stores.
    Confirmed {
        /// The voter's term.
        term: Term,
    },
    /// To `confirm`: this ballot does not hold the voter.
    Lost,
    /// To `release`: done.
    Released,
    /// To `join` and `raise`: done.
    Joined,
    /// To everything but an `observe` with a proposal: the voter lost its data.
    Amnesia,
    /// To everything: the data belongs to other voters, to another voter's name or to another format.
    Mismatch {
        /// The format or the set of voters differs, not just this voter's name.
        electorate_differs: bool,
        /// Somebody with the voter's own list has the lease key of this name.
        has_holder: bool,
    },
    /// To everything: nothing was done, because the voter has a later version of the caller's lists of voters.
    LaterList(ListVersion),
    /// The server is not a primary. Counts as silence.
    Replica,
    /// No response, or none that can be parsed.
    Silent,
}

impl VoterResponse {
    /// Whether its numbers are in the range that the protocol writes.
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
    /// The server's time.
    pub time_us: u64,
    /// When the request was sent.
    pub sent: Moment,
    /// When the reply was received.
    pub received: Moment,
}

/// The highest version that the caller has seen in an instance, sent with every request. A voter that shows less was
/// rolled back, and counts as one that lost its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HighWater {
    /// The instance that was seen.
    pub instance: Instance,
    /// Its highest version seen.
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
    /// The caller's clocks, read after it saw `high_water`. Without them no mark is read or left.
    pub sent: Option<HostReading>,
    /// The version of the caller's lists of voters; `None`: the latest that its process knows.
    pub list: Option<ListVersion>,
}

/// The request of a caller that knows nothing of the voter, and has no use for marks.
impl From<Operation> for VoterRequest {
    fn from(operation: Operation) -> Self {
        Self { operation, high_water: None, sent: None, list: None }
    }
}
