//! The messages that `quorate change-voters` prints.

use std::time::Duration;

use quorate_admin::change_voters::{AssumedTtl, ChangeEvent, ChangeOutcome, ChangeSummary};
use quorate_admin::wording::{abbreviate_names, join_names};
use quorate_config::duration;
use quorate_proto::{ListStage, MAX_TTL};
use quorate_runtime::seconds;

pub(super) fn heading(ChangeSummary { from, to, gone, .. }: &ChangeSummary, key_prefix: &str) -> String {
    let gone = if gone.is_empty() { String::new() } else { format!(", without {}", join_names(gone)) };
    format!(
        "from {} to {}{gone}, for all elections and locks of the prefix {key_prefix}",
        from.join(","),
        to.join(",")
    )
}

pub(super) fn event(event: ChangeEvent<'_>, has_named_election: bool) -> String {
    let other = if has_named_election { " of elections that are not configured here" } else { "" };

    match event {
        ChangeEvent::HoldersUnchecked(voters) => format!(
            "not checked at {} (needs +hscan): whether the holders{other} have both lists. Those without will step down",
            join_names(voters)
        ),
        ChangeEvent::LegacyRecordsUnchecked(voters) => format!(
            "not checked at {} (needs +scan): records of format 1{other}. That matters only if the voters have ever stored that format (docs/operate/upgrading.md)",
            join_names(voters)
        ),
        ChangeEvent::OutdatedCandidates(identities) => format!(
            "recently seen without both voter lists, and unable to lead once the change begins: {}",
            abbreviate_names(identities)
        ),
        ChangeEvent::WouldWait(wait) => format!("would wait for {wait}"),
        ChangeEvent::Planned { stage, wait } => describe_plan(stage, wait),
        ChangeEvent::TtlAssumed(assumed) => describe_assumed_ttl(assumed),
        ChangeEvent::Waiting(wait) => format!("waiting for {wait}"),
        ChangeEvent::Ready { joined, holders } => describe_ready_voters(joined, holders),
        ChangeEvent::JointQuorumStarted => "both lists decide now".to_owned(),
        ChangeEvent::WaitingForLeases(wait) => {
            format!("waiting {} for leases of the old list to end", seconds(wait))
        }
    }
}

fn describe_plan(stage: ListStage, wait: Option<Duration>) -> String {
    // If the duration is unknown, omit it here: the next message, about the TTL that voters assume, gives it.
    let Some(wait) = wait.map(seconds) else { return "the change has not begun".to_owned() };
    match stage {
        ListStage::Former => {
            format!(
                "the change has not begun; a leader will need a majority of both lists for about {wait}, and then \
             only of the new list"
            )
        }
        ListStage::Both => {
            format!("the change was started earlier; the new list will decide in about {wait}")
        }
        ListStage::Present => "the new list decides, but not all voters store that yet".to_owned(),
    }
}

/// How long the change takes, why, and how to shorten that.
fn describe_assumed_ttl(AssumedTtl { voters, wait, longest_seen_ttl }: &AssumedTtl) -> String {
    format!(
        "this change will take about {}: a voter lost its data while too few others could be read, so the longest \
         possible TTL, {}, is assumed at {}. To shorten the wait, stop the command and give it the longest TTL of all \
         elections and locks of the key prefix as --max-ttl (in the chart: voterChange.maxTtl). The longest seen here is {}",
        seconds(*wait),
        duration::format(MAX_TTL),
        join_names(voters),
        duration::format(*longest_seen_ttl)
    )
}

fn describe_ready_voters(joined: &[String], held: usize) -> String {
    let voters = match joined.len() {
        0 => "all voters are ready".to_owned(),
        1 => format!("{} has joined", join_names(joined)),
        _ => format!("{} have joined", join_names(joined)),
    };
    match held {
        0 => format!("{voters}; no holder was found"),
        1 => format!("{voters}; the one holder has both lists"),
        _ => format!("{voters}; all {held} holders have both lists"),
    }
}

/// How the command has ended, and what to do next.
pub(super) fn conclusion(summary: &ChangeSummary, outcome: ChangeOutcome) -> String {
    let steps = next_steps(summary);
    let how = match outcome {
        ChangeOutcome::DryRun => return format!("dry run: nothing was written. After the change:{steps}"),
        ChangeOutcome::Done => "done",
        ChangeOutcome::AlreadyDone => "done before",
    };
    let verb = if summary.to.len() == 1 { "decides" } else { "decide" };
    format!("{how}: {} {verb}. Next:{steps}", summary.to.join(","))
}

fn next_steps(ChangeSummary { retired, staying, staying_voters_form_quorum, .. }: &ChangeSummary) -> String {
    let mut steps = Vec::new();
    if !retired.is_empty() {
        steps.push(format!(
            "take away Quorate's access to {} for good: old voters that lose their data can elect a second leader among \
             candidates with only the old list",
            join_names(retired)
        ));
    }
    if !staying.is_empty() {
        let together = if *staying_voters_form_quorum { "" } else { ", together with a retired voter" };
        steps.push(format!(
            "make sure that no old configuration can reach {}: after a loss of data \
             there{together}, a candidate with only the old list could become a second leader",
            join_names(staying)
        ));
    }
    steps.push("remove formerVoters from every configuration".to_owned());
    let numbered: Vec<_> =
        steps.iter().zip(1..).map(|(step, number)| format!("\n  {number}. {step}")).collect();
    numbered.concat()
        + "\nOther programs can keep using these servers: see docs/operate/redis.md#lock-out-old-candidates"
}
