//! A thread that polls one process, so that a process that does not respond delays no other.

use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::Context;

/// A polling thread. Dropping the poller stops and joins the thread, which may wait for one response.
#[derive(Debug)]
pub(super) struct Poller {
    stop: Arc<AtomicBool>,
    /// The connection on which a poll may wait without a limit. Shutting it down ends that wait.
    connection: Option<TcpStream>,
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
        Ok(Self { stop, connection: None, thread: Some(thread.context("no thread to poll with")?) })
    }

    /// Shuts this connection down when the poller is dropped.
    pub(super) fn shut_down_on_drop(mut self, connection: TcpStream) -> Self {
        self.connection = Some(connection);
        self
    }
}

impl Drop for Poller {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(connection) = &self.connection {
            // The shutdown fails only if the peer has closed the connection, and then no poll is blocked.
            let _ = connection.shutdown(Shutdown::Both);
        }
        if let Some(thread) = self.thread.take() {
            // An error means that the thread panicked, and so has ended.
            let _ = thread.join();
        }
    }
}
