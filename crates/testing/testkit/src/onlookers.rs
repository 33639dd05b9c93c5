//! What clients see of candidates: which claimed to lead, and when, on `CLOCK_BOOTTIME`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use super::candidate::{Agent, body, boot_time, send_request};

/// Time between two rounds of requests to one candidate. A round takes some milliseconds of processor time.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

/// The requests to which a leader says yes: to the first two until `soft`, to the others until `until`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderEndpoint {
    Leaderz,
    Readyz,
    Status,
    Metrics,
    /// The first event, or any later one.
    Watch,
}

impl LeaderEndpoint {
    /// The requests whose response has an end.
    pub const ALL: [Self; 4] = [Self::Leaderz, Self::Readyz, Self::Status, Self::Metrics];

    fn path(self) -> &'static str {
        match self {
            Self::Leaderz => "/leaderz",
            Self::Readyz => "/readyz?role=leader",
            Self::Status => "/status",
            Self::Metrics => "/metrics",
            Self::Watch => "/watch",
        }
    }

    fn reports_leader(self, code: u16, response: &str) -> bool {
        match self {
            Self::Leaderz | Self::Readyz => code == 200,
            Self::Status => body(response)["role"] == "leader",
            Self::Metrics => response.contains("quorate_is_leader{election=\"orders\"} 1"),
            Self::Watch => response.contains("event: elected"),
        }
    }

    pub fn term(self, response: &str) -> Option<u64> {
        match self {
            Self::Leaderz => header(response, "quorate-term: "),
            Self::Status => body(response)["term"].as_u64(),
            Self::Readyz | Self::Metrics | Self::Watch => None,
        }
    }

    fn validity(self, response: &str) -> Duration {
        match self {
            Self::Status => {
                Duration::from_millis(body(response)["validityRemainingMs"].as_u64().unwrap_or(0))
            }
            Self::Leaderz => Duration::from_millis(header(response, "quorate-validity-ms: ").unwrap_or(0)),
            Self::Readyz | Self::Metrics | Self::Watch => Duration::ZERO,
        }
    }
}

fn header(response: &str, prefix: &str) -> Option<u64> {
    response.split_once(prefix)?.1.split("\r\n").next()?.parse().ok()
}

/// One yes, computed between the two instants.
#[derive(Clone, Debug)]
pub struct LeaderSample {
    pub identity: String,
    pub endpoint: LeaderEndpoint,
    pub term: Option<u64>,
    pub sent: Duration,
    pub received: Duration,
    /// Only of [`LeaderEndpoint::Leaderz`], [`LeaderEndpoint::Status`] and [`LeaderEndpoint::Watch`].
    pub validity: Duration,
}

/// Polls candidates, each on a thread of its own.
pub struct LeaderSampler {
    should_stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Vec<LeaderSample>>>,
}

impl LeaderSampler {
    pub fn watch(agents: &[&Agent]) -> Self {
        Self::at(agents.iter().map(|agent| (agent.identity.clone(), agent.address)).collect())
    }

    /// The same for the processes that are, or will be, at these addresses.
    pub fn at(candidates: Vec<(String, SocketAddr)>) -> Self {
        let should_stop = Arc::new(AtomicBool::new(false));
        let thread = |(identity, address): (String, SocketAddr)| {
            let should_stop = Arc::clone(&should_stop);
            std::thread::spawn(move || {
                let mut samples = Vec::new();
                loop {
                    // Read before the round, so that one whole round follows the end of the watch.
                    let is_last = should_stop.load(Ordering::SeqCst);
                    for endpoint in LeaderEndpoint::ALL {
                        let sent = boot_time();
                        // A candidate that has ended or is stopped does not respond, which is not a yes.
                        let Ok((code, response)) = send_request(address, endpoint.path()) else { continue };
                        let received = boot_time();
                        if endpoint.reports_leader(code, &response) {
                            let term = endpoint.term(&response);
                            let validity = endpoint.validity(&response);
                            let identity = identity.clone();
                            samples.push(LeaderSample { identity, endpoint, term, sent, received, validity });
                        }
                    }
                    if is_last {
                        break samples;
                    }
                    std::thread::sleep(SAMPLE_INTERVAL);
                }
            })
        };
        Self { threads: candidates.into_iter().map(thread).collect(), should_stop }
    }

    /// Ends the watch; panics if there were two leaders at the same time.
    pub fn finish(self) -> Vec<LeaderSample> {
        self.should_stop.store(true, Ordering::SeqCst);
        let samples: Vec<_> = self.threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect();
        assert_single_leader(&samples);
        samples
    }
}

/// A term has one leader, and no yes of a term comes after a yes of a later one.
pub fn assert_single_leader(samples: &[LeaderSample]) {
    let mut first: BTreeMap<u64, &LeaderSample> = BTreeMap::new();
    for (sample, term) in samples.iter().filter_map(|sample| Some((sample, sample.term?))) {
        let known = first.entry(term).or_insert(sample);
        assert_eq!(known.identity, sample.identity, "two leaders of term {term}");
        if sample.received < known.received {
            *known = sample;
        }
    }
    for (sample, term) in samples.iter().filter_map(|sample| Some((sample, sample.term?))) {
        for (_, later) in first.range(term + 1..) {
            assert!(sample.sent < later.received, "two leaders at once: {sample:?} after {later:?}");
        }
    }
}

/// When the last request was sent to which the candidate said yes.
pub fn last_leader_sample_at(samples: &[LeaderSample], identity: &str, endpoint: LeaderEndpoint) -> Duration {
    let matching = samples.iter().filter(|sample| sample.identity == identity && sample.endpoint == endpoint);
    matching
        .map(|sample| sample.sent)
        .max()
        .unwrap_or_else(|| panic!("{identity} never said yes to {endpoint:?}"))
}
