//! Findings about what a server lets Quorate do: connect, and run the commands that it needs.

use quorate_redis::{Address, Inspection, VoterError, VoterErrorKind};

use super::examine::ExaminedVoter;
use super::finding::{Findings, Severity, Topic};

const READ_LOG_REMEDY: &str = "read the server's log";
const NO_NOTIFICATIONS_IMPACT: &str = "a clean handover then waits for the next poll";
const NO_CLEANUP_IMPACT: &str =
    "elections work nevertheless, but voters keep records of names that nobody holds any more";

pub(super) fn report_voter_error(error: &VoterError, address: &Address, findings: &mut Findings<'_>) {
    let topic = match error.kind {
        _ if error.is_disabled_command() => Topic::Commands,
        VoterErrorKind::NoPerm => Topic::Rights,
        VoterErrorKind::Witnesses => Topic::Witnesses,
        VoterErrorKind::Cluster => Topic::Cluster,
        VoterErrorKind::Unsuitable => Topic::Version,
        VoterErrorKind::Misconf | VoterErrorKind::ReadOnly | VoterErrorKind::OutOfMemory => Topic::Writes,
        _ => Topic::Connection,
    };
    // The error itself names no address, because it also appears in logs and in `/status`, which anyone may
    // read.
    let (what, remedy) = if error.kind == VoterErrorKind::Refused {
        error.clone().with_problem(&format!("nothing listens at the address {address}")).advice()
    } else {
        error.advice()
    };
    // This wording must also fit a server that is reachable but rejects the request.
    let why = "the voter does not vote until this is fixed";
    findings.failure(topic, what, why, &remedy.unwrap_or_else(|| READ_LOG_REMEDY.to_owned()));
}

/// The Redis command that grants permissions to the user as which Quorate logs in to this voter.
pub(super) fn acl_grant_command(voter: &ExaminedVoter, rights: &str) -> String {
    format!("ACL SETUSER {} {rights}", voter.username)
}

pub(super) fn check_permissions(voter: &ExaminedVoter, inspection: &Inspection, findings: &mut Findings<'_>) {
    let Inspection { failing, subscription_error: subscribe_error, .. } = inspection;
    let lacking = inspection.missing_voting_permissions();
    if !lacking.is_empty() {
        let warning = if lacking.iter().any(|right| right.starts_with('~')) {
            "if this user was locked out after a change of voters, grant nothing, and use the new configuration instead. Otherwise: "
        } else {
            ""
        };
        findings.failure(
            Topic::Rights,
            format!("the user lacks {}", lacking.join(" ")),
            "Quorate's Lua scripts need these rights, and without them the voter does not vote",
            &format!(
                "{warning}{}; the complete ACL rule is in docs/operate/redis.md",
                acl_grant_command(voter, &lacking.join(" "))
            ),
        );
    }

    if !inspection.may_clean_up {
        findings.remark(
            Topic::Rights,
            "the user lacks +hdel or +hscan",
            NO_CLEANUP_IMPACT,
            &acl_grant_command(voter, "+hdel +hscan"),
        );
    }

    // Skip replicas: they are expected to refuse writes, and get a separate finding.
    let is_primary = voter.info_field("role").is_none_or(|role| role == "master");
    let unexplained = if is_primary && lacking.is_empty() { failing.as_slice() } else { &[] };
    for (command, error) in unexplained {
        let (what, remedy) = error.advice();
        if error.is_disabled_command() {
            report_disabled_command(command, error, findings);
            continue;
        }
        if error.kind == VoterErrorKind::Unsuitable {
            report_voter_error(error, &voter.address, findings);
            continue;
        }

        findings.failure(
            Topic::Writes,
            format!("{command}: {what}"),
            "a voter that cannot write does not vote",
            &remedy.unwrap_or_else(|| READ_LOG_REMEDY.to_owned()),
        );
    }

    let why = NO_NOTIFICATIONS_IMPACT;
    if !inspection.may_notify() {
        let remedy = format!(
            "{}; the complete ACL rule is in docs/operate/redis.md",
            acl_grant_command(voter, "+publish")
        );
        let what = "release notifications are not sent: the user lacks +publish";
        findings.warning(Topic::Hints, what, why, &remedy);
    }

    if let Some(error) = subscribe_error.as_ref().filter(|error| error.is_disabled_command()) {
        report_disabled_command("SUBSCRIBE", error, findings);
    } else if let Some(error) = subscribe_error {
        let (what, _) = error.advice();
        findings.warning(
            Topic::Hints,
            format!("release notifications do not arrive: {what}"),
            why,
            &format!(
                "{}; the complete ACL rule is in docs/operate/redis.md",
                acl_grant_command(voter, &format!("&{}* +subscribe +unsubscribe", voter.prefix))
            ),
        );
    }
}

/// The severity of the finding if the server has disabled this Redis command, and the consequence for
/// elections.
fn impact_if_disabled(command: &str) -> (Severity, &'static str) {
    match command {
        "PUBLISH" | "SUBSCRIBE" => (Severity::Warning, NO_NOTIFICATIONS_IMPACT),
        "UNSUBSCRIBE" => {
            (Severity::Warning, "a process then keeps its subscriptions for elections that have ended")
        }
        "HDEL" | "HSCAN" => (Severity::Remark, NO_CLEANUP_IMPACT),
        _ => (Severity::Failure, "an election needs this command, and without it the voter does not vote"),
    }
}

/// Whether [`check_permissions`] or [`report_voter_error`] reports why the voter does not vote.
pub(super) fn has_finding_for_missing_vote(voter: &ExaminedVoter) -> bool {
    let is_cause = |(command, error): &(String, VoterError)| {
        error.kind == VoterErrorKind::Unsuitable
            || (error.is_disabled_command() && impact_if_disabled(command).0 == Severity::Failure)
    };
    voter.inspection.as_ref().map_or(true, |inspection| {
        !inspection.missing_voting_permissions().is_empty() || inspection.failing.iter().any(is_cause)
    })
}

fn report_disabled_command(command: &str, error: &VoterError, findings: &mut Findings<'_>) {
    let (severity, why) = impact_if_disabled(command);
    let (what, remedy) = error.advice();
    findings.add(severity, Topic::Commands, what, why, &remedy.unwrap_or_default());
}
