//! Writes values as YAML or JSON. Keys keep the order that they had in the node which the value replaces.

use std::collections::HashMap;

use serde::ser::{Serialize, Serializer};
use serde_json::ser::PrettyFormatter;
use serde_json::{Map, Value};

use super::scalar;
use super::tree::{self, Node};

/// A value, and the node that it replaces.
#[derive(Clone, Copy)]
struct SourceOrderedValue<'a>(&'a Value, Option<&'a Node>);

/// Sorts a mapping's entries: the keys of `old` in their original order, then `name`, then the other keys
/// alphabetically.
fn entries<'a>(map: &'a Map<String, Value>, old: Option<&'a Node>) -> Vec<(&'a str, SourceOrderedValue<'a>)> {
    let known = old.map_or(&[][..], Node::entries).iter().enumerate();
    let known: HashMap<_, _> =
        known.map(|(place, entry)| (entry.key.as_str(), (place, &entry.node))).collect();
    let entry = |(key, value): (&'a String, _)| {
        (key.as_str(), SourceOrderedValue(value, known.get(key.as_str()).map(|(_, node)| *node)))
    };
    let mut entries: Vec<_> = map.iter().map(entry).collect();
    entries.sort_by_key(|(key, _)| (known.get(key).map_or(usize::MAX, |(place, _)| *place), *key != "name"));
    entries
}

fn items<'a>(list: &'a [Value], old: Option<&'a Node>) -> impl Iterator<Item = SourceOrderedValue<'a>> {
    list.iter()
        .enumerate()
        .map(move |(index, item)| SourceOrderedValue(item, old.and_then(|old| old.items().get(index))))
}

/// Writes a value as YAML in flow style, on one line.
pub(super) fn flow_yaml(value: &Value, old: Option<&Node>) -> String {
    match value {
        Value::Object(map) => {
            let entry = |(key, SourceOrderedValue(value, old))| {
                format!("{}: {}", scalar::write(key), flow_yaml(value, old))
            };
            format!("{{{}}}", entries(map, old).into_iter().map(entry).collect::<Vec<_>>().join(", "))
        }
        Value::Array(list) => {
            let items: Vec<_> =
                items(list, old).map(|SourceOrderedValue(item, old)| flow_yaml(item, old)).collect();
            format!("[{}]", items.join(", "))
        }
        Value::String(text) => scalar::write(text),
        _ => value.to_string(),
    }
}

/// Writes a value as YAML in block style, indented to `column`. The first line has no indentation, and the
/// last has no line break.
pub(super) fn block_yaml(value: &Value, old: Option<&Node>, column: usize) -> String {
    let lines: Vec<String> = match value {
        Value::Object(map) if !map.is_empty() => {
            let line = |(key, SourceOrderedValue(value, old))| entry(key, value, old, column);
            entries(map, old).into_iter().map(line).collect()
        }
        Value::Array(list) if !list.is_empty() => items(list, old)
            .map(|SourceOrderedValue(item, old)| format!("- {}", block_yaml(item, old, column + 2)))
            .collect(),
        _ => return flow_yaml(value, old),
    };
    lines.join(&new_line(column))
}

/// Writes one `key: value` entry, with the layout of [`block_yaml`].
pub(super) fn entry(key: &str, value: &Value, old: Option<&Node>, column: usize) -> String {
    let key = scalar::write(key);
    let inner = match value {
        Value::Object(map) if !map.is_empty() => column + 2,
        Value::Array(list) if !list.is_empty() => column,
        _ => return format!("{key}: {}", flow_yaml(value, old)),
    };
    format!("{key}:{}{}", new_line(inner), block_yaml(value, old, inner))
}

pub(super) fn new_line(column: usize) -> String {
    format!("\n{}", " ".repeat(column))
}

/// Writes a value as JSON, with the indentation and key order of `source`.
pub(super) fn json(value: &Value, source: &str) -> String {
    let old = tree::read(source, 1).ok().flatten();
    let ordered = SourceOrderedValue(value, old.as_ref().map(|(node, _)| node));
    let mut bytes = Vec::new();
    let written = match source.lines().nth(1).map(|line| &line[..line.len() - line.trim_start().len()]) {
        Some(indent) => {
            let formatter = PrettyFormatter::with_indent(indent.as_bytes());
            ordered.serialize(&mut serde_json::Serializer::with_formatter(&mut bytes, formatter))
        }
        None => serde_json::to_writer(&mut bytes, &ordered),
    };
    written.ok().and_then(|()| String::from_utf8(bytes).ok()).unwrap_or_else(|| value.to_string())
}

impl Serialize for SourceOrderedValue<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::Object(map) => serializer.collect_map(entries(map, self.1)),
            Value::Array(list) => serializer.collect_seq(items(list, self.1)),
            scalar => scalar.serialize(serializer),
        }
    }
}
