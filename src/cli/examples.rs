//! Tests that the command line accepts every example of the help texts and the documentation.

#![expect(clippy::panic, reason = "a test says why it failed by panicking")]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{CommandFactory, Parser};

use super::Arguments;

/// What may stand before a `quorate` command in a line of shell.
const COMMAND_PREFIXES: [&str; 8] = [
    "kubectl get deployment billing -o yaml | ",
    "kustomize build . | ",
    "source <(",
    "kubectl exec orders-7c9f-x2x4v -- /",
    "sudo ",
    "if ",
    "/usr/local/bin/",
    "0 2 * * * /usr/local/bin/",
];
const OTHER_PROGRAMS: [&str; 4] = ["export ", "curl ", "# ", "jq "];

/// The narrowest terminal: an example that clap wraps cannot be pasted.
const WIDTH: usize = 80;

/// The lines of a text, those that end with a backslash joined with the next.
fn lines(text: &str) -> Vec<String> {
    let mut joined = vec![String::new()];
    for line in text.lines() {
        let last = joined.last_mut().filter(|last| last.ends_with('\\'));
        match last {
            Some(last) => *last = format!("{} {}", last.trim_end_matches('\\').trim_end(), line.trim()),
            None => joined.push(line.trim().to_owned()),
        }
    }
    joined
}

/// The `quorate` command of a line: what is before a pipe, a redirection, a comment or a bracket.
fn quorate_command(line: &str) -> Option<&str> {
    let line = COMMAND_PREFIXES.iter().find_map(|before| line.strip_prefix(before)).unwrap_or(line);
    // Two blanks begin a column with an explanation.
    let ends = [" |", " > ", " >/", " 2>", " # ", "  ", ")", " &", ";"];
    let end = ends.iter().filter_map(|end| line.find(end)).min().unwrap_or(line.len());
    line.starts_with("quorate ").then(|| &line[..end])
}

fn assert_parses(place: &str, line: &str) {
    assert!(!line.contains(['"', '\'', '$']), "{place}: quotes are not understood here: {line}");
    if let Err(error) = Arguments::try_parse_from(line.split_whitespace()) {
        panic!("{place}: {line}\n{error}");
    }
}

#[test]
fn every_command_has_valid_help_examples() {
    let mut root = Arguments::command().disable_help_subcommand(true);
    root.build();

    for command in std::iter::once(&root).chain(root.get_subcommands()) {
        let name = command.get_name();
        let after = command.get_after_help().map_or_default(ToString::to_string);
        let examples = after.strip_prefix("Examples:\n");
        let Some(examples) = examples else { panic!("{name}: the help has no examples") };
        let examples: Vec<&str> =
            examples.split("\n\n").take_while(|paragraph| paragraph.starts_with("  ")).collect();
        let too_wide = examples.iter().flat_map(|text| text.lines()).find(|line| line.len() > WIDTH);
        assert_eq!(too_wide, None, "{name}");

        let mut parsed = 0;
        for line in lines(&examples.join("\n")) {
            if let Some(line) = quorate_command(&line) {
                assert_parses(name, line);
                parsed += 1;
            } else {
                let is_known = OTHER_PROGRAMS.iter().any(|other| line.starts_with(other));
                assert!(line.is_empty() || is_known, "{name}: {line}");
            }
        }
        assert!(parsed > 0, "{name}");
    }
}

/// The Markdown files at or below `path`, except those about the design.
fn manual_pages(path: &Path) -> Vec<PathBuf> {
    if let Ok(entries) = fs::read_dir(path) {
        let paths = entries.flatten().map(|entry| entry.path());
        return paths.filter(|path| !path.ends_with("design")).flat_map(|path| manual_pages(&path)).collect();
    }
    path.extension().filter(|end| *end == "md").map(|_| path.to_owned()).into_iter().collect()
}

/// The lines of a page's shell blocks, and the code that follows the word "run" in its text.
fn instructions(page: &str) -> Vec<String> {
    let blocks = page.split("```").skip(1).step_by(2).filter_map(|block| block.strip_prefix("sh\n"));
    let text = page.split_whitespace().collect::<Vec<_>>().join(" ").replace("Run `", "run `");
    let inline = text.split(" run `").skip(1).filter_map(|rest| rest.split('`').next());
    blocks.map(with_numbers).flat_map(|block| lines(&block)).chain(inline.map(str::to_owned)).collect()
}

/// Expands the variables to which a shell block assigns a number.
fn with_numbers(block: &str) -> String {
    let assignments = block.lines().filter_map(|line| line.split_once('='));
    assignments
        .filter(|(_, value)| value.parse::<u32>().is_ok())
        .fold(block.to_owned(), |block, (name, value)| block.replace(&format!("${name}"), value))
}

/// The words of each command in a line of shell. Text in quotes stays in one word.
fn shell_commands(line: &str) -> Vec<Vec<String>> {
    let mut is_quoted = false;
    let commands = line.split(" # ").next().unwrap_or_default().split(|letter| {
        is_quoted ^= matches!(letter, '"' | '\'');
        !is_quoted && matches!(letter, '|' | ';' | '&' | '(' | ')')
    });
    let words = |command: &str| {
        let mut is_quoted = false;
        let words = command.split(|letter| {
            is_quoted ^= matches!(letter, '"' | '\'');
            !is_quoted && letter == ' '
        });
        let words = words.filter(|word| !word.is_empty());
        let words = words.take_while(|word| !word.trim_start_matches('2').starts_with(['>', '<', '#']));
        words.map(|word| word.replace(['"', '\''], "")).collect::<Vec<_>>()
    };
    commands.map(words).collect()
}

/// The call of `quorate` in a command, which may stand behind `kubectl exec`, the times of a crontab and the like.
fn quorate_call(words: &[String]) -> Option<&[String]> {
    const BEFORE_PROGRAM: [&str; 6] = ["--", "*", "do", "if", "sudo", "worker"];
    let start = words.iter().position(|word| word == "quorate" || word.ends_with("/quorate"));
    let in_pod = words.iter().position(|word| word == "/opt/quorate/quorate");
    let (before, call) = words.split_at(in_pod.or(start)?);
    let is_program = before.last().is_none_or(|word| BEFORE_PROGRAM.contains(&word.as_str()));
    // A shell function passes its arguments on.
    (is_program && call.get(1).is_some_and(|word| word != "$@")).then_some(call)
}

#[test]
fn commands_in_manual_parse() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut parsed = 0;
    let mut refused = Vec::new();
    for page in ["README.md", "docs", "charts"].iter().flat_map(|path| manual_pages(&root.join(path))) {
        let text = fs::read_to_string(&page).unwrap_or_else(|error| panic!("{}: {error}", page.display()));
        let commands: Vec<_> = instructions(&text).iter().flat_map(|line| shell_commands(line)).collect();
        for call in commands.iter().filter_map(|words| quorate_call(words)) {
            match Arguments::try_parse_from(call) {
                // The help is an error, too.
                Err(error) if error.use_stderr() => {
                    refused.push(format!("{}: {}\n{error}", page.display(), call.join(" ")));
                }
                _ => parsed += 1,
            }
        }
    }
    assert!(refused.is_empty(), "{}", refused.join("\n"));
    assert!(parsed > 90, "{parsed}");
}

/// A line of a crontab cannot go on in the next one, and cron's `PATH` is short.
#[test]
fn crontab_example_is_one_line_with_absolute_paths() {
    let page = include_str!("../../docs/hosts/cron.md");
    let line = page.lines().find(|line| line.starts_with("0 2 * * * ")).unwrap_or_default();
    assert!(line.contains(" /usr/local/bin/quorate exec ") && line.contains(" -- /"), "{line}");
}

/// Scripts select findings by topic.
#[test]
fn manual_lists_every_check_topic() {
    let source = include_str!("../../crates/program/admin/src/check/finding.rs");
    let (_, topics) = source.split_once("enum Topic {").unwrap_or_default();
    let variants = topics.lines().map(str::trim).take_while(|line| *line != "}");
    let topics: BTreeSet<String> = variants
        .filter_map(|line| line.strip_suffix(','))
        .map(|name| name[..1].to_lowercase() + &name[1..])
        .collect();
    let page = include_str!("../../docs/reference/commands.md");
    let (_, table) = page.split_once("| topic |").unwrap_or_default();
    let cells = table.lines().take_while(|line| line.contains('|')).filter_map(|row| row.split('|').nth(1));
    let documented: BTreeSet<String> =
        cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).map(str::to_owned).collect();
    assert!(topics.len() > 10, "{topics:?}");
    assert_eq!(documented, topics);
}
