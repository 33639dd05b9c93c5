//! The role of this process: started by a person, or by Quorate itself under a hidden name.

use std::env;
use std::ffi::OsString;
use std::io::{self, PipeWriter};
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use rustix::io::{FdFlags, fcntl_setfd};
use serde::{Deserialize, Serialize};

use super::launcher::LauncherRole;

const ELECTOR: &str = "__elector";
const WORK: &str = "__work";
const INIT: &str = "__init";
const KEEPER: &str = "__keeper";

/// The role of this process.
#[derive(Debug, PartialEq, Eq)]
pub enum ProcessRole {
    /// What the command line says.
    CommandLine(Vec<OsString>),
    /// The same, as the child of a guardian.
    Elector(Guarded, Vec<OsString>),
    /// The launcher of the work.
    Launcher(LauncherRole),
}

/// What a guardian passes to its elector.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Guarded {
    pub(super) by: Pid,
    /// Inherited, to send deadlines.
    pub(super) pipe: RawFd,
    /// Inherited, to receive stops.
    pub(super) stops: RawFd,
}

/// What keeps the descendants of the work together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Isolation {
    /// A process group; processes that leave it are found by descent.
    Group,
    /// A PID namespace, which no process can leave.
    Namespace,
}

impl Isolation {
    /// How many generations below the elector the command runs, and its orphans.
    pub(crate) fn generation_of_command(self) -> usize {
        match self {
            Self::Group => 1,
            // Below the keeper and PID 1.
            Self::Namespace => 3,
        }
    }
}

impl ProcessRole {
    /// Finds the role in a command line whose first word is the program's name.
    #[must_use]
    pub fn of(arguments: impl IntoIterator<Item = OsString>) -> Self {
        let arguments: Vec<OsString> = arguments.into_iter().collect();
        Self::hidden(&arguments).unwrap_or(Self::CommandLine(arguments))
    }

    fn hidden(arguments: &[OsString]) -> Option<Self> {
        let [program, name, parent, rest @ ..] = arguments else { return None };
        let parent = || Some(Pid::from_raw(parent.to_str()?.parse().ok()?));
        match name.to_str()? {
            ELECTOR => {
                let [pipe, stops, rest @ ..] = rest else { return None };
                let descriptor = |text: &OsString| text.to_str()?.parse().ok();
                let guarded = Guarded { by: parent()?, pipe: descriptor(pipe)?, stops: descriptor(stops)? };
                let arguments = std::iter::once(program).chain(rest).cloned().collect();
                Some(Self::Elector(guarded, arguments))
            }
            WORK => Some(Self::Launcher(LauncherRole::Work { parent: parent()?, task: Task::parse(rest)? })),
            KEEPER => {
                let [pipe, rest @ ..] = rest else { return None };
                let pipe = pipe.to_str()?.parse().ok()?;
                Some(Self::Launcher(LauncherRole::Keeper {
                    parent: parent()?,
                    pipe,
                    task: Task::parse(rest)?,
                }))
            }
            INIT => {
                let [pipe, rest @ ..] = rest else { return None };
                let pipe = pipe.to_str()?.parse().ok()?;
                Some(Self::Launcher(LauncherRole::Init { keeper: parent()?, pipe, task: Task::parse(rest)? }))
            }
            _ => None,
        }
    }
}

/// The command, and how it is asked to stop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// The signal that asks the command to stop, and the processes that it leaves behind.
    #[serde(with = "signal_number")]
    pub stop_signal: Signal,
    /// How long the command, with all that it has started, may take to stop while leadership goes on.
    pub drain_timeout: Duration,
    /// How long processes that the command leaves behind may take to stop, if nothing had asked the command to stop.
    pub stop_grace: Duration,
    /// The nice value of the command: the one that this program was started with.
    pub nice: i32,
    /// The command with its arguments.
    pub command: Vec<OsString>,
}

impl Task {
    fn parse(words: &[OsString]) -> Option<Self> {
        let [signal, drain_ms, grace_ms, nice, command @ ..] = words else { return None };
        let stop_signal = Signal::try_from(signal.to_str()?.parse::<i32>().ok()?).ok()?;
        let time = |ms: &OsString| Some(Duration::from_millis(ms.to_str()?.parse().ok()?));
        let drain_timeout = time(drain_ms)?;
        let stop_grace = time(grace_ms)?;
        let nice = nice.to_str()?.parse().ok()?;
        Some(Self { stop_signal, drain_timeout, stop_grace, nice, command: command.to_vec() })
    }

    fn words(&self) -> impl Iterator<Item = OsString> {
        let times = [self.drain_timeout, self.stop_grace].map(|time| time.as_millis().to_string());
        let [drain_ms, grace_ms] = times;
        let numbers = [(self.stop_signal as i32).to_string(), drain_ms, grace_ms, self.nice.to_string()];
        numbers.map(OsString::from).into_iter().chain(self.command.iter().cloned())
    }
}

mod signal_number {
    use nix::sys::signal::Signal;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it with a reference")]
    pub(super) fn serialize<S: Serializer>(signal: &Signal, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_i32(*signal as i32)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Signal, D::Error> {
        Signal::try_from(i32::deserialize(from)?).map_err(Error::custom)
    }
}

/// This program again, even if its file has been replaced.
#[must_use]
pub fn current_exe_command() -> Command {
    let own = Path::new("/proc/self/exe");
    let name = env::args_os().next().unwrap_or_else(|| "quorate".into());
    let mut command = if own.exists() { Command::new(own) } else { Command::new(&name) };
    command.arg0(name);
    command
}

/// The command line of this process, to be run as its elector, which inherits these descriptors.
pub(super) fn elector_command(pipe: RawFd, stops: RawFd) -> Command {
    let mut command = current_exe_command();
    let numbers = [Pid::this().as_raw(), pipe, stops].map(|number| number.to_string());
    command.arg(ELECTOR).args(numbers).args(env::args_os().skip(1));
    command
}

/// The work of this process, ready to start. It dies with the thread that starts it.
#[must_use]
pub fn work_command(task: &Task) -> Command {
    let mut command = current_exe_command();
    command.args([WORK, &Pid::this().to_string()]).args(task.words());
    command
}

/// The same in a PID namespace. If the command leaves processes behind, the child stays until they have ended, and the
/// exit code comes through `pipe` meanwhile. Close `pipe` before another child can inherit it.
pub(crate) fn namespace_command(task: &Task, pipe: &PipeWriter) -> io::Result<Command> {
    fcntl_setfd(pipe, FdFlags::empty())?;
    let mut command = current_exe_command();
    command.args([KEEPER, &Pid::this().to_string(), &pipe.as_raw_fd().to_string()]).args(task.words());
    Ok(command)
}

/// PID 1 of a new namespace, which inherits `pipe`. `keeper` is this process, numbered as in `/proc`.
pub(super) fn init_command(keeper: i32, pipe: RawFd, task: &Task) -> Command {
    let mut command = current_exe_command();
    command.args([INIT, &keeper.to_string(), &pipe.to_string()]).args(task.words());
    command
}

#[cfg(test)]
mod tests {
    #![expect(clippy::panic, clippy::unwrap_used, reason = "a test that fails may panic")]
    use std::ffi::OsStr;

    use super::*;

    fn words(command: &Command) -> Vec<OsString> {
        std::iter::once("quorate".into()).chain(command.get_args().map(OsStr::to_owned)).collect()
    }

    #[test]
    fn what_is_started_again_knows_as_what() {
        let task = Task {
            stop_signal: Signal::SIGQUIT,
            drain_timeout: Duration::from_millis(900),
            stop_grace: Duration::from_millis(300),
            nice: -3,
            command: vec!["sleep".into(), "5".into()],
        };
        let stage = LauncherRole::Work { parent: Pid::this(), task: task.clone() };
        assert_eq!(ProcessRole::of(words(&work_command(&task))), ProcessRole::Launcher(stage));
        let (_, pipe) = io::pipe().unwrap();
        let stage = LauncherRole::Keeper { parent: Pid::this(), pipe: pipe.as_raw_fd(), task: task.clone() };
        assert_eq!(
            ProcessRole::of(words(&namespace_command(&task, &pipe).unwrap())),
            ProcessRole::Launcher(stage)
        );
        let stage = LauncherRole::Init { keeper: Pid::from_raw(7), pipe: 9, task: task.clone() };
        assert_eq!(ProcessRole::of(words(&init_command(7, 9, &task))), ProcessRole::Launcher(stage));
        let ProcessRole::Elector(guarded, line) = ProcessRole::of(words(&elector_command(9, 11))) else {
            panic!("no elector")
        };
        assert_eq!(guarded, Guarded { by: Pid::this(), pipe: 9, stops: 11 });
        assert_eq!(line[1..], env::args_os().collect::<Vec<_>>()[1..]);
    }

    #[test]
    fn everything_else_is_a_command_line() {
        for line in [
            vec!["quorate"],
            vec!["quorate", "run", "--x"],
            vec!["quorate", "__elector"],
            vec!["quorate", "__elector", "7", "run"],
            vec!["quorate", "__elector", "7", "9", "run"],
            vec!["quorate", "__work", "x", "15"],
        ] {
            let line: Vec<OsString> = line.into_iter().map(OsString::from).collect();
            assert_eq!(ProcessRole::of(line.clone()), ProcessRole::CommandLine(line));
        }
    }
}
