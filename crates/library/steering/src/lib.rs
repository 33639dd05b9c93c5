//! Pauses, switchovers, priorities, balance and rollouts; the list of candidates, and the history of leaders. One task
//! (`scheduler`) does this for any number of candidacies (`candidacy`), each of which is a single election or a set.
//!
//! All of it is in notes at the voters (protocol.md §8). They decide when this candidate asks for a lease, and whether
//! it hands over; the voters decide who gets the lease. So no note can make two leaders, and a candidate without the
//! right to read the notes takes part as if there were none.
//!
//! A [`Node`] puts an election of the runtime together with its steering. A *handover* is any end of a leadership by a
//! release, and a *switchover* is one to a chosen candidate. A *notification* tells candidates to look at the voters.

mod balance;
mod candidacy;
mod directory;
mod history;
mod node;
mod notes;
mod operator_requests;
mod pause;
mod placement;
pub mod readiness;
mod rollout;
mod scheduler;
mod set_status;
mod switchover;

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::balance::MemberId;
use quorate_runtime::admission::Admission;
use quorate_runtime::{CandidateControl, ElectionEvent, SteeringHandle};

pub use self::directory::{Directory, ElectionEntries, ElectionEntry, Mode};
pub use self::history::gap_text;
pub use self::history::query::{
    read as read_history, read_last_failure, read_settled as read_settled_history,
    replicate as replicate_history,
};
pub use self::node::{ElectionSet, JoinedElection, Node};
pub use self::notes::cluster_mark::{AMBIGUOUS_CLUSTERS, ClusterMark, InCluster};
pub use self::notes::local_candidate::Preference;
pub use self::notes::roster::{CandidateStatus, Roster};
pub use self::notes::store::{BulkReader, ListedSet, NoteStore, Replaced, StoredPause};
pub use self::operator_requests::{MAX_PAUSES, OperatorRequests, PauseRequest, Switchover, SwitchoverCause};
pub use self::pause::PauseRules;
pub(crate) use self::pause::check::PauseCheck;
pub use self::placement::rule::HandoverReason;
pub use self::rollout::{MAX_TRIALS, Revision, RevisionStanding, RevisionStatus, TrialTimeout, WorkPolicy};
pub(crate) use self::scheduler::ports::{Schedulers, SteeringPort};
pub use self::set_status::SetStatus;
pub use self::switchover::queue::{SwitchoverQueue, switchover_channel};
pub use self::switchover::refusal::SwitchoverError;
pub use self::switchover::work_wait::{AwaitedWork, WorkOutcome, unready_leader};
pub use self::switchover::{
    Succession, SwitchoverOutcome, SwitchoverPlan, SwitchoverRequest, begin as begin_switchover, gap_before,
};

/// The notes are read once per ttl, and at least this often. Candidates are notified of operator requests, so this is
/// for those that missed the notification.
const MAX_INTERVAL: Duration = Duration::from_secs(10);
/// How many intervals a note about a candidate lasts: two updates may be missed.
const NOTE_TTL_INTERVALS: u32 = 3;
/// How many voter timeouts a new candidate waits for the notes before it asks for the lease. So a pause outlasts the
/// restart of all candidates.
const FIRST_READ_TIMEOUTS: u32 = 4;
/// How many voter timeouts it may take to read the notes if voters are silent: for the present read and the next.
const SLOW_READ_TIMEOUTS: u32 = 3;
/// How long it may take to write the last notes of a process.
const LAST_NOTES_TIMEOUT: Duration = Duration::from_millis(200);

/// An election of a candidacy. Two may have one name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EntryId {
    pub(crate) election: String,
    pub(crate) number: u64,
}

/// A change of the elections of a candidacy.
pub(crate) enum Change {
    /// The names of all, including those that have yet to join. Others are no longer steered.
    Names(BTreeSet<String>),
    Join(EntryId, SteeringHandle, CandidateControl),
    Event(SteeringHandle, Box<ElectionEvent>),
    Leave(EntryId, SteeringHandle),
    /// All are being handed over, and this process wants no share any more.
    Withdraw,
}

pub(crate) struct SteeringSettings {
    /// The number of this candidacy.
    pub(crate) member: MemberId,
    pub(crate) preference: Preference,
    pub(crate) directory: Directory,
    pub(crate) admission: Admission,
}

/// A value as the text of a note, after as many steps of `shorten` as it takes to fit.
fn shorten_to_fit<T: Clone + serde::Serialize>(value: &T, shorten: &[fn(&mut T)]) -> String {
    let mut value = value.clone();
    let mut steps = shorten.iter();
    loop {
        let text = serde_json::to_string(&value).unwrap_or_default();
        match steps.next() {
            Some(step) if text.len() > quorate_redis::MAX_NOTE_BYTES => step(&mut value),
            _ => return text,
        }
    }
}

/// The interval between two reads of the notes.
fn interval(ttl: Duration) -> Duration {
    ttl.min(MAX_INTERVAL)
}

/// After this time every running candidate has read the notes, even if it gets no notifications.
fn all_have_read_after(ttl: Duration, note_store: &NoteStore) -> Duration {
    interval(ttl) + note_store.timeout() * SLOW_READ_TIMEOUTS
}

/// How long a new candidate waits for the notes, from its first request on.
fn first_read_limit(note_store: &NoteStore) -> Duration {
    note_store.timeout() * FIRST_READ_TIMEOUTS
}

#[cfg(test)]
mod tests;
