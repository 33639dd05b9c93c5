//! Polls every candidate, to see who leads: directly on a cluster of ours, and else through the API server.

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
use quorate_testkit::candidate::boot;
use quorate_testkit::process::Process;
use serde_json::Value;

use super::kubernetes::{Space, kubectl, name};

pub const CANDIDATES: &str = "app.kubernetes.io/component=candidate";
const PORT: u16 = 9797;
/// Between two requests to the same candidate.
const PACE: Duration = Duration::from_millis(20);
/// A pod that is gone does not answer; anyone who asks goes on.
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);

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
    let mut stream = TcpStream::connect_timeout(&address, ANSWERED_WITHIN).ok()?;
    stream.set_read_timeout(Some(ANSWERED_WITHIN)).ok()?;
    write!(stream, "GET {path} HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n").ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    serde_json::from_str(response.split_once("\r\n\r\n")?.1).ok()
}

/// An answer of a candidate that says it leads; true at some time between the request and the response.
#[derive(Debug)]
struct Yes {
    asked: Duration,
    answered: Duration,
    pod: String,
    term: u64,
    reason: String,
}

/// Asks until it is ended.
pub struct Watch {
    ended: Arc<AtomicBool>,
    seen: Arc<Mutex<Vec<Yes>>>,
    asking: Option<JoinHandle<()>>,
}

impl Watch {
    pub fn over(space: &Space) -> Self {
        let ended = Arc::new(AtomicBool::new(false));
        let seen = Arc::default();
        let asker = Asker {
            space: space.name.clone(),
            network: space.ours().map(|ours| ours.network()),
            present: Mutex::default(),
            ended: Arc::clone(&ended),
            seen: Arc::clone(&seen),
        };
        Self { ended, seen, asking: Some(spawn(move || asker.ask_all())) }
    }

    /// Who leads by the newest answer.
    pub fn leader(&self) -> Option<String> {
        self.seen.lock().unwrap().iter().max_by_key(|yes| yes.answered).map(|yes| yes.pod.clone())
    }

    pub fn end(mut self) -> Watched {
        self.stop();
        let mut seen = std::mem::take(&mut *self.seen.lock().unwrap());
        seen.sort_by_key(|yes| yes.asked);
        Watched { seen }
    }

    fn stop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        if let Some(asking) = self.asking.take() {
            let _ = asking.join();
        }
    }
}

/// Also where a test failed: what it asks through is a process.
impl Drop for Watch {
    fn drop(&mut self) {
        self.stop();
    }
}

struct Asker {
    space: String,
    /// In which pods are reached directly.
    network: Option<File>,
    /// The pods that had an address in the last list.
    present: Mutex<HashSet<String>>,
    ended: Arc<AtomicBool>,
    seen: Arc<Mutex<Vec<Yes>>>,
}

impl Asker {
    /// One thread for each candidate, so that none waits for the silence of another one.
    fn ask_all(&self) {
        let proxy = Proxy::start();
        let listed = format!("/api/v1/namespaces/{}/pods?labelSelector={CANDIDATES}", self.space);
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
                sleep(PACE * 10);
            }
        });
    }

    fn poll(&self, proxy: SocketAddr, pod: &str, address: IpAddr) {
        let (server, path) = if let Some(network) = &self.network {
            // Only this thread moves.
            setns(network, CloneFlags::CLONE_NEWNET).unwrap();
            (SocketAddr::new(address, PORT), "/status".to_owned())
        } else {
            (proxy, format!("/api/v1/namespaces/{}/pods/{pod}:{PORT}/proxy/status", self.space))
        };
        while !self.ended.load(Ordering::Relaxed) && self.present.lock().unwrap().contains(pod) {
            let asked = boot();
            let status = get(server, &path).unwrap_or_default();
            // Another pod may have got the address.
            if status["role"] == "leader" && status["identity"] == pod {
                let answered = boot();
                let term = status["term"].as_u64().unwrap();
                let reason = elected_for(&status, term);
                self.seen.lock().unwrap().push(Yes { asked, answered, pod: pod.to_owned(), term, reason });
            }
            sleep(PACE);
        }
    }
}

fn name_and_address(pod: &Value) -> Option<(String, IpAddr)> {
    Some((name(pod), pod["status"]["podIP"].as_str()?.parse().ok()?))
}

/// Why its term began.
pub fn elected_for(status: &Value, term: u64) -> String {
    let is_it = |reported: &&Value| reported["event"] == "elected" && reported["term"] == term;
    let reported = status["lastTransitions"].as_array().and_then(|all| all.iter().rev().find(is_it));
    reported.map_or_else(
        || "not told".to_owned(),
        |reported| reported["reason"].as_str().unwrap_or("none").to_owned(),
    )
}

/// All that was answered, by time.
pub struct Watched {
    seen: Vec<Yes>,
}

impl Watched {
    /// Pods and why they were elected, in order; nobody said to lead after somebody with a newer term had.
    pub fn leaders(&self) -> Vec<(String, String)> {
        let mut terms: BTreeMap<u64, Vec<&Yes>> = BTreeMap::new();
        for yes in &self.seen {
            terms.entry(yes.term).or_default().push(yes);
        }
        let terms: Vec<_> = terms.into_values().collect();
        for pair in terms.windows(2) {
            let last_of_former = pair[0].iter().max_by_key(|yes| yes.asked).unwrap();
            let first_of_next = pair[1].iter().min_by_key(|yes| yes.answered).unwrap();
            assert!(
                last_of_former.asked < first_of_next.answered,
                "{last_of_former:?} after {first_of_next:?}"
            );
        }
        terms.iter().map(|all| (all[0].pod.clone(), all[0].reason.clone())).collect()
    }

    /// The longest time for which nobody may have led; the truth is up to two requests shorter.
    pub fn longest_without(&self) -> Duration {
        let gaps = self.seen.windows(2).map(|pair| pair[1].answered.saturating_sub(pair[0].asked));
        gaps.max().unwrap_or_else(|| panic!("nobody was seen to lead"))
    }

    /// One leadership, or several of which each was handed on. A pod that starts just after a release finds the
    /// election vacant; after an expiry it would have seen the lease that it had to wait for.
    pub fn was_only_handed_over(&self, times: std::ops::RangeInclusive<usize>) {
        let leaders = self.leaders();
        let handed_on = leaders.iter().skip(1).all(|(_, reason)| reason == "released" || reason == "vacant");
        assert!(handed_on && times.contains(&(leaders.len() - 1)), "{leaders:?}");
    }
}
