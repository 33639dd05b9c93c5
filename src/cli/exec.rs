//! `quorate exec`: run a command while leading.

mod conflicts;
#[cfg(test)]
mod decisions;
mod lifecycle;
mod plan;
mod roles;
mod rollout;

use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::{ArgGroup, Args, ValueEnum};
use nix::sys::signal::Signal;
use quorate_agent::exec;
use quorate_config::{Config, Environment, LogLevel, keys, once};
use quorate_redis::MAX_SLOTS;
use quorate_supervisor::guardian;

use super::flags::{ConfigFlags, parse_duration, parse_positive_duration};
use super::health_flags::HealthFlags;
use super::settings_owner::SettingsOwner;
use super::variables::{self, EnvFlagValues};
use super::{Exit, Supervision, output, with_candidate_config};

/// Run a command only on the leader, and stop it before another candidate leads
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = variables::move_env_to_help)]
#[command(group = ArgGroup::new("gives_up").args(["once", "acquire_timeout"]).multiple(true))]
pub(super) struct ExecArguments {
    /// Run a job on one of the hosts that start it within 30s, or in the same minute; the others exit with 0
    #[arg(long)]
    once: bool,
    /// The signal that asks the command to stop. A shell forwards no signals and ignores WINCH, so write
    /// `sh -c 'exec ./server'` [default: TERM]
    #[arg(long, env = "QUORATE_STOP_SIGNAL", value_name = "SIGNAL", value_parser = parse_signal)]
    stop_signal: Option<Signal>,
    /// What to do when the command exits by itself. release: hand over and campaign again; restart: after
    /// exit code 0, rerun it under the same lease; exit: exit with its code; hold: keep leading without it
    /// [default: release; with --acquire-timeout or --once: exit]
    #[arg(long, env = "QUORATE_ON_EXIT", value_enum)]
    on_exit: Option<OnExitFlag>,
    /// What to do if the command exits with an error, or fails a probe or hook. continue: follow --on-exit,
    /// but hand over after a failed probe or hook; exit: hand over and exit with its exit code, so that a
    /// container restarts. With several elections, a failure in one does not end the others. With --once,
    /// exit also skips the hold, so that a retry can begin
    #[arg(long, value_enum, default_value_t = OnFailureFlag::Continue)]
    #[arg(env = "QUORATE_ON_FAILURE")]
    on_failure: OnFailureFlag,
    /// A directory that outlives this process, for the count of its crashes, for which revisions are proven,
    /// and for --crash-release
    #[arg(long, value_name = "DIRECTORY")]
    state_dir: Option<PathBuf>,
    /// After the leader's container is killed, release its lease at the restart. auto: if
    /// Quorate is process 1, and --state-dir is on tmpfs; never: let the lease expire, so that effects of the
    /// killed work, such as a running SQL statement, have longer to end
    #[arg(long, value_enum, default_value_t = CrashRelease::Auto, value_name = "WHEN")]
    #[arg(env = "QUORATE_CRASH_RELEASE")]
    crash_release: CrashRelease,
    /// After leadership was lost: campaign again, or exit. A leader that was killed because it could not run in
    /// time exits anyway [default: restandby; with --on-exit exit: exit, also after a handover, so that a job
    /// never begins twice, unless there are several elections or --promote]
    #[arg(long, env = "QUORATE_ON_LOST", value_enum)]
    on_lost: Option<OnLostFlag>,
    /// Run the command once, or give up if another candidate leads after this time [default: never]
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", value_parser = parse_duration)]
    acquire_timeout: Option<Duration>,
    /// Exit with this code if another candidate leads after --acquire-timeout, like flock -E. With --once, 0 lets
    /// a run be skipped behind an earlier one. Missing voters, a pause and a job that was stopped keep their codes
    #[arg(long, requires = "gives_up", value_name = "CODE")]
    conflict_exit_code: Option<u8>,
    #[arg(
        long,
        help = "Keep the lease for at least this time from the start of the command, like ShedLock's \
                lockAtLeastFor: a short job that several hosts start runs once, even if their clocks differ [default: 0s]",
        allow_hyphen_values = true,
        value_name = "DURATION",
        value_parser = parse_duration
    )]
    hold_at_least: Option<Duration>,
    /// Stop the command after this time, and kill it timing.stopGrace later, so that work that hangs does not
    /// keep the lease. It then counts as having exited with 124 [default: never]
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", value_parser = parse_positive_duration)]
    #[arg(env = "QUORATE_HOLD_AT_MOST")]
    hold_at_most: Option<Duration>,
    /// After the command has ended by itself, keep the lease for up to this time while processes that it has
    /// started finish. Then stop them, with a warning. A job then counts as cut off, unless they are daemons
    /// [default: 30s for a job; 1s for a service, and as process 1 of a container]
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", value_parser = parse_duration)]
    #[arg(env = "QUORATE_CHILDREN_TIMEOUT")]
    children_timeout: Option<Duration>,
    #[arg(
        long,
        env = "QUORATE_LIMIT",
        help = "Let up to N processes run the command at a time, 1 to 64. Each has a slot of its own, from 0 to N - 1, \
                which the command finds in QUORATE_SLOT",
        default_value = "1",
        allow_hyphen_values = true,
        value_name = "N",
        value_parser = parse_limit
    )]
    limit: usize,
    /// Run the command in a PID namespace of its own, so that the kernel kills all of its processes at once;
    /// auto: if one can be made, shows no more of /proc than this process sees, and no probe or hook is a
    /// command. In a namespace the command cannot see or signal other processes of the host [default: auto;
    /// for a job with --acquire-timeout or --once: never]
    #[arg(long, env = "QUORATE_PID_NAMESPACE", value_enum)]
    pid_namespace: Option<Namespace>,
    #[command(flatten)]
    roles: roles::RoleFlags,
    #[command(flatten)]
    health: HealthFlags,
    #[command(flatten)]
    lifecycle: lifecycle::LifecycleFlags,
    #[command(flatten)]
    rollout: rollout::RolloutFlags,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
    /// The command with its arguments, after --
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum OnExitFlag {
    Release,
    Restart,
    Exit,
    Hold,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum OnFailureFlag {
    Continue,
    Exit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum CrashRelease {
    Auto,
    Never,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum OnLostFlag {
    Restandby,
    Exit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Namespace {
    Auto,
    Always,
    Never,
}

const EXAMPLES: &str = "\
Examples:
  # start this line twice on one host: only one of the workers runs at a time
  quorate exec --voter redis://localhost:6379 --election billing -- ./worker

  # a nightly job that runs on one host, although it is in the crontab of each;
  # put a job with >, | or && inside sh -c '...', or every host runs that part
  /usr/local/bin/quorate exec --once --election report -- /usr/local/bin/report

  # a script under a lock
  quorate exec --election migrate --acquire-timeout 30m -- ./migrate

  # a consumer that exits with 0 after some messages, to be started afresh
  quorate exec --config quorate.yaml --on-exit restart -- ./consume --limit 100

  # at most three exports at a time, each for an hour at most
  quorate exec --election export --limit 3 --hold-at-most 1h \\
    --on-exit exit -- ./export

  # a worker for each of 64 shards, spread over the machines that run this;
  # in sh -c write \"$QUORATE_ELECTION\": there {election} would run as code
  quorate exec --config quorate.yaml --election=shard-{0..63} \\
    -- ./worker --shard {election}

  # a server that runs everywhere; the leader's is promoted by a script
  quorate exec --config quorate.yaml \\
    --promote ./activate --demote ./deactivate -- ./server

  # hand over when the worker is stuck
  quorate exec --config quorate.yaml --health-start-period 2m \\
    --health-http http://localhost:8080/healthz -- ./worker

--once sets these defaults, and each flag overrides its own: --on-exit exit \
--hold-at-least 30s --pid-namespace never --listen 127.0.0.1:0 --log-level warn. \
A host that starts in a later minute, after both the job and \
the hold have ended, runs the job again (docs/hosts/cron.md).

A line with --once or --acquire-timeout ignores the variables of a service, such as QUORATE_ON_EXIT: only those under \
\"Configuration\" count. So does a line with --on-exit exit whose --election differs from QUORATE_ELECTION.

The command finds QUORATE_TERM, QUORATE_ELECTION, QUORATE_SLOT, QUORATE_IDENTITY, QUORATE_ADDRESS and, where there is one, \
QUORATE_STATUS_FILE in its environment. Pass the term to whatever you write to, and let it refuse smaller ones.

When leadership ends, the command gets the stop signal, and is killed with everything it has started before anybody \
else can lead. SIGTERM stops the command within timing.drainTimeout, and then releases the lease. docs/reference/exec.md has \
the other signals, and what can survive.

A command that ends by itself is run again, after its leader has handed over. With --on-exit exit, which \
--acquire-timeout and --once imply, and after SIGTERM, exec exits with the command's code. docs/reference/exec.md has the \
exit codes for a job that never began, or that Quorate stopped.";

pub(super) fn execute(
    arguments: &mut ExecArguments,
    owner: SettingsOwner,
    variables: &EnvFlagValues,
    supervision: Supervision,
) -> anyhow::Result<Exit> {
    arguments.config.0.may_belong_to_service = owner == SettingsOwner::OuterService;
    with_candidate_config(&arguments.config, supervision, |mut loaded| {
        if arguments.once {
            arguments.configure_once(&mut loaded.config);
        }
        let refuse = |message: &str, exit| {
            output::print_error(&variables.replace_flags_with_variables(message));
            Ok(exit)
        };
        // The guardian uses no decision that depends on `is_process_one`, which holds only for its child.
        let plan = match plan::decide(arguments, owner, &loaded.config, guardian::is_process_one()) {
            Ok(plan) => plan,
            Err(conflict) => return refuse(conflict, Exit::Configuration),
        };
        // The child process skips this check, because its parent (the guardian) has made it.
        if supervision.is_unguarded()
            && let Err(error) = exec::check_commands(&plan.work)
        {
            return refuse(&error.message, error.exit);
        }
        exec::run(loaded, &plan, supervision)
    })
}

impl ExecArguments {
    /// Whether a flag sets this key of the configuration. Other keys may be inherited from a service.
    fn sets_key(&self, path: &str) -> bool {
        self.config.0.values.iter().any(|(key, _)| key.path == path)
    }

    /// Applies the defaults of `--once`. They override the file's values, which are meant for the host's
    /// services, but not flags or variables.
    fn configure_once(&self, config: &mut Config) {
        let environment = Environment::for_this_process();
        let is_given =
            |path: &str| self.sets_key(path) || environment.raw(&keys::environment_name(path)).is_some();
        if !is_given("http.listen") {
            config.http.listen = (Ipv4Addr::LOCALHOST, 0).into();
            config.http.is_listen_given = true;
        }
        if !is_given("timing.renewInterval") {
            config.timing.core.renew_interval = once::renew_interval(&config.timing.core);
        }
        if !is_given("log.level") {
            config.log.level = LogLevel::Warn;
        }
    }
}

fn parse_limit(text: &str) -> Result<usize, String> {
    let limit = text.parse().ok().filter(|limit| (1..=MAX_SLOTS).contains(limit));
    limit.ok_or_else(|| format!("must be 1 to {MAX_SLOTS}: how many may run the command at a time"))
}

fn parse_signal(text: &str) -> Result<Signal, String> {
    let name = text.to_ascii_uppercase();
    let name = if name.starts_with("SIG") { name } else { format!("SIG{name}") };
    let number = || text.parse().ok().and_then(|number: i32| Signal::try_from(number).ok());
    let signal = Signal::from_str(&name).ok().or_else(number);
    signal
        .filter(|signal| !matches!(signal, Signal::SIGKILL | Signal::SIGSTOP))
        .ok_or_else(|| "must be a signal that a process can handle, such as TERM, INT, QUIT or 15".to_owned())
}
