//! The formats of what a voter stores (protocol.md §3). No rule of the core depends on them: the voter's
//! script converts records of format 1 before a candidate sees them.

use super::trust::TrustServers;

/// The current version of the format in which a voter stores its data.
pub const FORMAT: u32 = 2;
/// The format of the records that Quorate 0.1.0-pre1 stored.
pub const FORMAT_1: u32 = 1;

/// The trust mode that a voter's stored `:format` field stands for, or `None` for an unknown format.
#[must_use]
pub fn trust_mode_of_stored_format(format: &str) -> Option<TrustServers> {
    match format {
        "2" => Some(TrustServers::None),
        "2-data" => Some(TrustServers::Data),
        "2-all" => Some(TrustServers::All),
        _ => None,
    }
}
