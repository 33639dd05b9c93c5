//! `quorate switchover`: hand over to a chosen candidate.

use std::pin::pin;
use std::time::Duration;

use clap::Args;
use quorate_config::{Config, Loaded};
use quorate_host::clock;
use quorate_runtime::steering::{
    AwaitedWork, CandidateStatus, OperatorRequests, Succession, SwitchoverError, SwitchoverOutcome,
    SwitchoverPlan, SwitchoverRequest, WorkOutcome, begin_switchover, gap_before, read_history,
    unready_leader,
};
use quorate_runtime::{Leader, Tenure};
use serde::Serialize;

use super::admin_client::{AdminClient, LOOK_INTERVAL, leader, may_be_led, myself};
use super::flags::{ConfigFlags, of_asking, positive};
use super::output::OutputFormat;
use super::{Exit, block_on, output, warned};

/// Hand leadership over to a certain candidate
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_args = of_asking)]
pub(super) struct SwitchoverArguments {
    /// The identity of the candidate that leads next
    #[arg(long, value_name = "IDENTITY", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    to: String,
    /// Say whether it could lead, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// How long to wait until the work of the new leader is ready
    #[arg(long, allow_hyphen_values = true, value_name = "DURATION", default_value = "10m", value_parser = positive)]
    ready_timeout: Duration,
    /// Sentences for people, or JSON for programs
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Text)]
    output: OutputFormat,
    #[command(flatten)]
    pub(super) config: ConfigFlags,
}

const EXAMPLES: &str = "\
Examples:
  # could it lead?
  quorate switchover --config quorate.yaml --to orders-2 --dry-run

  # go to another site before the maintenance of this one
  quorate switchover --config quorate.yaml --to orders-2

  # the same by any candidate, without this program
  curl -X POST http://localhost:9797/switchover?to=orders-2

Refuses unless the candidate responds, reaches a majority of the voters quickly enough, and nothing else keeps it from \
leading. Then the leader stops its work as for `quorate resign`, and the others leave the lease to that candidate for half a ttl. \
If it has not taken over by then, anybody may. It leads until its leadership ends: a candidate with a higher priority does not \
take it back.

Ends with 0 if that candidate leads and its work is ready, 1 if it is refused, 69 if fewer than a quorum of voters answer, and \
75 if the candidate did not take over in time, did not stay the leader, or its work is not ready after --ready-timeout.";

/// The longest `timing.drainTimeout` plus a ttl.
const STOP_LIMIT: Duration = Duration::from_mins(70);
/// How long the command waits before it says so.
const SILENCE: Duration = Duration::from_secs(2);
/// After so many ttls without a leader, there is no other candidate.
const TTLS_WITHOUT_LEADER: u32 = 2;
/// How long to wait until the next leader has recorded for how long nobody led.
const GAP_PATIENCE: Duration = Duration::from_secs(2);

/// The JSON output.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SwitchoverReport<'a> {
    election: &'a str,
    is_dry_run: bool,
    /// The leader before.
    from: &'a Leader,
    /// The present leader; null in a dry run.
    leader: Option<&'a Leader>,
    /// For how long nobody led, as the new leader measured it; null if that is not known.
    nobody_led_ms: Option<f64>,
}

pub(super) fn execute(loaded: Loaded, arguments: &SwitchoverArguments) -> anyhow::Result<Exit> {
    block_on(switch_over(&warned(loaded), arguments))?
}

async fn switch_over(config: &Config, arguments: &SwitchoverArguments) -> anyhow::Result<Exit> {
    let SwitchoverArguments { to, dry_run, ready_timeout, output: shape, config: _ } = arguments;
    let client = AdminClient::new(config).await;
    let order = SwitchoverRequest { to: to.clone(), by: myself(), is_dry_run: *dry_run };
    let leads = leader(&client.poll().await);
    let ttl = config.timing.core.ttl;
    let plan = match begin_switchover(&client.note_store, &client.election, ttl, leads.clone(), &order).await
    {
        Ok(plan) => plan,
        Err(SwitchoverError::NoQuorum) => return Ok(client.report_no_quorum().await),
        Err(refusal) => return refused(&client, &refusal, leads.as_ref(), arguments).await,
    };
    let next = if *dry_run { None } else { next_leader(&client, &plan, ttl).await };
    if next.is_none() && !*dry_run {
        output::print_error(&format!(
            "nobody has taken over from {}: {to} has dropped out, or `quorate status` says why",
            plan.from.identity.as_deref().unwrap_or("unknown")
        ));
        return Ok(Exit::NotElected);
    }
    let mut present = None;
    let mut outcome = SwitchoverOutcome { is_done: true, sentence: plan.sentence(), nobody_led_ms: None };
    if let Some(next) = next {
        let work = work_outcome(&client, &plan.to, &next, true, *ready_timeout).await;
        let history = settled_history(&client, &next, work).await;
        // The work of the new leader may have failed at once. Voters that cannot be read prove nothing.
        let report = client.poll().await;
        let now = leader(&report).or_else(|| may_be_led(&report).then(|| next.clone()));
        let election = &client.election;
        let succession = Succession { election, next: &next, present: now.as_ref(), history: &history, work };
        outcome = succession.outcome(&plan);
        present = now;
    }
    let SwitchoverOutcome { is_done, sentence, nobody_led_ms } = outcome;
    match shape {
        OutputFormat::Text => output::print(&format!("election {}: {sentence}\n", client.election))?,
        OutputFormat::Json => output::print_json(&SwitchoverReport {
            election: &client.election,
            is_dry_run: *dry_run,
            from: &plan.from,
            leader: present.as_ref(),
            nobody_led_ms,
        })?,
    }
    Ok(if is_done { Exit::Success } else { Exit::NotElected })
}

async fn refused(
    client: &AdminClient,
    refusal: &SwitchoverError,
    leads: Option<&Leader>,
    arguments: &SwitchoverArguments,
) -> anyhow::Result<Exit> {
    if let (SwitchoverError::LeadsAlready(_), Some(leader)) = (refusal, leads) {
        return confirm_leader(client, leader, &refusal.to_string(), arguments).await;
    }
    output::print_error(&refusal.to_string());
    Ok(if matches!(refusal, SwitchoverError::TakenBack(_)) { Exit::NoQuorum } else { Exit::Failed })
}

/// The chosen candidate leads already. A repeated switchover waits for its work as the first one did.
async fn confirm_leader(
    client: &AdminClient,
    leader: &Leader,
    message: &str,
    arguments: &SwitchoverArguments,
) -> anyhow::Result<Exit> {
    let election = &client.election;
    let note_store = client.note_store.of_leader(Some(leader)).await;
    let work = match unready_leader(&note_store, election, leader).await {
        Some(chosen) if !arguments.dry_run => {
            work_outcome(client, &chosen, leader, false, arguments.ready_timeout).await
        }
        _ => WorkOutcome::Ready,
    };
    match arguments.output {
        OutputFormat::Text => output::print(&format!("election {election}: {}\n", work.qualify(message)))?,
        OutputFormat::Json => output::print_json(&SwitchoverReport {
            election,
            is_dry_run: arguments.dry_run,
            from: leader,
            leader: (work != WorkOutcome::Ended).then_some(leader),
            nobody_led_ms: None,
        })?,
    }
    Ok(if work == WorkOutcome::Ready { Exit::Success } else { Exit::NotElected })
}

/// The next leader. `None` if nobody leads for too long, or the leader stays because the chosen candidate has gone.
async fn next_leader(client: &AdminClient, plan: &SwitchoverPlan, ttl: Duration) -> Option<Leader> {
    let begun = clock::now().at;
    let (mut led, mut is_reported, mut is_over) = (begun, false, false);
    loop {
        let mut requests = OperatorRequests::default();
        let (report, is_read) = tokio::join!(client.poll(), client.note_store.read(&mut requests));
        let now = clock::now().at;
        match leader(&report) {
            Some(next) if next.term > plan.from.term => return Some(next),
            // The next leader removes the request, too, but leads before it does so.
            Some(_) if is_over => return None,
            _ => is_over = is_read && requests.switchover(&client.election, now).is_none(),
        }
        if may_be_led(&report) {
            led = now;
        }
        let waited = now.observer_elapsed(begun);
        if now.observer_elapsed(led) >= ttl * TTLS_WITHOUT_LEADER || waited >= STOP_LIMIT {
            return None;
        }
        if waited >= SILENCE && !std::mem::replace(&mut is_reported, true) {
            output::print_error(
                "the leader is stopping its work; its lease is kept until then, and for any time that /verify has promised",
            );
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}

/// Waits for the work of the chosen candidate, if that is the next leader.
async fn work_outcome(
    client: &AdminClient,
    chosen: &CandidateStatus,
    next: &Leader,
    is_new: bool,
    timeout: Duration,
) -> WorkOutcome {
    if next.identity.as_ref() != Some(&chosen.identity) {
        return WorkOutcome::Ready;
    }
    let note_store = &client.note_store.of_leader(Some(next)).await;
    let awaited = AwaitedWork {
        note_store,
        election: &client.election,
        candidate: &chosen.id,
        term: next.term,
        is_new,
    };
    let still_leads = || async {
        let report = client.poll().await;
        leader(&report).map_or_else(|| may_be_led(&report), |leader| leader.term == next.term)
    };
    let mut outcome = pin!(awaited.outcome(timeout, still_leads));
    if let Ok(outcome) = tokio::time::timeout(SILENCE, &mut outcome).await {
        return outcome;
    }
    output::print_error(&format!("{} leads; waiting until its work is ready", chosen.identity));
    outcome.await
}

/// The history, once the next leader has recorded for how long nobody led, and why its leadership has ended if it has.
/// Or once it has had the time to.
async fn settled_history(client: &AdminClient, next: &Leader, work: WorkOutcome) -> Vec<Tenure> {
    let begun = clock::now().at;
    loop {
        let history = read_history(&client.note_store, Some(&client.election)).await.unwrap_or_default();
        let has_reason = |one: &Tenure| {
            one.term == next.term && one.to.is_some() && one.ended.as_deref() != Some("expired")
        };
        let is_reported = if work == WorkOutcome::Ended {
            history.iter().any(has_reason)
        } else {
            gap_before(&history, &client.election, next.term).is_some()
        };
        if is_reported || clock::now().at.observer_elapsed(begun) >= GAP_PATIENCE {
            return history;
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}
