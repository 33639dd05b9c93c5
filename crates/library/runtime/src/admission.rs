//! Admission control: how many candidates of a process may be asking the voters at a time (ADR 0017).
//!
//! A candidate needs a permit to poll or to attempt, and keeps it until a quorum has responded. It has none while it
//! waits for a holder or does its work, so nobody waits here for anything but responses. Renewals and releases need none.
//! To the protocol, a candidate without a permit is a process that runs late.

mod fair_queue;
mod pace;
mod places;
mod window;

use std::collections::VecDeque;
use std::hash::BuildHasher;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use quorate_host::clock;
use quorate_host::random::KeyedHasher;
use tokio::sync::oneshot;

use self::fair_queue::FairQueue;
pub use self::pace::{Pace, Untaken};
pub use self::places::{Full, Place, Places};
pub(crate) use self::window::Sample;
use self::window::Window;

/// How many requests for locks may be open in a process, and how many of them for one name.
const MAX_REQUESTS: usize = 250_000;
const MAX_REQUESTS_OF_NAME: usize = 100_000;

/// Clones are the same.
#[derive(Clone)]
pub struct Admission(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    hasher: KeyedHasher,
    queued: AtomicUsize,
    ever_queued: AtomicU64,
    refused: AtomicU64,
    places: Places,
}

#[derive(Default)]
struct State {
    window: Window,
    permits_out: usize,
    /// Candidates that run, in the order of their arrival.
    running: VecDeque<oneshot::Sender<Permit>>,
    /// Requests for locks that have no candidate yet: those of a [`Caller::Holder`], and the others.
    nested: FairQueue<oneshot::Sender<Permit>>,
    starting: FairQueue<oneshot::Sender<Permit>>,
    /// The queue that was served last. They take turns, so that none starves.
    served: usize,
}

/// Who requests a lock.
#[derive(Clone, Debug, Default)]
pub enum Caller {
    /// It takes the lock as soon as that is won.
    #[default]
    Prompt,
    /// It may fall behind.
    Paced(Pace),
    /// It has a lock already, so it passes those who have none. Else thousands would each take a first lock, and keep
    /// it while they wait behind each other for the second.
    Holder,
}

/// What admission control does at present.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// Candidates and requests for locks that wait for a permit.
    pub queued: usize,
    /// How many permits there are.
    pub window: usize,
    /// Requests for locks that were refused because of the load.
    pub refused: u64,
}

/// The right to ask the voters, until it is dropped.
pub struct Permit {
    admission: Admission,
    /// The window's period in which it was issued.
    period: u64,
    /// The latest response under this permit.
    pub(crate) sample: Option<Sample>,
}

/// A place in a queue for a permit. Dropping it leaves the queue.
pub(crate) struct QueuedPermit {
    permit: oneshot::Receiver<Permit>,
    _counted: Counted,
}

/// Counts in [`Load::queued`].
struct Counted(Admission);

impl Default for Admission {
    fn default() -> Self {
        Self(Arc::new(Shared {
            state: Mutex::default(),
            hasher: KeyedHasher::default(),
            queued: AtomicUsize::new(0),
            ever_queued: AtomicU64::new(0),
            refused: AtomicU64::new(0),
            places: Places::new(MAX_REQUESTS, MAX_REQUESTS_OF_NAME),
        }))
    }
}

impl Admission {
    /// Counts the open requests for locks.
    #[must_use]
    pub fn places(&self) -> &Places {
        &self.0.places
    }

    /// For metrics and errors.
    #[must_use]
    pub fn load(&self) -> Load {
        let queued = self.0.queued.load(Ordering::Relaxed);
        let refused = self.0.refused.load(Ordering::Relaxed);
        Load { queued, window: self.state().window.size(), refused }
    }

    /// Whether anybody waits for a permit.
    #[must_use]
    pub fn has_queue(&self) -> bool {
        self.0.queued.load(Ordering::Relaxed) > 0
    }

    /// Returns what tells later whether anybody has waited for a permit from now on.
    pub fn watch_queue(&self) -> impl Fn() -> bool {
        let had_queue = self.has_queue();
        let before = self.0.ever_queued.load(Ordering::Relaxed);
        move || had_queue || self.0.ever_queued.load(Ordering::Relaxed) != before
    }

    /// Counts a request that was refused because of the load.
    pub fn record_refusal(&self) {
        self.0.refused.fetch_add(1, Ordering::Relaxed);
    }

    /// Whether both are clones of one.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// As [`Self::permit_to_start`], if that need not wait.
    #[must_use]
    pub fn try_permit_to_start(&self, caller: &Caller) -> Option<Permit> {
        if matches!(caller, Caller::Paced(pace) if pace.is_behind()) { None } else { self.try_permit() }
    }

    /// Records that a renewal has begun late, which makes permits fewer.
    pub(crate) fn make_way_for_renewals(&self) {
        self.state().window.make_way();
    }

    /// A permit, if one is free and nobody waits.
    pub(crate) fn try_permit(&self) -> Option<Permit> {
        let mut state = self.state();
        (state.has_room() && !state.has_waiters()).then(|| self.issue(&mut state))
    }

    /// Waits for the permit with which a lock starts its candidate.
    ///
    /// Poll it in a task of its own: a future that is not polled any more keeps its permit from others.
    pub async fn permit_to_start(&self, name: &str, caller: &Caller) -> Permit {
        let counted = Counted::new(self);
        let name = self.0.hasher.hash_one(name);
        let _passing = match caller {
            Caller::Paced(pace) => pace.pass().await,
            Caller::Prompt | Caller::Holder => None,
        };
        let push = |state: &mut State, waiter| match caller {
            Caller::Holder => state.nested.push(name, waiter),
            Caller::Prompt | Caller::Paced(_) => state.starting.push(name, waiter),
        };
        self.enqueue(counted, push).await
    }

    /// Waits for the permit of a candidate that runs.
    pub(crate) fn permit_to_go_on(&self) -> QueuedPermit {
        self.enqueue(Counted::new(self), |state, waiter| state.running.push_back(waiter))
    }

    fn enqueue(
        &self,
        counted: Counted,
        push: impl FnOnce(&mut State, oneshot::Sender<Permit>),
    ) -> QueuedPermit {
        let (waiter, permit) = oneshot::channel();
        let mut state = self.state();
        push(&mut state, waiter);
        self.admit_waiters(state);
        QueuedPermit { permit, _counted: counted }
    }

    fn admit_waiters(&self, mut state: MutexGuard<'_, State>) {
        let mut admitted = Vec::new();
        while state.has_room()
            && let Some(waiter) = state.next_waiter()
        {
            if !waiter.is_closed() {
                admitted.push((waiter, self.issue(&mut state)));
            }
        }
        drop(state);
        for (waiter, permit) in admitted {
            // If the waiter has just left, the permit is dropped, and goes to the next one.
            let _ = waiter.send(permit);
        }
    }

    fn issue(&self, state: &mut State) -> Permit {
        state.permits_out += 1;
        Permit { admission: self.clone(), period: state.window.period(), sample: None }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn has_room(&self) -> bool {
        self.permits_out < self.window.size()
    }

    fn has_waiters(&self) -> bool {
        !(self.running.is_empty() && self.nested.is_empty() && self.starting.is_empty())
    }

    fn next_waiter(&mut self) -> Option<oneshot::Sender<Permit>> {
        const QUEUES: usize = 3;
        (0..QUEUES).find_map(|_| {
            self.served = (self.served + 1) % QUEUES;
            match self.served {
                0 => self.running.pop_front(),
                1 => self.nested.pop(),
                _ => self.starting.pop(),
            }
        })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut state = self.admission.state();
        state.permits_out -= 1;
        if let Some(sample) = self.sample {
            let is_wanted = state.has_waiters();
            state.window.adapt(clock::now().at, self.period, sample, is_wanted);
        }
        self.admission.admit_waiters(state);
    }
}

impl Future for QueuedPermit {
    type Output = Permit;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Permit> {
        match Pin::new(&mut self.permit).poll(context) {
            Poll::Ready(Ok(permit)) => Poll::Ready(permit),
            // The queue drops no waiter that is still there.
            Poll::Ready(Err(_)) | Poll::Pending => Poll::Pending,
        }
    }
}

impl Counted {
    fn new(admission: &Admission) -> Self {
        admission.0.queued.fetch_add(1, Ordering::Relaxed);
        admission.0.ever_queued.fetch_add(1, Ordering::Relaxed);
        Self(admission.clone())
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.0.queued.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_permit_goes_to_the_next_waiter_that_is_still_there() {
        let admission = Admission::default();
        let mut permits: Vec<_> = from_fn(|| admission.try_permit()).collect();
        let gone = admission.permit_to_go_on();
        let mut second = admission.permit_to_go_on();
        let mut third = admission.permit_to_go_on();
        drop(gone);
        assert_eq!(admission.load().queued, 2);
        permits.pop();
        assert!(admission.try_permit().is_none() && (&mut third).now_or_never().is_none());
        drop((&mut second).now_or_never());
        assert!(third.now_or_never().is_some());
    }

    #[test]
    fn a_candidate_that_runs_does_not_wait_behind_all_new_locks() {
        let admission = Admission::default();
        let mut permits: Vec<_> = from_fn(|| admission.try_permit()).collect();
        let mut locks: Vec<_> =
            (0..100).map(|_| Box::pin(admission.permit_to_start("a", &Caller::Prompt))).collect();
        assert!(locks.iter_mut().all(|lock| lock.now_or_never().is_none()));
        let running = admission.permit_to_go_on();
        permits.truncate(permits.len() - 2);
        assert!(running.now_or_never().is_some());
    }
}
