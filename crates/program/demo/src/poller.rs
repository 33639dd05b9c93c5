//! A thread that polls one process, so that a process that does not respond delays no other.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::Context;

/// A polling thread. Dropping the poller stops and joins the thread, which may wait for one response.
#[derive(Debug)]
pub(super) struct Poller {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Poller {
    /// Calls `poll` again and again, with a delay after each call.
    ///
    /// # Errors
    ///
    /// No thread can be started.
    pub(super) fn start(pause: Duration, mut poll: impl FnMut() + Send + 'static) -> anyhow::Result<Self> {
        let stop = Arc::new(AtomicBool::new(false));
        let is_stopped = Arc::clone(&stop);
        let thread = std::thread::Builder::new().name("demo-poller".to_owned()).spawn(move || {
            while !is_stopped.load(Ordering::Relaxed) {
                poll();
                std::thread::sleep(pause);
            }
        });
        Ok(Self { stop, thread: Some(thread.context("no thread to poll with")?) })
    }
}

impl Drop for Poller {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // An error means that the thread panicked, and so has ended.
            let _ = thread.join();
        }
    }
}
