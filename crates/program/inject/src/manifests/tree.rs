//! Parses one YAML document into the value that Kubernetes sees, and the position of each node in the text.
//!
//! Error messages never quote the text, because the document may be a Secret.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;

use serde_json::{Map, Value};
use serde_yaml::granit_parser::{Event, Parser, ScalarStyle, Span, StrInput, StructureStyle};

use super::scalar;
use crate::Error;

/// The maximum nesting depth, as in the JSON parser. The schemas in large `CustomResourceDefinitions` are
/// about 40 levels deep.
const MAX_DEPTH: usize = 128;
/// The maximum size to which a document's anchors and aliases may expand. A Kubernetes object has at most 3
/// MiB.
const MAX_ALIAS_EXPANSION_BYTES: usize = 32 << 20;

/// The position and the children of a YAML node in the source text.
pub(super) struct Node {
    /// The node's byte range in the source text.
    pub(super) range: Range<usize>,
    /// Whether the node is in flow style: `[…]` or `{…}`.
    pub(super) is_flow: bool,
    pub(super) children: Children,
}

pub(super) enum Children {
    /// A scalar or an alias.
    None,
    Items(Vec<Node>),
    Entries(Vec<Entry>),
}

pub(super) struct Entry {
    pub(super) key: String,
    /// The byte range from the start of the key to the end of the value.
    pub(super) range: Range<usize>,
    pub(super) node: Node,
}

struct Reader<'a> {
    events: Parser<'a, StrInput<'a>>,
    text: &'a str,
    first_line: usize,
    anchors: HashMap<usize, Value>,
    alias_expansion_bytes: usize,
}

/// Parses a document into its root node and its value. Returns `None` if the text has only comments.
pub(super) fn read(text: &str, first_line: usize) -> Result<Option<(Node, Value)>, Error> {
    let strict = without_lone_dashes(text);
    let events = Parser::new_from_str(&strict);
    let mut reader = Reader { events, text, first_line, anchors: HashMap::new(), alias_expansion_bytes: 0 };
    let mut root = None;
    loop {
        match reader.next()? {
            (Event::StreamEnd { .. }, _) => return Ok(root),
            (Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. }, _) => {}
            (_, span) if root.is_some() => return Err(reader.error(&span, "a second document needs `---`")),
            (event, span) => root = Some(reader.read_node(event, &span, 0)?),
        }
    }
}

/// Kubernetes reads the dash in `[a, -]` as a text, which YAML 1.2 forbids. The parser gets a letter in place
/// of each such scalar, so all positions stay, and [`Reader::read_node`] takes the dash from the original.
fn without_lone_dashes(text: &str) -> Cow<'_, str> {
    let replaced = |places: &[usize]| {
        let mut text = text.to_owned();
        for &at in places {
            text.replace_range(at..=at, "x");
        }
        text
    };

    let dashes = text.match_indices('-').map(|(at, _)| at);
    let suspects: Vec<usize> = dashes.filter(|at| text[at + 1..].starts_with([',', ']', '}'])).collect();
    if suspects.is_empty() {
        return text.into();
    }

    // Only the parser can distinguish the scalar `-` from a dash within a longer string.
    let trial = replaced(&suspects);
    let mut lone = Vec::new();
    for event in Parser::new_from_str(&trial) {
        match event {
            Ok((Event::Scalar { value, style: ScalarStyle::Plain { .. }, .. }, span)) if value == "x" => {
                lone.extend(span.start.byte_offset().filter(|at| suspects.binary_search(at).is_ok()));
            }
            Ok(_) => {}
            // Leave all dashes replaced, so that the reader reports this syntax error instead of an error
            // about a dash.
            Err(_) => return trial.clone().into(),
        }
    }
    replaced(&lone).into()
}

impl<'a> Reader<'a> {
    fn error(&self, span: &Span, problem: &str) -> Error {
        // Name characters that are invisible in an editor. They may be in an earlier line than the parser's
        // error.
        let has =
            |invisible: char| self.text.lines().take(span.start.line()).any(|line| line.contains(invisible));
        let causes = [
            ('\u{a0}', "; the text has no-break spaces: replace them by ordinary ones"),
            ('\r', "; its lines end with CR alone: save it with LF"),
        ];
        let cause = causes.into_iter().find_map(|(invisible, cause)| has(invisible).then_some(cause));
        let line = self.first_line + span.start.line().saturating_sub(1);
        Error::Syntax { line, problem: [problem, cause.unwrap_or_default()].concat() }
    }

    fn next(&mut self) -> Result<(Event<'a>, Span), Error> {
        loop {
            match self.events.next_event() {
                Some(Ok((Event::Comment { .. } | Event::Anchor { .. }, _))) => {}
                Some(Ok(found)) => return Ok(found),
                Some(Err(error)) => return Err(self.error(&Span::empty(*error.marker()), &error.info())),
                None => return Err(self.error(&Span::default(), "a value is missing")),
            }
        }
    }

    fn read_node(&mut self, event: Event<'a>, span: &Span, depth: usize) -> Result<(Node, Value), Error> {
        if depth > MAX_DEPTH {
            return Err(self.error(span, &format!("it is nested more than {MAX_DEPTH} levels deep")));
        }

        let range = span.byte_range().unwrap_or_default();
        let length = self.text.get(range.clone()).map_or(0, |text| text.trim_end().len());
        let mut node =
            Node { range: range.start..range.start + length, is_flow: false, children: Children::None };

        let (anchor, value) =
            match event {
                Event::Scalar {
                    value: text, style: ScalarStyle::Plain { .. }, anchor_id: anchor, ..
                } if text == "x" && self.text.get(node.range.clone()) == Some("-") => (anchor, "-".into()),
                Event::Scalar { value: text, style, anchor_id: anchor, tag, .. } => {
                    let is_text = tag.is_some_and(|tag| tag.core_suffix() == Some("str"));
                    let is_plain = matches!(style, ScalarStyle::Plain { .. }) && !is_text;
                    (anchor, if is_plain { scalar::read(&text) } else { text.into() })
                }
                Event::Alias { anchor_id: anchor, .. } => {
                    let value = self.anchors.get(&anchor).cloned();
                    let value = value
                        .ok_or_else(|| self.error(span, "an alias refers to the anchor that contains it"))?;
                    self.count_alias_expansion(&value, span, depth)?;
                    (0, value)
                }
                Event::SequenceStart { style, anchor_id: anchor, .. } => {
                    node.is_flow = style == StructureStyle::Flow;
                    (anchor, self.items(&mut node, depth)?)
                }
                Event::MappingStart { style, anchor_id: anchor, .. } => {
                    node.is_flow = style == StructureStyle::Flow;
                    (anchor, self.entries(&mut node, depth)?)
                }
                _ => return Err(self.error(span, "a value is missing")),
            };

        if anchor != 0 {
            self.count_alias_expansion(&value, span, depth)?;
            self.anchors.insert(anchor, value.clone());
        }
        Ok((node, value))
    }

    fn count_alias_expansion(&mut self, value: &Value, span: &Span, depth: usize) -> Result<(), Error> {
        self.alias_expansion_bytes += size_of::<Value>() + value.as_str().map_or(0, str::len);
        if self.alias_expansion_bytes > MAX_ALIAS_EXPANSION_BYTES || depth > MAX_DEPTH {
            return Err(self.error(span, "its aliases expand to more than Kubernetes accepts"));
        }
        for (key, part) in value.as_object().into_iter().flatten() {
            self.alias_expansion_bytes += key.len();
            self.count_alias_expansion(part, span, depth + 1)?;
        }
        value
            .as_array()
            .into_iter()
            .flatten()
            .try_for_each(|part| self.count_alias_expansion(part, span, depth + 1))
    }

    /// The next event within a collection; `None` at its end.
    fn next_event_in(&mut self, collection: &mut Node) -> Result<Option<(Event<'a>, Span)>, Error> {
        let (event, span) = self.next()?;
        if !matches!(event, Event::SequenceEnd { .. } | Event::MappingEnd { .. }) {
            return Ok(Some((event, span)));
        }
        if collection.is_flow {
            collection.range.end = span.start.byte_offset().map_or(0, |bracket| bracket + 1);
        }
        Ok(None)
    }

    fn items(&mut self, list: &mut Node, depth: usize) -> Result<Value, Error> {
        let mut nodes = Vec::new();
        let mut values = Vec::new();
        while let Some((event, span)) = self.next_event_in(list)? {
            let (node, value) = self.read_node(event, &span, depth + 1)?;
            list.range.end = node.range.end;
            nodes.push(node);
            values.push(value);
        }
        list.children = Children::Items(nodes);
        Ok(values.into())
    }

    /// Parses the entries of a mapping. As in kubectl, the last of several equal keys wins.
    fn entries(&mut self, mapping: &mut Node, depth: usize) -> Result<Value, Error> {
        let mut entries = Vec::new();
        let mut values = Map::new();
        while let Some((event, span)) = self.next_event_in(mapping)? {
            let (key_node, key) = self.read_node(event, &span, depth + 1)?;
            let key = key.as_str().map_or_else(|| key.to_string(), str::to_owned);
            let (event, span) = self.next()?;
            let is_left_out =
                matches!(&event, Event::Scalar { style: ScalarStyle::Plain { .. }, .. } if span.is_empty());
            let (node, value) = self.read_node(event, &span, depth + 1)?;
            mapping.range.end = if is_left_out { key_node.range.end + 1 } else { node.range.end };
            match value {
                Value::Object(merged) if key == "<<" => values.extend(merged),
                Value::Array(merged) if key == "<<" => {
                    values.extend(merged.iter().rev().filter_map(Value::as_object).flat_map(Clone::clone));
                }
                value => _ = values.insert(key.clone(), value),
            }
            entries.push(Entry { key, range: key_node.range.start..mapping.range.end, node });
        }
        mapping.children = Children::Entries(entries);
        Ok(values.into())
    }
}

impl Node {
    pub(super) fn entries(&self) -> &[Entry] {
        if let Children::Entries(entries) = &self.children { entries } else { &[] }
    }

    pub(super) fn items(&self) -> &[Node] {
        if let Children::Items(items) = &self.children { items } else { &[] }
    }
}
