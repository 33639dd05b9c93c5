//! What one holder means for a scheduled job and for a Deployment.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::time::sleep;

use super::{Demand, Unmet, leftovers, next_holder, require};
use crate::history::History;
use crate::oracles::{HANDOVER_LIMIT, MAX_JOB_WAIT, ROLLOUT_LIMIT};
use crate::time;
use crate::workloads::cron::{Job, NotElectedReason, exec_once};
use crate::workloads::rollouts::{Behavior, Deployment};
use crate::world::World;

/// No host takes a run for one of the same minute after this time.
const TIME_BETWEEN_RUNS: Duration = Duration::from_mins(2);
/// A broken revision may have begun its longest trial just before the good one comes.
const MAX_TRIAL_TIME: Duration = Duration::from_secs(80);
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

/// All hosts start a job at once. One runs it, and the others report that.
pub(super) async fn check_job(world: &Arc<World>, hosts: usize) -> Result<(), Unmet> {
    leftovers::end_processes(world).await?;
    sleep(TIME_BETWEEN_RUNS).await;

    let began = time::now();
    let job = Job { number: u32::MAX, duration: Duration::from_secs(1), uid: None };
    for host in 0..hosts {
        world.start(host, |process| exec_once(process, job).map(drop));
    }
    let has_run_once = |history: &History| {
        let starts: Vec<_> = history.job_starts.iter().filter(|start| start.number == job.number).collect();
        let skips = starts.iter().filter(|start| start.obstacle == Some(NotElectedReason::Holder)).count();
        let runs = history.tenures.iter().filter(|tenure| tenure.span.start >= began).count();
        require(runs == 1 && skips == hosts - 1, || format!("the job has {runs} runs: {starts:?}"))
    };
    Demand::OneHolder.within(world, MAX_JOB_WAIT, has_run_once).await
}

/// A good revision completes its rollout without an operator's help, and one of its pods works.
pub(super) async fn check_rollout(world: &World, mut deployment: Deployment) -> Result<(), Unmet> {
    let revision = deployment.revisions();
    deployment.roll_out(Behavior::ReadyAfter(Duration::ZERO));
    let deadline = time::now() + MAX_TRIAL_TIME + ROLLOUT_LIMIT;
    loop {
        deployment.run(STATUS_INTERVAL).await;
        if deployment.is_rolled_out() {
            break;
        }
        Demand::OneHolder
            .require(time::now() < deadline, || format!("revision {revision} is not rolled out"))?;
    }

    let holder = next_holder(world, HANDOVER_LIMIT).await?;
    Demand::OneHolder.require(holder.revision == Some(revision), || format!("after the rollout: {holder:?}"))
}
