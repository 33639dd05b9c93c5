//! Pauses, switchovers, priorities, balance and rollouts; the list of candidates, and the history of leaders.
//! One task (`scheduler`) does this for any number of candidacies (`candidacy`), each of which is a single
//! election or a set.
//!
//! Steering keeps its shared state in *notes* at the voters (protocol.md §8). Notes decide when a candidate
//! campaigns and when it hands over, but only the voters grant the lease. So no note can make two leaders,
//! and a candidate without permission to read notes takes part as if there were none.
//!
//! A [`Node`] puts an election of the runtime together with its steering. A *handover* is any end of a
//! leadership by a release, and a *switchover* is one to a chosen candidate. A *change notification* is a
//! Pub/Sub message that makes candidates read the notes.
//!
//! # Layers
//!
//! A module imports only modules that this table lists after it. The exception is `churn`, which also
//! imports from `history` and `roster`.
//!
//! | modules | what they do |
//! |---|---|
//! | `node`, `scheduler` | assemble elections, and batch the reads of all candidacies |
//! | `candidacy`, `set_status`, `overview`, `directory` | steer one election or set, and show it to the rest of the process |
//! | `rollout`, `balance`, `placement`, `switchover`, `pause`, `readiness`, `health`, `crash_release`, `bulk_read` | implement one feature each |
//! | `history`, `roster`, `revision`, `operator_requests` | define the notes. `Bucket`, `RosterStore` and `RequestStore` know their keys |
//! | `churn` | classifies the changes of leader in the history |
//! | `notes`, `pacing` | know no feature. `NoteStore` reads and writes any list at all voters, and returns their `Responses` |

mod balance;
mod bulk_read;
mod candidacy;
pub mod churn;
mod crash_release;
mod directory;
pub mod health;
mod history;
mod node;
mod notes;
mod operator_requests;
mod overview;
mod pacing;
mod pause;
mod placement;
pub mod readiness;
mod revision;
mod rollout;
mod roster;
mod scheduler;
mod set_status;
mod switchover;

pub use self::bulk_read::{BulkReader, ListedSet, unreadable_voters};
pub use self::candidacy::local_candidate::Preference;
pub use self::directory::{Directory, ElectionEntries, ElectionEntry, Mode};
pub use self::history::format_gap;
pub use self::history::query::{
    read as read_history, read_by_election as read_histories, read_settled as read_settled_history,
    replicate as replicate_history,
};
pub use self::node::{ElectionSet, JoinedElection, Node};
pub use self::notes::digest::Digest;
pub use self::notes::store::NoteStore;
pub use self::operator_requests::store::{ReplaceOutcome, RequestStore, StoredPause};
pub use self::operator_requests::{MAX_PAUSES, OperatorRequests, PauseRequest, Switchover, SwitchoverCause};
pub use self::overview::{LockCounts, TOO_FEW_CAN_VOTE};
pub use self::pause::PauseRules;
pub use self::placement::rule::HandoverReason;
pub use self::revision::{MAX_TRIALS, RevisionStanding, RevisionStatus};
pub use self::rollout::{Revision, TrialTimeout, WorkPolicy};
pub use self::roster::cluster_fingerprint::{AMBIGUOUS_CLUSTERS, ClusterFingerprint, InCluster};
pub use self::roster::stops::SlowStop;
pub use self::roster::store::RosterStore;
pub use self::roster::{CandidateStatus, LeaderWork, Roster};
pub use self::scheduler::handles::HistoryWriter;
pub use self::set_status::{ElectionStatus, SetStatus};
pub use self::switchover::outcome::{SwitchoverObserver, confirm_switchover, wait_for_switchover};
pub use self::switchover::queue::{SwitchoverQueue, switchover_channel};
pub use self::switchover::refusal::SwitchoverError;
pub use self::switchover::standing::StandingRequest;
pub use self::switchover::work_wait::WorkOutcome;
pub use self::switchover::{SwitchoverOutcome, SwitchoverPlan, SwitchoverRequest, begin as begin_switchover};

#[cfg(test)]
mod tests;
