//! Logs a message about a voter once per process, however many elections notice the same problem.

use std::collections::HashMap;
use std::time::Duration;

use quorate_host::sync::Mutex;
use quorate_proto::Moment;

/// The identity of a log message: a topic and a text. An empty text means that the problem is resolved.
pub type Message = (&'static str, &'static str);

/// Which election last logged each message about one voter, and when.
#[derive(Debug, Default)]
pub struct SharedLog(Mutex<HashMap<Message, (String, Moment)>>);

impl SharedLog {
    /// Whether this election should log the message. Returns `false` if another election logged it within
    /// `interval`, unless the topic has switched between failure and recovery since.
    pub fn is_first(&self, election: &str, message: Message, now: Moment, interval: Duration) -> bool {
        let mut logged = self.0.lock();
        let by_another = logged
            .get(&message)
            .is_some_and(|(by, at)| by != election && now.observer_elapsed(*at) < interval);
        if !by_another {
            let (topic, text) = message;
            logged.retain(|(other, reported), _| *other != topic || reported.is_empty() == text.is_empty());
            logged.insert(message, (election.to_owned(), now));
        }
        !by_another
    }

    /// Whether the message has not been logged within `interval`. Locks use this method, because each lock is
    /// too short-lived to limit its own log rate.
    pub fn is_new(&self, message: Message, now: Moment, interval: Duration) -> bool {
        let mut logged = self.0.lock();
        let is_new = logged.get(&message).is_none_or(|(_, at)| now.observer_elapsed(*at) >= interval);
        if is_new {
            logged.insert(message, (String::new(), now));
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_is_logged_once_across_elections() {
        let log = SharedLog::default();
        let interval = Duration::from_secs(10);
        let at = |seconds| Moment::default().plus(Duration::from_secs(seconds));
        let refused = ("error", "refused");
        let timeout = ("error", "timeout");
        assert!(log.is_first("a", refused, at(0), interval));
        assert!(!log.is_first("b", refused, at(1), interval));
        assert!(log.is_first("b", timeout, at(1), interval));
        assert!(log.is_first("a", refused, at(2), interval), "an election decides itself how often it logs");
        assert!(log.is_first("b", refused, at(12), interval));
    }

    #[test]
    fn error_after_recovery_is_logged_again() {
        let log = SharedLog::default();
        let interval = Duration::from_mins(1);
        let at = |seconds| Moment::default().plus(Duration::from_secs(seconds));
        for second in [0, 2] {
            assert!(log.is_first("a", ("error", "refused"), at(second), interval));
            assert!(log.is_first("b", ("error", ""), at(second + 1), interval));
        }
        assert!(log.is_first("c", ("error", "refused"), at(4), interval), "the voter fails for good");
    }
}
