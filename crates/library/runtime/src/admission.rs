//! Admission control: which candidates of a process send requests now, and which wait.
//! ADR 0017 has the reasons and the limits.
//!
//! A standby needs a permit to poll or to attempt, and keeps it until a quorum has responded. A leader needs
//! no permit to renew, but waits for its turn in a batch of renewals. To the protocol, a candidate that waits
//! here is a process that runs late.
//!
//! `policy` decides which candidates run, and which leaders are *shed*: their renewal comes last, so their
//! lease may expire. [`Admission`] passes the time to the policy, and wakes the chosen tasks, in production
//! and in the simulation alike. The steps are:
//!
//! 1. `Policy::admit_waiters` gives permits to standbys and new locks. Slow responses make permits fewer.
//! 2. `Policy::poll_renewals` lets leaders renew in batches, the earliest first, and sheds a leader whose
//!    renewal would be too late.
//! 3. `dispatcher::dispatch`, a task on the leaders' tokio runtime, wakes each batch.
//! 4. In `driver::overload`, `handle_or_postpone` keeps the events of a candidate without a permit for later.
//!    `postpones_while_shed` does that for a shed leader, whose work stops by the clock.
//!
//! The rest of the process learns of overload from one value, the [`Load`]. The connections make one decision
//! of their own, in the module `timeout` of `quorate_redis`: a request that is delayed inside the process
//! does not count against its voter.

mod dispatcher;
mod fair_queue;
mod pace;
mod policy;
mod renewal_queue;
mod request_limiter;
mod window;

use std::hash::BuildHasher;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, MutexGuard};
use std::task::{Context, Poll};

use quorate_host::clock;
use quorate_host::random::KeyedHasher;
use quorate_host::sync::Mutex;
use tokio::sync::oneshot;

pub(crate) use self::dispatcher::{Dispatcher, RenewalTicket};
use self::dispatcher::{Dispatchers, RenewalState};
pub use self::pace::{Pace, UncollectedLock};
pub use self::policy::Load;
use self::policy::WaiterKind;
pub(crate) use self::renewal_queue::RenewalSchedule;
pub use self::request_limiter::{LimitExceeded, RequestLimiter, RequestReservation};
pub(crate) use self::window::LatencySample;

/// How many requests for locks may be open in a process, and how many of them for one name.
const MAX_REQUESTS: usize = 250_000;
const MAX_REQUESTS_PER_NAME: usize = 100_000;

/// The admission control of all candidates that share connections. Clones share their state.
#[derive(Clone)]
pub struct Admission(Arc<Shared>);

type Policy = policy::Policy<oneshot::Sender<Permit>, Arc<RenewalState>>;

struct Shared {
    policy: Mutex<Policy>,
    dispatchers: Mutex<Dispatchers>,
    hasher: KeyedHasher,
    request_limiter: RequestLimiter,
}

/// What admission control knows about the caller that requests a lock.
#[derive(Clone, Debug, Default)]
pub enum Caller {
    /// The caller uses the lock as soon as it is won.
    #[default]
    Prompt,
    /// The caller may be slow to pick up the locks that it has won, as a busy asyncio loop is.
    Paced(Pace),
    /// The caller holds a lock already, and has a queue of its own. Otherwise thousands of callers would each
    /// take a first lock, and keep it while they wait behind each other for the second.
    Holder,
}

/// The right to send requests to the voters. Dropping the permit passes it on.
pub struct Permit {
    admission: Admission,
    /// The measurement period in which the permit was issued. Response times from earlier periods are
    /// ignored.
    period: u64,
    /// The response time of the latest request that was sent under this permit.
    pub(crate) sample: Option<LatencySample>,
}

/// A place in a queue for a permit. Dropping it leaves the queue.
pub(crate) struct QueuedPermit {
    permit: oneshot::Receiver<Permit>,
    _waiter_guard: WaiterGuard,
}

/// Counts one waiter in [`Load::queued`] until it is dropped.
struct WaiterGuard(Admission);

impl Default for Admission {
    fn default() -> Self {
        Self(Arc::new(Shared {
            policy: Mutex::default(),
            dispatchers: Mutex::default(),
            hasher: KeyedHasher::default(),
            request_limiter: RequestLimiter::new(MAX_REQUESTS, MAX_REQUESTS_PER_NAME),
        }))
    }
}

impl Admission {
    /// Counts the open requests for locks.
    #[must_use]
    pub fn request_limiter(&self) -> &RequestLimiter {
        &self.0.request_limiter
    }

    /// How far the process is behind at present.
    #[must_use]
    pub fn load(&self) -> Load {
        let queue = self.0.dispatchers.lock().current_queue();
        self.0.policy.lock().load(queue)
    }

    /// Counts a request that was refused because of the load.
    pub fn record_refusal(&self) {
        self.0.policy.lock().counts.refused += 1;
    }

    /// Whether `other` is a clone of this admission control.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns the permit that a new lock request needs to start campaigning. `None` if the request has to
    /// wait.
    #[must_use]
    pub fn try_permit_to_start(&self, caller: &Caller) -> Option<Permit> {
        if matches!(caller, Caller::Paced(pace) if pace.is_behind()) { None } else { self.try_permit() }
    }

    /// Returns a permit if one is free and nobody is waiting.
    pub(crate) fn try_permit(&self) -> Option<Permit> {
        let period = self.0.policy.lock().try_permit()?;
        Some(self.permit(period))
    }

    /// Waits for the permit that a new lock request needs to start campaigning.
    ///
    /// Poll the future in a task of its own: if it is not polled any more, no other lock gets its permit.
    pub async fn permit_to_start(&self, name: &str, caller: &Caller) -> Permit {
        let waiter_guard = WaiterGuard::new(self);
        let name = self.0.hasher.hash_one(name);
        let _awaiting_permit = match caller {
            Caller::Paced(pace) => pace.wait_for_capacity().await,
            Caller::Prompt | Caller::Holder => None,
        };
        let kind = match caller {
            Caller::Holder => WaiterKind::NestedLock(name),
            Caller::Prompt | Caller::Paced(_) => WaiterKind::NewLock(name),
        };
        self.enqueue(waiter_guard, kind).await
    }

    /// Waits for the next permit of a candidate that is running already.
    pub(crate) fn queue_for_permit(&self) -> QueuedPermit {
        self.enqueue(WaiterGuard::new(self), WaiterKind::Candidate)
    }

    /// The dispatcher of renewals for the current tokio runtime.
    pub(crate) fn dispatcher(&self) -> io::Result<Arc<Dispatcher>> {
        self.0.dispatchers.lock().find_or_start(self)
    }

    fn enqueue(&self, waiter_guard: WaiterGuard, kind: WaiterKind) -> QueuedPermit {
        let (waiter, permit) = oneshot::channel();
        let mut policy = self.0.policy.lock();
        policy.wait_for_permit(kind, waiter);
        self.admit_waiters(policy);
        QueuedPermit { permit, _waiter_guard: waiter_guard }
    }

    fn admit_waiters(&self, mut policy: MutexGuard<'_, Policy>) {
        let admitted = policy.admit_waiters(oneshot::Sender::is_closed);
        drop(policy);
        for (waiter, period) in admitted {
            // If the waiter has just left, the permit is dropped, and goes to the next waiter.
            let _ = waiter.send(self.permit(period));
        }
    }

    fn permit(&self, period: u64) -> Permit {
        Permit { admission: self.clone(), period, sample: None }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut policy = self.admission.0.policy.lock();
        policy.return_permit();
        if let Some(sample) = self.sample {
            policy.record_response(clock::now().at, self.period, sample);
        }
        self.admission.admit_waiters(policy);
    }
}

impl Future for QueuedPermit {
    type Output = Permit;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Permit> {
        match Pin::new(&mut self.permit).poll(context) {
            Poll::Ready(Ok(permit)) => Poll::Ready(permit),
            // The error cannot happen: the policy only drops senders whose receiver has gone.
            Poll::Ready(Err(_)) | Poll::Pending => Poll::Pending,
        }
    }
}

impl WaiterGuard {
    fn new(admission: &Admission) -> Self {
        let counts = &mut admission.0.policy.lock().counts;
        counts.queued += 1;
        counts.total_queued += 1;
        Self(admission.clone())
    }
}

impl Drop for WaiterGuard {
    fn drop(&mut self) {
        self.0.0.policy.lock().counts.queued -= 1;
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn permit_skips_cancelled_waiters() {
        let admission = Admission::default();
        let mut permits: Vec<_> = from_fn(|| admission.try_permit()).collect();
        let gone = admission.queue_for_permit();
        let mut second = admission.queue_for_permit();
        let mut third = admission.queue_for_permit();
        drop(gone);
        assert_eq!(admission.load().queued, 2);
        permits.pop();
        assert!(admission.try_permit().is_none() && (&mut third).now_or_never().is_none());
        drop((&mut second).now_or_never());
        assert!(third.now_or_never().is_some());
    }

    #[test]
    fn running_candidate_is_not_starved_by_new_locks() {
        let admission = Admission::default();
        let mut permits: Vec<_> = from_fn(|| admission.try_permit()).collect();
        let mut locks: Vec<_> =
            (0..100).map(|_| Box::pin(admission.permit_to_start("a", &Caller::Prompt))).collect();
        assert!(locks.iter_mut().all(|lock| lock.now_or_never().is_none()));
        let running = admission.queue_for_permit();
        permits.truncate(permits.len() - 2);
        assert!(running.now_or_never().is_some());
    }
}
