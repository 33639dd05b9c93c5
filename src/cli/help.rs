//! Lays the help out: the commands in groups, and for each a short form that has only its common flags.

use std::fmt::Write as _;

use clap::{Arg, Command, CommandFactory};

use super::Arguments;

/// The groups of commands in the help. A build may lack some of these commands.
pub(super) const COMMAND_GROUPS: [(&str, &[&str]); 6] = [
    ("Elect a leader", &["run", "exec", "agent"]),
    ("In Kubernetes", &["inject", "injector"]),
    ("Inspect", &["status", "history", "wait", "check"]),
    ("Steer", &["resign", "switchover", "pause", "resume"]),
    ("Manage the voters", &["change-voters", "reset"]),
    ("Other commands", &["demo", "install", "completion", "man", "version"]),
];

/// The flags of the configuration that `-h` shows, after a command's own.
const COMMON_CONFIGURATION: [&str; 3] = ["config", "election", "voter"];

/// The flags that `-h` shows first, for commands that have too many of their own to show all.
fn common_flags(command: &str) -> Option<&'static [&'static str]> {
    Some(match command {
        "run" => &[
            "config",
            "election",
            "voter",
            "identity",
            "listen",
            "readiness",
            "ttl",
            "health-http",
            "print-config",
        ],
        "exec" => &[
            "config",
            "election",
            "voter",
            "identity",
            "listen",
            "ttl",
            "stop-signal",
            "on-exit",
            "once",
            "acquire-timeout",
            "limit",
            "health-http",
        ],
        "agent" => &["config", "voter", "socket", "listen", "ttl", "print-config"],
        "inject" => &[
            "release",
            "voter",
            "replicas",
            "only",
            "traffic",
            "readiness",
            "container",
            "command",
            "image",
            "options",
            "reuse-values",
            "remove",
        ],
        _ => return None,
    })
}

/// Builds the clap command with the custom help layout. Accepts the same command lines as [`Arguments`].
pub(super) fn command() -> Command {
    let root = with_short_help(Arguments::command(), "quorate help COMMAND").mut_subcommands(|command| {
        let full_help = format!("quorate help {}", command.get_name());
        with_short_help(with_common_flags_first(command), &full_help)
    });
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}{{after-help}}",
        format_command_groups(&root)
    );
    root.help_template(template)
}

fn format_command_groups(root: &Command) -> String {
    let header = root.get_styles().get_header();
    let mut text = String::new();
    for (title, names) in COMMAND_GROUPS {
        let commands = names.iter().filter_map(|name| root.find_subcommand(name));
        // Padded, so that all groups have the same columns.
        let rows = commands.zip(0..).map(|(command, order)| {
            Command::new(&*format!("{:<13}", command.get_name()).leak())
                .about(command.get_about().cloned().unwrap_or_default())
                .display_order(order)
        });
        let mut group = Command::new("group")
            .disable_help_subcommand(true)
            .help_template("{subcommands}")
            .subcommands(rows);
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{header}{title}:{header:#}\n{}", group.render_help().ansi());
    }
    text + &format!("{header}Options:{header:#}\n{{options}}")
}

fn with_common_flags_first(command: Command) -> Command {
    let listed = common_flags(command.get_name());
    command.mut_args(|argument: Arg| {
        let Some(flag) = argument.get_long() else { return argument.help_heading(None) };
        let position = |flags: &[&str]| flags.iter().position(|common| *common == flag);
        let is_own = listed.is_none() && argument.get_help_heading().is_none();
        match listed.map_or_else(|| position(&COMMON_CONFIGURATION), position) {
            Some(order) => argument.help_heading(None).display_order(order),
            None if is_own => argument.display_order(COMMON_CONFIGURATION.len()),
            None if argument.get_help_heading().is_none() => {
                argument.hide_short_help(true).help_heading("More options")
            }
            None => argument.hide_short_help(true),
        }
    })
}

/// `-h` has only the first example, and names the command that shows the full help.
fn with_short_help(command: Command, full_help: &str) -> Command {
    let long = command.get_after_help().map_or_default(ToString::to_string);
    let first = long.split("\n\n").next().unwrap_or_default();
    command.after_help(format!("{first}\n\nAll flags and more examples: {full_help}")).after_long_help(long)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_common_flag_exists() {
        for command in Arguments::command().get_subcommands() {
            for flag in common_flags(command.get_name()).unwrap_or_default() {
                let is_shown = |argument: &Arg| argument.get_long() == Some(flag) && !argument.is_hide_set();
                assert!(command.get_arguments().any(is_shown), "{} --{flag}", command.get_name());
            }
        }
    }
}
