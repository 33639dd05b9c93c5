//! The message that tells candidates to read the notes (protocol.md §8).

use super::scope::Scope;

/// The whole message if it concerns everybody.
const FOR_ALL: &str = "notes";
/// What comes before a topic.
const BEFORE_TOPIC: &str = "notes ";

/// Who gets a hint. A voter takes time for each of them, concerned or not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// All candidates of the key prefix.
    Prefix,
    /// Those of the election that is the topic. Version 0.2.0 does not read the notes then.
    Election,
}

/// A message, and its channel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Hint {
    pub(super) channel: String,
    pub(super) message: String,
}

impl Scope {
    /// A hint for the listeners of [`Self::for_prefix`]. The topic is an election or a set; `None` concerns all.
    #[must_use]
    pub fn hint(&self, topic: Option<&str>, audience: Audience) -> Hint {
        let election = if audience == Audience::Election { topic.unwrap_or_default() } else { "" };
        let message = topic.map_or_else(|| FOR_ALL.to_owned(), |topic| format!("{BEFORE_TOPIC}{topic}"));
        Hint { channel: self.key(election, "hint"), message }
    }
}

/// For a hint with a topic: the channel of its key prefix, whose listeners it is for, and the topic.
pub(super) fn parse<'a>(channel: &str, message: &'a str) -> Option<(String, &'a str)> {
    let topic = message.strip_prefix(BEFORE_TOPIC)?;
    let (prefix, _) = channel.split_once('{')?;
    Some((format!("{prefix}{{}}:hint"), topic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hint_reaches_the_listeners_of_its_prefix_with_its_topic() {
        let scope = Scope::new("shop:eu", "orders", ["a"], "a");
        let listened = scope.for_prefix().notification_channel().to_owned();
        for topic in ["orders", "notes", "a {b} c", "{}", "é"] {
            for audience in [Audience::Prefix, Audience::Election] {
                let Hint { channel, message } = scope.hint(Some(topic), audience);
                assert_eq!(parse(&channel, &message), Some((listened.clone(), topic)));
            }
        }
        assert_eq!(scope.hint(None, Audience::Election), Hint { channel: listened, message: "notes".into() });
    }
}
