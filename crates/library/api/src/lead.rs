//! Runs work whenever this program leads.
//!
//! Promise: the work is not polled once it must stop, and the lease is released only after the work and every
//! clone of its leadership are dropped. The promise holds on every exit path: a stop, a result, a panic, or a
//! caller that drops the future.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use quorate_runtime::Cause;
use tracing::warn;

use super::election::Election;
use super::error::Error;
use super::leadership::Leadership;

/// Resigns when it is dropped, without waiting for the voters.
struct ResignOnDrop<'a> {
    leadership: &'a Leadership,
    cause: Cause,
}

impl Election {
    /// Runs `work` whenever this candidate leads. The method campaigns, calls `work`, and **drops its
    /// future** as soon as [`Leadership::wait`] returns. Then it resigns and campaigns again. If the work
    /// returns while it [may still work](Leadership::may_work), the method resigns and returns the result.
    ///
    /// Dropping this future drops the work and resigns, too. **That ends a running action at its next await:**
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// let leading = election.lead(|leadership| async move {
    ///     while leadership.may_work() {
    ///         write_one_order(leadership.term()).await;
    ///     }
    /// });
    /// tokio::select! {
    ///     result = leading => result?,
    ///     () = shutdown_signal() => {}
    /// }
    /// election.end().await;
    /// # Ok(()) });
    /// # static BEGUN: tokio::sync::Notify = tokio::sync::Notify::const_new();
    /// # async fn write_one_order(_: u64) { BEGUN.notify_one(); std::future::pending().await }
    /// # async fn shutdown_signal() { BEGUN.notified().await }
    /// ```
    ///
    /// To let the action finish, spawn the work as a task:
    ///
    /// ```
    /// # use quorate_api as quorate;
    /// # use std::time::Duration;
    /// # quorate_testkit::doctest::run(async |urls| {
    /// # let voters = quorate::Voters::new(urls)?;
    /// # let mut election = quorate::Election::builder("orders").start(&voters)?;
    /// let leading = election.lead(|leadership| {
    ///     tokio::spawn(async move {
    ///         while leadership.may_work() {
    ///             write_one_order(leadership.term()).await;
    ///         }
    ///     })
    /// });
    /// tokio::select! {
    ///     result = leading => result??,
    ///     () = shutdown_signal() => {}
    /// }
    /// election.end().await; // Waits for the task.
    /// # assert!(FINISHED.get().is_some());
    /// # Ok(()) });
    /// # static BEGUN: tokio::sync::Notify = tokio::sync::Notify::const_new();
    /// # static FINISHED: std::sync::OnceLock<()> = std::sync::OnceLock::new();
    /// # async fn write_one_order(_: u64) {
    /// #     BEGUN.notify_one();
    /// #     tokio::time::sleep(Duration::from_millis(100)).await;
    /// #     FINISHED.get_or_init(|| ());
    /// # }
    /// # async fn shutdown_signal() { BEGUN.notified().await }
    /// ```
    ///
    /// **Dropping a future does not stop the tasks and threads that it has spawned**, and a task that is
    /// aborted runs on until its next await. Give each of them a clone of the [`Leadership`]: the lease is
    /// kept, and the next campaign waits, until all clones are gone. A clone also gives a running operation
    /// time to finish. Keep no clone anywhere else, such as in the result.
    ///
    /// # Errors
    ///
    /// The errors of [`campaign`](Self::campaign).
    pub async fn lead<W: Future>(
        &mut self,
        mut work: impl FnMut(Leadership) -> W,
    ) -> Result<W::Output, Error> {
        loop {
            let leadership = self.campaign().await?;
            let result = run_while_allowed(&leadership, &mut work).await;
            resign_with_warning(leadership).await;
            if let Some(result) = result {
                return Ok(result);
            }
        }
    }
}

/// Runs the work for as long as the leadership allows. Returns `None` if the work had to stop.
async fn run_while_allowed<W: Future>(
    leadership: &Leadership,
    work: impl FnOnce(Leadership) -> W,
) -> Option<W::Output> {
    // Declared first, so that the guard is dropped after the work.
    // Until the work ends, only a caller that drops this future can end the leadership, which is a shutdown.
    let mut resign = ResignOnDrop { leadership, cause: Cause::Shutdown };
    let mut working = pin!(async { work(leadership.clone()).await });
    // Check before each poll of the work: after the process was suspended, the work may wake before the timer
    // of `wait` fires.
    let allowed = poll_fn(|context| {
        if leadership.may_work() { working.as_mut().poll(context).map(Some) } else { Poll::Ready(None) }
    });
    let result = tokio::select! {
        // Work that loops on `may_work` also returns when it must stop. Such work has not finished, so
        // discard its result.
        result = allowed => if result.is_some() && leadership.may_work() { result } else { None },
        _ = leadership.wait() => None,
    };
    resign.cause = Cause::Resigned;
    result
}

/// Resigns, and warns if the release takes longer than a TTL. A leaked clone of the leadership would keep all
/// candidates from leading, and nothing else would show why.
async fn resign_with_warning(leadership: Leadership) {
    let term = leadership.term();
    let inner = leadership.inner();
    let info = inner.handle.candidate_info();
    let mut resigning = pin!(leadership.resign());
    if tokio::time::timeout(info.ttl, &mut resigning).await.is_err() {
        warn!(election = %info.election, term,
            "the work was dropped a ttl ago, and the lease is not released yet: end the tasks that it has spawned, \
             and drop every clone of its `Leadership`");
        resigning.await;
    }
}

impl Drop for ResignOnDrop<'_> {
    fn drop(&mut self) {
        self.leadership.mark_work_stopped();
        self.leadership.give_up(self.cause.clone());
    }
}
