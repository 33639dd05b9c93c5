//! The JSON types of events on `/watch`, and of leaders and transitions in `/status`.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use quorate_proto::{EndReason, Term, end_reason_str, words};
use serde::{Deserialize, Serialize, Serializer};

use super::history::EndedTerm;
use super::metrics_sink::ElectionReason;

/// A description of a leader. Only the term is authoritative: the leader reports the other details itself.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Leader {
    /// The leader's name.
    pub identity: Option<String>,
    /// The name of the leader's cluster.
    pub cluster: Option<String>,
    /// The leader's Kubernetes namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The node that the leader runs on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The address of the leader's HTTP API.
    pub address: Option<String>,
    /// The leadership's term, which serves as a fencing token.
    pub term: Term,
    /// How long ago the holder last renewed its lease, if the voters know. Set only in errors.
    #[serde(skip)]
    pub renewed_ago: Option<Duration>,
    /// How long until a retry on this host can succeed, unless the lease is renewed or released first. Set
    /// only in errors.
    #[serde(skip)]
    pub retry_in: Option<Duration>,
    /// The leader's member id, if it takes part in a set of elections.
    #[serde(skip)]
    pub(crate) member: Option<u64>,
}

impl Leader {
    /// The leader's member id, if it takes part in a set of elections.
    #[doc(hidden)]
    #[must_use]
    pub fn member(&self) -> Option<u64> {
        self.member
    }
}

/// Ignores `renewed_ago` and `retry_in`, so that two observations of one leadership are equal.
impl PartialEq for Leader {
    fn eq(&self, other: &Self) -> bool {
        let Self {
            identity,
            cluster,
            namespace,
            node,
            address,
            term,
            renewed_ago: _,
            retry_in: _,
            member: _,
        } = self;
        (identity, cluster, namespace) == (&other.identity, &other.cluster, &other.namespace)
            && (node, address, term) == (&other.node, &other.address, &other.term)
    }
}

impl Eq for Leader {}

/// The description that a holder stores about itself in a voter's record. No rule of the election uses it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HolderInfo {
    /// The holder's name.
    #[serde(default)]
    pub identity: Option<String>,
    /// The name of the holder's cluster.
    #[serde(default)]
    pub cluster: Option<String>,
    /// The holder's Kubernetes namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The node that the holder runs on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The address of the holder's HTTP API.
    #[serde(default)]
    pub address: Option<String>,
    /// When the holder's attempt to be elected began, in RFC 3339 with milliseconds.
    #[serde(default)]
    pub since: Option<String>,
    /// The holder's member id, if it takes part in a set of elections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<u64>,
    /// The holder's former and new voter lists, as `a,b,c>d,e,f`, if it has `formerVoters`. A change of
    /// voters waits until all holders have both lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lists: Option<String>,
}

impl HolderInfo {
    /// Parses the JSON from a voter's record, and makes the display fields safe to print. Invalid JSON leaves
    /// all fields `None`.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        let Self { identity, cluster, namespace, node, address, since, member, lists } =
            serde_json::from_str(text).unwrap_or_default();
        let shown = |text: Option<String>| Some(printable(&text?)).filter(|text| !text.is_empty());
        Self {
            identity: shown(identity),
            cluster: shown(cluster),
            namespace: shown(namespace),
            node: shown(node),
            address: shown(address),
            since: shown(since),
            member,
            lists,
        }
    }

    /// Describes this holder as the leader of `term`.
    #[must_use]
    pub fn leading(self, term: Term) -> Leader {
        let Self { identity, cluster, namespace, node, address, since: _, member, lists: _ } = self;
        Leader {
            identity,
            cluster,
            namespace,
            node,
            address,
            term,
            renewed_ago: None,
            retry_in: None,
            member,
        }
    }
}

words! {
    /// The kinds of events on `/watch`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ElectionEventKind {
        /// This candidate leads.
        Elected = "elected",
        /// This candidate still leads, but its work must stop.
        Jeopardy = "jeopardy",
        /// A renewal has succeeded after a `Jeopardy` event, so work may run again.
        Safe = "safe",
        /// This candidate lost its leadership.
        Lost = "lost",
        /// This candidate released its leadership.
        Released = "released",
        /// Another candidate leads, or nobody does.
        LeaderChanged = "leader-changed",
    }
}

/// The cause of an [`ElectionEvent`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventReason {
    /// Why this candidate could be elected.
    Elected(ElectionReason),
    /// A renewal has ended the jeopardy.
    Renewed,
    /// Why the leadership is ending, or has ended.
    Ended(EndReason),
}

impl EventReason {
    /// The reason's word in JSON and in the public API.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Elected(reason) => reason.word(),
            Self::Renewed => "renewed",
            Self::Ended(reason) => end_reason_str(reason),
        }
    }
}

impl Serialize for EventReason {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.word())
    }
}

/// One event on `/watch`. All fields except `id` and `kind` form the JSON payload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ElectionEvent {
    /// The event's sequence number, which increases by one with each event of this candidate.
    #[serde(skip)]
    pub id: u64,
    /// The event's type, such as `elected` or `lost`.
    #[serde(skip)]
    pub kind: ElectionEventKind,
    /// The term of the leadership that the event concerns.
    pub term: Option<Term>,
    /// The remaining validity of this candidate when the event was sent; 0 if it does not lead.
    pub validity_remaining_ms: u64,
    /// The cause of the event, such as `expired` or `renewed`.
    pub reason: Option<EventReason>,
    /// Who leads now, as far as this candidate knows.
    pub leader: Option<Leader>,
    /// The end that this event reports, for the history. `None` for other events, and for a lock.
    #[serde(skip)]
    pub ended: Option<Arc<EndedTerm>>,
}

/// A recent change of the election's state, as listed in `/status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Transition {
    /// The time of the change, in RFC 3339 with milliseconds.
    pub at: String,
    /// The kind of change: an event type of `/watch`, or another word such as `epoch-reset`.
    pub event: &'static str,
    /// The term of the leadership that the change concerns.
    pub term: Option<Term>,
    /// The cause of the change, such as `expired` or `renewed`.
    pub reason: Option<&'static str>,
    /// The new leader's identity, if known. Set only for `leader-changed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
}

/// Formats a Unix time in microseconds as RFC 3339 with milliseconds.
#[must_use]
pub fn rfc3339(wall_us: u64) -> String {
    let at = i64::try_from(wall_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    format!("{:.3}", at.unwrap_or(Timestamp::UNIX_EPOCH))
}

/// How many characters of untrusted text are shown. Equals the maximum length of a DNS name.
const MAX_DISPLAY_CHARS: usize = 253;

/// Makes untrusted text safe for one line of a terminal. Truncates long text, and escapes characters that
/// move the cursor or change the reading direction, as in `\u{1b}`.
#[must_use]
pub fn printable(text: &str) -> String {
    let mut shown = String::new();
    for character in text.chars().take(MAX_DISPLAY_CHARS) {
        let is_invisible = matches!(character,
            '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}');
        if character.is_control() || is_invisible {
            shown.extend(character.escape_unicode());
        } else {
            shown.push(character);
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rfc3339_formats_with_milliseconds() {
        assert_eq!(rfc3339(1_767_323_045_678_901), "2026-01-02T03:04:05.678Z");
        assert_eq!(rfc3339(u64::MAX), "1970-01-01T00:00:00.000Z");
    }

    #[test]
    fn holder_info_tolerates_invalid_json_and_unknown_fields() {
        assert_eq!(HolderInfo::parse("not json"), HolderInfo::default());
        assert_eq!(
            HolderInfo::parse(r#"{"identity":"x","more":1}"#).leading(3).identity.as_deref(),
            Some("x")
        );
    }

    #[test]
    fn holder_info_is_escaped_and_truncated_for_terminals() {
        let who = HolderInfo::parse(
            r#"{"identity":"\u001b[31mred\r\n","cluster":"\u202eab","address":"","since":"Zürich"}"#,
        );
        assert_eq!(who.identity.as_deref(), Some(r"\u{1b}[31mred\u{d}\u{a}"));
        assert_eq!((who.cluster.as_deref(), who.address), (Some(r"\u{202e}ab"), None));
        assert_eq!(who.since.as_deref(), Some("Zürich"));
        assert_eq!(printable(&"x".repeat(1_000)).len(), MAX_DISPLAY_CHARS);
    }
}
