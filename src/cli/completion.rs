//! `quorate completion`: prints a shell's completion script.

use clap::Args;
use clap::builder::PossibleValuesParser;
use clap_complete::Shell;
use quorate_config::keys;

use super::{Exit, output};

/// Print the completion script for a shell
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct CompletionArguments {
    /// Which shell
    #[arg(value_enum)]
    shell: Shell,
}

const EXAMPLES: &str = "\
Examples:
  # bash, in this shell; put the line into ~/.bashrc for every shell
  source <(quorate completion bash)

  # zsh
  quorate completion zsh > ~/.zfunc/_quorate

  # fish
  quorate completion fish > ~/.config/fish/completions/quorate.fish

For zsh, add ~/.zfunc to fpath before compinit runs.";

pub(super) fn execute(arguments: &CompletionArguments, command: clap::Command) -> anyhow::Result<Exit> {
    let mut script = Vec::new();
    let mut command = command.mut_subcommands(|subcommand| subcommand.mut_args(with_completion_values));
    clap_complete::generate(arguments.shell, &mut command, "quorate", &mut script);
    output::print(&String::from_utf8(script)?)?;
    Ok(Exit::Success)
}

/// Lets shells complete the values of a configuration key. The parser itself accepts any text, because the
/// configuration's error message for a wrong value is better.
fn with_completion_values(argument: clap::Arg) -> clap::Arg {
    let words = keys::find(argument.get_id().as_str()).and_then(keys::Key::possible_values);
    match words {
        Some(words) => argument.value_parser(PossibleValuesParser::new(words)),
        None => argument,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_config::{Environment, Flags, load};

    #[test]
    fn completions_match_allowed_config_values() {
        for (key, words) in keys::KEYS.iter().filter_map(|key| Some((key, key.possible_values()?))) {
            let flags = Flags { values: vec![(key, "another".to_owned())], ..Flags::default() };
            let refused = load(&flags, &Environment::new::<&str, &str>([], None)).err();
            let message = refused.map_or_default(|refused| refused.to_string());
            assert!(message.contains(&format!("must be one of {}", words.join(", "))), "{key:?}: {message}");
        }
    }
}
