//! The binary: the TLS provider, the command line, the exit code.

mod cli;

use std::process::ExitCode;

fn main() -> ExitCode {
    // rustls panics at the first TLS connection without a provider. This fails only if there already is one.
    let _already_there = rustls::crypto::ring::default_provider().install_default();
    cli::main().into()
}
