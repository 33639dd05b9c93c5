//! Finds an `exec` that waits for a lease of the `exec` whose command has started it.
//!
//! Each `exec` adds its lease to a variable of its command. The variable alone proves nothing: `at` or a terminal
//! multiplexer may keep it for days, and other voters may have the same names. So the voters must show that very term.

use std::ffi::OsString;

use quorate_proto::Term;

/// Has a word `NAME:TERM` for each `exec` above, with the name as a DNS label.
const VARIABLE: &str = "QUORATE_HELD";
/// A job that schedules itself with its own environment would make the variable grow without limit.
const MAX_LEASES: usize = 32;

/// The leases of the `exec` processes above this one, from the outermost.
pub struct OuterLeases(Vec<String>);

/// The variable for a command that runs under this lease.
pub(super) fn variable(label: &str, term: Term) -> (String, Option<OsString>) {
    let OuterLeases(mut leases) = OuterLeases::inherited();
    leases.push(word(label, term));
    (VARIABLE.to_owned(), Some(leases[leases.len().saturating_sub(MAX_LEASES)..].join(" ").into()))
}

fn word(label: &str, term: Term) -> String {
    format!("{label}:{term}")
}

impl OuterLeases {
    /// Those in the environment of this process.
    #[must_use]
    pub fn inherited() -> Self {
        Self(std::env::var(VARIABLE).unwrap_or_default().split_whitespace().map(str::to_owned).collect())
    }

    /// Whether one of them has this [label](crate::gate::LeaseName::label), with any term.
    #[must_use]
    pub fn has_label(&self, label: &str) -> bool {
        self.0.iter().any(|lease| lease.split(':').next() == Some(label))
    }

    /// Whether one of them has this label and this term.
    #[must_use]
    pub fn contains(&self, label: &str, term: Term) -> bool {
        self.0.contains(&word(label, term))
    }

    /// Logs that this process does not wait for one of them.
    pub fn log_refusal(election: &str) {
        tracing::error!(%election,
            "not elected: this exec runs inside the command of an exec that holds the same name, and would wait for \
             itself; run the inner command without exec, or give it another --election. If the outer command does not \
             wait for this one, unset {VARIABLE}");
    }
}
