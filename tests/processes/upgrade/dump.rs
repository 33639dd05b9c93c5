//! A server's keys in a form that another server can take at any later time, and the files that keep them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use quorate_host::clock;
use quorate_local_redis::LocalServer;
use quorate_testkit::candidate::memory_field;
use quorate_testkit::last_release;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::harness::TTL;

/// The fields of `INFO` by which records know their server. In a dump, `$NAME` stands for the value.
const SERVER_IDS: [&str; 2] = ["run_id", "master_replid"];

pub type Keys = BTreeMap<String, Stored>;

/// The value of a key. In a dump, each note has the milliseconds that it has left, in place of its end.
#[derive(Deserialize, Serialize)]
#[serde(untagged)]
pub enum Stored {
    Text(String),
    Hash(BTreeMap<String, String>),
}

/// The placeholder and the value of each.
fn ids(server: &LocalServer) -> Vec<(String, String)> {
    let info = server.command(&["INFO"]).unwrap();
    let fields =
        info.lines().filter_map(|line| line.split_once(':')).filter(|(name, _)| SERVER_IDS.contains(name));
    fields.map(|(name, value)| (format!("${name}"), value.to_owned())).collect()
}

fn now_ms() -> i64 {
    (clock::now().wall_us / 1000).cast_signed()
}

/// Moves the end of each note, if the text is a list of notes.
fn shift_ends(text: String, ms: i64) -> String {
    let Ok(notes) = serde_json::from_str::<Vec<(String, String, i64)>>(&text) else { return text };
    let notes: Vec<_> = notes.into_iter().map(|(name, text, end)| (name, text, end + ms)).collect();
    serde_json::to_string(&notes).unwrap()
}

pub fn dump(server: &LocalServer) -> Keys {
    let mut ids = ids(server);
    // Marks of this machine's clock would prove here, and nowhere else, that the lease has long ended.
    if let Some((clock, _)) = memory_field(server, ":marks").trim().split_once(',') {
        ids.push(("1".repeat(clock.len()), clock.to_owned()));
    }
    let portable = |value: &str| {
        let value =
            ids.iter().fold(value.to_owned(), |value, (placeholder, id)| value.replace(id, placeholder));
        shift_ends(value, -now_ms())
    };
    let read = |key: &str| match server.command(&["TYPE", key]).unwrap().as_str() {
        "string" => Stored::Text(portable(&server.command(&["GET", key]).unwrap())),
        "hash" => {
            let text = server.command(&["HGETALL", key]).unwrap();
            let lines: Vec<&str> = text.split('\n').collect();
            Stored::Hash(
                lines.as_chunks::<2>().0.iter().map(|pair| (pair[0].to_owned(), portable(pair[1]))).collect(),
            )
        }
        "none" => Stored::Text(String::new()),
        other => panic!("{key} is a {other}"),
    };
    let keys = server.command(&["KEYS", "*"]).unwrap();
    // A key may expire while it is read.
    let exists = |(key, _): &(String, Stored)| server.command(&["EXISTS", key]).unwrap() == "1";
    keys.lines().map(|key| (key.to_owned(), read(key))).filter(exists).collect()
}

pub fn restore(server: &LocalServer, keys: &Keys) {
    let ids = ids(server);
    let local = |value: &String| {
        let value = ids.iter().fold(value.clone(), |value, (placeholder, id)| value.replace(placeholder, id));
        shift_ends(value, now_ms())
    };
    for (key, stored) in keys {
        match stored {
            Stored::Text(text) => drop(server.command(&["SET", key, &local(text)]).unwrap()),
            Stored::Hash(fields) => {
                for (name, value) in fields {
                    server.command(&["HSET", key, name, &local(value)]).unwrap();
                }
            }
        }
        if key.ends_with(":lease") {
            server.command(&["PEXPIRE", key, &TTL.as_millis().to_string()]).unwrap();
        }
    }
}

fn path(folder: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/processes/upgrade").join(folder)
}

/// The files of a folder, each of which one release has written.
pub fn read_fixtures<T: DeserializeOwned>(folder: &str) -> impl Iterator<Item = T> {
    let entries = fs::read_dir(path(folder)).unwrap().map(|entry| entry.unwrap().path());
    let files: Vec<PathBuf> = entries.filter(|entry| entry.is_file()).collect();
    assert!(
        files.contains(&path(folder).join(format!("{}.json", last_release()))),
        "run `make test-slow TESTS=upgrade::`"
    );
    files.into_iter().map(|file| {
        println!("{}", file.display());
        serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
    })
}

pub fn write_missing_fixture(folder: &str, fixture: &impl Serialize) {
    let file = path(folder).join(format!("{}.json", last_release()));
    if !file.exists() {
        fs::create_dir_all(path(folder)).unwrap();
        fs::write(file, serde_json::to_string_pretty(fixture).unwrap() + "\n").unwrap();
    }
}
