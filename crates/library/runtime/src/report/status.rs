//! The `/status` document.

mod pause;
mod tenure;

use quorate_proto::{LeaseKey, Term, whole_ms, words};
use serde::Serialize;

pub use self::pause::Pause;
pub use self::tenure::Tenure;
use super::events::{Leader, Transition};
use super::voter_change::VoterChangeStatus;

/// Whether a candidate is the leader or a standby.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Role {
    /// The candidate leads, and its validity has not ended.
    Leader,
    /// The candidate does not lead.
    Standby,
}

/// What a candidate is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum Phase {
    /// Watching the voters.
    Observing,
    /// In an attempt to be elected.
    Electing,
    /// Leading; work may run.
    Leading,
    /// Leading, but too near to the end of validity for work to run.
    Jeopardy,
    /// The candidate's work is being stopped.
    Stopping,
    /// Not campaigning, because it was asked to hand over.
    Resigned,
    /// Not campaigning, because the election is paused.
    Paused,
}

/// Whether a voter may vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum VoterStanding {
    /// The voter has its data and may vote.
    Member,
    /// The voter is new or lost its data, and may not vote yet.
    Joining,
}

/// What a reserved name is, and the remedy. Follows "NAME is" in every message about a reservation.
pub const HELD_ON_FORMER_SERVER: &str =
    "held on the former server of a voter's address; if the move is intended, stop that server";

/// A lease key of a client that is not Quorate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ForeignKey {
    /// The key's remaining TTL. Null if the key never expires.
    pub ttl_ms: Option<u64>,
}

impl ForeignKey {
    /// Returns `Some` if `key` belongs to a client other than Quorate.
    #[doc(hidden)]
    #[must_use]
    pub fn of(key: LeaseKey) -> Option<Self> {
        match key {
            LeaseKey::Foreign { left } => Some(Self { ttl_ms: left.map(whole_ms) }),
            LeaseKey::Free | LeaseKey::Holders { .. } => None,
        }
    }

    /// Whether the key never expires. The voter then cannot vote until somebody deletes the key.
    #[must_use]
    pub fn is_endless(self) -> bool {
        self.ttl_ms.is_none()
    }
}

words! {
    /// Why a candidate cannot be elected although it reaches a quorum of voters.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum InertReason {
        /// A voter's record was written for a different list of voters.
        Electorate = "electorate",
        /// A voter's record has the format of another version of Quorate, or of another `trustServers` mode.
        Format = "format",
        /// The leader's TTL and this candidate's TTL differ by more than a factor of two.
        Ttl = "ttl",
        /// A majority of voters lost its data, and `onEpochReset` is `halt`.
        Halted = "halted",
        /// The candidate's last leadership was not cleaned up in time: stopping its work, or withdrawing its
        /// publication as leader, has not finished.
        Stuck = "stuck",
    }
}

impl InertReason {
    /// A human-readable explanation of the reason.
    #[must_use]
    pub fn message(self) -> &'static str {
        match self {
            Self::Electorate => "a voter's record belongs to another list of voters",
            Self::Format => "a voter's record has the format of another version, or of another trustServers",
            Self::Ttl => "timing.ttl differs from the leader's ttl by more than a factor of two",
            Self::Halted => "a majority of voters lost their data, and onEpochReset is halt",
            Self::Stuck => "it is stuck, because a leadership has not ended in time; its log has the cause",
        }
    }
}

/// One voter as this candidate last saw it.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "each is true or false whatever the others are")]
pub struct VoterStatus {
    /// The voter's configured name.
    pub name: String,
    /// Whether the voter responded to the last completed poll, and is not the same server as another voter.
    pub reachable: bool,
    /// Whether the voter may vote. Null if the voter has never responded.
    pub standing: Option<VoterStanding>,
    /// Whether this candidate leads, and the voter holds its lease.
    pub holds_us: bool,
    /// Whether the voter holds the lease of the known leader, which may be this candidate.
    pub holds_leader: bool,
    /// The round-trip time of the last poll that the voter responded to.
    pub round_trip_ms: Option<f64>,
    /// The voter's wall clock minus this host's wall clock.
    pub clock_offset_ms: Option<f64>,
    /// The version of the server.
    pub version: Option<String>,
    /// The Kubernetes node on which the voter was last seen, if the chart has installed the voter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Set if a client other than Quorate occupies the lease key at this voter.
    pub foreign_key: Option<ForeignKey>,
    /// Whether the name is held on the former server of this voter's address, and reserved on the present one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reserved: bool,
    /// The voter's current error, if any.
    pub error: Option<String>,
}

/// The full status of one candidate, as served on `/status`.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Snapshot {
    /// The name of the election.
    pub election: String,
    /// This candidate's name.
    pub identity: String,
    /// The candidate's Kubernetes namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The node that the candidate runs on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Whether the candidate is the leader or a standby.
    pub role: Role,
    /// The candidate's current activity, in more detail than `role`.
    pub phase: Phase,
    /// The candidate's term. Null unless the candidate leads.
    pub term: Option<Term>,
    /// When the candidate's role last changed, in RFC 3339 with milliseconds.
    pub since: String,
    /// How long the candidate may still lead without a renewal. 0 unless the candidate leads.
    pub validity_remaining_ms: u64,
    /// The remaining lease of the known leader unless it is renewed; 0 without a leader.
    pub lease_remaining_ms: u64,
    /// The TTL of the lease (L in protocol.md).
    pub ttl_ms: u64,
    /// How many voters form a majority (q in protocol.md).
    pub quorum: usize,
    /// The number of voters (N in protocol.md).
    pub voters: usize,
    /// How many voters hold this candidate's lease. 0 unless the candidate leads.
    pub voters_held: usize,
    /// Who leads, as far as this candidate knows.
    pub leader: Option<Leader>,
    /// The status of each voter, except voters that a change of voters has removed.
    pub voter: Vec<VoterStatus>,
    /// The progress of the change of voters, if `formerVoters` is configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voter_change: Option<VoterChangeStatus>,
    /// The latest changes, oldest first; at most 16.
    pub last_transitions: Vec<Transition>,
    /// The pause that currently applies to the election, if any.
    pub pause: Option<Pause>,
    /// The latest leaderships of this election by any candidate, oldest first; at most a hundred.
    pub history: Vec<Tenure>,
}
