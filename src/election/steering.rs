//! Pauses, switchovers, priorities and failback; the list of candidates, and the history of leaders.
//!
//! All of it is in notes at the voters (protocol.md §8). They decide when this candidate asks for the lease, and
//! whether it hands over; the voters decide who gets the lease. So no note can make two leaders, and a candidate that
//! cannot read the notes takes part as if there were none.

mod failbacks;
mod history;
mod looking;
mod note_store;
mod obeying;
mod own;
mod recording;
mod refusal;
mod roster;
mod rule;
mod switching;
mod wishes;

use std::time::Duration;

use tokio::sync::{broadcast, mpsc};
use tokio_util::sync::CancellationToken;

use self::failbacks::Failbacks;
pub use self::history::{Tenure, gap_text};
pub use self::note_store::NoteStore;
pub(crate) use self::obeying::follow_pauses;
use self::own::Own;
pub use self::own::Preference;
pub use self::recording::{read as read_history, read_settled as read_settled_history};
pub use self::refusal::SwitchoverError;
pub use self::roster::{CandidateStatus, Roster};
pub use self::rule::HandoverReason;
use self::rule::{Situation, SteeringDecision, decide};
pub use self::switching::{
    Succession, Switcher, SwitchoverOutcome, SwitchoverPlan, SwitchoverRequest, SwitchoverRequests,
    begin as begin_switchover, gap_before, switchover_channel,
};
pub use self::wishes::{OperatorRequests, Pause, Switchover};
use super::control::CandidateControl;
use super::events::{ElectionEvent, ElectionEventKind};
use super::leadership::ElectionHandle;
use crate::clock;
use crate::core::{Moment, Term};
use crate::voter::Notification;

/// The notes are read once per ttl, and at least this often. Candidates are notified of operator requests, so this is
/// for those that missed the notification.
const LONGEST_INTERVAL: Duration = Duration::from_secs(10);
/// How many intervals a note about a candidate lasts: two updates may be missed.
const MISSED: u32 = 3;
/// An operator request is written to all voters at once. A notified candidate waits this long for the other voters.
const SETTLING: Duration = Duration::from_millis(10);
/// Interval of checks that need no voter: whether this candidate is able to lead, and what has expired.
const TICK: Duration = Duration::from_millis(500);
/// How many voter timeouts a new candidate waits for the notes before it asks for the lease. So a pause outlasts the
/// restart of all candidates.
const FIRST_LOOK_TIMEOUTS: u32 = 4;
/// How many voter timeouts it may take to read the notes if voters are silent: for the present read and the next.
const DEAF_TIMEOUTS: u32 = 3;
/// How long it may take to write the last notes of a process.
const LAST_NOTES: Duration = Duration::from_millis(200);

struct Steering {
    note_store: NoteStore,
    leadership: ElectionHandle,
    control: CandidateControl,
    /// The status that this candidate shares with the others.
    own: Own,
    wishes: OperatorRequests,
    roster: Roster,
    /// Until then the operator requests are not known, unless a quorum of voters has responded.
    uninformed_until: Option<Moment>,
    /// How long it took to notify the others of the present pause.
    notice: Duration,
    /// The last leadership that was told to end.
    handed_over: Option<Term>,
    /// It leaves a free election to others for a while.
    defers: bool,
    /// The leadership that began by a switchover to this candidate: no higher priority takes it back.
    chosen: Option<Term>,
    failbacks: Failbacks,
    /// The candidates as they were when this leader first wanted to fail back, or when they joined later.
    asked_back: Option<Roster>,
    is_refused: bool,
}

/// Applies operator requests and priorities to a candidate, and writes its notes, until `closing` is cancelled.
///
/// To be called before the election begins, so that nobody leads in a pause.
pub fn run_steering(
    note_store: NoteStore,
    leadership: &ElectionHandle,
    control: &CandidateControl,
    preference: Preference,
    orders: SwitchoverRequests,
    closing: CancellationToken,
) -> impl Future<Output = ()> + Send + use<> {
    let own = Own::new(preference, leadership.candidate_info(), note_store.timeout());
    let keeping = recording::keep(note_store.clone(), leadership.clone(), closing.clone());
    let switching = switching::follow(note_store.clone(), leadership.clone(), orders, closing.clone());
    let steering = Steering::new(note_store, leadership, control, own);
    async move {
        let ((), (), ()) = tokio::join!(steering.run(closing), keeping, switching);
    }
}

impl Steering {
    fn new(note_store: NoteStore, leadership: &ElectionHandle, control: &CandidateControl, own: Own) -> Self {
        let first_look = await_first_look(&note_store, control);
        Self {
            note_store,
            leadership: leadership.clone(),
            control: control.clone(),
            own,
            wishes: OperatorRequests::default(),
            roster: Roster::default(),
            uninformed_until: Some(clock::now().at.plus(first_look)),
            notice: Duration::ZERO,
            handed_over: None,
            defers: false,
            chosen: None,
            failbacks: Failbacks::default(),
            asked_back: None,
            is_refused: false,
        }
    }

    async fn run(mut self, closing: CancellationToken) {
        let (listener, mut changes) = mpsc::channel(1);
        let (_, mut events) = self.leadership.watch(clock::now().at);
        self.note_store.listen(&listener);
        tokio::select! {
            biased;
            () = closing.cancelled() => {}
            () = self.follow(&mut changes, &mut events) => {}
        }
        self.note_store.stop_listening(&listener);
        let farewell = [self.own.candidate.farewell()];
        // If that takes too long, the notes expire.
        let _ = tokio::time::timeout(LAST_NOTES, self.note_store.tell_of_candidates(&farewell)).await;
    }

    /// Never ends.
    async fn follow(
        &mut self,
        changes: &mut mpsc::Receiver<Box<Notification>>,
        events: &mut broadcast::Receiver<ElectionEvent>,
    ) {
        loop {
            self.reconsider();
            let is_informed = self.look().await;
            let looked = clock::now().at;
            // Another candidate is about to report that it cannot lead after all, or that it is there to take over.
            let is_awaited =
                self.defers && self.leadership.leader(looked).is_none() || self.asked_back.is_some();
            let interval = match (is_informed, is_awaited) {
                (false, _) => self.note_store.timeout(),
                (true, true) => TICK,
                (true, false) => interval(self.leadership.candidate_info().ttl),
            };
            while clock::now().at.observer_elapsed(looked) < interval {
                tokio::select! {
                    // Both senders outlive this loop. Missed events show in `leadership`.
                    _ = changes.recv() => {
                        tokio::time::sleep(SETTLING).await;
                        break;
                    }
                    told = events.recv() => if told.is_ok_and(|told| self.on_event(&told)) {
                        tokio::time::sleep(SETTLING).await;
                        break;
                    },
                    () = tokio::time::sleep(TICK.min(interval)) => {}
                }
                if self.reconsider() {
                    break;
                }
                self.steer();
            }
        }
    }

    /// Updates the status that this candidate shares with the others. Returns whether it has changed.
    fn reconsider(&mut self) -> bool {
        self.own.reconsider(&self.leadership, clock::now())
    }

    /// Applies the operator requests and priorities.
    fn steer(&mut self) {
        let now = clock::now().at;
        let info = self.leadership.candidate_info();
        let pause = self.wishes.pause(&info.election, now);
        let is_nearly_over = self.is_nearly_over(pause.as_ref(), now);
        let pause = pause.map(|(pause, _)| pause);
        if pause.is_none() && self.uninformed_until.is_some_and(|until| now.is_before(until)) {
            return;
        }
        if pause.is_none() {
            self.notice = Duration::ZERO;
        }
        let me = &self.own.candidate;
        let leads = self.leadership.term(now);
        if self.fulfilled(now).is_some_and(|wanted| wanted.to == me.id) {
            self.chosen = leads;
        }
        let switchover = self.switchover(now);
        let others: Vec<_> = self.roster.present(now).filter(|other| other.id != me.id).collect();
        let SteeringDecision { defer, hand_over } = decide(&Situation {
            ttl: info.ttl,
            is_paused: pause.is_some(),
            switchover: switchover.as_ref(),
            me,
            others: &others,
            leads,
            may_fail_back: leads != self.chosen && self.failbacks.may_begin(now),
        });
        self.control.defer(defer);
        self.defers = !defer.is_zero() && pause.is_none();
        let by = match hand_over {
            Some(HandoverReason::Pause) => pause.as_ref().map(|pause| pause.by.clone()),
            Some(HandoverReason::Switchover) => switchover.map(|switchover| switchover.by),
            Some(HandoverReason::Failback) | None => None,
        };
        self.leadership.set_pause(pause);
        self.asked_back.take_if(|_| hand_over != Some(HandoverReason::Failback));
        let hand_over = hand_over.filter(|cause| match cause {
            HandoverReason::Pause => !is_nearly_over,
            HandoverReason::Switchover => true,
            HandoverReason::Failback => self.is_back(now),
        });
        if let (Some(term), Some(cause)) = (leads, hand_over) {
            self.hand_over(now, term, cause, by);
        }
    }

    /// Whether a candidate with a higher priority that wants the lease back has written a new note since this leader
    /// first wanted to hand over. The old note may be that of a crashed candidate.
    fn is_back(&mut self, now: Moment) -> bool {
        let before = self.asked_back.get_or_insert_default();
        before.add_newcomers(&self.roster);
        let mut higher = self.roster.present(now).filter(|one| one.priority > self.own.candidate.priority);
        let has_responded = |one: &CandidateStatus| {
            before.heartbeat(one).is_some_and(|before| one.has_responded_since(before))
        };
        higher.any(|one| one.wants_back && has_responded(one))
    }

    /// The requested switchover, unless the leadership that it is to end is over.
    fn switchover(&self, now: Moment) -> Option<Switchover> {
        let led = self.leadership.term(now).or_else(|| Some(self.leadership.leader(now)?.term));
        let wanted = self.wishes.switchover(&self.leadership.candidate_info().election, now)?;
        led.is_none_or(|led| led <= wanted.term).then_some(wanted)
    }

    /// The switchover that led to the present leadership of this candidate, whether or not it was the target.
    fn fulfilled(&self, now: Moment) -> Option<Switchover> {
        let led = self.leadership.term(now)?;
        self.wishes
            .switchover(&self.leadership.candidate_info().election, now)
            .filter(|wanted| wanted.term < led)
    }

    fn hand_over(&mut self, now: Moment, term: Term, cause: HandoverReason, by: Option<String>) {
        if self.handed_over.replace(term) == Some(term) {
            return;
        }
        if cause == HandoverReason::Failback {
            self.failbacks.begin(now, self.leadership.candidate_info().ttl);
        }
        tracing::info!(election = %self.leadership.candidate_info().election, term, cause = cause.word(), by, "handing over");
        self.leadership.set_cause(term, cause, by);
        self.control.hand_over(term);
    }

    /// Notes an event. Returns whether to read the notes at once.
    fn on_event(&mut self, event: &ElectionEvent) -> bool {
        let now = clock::now().at;
        match (event.kind, event.term) {
            (ElectionEventKind::Elected, _) => {
                self.failbacks.note_other(now, false);
                self.fulfilled(now).is_some()
            }
            (ElectionEventKind::LeaderChanged, term) => {
                self.failbacks.note_other(now, term.is_some());
                // The leader may have been the candidate to which this one defers.
                term.is_none() && self.defers
            }
            _ => false,
        }
    }
}

/// The interval between two reads of the notes.
fn interval(ttl: Duration) -> Duration {
    ttl.min(LONGEST_INTERVAL)
}

/// After this time every running candidate has read the notes, even if it gets no notifications.
fn all_have_looked_after(ttl: Duration, note_store: &NoteStore) -> Duration {
    interval(ttl) + note_store.timeout() * DEAF_TIMEOUTS
}

/// Makes a new candidate wait for the notes. The core ends this wait by itself, even if nothing here ever runs.
fn await_first_look(note_store: &NoteStore, control: &CandidateControl) -> Duration {
    let longest = note_store.timeout() * FIRST_LOOK_TIMEOUTS;
    control.defer(longest);
    longest
}
