//! One command for any one of several elections: the slots of `exec --limit`.
//!
//! Promise: the command runs for at most one slot, whose lease is released only after the command has
//! stopped. A second slot that is won meanwhile is released at once. The process campaigns for one more slot
//! whenever all slots that it has tried are held. A process that campaigned for all slots at once would hold
//! every free slot for a moment, and other processes would give up.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use quorate_config::ElectionSet;
use quorate_host::clock;
use quorate_host::sync::Mutex;
use quorate_proto::{EndReason, Moment, Term};
use quorate_redis::slot_name;
use quorate_runtime::{BoxFuture, Cause, ElectionHandle, Phase, WorkEvent};
use quorate_supervisor::activity::{Activity, ActivityKind};
use quorate_supervisor::command::runner::{
    self, Acquire, CommandPlan, ExecOutcome, NotElectedReason, Report,
};
use quorate_supervisor::command::{Election, Leadership};
use quorate_supervisor::guardian::DeadlineSender;
use tokio::sync::{Notify, oneshot};
use tokio_util::sync::CancellationToken;

use super::acquire;
use crate::election_adapter::{LocalElection, LocalLeadership};

/// The interval between checks whether to campaign for another slot. Polling stops while the command runs, or
/// once the process campaigns for all slots.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The elections of all slots. Clones share them.
#[derive(Clone)]
pub(super) struct Slots {
    /// The elections, indexed by slot.
    all: Arc<[LocalElection]>,
    selection: Arc<SlotSelection>,
}

/// Collects the elections of the slots, which begin one by one.
pub(super) struct SlotsBuilder {
    name: String,
    elections: Vec<Option<LocalElection>>,
    selection: Arc<SlotSelection>,
    /// The activity that tells the runner thread to start and stop the command. The runner ends when this
    /// activity is dropped, so the activity cannot be stored in [`Slots`], which the runner owns.
    runner_handle: Arc<Mutex<Option<RunnerHandle>>>,
}

struct RunnerHandle {
    activity: Box<dyn Activity>,
    slots: Slots,
}

struct SlotSelection {
    state: Mutex<State>,
    activity_closed: Notify,
}

struct State {
    /// For each slot, whether this process campaigns for it.
    is_campaigning: Vec<bool>,
    /// The slot for which the command was started last.
    won_slot: usize,
    /// Whether the command may run or is still stopping.
    is_command_active: bool,
}

struct SlotActivity {
    slot: usize,
    runner_handle: Arc<Mutex<Option<RunnerHandle>>>,
    /// Whether the command was started for the current leadership of this slot.
    has_opened: bool,
}

impl Slots {
    /// Creates a builder for the slots 0 to `limit` − 1 of this name.
    pub(super) fn builder(name: &str, limit: usize) -> SlotsBuilder {
        let state =
            Mutex::new(State { is_campaigning: vec![false; limit], won_slot: 0, is_command_active: false });
        SlotsBuilder {
            name: name.into(),
            elections: std::iter::repeat_with(|| None).take(limit).collect(),
            selection: Arc::new(SlotSelection { state, activity_closed: Notify::new() }),
            runner_handle: Arc::default(),
        }
    }

    /// Decides for which slots the process campaigns, until the process ends.
    pub(super) async fn campaign(&self, shutdown: &CancellationToken) -> Infallible {
        while !shutdown.is_cancelled() {
            if self.campaign_for_more_slots(clock::now().at) {
                tokio::time::sleep(POLL_INTERVAL).await;
            } else {
                self.selection.activity_closed.notified().await;
            }
        }
        std::future::pending().await
    }

    /// Campaigns for further slots if other processes hold all slots tried so far. Returns whether the caller
    /// should keep polling.
    fn campaign_for_more_slots(&self, now: Moment) -> bool {
        let mut state = self.selection.state.lock();
        if state.is_command_active {
            return false;
        }

        // A slot that this process has just resigned is no reason to try another slot: the cooldown applies
        // to all slots.
        let cannot_succeed = |handle: &ElectionHandle| {
            is_held_by_other(handle, now) && handle.view().phase(now) != Phase::Resigned
        };
        if self
            .all
            .iter()
            .zip(&state.is_campaigning)
            .all(|(slot, is_campaigning)| !is_campaigning || cannot_succeed(&slot.handle))
        {
            for (slot, is_campaigning) in
                self.all.iter().zip(&mut state.is_campaigning).filter(|(_, campaigns)| !**campaigns)
            {
                *is_campaigning = true;
                slot.control.campaign();
                if !is_held_by_other(&slot.handle, now) {
                    break;
                }
            }
        }

        state.is_campaigning.contains(&false)
    }

    /// Whether the command may run for this slot, which has just been won. Stops the campaigns that are not
    /// needed.
    fn try_select_slot(&self, won_slot: usize) -> bool {
        let mut state = self.selection.state.lock();
        let is_chosen = !state.is_command_active && state.is_campaigning[won_slot];
        if is_chosen {
            (state.won_slot, state.is_command_active) = (won_slot, true);
        }
        let is_spare = |slot: &usize| if is_chosen { *slot != won_slot } else { *slot == won_slot };
        for slot in (0..self.all.len()).filter(is_spare) {
            state.is_campaigning[slot] = false;
            self.all[slot].control.stop_campaigning(Cause::Resigned);
        }
        drop(state);
        tracing::debug!(
            election = self.all[won_slot].handle.candidate_info().election,
            slot = won_slot,
            is_chosen,
            "won a slot: only a chosen one runs the command, and others are released"
        );
        is_chosen
    }

    /// The slot that was won last.
    fn won_slot(&self) -> usize {
        self.selection.state.lock().won_slot
    }
}

impl Election for Slots {
    fn leadership(&self) -> Arc<dyn Leadership> {
        let slot = self.won_slot();
        Arc::new(LocalLeadership { handle: self.all[slot].handle.clone(), slot })
    }

    fn report(&self, report: Report) {
        if let Report::HandOver { pause, has_failed: true, .. } = report {
            // All slots share one command, so report the time of its next attempt to every slot.
            self.all
                .iter()
                .for_each(|slot| slot.handle.report(WorkEvent::RetryAt(clock::now().at.plus(pause))));
        }
        self.all[self.won_slot()].report(report);
    }

    fn is_on_trial(&self) -> bool {
        self.all[self.won_slot()].is_on_trial()
    }

    fn acquire_failure(
        &self,
        acquire: Acquire,
        hold_at_least: Duration,
    ) -> LocalBoxFuture<'static, NotElectedReason> {
        let slots = self.all.iter().map(LocalElection::contender).collect();
        Box::pin(acquire::wait_for_acquire_failure(acquire, hold_at_least, slots))
    }
}

/// The set with one election per slot. The set is not balanced, because [`Slots`] decides which slots to
/// campaign for.
pub(super) fn elections(name: &str, limit: usize) -> ElectionSet {
    let names = (0..limit).map(|slot| slot_name(name, slot)).collect();
    ElectionSet { names, file: None, is_balanced: false, weight: 1 }
}

/// Whether another process holds this slot, or crashed while holding it.
fn is_held_by_other(handle: &ElectionHandle, now: Moment) -> bool {
    let view = handle.view();
    let has_holder = || view.has_leader(now) || view.wait().is_some_and(|wait| wait.holder.is_some());
    !view.has_claim() && (view.is_taken() || has_holder())
}

impl SlotsBuilder {
    /// Adds the election of a slot before it begins, and returns the activity that starts and stops the
    /// command for that slot. Returns `None` if the election is not a slot of this name.
    pub(super) fn add(&mut self, election: LocalElection) -> Option<Box<dyn Activity>> {
        let name = &election.handle.candidate_info().election;
        let slot = (0..self.elections.len()).find(|slot| slot_name(&self.name, *slot) == *name)?;
        election.control.stop_campaigning(Cause::Resigned);
        election.handle.report(WorkEvent::CommandExpected);
        self.elections[slot] = Some(election);
        Some(Box::new(SlotActivity {
            slot,
            runner_handle: Arc::clone(&self.runner_handle),
            has_opened: false,
        }))
    }

    /// Takes the slots once all their elections have been added. Returns `Some` only once.
    pub(super) fn complete(&mut self) -> Option<Slots> {
        self.elections.iter().all(Option::is_some).then(|| Slots {
            all: self.elections.iter_mut().filter_map(Option::take).collect(),
            selection: Arc::clone(&self.selection),
        })
    }

    /// Starts the thread that runs the command. No slot is won before [`Slots::campaign`] runs.
    pub(super) fn start(
        &self,
        slots: &Slots,
        plan: CommandPlan,
        shutdown: CancellationToken,
        deadline_sender: DeadlineSender,
    ) -> io::Result<oneshot::Receiver<ExecOutcome>> {
        plan.initial_reports().for_each(|report| slots.report(report));
        let (activity, outcome) = runner::start(plan, Box::new(slots.clone()), shutdown, deadline_sender)?;
        *self.runner_handle.lock() = Some(RunnerHandle { activity, slots: slots.clone() });
        Ok(outcome)
    }
}

impl Activity for SlotActivity {
    fn kind(&self) -> ActivityKind {
        ActivityKind::Command
    }

    fn open(&mut self, term: Term) {
        if let Some(RunnerHandle { activity, slots }) = &mut *self.runner_handle.lock()
            && slots.try_select_slot(self.slot)
        {
            self.has_opened = true;
            activity.open(term);
        }
    }

    fn close(&mut self, reason: EndReason) -> BoxFuture<()> {
        let mut runner_handle = self.runner_handle.lock();
        if !std::mem::take(&mut self.has_opened) {
            return Box::pin(async {});
        }
        let Some(RunnerHandle { activity, slots }) = runner_handle.as_mut() else {
            return Box::pin(async {});
        };
        let activity_closed = activity.close(reason);
        let selection = Arc::clone(&slots.selection);
        Box::pin(async move {
            activity_closed.await;
            selection.state.lock().is_command_active = false;
            selection.activity_closed.notify_one();
        })
    }
}
