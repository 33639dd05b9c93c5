//! Requests to a workload's Service and to each of its pods, as a client on the first node sends them.

use std::collections::HashSet;
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, TcpStream};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use quorate_testkit::candidate::boot_time;

use super::workload::{PORT, Workload};

const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// A request to a pod that is gone gets no response. This timeout limits how late the next one is sent.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(200);
/// A shorter time between two responses is the polling itself, on a busy machine.
const MIN_GAP: Duration = RESPONSE_TIMEOUT;
const LIST_INTERVAL: Duration = Duration::from_millis(100);

/// When each response arrived, and the pod that sent it.
#[derive(Default)]
pub struct ResponseLog(Mutex<Vec<(Duration, String)>>);

impl ResponseLog {
    /// Whether a response of this pod has arrived at or after that time.
    pub fn has_response(&self, pod: &str, since: Duration) -> bool {
        self.0.lock().unwrap().iter().any(|(at, sender)| sender == pod && *at >= since)
    }

    /// The sum of all gaps between two responses.
    pub fn downtime(&self) -> Duration {
        let responses = self.0.lock().unwrap();
        let gaps = responses.windows(2).map(|pair| pair[1].0.saturating_sub(pair[0].0));
        gaps.filter(|gap| *gap >= MIN_GAP).sum()
    }
}

#[derive(Default)]
pub struct Responses {
    /// The responses of any pod, at its own address.
    pub worker: ResponseLog,
    pub service: ResponseLog,
    is_stopped: AtomicBool,
}

impl Responses {
    /// Sends requests from this network namespace until the guard of [`Self::stop_on_drop`] is dropped.
    pub fn record(&self, workload: &Workload<'_>, network: &File) {
        scope(|scope| {
            scope.spawn(|| self.poll(network, workload.service_address, &self.service));
            let mut polled = HashSet::new();
            while !self.is_stopped.load(Ordering::Relaxed) {
                for address in workload.pod_addresses().into_iter().filter(|address| polled.insert(*address))
                {
                    scope.spawn(move || self.poll(network, address, &self.worker));
                }
                sleep(LIST_INTERVAL);
            }
        });
    }

    pub fn stop_on_drop(&self) -> StopOnDrop<'_> {
        StopOnDrop(&self.is_stopped)
    }

    fn poll(&self, network: &File, address: IpAddr, log: &ResponseLog) {
        // Only this thread moves.
        setns(network, CloneFlags::CLONE_NEWNET).unwrap();
        while !self.is_stopped.load(Ordering::Relaxed) {
            if let Some(pod) = request(address) {
                let mut responses = log.0.lock().unwrap();
                responses.push((boot_time(), pod));
            }
            sleep(POLL_INTERVAL);
        }
    }
}

/// Ends the recording, also if the test fails.
pub struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// The worker's page, which is the name of its pod.
fn request(address: IpAddr) -> Option<String> {
    let mut stream = TcpStream::connect_timeout(&(address, PORT).into(), RESPONSE_TIMEOUT).ok()?;
    stream.set_read_timeout(Some(RESPONSE_TIMEOUT)).ok()?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    let (head, page) = response.split_once("\r\n\r\n")?;
    head.contains(" 200 ").then(|| page.trim().to_owned())
}
