//! Why a voter did not vote, in words that tell an operator what to do.
//!
//! An error never has a password, a URL or a server's raw bytes. Servers may echo the arguments of a command
//! that they refuse, so only the part of their message before the echo is kept.

mod commands;
mod hidden_info;
mod server;
pub(crate) mod tls;

use quorate_proto::words;
use std::fmt;

pub(super) use self::server::is_cross_slot;

/// Why a voter did not respond, or responded that it is a replica or has another configuration. Displays as
/// the problem and its remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoterError {
    /// The kind of error. It serves as a metric label, and to detect that a voter now fails for another
    /// reason.
    pub kind: VoterErrorKind,
    detail: String,
    /// A specific description that replaces the kind's default problem.
    problem: Option<Box<str>>,
    /// A specific remedy that replaces the kind's default remedy.
    remedy: Option<String>,
    /// The permission that the user lacks, in ACL syntax such as `+select`.
    missing_acl_rule: Option<String>,
    cause: Option<Cause>,
    /// Whether the server refuses `INFO` to scripts, for whichever cause.
    is_info_denied: bool,
}

/// Specific causes that the code has to tell apart, and that [`VoterErrorKind`] does not distinguish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The server does not know a command.
    DisabledCommand,
    /// The server's data has the expected list of voters, but was written for another voter in that list.
    WrongVoterName,
    /// The server's `NOPERM` message mentions a key.
    KeyDenied,
    /// A node of a cluster was expected, and a standalone server responds.
    Standalone,
}

words! {
    /// The kinds of errors: a closed list, each with a value for the label `kind` of
    /// `quorate_voter_errors_total`.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum VoterErrorKind {
        /// No complete response within the request's timeout.
        Timeout = "timeout",
        /// Nothing listens at the address.
        Refused = "refused",
        /// There is no route to the server, or the connection broke.
        Unreachable = "unreachable",
        /// The host name cannot be resolved.
        Dns = "dns",
        /// TLS failed: because of certificates, names, or the configured files.
        Tls = "tls",
        /// The configured password cannot be read.
        Credentials = "credentials",
        /// `NOAUTH`: a password is needed and none is configured.
        NoAuth = "noauth",
        /// `WRONGPASS`: user or password are wrong.
        WrongPass = "wrongpass",
        /// `NOPERM`: the user lacks a right.
        NoPerm = "noperm",
        /// `DENIED`: protected mode, which allows connections from the server's own host only.
        Protected = "denied",
        /// `LOADING`: the server is reading its data set from disk.
        Loading = "loading",
        /// `BUSY`: a script has been running for too long.
        Busy = "busy",
        /// `MISCONF`: the server refuses writes because it cannot persist.
        Misconf = "misconf",
        /// `NOREPLICAS`: the server refuses writes because too few replicas follow it.
        NoReplicas = "noreplicas",
        /// `READONLY`: the server refuses writes because it is a replica.
        ReadOnly = "readonly",
        /// `OOM`: the server refuses writes because its memory is full.
        OutOfMemory = "oom",
        /// A cluster does not serve the keys now, or the URL's scheme does not fit a Sentinel or a cluster.
        Cluster = "cluster",
        /// No majority of the Sentinels, or of the listed nodes of a cluster, names one primary.
        Witnesses = "witnesses",
        /// The server has reached its limit of connections.
        MaxClients = "maxclients",
        /// The server is a replica, and only a primary can vote.
        Replica = "replica",
        /// The server's data belongs to another list of voters, another voter or another storage format.
        Mismatch = "mismatch",
        /// The voter is the same server as another configured voter. Found by comparing the voters, not by a
        /// request.
        Duplicate = "duplicate",
        /// The peer at the address does not speak the Redis protocol.
        Garbage = "garbage",
        /// The server speaks the Redis protocol, but its response has no format that Quorate's scripts
        /// produce.
        Malformed = "malformed",
        /// A kind of server that cannot vote, such as Dragonfly.
        Unsuitable = "unsuitable",
        /// Any other error of the server.
        Other = "other",
    }
}

impl VoterErrorKind {
    /// The kind's default problem and remedy. The problem is worded to fit one voter or several,
    /// as in "a, b: no answer in time".
    const fn advice(self) -> (&'static str, Option<&'static str>) {
        let (problem, remedy) = match self {
            Self::Timeout => ("no answer in time", "is the server stopped, overloaded or cut off?"),
            Self::Refused => {
                ("nothing listens at the address", "start the server or correct the voter's url")
            }
            Self::Unreachable => {
                ("no connection, or closed by the other end", "check the server and the network")
            }
            Self::Dns => ("the host name does not resolve", "correct the voter's url or the name service"),
            Self::Tls => (
                "no TLS session",
                "check scheme and port, the server's name, and the certificates of both sides",
            ),
            Self::Credentials => ("cannot read the configured password", "check its file or variable"),
            Self::NoAuth => (
                "a password is needed (NOAUTH)",
                "set `auth` or --password-file, or password_file in a library",
            ),
            Self::WrongPass => (
                "wrong user or password (WRONGPASS)",
                "correct the configured user and password, or the server's ACL",
            ),
            Self::NoPerm => {
                ("the user lacks a right (NOPERM)", "grant the rights listed in docs/operate/redis.md")
            }
            Self::Protected => (
                "protected mode lets in no other host (DENIED)",
                "set a password on the server (requirepass) and configure it \
                 for this voter, or, in a closed network, set protected-mode to no",
            ),
            Self::Loading => {
                ("still reading its data from disk (LOADING)", "it votes again when that is done")
            }
            Self::Busy => (
                "busy with a script of another client (BUSY)",
                "end it with SCRIPT KILL. If that answers UNKILLABLE, the script has \
                 written: wait for its end, or type SHUTDOWN NOSAVE and start the server again",
            ),
            Self::Misconf => {
                ("no writes, because saving to disk fails (MISCONF)", "free the disk or stop saving")
            }
            Self::NoReplicas => (
                "no writes, because too few replicas follow (NOREPLICAS)",
                "set min-replicas-to-write to 0, a voter needs no replicas",
            ),
            Self::ReadOnly => {
                ("no writes (READONLY): it is a replica", "a voter must be an independent primary")
            }
            Self::OutOfMemory => {
                ("no writes, because the memory is full (OOM)", "raise maxmemory or free memory")
            }
            Self::Cluster => (
                "the keys are not served there",
                "this is temporary while a cluster fails over or moves their slot, else see `CLUSTER INFO`",
            ),
            Self::Witnesses => (
                "no majority of the witnesses names one primary",
                "this is temporary during a failover, else `quorate check` shows what each says",
            ),
            Self::MaxClients => ("no connection left (maxclients)", "raise maxclients or close idle clients"),
            Self::Replica => ("it is a replica", "a voter must be an independent primary"),
            Self::Mismatch => (
                "its data belongs to another configuration",
                "give the voters, names and version that wrote it, or see \"Change the list of voters\" in docs/operate/redis.md",
            ),
            Self::Duplicate => {
                ("the same server as another voter, so neither counts", "give each voter a server of its own")
            }
            Self::Garbage => (
                "no answer in the Redis protocol",
                "check the voter's port, and write rediss:// if the server uses TLS",
            ),
            Self::Malformed => (
                "an answer that Quorate never writes",
                "if somebody edited its data by hand, `quorate reset` removes it",
            ),
            Self::Unsuitable => (
                "a kind of server that cannot vote",
                "use Redis or Valkey, see \"Which servers can vote\" in docs/operate/redis.md",
            ),
            Self::Other => return ("an error of the server", None),
        };
        (problem, Some(remedy))
    }
}

impl VoterError {
    /// Whether the error may affect only one election or lock, while other requests to the voter succeed.
    #[must_use]
    pub fn may_affect_only_one_election(&self) -> bool {
        use VoterErrorKind::{Malformed, Mismatch, NoPerm, Other};
        matches!(self.kind, NoPerm | Mismatch | Malformed | Other)
    }

    /// The problem, and the remedy if there is one.
    #[must_use]
    pub fn advice(&self) -> (String, Option<String>) {
        let (what, remedy) = self.parts();
        let what = if self.detail.is_empty() { what.to_owned() } else { format!("{what} [{}]", self.detail) };
        (what, remedy.map(str::to_owned))
    }

    fn parts(&self) -> (&str, Option<&str>) {
        let (what, usual) = self.kind.advice();
        (self.problem.as_deref().unwrap_or(what), self.remedy.as_deref().or(usual))
    }

    /// An error of this kind, without details.
    #[must_use]
    pub fn new(kind: VoterErrorKind) -> Self {
        Self::with(kind, "")
    }

    /// Creates an error with a detail that helps to find the cause. The caller must sanitize text from a
    /// server first.
    pub(super) fn with(kind: VoterErrorKind, detail: impl Into<String>) -> Self {
        Self {
            kind,
            detail: detail.into(),
            problem: None,
            remedy: None,
            missing_acl_rule: None,
            cause: None,
            is_info_denied: false,
        }
    }

    pub(crate) fn with_cause(self, cause: Cause) -> Self {
        Self { cause: Some(cause), ..self }
    }

    pub(crate) fn has_cause(&self, cause: Cause) -> bool {
        self.cause == Some(cause)
    }

    /// Replaces the kind's default description of the problem.
    #[must_use]
    pub fn with_problem(self, problem: &str) -> Self {
        Self { problem: Some(problem.into()), ..self }
    }

    /// Whether the voter has responded, but refused the request.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        use VoterErrorKind::{Dns, Loading, Refused, Timeout, Unreachable};
        !matches!(self.kind, Timeout | Refused | Unreachable | Dns | Loading)
    }

    /// Whether the error has a specific remedy in place of its kind's default.
    pub(super) fn has_own_remedy(&self) -> bool {
        self.remedy.is_some()
    }

    pub(super) fn with_remedy(self, remedy: &str) -> Self {
        Self { remedy: Some(remedy.to_owned()), ..self }
    }

    pub(super) fn and(self, more: &str) -> Self {
        let detail =
            if self.detail.is_empty() { more.to_owned() } else { format!("{}; {more}", self.detail) };
        Self { detail, ..self }
    }

    /// Converts an I/O error from opening, reading or writing a stream.
    pub(super) fn from_io_error(error: &std::io::Error) -> Self {
        if let Some(error) = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            // A TLS error can surface during a read: a server reports a missing client certificate only after
            // the handshake.
            return tls::refused(error);
        }
        let kind = match error.kind() {
            std::io::ErrorKind::InvalidData => VoterErrorKind::Garbage,
            std::io::ErrorKind::ConnectionRefused | std::io::ErrorKind::NotFound => VoterErrorKind::Refused,
            std::io::ErrorKind::TimedOut => VoterErrorKind::Timeout,
            _ => VoterErrorKind::Unreachable,
        };
        Self::with(kind, error.to_string())
    }
}

impl fmt::Display for VoterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (what, remedy) = self.parts();
        f.write_str(what)?;
        if let Some(remedy) = remedy {
            write!(f, "; {remedy}")?;
        }
        if self.detail.is_empty() { Ok(()) } else { write!(f, " [{}]", self.detail) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_kinds_have_unique_labels() {
        let labels: std::collections::BTreeSet<_> =
            VoterErrorKind::ALL.iter().map(|kind| kind.word()).collect();
        assert_eq!(labels.len(), VoterErrorKind::ALL.len());
        assert!(VoterErrorKind::ALL.windows(2).all(|pair| pair[0] < pair[1]));
        assert_eq!(VoterErrorKind::ALL.last(), Some(&VoterErrorKind::Other), "the last variant");
    }
}
