//! Programs that run a command while they have a lock, each with its defaults.

use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fmt};

use anyhow::{Context, Result};

use crate::consul;
use crate::servers::Ended;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Wrapper {
    Quorate,
    Etcdctl,
    Consul,
    SingleBeat,
}

pub const WRAPPERS: [Wrapper; 4] = [Wrapper::Quorate, Wrapper::Etcdctl, Wrapper::Consul, Wrapper::SingleBeat];

impl fmt::Display for Wrapper {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str(match self {
            Self::Quorate => "quorate exec",
            Self::Etcdctl => "etcdctl lock",
            Self::Consul => "consul lock",
            Self::SingleBeat => "single-beat",
        })
    }
}

impl Wrapper {
    /// Runs `rivals act FILE` once it has the lock.
    pub fn start(self, servers: &[String], lock: &str, file: &Path) -> Result<Ended> {
        let mut command = match self {
            Self::Quorate => quorate(servers, lock),
            Self::Etcdctl => {
                let mut command = Command::new("etcdctl");
                command.env("ETCDCTL_API", "3").args(["--endpoints", &servers.join(","), "lock", lock]);
                command
            }
            Self::Consul => consul::lock(&servers[0], lock),
            Self::SingleBeat => single_beat(&servers[0], lock),
        };
        // With `BENCH_LOG` set their logs are shown, to find out why something does not begin.
        let log = if env::var_os("BENCH_LOG").is_some() { Stdio::inherit() } else { Stdio::null() };
        command.arg(env::current_exe()?).arg("act").arg(file);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        Ok(Ended(command.spawn().with_context(|| format!("{self} does not start"))?))
    }
}

fn quorate(servers: &[String], lock: &str) -> Command {
    let program = env::var("QUORATE_BIN").unwrap_or_else(|_| "target/release/quorate".to_owned());
    let mut command = Command::new(program);
    command.args(["exec", "--listen", "127.0.0.1:0", "--election", lock]);
    // The names of the other parts: the servers remember the list that has used them.
    for (name, server) in ('a'..).zip(servers) {
        command.arg("--voter").arg(format!("{name}=redis://{server}"));
    }
    command.arg("--");
    command
}

/// As `scripts/tools.sh wrappers` installs it.
fn single_beat(server: &str, lock: &str) -> Command {
    let mut command = Command::new(".tools/wrappers/python");
    command
        .args(["-m", "singlebeat.beat"])
        .env("PYTHONPATH", ".tools/wrappers")
        .env("SINGLE_BEAT_REDIS_SERVER", format!("redis://{server}"))
        .env("SINGLE_BEAT_IDENTIFIER", lock);
    command
}
