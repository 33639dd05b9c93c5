//! Polls every candidate's `/leaderz`, each on a thread of its own, and records the responses.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use anyhow::Context;

use super::ask::HttpConnection;
use super::leadership_log::{LeadershipLog, Sample};
use super::times::{SAMPLE_INTERVAL, now};

/// The log of leaderships, shared with the threads that write it.
#[derive(Clone, Debug, Default)]
pub(super) struct Watch(Arc<Mutex<LeadershipLog>>);

impl Watch {
    pub(super) fn leaderships(&self) -> MutexGuard<'_, LeadershipLog> {
        // Entries are complete even if a writer panicked.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Polls a process of a candidate until the returned value is dropped.
    ///
    /// # Errors
    ///
    /// No thread can be started.
    pub(super) fn follow(&self, candidate: usize, address: SocketAddr) -> anyhow::Result<Follower> {
        let watch = self.clone();
        self.leaderships().open(candidate, now());
        Follower::start(move |stop| {
            let mut line = HttpConnection::new(address);
            while !stop.load(Ordering::Relaxed) {
                let sent = now();
                match line.get("/leaderz") {
                    Ok(response) => {
                        watch.leaderships().note(candidate, Sample { sent, received: now(), response });
                    }
                    Err(_) => watch.leaderships().close(candidate),
                }
                std::thread::sleep(SAMPLE_INTERVAL);
            }
            watch.leaderships().close(candidate);
        })
    }
}

/// A thread that polls a process. Dropping this stops the thread and waits for it.
#[derive(Debug)]
pub(super) struct Follower {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Follower {
    /// `work` must end soon after its flag is set.
    ///
    /// # Errors
    ///
    /// No thread can be started.
    pub(super) fn start(work: impl FnOnce(&AtomicBool) + Send + 'static) -> anyhow::Result<Self> {
        let stop = Arc::new(AtomicBool::new(false));
        let told = Arc::clone(&stop);
        let thread = std::thread::Builder::new().name("demo-watch".to_owned()).spawn(move || work(&told));
        Ok(Self { stop, thread: Some(thread.context("no thread to watch with")?) })
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // An error means that the thread panicked, and so has ended.
            let _ = thread.join();
        }
    }
}
