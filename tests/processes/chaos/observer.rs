//! Everything that shows from outside who leads: the candidates' responses, their events on `/watch`, and the
//! requests to a resource that compares terms.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use quorate_testkit::candidate::{boot_time, eventually, send, send_request, since};
use quorate_testkit::leader_sampler::{LeaderEndpoint, LeaderSample, LeaderSampler, assert_single_leader};

use crate::chaos::fixture::TTL;
use crate::chaos::readiness::{self, ReadinessLoss};
use crate::chaos::resource::{FencedWrite, Resource};

/// A watch restarts after this time: its first event is computed between request and response.
const WATCH_DURATION: Duration = Duration::from_millis(500);
/// How long a watch waits for a line before it checks whether to stop.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The pause between a worker's writes, and between attempts to watch.
const PAUSE: Duration = Duration::from_millis(10);
/// One write in this many is delayed.
const LATE_WRITE_EVERY: usize = 16;
const LATE_WRITE_DELAY: Duration = TTL.saturating_mul(2);

/// Polls all candidates from all sides.
pub struct Observer {
    sampler: LeaderSampler,
    watchers: Vec<JoinHandle<Vec<LeaderSample>>>,
    probes: Vec<JoinHandle<Vec<ReadinessLoss>>>,
    workers: Vec<JoinHandle<()>>,
    /// How many events have shown a leader.
    events: Arc<AtomicUsize>,
    should_stop: Arc<AtomicBool>,
}

impl Observer {
    /// Observes the candidates that are, or will be, at these addresses.
    pub fn at(candidates: &[(String, SocketAddr)], resource: &Arc<Resource>) -> Self {
        let should_stop = Arc::new(AtomicBool::new(false));
        let events = Arc::new(AtomicUsize::new(0));

        let watcher = |(identity, address): &(String, SocketAddr)| {
            let identity = identity.clone();
            let address = *address;
            let should_stop = Arc::clone(&should_stop);
            let events = Arc::clone(&events);
            std::thread::spawn(move || watch(&identity, address, &events, &should_stop))
        };

        let worker = |(identity, address): &(String, SocketAddr)| {
            let identity = identity.clone();
            let address = *address;
            let should_stop = Arc::clone(&should_stop);
            let resource = Arc::clone(resource);
            std::thread::spawn(move || work(&identity, address, &resource, &should_stop))
        };

        let probe = |(candidate, &(_, address)): (usize, &(String, SocketAddr))| {
            let should_stop = Arc::clone(&should_stop);
            std::thread::spawn(move || readiness::probe(candidate, address, &should_stop))
        };

        Self {
            probes: candidates.iter().enumerate().map(probe).collect(),
            watchers: candidates.iter().map(watcher).collect(),
            workers: candidates.iter().map(worker).collect(),
            sampler: LeaderSampler::at(candidates.to_vec()),
            events,
            should_stop,
        }
    }

    /// Waits until it sees a leader once more, so that a stall cannot leave it without any.
    pub fn wait_for_leader(&self) {
        let before = self.events.load(Ordering::SeqCst);
        eventually("/watch shows a leader", || self.events.load(Ordering::SeqCst) > before);
    }

    /// Returns each claim to lead and each loss of readiness. Panics if two led at once, terms fell or came
    /// twice, or the resource had to refuse the leader.
    pub fn finish(self) -> (Vec<LeaderSample>, Vec<ReadinessLoss>) {
        self.should_stop.store(true, Ordering::SeqCst);
        self.workers.into_iter().for_each(|worker| worker.join().unwrap());
        let reported: Vec<_> =
            self.watchers.into_iter().flat_map(|watcher| watcher.join().unwrap()).collect();
        let seen = [self.sampler.finish(), reported].concat();
        assert_single_leader(&seen);
        (seen, self.probes.into_iter().flat_map(|probe| probe.join().unwrap()).collect())
    }
}

fn watch(
    identity: &str,
    address: SocketAddr,
    events: &AtomicUsize,
    should_stop: &AtomicBool,
) -> Vec<LeaderSample> {
    let mut reported = Vec::new();
    while !should_stop.load(Ordering::SeqCst) {
        let begun = boot_time();
        if let Ok(stream) = send(address, "/watch?forMs=0") {
            stream.set_read_timeout(Some(POLL_INTERVAL)).unwrap();
            let mut lines = BufReader::new(stream);
            let mut line = Vec::new();
            while !should_stop.load(Ordering::SeqCst) && since(begun) < WATCH_DURATION {
                match lines.read_until(b'\n', &mut line) {
                    // What has been read of a line stays.
                    Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => continue,
                    Ok(1..) => {
                        if let Some(sample) = leads(&line, identity, begun) {
                            reported.push(sample);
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

/// Parses an event that shows this candidate as the leader. The event was sent after `begun`.
fn leads(line: &[u8], identity: &str, begun: Duration) -> Option<LeaderSample> {
    let data: serde_json::Value = serde_json::from_slice(line.strip_prefix(b"data: ")?).ok()?;
    let validity = Duration::from_millis(data["validityRemainingMs"].as_u64()?);
    let term = data["term"].as_u64().filter(|_| !validity.is_zero())?;
    let identity = identity.to_owned();
    Some(LeaderSample {
        identity,
        endpoint: LeaderEndpoint::Watch,
        term: Some(term),
        sent: begun,
        received: boot_time(),
        validity,
    })
}

/// Writes to the resource while the candidate reports that it leads. Some writes arrive late.
fn work(identity: &str, address: SocketAddr, resource: &Resource, should_stop: &AtomicBool) {
    let mut late: Vec<FencedWrite> = Vec::new();
    for nth in 0_usize.. {
        if should_stop.load(Ordering::SeqCst) {
            break;
        }

        let requested_at = boot_time();
        if let Ok((200, response)) = send_request(address, "/leaderz?forMs=0")
            && let Some(term) = LeaderEndpoint::Leaderz.term(&response)
        {
            let write = FencedWrite { identity: identity.to_owned(), term, requested_at };
            if nth % LATE_WRITE_EVERY == 0 {
                late.push(write);
            } else {
                resource.take(&write);
            }
        }

        late.extract_if(.., |write| since(write.requested_at) > LATE_WRITE_DELAY)
            .for_each(|write| resource.take(&write));
        std::thread::sleep(PAUSE);
    }

    for write in &late {
        resource.take(write);
    }
}
