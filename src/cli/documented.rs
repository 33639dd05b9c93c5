//! Generates the sections of docs/reference/commands.md from the help.

#![expect(clippy::unwrap_used, reason = "a test may fail by panicking")]

mod flag_lists;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use clap::{Arg, Command, CommandFactory};
use quorate_config::keys::find;
use quorate_testkit::manual::sync_parts;

use super::Arguments;
use super::help::COMMAND_GROUPS;

#[test]
fn command_reference_matches_help() {
    let mut root = Arguments::command();
    root.build();
    let mut index = "| command | what it does |\n|---|---|\n".to_owned();
    let mut parts = BTreeMap::new();
    let mut listed = BTreeMap::new();
    for &name in COMMAND_GROUPS.iter().flat_map(|(_, names)| *names) {
        let command = root.find_subcommand_mut(name).unwrap();
        let about = help_to_markdown(&command.get_about().unwrap().to_string());
        writeln!(index, "| [`{name}`](#quorate-{name}) | {about} |").unwrap();
        parts.insert(name, command_reference_section(command, &mut listed));
    }
    parts.insert("index", index);
    sync_parts("reference/commands.md", parts);
}

/// The blocks are marked `bash`, because tests run every `sh` block of the page. `examples.rs` parses these
/// examples. `listed` has the command that lists the flags under each heading, so that a later one can link to it.
fn command_reference_section(command: &mut Command, listed: &mut BTreeMap<String, String>) -> String {
    let usage = command.render_usage().to_string().replace("Usage: ", "");
    let about = help_to_markdown(&command.get_long_about().or(command.get_about()).unwrap().to_string());
    let after = command.get_after_help().unwrap().to_string().replace("Examples:\n", "");
    let (examples, notes): (Vec<&str>, Vec<_>) = after.split("\n\n").partition(|text| text.starts_with("  "));

    let mut paragraphs = vec![
        format!("## `quorate {}`", command.get_name()),
        format!("{}.", about.trim_end_matches('.')),
        format!("Usage: `{usage}`"),
        format!("```bash\n{}\n```", examples.join("\n\n")).replace("\n  ", "\n"),
    ];

    let shown = command.get_arguments().filter(|flag| !flag.is_hide_set() && flag.get_id() != "help");
    let (shared, mut own): (Vec<&Arg>, Vec<_>) = shown.partition(|flag| is_config_key_flag(flag));
    own.sort_by_key(|flag| heading(flag));
    for group in own.chunk_by(|one, next| heading(one) == heading(next)) {
        if let Some(title) = heading(group[0]).map(help_to_markdown) {
            let first = listed.entry(title.clone()).or_insert_with(|| command.get_name().to_owned());
            if first != command.get_name() {
                paragraphs.push(format!("{title}: as for [`{first}`](#quorate-{first})."));
                continue;
            }
            paragraphs.push(format!("{title}:"));
        }
        let rows: String = group.iter().copied().map(flag_table_row).collect();
        paragraphs.push(format!("| option | meaning |\n|---|---|{rows}"));
    }
    if !shared.is_empty() {
        paragraphs.push("It also takes the [configuration flags](configuration.md).".to_owned());
    }

    paragraphs.extend(notes.into_iter().map(help_to_markdown));
    paragraphs.join("\n\n")
}

/// Whether the flag comes from the table of keys. A command's own flag may have the same name, but not that
/// heading.
fn is_config_key_flag(flag: &Arg) -> bool {
    let id = flag.get_id().as_str();
    heading(flag) != flag.get_help_heading() && (id == "config" || find(id).is_some())
}

/// The heading of the flag in the help, unless it is that of the configuration.
fn heading(flag: &Arg) -> Option<&str> {
    flag.get_help_heading().filter(|heading| !heading.starts_with("Configuration"))
}

fn flag_table_row(flag: &Arg) -> String {
    let mut help = help_to_markdown(&flag.get_long_help().or(flag.get_help()).unwrap().to_string());
    let defaults = flag.get_default_values().iter().map(|value| value.display().to_string()).collect();
    let values = flag.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
    let values: Vec<String> = values.map(|value| value.get_name().to_owned()).collect();
    for (label, list) in [("default", defaults), ("possible values", values)] {
        if flag.get_action().takes_values() && !list.is_empty() {
            write!(help, " [{label}: `{}`]", list.join("`, `")).unwrap();
        }
    }
    let short = flag.get_short().map_or_default(|letter| format!("`-{letter}`, "));
    let cells = [format!("{short}`{flag}`"), help].map(|cell| cell.replace('|', "\\|").replace('\n', " "));
    format!("\n| {} |", cells.join(" | "))
}

/// Turns the names of pages into links, and words that Markdown would alter, such as flags, into code.
fn help_to_markdown(help: &str) -> String {
    let mark = |word: &str| {
        let bare = word.trim_matches(|letter| " \n()[]'.,:;".contains(letter));
        if let Some(page) = bare.strip_prefix("docs/") {
            word.replace(bare, &format!("[{page}](../{page})"))
        } else if bare.starts_with("--") || bare.contains(['_', '*', '<', '$', '"']) {
            word.replace(bare, &format!("`{bare}`"))
        } else {
            word.to_owned()
        }
    };
    let pieces = help.split('`').enumerate().map(|(index, piece)| match index % 2 {
        0 => piece.split_inclusive([' ', '\n']).map(mark).collect(),
        _ => format!("`{piece}`"),
    });
    pieces.collect()
}
