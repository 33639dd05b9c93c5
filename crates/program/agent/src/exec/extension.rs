//! What `exec` adds to the candidate: an activity for each election, which starts and stops the command, and
//! the task whose end decides the exit code.
//!
//! There are three shapes: one command for one election, one command for any of several slots, and a command
//! for each election of a set.

use anyhow::{Context, bail};
use quorate_config::Config;
use quorate_supervisor::command::runner::{self, CommandPlan, ExecOutcome};
use quorate_supervisor::guardian::DeadlineSender;
use quorate_supervisor::set::{CommandSet, SetPlan};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::ChildArguments;
use super::outcome::ExitPolicy;
use super::slots::Slots;
use crate::CampaignExtension;
use crate::election_adapter::LocalElection;

/// The command of an `exec` that runs only one. A thread of this process, the runner, starts and stops it.
pub(super) struct SingleCommand {
    pub(super) plan: CommandPlan,
    pub(super) policy: ExitPolicy,
    pub(super) shutdown: CancellationToken,
    pub(super) deadline_sender: DeadlineSender,
}

impl SingleCommand {
    /// Builds the extension for a single election. The runner starts when the election is added.
    pub(super) fn for_election(self) -> CampaignExtension<'static> {
        let Self { plan, policy, shutdown, deadline_sender } = self;
        let (started, started_receiver) = oneshot::channel();
        let mut runner_arguments = Some((plan, shutdown, deadline_sender, started));
        let activity_factory = Box::new(move |election: LocalElection| {
            let (plan, shutdown, deadline_sender, started) =
                runner_arguments.take().context("a single election has begun twice")?;
            election.register_command(&plan);
            let (activity, outcome) = runner::start(plan, Box::new(election), shutdown, deadline_sender)
                .context("cannot start the thread that supervises the command")?;
            // Ignore a failed send: the receiver is dropped only when `exec` is exiting.
            let _ = started.send(outcome);
            Ok(vec![activity])
        });
        let companion = Box::pin(async move {
            let Ok(outcome) = started_receiver.await?.await else {
                bail!("the thread that supervises the command failed")
            };
            Ok(policy.exit(outcome))
        });
        CampaignExtension { activity_factory, companion, awaits_companion: true }
    }

    /// Builds the extension for `--limit`. The runner starts when the last slot's election is added.
    pub(super) fn for_slots(self, name: &str, limit: usize) -> CampaignExtension<'static> {
        let Self { plan, policy, shutdown, deadline_sender } = self;
        let mut builder = Slots::builder(name, limit);
        let (started, started_receiver) = oneshot::channel();
        let mut runner_arguments = Some((plan, shutdown.clone(), deadline_sender, started));

        let activity_factory = Box::new(move |election| {
            let activity = builder.add(election).context("an election is not a slot")?;
            if let Some(slots) = builder.complete() {
                let (plan, shutdown, deadline_sender, started) =
                    runner_arguments.take().context("a slot has begun twice")?;
                let outcome = builder
                    .start(&slots, plan, shutdown, deadline_sender)
                    .context("cannot start the thread that supervises the command")?;
                // Ignore a failed send: the receiver is dropped only when `exec` is exiting.
                let _ = started.send((slots, outcome));
            }
            Ok(vec![activity])
        });

        let companion = Box::pin(async move {
            let Ok((slots, outcome)) = started_receiver.await else {
                // `exec` was asked to stop before the elections of all slots had begun.
                return Ok(policy.exit(ExecOutcome::ShutDown));
            };
            let outcome = tokio::select! {
                outcome = outcome => outcome,
                never = slots.campaign(&shutdown) => match never {},
            };
            let Ok(outcome) = outcome else { bail!("the thread that supervises the command failed") };
            Ok(policy.exit(outcome))
        });

        CampaignExtension { activity_factory, companion, awaits_companion: true }
    }
}

/// Builds the extension for a set, in which each command runs in a child process. Must be called within the
/// main runtime.
pub(super) fn for_set(
    plan: CommandPlan,
    policy: ExitPolicy,
    config: &Config,
    shutdown: CancellationToken,
) -> anyhow::Result<CampaignExtension<'static>> {
    let log = config.log;
    let set_plan = SetPlan {
        command: plan.clone(),
        fence_margin: config.timing.fence_margin,
        child: Box::new(move |election| ChildArguments { election: election.to_owned(), log }.command()),
    };
    let (commands, supervising) = CommandSet::new(set_plan, shutdown).context("cannot listen for signals")?;
    let activity_factory = Box::new(move |election: LocalElection| {
        election.register_command(&plan);
        Ok(vec![commands.add(Box::new(election))])
    });
    let companion = Box::pin(async move {
        let outcome = supervising.await.context("the task of a command failed")?;
        Ok(policy.exit(outcome))
    });
    Ok(CampaignExtension { activity_factory, companion, awaits_companion: true })
}
