//! The messages that `quorate reset` prints.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use quorate_admin::Response;
use quorate_admin::reset::{Reset, StoredList, SurveyResponse};
use quorate_admin::wording::{holder_name, join_names};
use quorate_config::Config;
use quorate_proto::Term;
use quorate_redis::{ReleaseSubscribers, Survey, SurveyedKey, VoterErrorKind, VoterLists};
use quorate_runtime::{HolderInfo, seconds};

pub(super) fn nothing_to_remove(key_prefix: &str) -> String {
    format!(
        "no voter that answers stores anything for the key prefix {key_prefix}: there is nothing to remove\n"
    )
}

const MAX_LISTED_NAMES: usize = 5;

/// Lists the first few names, and the number of omitted names.
fn abbreviate_names(held: &BTreeSet<String>) -> String {
    let mut listed: Vec<String> = held.iter().take(MAX_LISTED_NAMES).cloned().collect();
    match held.len() - listed.len() {
        0 => {}
        more => listed.push(format!("{more} more")),
    }
    join_names(&listed)
}

/// Describes the planned reset: what is stored, what will be done, and what is not known.
pub(super) fn describe_plan(config: &Config, reset: &Reset) -> String {
    let plan = reset.plan();
    let surveys = reset.surveys();
    let listening = reset.listeners();
    let mut text = String::new();
    let lists = VoterLists::from_settings(&config.voters);
    let configured = lists.sorted(lists.list().present());
    let former = lists.sorted(lists.list().former());
    let mut write_field = |name: &str, value: &str| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:<14}{value}");
    };

    if let Some(election) = config.named_election() {
        write_field("election", election);
    }
    write_field("configured", &format!("voters {}", configured.join(", ")));
    if !former.is_empty() {
        write_field("configured", &format!("formerVoters {}", former.join(", ")));
    }
    for (electorate, StoredList { at, .. }) in &plan.stored_lists {
        let is_other = *electorate != configured && *electorate != former;
        let other = if is_other { ", other than the configured ones" } else { "" };
        write_field("remembered", &format!("voters {} at {}{other}", electorate.join(", "), join_names(at)));
    }
    if !plan.held.is_empty() {
        write_field("not released", &abbreviate_names(&plan.held));
    }
    if plan.largest_term > 0 {
        write_field("last term", &describe_last_term(plan.largest_term, surveys));
    }
    for surveyed in surveys {
        write_field(&format!("at {}", surveyed.name), &voter_summary(surveyed));
    }

    let denied = listening
        .iter()
        .filter(|voter| voter.result.as_ref().is_err_and(|error| error.kind == VoterErrorKind::NoPerm));
    let unknown: Vec<&str> = denied.map(|voter| voter.name.as_str()).collect();
    let wait = seconds(plan.wait);
    let _ = writeln!(
        text,
        "\nIf nothing changes for {wait}, everything that {} store for the key prefix {} will be removed: that concerns every \
         election with this prefix. The history of leaders will be lost, and the next start takes about {wait} before somebody leads.",
        join_names(&plan.voters_to_reset),
        config.key_prefix
    );
    if plan.is_ttl_assumed {
        text += "Voters that have lost their data assume a TTL of 10m. To wait less, give the longest TTL of all elections and \
                 locks with --max-ttl.\n";
    }
    if !former.is_empty() {
        let _ = writeln!(
            text,
            "With formerVoters, {} will then decide until `quorate change-voters` has run.",
            former.join(", ")
        );
    }

    let is_incomplete =
        |surveyed: &&SurveyResponse| surveyed.result.as_ref().is_ok_and(|survey| !survey.is_complete);
    let incomplete: Vec<&str> =
        surveys.iter().filter(is_incomplete).map(|surveyed| surveyed.name.as_str()).collect();
    if !incomplete.is_empty() {
        let _ = writeln!(
            text,
            "Other elections cannot be listed at {} (that needs the ACL permissions +hscan +scan), so any \
             write to these servers counts as a change.",
            join_names(&incomplete)
        );
    }
    if !unknown.is_empty() {
        let _ = writeln!(
            text,
            "Whether candidates still run cannot be seen at {} (missing ACL permission: +pubsub|numsub): make sure that \
             all have been stopped.",
            join_names(&unknown)
        );
    }

    text + &other_database_warnings(listening)
}

/// A line for each voter whose subscribers to release notifications may be candidates that use another Redis
/// database.
fn other_database_warnings(listening: &[Response<ReleaseSubscribers>]) -> String {
    let line = |voter: &Response<ReleaseSubscribers>| {
        let databases: Vec<String> =
            voter.result.as_ref().ok()?.other_databases.iter().map(u32::to_string).collect();
        (!databases.is_empty()).then(|| {
            format!(
                "Candidates listen at {}, but they may belong to database {}, because all databases of a server share its \
                 channels: make sure that those of this database have been stopped. Other databases stay as they are.\n",
                voter.name,
                databases.join(" or ")
            )
        })
    };
    listening.iter().filter_map(line).collect()
}

fn describe_last_term(largest: Term, surveys: &[SurveyResponse]) -> String {
    let records = surveys.iter().filter_map(|surveyed| surveyed.result.as_ref().ok());
    let mut records = records.flat_map(Survey::records);
    let record = records.find(|(_, record)| record.term == Some(largest) && !record.who.is_empty());
    let who = record.map_or_default(|(_, record)| HolderInfo::parse(&record.who));
    let place = [who.cluster.as_deref(), who.address.as_deref()];
    let holder = who.identity.as_deref().map(|name| format!(", of {}", holder_name(Some(name), place)));
    format!("{largest}{}", holder.unwrap_or_default())
}

fn voter_summary(surveyed: &SurveyResponse) -> String {
    let survey = match &surveyed.result {
        Ok(survey) => survey,
        Err(error) => return error.to_string(),
    };
    let held = survey.records().filter(|(_, record)| !record.is_released).count();
    let stored = match (survey.owners.is_empty(), survey.has_floor, held) {
        (true, ..) => "nothing".to_owned(),
        (_, false, 0) => "lost its data, has not rejoined".to_owned(),
        (_, _, 0) => "nobody holds anything".to_owned(),
        (_, _, 1) => "1 election not released".to_owned(),
        (.., held) => format!("{held} elections not released"),
    };
    match survey.key {
        SurveyedKey::Free => stored,
        SurveyedKey::Ours => stored + ", with a lease key",
        SurveyedKey::Foreign => stored + ", with a lease key of another client, which stays",
    }
}

pub(super) fn describe_removal(key_prefix: &str, at: &[&str]) -> String {
    format!(
        "removed from {}: nothing is left there for the key prefix {key_prefix}, and no lease key of Quorate. The next start is \
         an epoch reset; its terms start from the current time and are larger than all before.\n",
        join_names(at)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_name_list_is_abbreviated() {
        let held = |count: usize| (0..count).map(|number| format!("name-{number:06}")).collect();
        assert_eq!(abbreviate_names(&held(2)), "name-000000 and name-000001");
        assert_eq!(
            abbreviate_names(&held(100_000)),
            "name-000000, name-000001, name-000002, name-000003, name-000004 and 99995 more"
        );
    }
}
