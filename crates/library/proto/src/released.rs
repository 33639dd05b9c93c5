//! The message that a voter publishes when a holder releases its lease.

use std::fmt;
use std::str::FromStr;

use super::record::{Ballot, Malformed, TERM_LIMIT};

/// A release notification: the former holder and the record's new version, written with a space between.
/// Safety does not depend on notifications, because the voter still compares every grant with its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReleasedRecord {
    /// The ballot that released the voter.
    pub holder: Ballot,
    /// The record's version after the release.
    pub version: u64,
}

impl fmt::Display for ReleasedRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.holder, self.version)
    }
}

impl FromStr for ReleasedRecord {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Self, Malformed> {
        text.split_once(' ')
            .and_then(|(holder, version)| {
                Some(Self {
                    holder: holder.parse().ok()?,
                    version: version.parse().ok().filter(|&version| version < TERM_LIMIT)?,
                })
            })
            .ok_or_else(|| Malformed::new("the hint", text))
    }
}
