//! Problems that an operator should fix before they do harm.

use crate::error::VoterError;

/// Problems with a voter that still responds. The errors are boxed because they are rare, and each of
/// thousands of elections has this struct.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Warnings {
    /// Why release notifications cannot be received; most likely a right is missing.
    pub subscription: Option<Box<VoterError>>,
    /// Why the configured password can no longer be read; the last known one is used.
    pub password: Option<Box<VoterError>>,
    /// Why the Sentinels that the URL does not name cannot be asked; one Sentinel decides which server is the
    /// primary.
    pub hidden_sentinels: Option<Box<VoterError>>,
    /// Whether the checks for a moved address keep failing. The voter logs the reason itself.
    pub are_address_checks_failing: bool,
}
