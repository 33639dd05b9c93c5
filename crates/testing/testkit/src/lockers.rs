//! Agents whose clients keep competing for one lock, and the history of who held it when.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use serde_json::json;

use crate::candidate::{Agent, Launch, boot_time, eventually};
use crate::lease_client::Client;

/// How long a client holds the lock.
const WORK_DURATION: Duration = Duration::from_millis(20);

/// An interval of work during which the client's lease was valid, on `CLOCK_BOOTTIME`.
#[derive(Clone, Copy, Debug)]
struct HoldInterval {
    term: u64,
    from: Duration,
    until: Duration,
}

/// The intervals in which any client held the lock.
#[derive(Clone, Default)]
pub struct LockHistory(Arc<Mutex<Vec<HoldInterval>>>);

/// `quorate agent` and its client. Both end when it is dropped.
pub struct Locker {
    should_stop: Arc<AtomicBool>,
    client: Option<JoinHandle<()>>,
    _agent: Agent,
    _directory: tempfile::TempDir,
}

impl LockHistory {
    pub fn count(&self) -> usize {
        self.0.lock().unwrap().len()
    }

    /// Waits until the lock has been taken some more times.
    pub fn wait_for_more_locks(&self) {
        let before = self.count();
        eventually("the lock is taken", || self.count() > before + 5);
    }

    /// Panics if two clients held the lock at once, or terms did not grow.
    pub fn check(&self) {
        let mut holds = self.0.lock().unwrap().clone();
        holds.sort_by_key(|hold| hold.from);
        for [earlier, later] in holds.array_windows() {
            assert!(earlier.until <= later.from && earlier.term < later.term, "{later:?} after {earlier:?}");
        }
    }
}

impl Locker {
    /// Starts an agent and its client. `launch` must come from [`Launch::agent`].
    pub fn start(launch: Launch, holds: &LockHistory) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let should_stop = Arc::new(AtomicBool::new(false));
        let socket = directory.path().join("agent.sock");
        let agent = launch.flag("--socket", socket.to_str().unwrap()).start();
        let client = Client::Socket(socket);
        let holds = holds.clone();
        let ends = Arc::clone(&should_stop);
        let client = std::thread::spawn(move || {
            while !ends.load(Ordering::SeqCst) {
                match hold(&client) {
                    Some(hold) => holds.0.lock().unwrap().push(hold),
                    None => std::thread::sleep(WORK_DURATION),
                }
            }
        });
        Self { should_stop, client: Some(client), _agent: agent, _directory: directory }
    }
}

fn hold(client: &Client) -> Option<HoldInterval> {
    let response = client.try_take(&json!({ "name": "stock", "waitMs": 1000 }));
    let lease = client.begin(Some(response).filter(|response| response.code == 200)?)?;
    let from = boot_time();
    std::thread::sleep(WORK_DURATION);
    let hold = HoldInterval { term: lease.term, from, until: boot_time() };
    let hold = lease.may_work().then_some(hold);
    // On a busy machine the lease may have expired.
    client.send_request("DELETE", &format!("/leases/{}", lease.id), &[], b"");
    hold
}

impl Drop for Locker {
    fn drop(&mut self) {
        self.should_stop.store(true, Ordering::SeqCst);
        let ended = self.client.take().map(JoinHandle::join);
        assert!(std::thread::panicking() || matches!(ended, Some(Ok(()))), "the client has failed");
    }
}
