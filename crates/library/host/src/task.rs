//! Spawns tasks in a way that the simulation can control.

use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// Like [`tokio::spawn`], but in a simulation the task belongs to the current simulated process.
#[track_caller]
pub fn spawn<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future<Output: Send> + Send + 'static,
{
    tokio::spawn(bind_to_process(future))
}

/// Binds a future to the current simulated process, if any. Wrap every task that is not started by [`spawn`].
pub fn bind_to_process<F: Future>(future: F) -> impl Future<Output = F::Output> {
    #[cfg(feature = "simulation")]
    return crate::simulated::InProcess::new(future);
    #[cfg(not(feature = "simulation"))]
    future
}

/// How many tasks wait in the shared queue of the current runtime.
#[must_use]
pub fn run_queue_length() -> usize {
    #[cfg(feature = "simulation")]
    if let Some(process) = crate::simulated::current() {
        return process.run_queue_length();
    }
    Handle::current().metrics().global_queue_depth()
}

/// Yields to other tasks, and then to other threads.
pub async fn yield_to_others() {
    tokio::task::yield_now().await;
    #[cfg(feature = "simulation")]
    if crate::simulated::current().is_some() {
        return;
    }
    std::thread::yield_now();
}
