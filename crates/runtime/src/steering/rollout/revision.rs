//! How a candidate's revision stands: what it publishes, and what people are shown.

use quorate_proto::words;
use serde::{Deserialize, Serialize};

use super::ledger::Ledger;
use crate::events::printable;
use crate::steering::digest::Digest;

words! {
    /// Whether a revision has shown that it works.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "camelCase")]
    pub enum RevisionStanding {
        /// It waits for a trial, or for an election.
        Pending = "pending",
        /// One of its candidates leads, and its work has not been ready for long enough yet.
        Trial = "trial",
        /// Its work has been ready.
        Proven = "proven",
        /// It has failed, and interrupts no more work by itself.
        Failed = "failed",
        /// It can have no trial now, and its pods are Ready without one.
        Untried = "untried",
    }
}

/// A candidate's revision, for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RevisionStatus {
    /// The name that `--revision` gives.
    pub name: String,
    /// Whether it has shown that it works.
    pub standing: RevisionStanding,
    /// How often it has been tried.
    pub attempts: u32,
    /// Another revision has been tried in vain, so a rollout may be stalled.
    #[serde(skip)]
    pub is_fallback: bool,
}

impl RevisionStatus {
    /// Whether it has been tried in vain, and is not on trial now.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        matches!(self.standing, RevisionStanding::Pending | RevisionStanding::Failed) && self.attempts > 0
    }

    /// The standing and its reason, for a candidate of this name.
    #[must_use]
    pub fn message(&self, identity: &str) -> String {
        let Self { name, standing, attempts, is_fallback: _ } = self;
        let tries = if *attempts == 1 { "1 try".to_owned() } else { format!("{attempts} tries") };
        match standing {
            RevisionStanding::Proven => format!("revision {name} is proven"),
            RevisionStanding::Trial => format!("revision {name} is on trial: its work has yet to stay ready"),
            RevisionStanding::Pending if *attempts == 0 => format!("revision {name} waits for its trial"),
            RevisionStanding::Pending => {
                format!("revision {name} is not proven after {tries}, and waits for a trial")
            }
            RevisionStanding::Failed => format!(
                "revision {name} has failed: its work did not stay ready in {tries}. \
                 `quorate switchover --to {identity}` tries it again. \
                 That pod's log says why; if the work only starts slowly, raise --trial-timeout"
            ),
            RevisionStanding::Untried => format!(
                "revision {name} is untried: its work has not run yet. There is no trial during a pause, while this \
                 candidate cannot campaign, or if the leader has a higher priority or is not known to belong to this \
                 workload (docs/rollouts.md#other-cases)"
            ),
        }
    }
}

/// What a candidate publishes about its revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RevisionNote {
    /// Of its cluster and its workload.
    pub(super) workload: Digest,
    pub(super) name: String,
    pub(super) standing: RevisionStanding,
    /// It is about to ask for a trial, unless a candidate with a lower number is, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) wants_trial: bool,
    /// How long its work must be ready to prove it.
    #[serde(default)]
    pub(super) min_ready_s: u64,
    pub(super) ledger: Ledger,
}

impl RevisionNote {
    pub(super) fn id(&self) -> Digest {
        Digest::of(&self.name)
    }

    pub(crate) fn status(&self) -> RevisionStatus {
        let attempts = self.ledger.get(self.id()).attempts;
        let is_fallback =
            self.ledger.iter().any(|(id, other)| id != self.id() && !other.is_proven() && other.attempts > 0);
        RevisionStatus { name: printable(&self.name), standing: self.standing, attempts, is_fallback }
    }

    /// Leaves out what is known about other revisions, to make a note shorter.
    pub(crate) fn shorten(&mut self) {
        self.ledger = self.ledger.only(self.id());
    }
}
