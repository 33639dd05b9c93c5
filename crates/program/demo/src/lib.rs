//! `quorate demo`: real servers and real candidates, and what happens when things break.
//!
//! Promise: however the demo ends, it ends all its processes and removes their files. The exit code is 0 only
//! if everything that it saw is as the protocol promises.

mod candidate;
mod cluster;
mod endpoints;
mod http_client;
mod interrupt;
mod leadership_log;
mod live;
mod poller;
mod printer;
mod scenario;
mod script;
mod scripted;
mod summary;
mod times;

use std::path::PathBuf;

use anyhow::Context;

pub use self::live::has_terminal;

/// The programs that can be a voter; the first one found is used.
const SERVER_PROGRAMS: [&str; 2] = ["redis-server", "valkey-server"];

/// How a demo ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Everything was as the protocol promises.
    Passed,
    /// A guarantee was violated, or the demo was interrupted. The reason has been printed.
    Failed,
}

/// Shows servers and candidates on the terminal, and lets the user break them. The candidates are
/// `quorate run` of the program that calls this.
///
/// # Errors
///
/// If no server is installed, or a process or the terminal cannot be used.
pub fn run_interactive() -> anyhow::Result<Outcome> {
    live::execute(&server_program()?)
}

/// Runs the eight steps of the scripted demo, and measures each.
///
/// # Errors
///
/// As [`run_interactive`].
pub fn run_scripted() -> anyhow::Result<Outcome> {
    script::execute(&server_program()?)
}

fn server_program() -> anyhow::Result<PathBuf> {
    SERVER_PROGRAMS.iter().find_map(|name| find_in_path(name)).context(
        "the demo needs a Redis server, and neither redis-server nor valkey-server is on the PATH; install one (Debian, \
         Ubuntu: apt-get install redis-server; Fedora: dnf install valkey), or run `make demo`, which does",
    )
}

/// Finds a program in `PATH`, as a shell does.
fn find_in_path(name: &str) -> Option<PathBuf> {
    use std::os::unix::fs::PermissionsExt;
    let is_program = |file: &PathBuf| {
        file.metadata().is_ok_and(|info| info.is_file() && info.permissions().mode() & 0o111 != 0)
    };
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|directory| directory.join(name)).find(is_program)
}
