//! Generates the lists of flags for the parts that cannot ask clap: the crate of the configuration, and the
//! charts.

use std::fmt::Write as _;

use clap::{Args, Command};
use quorate_config::keys::{CONFIG_FILE_VARIABLE, KEYS, environment_name};
use quorate_config::service_flags::variable;
use quorate_testkit::manual::sync_page;

use super::is_config_key_flag;
use crate::cli::exec::ExecArguments;

const SERVICE_FLAGS_START: &str = "\
//! Written by `make pages` from the flags in src/cli: change those, not this.

/// The flags that declare an `env`. The libraries need them, too, to tell their variables from misspelt ones.
pub const SERVICE_FLAGS: &[&str] = &[
";

const FLAG_VARIABLES_START: &str = "\
{{/* The variable of each flag of the configuration. Written by `make pages`: change the flag, not this. */}}
{{- define \"quorate.flagVariables\" -}}
";

#[test]
fn generated_service_flags_match_exec_flags() {
    let exec = ExecArguments::augment_args(Command::new("exec"));
    let mut text = SERVICE_FLAGS_START.to_owned();
    for argument in exec.get_arguments().filter(|argument| !is_config_key_flag(argument)) {
        let help = argument.get_long_help().map_or_default(ToString::to_string);
        let Some((_, declared)) = help.rsplit_once("[env: ") else { continue };
        let flag = format!("--{}", argument.get_long().unwrap());
        assert_eq!(declared.trim_end_matches(']'), variable(&flag), "a variable has the name of its flag");
        writeln!(text, "    {flag:?},").unwrap();
    }
    sync_page("../crates/library/config/src/service_flags/generated.rs", &(text + "];\n"));
}

#[test]
fn chart_template_matches_flag_variables() {
    let of_keys = KEYS.iter().filter_map(|key| Some((key.flag?.to_owned(), environment_name(key.path))));
    let variables = of_keys.chain([("--config".to_owned(), CONFIG_FILE_VARIABLE.to_owned())]);
    let mut text = FLAG_VARIABLES_START.to_owned();
    for (flag, variable) in variables {
        writeln!(text, "{flag}: {variable}").unwrap();
    }
    sync_page("../charts/quorate/templates/shared/_flags.tpl", &(text + "{{- end -}}\n"));
}
