//! A request timeout that measures only the voter's delay. Time for which this process has kept the request
//! waiting does not count.

use std::pin::Pin;
use std::time::Duration;

use quorate_host::{clock, task};
use quorate_proto::Moment;

/// The total wait, as a multiple of the timeout, after which a request's timeout is no longer extended.
const MAX_TOTAL_WAIT_FACTOR: u32 = 10;
/// The longest single extension of the wait, as a multiple of the timeout.
const MAX_EXTENSION_FACTOR: u32 = 3;
/// A timer that is late by more than the timeout divided by this number indicates a busy process, which may
/// not have read the response yet.
const LATE_TIMER_TIMEOUT_DIVISOR: u32 = 10;
/// How late a timer may always fire without the process counting as busy. tokio's timers count whole
/// milliseconds, so they are always a little late.
const MIN_LATENESS: Duration = Duration::from_millis(3);

/// The length of tokio's global run queue from which the process counts as busy, because the task that reads
/// responses may be waiting there. Timers may still fire on time, because a worker prefers the tasks that it
/// has woken itself.
const LONG_RUN_QUEUE: usize = 64;

/// Whether a timeout is the voter's fault or was caused by queueing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimedOut {
    /// The voter has not responded within the full timeout.
    Voter,
    /// The request still waits in this process, or behind other requests that the voter answers.
    InQueue,
}

/// Awaits a request that started at `began`. `since` is the current time. While the request is still queued,
/// `timeout_extension` returns the minimum extension of the timeout.
pub(crate) async fn within<F: Future>(
    began: Moment,
    mut since: Moment,
    timeout: Duration,
    mut request: Pin<&mut F>,
    timeout_extension: impl Fn() -> Option<Duration>,
) -> Result<F::Output, TimedOut> {
    let margin = timeout / LATE_TIMER_TIMEOUT_DIVISOR;
    let mut wait = timeout.saturating_sub(since.leader_elapsed(began));
    let mut was_queue_long = false;

    loop {
        if let Ok(output) = tokio::time::timeout(wait, request.as_mut()).await {
            return Ok(output);
        }

        let now = clock::now().at;
        let is_late = now.leader_elapsed(since) > wait + margin.max(MIN_LATENESS);
        let is_too_long = now.leader_elapsed(began) >= timeout * MAX_TOTAL_WAIT_FACTOR;
        let has_long_queue = task::run_queue_length() >= LONG_RUN_QUEUE;
        // Extend once more after a long run queue has drained, because the response needs a moment to arrive.
        let is_busy = is_late || has_long_queue || was_queue_long;
        was_queue_long = has_long_queue;
        since = now;

        let rest = match timeout_extension() {
            Some(_) if is_too_long => return Err(TimedOut::InQueue),
            Some(rest) => rest,
            None if is_busy && !is_too_long => margin,
            None => return Err(TimedOut::Voter),
        };
        // Check at growing intervals. Otherwise the wakeups of thousands of waiting requests would keep the
        // process busy.
        wait =
            rest.max(now.leader_elapsed(began).saturating_sub(timeout)).min(timeout * MAX_EXTENSION_FACTOR);
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::cell::Cell;
    use std::future::poll_fn;
    use std::pin::pin;
    use std::task::Poll;

    use tokio::runtime::Builder;

    use super::*;

    /// Waits for a response that comes after the timer has fired `needed` times. Until it has fired `blocked`
    /// times, a task that wakes itself keeps a thousand others in the shared queue, and timers fire on time.
    fn wait_with_long_queue(timeout: Duration, blocked: u32, needed: u32) -> Result<(), TimedOut> {
        let mut builder = Builder::new_current_thread();
        let runtime =
            builder.enable_time().event_interval(1).global_queue_interval(u32::MAX).build().unwrap();

        let busy_task = runtime.block_on(async {
            let blocking = poll_fn(|context| {
                std::thread::sleep(Duration::from_micros(200));
                context.waker().wake_by_ref();
                Poll::<()>::Pending
            });
            task::spawn(blocking).abort_handle()
        });

        for _ in 0..1000 {
            runtime.spawn(async {});
        }

        let fired = Cell::new(0);
        let on_timer = || {
            fired.set(fired.get() + 1);
            if fired.get() == blocked {
                busy_task.abort();
            }
            None
        };

        let response = pin!(poll_fn(|_| if fired.get() >= needed { Poll::Ready(()) } else { Poll::Pending }));
        let now = clock::now().at;
        runtime.block_on(within(now, now, timeout, response, on_timer))
    }

    #[test]
    fn long_run_queue_extends_voter_timeout() {
        assert_eq!(wait_with_long_queue(Duration::from_secs(1), 2, 3), Ok(()));
    }

    #[test]
    fn timeout_extension_for_long_run_queue_is_bounded() {
        assert_eq!(wait_with_long_queue(Duration::from_millis(20), u32::MAX, 50), Err(TimedOut::Voter));
    }
}
