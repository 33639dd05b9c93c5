//! The file as a source of configuration: every scalar as it was written, with its line and column.
//!
//! The file is read from the parser's events and not through serde, so that one run reports all unknown keys
//! with their places, and a text stays as it was written (`007` is not seven). Anchors, aliases, tags and a
//! second document are refused: a configuration should be readable without following references. The caller
//! limits the size, and this module the depth. Messages repeat only names of keys, because a value may be a
//! secret.

use std::collections::BTreeSet;
use std::path::Path;

use serde_yaml::granit_parser::{Event, Parser, ScalarStyle, ScanError, Span, StrInput};

use super::keys::{self, ELECTION, KEYS, VOTER_KEYS, VOTER_LISTS};
use super::problem::{ConfigError, Origin, Problem, Problems};
use super::values::{LIST_SEPARATOR, RawVoter, SourcedValue, SourcedValues, Values};

/// The deepest nesting allowed. The deepest key, `voters[0].auth.username`, has four levels, so much more is
/// a mistake or an attack.
const MAX_DEPTH: usize = 8;

/// The most entries in one mapping. The largest valid mapping has two dozen keys. The limit also bounds the
/// search for duplicates.
const MAX_MAPPING_ENTRIES: usize = 64;
/// The most items in one list, which equals the largest number of elections.
const MAX_LIST_ITEMS: usize = 10_000;

enum Node {
    Null,
    Scalar(String),
    List(Vec<(Node, Origin)>),
    Mapping(Vec<Field>),
}

/// One key of a mapping with its value.
struct Field {
    name: String,
    name_origin: Origin,
    node: Node,
    node_origin: Origin,
}

/// Reads the text of a file into `values`. `path` is for messages only.
///
/// # Errors
///
/// The text is not YAML, or uses YAML that is not supported. Problems of single keys go to `problems`.
pub(crate) fn read(
    text: &str,
    path: &Path,
    values: &mut Values,
    problems: &mut Problems,
) -> Result<(), ConfigError> {
    let mut document = Document { events: Parser::new_from_str(text), text, path };
    match document.root()? {
        (Node::Null, _) => Ok(()),
        (Node::Mapping(fields), _) => {
            read_keys(fields, "", values, problems);
            Ok(())
        }
        (Node::Scalar(_) | Node::List(_), origin) => {
            let remedy = "write it as in docs/reference/configuration.md, beginning with `election: …`";
            Err(Problem::new("the file", "must be a mapping of keys", remedy).at(&origin).into())
        }
    }
}

struct Document<'a> {
    events: Parser<'a, StrInput<'a>>,
    text: &'a str,
    path: &'a Path,
}

impl<'a> Document<'a> {
    fn root(&mut self) -> Result<(Node, Origin), Problem> {
        let mut root = None;
        loop {
            let (event, span) = self.next()?;
            let origin = self.origin(&span);
            match event {
                Event::StreamEnd { .. } => {
                    let start = Origin::File { path: self.path.to_path_buf(), line: 1, column: 1 };
                    return Ok(root.unwrap_or((Node::Null, start)));
                }
                Event::DocumentStart { .. } if root.is_some() => {
                    let problem =
                        Problem::new("the file", "must hold one document", "remove the second `---`");
                    return Err(problem.at(&origin));
                }
                Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. } => {}
                event => root = Some((self.node(event, &origin, 0)?, origin)),
            }
        }
    }

    /// The YAML parser's next event that is not a comment.
    fn next(&mut self) -> Result<(Event<'a>, Span), Problem> {
        loop {
            match self.events.next_event() {
                Some(Ok((Event::Comment { .. }, _))) => {}
                Some(Ok(found)) => return Ok(found),
                Some(Err(error)) => return Err(self.syntax_problem(&error)),
                None => return Err(Problem::new("the file", "is not YAML", "it ends within a value")),
            }
        }
    }

    fn syntax_problem(&self, error: &ScanError) -> Problem {
        let marker = error.marker();
        let origin =
            Origin::File { path: self.path.to_path_buf(), line: marker.line(), column: marker.col() + 1 };
        // Look for no-break spaces, which text copied from a web page often has. The parser may fail only in
        // the next line.
        let mut lines = self.text.lines().take(marker.line());
        let remedy = match lines.position(|line| line.contains('\u{a0}')) {
            Some(index) => {
                format!("{}; replace the no-break space in line {} by a space", error.info(), index + 1)
            }
            None => error.info(),
        };
        Problem::new("the file", "is not YAML", remedy).at(&origin)
    }

    fn origin(&self, span: &Span) -> Origin {
        let line = span.start.line();
        let column = span.start.col() + 1;
        Origin::File { path: self.path.to_path_buf(), line, column }
    }

    fn node(&mut self, event: Event<'a>, origin: &Origin, depth: usize) -> Result<Node, Problem> {
        if depth > MAX_DEPTH {
            let rule = format!("must not nest deeper than {MAX_DEPTH} levels");
            return Err(Problem::new(
                "the file",
                rule,
                "no configuration key is that deep, so check the indentation and brackets",
            )
            .at(origin));
        }
        match event {
            Event::Scalar { value: text, style, anchor_id: 0, tag: None, .. } => {
                Ok(match (style, text.as_ref()) {
                    (ScalarStyle::Plain { .. }, "" | "~" | "null") => Node::Null,
                    _ => Node::Scalar(text.into_owned()),
                })
            }
            Event::SequenceStart { anchor_id: 0, tag: None, .. } => self.list(depth),
            Event::MappingStart { anchor_id: 0, tag: None, .. } => self.mapping(depth),
            _ => {
                let rule = "must not use anchors, aliases or tags";
                Err(Problem::new("the file", rule, "write the value out").at(origin))
            }
        }
    }

    fn list(&mut self, depth: usize) -> Result<Node, Problem> {
        let mut items = Vec::new();
        loop {
            let (event, span) = self.next()?;
            let origin = self.origin(&span);
            if matches!(event, Event::SequenceEnd { .. }) {
                return Ok(Node::List(items));
            }
            check_entry_count(items.len(), MAX_LIST_ITEMS, &origin)?;
            items.push((self.node(event, &origin, depth + 1)?, origin));
        }
    }

    fn mapping(&mut self, depth: usize) -> Result<Node, Problem> {
        let mut fields: Vec<Field> = Vec::new();
        loop {
            let (event, span) = self.next()?;
            let name_origin = self.origin(&span);
            if matches!(event, Event::MappingEnd { .. }) {
                return Ok(Node::Mapping(fields));
            }

            check_entry_count(fields.len(), MAX_MAPPING_ENTRIES, &name_origin)?;
            let Node::Scalar(name) = self.node(event, &name_origin, depth + 1)? else {
                return Err(Problem::new("the file", "has a key that is not a word", "write `key: value`")
                    .at(&name_origin));
            };

            let (event, span) = self.next()?;
            let node_origin = self.origin(&span);
            let node = self.node(event, &node_origin, depth + 1)?;

            // Within `{…}`, a comma ends a URL without quotes, and the rest of its password becomes a key.
            if matches!(node, Node::Null)
                && fields.last().is_some_and(|field| field.name == "url")
                && !VOTER_KEYS.iter().any(|key| *key == name || is_nested_under(key, &name))
            {
                let rule = "has an unknown key without a value after a URL";
                let remedy = "put quotes around a URL with a comma, or remove the key";
                return Err(Problem::new("the file", rule, remedy).at(&name_origin));
            }
            if let Some(first) = fields.iter().find(|field| field.name == name) {
                let remedy = format!("keep one of the two; the other is at {}", first.name_origin);
                return Err(Problem::new(name, "is given twice", remedy).at(&name_origin));
            }

            fields.push(Field { name, name_origin, node, node_origin });
        }
    }
}

fn read_keys(fields: Vec<Field>, parent: &str, values: &mut Values, problems: &mut Problems) {
    for field in fields {
        let path = join(parent, &field.name);
        if let Some(key) = VOTER_LISTS.into_iter().find(|key| *key == path) {
            read_voters(key, field, values, problems);
        } else if let Some(key) = keys::find(&path) {
            match field.node {
                Node::Null => {}
                Node::Scalar(text) => values.set(key.path, text, field.node_origin),
                Node::List(items) if path == ELECTION => match scalar_items(items) {
                    Some(names) => values.set(key.path, names.join(LIST_SEPARATOR), field.node_origin),
                    None => problems.push(expected_scalar_problem(path, &field.node_origin)),
                },
                Node::List(_) | Node::Mapping(_) => {
                    problems.push(expected_scalar_problem(path, &field.node_origin));
                }
            }
        } else if KEYS.iter().any(|key| is_nested_under(key.path, &path)) {
            match field.node {
                Node::Null => {}
                Node::Mapping(fields) => read_keys(fields, &path, values, problems),
                Node::Scalar(_) | Node::List(_) => {
                    problems.push(expected_mapping_problem(
                        &path,
                        &field.node_origin,
                        KEYS.iter().map(|key| key.path),
                    ));
                }
            }
        } else {
            problems.push(unknown_key_problem(
                &path,
                &path,
                &field.name_origin,
                KEYS.iter().map(|key| key.path),
            ));
        }
    }
}

/// The items of a list, if all of them are texts.
fn scalar_items(items: Vec<(Node, Origin)>) -> Option<Vec<String>> {
    items.into_iter().map(|(node, _)| if let Node::Scalar(text) = node { Some(text) } else { None }).collect()
}

/// Whether the text is one voter as `--voter` takes it, and not a list with commas.
fn is_one_url(text: &str) -> bool {
    text.matches("://").count() == 1
}

fn read_voters(key: &'static str, field: Field, values: &mut Values, problems: &mut Problems) {
    let items = match field.node {
        Node::Null => return,
        Node::List(items) => items,
        Node::Scalar(text) if is_one_url(&text) => vec![(Node::Scalar(text), field.node_origin)],
        Node::Scalar(_) | Node::Mapping(_) => {
            let remedy =
                format!("write `{key}:` and below it lines of `- {{name: a, url: \"redis://host:6379\"}}`");
            return problems.push(Problem::new(key, "must be a list", remedy).at(&field.node_origin));
        }
    };

    let mut voters = Vec::new();
    for (index, (node, origin)) in items.into_iter().enumerate() {
        let label = format!("{key}[{index}]");
        let mut entries = SourcedValues::new();
        match node {
            Node::Mapping(fields) => read_voter(fields, &label, "", &mut entries, problems),
            Node::Scalar(value) if is_one_url(&value) => {
                entries = RawVoter::from_pair(&value, &origin).entries;
            }
            Node::Null | Node::Scalar(_) | Node::List(_) => {
                let remedy = "write `- {name: a, url: \"redis://host:6379\"}`";
                problems.push(Problem::new(label, "must be a mapping with name and url", remedy).at(&origin));
                continue;
            }
        }
        voters.push(RawVoter { origin, entries });
    }

    values.set_list(key, voters, field.name_origin);
}

fn read_voter(
    fields: Vec<Field>,
    label: &str,
    parent: &str,
    entries: &mut SourcedValues,
    problems: &mut Problems,
) {
    for field in fields {
        let path = join(parent, &field.name);
        let full = join(label, &path);
        let known = || VOTER_KEYS.iter().copied();
        if let Some(key) = known().find(|key| *key == path) {
            match field.node {
                Node::Null => {}
                Node::Scalar(value) => {
                    entries.insert(key, SourcedValue { value, origin: field.node_origin });
                }
                Node::List(_) | Node::Mapping(_) => {
                    problems.push(expected_scalar_problem(full, &field.node_origin));
                }
            }
        } else if known().any(|key| is_nested_under(key, &path)) {
            match field.node {
                Node::Null => {}
                Node::Mapping(fields) => read_voter(fields, label, &path, entries, problems),
                Node::Scalar(_) | Node::List(_) => {
                    problems.push(expected_mapping_problem(&path, &field.node_origin, known()));
                }
            }
        } else {
            problems.push(unknown_key_problem(&full, &path, &field.name_origin, known()));
        }
    }
}

fn check_entry_count(entries: usize, limit: usize, origin: &Origin) -> Result<(), Problem> {
    if entries < limit {
        return Ok(());
    }
    let rule = format!("must not have more than {limit} entries in one place");
    Err(Problem::new("the file", rule, "remove what is not needed").at(origin))
}

fn join(parent: &str, name: &str) -> String {
    if parent.is_empty() { name.to_owned() } else { format!("{parent}.{name}") }
}

/// Whether `path` is a key somewhere below the mapping `parent`.
fn is_nested_under(path: &str, parent: &str) -> bool {
    path.strip_prefix(parent).is_some_and(|rest| rest.starts_with('.'))
}

fn expected_scalar_problem(path: String, origin: &Origin) -> Problem {
    Problem::new(
        path,
        "must be a single value",
        "write `key: value`; put quotes around a value with `{`, `[` or `: `",
    )
    .at(origin)
}

fn expected_mapping_problem<'a>(
    path: &str,
    origin: &Origin,
    known: impl Iterator<Item = &'a str>,
) -> Problem {
    let below: Vec<&str> =
        known.filter(|key| is_nested_under(key, path)).filter_map(|key| key.get(path.len() + 1..)).collect();
    Problem::new(path, "must be a mapping", format!("its valid keys are {}", below.join(", "))).at(origin)
}

fn unknown_key_problem<'a>(
    full: &str,
    path: &str,
    origin: &Origin,
    known: impl Iterator<Item = &'a str>,
) -> Problem {
    // Also suggest the names of mappings, so that `gatez` finds `gates`.
    let candidates: BTreeSet<&str> =
        known.flat_map(|key| key.match_indices('.').map(|(end, _)| &key[..end]).chain([key])).collect();
    let remedy = keys::most_similar_name(path, candidates).map_or_else(
        || "docs/reference/configuration.md lists all keys".to_owned(),
        |most_similar_name| format!("the nearest known one is `{most_similar_name}`"),
    );
    Problem::new(full, "is an unknown key", remedy).at(origin)
}
