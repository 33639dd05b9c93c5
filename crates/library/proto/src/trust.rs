//! How far the voters' servers are trusted (protocol.md §10).

use std::fmt;

/// What Quorate assumes of the voters' servers. All clients of a key prefix need the same mode.
/// `docs/reference/guarantees.md` says what each mode promises.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum TrustServers {
    /// Trusts neither the servers' data nor their clocks. Scripts must be allowed to call `INFO`.
    #[default]
    None,
    /// Assumes that a server keeps all writes that it has acknowledged, or loses all of them. Needs no
    /// `INFO`. Two candidates may lead after a failover to a lagging replica, or a restart with an old file.
    Data,
    /// Trusts the servers' data and clocks, as plain Redlock does. Needs no `INFO`, and waits only for a
    /// lease to expire. Two candidates may lead after any loss of data, or a step of a server's clock.
    All,
}

impl TrustServers {
    /// All modes, the safest first.
    pub const ALL: &[Self] = &[Self::None, Self::Data, Self::All];

    /// The mode's word in the configuration.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Data => "data",
            Self::All => "all",
        }
    }
}

impl fmt::Display for TrustServers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

/// The advice to show when a voter's data was written with another `trustServers` mode.
pub const TRUST_REMEDY: &str = "give all clients of a key prefix the same trustServers. To change it, stop them all and \
                                run `quorate reset`, or use another key prefix";
