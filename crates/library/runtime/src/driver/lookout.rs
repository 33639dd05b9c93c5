//! Lets settled leaders sleep from one renewal to the next, while one of them, the lookout, polls for all.
//!
//! Promise: a sleeping leader learns of a failed voter or a wrong clock as soon as with polls of its own. Both unsettle the
//! lookout, which then wakes all sleepers. A lookout that resigns only wakes its successor. In a process that is short of CPU
//! time, the lookout wakes all sleepers only when it loses its leadership, as it does after a wrong clock (ADR 0017).
//! To the protocol, a sleeper is a process that runs late.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Poll, ready};
use std::time::Duration;

use tokio::runtime::{self, Handle};
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore};

use crate::port::BoxFuture;
use crate::wake_filter::WakeFilter;

/// The lookouts of a node. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct Lookouts(Arc<Mutex<Vec<Lookout>>>);

/// A lookout polls for the leaders that have the same tokio runtime and the same poll interval.
struct Lookout {
    runtime: runtime::Id,
    interval: Duration,
    /// The lookout holds the only permit, and the sleepers wait for it. Closing the semaphore wakes all sleepers.
    duty: Arc<Semaphore>,
}

/// Whether a candidate polls for itself, polls for all leaders as the lookout, or sleeps.
pub(super) struct PollDuty {
    lookouts: Lookouts,
    state: State,
    /// The task's other wake filters are made from this one.
    pub(super) filter: WakeFilter,
}

enum State {
    /// The candidate is no settled leader, or has not renewed yet.
    Unsettled,
    /// The leader has to poll once before it sleeps, because the lookout may have seen a failure.
    Alert,
    /// The leader has polled, and may sleep.
    Ready,
    Lookout(OwnedSemaphorePermit),
    Asleep(BoxFuture<Result<OwnedSemaphorePermit, AcquireError>>, WakeFilter),
}

impl Lookouts {
    fn duty(&self, interval: Duration) -> Arc<Semaphore> {
        let runtime = Handle::current().id();
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|lookout| !lookout.duty.is_closed() && Arc::strong_count(&lookout.duty) > 1);
        if let Some(lookout) = all.iter().find(|one| one.runtime == runtime && one.interval == interval) {
            return Arc::clone(&lookout.duty);
        }
        let duty = Arc::new(Semaphore::new(1));
        all.push(Lookout { runtime, interval, duty: Arc::clone(&duty) });
        duty
    }
}

impl PollDuty {
    pub(super) fn new(lookouts: Lookouts) -> Self {
        Self { lookouts, state: State::Unsettled, filter: WakeFilter::default() }
    }

    pub(super) fn is_lookout(&self) -> bool {
        matches!(self.state, State::Lookout(_))
    }

    /// Whether the lookout has alerted this leader, or this leader is the lookout now.
    pub(super) fn has_to_poll(&self) -> bool {
        matches!(self.state, State::Alert | State::Lookout(_))
    }

    pub(super) fn is_asleep(&self) -> bool {
        matches!(self.state, State::Asleep(..))
    }

    pub(super) fn record_renewal(&mut self) {
        if matches!(self.state, State::Unsettled) {
            self.state = State::Alert;
        }
    }

    pub(super) fn record_poll(&mut self) {
        if matches!(self.state, State::Alert) {
            self.state = State::Ready;
        }
    }

    /// If this leader is the lookout, passes the duty to one sleeper without waking the others.
    pub(super) fn record_resignation(&mut self) {
        self.state = State::Unsettled;
    }

    /// To be called after each turn. Returns whether the candidate may skip its polls, which have this interval.
    pub(super) fn update(&mut self, is_settled: bool, interval: Duration) -> bool {
        if !is_settled {
            if let State::Lookout(duty) = std::mem::replace(&mut self.state, State::Unsettled) {
                duty.semaphore().close();
            }
        } else if matches!(self.state, State::Ready) {
            self.state =
                State::Asleep(Box::pin(self.lookouts.duty(interval).acquire_owned()), self.filter.sibling());
        }
        self.is_asleep()
    }

    /// Returns when the lookout wakes this candidate, or this candidate becomes the lookout. Cancel safe.
    pub(super) fn alerted(&mut self) -> impl Future<Output = ()> {
        poll_fn(|context| {
            let State::Asleep(duty, filter) = &mut self.state else { return Poll::Pending };
            let duty = ready!(filter.poll(context, |context| duty.as_mut().poll(context)));
            self.state = duty.map_or(State::Alert, State::Lookout);
            Poll::Ready(())
        })
    }
}
