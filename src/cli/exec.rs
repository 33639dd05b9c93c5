//! `quorate exec`: run a command while leading.

mod child;
mod commands;
mod follow;
mod hold;
mod lifecycle;
mod link;
mod outcome;
mod roles;
mod rollout;
mod slots;

use std::ffi::{OsStr, OsString};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, ValueEnum};
use nix::sys::signal::Signal;
use quorate_agent::TakenPort;
use quorate_agent::{AgentContext, AgentExtension};
use quorate_config::{Config, Loaded, Watchdog};
use quorate_supervisor::crash_loop::CrashLoop;
use quorate_supervisor::executable::{self, NotRunnable};
use quorate_supervisor::gate::runner::{
    self, Acquire, Backoffs, CommandPlan, FORWARDED, OnExit, OnLost, Slots,
};
use quorate_supervisor::guardian::{DeadlineSender, Isolation, StopSignals, Task};
use quorate_supervisor::isolation::{self, PidNamespace};
use quorate_supervisor::{processes, protections};

use self::outcome::ExitPolicy;
use super::flags::{ConfigFlags, positive, time};
use super::health_flags::HealthFlags;
use super::{Exit, Supervision, output, supervision};

pub(super) use follow::ChildArguments;

/// Run a command while leading, never longer, and nowhere else at the same time
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct ExecArguments {
    /// The signal that asks the command to stop. A shell passes none on: let it start a server by `exec`, above all for WINCH,
    /// which does not even end the shell [default: TERM]
    #[arg(long, value_name = "SIGNAL", value_parser = signal)]
    stop_signal: Option<Signal>,
    /// After the command has ended by itself: hand over, campaign and run it again; or end with its exit code; or go
    /// on leading without it
    #[arg(long, value_enum, default_value_t = WhenExited::Release)]
    on_exit: WhenExited,
    /// After the command has ended with an error, or has failed a probe or hook: do as after any other end;
    /// or hand over and end with its exit code, so that a container restarts. Of several elections, none ends the others
    #[arg(long, value_enum, default_value_t = WhenFailed::Continue)]
    on_failure: WhenFailed,
    /// A directory that outlives this process, for the count of its crashes and for which revisions are proven
    #[arg(long, value_name = "DIRECTORY")]
    state_dir: Option<PathBuf>,
    /// After leadership was lost: campaign again, or end with 75. A leader that was killed because it could not run in
    /// time ends with 75 anyway [default: restandby; with --acquire-timeout and --on-exit exit: exit, also after a
    /// handover, so that a job never begins twice]
    #[arg(long, value_enum)]
    on_lost: Option<WhenLost>,
    /// Give up with 75 if another candidate leads after this time [default: never]
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", value_parser = time)]
    acquire_timeout: Option<Duration>,
    /// End with this code instead of 75 if another candidate leads after --acquire-timeout, like flock -E. Missing
    /// voters, a pause and a job that was stopped keep their codes
    #[arg(long, requires = "acquire_timeout", value_name = "CODE")]
    conflict_exit_code: Option<u8>,
    #[arg(
        long,
        help = "Keep the lease for at least this time from the start of the command, like ShedLock's \
                lockAtLeastFor: a short job that several hosts start runs once, even if their clocks differ",
        default_value = "0s",
        allow_hyphen_values = true,
        value_name = "DURATION",
        value_parser = time
    )]
    hold_at_least: Duration,
    /// Stop the command after this time, and kill it timing.stopGrace later, so that work that hangs does not keep the
    /// lease. It then counts as having ended with 124 [default: never]
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", value_parser = positive)]
    hold_at_most: Option<Duration>,
    #[arg(
        long,
        help = "Let up to N processes run the command at a time, 1 to 64. Each has a slot of its own, from 0 to N - 1, \
                which the command finds in QUORATE_SLOT",
        default_value = "1",
        allow_hyphen_values = true,
        value_name = "N",
        value_parser = slots::limit
    )]
    limit: usize,
    /// Run the command in a PID namespace of its own, so that the kernel kills all of its processes at once; auto: if
    /// one can be made, shows no more of /proc than this process sees, and no probe or hook is a command
    #[arg(long, value_enum, default_value_t = Namespace::Auto)]
    pid_namespace: Namespace,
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
enum WhenExited {
    Release,
    Exit,
    Hold,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum WhenFailed {
    Continue,
    Exit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum WhenLost {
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
  # a worker that runs on one machine of three; start the same line on each
  quorate exec --config quorate.yaml -- ./worker --queue orders

  # a nightly job runs once if this is a script that the crontabs of three
  # hosts start by its path, such as `0 2 * * * /usr/local/bin/nightly`
  /usr/local/bin/quorate exec --election nightly --acquire-timeout 0 \\
    --on-exit exit --hold-at-least 1m -- /usr/local/bin/report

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
  quorate exec --config quorate.yaml \\
    --health-http http://localhost:8080/healthz -- ./worker

The command finds QUORATE_TERM, QUORATE_ELECTION, QUORATE_SLOT, QUORATE_IDENTITY, QUORATE_ADDRESS and, where there is one, \
QUORATE_STATUS_FILE in its environment. Pass the term to whatever you write to, and let it refuse smaller ones.

When leadership ends the command gets the stop signal, and is killed with everything it has started before anybody \
else can lead; docs/exec.md names what can survive. SIGTERM ends the command within timing.drainTimeout, then releases the lease; a second one ends at \
once. SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM and SIGWINCH are forwarded, unless they were ignored from the start (nohup). \
If the command ends within timing.drainTimeout after one of them, exec ends too instead of running it again. Without a \
command SIGHUP and SIGQUIT end exec.

A command that ends by itself is run again, after its leader has handed over. With --on-exit exit, and after SIGTERM, exec \
ends with the command's code (124: stopped by --hold-at-most, 125: Quorate's launcher failed, 126: cannot be run, 127: not found, 128 + n: by signal n). It \
ends with 75 if it was not elected in time or leadership was lost, and with 69 if no quorum of voters answered in \
that time.";

/// The signals that ask for a clean end. SIGHUP is forwarded to the command. SIGINT stays ignored if it was ignored
/// before, as in the background jobs of scripts.
fn stops() -> Vec<Signal> {
    let interrupts = (!processes::is_ignored(Signal::SIGINT)).then_some(Signal::SIGINT);
    [Signal::SIGTERM].into_iter().chain(interrupts).collect()
}

/// The signals by which a container runtime may stop a pod. If such a signal were only forwarded, the work would stop
/// without its hook, and the kubelet might kill the container before the lease is released.
fn container_stops(arguments: &ExecArguments, is_set: bool) -> Vec<Signal> {
    /// Those of nginx and php-fpm, of haproxy, and of httpd.
    const OF_IMAGES: [Signal; 3] = [Signal::SIGQUIT, Signal::SIGUSR1, Signal::SIGWINCH];
    // The commands of a set, and those with roles, get the image's signal only if it is forwarded.
    let gets_its_signal = arguments.stop_signal.is_some() || !is_set && arguments.roles.roles().is_none();
    let is_in_pod = arguments.state_dir.is_some();
    if is_in_pod && gets_its_signal || arguments.lifecycle.lifecycle().pre_stop.is_some() {
        stops().into_iter().chain(OF_IMAGES).chain(arguments.stop_signal).collect()
    } else {
        Vec::new()
    }
}

pub(super) fn execute(
    loaded: Loaded,
    arguments: &ExecArguments,
    supervision: Supervision,
) -> anyhow::Result<Exit> {
    let is_set = loaded.config.election_set.is_some();
    let refusal = commands::refusal(arguments)
        .filter(|_| is_set)
        .or_else(|| roles::refusal(arguments))
        .or_else(|| hold::refusal(arguments))
        .or_else(|| slots::refusal(arguments, &loaded.config));
    if let Some(sentence) = refusal {
        output::print_error(sentence);
        return Ok(Exit::Configuration);
    }
    let lifecycle = arguments.lifecycle.lifecycle();
    if supervision.is_alone() {
        // Checked before the election, because a leadership without a command would be useless.
        let command =
            executable::check_command(arguments.command.first().map_or(OsStr::new(""), |name| name));
        let mut lines = arguments.roles.lines().chain(arguments.health.cmd.as_deref());
        if let Err(NotRunnable { code, message }) =
            command.and_then(|()| lines.try_for_each(executable::check_line))
        {
            output::print_error(&message);
            return Ok(Exit::Command(code));
        }
        let from_runtime = &container_stops(arguments, is_set);
        return supervision::guard(&loaded.config, StopSignals { kinds: &stops(), from_runtime });
    }
    let (deadline_sender, stops) = supervision.begin(&stops(), &FORWARDED)?;
    // The command must not inherit an ignored stop signal.
    processes::unignore(arguments.stop_signal.unwrap_or(Signal::SIGTERM))
        .context("--stop-signal cannot be used")?;
    let pid_namespace = match arguments.pid_namespace {
        Namespace::Auto => PidNamespace::Auto,
        Namespace::Always => PidNamespace::Always,
        Namespace::Never => PidNamespace::Never,
    };
    let isolation = isolation::choose(pid_namespace, lifecycle.runs_commands())?;
    let (mut config, _written_at_the_end) = quorate_agent::begin(loaded)?;
    protections::log(&config.election, watchdog(&config), isolation, &deadline_sender);
    if arguments.limit > 1 {
        config.election_set = Some(slots::elections(&config.election, arguments.limit));
    }
    let options = quorate_agent::CampaignOptions {
        is_lock: arguments.acquire_timeout.is_some(),
        work_policy: Some(rollout::policy(arguments, &config)),
    };
    quorate_agent::campaign(
        &config,
        TakenPort::Replace,
        stops,
        options,
        |AgentContext { address, shutdown, .. }| {
            let mut plan = plan(&config, arguments, isolation, address);
            if is_set {
                return commands::extension(plan, config.log, shutdown);
            }
            plan.exits_on_failure = arguments.on_failure == WhenFailed::Exit;
            let crash_loop =
                arguments.state_dir.as_deref().filter(|_| plan.exits_on_failure).map(CrashLoop::load);
            if let Some(crash_loop) = &crash_loop {
                crash_loop.log_pause(&config.election);
                plan.first_pause = crash_loop.first_pause();
            }
            let policy = ExitPolicy {
                on_exit: arguments.on_exit,
                conflict_code: arguments.conflict_exit_code,
                crash_loop,
            };
            Ok(if arguments.limit > 1 {
                slots::extension(
                    plan,
                    Slots::builder(&config.election, arguments.limit),
                    policy,
                    deadline_sender,
                    shutdown,
                )
            } else {
                single_extension(plan, policy, deadline_sender)
            })
        },
    )
}

/// The runner of a single election is a thread of this process.
fn single_extension(
    mut plan: CommandPlan,
    policy: ExitPolicy,
    deadline_sender: DeadlineSender,
) -> AgentExtension<'static> {
    // For the election's thread, and for the command's thread, which it starts. The other threads already run.
    plan.task.nice = processes::raise_priority();
    let (started, is_started) = tokio::sync::oneshot::channel();
    let mut unstarted = Some((plan, deadline_sender, started));
    let gates = Box::new(move |context| {
        let (plan, deadline_sender, started) =
            unstarted.take().context("a single election has begun twice")?;
        let (gate, outcome) =
            runner::start(plan, context, deadline_sender).context("no thread for the command")?;
        // The receiver is dropped only when the process ends.
        let _ = started.send(outcome);
        Ok(vec![gate])
    });
    let companion = Box::pin(async move {
        let Ok(outcome) = is_started.await?.await else { bail!("the thread of the command broke") };
        Ok(policy.exit(outcome))
    });
    AgentExtension { gates, companion, outlasts: true }
}

fn watchdog(config: &Config) -> Watchdog {
    config.watchdog.unwrap_or(Watchdog::Kill)
}

fn plan(
    config: &Config,
    arguments: &ExecArguments,
    isolation: Isolation,
    address: SocketAddr,
) -> CommandPlan {
    let ExecArguments { stop_signal, on_exit, on_lost, acquire_timeout, health, .. } = arguments;
    let is_job = acquire_timeout.is_some() && *on_exit == WhenExited::Exit;
    let environment = vec![
        ("QUORATE_IDENTITY".to_owned(), Some(config.identity.clone().into())),
        ("QUORATE_ADDRESS".to_owned(), Some(reachable(address).to_string().into())),
        // Removes the variable of an outer `quorate exec` if this one writes no file.
        ("QUORATE_STATUS_FILE".to_owned(), config.status_file.clone().map(PathBuf::into_os_string)),
    ];
    CommandPlan {
        task: Task {
            stop_signal: stop_signal.unwrap_or(Signal::SIGTERM),
            drain_timeout: config.timing.drain_timeout,
            stop_grace: config.timing.stop_grace,
            // Set by the process that raises its priority, and starts the command.
            nice: 0,
            command: arguments.command.clone(),
        },
        is_stop_signal_given: stop_signal.is_some(),
        environment,
        on_exit: match on_exit {
            WhenExited::Release => OnExit::Release,
            WhenExited::Exit => OnExit::Exit,
            WhenExited::Hold => OnExit::Hold,
        },
        // Set unless there are several commands.
        exits_on_failure: false,
        first_pause: Duration::ZERO,
        on_lost: match on_lost {
            None | Some(WhenLost::Exit) if is_job => OnLost::ExitJob,
            None | Some(WhenLost::Restandby) => OnLost::Restandby,
            Some(WhenLost::Exit) => OnLost::Exit,
        },
        acquire: acquire_timeout.map_or(Acquire::Forever, Acquire::Within),
        roles: arguments.roles.roles(),
        isolation,
        watchdog: watchdog(config),
        hold_at_least: arguments.hold_at_least,
        hold_at_most: arguments.hold_at_most,
        health: health.check(),
        lifecycle: arguments.lifecycle.lifecycle(),
        backoffs: Backoffs::new(health.backoff),
    }
}

/// The address at which processes of this host reach an agent that listens on `bound`.
pub(super) fn reachable(bound: SocketAddr) -> SocketAddr {
    let ip = match bound.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        // The socket takes IPv4, too, and more hosts have a loopback of IPv4 than one of IPv6.
        IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        ip => ip,
    };
    SocketAddr::new(ip, bound.port())
}

fn signal(text: &str) -> Result<Signal, String> {
    let name = text.to_ascii_uppercase();
    let name = if name.starts_with("SIG") { name } else { format!("SIG{name}") };
    let number = || text.parse().ok().and_then(|number: i32| Signal::try_from(number).ok());
    let signal = Signal::from_str(&name).ok().or_else(number);
    signal
        .filter(|signal| !matches!(signal, Signal::SIGKILL | Signal::SIGSTOP))
        .ok_or_else(|| "must be a signal that a process can handle, such as TERM, INT, QUIT or 15".to_owned())
}
