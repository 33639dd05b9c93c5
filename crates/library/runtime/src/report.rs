//! What an election reports, as plain values: the events of `/watch`, `/status`, the history, and the events
//! that metrics count.

pub(crate) mod events;
pub(crate) mod history;
pub(crate) mod metrics_sink;
pub(crate) mod publisher_labels;
pub(crate) mod shared_node;
pub(crate) mod status;
pub(crate) mod voter_change;
pub(crate) mod waiting;

use quorate_proto::Term;
use tracing::Span;

/// Creates the parent span for an election's debug lines. `term` is the candidate's own term if it leads, and
/// otherwise the highest term seen.
pub(crate) fn candidate_span(election: &str, term: Option<Term>) -> Span {
    tracing::debug_span!("candidate", %election, term)
}
