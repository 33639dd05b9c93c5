//! `quorate exec --once`. The program's code decides whether the job runs, and timers replace the supervisor.

use std::sync::Arc;
use std::time::Duration;

use quorate_agent::exec::{Contender, Starter, reads_history_first, wait_for_acquire_failure};
use quorate_config::once;
use quorate_host::{clock, task};
use quorate_proto::{EndReason, LeasePolicy};
use quorate_runtime::{Cause, JobEnd, RunResult, WorkEvent, WorkHandle, WorkState};
use quorate_steering::{Directory, Mode, Preference};
use quorate_supervisor::command::runner::Acquire;
pub use quorate_supervisor::command::runner::NotElectedReason;
use tokio::runtime::Handle;
use tokio::time::sleep;
use tracing::info;

use super::gate::{Gate, Run, work_until_soft_deadline};
use super::{NAME, TenureRecorder, agent};
use crate::history::JobStart;
use crate::process::Process;
use crate::time::{self, NEVER};

/// One scheduled run of a job.
#[derive(Clone, Copy)]
pub struct Job {
    /// Which of the scheduled runs it is.
    pub number: u32,
    /// How long its command takes.
    pub duration: Duration,
    /// The UID of the Kubernetes Job, if the process is a pod.
    pub uid: Option<&'static str>,
}

/// Returns why the job has not run here; `None` if it has, or if the process was asked to end.
pub async fn exec_once(process: Arc<Process>, job: Job) -> Option<NotElectedReason> {
    let world = &process.world;
    let began = time::now();
    let index = world.history().job_starts.len();
    world.history().job_starts.push(JobStart {
        number: job.number,
        process: process.number,
        host: process.host.number,
        span: began..NEVER,
        wall_span: wall_time()..NEVER,
        obstacle: None,
    });

    let (node, _, mut settings) = agent::node(&process);
    settings.policy = LeasePolicy::Lock;
    settings.timing.renew_interval = once::renew_interval(&settings.timing);
    if let Some(uid) = job.uid {
        settings.candidate_info.identity.extend([once::JOB_SEPARATOR, uid]);
    }

    let directory = Directory::new(settings.candidate_info.clone(), Mode::One, Arc::new(()));
    let mut set =
        node.join_set([NAME.to_owned()].into(), settings, Preference::default(), directory).unwrap();
    let (joined, removed) = set.next().await;
    let handle = joined.task.work_handle();
    handle.report(WorkEvent::CommandExpected);
    let control = joined.task.control.clone();
    let acquire = Acquire::Once { retries_failures: job.uid.is_some(), has_default_hold: true };
    let starter = Starter::of(handle.candidate_info(), job.uid.is_some(), clock::now().wall_us);
    if reads_history_first(starter, acquire) {
        control.stop_campaigning(Cause::Resigned);
    }
    let contender =
        Contender { handle: joined.task.handle.clone(), control, node, runtime: Handle::current(), starter };
    let (gate, mut runs) = Gate::new();
    let election = task::spawn(joined.run(gate, removed));

    let (run, obstacle) = tokio::select! {
        biased;
        () = process.shutdown.cancelled() => (None, None),
        run = runs.recv() => (run, None),
        obstacle = wait_for_acquire_failure(acquire, once::DEFAULT_HOLD_AT_LEAST, vec![contender]) => (None, Some(obstacle)),
    };
    drop(runs);
    info!(job.number, ?obstacle, "the wait of the job ends");
    world.history().job_starts[index].span.end = time::now();
    world.history().job_starts[index].wall_span.end = wall_time();
    world.history().job_starts[index].obstacle = obstacle;

    if let Some(run) = run {
        let hold =
            acquire.min_hold_after_wait(time::now().saturating_sub(began), once::DEFAULT_HOLD_AT_LEAST);
        run_and_hold(&process, &handle, run, job.duration, hold).await;
    }

    let has_left = set.end();
    election.await.unwrap().unwrap();
    has_left.await;
    obstacle
}

fn wall_time() -> Duration {
    Duration::from_micros(clock::now().wall_us)
}

async fn run_and_hold(
    process: &Process,
    handle: &WorkHandle,
    mut run: Run,
    duration: Duration,
    hold: Duration,
) {
    let term = run.term;
    let holding = TenureRecorder::begin(process, NAME, term);
    let command = async {
        handle.report(WorkEvent::State(term, WorkState::Ready));
        sleep(duration).await;
        handle.report(WorkEvent::Result(term, RunResult { exit_code: Some(0), cut_off: None }));
        handle.report(WorkEvent::JobEnded(term, JobEnd::Completed));
        sleep(hold.saturating_sub(duration)).await;
    };
    let reason = tokio::select! {
        biased;
        () = work_until_soft_deadline(&holding, handle, term) => EndReason::Lapsed,
        reason = &mut run.stop => reason.unwrap(),
        _ = process.shutdown.run_until_cancelled(command) => EndReason::Resigned,
    };
    holding.stop(reason).await;
}
