//! `quorate exec` in a pod: the real election, trials and `/readyz`. A few timers replace the supervisor and
//! its command.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::Request;
use quorate_agent::Endpoints;
use quorate_config::Readiness;
use quorate_runtime::metrics::Metrics;
use quorate_steering::{Directory, Mode, Preference, Revision, RevisionStanding, TrialTimeout, WorkPolicy};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;
use tracing::info;

use super::{Behavior, MIN_READY, TICK};
use crate::process::Process;
use crate::time;
use crate::workloads::ballot_store::MemoryBallotStore;
use crate::workloads::scraper::{render, run_with_scraping};
use crate::workloads::{NAME, WaitRecorder, agent, gate};

/// A sixth of the default, for which a run would mostly wait.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone)]
pub(super) struct Template {
    pub(super) name: String,
    pub(super) revision: usize,
    pub(super) behavior: Behavior,
    pub(super) is_only_leader_ready: bool,
    pub(super) has_trials: bool,
    pub(super) releases_after_crash: bool,
}

/// What the container has shown last.
#[derive(Clone, Copy, Default)]
pub(super) struct ProbeResult {
    pub(super) is_ready: bool,
    pub(super) standing: Option<RevisionStanding>,
}

impl Template {
    fn policy(&self) -> WorkPolicy {
        WorkPolicy {
            revision: self.has_trials.then(|| Revision {
                workload: "shop/deployment/orders".to_owned(),
                name: self.revision.to_string(),
                min_ready: MIN_READY,
                trials: 1,
                needs_trial: self.is_only_leader_ready,
                has_set: false,
                state_dir: Some(self.name.as_str().into()),
                in_cluster: None,
            }),
            has_readiness: !matches!(self.behavior, Behavior::CrashesAfter(_)),
            has_health_check: false,
            is_proven_by_liveness: false,
            trial_timeout: TrialTimeout::Guessed(TRIAL_TIMEOUT),
            unready_timeout: Some(Duration::from_mins(5)),
            has_slots: false,
        }
    }
}

/// Ends at the shutdown, or after the command has failed.
pub(super) async fn run(process: Arc<Process>, template: Template, probed: Rc<Cell<ProbeResult>>) {
    info!("{} starts", template.name);
    let (node, _, mut settings) = agent::node(&process);
    settings.candidate_info.identity.clone_from(&template.name);
    settings.candidate_info.revision = Some(template.revision.to_string());
    process.world.history().pod_starts.push((time::now(), template.revision));
    let metrics = Metrics::new(&settings.candidate_info, 1).unwrap();
    let directory = Directory::new(settings.candidate_info.clone(), Mode::One, Arc::new(()));
    directory.set_work_policy(template.policy());
    let names = [NAME.to_owned()].into();
    let set = node.join_set(names, settings, Preference::default(), directory.clone()).unwrap();
    let work = async |handle: &_, resigner: &_, run| {
        gate::run_command(&process, template.behavior, Some(template.revision), handle, resigner, run).await;
    };
    let probing = async {
        process.shutdown.run_until_cancelled(probe(&process, &template, directory.clone(), &probed)).await;
        probed.take();
    };
    let ballot_store =
        template.releases_after_crash.then(|| MemoryBallotStore::new(&process, template.name.clone()));
    let campaigning = gate::campaign(set, true, ballot_store, work, probing);
    run_with_scraping(&process, || render(&metrics, &directory), campaigning).await;
}

async fn probe(
    process: &Arc<Process>,
    template: &Template,
    directory: Directory,
    probed: &Cell<ProbeResult>,
) {
    let readiness = if template.is_only_leader_ready { Readiness::Leader } else { Readiness::Candidate };
    let revision = directory.revision();
    let no_metrics = Arc::new(|| Ok(String::new()));
    let routes =
        Endpoints::new(directory, no_metrics, Some(readiness), None, CancellationToken::new()).into_router();

    let mut waiting = None;
    loop {
        let response = routes.clone().oneshot(Request::get("/readyz").body(Body::empty()).unwrap()).await;
        let is_ready = response.unwrap().status().is_success();
        let standing = revision.borrow().as_ref().map(|revision| revision.standing);
        let before = probed.replace(ProbeResult { is_ready, standing });

        if is_ready && !before.is_ready {
            info!("{} is Ready", template.name);
            process.world.history().ready_pods.push((time::now(), template.revision));
        }

        // Other revisions hold back.
        waiting = (standing == Some(RevisionStanding::Proven))
            .then(|| waiting.take().unwrap_or_else(|| WaitRecorder::new(process, NAME)));
        sleep(TICK).await;
    }
}
