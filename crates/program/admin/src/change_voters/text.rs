//! Explains what a change waits for, and why it has given up.

use std::time::Duration;

use quorate_config::duration;
use quorate_proto::{ChangeObstacle, ChangeStep, ListStage, ListVersion, VoterIndex, VoterSet};
use quorate_redis::{VoterError, VoterLists};
use quorate_runtime::{printable, seconds};

use super::client::ChangeClient;
use super::event::Wait;
use crate::wording::{describe_reserved, join_names};

/// Formats the voters' names as `a, b and c`.
pub(super) fn format_voters(lists: &VoterLists, voters: VoterSet) -> String {
    join_names(&lists.sorted(voters))
}

/// The voters that do not respond, although the current step of the change needs them.
pub(super) fn silent_voter_waits(client: &ChangeClient) -> Vec<Wait> {
    let silent = client.voters_blocked_by(ChangeObstacle::Silent);
    let list = client.list();
    let error = |voter: VoterIndex| -> Option<&VoterError> {
        let latest_responses = &client.latest_responses[voter];
        let of_request = if silent.contains(voter) {
            latest_responses.reply.as_ref().and_then(|reply| reply.error.as_ref())
        } else {
            None
        };
        of_request.or_else(|| {
            if client.step() == ChangeStep::Looking { latest_responses.survey_error() } else { None }
        })
    };

    let wait = |voter: VoterIndex| {
        let name = client.name(voter);
        let error = error(voter)?;
        let gone = client.gone.with([voter].into_iter().collect());
        let may_be_gone =
            !list.present().contains(voter) && !list.at(ListVersion::first(true)).can_block_quorum(gone);
        let hint = may_be_gone.then(|| format!(". If this voter is permanently down, give --gone {name}"));
        Some(Wait { what: format!("the voter {name}"), why: format!("{error}{}", hint.unwrap_or_default()) })
    };

    list.active_voters().without(client.gone).iter().filter_map(wait).collect()
}

/// All voters that the current step of the change waits for.
pub(super) fn obstacle_waits(client: &ChangeClient) -> Vec<Wait> {
    let mut waits = silent_voter_waits(client);
    let mut young = VoterSet::EMPTY;
    let mut missing = Duration::ZERO;
    for (voter, obstacle) in client.obstacles() {
        if let ChangeObstacle::DataTooRecent(time) = obstacle {
            young.insert(voter);
            missing = missing.max(time);
        }
    }
    let empty = client.voters_blocked_by(ChangeObstacle::NoFloor);
    if !empty.is_empty() {
        let what = format!("{} to join", format_voters(&client.lists, empty.with(young)));
        let why =
            "an empty voter needs the highest term from a majority of the others, and then up to one TTL";
        waits.push(Wait { what, why: why.to_owned() });
    } else if !young.is_empty() {
        let what = format!("{} to join", format_voters(&client.lists, young));
        waits.push(Wait { what, why: format!("about {} more", seconds(missing)) });
    }
    waits
}

pub(super) fn outdated_holder_wait(holder: &str, name: &str) -> Wait {
    Wait {
        what: format!("{holder} to get both lists"),
        why: format!("it holds {}; restart it with these voters and formerVoters", printable(name)),
    }
}

pub(super) fn missing_majority_wait(client: &ChangeClient, holder: &str, name: &str) -> Wait {
    Wait {
        what: format!(
            "{holder} to hold a majority of {}",
            client.lists.text().split_once('>').unwrap_or_default().1
        ),
        why: format!("it holds {}; if this lasts, see whether it can reach the new voters", printable(name)),
    }
}

pub(super) fn reservation_wait(names: &[String]) -> Wait {
    Wait { what: "the holders on a former server".to_owned(), why: describe_reserved(names) }
}

pub(super) fn incomplete_poll_wait(client: &ChangeClient, voter: VoterIndex) -> Wait {
    Wait {
        what: format!("the voter {} to show all holders", client.name(voter)),
        why: "some requests got no answer in time; is the server overloaded?".to_owned(),
    }
}

/// Describes the state in which the change is left if the command stops now.
pub(super) fn progress_summary(client: &ChangeClient) -> &'static str {
    if client.stage() == ListStage::Former { "nothing was changed" } else { "the change is not finished" }
}

/// Builds the message for an expired timeout. A `timeout` of zero means a dry run.
pub(super) fn timeout_message(client: &ChangeClient, timeout: Duration, waits: &[String]) -> String {
    let waits = waits.join("\n  ");
    if timeout.is_zero() {
        return format!("dry run: not everything could be checked. The command would wait for\n  {waits}");
    }
    format!(
        "{}: gave up after {} (--timeout). Run the command again when this is resolved; it waited for\n  {waits}",
        progress_summary(client),
        duration::format(timeout)
    )
}
