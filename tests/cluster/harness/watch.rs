//! Polls every candidate, to see who leads: directly on a local cluster, and else through the API server.

use std::collections::{BTreeMap, HashSet};
use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use quorate_testkit::candidate::boot_time;
use quorate_testkit::process::Process;
use serde_json::Value;

use super::kubernetes::{TestNamespace, kubectl, name};

pub const CANDIDATES: &str = "app.kubernetes.io/component=candidate";
pub const LEADER: &str = "quorate.dev/role=leader";
const PORT: u16 = 9797;
/// Between two requests to the same candidate.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A deleted pod never responds, so the poller moves on after this time.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// `kubectl proxy`: a plain way to the API server, and through it to pods.
struct Proxy {
    _process: Process,
    address: SocketAddr,
}

impl Proxy {
    fn start() -> Self {
        let mut command = kubectl();
        command.args(["proxy", "--port=0"]).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut process = Process(command.spawn().unwrap());
        let mut line = String::new();
        BufReader::new(process.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        let port = line.trim().rsplit(':').next().and_then(|port| port.parse().ok());
        let port = port.unwrap_or_else(|| panic!("kubectl proxy: {line:?}"));
        Self { _process: process, address: (Ipv4Addr::LOCALHOST, port).into() }
    }
}

fn get(address: SocketAddr, path: &str) -> Option<Value> {
    let mut stream = TcpStream::connect_timeout(&address, RESPONSE_TIMEOUT).ok()?;
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT)).ok()?;
    write!(stream, "GET {path} HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n").ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    serde_json::from_str(response.split_once("\r\n\r\n")?.1).ok()
}

/// A candidate's claim to lead, true at some time between the request and the response.
#[derive(Debug)]
struct LeaderSample {
    requested_at: Duration,
    responded_at: Duration,
    pod: String,
    term: u64,
    reason: String,
}

/// Polls the candidates until it is stopped.
pub struct LeaderWatch {
    ended: Arc<AtomicBool>,
    samples: Arc<Mutex<Vec<LeaderSample>>>,
    poll_thread: Option<JoinHandle<()>>,
}

impl LeaderWatch {
    pub fn over(namespace: &TestNamespace) -> Self {
        let ended = Arc::new(AtomicBool::new(false));
        let samples = Arc::default();
        let poller = Poller {
            namespace: namespace.name.clone(),
            network: namespace.local_cluster().map(|local_cluster| local_cluster.network()),
            present: Mutex::default(),
            ended: Arc::clone(&ended),
            samples: Arc::clone(&samples),
        };
        Self { ended, samples, poll_thread: Some(spawn(move || poller.poll_all())) }
    }

    /// The leader according to the newest sample.
    pub fn leader(&self) -> Option<String> {
        self.samples
            .lock()
            .unwrap()
            .iter()
            .max_by_key(|sample| sample.responded_at)
            .map(|sample| sample.pod.clone())
    }

    pub fn end(mut self) -> LeaderHistory {
        self.stop();
        let mut samples = std::mem::take(&mut *self.samples.lock().unwrap());
        samples.sort_by_key(|sample| sample.requested_at);
        LeaderHistory { samples }
    }

    fn stop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        if let Some(poll_thread) = self.poll_thread.take() {
            let _ = poll_thread.join();
        }
    }
}

/// Also runs if the test fails, so that the proxy process is stopped.
impl Drop for LeaderWatch {
    fn drop(&mut self) {
        self.stop();
    }
}

struct Poller {
    namespace: String,
    /// The network namespace in which pods are reached directly.
    network: Option<File>,
    /// The pods that had an address in the last list.
    present: Mutex<HashSet<String>>,
    ended: Arc<AtomicBool>,
    samples: Arc<Mutex<Vec<LeaderSample>>>,
}

impl Poller {
    /// One thread for each candidate, so that none waits for the silence of another one.
    fn poll_all(&self) {
        let proxy = Proxy::start();
        let listed = format!("/api/v1/namespaces/{}/pods?labelSelector={CANDIDATES}", self.namespace);
        std::thread::scope(|scope| {
            while !self.ended.load(Ordering::Relaxed) {
                if let Some(pods) = get(proxy.address, &listed).unwrap_or_default()["items"].as_array() {
                    let addresses: BTreeMap<String, IpAddr> =
                        pods.iter().filter_map(name_and_address).collect();
                    let mut present = self.present.lock().unwrap();
                    present.retain(|pod| addresses.contains_key(pod));
                    for (pod, address) in addresses {
                        if present.insert(pod.clone()) {
                            scope.spawn(move || self.poll(proxy.address, &pod, address));
                        }
                    }
                }
                sleep(POLL_INTERVAL * 10);
            }
        });
    }

    fn poll(&self, proxy: SocketAddr, pod: &str, address: IpAddr) {
        let (server, path) = if let Some(network) = &self.network {
            // Only this thread moves.
            setns(network, CloneFlags::CLONE_NEWNET).unwrap();
            (SocketAddr::new(address, PORT), "/status".to_owned())
        } else {
            (proxy, format!("/api/v1/namespaces/{}/pods/{pod}:{PORT}/proxy/status", self.namespace))
        };
        while !self.ended.load(Ordering::Relaxed) && self.present.lock().unwrap().contains(pod) {
            let requested_at = boot_time();
            let status = get(server, &path).unwrap_or_default();
            // Another pod may have got the address.
            if status["role"] == "leader" && status["identity"] == pod {
                let responded_at = boot_time();
                let term = status["term"].as_u64().unwrap();
                let reason = election_reason(&status, term);
                self.samples.lock().unwrap().push(LeaderSample {
                    requested_at,
                    responded_at,
                    pod: pod.to_owned(),
                    term,
                    reason,
                });
            }
            sleep(POLL_INTERVAL);
        }
    }
}

fn name_and_address(pod: &Value) -> Option<(String, IpAddr)> {
    Some((name(pod), pod["status"]["podIP"].as_str()?.parse().ok()?))
}

/// Why its term began.
pub fn election_reason(status: &Value, term: u64) -> String {
    let is_it = |reported: &&Value| reported["event"] == "elected" && reported["term"] == term;
    let reported = status["lastTransitions"].as_array().and_then(|all| all.iter().rev().find(is_it));
    reported.map_or_else(
        || "not told".to_owned(),
        |reported| reported["reason"].as_str().unwrap_or("none").to_owned(),
    )
}

/// All samples, in time order.
pub struct LeaderHistory {
    samples: Vec<LeaderSample>,
}

impl LeaderHistory {
    /// The leading pods in order, and why each was elected. Asserts that no older term was seen after a newer one.
    pub fn leaders(&self) -> Vec<(String, String)> {
        let mut terms: BTreeMap<u64, Vec<&LeaderSample>> = BTreeMap::new();
        for sample in &self.samples {
            terms.entry(sample.term).or_default().push(sample);
        }
        let terms: Vec<_> = terms.into_values().collect();
        for pair in terms.windows(2) {
            let last_of_former = pair[0].iter().max_by_key(|sample| sample.requested_at).unwrap();
            let first_of_next = pair[1].iter().min_by_key(|sample| sample.responded_at).unwrap();
            assert!(
                last_of_former.requested_at < first_of_next.responded_at,
                "{last_of_former:?} after {first_of_next:?}"
            );
        }
        terms.iter().map(|all| (all[0].pod.clone(), all[0].reason.clone())).collect()
    }

    /// The longest time for which nobody may have led; the truth is up to two requests shorter.
    pub fn max_leaderless_gap(&self) -> Duration {
        let gaps =
            self.samples.windows(2).map(|pair| pair[1].responded_at.saturating_sub(pair[0].requested_at));
        gaps.max().unwrap_or_else(|| panic!("nobody was seen to lead"))
    }

    /// One leadership, or several of which each was handed on. A pod that starts just after a release finds the
    /// election vacant; after an expiry it would have seen the lease that it had to wait for.
    pub fn assert_only_handovers(&self, times: std::ops::RangeInclusive<usize>) {
        let leaders = self.leaders();
        let handed_on = leaders.iter().skip(1).all(|(_, reason)| reason == "released" || reason == "vacant");
        assert!(handed_on && times.contains(&(leaders.len() - 1)), "{leaders:?}");
    }
}
