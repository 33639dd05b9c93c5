//! A server that speaks as much of Redis as Quorate needs. A real one cannot run under virtual time.

mod keyspace;
mod resp;
mod scripts;
mod server;
pub mod standalone;
mod stored_history;

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fastrand::Rng;
use quorate_host::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc;

use self::keyspace::Keyspace;
use self::resp::{Bytes, Reply};
use self::scripts::Scripts;
use self::server::{Client, Server, VERSION, lower_case};
pub(crate) use self::stored_history::stored_history;
use crate::faults::RestartData;
use crate::time::{self, UNIX_TIME_AT_START};

pub(crate) struct Voter {
    server: Arc<Mutex<Server>>,
    pub(crate) scripts: Scripts,
    /// How often a script was called by its hash.
    pub(crate) script_calls: usize,
    /// What its disk has.
    saved: Keyspace,
    last_client: u64,
    /// The time since 1970.
    wall_clock: fn() -> Duration,
    /// The error of its wall clock.
    pub(crate) ahead_us: i64,
    /// The reply to each script, such as `LOADING …`.
    pub(crate) error: Option<&'static str>,
}

impl Voter {
    pub(crate) fn new(rng: &mut Rng) -> Self {
        let server = Arc::new(Mutex::new(Server::new(Keyspace::default(), rng)));
        let scripts = Scripts::new(Arc::clone(&server));
        let wall_clock = || UNIX_TIME_AT_START + time::now();
        Self {
            server,
            scripts,
            script_calls: 0,
            saved: Keyspace::default(),
            last_client: 0,
            wall_clock,
            ahead_us: 0,
            error: None,
        }
    }

    /// The caller resets its connections.
    pub(crate) fn restart(&mut self, data: RestartData, rng: &mut Rng) {
        let mut server = self.server.lock().unwrap();
        match data {
            RestartData::Kept => self.saved = server.keyspace.clone(),
            RestartData::Older => {}
            RestartData::Lost => self.saved = Keyspace::default(),
        }
        *server = Server::new(self.saved.clone(), rng);
        self.scripts.by_hash.clear();
    }

    /// Takes the data of `primary`, as a replica that is promoted now.
    pub(crate) fn copy_from(&mut self, primary: &Self) {
        let mut server = self.server.lock().unwrap();
        server.keyspace = primary.server.lock().unwrap().keyspace.clone();
        server.count_call("replicaof".to_owned());
    }

    pub(crate) fn save(&mut self) {
        self.saved = self.server.lock().unwrap().keyspace.clone();
    }

    pub(crate) fn flush_scripts(&mut self) {
        self.scripts.by_hash.clear();
        self.server.lock().unwrap().count_call("script|flush".to_owned());
    }

    pub(crate) fn command(&mut self, words: &[&str]) -> String {
        let words: Vec<Bytes> = words.iter().map(|word| word.as_bytes().to_vec()).collect();
        let mut bytes = Vec::new();
        self.run(0, &words)[0].encode(&mut bytes);
        String::from_utf8(bytes).unwrap()
    }

    /// The record of a name (protocol.md §3), without a trace in the server's statistics.
    pub(crate) fn record(&self, name: &str) -> Option<Bytes> {
        self.server.lock().unwrap().keyspace.field(b"quorate:memory", format!("={name}").as_bytes()).cloned()
    }

    /// The ballot in the name's lease key, and the time that the key had left at the last command.
    pub(crate) fn lease_key(&self, name: &str) -> Option<(String, Duration)> {
        let server = self.server.lock().unwrap();
        let (value, left_ms) =
            server.keyspace.expiring_text(format!("quorate:{{{name}}}:lease").as_bytes())?;
        let digits = str::from_utf8(value).ok()?.strip_prefix("quorate2:")?;
        Some((format!("quorate:{digits}"), Duration::from_millis(left_ms.try_into().ok()?)))
    }

    /// The keys that have not expired.
    pub(crate) fn keys(&mut self) -> Vec<String> {
        let reply = self.command(&["SCAN", "0", "COUNT", "1000000"]);
        // The lines before the keys are the reply's length, the cursor, and the number of keys.
        reply.lines().skip(4).filter(|line| !line.starts_with('$')).map(str::to_owned).collect()
    }

    /// What tells this memory from an earlier or a later one.
    pub(crate) fn instance(&self) -> Option<Bytes> {
        self.server.lock().unwrap().keyspace.field(b"quorate:memory", b":instance").cloned()
    }

    fn add_client(&mut self, output: mpsc::UnboundedSender<Reply>) -> u64 {
        self.last_client += 1;
        self.server
            .lock()
            .unwrap()
            .clients
            .insert(self.last_client, Client { output, channels: BTreeSet::new() });
        self.last_client
    }

    fn run(&mut self, client: u64, words: &[Bytes]) -> Vec<Reply> {
        let mut server = self.server.lock().unwrap();
        server.set_time(i64::try_from((self.wall_clock)().as_micros()).unwrap() + self.ahead_us);
        server.cached_scripts = self.scripts.by_hash.len();

        let outcome = match (lower_case(&words[0]).as_str(), &words[1..]) {
            ("hello", _) => {
                let facts = ["server", "redis", "version", VERSION, "mode", "standalone", "role", "master"];
                Ok(Reply::Map(facts.map(Reply::bulk).into()))
            }
            ("script", [verb, text]) if verb.eq_ignore_ascii_case(b"load") => {
                Ok(Reply::bulk(self.scripts.load(text)))
            }
            ("eval", [text, key_count, rest @ ..]) => {
                drop(server);
                let hash = self.scripts.load(text);
                self.scripts.evaluate(hash.as_bytes(), key_count, rest)
            }
            ("save", []) => {
                std::fs::write(standalone::SNAPSHOT, server.keyspace.snapshot()).unwrap();
                Ok(Reply::ok())
            }
            ("evalsha", [hash, key_count, rest @ ..]) => {
                drop(server);
                self.script_calls += 1;
                self.error.map_or_else(
                    || self.scripts.evaluate(hash, key_count, rest),
                    |error| Err(error.to_owned()),
                )
            }
            (verb @ ("subscribe" | "unsubscribe"), channels) => {
                let own = &mut server.clients.get_mut(&client).unwrap().channels;
                let change = |channel: &Bytes| {
                    if verb == "subscribe" {
                        own.insert(channel.clone());
                    } else {
                        own.remove(channel);
                    }
                    Reply::Push(vec![Reply::bulk(verb), Reply::bulk(channel), Reply::count(own.len())])
                };
                return channels.iter().map(change).collect();
            }
            _ => server.run(words),
        };

        vec![outcome.unwrap_or_else(Reply::Error)]
    }
}

/// Serves one connection until it ends.
pub(crate) async fn serve(
    voter: Arc<Mutex<Voter>>,
    mut stream: impl Stream,
    after_command: impl Fn() + Sync,
) {
    let (output, mut replies) = mpsc::unbounded_channel();
    let client = voter.lock().unwrap().add_client(output.clone());
    let mut input = Vec::with_capacity(1 << 16);

    let serving = async {
        loop {
            tokio::select! {
                biased;
                Some(reply) = replies.recv() => {
                    let mut bytes = Vec::new();
                    reply.encode(&mut bytes);
                    stream.write_all(&bytes).await?;
                }
                read = stream.read_buf(&mut input) => if read? == 0 { return io::Result::Ok(()) },
            }

            while let Some(words) = resp::take_command(&mut input) {
                for reply in voter.lock().unwrap().run(client, &words) {
                    output.send(reply).unwrap();
                }
                after_command();
            }
        }
    };

    // A reset ends it like a close.
    let _ = serving.await;
    voter.lock().unwrap().server.lock().unwrap().clients.remove(&client);
}
