//! The `/status` document.

mod pause;
mod tenure;

use quorate_proto::words;
use quorate_proto::{LeaseKey, Term, whole_ms};
use serde::Serialize;

pub use self::pause::Pause;
pub use self::tenure::Tenure;
use super::events::{Leader, Transition};
use super::voter_change::VoterChangeStatus;

/// What a candidate is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Role {
    /// It leads: its validity has not ended.
    Leader,
    /// It does not lead.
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
    /// Its work is being stopped.
    Stopping,
    /// Not campaigning, because it was asked to hand over.
    Resigned,
    /// Not campaigning, because the election is paused.
    Paused,
}

/// Whether a voter may vote. `quorate::StandingWord` is an older name of this type.
#[doc(alias = "StandingWord")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum VoterStanding {
    /// It has its data and may vote.
    Member,
    /// It lost its data and may not vote yet.
    Joining,
}

/// A lease key of a client that is not Quorate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ForeignKey {
    /// Its remaining ttl; null: it has none, and stays until somebody deletes it.
    pub ttl_ms: Option<u64>,
}

impl ForeignKey {
    /// The key that a voter shows, if it is foreign.
    #[doc(hidden)]
    #[must_use]
    pub fn of(key: LeaseKey) -> Option<Self> {
        match key {
            LeaseKey::Foreign { left } => Some(Self { ttl_ms: left.map(whole_ms) }),
            LeaseKey::Free | LeaseKey::Holders { .. } => None,
        }
    }

    /// Whether it has no ttl. Then this voter cannot vote until somebody deletes it.
    #[must_use]
    pub fn is_endless(self) -> bool {
        self.ttl_ms.is_none()
    }
}

words! {
    /// Why a candidate that reaches a quorum takes no part.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum InertReason {
        /// A record belongs to other voters.
        Electorate = "electorate",
        /// A record has another format.
        Format = "format",
        /// The leader's ttl and this candidate's differ by more than a factor of two.
        Ttl = "ttl",
        /// A majority of voters lost its data, and `onEpochReset` is `halt`.
        Halted = "halted",
        /// A gate of its last leadership has not closed in time.
        Stuck = "stuck",
    }
}

impl InertReason {
    /// The reason as a message, for people.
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
pub struct VoterStatus {
    /// Its configured name.
    pub name: String,
    /// It responded to the last poll that ended, and is not the same server as another voter.
    pub reachable: bool,
    /// Whether it may vote; null if it has never responded.
    pub standing: Option<VoterStanding>,
    /// This candidate leads, and this voter counts towards its validity.
    pub holds_us: bool,
    /// It holds the lease of the known leader, which may be this candidate.
    pub holds_leader: bool,
    /// The round trip of the last poll that it answered.
    pub round_trip_ms: Option<f64>,
    /// Its wall clock minus that of this host.
    pub clock_offset_ms: Option<f64>,
    /// The version of the server.
    pub version: Option<String>,
    /// The node on which it was last seen, if it is a bundled voter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The lock of another client in the place of its lease key.
    pub foreign_key: Option<ForeignKey>,
    /// Why it does not respond.
    pub error: Option<String>,
}

/// Everything about one candidate, for people and scripts.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Snapshot {
    /// The name of the election.
    pub election: String,
    /// This candidate's name.
    pub identity: String,
    /// Its namespace in its cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The node that it is on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Whether it leads.
    pub role: Role,
    /// What it is doing.
    pub phase: Phase,
    /// The term that it leads; null if it does not lead.
    pub term: Option<Term>,
    /// When its role last changed: RFC 3339 with milliseconds.
    pub since: String,
    /// Its remaining validity; 0 if it does not lead.
    pub validity_remaining_ms: u64,
    /// The remaining lease of the known leader unless it is renewed; 0 without a leader.
    pub lease_remaining_ms: u64,
    /// The ttl of the lease (L).
    pub ttl_ms: u64,
    /// How many voters are a majority (q).
    pub quorum: usize,
    /// How many voters there are (N).
    pub voters: usize,
    /// How many voters count towards its validity.
    pub voters_held: usize,
    /// Who leads, as far as this candidate knows.
    pub leader: Option<Leader>,
    /// Each voter that has not been retired.
    pub voter: Vec<VoterStatus>,
    /// The change of voters, if this candidate has former ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voter_change: Option<VoterChangeStatus>,
    /// The latest changes, oldest first; at most 16.
    pub last_transitions: Vec<Transition>,
    /// The present pause, if there is one.
    pub pause: Option<Pause>,
    /// The latest leaderships of this election by any candidate, oldest first; at most a hundred.
    pub history: Vec<Tenure>,
}
