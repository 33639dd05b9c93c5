//! Strings and hashes that expire, and the commands on them that Quorate uses.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use regex::bytes::Regex;

use super::resp::{Bytes, Outcome, Reply, number};

const WRONG_TYPE: &str = "WRONGTYPE Operation against a key holding the wrong kind of value";

type Hash = BTreeMap<Bytes, Bytes>;

#[derive(Clone, PartialEq, Default)]
pub(super) struct Keyspace {
    entries: BTreeMap<Bytes, Entry>,
    /// By the server's wall clock.
    now_ms: i64,
}

#[derive(Clone, PartialEq)]
struct Entry {
    value: Value,
    expires_ms: Option<i64>,
}

#[derive(Clone, PartialEq)]
enum Value {
    Text(Bytes),
    Hash(Hash),
}

impl Keyspace {
    /// Called before each command of a client: no key expires while a script runs.
    pub(super) fn set_time(&mut self, now_ms: i64) {
        self.now_ms = now_ms;
        self.entries.retain(|_, entry| entry.expires_ms.is_none_or(|expires| expires >= now_ms));
    }

    /// Reads a field of a hash.
    pub(super) fn field(&self, key: &[u8], field: &[u8]) -> Option<&Bytes> {
        let Value::Hash(hash) = &self.entries.get(key)?.value else { return None };
        hash.get(field)
    }

    /// The texts of the keys with this prefix, and of the fields of such hashes.
    pub(super) fn texts_below(&self, prefix: &[u8]) -> Vec<&Bytes> {
        let entries = self.entries.iter().filter(|(key, _)| key.starts_with(prefix));
        let texts = entries.flat_map(|(_, entry)| match &entry.value {
            Value::Text(text) => vec![text],
            Value::Hash(hash) => hash.values().collect(),
        });
        texts.collect()
    }

    /// The text of a key that expires, and the ms that it had left at the last command.
    pub(super) fn expiring_text(&self, key: &[u8]) -> Option<(&Bytes, i64)> {
        let Entry { value: Value::Text(text), expires_ms } = self.entries.get(key)? else { return None };
        Some((text, (*expires_ms)? - self.now_ms))
    }

    /// Panics at a command that it does not know.
    pub(super) fn run(&mut self, name: &str, arguments: &[Bytes]) -> Outcome {
        Ok(match (name, arguments) {
            ("get", [key]) => match self.entries.get(key).map(|entry| &entry.value) {
                Some(Value::Text(text)) => Reply::bulk(text),
                Some(Value::Hash(_)) => return Err(WRONG_TYPE.to_owned()),
                None => Reply::Nil,
            },
            ("set", [key, text, options @ ..]) => self.set(key, text, options)?,
            ("del" | "unlink", keys) => {
                Reply::count(keys.iter().filter_map(|key| self.entries.remove(key)).count())
            }
            ("pttl", [key]) => {
                let left = |entry: &Entry| entry.expires_ms.map_or(-1, |expires| expires - self.now_ms);
                Reply::Integer(self.entries.get(key).map_or(-2, left))
            }
            ("pexpire", [key, ms]) => {
                let expires_ms = Some(self.now_ms + number::<i64>(ms)?);
                Reply::Integer(
                    self.entries.get_mut(key).map(|entry| entry.expires_ms = expires_ms).is_some().into(),
                )
            }
            ("persist", [key]) => Reply::Integer(
                self.entries.get_mut(key).and_then(|entry| entry.expires_ms.take()).is_some().into(),
            ),
            ("hmget", [key, fields @ ..]) => self.with_hash(key, |hash| {
                Reply::Array(
                    fields.iter().map(|field| hash.get(field).map_or(Reply::Nil, Reply::bulk)).collect(),
                )
            })?,
            ("hset", [key, pairs @ ..]) if pairs.len() % 2 == 0 => self.with_hash(key, |hash| {
                let before = hash.len();
                hash.extend(pairs.chunks(2).map(|pair| (pair[0].clone(), pair[1].clone())));
                Reply::count(hash.len() - before)
            })?,
            ("hset", _) => return Err("ERR wrong number of arguments for 'hset' command".to_owned()),
            ("hdel", [key, fields @ ..]) => self.with_hash(key, |hash| {
                Reply::count(fields.iter().filter_map(|field| hash.remove(field)).count())
            })?,
            ("hscan", [key, cursor, options @ ..]) => self.with_hash(key, |hash| {
                page(hash.iter().map(|(field, value)| vec![field, value]), cursor, options)
            })??,
            ("scan", [cursor, options @ ..]) => {
                page(self.entries.keys().map(|key| vec![key]), cursor, options)?
            }
            _ => self.run_for_tests(name, arguments)?,
        })
    }

    /// The commands with which tests/voter prepares and inspects a server.
    fn run_for_tests(&mut self, name: &str, arguments: &[Bytes]) -> Outcome {
        Ok(match (name, arguments) {
            ("dbsize", []) => Reply::count(self.entries.len()),
            ("exists", [key]) => Reply::Integer(self.entries.contains_key(key).into()),
            ("dump", [key]) => {
                self.entries.get(key).map_or(Reply::Nil, |entry| Reply::bulk(entry.write(key)))
            }
            ("strlen", [key]) => match self.entries.get(key).map(|entry| &entry.value) {
                Some(Value::Text(text)) => Reply::count(text.len()),
                Some(Value::Hash(_)) => return Err(WRONG_TYPE.to_owned()),
                None => Reply::count(0),
            },
            ("hget", [key, field]) => {
                self.with_hash(key, |hash| hash.get(field).map_or(Reply::Nil, Reply::bulk))?
            }
            ("hkeys", [key]) => {
                self.with_hash(key, |hash| Reply::Array(hash.keys().map(Reply::bulk).collect()))?
            }
            ("hgetall", [key]) => self.with_hash(key, |hash| {
                Reply::Array(hash.iter().flat_map(<[_; 2]>::from).map(Reply::bulk).collect())
            })?,
            ("flushall", []) => {
                self.entries.clear();
                Reply::ok()
            }
            _ => panic!("the simulated voter does not know {name} with {} arguments", arguments.len()),
        })
    }

    /// The commands that restore it in a keyspace whose time is 0.
    pub(super) fn snapshot(&self) -> Bytes {
        let mut commands = Vec::new();
        for (key, entry) in &self.entries {
            commands.extend(entry.write(key));
            if let Some(ms) = entry.expires_ms {
                let words = [Reply::bulk("pexpire"), Reply::bulk(key), Reply::bulk(ms.to_string())];
                Reply::Array(words.into()).encode(&mut commands);
            }
        }
        commands
    }

    fn set(&mut self, key: &Bytes, text: &Bytes, options: &[Bytes]) -> Outcome {
        let has = |flag: &str| options.iter().any(|word| word.eq_ignore_ascii_case(flag.as_bytes()));
        let before = self.entries.get(key);
        if has("nx") && has("xx") {
            return Err("ERR syntax error".to_owned());
        }
        if has(if before.is_some() { "nx" } else { "xx" }) {
            return Ok(Reply::Nil);
        }
        let expires_ms = match option(options, "px").map(number::<i64>).transpose()? {
            Some(..=0) => return Err("ERR invalid expire time in 'set' command".to_owned()),
            Some(ms) => Some(self.now_ms + ms),
            None => before.filter(|_| has("keepttl")).and_then(|entry| entry.expires_ms),
        };
        self.entries.insert(key.clone(), Entry { value: Value::Text(text.clone()), expires_ms });
        Ok(Reply::ok())
    }

    /// An absent hash is an empty one, and an empty one is removed.
    fn with_hash<T>(&mut self, key: &Bytes, act: impl FnOnce(&mut Hash) -> T) -> Outcome<T> {
        let empty = Entry { value: Value::Hash(Hash::new()), expires_ms: None };
        let Value::Hash(hash) = &mut self.entries.entry(key.clone()).or_insert(empty).value else {
            return Err(WRONG_TYPE.to_owned());
        };
        let result = act(hash);
        if hash.is_empty() {
            self.entries.remove(key);
        }
        Ok(result)
    }
}

impl Entry {
    /// The command that writes its value.
    fn write(&self, key: &Bytes) -> Bytes {
        let (name, values) = match &self.value {
            Value::Text(text) => ("set", vec![text]),
            Value::Hash(hash) => ("hset", hash.iter().flat_map(<[_; 2]>::from).collect()),
        };
        let words =
            [Reply::bulk(name), Reply::bulk(key)].into_iter().chain(values.into_iter().map(Reply::bulk));
        let mut command = Vec::new();
        Reply::Array(words.collect()).encode(&mut command);
        command
    }
}

impl fmt::Display for Keyspace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (key, Entry { value, expires_ms }) in &self.entries {
            writeln!(f, "{}, until {expires_ms:?}", key.escape_ascii())?;
            match value {
                Value::Text(text) => writeln!(f, "    {}", text.escape_ascii())?,
                Value::Hash(hash) => {
                    for (field, text) in hash {
                        writeln!(f, "    {} {}", field.escape_ascii(), text.escape_ascii())?;
                    }
                }
            }
        }
        Ok(())
    }
}

fn option<'a>(options: &'a [Bytes], name: &str) -> Option<&'a [u8]> {
    options.windows(2).find(|pair| pair[0].eq_ignore_ascii_case(name.as_bytes())).map(|pair| &pair[1][..])
}

/// A page of a scan over rows that begin with their name. The cursor is a hash of a name, so changes skip no
/// other row.
fn page<'a>(rows: impl Iterator<Item = Vec<&'a Bytes>>, cursor: &[u8], options: &[Bytes]) -> Outcome {
    let place = |name: &Bytes| BuildHasherDefault::<DefaultHasher>::new().hash_one(name);
    let by_place: BTreeMap<u64, _> = rows.map(|row| (place(row[0]), row)).collect();
    let mut rest = by_place.range(number::<u64>(cursor)?..);
    let pattern = option(options, "match").map(glob);
    let scanned = rest.by_ref().take(option(options, "count").map_or(Ok(10), number)?).map(|(_, row)| row);
    let matching = scanned.filter(|row| pattern.as_ref().is_none_or(|pattern| pattern.is_match(row[0])));
    let words = matching.flatten().map(Reply::bulk).collect();
    let next = rest.next().map_or(0, |(&place, _)| place);
    Ok(Reply::Array(vec![Reply::bulk(next.to_string()), Reply::Array(words)]))
}

/// Knows `*` and simple classes.
fn glob(pattern: &[u8]) -> Regex {
    let escaped = regex::escape(str::from_utf8(pattern).unwrap());
    Regex::new(&format!("(?s-u)^{}$", escaped.replace(r"\*", ".*").replace(r"\[", "[").replace(r"\]", "]")))
        .unwrap()
}
