//! The error for a server that refuses `INFO` to scripts. Such a server votes only if `trustServers` allows
//! it.

use super::{VoterError, VoterErrorKind};

impl VoterError {
    /// Marks the error as caused by a server that refuses `INFO` to scripts, and sets the remedy.
    pub(crate) fn for_denied_info(self) -> Self {
        let (kind, allow) = match self.kind {
            VoterErrorKind::NoPerm => (VoterErrorKind::NoPerm, "grant +info"),
            _ => (VoterErrorKind::Unsuitable, "use Redis or Valkey with INFO allowed in scripts"),
        };
        let remedy = format!(
            "{allow}, or set `trustServers: data` (--trust-servers data, in a program trust_servers), which risks \
             two leaders after a failover to a lagging replica or a restart with an old file; see docs/reference/guarantees.md"
        );
        Self { kind, remedy: Some(remedy), missing_acl_rule: None, is_info_denied: true, ..self }
    }

    /// Whether the server refuses `INFO` to scripts.
    #[must_use]
    pub fn is_info_denied(&self) -> bool {
        self.is_info_denied
    }
}
