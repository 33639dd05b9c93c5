//! Polls a source of events only after that source has woken the task.
//!
//! A task polls all its sources at each wakeup. For one that is seldom ready, such as a cancellation token, that takes
//! locks in vain, and reads memory that thousands of other elections have pushed out of the processor's cache.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

/// For one source, which must keep the waker of its last poll: a pinned future, or a receiver.
#[derive(Default)]
pub(crate) struct WakeFilter(Option<Arc<SourceWaker>>);

struct SourceWaker {
    may_be_ready: AtomicBool,
    task: Waker,
}

impl Wake for SourceWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.may_be_ready.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

/// Polls `future` only after it has woken the task.
pub fn filtered<F: Future>(mut future: Pin<&mut F>) -> impl Future<Output = F::Output> + Unpin {
    let mut filter = WakeFilter::default();
    poll_fn(move |context| filter.poll(context, |context| future.as_mut().poll(context)))
}

impl WakeFilter {
    /// Calls `poll_source`, unless its last result was `Pending` and it has not woken this task since.
    pub(crate) fn poll<T>(
        &mut self,
        context: &Context<'_>,
        poll_source: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.0.take_if(|waker| !waker.task.will_wake(context.waker()));
        let new =
            || Arc::new(SourceWaker { may_be_ready: AtomicBool::new(true), task: context.waker().clone() });
        let waker = self.0.get_or_insert_with(new);
        // The processor goes on while a load waits for memory, but not during a swap.
        if !waker.may_be_ready.load(Ordering::Acquire) || !waker.may_be_ready.swap(false, Ordering::AcqRel) {
            return Poll::Pending;
        }
        let polled = poll_source(&mut Context::from_waker(&Waker::from(Arc::clone(waker))));
        if polled.is_ready() {
            waker.may_be_ready.store(true, Ordering::Release);
        }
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
    fn a_quiet_source_is_polled_once_and_no_event_is_lost_even_if_the_task_changes() {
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
        assert_eq!(poll(1), (Poll::Pending, 2));
        assert_eq!(['a', 'b'].map(|event| sender.send(event)), [Ok(()); 2]);
        assert_eq!(tasks.each_ref().map(|task| task.0.load(Ordering::Relaxed)), [0, 1]);
        assert_eq!([poll(1), poll(1)], [(Poll::Ready(Some('a')), 3), (Poll::Ready(Some('b')), 4)]);
        assert_eq!([poll(1), poll(1)], [(Poll::Pending, 5); 2]);
    }
}
