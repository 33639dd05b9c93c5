//! Polls candidates from the nodes themselves, which needs neither the API server nor the network between nodes.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread::{JoinHandle, spawn};

use super::kubernetes::{TestNamespace, name};
use super::local_cluster::LocalCluster;

/// A candidate's claim to lead, true at some time between both instants (`CLOCK_BOOTTIME`, nanoseconds).
#[derive(Debug, Clone)]
pub struct LeaderSample {
    pub requested_at: u64,
    pub responded_at: u64,
    pub pod: String,
    pub term: u64,
}

/// The period in which a candidate was seen to lead. The real leadership may be longer.
#[derive(Debug)]
pub struct Leadership {
    pub pod: String,
    pub first_response_at: u64,
    pub last_request_at: u64,
}

impl Leadership {
    fn of(sample: &LeaderSample) -> Self {
        Self {
            pod: sample.pod.clone(),
            first_response_at: sample.responded_at,
            last_request_at: sample.requested_at,
        }
    }
}

/// One poller on each node, for the candidates that exist now.
pub struct NodePollers {
    pollers: Vec<(Child, JoinHandle<()>)>,
    samples: Arc<Mutex<Vec<LeaderSample>>>,
}

impl NodePollers {
    pub fn of(local_cluster: &LocalCluster, namespace: &TestNamespace, selector: &str) -> Self {
        let samples = Arc::default();
        let pollers = ["1", "2"].into_iter().map(|node| {
            let mut here = namespace.pods(selector);
            here.retain(|pod| pod["spec"]["nodeName"] == format!("node-{node}").as_str());
            let pair = |pod| format!("{}={}", name(pod), pod["status"]["podIP"].as_str().unwrap());
            let mut words =
                ["on", node, "python3", "-c", include_str!("onlooker.py")].map(str::to_owned).to_vec();
            words.extend(here.iter().map(pair));
            spawn_poller(
                local_cluster.script(&words.iter().map(String::as_str).collect::<Vec<_>>()),
                Arc::clone(&samples),
            )
        });
        Self { pollers: pollers.collect(), samples }
    }

    /// The sample of the newest leader.
    pub fn newest(&self) -> Option<LeaderSample> {
        self.samples.lock().unwrap().iter().max_by_key(|sample| sample.term).cloned()
    }

    /// Stops polling, and returns the leaderships by term. Asserts that no older term was seen after a newer one.
    pub fn end(mut self) -> Vec<Leadership> {
        self.stop();
        let samples = std::mem::take(&mut *self.samples.lock().unwrap());
        let mut terms: BTreeMap<u64, Leadership> = BTreeMap::new();
        for sample in &samples {
            let entry = terms.entry(sample.term).or_insert_with(|| Leadership::of(sample));
            entry.first_response_at = entry.first_response_at.min(sample.responded_at);
            entry.last_request_at = entry.last_request_at.max(sample.requested_at);
        }
        let leaders: Vec<_> = terms.into_values().collect();
        for pair in leaders.windows(2) {
            assert!(pair[0].last_request_at < pair[1].first_response_at, "two leaders: {leaders:?}");
        }
        leaders
    }

    fn stop(&mut self) {
        for (mut child, reader) in self.pollers.drain(..) {
            drop(child.stdin.take());
            let _ = child.wait();
            let _ = reader.join();
        }
    }
}

impl Drop for NodePollers {
    fn drop(&mut self) {
        self.stop();
    }
}

fn spawn_poller(mut command: Command, samples: Arc<Mutex<Vec<LeaderSample>>>) -> (Child, JoinHandle<()>) {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let reader = spawn(move || {
        for line in lines.map_while(Result::ok) {
            samples.lock().unwrap().extend(parse_sample(&line));
        }
    });
    (child, reader)
}

fn parse_sample(line: &str) -> Option<LeaderSample> {
    let words: Vec<_> = line.split(' ').collect();
    let [requested_at, responded_at, pod, term] = words[..] else { return None };
    let number = |text: &str| text.parse().ok();
    Some(LeaderSample {
        requested_at: number(requested_at)?,
        responded_at: number(responded_at)?,
        pod: pod.to_owned(),
        term: number(term)?,
    })
}
