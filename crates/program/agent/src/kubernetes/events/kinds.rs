//! The kinds of Events, and their texts.

use std::collections::BTreeMap;

use quorate_proto::{ResetKind, Term};
use quorate_steering::RevisionStanding;

/// An occurrence that is reported as a Kubernetes Event on this pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::kubernetes) enum PodEvent {
    Elected {
        term: Option<Term>,
        after: &'static str,
    },
    Released {
        term: Option<Term>,
    },
    Lost {
        term: Option<Term>,
        why: &'static str,
    },
    QuorumLost,
    QuorumRestored,
    EpochReset(ResetKind),
    WorkerKilled,
    WorkerFailed {
        code: u8,
    },
    StaleLabelRepaired {
        pod: String,
    },
    /// The trial status of this pod's revision has changed; `message` says why.
    Revision {
        standing: RevisionStanding,
        message: String,
    },
    /// How many Events of each reason the rate limit has dropped.
    Suppressed(BTreeMap<&'static str, u64>),
}

impl PodEvent {
    /// The Event's `reason` and `action`, and whether its type is `Normal`.
    pub(super) fn reason_action_and_type(&self) -> (&'static str, &'static str, bool) {
        match self {
            Self::Elected { .. } => ("LeaderElected", "Elect", true),
            Self::Released { .. } => ("LeaderReleased", "Release", true),
            Self::Lost { .. } => ("LeaderLost", "Lose", false),
            Self::QuorumLost => ("QuorumLost", "Observe", false),
            Self::QuorumRestored => ("QuorumRestored", "Observe", true),
            Self::EpochReset(kind) => ("EpochReset", "Reset", *kind == ResetKind::First),
            Self::WorkerKilled => ("WorkerKilled", "Kill", false),
            Self::WorkerFailed { .. } => ("WorkerFailed", "Run", false),
            Self::StaleLabelRepaired { .. } => ("StaleLabelRepaired", "Repair", true),
            Self::Revision { standing, .. } => match standing {
                RevisionStanding::Pending => ("RevisionPending", "Try", true),
                RevisionStanding::Trial => ("RevisionOnTrial", "Try", true),
                RevisionStanding::Proven => ("RevisionProven", "Try", true),
                RevisionStanding::Failed => ("RevisionFailed", "Try", false),
                RevisionStanding::Untried => ("RevisionUntried", "Try", true),
            },
            Self::Suppressed(_) => ("EventsSuppressed", "Count", true),
        }
    }

    pub(super) fn message(&self, election: &str) -> String {
        let named = |term: &Option<Term>| term.map_or_else(|| "unknown".to_owned(), |term| term.to_string());

        match self {
            Self::Elected { term, after } => {
                format!("Leads {election} with term {}; before: {after}", named(term))
            }
            Self::Released { term } => format!("Released {election}, term {}", named(term)),
            Self::Lost { term, why } => format!("Lost {election}, term {}: {why}", named(term)),
            Self::QuorumLost => format!("Fewer than a quorum of the voters of {election} answer"),
            Self::QuorumRestored => format!("A quorum of the voters of {election} answers again"),
            Self::EpochReset(kind) => {
                format!("Began an epoch of {election}: what the voters knew of terms was {}", kind.word())
            }
            Self::WorkerKilled => {
                format!("The command under {election}, or something that it had started, had to be killed")
            }
            Self::WorkerFailed { code } => format!("The command under {election} failed with code {code}"),
            Self::StaleLabelRepaired { pod } => {
                format!("Took the label of the leader of {election} off the pod {pod}, which led before")
            }
            Self::Revision { message, .. } => format!("In {election}, {message}"),
            Self::Suppressed(counts) => {
                let counts: Vec<_> =
                    counts.iter().map(|(reason, count)| format!("{count} {reason}")).collect();
                format!("Too many Events of {election} to write each. Left out: {}", counts.join(", "))
            }
        }
    }
}
