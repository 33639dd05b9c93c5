//! One life of a server's process: all that a script can reach.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use fastrand::Rng;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use super::keyspace::Keyspace;
use super::resp::{Bytes, Outcome, Reply};
use crate::time;

pub(super) const VERSION: &str = "7.0.15";
const WRITES: [&str; 7] = ["set", "del", "unlink", "hset", "hdel", "persist", "pexpire"];

#[derive(Clone)]
pub(super) struct Server {
    pub(super) keyspace: Keyspace,
    pub(super) clients: BTreeMap<u64, Client>,
    pub(super) cached_scripts: usize,
    wall_us: i64,
    run_id: String,
    replication_id: String,
    started: Duration,
    calls: BTreeMap<String, u64>,
}

#[derive(Clone)]
pub(super) struct Client {
    pub(super) output: UnboundedSender<Reply>,
    pub(super) channels: BTreeSet<Bytes>,
}

impl Server {
    pub(super) fn new(keyspace: Keyspace, rng: &mut Rng) -> Self {
        let mut id = || (0..40).map(|_| rng.digit(16)).collect();
        Self {
            keyspace,
            clients: BTreeMap::new(),
            cached_scripts: 0,
            wall_us: 0,
            run_id: id(),
            replication_id: id(),
            started: time::now(),
            calls: BTreeMap::new(),
        }
    }

    /// A copy, whose messages nobody gets.
    pub(super) fn without_messages(&self) -> Self {
        let mut copy = self.clone();
        copy.clients.values_mut().for_each(|client| client.output = unbounded_channel().0);
        copy
    }

    pub(super) fn set_time(&mut self, wall_us: i64) {
        self.wall_us = wall_us;
        self.keyspace.set_time(wall_us / 1000);
    }

    /// For `INFO commandstats`.
    pub(super) fn count_call(&mut self, name: String) {
        *self.calls.entry(name).or_default() += 1;
    }

    pub(super) fn run(&mut self, words: &[Bytes]) -> Outcome {
        let name = lower_case(&words[0]);
        let outcome = match (name.as_str(), &words[1..]) {
            ("ping", []) => Ok(Reply::Status("PONG".to_owned())),
            ("time", []) => {
                let parts = [self.wall_us / 1_000_000, self.wall_us % 1_000_000];
                Ok(Reply::Array(parts.map(|part| Reply::bulk(part.to_string())).into()))
            }
            ("info", [section]) => Ok(Reply::bulk(self.info(&lower_case(section)))),
            ("info", []) => Ok(Reply::bulk(self.info("server") + &self.info("replication"))),
            ("publish", [channel, text]) => {
                let message =
                    Reply::Push(vec![Reply::bulk("message"), Reply::bulk(channel), Reply::bulk(text)]);
                // The clients of a copy get nothing, but count.
                self.listeners(channel).for_each(|client| drop(client.output.send(message.clone())));
                Ok(Reply::count(self.listeners(channel).count()))
            }
            ("pubsub", [verb, channels @ ..]) if verb.eq_ignore_ascii_case(b"numsub") => {
                let row = |channel| [Reply::bulk(channel), Reply::count(self.listeners(channel).count())];
                Ok(Reply::Array(channels.iter().flat_map(row).collect()))
            }
            (name, arguments) => self.keyspace.run(name, arguments),
        };

        self.count_call(name);
        outcome
    }

    fn listeners(&self, channel: &Bytes) -> impl Iterator<Item = &Client> {
        self.clients.values().filter(move |client| client.channels.contains(channel))
    }

    fn info(&self, section: &str) -> String {
        let Self { run_id, replication_id, cached_scripts, .. } = self;
        let fields = match section {
            "server" => {
                let uptime = time::now().saturating_sub(self.started).as_secs();
                format!("redis_version:{VERSION}\r\nrun_id:{run_id}\r\nuptime_in_seconds:{uptime}\r\n")
            }
            "replication" => {
                format!(
                    "role:master\r\nconnected_slaves:0\r\nmaster_replid:{replication_id}\r\nsecond_repl_offset:-1\r\n"
                )
            }
            "memory" => format!(
                "maxmemory:0\r\nmaxmemory_policy:noeviction\r\nnumber_of_cached_scripts:{cached_scripts}\r\n"
            ),
            "keyspace" => String::new(),
            "stats" => "evicted_keys:0\r\n".to_owned(),
            "persistence" => {
                let changes: u64 = WRITES.iter().filter_map(|&name| self.calls.get(name)).sum();
                format!("rdb_changes_since_last_save:{changes}\r\n")
            }
            "commandstats" => self.calls.iter().fold(String::new(), |mut text, (name, calls)| {
                write!(text, "cmdstat_{name}:calls={calls},usec=0\r\n").unwrap();
                text
            }),
            _ => panic!("the simulated voter does not know INFO {section}"),
        };

        format!("# {section}\r\n{fields}")
    }
}

pub(super) fn lower_case(word: &[u8]) -> String {
    String::from_utf8(word.to_ascii_lowercase()).unwrap()
}
