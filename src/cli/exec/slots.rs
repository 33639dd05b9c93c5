//! `exec --limit`: the process takes part in the election of each slot, and runs one command for the slot that it wins.

use anyhow::{Context, bail};
use quorate_agent::AgentExtension;
use quorate_config::{Config, ElectionSet};
use quorate_redis::{MOST_SLOTS, slot_name};
use quorate_supervisor::gate::runner::{CommandPlan, ExecOutcome, SlotsBuilder};
use quorate_supervisor::guardian::DeadlineSender;
use quorate_supervisor::processes;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::ExecArguments;
use super::outcome::ExitPolicy;

/// Parses `--limit`.
pub(super) fn limit(text: &str) -> Result<usize, String> {
    let limit = text.parse().ok().filter(|limit| (1..=MOST_SLOTS).contains(limit));
    limit.ok_or_else(|| format!("must be 1 to {MOST_SLOTS}: how many may run the command at a time"))
}

/// What is impossible with several slots, as a sentence.
pub(super) fn refusal(arguments: &ExecArguments, config: &Config) -> Option<&'static str> {
    let gates = &config.gates;
    let shows_leader = gates.pod_label.is_some()
        || gates.endpoint_slice.is_some()
        || gates.lease_mirror.is_some()
        || gates.pod_deletion_cost;
    let is_given = [
        (
            config.election_set.is_some(),
            "--limit: it is for one name, and several are given. Start one exec for each name",
        ),
        (
            config.priority > 0 || config.failback.is_some(),
            "--limit: priority and failback choose one leader, and slots go to any candidate. Remove them",
        ),
        (
            shows_leader,
            "--limit: gates show one leader in Kubernetes, and slots have several. Switch off all gates but events",
        ),
    ];
    is_given
        .into_iter()
        .find_map(|(is_given, sentence)| (is_given && arguments.limit > 1).then_some(sentence))
}

/// The elections of the slots, which are not spread: [`Slots`] decides for which of them the process campaigns.
pub(super) fn elections(name: &str, limit: usize) -> ElectionSet {
    let names = (0..limit).map(|slot| slot_name(name, slot)).collect();
    ElectionSet { names, file: None, is_balanced: false, weight: 1 }
}

/// The one runner is a thread of this process. It starts when the last election has begun.
pub(super) fn extension(
    mut plan: CommandPlan,
    mut builder: SlotsBuilder,
    policy: ExitPolicy,
    deadline_sender: DeadlineSender,
    shutdown: CancellationToken,
) -> AgentExtension<'static> {
    // For the command's thread, which this one starts.
    plan.task.nice = processes::raise_priority();
    let (started, is_started) = oneshot::channel();
    let mut unstarted = Some((plan, deadline_sender, started));
    let gates = Box::new(move |context| {
        let gate = builder.add(context).context("an election is no slot")?;
        if let Some(slots) = builder.complete() {
            let (plan, deadline_sender, started) = unstarted.take().context("a slot has begun twice")?;
            let outcome =
                builder.start(&slots, plan, deadline_sender).context("no thread for the command")?;
            // The receiver is dropped only when the process ends.
            let _ = started.send((slots, outcome));
        }
        Ok(vec![gate])
    });
    let companion = Box::pin(async move {
        let Ok((slots, outcome)) = is_started.await else {
            // The process was asked to end before its last election began.
            return Ok(policy.exit(ExecOutcome::ShutDown));
        };
        let outcome = tokio::select! {
            outcome = outcome => outcome,
            never = slots.campaign(&shutdown) => match never {},
        };
        let Ok(outcome) = outcome else { bail!("the thread of the command broke") };
        Ok(policy.exit(outcome))
    });
    AgentExtension { gates, companion, outlasts: true }
}
