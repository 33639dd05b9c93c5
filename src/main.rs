//! The program's entry point: installs the TLS provider, and runs the command line.

mod cli;

use std::process::ExitCode;

fn main() -> ExitCode {
    // rustls panics at the first TLS connection without a provider. Installing fails only if a provider is
    // already installed.
    let _already_installed = quorate_host::crypto::provider().install_default();
    cli::main().into()
}
