//! The texts of a change, for people.

use std::time::Duration;

use quorate_config::{Config, duration};
use quorate_proto::{
    ChangeObstacle, ChangeStep, LONGEST_TTL, ListStage, ListVersion, VoterIndex, VoterSet, observer_wait,
};
use quorate_redis::{VoterError, VoterLists};
use quorate_runtime::steering::CandidateStatus;
use quorate_runtime::{printable, seconds};

use super::client::{ChangeClient, SeenVoter};
use super::progress::Wait;
use crate::cli::output::names;
use crate::cli::style::some_of;

/// `a, b and c`.
pub(super) fn listed(lists: &VoterLists, voters: VoterSet) -> String {
    names(&lists.sorted(voters))
}

/// `a,b,c` and `d,e,f`.
fn from_and_to(client: &ChangeClient) -> (&str, &str) {
    client.lists.text().split_once('>').unwrap_or_default()
}

pub(super) fn heading(config: &Config, client: &ChangeClient) -> String {
    let (from, to) = from_and_to(client);
    let gone = (!client.gone.is_empty()).then(|| format!(", without {}", listed(&client.lists, client.gone)));
    format!(
        "from {from} to {to}{}, for all elections and locks of the prefix {}",
        gone.unwrap_or_default(),
        config.key_prefix
    )
}

/// What the user's rights do not let the command see.
pub(super) fn unchecked(config: &Config, client: &ChangeClient) -> Vec<String> {
    let hiding = |hides: fn(&SeenVoter) -> bool| {
        let voters: VoterSet =
            client.list().former().iter().filter(|&voter| hides(&client.seen[voter])).collect();
        (!voters.is_empty()).then(|| listed(&client.lists, voters))
    };
    let other =
        if config.named_election().is_some() { " of elections that are not configured here" } else { "" };
    let holders = hiding(SeenVoter::hides_names).map(|at| {
        format!("not checked at {at} (needs +hscan): whether the holders{other} have both lists. Those without will step down")
    });
    let old = hiding(|seen| seen.hides_keys).map(|at| {
        format!("not checked at {at} (needs +scan): records of format 1{other}. That matters only after an upgrade from commit 1723ee8 (docs/upgrading.md)")
    });
    holders.into_iter().chain(old).collect()
}

/// Standbys hold nothing, so the change does not wait for them.
pub(super) fn outdated_candidates(candidates: &[CandidateStatus]) -> Option<String> {
    let without = candidates.iter().filter(|candidate| !candidate.has_former_voters);
    let identities: Vec<_> = without.map(|candidate| printable(&candidate.identity)).collect();
    let identities: Vec<_> = identities.iter().map(String::as_str).collect();
    (!identities.is_empty()).then(|| {
        format!(
            "seen lately without both lists, and unable to lead once the change begins: {}",
            some_of(&identities)
        )
    })
}

pub(super) fn plan(client: &ChangeClient) -> String {
    let wait = seconds(observer_wait(client.longest_ttl()));
    match client.stage() {
        // That line says how long it takes.
        ListStage::Former if assumed_ttl(client).is_some() => "the change has not begun".to_owned(),
        ListStage::Former => {
            format!("the change has not begun; both lists will decide for about {wait}, and then the new one")
        }
        ListStage::Both => format!("the change has begun before; the new list will decide in about {wait}"),
        ListStage::Present => "the new list decides, but not all voters store that yet".to_owned(),
    }
}

/// How long the change takes because of a ttl that voters only assume, why, and how to shorten that.
pub(super) fn assumed_ttl(client: &ChangeClient) -> Option<String> {
    let assuming = client.assuming_voters();
    let used = client.longest_used_ttl().map_or(client.ttl, |(ttl, ..)| ttl.max(client.ttl));
    if assuming.is_empty()
        || used >= LONGEST_TTL
        || client.max_ttl.is_some()
        || client.stage() == ListStage::Present
    {
        return None;
    }
    // Voters drop the assumption once they are old enough for it, so the two waits seldom add up.
    let young = client.obstacles().filter_map(|(_, obstacle)| match obstacle {
        ChangeObstacle::Young(missing) => Some(missing),
        _ => None,
    });
    let wait = young.max().unwrap_or(observer_wait(LONGEST_TTL));
    Some(format!(
        "this change will take about {}: a voter lost its data while too few others could be read, so the longest \
         possible ttl, {}, is assumed at {}. To shorten the wait, stop the command and give it the longest ttl of all \
         elections and locks of the key prefix as --max-ttl (in the chart: voterChange.maxTtl). The longest seen here is {}",
        seconds(wait),
        duration::format(LONGEST_TTL),
        listed(&client.lists, assuming),
        duration::format(used)
    ))
}

/// The voters that the present step needs and that do not answer.
pub(super) fn silent_voters(client: &ChangeClient) -> Vec<Wait> {
    let (silent, list) = (client.hindered_by(ChangeObstacle::Silent), client.list());
    let error = |voter: VoterIndex| -> Option<&VoterError> {
        let seen = &client.seen[voter];
        let of_request =
            seen.reply.as_ref().filter(|_| silent.contains(voter)).and_then(|reply| reply.error.as_ref());
        of_request.or_else(|| seen.survey_error().filter(|_| client.step() == ChangeStep::Looking))
    };
    let wait = |voter: VoterIndex| {
        let (name, error) = (client.name(voter), error(voter)?);
        let gone = client.gone.with([voter].into_iter().collect());
        let may_be_gone = !list.present().contains(voter) && !list.at(ListVersion::first(true)).blocks(gone);
        let hint = may_be_gone.then(|| format!(". If it is off for good, give --gone {name}"));
        Some(Wait { what: format!("the voter {name}"), why: format!("{error}{}", hint.unwrap_or_default()) })
    };
    list.asked().without(client.gone).iter().filter_map(wait).collect()
}

/// All voters that the present step waits for.
pub(super) fn obstacles(client: &ChangeClient) -> Vec<Wait> {
    let mut waits = silent_voters(client);
    let (mut young, mut missing) = (VoterSet::EMPTY, Duration::ZERO);
    for (voter, obstacle) in client.obstacles() {
        if let ChangeObstacle::Young(time) = obstacle {
            young.insert(voter);
            missing = missing.max(time);
        }
    }
    let empty = client.hindered_by(ChangeObstacle::NoFloor);
    if !empty.is_empty() {
        let what = format!("{} to join", listed(&client.lists, empty.with(young)));
        let why =
            "an empty voter needs the highest term from a majority of the others, and then up to one ttl";
        waits.push(Wait { what, why: why.to_owned() });
    } else if !young.is_empty() {
        let what = format!("{} to join", listed(&client.lists, young));
        waits.push(Wait { what, why: format!("about {} more", seconds(missing)) });
    }
    waits
}

pub(super) fn outdated_holder(holder: &str, name: &str) -> Wait {
    Wait {
        what: format!("{holder} to get both lists"),
        why: format!("it holds {}; restart it with these voters and formerVoters", printable(name)),
    }
}

pub(super) fn lacking_holder(client: &ChangeClient, holder: &str, name: &str) -> Wait {
    Wait {
        what: format!("{holder} to hold a majority of {}", from_and_to(client).1),
        why: format!("it holds {}; if this lasts, see whether it can reach the new voters", printable(name)),
    }
}

pub(super) fn unread_holders(client: &ChangeClient, voter: VoterIndex) -> Wait {
    Wait {
        what: format!("the voter {} to show all holders", client.name(voter)),
        why: "some requests got no answer in time; is the server overloaded?".to_owned(),
    }
}

pub(super) fn ready(client: &ChangeClient, held: usize) -> String {
    let new = client.list().present().without(client.list().former());
    let voters = match new.len() {
        0 => "all voters are ready".to_owned(),
        1 => format!("{} has joined", listed(&client.lists, new)),
        _ => format!("{} have joined", listed(&client.lists, new)),
    };
    match held {
        0 => format!("{voters}; no holder was found"),
        1 => format!("{voters}; the one holder has both lists"),
        _ => format!("{voters}; all {held} holders have both lists"),
    }
}

/// What has become of a change that stops here.
pub(super) fn outcome(client: &ChangeClient) -> &'static str {
    if client.stage() == ListStage::Former { "nothing was changed" } else { "the change is not finished" }
}

/// A timeout of zero is that of a dry run.
pub(super) fn gave_up(client: &ChangeClient, timeout: Duration, waits: &[String]) -> String {
    let waits = waits.join("\n  ");
    if timeout.is_zero() {
        return format!("dry run: not everything could be checked. The command would wait for\n  {waits}");
    }
    format!(
        "{}: gave up after {} (--timeout). Run the command again when this is resolved; it waited for\n  {waits}",
        outcome(client),
        duration::format(timeout)
    )
}

pub(super) fn dry_run(client: &ChangeClient) -> String {
    format!("dry run: nothing was written. After the change:{}", next_steps(client))
}

pub(super) fn done(client: &ChangeClient, how: &str) -> String {
    let verb = if client.list().present().len() == 1 { "decides" } else { "decide" };
    format!("{how}: {} {verb}. Next:{}", from_and_to(client).1, next_steps(client))
}

/// A majority of the old list that has lost its data looks like a first start to a candidate with only that list.
fn next_steps(client: &ChangeClient) -> String {
    let list = client.list().at(ListVersion::first(true));
    let (retired, staying) = (list.former().without(list.present()), list.former().among(list.present()));
    let mut steps = Vec::new();
    if !retired.is_empty() {
        steps.push(format!(
            "turn off {} for good: old voters that restart empty can elect a second leader among candidates with \
             only the old list",
            listed(&client.lists, retired)
        ));
    }
    if !staying.is_empty() {
        let together = if list.is_quorum(staying) { "" } else { ", together with a retired voter" };
        steps.push(format!(
            "see that no old configuration can reach {}, for example by a new password: after a loss of data \
             there{together}, a candidate with only the old list could lead next to the real leader",
            listed(&client.lists, staying)
        ));
    }
    steps.push("remove formerVoters from every configuration".to_owned());
    let numbered: Vec<_> =
        steps.iter().zip(1..).map(|(step, number)| format!("\n  {number}. {step}")).collect();
    numbered.concat()
}
