//! Reads the manual, and compares the output that it shows with what a program has printed.
//!
//! An example of output is a `console` block after a comment `<!-- output: NAME -->`. In it, a line `…`
//! stands for any lines, and `…` within a line for any text. All else must be equal, except for spacing and
//! for the values in `REDACTIONS`.
//!
//! Tests with `documented` in their name generate the reference from the code. `make pages` lets them write
//! it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex::Regex;

use crate::candidate::{boot_time, since};
use crate::{TEST_TIMEOUT, poll_interval};

/// Patterns for values that differ between runs, and their placeholders.
const REDACTIONS: [(&str, &str); 13] = [
    (r"\d{4}-\d\d-\d\dT[\d:.]+Z", "TIME"),
    (r"@\[[\d.]+\]", "TIME"),
    (r"\b[0-9a-f]{32,}\b", "ID"),
    (r"\b\d{13}\b", "TERM"),
    // Whether the span of a log line has a term depends on which voter responds first.
    (r" term=\w+\}:", "}:"),
    (r"-[0-9bcdf]{5,10}-[a-z0-9]{5}\b", "-POD"),
    (r"revision [0-9bcdf]{5,10}\b", "revision HASH"),
    (r"\b10(\.\d+){3}\b", "ADDRESS"),
    // A server's version. Quorate's own version begins with 0.
    (r"\b[1-9]\d*\.\d+\.\d+\b", "VERSION"),
    (r"[+-]?\b(\d+m ?)?\d+(\.\d+)? ?(µs|ms|s|m)\b", "DURATION"),
    (r#"(_ms=|Ms":|-ms: |pid=)[\d.]+"#, "${1}NUMBER"),
    // `quorate switchover` knows this only if the history was written in time.
    ("; nobody led for DURATION", ""),
    (r"\b\d+ answers,", "NUMBER answers,"),
];

/// The text of a page, by its path from docs/.
pub fn page(name: &str) -> String {
    fs::read_to_string(path_of(name)).unwrap()
}

fn path_of(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs").join(name)
}

/// Fails unless the page has this text. Under `make pages`, writes the text instead.
#[track_caller]
pub fn sync_page(name: &str, text: &str) {
    if page(name) != text {
        assert!(std::env::var_os("QUORATE_WRITE_PAGES").is_some(), "docs/{name} is stale: run `make pages`");
        fs::write(path_of(name), text).unwrap();
    }
}

/// Like [`sync_page`], for the parts between `<!-- generated: NAME -->` and `<!-- end -->`. `parts` has the
/// text of each by name.
#[track_caller]
pub fn sync_parts(name: &str, mut parts: BTreeMap<&str, String>) {
    const START: &str = "<!-- generated: ";
    const END: &str = "<!-- end -->";
    let present = page(name);
    let mut pieces = present.split(START);
    let mut text = pieces.next().unwrap().to_owned();
    for piece in pieces {
        let (part, rest) = piece.split_once(" -->").unwrap();
        let (_, written) = rest.split_once(END).unwrap_or_else(|| panic!("docs/{name}: {part} lacks {END}"));
        let generated = parts.remove(part).unwrap_or_else(|| panic!("docs/{name}: nothing generates {part}"));
        text.extend([START, part, " -->\n", generated.trim(), "\n\n", END, written]);
    }
    assert!(parts.is_empty(), "docs/{name} needs {START}NAME -->{END} for each of {:?}", parts.keys());
    sync_page(name, &text);
}

/// The blocks of code of a page that are in this language.
pub fn blocks(name: &str, language: &str) -> Vec<String> {
    blocks_in(&page(name), language)
}

fn blocks_in(text: &str, language: &str) -> Vec<String> {
    let pieces = text.split("```").skip(1).step_by(2);
    pieces.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).map(str::to_owned).collect()
}

/// An example of a program's output in the manual.
pub struct DocumentedOutput {
    place: String,
    commands: Option<String>,
    output: String,
}

impl DocumentedOutput {
    pub fn on(page_name: &str, name: &str) -> Self {
        let place = format!("the output {name:?} of {page_name}");
        let text = page(page_name);
        let marker = format!("<!-- output: {name} -->\n");
        let (before, after) = text.split_once(&marker).unwrap_or_else(|| panic!("{place} is missing"));
        Self { place, commands: blocks_in(before, "sh").pop(), output: blocks_in(after, "console").remove(0) }
    }

    /// The last shell block before the example.
    pub fn commands(&self) -> &str {
        self.commands.as_ref().unwrap()
    }

    pub fn is(&self, printed: &str) -> bool {
        let lines: String = normalize(&self.output).lines().map(pattern_of).collect();
        Regex::new(&format!(r"\A{lines}\z")).unwrap().is_match(&normalize(printed))
    }

    #[track_caller]
    pub fn assert_matches(&self, printed: &str) {
        assert!(self.is(printed), "{} is\n{}\nbut this was printed:\n{printed}", self.place, self.output);
    }

    /// Repeats a read-only command until its output matches the example.
    #[track_caller]
    pub fn assert_eventually_matches(&self, mut run: impl FnMut() -> String) {
        let begun = boot_time();
        let mut printed = run();
        while !self.is(&printed) && since(begun) < 2 * TEST_TIMEOUT {
            std::thread::sleep(poll_interval(since(begun)));
            printed = run();
        }
        self.assert_matches(&printed);
    }

    /// The lines of the example that `log` lacks. Their order is ignored.
    pub fn missing_from(&self, log: &str) -> Vec<&str> {
        missing_lines(self.output.lines(), log)
    }
}

/// The `expected` lines that `log` lacks. They are compared like those of an example, in any order.
pub fn missing_lines<'a>(expected: impl Iterator<Item = &'a str>, log: &str) -> Vec<&'a str> {
    let log = normalize(log);
    let is_logged = |line: &str| {
        Regex::new(&format!("(?m)^{}", pattern_of(normalize(line).trim_end()))).unwrap().is_match(&log)
    };
    expected.filter(|line| !is_logged(line)).collect()
}

fn normalize(text: &str) -> String {
    static PATTERNS: LazyLock<[(Regex, &str); REDACTIONS.len()]> =
        LazyLock::new(|| REDACTIONS.map(|(pattern, name)| (Regex::new(pattern).unwrap(), name)));
    let replace =
        |text: String, (pattern, name): &(Regex, &str)| pattern.replace_all(&text, *name).into_owned();
    let text = PATTERNS.iter().fold(text.trim().to_owned(), replace);
    text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ") + "\n").collect()
}

fn pattern_of(line: &str) -> String {
    if line == "…" { r"(?:.*\n)*".to_owned() } else { regex::escape(line).replace('…', ".*") + r"\n" }
}
