//! In a healthy period, an operator's command succeeds in time.

use std::collections::BTreeSet;
use std::time::Duration;

use super::health::{self, Health};
use super::{Excuse, Oracle, Verdict, first_excuse};
use crate::history::{Command, CommandKind, History};
use crate::time::{Span, TTL, overlap};
use crate::workloads::NAME;

/// The candidates read a request within 11.5 s, even without a notification. Then a dead holder's lease may
/// have to expire.
pub(crate) const COMMAND_LIMIT: Duration = Duration::from_secs(25);
/// `resume` waits so long for the next leader, at any TTL. Its last poll is included.
const RESUME_LIMIT: Duration = Duration::from_secs(20 + 1);
/// New voters join, and then the leases of the former list end.
pub(crate) const VOTER_CHANGE_LIMIT: Duration = Duration::from_secs(35);
/// A new candidate has written its note after this time.
const CANDIDATE_LISTING_TIME: Duration = Duration::from_secs(2);

pub(super) fn succeed(history: &History, verdict: &mut Verdict) {
    for command in &history.commands {
        let (oracle, limit) = match command.kind {
            CommandKind::ChangeVoters => (Oracle::VoterChange, history.scaled(VOTER_CHANGE_LIMIT)),
            CommandKind::Resume => (Oracle::Command, history.scaled(COMMAND_LIMIT).max(RESUME_LIMIT)),
            _ => (Oracle::Command, history.scaled(COMMAND_LIMIT)),
        };
        let due = command.span.start + limit;
        let span = command.span.start..command.span.end.min(due);
        if span.end <= history.ended {
            let is_kept = command.outcome == Some(Ok(())) && command.span.end <= due;
            verdict.judge(oracle, excuse(history, command, &span), is_kept, || format!("{command:?}"));
        }
    }
}

fn excuse(history: &History, command: &Command, span: &Span) -> Option<Excuse> {
    let operator = Health::of_host(history, command.host);
    match command.kind {
        // A change needs all voters, and no candidate.
        CommandKind::ChangeVoters => operator.excuse_unless(|health| health.reaches_all_voters(span)),
        CommandKind::Resume => operator.excuse(span),
        CommandKind::Pause => Health::of_all(history).excuse(span),
        CommandKind::Switchover { to_host } => switchover_excuse(history, to_host, span),
    }
}

/// A switchover needs a leader and a candidate to take over from it, which nothing disturbs.
pub(super) fn switchover_excuse(history: &History, to_host: usize, span: &Span) -> Option<Excuse> {
    let listed = span.start.saturating_sub(history.scaled(CANDIDATE_LISTING_TIME))..span.end;
    let leader = history.tenures_of(NAME).find(|tenure| {
        let leading = history.while_alive(tenure.process, &(tenure.span.start..tenure.stopping_at));
        leading.start < listed.start && span.start < leading.end
    });
    let Some(leader) = leader else { return Some(Excuse::NoCandidate) };

    // Members of a set know each other only while they have the same names.
    let names_of = |host| -> BTreeSet<_> {
        let waits = history.waits.iter().filter(|wait| wait.host == host);
        let present =
            waits.filter(|wait| history.while_alive(wait.process, &wait.span).contains(&span.start));
        present.map(|wait| &wait.name).collect()
    };

    // Notes are written once in each TTL.
    let noted = span.start.saturating_sub(history.ttl.min(TTL))..span.end;
    let all = Health::of_all(history);
    let is_stranded = |grant: &_| health::is_stranded(history, grant, leader.process, span);
    let takes_part = |host| host == leader.host || host == to_host;
    all.excuse(&noted).or_else(|| {
        first_excuse! {
            ProcessEnded if health::has_kill_or_shutdown(history, &listed, takes_part),
            NoCandidate if !history.waiters(NAME, &listed).any(|wait| wait.host == to_host),
            SetChange if names_of(leader.host) != names_of(to_host),
            SetChange if history.name_changes.iter().any(|at| listed.contains(at)),
            Operator if history.pauses.iter().any(|pause| overlap(&pause.possible, &noted)),
            // No majority shows the leader.
            StrandedGrant if !all.has_free_majority(NAME, span, is_stranded),
        }
    })
}
