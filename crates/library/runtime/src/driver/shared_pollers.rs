//! Lets leaders with healthy voters sleep from one renewal to the next. One leader, the *shared poller*,
//! polls the voters for all.
//!
//! Promise: a sleeping leader learns of a failed voter or a wrong clock as soon as with polls of its own. In
//! both cases the shared poller wakes all sleepers. If it resigns, it only wakes its successor. In a process
//! that is short of CPU time, the shared poller wakes all sleepers only when it loses its leadership, as it
//! does after a wrong clock (ADR 0017). To the protocol, a sleeper is a process that runs late.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use quorate_host::sync::Mutex;
use tokio::runtime::{self, Handle};
use tokio::sync::{AcquireError, OwnedSemaphorePermit, Semaphore};

use super::wake_filter::WakeFilter;
use crate::work::BoxFuture;

/// The leaders of one key prefix that poll the voters on behalf of other leaders. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct SharedPollers(Arc<Mutex<Vec<SharedPoller>>>);

/// The role of polling the voters for all leaders that have the same tokio runtime and the same poll
/// interval.
struct SharedPoller {
    runtime: runtime::Id,
    interval: Duration,
    /// The polling leader holds the only permit, and the sleeping leaders wait for it. Closing the semaphore
    /// wakes them all.
    duty: Arc<Semaphore>,
}

/// Whether a candidate polls for itself, polls for all leaders, or sleeps.
pub(super) struct PollDuty {
    shared_pollers: SharedPollers,
    state: State,
    /// The `WakeFilter` from which the task's other filters are created, so that all share one waker.
    pub(super) filter: WakeFilter,
}

enum State {
    /// The candidate polls for itself: it does not lead, has not renewed yet, or cannot skip its polls at
    /// present.
    Polling,
    /// The leader has to poll once before it sleeps, because the leader that polls on its behalf may have
    /// seen a failure.
    MustPollOnce,
    /// The leader has polled, and may sleep.
    Ready,
    SharedPoller(OwnedSemaphorePermit),
    Asleep(BoxFuture<Result<OwnedSemaphorePermit, AcquireError>>, WakeFilter),
}

impl SharedPollers {
    fn duty(&self, interval: Duration) -> Arc<Semaphore> {
        let runtime = Handle::current().id();
        let mut all = self.0.lock();
        all.retain(|poller| !poller.duty.is_closed() && Arc::strong_count(&poller.duty) > 1);
        if let Some(poller) = all.iter().find(|one| one.runtime == runtime && one.interval == interval) {
            return Arc::clone(&poller.duty);
        }
        let duty = Arc::new(Semaphore::new(1));
        all.push(SharedPoller { runtime, interval, duty: Arc::clone(&duty) });
        duty
    }
}

impl PollDuty {
    pub(super) fn new(shared_pollers: SharedPollers) -> Self {
        Self { shared_pollers, state: State::Polling, filter: WakeFilter::default() }
    }

    pub(super) fn is_shared_poller(&self) -> bool {
        matches!(self.state, State::SharedPoller(_))
    }

    /// Whether this leader has to poll the voters: once before it may sleep, or regularly on behalf of all
    /// leaders.
    pub(super) fn has_to_poll(&self) -> bool {
        matches!(self.state, State::MustPollOnce | State::SharedPoller(_))
    }

    pub(super) fn is_asleep(&self) -> bool {
        matches!(self.state, State::Asleep(..))
    }

    pub(super) fn record_renewal(&mut self) {
        if matches!(self.state, State::Polling) {
            self.state = State::MustPollOnce;
        }
    }

    pub(super) fn record_poll(&mut self) {
        if matches!(self.state, State::MustPollOnce) {
            self.state = State::Ready;
        }
    }

    /// If this leader polls on behalf of others, passes that duty to one sleeping leader without waking the
    /// rest.
    pub(super) fn record_resignation(&mut self) {
        self.state = State::Polling;
    }

    /// Returns whether the candidate may skip its polls, which are `interval` apart. Call this method after
    /// each event.
    pub(super) fn update(&mut self, is_settled: bool, interval: Duration) -> bool {
        if !is_settled {
            if let State::SharedPoller(duty) = std::mem::replace(&mut self.state, State::Polling) {
                duty.semaphore().close();
            }
        } else if matches!(self.state, State::Ready) {
            self.state = State::Asleep(
                Box::pin(self.shared_pollers.duty(interval).acquire_owned()),
                self.filter.sibling(),
            );
        }
        self.is_asleep()
    }

    /// Waits until this sleeping leader has to poll again, because of a possible failure or on behalf of all
    /// leaders. Cancel safe.
    pub(super) fn poll_needed(&mut self) -> impl Future<Output = ()> {
        poll_fn(|context| {
            let State::Asleep(duty, filter) = &mut self.state else { return Poll::Pending };
            let duty = ready!(filter.poll(context, |context| duty.as_mut().poll(context)));
            self.state = duty.map_or(State::MustPollOnce, State::SharedPoller);
            Poll::Ready(())
        })
    }
}
