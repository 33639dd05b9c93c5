//! A server whose memory has the name of another voter of the same list.

use super::{Cause, VoterError};

/// Begins as every mismatch does: the Python package recognizes one by these words.
const PROBLEM: &str = "its data belongs to another configuration, or to another voter whose address led here";
const REMEDY: &str = "correct the URLs if they are wrong. If addresses were only crossed for a moment, a running candidate \
                      renames the voter after two ttls; else see \"Crossed addresses\" in docs/voters.md";

impl VoterError {
    /// The same mismatch, if only the voter's name differs.
    pub(crate) fn for_other_name(self) -> Self {
        self.with_cause(Cause::OtherName).with_problem(PROBLEM).with_remedy(REMEDY)
    }

    /// Whether the address has led to the server of another voter.
    pub(crate) fn is_of_other_name(&self) -> bool {
        self.has_cause(Cause::OtherName)
    }
}
