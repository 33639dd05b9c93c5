//! A server that hides `INFO` from scripts: it votes only if `trustServers` says so.

use super::{VoterError, VoterErrorKind};

/// How the scripts begin their error when the server refuses `INFO`; the server's own words follow.
pub(super) const REFUSED_INFO: &str = "INFO in a script: ";

impl VoterError {
    /// The same error, caused by a server that refuses `INFO` to scripts.
    pub(crate) fn for_hidden_info(self) -> Self {
        let (kind, allow) = match self.kind {
            VoterErrorKind::NoPerm => (VoterErrorKind::NoPerm, "grant +info"),
            _ => (VoterErrorKind::Unsuitable, "use Redis or Valkey with INFO allowed in scripts"),
        };
        let remedy = format!(
            "{allow}, or set `trustServers: data` (--trust-servers data, in a program trust_servers), with which two \
             may lead after a failover to a lagging replica or a restart with an old file; see docs/safety.md"
        );
        Self { kind, remedy: Some(remedy), lacks: None, ..self }
    }
}
