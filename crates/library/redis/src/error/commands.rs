//! Recognises commands that a server does not know, and proxies that do not pass them on.

use super::{Cause, VoterError, VoterErrorKind};

/// Error texts of proxies that read the Redis protocol, such as Envoy and redis-cluster-proxy. Redis and
/// Valkey never send these texts.
const PROXY_ERROR_TEXTS: [&str; 5] = [
    "unsupported command",
    "NOPROTO",
    "HELLO options like AUTH and SETNAME are not supported",
    "no upstream host",
    "upstream failure",
];
const RENAMED_COMMAND_ADVICE: &str =
    "Quorate cannot use another name; an ACL keeps a command from other users";

impl VoterError {
    /// The error for a reply that says that a command is unknown, or that comes from a proxy.
    pub(super) fn from_unknown_command(reply: &str) -> Option<Self> {
        if PROXY_ERROR_TEXTS.iter().any(|words| reply.contains(words)) {
            return Some(Self::proxy());
        }
        // Match two fragments, because the product's name (Redis or Valkey) stands between them.
        if reply.contains("Unknown ") && reply.contains("command called from") {
            let remedy =
                "`quorate check` names it; remove its `rename-command` from the server's configuration";
            let error = Self::new(VoterErrorKind::Other).with_remedy(remedy);
            let error = error.with_problem("a command that the scripts call is disabled or renamed");
            return Some(error.with_cause(Cause::DisabledCommand));
        }
        let (_, quoted) = reply.split_once("unknown command ")?;
        let command = quoted.split(['\'', '`']).nth(1)?;
        let is_command =
            (1..=20).contains(&command.len()) && command.bytes().all(|b| b.is_ascii_alphabetic());
        is_command.then(|| Self::disabled(&command.to_ascii_uppercase()))
    }

    /// The error for a command that the server does not know. The server's own log does not show this case.
    pub(crate) fn disabled(command: &str) -> Self {
        let enable =
            format!("remove `rename-command {command} …` from the server's configuration, and restart it");
        let (problem, remedy) = if command == "HELLO" {
            (
                "the command HELLO is disabled or renamed, or this is a proxy, or a server older than Redis 6".to_owned(),
                format!("{enable}; or give the address of the server itself; or upgrade to Redis 6.2 or later"),
            )
        } else {
            (
                format!("the command {command} is disabled or renamed"),
                format!("{enable}. {RENAMED_COMMAND_ADVICE}"),
            )
        };
        Self {
            cause: Some(Cause::DisabledCommand),
            ..Self::new(VoterErrorKind::Other).with_problem(&problem).with_remedy(&remedy)
        }
    }

    /// The error for an address that leads to a proxy which parses the Redis protocol.
    pub(crate) fn proxy() -> Self {
        Self::new(VoterErrorKind::Unsuitable)
            .with_problem("a proxy that does not pass on Quorate's commands, such as twemproxy or Envoy's redis_proxy")
            .with_remedy(
                "give the address of the server itself, or of a plain TCP proxy to one server (HAProxy's `mode tcp`, \
                 Envoy's tcp_proxy)",
            )
    }

    /// Whether the cause is a command that the server does not know.
    #[must_use]
    pub fn is_disabled_command(&self) -> bool {
        self.has_cause(Cause::DisabledCommand)
    }
}
