//! A candidate with both lists that never asks for a lease. It gives voters their floor and their age, which nobody
//! else does between two locks.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use quorate_config::Config;
use quorate_runtime::{Dependencies, ElectionTask, NoWork, ScopedVoter};
use quorate_steering::PauseRules;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::refusal::ChangeError;

/// Runs until it is dropped; returns only if it cannot go on.
pub(super) async fn run(config: &Config, voters: Vec<ScopedVoter>) -> ChangeError {
    // Only a holder's address is shown to anybody.
    let mut settings = quorate_api::from_config::settings(config, SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
    if let Some(ScopedVoter { scope, .. }) = voters.first() {
        scope.election().clone_into(&mut settings.candidate_info.election);
        settings.candidate_info.voters = Arc::clone(scope.lists());
    }
    let task = ElectionTask::new(settings, PauseRules::COPY_ONLY);
    task.control.defer(Duration::MAX);
    let (_no_releases, notifications) = mpsc::channel(1);
    let dependencies = Dependencies {
        voters: voters.into(),
        notifications,
        work: NoWork,
        metrics_sink: Arc::new(()),
        shutdown: CancellationToken::new(),
    };
    match task.run(dependencies).await {
        Err(error) => ChangeError::System(error.into()),
        // It is never shut down.
        Ok(()) => std::future::pending().await,
    }
}
