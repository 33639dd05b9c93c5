//! Agents whose clients take one lock all the while, and what they held when.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use serde_json::json;

use crate::candidate::{Agent, Launch, boot, eventually};
use crate::lease_client::Client;

/// For how long a client works.
const WORK: Duration = Duration::from_millis(20);

/// Work that was allowed from its beginning to its end, on `CLOCK_BOOTTIME`.
#[derive(Clone, Copy, Debug)]
struct Hold {
    term: u64,
    from: Duration,
    until: Duration,
}

/// Of all clients of the lock.
#[derive(Clone, Default)]
pub struct Holds(Arc<Mutex<Vec<Hold>>>);

/// `quorate agent` and its client. Both end when it is dropped.
pub struct Locker {
    is_over: Arc<AtomicBool>,
    client: Option<JoinHandle<()>>,
    _agent: Agent,
    _directory: tempfile::TempDir,
}

impl Holds {
    pub fn count(&self) -> usize {
        self.0.lock().unwrap().len()
    }

    /// Waits until the lock has been taken some more times.
    pub fn go_on(&self) {
        let before = self.count();
        eventually("the lock is taken", || self.count() > before + 5);
    }

    /// Panics if two held the lock at once, or terms did not grow.
    pub fn check(&self) {
        let mut holds = self.0.lock().unwrap().clone();
        holds.sort_by_key(|hold| hold.from);
        for [earlier, later] in holds.array_windows() {
            assert!(earlier.until <= later.from && earlier.term < later.term, "{later:?} after {earlier:?}");
        }
    }
}

impl Locker {
    /// `launch` is of [`Launch::agent`].
    pub fn start(launch: Launch, holds: &Holds) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let is_over = Arc::new(AtomicBool::new(false));
        let socket = directory.path().join("agent.sock");
        let agent = launch.flag("--socket", socket.to_str().unwrap()).start();
        let client = Client::Socket(socket);
        let holds = holds.clone();
        let ends = Arc::clone(&is_over);
        let client = std::thread::spawn(move || {
            while !ends.load(Ordering::SeqCst) {
                match hold(&client) {
                    Some(hold) => holds.0.lock().unwrap().push(hold),
                    None => std::thread::sleep(WORK),
                }
            }
        });
        Self { is_over, client: Some(client), _agent: agent, _directory: directory }
    }
}

fn hold(client: &Client) -> Option<Hold> {
    let response = client.try_take(&json!({ "name": "stock", "waitMs": 1000 }));
    let lease = client.begin(Some(response).filter(|response| response.code == 200)?)?;
    let from = boot();
    std::thread::sleep(WORK);
    let hold = Some(Hold { term: lease.term, from, until: boot() }).filter(|_| lease.may_work());
    // On a busy machine it may have lapsed.
    client.send_request("DELETE", &format!("/leases/{}", lease.id), &[], b"");
    hold
}

impl Drop for Locker {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::SeqCst);
        let ended = self.client.take().map(JoinHandle::join);
        assert!(std::thread::panicking() || matches!(ended, Some(Ok(()))), "the client has failed");
    }
}
