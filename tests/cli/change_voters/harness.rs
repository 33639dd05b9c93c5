//! Servers that are named by letters, and configurations with lists of them, such as `"abc"`.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::sync::mpsc::Receiver;
use std::time::Duration;

use quorate_local_redis::{LocalServer, RestartData};
use quorate_testkit::candidate::{Launch, VOTER_NAMES, Voters, memory_field, voter_timeout};
use quorate_testkit::process::{Process, quorate};
use quorate_testkit::{TEST_TIMEOUT, Version};

pub const TTL: Duration = Duration::from_secs(1);
pub const MEMORY: &str = "quorate:memory";
const CHANGE: [&str; 2] = ["change-voters", "--timeout=1m"];

pub struct Servers {
    all: BTreeMap<&'static str, LocalServer>,
    ttl: Duration,
}

#[derive(Clone)]
pub struct VoterListsFixture {
    former: Vec<(String, String)>,
    present: Vec<(String, String)>,
    ttl: Duration,
}

pub struct RunningChange {
    process: Process,
    lines: Receiver<String>,
}

pub fn assert_contains_all(printed: &str, all: &[&str]) {
    for part in all {
        assert!(printed.contains(part), "no {part:?} in:\n{printed}");
    }
}

fn names(list: &str) -> impl Iterator<Item = &str> {
    list.matches(char::is_alphabetic)
}

impl Servers {
    /// The `former` voters, which begin at `a`, are in use. The others are empty, and of all versions.
    pub fn new(former: &str, others: &str, ttl: Duration) -> Self {
        let mut all: BTreeMap<_, _> =
            VOTER_NAMES.into_iter().zip(Voters::warmed_up(former.len(), ttl).servers).collect();
        let versions = [Version::Valkey81, Version::Redis62, Version::Redis70].into_iter().cycle();
        for (name, version) in VOTER_NAMES.into_iter().filter(|name| others.contains(name)).zip(versions) {
            all.entry(name).or_insert_with(|| version.start());
        }
        Self { all, ttl }
    }

    pub fn get(&self, name: &str) -> &LocalServer {
        &self.all[name]
    }

    pub fn kill_servers(&mut self, list: &str) {
        for name in names(list) {
            self.all.get_mut(name).unwrap().kill();
        }
    }

    pub fn restart(&mut self, name: &str, data: RestartData) {
        self.all.get_mut(name).unwrap().restart(data).unwrap();
    }

    pub fn restart_empty(&mut self, list: &str) {
        for name in names(list) {
            self.all.get_mut(name).unwrap().restart(RestartData::Empty).unwrap();
        }
    }

    pub fn lists(&self, former: &str, present: &str) -> VoterListsFixture {
        let urls = |list| names(list).map(|name| (name.to_owned(), self.get(name).url())).collect();
        VoterListsFixture { former: urls(former), present: urls(present), ttl: self.ttl }
    }

    /// The values of `:voters`.
    pub fn stored_lists(&self, list: &str) -> Vec<String> {
        names(list).map(|name| memory_field(self.get(name), ":voters")).collect()
    }

    /// How many writes each server has had.
    pub fn writes(&self) -> Vec<String> {
        let writes = |server: &LocalServer| {
            let info = server.command(&["INFO", "persistence"]).unwrap();
            info.lines().find(|line| line.starts_with("rdb_changes_since_last_save")).unwrap().to_owned()
        };
        self.all.values().map(writes).collect()
    }
}

impl VoterListsFixture {
    pub fn with_url(self, name: &str, url: &str) -> Self {
        self.with_urls(|voter, own| if voter == name { url } else { own }.to_owned())
    }

    pub fn with_urls(mut self, url: impl Fn(&str, &str) -> String) -> Self {
        self.former.iter_mut().chain(&mut self.present).for_each(|(name, own)| *own = url(name, own));
        self
    }

    pub fn with_ttl(self, ttl: Duration) -> Self {
        Self { ttl, ..self }
    }

    /// For a command that waits for no ttl, and gives up at the first voter timeout.
    pub fn with_long_timeouts(self) -> Self {
        self.with_ttl(40 * TTL)
    }

    pub fn candidate(&self, identity: &str) -> Launch {
        self.with_former(Launch::new(identity, self.present.clone(), self.ttl))
    }

    pub fn agent(&self, identity: &str) -> Launch {
        self.with_former(Launch::agent(identity, self.present.clone(), self.ttl))
    }

    fn with_former(&self, launch: Launch) -> Launch {
        self.former
            .iter()
            .fold(launch, |launch, (name, url)| launch.flag("--former-voter", &format!("{name}={url}")))
    }

    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = quorate(words, self.present.clone());
        command.args(self.former.iter().map(|(name, url)| format!("--former-voter={name}={url}")));
        command.arg(format!("--ttl={}ms", self.ttl.as_millis()));
        command.env("QUORATE_TIMING_VOTER_TIMEOUT", format!("{}ms", voter_timeout(self.ttl).as_millis()));
        command
    }

    /// The exit code of any command, and all that it printed.
    pub fn output(&self, words: &[&str]) -> (Option<i32>, String) {
        let output = self.command(words).output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    pub fn succeeds(&self, words: &[&str]) -> String {
        let (code, printed) = self.output(words);
        assert_eq!(code, Some(0), "{printed}");
        printed
    }

    /// Runs `change-voters` with just these options.
    pub fn run(&self, options: &[&str]) -> (Option<i32>, String) {
        self.output(&[&CHANGE[..1], options].concat())
    }

    /// Changes the voters, which must succeed.
    pub fn change_voters(&self, options: &[&str]) -> String {
        self.succeeds(&[&CHANGE[..], &["--yes"], options].concat())
    }

    pub fn start(&self, options: &[&str]) -> RunningChange {
        let mut command = self.command(&[&CHANGE[..], &["--yes"], options].concat());
        let mut process = Process(command.stdout(Stdio::piped()).spawn().unwrap());
        RunningChange { lines: process.lines(), process }
    }
}

impl RunningChange {
    /// Waits for a line with this text.
    pub fn wait_for_line(&mut self, text: &str) {
        let mut printed = Vec::new();
        while !printed.last().is_some_and(|line: &String| line.contains(text)) {
            let line = self.lines.recv_timeout(2 * TEST_TIMEOUT);
            printed.push(line.unwrap_or_else(|_| panic!("no {text:?} after {printed:#?}")));
        }
    }

    pub fn kill_after_line(mut self, text: &str) {
        self.wait_for_line(text);
    }

    pub fn code(mut self) -> Option<i32> {
        self.process.wait().unwrap().code()
    }
}
