//! Recognises servers that speak the Redis protocol and cannot vote.
//!
//! A voter must show its scripts a `master_replid` that changes whenever its data may have been lost or
//! replaced. Otherwise a restart or a failover stays unnoticed, and two candidates may lead.

use crate::error::{VoterError, VoterErrorKind};

/// Server products that cannot vote. Each entry has the `HELLO` field that identifies the product, its name,
/// and the reason.
const UNSUPPORTED_PRODUCTS: [(&str, &str, &str); 2] = [
    ("dragonfly_version", "Dragonfly", "keeps its replication id when it has been a replica"),
    ("garnet_version", "Garnet", "always shows the same replication id"),
];

/// The error of Redis Enterprise when a script calls `INFO`. The text also matches older servers, which write
/// "scripts".
const INFO_DENIED_ERROR: &str = "command is not allowed from script";

/// An error if a product that cannot vote gave this reply to `HELLO`. `field_of` returns the text of a
/// field.
pub(crate) fn unsupported_by_hello<'a>(field_of: impl Fn(&str) -> Option<&'a str>) -> Option<VoterError> {
    UNSUPPORTED_PRODUCTS.into_iter().find_map(|(field, name, why)| {
        let version = field_of(field)?;
        Some(unsuitable_server_error(format!("{name} {}: {why}", sanitized(version))))
    })
}

/// An error if a product that cannot vote gave this reply to `INFO memory`.
pub(crate) fn unsupported_by_memory_info(info: &str) -> Option<VoterError> {
    let provider = info.lines().find_map(|line| line.strip_prefix("storage_provider:"))?.trim();
    (provider != "none").then(|| {
        let storage = sanitized(provider);
        unsuitable_server_error(format!(
            "KeyDB with storage-provider {storage}: restores its replication id when it starts"
        ))
    })
}

/// Classifies an error reply to a script, or to a command inside a script.
pub(crate) fn classify_script_error(code: &str, message: &str) -> VoterError {
    if message.contains(INFO_DENIED_ERROR) {
        unsuitable_server_error(
            "refuses INFO in scripts, as Redis Enterprise, Redis Cloud and Azure Managed Redis do",
        )
        .for_denied_info()
    } else {
        VoterError::from_server_error(code, message)
    }
}

fn unsuitable_server_error(detail: impl Into<String>) -> VoterError {
    VoterError::with(VoterErrorKind::Unsuitable, detail)
}

fn sanitized(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(40).collect()
}
