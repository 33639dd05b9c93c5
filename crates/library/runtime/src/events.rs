//! The JSON types of events on `/watch`, and of leaders and transitions in `/status`.

use quorate_proto::words;
use std::time::Duration;

use jiff::Timestamp;
use quorate_proto::Term;
use serde::{Deserialize, Serialize};

/// What can be said about a leader. Only the term is certain: the rest is what the leader wrote about itself.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Leader {
    /// Its name.
    pub identity: Option<String>,
    /// Its cluster.
    pub cluster: Option<String>,
    /// Its namespace there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The node that it is on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The address of its agent.
    pub address: Option<String>,
    /// The number of its leadership.
    pub term: Term,
    /// Only in `Error::Locked`: how long ago it last renewed its lease, if the voters know.
    #[serde(skip)]
    pub renewed_ago: Option<Duration>,
    /// Only in `Error::Locked`: from when a try on this host can succeed, unless the lease is
    /// renewed or released before.
    #[serde(skip)]
    pub retry_in: Option<Duration>,
    /// Which member of a set it is, if it takes part in one.
    #[serde(skip)]
    pub(crate) member: Option<u64>,
}

impl Leader {
    /// Its number among the members of a set.
    #[doc(hidden)]
    #[must_use]
    pub fn member(&self) -> Option<u64> {
        self.member
    }
}

/// The same leadership is equal to itself whenever it was seen, so the two durations are not compared.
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

/// What a holder writes about itself into the record, for people; no rule uses it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HolderInfo {
    /// Its name.
    #[serde(default)]
    pub identity: Option<String>,
    /// Its cluster.
    #[serde(default)]
    pub cluster: Option<String>,
    /// Its namespace there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The node that it is on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The address of its agent.
    #[serde(default)]
    pub address: Option<String>,
    /// When its attempt to be elected began: RFC 3339 with milliseconds.
    #[serde(default)]
    pub since: Option<String>,
    /// Which member of a group it is, if it takes part in a set of elections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<u64>,
    /// Its lists of voters, as `a,b,c>d,e,f`, if it has former ones. A change of voters waits for holders without.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lists: Option<String>,
}

impl HolderInfo {
    /// Reads the text of a record, and makes it printable. Empty if the text is something else.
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

    /// The same, as a leader with a term.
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
        /// It still leads, but its work must stop.
        Jeopardy = "jeopardy",
        /// A renewal has ended the jeopardy.
        Safe = "safe",
        /// It lost its leadership.
        Lost = "lost",
        /// It released its leadership.
        Released = "released",
        /// Another candidate leads, or nobody does.
        LeaderChanged = "leader-changed",
    }
}

/// One event on `/watch`; everything but id and kind is its data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ElectionEvent {
    /// Grows by one with each event of this process.
    #[serde(skip)]
    pub id: u64,
    /// What happened.
    #[serde(skip)]
    pub kind: ElectionEventKind,
    /// The term of the leadership in question.
    pub term: Option<Term>,
    /// The remaining validity of this candidate when the event was sent; 0 if it does not lead.
    pub validity_remaining_ms: u64,
    /// Why.
    pub reason: Option<&'static str>,
    /// Who leads now, as far as this candidate knows.
    pub leader: Option<Leader>,
}

/// One of the latest changes, in `/status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Transition {
    /// When: RFC 3339 with milliseconds.
    pub at: String,
    /// What: a kind of event on `/watch`, or another change, such as `epoch-reset`.
    pub event: &'static str,
    /// The term of the leadership in question.
    pub term: Option<Term>,
    /// Why.
    pub reason: Option<&'static str>,
    /// For `leader-changed`: the identity of the new leader, if there is one and it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
}

/// Unix microseconds as people read them: RFC 3339 with milliseconds.
#[must_use]
pub fn rfc3339(wall_us: u64) -> String {
    let at = i64::try_from(wall_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    format!("{:.3}", at.unwrap_or(Timestamp::UNIX_EPOCH))
}

/// How many characters of a text by somebody else are shown; a DNS name has at most as many.
const SHOWN_LIMIT: usize = 253;

/// Makes a text that anybody may have written safe for one line of a terminal: cuts off what is too long, and escapes
/// characters that move the cursor or change the direction of reading, as `\u{1b}`.
#[must_use]
pub fn printable(text: &str) -> String {
    let mut shown = String::new();
    for character in text.chars().take(SHOWN_LIMIT) {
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
    fn people_read_milliseconds() {
        assert_eq!(rfc3339(1_767_323_045_678_901), "2026-01-02T03:04:05.678Z");
        assert_eq!(rfc3339(u64::MAX), "1970-01-01T00:00:00.000Z");
    }

    #[test]
    fn a_record_that_says_something_else_is_a_leader_without_a_name() {
        assert_eq!(HolderInfo::parse("not json"), HolderInfo::default());
        assert_eq!(
            HolderInfo::parse(r#"{"identity":"x","more":1}"#).leading(3).identity.as_deref(),
            Some("x")
        );
    }

    #[test]
    fn whatever_a_record_says_is_fit_for_a_terminal() {
        let who = HolderInfo::parse(
            r#"{"identity":"\u001b[31mred\r\n","cluster":"\u202eab","address":"","since":"Zürich"}"#,
        );
        assert_eq!(who.identity.as_deref(), Some(r"\u{1b}[31mred\u{d}\u{a}"));
        assert_eq!((who.cluster.as_deref(), who.address), (Some(r"\u{202e}ab"), None));
        assert_eq!(who.since.as_deref(), Some("Zürich"));
        assert_eq!(printable(&"x".repeat(1_000)).len(), SHOWN_LIMIT);
    }
}
