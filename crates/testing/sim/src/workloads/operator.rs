//! The commands of operators, each as a process of its own.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_admin::change_voters::{Change, ChangeEvent, ChangeMode, Operator};
use quorate_admin::pause::{self, PauseOptions};
use quorate_admin::switchover::{self, SwitchoverOptions};
use tracing::info;

use super::{NAME, config};
use crate::history::{Pause, Switchover};
use crate::process::Process;
use crate::time::{self, NEVER, TTL};

const ONE_ELECTION: PauseOptions = PauseOptions { all: false, is_dry_run: false };
/// The voters' clocks end a pause, and may be stepped by so much.
const CLOCK_ERROR: Duration = Duration::from_secs(5);

/// `quorate pause --for`.
pub async fn pause(process: Arc<Process>, lasts: Duration) {
    let world = &process.world;
    let began = time::now();
    let index = world.history().pauses.len();
    world.history().pauses.push(Pause { name: NAME.to_owned(), possible: began..NEVER, guaranteed: None });
    info!("pause for {lasts:?}");
    let result = pause::pause(&config(&process), ONE_ELECTION, lasts, None, |_| Ok(())).await.map(drop);
    info!("pause: {result:?}");
    let recorded = &mut world.history().pauses[index];
    recorded.possible.end = time::now() + lasts + CLOCK_ERROR;
    recorded.guaranteed = result.is_ok().then(|| time::now()..began + lasts.saturating_sub(CLOCK_ERROR));
}

/// `quorate resume`.
pub async fn resume(process: Arc<Process>) {
    for span in process.world.history().pauses.iter_mut().filter_map(|pause| pause.guaranteed.as_mut()) {
        span.end = span.end.min(time::now());
    }
    info!("resume");
    let result = pause::resume(&config(&process), ONE_ELECTION, |_| Ok(())).await.map(|report| report.pause);
    info!("resume: {result:?}");
    if let (Ok(Some(_)), Some(last)) = (result, process.world.history().pauses.last_mut()) {
        last.possible.end = last.possible.end.min(time::now());
    }
}

/// `quorate switchover --to`.
pub async fn switch_over(process: Arc<Process>, to_host: usize) {
    let began = time::now();
    let to = &format!("host-{to_host}");
    info!("switchover to {to}");
    let options = SwitchoverOptions { to, is_dry_run: false, ready_timeout: TTL };
    let result = switchover::switch_over(&config(&process), options, |_| {}).await;
    info!("switchover: {:?}", result.as_ref().map(|report| &report.message));
    let from = result.ok().map(|report| report.from).filter(|from| from.identity.as_ref() != Some(to));
    let ended_term = from.map(|from| from.term);
    let switchover = Switchover { name: NAME.to_owned(), to_host, span: began..time::now(), ended_term };
    process.world.history().switchovers.push(switchover);
}

/// The same for a pod, which may be on trial then.
pub async fn switch_over_to_pod(process: Arc<Process>, pod: String) {
    info!("switchover to {pod}");
    let options = SwitchoverOptions { to: &pod, is_dry_run: false, ready_timeout: TTL };
    let result = switchover::switch_over(&config(&process), options, |_| {}).await;
    info!("switchover: {:?}", result.map(|report| report.message));
}

/// `quorate change-voters --yes`.
pub async fn change_voters(process: Arc<Process>) {
    let index = process.world.history().voter_changes.len();
    process.world.history().voter_changes.push((time::now()..NEVER, false));
    let config = config(&process);
    let change = Change::new(&config, &[], Some(TTL)).unwrap();
    let result = change.run(ChangeMode::Confirmed, 3 * TTL, &mut Agreeing).await;
    info!("change-voters: {result:?}");
    let (span, has_succeeded) = &mut process.world.history().voter_changes[index];
    span.end = time::now();
    *has_succeeded = result.is_ok();
}

struct Agreeing;

impl Operator for Agreeing {
    fn notify(&mut self, _: ChangeEvent<'_>) -> io::Result<()> {
        Ok(())
    }

    fn confirm(&mut self) -> io::Result<bool> {
        Ok(true)
    }
}
