//! Stands in for `redis-server` in tests/voter.

use std::io;

use quorate_sim::standalone;

fn main() -> io::Result<()> {
    let argument = std::env::args_os().nth(1);
    let argument = argument.ok_or_else(|| io::Error::other("give a configuration file, or --version"))?;
    if argument == "--version" {
        println!("Simulated server v={}", standalone::VERSION);
        return Ok(());
    }
    standalone::run(argument.as_ref())
}
