//! `quorate agent` and its clients, on real servers. No two clients believe that they hold a name, and terms
//! grow.

mod bursts;
mod cancelled;
mod faults;
mod holders;
mod last_release;
mod limited_campaigns;
mod locks;
mod min_hold;
mod operators;
mod requests;
mod short_holds;
mod socket;

use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use quorate_proto::Moment;
use quorate_testkit::candidate::{Agent, Launch, Voters, eventually};
use quorate_testkit::lease_client::{Client, Lease, Response};
use serde_json::{Value, json};
use tempfile::TempDir;

/// For tests that wait for a lease to end.
const SHORT_TTL: Duration = Duration::from_secs(3);
/// For all others: no lease lapses on a busy machine.
const TTL: Duration = Duration::from_secs(30);

/// An agent with a socket in a directory of its own.
struct Host {
    agent: Agent,
    client: Client,
    directory: TempDir,
}

/// A client that waits for a lease.
struct Waiter(JoinHandle<Response>, Client);

fn campaign() -> Value {
    json!({ "name": "orders" })
}

fn lock() -> Value {
    json!({ "name": "orders", "waitMs": 50_000 })
}

/// Takes the name as a Redlock client does.
pub fn set_foreign_lock(voters: &Voters, name: &str) {
    for server in &voters.servers {
        server.command(&["SET", &format!("quorate:{{{name}}}:lease"), "theirs", "PX", "600000"]).unwrap();
    }
}

fn socket_in(directory: &TempDir) -> PathBuf {
    directory.path().join("agent.sock")
}

fn on_socket(launch: Launch, socket: &Path) -> Launch {
    launch.flag("--socket", socket.to_str().unwrap())
}

impl Host {
    fn new(identity: &str, voters: &Voters, ttl: Duration) -> Self {
        Self::of(Launch::agent(identity, voters.urls(), ttl))
    }

    fn of(launch: Launch) -> Self {
        Self::at(launch, TempDir::new().unwrap())
    }

    fn at(launch: Launch, directory: TempDir) -> Self {
        let socket = socket_in(&directory);
        Self { agent: on_socket(launch, &socket).start(), client: Client::Socket(socket), directory }
    }

    fn waiting(&self) -> u64 {
        self.count("quorate_leases_waiting", "")
    }

    /// The sum of a family over both kinds, with these further labels.
    fn count(&self, family: &str, labels: &str) -> u64 {
        let of = |kind| self.agent.metric(&format!("{family}{{kind=\"{kind}\",{labels}}}"));
        (of("lock") + of("campaign")).to_string().parse().unwrap()
    }

    fn failures(&self, reason: &str) -> u64 {
        self.count("quorate_lease_failures_total", &format!("reason=\"{reason}\""))
    }

    /// Returns when the agent has the request.
    fn waiter(&self, lease_request: &Value) -> Waiter {
        let before = self.waiting();
        let pending = self.client.request(lease_request);
        let waiter = Waiter(thread::spawn(move || pending.response().unwrap()), self.client.clone());
        eventually("the request waits", || self.waiting() > before || waiter.0.is_finished());
        waiter
    }
}

impl Deref for Host {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl Waiter {
    fn response(self) -> Response {
        self.0.join().unwrap()
    }

    /// Checks that the waiter gets the name with a larger term, and not before the work of that term has
    /// `ended`.
    #[track_caller]
    fn assert_acquires_after(self, term: u64, ended: Moment) -> Option<Lease> {
        let client = self.1.clone();
        let granted = self.response();
        assert!(granted.body["term"].as_u64() > Some(term), "{}", granted.text);
        assert!(ended.is_before(granted.arrived), "{:?} too early", ended.leader_elapsed(granted.arrived));
        client.begin(granted)
    }
}
