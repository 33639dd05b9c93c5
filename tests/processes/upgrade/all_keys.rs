//! This version reads all that a release stores in each format: terms, pauses, history, changed voters and the
//! results of trials. The test does not need the releases' programs: `fixtures/` has what they wrote.
//!
//! The test that runs the last release writes its files, if they are missing.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use quorate_testkit::candidate::{Agent, Launch, Voters, eventually, memory_field, throughout};
use quorate_testkit::process::{quorate, stdout_of};
use quorate_testkit::sharded::{Hashing, ShardedEndpoint};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::dump::{Keys, dump, read_fixtures, restore, write_missing_fixture};
use super::harness::Program::{Current, Last};
use super::harness::{LONG_TTL, MEMORY_KEY, Program, TTL};
use super::stored::FAR_FUTURE_TERM;
use super::trials::{crashing, good, start_proven, start_until_readyz_contains};

const FORMATS: [&str; 6] = ["2", "2-data", "2-all", "2-sharded", "2-data-sharded", "2-all-sharded"];
const FORMATS_FOLDER: &str = "fixtures/formats";
const TRIALS_FOLDER: &str = "fixtures/trials";
const ELECTIONS: [&str; 2] = ["--election=orders", "--election=shard-0"];

/// The voter `a`, and the settings with which it stores a format. In format 2, `b` and `c` are added to it.
struct Site {
    voters: Voters,
    shards: Option<ShardedEndpoint>,
    trust: &'static str,
}

impl Site {
    fn new(format: &str) -> Self {
        let voters = Voters::new(if format == "2" { 3 } else { 1 });
        let shards = format
            .ends_with("sharded")
            .then(|| ShardedEndpoint::to(voters.servers[0].port(), Hashing::LastTag));
        let trust = ["data", "all"].into_iter().find(|trust| format.contains(trust)).unwrap_or("none");
        Self { voters, shards, trust }
    }

    fn urls(&self) -> Vec<(&'static str, String)> {
        self.shards.as_ref().map_or_else(|| self.voters.urls(), |shards| vec![("a", shards.url())])
    }

    fn launch(&self, program: Program, identity: &str, voter_count: usize) -> Launch {
        Launch::new(identity, self.urls().into_iter().take(voter_count), TTL)
            .flag("--allow-single-voter", "true")
            .flag("--trust-servers", self.trust)
            .with_program(program.path())
    }

    fn run(&self, program: Program, words: &[&str]) -> String {
        let mut command = Command::new(program.path());
        command.env_clear().args(quorate(words, self.urls()).get_args()).envs([
            ("QUORATE_ALLOW_SINGLE_VOTER", "true"),
            ("QUORATE_TRUST_SERVERS", self.trust),
            ("QUORATE_TIMING_VOTER_TIMEOUT", "2s"),
        ]);
        stdout_of(&mut command)
    }

    /// What the program's commands show of the pause and of the ended leaderships.
    fn shown(&self, program: Program) -> Value {
        let json = |words: [&str; 2]| -> Value {
            self.run(program, &[words[0], words[1], "--output=json"]).parse().unwrap()
        };
        let history = ELECTIONS.map(|election| {
            let first = json(["history", election])[0].clone();
            ["election", "identity", "term", "from", "to", "ended"].map(|field| first[field].clone())
        });
        let pause = json(["status", ELECTIONS[0]])["pause"].take();
        json!({"history": history, "pause": (["by", "reason", "since"].map(|field| &pause[field]))})
    }
}

#[derive(Deserialize, Serialize)]
struct FormatFixture {
    term: u64,
    /// What the release itself showed.
    shown: Value,
    voters: Vec<Keys>,
}

fn lead(launch: Launch) -> Agent {
    let agent = launch.start();
    eventually("it leads", || agent.leads());
    agent
}

impl FormatFixture {
    /// `orders` has been led and is paused, and a process leads a set for the second time.
    fn of_last_release(format: &str) -> Self {
        let site = Site::new(format);
        let count = site.urls().len();
        let first = &site.voters.servers[0];
        lead(site.launch(Last, "founder", 1).election("other")).terminate();
        first.command(&["HSET", MEMORY_KEY, ":floor", &FAR_FUTURE_TERM.to_string()]).unwrap();
        first.command(&["HSET", MEMORY_KEY, ":highest", &FAR_FUTURE_TERM.to_string()]).unwrap();
        if count > 1 {
            site.run(Last, &["change-voters", "--yes", &format!("--former-voter=a={}", first.url())]);
        }

        let set = || {
            let set = site.launch(Last, "set", count).election("shard-{0..1}").start();
            eventually("it leads its set", || set.code("/leaderz?election=shard-0") == 200);
            set
        };
        set().terminate();
        let _set = set();
        let leader = lead(site.launch(Last, "leader", count));
        let term = leader.term().unwrap();
        site.run(Last, &["pause", ELECTIONS[0], "--for=1h", "--reason=backup"]);
        eventually("the history has both ends", || {
            let history = site.shown(Last)["history"].take();
            history[0][5] == "pause" && history[1][5] == "shutdown"
        });

        assert_eq!(memory_field(first, ":format"), format);
        Self { term, shown: site.shown(Last), voters: site.voters.servers.iter().map(dump).collect() }
    }

    fn assert_opens(&self, format: &str) {
        let site = Site::new(format);
        site.voters.servers.iter().zip(&self.voters).for_each(|(server, keys)| restore(server, keys));
        assert!(self.term > FAR_FUTURE_TERM && !self.shown.to_string().contains("null"), "{}", self.shown);
        assert_eq!(site.shown(Current), self.shown, "{format}");

        let count = self.voters.len();
        let successor = site.launch(Current, "successor", count).start();
        eventually("it takes part", || successor.code("/readyz?role=any") == 200);
        throughout(Duration::from_millis(500), || assert!(!successor.leads(), "{format}"));
        site.run(Current, &["resume", ELECTIONS[0]]);
        eventually("it leads in a later term", || successor.term() > Some(self.term));
        assert_eq!(site.shown(Current)["history"], self.shown["history"], "{format}");

        if count > 1 {
            site.launch(Current, "with the former list", 1).start().wait_for_log("inert");
        }
    }
}

/// Waits for all formats at the same time.
fn for_each_format<T: Send>(work: impl Fn(&str) -> T + Sync) -> BTreeMap<String, T> {
    std::thread::scope(|scope| {
        let threads = FORMATS.map(|format| (format, scope.spawn(|| work(format))));
        threads.into_iter().map(|(format, thread)| (format.to_owned(), thread.join().unwrap())).collect()
    })
}

#[test]
fn stored_fixtures_of_each_format_open() {
    for fixtures in read_fixtures::<BTreeMap<String, FormatFixture>>(FORMATS_FOLDER) {
        for_each_format(|format| fixtures[format].assert_opens(format));
    }
}

#[test]
#[ignore = "tier 2"]
fn fresh_fixtures_of_each_format_open() {
    if Last.built().is_none() {
        return;
    }
    let fixtures = for_each_format(FormatFixture::of_last_release);
    for_each_format(|format| fixtures[format].assert_opens(format));
    write_missing_fixture(FORMATS_FOLDER, &fixtures);
}

/// A revision has failed its trial, and the proven one leads again.
#[derive(Deserialize, Serialize)]
struct TrialFixture {
    voters: Vec<Keys>,
    /// The files in the broken pod's `--state-dir`.
    files: BTreeMap<String, String>,
}

impl TrialFixture {
    fn of_release(program: &Path) -> Self {
        let voters = Voters::warmed_up(3, LONG_TTL);
        let volume = tempfile::tempdir().unwrap();
        let proven = start_proven(good(&voters, "old").with_program(program));
        let _broken = crashing(&voters, "broken", volume.path()).with_program(program).start();
        let has_failed = || proven.leads() && proven.status()["candidates"].to_string().contains("failed");
        eventually("the proven revision leads again", has_failed);

        let files = fs::read_dir(&volume).unwrap().map(|file| file.unwrap().path());
        let files = files
            .filter(|file| file.extension() == Some("json".as_ref()))
            .map(|file| (file.file_name().unwrap().display().to_string(), fs::read_to_string(file).unwrap()));
        Self { voters: voters.servers.iter().map(dump).collect(), files: files.collect() }
    }

    fn assert_opens(&self) {
        let voters = Voters::new(3);
        voters.servers.iter().zip(&self.voters).for_each(|(server, keys)| restore(server, keys));
        let volume = tempfile::tempdir().unwrap();
        start_until_readyz_contains(crashing(&voters, "broken", volume.path()), "has failed");

        // Here only the files know of the trial, and the priority prevents another.
        let elsewhere = Voters::warmed_up(3, LONG_TTL);
        let volume = tempfile::tempdir().unwrap();
        self.files.iter().for_each(|(name, text)| fs::write(volume.path().join(name), text).unwrap());
        let _leader = start_proven(good(&elsewhere, "leader").environment("QUORATE_PRIORITY", "1"));
        start_until_readyz_contains(crashing(&elsewhere, "broken", volume.path()), "has failed");
    }
}

#[test]
fn stored_fixtures_of_failed_trial_open() {
    read_fixtures::<TrialFixture>(TRIALS_FOLDER).for_each(|fixture| fixture.assert_opens());
}

#[test]
#[ignore = "tier 2"]
fn fresh_fixture_of_failed_trial_opens() {
    let Some(program) = Last.built() else { return };
    let fixture = TrialFixture::of_release(program);
    fixture.assert_opens();
    write_missing_fixture(TRIALS_FOLDER, &fixture);
}
