//! The task of a candidacy: pauses, switchovers, priorities, balance and rollouts for all its elections; the list of
//! candidates, and the history of leaders.
//!
//! All of it is in notes at the voters (protocol.md §8). They decide when this candidate asks for a lease, and whether
//! it hands over; the voters decide who gets the lease. So no note can make two leaders, and a candidate that cannot
//! read the notes takes part as if there were none.

mod digest;
mod history;
mod history_query;
mod local_candidate;
mod note_store;
mod notice;
mod operator_requests;
mod placing;
mod rebalancer;
mod recording;
mod refusal;
mod retention;
mod retries;
mod rollout;
mod roster;
mod rule;
mod switching;
mod sync;
mod work_note;
mod work_steering;
mod work_wait;

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_proto::balance::MemberId;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

pub use self::history::{Tenure, gap_text};
pub use self::history_query::{read as read_history, read_settled as read_settled_history};
pub use self::local_candidate::Preference;
pub use self::note_store::NoteStore;
pub use self::operator_requests::{OperatorRequests, Pause, Switchover, SwitchoverCause};
pub use self::refusal::SwitchoverError;
pub use self::rollout::{Revision, RevisionStanding, RevisionStatus, WorkPolicy};
pub use self::roster::{CandidateStatus, Roster};
pub use self::rule::HandoverReason;
pub use self::switching::{
    Succession, Switcher, SwitchoverOutcome, SwitchoverPlan, SwitchoverRequest, begin as begin_switchover,
    gap_before, switchover_channel,
};
use self::sync::Steering;
pub use self::work_wait::{AwaitedWork, WorkOutcome, unready_leader};
use super::control::CandidateControl;
use super::directory::Directory;
use super::events::ElectionEvent;
use super::handle::ElectionHandle;

/// The notes are read once per ttl, and at least this often. Candidates are notified of operator requests, so this is
/// for those that missed the notification.
const LONGEST_INTERVAL: Duration = Duration::from_secs(10);
/// How many intervals a note about a candidate lasts: two updates may be missed.
const MISSED: u32 = 3;
/// How many voter timeouts a new candidate waits for the notes before it asks for the lease. So a pause outlasts the
/// restart of all candidates.
const FIRST_READ_TIMEOUTS: u32 = 4;
/// How many voter timeouts it may take to read the notes if voters are silent: for the present read and the next.
const DEAF_TIMEOUTS: u32 = 3;
/// How long it may take to write the last notes of a process.
const LAST_NOTES: Duration = Duration::from_millis(200);

/// An election of a candidacy. Two may have one name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SeatId {
    pub(super) election: String,
    pub(super) number: u64,
}

/// A change of the elections of a candidacy.
pub(super) enum Change {
    /// The names of all, including those that have yet to join. Others are no longer steered.
    Names(BTreeSet<String>),
    Join(SeatId, ElectionHandle, CandidateControl),
    Leave(SeatId),
    /// All are being handed over, and this process wants no share any more.
    Withdraw,
}

pub(super) struct SteeringSettings {
    /// The number of this candidacy.
    pub(super) member: MemberId,
    pub(super) preference: Preference,
    /// Whether it writes notes about itself.
    pub(super) is_announced: bool,
    pub(super) directory: Directory,
}

/// The ways to the task. It ends when they are dropped.
///
/// Both queues are unbounded: an election adds two changes in its life, and an event when its leader changes, and the
/// task takes them within a few voter timeouts.
pub(super) struct SteeringPorts {
    pub(super) changes: mpsc::UnboundedSender<Change>,
    pub(super) events: mpsc::UnboundedSender<(ElectionHandle, ElectionEvent)>,
    pub(super) switcher: Switcher,
    _closing: DropGuard,
}

/// The task of a candidacy, and the ways to it.
pub(super) fn steering(
    note_store: NoteStore,
    settings: SteeringSettings,
) -> (SteeringPorts, impl Future<Output = ()> + Send + use<>) {
    let (changes, change_queue) = mpsc::unbounded_channel();
    let (events, event_queue) = mpsc::unbounded_channel();
    let (recorder, history_queue) = mpsc::unbounded_channel();
    let (present_store, note_stores) = watch::channel(note_store.clone());
    let (switcher, switchovers) = switchover_channel();
    let switcher = switcher.with_note_stores(note_stores.clone());
    let closing = CancellationToken::new();
    let ports = SteeringPorts { changes, events, switcher, _closing: closing.clone().drop_guard() };
    let task = async move {
        let steering =
            Steering::new(present_store, settings, recorder).run(change_queue, event_queue, &closing);
        let switching = closing.run_until_cancelled(switching::follow(note_stores, switchovers));
        tokio::join!(steering, recording::keep(note_store, history_queue, &closing), switching);
    };
    (ports, task)
}

/// A value as the text of a note, after as many steps of `shorten` as it takes to fit.
fn fitted<T: Clone + serde::Serialize>(value: &T, shorten: &[fn(&mut T)]) -> String {
    let mut value = value.clone();
    let mut steps = shorten.iter();
    loop {
        let text = serde_json::to_string(&value).unwrap_or_default();
        match steps.next() {
            Some(step) if text.len() > quorate_redis::LONGEST_NOTE => step(&mut value),
            _ => return text,
        }
    }
}

/// The interval between two reads of the notes.
fn interval(ttl: Duration) -> Duration {
    ttl.min(LONGEST_INTERVAL)
}

/// After this time every running candidate has read the notes, even if it gets no notifications.
fn all_have_read_after(ttl: Duration, note_store: &NoteStore) -> Duration {
    interval(ttl) + note_store.timeout() * DEAF_TIMEOUTS
}

/// How long a new candidate waits for the notes. The core ends this wait by itself, even if nothing here ever runs.
pub(super) fn first_read_limit(note_store: &NoteStore) -> Duration {
    note_store.timeout() * FIRST_READ_TIMEOUTS
}
