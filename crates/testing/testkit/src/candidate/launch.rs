//! The command line of a candidate.

use std::fmt::Display;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use super::{Agent, eventually};

/// A voter timeout that suffices on a busy machine, limited to what fits into the TTL.
pub fn voter_timeout(ttl: Duration) -> Duration {
    (ttl / 5).min(Duration::from_secs(1)).max(ttl / 20)
}

/// The options of `unshare` that make a candidate process 1 of a container, which [`Agent::crash`] kills.
pub const CONTAINER: [&str; 4] = ["--pid", "--mount-proc", "--fork", "--kill-child"];

/// A candidate to start.
pub struct Launch {
    identity: String,
    command: Command,
    is_other_program: bool,
}

impl Launch {
    pub fn new<N: Display, U: Display>(
        identity: &str,
        voters: impl IntoIterator<Item = (N, U)>,
        ttl: Duration,
    ) -> Self {
        Self::of("run", identity, voters, ttl)
    }

    /// `quorate agent`.
    pub fn agent<N: Display, U: Display>(
        identity: &str,
        voters: impl IntoIterator<Item = (N, U)>,
        ttl: Duration,
    ) -> Self {
        Self::of("agent", identity, voters, ttl).without("--election=orders")
    }

    /// `quorate exec` of a command.
    pub fn exec<N: Display, U: Display>(
        identity: &str,
        voters: impl IntoIterator<Item = (N, U)>,
        ttl: Duration,
        options: &[&str],
        work: &[&str],
    ) -> Self {
        let mut launch = Self::of("exec", identity, voters, ttl);
        launch.command.args(options).arg("--").args(work).stdin(Stdio::null());
        launch
    }

    fn of<N: Display, U: Display>(
        subcommand: &str,
        identity: &str,
        voters: impl IntoIterator<Item = (N, U)>,
        ttl: Duration,
    ) -> Self {
        let mut command = Command::new(crate::program());
        command.args([subcommand, "--election=orders", "--identity", identity]);
        command.arg("--ttl").arg(format!("{}ms", ttl.as_millis()));
        command.env("QUORATE_TIMING_VOTER_TIMEOUT", format!("{}ms", voter_timeout(ttl).as_millis()));
        command.args(["--listen", "127.0.0.1:0", "--log-format", "json", "--log-level", "info"]);
        for (name, url) in voters {
            command.arg("--voter").arg(format!("{name}={url}"));
        }
        Self { identity: identity.to_owned(), command, is_other_program: false }
    }

    pub fn environment(mut self, name: &str, value: &str) -> Self {
        self.command.env(name, value);
        self
    }

    /// Lets a library replace functions of the C library.
    pub fn preload(mut self, library: &Path) -> Self {
        self.command.envs(crate::wall_clock::preload_variables(library));
        self
    }

    /// Runs the candidate under another program, for instance as PID 1 of a namespace. The command line
    /// follows the given arguments.
    pub fn wrapped_in(mut self, program: &str, arguments: &[&str]) -> Self {
        let mut command = Command::new(program);
        command.args(arguments).arg(self.command.get_program()).args(self.command.get_args());
        command.envs(self.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        self.command = command;
        self
    }

    /// The same command line with another program, such as a released one.
    pub fn with_program(mut self, program: &Path) -> Self {
        self.is_other_program = program != crate::program();
        let mut command = Command::new(program);
        command.args(self.command.get_args());
        command.envs(self.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        self.command = command;
        self
    }

    /// Listens on this address, and not on loopback.
    pub fn listen(self, address: &str) -> Self {
        self.replace_argument("127.0.0.1:0", address)
    }

    pub fn election(self, name: &str) -> Self {
        self.replace_argument("--election=orders", &format!("--election={name}"))
    }

    /// Names the election as the manifest of a pod does.
    pub fn election_by_variable(self) -> Self {
        self.without("--election=orders").environment("QUORATE_ELECTION", "orders")
    }

    pub fn without(self, argument: &str) -> Self {
        self.replaced(argument, None)
    }

    /// Replaces the argument `before` with `after`.
    pub fn replace_argument(self, before: &str, after: &str) -> Self {
        self.replaced(before, Some(after))
    }

    fn replaced(mut self, before: &str, after: Option<&str>) -> Self {
        let replaced = |argument: &std::ffi::OsStr| {
            if argument == before { after.map(Into::into) } else { Some(argument.to_owned()) }
        };
        let mut command = Command::new(self.command.get_program());
        command.args(self.command.get_args().filter_map(replaced));
        command.envs(self.command.get_envs().filter_map(|(name, value)| Some((name, value?))));
        self.command = command;
        self
    }

    pub fn flag(mut self, flag: &str, value: &str) -> Self {
        self.command.args([flag, value]);
        self
    }

    /// Asserts that the process exits with `code` at startup, and returns its stderr.
    pub fn assert_refused(mut self, code: i32) -> String {
        let output = self.without_inherited_env().output().unwrap();
        assert_eq!(output.status.code(), Some(code));
        String::from_utf8(output.stderr).unwrap()
    }

    /// Starts the process without waiting until it listens.
    pub fn spawn(mut self) -> Child {
        self.without_inherited_env().stderr(Stdio::null()).spawn().unwrap()
    }

    pub fn start(mut self) -> Agent {
        let child = self.without_inherited_env().stderr(Stdio::piped()).spawn().unwrap();
        Agent::listening(self.identity, child, self.is_other_program)
    }

    /// Removes the `QUORATE_*` variables of the shell that runs the tests, and those of a pod in which it runs.
    fn without_inherited_env(&mut self) -> &mut Command {
        for (name, _) in std::env::vars_os() {
            let is_inherited = self.command.get_envs().all(|(given, _)| given != name);
            let is_of_pod = name == "KUBERNETES_SERVICE_HOST" || name == "POD_NAME";
            if is_inherited && (is_of_pod || name.as_encoded_bytes().starts_with(b"QUORATE_")) {
                self.command.env_remove(name);
            }
        }
        &mut self.command
    }
}

/// A leader that holds all its voters, and a standby that sees it.
pub fn leader_and_standby(launch: impl Fn(&str) -> Launch) -> [Agent; 2] {
    let leader = launch("leader").start();
    eventually("all voters held", || {
        let status = leader.status();
        status["votersHeld"] == status["voter"].as_array().unwrap().len()
    });
    let standby = launch("standby").start();
    eventually("the standby sees it", || standby.sees_leader("leader"));
    [leader, standby]
}
