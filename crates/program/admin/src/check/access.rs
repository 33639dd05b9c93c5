//! Findings about what a server lets Quorate do: connect, and run the commands that it needs.

use quorate_redis::{Inspection, VoterError, VoterErrorKind};

use super::examine::Examined;
use super::finding::{Findings, Severity, Topic};

const LOOK_INTO_LOG: &str = "read the server's log";
const WITHOUT_NOTIFICATIONS: &str = "a clean handover then waits for the next poll";
const WITHOUT_CLEANUP: &str =
    "elections work nevertheless, but voters keep records of names that nobody holds any more";

pub(super) fn unreachable(error: &VoterError, findings: &mut Findings<'_>) {
    let topic = match error.kind {
        _ if error.is_disabled_command() => Topic::Commands,
        VoterErrorKind::NoPerm => Topic::Rights,
        VoterErrorKind::Witnesses => Topic::Witnesses,
        VoterErrorKind::Cluster => Topic::Cluster,
        VoterErrorKind::Unsuitable => Topic::Version,
        VoterErrorKind::Misconf | VoterErrorKind::ReadOnly | VoterErrorKind::OutOfMemory => Topic::Writes,
        _ => Topic::Connection,
    };
    let (what, remedy) = error.advice();
    // This wording must also fit a server that is reachable but rejects the request.
    let why = "the voter does not vote until this is fixed";
    findings.failure(topic, what, why, &remedy.unwrap_or_else(|| LOOK_INTO_LOG.to_owned()));
}

/// The Redis command that grants permissions to the user as which Quorate logs in to this voter.
pub(super) fn grant(voter: &Examined, rights: &str) -> String {
    format!("ACL SETUSER {} {rights}", voter.username)
}

pub(super) fn rights(voter: &Examined, inspection: &Inspection, findings: &mut Findings<'_>) {
    let Inspection { failing, subscription_error: deaf, .. } = inspection;
    let lacking = inspection.lacking_to_vote();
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
                grant(voter, &lacking.join(" "))
            ),
        );
    }
    if !inspection.may_clean_up {
        findings.note(
            Topic::Rights,
            "the user lacks +hdel or +hscan",
            WITHOUT_CLEANUP,
            &grant(voter, "+hdel +hscan"),
        );
    }
    // Skip replicas: they are expected to refuse writes, and get a separate finding.
    let is_primary = voter.fact("role").is_none_or(|role| role == "master");
    let unexplained = if is_primary && lacking.is_empty() { failing.as_slice() } else { &[] };
    for (command, error) in unexplained {
        let (what, remedy) = error.advice();
        if error.is_disabled_command() {
            disabled(command, error, findings);
            continue;
        }
        if error.kind == VoterErrorKind::Unsuitable {
            unreachable(error, findings);
            continue;
        }
        findings.failure(
            Topic::Writes,
            format!("{command}: {what}"),
            "a voter that cannot write does not vote",
            &remedy.unwrap_or_else(|| LOOK_INTO_LOG.to_owned()),
        );
    }
    let why = WITHOUT_NOTIFICATIONS;
    if !inspection.may_notify() {
        let remedy =
            format!("{}; the complete ACL rule is in docs/operate/redis.md", grant(voter, "+publish"));
        let what = "release notifications are not sent: the user lacks +publish";
        findings.warning(Topic::Hints, what, why, &remedy);
    }
    if let Some(error) = deaf.as_ref().filter(|error| error.is_disabled_command()) {
        disabled("SUBSCRIBE", error, findings);
    } else if let Some(error) = deaf {
        let (what, _) = error.advice();
        findings.warning(
            Topic::Hints,
            format!("release notifications do not arrive: {what}"),
            why,
            &format!(
                "{}; the complete ACL rule is in docs/operate/redis.md",
                grant(voter, &format!("&{}* +subscribe +unsubscribe", voter.prefix))
            ),
        );
    }
}

/// The severity of the finding if the server has disabled this Redis command, and the consequence for elections.
fn without(command: &str) -> (Severity, &'static str) {
    match command {
        "PUBLISH" | "SUBSCRIBE" => (Severity::Warning, WITHOUT_NOTIFICATIONS),
        "UNSUBSCRIBE" => {
            (Severity::Warning, "a process then keeps its subscriptions for elections that have ended")
        }
        "HDEL" | "HSCAN" => (Severity::Note, WITHOUT_CLEANUP),
        _ => (Severity::Failure, "an election needs this command, and without it the voter does not vote"),
    }
}

/// Whether [`rights`] or [`unreachable`] reports why the voter does not vote.
pub(super) fn explains_silence(voter: &Examined) -> bool {
    let is_cause = |(command, error): &(String, VoterError)| {
        error.kind == VoterErrorKind::Unsuitable
            || (error.is_disabled_command() && without(command).0 == Severity::Failure)
    };
    voter.inspection.as_ref().map_or(true, |inspection| {
        !inspection.lacking_to_vote().is_empty() || inspection.failing.iter().any(is_cause)
    })
}

fn disabled(command: &str, error: &VoterError, findings: &mut Findings<'_>) {
    let (severity, why) = without(command);
    let (what, remedy) = error.advice();
    findings.add(severity, Topic::Commands, what, why, &remedy.unwrap_or_default());
}
