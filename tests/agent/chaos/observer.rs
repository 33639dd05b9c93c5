//! Everything that shows from outside who leads: the candidates' responses, their events on `/watch`, and the requests
//! to a resource that compares terms.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use quorate_testkit::candidate::{boot, eventually, send, send_request, since};
use quorate_testkit::onlookers::{Asked, Onlookers, Yes, never_two_leaders};

use crate::chaos::readiness::{self, Loss};
use crate::chaos::resource::{Act, Resource};
use crate::chaos::world::TTL;

/// A watch is begun anew after so long: its first event is computed between request and response.
const WATCH: Duration = Duration::from_millis(500);
/// How long a watch waits for a line before it looks whether it is over.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Between two acts of one worker, and between two tries to watch.
const PAUSE: Duration = Duration::from_millis(10);
/// Of so many acts one is late …
const LATE_ONE_OF: usize = 16;
/// … by so much.
const LATE: Duration = TTL.saturating_mul(2);

/// Polls all candidates from all sides.
pub struct Observer {
    onlookers: Onlookers,
    watchers: Vec<JoinHandle<Vec<Yes>>>,
    probes: Vec<JoinHandle<Vec<Loss>>>,
    workers: Vec<JoinHandle<()>>,
    /// How many events have shown a leader.
    events: Arc<AtomicUsize>,
    is_over: Arc<AtomicBool>,
}

impl Observer {
    /// Of the candidates that are, or will be, at these addresses.
    pub fn at(candidates: &[(String, SocketAddr)], resource: &Arc<Resource>) -> Self {
        let is_over = Arc::new(AtomicBool::new(false));
        let events = Arc::new(AtomicUsize::new(0));
        let watcher = |(identity, address): &(String, SocketAddr)| {
            let identity = identity.clone();
            let address = *address;
            let is_over = Arc::clone(&is_over);
            let events = Arc::clone(&events);
            std::thread::spawn(move || watch(&identity, address, &events, &is_over))
        };
        let worker = |(identity, address): &(String, SocketAddr)| {
            let identity = identity.clone();
            let address = *address;
            let is_over = Arc::clone(&is_over);
            let resource = Arc::clone(resource);
            std::thread::spawn(move || work(&identity, address, &resource, &is_over))
        };
        let probe = |(candidate, &(_, address)): (usize, &(String, SocketAddr))| {
            let is_over = Arc::clone(&is_over);
            std::thread::spawn(move || readiness::probe(candidate, address, &is_over))
        };
        Self {
            probes: candidates.iter().enumerate().map(probe).collect(),
            watchers: candidates.iter().map(watcher).collect(),
            workers: candidates.iter().map(worker).collect(),
            onlookers: Onlookers::at(candidates.to_vec()),
            events,
            is_over,
        }
    }

    /// Waits until it sees a leader once more, so that a stall cannot leave it without any.
    pub fn wait_for_leader(&self) {
        let before = self.events.load(Ordering::SeqCst);
        eventually("/watch shows a leader", || self.events.load(Ordering::SeqCst) > before);
    }

    /// Returns each claim to lead and each loss of readiness. Panics if two led at once, terms fell or came twice, or
    /// the resource had to refuse the leader.
    pub fn finish(self) -> (Vec<Yes>, Vec<Loss>) {
        self.is_over.store(true, Ordering::SeqCst);
        self.workers.into_iter().for_each(|worker| worker.join().unwrap());
        let reported: Vec<_> =
            self.watchers.into_iter().flat_map(|watcher| watcher.join().unwrap()).collect();
        let seen = [self.onlookers.finish(), reported].concat();
        never_two_leaders(&seen);
        (seen, self.probes.into_iter().flat_map(|probe| probe.join().unwrap()).collect())
    }
}

fn watch(identity: &str, address: SocketAddr, events: &AtomicUsize, is_over: &AtomicBool) -> Vec<Yes> {
    let mut reported = Vec::new();
    while !is_over.load(Ordering::SeqCst) {
        let begun = boot();
        if let Ok(stream) = send(address, "/watch") {
            stream.set_read_timeout(Some(POLL_INTERVAL)).unwrap();
            let mut lines = BufReader::new(stream);
            let mut line = Vec::new();
            while !is_over.load(Ordering::SeqCst) && since(begun) < WATCH {
                match lines.read_until(b'\n', &mut line) {
                    // What has been read of a line stays.
                    Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => continue,
                    Ok(1..) => {
                        if let Some(yes) = leads(&line, identity, begun) {
                            reported.push(yes);
                            events.fetch_add(1, Ordering::SeqCst);
                        }
                    }
                    Ok(0) | Err(_) => break,
                }
                line.clear();
            }
        }
        std::thread::sleep(PAUSE);
    }
    reported
}

/// An event that tells that this candidate leads. It was told after the watch had begun.
fn leads(line: &[u8], identity: &str, begun: Duration) -> Option<Yes> {
    let data: serde_json::Value = serde_json::from_slice(line.strip_prefix(b"data: ")?).ok()?;
    let validity = Duration::from_millis(data["validityRemainingMs"].as_u64()?);
    let term = data["term"].as_u64().filter(|_| !validity.is_zero())?;
    let identity = identity.to_owned();
    Some(Yes { identity, asked: Asked::Watch, term: Some(term), sent: begun, received: boot(), validity })
}

/// Acts as long as it is told that it may; some of it arrives late.
fn work(identity: &str, address: SocketAddr, resource: &Resource, is_over: &AtomicBool) {
    let mut late: Vec<Act> = Vec::new();
    for nth in 0_usize.. {
        if is_over.load(Ordering::SeqCst) {
            break;
        }
        let asked = boot();
        if let Ok((200, response)) = send_request(address, "/leaderz")
            && let Some(term) = Asked::Leaderz.term(&response)
        {
            let act = Act { identity: identity.to_owned(), term, asked };
            if nth % LATE_ONE_OF == 0 {
                late.push(act);
            } else {
                resource.take(&act);
            }
        }
        late.extract_if(.., |act| since(act.asked) > LATE).for_each(|act| resource.take(&act));
        std::thread::sleep(PAUSE);
    }
    for act in &late {
        resource.take(act);
    }
}
