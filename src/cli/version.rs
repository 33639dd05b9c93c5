//! `quorate version`: prints the version, the platform and the record format.

use clap::{Args, ValueEnum};
use quorate_proto::FORMAT;
use serde::Serialize;

use super::{Exit, output};

/// Print the version, and the format version of the data on the voters
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct VersionArguments {
    /// Text for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = VersionOutput::Text)]
    output: VersionOutput,
}

const EXAMPLES: &str = "\
Examples:
  quorate version

  # for a script
  quorate version -o json | jq -r .version

docs/operate/upgrading.md has a table of all formats.";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum VersionOutput {
    Text,
    Json,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Build {
    name: &'static str,
    version: &'static str,
    os: &'static str,
    arch: &'static str,
    record_format: u32,
}

pub(super) fn execute(arguments: &VersionArguments) -> anyhow::Result<Exit> {
    let build = Build {
        name: env!("CARGO_PKG_NAME"),
        version: env!("CARGO_PKG_VERSION"),
        os: std::env::consts::OS,
        arch: std::env::consts::ARCH,
        record_format: FORMAT,
    };
    output::print(&match arguments.output {
        VersionOutput::Text => {
            // Print a single line, because scripts extract the version from it.
            let Build { name, version, os, arch, record_format } = build;
            format!("{name} {version} ({os} {arch}), record format {record_format}\n")
        }
        VersionOutput::Json => format!("{}\n", serde_json::to_string(&build)?),
    })?;
    Ok(Exit::Success)
}
