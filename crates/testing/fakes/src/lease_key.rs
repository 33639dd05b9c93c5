//! The lease key next to a record: what classic Redlock clients see.

use std::time::Duration;

use quorate_proto::whole_ms;
use quorate_proto::{Ballot, LeaseKey, MAX_TTL};

use super::{RequestContext, Server};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct StoredKey {
    /// `None` if a client other than Quorate set the key.
    pub(super) holder: Option<Ballot>,
    /// When the key expires, on the server's wall clock. `None` means never.
    expires_ms: Option<u64>,
}

impl StoredKey {
    pub(super) fn new(holder: Option<Ballot>, server: &Server, ttl: Option<Duration>) -> Self {
        Self { holder, expires_ms: ttl.map(|ttl| (server.time_us / 1000).saturating_add(whole_ms(ttl))) }
    }

    pub(super) fn has_expired(self, server: &Server) -> bool {
        self.expires_ms.is_some_and(|expires| expires <= server.time_us / 1000)
    }

    fn left(self, server: &Server) -> Option<Duration> {
        self.expires_ms.map(|ms| Duration::from_millis(ms.saturating_sub(server.time_us / 1000)))
    }
}

impl RequestContext<'_> {
    /// Whether the key is Quorate's, and does not match the record. Such a key counts as free.
    pub(super) fn is_stale(&self, key: StoredKey) -> bool {
        key.holder.is_some() && key.holder != self.memory.record_or_summary(self.caller.election).1.holder
    }

    /// Deletes a stale key that would outlast any lease. The holder of any other stale key may still work.
    pub(super) fn drop_lasting_stale_key(&mut self) {
        let expires_in_time = |key: StoredKey| key.left(self.server).is_some_and(|left| left <= MAX_TTL);
        self.key = self.key.filter(|&key| expires_in_time(key) || !self.is_stale(key));
    }

    /// Shortens the holder's lease key to its ttl: after a clock step it may have more left.
    pub(super) fn cap_key_ttl(&mut self, ttl: Duration) {
        if let LeaseKey::Holders { left } = self.lease_key()
            && left > ttl
        {
            self.key = self.key.map(|key| StoredKey::new(key.holder, self.server, Some(ttl)));
        }
    }

    /// Sets the time that a holder's key has left. A foreign key stays as it is.
    pub(super) fn renew_key(&mut self, holder: Ballot, ttl: Duration) {
        if self.key.is_none_or(|key| key.holder.is_some()) {
            self.key = Some(StoredKey::new(Some(holder), self.server, Some(ttl)));
        }
    }

    pub(super) fn lease_key(&self) -> LeaseKey {
        let Some(key) = self.key.filter(|&key| !self.is_stale(key)) else { return LeaseKey::Free };
        let left = key.left(self.server);
        match key.holder {
            Some(_) => LeaseKey::Holders { left: left.unwrap_or(Duration::MAX) },
            None => LeaseKey::Foreign { left },
        }
    }
}
