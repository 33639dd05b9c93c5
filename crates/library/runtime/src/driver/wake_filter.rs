//! Polls a source of events only after that source has woken the task.
//!
//! A task normally polls all its sources at each wakeup. Polling a source that is rarely ready, such as a
//! cancellation token, takes locks needlessly. It also reads memory that thousands of other elections have
//! evicted from the CPU cache.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::task::AtomicWaker;

/// Skips polls of an event source until the source wakes the task. The source must keep the waker of its last
/// poll, as a pinned future or a channel receiver does.
#[derive(Default)]
pub(crate) struct WakeFilter {
    waker: Arc<SourceWaker>,
    /// The wakeup count before the last poll, if that poll returned `Pending`.
    pending_at: Option<u64>,
}

#[derive(Default)]
struct SourceWaker {
    wakeups: AtomicU64,
    task: AtomicWaker,
}

impl Wake for SourceWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.wakeups.fetch_add(1, Ordering::Release);
        self.task.wake();
    }
}

impl WakeFilter {
    /// Creates a filter for another source of the same task. Both filters share one waker to save memory, so
    /// a wakeup by either source causes both to be polled.
    pub(crate) fn sibling(&self) -> Self {
        Self { waker: Arc::clone(&self.waker), pending_at: None }
    }

    /// Calls `poll_source`, unless its last result was `Pending` and it has not woken the task since.
    pub(crate) fn poll<T>(
        &mut self,
        context: &Context<'_>,
        poll_source: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.waker.task.register(context.waker());
        let wakeups = self.waker.wakeups.load(Ordering::Acquire);
        if self.pending_at == Some(wakeups) {
            return Poll::Pending;
        }
        let polled = poll_source(&mut Context::from_waker(&Waker::from(Arc::clone(&self.waker))));
        self.pending_at = polled.is_pending().then_some(wakeups);
        polled
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use tokio::sync::mpsc;

    use super::*;

    #[derive(Default)]
    struct Task(AtomicUsize);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn wake_filter_skips_idle_polls_without_losing_events() {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let tasks = [Arc::<Task>::default(), Arc::default()];
        // `will_wake` may tell a new waker from its clones, but not one clone from another.
        let wakers = tasks.clone().map(Waker::from).each_ref().map(Waker::clone);
        let mut filter = WakeFilter::default();
        let mut polls = 0;
        let mut poll = |task: usize| {
            let polled = filter.poll(&Context::from_waker(&wakers[task]), |context| {
                polls += 1;
                receiver.poll_recv(context)
            });
            (polled, polls)
        };
        assert_eq!([poll(0), poll(0), poll(0)], [(Poll::Pending, 1); 3]);
        assert_eq!(poll(1), (Poll::Pending, 1));
        assert_eq!(['a', 'b'].map(|event| sender.send(event)), [Ok(()); 2]);
        assert_eq!(tasks.each_ref().map(|task| task.0.load(Ordering::Relaxed)), [0, 1]);
        assert_eq!([poll(1), poll(1)], [(Poll::Ready(Some('a')), 2), (Poll::Ready(Some('b')), 3)]);
        assert_eq!([poll(1), poll(1)], [(Poll::Pending, 4); 2]);
    }
}
