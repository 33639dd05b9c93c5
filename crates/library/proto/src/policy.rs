//! Every difference between a lock and an election. Other code calls these methods instead of matching on the
//! policy.

/// What a lease is taken for. Elections and locks follow the same protocol, and can compete for one name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LeasePolicy {
    /// A lease for long work, in a long-running process that watches the voters continuously.
    #[default]
    Election,
    /// A lease for short work, for which a caller waits. The process may end at any moment.
    Lock,
}

impl LeasePolicy {
    /// Whether the candidate asks for grants without a poll, if its process knows the voters already.
    #[must_use]
    pub const fn acquires_optimistically(self) -> bool {
        matches!(self, Self::Lock)
    }

    /// Whether the uptime of servers that have never granted counts as the age of their data, which shortens
    /// the wait for new voters.
    pub(crate) const fn counts_unused_uptime(self) -> bool {
        matches!(self, Self::Lock)
    }

    /// Whether the candidate waits only briefly for silent voters before an epoch reset, because its process
    /// may exit within a voter timeout.
    pub(crate) const fn shortens_wait_before_epoch_reset(self) -> bool {
        matches!(self, Self::Lock)
    }

    /// Whether the candidate hands its waiting time on to later processes of its host. It reads the stored
    /// time from the voters, stores its own when it gives up, and ends only after those last requests.
    #[must_use]
    pub const fn persists_wait_time(self) -> bool {
        matches!(self, Self::Lock)
    }

    /// Whether waiters queue, and request the lease in turn.
    #[must_use]
    pub const fn queues_waiters(self) -> bool {
        matches!(self, Self::Lock)
    }

    /// Whether a release goes to all voters at once. An election releases a quorum first.
    #[must_use]
    pub const fn releases_all_at_once(self) -> bool {
        matches!(self, Self::Lock)
    }

    /// Whether a caller is blocked until the candidate leads. That caller gets reports of progress, and long
    /// waits are logged as warnings.
    #[must_use]
    pub const fn has_waiting_caller(self) -> bool {
        matches!(self, Self::Lock)
    }

    /// The noun that messages use for this kind of lease.
    #[must_use]
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Election => "election",
            Self::Lock => "lock",
        }
    }
}
