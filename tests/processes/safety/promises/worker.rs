//! Workers that record their actions, on `CLOCK_BOOTTIME`.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_testkit::candidate::{Agent, body, boot_time, send_request};
use serde_json::Value;

use super::handover::SHORT_PROMISE;

const STEP_INTERVAL: Duration = Duration::from_millis(20);

/// How a worker learns that it may act.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Gate {
    /// This path returns 200.
    Status(&'static str),
    /// `GET /` names the worker's own candidate.
    OwnName,
    StatusFile,
}

/// A thread that works until this is dropped.
pub struct Worker {
    actions: Arc<Mutex<Vec<Range<Duration>>>>,
}

impl Gate {
    fn is_open(self, identity: &str, address: SocketAddr, status_file: &Path) -> bool {
        match self {
            Self::Status(path) => send_request(address, path).is_ok_and(|(code, _)| code == 200),
            Self::OwnName => {
                send_request(address, "/").is_ok_and(|(_, text)| body(&text)["name"] == identity)
            }
            Self::StatusFile => std::fs::read_to_string(status_file).is_ok_and(|text| {
                let status: Value = serde_json::from_str(&text).unwrap();
                status["role"] == "leader"
                    && boot_time() < Duration::from_nanos(status["bootDeadlineNs"].as_u64().unwrap())
            }),
        }
    }
}

impl Worker {
    /// Repeats `step`, which returns the time of the action that it has begun.
    pub fn start(mut step: impl FnMut() -> Option<Range<Duration>> + Send + 'static) -> Self {
        let actions = Arc::new(Mutex::new(Vec::new()));
        let recorded = Arc::downgrade(&actions);
        std::thread::spawn(move || {
            while let Some(recorded) = recorded.upgrade() {
                let action = step();
                recorded.lock().unwrap().extend(action);
                std::thread::sleep(STEP_INTERVAL);
            }
        });
        Self { actions }
    }

    /// The worst case of a worker: it begins an action at every yes, and uses all the promised time.
    pub fn gated(gate: Gate, agent: &Agent, status_file: &Path) -> Self {
        let identity = agent.identity.clone();
        let address = agent.address;
        let status_file = status_file.to_owned();
        Self::start(move || {
            let asked_at = boot_time();
            gate.is_open(&identity, address, &status_file).then(|| boot_time()..asked_at + SHORT_PROMISE)
        })
    }

    pub fn first_action_began(&self) -> Option<Duration> {
        self.actions.lock().unwrap().first().map(|action| action.start)
    }

    pub fn last_action_ends(&self) -> Option<Duration> {
        self.actions.lock().unwrap().last().map(|action| action.end)
    }
}
