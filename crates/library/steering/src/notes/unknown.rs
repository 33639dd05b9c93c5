//! Reads the optional parts of notes, to which a later version of Quorate may add values.
//!
//! An unknown value must not hide the whole note: a pause would not wait for that candidate, or a switchover
//! would be ignored.

use std::sync::Once;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// Deserializes an optional field, and treats a value that cannot be parsed as `None`.
pub(crate) fn none_if_invalid<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    from: D,
) -> Result<Option<T>, D::Error> {
    /// Limits the warning to one, because notes are read every few seconds.
    static WARNING: Once = Once::new();
    Ok(serde_json::from_value(Value::deserialize(from)?).unwrap_or_else(|_| {
        WARNING.call_once(|| {
            tracing::warn!(
                "a note on the voters has an unknown value, probably of a newer version; ignoring that part"
            );
        });
        None
    }))
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test that fails may panic")]
    use serde_json::{from_value, json};

    use crate::notes::digest::Digest;
    use crate::operator_requests::Switchover;
    use crate::roster::CandidateStatus;

    #[test]
    fn candidate_status_tolerates_unknown_values() {
        for (state, is_known) in [("ready", true), ("hibernating", false)] {
            let work = json!({"leads": [[Digest::of("orders"), 7, state]], "later": 1});
            let note = json!({"identity": "a", "later": 1, "work": work, "revision": {"standing": "canary"}});
            let candidate: CandidateStatus = from_value(note).unwrap();
            assert_eq!(candidate.work_state("orders", 7).is_some(), is_known);
        }
    }

    #[test]
    fn unknown_switchover_cause_is_treated_as_operator_request() {
        let note = json!({"to": "1", "identity": "a", "term": 7, "by": "b", "cause": "drain"});
        assert_eq!(from_value::<Switchover>(note).unwrap().cause, None);
    }
}
