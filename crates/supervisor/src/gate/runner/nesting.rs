//! Finds an `exec` that waits for a lease of the `exec` whose command has started it.
//!
//! Each `exec` adds its lease to a variable of its command. The variable alone proves nothing: `at` or a terminal
//! multiplexer may keep it for days, and other voters may have the same names. So the voters must show that very term.

use std::ffi::OsString;
use std::time::Duration;

use quorate_host::clock;
use quorate_proto::Term;
use quorate_redis::object_name;
use quorate_runtime::ElectionHandle;

/// Has a word `NAME:TERM` for each `exec` above, with the name as a DNS label.
const VARIABLE: &str = "QUORATE_HELD";
/// A job that schedules itself with its own environment would make the variable grow without limit.
const MOST_LEASES: usize = 32;
/// Between two checks of who leads.
const LOOK: Duration = Duration::from_millis(20);

/// The leases of the `exec` processes above this one, from the outermost.
pub(super) struct OuterLeases(Vec<String>);

/// The variable for a command that runs under this lease.
pub(super) fn variable(election: &str, term: Term) -> (String, Option<OsString>) {
    let OuterLeases(mut leases) = OuterLeases::inherited();
    leases.push(word(election, term));
    (VARIABLE.to_owned(), Some(leases[leases.len().saturating_sub(MOST_LEASES)..].join(" ").into()))
}

pub(super) fn log_refusal(election: &str) {
    tracing::error!(%election,
        "not elected: this exec runs inside the command of an exec that holds the same name, and would wait for \
         itself; run the inner command without exec, or give it another --election. If the outer command does not \
         wait for this one, unset {VARIABLE}");
}

fn word(election: &str, term: Term) -> String {
    format!("{}:{term}", object_name(election))
}

impl OuterLeases {
    pub(super) fn inherited() -> Self {
        Self(std::env::var(VARIABLE).unwrap_or_default().split_whitespace().map(str::to_owned).collect())
    }

    /// Returns when the voters show that these leases hold all slots. Costs nothing if they are of other names.
    pub(super) async fn seen_to_hold(&self, slots: &[ElectionHandle]) {
        let is_named = |handle: &ElectionHandle| {
            let name = object_name(&handle.candidate_info().election);
            self.0.iter().any(|lease| lease.split(':').next() == Some(&name))
        };
        if !slots.iter().all(is_named) {
            return std::future::pending().await;
        }
        while !self.hold(slots) {
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Whether the voters show that now.
    pub(super) fn hold(&self, slots: &[ElectionHandle]) -> bool {
        slots.iter().all(|handle| {
            let leader = handle.leader(clock::now().at);
            leader
                .is_some_and(|leader| self.0.contains(&word(&handle.candidate_info().election, leader.term)))
        })
    }
}
