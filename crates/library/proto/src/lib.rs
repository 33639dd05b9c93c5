//! The core: the lease protocol, without I/O. [`balance`] spreads many elections over processes.
//!
//! The core reads no clock and has no randomness of its own. Time ([`Now`]), random bits and the voters' responses come
//! in as values; requests to voters and changes of leadership go out as actions. The product and the simulation run the
//! same code.

pub mod balance;
mod candidate;
mod decision;
mod digits;
mod event;
mod format;
mod identity;
pub mod lease;
mod ledger;
mod list_version;
mod mark;
mod memory;
pub mod moved_address;
mod planted;
mod policy;
mod record;
mod released;
mod time;
mod timing;
mod trust;
mod voter_change;
mod voter_list;
mod voter_set;
mod witnesses;
mod words;

pub use candidate::{CHECKS_INVARIANTS, Candidate, KnownVoter, SharedPolls, WaitEstimate};
pub use decision::{AttemptFailure, Decision, VoterEligibility, WaitReason};
pub use event::{
    Action, CandidateSettings, Cooldown, END_REASONS, EndReason, Event, Mismatch, Randomness, RequestId,
    ResetKind, ResetPolicy, VoterIndex, VoterView, end_reason_str,
};
pub use format::{FORMAT, FORMAT_1, trust_mode_of_stored_format};
pub use list_version::{ListStage, ListVersion, VersionComparison};
pub use mark::{ClockId, HostClockReading, PollOptions, VoterRenameRequest};
pub use memory::Sighting;
pub use planted::{Bug, Mutation};
pub use policy::LeasePolicy;
pub use record::{
    Ballot, ClockReading, ELECTION_HASH_BUCKETS, GrantTerm, Instance, LeaseKey, Malformed, Memory,
    Observation, Operation, RecordLocation, RecordVersion, Refusal, ServerRunId, ServerUse, Standing,
    TERM_LIMIT, Term, VersionHighWaterMark, VoterRequest, VoterResponse, hash_bucket_of,
};
pub use released::ReleasedRecord;
pub use time::{Moment, Now, nanos, whole_ms};
pub use timing::{
    DEFAULT_TTL, MAX_TTL, MIN_TTL, Timing, default_fence_margin, default_stop_grace, leader_validity,
    observer_wait, required_ttl,
};
pub use trust::{TRUST_REMEDY, TrustServers};
pub use voter_change::{ChangeObstacle, ChangeSettings, ChangeStep, VoterChange};
pub use voter_list::{VoterList, quorum_of};
pub use voter_set::{MAX_VOTERS, VoterSet};
pub use witnesses::{Discovery, Peer, Primary, SentinelReport, WitnessReport, Witnesses};
