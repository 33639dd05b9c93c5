//! A *change notification*: the published message that asks candidates to reread the *notes*, the auxiliary
//! texts that voters store, such as operators' requests (protocol.md §8). Another such message says that a
//! leader has crashed.

use std::time::Duration;

use quorate_proto::Ballot;

use super::Scope;

/// The message that tells the candidates of all elections of the key prefix to reread the notes (auxiliary
/// texts at the voters).
const BROADCAST_MESSAGE: &str = "notes";
/// The start of a change notification that concerns only one election or set. The name of that election or
/// set follows.
const TOPIC_MESSAGE_PREFIX: &str = "notes ";
/// The start of the message that a leader has crashed. Its ballot follows, and the milliseconds since its last
/// renewal.
const CRASH_MESSAGE_PREFIX: &str = "crashed ";

/// What the next process of a killed container knows about the leader that died in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CrashedLeader {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// How long ago the leader last renewed. A standby cannot tell: its polls may show that renewal only at
    /// the end of a short outage.
    pub renewed_ago: Duration,
}

/// Which candidates are notified that notes (auxiliary texts at the voters) have changed. Each recipient
/// costs the voter CPU time, whether or not the change concerns it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// All candidates of the key prefix.
    Prefix,
    /// Only the candidates of the election that the notification names.
    Election,
}

/// A Pub/Sub message and its channel. The message asks candidates to reread the notes (auxiliary texts at the
/// voters).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ChangeNotification {
    pub(crate) channel: String,
    pub(crate) message: String,
}

impl Scope {
    /// Builds a change notification for the listeners of [`Self::for_prefix`]. The topic is an election or a
    /// set; `None` concerns all elections.
    #[must_use]
    pub fn change_notification(&self, topic: Option<&str>, audience: Audience) -> ChangeNotification {
        let election = if audience == Audience::Election { topic.unwrap_or_default() } else { "" };
        let message = topic
            .map_or_else(|| BROADCAST_MESSAGE.to_owned(), |topic| format!("{TOPIC_MESSAGE_PREFIX}{topic}"));
        ChangeNotification { channel: self.key(election, "hint"), message }
    }

    /// Builds the message that tells this election's candidates that a leader has crashed, so that they do
    /// not report the release of its ballot as a handover.
    #[must_use]
    pub fn crash_notification(&self, crashed: CrashedLeader) -> ChangeNotification {
        let channel = self.notification_channel().to_owned();
        let message = format!("{CRASH_MESSAGE_PREFIX}{} {}", crashed.ballot, crashed.renewed_ago.as_millis());
        ChangeNotification { channel, message }
    }
}

/// Parses the message of [`Scope::crash_notification`].
pub(crate) fn parse_crash(message: &str) -> Option<CrashedLeader> {
    let (ballot, ms) = message.strip_prefix(CRASH_MESSAGE_PREFIX)?.split_once(' ')?;
    Some(CrashedLeader { ballot: ballot.parse().ok()?, renewed_ago: Duration::from_millis(ms.parse().ok()?) })
}

/// Parses a change notification that names an election or set (its topic). Returns the channel of the key
/// prefix, whose listeners must get the notification, and the topic.
pub(crate) fn parse<'a>(channel: &str, message: &'a str) -> Option<(String, &'a str)> {
    let topic = message.strip_prefix(TOPIC_MESSAGE_PREFIX)?;
    let (prefix, _) = channel.split_once('{')?;
    Some((format!("{prefix}{{}}:hint"), topic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crash_notification_parses_to_what_was_announced() {
        let crashed = CrashedLeader { ballot: Ballot(7), renewed_ago: Duration::from_millis(1500) };
        let message = Scope::new("shop", "orders", ["a"], "a").crash_notification(crashed).message;
        assert_eq!(parse_crash(&message), Some(crashed));
        for damaged in ["", "-1", "1.5", "1500 1", "99999999999999999999"] {
            assert_eq!(parse_crash(&message.replace("1500", damaged)), None, "{damaged}");
        }
    }

    #[test]
    fn change_notification_parses_to_prefix_channel_and_topic() {
        let scope = Scope::new("shop:eu", "orders", ["a"], "a");
        let listened = scope.for_prefix().notification_channel().to_owned();
        for topic in ["orders", "notes", "a {b} c", "{}", "é"] {
            for audience in [Audience::Prefix, Audience::Election] {
                let ChangeNotification { channel, message } =
                    scope.change_notification(Some(topic), audience);
                assert_eq!(parse(&channel, &message), Some((listened.clone(), topic)));
            }
        }
        assert_eq!(
            scope.change_notification(None, Audience::Election),
            ChangeNotification { channel: listened, message: "notes".into() }
        );
    }
}
