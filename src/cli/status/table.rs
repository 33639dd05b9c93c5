//! Formats the status of a single election as text.

use std::fmt::Write as _;
use std::time::Duration;

use quorate_admin::status::{
    ElectionSummary, LeaderReport, Report, State, VoterCondition, VoterReport, format_quorum,
};
use quorate_proto::TrustServers;
use quorate_runtime::HELD_ON_FORMER_SERVER;
use quorate_steering::TOO_FEW_CAN_VOTE;
use quorate_steering::health::{self, Condition, Doubt, Finding, WorkProblem};

use super::all::leader_cell;
use super::{candidates, change, findings};
use crate::cli::style::{ColourMode, TextStyle};

const HEADINGS: [&str; 8] =
    ["VOTER", "ADDRESS", "VOTES", "HOLDS LEADER", "LEASE LEFT", "ROUND TRIP", "CLOCK", "SERVER"];

/// Formats the full report, with the other `slots` of its name. `wall_us` is this host's Unix time, from which ages are computed.
pub(super) fn table(
    report: &Report,
    slots: &[ElectionSummary],
    wall_us: u64,
    colour_mode: ColourMode,
) -> String {
    let mut text = String::new();
    let mut write_field = |name: &str, value: &str, mark: TextStyle| {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{name:<11}{}", colour_mode.on(value, mark));
    };

    write_field("election", &report.election, TextStyle::Bold);
    write_field("leader", &leader_summary(report), leader_style(report));
    health_lines(report, wall_us, &mut write_field);
    if let Some(holders) = slot_holders(slots) {
        write_field("others", &holders, TextStyle::None);
        findings::lines(&slot_findings(report, slots), &mut write_field);
    }
    if let Some(pause) = &report.pause {
        write_field("paused", &pause.details(), TextStyle::Warn);
        if report.candidates.iter().any(|candidate| candidate.revision.is_some()) {
            write_field("rollout", crate::cli::pause::NO_TRIAL_WARNING, TextStyle::Warn);
        }
    }

    if let Some(leader) = &report.leader {
        write_field("term", &leader.leader.term.to_string(), TextStyle::None);
        write_field("since", &time_and_age(leader.since.as_deref(), wall_us), TextStyle::None);
        let ttl = report.ttl_ms.map_or_else(String::new, |ttl| format!(" of {}", format_seconds(ttl)));
        let validity = format_seconds(report.validity_remaining_ms);
        write_field("validity", &format!("{validity} left{ttl}, as the voters see it"), TextStyle::None);
    }

    if !report.candidates.is_empty() {
        write_field("candidates", &candidates::names(&report.candidates), TextStyle::None);
    }
    if let Some(warning) = candidates::undeclared_sharing_warning(&report.candidates) {
        write_field("shared", &warning, TextStyle::Warn);
    }
    candidates::revision_lines(&report.candidates, &report.absent_revisions, &mut write_field);

    write_field("voters", &voter_summary(report), voter_summary_style(report));
    if let Some(spare) = report.margin.spare {
        let held = report.voters_held;
        let verb = if held == 1 { "holds" } else { "hold" };
        write_field(
            "margin",
            &format!("{held} {verb} the leader's lease, {spare} more than needed"),
            TextStyle::None,
        );
    }
    change::line(report, &mut write_field);
    super::trust::line(report, &mut write_field);

    text.push('\n');
    text.push_str(
        &colour_mode.table(HEADINGS, report.voter.iter().map(|voter| (voter_style(voter), row(voter)))),
    );
    if !report.remarks_for_people.is_empty() {
        text.push('\n');
        report.remarks_for_people.iter().for_each(|remark| {
            let _ = writeln!(text, "{remark}");
        });
    }

    text
}

fn health_lines(report: &Report, wall_us: u64, write_field: &mut impl FnMut(&str, &str, TextStyle)) {
    let health = &report.health;
    if let Some(state) = report.work {
        write_field(
            "work",
            state.word(),
            health.work_problem.as_ref().map_or(TextStyle::Good, |_| TextStyle::Bad),
        );
    }
    if let Some(doubt) = health.doubt.filter(|doubt| *doubt != Doubt::NotStopped) {
        write_field("problem", &format!("the leader {doubt}"), TextStyle::Bad);
    }
    if let Some(WorkProblem::DoesNotStop(stop)) = &health.work_problem {
        write_field("problem", &stop.to_string(), TextStyle::Bad);
    }
    if let Some(problem) = candidates::standby_problem(&report.candidates) {
        write_field("problem", &problem, TextStyle::Bad);
    }
    if let Some(failures) = &health.failures {
        let often = match failures.count {
            1 => String::new(),
            count => format!("at least {count} times in five minutes, last "),
        };
        let at = time_and_age(failures.last.to.map(|to| to.to_string()).as_deref(), wall_us);
        write_field(
            if failures.are_clean_exits() { "exited" } else { "failed" },
            &format!("{often}on {}, at {at}: {}", failures.last.identity, failures.reason),
            if failures.is_ongoing { TextStyle::Bad } else { TextStyle::Warn },
        );
    }
}

/// Who holds each slot from 1 on; `None` without `exec --limit`.
fn slot_holders(slots: &[ElectionSummary]) -> Option<String> {
    let holders =
        slots.iter().zip(1_usize..).map(|(slot, number)| format!("slot {number}: {}", leader_cell(slot)));
    (!slots.is_empty()).then(|| holders.collect::<Vec<_>>().join(", "))
}

/// The findings about all slots, of which `first` is slot 0. Empty without `exec --limit`.
fn slot_findings(first: &Report, others: &[ElectionSummary]) -> Vec<Finding> {
    let first = (!others.is_empty()).then_some((first.election.as_str(), &first.health));
    health::findings(
        first.into_iter().chain(others.iter().map(|slot| (slot.election.as_str(), &slot.health))),
    )
}

/// Summarizes the report in one line. `wall_us` is this host's Unix time.
pub(super) fn line(report: &Report, slots: &[ElectionSummary], wall_us: u64) -> String {
    let at = timestamp(wall_us);
    let term = report.term.map_or_else(String::new, |term| format!(", term {term}"));
    let non_members = report
        .voter
        .iter()
        .filter(|voter| !matches!(voter.state, VoterCondition::Member | VoterCondition::Retired));
    let non_members: Vec<_> =
        non_members.map(|voter| format!(", {} {}", voter.name, voter.state.as_str())).collect();
    let pause = report.pause.as_ref().map_or_else(String::new, |pause| format!(", {}", pause.sentence()));
    let work = match (&report.health.work_problem, report.health.ongoing_failures()) {
        (Some(WorkProblem::NotReady(state)), _) => format!(", work {}", state.word()),
        (Some(WorkProblem::DoesNotStop(_)), _) => ", work does not stop".to_owned(),
        (None, failures) => failures.map_or_default(|failures| format!(", before that {}", failures.reason)),
    };
    let slots = slot_holders(slots).map_or_default(|holders| format!("; {holders}"))
        + &findings::summary(&slot_findings(report, slots));
    format!(
        "{at}{}{term}{work}{pause}{slots}; {}{}{}\n",
        leader_summary(report),
        voter_summary(report),
        non_members.concat(),
        change::summary(report)
    )
}

/// The timestamp that begins a line of `--watch`.
pub(super) fn timestamp(wall_us: u64) -> String {
    let at = i64::try_from(wall_us).ok().and_then(|us| jiff::Timestamp::from_microsecond(us).ok());
    at.map_or_else(String::new, |at| format!("{at:.3} "))
}

/// The leader, or why none is named.
pub(in crate::cli) fn leader_summary(report: &Report) -> String {
    let last = || report.last_holder.as_ref().map_or_else(|| "somebody".to_owned(), LeaderReport::name);
    let last_term = report.last_holder.as_ref().map_or(0, |last| last.leader.term);
    let Report { voters_held: held, voters, .. } = report;
    let quorum = format_quorum(report);

    match report.state {
        _ if report.health.condition == Condition::Free => "none: slot 0 is free".to_owned(),
        State::Leading => report.leader.as_ref().map_or_else(String::new, LeaderReport::name),
        State::Unclear => format!(
            "unclear: {held} of {voters} voters visibly hold {}, term {last_term}, and the unreadable voters may hold it, too",
            last()
        ),
        State::Reserved => format!("unknown: the name is {HELD_ON_FORMER_SERVER}"),
        State::Electing => {
            format!(
                "none: {held} of {voters} voters hold {}, fewer than {quorum}; an election may be under way",
                last()
            )
        }
        State::Released => format!("none: term {last_term} was released by {}", last()),
        State::Expired => format!("none: the lease of {}, term {last_term}, has expired", last()),
        State::Vacant if report.margin.may_fail.is_some() || report.trust_servers == TrustServers::All => {
            "none: nobody holds this name".to_owned()
        }
        State::Vacant if report.are_voters_new => {
            "none yet: the first leader is elected about one TTL after a candidate has started".to_owned()
        }
        State::Vacant => format!("none: {TOO_FEW_CAN_VOTE}. A lock may not have to wait"),
        State::NoQuorum => {
            let answering = report.voters_answering;
            format!(
                "unknown: {answering} of {voters} voters answer for this election, and the quorum is {quorum}"
            )
        }
    }
}

pub(super) fn leader_style(report: &Report) -> TextStyle {
    match report.health.condition {
        Condition::Led if report.health.doubt.is_none() => TextStyle::Good,
        Condition::Free => TextStyle::None,
        Condition::Paused => TextStyle::Warn,
        _ if report.are_voters_new => TextStyle::None,
        _ => TextStyle::Bad,
    }
}

pub(super) fn voter_summary_style(report: &Report) -> TextStyle {
    if report.margin.may_fail.is_none() && !report.are_voters_new {
        TextStyle::Bad
    } else if report.shared_node.is_some() {
        TextStyle::Warn
    } else {
        TextStyle::None
    }
}

fn time_and_age(time: Option<&str>, wall_us: u64) -> String {
    let Some(time) = time else { return "unknown".to_owned() };
    let then_us = time.parse().ok().and_then(|at: jiff::Timestamp| u64::try_from(at.as_microsecond()).ok());
    match then_us.and_then(|then_us| wall_us.checked_sub(then_us)) {
        Some(us) => {
            let whole = Duration::from_secs(us / 1_000_000);
            format!("{time} ({} ago)", quorate_config::duration::format(whole))
        }
        None => time.to_owned(),
    }
}

pub(super) fn voter_summary(report: &Report) -> String {
    let members = report.members.len();
    let voters = report.voters;
    let quorum = format_quorum(report);
    if report.are_voters_new {
        let wait =
            if report.trust_servers == TrustServers::All { "at the first request" } else { "after one TTL" };
        let state = if voters == 1 { "it is new, and votes" } else { "they are new, and vote" };
        return format!("{voters} of {voters} answer, quorum {quorum}: {state} {wait}");
    }

    let exception = report
        .shared_node
        .as_ref()
        .map_or_else(String::new, |shared| format!(", but not the node {}", shared.node));
    let is_joining = report.members.iter().any(|voter| !report.voter[voter].is_back);
    let margin = match report.margin.may_fail {
        Some(0) if is_joining => "no more may fail until all have joined".to_owned(),
        Some(0) => "no more may fail".to_owned(),
        Some(count) => format!("{count} more may fail{exception}"),
        None if report.trust_servers == TrustServers::All && report.has_quorum() => {
            "new ones vote at the first request".to_owned()
        }
        None => "too few to elect".to_owned(),
    };
    format!("{members} of {voters} can vote, quorum {quorum}: {margin}")
}

fn row(voter: &VoterReport) -> [String; 8] {
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    [
        change::name_with_change_remark(&voter.name, voter.part),
        voter.address.clone(),
        voter.votes_in_election(),
        if voter.holds_leader { "yes" } else { "-" }.to_owned(),
        or_dash(voter.lease_remaining_ms.map(format_seconds)),
        or_dash(voter.round_trip_ms.map(|ms| format!("{ms:.2} ms"))),
        or_dash(voter.clock_offset_ms.map(|ms| format!("{ms:+.2} ms"))),
        or_dash(voter.version.clone()),
    ]
}

/// The table of voters for a status of several elections, without the columns about one election.
pub(super) fn voters_table(report: &Report, colour_mode: ColourMode) -> String {
    let rows = report.voter.iter().map(|voter| {
        let style = if voter.holds_leader { TextStyle::None } else { voter_style(voter) };
        (
            style,
            [change::name_with_change_remark(&voter.name, voter.part), voter.address.clone(), voter.votes()],
        )
    });
    colour_mode.table(["VOTER", "ADDRESS", "VOTES"], rows)
}

fn voter_style(voter: &VoterReport) -> TextStyle {
    match voter.state {
        VoterCondition::Member if voter.holds_leader => TextStyle::Good,
        VoterCondition::Member | VoterCondition::Retired => TextStyle::None,
        VoterCondition::Joining | VoterCondition::Amnesia => TextStyle::Bold,
        VoterCondition::Mismatch
        | VoterCondition::Replica
        | VoterCondition::Duplicate
        | VoterCondition::Silent => TextStyle::Bad,
    }
}

/// Formats milliseconds as seconds, rounded down to a tenth.
fn format_seconds(ms: u64) -> String {
    format!("{}.{} s", ms / 1000, ms % 1000 / 100)
}
