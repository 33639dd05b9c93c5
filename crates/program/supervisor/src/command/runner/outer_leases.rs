//! Detects a deadlock of nested `exec` processes, in which the inner one waits for a lease that the outer one
//! holds.
//!
//! Each `exec` adds its lease to an environment variable of its command. The variable alone proves nothing:
//! `at` or a terminal multiplexer may keep it for days, and an election on other voters may have the same
//! name. So the voters must show the same term as the variable.

use std::ffi::OsString;

use quorate_proto::Term;

/// The environment variable that lists `NAME:TERM` for each enclosing `exec`. `NAME` is a DNS label.
const HELD_LEASES_ENV_VAR: &str = "QUORATE_HELD";
/// How many leases the variable lists at most. A job that schedules itself with its own environment would
/// make the variable grow without limit.
const MAX_LEASES: usize = 32;

/// The leases of the enclosing `exec` processes, outermost first.
pub struct OuterLeases(Vec<String>);

/// The `QUORATE_HELD` variable for a command: the inherited leases, followed by the given lease.
pub(super) fn held_leases_env_var(label: &str, term: Term) -> (String, Option<OsString>) {
    let OuterLeases(mut leases) = OuterLeases::inherited();
    leases.push(format_entry(label, term));
    (HELD_LEASES_ENV_VAR.to_owned(), Some(leases[leases.len().saturating_sub(MAX_LEASES)..].join(" ").into()))
}

fn format_entry(label: &str, term: Term) -> String {
    format!("{label}:{term}")
}

impl OuterLeases {
    /// Reads the outer leases from the environment of this process.
    #[must_use]
    pub fn inherited() -> Self {
        Self(
            std::env::var(HELD_LEASES_ENV_VAR)
                .unwrap_or_default()
                .split_whitespace()
                .map(str::to_owned)
                .collect(),
        )
    }

    /// Whether an outer lease has this [label](crate::command::LeaseName::label), with any term.
    #[must_use]
    pub fn has_label(&self, label: &str) -> bool {
        self.0.iter().any(|lease| lease.split(':').next() == Some(label))
    }

    /// Whether an outer lease has this label and this term.
    #[must_use]
    pub fn contains(&self, label: &str, term: Term) -> bool {
        self.0.contains(&format_entry(label, term))
    }

    /// Logs that this process refuses to wait for a lease that an enclosing `exec` holds.
    pub fn log_refusal(election: &str) {
        tracing::error!(%election,
            "not elected: this exec runs inside the command of an exec that holds the same name, and would wait for \
             itself; run the inner command without exec, or give it another --election. If the outer command does not \
             wait for this one, unset {HELD_LEASES_ENV_VAR}");
    }
}
