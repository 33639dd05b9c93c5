//! The commands of operators, each as a process of its own.

use std::fmt::Display;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_admin::change_voters::{Change, ChangeEvent, ChangeMode, Operator};
use quorate_admin::pause::{self, PauseOptions};
use quorate_admin::switchover::{self, SwitchoverOptions};
use tracing::info;

use super::{NAME, config};
use crate::history::{Command, CommandKind, Pause};
use crate::process::Process;
use crate::time::{self, NEVER, TTL};

const ONE_ELECTION: PauseOptions = PauseOptions { all: false, is_dry_run: false };
/// The voters' clocks end a pause, and may be stepped by so much.
const CLOCK_ERROR: Duration = Duration::from_secs(5);

/// Records a command from its start, because it may never end.
struct CommandRecorder<'a> {
    process: &'a Process,
    index: usize,
}

impl<'a> CommandRecorder<'a> {
    fn begin(process: &'a Process, kind: CommandKind) -> Self {
        info!("{kind:?} begins");
        let commands = &mut process.world.history().commands;
        let host = process.host.number;
        commands.push(Command { kind, host, span: time::now()..NEVER, outcome: None, ended_term: None });
        Self { process, index: commands.len() - 1 }
    }

    fn end<T>(self, result: &Result<T, impl Display>) {
        let command = &mut self.process.world.history().commands[self.index];
        command.span.end = time::now();
        command.outcome = Some(result.as_ref().map(drop).map_err(ToString::to_string));
        info!("{command:?}");
    }
}

/// `quorate pause --for`.
pub async fn pause(process: Arc<Process>, duration: Duration) {
    let world = &process.world;
    let began = time::now();
    let index = world.history().pauses.len();
    let host = process.host.number;
    world.history().pauses.push(Pause {
        name: NAME.to_owned(),
        host,
        possible: began..NEVER,
        guaranteed: None,
    });
    let running = CommandRecorder::begin(&process, CommandKind::Pause);
    let result = pause::pause(&config(&process), ONE_ELECTION, duration, None, |_| Ok(())).await.map(drop);
    running.end(&result);
    let clock_error = world.scaled(CLOCK_ERROR);
    let recorded = &mut world.history().pauses[index];
    recorded.possible.end = time::now() + duration + clock_error;
    recorded.guaranteed = result.is_ok().then(|| time::now()..began + duration.saturating_sub(clock_error));
}

/// `quorate resume`.
pub async fn resume(process: Arc<Process>) {
    for span in process.world.history().pauses.iter_mut().filter_map(|pause| pause.guaranteed.as_mut()) {
        span.end = span.end.min(time::now());
    }
    let running = CommandRecorder::begin(&process, CommandKind::Resume);
    let result = pause::resume(&config(&process), ONE_ELECTION, |_| Ok(())).await.map(|report| report.pause);
    running.end(&result);
    if let (Ok(Some(_)), Some(last)) = (result, process.world.history().pauses.last_mut()) {
        last.possible.end = last.possible.end.min(time::now());
    }
}

/// `quorate switchover --to`.
pub async fn switch_over(process: Arc<Process>, to_host: usize) {
    let running = CommandRecorder::begin(&process, CommandKind::Switchover { to_host });
    let to = &format!("host-{to_host}");
    let options = SwitchoverOptions { to, is_dry_run: false, ready_timeout: TTL };
    let result = switchover::switch_over(&config(&process), options, |_| {}).await;
    let from =
        result.as_ref().ok().map(|report| &report.from).filter(|from| from.identity.as_ref() != Some(to));
    process.world.history().commands[running.index].ended_term = from.map(|from| from.term);
    let result = result.map_err(|error| error.to_string());
    running.end(&result.and_then(|report| report.is_done.then_some(()).ok_or(report.message)));
}

/// The same for a pod, which may be on trial then.
pub async fn switch_over_to_pod(process: Arc<Process>, pod: String) {
    info!("switchover to {pod}");
    process.world.history().pod_switchovers.push(time::now());
    let options = SwitchoverOptions { to: &pod, is_dry_run: false, ready_timeout: TTL };
    let result = switchover::switch_over(&config(&process), options, |_| {}).await;
    info!("switchover: {:?}", result.map(|report| report.message));
}

/// `quorate change-voters --yes`.
pub async fn change_voters(process: Arc<Process>) {
    let running = CommandRecorder::begin(&process, CommandKind::ChangeVoters);
    let ttl = process.world.ttl();
    let config = config(&process);
    let change = Change::new(&config, &[], Some(ttl)).unwrap();
    let result = change.run(ChangeMode::Confirmed, 3 * ttl, &mut AutoConfirm).await;
    running.end(&result);
}

struct AutoConfirm;

impl Operator for AutoConfirm {
    fn notify(&mut self, _: ChangeEvent<'_>) -> io::Result<()> {
        Ok(())
    }

    fn confirm(&mut self) -> io::Result<bool> {
        Ok(true)
    }
}
